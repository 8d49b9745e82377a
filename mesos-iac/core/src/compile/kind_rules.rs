//! Applies the rules that kinds add through [`Compilation`](crate::model::hooks::Compilation).

use super::conflicts::conflict_error;
use super::edits::may_both_apply;
use super::node::Node;
use crate::model::{Effect, Problems};
use crate::words::HostName;

/// Lets each resource without a condition adjust the other resources of its host.
pub(super) fn apply_adjusters(nodes: &mut [Node]) {
    let unconditional = nodes.iter().filter(|node| node.draft.guard.is_none());
    let adjusters: Vec<_> = unconditional.filter_map(|node| node.rules()?.adjuster()).collect();
    for adjust in adjusters {
        for node in &mut *nodes {
            for alternative in node
                .alternatives
                .iter_mut()
                .filter_map(|branch| branch.alternative.as_mut())
            {
                adjust(&mut **alternative);
            }
            if adjust(&mut *node.draft.parts.resource) {
                node.effects = node.draft.parts.resource.behavior().effects();
            }
        }
    }
}

/// Finds resources that change part of a file or directory whose owner would undo the change in every run.
pub(super) fn find_path_conflicts(nodes: &[Node], host: &HostName) -> Problems {
    let mut problems = Problems::new();
    for node in nodes {
        let Some((rules, path)) = node.rules().and_then(|rules| Some((rules, rules.shared_path()?))) else {
            continue;
        };
        let effect = Effect::Path(path.clone());
        // A resource that sets the permissions of a tree skips the paths that other resources own.
        let is_owned = nodes.iter().any(|owner| owner.effects.writes.contains(&effect));
        let covers = |written: &Effect| match written {
            Effect::Permissions(top) => !is_owned && path.is_within(top),
            written => *written == effect,
        };
        let sets_mode = |owner: &Node| {
            let mode = |is_directory| owner.rules()?.mode_in_tree(path, is_directory);
            !is_owned && rules.depends_on_mode() && mode(false).or_else(|| mode(true)).is_some()
        };
        let is_owner = |owner: &&Node| {
            // The lint `acl-undone` reports the conflicts that are only possible.
            let is_certain = !owner.rules().is_some_and(|owner| owner.may_lack(path));
            (owner.effects.writes.iter().any(covers) || is_certain && sets_mode(owner)) && may_both_apply(node, owner)
        };
        for owner in nodes.iter().filter(is_owner) {
            if let Some((message, hint)) = rules.conflict_with(&*owner.draft.parts.resource) {
                problems.push(conflict_error(node, owner, message, host).hint(hint));
            }
        }
    }
    problems
}
