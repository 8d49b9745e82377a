//! Lets `--set` and `--inputs` override variables, and variables decide the connection of a host.

use super::definitions::{Definition, HostClass, HostDefinitions, Rank, Uses, Viewpoint};
use super::free_value::FreeValue;
use super::scope::VariableScope;
use crate::model::template::{secret_node, to_node};
use crate::model::{Cluster, Code, HostView, InputValue, Problem, Problems, RawValue, registry};
use crate::words::{Location, SecretSource};
use mesos_iac_jinja::{MARK, Node, Scope as _};
use serde_json::Value as Json;
use std::collections::{HashMap, HashSet};
use std::path::Path;
use std::sync::Arc;

/// Converts an input. Text stays text unless it is a boolean, an integer, a list or a map, so `1.10` keeps its zero.
fn to_value(value: &RawValue, replaces_secret: impl Fn() -> bool) -> Node {
    let json = match value {
        RawValue::Data(json) => json.clone(),
        RawValue::Text(text) => {
            let parsed = serde_json::from_str::<Json>(text).ok().filter(|json| !json.is_f64());
            parsed.unwrap_or_else(|| text.as_str().into())
        }
    };
    if json.to_string().contains(MARK) {
        return Node::failed("invalid character U+10FFFF in an input");
    }

    let is_quoted = matches!(value, RawValue::Text(text) if text.starts_with('"'));
    match json.as_str().filter(|_| !is_quoted).and_then(|text| text.parse().ok()) {
        // `file:///srv/packages` and `vault:8200` are usual settings.
        Some(SecretSource::Command(_) | SecretSource::File(_) | SecretSource::Vault(_)) if !replaces_secret() => {
            to_node(&json)
        }
        Some(source) => secret_node(source),
        None => to_node(&json),
    }
}

/// Returns whether a variable has a secret, in the inventory or in a use of a role.
fn has_secret(host: &HostView<'_>, name: &str) -> bool {
    let uses = host
        .role_uses(|_, _| true)
        .map(|(position, _)| Viewpoint::Position(*position));
    uses.chain([Viewpoint::Play]).any(|viewpoint| {
        matches!(resolve(host, name, viewpoint), Some(Node::Scalar(value)) if value.to_string().contains(MARK))
    })
}

/// Adds the names in the templates below a directory. The program embeds no template whose path is computed.
fn add_names_in_templates(directory: &Path, names: &mut HashSet<String>) {
    for entry in std::fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        if entry.file_type().is_ok_and(|kind| kind.is_dir()) {
            add_names_in_templates(&path, names);
        } else if path.is_file()
            && let Ok(text) = super::files::read(&path)
        {
            names.extend(tags(&text).into_iter().flat_map(words).map(str::to_owned));
        }
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric() && c != '_')
}

/// Returns the parts of a template that are in its tags.
fn tags(text: &str) -> Vec<&str> {
    let between = |[start, end]: [&'static str; 2]| {
        text.split(start)
            .skip(1)
            .filter_map(move |rest| Some(rest.rsplit_once(end)?.0))
    };
    [["{{", "}}"], ["{%", "%}"]].into_iter().flat_map(between).collect()
}

impl Cluster {
    pub(crate) fn variable_definitions(&self) -> Vec<&Definition> {
        let (mut all, mut seen) = (Vec::new(), HashSet::new());
        for host in self.hosts().iter().filter_map(|host| host.variables.as_ref()) {
            if seen.insert(Arc::as_ptr(&host.class.set)) {
                all.extend(host.class.set.definitions.values().flatten().map(Arc::as_ref));
            }
            all.extend(host.own.values().flatten().map(Arc::as_ref));
        }
        all
    }

    /// Returns the names that expressions, conditions and templates may read, also in a branch that no host takes.
    /// `parts` selects the parts of each text in which to search.
    pub(crate) fn mentioned_variables(&self, parts: fn(&str) -> Vec<&str>) -> HashSet<&str> {
        let words = |text| parts(text).into_iter().flat_map(words);
        let (mut names, mut seen) = (HashSet::new(), HashSet::new());
        for definition in self.variable_definitions() {
            definition
                .value
                .visit_expressions(&mut |expression| names.extend(words(expression.text.as_str())));
        }

        let sets = self
            .hosts()
            .iter()
            .filter_map(|host| Some(&host.variables.as_ref()?.class.set));
        for set in sets.filter(|set| seen.insert(Arc::as_ptr(set))) {
            names.extend(set.renamed.iter().map(|(variable, _)| variable.as_str()));
            names.extend(
                set.mentions
                    .iter()
                    .flat_map(|text| words(text.as_str()).chain([text.as_str()])),
            );
        }

        let sources = registry::templates().into_iter().map(|template| &template.source);
        for source in sources.filter(|source| source.is_ansible() && !seen.is_empty()) {
            let texts = source.includes.iter().map(|(_, text)| *text).chain([source.text]);
            names.extend(texts.flat_map(words));
        }
        names
    }

