use super::args::Format;
use super::environment::Environment;
use super::error::CliError;
use crate::collect::CollectTree as _;
use crate::compile::Compiled;
use crate::lint::Findings;
use crate::model::{Cluster, Problems};
use crate::pull::site::Site;
use crate::report::Paint;
use crate::words::HostName;
use std::collections::BTreeSet;
use std::path::Path;

/// Output settings of a command.
#[derive(Clone, Copy)]
pub(super) struct OutputSettings<'e> {
    pub(super) format: Format,
    pub(super) verbose: bool,
    pub(super) environment: &'e Environment,
}

impl OutputSettings<'_> {
    /// Returns the style for standard output: colored on a terminal, and plain otherwise.
    pub(super) fn stdout_style(&self) -> Paint {
        self.environment.stdout_style()
    }
}

/// Compiled cluster and output settings of a command.
pub(super) struct Session<'e> {
    pub(super) cluster: Cluster,
    pub(super) compiled: Compiled,
    /// Findings of the lints. Empty for commands that don't need them.
    pub(super) findings: Findings,
    pub(super) terminal: OutputSettings<'e>,
}

impl Session<'_> {
    /// Returns the resources that would keep a selected host from pulling.
    pub(super) fn find_harm_to_clients(
        &self,
        machines: &Path,
        is_selected: impl Fn(&HostName) -> bool,
    ) -> Result<Problems, CliError> {
        let site = Site::new(machines, self.cluster.name());
        if !site.directory.is_dir() {
            return Ok(Problems::new());
        }
        let enrolled = site.hosts()?;
        Ok(self
            .compiled
            .find_harm_to_clients(|host| is_selected(host) && enrolled.contains_key(host)))
    }

    /// Returns an error if a lint found an error. Otherwise, prints the names of the lints that found warnings.
    pub(super) fn check_lints(&self) -> Result<(), CliError> {
        let errors = self.findings.errors();
        if !errors.is_empty() {
            return Err(CliError::from(errors).with_hint(
                "`lints NAME` explains a lint; if a finding is intended, accept it with `.allow(…)` in the \
                 definition",
            ));
        }
        let names: BTreeSet<&str> = self
            .findings
            .found
            .iter()
            .map(|finding| finding.lint.name)
            .collect_tree();
        if !names.is_empty() {
            let names: Vec<&str> = names.into_iter().collect();
            Environment::print_to_stderr(&format!(
                "warning: the definition has lint warnings ({}); run `check` for details\n",
                names.join(", ")
            ));
        }
        Ok(())
    }
}
