//! Order and conflicts of the edits of one file.

use super::conflicts::conflict;
use super::node::{Node, Wire};
use crate::kinds::Edit;
use crate::model::{Effect, Expression, Problems, Reason};
use crate::words::{AbsPath, HostName};
use std::any::Any;
use std::collections::{BTreeMap, HashMap};

fn as_edit(node: &Node) -> Option<&Edit> {
    let resource: &dyn Any = &*node.draft.parts.resource;
    resource.downcast_ref()
}

/// Finds edits that undo each other, and edits of a file whose content another resource owns. The nodes must still have
/// their conditions on observed values.
pub(super) fn edit_conflicts(nodes: &[Node], host: &HostName) -> Problems {
    let mut problems = Problems::new();
    let mut files = BTreeMap::<&AbsPath, Vec<&Node>>::new();
    for node in nodes {
        if let Some(edit) = as_edit(node) {
            files.entry(edit.path()).or_default().push(node);
        }
    }
    for owner in nodes {
        for effect in &owner.effects.writes {
            let Effect::Path(path) = effect else { continue };
            let edits = files.get(path).into_iter().flatten();
            for edit in edits.filter(|edit| may_coincide(edit, owner)) {
                if Edit::is_excluded_by(&*owner.draft.parts.resource) {
                    let message = format!("edits {path}, but {} manages the whole file", owner.id());
                    let hint = "make the change in that resource, or declare the file without content";
                    problems.push(conflict(edit, owner, message, host).hint(hint));
                }
            }
        }
    }
    for edits in files.values().filter(|edits| edits.len() > 1) {
        if let Some((undone, culprit)) = contradiction(edits) {
            let message = format!("contradicts {}: every run would change the file again", undone.id());
            let hint = "keep only one of the two edits, or narrow their patterns";
            problems.push(conflict(culprit, undone, message, host).hint(hint));
        }
    }
    problems
}

fn may_coincide(one: &Node, two: &Node) -> bool {
    let guards = one.draft.guard.as_ref().zip(two.draft.guard.as_ref());
    !guards.is_some_and(|(one, two)| one.excludes(two))
}

/// Tries the edits of each condition together with the unconditional ones.
fn contradiction<'n>(nodes: &[&'n Node]) -> Option<(&'n Node, &'n Node)> {
    let mut guards = Vec::<&Option<Expression>>::new();
    for node in nodes {
        if !guards.contains(&&node.draft.guard) {
            guards.push(&node.draft.guard);
        }
    }
    guards.into_iter().find_map(|guard| {
        let is_active = |node: &&Node| node.draft.guard.is_none() || node.draft.guard == *guard;
        let active: Vec<&Node> = nodes.iter().copied().filter(is_active).collect();
        let edits: Vec<&Edit> = active.iter().copied().filter_map(as_edit).collect();
        let (undone, culprit) = Edit::contradiction(&edits)?;
        Some((active[undone], active[culprit]))
    })
}

/// Returns an edge from each edit to the next edit of the same file. The edges follow `order`, so they close no cycle.
pub(super) fn edit_edges(nodes: &[Node], order: &[usize]) -> Vec<Wire> {
    let mut latest = HashMap::new();
    let edge = |&then: &usize| {
        Some(Wire {
            first: latest.insert(as_edit(&nodes[then])?.path(), then)?,
            then,
            reason: Reason::Path,
        })
    };
    order.iter().filter_map(edge).collect()
}
