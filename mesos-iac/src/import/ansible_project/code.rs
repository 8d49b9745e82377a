//! Writes the Rust files of the new project. Text from the Ansible project appears only in literals and comments.

use super::definition::Assignment;
use super::plays::Plays;
use super::steps::{Entry, to_code};
use super::trial::Definition;
use super::yaml::is_template;
use crate::import::code::{format_as_comment, indent, to_identifier};
use crate::project::ProjectFile;
use std::collections::BTreeSet;

macro_rules! template {
    ($name:literal) => {
        include_str!(concat!("../../../templates/new/ansible/", $name))
    };
}

/// Maximum number of calls in a statement, because a long chain overflows the compiler's stack.
const MAX_CALLS: usize = 50;

/// Replaces the text between each pair of `@` by the next value. The values are not searched for markers.
fn fill(template: &str, values: &[&str]) -> String {
    let texts = template.split('@').step_by(2);
    texts
        .zip(values.iter().chain([&""]))
        .flat_map(|(text, value)| [text, value])
        .collect()
}

/// Returns the function that gives a play a role.
fn entry_function(entry: &Entry, is_used: bool, plays: &Plays) -> String {
    let role = &plays.roles[entry.role];
    let mut calls = vec![format!("Step::role({})", role.type_name())];
    calls.extend(role.has_files.then(|| format!("directory({:?})", role.origin)));
    for (method, steps) in [("dependencies", &entry.dependencies), ("steps", &entry.steps)] {
        calls.extend((!steps.is_empty()).then(|| format!("{method}({})", to_code(steps, plays, "super"))));
    }

    let allowance = if is_used {
        ""
    } else {
        "#[allow(dead_code, reason = \"no play has this step\")]\n"
    };
    format!(
        "{allowance}pub fn {}() -> Step {{\n{}\n}}\n",
        entry.function,
        indent(&calls.join("."))
    )
}

/// `used` has the indexes of the entries that some play reaches.
pub(super) fn role_files(plays: &Plays, used: &BTreeSet<usize>) -> Vec<ProjectFile> {
    let roles = &plays.roles;
    let modules: BTreeSet<String> = roles.iter().map(|role| format!("pub mod {};\n", role.module)).collect();
    let index = format!("//! One module for each role.\n\n{}", String::from_iter(modules));
    let mut files = vec![ProjectFile::text("src/roles/mod.rs", index)];
    for (role, index) in roles.iter().zip(0..) {
        let mut header = vec![format!("Imported from {} of the Ansible project.", role.origin)];
        header.extend(
            role.users
                .iter()
                .collect::<BTreeSet<_>>()
                .iter()
                .map(|user| format!("Used at {user}")),
        );
        let mut tasks = vec![match role.listing.lines.is_empty() {
            true => "The role has no tasks.".to_owned(),
            false => "TODO: declare a resource for each task with `cx.add(…)`, and rename `_cx` to `cx`.".to_owned(),
        }];
        tasks.extend(role.listing.lines.iter().cloned());
        let entries = plays
            .entries
            .iter()
            .enumerate()
            .filter(|(_, entry)| entry.role == index);
        let functions = entries
            .map(|(index, entry)| entry_function(entry, used.contains(&index), plays))
            .collect::<Vec<_>>();
        let text = fill(
            template!("role.rs.in"),
            &[
                &format_as_comment(&header.join("\n")),
                &role.name(),
                &role.type_name(),
                &functions.join("\n"),
                &role.type_name(),
                &indent(&indent(&format_as_comment(&tasks.join("\n")))),
            ],
        );
        files.push(ProjectFile::text(format!("src/roles/{}.rs", role.module), text));
    }
    files
}

pub(super) struct Program<'a> {
    pub(super) name: &'a str,
    pub(super) plays: &'a Plays,
    pub(super) definitions: &'a [Definition],
    pub(super) has_encrypted_files: bool,
}

