//! Builds and checks the cluster of an environment as the new program will, to find the exceptions that it needs.

use super::definition::Assignment;
use super::environments::Environment;
use super::plays::Plays;
use super::report::Report;
use super::steps::{Action, Step, to_value};
use crate::Compiled;
use crate::import::ansible::Inventory;
use crate::import::passwords::hide_passwords;
use crate::import::program::error_to_problems;
use crate::lint::{self, Finding, Level};
use crate::model::{Cluster, Inputs, Problem, Problems};
use std::collections::BTreeSet;
use std::path::Path;

/// The cluster of one environment.
pub(super) struct Definition {
    pub(super) environment: Environment,
    pub(super) cluster_name: String,
    pub(super) assignments: Vec<Assignment>,
    pub(super) undecided: Vec<Step>,
    /// The variables of the inventory that nothing reads before the tasks are translated.
    pub(super) unused: BTreeSet<String>,
    /// Connection variables with unsupported values.
    pub(super) removed: BTreeSet<String>,
    /// Settings of Ansible that an option or `~/.ssh/config` replaces.
    pub(super) ignored: BTreeSet<String>,
    /// The variable files of groups and hosts that the inventory lacks.
    pub(super) allowed: BTreeSet<String>,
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

/// Returns the message of `undecided-import` without the places of steps, which are in this program during a trial.
fn describe_decision(problem: &Problem, project: &Path) -> String {
    let mut parts = problem.message.split("the step at ");
    let start = parts.next().unwrap_or_default();
    let rests = parts.map(|part| {
        part.split_once(".rs:")
            .map_or(part, |(_, rest)| rest.trim_start_matches(char::is_numeric))
    });

    let message = [start].into_iter().chain(rests).collect::<Vec<_>>().join("a step");
    describe(&Problem::new(problem.code, message), project)
}

impl Definition {
    /// Fills in the exceptions and the snapshot. `is_read_elsewhere` finds the warnings about files of other inventories.
    pub(super) fn try_out(
        &mut self,
        project: &Path,
        mut inventory: Inventory,
        plays: &Plays,
        is_read_elsewhere: impl Fn(&Problem) -> bool,
        report: &mut Report,
    ) {
        let variables = inventory.hosts().iter().flat_map(|host| inventory.assignments(host));
        let settings = variables.filter(|variable| variable.name.starts_with("ansible_"));
        let settings: BTreeSet<String> = settings.map(|variable| variable.name.clone()).collect();
        let (cluster, compiled) = loop {
            let problems = match self.build(project, &inventory, plays) {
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
                    let reason = format!(
                        "`{name}` has an unsupported value, so no host gets it; set the connection in src/main.rs"
                    );
                    self.undecided.push(Action::Undecided(reason).into());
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
        // Only a resource can fail to serialize.
        self.snapshot = crate::internal::format_snapshot(&cluster, &compiled).unwrap_or_default();
        let connections = cluster
            .clone()
            .with_inputs(&Inputs::default())
            .err()
            .unwrap_or_default();
        report
            .errors
            .extend(connections.iter().map(|problem| describe(problem, project)));

        self.unused = mesos_iac_core::internal::find_unused_variables(&cluster);
        for Finding { lint, problem } in lint::check(&cluster, &compiled)
            .found
            .iter()
            .filter(|one| one.lint.name != lint::UNUSED_VARIABLE.name)
        {
            if lint.name == lint::UNDECIDED_IMPORT.name {
                report.decisions.insert(describe_decision(problem, project));
            } else if problem.message.contains("the inventory has no") {
                let files = problem
                    .places
                    .iter()
                    .filter_map(|place| Path::new(&place.at.file).strip_prefix(project).ok());
                self.allowed.extend(files.map(|path| path.display().to_string()));
                if !is_read_elsewhere(problem) {
                    report.add_todo(format!(
                        "ignore this if another inventory needs the file: {}",
                        describe(problem, project)
                    ));
                }
            } else if lint.level == Level::Error {
                report.errors.insert(describe(problem, project));
            } else if lint.level == Level::Warning {
                report.add_todo(format!(
                    "correct this warning of `check`: {}",
                    describe(problem, project)
                ));
            }
        }
    }

    fn build(&self, project: &Path, inventory: &Inventory, plays: &Plays) -> Result<(Cluster, Compiled), Problems> {
        let cluster = Cluster::new(&self.cluster_name)
            .facts_file(project.join("facts.json"))
            .hosts(inventory.group("all"));
        let mut variables = inventory
            .variable_files()
            .ignore(&self.ignored)
            .ignore_encrypted_files();
        for (name, value) in &self.environment.extra {
            variables = variables.extra(name, value);
        }
        let assigned = self
            .assignments
            .iter()
            .map(|one| (one.pattern.as_str(), &plays.plays[one.play].steps));
        for (pattern, steps) in assigned.chain([("all", &self.undecided)]) {
            variables = variables.play(pattern, steps.iter().map(|step| to_value(step, plays, project)));
        }
        let cluster = cluster
            .build()
            .and_then(|cluster| variables.apply_to(cluster))
            .map_err(error_to_problems)?;
        let compiled = cluster.compile()?;
        Ok((cluster, compiled))
    }
}
