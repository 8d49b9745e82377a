//! Selects the one host that does the work of a role before or after its rolling update.
//!
//! No turn is open between the election and the end of the work, so the run itself does not move the leader. The other
//! hosts get the result afterwards. Work that has started never goes to a second host.

use super::Outbox;
use super::batches::{Member, UpdateGroup, UpdateState};
use super::rules::Rank;
use crate::collect::CollectTree as _;
use crate::compile::Compiled;
use crate::model::ValueReader;
use crate::model::run::turns::{Candidacy, DenialReason, LeaderResult, LeaderTask, Moment, RoleProgress, TurnReply};
use crate::model::run::updates::{HostUpdates, RoleUpdate};
use crate::words::{HostName, ResourceId, fold_names};
use std::collections::{BTreeMap, BTreeSet};

/// The work of one group at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LeaderWork {
    pub(super) moment: Moment,
    group: usize,
}

/// The progress of one piece of work.
#[derive(Debug, Clone)]
pub(super) struct Election {
    work: LeaderWork,
    /// Number of times that the hosts were asked. They wait a second before each repetition.
    rounds: u64,
    /// The host that has the work, with its resources.
    leader: Option<(Member, BTreeSet<ResourceId>)>,
}

/// Returns the roles that have work for their leader, without their drains and installation checks. A run without turns
/// still needs their elections.
pub(super) fn updates_for_elections(compiled: &Compiled) -> BTreeMap<HostName, HostUpdates> {
    let entries = compiled.hosts.iter().flat_map(|host| &host.catalog.entries);
    let queries = entries.filter_map(|entry| entry.as_kind::<ValueReader>()?.leader_query());
    let queries = queries.filter(|query| query.moment != Moment::Membership);
    let with_work: BTreeSet<_> = queries.map(|query| &query.role).collect_tree();

    let mut all = compiled.updates.clone();
    all.retain(|_, HostUpdates { roles, drains }| {
        drains.clear();
        roles.retain(|update| with_work.contains(&update.role));
        for RoleUpdate { rules, .. } in roles.iter_mut() {
            rules.install_checks.clear();
            rules.new_hosts_go_last = false;
        }
        !roles.is_empty()
    });
    all
}

impl UpdateState {
    /// Returns the work that hosts wait for, once for each of them.
    pub(super) fn open_leader_work(&self) -> impl Iterator<Item = LeaderWork> {
        self.hosts.iter().filter(|host| host.is_present).flat_map(|host| {
            host.status.leader.tasks.iter().filter_map(|(task, _)| {
                Some(LeaderWork {
                    moment: task.moment,
                    group: host.roles.get(task.role)?.group,
                })
            })
        })
    }

    fn has_pending_member(&self, group: &UpdateGroup) -> bool {
        group.members.iter().any(|member| self.is_pending(*member))
    }

    /// Returns whether the files that rely on the work have changed without waiting for it, as with `--no-rolling`.
    fn is_urgent(&self, work: LeaderWork) -> bool {
        self.options.is_disabled && work.moment == Moment::BeforeUpdate
    }

    /// Returns whether the work comes before the next batch. `is_idle` is set if no host can ask for a turn.
    fn is_due(&self, work: LeaderWork, batch: &[usize], is_idle: bool) -> bool {
        let group = &self.groups[work.group];
        let mut earlier = group.predecessors.iter().map(|index| &self.groups[*index]);
        let is_over = !self.has_pending_member(group) && !earlier.any(|group| self.has_pending_member(group));
        let is_idle = is_idle && (self.is_urgent(work) || self.polling_hosts().next().is_none());
        if !work.moment.is_before_update() {
            return is_over || is_idle;
        }

        // A cluster without a leader gets its installation or its repair first.
        let any_member = |test: &dyn Fn(Member) -> bool| group.members.iter().copied().any(test);
        let is_installed = any_member(&|member| !self.status(member).is_new);
        let has_leader = any_member(&|member| self.status(member).is_leader);
        let mut next = batch.iter().flat_map(|host| self.requested_members(*host));
        let needs_work = |member| {
            self.role(member).group == work.group && (has_leader || is_installed && self.rank(member) > Rank::Unhealthy)
        };
        is_over || is_idle || next.any(needs_work)
    }
}

