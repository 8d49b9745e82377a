//! Schedules the batches of rolling updates. If a role has a rolling update, a host may change that role only during a
//! turn that this module grants to the host.
//!
//! The scheduler acts only while all hosts are waiting. No host changes its state at that point, so the scheduler's
//! decisions do not depend on timing. Only a host that has polled a `wait_for` step for a while counts as waiting too.

use super::Outbox;
use super::batches::{Member, UpdateHost, UpdateState};
use super::leaders::{Election, updates_for_elections};
use crate::agent::Mode;
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost};
use crate::converge::{Event, PlannedTurn, TurnOutcome, TurnResult, Wait, WaitReason};
use crate::model::run::turns::{DenialReason, Health, Moment, RoleProgress, RoleStatus, TurnReply, TurnStatus};
use crate::model::run::updates::{DrainTarget, HostUpdates};
use crate::words::{HostName, fold_names};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// Command-line options for rolling updates.
#[derive(Debug, Clone, Default)]
pub(crate) struct RollingUpdateOptions {
    /// Disables rolling updates, so that all hosts change at once.
    pub(crate) is_disabled: bool,
    /// Number of hosts per role that may fail without stopping the update.
    pub(crate) max_failures: usize,
    /// Number of unavailable hosts per role that do not count against the role's limit on unavailable hosts
    /// (`--allow-down`).
    pub(crate) allowed_down: usize,
    /// Number of batches after which the rolling updates pause, so that no further host is updated.
    pub(crate) pause_after: Option<usize>,
    /// True if a failed turn stays as it is (`--keep-failed`).
    pub(crate) keeps_failed: bool,
}

/// The next step of the scheduler. Each batch passes through the steps in this order.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
enum Step {
    /// Records the results of the previous batch, and ends the drains that are no longer needed.
    #[default]
    Conclude,
    CheckHealth,
    Select {
        has_retried: bool,
    },
    Grant,
    Finished,
}

/// Scheduler of all rolling updates in a run. The default value has no updates to schedule.
#[derive(Debug, Clone, Default)]
pub(crate) struct TurnScheduler {
    state: UpdateState,
    step: Step,
    /// Roles that are updated in the current batch, by host index.
    batch: BTreeMap<usize, Vec<Member>>,
    started_batches: usize,
    /// True if the run on at least one host has ended since the current batch was selected.
    has_lost_host: bool,
    /// Drains that the scheduler most recently requested from each host, by host index.
    requested_drains: BTreeMap<usize, BTreeSet<DrainTarget>>,
    /// Hosts that have not finished their plans. Empty unless the run is a plan.
    planning: BTreeSet<usize>,
    election: Option<Election>,
    /// The stage and the environment of each host that waits for another environment, by host index.
    later_hosts: BTreeMap<usize, (usize, String)>,
}

impl TurnScheduler {
    /// Creates the scheduler of a run. Also returns the update settings of each host that takes part in a rolling
    /// update. Some of these hosts may be unselected; the caller must add those to the run as supporting hosts.
    pub(super) fn for_run(
        compiled: &Compiled,
        selected: &[&CompiledHost],
        mode: Mode,
        options: &RollingUpdateOptions,
    ) -> (Self, BTreeMap<HostName, HostUpdates>) {
        let updates = match (options.is_disabled, mode) {
            (false, _) => Cow::Borrowed(&compiled.updates),
            (true, Mode::Apply) => Cow::Owned(updates_for_elections(compiled)),
            (true, _) => Cow::default(),
        };
        if updates.is_empty() {
            return Default::default();
        }
        let positions: BTreeMap<&HostName, usize> =
            compiled.hosts.iter().map(CompiledHost::name).zip(0..).collect_tree();
        let mut hosts: Vec<_> = updates.iter().collect();
        hosts.sort_by_key(|(name, _)| positions.get(name));
        let mut state = UpdateState::new(&hosts, options.clone());
        let selected: BTreeSet<usize> = selected
            .iter()
            .filter_map(|host| state.indices.get(host.name()).copied())
            .collect_tree();
        for host in &selected {
            state.hosts[*host].is_selected = true;
        }
        let later = compiled.hosts.iter().filter(|host| host.stage > 0);
        let later_hosts = later
            .filter_map(|host| {
                Some((
                    *state.indices.get(host.name())?,
                    (host.stage, host.environment.clone()?),
                ))
            })
            .collect_tree();
        let (needed, planning) = match mode {
            Mode::Plan => (selected.clone(), selected),
            _ => (state.needed_hosts(), BTreeSet::new()),
        };
        let data = needed
            .into_iter()
            .map(|host| (hosts[host].0.clone(), hosts[host].1.clone()));
        (
            Self {
                state,
                planning,
                later_hosts,
                ..Self::default()
            },
            data.collect_tree(),
        )
    }

