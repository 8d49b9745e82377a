//! Decides which resources wait for packages although the catalog has no such dependency. Plans and runs share these
//! rules, so that they agree.

use super::prerequisites::{PlannedAccounts, PlannedDirectories};
use crate::kinds::{Edit, Service};
use crate::model::hooks::{Prediction, Simulation};
use crate::model::{Catalog, Diff, Effect, Entry, Error, ReadSystem, SystemError, Work};

/// Returns whether the entry can install or upgrade packages, and thereby create arbitrary paths.
pub(crate) fn may_install_packages(entry: &Entry) -> bool {
    upgrades_packages(entry) || matches!(entry.resource.behavior().work(&Diff::new()), Work::Install(_))
}

pub(super) fn upgrades_packages(entry: &Entry) -> bool {
    entry
        .resource
        .behavior()
        .prediction()
        .is_some_and(Prediction::upgrades_packages)
}

/// Returns whether the entry installs a package that the host lacks.
pub(crate) fn is_missing_package(entry: &Entry, system: &dyn ReadSystem) -> bool {
    matches!(entry.resource.behavior().work(&Diff::new()), Work::Install(request)
        if system.package(&request.name).is_ok_and(|version| version.is_none()))
}

/// Returns the first of the `missing` packages that can be installed before `entry`.
pub(crate) fn find_package_to_await<'c>(
    catalog: &'c Catalog,
    entry: &Entry,
    mut missing: impl Iterator<Item = &'c Entry>,
) -> Option<&'c Entry> {
    missing.find(|package| {
        let earlier = catalog.transitive_dependencies(package, |_| true);
        package.id != entry.id && earlier.iter().all(|earlier| earlier.id != entry.id)
    })
}

/// Returns whether the entry ensures that a path is absent. A package may create that path.
pub(crate) fn removes_path(entry: &Entry) -> bool {
    let effects = entry.resource.behavior().effects();
    effects.removes && effects.writes.iter().any(|effect| matches!(effect, Effect::Path(_)))
}

/// Returns whether a change would fail because a user, group, parent directory, source file or program is missing.
pub(crate) fn change_lacks_prerequisite(entry: &Entry, diff: &Diff, system: &dyn ReadSystem) -> bool {
    let cannot_start = |service: &Service| {
        service.is_running() == Some(true)
            && matches!(system.unit_details(&service.unit()), Ok(Some(details)) if details.lacks_program)
    };
    lacks_account(entry, system)
        || entry.as_kind().is_some_and(cannot_start)
        || PlannedDirectories::default()
            .find_missing_path(entry, diff, system)
            .is_some()
}

/// Returns whether a check failed because a user, group, unit or edited file is missing.
pub(crate) fn check_lacks_prerequisite(entry: &Entry, error: &Error, system: &dyn ReadSystem) -> bool {
    let lacks_file = |edit: &Edit| system.entry(edit.path()).is_ok_and(|found| found.is_none());
    matches!(error, Error::System(SystemError::Missing { what, .. }) if ["user", "group", "unit"].contains(&what.as_str()))
        || lacks_account(entry, system)
        || entry.as_kind().is_some_and(lacks_file)
}

fn lacks_account(entry: &Entry, system: &dyn ReadSystem) -> bool {
    let simulation = entry.resource.behavior().simulation();
    if system.is_simulated() && simulation.is_some_and(Simulation::accepts_missing_accounts) {
        return false;
    }
    let effects = entry.resource.behavior().effects();
    PlannedAccounts::default()
        .find_missing_account(&effects, system)
        .is_some()
}
