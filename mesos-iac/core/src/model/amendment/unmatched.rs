//! Finds the amendments whose resource no host declares.

use super::apply::{HostAmendment, starting_call};
use super::methods::Action;
use crate::model::warnings::AMENDMENT_MISSES_HOST;
use crate::model::{Code, Cx, Draft, Problem, World, closest_name};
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
            // Prefer the description from a host that has a similar resource, which adds a second place.
            let key = key_of(one);
            if !self.matched.contains(&key) && self.problems.get(&key).is_none_or(|known| known.places.len() < 2) {
                self.problems.insert(key, describe(one, cx));
            }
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

impl Cx<'_> {
    /// Warns about each unmatched amendment of a resource that this host has with another number in its name.
    pub(crate) fn report_missed_amendments(&mut self) {
        let without_digits = |id: &ResourceId| {
            id.key
                .replace(|c: char| c.is_ascii_digit(), "")
                .replace(" at port ", "")
        };
        let is_amended = |id: &ResourceId| self.amendments.iter().any(|one| one.target == *id);
        let missed = self
            .amendments
            .iter()
            .filter(|one| !one.has_matched && !one.amendment.is_optional);
        let findings = missed.filter_map(|one| {
            let similar = self.drafts.resources.iter().find(|draft| {
                let id = &draft.parts.id;
                id.kind == one.target.kind
                    && one.covers_role(draft.role)
                    && without_digits(id) == without_digits(&one.target)
                    && !is_amended(id)
            })?;
            let message = format!("the amendment of {} misses this resource", one.target);
            let finding = AMENDMENT_MISSES_HOST.finding(message).of(&similar.parts.id);
            Some(
                finding
                    .at("amended", one.at().clone())
                    .hint("add an amendment for this name too"),
            )
        });
        for finding in findings.collect::<Vec<_>>() {
            self.report(finding);
        }
    }
}

fn describe(one: &HostAmendment, cx: &Cx<'_>) -> Problem {
    let roles = match one.wrapper {
        Some(_) => "no included role",
        None => "no role of its hosts",
    };
    let problem = Problem::new(Code::InvalidAmendment, format!("amended, but {roles} declares it"));
    let problem = problem.of(&one.target).at("amended", one.at().clone());
    let drafts = || cx.drafts.resources.iter().chain(&cx.drafts.safeguards);
    if let Some(foreign) = drafts().find(|draft| draft.parts.id == one.target) {
        let hint = "include the role that declares it, or move the amendment to the host or cluster";
        return problem.at("declared", foreign.at.clone()).hint(hint);
    }
    let (kind, key) = (&one.target.kind, one.target.key.as_str());
    let of_kind = || drafts().filter(|draft| draft.parts.id.kind == *kind);
    let closest = closest_name(key, of_kind().map(|draft| draft.parts.id.key.as_str()));
    // The role may manage the path with another kind, or edit a part of the file.
    let has_path = |draft: &&Draft| key.starts_with('/') && draft.parts.id.key.split(": ").next() == Some(key);
    let similar = drafts()
        .find(has_path)
        .or_else(|| of_kind().find(|draft| Some(draft.parts.id.key.as_str()) == closest));
    if let Some(draft) = similar {
        let (id, call) = (&draft.parts.id, starting_call(draft.declared_as, Some(&draft.parts.id)));
        let hint = format!("did you mean {id}? Select it as its role declares it, with `{call}`");
        return problem.at("similar", draft.at.clone()).hint(hint);
    }
    problem.hint(match one.amendment.action {
        Action::Edit => "to edit a file that no role declares, pass the edit to `cx.add` in a role",
        _ => "see `list resources`; if the resource may be missing, select it with `.if_any()`",
    })
}