    pub(super) fn receive_status(&mut self, host: &HostName, status: TurnStatus) {
        let Some(&host) = self.state.indices.get(host) else {
            return;
        };
        let host = &mut self.state.hosts[host];
        let roles = host.roles.len();
        host.is_present = status.roles.len() == roles && status.requested.iter().all(|role| *role < roles);
        if host.is_present {
            host.status = status;
        }
    }

    /// Handles the end of a host's run. `cause` is set if the run failed as a whole.
    pub(super) fn on_host_ended(&mut self, host: &HostName, cause: Option<&'static str>, outbox: &mut Outbox) {
        let Some(&host) = self.state.indices.get(host) else {
            return;
        };
        self.state.hosts[host].absence = cause.unwrap_or("stopped");
        if !self.planning.remove(&host) {
            self.state.hosts[host].is_present = false;
            self.has_lost_host = true;
        } else if self.planning.is_empty() {
            let mut groups = self.state.groups_in_order();
            groups.sort_by_key(|group| self.stage_of(*group));
            for group in groups {
                let mut state = self.state.clone();
                if let Some((_, environment)) = self.stage_of(group) {
                    state.groups[group].name = format!("{} in {environment}", state.groups[group].name);
                }
                forecast_batches(state, group, outbox);
            }
            self.step = Step::Finished;
        }
    }

    /// Returns the stage and the environment of a group whose hosts all wait for another environment.
    fn stage_of(&self, group: usize) -> Option<&(usize, String)> {
        let members = self.state.groups[group].members.iter();
        members.map(|member| self.later_hosts.get(&member.host)).min()?
    }

    /// Returns whether the rolling updates need this unselected host. A host that can drain other hosts, such as a load
    /// balancer, is always needed. Any other host is needed only if some host in the run requests a turn, has
    /// work for a leader, or is currently draining a host.
    pub(super) fn needs_host(&self, host: &HostName) -> bool {
        let state = &self.state;
        state
            .indices
            .get(host)
            .is_some_and(|host| !state.hosts[*host].drains.is_empty())
            || state.hosts_requesting_turns().next().is_some()
            || state.hosts.iter().any(|host| !host.status.drains.is_empty())
            || state.open_leader_work().any(|work| work.moment != Moment::Observation)
    }

    /// Advances the updates until the scheduler has a message for a host. The coordinator calls this method when all
    /// remaining hosts are waiting. If the call produces no message, the coordinator reports a deadlock.
    pub(super) fn advance_until_message(&mut self, outbox: &mut Outbox) {
        while outbox.messages.is_empty() && self.planning.is_empty() {
            if let Some(election) = self.election.take() {
                self.election = election.advance(&mut self.state, outbox);
                continue;
            }
            self.step = match self.step {
                Step::Conclude => self.conclude_batch(outbox),
                Step::CheckHealth => self.check_health(outbox),
                Step::Select { has_retried } => self.select_batch(has_retried, outbox),
                Step::Grant => self.grant_turns(outbox),
                Step::Finished => return,
            };
        }
    }

