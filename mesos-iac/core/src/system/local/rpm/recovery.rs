//! Finishes an interrupted transaction.
//!
//! Recovery removes half-installed packages from rpm's database without deleting their files, and then installs the
//! packages again. A plain `reinstall` would not work for two reasons. The package's scripts could not tell whether
//! they are finishing a first installation or an upgrade. Also, after an interrupted upgrade, the old version would
//! stay installed.

use super::change::Change;
use super::journal::{self, Journal};
use super::runner::retry_while_locked;
use super::tool::{Operation, RunMode, Verb};
use super::{Result, Rpm, version};
use crate::collect::CollectTree as _;
use crate::file_lock::FileLock;
use crate::model::{PackageFailure, PackageRequest, SystemError};
use crate::system::local::convert::{join, path};
use std::collections::BTreeSet;

/// The progress of one package change, according to rpm's database.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Progress {
    NotInstalled,
    /// The new version is in the database, but its scripts may not have run. Any old version is still installed.
    HalfInstalled,
    /// The new version has replaced the old one, but the scripts at the end of the transaction may not have run.
    Replaced,
    NotRemoved,
    /// No work remains: the package was removed, or a later transaction changed it.
    Done,
}

impl Rpm {
    /// Returns the unfinished changes of an interrupted transaction.
    pub(super) fn interrupted_changes(&self) -> Result<Vec<Change>> {
        match Journal::read(&self.files)? {
            Some(journal) if !Journal::has_succeeded(&self.files) => {
                self.select_changes_by_progress(&journal, |progress| progress != Progress::Done)
            }
            _ => Ok(Vec::new()),
        }
    }

    /// Finishes the transaction in the journal, if there is one.
    pub(super) fn recover(&self, lock: &FileLock) -> Result<()> {
        let Some(journal) = Journal::read(&self.files)? else {
            return Ok(());
        };
        if !Journal::has_succeeded(&self.files) {
            let names = journal.package_names().join(", ");
            self.check_recovery_is_possible()?;
            self.replay_transaction(&journal, lock)
                .map_err(|error| recovery_error(&journal, &error))?;
            self.remove_temporary_files(&journal)?;
            self.add_note(format!("finished the interrupted transaction of {names}"));
        }
        self.finish_transaction(&journal)
    }

    /// Checks that the repositories still have the packages of an interrupted transaction. Without this check, recovery
    /// could remove a package from the database and then be unable to install it again.
    pub(super) fn check_recovery_is_possible(&self) -> Result<()> {
        let Some(journal) = Journal::read(&self.files)?.filter(|_| !Journal::has_succeeded(&self.files)) else {
            return Ok(());
        };
        let registered = self.select_changes_by_progress(&journal, |progress| {
            matches!(progress, Progress::HalfInstalled | Progress::Replaced)
        })?;
        let missing = self.select_changes_by_progress(&journal, |progress| progress == Progress::NotInstalled)?;
        let mut operations = self.group_by_verb(&to_requests(&missing))?;
        operations.extend((!registered.is_empty()).then(|| (Verb::Reinstall, to_requests(&registered))));
        let options = journal.options();
        for (verb, packages) in &operations {
            match retry_while_locked(|| self.dry_run(Operation::new(*verb, packages, &options), RunMode::DryRun)) {
                // Fail on any error except a conflict. The interrupted transaction may have left two versions of a
                // package in the database. These versions conflict in this dry run, but the recovery removes the
                // duplicate.
                Err(error) if PackageFailure::from_error(&error) != Some(PackageFailure::Conflict) => {
                    return Err(recovery_error(&journal, &error));
                }
                Err(_) => {}
                // A successful dry run is not enough: if a package is installed but no repository offers it, package
                // managers silently skip it. So check that the result includes every package.
                Ok(changes) => {
                    let is_skipped =
                        |package: &&PackageRequest| !changes.iter().any(|change| change.is_named(&package.name));
                    if let Some(PackageRequest { name, .. }) = packages.iter().find(is_skipped) {
                        let cause = SystemError::Other(format!("no repository has the required version of {name}"));
                        return Err(recovery_error(&journal, &cause));
                    }
                }
            }
        }
        Ok(())
    }

    fn replay_transaction(&self, journal: &Journal, lock: &FileLock) -> Result<()> {
        let with = |wanted| self.select_changes_by_progress(journal, |progress| progress == wanted);
        let options = journal.options();
        // `simulate` normally rejects an installation that also removes packages. Exempt the packages that the
        // interrupted transaction was going to remove anyway. For example, a full upgrade removes obsolete packages
        // when it installs their replacements.
        let removed: Vec<String> = with(Progress::NotRemoved)?.iter().map(Change::name_and_arch).collect();
        let run = |verb, packages: &[PackageRequest]| match packages {
            [] => Ok(()),
            _ => self.retry(|| {
                let operation = Operation::new(verb, packages, &options);
                let removed = if verb == Verb::Remove { &[][..] } else { &removed };
                self.execute(
                    operation,
                    &self.simulate(operation, RunMode::DryRun, removed)?,
                    &[],
                    lock,
                )
            }),
        };
        let replaced = with(Progress::Replaced)?;
        self.unregister(&with(Progress::HalfInstalled)?)?;
        // Naming a new dependency on the command line would mark it as manually installed. So the first pass names only
        // requested or already installed packages, and lets them pull in their dependencies. The second pass installs
        // anything that is still missing.
        for is_last_pass in [false, true] {
            let mut changes = with(Progress::NotInstalled)?;
            changes.retain(|change| is_last_pass || change.requested_as.is_some() || change.from.is_some());
            for (verb, packages) in self.group_by_verb(&to_requests(&changes))? {
                run(verb, &packages)?;
            }
        }
        run(Verb::Reinstall, &to_requests(&replaced))?;
        run(Verb::Remove, &to_requests(&with(Progress::NotRemoved)?))
    }

