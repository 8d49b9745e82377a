//! Orders the edits of each file and detects conflicts between them.

use super::conflicts::conflict_error;
use super::node::{Node, OrderEdge};
use crate::kinds::Edit;
use crate::model::{Effect, Expression, Problems, Reason};
use crate::words::{AbsPath, HostName};
use std::any::Any;
use std::collections::{BTreeMap, HashMap};

fn as_edit(node: &Node) -> Option<&Edit> {
    let resource: &dyn Any = &*node.draft.parts.resource;
    resource.downcast_ref()
}

/// Finds edits that undo each other, expose a secret, or change a file that another resource manages entirely. This
/// check needs the nodes' conditions, so call it before `values::connect_values_and_conditions` removes them.
pub(super) fn find_edit_conflicts(nodes: &[Node], host: &HostName) -> Problems {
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
            for edit in edits.filter(|edit| may_both_apply(edit, owner)) {
                if Edit::owner_prevents_edits(&*owner.draft.parts.resource) {
                    let message = format!("edits {path}, but {} manages the whole file", owner.id());
                    let hint = "make the change in that resource, for example with `.amend(…)`; an edit can change only the text of a `file`, and only outside of `when_observed`";
                    problems.push(conflict_error(edit, owner, message, host).hint(hint));
                }
            }
        }
    }
    for (path, edits) in &files {
        // Skip the next two checks if a resource owns the edited file. The owner sets the file's mode, and a
        // synchronized directory does not overwrite a file that has an owner.
        let file = Effect::Path((*path).clone());
        if !nodes.iter().any(|node| node.effects.writes.contains(&file)) {
            if let Some((edit, tree)) = find_overwritten_edit(path, edits, nodes) {
                let message = format!("edits {path}, but {} manages the whole file", tree.id());
                let hint = "make the change in the source, or leave the file out with `.excluding(…)`";
                problems.push(conflict_error(edit, tree, message, host).hint(hint));
            }
            if let Some((secret, public)) = find_exposed_secret(edits) {
                let message = format!(
                    "writes a secret to {path}, but {} creates the file readable by all users",
                    public.id()
                );
                let hint = format!("declare the file with its mode: `file(\"{path}\").mode(0o600)`");
                problems.push(conflict_error(secret, public, message, host).hint(hint));
            }
        }
    }
    for edits in files.values().filter(|edits| edits.len() > 1) {
        if let Some((undone, contradicting)) = find_contradiction(edits) {
            let message = format!("contradicts {}: every run would change the file again", undone.id());
            let hint = "keep only one of the two edits, or narrow their patterns";
            problems.push(conflict_error(contradicting, undone, message, host).hint(hint));
        }
    }
    problems
}

/// Finds a tree that would overwrite an edited file. Returns the edit and the tree.
fn find_overwritten_edit<'n>(path: &AbsPath, edits: &[&'n Node], nodes: &'n [Node]) -> Option<(&'n Node, &'n Node)> {
    nodes.iter().find_map(|tree| {
        tree.rules().filter(|rules| rules.overwrites(path))?;
        Some((*edits.iter().find(|edit| may_both_apply(edit, tree))?, tree))
    })
}

/// Finds two edits that together expose a secret. The first writes the secret, and the second may create the file as
/// world-readable.
fn find_exposed_secret<'n>(edits: &[&'n Node]) -> Option<(&'n Node, &'n Node)> {
    let with = |test: fn(&Edit) -> bool| {
        edits
            .iter()
            .copied()
            .filter(move |node| as_edit(node).is_some_and(test))
    };
    with(Edit::writes_secret).find_map(|secret| {
        let public = with(Edit::creates_world_readable_file).find(|public| may_both_apply(secret, public))?;
        Some((secret, public))
    })
}

/// Returns whether two resources may apply in the same run. Returns `false` only if their conditions are mutually
/// exclusive.
pub(super) fn may_both_apply(one: &Node, two: &Node) -> bool {
    let guards = one.draft.guard.as_ref().zip(two.draft.guard.as_ref());
    !guards.is_some_and(|(one, two)| one.excludes(two))
}

/// Finds an edit that another edit undoes. Returns both, with the undone edit first. Edits with different conditions
/// are not compared, but an edit without a condition is compared with all others.
fn find_contradiction<'n>(nodes: &[&'n Node]) -> Option<(&'n Node, &'n Node)> {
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
        let (undone, contradicting) = Edit::find_contradiction(&edits)?;
        Some((active[undone], active[contradicting]))
    })
}

/// Returns an edge from each edit to the next edit of the same file in `order`. All edges point forward in `order`, so
/// they cannot form a cycle.
pub(super) fn edges_between_edits(nodes: &[Node], order: &[usize]) -> Vec<OrderEdge> {
    let mut latest = HashMap::new();
    let edge = |&then: &usize| {
        Some(OrderEdge {
            first: latest.insert(as_edit(&nodes[then])?.path(), then)?,
            then,
            reason: Reason::Path,
        })
    };
    order.iter().filter_map(edge).collect()
}
