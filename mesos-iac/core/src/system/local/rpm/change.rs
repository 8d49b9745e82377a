//! Represents the package changes in a transaction and rejects unwanted changes.

use super::database::{Package, is_named};
use super::output::{Action, DryRunItem};
use super::tool::{Operation, Verb};
use super::{Result, version};
use crate::model::{PackageChange, PackageRequest, SystemError};
use crate::sort::OrderBy as _;
use serde::{Deserialize, Serialize};

/// A change to one package. Changes are stored in the journal.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Change {
    pub(super) name: String,
    pub(super) arch: String,
    pub(super) from: Option<String>,
    pub(super) to: Option<String>,
    pub(super) repository: String,
    /// The name under which the definition requests this package. `None` for other packages, such as a dependency or
    /// the provider of a requested capability (a virtual package name).
    pub(super) requested_as: Option<String>,
}

impl Change {
    /// Converts the items of a dry run to changes. The old version of each replaced package comes from `installed`.
    pub(super) fn from_dry_run(items: &[DryRunItem], installed: &[Package], requests: &[PackageRequest]) -> Vec<Self> {
        // dnf 5 lists an upgrade as two items: the new version, and a removal of the old version. Skip that removal.
        let is_old_version = |old: &DryRunItem| {
            let replaces =
                |new: &DryRunItem| new.action == Action::Replace && is_same_package(&new.package, &old.package);
            old.action == Action::Remove && items.iter().any(replaces)
        };
        let changes = items.iter().filter(|item| !is_old_version(item)).map(|item| {
            let Package { name, arch, version } = item.package.clone();
            let current = installed
                .iter()
                .filter(|package| is_same_package(package, &item.package));
            let current = current
                .map(|package| &package.version)
                .max_by(|left, right| version::compare(left, right));
            let (from, to) = match item.action {
                Action::Install => (None, Some(version)),
                Action::Replace => (current.cloned(), Some(version)),
                Action::Remove => (Some(version), None),
            };
            let request = requests.iter().find(|request| is_named(&name, &arch, &request.name));
            Self {
                requested_as: request.map(|request| request.name.clone()),
                repository: item.repository.clone(),
                name,
                arch,
                from,
                to,
            }
        });
        changes.collect()
    }

    pub(super) fn is_named(&self, name: &str) -> bool {
        is_named(&self.name, &self.arch, name)
    }

    pub(super) fn name_and_arch(&self) -> String {
        format!("{}.{}", self.name, self.arch)
    }

    /// Converts the change to its representation in a plan.
    pub(super) fn to_planned_change(&self) -> PackageChange {
        let name = match &self.requested_as {
            Some(name) => name.clone(),
            None if self.is_multilib() => self.name_and_arch(),
            None => self.name.clone(),
        };
        PackageChange {
            name,
            from: self.from.clone(),
            to: self.to.clone(),
        }
    }

    /// Returns whether this is a 32-bit package, which can be installed next to a 64-bit one with the same name.
    pub(super) fn is_multilib(&self) -> bool {
        matches!(self.arch.as_str(), "i386" | "i586" | "i686")
    }

    fn is_downgrade(&self) -> bool {
        matches!((&self.from, &self.to), (Some(from), Some(to)) if version::compare(to, from).is_lt())
    }
}

fn is_same_package(left: &Package, right: &Package) -> bool {
    left.name == right.name && (left.arch == right.arch || left.arch == "noarch" || right.arch == "noarch")
}