    fn conclude_batch(&mut self, outbox: &mut Outbox) -> Step {
        // If a host reboots in the middle of its turn, it requests the same turn again after the reboot. Grant that
        // request, so that the host can finish before the batch ends.
        for (&host, members) in &self.batch {
            let is_open = members.iter().all(|member| self.state.status(*member).is_open);
            if is_open && self.state.requested_members(host).eq(members.iter().copied()) {
                self.send_grant(host, outbox);
            }
        }
        if !outbox.messages.is_empty() {
            return Step::Conclude;
        }
        let mut results = BTreeMap::new();
        for member in std::mem::take(&mut self.batch).into_values().flatten() {
            let is_success = !self.state.has_failed(member) && self.state.status(member).progress == RoleProgress::Done;
            *results.entry(self.state.role(member).group).or_insert(true) &= is_success;
            // This host may be a load balancer that restarted during its turn and lost its drains. Remove the host from
            // `requested_drains`, so that the call to `request_drains` below requests the drains again.
            self.requested_drains.remove(&member.host);
        }
        for (group, is_success) in results {
            self.state.groups[group].successful_batches += usize::from(is_success);
            self.state.groups[group].is_pause_due = true;
        }
        self.request_drains(outbox);
        Step::CheckHealth
    }

    fn check_health(&mut self, outbox: &mut Outbox) -> Step {
        self.deny_turns_of_stopped_updates(outbox);
        if outbox.messages.is_empty() {
            self.start_pauses_between_batches(outbox);
        }
        if !outbox.messages.is_empty() {
            return Step::CheckHealth;
        }
        let drained = self.state.hosts.iter().flat_map(|host| &host.drains).copied();
        let leftovers = drained
            .filter(|member| self.state.is_drained(*member) && self.state.status(*member).health == Health::Unchecked);
        let mut members = self.peers_of_batch_candidates();
        members.extend(leftovers);
        for member in members {
            // Allow the health check to retry if the member passed its last check. The previous batch may make such a
            // member fail briefly, for example while a new leader is elected.
            let (role, retries) = (member.role, self.state.is_healthy(member));
            self.send(member.host, TurnReply::Check { role, retries }, outbox);
        }
        Step::Select { has_retried: false }
    }

    fn start_pauses_between_batches(&mut self, outbox: &mut Outbox) {
        let candidates = self.state.batch_candidates().into_iter();
        for member in candidates
            .flat_map(|host| self.state.requested_members(host))
            .collect::<Vec<_>>()
        {
            let group = self.state.role(member).group;
            if std::mem::take(&mut self.state.groups[group].is_pause_due) {
                self.send(member.host, TurnReply::Sleep(member.role), outbox);
            }
        }
    }

    fn peers_of_batch_candidates(&self) -> BTreeSet<Member> {
        let candidates = self.state.batch_candidates().into_iter();
        let groups: BTreeSet<usize> = candidates
            .flat_map(|host| self.state.requested_groups(host))
            .collect_tree();
        groups
            .into_iter()
            .flat_map(|group| &self.state.groups[group].members)
            .copied()
            .collect_tree()
    }

