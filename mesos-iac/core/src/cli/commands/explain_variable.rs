//! Explains where the value of a variable comes from.

use super::explain::Explanation;
use crate::model::variables::Definition;
use crate::model::variables::role_uses::at_position;
use crate::model::{Cluster, HostView, short_role_name};
use mesos_iac_jinja::Node;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Maximum number of characters that a referenced value shows.
const MAX_VALUE_CHARS: usize = 100;

/// Maximum number of levels of references.
const MAX_LEVELS: usize = 40;

/// Returns the definitions of a variable of a host. The first overrides the others.
pub(super) fn definitions_of<'c>(cluster: &'c Cluster, host: usize, name: &str) -> Vec<&'c Definition> {
    let definitions = cluster.hosts_and_pools()[host].variables.as_ref();
    definitions
        .map(|definitions| definitions.all_of(name))
        .unwrap_or_default()
}

/// Explains a variable: its value, its definitions, and the variables that its expressions name.
pub(super) fn explain_variable(cluster: &Cluster, host: usize, name: &str) -> Explanation {
    let (variables, label) = (
        HostView::new(cluster, host).variables(),
        cluster.hosts_and_pools()[host].name(),
    );
    let value = variables
        .find(name)
        .map(|node| variables.show_evaluated(&node))
        .unwrap_or_default();
    let (mut lines, mut listed) = (vec![format!("{name} on {label}: {value}")], Vec::new());
    for (index, definition) in definitions_of(cluster, host, name).into_iter().enumerate() {
        let (state, text) = (
            if index == 0 { "active" } else { "overridden" },
            variables.show_written(&definition.value),
        );
        lines.push(format!(
            "  {state:10}  {:13}  {}  {}",
            definition.rank.to_string(),
            shorten(&text),
            definition.at
        ));
        let mut json =
            json!({ "kind": definition.rank.to_string(), "value": text, "origin": definition.at.to_string() });
        if index == 0 {
            json["references"] = explain_references(cluster, host, &definition.value, &mut lines);
        }
        listed.push(json);
    }
    let mut json = json!({ "host": label, "variable": name, "value": value, "definitions": listed });
    if let uses @ [_, ..] = &explain_uses(cluster, host, name, &mut lines)[..] {
        lines[0] = format!(
            "{name} on {label}, outside of its plays: {}",
            if listed.is_empty() { "(undefined)" } else { &value }
        );
        json["uses"] = uses.into();
    }
    Explanation { lines, json }
}

/// Appends the value in each use of a role that has another one than the inventory, and returns these as JSON.
pub(super) fn explain_uses(cluster: &Cluster, host: usize, name: &str, lines: &mut Vec<String>) -> Vec<Value> {
    let host = HostView::new(cluster, host);
    let read = || {
        let (definition, variables) = (host.variable_for(name)?, host.variables());
        Some((
            variables.show_evaluated(&variables.find(name)?),
            definition.rank.to_string(),
            definition.at.to_string(),
        ))
    };

    let (outside, mut uses) = (read(), Vec::new());
    for (position, role) in host.role_uses(|_, _| true) {
        if let Some((value, kind, origin)) =
            at_position(&host, *position, read).filter(|own| Some(own) != outside.as_ref())
        {
            let role = short_role_name(role.name());
            lines.push(format!("  in role {role}: {}  ({kind}, {origin})", shorten(&value)));
            uses.push(json!({ "role": role, "value": value, "kind": kind, "origin": origin }));
        }
    }
    uses
}

pub(super) fn shorten(text: &str) -> String {
    text.char_indices()
        .nth(MAX_VALUE_CHARS)
        .map_or_else(|| text.to_owned(), |(end, _)| format!("{}…", &text[..end]))
}

/// Appends the chain of variables that the expressions in a value name, and returns it as JSON.
pub(super) fn explain_references(cluster: &Cluster, host: usize, value: &Node, lines: &mut Vec<String>) -> Value {
    let mut chain = Chain {
        cluster,
        host,
        seen: BTreeSet::new(),
        lines,
    };
    chain.follow(value, 0)
}

struct Chain<'c> {
    cluster: &'c Cluster,
    host: usize,
    /// The variables whose references are listed already.
    seen: BTreeSet<String>,
    lines: &'c mut Vec<String>,
}

impl Chain<'_> {
    fn follow(&mut self, value: &Node, level: usize) -> Value {
        let mut names = BTreeSet::new();
        value.visit_expressions(&mut |expression| {
            names.extend(
                expression
                    .program()
                    .into_iter()
                    .flat_map(mesos_iac_jinja::Program::variables),
            );
        });
        names
            .into_iter()
            .filter(|name| *name != "omit")
            .map(|name| self.explain(name, level))
            .collect()
    }

    fn explain(&mut self, name: &str, level: usize) -> Value {
        let (indent, variables) = (
            "  ".repeat(level + 2),
            HostView::new(self.cluster, self.host).variables(),
        );
        let Some(node) = variables.find(name) else {
            self.lines.push(format!("{indent}from {name}, which is undefined"));
            return json!({ "variable": name });
        };
        let value = if matches!(node, Node::Lazy(_)) {
            "{…}".to_owned()
        } else {
            variables.show_evaluated(&node)
        };
        let own = self.cluster.hosts_and_pools()[self.host].variables.as_ref();
        let assigned = self
            .cluster
            .assignments(self.host, own.map_or(name, |own| own.attribute_of(name)))
            .pop();
        let (kind, origin) = match (assigned, definitions_of(self.cluster, self.host, name).first()) {
            (Some((scope, assignment)), _) => (scope.to_string(), Some(assignment.origin.to_string())),
            (None, Some(definition)) => (definition.rank.to_string(), Some(definition.at.to_string())),
            (None, None) => match self.cluster.attributes().get(name) {
                Some(spec) => ("default".to_owned(), Some(spec.at.to_string())),
                None => ("built in".to_owned(), None),
            },
        };
        let place = origin.as_ref().map(|origin| format!(", {origin}")).unwrap_or_default();
        self.lines
            .push(format!("{indent}from {name} = {}  ({kind}{place})", shorten(&value)));
        let mut json = json!({ "variable": name, "value": value, "kind": kind, "origin": origin });
        if level < MAX_LEVELS && self.seen.insert(name.to_owned()) {
            json["references"] = self.follow(&node, level + 1);
        }
        json
    }
}