/// Rejects a transaction that contains a removal or downgrade that the definition does not request.
pub(super) fn reject_side_effects(operation: Operation<'_>, changes: &[Change]) -> Result<()> {
    let is_allowed = |change: &&Change| match (operation.verb, &change.to) {
        (Verb::Remove, to) => to.is_none() && change.requested_as.is_some(),
        (_, None) => false,
        // Downgrading a requested package, such as `httpd`, also downgrades its subpackages, such as `httpd-core`,
        // because their versions must match. So allow any downgrade that has the same old and new versions as a
        // requested package.
        _ if change.is_downgrade() => changes
            .iter()
            .any(|main| main.requested_as.is_some() && (&main.from, &main.to) == (&change.from, &change.to)),
        _ => true,
    };
    let describe = |change: &Change| match &change.to {
        None => format!("remove {}", change.name),
        Some(to) if change.is_downgrade() => format!("downgrade {} to {to}", change.name),
        Some(to) => format!("install {} {to}", change.name),
    };
    let mut side_effects: Vec<String> = changes
        .iter()
        .filter(|change| !is_allowed(change))
        .map(describe)
        .collect();
    if side_effects.is_empty() {
        return Ok(());
    }
    side_effects.order();
    let names: Vec<&str> = operation.packages.iter().map(|package| package.name.as_str()).collect();
    Err(SystemError::Other(format!(
        "cannot {} {}: that would {}, which the definition does not request; to allow this, declare each of these \
         packages with `.absent()` or `.version(…)`",
        operation.verb.subcommand(),
        names.join(", "),
        side_effects.join(", ")
    )))
}

/// Fails if the `changes` of a dry run would not satisfy `request`, for example because they install a different
/// version.
pub(super) fn reject_mismatch(request: &PackageRequest, changes: &[Change]) -> Result<()> {
    let name = &request.name;
    let mut additions = changes
        .iter()
        .filter_map(|change| Some((change, change.to.as_deref()?)));
    // Package managers also install `nginx` when asked for `Nginx` or `nginx-1.24`. Detect such inexact names, so that
    // the error can give the exact one.
    let is_misspelled = |(change, to): &(&Change, &str)| {
        let suffix = name.strip_prefix(&change.name).and_then(|rest| rest.strip_prefix('-'));
        change.name.eq_ignore_ascii_case(name) || suffix.is_some_and(|suffix| version::satisfies(to, Some(suffix)))
    };
    let problem = match additions.clone().find(|(change, _)| change.is_named(name)) {
        Some((_, to)) if version::satisfies(to, request.version.as_deref()) => return Ok(()),
        Some((_, to)) => format!("the package manager would install version {to} instead of the declared one"),
        None if changes.is_empty() => {
            "the package manager would change nothing; check that this is the exact name, and that no installed package \
             replaces it"
                .to_owned()
        }
        None => match additions.find(is_misspelled) {
            Some((change, _)) => format!("the name of the package is {}; set a version with `.version(…)`", change.name),
            // The name is not misspelled, so it must be a capability (a virtual name) that one of the new packages
            // provides. Accept the request.
            None => return Ok(()),
        },
    };
    Err(SystemError::Other(format!("cannot install {name}: {problem}")))
}

#[cfg(test)]
mod tests {
    use super::super::output::parse_dry_run;
    use super::super::tool::Tool;
    use super::*;

    fn simulate_install(tool: Tool, stdout: &str, name: &str, library: &str) -> Result<Vec<String>> {
        let packages = &[PackageRequest {
            name: name.to_owned(),
            version: None,
        }];
        let installed = [Package::new("library", "x86_64", library)];
        let changes = Change::from_dry_run(&parse_dry_run(tool, stdout).unwrap(), &installed, packages);
        reject_side_effects(
            Operation::new(Verb::Install, packages, crate::model::PackageOptions::DEFAULTS),
            &changes,
        )?;
        Ok(changes
            .iter()
            .map(|change| change.to_planned_change().to_string())
            .collect())
    }

    #[test]
    fn dnf5_upgrade_is_not_parsed_as_removal() {
        let changes = simulate_install(Tool::Dnf5, include_str!("samples/dnf5.txt"), "library", "1.0-1.fc41");
        assert_eq!(
            changes.unwrap(),
            ["library 1.0-1.fc41 → 2.0-1.fc41", "data 2:1.5-1.fc41"]
        );
    }

    #[test]
    fn rejects_unrequested_removals_and_downgrades() {
        let error = |tool, stdout| {
            simulate_install(tool, stdout, "new-name", "1:2.0-1")
                .unwrap_err()
                .to_string()
        };
        assert!(error(Tool::Yum, include_str!("samples/yum.txt")).contains("would remove old-name, which"));
        let expected = "would downgrade library to 1:1.0-1.ph5, remove old-name, which";
        assert!(error(Tool::Tdnf, include_str!("samples/tdnf.txt")).contains(expected));
    }
}
