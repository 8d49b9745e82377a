//! Explains where the value of an attribute comes from.

use super::explain::Explanation;
use super::explain_variable::explain_references;
use crate::model::variables::{Definition, Rank};
use crate::model::{AttributeSpec, Cluster, HostView, Scope, catch_panic, registry, short_role_name};
use crate::words::visible;
use serde_json::{Value, json};
use std::collections::BTreeSet;

/// A value that a scope gives an attribute.
pub(super) struct ScopedValue {
    pub(super) scope: Scope,
    pub(super) text: String,
    pub(super) origin: String,
    /// `active`, `added` for an entry of a map or a list, or `overridden`.
    state: &'static str,
    /// The attributes from which a default was computed.
    reads: Vec<&'static str>,
}

/// Explains the value of an attribute. Lists the effective value first, followed by the values that it overrides.
pub(super) fn explain_value(cluster: &Cluster, host: usize, spec: &AttributeSpec) -> Explanation {
    let values = values_by_scope(cluster, host, spec);
    let name = cluster.hosts_and_pools()[host].name();
    let effective = effective_value(&values).unwrap_or_else(|| "not set, no default".to_owned());
    let mut lines = vec![format!("{} on {name}: {effective}", spec.name)];
    let width = |of: fn(&ScopedValue) -> String| values.iter().map(|one| of(one).chars().count()).max().unwrap_or(0);
    let (scopes_width, values_width) = (width(|one| one.scope.to_string()), width(|one| visible(&one.text)));
    let mut references = None;
    for one in &values {
        let (state, scope, value) = (one.state, one.scope.to_string(), visible(&one.text));
        lines.push(format!(
            "  {state:10}  {scope:scopes_width$}  {value:values_width$}  {}",
            one.origin
        ));
        if one.state == "active" {
            explain_reads(cluster, host, &one.reads, "    ", &mut BTreeSet::new(), &mut lines);
            let variable = variables_for(cluster, host, spec).into_iter().next();
            if let Some(definition) =
                variable.filter(|definition| one.origin.starts_with(&format!("{} (", definition.at)))
            {
                references = Some(explain_references(cluster, host, &definition.value, &mut lines));
            }
        }
    }
    lines.push(format!("  declared as {} at {}", spec.type_name(), spec.at));
    let mut others = registry::attribute_declarations();
    others.retain(|other| other.name == spec.name && other.at != spec.at);
    lines.extend(others.iter().map(|other| format!("  declared again at {}", other.at)));
    lines.extend(registry::former_names(&spec.name).map(|former| format!("  formerly {former}")));
    lines.extend(
        registry::deprecations()
            .get(spec.name.as_str())
            .map(|note| format!("  deprecated: {note}")),
    );
    if is_unread(cluster, host, &spec.name) {
        lines.push(format!("  no role reads it on {name}"));
    }

    let to_json = |one: &ScopedValue| {
        let mut json = json!({ "scope": one.scope, "value": one.text, "origin": one.origin });
        if !one.reads.is_empty() {
            json["computed_from"] = json!(one.reads);
        }
        if one.state == "added" {
            json["is_entry"] = json!(true);
        }
        json
    };
    let values: Vec<Value> = values.iter().map(to_json).collect();
    let (type_name, declared) = (spec.type_name(), spec.at.to_string());
    let mut json =
        json!({ "host": name, "attribute": spec.name, "type": type_name, "declared": declared, "values": values });
    if let Some(references) = references {
        json["references"] = references;
    }
    Explanation { lines, json }
}

/// Returns whether a value is set, and the definition compiles without reading it. `launch` reads those of machines.
fn is_unread(cluster: &Cluster, host: usize, attribute: &str) -> bool {
    let usage = || cluster.compile().ok()?.usage.0;
    // An expression in a variable is evaluated once for all equal hosts, which hides the reads of the others.
    let is_certain = !attribute.starts_with("machine.") && cluster.hosts_and_pools()[host].variables.is_none();

    is_certain
        && HostView::new(cluster, host).has_value_for(attribute)
        && usage().is_some_and(|it| !it.is_read(host, attribute))
}

