//! Finds newer versions of installed packages, upgrades the whole host, and removes unused packages.

use super::change::Change;
use super::tool::{Operation, RunMode, Tool, Verb};
use super::{Result, Rpm, purge_unsupported_error};
use crate::file_lock::FileLock;
use crate::model::{PackageChange, PackageMaintenance, PackageOptions, PackageRequest, SystemError};

impl Rpm {
    /// Returns the version that an upgrade of the package would install.
    pub(super) fn find_upgrade_version(&self, name: &str) -> Result<Option<String>> {
        let packages = [unversioned_request(name.to_owned())];
        let operation = Operation::new(Verb::Upgrade, &packages, PackageOptions::DEFAULTS);
        let changes = self.retry(|| self.dry_run(operation, RunMode::DryRun))?.into_iter();
        Ok(changes
            .filter(|change| change.is_named(name))
            .find_map(|change| change.to))
    }

    /// Returns the changes that `maintenance` would make. The result includes the changes of any interrupted
    /// transaction, because a run finishes that transaction first.
    pub(super) fn predict_maintenance(&self, maintenance: PackageMaintenance<'_>) -> Result<Vec<PackageChange>> {
        let mut changes = self.interrupted_changes()?;
        match self.retry(|| self.simulate_maintenance(maintenance)) {
            Ok(mut more) => {
                more.retain(|new| !changes.iter().any(|old| (&old.name, &old.to) == (&new.name, &new.to)));
                changes.extend(more);
            }
            Err(error) if changes.is_empty() => return Err(error),
            // `changes` is not empty, so a transaction was interrupted. It may have left two versions of a package in
            // the database, which makes the dry run fail with a conflict. Finishing that transaction removes the
            // duplicate, so fail only if it cannot be finished.
            Err(_) => self.check_recovery_is_possible()?,
        }
        Ok(changes.iter().map(Change::to_planned_change).collect())
    }

    pub(super) fn run_maintenance(&self, maintenance: PackageMaintenance<'_>, lock: &FileLock) -> Result<()> {
        let simulate = || self.simulate_maintenance(maintenance);
        match maintenance {
            PackageMaintenance::Upgrade { except, .. } => {
                let except = self.filter_installed(except)?;
                self.run_transaction_with(
                    Operation::new(Verb::UpgradeAll, &except, PackageOptions::DEFAULTS),
                    lock,
                    simulate,
                )
            }
            PackageMaintenance::Autoremove { .. } => {
                let unused = self.retry(simulate)?;
                let unused: Vec<_> = unused
                    .iter()
                    .map(Change::name_and_arch)
                    .map(unversioned_request)
                    .collect();
                match unused.is_empty() {
                    true => Ok(()),
                    false => {
                        self.run_transaction(Operation::new(Verb::Remove, &unused, PackageOptions::DEFAULTS), lock)
                    }
                }
            }
        }
    }

    fn simulate_maintenance(&self, maintenance: PackageMaintenance<'_>) -> Result<Vec<Change>> {
        let (verb, except) = match maintenance {
            PackageMaintenance::Upgrade { except, .. } => (Verb::UpgradeAll, self.filter_installed(except)?),
            PackageMaintenance::Autoremove { purges: true } => return Err(purge_unsupported_error()),
            PackageMaintenance::Autoremove { .. } if matches!(self.tool()?, Tool::Dnf4 | Tool::Dnf5) => {
                (Verb::Autoremove, Vec::new())
            }
            PackageMaintenance::Autoremove { .. } => {
                return Err(SystemError::Unsupported {
                    what: "the removal of unused packages".into(),
                    why: "it requires apt or dnf".into(),
                });
            }
        };
        self.dry_run(Operation::new(verb, &except, PackageOptions::DEFAULTS), RunMode::DryRun)
    }
}

const fn unversioned_request(name: String) -> PackageRequest {
    PackageRequest { name, version: None }
}
