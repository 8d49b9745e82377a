//! Predicts the rolling updates that follow from a comparison, for healthy hosts.

use super::consequences::{Interruption, interrupts_in_turn};
use super::definition::StoredDefinition;
use super::hosts::Comparison;
use crate::collect::CollectTree as _;
use crate::compile::Compiled;
use crate::converge::Event;
use crate::coordinator::forecast_turns;
use crate::model::run::turns::{Health, RoleProgress, RoleStatus, TurnStatus};
use crate::model::run::updates::{DrainRule, HostUpdates, RoleUpdate, strongest_triggered_refresh};
use crate::model::{Entry, MaxUnavailable, RefreshAction, short_role_name};
use crate::plan::{Plan, Planned, Predictions};
use crate::words::{HostName, ResourceId};
use std::collections::{BTreeMap, BTreeSet, HashSet};
use std::fmt;

/// The state of a quorum at the worst moment of a change.
#[derive(Debug, serde::Serialize)]
pub(crate) struct Quorum {
    group: String,
    /// Number of members before the change.
    members: usize,
    /// Number of those members that are not removed, stopped or in their turn.
    serving: usize,
    needed: usize,
    pub(crate) holds: bool,
}

impl fmt::Display for Quorum {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self {
            group,
            members,
            serving,
            needed,
            holds,
        } = self;
        let verdict = if *holds { "holds" } else { "is lost" };
        write!(
            f,
            "the quorum of {group} {verdict}: it needs {needed} of {members} hosts, and keeps {serving}"
        )
    }
}

/// Returns the name of the group that shares a quorum, or `None` if the role needs no quorum.
pub(super) fn quorum_group(update: &RoleUpdate) -> Option<String> {
    update.rules.limits.contains(&MaxUnavailable::OneWithQuorum).then(|| {
        let parts = [
            Some(short_role_name(&update.role)),
            update.group.as_deref(),
            update.environment.as_deref(),
        ];
        parts.into_iter().flatten().collect::<Vec<_>>().join(" in ")
    })
}

pub(super) fn quorum_members(compiled: &Compiled) -> BTreeMap<String, BTreeSet<HostName>> {
    let mut groups = BTreeMap::<_, BTreeSet<_>>::new();
    for (host, updates) in &compiled.updates {
        for group in updates.roles.iter().filter_map(quorum_group) {
            groups.entry(group).or_default().insert(host.clone());
        }
    }
    groups
}

/// Returns the status that a healthy host would report. `added` lists the resources that are new on the host.
pub(super) fn turn_status(
    updates: &HostUpdates,
    plan: &Plan,
    predictions: &Predictions<'_>,
    added: &HashSet<&ResourceId>,
) -> TurnStatus {
    let mut status = TurnStatus::default();
    for (index, update) in updates.roles.iter().enumerate() {
        let is_new = update.distinctive.iter().all(|id| added.contains(id));
        let mut ids = plan
            .resources
            .iter()
            .map(|resource| &resource.id)
            .filter(|id| !id.is_observed_value());
        let changes = plan.may_change_any_of(&update.resources)
            || ids.any(|id| update.resources.contains(id) && predictions.is_changing(id));
        let takes_turn = changes && (!is_new || update.rules.new_hosts_go_last);
        status.requested.extend(takes_turn.then_some(index));
        status.roles.push(RoleStatus {
            is_new,
            health: Health::Healthy,
            progress: if takes_turn {
                RoleProgress::Pending
            } else {
                RoleProgress::Done
            },
            ..RoleStatus::default()
        });
    }
    status
}

/// Returns the resources of a draining host that restart or stop when the drain starts or ends.
fn interrupted_by_drain(drain: &DrainRule) -> impl Iterator<Item = &Entry> {
    let changed: BTreeSet<_> = drain.entries().map(|entry| &entry.id).collect_tree();
    let restarted = drain.subscribers.iter().filter(move |entry| {
        entry.is_reboot() || strongest_triggered_refresh(entry, &changed) == Some(RefreshAction::Restart)
    });
    let states = [&drain.drained, &drain.normal].into_iter();
    states.filter(|entry| interrupts_in_turn(entry, false)).chain(restarted)
}