    /// Removes the new version of each package in `changes` from rpm's database, and leaves its files in place.
    fn unregister(&self, changes: &[Change]) -> Result<()> {
        if changes.is_empty() {
            return Ok(());
        }
        let label = |change: &Change| {
            Some(format!(
                "{}-{}.{}",
                change.name,
                version::without_epoch(change.to.as_ref()?),
                change.arch
            ))
        };
        let labels: Vec<String> = changes.iter().filter_map(label).collect();
        let mut arguments = vec![
            "--erase",
            "--justdb",
            "--nodeps",
            "--noscripts",
            "--notriggers",
            "--allmatches",
        ];
        arguments.extend(labels.iter().map(String::as_str));
        retry_while_locked(|| self.database.run_rpm_checked(&arguments)).map(drop)
    }

    fn select_changes_by_progress(
        &self,
        journal: &Journal,
        is_wanted: impl Fn(Progress) -> bool,
    ) -> Result<Vec<Change>> {
        let mut selected = Vec::new();
        for change in &journal.changes {
            let mut installed = self.database.versions(&change.name_and_arch())?;
            if installed.is_empty() && change.from.is_some() && change.to.is_some() {
                // Retry without the architecture, because an upgrade can change it to `noarch` or away from `noarch`.
                installed = self.database.versions(&change.name)?;
            }
            selected.extend(is_wanted(determine_progress(change, &installed)).then(|| change.clone()));
        }
        Ok(selected)
    }

    /// Removes the temporary files that a killed rpm process left behind: unpacked files named `PATH;TRANSACTION`, and
    /// copies of scripts.
    fn remove_temporary_files(&self, journal: &Journal) -> Result<()> {
        let files: BTreeSet<String> = self
            .database
            .files("--list", &journal.package_names())?
            .into_iter()
            .collect_tree();
        let is_temporary = |file: &str| match file.rsplit_once(';') {
            Some((owned, suffix)) => {
                files.contains(owned) && suffix.len() == 8 && u32::from_str_radix(suffix, 16).is_ok()
            }
            None => file.starts_with("/var/tmp/rpm-tmp.") && Journal::is_older_than(file),
        };
        let mut directories: BTreeSet<_> = files.iter().filter_map(|file| path(file).ok()?.parent()).collect_tree();
        directories.insert(path("/var/tmp")?);
        for directory in directories {
            let names = self.files.root().list(&directory).ok().flatten().unwrap_or_default();
            for file in names.iter().filter_map(|name| join(&directory, name).ok()) {
                if is_temporary(file.as_str())
                    && let Err(error) = self.files.remove(&file)
                {
                    self.add_note(error.to_string());
                }
            }
        }
        Ok(())
    }
}

fn recovery_error(journal: &Journal, cause: &SystemError) -> SystemError {
    SystemError::Other(format!(
        "cannot finish the interrupted transaction of {}: {cause}; to repair these packages by hand instead, delete {}",
        journal.package_names().join(", "),
        journal::FILE
    ))
}

fn determine_progress(change: &Change, installed: &[String]) -> Progress {
    let has_old = change.from.as_ref().is_some_and(|from| installed.contains(from));
    let Some(to) = &change.to else {
        return if has_old { Progress::NotRemoved } else { Progress::Done };
    };
    let is_new = change.from.is_none() && installed.iter().all(|other| version::compare(other, to).is_le());
    match (installed.contains(to), has_old || is_new) {
        (false, true) => Progress::NotInstalled,
        (false, false) => Progress::Done,
        (true, true) => Progress::HalfInstalled,
        (true, false) => Progress::Replaced,
    }
}

fn to_requests(changes: &[Change]) -> Vec<PackageRequest> {
    let request = |change: &Change| PackageRequest {
        name: if change.is_multilib() {
            change.name_and_arch()
        } else {
            change.name.clone()
        },
        version: change.to.clone(),
    };
    changes.iter().map(request).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn progress_follows_from_installed_versions() {
        for (from, to, installed, expected) in [
            (None, Some("2-1"), "", Progress::NotInstalled),
            (None, Some("2-1"), "2-1", Progress::HalfInstalled),
            (None, Some("2-1"), "3-1", Progress::Done),
            (Some("1-1"), Some("2-1"), "1-1", Progress::NotInstalled),
            (Some("1-1"), Some("2-1"), "1-1 2-1", Progress::HalfInstalled),
            (Some("1-1"), Some("2-1"), "2-1", Progress::Replaced),
            (Some("1-1"), Some("2-1"), "3-1", Progress::Done),
            (Some("1-1"), Some("2-1"), "", Progress::Done),
            (Some("1-1"), None, "1-1", Progress::NotRemoved),
            (Some("1-1"), None, "", Progress::Done),
        ] {
            let change = serde_json::json!({"name": "web", "arch": "noarch", "from": from, "to": to, "repository": ""});
            let change: Change = serde_json::from_value(change).unwrap();
            let installed: Vec<String> = installed.split_whitespace().map(str::to_owned).collect();
            assert_eq!(
                determine_progress(&change, &installed),
                expected,
                "{change:?} {installed:?}"
            );
        }
    }
}