    fn select_batch(&mut self, has_retried: bool, outbox: &mut Outbox) -> Step {
        self.deny_turns_of_stopped_updates(outbox);
        self.request_drains(outbox);
        let mut peers = self.peers_of_batch_candidates();
        peers.retain(|member| self.state.hosts[member.host].is_present);
        // A batch can be selected only when the health of all `peers` is known, so go back to the health checks if any
        // peer is unchecked. This can happen when the last pending host of one role disconnects. The update then moves
        // on to the next role, whose hosts have not been checked yet.
        let has_unchecked = peers
            .iter()
            .any(|member| self.state.status(*member).health == Health::Unchecked);
        if !outbox.messages.is_empty() || has_unchecked {
            return Step::CheckHealth;
        }
        let candidates = self.state.batch_candidates();
        let pollers: Vec<usize> = self.state.polling_hosts().collect();
        let mut batch = self.state.next_batch(candidates.clone());
        if batch.is_empty() && has_retried && pollers.is_empty() {
            batch = self.state.next_batch(self.state.blocking_peers(&candidates));
        }

        self.election = Election::find_due(&self.state, &batch, candidates.is_empty());
        if self.election.is_some() {
            return Step::CheckHealth;
        }
        if batch.is_empty() && !pollers.is_empty() {
            pollers
                .into_iter()
                .for_each(|host| self.send(host, TurnReply::Poll, outbox));
            return Step::CheckHealth;
        }
        if candidates.is_empty() {
            return self.finish(outbox);
        }
        self.batch = batch
            .into_iter()
            .map(|host| (host, self.state.requested_members(host).collect()))
            .collect_tree();
        if !self.batch.is_empty() {
            self.has_lost_host = false;
            self.request_drains(outbox);
            self.report_waiting_hosts(outbox);
            return Step::Grant;
        }
        if has_retried {
            for host in candidates {
                self.send(
                    host,
                    TurnReply::Deny(DenialReason::Stopped(self.state.describe_blocked_turn(host))),
                    outbox,
                );
            }
            return Step::CheckHealth;
        }
        peers.retain(|member| {
            self.state.status(*member).health == Health::Unhealthy && !self.state.status(*member).is_open
        });
        for Member { host, role } in peers {
            self.send(host, TurnReply::Check { role, retries: true }, outbox);
        }
        Step::Select { has_retried: true }
    }

    fn grant_turns(&mut self, outbox: &mut Outbox) -> Step {
        // The batch was selected before its hosts were drained. In the meantime, a host may have disconnected, or may
        // have requested a turn for different roles. In either case, discard the batch and select a new one.
        let is_unchanged = |host: &usize| {
            self.batch
                .get(host)
                .is_some_and(|members| self.state.requested_members(*host).eq(members.iter().copied()))
        };
        if self.state.hosts_requesting_turns().filter(is_unchanged).count() < self.batch.len() || self.has_lost_host {
            self.batch.clear();
            return Step::Conclude;
        }
        for (host, members) in self.batch.clone() {
            let failed = self.failed_drainers(&members);
            if !failed.is_empty() {
                let reason = format!(
                    "the drain on {} failed, so the role was not changed",
                    fold_names(failed)
                );
                self.send(host, TurnReply::Deny(DenialReason::NotDrained(reason)), outbox);
                self.batch.remove(&host);
            }
        }
        let groups: BTreeSet<usize> = self
            .batch
            .keys()
            .flat_map(|host| self.state.requested_groups(*host))
            .collect_tree();
        self.started_batches += usize::from(!groups.is_empty());
        for group in groups {
            self.state.groups[group].started_batches += 1;
        }
        for member in self.batch.values().flatten() {
            let host = &mut self.state.hosts[member.host];
            host.roles[member.role].had_turn = true;
            // Record now that the host has begun to update the role. The host normally reports this itself, but it may
            // disconnect first.
            host.status.roles[member.role].is_open = true;
        }
        self.batch.keys().for_each(|host| self.send_grant(*host, outbox));
        Step::Conclude
    }

    fn finish(&self, outbox: &mut Outbox) -> Step {
        let state = &self.state;
        for group in &state.groups {
            let is_updated = |member: &&Member| state.role(**member).had_turn && !state.has_failed(**member);
            for member in group
                .members
                .iter()
                .filter(is_updated)
                .filter(|member| state.is_drained(**member))
            {
                let reason = format!(
                    "the drain on {} could not be ended",
                    fold_names(self.failed_drainers(&[*member]))
                );
                let event = Event::TurnFinished(TurnResult::new(&group.name, TurnOutcome::Failed(reason)));
                outbox.events.push((state.hosts[member.host].name.clone(), event));
            }
        }
        (0..state.hosts.len()).for_each(|host| self.send(host, TurnReply::Finish, outbox));
        Step::Finished
    }

    fn failed_drainers(&self, members: &[Member]) -> BTreeSet<&HostName> {
        let mut failed = BTreeSet::new();
        for role in members.iter().map(|member| self.state.role(*member)) {
            let drainers = role.drainers.iter().map(|host| &self.state.hosts[*host]);
            let failing = drainers.filter(|host| !host.is_present || host.status.failed_drains.contains(&role.target));
            failed.extend(failing.map(|host| &host.name));
        }
        failed
    }

