//! Package management on rpm hosts, with dnf 4, dnf 5, tdnf, yum or zypper.
//!
//! These tools have no option that prevents removals and downgrades. Each transaction therefore starts with a dry run,
//! and continues only if the definition requests every removal and downgrade that the dry run lists.

mod change;
mod database;
mod failure;
mod forecast;
mod journal;
mod keys;
mod locks;
mod marks;
mod output;
mod recovery;
mod repositories;
mod runner;
mod sqlite;
mod tool;
mod transaction;
mod upgrades;
mod version;

pub(super) use repositories::repository_id;

use super::cache::DerivedCache;
use super::convert::path;
use super::files::{Durability, Files, Ownership};
use super::root::Root;
use crate::model::{PackageChange, PackageForecast, PackageMaintenance, PackageOptions, PackageRequest, SystemError};
use crate::words::AbsPath;
use database::Database;
use journal::Journal;
use std::sync::{Arc, Mutex, OnceLock, PoisonError};
use tool::{Operation, Tool, Verb};

type Result<T> = std::result::Result<T, SystemError>;

/// A host's rpm database together with its package manager.
#[derive(Debug)]
pub(super) struct Rpm {
    files: Files,
    database: Database,
    tool: Option<Tool>,
    dependencies: DerivedCache<marks::Dependencies>,
    /// Messages that the package manager printed when it refreshed the metadata of all repositories. Unset until that
    /// refresh, which happens at most once per run.
    refresh_messages: OnceLock<Vec<String>>,
    notes: Mutex<Vec<String>>,
}

impl Rpm {
    /// Detects the host's rpm database and package manager. Returns `None` if the host does not manage its packages
    /// with rpm.
    pub(super) fn find(root: &Arc<Root>) -> Option<Self> {
        // An rpm database does not prove that the host uses rpm: a Debian host that builds rpm packages has one too. So
        // return `None` if the host has dpkg and apt.
        if root.has_content("/var/lib/dpkg/status") && root.has_content("/usr/bin/apt-get") {
            return None;
        }
        Some(Self {
            database: Database::find(root)?,
            files: Files::new(Arc::clone(root), Ownership::Apply, Durability::Each),
            tool: Tool::find(root),
            dependencies: DerivedCache::default(),
            refresh_messages: OnceLock::new(),
            notes: Mutex::default(),
        })
    }

    /// Waits for a transaction that a killed run left in progress. If none of its changes remains, performs the
    /// cleanup.
    pub(super) fn close_transaction(&self) -> Result<()> {
        if self.files.root().has_content(journal::FILE) {
            let lock = journal::lock()?;
            if Journal::has_succeeded(&self.files) || self.interrupted_changes()?.is_empty() {
                self.recover(&lock)?;
            }
        }
        Ok(())
    }

    /// Returns and clears the queued messages for the user.
    pub(super) fn take_notes(&self) -> Vec<String> {
        std::mem::take(&mut self.notes.lock().unwrap_or_else(PoisonError::into_inner))
    }

    fn add_note(&self, text: String) {
        self.notes.lock().unwrap_or_else(PoisonError::into_inner).push(text);
    }

    fn tool(&self) -> Result<Tool> {
        self.tool.ok_or_else(|| SystemError::Unsupported {
            what: "a package manager".into(),
            why: "rpm packages require dnf, tdnf, yum or zypper".into(),
        })
    }

    /// Reads a text file. A missing file counts as empty.
    fn read_text(&self, file: &str) -> Result<String> {
        let content = self.files.root().read(&path(file)?)?.unwrap_or_default();
        Ok(String::from_utf8_lossy(&content).into_owned())
    }
}

fn purge_unsupported_error() -> SystemError {
    SystemError::Unsupported {
        what: "purging".into(),
        why: "rpm always deletes unchanged configuration files, and renames edited ones to `.rpmsave`".into(),
    }
}

impl super::package_manager::PackageManager for Rpm {
    fn version(&self, name: &str) -> Result<Option<String>> {
        if self.is_unfinished(name)? {
            return Ok(None);
        }
        self.database.reject_duplicates(name)?;
        Ok(self.database.versions(name)?.pop())
    }

