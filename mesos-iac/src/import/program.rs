//! Builds the Rust program that an importer generates, and records whether each imported item was converted.

use super::code::{Built, built, format_as_comment, format_call, indent, to_identifier};
use super::passwords::hide_passwords;
use super::{Conversion, Outcome, SourceItem};
use crate::lint;
use crate::model::{ClusterBuilder, Code, Error, Problem, Problems};
use crate::words::{Location, Secret};
use mesos_iac_core::__private::CollectTree as _;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Display;
use std::net::Ipv4Addr;

/// Cluster name to use if the imported files do not specify one.
pub(super) const DEFAULT_CLUSTER_NAME: &str = "imported";

/// Names outside the prelude that a generated program may have to import, grouped by module.
const IMPORTS: [(&str, &[&str]); 11] = [
    ("mesos_iac::import::stacki", &["Release", "cond"]),
    ("mesos_iac::machines", &["Machine"]),
    ("mesos_iac::roles", &["Source", "Version"]),
    ("mesos_iac::roles::chronos", &["Chronos", "ChronosLayout"]),
    ("mesos_iac::roles::docker", &["Docker"]),
    ("mesos_iac::roles::flags", &["agent"]),
    (
        "mesos_iac::roles::marathon",
        &["Marathon", "MarathonElsewhere", "MarathonLayout"],
    ),
    ("mesos_iac::roles::mesos", &["Mesos", "MesosLayout"]),
    ("mesos_iac::roles::zookeeper", &["ZooKeeper", "ZooKeeperHost"]),
    (
        "mesos_iac::workloads::marathon",
        &[
            "Constraint",
            "HealthCheck",
            "HealthProtocol",
            "KillSelection",
            "Network",
            "Port",
            "PortMapping",
            "Protocol",
            "ReadinessCheck",
            "Volume",
            "app",
            "docker",
            "mesos_container",
        ],
    ),
    ("std::time", &["Duration"]),
];

#[derive(Debug, Default)]
pub(super) struct Program {
    /// Source code of the structs and functions that precede `fn cluster` in the generated program.
    pub(super) declarations: Vec<String>,
    statements: Vec<String>,
    /// Comments copied from the imported files, each with its file name and line number.
    remarks: Vec<(String, usize, String)>,
    todos: Vec<String>,
    known_todos: BTreeSet<String>,
    items: Vec<SourceItem>,
    secret_variables: BTreeSet<String>,
    /// The last number that each name of a secret got. Thousands of hosts can have a secret of the same name.
    secret_numbers: BTreeMap<String, usize>,
    placeholder_addresses: u32,
}

impl Program {
    pub(super) fn record_item(&mut self, file: &str, line: usize, text: String, outcome: Outcome) {
        let outcome = match outcome {
            Outcome::LeftOver(reason) => Outcome::LeftOver(hide_passwords(&reason)),
            other => other,
        };
        self.items.push(SourceItem {
            file: file.to_owned(),
            line,
            text,
            outcome,
        });
    }

    pub(super) fn record_item_at(&mut self, at: &Location, text: String, outcome: Outcome) {
        self.record_item(&at.file, at.line as usize, text, outcome);
    }

    /// Records each warning about an inventory or table as an unconverted item.
    pub(super) fn record_warnings(&mut self, warnings: &Problems) {
        for warning in warnings.iter() {
            let (file, line) = warning
                .places
                .first()
                .map_or(("", 0), |place| (&place.at.file, place.at.line));
            let outcome = Outcome::LeftOver("this part has no effect or an ambiguous one".into());
            self.record_item(file, line as usize, hide_passwords(&warning.message), outcome);
        }
    }

    /// Copies a comment or description from an imported file to the header comment of the generated program.
    pub(super) fn add_imported_comment(&mut self, file: &str, first_line: usize, text: &str) {
        for (index, line) in hide_passwords(text)
            .lines()
            .enumerate()
            .filter(|(_, line)| !line.trim().is_empty())
        {
            self.remarks
                .push((file.to_owned(), first_line + index, line.trim().to_owned()));
        }
    }

    /// Adds a TODO to the generated program. The TODO asks the user to supply or review a value that the imported files
    /// lack.
    pub(super) fn add_todo(&mut self, text: impl Into<String>) {
        let text = text.into();
        if self.known_todos.insert(text.clone()) {
            self.todos.push(text);
        }
    }

    /// Adds the statement `cluster = cluster.METHOD(ARGUMENT);` to the generated program. Each call gets its own
    /// statement, because a chain of thousands of calls overflows the compiler's stack.
    pub(super) fn add_cluster_call(&mut self, method: &str, argument: impl Display) {
        self.statements.push(format!(
            "cluster = cluster.{};",
            format_call(method, &[argument.to_string()])
        ));
    }

    /// Returns a secret that the generated program reads from a new environment variable, and adds a TODO to set that
    /// variable. `origin` describes where the user can find the value.
    pub(super) fn add_secret(&mut self, name: &str, origin: &str) -> Built<Secret> {
        let name = to_identifier(name, "_").to_uppercase();
        let number = self.secret_numbers.entry(name.clone()).or_insert(1);
        let mut variable = name.clone();
        while !self.secret_variables.insert(variable.clone()) {
            *number += 1;
            variable = format!("{name}{number}");
        }
        self.add_todo(format!("set the environment variable {variable} to {origin}"));
        built!(Secret::from_env(variable))
    }