    /// Denies the turns of updates that have failed or are paused.
    fn deny_turns_of_stopped_updates(&self, outbox: &mut Outbox) {
        let state = &self.state;
        let reasons: Vec<_> = state.groups.iter().map(|group| state.stop_reason(group)).collect();
        let is_paused = state
            .options
            .pause_after
            .is_some_and(|batches| self.started_batches >= batches);
        let mut members = state.groups.iter().flat_map(|group| &group.members);
        // A pause leaves a role's update incomplete, so `reasons` may blame that update for blocking later roles. If no
        // host has failed, the real cause is the pause, so report the pause instead.
        let is_only_paused = is_paused && !members.any(|member| state.has_failed(*member));
        for host in state.hosts_requesting_turns() {
            let reason = state
                .requested_groups(host)
                .into_iter()
                .find_map(|group| reasons[group].clone());
            match reason.filter(|_| !is_only_paused) {
                Some(reason) => self.send(host, TurnReply::Deny(DenialReason::Stopped(reason)), outbox),
                None if is_paused => self.send(host, TurnReply::Deny(DenialReason::Paused), outbox),
                None => {}
            }
        }
    }

    /// Sends each host the set of drains that it must have in place, if that set has changed.
    fn request_drains(&mut self, outbox: &mut Outbox) {
        for (index, host) in self.state.hosts.iter().enumerate() {
            let needed = host.drains.iter().filter(|member| self.needs_drain(index, **member));
            let needed: BTreeSet<_> = needed
                .map(|member| self.state.role(*member).target.clone())
                .collect_tree();
            let is_current = match self.requested_drains.get(&index) {
                Some(ordered) => *ordered == needed,
                None => needed.is_empty() && host.status.drains.is_empty(),
            };
            if !is_current {
                self.send(index, TurnReply::Drain(needed.clone()), outbox);
                self.requested_drains.insert(index, needed);
            }
        }
    }

    fn needs_drain(&self, drainer: usize, member: Member) -> bool {
        let (state, drainer) = (&self.state, &self.state.hosts[drainer]);
        let is_in_place = drainer.status.drains.contains(&state.role(member).target);
        if !drainer.is_selected && !state.hosts[member.host].is_selected {
            return is_in_place;
        }
        let (is_open, is_healthy) = (state.status(member).is_open, state.is_healthy(member));
        // `is_open` means that the member began an update and has not recorded its success. The member may be healthy
        // anyway, because a later run with `--no-rolling` may have completed the update. So treat it as broken only if
        // it is also unhealthy or stopped.
        let is_broken = is_open && matches!(state.status(member).health, Health::Unhealthy | Health::Stopped);
        let has_turn = self
            .batch
            .get(&member.host)
            .is_some_and(|members| members.contains(&member));
        has_turn || is_broken || (is_in_place && (is_open || !is_healthy))
    }

    fn report_waiting_hosts(&self, outbox: &mut Outbox) {
        let name = |host: &usize| self.state.hosts[*host].name.clone();
        let mut updating = BTreeMap::<usize, Vec<usize>>::new();
        for member in self.batch.values().flatten() {
            updating
                .entry(self.state.role(*member).group)
                .or_default()
                .push(member.host);
        }
        for host in self.state.hosts_requesting_turns() {
            let Some(member) = self.state.requested_members(host).next() else {
                continue;
            };
            let role = self.state.role(member);
            let group = self.state.groups[role.group].name.clone();
            let wait = match self.batch.contains_key(&host) {
                true if role.drainers.is_empty() => continue,
                true => Wait::new(WaitReason::Drain(group)).for_hosts(role.drainers.iter().map(name)),
                false => {
                    // This host is not in the current batch, so report which hosts it waits for. If the batch updates
                    // this host's role, list the hosts that are updating that role. Otherwise, list the hosts that are
                    // updating the first role in the batch.
                    let own = updating.get_key_value(&role.group);
                    let Some((awaited, hosts)) = own.or_else(|| updating.first_key_value()) else {
                        continue;
                    };
                    let reason = match own {
                        Some(_) => WaitReason::Turn(group),
                        None => WaitReason::Update(self.state.groups[*awaited].name.clone()),
                    };
                    Wait::new(reason).for_hosts(hosts.iter().map(name))
                }
            };
            outbox.events.push((name(&host), Event::Waiting(wait)));
        }
        let Some(group) = updating.keys().next() else { return };
        let is_idle = |host: &&UpdateHost| host.is_selected && host.is_present && host.status.requested.is_empty();
        for host in self.state.hosts.iter().filter(is_idle) {
            let wait = Wait::new(WaitReason::Update(self.state.groups[*group].name.clone()));
            outbox.events.push((host.name.clone(), Event::Waiting(wait)));
        }
    }

