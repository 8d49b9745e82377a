//! Finds the amendments whose resource no host declares.

use super::apply::HostAmendment;
use super::methods::Action;
use crate::model::{Code, Cx, Problem, World, nearest};
use crate::words::{Location, ResourceId};
use std::collections::{BTreeMap, BTreeSet};

/// An amendment in the definition. A loop can make several amendments at one location.
type AmendmentKey = (Location, Option<ResourceId>);

fn key_of(one: &HostAmendment) -> AmendmentKey {
    // Use the default name, because the selector may have another name on each family.
    (one.at().clone(), one.amendment.builder.default_id().ok())
}

/// Tracks which amendments have matched on any host.
#[derive(Default)]
pub(crate) struct UnmatchedAmendments {
    matched: BTreeSet<AmendmentKey>,
    problems: BTreeMap<AmendmentKey, Problem>,
    /// Hosts that have skipped a `when` block, each with its unmatched amendments.
    hosts_with_false_blocks: Vec<(usize, Vec<HostAmendment>)>,
}

impl UnmatchedAmendments {
    /// Records the amendments of a host whose roles have declared their resources.
    pub(crate) fn record(&mut self, cx: &Cx<'_>) {
        let required = cx.amendments.iter().filter(|one| !one.amendment.is_optional);
        let (matched, unmatched): (Vec<_>, Vec<_>) = required.partition(|one| one.has_matched);
        self.matched.extend(matched.into_iter().map(key_of));
        for one in &unmatched {
            self.problems.entry(key_of(one)).or_insert_with(|| describe(one, cx));
        }
        if !unmatched.is_empty() && cx.left_out.iter().any(|skipped| skipped.resource.is_none()) {
            self.hosts_with_false_blocks
                .push((cx.index(), unmatched.into_iter().cloned().collect()));
        }
    }

    /// Returns an error for each amendment that matches nothing, not even in a skipped `when` block.
    pub(crate) fn into_problems<'w>(mut self, world: &'w World<'w>) -> impl Iterator<Item = Problem> {
        for (host, mut amendments) in self.hosts_with_false_blocks {
            amendments.retain(|one| !self.matched.contains(&key_of(one)));
            if amendments.is_empty() {
                continue;
            }
            // Only running a block shows what it declares. Run all blocks in a context of their own, and discard
            // their resources and errors.
            let mut cx = Cx::new(world, crate::model::HostView::new(world.cluster, host));
            cx.amendments = amendments;
            cx.runs_false_blocks = true;
            world.roles[host].iter().for_each(|role| cx.declare_role(role));
            self.matched
                .extend(cx.amendments.iter().filter(|one| one.has_matched).map(key_of));
        }
        self.problems.retain(|key, _| !self.matched.contains(key));
        self.problems.into_values()
    }
}

fn describe(one: &HostAmendment, cx: &Cx<'_>) -> Problem {
    let roles = match one.wrapper {
        Some(_) => "no included role",
        None => "no role of its hosts",
    };
    let problem = Problem::new(Code::InvalidAmendment, format!("amended, but {roles} declares it"));
    let problem = problem.of(&one.target).at("amended", one.at().clone());
    let drafts = || cx.drafts.resources.iter();
    if let Some(foreign) = drafts().find(|draft| draft.parts.id == one.target) {
        let hint = "include the role that declares it, or move the amendment to the host or cluster";
        return problem.at("declared", foreign.at.clone()).hint(hint);
    }
    let ids = drafts().map(|draft| &draft.parts.id);
    let keys = ids.filter(|id| id.kind == one.target.kind).map(|id| id.key.as_str());
    let fallback = match one.amendment.action {
        Action::Edit => "to edit a file that no role declares, pass the edit to `cx.add` in a role",
        _ => "see `list resources`; if the resource may be missing, select it with `.if_any()`",
    };
    problem.hint(nearest(&one.target.key, keys, fallback))
}