    /// Returns the next placeholder address, from reserved ranges that no real host uses.
    pub(super) fn next_placeholder_address(&mut self) -> String {
        self.add_todo("replace the placeholder addresses, which start at 192.0.2.1");
        self.placeholder_addresses += 1;
        let network = if self.placeholder_addresses < 255 {
            [192, 0, 2, 0]
        } else {
            [240, 0, 0, 0]
        };
        Ipv4Addr::from(u32::from_be_bytes(network) + self.placeholder_addresses).to_string()
    }

    /// Generates the source code of the program. `problems` are the errors that `check` will report for the program.
    pub(super) fn finish(mut self, name: &str, problems: &Problems) -> Conversion {
        self.items.sort_by(|a, b| (&a.file, a.line).cmp(&(&b.file, b.line)));
        self.remarks.sort();
        let errors: BTreeSet<String> = problems
            .iter()
            .map(|problem| hide_passwords(&problem.message))
            .collect_tree();
        let body = match self.statements.is_empty() {
            true => format!("Cluster::new({name:?}).build()"),
            false => format!(
                "let mut cluster = Cluster::new({name:?});\n{}\ncluster.build()",
                self.statements.join("\n")
            ),
        };
        self.declarations
            .push(format!("fn cluster() -> Result<Cluster> {{\n{}\n}}", indent(&body)));
        self.declarations
            .push("fn main() -> std::process::ExitCode {\n    mesos_iac::main(cluster)\n}".into());
        let code = self.declarations.join("\n\n");
        let mut conversion = Conversion {
            program: String::new(),
            items: self.items,
            todos: self.todos,
            errors: errors.into_iter().collect(),
        };
        conversion.program = format!(
            "{}\n\n{}\n\n{code}\n",
            format_header(&conversion, &self.remarks),
            format_imports(&code)
        );
        conversion
    }
}

impl super::code::Argument for crate::roles::Version {
    type Value = Self;

    fn record_source_code(self, arguments: &mut Vec<String>) -> Self {
        arguments.push(format!(
            "Version::new({}, {}, {})",
            self.major(),
            self.minor(),
            self.patch()
        ));
        self
    }
}

/// Returns the errors that the command `check` would report for a cluster.
pub(super) fn find_check_errors(cluster: ClusterBuilder) -> Problems {
    check_cluster(cluster).map_or_else(|problems| problems, |findings| findings.errors())
}

pub(super) fn check_cluster(cluster: ClusterBuilder) -> Result<lint::Findings, Problems> {
    let cluster = cluster.build().map_err(error_to_problems)?;
    Ok(lint::check(&cluster, &cluster.compile()?))
}

/// Builds and compiles a cluster, and returns the first error. Does not run the lints.
pub(super) fn find_build_error(cluster: ClusterBuilder) -> Option<String> {
    let problems = cluster
        .build()
        .map_err(error_to_problems)
        .and_then(|cluster| cluster.compile())
        .err()?;
    problems.iter().next().map(|problem| problem.message.clone())
}

pub(super) fn error_to_problems(error: Error) -> Problems {
    match error {
        Error::Problems(problems) => problems,
        other => Problem::new(Code::InvalidValue, other.to_string()).into(),
    }
}

fn format_header(conversion: &Conversion, remarks: &[(String, usize, String)]) -> String {
    let mut lines = vec![format!("Imported definition: {}.", conversion.summary())];
    lines.extend(conversion.todos.iter().map(|todo| format!("TODO: {todo}")));
    lines.extend(
        conversion
            .errors
            .iter()
            .map(|error| format!("TODO: correct this error of `check`: {error}")),
    );
    let mut previous = None;
    for item in &conversion.items {
        if let Outcome::LeftOver(reason) = &item.outcome {
            if previous.replace(reason) != Some(reason) {
                lines.push(format!("\nLEFT OVER: {reason}"));
            }
            lines.push(format!("  {}:{}: {}", item.file, item.line, item.text));
        }
    }
    if !remarks.is_empty() {
        lines.push("\nComments and descriptions:".into());
        lines.extend(
            remarks
                .iter()
                .map(|(file, line, text)| format!("  {file}:{line}: {text}")),
        );
    }
    format_as_comment(&lines.join("\n"))
}

/// Returns the `use` declarations that the code needs.
fn format_imports(code: &str) -> String {
    let lines = code.lines().filter(|line| !line.trim_start().starts_with("//"));
    let code = lines
        .collect::<Vec<_>>()
        .join("\n")
        .replace("\\\\", "")
        .replace("\\\"", "");
    let outside_strings: String = code.split('"').step_by(2).collect();
    let is_used = |name: &&str| {
        outside_strings.match_indices(name).any(|(start, _)| {
            let (before, after) = (&outside_strings[..start], &outside_strings[start + name.len()..]);
            before.ends_with([' ', '(', '!']) && (after.starts_with('(') || after.starts_with("::"))
        })
    };
    let mut lines = vec!["use mesos_iac::prelude::*;".to_owned()];
    for (module, names) in IMPORTS {
        match names.iter().copied().filter(is_used).collect::<Vec<_>>().as_slice() {
            [] => {}
            [name] => lines.push(format!("use {module}::{name};")),
            names => lines.push(format!("use {module}::{{{}}};", names.join(", "))),
        }
    }
    lines.sort();
    lines.join("\n")
}
