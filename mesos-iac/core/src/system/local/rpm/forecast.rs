//! Uses dry runs to predict the effects of transactions.

use super::change::{Change, reject_mismatch, reject_side_effects};
use super::tool::{Operation, RunMode, Tool, Verb};
use super::{Result, Rpm, failure, output, version};
use crate::model::{PackageChange, PackageFailure, PackageForecast, PackageOptions, PackageRequest, SystemError};
use crate::words::{check_rpm_name, check_rpm_version};

impl Rpm {
    /// Predicts the package changes of a run. A run first recovers any interrupted transaction, then removes packages,
    /// and then installs packages.
    pub(super) fn predict(
        &self,
        install: &[PackageRequest],
        remove: &[String],
        options: &PackageOptions,
    ) -> Result<PackageForecast> {
        let names = install.iter().map(|package| &package.name).chain(remove);
        if let Some(name) = self.filter_managed_locks(names, options)?.first() {
            return Err(SystemError::Unknowable {
                system: "the package manager".into(),
                what: format!("the effects of a transaction while {name} is locked"),
            });
        }
        let interrupted = self.interrupted_changes()?;
        let mut forecast = PackageForecast {
            // An rpm dry run downloads missing package lists by itself, so the forecast never lacks them.
            has_lists: true,
            ..PackageForecast::default()
        };
        if let Err(error) = self.check_recovery_is_possible() {
            let names = install.iter().map(|package| &package.name).chain(remove);
            forecast.refused.extend(names.map(|name| (name.clone(), error.clone())));
            return Ok(forecast);
        }
        let name = |package: &PackageRequest| package.name.clone();
        forecast.add_simulated_changes(&self.filter_installed(remove)?, name, &|packages| {
            self.predict_operation(Operation::new(Verb::Remove, packages, options), &[])
        })?;
        let removed: Vec<String> = forecast.changes.iter().map(|change| change.name.clone()).collect();
        let mut missing = self.filter_missing(install)?;
        missing.retain(|request| {
            let is_requested = |to: &String| version::satisfies(to, request.version.as_deref());
            !interrupted
                .iter()
                .any(|change| change.is_named(&request.name) && change.to.as_ref().is_some_and(is_requested))
        });
        forecast.add_simulated_changes(&missing, name, &|packages| {
            let mut changes = Vec::new();
            for (verb, packages) in self.group_by_verb(packages)? {
                changes.extend(self.predict_operation(Operation::new(verb, &packages, options), &removed)?);
            }
            Ok(changes)
        })?;
        forecast
            .changes
            .extend(interrupted.iter().map(Change::to_planned_change));
        Ok(forecast)
    }

    /// Predicts the package changes of an operation, assuming that the packages in `removed` are already gone.
    fn predict_operation(&self, operation: Operation<'_>, removed: &[String]) -> Result<Vec<PackageChange>> {
        let changes = match self.retry(|| self.simulate(operation, RunMode::DryRun, removed)) {
            Err(error)
                if !removed.is_empty() && PackageFailure::from_error(&error) == Some(PackageFailure::Conflict) =>
            {
                self.simulate(operation, RunMode::DryRunWithRemovals, removed)
                    .map_err(|_| error)?
            }
            result => result?,
        };
        Ok(changes.iter().map(Change::to_planned_change).collect())
    }

    /// Returns the changes that an operation would make. The packages in `removed` count as already gone, so their
    /// removals are left out. Fails if the definition does not allow one of the remaining changes.
    pub(super) fn simulate(&self, operation: Operation<'_>, mode: RunMode, removed: &[String]) -> Result<Vec<Change>> {
        let mut changes = self.dry_run(operation, mode)?;
        changes.retain(|change| change.to.is_some() || !removed.iter().any(|name| change.is_named(name)));
        reject_side_effects(operation, &changes)?;
        if operation.verb != Verb::Remove {
            operation
                .packages
                .iter()
                .try_for_each(|request| reject_mismatch(request, &changes))?;
        }
        Ok(changes)
    }

    pub(super) fn dry_run(&self, operation: Operation<'_>, mode: RunMode) -> Result<Vec<Change>> {
        for package in operation.packages {
            let checked =
                check_rpm_name(&package.name).and(package.version.as_deref().map_or(Ok(()), check_rpm_version));
            checked.map_err(|error| SystemError::Other(error.to_string()))?;
        }
        let tool = self.tool()?;
        let output = self.run(self.operation_command(operation, mode)?, None)?;
        let messages = output::extract_messages(tool, &output);
        let was_declined = output::stopped_at_prompt(&messages);
        // yum and tdnf may skip a package that they cannot find, and still succeed. So check for a "not found" message
        // even after a success.
        let is_partial =
            matches!(tool, Tool::Yum | Tool::Tdnf) && failure::classify(&messages) == Some(PackageFailure::NotFound);
        // Without one of its repositories, an upgrade would look unnecessary.
        let misses_upgrades = tool == Tool::Tdnf
            && matches!(operation.verb, Verb::Upgrade | Verb::UpgradeAll)
            && failure::has_skipped_repository(&messages);
        if is_partial || misses_upgrades || !was_declined && !tool.has_succeeded(&output) {
            return Err(self.operation_error(tool, operation, &output));
        }
        match output::parse_dry_run(tool, &String::from_utf8_lossy(&output.stdout)) {
            Some(items) if !(was_declined && items.is_empty()) => Ok(Change::from_dry_run(
                &items,
                &self.database.packages()?,
                operation.packages,
            )),
            _ => Err(SystemError::Other(format!(
                "cannot read the dry run of {0}: its table has an unknown format; report this with the output of `{0} --version`",
                tool.program()
            ))),
        }
    }

    /// Returns the requests that the installed packages do not satisfy yet. Only these may be passed to the package
    /// manager, because its `install` command upgrades a package that is already installed.
    pub(super) fn filter_missing(&self, requests: &[PackageRequest]) -> Result<Vec<PackageRequest>> {
        let mut missing = Vec::new();
        for request in requests {
            let is_satisfied = match self.database.is_installed(&request.name, None)? {
                true => self.database.is_installed(&request.name, request.version.as_deref())?,
                false => self.database.provider(request)?.is_some(),
            };
            missing.extend((!is_satisfied).then(|| request.clone()));
        }
        Ok(missing)
    }

    pub(super) fn filter_installed(&self, names: &[String]) -> Result<Vec<PackageRequest>> {
        let mut installed = Vec::new();
        for name in names {
            if self.database.is_installed(name, None)? {
                installed.push(PackageRequest {
                    name: name.clone(),
                    version: None,
                });
            }
        }
        Ok(installed)
    }

    /// Groups packages by the subcommand that installs them. Only yum needs a second group, for downgrades.
    pub(super) fn group_by_verb(&self, requests: &[PackageRequest]) -> Result<Vec<(Verb, Vec<PackageRequest>)>> {
        let (mut downgrades, mut others) = (Vec::new(), Vec::new());
        for request in requests {
            let versions = self
                .database
                .versions(&request.name)?
                .pop()
                .zip(request.version.as_deref());
            let is_downgrade =
                versions.is_some_and(|(actual, requested)| version::compare_to_request(&actual, requested).is_gt());
            match is_downgrade && self.tool()? == Tool::Yum && !self.database.allows_several_versions(&request.name)? {
                true => downgrades.push(request.clone()),
                false => others.push(request.clone()),
            }
        }
        let groups = [(Verb::Downgrade, downgrades), (Verb::Install, others)];
        Ok(groups
            .into_iter()
            .filter(|(_, packages)| !packages.is_empty())
            .collect())
    }
}