    fn names_in_template_folders(&self) -> HashSet<String> {
        let (mut names, mut seen) = (HashSet::new(), HashSet::new());
        for class in self
            .hosts()
            .iter()
            .filter_map(|host| Some(&host.variables.as_ref()?.class))
        {
            let directories = class.roles.iter().map(|role| &role.directory).chain([&class.set.root]);
            for directory in directories.filter(|directory| seen.insert(*directory)) {
                add_names_in_templates(&directory.join("templates"), &mut names);
            }
        }
        names
    }

    /// Returns the variables that inputs can set, and that no attribute takes.
    pub(crate) fn settable_variables(&self) -> HashSet<String> {
        let defined = self
            .variable_definitions()
            .into_iter()
            .map(|definition| definition.name.as_str());
        let on_disk = self.names_in_template_folders();

        let names = defined
            .chain(self.mentioned_variables(tags))
            .chain(on_disk.iter().map(String::as_str));
        let names = names.filter(|name| {
            !name.is_empty() && !name.starts_with("ansible_") && !mesos_iac_jinja::is_host_variable(name)
        });
        names
            .filter(|name| !self.attributes().contains_key(registry::current_name(name)))
            .map(str::to_owned)
            .collect()
    }

    /// Overrides all definitions of a variable on some hosts, as Ansible's `--extra-vars` does.
    pub(in crate::model) fn override_variable(&mut self, input: &InputValue, hosts: &[usize]) {
        let replaces_secret = || {
            hosts
                .iter()
                .any(|index| has_secret(&HostView::new(self, *index), &input.key))
        };
        let value = to_value(&input.value, replaces_secret);
        self.inventory = crate::model::Inventory::default();

        let definition = Arc::new(Definition {
            name: input.key.clone(),
            value,
            at: Location {
                file: input.origin.clone(),
                line: 1,
                column: 1,
            },
            rank: Rank::Input,
            layer: usize::MAX,
            lines: HashMap::new(),
            is_untrusted: false,
            uses: Uses::default(),
        });

        // The hosts of a class share results, so these hosts need classes of their own. The old ones keep their addresses.
        let mut classes = HashMap::new();
        for index in hosts {
            let Some(old) = &mut self.hosts[*index].variables else {
                continue;
            };
            let (_, class) = classes.entry(Arc::as_ptr(&old.class)).or_insert_with(|| {
                let mut class = HostClass::clone(&old.class);
                class.inputs.insert(input.key.clone(), Arc::clone(&definition));
                (Arc::clone(&old.class), Arc::new(class))
            });
            *old = Arc::new(HostDefinitions {
                class: Arc::clone(class),
                own: old.own.clone(),
            });
        }
    }

    /// Sets the parts of connections whose variables have expressions. Returns the problems of those that fail.
    pub(crate) fn compute_connections(&mut self) -> Problems {
        let mut values = Vec::new();
        for (index, host) in self.hosts().iter().enumerate() {
            let view = HostView::new(self, index);
            values.extend(
                host.computed_connection
                    .iter()
                    .map(|(name, at)| (index, name.clone(), at.clone(), evaluate(&view, name))),
            );
        }

        let mut problems = Problems::new();
        for (index, name, at, text) in values {
            self.inventory = crate::model::Inventory::default();
            let host = &mut self.hosts[index];
            if let Err(reason) = text.and_then(|text| host.set_computed_connection(&name, text)) {
                let problem = Problem::new(Code::InvalidValue, format!("cannot evaluate `{name}`: {reason}"));
                let hint = "a connection reads only the variables of the inventory, `.extra(…)` and `--set`";
                problems.push(problem.on(host.name()).at("found", at).hint(hint));
            }
        }
        problems
    }
}

fn evaluate(host: &HostView<'_>, name: &str) -> Result<String, String> {
    let unread = "the host lacks this variable; read the inventory with `.variable_files()`";
    host.find_winner(name, &Viewpoint::Inventory).ok_or(unread)?;

    FreeValue::text_of(&resolve(host, name, Viewpoint::Inventory).ok_or(unread)?)
}

fn resolve(host: &HostView<'_>, name: &str, viewpoint: Viewpoint) -> Option<Node> {
    let scope = VariableScope::from_viewpoint(host, viewpoint, None, Vec::new());
    VariableScope::enter(host, || Some(scope.get(&[name.to_owned()])?.resolve(&scope)))
}