impl Program<'_> {
    const fn has_several(&self) -> bool {
        self.definitions.len() > 1
    }

    pub(super) fn snapshot_name<'d>(&self, definition: &'d Definition) -> &'d str {
        if self.has_several() {
            &definition.environment.name
        } else {
            "cluster"
        }
    }

    pub(super) fn main_file(&self) -> ProjectFile {
        let body = self.function_body();
        let import = match body.lines().any(|line| line.trim_start().starts_with("Step::")) {
            true => "use mesos_iac::import::ansible::{self, Step};",
            false => "use mesos_iac::import::ansible;",
        };
        let mut functions = match self.has_several() {
            true => fill(
                template!("several.rs.in"),
                &[&format!("{:?}", self.definitions[0].environment.name), &indent(&body)],
            ),
            false => format!("fn cluster() -> Result<Cluster> {{\n{}\n}}\n", indent(&body)),
        };
        if self.has_encrypted_files {
            functions += template!("vault.rs.in");
        }
        let tests = self.definitions.iter().map(|definition| {
            let name = self.snapshot_name(definition);
            let call = if self.has_several() {
                format!("cluster_of({name:?})")
            } else {
                "cluster()".to_owned()
            };
            fill(
                template!("test.rs.in"),
                &[&to_identifier(name, "_"), &format!("{name:?}"), &call],
            )
        });
        let tests = tests.collect::<Vec<_>>().join("\n");
        ProjectFile::text(
            "src/main.rs",
            fill(template!("main.rs.in"), &[import, &functions, &tests]),
        )
    }

    fn function_body(&self) -> String {
        let mut sections = Vec::new();
        let mut options =
            self.for_each(|definition| {
                let ignored = Some(&definition.ignored).filter(|names| !names.is_empty());
                let ignored = ignored.map(|names| format!("ignore({:?})", Vec::from_iter(names)));
                let extra = definition.environment.extra.iter().map(|(name, value)| {
                    match *value == definition.environment.name {
                        true if self.has_several() => format!("extra({name:?}, name)"),
                        _ => format!("extra({name:?}, {value:?})"),
                    }
                });
                assign("variables", &extra.chain(ignored).collect::<Vec<_>>())
            });
        let unused: BTreeSet<_> = self
            .definitions
            .iter()
            .flat_map(|definition| &definition.unused)
            .collect();
        if !unused.is_empty() {
            options.push("// TODO: remove these names when the roles declare their resources.".to_owned());
            options.push(format!(
                "variables = variables.allow_unused({:?});",
                Vec::from_iter(unused)
            ));
        }
        options.extend(self.for_each(|definition| match &definition.undecided[..] {
            [] => String::new(),
            steps => format!(
                "variables = variables.play(\"all\", {});",
                to_code(steps, self.plays, "roles")
            ),
        }));
        if self.has_encrypted_files {
            options.push(template!("skip.rs.in").trim_end().to_owned());
        }
        sections.extend(Some(options.join("\n")).filter(|code| !code.is_empty()));
        for (play, index) in self.plays.plays.iter().zip(0..) {
            let blocks = self.for_each(|definition| {
                let assignment = definition
                    .assignments
                    .iter()
                    .find(|assignment| assignment.play == index);
                assignment
                    .map(|assignment| self.play_code(assignment, definition))
                    .unwrap_or_default()
            });
            if !blocks.is_empty() {
                let place = if play.at.line == 0 {
                    play.at.file.clone()
                } else {
                    play.at.to_string()
                };
                let comment = format_as_comment(format!("{place}: {}", play.name).trim_end_matches([':', ' ']));
                sections.push(format!("{comment}\n{}", blocks.join("\n")));
            }
        }
        let mutable = |name: &str| {
            let mut lines = sections.iter().flat_map(|section| section.lines());
            if lines.any(|line| line.trim_start().starts_with(&format!("{name} = "))) {
                "mut "
            } else {
                ""
            }
        };
        let name = match self.has_several() {
            true => format!("format!(\"{}-{{name}}\")", self.name),
            false => format!("{:?}", self.name),
        };
        let facts = if self.has_several() {
            ".facts_file(format!(\"facts-{name}.json\"))"
        } else {
            ""
        };
        let allowed: BTreeSet<_> = self
            .definitions
            .iter()
            .flat_map(|definition| &definition.allowed)
            .collect();
        let allowed = (!allowed.is_empty()).then(|| {
            format!(
                "let inventory = inventory.allow_files({:?});\n",
                Vec::from_iter(allowed)
            )
        });
        let start = format!(
            "let inventory = {};\n{}let cluster = Cluster::new({name}){facts}.hosts(inventory.group(\"all\"));\n\
             let {}variables = inventory.variable_files();",
            self.inventory_code(),
            allowed.unwrap_or_default(),
            mutable("variables"),
        );
        sections.insert(0, start);
        sections.push("variables.apply_to(cluster.build()?)".to_owned());
        sections.join("\n\n")
    }

    fn inventory_code(&self) -> String {
        let read = |definition: &Definition| {
            let function = if self.has_encrypted_files {
                "read_inventory"
            } else {
                "ansible::read"
            };
            let mut code = vec![format!("{function}({:?})?", definition.environment.path)];
            for directory in &definition.environment.variable_directories {
                let directory = if directory.is_empty() { "." } else { directory };
                code.push(format!(".with_variables_from({directory:?})?"));
            }
            code.extend(definition.removed.iter().map(|name| format!(".without({name:?})")));
            code.concat()
        };
        if let [only] = self.definitions {
            return read(only);
        }
        let names = self
            .definitions
            .iter()
            .map(|one| &*one.environment.name)
            .collect::<Vec<_>>();
        let arms = self
            .definitions
            .iter()
            .map(|one| format!("{:?} => {},", one.environment.name, read(one)));
        format!(
            "match name {{\n{}\n    _ => return Err(Error::message(format!(\"unknown INVENTORY {{name:?}}: expected {}\"))),\n}}",
            indent(&arms.collect::<Vec<_>>().join("\n")),
            names.join(", ")
        )
    }

    /// Returns the code of each environment. Code that only some environments have gets a condition.
    fn for_each(&self, code_of: impl Fn(&Definition) -> String) -> Vec<String> {
        let mut variants = Vec::<(String, Vec<String>)>::new();
        for definition in self.definitions {
            let (code, name) = (code_of(definition), format!("{:?}", definition.environment.name));
            match variants.iter_mut().find(|(known, _)| *known == code) {
                Some((_, names)) => names.push(name),
                None => variants.push((code, vec![name])),
            }
        }
        variants.retain(|(code, _)| !code.is_empty());
        let with_condition = |(code, names): (String, Vec<String>)| match &names[..] {
            _ if names.len() == self.definitions.len() => code,
            [name] => format!("if name == {name} {{\n{}\n}}", indent(&code)),
            _ => format!("if matches!(name, {}) {{\n{}\n}}", names.join(" | "), indent(&code)),
        };
        variants.into_iter().map(with_condition).collect()
    }

    fn play_code(&self, assignment: &Assignment, definition: &Definition) -> String {
        let name = &definition.environment.name;
        let is_computed = self.has_several() && is_template(&self.plays.plays[assignment.play].pattern);
        let terms = assignment.pattern.split(':').map(|term| match term.strip_suffix(name) {
            Some(operator @ ("" | "&" | "!")) => format!("{operator}{{name}}"),
            _ => term.to_owned(),
        });
        let general = terms.collect::<Vec<_>>().join(":");
        let mut lines = vec![match is_computed
            && general != assignment.pattern
            && !assignment.pattern.contains(['{', '}'])
        {
            true => format!("let hosts = &format!({general:?});"),
            false => format!("let hosts = {:?};", assignment.pattern),
        }];
        lines.push(format!(
            "let steps = {};",
            to_code(&self.plays.plays[assignment.play].steps, self.plays, "roles")
        ));
        lines.push("variables = variables.play(hosts, steps);".to_owned());
        lines.join("\n")
    }
}

/// Returns statements such as `variables = variables.a().b();`.
fn assign(variable: &str, calls: &[String]) -> String {
    let statements = calls
        .chunks(MAX_CALLS)
        .map(|calls| format!("{variable} = {variable}.{};", calls.join(".")));
    statements.collect::<Vec<_>>().join("\n")
}
