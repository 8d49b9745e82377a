use crate::model::matches_version;
use crate::model::{Os, PackageChange, PackageForecast, PackageRequest, SystemError};
use crate::system::machine::Machine;
use std::collections::BTreeMap;

/// The package repositories of a fake host.
#[derive(Debug, Clone, Default, PartialEq)]
pub(super) struct FakeRepository(BTreeMap<String, AvailablePackage>);

#[derive(Debug, Clone, PartialEq)]
struct AvailablePackage {
    version: String,
    /// Names of the package's dependencies.
    dependencies: Vec<String>,
}

impl FakeRepository {
    /// Returns whether the repository has no packages. The fake host then treats every package as available, in an
    /// unknown version.
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub(super) fn version(&self, name: &str) -> Option<&String> {
        self.0.get(name).map(|candidate| &candidate.version)
    }

    pub(super) fn add(&mut self, name: &str, version: &str, dependencies: &[&str]) {
        let candidate = AvailablePackage {
            version: version.to_owned(),
            dependencies: dependencies.iter().map(|dependency| (*dependency).to_owned()).collect(),
        };
        self.0.insert(name.to_owned(), candidate);
    }

    pub(super) fn forecast_transaction(
        &self,
        os: &Os,
        machine: &Machine,
        install: &[PackageRequest],
        remove: &[String],
    ) -> PackageForecast {
        let mut forecast = PackageForecast {
            has_lists: true,
            ..PackageForecast::default()
        };
        for name in remove {
            if let Some(version) = machine.packages.get(name) {
                forecast.changes.push(PackageChange {
                    name: name.clone(),
                    from: Some(version.clone()),
                    to: None,
                });
            }
        }
        for package in install {
            let mut changes = Vec::new();
            match self.add_changes_to_install_package(
                os,
                machine,
                &package.name,
                package.version.as_deref(),
                &mut changes,
            ) {
                Ok(()) => {
                    changes.retain(|change| !forecast.changes.contains(change));
                    forecast.changes.extend(changes);
                }
                Err(error) => drop(forecast.refused.insert(package.name.clone(), error)),
            }
        }
        forecast
    }

    fn add_changes_to_install_package(
        &self,
        os: &Os,
        machine: &Machine,
        name: &str,
        version: Option<&str>,
        changes: &mut Vec<PackageChange>,
    ) -> Result<(), SystemError> {
        let is_requested = |actual: &str| version.is_none_or(|version| matches_version(Some(os), actual, version));
        let installed = machine.packages.get(name);
        let is_installed = installed.is_some_and(|installed| is_requested(installed));
        if is_installed || changes.iter().any(|change| change.name == name) {
            return Ok(());
        }
        let candidate = self.0.get(name);
        let candidate = candidate.filter(|candidate| is_requested(&candidate.version));
        let candidate = candidate.ok_or_else(|| SystemError::Missing {
            what: "package".into(),
            name: version.map_or_else(|| name.to_owned(), |version| format!("{name}={version}")),
        })?;
        changes.push(PackageChange {
            name: name.to_owned(),
            from: installed.cloned(),
            to: Some(candidate.version.clone()),
        });
        candidate
            .dependencies
            .iter()
            .try_for_each(|dependency| self.add_changes_to_install_package(os, machine, dependency, None, changes))
    }
}
