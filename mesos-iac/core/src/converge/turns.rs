//! Implements a host's side of rolling updates. The host requests a turn (permission to change a role), makes its
//! changes during that turn, and responds to the scheduler's messages.
//!
//! The executor defers each change that needs a turn, and calls [`Run::advance_turns`] when no other work is left. A
//! host that holds a turn never waits for another host.

use super::coordination::{Turn, TurnOutcome, TurnResult, Wait, WaitReason};
use super::event::{Event, Outcome};
use super::executor::{Run, check};
use super::gate::{TurnGate, TurnRequest};
use super::health::RoleInspector;
use super::leader::LeaderState;
use crate::collect::CollectTree as _;
use crate::model::run::turns::{DenialReason, Health, RoleProgress, RoleStatus, TurnReply, TurnStatus};
use crate::model::run::updates::{DrainRule, HostUpdates, RoleUpdate};
use crate::model::{AfterFailure, Catalog, Check, Entry, Error, Result, short_role_name};
use crate::plan::{Planned, call_kind_catching_panics, plan_removals};
use crate::state::UnfinishedRoles;
use crate::system::PlanningSystem;
use crate::words::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::time::{Duration, Instant};

/// Interval at which a sleeping host checks for a stop request.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(50);
const LONGEST_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Time between the two passes of the health checks that end a turn.
const HEALTHY_PERIOD: Duration = Duration::from_secs(1);

/// The state of the rolling updates on a host. The default value has no updates.
#[derive(Default)]
pub(super) struct Turns<'c> {
    pub(super) updates: &'c [RoleUpdate],
    pub(super) drain_rules: &'c [DrainRule],
    pub(super) gate: TurnGate<'c>,
    pub(super) status: TurnStatus,
    /// True while the scheduler may still send messages.
    pub(super) is_active: bool,
    /// Catalog entries that a change to another resource can refresh.
    refreshable: HashMap<&'c ResourceId, &'c Entry>,
    /// Indices of the roles that this run applies only in part, for example because of `--only`.
    partial_roles: BTreeSet<usize>,
    /// Roles whose turn an earlier run left open.
    continued_roles: BTreeSet<usize>,
    /// Wrappers that have no part in the current turn, and were healthy at its start.
    healthy_wrappers: Vec<usize>,
    /// Roles whose preconditions have been checked.
    inspected: BTreeSet<usize>,
    /// Roles that get no further turn in this run, each with the outcome that was reported for it.
    abandoned: BTreeMap<usize, TurnOutcome>,
    /// Resources that are postponed to a later run, because their role gets no further turn. A role that depends on
    /// such a resource cannot be updated either, and reports the outcome stored here.
    pub(super) postponed: HashMap<&'c ResourceId, TurnOutcome>,
    pub(super) leader: LeaderState<'c>,
}

/// The fields of [`Turns`] that are saved before a reboot and restored afterward.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct SavedTurns {
    status: TurnStatus,
    is_active: bool,
    granted: BTreeSet<usize>,
    abandoned: BTreeMap<usize, TurnOutcome>,
}

impl Turns<'_> {
    pub(super) fn save(&self) -> SavedTurns {
        SavedTurns {
            status: self.status.clone(),
            is_active: self.is_active,
            granted: self.gate.granted.clone(),
            abandoned: self.abandoned.clone(),
        }
    }

    fn restore(&mut self, saved: SavedTurns) {
        self.gate = TurnGate::new(self.updates, &saved.status.roles);
        self.gate.granted = saved.granted;
        self.status = saved.status;
        self.is_active = saved.is_active;
        self.abandoned = saved.abandoned;
    }

    fn installed_roles(&self) -> BTreeSet<usize> {
        (0..self.updates.len())
            .filter(|role| !self.status.roles[*role].is_new)
            .collect_tree()
    }

    pub(super) fn is_abandoned(&self, role: usize) -> bool {
        self.abandoned.contains_key(&role)
    }

    pub(super) fn role_name(&self, role: usize) -> String {
        short_role_name(&self.updates[role].role).to_owned()
    }

    /// Returns the reason why the host waits for the scheduler, or `None` if the rolling updates are over.
    pub(super) fn current_wait(&self) -> Option<Wait> {
        // Only the scheduler knows which role the other hosts are updating. It reports that role with each batch.
        let reason = match (self.status.requested.first(), self.drain_rules.first()) {
            (Some(role), _) => WaitReason::Turn(self.role_name(*role)),
            (None, Some(rule)) => WaitReason::Update(short_role_name(&rule.target.role).to_owned()),
            (None, None) if self.updates.is_empty() => return None,
            (None, None) => WaitReason::OtherUpdates,
        };
        self.is_active.then(|| Wait::new(reason))
    }
}

