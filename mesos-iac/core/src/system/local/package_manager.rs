//! The common interface of the package managers of all distribution families.

use crate::model::{
    PackageChange, PackageFailure, PackageForecast, PackageMaintenance, PackageOptions, PackageRequest, SystemError,
};
use crate::words::AbsPath;

type Result<T> = std::result::Result<T, SystemError>;

/// A package database and the tools that change it. Each method behaves like the corresponding package method of
/// `ReadSystem` or `System`.
pub(super) trait PackageManager {
    fn version(&self, name: &str) -> Result<Option<String>>;
    fn has_version(&self, name: &str, version: &str) -> Result<bool>;
    fn is_unfinished(&self, name: &str) -> Result<bool>;
    fn is_automatic(&self, name: &str) -> Result<bool>;
    fn provider(&self, package: &PackageRequest) -> Result<Option<String>>;
    fn is_held(&self, name: &str) -> Result<bool>;
    fn has_residual_config(&self, name: &str) -> Result<bool>;
    fn newer_version(&self, name: &str) -> Result<Option<String>>;
    fn inspect_package_file(&self, file: &AbsPath) -> Result<PackageRequest>;
    fn forecast(
        &self,
        install: &[PackageRequest],
        remove: &[String],
        options: &PackageOptions,
    ) -> Result<PackageForecast>;
    fn forecast_maintenance(&self, maintenance: PackageMaintenance<'_>) -> Result<Vec<PackageChange>>;
    fn install(&self, packages: &[PackageRequest], options: &PackageOptions) -> Result<()>;
    fn remove(&self, names: &[String], options: &PackageOptions) -> Result<()>;
    fn mark_as_manual(&self, name: &str) -> Result<()>;
    fn set_hold(&self, name: &str, is_held: bool) -> Result<()>;
    fn maintain(&self, maintenance: PackageMaintenance<'_>) -> Result<()>;
    fn update_lists(&self) -> Result<()>;

    /// Installs the packages in one transaction for each value of their `recommends` option (see
    /// [`PackageOptions::group_by_recommends`]). Then marks the packages as manually installed, and sets their holds.
    fn install_in_groups(&self, packages: &[PackageRequest], options: &PackageOptions) -> Result<()> {
        let groups = options.group_by_recommends(packages);
        let installed = groups.iter().try_for_each(|group| self.install(group, options));
        // Installing a held package can remove its hold, even if the installation then fails. So set the declared holds
        // even if `installed` is an error.
        let marked = packages.iter().try_for_each(|PackageRequest { name, .. }| {
            // A requested package may already have been installed as a dependency. Upgrading it keeps its
            // "automatically installed" mark, so change the mark explicitly.
            if installed.is_ok() && self.is_automatic(name)? {
                self.mark_as_manual(name)?;
            }
            match options.holds.get(name) {
                Some(&hold) if self.version(name)?.is_some() && self.is_held(name)? != hold => {
                    self.set_hold(name, hold)
                }
                _ => Ok(()),
            }
        });
        installed.and(marked)
    }

    /// Predicts the effects of removing the packages in `remove`, and of installing the packages in `install` with
    /// [`Self::install_in_groups`].
    fn forecast_in_groups(
        &self,
        install: &[PackageRequest],
        remove: &[String],
        options: &PackageOptions,
    ) -> Result<PackageForecast> {
        let mut groups = options.group_by_recommends(install).into_iter();
        let mut forecast = self.forecast(&groups.next().unwrap_or_default(), remove, options)?;
        for group in groups {
            // In a real run, the earlier groups are already installed when this group starts. A simulation installs
            // nothing, so add the packages of the earlier groups to this simulation.
            let is_requested = |change: &PackageChange| group.iter().any(|package| package.name == change.name);
            let earlier = forecast.changes.into_iter();
            let earlier = earlier.filter(|change| change.to.is_some() && !is_requested(change));
            let earlier = earlier.map(|change| PackageRequest {
                name: change.name,
                version: change.to,
            });
            let together: Vec<_> = earlier.chain(group.iter().cloned()).collect();
            let refused = forecast.refused;
            forecast = self.forecast(&together, remove, options)?;
            forecast.refused.extend(refused);
        }
        Ok(forecast)
    }
}

/// Parses the name and version that a tool printed for a package file.
pub(super) fn parse_package_info(file: &AbsPath, output: &str) -> Result<PackageRequest> {
    match *output.split_whitespace().collect::<Vec<_>>() {
        [name, version] => Ok(PackageRequest {
            name: name.to_owned(),
            version: Some(version.to_owned()),
        }),
        _ => Err(super::errors::path_error(
            "read",
            file,
            "expected a package with a name and a version",
        )),
    }
}

impl PackageForecast {
    /// Simulates a transaction for `packages`, and adds its changes to the forecast. If the package manager rejects the
    /// transaction, tries the packages in order. Keeps each package that works together with those already kept, and
    /// records an error for each of the others.
    pub(super) fn add_simulated_changes<T: Clone>(
        &mut self,
        packages: &[T],
        name: impl Fn(&T) -> String,
        simulate_changes: &dyn Fn(&[T]) -> Result<Vec<PackageChange>>,
    ) -> Result<()> {
        if packages.is_empty() {
            return Ok(());
        }
        let mut accepted = (Vec::new(), Vec::new());
        let mut queue = vec![packages.to_vec()];
        while let Some(group) = queue.pop() {
            let together: Vec<T> = accepted.0.iter().chain(&group).cloned().collect();
            match (simulate_changes(&together), &*group) {
                (Ok(changes), _) => accepted = (together, changes),
                (Err(error), _) if !is_rejection(&error) => return Err(error),
                (Err(error), _)
                    if PackageFailure::from_error(&error).is_some_and(PackageFailure::affects_all_packages) =>
                {
                    self.refused
                        .extend(group.iter().map(|package| (name(package), error.clone())));
                }
                (Err(error), [single]) if accepted.0.is_empty() => {
                    self.refused.insert(name(single), error);
                }
                (Err(error), [single]) => {
                    // This package failed in a simulation together with the accepted packages. A real run would install
                    // it alone, which may give a different error. Simulate it alone too, so that the forecast reports
                    // the same error as the run.
                    let error = simulate_changes(&group).err().unwrap_or(error);
                    self.refused.insert(name(single), error);
                }
                (Err(_), group) => {
                    let (first, second) = group.split_at(group.len() / 2);
                    queue.extend([second.to_vec(), first.to_vec()]);
                }
            }
        }
        self.changes.extend(accepted.1);
        Ok(())
    }
}

/// Returns whether `error` means that the package manager rejected the request, as opposed to being unable to run.
const fn is_rejection(error: &SystemError) -> bool {
    matches!(error, SystemError::Tool { .. } | SystemError::Other(_))
}