    fn send_grant(&self, host: usize, outbox: &mut Outbox) {
        let number = |member| self.state.groups[self.state.role(member).group].started_batches;
        self.send(
            host,
            TurnReply::Grant(self.state.requested_members(host).map(number).collect()),
            outbox,
        );
    }

    fn send(&self, host: usize, reply: TurnReply, outbox: &mut Outbox) {
        self.state.send(host, reply, outbox);
    }
}

/// Returns the events that a plan would emit if its hosts reported these statuses.
#[cfg(feature = "controller")]
pub(crate) fn forecast_turns(
    compiled: &Compiled,
    statuses: &BTreeMap<&HostName, TurnStatus>,
) -> Vec<(HostName, Event)> {
    let selected: Vec<_> = compiled
        .hosts
        .iter()
        .filter(|host| statuses.contains_key(host.name()))
        .collect();
    let (mut scheduler, _) = TurnScheduler::for_run(compiled, &selected, Mode::Plan, &RollingUpdateOptions::default());
    let mut outbox = Outbox::default();
    for (host, status) in statuses {
        scheduler.receive_status(host, status.clone());
        scheduler.on_host_ended(host, None, &mut outbox);
    }
    outbox.events
}

/// Predicts the batches in which `apply` would update the hosts of `group`, and emits them as events of the plan.
/// Assumes that every host updates successfully, and that unselected hosts are healthy.
fn forecast_batches(mut state: UpdateState, group: usize, outbox: &mut Outbox) {
    let done = RoleStatus {
        progress: RoleProgress::Done,
        ..RoleStatus::default()
    };
    for host in &mut state.hosts {
        host.status.requested.retain(|role| host.roles[*role].group == group);
        if !host.is_selected {
            host.is_present = true;
            host.status.roles.fill(done);
        }
    }
    loop {
        let batch = state.next_batch(state.hosts_requesting_turns().collect());
        let members: Vec<Member> = batch.iter().flat_map(|host| state.requested_members(*host)).collect();
        if members.is_empty() {
            break;
        }
        let is_last = state.hosts_requesting_turns().count() == batch.len();
        for member in members {
            let group = &state.groups[group];
            let drainers = state.role(member).drainers.iter();
            let turn = PlannedTurn {
                is_canary: !is_last
                    && group.max_unavailable(group.successful_batches) < group.max_unavailable(usize::MAX),
                is_leader: state.status(member).is_leader,
                drained_by: drainers.map(|host| state.hosts[*host].name.clone()).collect(),
                effect: state.role(member).effect.clone(),
                ..PlannedTurn::new(&group.name, group.successful_batches + 1)
            };
            let host = &mut state.hosts[member.host];
            outbox.events.push((host.name.clone(), Event::TurnPlanned(turn)));
            host.status.requested.clear();
            host.status.roles[member.role] = done;
        }
        state.groups[group].successful_batches += 1;
    }
    for host in state.hosts_requesting_turns() {
        let note = format!(
            "`apply` would not update this host: {}",
            state.describe_blocked_turn(host)
        );
        outbox.events.push((state.hosts[host].name.clone(), Event::Noted(note)));
    }
}