impl<'c> Run<'c, '_> {
    /// Initializes the host's rolling updates. Determines which roles need turns, and finds the turns and drains that
    /// earlier runs left unfinished. After a reboot, restores this state from `saved` instead.
    pub(super) fn init_rolling_updates(
        &mut self,
        updates: &'c HostUpdates,
        catalog: &'c Catalog,
        saved: Option<SavedTurns>,
    ) {
        self.turns.updates = &updates.roles;
        let all = 0..updates.roles.len();
        let extras = self.exchange.extras();
        let initial_status = |role| match extras.skips_turns {
            // A first installation needs no turn either.
            true => RoleStatus {
                is_new: true,
                ..RoleStatus::default()
            },
            false => self.inspector(role).initial_status(self.store.unfinished_roles()),
        };
        let roles: Vec<_> = all.clone().map(initial_status).collect();
        let is_partial = |role: &usize| {
            extras.is_supporting
                || extras
                    .only
                    .as_ref()
                    .is_some_and(|only| !updates.roles[*role].resources.is_subset(only))
        };
        let refreshable = catalog.entries.iter().filter(|entry| !entry.refresh_on.is_empty());
        self.turns = Turns {
            updates: &updates.roles,
            drain_rules: &updates.drains,
            gate: TurnGate::new(&updates.roles, &roles),
            continued_roles: all.clone().filter(|role| roles[*role].is_open).collect_tree(),
            status: TurnStatus {
                roles,
                ..TurnStatus::default()
            },
            is_active: true,
            refreshable: refreshable.map(|entry| (&entry.id, entry)).collect(),
            partial_roles: all.filter(is_partial).collect_tree(),
            ..Turns::default()
        };
        if let Some(saved) = saved {
            self.turns.restore(saved);
            return self.find_leader_work(catalog);
        }
        self.find_leader_work(catalog);
        if self.store.unfinished_roles().is_damaged && !extras.skips_turns {
            self.emit(Event::Noted(
                "turns.json in the stored state is unreadable, so each role gets a turn with its health checks"
                    .to_owned(),
            ));
        }
        self.save_unfinished_roles_or_warn();
        self.record_leftover_drains();
    }

    /// Defers a resource if its change or its refresh needs a turn. Returns whether the resource was deferred.
    pub(super) fn defer_if_turn_needed(&mut self, index: usize, entry: &'c Entry, has_change: bool) -> bool {
        let must_wait = !self.turns.gate.may_change_now(entry) && (has_change || self.expects_refresh(entry));
        if must_wait {
            self.turns.gate.deferred.insert(index, entry);
        }
        must_wait
    }

    /// Lets a refresh that has just become pending happen in this run, even if its target has finished.
    pub(super) fn reopen_refresh(&mut self, target: &ResourceId) {
        self.values.refreshed_early.remove(target);
        let Some(&entry) = self.turns.refreshable.get(target) else {
            return;
        };
        let position = || self.values.catalog.entries.iter().position(|other| other.id == *target);
        if !self.turns.gate.may_change_now(entry) && position().is_some_and(|index| self.schedule.is_finished(index)) {
            self.turns.gate.late.insert(&entry.id, entry);
        }
    }

    /// Returns whether a refresh of the resource is pending, or will follow from the refresh of a dependency.
    fn expects_refresh(&self, entry: &'c Entry) -> bool {
        self.has_in_trigger_chain(entry, &|entry| {
            let pending = self.store.ledger().owed.get(&entry.id);
            let pending = pending.filter(|pending| self.is_refresh_selected(entry, pending));
            pending.is_some_and(|pending| !self.is_refresh_excluded_by_plan(entry, self.pending_action(entry, pending)))
        })
    }

    /// Returns whether `holds` is true of the resource, or of one whose refresh would refresh it.
    fn has_in_trigger_chain(&self, entry: &'c Entry, holds: &dyn Fn(&'c Entry) -> bool) -> bool {
        let (mut open, mut seen) = (vec![entry], HashSet::new());
        while let Some(entry) = open.pop() {
            if holds(entry) {
                return true;
            }
            let causes = entry
                .refresh_on
                .iter()
                .filter(|subscription| seen.insert(&subscription.on));
            open.extend(causes.filter_map(|subscription| self.turns.refreshable.get(&subscription.on)));
        }
        false
    }

    /// Returns whether the rest of the run may still trigger the refresh of a resource of the role.
    fn awaits_trigger(&self, role: usize, unfinished: &HashSet<&ResourceId>) -> bool {
        let gate = &self.turns.gate;
        let is_open = |entry: &Entry| {
            let mut causes = entry.refresh_on.iter().map(|trigger| &trigger.on);
            causes.any(|cause| unfinished.contains(cause) || gate.late.contains_key(cause))
        };
        let mut refreshable = self.turns.refreshable.values();
        refreshable.any(|entry| gate.owning_roles(entry).contains(&role) && self.has_in_trigger_chain(entry, &is_open))
    }

    /// Returns whether pruning must wait for a turn. The run does not know which role an orphan belonged to, so it
    /// removes orphans only during a turn that covers all installed roles.
    pub(super) fn prune_needs_turn(&self, catalog: &Catalog) -> bool {
        let (ledger, bounds) = (self.store.ledger(), self.options.bounds.as_ref());
        let has_turn = self.turns.installed_roles().is_subset(&self.turns.gate.granted);
        if !self.options.prune || !ledger.damage.is_none() || has_turn {
            return false;
        }
        let system = PlanningSystem(self.system);
        let mut plan = plan_removals(ledger.prunable_orphans(catalog), catalog, &system, ledger);
        plan.relate_orphans(catalog, &system, ledger, self.store.relations());
        plan.orphans.iter().any(|orphan| {
            bounds.is_none_or(|bounds| bounds.removed.contains(&orphan.id))
                && !matches!(orphan.removal, Planned::NoChange | Planned::Skipped { .. })
        })
    }

    /// Advances the rolling updates by one step, and returns whether a step was possible. If no step was possible and
    /// [`Turns::is_active`] is set, the caller must wait for the scheduler.
    pub(super) fn advance_turns(&mut self, catalog: &'c Catalog) -> bool {
        if self.options.control.is_stopped() || !self.turns.is_active {
            return self.end_rolling_updates();
        }
        if let Some(reply) = self.exchange.take_turn_reply() {
            self.handle_scheduler_reply(reply, catalog);
            return true;
        }
        self.run_delayed_refreshes_and_prune(catalog);
        let mut late = std::mem::take(&mut self.turns.gate.late);
        late.retain(|_, entry| self.expects_refresh(entry));
        self.turns.gate.late = late;
        if !self.turns.gate.granted.is_empty() {
            self.end_turn(catalog);
            return true;
        }
        if self.finish_leading() {
            return true;
        }
        self.update_role_progress(catalog);
        if self.postpone_abandoned_resources() {
            return true;
        }
        self.turns.status.is_polling = !self.steps.is_empty();
        // A step that waits may be a condition for the turn. But it may also wait for the repair of a stopped role.
        let may_start = |request: &TurnRequest| {
            self.steps.is_empty() || request.roles.iter().all(|role| self.inspector(*role).is_stopped())
        };
        let request = self.next_turn_request(catalog).filter(may_start);
        if let Some(request) = &request
            && !self.inspect_requested_roles(&request.roles, catalog)
        {
            return true;
        }
        self.turns.status.is_partial = request
            .as_ref()
            .is_some_and(|request| request.is_partial || self.awaited_servers.has_waiting());
        self.turns.status.leader.tasks = self.open_leader_tasks();
        self.turns.status.requested = request.into_iter().flat_map(|request| request.roles).collect();
        self.exchange.send_turn_status(self.turns.status.clone());
        false
    }

    /// Ends the rolling updates on this host. Resources that still wait for a turn are postponed to a later run.
    /// Returns whether any resource was postponed. An unfinished turn stays recorded, so that the next run continues
    /// it.
    fn end_rolling_updates(&mut self) -> bool {
        self.turns.is_active = false;
        for role in 0..self.turns.updates.len() {
            if self.turns.gate.has_deferred_resources(role) && !self.turns.abandoned.contains_key(&role) {
                self.abandon_role(role, TurnOutcome::Stopped("the run ended before this turn".to_owned()));
            }
        }
        self.postpone_leader_work() | self.postpone_abandoned_resources()
    }

    fn handle_scheduler_reply(&mut self, reply: TurnReply, catalog: &'c Catalog) {
        match reply {
            TurnReply::Sleep(role) => {
                let pause = self.turns.updates[role].rules.pause;
                if !pause.0.is_zero() {
                    self.set_phase(&format!("pausing for {pause} between batches"));
                    self.sleep(pause.0);
                }
            }
            TurnReply::Check { role, retries } => {
                let previous = self.turns.status.roles[role];
                if let Err(error) = self.check_health(role, retries)
                    && previous.health != self.turns.status.roles[role].health
                {
                    self.emit(Event::Noted(format!(
                        "{} is unhealthy: {error}",
                        self.turns.role_name(role)
                    )));
                }
                self.turns.status.roles[role].is_leader = self.inspector(role).is_leader();
            }
            TurnReply::Drain(targets) => self.set_drains(&targets),
            TurnReply::Grant(batches) => self.start_turn(&batches, catalog),
            TurnReply::Deny(denial) => {
                let outcome = match denial {
                    DenialReason::NotDrained(reason) => TurnOutcome::Failed(reason),
                    DenialReason::Stopped(reason) => TurnOutcome::Stopped(reason),
                    DenialReason::Paused => TurnOutcome::Paused,
                };
                for role in std::mem::take(&mut self.turns.status.requested) {
                    self.abandon_role(role, outcome.clone());
                }
            }
            TurnReply::Elect { task, is_retry } => self.answer_election(task, is_retry),
            TurnReply::Lead { task, missing } => self.lead(task, missing.as_ref()),
            TurnReply::Follow(task, result) => self.follow(task, &result),
            TurnReply::Poll => {}
            TurnReply::Finish => {
                self.check_installations();
                self.turns.is_active = false;
            }
        }
    }

    /// Checks the roles that this run has installed. A role that fails stays uninstalled, so the next run checks it
    /// again.
    fn check_installations(&mut self) {
        for role in 0..self.turns.updates.len() {
            let status = self.turns.status.roles[role];
            let is_installed = status.is_new && status.progress == RoleProgress::Done;
            if !is_installed
                || self.turns.partial_roles.contains(&role)
                || self.turns.updates[role].rules.install_checks.is_empty()
            {
                continue;
            }
            self.set_phase(&format!("checking the installation of {}", self.turns.role_name(role)));
            let timeout = self.turns.updates[role].rules.timeout;
            if let Err(error) = self.poll(timeout.0, || self.inspector(role).check_installation()) {
                let error = Error::message(format!(
                    "the installation did not pass its check within {timeout}: {error}"
                ));
                self.turns.status.roles[role].progress = RoleProgress::Pending;
                self.fail_turn(&[role], &error);
                self.save_unfinished_roles_or_warn();
            }
        }
    }

    fn start_turn(&mut self, batches: &[usize], catalog: &'c Catalog) {
        let roles = std::mem::take(&mut self.turns.status.requested);
        for (role, batch) in roles.iter().zip(batches) {
            self.emit(Event::TurnStarted(Turn::new(self.turns.role_name(*role), *batch)));
        }
        // Run the `before_turn` steps only if the turn will change something. A turn may have nothing to change, for
        // example if an earlier run was interrupted after its changes and only the health check remains.
        let has_work =
            roles.iter().any(|role| self.turns.gate.has_deferred_resources(*role)) || self.prune_needs_turn(catalog);
        let updates = self.turns.updates;
        let is_wrapper = |other: &usize| {
            let wraps = |role: &usize| updates[*role].wrappers.contains(&updates[*other].role);
            !roles.contains(other) && roles.iter().any(wraps) && self.inspector(*other).run_health_checks().is_ok()
        };
        self.turns.healthy_wrappers = (0..updates.len()).filter(is_wrapper).collect();
        let mut preparations = roles
            .iter()
            .filter(|_| has_work)
            .flat_map(|role| &updates[*role].rules.before_turn);
        let recorded = self
            .begin_turn_log(&roles, catalog)
            .and_then(|()| self.set_turn_open(&roles, true));
        if let Err(error) =
            recorded.and_then(|()| preparations.try_for_each(|entry| self.apply_and_report_standalone(entry).map(drop)))
        {
            self.fail_turn(&roles, &error);
            return self.revert_turn(&roles, catalog);
        }
        self.pause_stopped_services();
        for id in self.turns.gate.late.keys() {
            self.values.refreshed_early.remove(id);
        }
        self.turns.gate.grant(roles.iter().copied().collect_tree());
        for role in roles {
            if self.turns.continued_roles.contains(&role) && self.turns.status.roles[role].health != Health::Healthy {
                self.prune_remnants_of_turn(catalog, &updates[role]);
            }
        }
        // Some resources were deferred until this turn. Queue them to be checked again, because the host may have
        // changed while they waited.
        for (index, entry) in self.turns.gate.deferred.clone() {
            if self.turns.gate.may_change_now(entry) {
                self.turns.gate.deferred.remove(&index);
                self.schedule.requeue(index);
            }
        }
    }

    fn end_turn(&mut self, catalog: &'c Catalog) {
        let roles: Vec<usize> = std::mem::take(&mut self.turns.gate.granted).into_iter().collect();
        if let Err(error) = self.verify_and_close_turn(&roles, catalog) {
            self.fail_turn(&roles, &error);
            return self.revert_turn(&roles, catalog);
        }
        for role in roles {
            self.emit(Event::TurnFinished(TurnResult::new(
                self.turns.role_name(role),
                TurnOutcome::Healthy,
            )));
        }
    }

    fn verify_and_close_turn(&mut self, roles: &[usize], catalog: &Catalog) -> Result<()> {
        if self.options.control.is_stopped() {
            return Err(Error::message("the run was stopped"));
        }
        if let Some(root) = roles.iter().find_map(|role| self.find_failure_in_role(*role)) {
            return Err(Error::message(format!("{root} failed")));
        }
        if let Some(omitted) = roles.iter().find_map(|role| self.find_omitted_change(*role, catalog)) {
            return Err(Error::message(format!(
                "{} is not up to date, so the turn of an earlier run cannot end: run `apply` without `--only`",
                omitted.id
            )));
        }
        self.close_turn_if_healthy(roles, catalog)
    }

    pub(super) fn close_turn_if_healthy(&mut self, roles: &[usize], catalog: &Catalog) -> Result<()> {
        let updates = self.turns.updates;
        self.await_lasting_health(&[roles, &self.turns.healthy_wrappers].concat())?;
        if roles.iter().any(|role| !updates[*role].rules.after_turn.is_empty()) {
            self.test_store_before_return()?;
        }
        for entry in roles.iter().flat_map(|role| &updates[*role].rules.after_turn) {
            self.apply_and_report_standalone(entry)?;
        }
        self.confirm_turn(catalog)?;
        self.set_turn_open(roles, false)?;
        self.end_turn_log(roles);
        self.liveness.end_pause();
        Ok(())
    }

    /// Waits until the health checks pass at the start and the end of a period in which all services keep running. One
    /// pass can come from a process that is about to exit.
    fn await_lasting_health(&mut self, roles: &[usize]) -> Result<()> {
        let (updates, began) = (self.turns.updates, Instant::now());
        loop {
            for &role in roles {
                if let Err(error) = self.check_health(role, true) {
                    let cause = self.require_running_services().err().map(|cause| format!("\n{cause}"));
                    return Err(Error::message(format!(
                        "the health check did not pass within {}: {error}{}",
                        updates[role].rules.timeout,
                        cause.unwrap_or_default()
                    )));
                }
            }
            self.sleep(HEALTHY_PERIOD);
            self.require_running_services()?;
            if self.options.control.is_stopped() {
                return Err(Error::message("the run was stopped"));
            }
            let relapse = roles
                .iter()
                .find_map(|&role| Some((role, self.check_health(role, false).err()?)));
            let Some((role, error)) = relapse else { return Ok(()) };
            if began.elapsed() >= updates[role].rules.timeout.0 || self.system.is_simulated() {
                return Err(Error::message(format!(
                    "the health check passed, and then failed again: {error}"
                )));
            }
        }
    }

    /// Returns a resource that an earlier turn of the role may have left unfinished, and that `--only` omits.
    fn find_omitted_change<'e>(&self, role: usize, catalog: &'e Catalog) -> Option<&'e Entry> {
        let differs = |entry: &Entry| {
            let checked = check(entry, &PlanningSystem(self.system), &self.context(entry), false);
            matches!(checked.result, Ok(Check::Change(_)))
        };
        catalog.resources().find(|entry| {
            let has_state = entry.resource.behavior().step().is_none() && !entry.depends_on_observed_values();
            self.turns.continued_roles.contains(&role)
                && self.turns.updates[role].resources.contains(&entry.id)
                && !self.part.contains(&entry.id)
                && !self.exchange.extras().deferred.contains(&entry.id)
                && (self.store.ledger().owed.contains_key(&entry.id) || has_state && differs(entry))
        })
    }

    fn fail_turn(&mut self, roles: &[usize], error: &Error) {
        // A stop request may have caused `error`, for example by cutting a health check short. So if the run was
        // stopped, count the turn as interrupted, not as failed.
        if self.options.control.is_stopped() {
            self.summary.stopped = true;
            return;
        }
        for role in roles {
            self.abandon_role(*role, TurnOutcome::Failed(error.to_string()));
        }
    }

    /// Gives up on a role, so that it gets no further turn in this run. Reports `outcome` as the result of the role's
    /// turn.
    pub(super) fn abandon_role(&mut self, role: usize, outcome: TurnOutcome) {
        let is_failure = matches!(outcome, TurnOutcome::Failed(_));
        self.turns.status.roles[role].progress = if is_failure {
            RoleProgress::Failed
        } else {
            RoleProgress::Skipped
        };
        self.turns.abandoned.insert(role, outcome.clone());
        self.emit(Event::TurnFinished(TurnResult::new(
            self.turns.role_name(role),
            outcome,
        )));
        if is_failure && self.options.fail_fast {
            self.options.control.stop();
        }
    }

    /// Postpones resources to a later run if they wait for a turn that their role will not get in this run. Returns
    /// whether any resource was postponed.
    fn postpone_abandoned_resources(&mut self) -> bool {
        let deferred = self.turns.gate.deferred.clone();
        for (&index, &entry) in &deferred {
            let Some(&role) = self
                .turns
                .gate
                .owning_roles(entry)
                .iter()
                .find(|role| self.turns.abandoned.contains_key(role))
            else {
                continue;
            };
            let outcome = match self.turns.abandoned[&role] {
                TurnOutcome::Paused => TurnOutcome::Paused,
                _ => TurnOutcome::Stopped(format!("{} was not updated on this host", self.turns.role_name(role))),
            };
            self.turns.gate.deferred.remove(&index);
            self.turns.postponed.insert(&entry.id, outcome);
            self.finish_resource(index, entry, Outcome::NotReached, Duration::ZERO);
        }
        self.turns.gate.deferred.len() < deferred.len()
    }

    /// Performs the refreshes of finished resources now, instead of at the end of the run. If all resources are
    /// finished, also handles the orphans. Call this before ending a turn or reporting the host's status, because other
    /// hosts then assume that this host's services are ready.
    fn run_delayed_refreshes_and_prune(&mut self, catalog: &'c Catalog) {
        let is_last = self.schedule.is_complete();
        if is_last && !self.prune_needs_turn(catalog) {
            self.finish_catalog(catalog);
        }
        let finished = catalog
            .entries
            .iter()
            .enumerate()
            .filter(|(index, _)| self.schedule.is_finished(*index));
        let finished: Vec<&Entry> = finished.map(|(_, entry)| entry).collect();
        let due = self.refresh_delayed(&finished, |run, entry| {
            let pending = run.store.ledger().owed.get(&entry.id);
            let awaits_end = pending.is_some_and(|pending| pending.after_failure == AfterFailure::Hold)
                && !is_last
                && run.turns.gate.owning_roles(entry).is_empty();
            !awaits_end && !run.turns.gate.late.contains_key(&entry.id)
        });
        self.values.refreshed_early.extend(due);
    }

    fn find_failure_in_role(&self, role: usize) -> Option<&'c ResourceId> {
        self.turns.updates[role]
            .resources
            .iter()
            .find_map(|id| self.failed.get(id).copied())
    }

    fn needs_turn(&self, role: usize) -> bool {
        let status = self.turns.status.roles[role];
        let is_interrupted = status.is_open
            && !self.exchange.extras().is_supporting
            && self.part.may_affect_any(&self.turns.updates[role].resources);
        status.progress == RoleProgress::Pending && (is_interrupted || self.turns.gate.has_deferred_resources(role))
    }

    fn update_role_progress(&mut self, catalog: &Catalog) {
        let unfinished = (0..catalog.entries.len())
            .filter(|index| !self.schedule.is_finished(*index) && !self.turns.leader.follows_update(*index));
        let unfinished: HashSet<&ResourceId> = unfinished.map(|index| &catalog.entries[index].id).collect();
        for (role, update) in self.turns.updates.iter().enumerate() {
            if self.turns.status.roles[role].progress != RoleProgress::Pending {
                continue;
            }
            let has_work = self.needs_turn(role)
                || unfinished.iter().any(|id| update.resources.contains(id))
                || self.awaits_trigger(role, &unfinished);
            let Some(root) = self.find_failure_in_role(role) else {
                if !has_work {
                    self.turns.status.roles[role].progress = RoleProgress::Done;
                }
                continue;
            };
            if let Some(outcome) = self.turns.postponed.get(root) {
                self.abandon_role(role, outcome.clone());
            } else if has_work && !self.turns.status.roles[role].is_new {
                // A resource that the role needs has already failed, so the turn cannot succeed. Give up the turn
                // instead of taking the host out of service for nothing.
                self.abandon_role(role, TurnOutcome::Failed(format!("{root} failed before the turn")));
            } else {
                self.turns.status.roles[role].progress = RoleProgress::Failed;
            }
        }
        self.save_unfinished_roles_or_warn();
    }

    /// Checks the preconditions of the roles of a turn, and finds out which of the roles will change. Each role is
    /// inspected once. Returns `false` if a role was abandoned.
    fn inspect_requested_roles(&mut self, roles: &BTreeSet<usize>, catalog: &Catalog) -> bool {
        for &role in roles {
            if !self.turns.inspected.insert(role) {
                continue;
            }
            if let Err(error) = self.inspector(role).check_preconditions() {
                self.abandon_role(role, TurnOutcome::Failed(error.to_string()));
                return false;
            }
            self.turns.status.roles[role].has_own_change = roles.len() > 1 && self.has_own_change(role, catalog);
        }
        true
    }

    /// Returns whether an unfinished resource that only this role has differs from the host. The resource may still
    /// wait for its dependencies, so the answer is an estimate.
    fn has_own_change(&self, role: usize, catalog: &Catalog) -> bool {
        catalog.entries.iter().enumerate().any(|(index, entry)| {
            let check = || entry.resource.behavior().check(&PlanningSystem(self.system));
            !self.schedule.is_finished(index)
                && self.turns.gate.owning_roles(entry) == [role]
                && !entry.depends_on_observed_values()
                && entry.resource.behavior().step().is_none()
                && matches!(call_kind_catching_panics("check", check), Ok(Check::Change(_)))
        })
    }

    fn next_turn_request(&self, catalog: &Catalog) -> Option<TurnRequest> {
        let roles = (0..self.turns.updates.len()).filter(|role| self.needs_turn(*role));
        let requests = roles.map(|role| {
            self.turns
                .gate
                .build_request(role, &self.turns.status.roles, catalog, &self.schedule)
        });
        let is_open = |request: &TurnRequest| request.roles.iter().any(|role| self.turns.status.roles[*role].is_open);
        requests
            .min_by_key(|request| (request.is_partial, request.roles.len(), !is_open(request)))
            .or_else(|| {
                let is_intact = self.failed.is_empty() && self.turns.abandoned.is_empty();
                let is_due = self.schedule.is_complete() && self.is_complete.is_none();
                (is_intact && is_due).then(|| TurnRequest {
                    roles: self.turns.installed_roles(),
                    is_partial: false,
                })
            })
    }

    /// Marks the turn of each role in `roles` as started if `is_open` is true, and as finished otherwise. Saves the
    /// marks on the host.
    fn set_turn_open(&mut self, roles: &[usize], is_open: bool) -> Result<()> {
        roles
            .iter()
            .for_each(|role| self.turns.status.roles[*role].is_open = is_open);
        self.save_unfinished_roles()
    }

    /// Saves the list of roles whose installation or update is unfinished. A write error is reported as a note and does
    /// not fail the run.
    fn save_unfinished_roles_or_warn(&mut self) {
        if let Err(error) = self.save_unfinished_roles() {
            self.emit(Event::Noted(format!(
                "{error}; the next run may mistake a first installation for an update"
            )));
        }
    }

    fn save_unfinished_roles(&mut self) -> Result<()> {
        if self.exchange.extras().skips_turns {
            return Ok(());
        }

        let mut unfinished = UnfinishedRoles::default();
        for (role, (update, status)) in self.turns.updates.iter().zip(&self.turns.status.roles).enumerate() {
            if status.is_open {
                unfinished.updating.insert(update.role.clone());
            } else if status.is_new
                && (status.progress != RoleProgress::Done || self.turns.partial_roles.contains(&role))
            {
                unfinished.installing.insert(update.role.clone());
            }
        }
        self.store
            .set_unfinished_roles(unfinished)
            .map_err(|error| Error::message(error.to_string()))
    }

    fn inspector(&self, role: usize) -> RoleInspector<'_> {
        RoleInspector {
            update: &self.turns.updates[role],
            system: self.system,
            ledger: self.store.ledger(),
        }
    }

    /// Runs the health checks of a role and records its health. If `retries` is set, repeats failed checks until the
    /// role's timeout.
    fn check_health(&mut self, role: usize, retries: bool) -> Result<()> {
        let mut result = self.inspector(role).run_health_checks();
        if result.is_err() && retries {
            self.emit(Event::Waiting(Wait::new(WaitReason::HealthCheck(
                self.turns.role_name(role),
            ))));
            result = self.poll(self.turns.updates[role].rules.timeout.0, || {
                self.inspector(role).run_health_checks()
            });
            self.emit(Event::Resumed);
        }
        self.turns.status.roles[role].health = self.inspector(role).health(result.is_ok());
        result
    }

    /// Repeats `attempt` until it succeeds, the time is up, or the run is stopped.
    pub(super) fn poll<T>(&self, timeout: Duration, attempt: impl Fn() -> Result<T>) -> Result<T> {
        let started = Instant::now();
        loop {
            // Let a queued host go first, because `--parallel` limits how many hosts work at once. The call of
            // `attempt`, such as a quorum check, may succeed only after other hosts of this batch have run.
            self.exchange.yield_parallel_slot();
            let result = attempt();
            let remaining = timeout.saturating_sub(started.elapsed());
            if result.is_ok() || remaining.is_zero() || self.options.control.is_stopped() || self.system.is_simulated()
            {
                return result;
            }
            self.sleep(
                (started.elapsed() / 4)
                    .clamp(STOP_CHECK_INTERVAL, LONGEST_POLL_INTERVAL)
                    .min(remaining),
            );
        }
    }

    pub(super) fn sleep(&self, duration: Duration) {
        let started = Instant::now();
        while started.elapsed() < duration && !self.options.control.is_stopped() && !self.system.is_simulated() {
            std::thread::sleep(duration.saturating_sub(started.elapsed()).min(STOP_CHECK_INTERVAL));
        }
    }
}
