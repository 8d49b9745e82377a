//! Explains where the value of a variable comes from.

use super::explain::Explanation;
use crate::model::variables::role_uses::at_position;
use crate::model::{Cluster, HostView, short_role_name};
use mesos_iac_jinja::Node;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// Maximum number of characters that a referenced value shows.
const MAX_VALUE_CHARS: usize = 100;

/// Maximum number of levels of references.
const MAX_LEVELS: usize = 40;

/// Explains a variable for each use of a role. Returns `None` if the host has no such variable.
pub(super) fn explain_variable(cluster: &Cluster, host: usize, name: &str) -> Option<Explanation> {
    let view = HostView::new(cluster, host);
    let outside = explain_definitions(cluster, host, name);
    let mut uses = Vec::<(Explanation, Vec<String>)>::new();
    for (position, role) in view.role_uses(|_, _| true) {
        let own = at_position(&view, *position, || explain_definitions(cluster, host, name));
        let role = short_role_name(role.name()).to_owned();
        match uses.iter_mut().find(|(other, _)| other.json == own.json) {
            Some((_, roles)) => roles.push(role),
            None if own.lines.is_empty() => {}
            None => uses.push((own, vec![role])),
        }
    }

    let (label, mut lines) = (view.label(), Vec::new());
    let mut add = |place: &str, one: &Explanation| {
        lines.push(format!(
            "{name} on {label}{place}: {}",
            one.json["value"].as_str().unwrap_or_default()
        ));
        lines.extend_from_slice(&one.lines);
    };
    let mut json = json!({ "host": label, "variable": name, "value": outside.json["value"], "definitions": outside.json["definitions"] });
    if uses.iter().all(|(own, _)| own.json == outside.json) {
        add("", &outside);
        return (!outside.lines.is_empty()).then_some(Explanation { lines, json });
    }

    for (own, roles) in &mut uses {
        add(&format!(", in {}", roles.join(", ")), own);
        own.json["roles"] = json!(roles);
    }
    json["uses"] = uses.into_iter().map(|(own, _)| own.json).collect();
    Some(Explanation { lines, json })
}

/// Lists the definitions of a variable, and the variables that the active one names.
fn explain_definitions(cluster: &Cluster, host: usize, name: &str) -> Explanation {
    let view = HostView::new(cluster, host);
    let variables = view.variables();
    let value = variables
        .find(name)
        .map(|node| variables.show_evaluated(&node))
        .unwrap_or_default();

    let (mut lines, mut listed) = (Vec::new(), Vec::new());
    for (index, definition) in view.definitions_of(name).into_iter().enumerate() {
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
    let json = json!({ "value": value, "definitions": listed });
    Explanation { lines, json }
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
        let (kind, origin) = match (
            assigned,
            HostView::new(self.cluster, self.host).definitions_of(name).first(),
        ) {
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
