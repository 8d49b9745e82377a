use super::node::Node;
use crate::collect::CollectTree as _;
use crate::model::{Code, Draft, Effect, Problem, Problems, short_role_name, starting_call};
use crate::words::HostName;
use serde_json::Value;
use std::collections::{BTreeSet, HashMap};

/// Finds pairs of resources that own the same object, such as a path, or that require different versions of a package.
pub(super) fn find_conflicts(nodes: &[Node], host: &HostName) -> Problems {
    let mut owners = HashMap::<&Effect, &Node>::new();
    let mut versions = HashMap::<&str, (&str, &Node)>::new();
    let mut problems = Problems::new();
    for node in nodes {
        for effect in &node.effects.writes {
            if let Some(other) = owners.insert(effect, node).filter(|other| other.id() != node.id()) {
                let message = format!("{effect} is also declared by {}", other.id());
                let hint = match effect {
                    // One resource removes the path and the other creates it. The user probably wants to replace
                    // whatever is at that path, so the hint explains how.
                    Effect::Path(_) if node.effects.removes != other.effects.removes => {
                        "declare it in one resource only; to replace a link by a file, or a file by a link, add \
                         `.replace_existing()`"
                    }
                    Effect::Port(_) => "choose another port for one of them",
                    _ => "declare it in one resource only",
                };
                problems.push(conflict_error(node, other, message, host).hint(hint));
            }
        }
        for (package, version) in &node.effects.pins {
            let (required, other) = *versions.entry(package).or_insert((version, node));
            if required != version {
                let message = format!(
                    "requires version {version} of package {package}, but {} requires version {required}",
                    other.id()
                );
                let hint = "set the version in one place only, or take it from the same attribute in both places";
                problems.push(conflict_error(node, other, message, host).hint(hint));
            }
        }
    }
    problems
}

/// Returns the error for a conflict between two resources, with the source locations of both.
pub(super) fn conflict_error(node: &Node, other: &Node, message: String, host: &HostName) -> Problem {
    let by = |node: &Node| format!("declared by role {}", short_role_name(node.draft.role));
    Problem::new(Code::TwoWriters, message)
        .on(host)
        .of(node.id())
        .at(by(node), node.draft.at.clone())
        .at(format!("{} {}", other.id(), by(other)), other.draft.at.clone())
}

/// Lists the fields in which two resources differ, as a suffix for a message: `: mode, owner`. Values are omitted,
/// since they may be long.
pub(super) fn format_differing_fields(one: Option<&Value>, two: Option<&Value>) -> String {
    // A serialized resource has the form `{kind: {field: value}}`.
    let fields = |data: Option<&Value>| data?.as_object()?.values().next()?.as_object().cloned();
    let (Some(one), Some(two)) = (fields(one), fields(two)) else {
        return String::new();
    };
    let names: BTreeSet<&str> = one.keys().chain(two.keys()).map(String::as_str).collect_tree();
    let differing: Vec<&str> = names
        .into_iter()
        .filter(|name| one.get(*name) != two.get(*name))
        .collect();
    match differing.is_empty() {
        true => String::new(),
        false => format!(": {}", differing.join(", ")),
    }
}

/// Returns the hint for two roles that declare a resource with different settings.
pub(super) fn overrule_hint(draft: &Draft) -> String {
    let selector = starting_call(draft.declared_as, Some(&draft.parts.id));
    format!(
        "declare it in only one role, or decide on the host or cluster: `.amend({selector}, |it| it.…, \"REASON\")` or \
         `.replace({selector}.…, \"REASON\")`"
    )
}