impl Election {
    /// Returns an election for the first work that is due.
    pub(super) fn find_due(state: &UpdateState, batch: &[usize], is_idle: bool) -> Option<Self> {
        let mut open: Vec<LeaderWork> = state.open_leader_work().collect();
        open.sort_unstable();
        open.dedup();
        open.retain(|work| state.is_due(*work, batch, is_idle));

        let work = open.into_iter().min_by_key(|work| {
            let group = &state.groups[work.group];
            (
                group.predecessors.len(),
                !work.moment.is_before_update() && state.has_pending_member(group),
            )
        })?;
        Some(Self {
            work,
            rounds: 0,
            leader: None,
        })
    }

    /// Takes the next step. Call this when all hosts have answered. Returns `None` once they have the result.
    pub(super) fn advance(mut self, state: &mut UpdateState, outbox: &mut Outbox) -> Option<Self> {
        let result = match self.leader.take() {
            Some((leader, resources)) => match self.find_result(state, leader) {
                Some(result) => {
                    self.send_result(state, &result, Some((leader, &resources)), outbox);
                    return None;
                }
                None => self.elect(state, outbox),
            },
            None if self.rounds == 0 => self.find_obstacle(state).or_else(|| self.ask(state, outbox)),
            None => self.elect(state, outbox),
        };

        let Some(result) = result else { return Some(self) };
        self.send_result(state, &result, None, outbox);
        None
    }

    const fn task_of(&self, member: Member) -> LeaderTask {
        LeaderTask {
            role: member.role,
            moment: self.work.moment,
        }
    }

