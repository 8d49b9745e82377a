//! Package manager for hosts that use dpkg. It installs and removes packages with apt.

use super::apt::{self, Apt};
use super::apt_marks::{self, AutomaticPackages};
use super::apt_upgrades::{self, UpgradablePackages};
use super::cache::ParsedFileCache;
use super::dpkg::Dpkg;
use super::dpkg_status::PackageState;
use super::files::Files;
use super::package_manager::{PackageManager, parse_package_info};
use super::{apt_forecast, apt_source};
use crate::model::{
    PackageChange, PackageForecast, PackageMaintenance, PackageOptions, PackageRequest, PackageSource, SystemError,
};
use crate::words::AbsPath;

type Result<T> = std::result::Result<T, SystemError>;

#[derive(Debug)]
pub(super) struct AptManager {
    files: Files,
    pub(super) dpkg: Dpkg,
    apt: Apt,
    automatic: ParsedFileCache<AutomaticPackages>,
    upgradable: UpgradablePackages,
}

impl AptManager {
    pub(super) fn new(files: Files, dpkg: Dpkg) -> Self {
        Self {
            files,
            dpkg,
            apt: Apt::default(),
            automatic: ParsedFileCache::new(apt_marks::MARKS_FILE, AutomaticPackages::parse),
            upgradable: UpgradablePackages::default(),
        }
    }

    pub(super) fn has_source_lists(&self, source: &PackageSource) -> Result<bool> {
        let architecture = self.dpkg.architecture()?.unwrap_or_default();
        apt_source::has_downloaded_lists(self.files.root(), source, &architecture)
    }

    pub(super) fn update_source_lists(&self, source: &PackageSource) -> Result<()> {
        self.apt.update_source_lists(&self.files, source)
    }
}

impl PackageManager for AptManager {
    fn version(&self, name: &str) -> Result<Option<String>> {
        self.dpkg.version(name)
    }

    fn is_unfinished(&self, name: &str) -> Result<bool> {
        let record = self.dpkg.record(name)?;
        Ok(record.is_some_and(|record| matches!(record.state, PackageState::Unfinished | PackageState::Broken)))
    }

    fn is_automatic(&self, name: &str) -> Result<bool> {
        let Some(record) = self.dpkg.record(name)? else {
            return Ok(false);
        };
        let architecture = match record.architecture.as_str() {
            "all" => self.dpkg.architecture()?.unwrap_or_default(),
            _ => record.architecture,
        };
        let name = name.split(':').next().unwrap_or_default();
        Ok(self.automatic.get(self.files.root())?.contains(name, &architecture))
    }

    fn provider(&self, package: &PackageRequest) -> Result<Option<String>> {
        let provider = self.dpkg.provider(&package.name, package.version.as_deref())?;
        // `provider` is an installed package that lists the requested name under `Provides`. Ignore it if a repository
        // offers a real package with that name, because apt-get would install the real package.
        let is_virtual = || self.files.root().place().is_some() || !apt::is_in_repositories(&package.name);
        Ok(provider.filter(|_| is_virtual()))
    }

    fn has_version(&self, name: &str, version: &str) -> Result<bool> {
        Ok(self.version(name)?.as_deref() == Some(version))
    }

    fn is_held(&self, name: &str) -> Result<bool> {
        self.dpkg.is_held(name)
    }

    fn has_residual_config(&self, name: &str) -> Result<bool> {
        self.dpkg.has_residual_config(name)
    }

    fn newer_version(&self, name: &str) -> Result<Option<String>> {
        self.upgradable.newer_version(self.files.root(), &self.dpkg, name)
    }

    fn inspect_package_file(&self, file: &AbsPath) -> Result<PackageRequest> {
        let words = [
            "dpkg-deb",
            "--showformat=${Package} ${Version}",
            "--show",
            file.as_str(),
        ];
        parse_package_info(file, &apt::read_output(&words)?)
    }

    fn forecast(
        &self,
        install: &[PackageRequest],
        remove: &[String],
        options: &PackageOptions,
    ) -> Result<PackageForecast> {
        apt_forecast::forecast(self.files.root(), &self.dpkg, install, remove, options)
    }

    fn forecast_maintenance(&self, maintenance: PackageMaintenance<'_>) -> Result<Vec<PackageChange>> {
        apt_upgrades::forecast(&self.dpkg, maintenance)
    }

    fn install(&self, packages: &[PackageRequest], options: &PackageOptions) -> Result<()> {
        self.apt.install(&self.files, &self.dpkg, packages, options)
    }

    fn remove(&self, names: &[String], options: &PackageOptions) -> Result<()> {
        self.apt.remove(&self.files, &self.dpkg, names, options)
    }

    fn set_hold(&self, name: &str, is_held: bool) -> Result<()> {
        self.apt.set_hold(&self.files, name, is_held)
    }

    fn maintain(&self, maintenance: PackageMaintenance<'_>) -> Result<()> {
        let arguments = || apt_upgrades::maintenance_arguments(&self.dpkg, maintenance);
        self.apt.run_transaction(
            &self.files,
            &self.dpkg,
            apt_upgrades::denied_service_actions(maintenance),
            arguments,
        )
    }

    fn update_lists(&self) -> Result<()> {
        self.apt.update_all_lists(&self.files)
    }

    fn mark_as_manual(&self, name: &str) -> Result<()> {
        self.apt.mark_as_manual(name)
    }
}