    fn has_version(&self, name: &str, version: &str) -> Result<bool> {
        Ok(self.database.is_installed(name, Some(version))? && !self.is_unfinished(name)?)
    }

    fn is_unfinished(&self, name: &str) -> Result<bool> {
        Ok(self.interrupted_changes()?.iter().any(|change| change.is_named(name)))
    }

    fn is_automatic(&self, name: &str) -> Result<bool> {
        self.is_dependency(name)
    }

    fn provider(&self, package: &PackageRequest) -> Result<Option<String>> {
        Ok(match self.database.provider(package)? {
            Some(provider) if !self.is_unfinished(&provider)? && !self.is_unfinished(&package.name)? => Some(provider),
            _ => None,
        })
    }

    fn is_held(&self, name: &str) -> Result<bool> {
        self.is_locked(name)
    }

    fn has_residual_config(&self, _: &str) -> Result<bool> {
        Err(purge_unsupported_error())
    }

    fn newer_version(&self, name: &str) -> Result<Option<String>> {
        self.find_upgrade_version(name)
    }

    fn inspect_package_file(&self, file: &AbsPath) -> Result<PackageRequest> {
        let format = "%{NAME} %|EPOCH?{%{EPOCH}:}|%{VERSION}-%{RELEASE}";
        let output = self.database.run_rpm_checked(&[
            "--query",
            "--package",
            "--nomanifest",
            "--queryformat",
            format,
            file.as_str(),
        ])?;
        let mut package = super::package_manager::parse_package_info(file, &output)?;
        package.version = package.version.as_deref().map(version::strip_zero_epoch);
        Ok(package)
    }

    fn forecast(
        &self,
        install: &[PackageRequest],
        remove: &[String],
        options: &PackageOptions,
    ) -> Result<PackageForecast> {
        self.predict(install, remove, options)
    }

    fn forecast_maintenance(&self, maintenance: PackageMaintenance<'_>) -> Result<Vec<PackageChange>> {
        self.predict_maintenance(maintenance)
    }

    fn set_hold(&self, name: &str, is_held: bool) -> Result<()> {
        let _lock = journal::lock()?;
        self.set_lock(name, is_held)
    }

    fn maintain(&self, maintenance: PackageMaintenance<'_>) -> Result<()> {
        let lock = journal::lock()?;
        self.recover(&lock)?;
        self.run_maintenance(maintenance, &lock)
    }

    fn update_lists(&self) -> Result<()> {
        let _lock = journal::lock()?;
        self.run_checked(self.tool()?.refresh_command(None), &["refresh".to_owned()])
    }

    fn install(&self, packages: &[PackageRequest], options: &PackageOptions) -> Result<()> {
        let lock = journal::lock()?;
        self.recover(&lock)?;
        self.unlock(packages.iter().map(|package| &package.name), options)?;
        for (verb, packages) in self.group_by_verb(&self.filter_missing(packages)?)? {
            self.run_transaction(Operation::new(verb, &packages, options), &lock)?;
        }
        match self.filter_missing(packages)?.first() {
            None => Ok(()),
            Some(PackageRequest { name, .. }) => Err(SystemError::Other(format!(
                "cannot install {name}: the package manager succeeded, but no installed package has this name and version"
            ))),
        }
    }

    fn remove(&self, names: &[String], options: &PackageOptions) -> Result<()> {
        if !options.purged.is_empty() {
            return Err(purge_unsupported_error());
        }
        let lock = journal::lock()?;
        self.recover(&lock)?;
        self.unlock(names, options)?;
        let packages = &self.filter_installed(names)?;
        if !packages.is_empty() {
            self.run_transaction(Operation::new(Verb::Remove, packages, options), &lock)?;
        }
        match self.filter_installed(names)?.first() {
            None => Ok(()),
            Some(PackageRequest { name, .. }) => Err(SystemError::Other(format!(
                "cannot remove {name}: the package manager succeeded, but the package is still installed"
            ))),
        }
    }

    fn mark_as_manual(&self, name: &str) -> Result<()> {
        let _lock = journal::lock()?;
        self.mark_as_manual(name)
    }
}