    /// Returns the resources of a member that waits for this work.
    fn resources_of<'s>(&self, state: &'s UpdateState, member: Member) -> Option<&'s BTreeSet<ResourceId>> {
        let tasks = &state.hosts[member.host].status.leader.tasks;
        let own = tasks.iter().find(|(task, _)| *task == self.task_of(member));
        own.map(|(_, resources)| resources)
    }

    /// Returns the result if the state of the update rules out the work.
    fn find_obstacle(&self, state: &UpdateState) -> Option<LeaderResult> {
        let group = &state.groups[self.work.group];
        if self.work.moment == Moment::Observation {
            let has_moved = group.members.iter().any(|member| state.role(*member).had_turn);
            return (!has_moved || state.stop_reason(group).is_some()).then_some(LeaderResult::Done);
        }

        if state.is_urgent(self.work) {
            return None;
        }

        let is_after = self.work.moment == Moment::AfterUpdate;
        let absent = state.matching_host_names(group, |member| {
            is_after && state.hosts[member.host].is_selected && !state.hosts[member.host].is_present
        });
        let skipped = state.matching_host_names(group, |member| state.status(member).progress == RoleProgress::Skipped);
        let incomplete = |hosts| format!("the update of {} is incomplete on {}", group.name, fold_names(hosts));
        let has_failure = state.groups.iter().any(|group| {
            group.leader_failure.is_some() || group.members.iter().any(|member| state.has_failed(*member))
        });

        let reason = state.stop_reason(group);
        let reason = match (reason, absent.is_empty(), skipped.is_empty()) {
            (None, true, true) => return None,
            (_, true, _) if state.options.pause_after.is_some() && !has_failure => DenialReason::Paused,
            (Some(reason), ..) => DenialReason::Stopped(reason),
            (None, ..) => DenialReason::Stopped(incomplete([absent, skipped].concat())),
        };
        Some(LeaderResult::Postponed(reason))
    }

    /// Asks all hosts whether they lead. Returns `None`, because no result is known yet.
    fn ask(&mut self, state: &UpdateState, outbox: &mut Outbox) -> Option<LeaderResult> {
        let is_retry = self.rounds > 0;
        for &member in &state.groups[self.work.group].members {
            let task = self.task_of(member);
            state.send(member.host, TurnReply::Elect { task, is_retry }, outbox);
        }
        self.rounds += 1;
        None
    }

    /// Gives the work to the host that the answers select, or asks again. Returns a result if no host gets the work.
    fn elect(&mut self, state: &UpdateState, outbox: &mut Outbox) -> Option<LeaderResult> {
        let group = &state.groups[self.work.group];
        let moment = self.work.moment;
        let answering = |candidacy| {
            let has_answer = |member: &Member| {
                let host = &state.hosts[member.host];
                host.is_present && host.status.leader.candidacy == candidacy
            };
            group.members.iter().copied().filter(has_answer).collect::<Vec<_>>()
        };
        let any_of = |members: Vec<Member>| {
            let preference = |member: &Member| {
                (
                    self.resources_of(state, *member).is_none(),
                    state.status(*member).is_new,
                )
            };
            members.into_iter().min_by_key(preference)
        };

        let leaders = answering(Candidacy::Yes);
        let leader = match leaders[..] {
            [] => any_of(answering(Candidacy::Unknown)),
            [leader] => Some(leader),
            _ if moment == Moment::Membership => any_of(leaders.clone()),
            _ => None,
        };
        let Some(leader) = leader else {
            // The service that will lead may still be behind a `wait_for`, which has its own timeout.
            if state.is_urgent(self.work) && state.polling_hosts().next().is_some() {
                self.rounds = 1;
                return self.ask(state, outbox);
            }
            if self.rounds <= group.timeout.as_secs() {
                return self.ask(state, outbox);
            }
            let problem = match (leaders.is_empty(), moment) {
                (_, Moment::Observation) => return Some(LeaderResult::Done),
                (_, Moment::Membership) => "no healthy member".to_owned(),
                (true, _) => "no leader".to_owned(),
                (false, _) => {
                    let names = state.matching_host_names(group, |member| leaders.contains(&member));
                    format!("several leaders ({})", fold_names(names))
                }
            };
            let message = format!("{} has {problem} among the hosts that the run reaches", group.name);
            return Some(LeaderResult::Failed(message));
        };

        let host = &state.hosts[leader.host];
        match self.resources_of(state, leader) {
            _ if moment == Moment::Observation => Some(LeaderResult::Done),
            _ if !host.is_selected => Some(LeaderResult::Unselected(host.name.clone())),
            None => Some(LeaderResult::Failed(format!(
                "the leader {} has not reached this work, or does not declare it",
                host.name
            ))),
            Some(resources) => {
                self.leader = Some((leader, resources.clone()));
                let mut hosts = group.members.iter().map(|member| &state.hosts[member.host]);
                let missing = hosts.find(|host| !host.is_selected || !host.is_present);
                let reply = TurnReply::Lead {
                    task: self.task_of(leader),
                    missing: missing.map(|host| host.name.clone()),
                };
                state.send(leader.host, reply, outbox);
                None
            }
        }
    }

    /// Returns the result of the work, or `None` if the host has not begun it, because it no longer leads.
    fn find_result(&self, state: &UpdateState, leader: Member) -> Option<LeaderResult> {
        let host = &state.hosts[leader.host];
        Some(match &host.status.leader.failure {
            _ if !host.is_present => {
                LeaderResult::Failed(format!("the run on the leader {} has ended early", host.name))
            }
            _ if self.resources_of(state, leader).is_some() => return None,
            Some(id) => LeaderResult::Failed(format!("{id} failed on the leader {}", host.name)),
            None => LeaderResult::Done,
        })
    }

    /// Sends the result to the hosts that wait for it. `done` has the leader, and the resources that it has applied.
    fn send_result(
        &self,
        state: &mut UpdateState,
        result: &LeaderResult,
        done: Option<(Member, &BTreeSet<ResourceId>)>,
        outbox: &mut Outbox,
    ) {
        let mut failure = None;
        for &member in &state.groups[self.work.group].members {
            let Some(own) = self.resources_of(state, member) else {
                continue;
            };
            let lacking = done.and_then(|(leader, resources)| Some((leader, own.difference(resources).next()?)));
            let result = match lacking {
                Some((leader, id)) if *result == LeaderResult::Done => LeaderResult::Failed(format!(
                    "the leader {} does not declare {id}; give all hosts of the role the same work",
                    state.hosts[leader.host].name
                )),
                _ => result.clone(),
            };
            if let LeaderResult::Failed(reason) = &result {
                failure = Some(reason.clone());
            }
            state.send(member.host, TurnReply::Follow(self.task_of(member), result), outbox);
        }

        if let LeaderResult::Failed(reason) = result {
            failure = Some(reason.clone());
        }
        let group = &mut state.groups[self.work.group];
        group.leader_failure = group.leader_failure.take().or(failure);
    }
}
