//! Builds and checks the cluster of an environment as the new program will, to find the exceptions that it needs.

use super::definition::{Assignment, Reading};
use super::environments::Environment;
use super::plays::Role;
use super::report::Report;
use crate::Compiled;
use crate::import::ansible::Inventory;
use crate::import::passwords::hide_passwords;
use crate::import::program::error_to_problems;
use crate::lint::{self, Finding, Level};
use crate::model::{Cluster, Problem, Problems, RoleOrigin};
use crate::words::Location;
use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

/// The cluster of one environment.
pub(super) struct Definition {
    pub(super) environment: Environment,
    pub(super) cluster_name: String,
    pub(super) assignments: Vec<Assignment>,
    /// Values of `--extra-vars`, and the variables that name the environment.
    pub(super) extra: BTreeMap<String, String>,
    /// Connection variables with unsupported values.
    pub(super) removed: BTreeSet<String>,
    /// Settings of Ansible that an option or `~/.ssh/config` replaces.
    pub(super) ignored: BTreeSet<String>,
    /// The constant of each allowed lint, with the reason.
    pub(super) allowed: BTreeSet<(&'static str, &'static str)>,
    pub(super) snapshot: String,
}

/// Returns a problem on one line, with paths that start at the project.
pub(super) fn describe(problem: &Problem, project: &Path) -> String {
    let places = problem
        .places
        .iter()
        .filter(|place| Path::new(&place.at.file).starts_with(project));
    let place = places.map(|place| place.at.to_string()).collect::<Vec<_>>().join(", ");
    let hint = problem
        .hint
        .as_ref()
        .map(|hint| format!("; {hint}"))
        .unwrap_or_default();
    let text = format!("{place}: {}{hint}", problem.message);
    let text = text.trim_start_matches(": ");
    hide_passwords(&text.replace(&format!("{}/", project.display()), ""))
}

impl Definition {
    /// Fills in the exceptions and the snapshot. `is_read_elsewhere` finds the warnings about files of other inventories.
    pub(super) fn try_out(
        &mut self,
        project: &Path,
        mut inventory: Inventory,
        roles: &[Role],
        is_read_elsewhere: impl Fn(&Problem) -> bool,
        report: &mut Report,
    ) {
        let variables = inventory.hosts().iter().flat_map(|host| inventory.assignments(host));
        let settings = variables.filter(|variable| variable.name.starts_with("ansible_"));
        let settings: BTreeSet<String> = settings.map(|variable| variable.name.clone()).collect();
        let (cluster, compiled) = loop {
            let problems = match self.build(project, &inventory) {
                Ok(built) => break built,
                Err(problems) => problems,
            };
            let known = self.removed.len() + self.ignored.len();
            for problem in problems.iter() {
                // The hint of such a problem names the call that skips the variable.
                let advises = |call: String| problem.hint.as_ref().is_some_and(|hint| hint.contains(&call));
                if let Some(name) = settings.iter().find(|name| advises(format!(".without({name:?})"))) {
                    self.removed.insert(name.clone());
                    inventory = inventory.without(name);
                    let reason =
                        "a value is unsupported, so no host gets this variable; set the connection in src/main.rs";
                    report.leave_file(&self.environment.path, name, reason);
                } else if let Some(name) = settings.iter().find(|name| advises(format!(".ignore([{name:?}])"))) {
                    self.ignored.insert(name.clone());
                    let reason = "this setting of Ansible has no counterpart in a definition; see `apply --help` for logins and sudo";
                    report.leave_file(&self.environment.path, name, reason);
                }
            }
            if known == self.removed.len() + self.ignored.len() {
                return report
                    .errors
                    .extend(problems.iter().map(|problem| describe(problem, project)));
            }
        };
        self.snapshot = self.format_snapshot(&cluster, &compiled, roles);
        let findings = lint::check(&cluster, &compiled);
        report
            .errors
            .extend(findings.errors().iter().map(|problem| describe(problem, project)));
        let (mut has_shared_files, mut is_suspicious) = (false, false);
        for Finding { lint, problem } in &findings.found {
            if lint.name == lint::UNUSED_VARIABLE.name {
                self.allowed
                    .insert(("UNUSED_VARIABLE", "TODO: remove when the roles declare their resources"));
            } else if is_read_elsewhere(problem) {
                has_shared_files = true;
            } else if lint.level == Level::Warning {
                is_suspicious |= lint.name == lint::SUSPICIOUS_IMPORT.name;
                report.add_todo(format!(
                    "correct this warning of `check`: {}",
                    describe(problem, project)
                ));
            }
        }
        if has_shared_files && !is_suspicious {
            self.allowed
                .insert(("SUSPICIOUS_IMPORT", "some variable files belong to other inventories"));
        }
    }

    fn build(&self, project: &Path, inventory: &Inventory) -> Result<(Cluster, Compiled), Problems> {
        let cluster = Cluster::new(&self.cluster_name).hosts(inventory.group("all"));
        let mut variables = inventory
            .variable_files()
            .ignore(&self.ignored)
            .ignore_encrypted_files();
        for (name, value) in &self.extra {
            variables = variables.extra(name, value);
        }
        for Assignment { pattern, readings, .. } in &self.assignments {
            for (reading, path) in readings {
                variables = match reading {
                    Reading::Role => variables.role_for(pattern, project.join(path)),
                    Reading::File => variables.file_for(pattern, project.join(path)),
                    Reading::IncludedFile => variables.included_file_for(pattern, project.join(path)),
                };
            }
        }
        let cluster = cluster
            .build()
            .and_then(|cluster| variables.apply_to(cluster))
            .map_err(error_to_problems)?;
        let compiled = cluster.compile()?;
        Ok((cluster, compiled))
    }

    /// Returns the text of `assert_grouped_snapshot!` for roles without resources. This program lacks their types.
    fn format_snapshot(&self, cluster: &Cluster, compiled: &Compiled, roles: &[Role]) -> String {
        let names = compiled.hosts.iter().map(crate::CompiledHost::name).collect::<Vec<_>>();
        let positions: BTreeMap<&str, usize> = names.iter().map(|name| name.as_str()).zip(0..).collect();
        let mut hosts_of_roles = BTreeMap::<String, BTreeSet<usize>>::new();
        for assignment in self
            .assignments
            .iter()
            .filter(|assignment| !assignment.hosts.is_empty())
        {
            let hosts = assignment
                .hosts
                .iter()
                .map(|host| crate::import::imported_host_name(host));
            let hosts = hosts
                .filter_map(|host| positions.get(host.as_str()).copied())
                .collect::<Vec<_>>();
            for role in &assignment.roles {
                hosts_of_roles.entry(roles[*role].name()).or_default().extend(&hosts);
            }
        }

        let mut compiled = compiled.clone();
        for (role, hosts) in hosts_of_roles {
            let origin = RoleOrigin {
                role,
                at: Location::caller(),
                included_by: None,
                rollout: None,
            };
            hosts
                .into_iter()
                .for_each(|host| compiled.hosts[host].provenance.roles.push(origin.clone()));
        }
        // Only a resource can fail to serialize.
        crate::internal::format_snapshot(cluster, &compiled).unwrap_or_default()
    }
}
