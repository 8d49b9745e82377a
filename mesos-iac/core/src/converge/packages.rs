//! Installs and removes packages in bulk, and determines the result of each package.

use super::executor::Change;
use crate::kinds::Package;
use crate::model::{
    Check, Diff, Entry, Error, PackageFailure, PackageRequest, Result, Shown, System, SystemError, Work,
};
use crate::plan::call_kind_catching_panics;
use crate::words::ResourceId;
use std::collections::BTreeMap;
use std::time::Instant;

/// Removes packages in one transaction, and then installs packages in another one. `versions` contains the exact
/// package versions that a saved plan requires.
///
/// The result of each package is read from the package database, because dpkg also fails a transaction if it cannot
/// configure an unrelated package. If a transaction failed but every requested change was made, the second return value
/// holds the transaction's error.
pub(super) fn apply_package_changes<'c>(
    system: &dyn System,
    changes: Vec<Change<'c>>,
    versions: &BTreeMap<ResourceId, String>,
) -> (Vec<(Change<'c>, Result<()>)>, Option<SystemError>) {
    let started = Instant::now();
    let is_removal = |change: &&Change<'c>| {
        matches!(
            work_with_planned_version(change.entry, &change.diff, versions),
            Work::Remove(_)
        )
    };
    let (removals, installations): (Vec<_>, Vec<_>) = changes.iter().partition(is_removal);
    let (mut failures, mut first_error) = (BTreeMap::new(), None);
    let mut pending = vec![installations, removals];
    while let Some(group) = pending.pop() {
        let transaction = run_transaction(system, &group, versions);
        let mut remaining = Vec::new();
        for change in &group {
            let error = match (&transaction, is_in_desired_state(system, change)) {
                (_, Ok(true)) => continue,
                (Ok(()), Ok(false)) => still_differs_error(),
                (Err(error), Ok(false)) if group.len() == 1 || affects_all_packages(error) => error.clone().into(),
                (Err(_), Ok(false)) => {
                    remaining.push(*change);
                    continue;
                }
                (_, Err(error)) => error,
            };
            failures.insert(change.entry.id.clone(), error);
        }
        if !remaining.is_empty() {
            // The transaction failed, possibly because of a single bad package. Retry the remaining packages in two
            // halves, so that the good ones still succeed. Planning splits failed transactions in the same way.
            let second_half = remaining.split_off(remaining.len() / 2);
            pending.extend([second_half, remaining]);
        }
        first_error = first_error.or(transaction.err());
    }
    let unreported = first_error.filter(|_| failures.is_empty());
    let results = changes.into_iter().map(|mut change| {
        change.elapsed += started.elapsed();
        let result = failures.remove(&change.entry.id).map_or(Ok(()), Err);
        (change, result)
    });
    (results.collect(), unreported)
}

/// Applies a single change to any kind of resource, including a package.
pub(super) fn apply_single_change(
    system: &dyn System,
    entry: &Entry,
    diff: &Diff,
    versions: &BTreeMap<ResourceId, String>,
) -> Result<()> {
    let options = Package::collect_options([entry]);
    match work_with_planned_version(entry, diff, versions) {
        Work::Install(request) => Ok(system.install_packages_with(&[request], &options)?),
        Work::Remove(name) => Ok(system.remove_packages_with(&[name], &options)?),
        Work::Alone | Work::Beside => {
            call_kind_catching_panics("apply", || entry.resource.behavior().apply(system, diff))
        }
    }
}

/// Returns the diff to report for a completed change. If the change installed a package, the diff shows the version
/// that was actually installed.
pub(super) fn applied_diff(system: &dyn System, entry: &Entry, diff: Diff) -> Diff {
    match entry.resource.behavior().work(&diff) {
        Work::Install(request) => match system.package(&request.name) {
            // Keep the diff if the host still reports the version from before the change. This happens when an older
            // kernel is installed next to a newer one, because `System::package` returns the newest version.
            Ok(Some(version))
                if diff
                    .change("version")
                    .is_some_and(|change| change.from == Shown::from(version.as_str())) =>
            {
                diff
            }
            Ok(Some(version)) => diff.with_exact_version(&version),
            _ => diff,
        },
        _ => diff,
    }
}

fn work_with_planned_version(entry: &Entry, diff: &Diff, versions: &BTreeMap<ResourceId, String>) -> Work {
    match entry.resource.behavior().work(diff) {
        Work::Install(request) => Work::Install(PackageRequest {
            version: versions.get(&entry.id).cloned().or(request.version),
            ..request
        }),
        work => work,
    }
}

fn run_transaction(
    system: &dyn System,
    changes: &[&Change<'_>],
    versions: &BTreeMap<ResourceId, String>,
) -> std::result::Result<(), SystemError> {
    let (mut installed, mut removed) = (Vec::new(), Vec::new());
    for change in changes {
        match work_with_planned_version(change.entry, &change.diff, versions) {
            Work::Install(request) => installed.push(request),
            Work::Remove(name) => removed.push(name),
            Work::Alone | Work::Beside => {}
        }
    }
    let options = Package::collect_options(changes.iter().map(|change| change.entry));
    if !removed.is_empty() {
        system.remove_packages_with(&removed, &options)?;
    }
    if !installed.is_empty() {
        system.install_packages_with(&installed, &options)?;
    }
    Ok(())
}

fn is_in_desired_state(system: &dyn System, change: &Change<'_>) -> Result<bool> {
    let behavior = change.entry.resource.behavior();
    Ok(call_kind_catching_panics("check", || behavior.check(system))? == Check::NoChange)
}

fn still_differs_error() -> Error {
    Error::message(
        "cannot change the package: the transaction succeeded, but the package still differs from the definition",
    )
}

/// Returns whether an error affects all packages. After such an error, a retry with fewer packages would fail too.
fn affects_all_packages(error: &SystemError) -> bool {
    if let Some(cause) = PackageFailure::from_error(error) {
        return cause.affects_all_packages();
    }
    match error {
        SystemError::Tool { stderr, .. } => {
            let messages = [
                "Could not resolve",
                "Failed to fetch",
                "Unable to fetch",
                "Could not connect",
                "No space left",
            ];
            messages.iter().any(|message| stderr.contains(message))
        }
        SystemError::TimedOut { .. } | SystemError::Start { .. } | SystemError::Unsupported { .. } => true,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::Ended;
    use crate::words::CommandLine;

    #[test]
    fn network_and_disk_errors_affect_all_packages() {
        let failed = |stderr: &str| SystemError::Tool {
            command: CommandLine::new(["apt-get", "install"]).unwrap(),
            ended: Ended::Exit(100),
            stderr: stderr.to_owned(),
        };
        for stderr in [
            "E: Failed to fetch http://deb.debian.org/pool/z.deb  Could not connect to deb.debian.org:80",
            "W: x\nTemporary failure: Could not resolve 'deb.debian.org'",
            "E: Unable to fetch some archives, maybe run apt-get update",
            "dpkg: error: cannot copy: No space left on device",
        ] {
            assert!(affects_all_packages(&failed(stderr)), "{stderr}");
        }
        for stderr in [
            "E: Unable to locate package mesoss",
            "dpkg: error processing package marathon (--configure): exit status 1",
        ] {
            assert!(!affects_all_packages(&failed(stderr)), "{stderr}");
        }
    }
}