/// Adds what the steps and drains of turns restart or stop, whichever change has caused the turn.
fn add_restarts_of_turns(compiled: &Compiled, statuses: &BTreeMap<&HostName, TurnStatus>, comparison: &mut Comparison) {
    let (mut turns, mut interrupted) = (HashSet::new(), BTreeSet::new());
    for (host, plan) in &comparison.plans {
        let of_pool = compiled.pool_updates.get_key_value(host);
        let Some((host, updates)) = compiled.updates.get_key_value(host).or(of_pool) else {
            continue;
        };
        // Pruning takes a turn of all roles.
        let prunes = plan.orphans.iter().any(|orphan| orphan.removal != Planned::NoChange);
        for (index, update) in updates.roles.iter().enumerate() {
            let is_requested = match statuses.get(host) {
                Some(status) => status.requested.contains(&index),
                None => plan.may_change_any_of(&update.resources),
            };
            if !(prunes || is_requested) || comparison.new_hosts.contains(host) {
                continue;
            }
            turns.insert((host, &update.role));
            let rules = &update.rules;
            let before = rules.before_turn.iter().map(|step| (step, rules.effect.is_some()));
            let steps = before.chain(rules.after_turn.iter().map(|step| (step, false)));
            let harmful = steps.filter(|(step, has_effect)| interrupts_in_turn(step, *has_effect));
            interrupted.extend(harmful.map(|(step, _)| (host, &step.id, &update.role)));
        }
    }
    for (host, updates) in &compiled.updates {
        for drain in &updates.drains {
            if turns.contains(&(&drain.target.host, &drain.target.role)) {
                interrupted.extend(interrupted_by_drain(drain).map(|entry| (host, &entry.id, &drain.target.role)));
            }
        }
    }
    for (host, id, role) in interrupted {
        let note = format!(
            "{id} may restart or stop something in a turn of {}",
            short_role_name(role)
        );
        comparison.restarts.insert(id.clone());
        comparison.events.push((host.clone(), Event::Noted(note)));
    }
}

/// Adds the turns, and the state of each quorum that loses a member for a moment or for good.
pub(super) fn forecast_updates(
    old: &StoredDefinition,
    new: &StoredDefinition,
    compiled: &Compiled,
    statuses: &BTreeMap<&HostName, TurnStatus>,
    interruptions: &BTreeMap<&HostName, BTreeMap<ResourceId, Interruption>>,
    comparison: &mut Comparison,
) {
    comparison.events.extend(forecast_turns(compiled, statuses));
    add_restarts_of_turns(compiled, statuses, comparison);
    for (group, members) in &old.quorums {
        let takes_turn = |host: &HostName| {
            statuses
                .get(host)
                .zip(compiled.updates.get(host))
                .is_some_and(|(status, updates)| {
                    let mut roles = status.requested.iter().map(|role| &updates.roles[*role]);
                    roles.any(|role| quorum_group(role).as_ref() == Some(group))
                })
        };
        // A turn limits only restarts of the role's own resources, and brings back nothing that is declared to stop.
        let goes_down = |host: &HostName| {
            let has = |definition: &StoredDefinition, id: &ResourceId| {
                let own = definition
                    .details(host)
                    .and_then(|details| details.quorum_resources.get(group));
                own.map(|own| own.iter().any(|index| definition.declarations[*index].id == *id))
            };
            interruptions
                .get(host)
                .into_iter()
                .flatten()
                .any(|(id, interruption)| match interruption {
                    Interruption::Stop => has(old, id) != Some(false),
                    _ => has(old, id) == Some(true) && has(new, id) != Some(true),
                })
        };
        let staying = new
            .quorums
            .get(group)
            .into_iter()
            .flat_map(|now| members.intersection(now));
        let staying: Vec<&HostName> = staying.filter(|host| !goes_down(host)).collect();
        // One or two hosts cannot keep a majority during a turn, and `apply` does not ask for one.
        let is_in_turn = members.len() > 2 && staying.iter().copied().any(takes_turn);
        let serving = staying.len() - usize::from(is_in_turn);
        let needed = members.len() / 2 + 1;
        comparison.quorums.extend((serving < members.len()).then(|| Quorum {
            group: group.clone(),
            members: members.len(),
            serving,
            needed,
            holds: serving >= needed,
        }));
    }
}