/// Appends the chain of attributes from which a default was computed. Explains each attribute only once.
fn explain_reads(
    cluster: &Cluster,
    host: usize,
    reads: &[&'static str],
    indent: &str,
    seen: &mut BTreeSet<&'static str>,
    lines: &mut Vec<String>,
) {
    for (key, spec) in reads
        .iter()
        .filter_map(|key| Some((*key, cluster.attributes().get(*key)?)))
    {
        let values = values_by_scope(cluster, host, spec);
        let Some((value, first)) = effective_value(&values).zip(values.first()) else {
            lines.push(format!("{indent}from {key}, which is not set"));
            continue;
        };
        lines.push(format!(
            "{indent}from {key} = {value}  ({}, {})",
            first.scope, first.origin
        ));
        if let Some(active) = values
            .iter()
            .find(|one| one.state == "active")
            .filter(|_| seen.insert(key))
        {
            explain_reads(cluster, host, &active.reads, &format!("{indent}  "), seen, lines);
        }
    }
}

/// Returns the text of the value that roles get. For a map or a list, this includes the added entries.
pub(super) fn effective_value(values: &[ScopedValue]) -> Option<String> {
    let first = values.first()?;
    if first.state != "added" {
        return Some(first.text.clone());
    }
    let parts = values.iter().filter(|one| one.state != "overridden").rev();
    let mut parts = parts.filter_map(|one| serde_json::from_str::<Value>(&one.text).ok());
    let mut whole = parts.next()?;
    for part in parts {
        match (&mut whole, part) {
            (Value::Object(map), Value::Object(entries)) => map.extend(entries),
            (Value::Array(list), Value::Array(items)) if !items.iter().all(|it| list.contains(it)) => {
                list.extend(items);
            }
            _ => {}
        }
    }
    Some(whole.to_string())
}

/// Returns the definitions of the variable that an attribute takes.
fn variables_for<'c>(cluster: &'c Cluster, host: usize, spec: &AttributeSpec) -> Vec<&'c Definition> {
    let definitions = cluster.hosts_and_pools()[host].variables.as_ref();
    definitions
        .map(|own| HostView::new(cluster, host).definitions_of(own.variable_of(&spec.name)))
        .unwrap_or_default()
}

/// Lists every scope that sets an attribute. The narrowest scope is first, and the default is last.
pub(super) fn values_by_scope(cluster: &Cluster, host: usize, spec: &AttributeSpec) -> Vec<ScopedValue> {
    let (mut values, mut is_settled) = (Vec::new(), false);
    let mut names = BTreeSet::new();
    let mut add = |scope, text: String, origin, is_entry: bool, reads| {
        let entry = is_entry.then(|| serde_json::from_str::<serde_json::Map<String, Value>>(&text).ok());
        let is_replaced = entry
            .into_iter()
            .flatten()
            .flatten()
            .any(|(name, _)| !names.insert(name));
        let state = match (is_settled || is_replaced, is_entry) {
            (true, _) => "overridden",
            (false, true) => "added",
            (false, false) => "active",
        };
        is_settled |= !is_entry;
        values.push(ScopedValue {
            scope,
            text,
            origin,
            state,
            reads,
        });
    };
    for (scope, one) in cluster.assignments(host, &spec.name).into_iter().rev() {
        add(
            scope,
            one.value.to_string(),
            one.origin.to_string(),
            one.value.is_entry(),
            Vec::new(),
        );
    }
    let variables = HostView::new(cluster, host).variables();
    for (index, definition) in variables_for(cluster, host, spec).into_iter().enumerate() {
        let scope = if definition.rank == Rank::RoleDefault {
            Scope::Default
        } else {
            Scope::Host
        };
        let text = match index {
            0 => variables.show_evaluated(&definition.value),
            _ => variables.show_written(&definition.value),
        };
        add(
            scope,
            text,
            format!("{} ({})", definition.at, definition.rank),
            false,
            Vec::new(),
        );
    }
    for one in HostView::new(cluster, host).role_defaults_of(&spec.name) {
        let origin = format!("role {} at {}", short_role_name(one.role), one.at);
        add(
            Scope::Default,
            one.value.to_string(),
            origin,
            one.value.is_entry(),
            Vec::new(),
        );
    }
    if let Some(computer) = &spec.computed {
        let (value, reads) = match catch_panic(|| computer.0(&HostView::new(cluster, host))) {
            Ok(computed) => {
                let first_problem = |error: crate::model::Error| {
                    error
                        .into_problems(None)
                        .into_iter()
                        .next()
                        .map(|problem| problem.message)
                };
                (
                    computed.value.map_err(|error| first_problem(error).unwrap_or_default()),
                    computed.reads,
                )
            }
            Err(panicked) => (Err(panicked.message), Vec::new()),
        };
        let text = value.map_or_else(
            |reason| format!("(cannot be computed: {reason})"),
            |value| value.to_string(),
        );
        add(Scope::Default, text, spec.at.to_string(), false, reads);
    } else if let Some(default) = &spec.default {
        add(
            Scope::Default,
            default.to_string(),
            spec.at.to_string(),
            false,
            Vec::new(),
        );
    }
    values
}
