//! Performs the restarts, reloads and reruns that changes require.

use super::event::{Event, RefreshOutcome};
use super::executor::Run;
use super::retries::apply_remaining_changes;
use crate::model::{
    AfterFailure, Catalog, Diff, Entry, Error, LedgerRecord, OwedRefresh, ReadSystem, RefreshAction, RefreshCause,
    Refreshed, Subscription, System, SystemError, Timing,
};
use crate::plan::{call_kind_catching_panics, mark_start};
use crate::words::ResourceId;
use std::collections::HashMap;

/// Map from a resource's ID to the resources that must be refreshed when it changes. Pending refreshes are stored in
/// the ledger, not here.
pub(super) struct Subscribers<'c>(HashMap<ResourceId, Vec<(&'c Entry, Subscription)>>);

impl<'c> Subscribers<'c> {
    pub(super) fn new(catalog: &'c Catalog) -> Self {
        let mut subscribers = Self(HashMap::new());
        for entry in &catalog.entries {
            for subscription in &entry.refresh_on {
                subscribers.add(entry, subscription.clone());
            }
        }
        subscribers
    }

    pub(super) fn add(&mut self, target: &'c Entry, subscription: Subscription) {
        self.0
            .entry(subscription.on.clone())
            .or_default()
            .push((target, subscription));
    }

    /// Fits the implied triggers of a change to the host.
    pub(super) fn adapt_to(&mut self, cause: &Entry, diff: &Diff, system: &dyn ReadSystem) {
        self.0.get_mut(&cause.id).into_iter().for_each(|subscribers| {
            subscribers.retain_mut(|(target, subscription)| {
                let action = target.follow(subscription, cause, Some(diff), system);
                action.inspect(|action| subscription.action = *action).is_some()
            });
        });
    }

    /// Returns whether any resource must be refreshed when `cause` changes.
    pub(super) fn exist_for(&self, cause: &ResourceId) -> bool {
        self.0.contains_key(cause)
    }

    /// Returns the targets to refresh after a change of `cause`.
    pub(super) fn targets_of(&self, cause: &ResourceId) -> Vec<(&'c Entry, RefreshAction)> {
        let subscribers = self.0.get(cause).into_iter().flatten();
        subscribers
            .map(|(target, subscription)| (*target, subscription.action))
            .collect()
    }

    /// Returns the refreshes that a change of `cause` triggers. Each item pairs the target's ID with a journal record
    /// that marks the refresh as pending.
    pub(super) fn triggered_refreshes(
        &self,
        cause: &RefreshCause,
        boot: Option<&str>,
        system: &dyn ReadSystem,
    ) -> impl Iterator<Item = (&'c ResourceId, LedgerRecord)> {
        let subscribers = self.0.get(&cause.id).into_iter().flatten();
        subscribers.map(move |(target, subscription)| {
            let record = LedgerRecord::Owed {
                target: target.id.clone(),
                action: subscription.action,
                timing: subscription.timing,
                after_failure: subscription.after_failure,
                cause: cause.clone(),
                boot: boot.map(|boot| mark_start(target, boot, system)),
            };
            (&target.id, record)
        })
    }
}

/// A refresh whose start is in the journal.
pub(super) struct StartedRefresh<'c> {
    entry: &'c Entry,
    pending: OwedRefresh,
    /// The targets of the refreshes that this one has made pending.
    caused: Vec<ResourceId>,
}

impl StartedRefresh<'_> {
    pub(super) fn is_of_service(&self) -> bool {
        self.entry.as_kind::<crate::kinds::Service>().is_some()
    }

    pub(super) fn execute(&self, system: &dyn System) -> Result<Refreshed, Error> {
        call_kind_catching_panics("refresh", || {
            self.entry.resource.behavior().refresh(system, self.pending.action)
        })
    }
}

impl<'c> Run<'c, '_> {
    /// Returns the resource's pending refresh if the change described by `diff` has made that refresh unnecessary. For
    /// example, a service that was just started needs no restart.
    pub(super) fn satisfied_refresh(&self, entry: &Entry, diff: &Diff) -> Option<OwedRefresh> {
        let pending = self.store.ledger().owed.get(&entry.id)?;
        entry
            .resource
            .behavior()
            .satisfies(diff, pending.action)
            .then(|| pending.clone())
    }

    /// Returns the action of a pending refresh. The ledger keeps the strongest action that was ever requested, even by
    /// a change that did not happen, so the triggers decide if all causes are from this run.
    pub(super) fn pending_action(&self, entry: &Entry, pending: &OwedRefresh) -> RefreshAction {
        let requested = |cause: &ResourceId| {
            let targets = self.subscribers.targets_of(cause).into_iter();
            let own = targets.filter(|(target, _)| target.id == entry.id);
            own.map(|(_, action)| action).max()
        };
        let actions: Option<Vec<_>> = pending.because.keys().map(requested).collect();
        let strongest = actions.into_iter().flatten().max();
        strongest
            .filter(|_| !self.recovered.contains(&entry.id))
            .unwrap_or_else(|| pending.action_for(entry))
    }

    /// Records in the journal that the refreshes at the end of the run are about to start. Writes all records in one
    /// batch, to save disk writes.
    pub(super) fn journal_delayed_refreshes(&mut self, catalog: &'c Catalog) {
        if self.options.control.is_stopped() {
            return;
        }
        let pending = &self.store.ledger().owed;
        let is_due = |entry: &&'c Entry| {
            let refresh = pending
                .get(&entry.id)
                .filter(|refresh| refresh.timing == Timing::Delayed);
            // Leave out entries that depend on observed values, because it is not yet clear whether they will be
            // refreshed. If such a refresh does run, `journal_refresh` writes its record.
            refresh.is_some_and(|refresh| {
                !entry.depends_on_observed_values()
                    && self.is_refresh_selected(entry, refresh)
                    && !self.is_refresh_excluded_by_plan(entry, self.pending_action(entry, refresh))
                    && self.blocking_failure(entry, refresh.after_failure).is_none()
            })
        };
        let due = catalog.entries.iter().filter(is_due);
        let records = due.map(|entry| refresh_start_record(&entry.id)).collect();
        // Ignore a failed write. Each refresh writes its own record again just before it runs, and reports the error if
        // that write fails too.
        self.store.promise(records).ok();
    }

    /// Performs the pending refresh of a resource, if the refresh has the given `timing` and is not blocked.
    pub(super) fn refresh_if_pending(&mut self, entry: &'c Entry, timing: Timing) {
        if let Some(refresh) = self.begin_refresh(entry, timing) {
            let result = refresh.execute(self.system);
            self.end_refresh(refresh, result);
            self.fallbacks.end_guard();
        }
    }

    /// Records the start of the entry's pending refresh. Reports a refresh that cannot run, and returns `None` for it.
    pub(super) fn begin_refresh(&mut self, entry: &'c Entry, timing: Timing) -> Option<StartedRefresh<'c>> {
        let mut pending = self
            .store
            .ledger()
            .owed
            .get(&entry.id)
            .filter(|pending| pending.timing == timing)?
            .clone();
        pending.action = self.pending_action(entry, &pending);
        let is_recovered = self.recovered.contains(&entry.id);
        if !self.is_refresh_selected(entry, &pending) {
            self.emit(refresh_finished_event(
                &entry.id,
                &pending,
                is_recovered,
                RefreshOutcome::NotSelected,
            ));
            return None;
        }
        let entry = self.resolve_refresh_target(entry, &pending)?;
        if let Some(service) = entry
            .as_kind::<crate::kinds::Service>()
            .filter(|it| it.leaves_pending(pending.action))
        {
            let note = format!(
                "{}: a restart is pending; run `systemctl restart {}`",
                entry.id,
                service.unit()
            );
            self.emit(Event::Noted(note));
            return None;
        }
        let outcome = if self.options.control.is_stopped() {
            RefreshOutcome::NotReached
        } else if self.is_refresh_excluded_by_plan(entry, pending.action) {
            RefreshOutcome::OutOfBounds
        } else if let Some(root) = self.blocking_failure(entry, pending.after_failure) {
            match self.turns.postponed.contains_key(root) {
                true => RefreshOutcome::NotReached,
                false => RefreshOutcome::Held { because: root.clone() },
            }
        } else if !self.turns.gate.may_change_now(entry) {
            RefreshOutcome::NotReached
        } else {
            self.prepare();
            let preparation = self
                .guard_refresh(entry)
                .and_then(|()| self.prepare_refresh(entry, pending.action, pending.because.keys().cloned().collect()));
            let preparation = preparation.and_then(|()| self.journal_refresh(entry, pending.action, timing));
            self.set_phase(&format!("{} {}", pending.action, entry.id));
            match preparation {
                Ok(caused) => {
                    self.guard_service(entry);
                    return Some(StartedRefresh { entry, pending, caused });
                }
                Err(reason) => {
                    self.failed.insert(&entry.id, &entry.id);
                    RefreshOutcome::Failed(reason)
                }
            }
        };
        // The refresh stays pending for the next run.
        self.emit(refresh_finished_event(&entry.id, &pending, is_recovered, outcome));
        None
    }

    /// Retries a refresh if its first attempt has failed, and reports the result. A failed refresh stays pending.
    pub(super) fn end_refresh(&mut self, refresh: StartedRefresh<'c>, first: Result<Refreshed, Error>) {
        let system = self.system;
        let (context, options) = (self.context(refresh.entry), self.options);
        let result = self.retry_call(refresh.entry, first, || match context.is_unfinished() {
            // The guard of a rerun could take the remains of the failed attempt for a result.
            true => {
                apply_remaining_changes(system, refresh.entry, &context, &options.versions).map(|()| Refreshed::Done)
            }
            false => refresh.execute(system),
        });
        let has_failed = !matches!(result, Ok(_) | Err(Error::System(SystemError::Unknowable { .. })));
        if !has_failed && refresh.pending.action == RefreshAction::Rerun {
            self.flush_output_of_commands();
            self.record_success(refresh.entry);
        }
        let StartedRefresh { entry, pending, caused } = refresh;
        let outcome = match result {
            Ok(refreshed) => {
                self.fallbacks.record_refresh(&entry.id);
                match (self.require_in_force(entry, true), refreshed) {
                    // Repeating the restart would only interrupt the service. Each run asks the safeguard again.
                    (Err(objection), _) if pending.action == RefreshAction::Restart => {
                        self.record_in_journal(vec![LedgerRecord::Cleared {
                            target: entry.id.clone(),
                        }]);
                        let is_recovered = self.recovered.remove(&entry.id);
                        self.emit(refresh_finished_event(
                            &entry.id,
                            &pending,
                            is_recovered,
                            RefreshOutcome::Done,
                        ));
                        return self.fail_finished_resource(&entry.id, objection);
                    }
                    (Err(objection), _) => RefreshOutcome::Failed(objection),
                    (Ok(()), Refreshed::Done) => return self.finish_refresh(entry, &pending, RefreshOutcome::Done),
                    (Ok(()), Refreshed::Needless) => RefreshOutcome::Satisfied,
                }
            }
            Err(Error::System(error @ SystemError::Unknowable { .. })) => RefreshOutcome::Unknown(error.to_string()),
            Err(error) => RefreshOutcome::Failed(self.fall_back(entry, Some(pending.action), error.to_string())),
        };
        if matches!(outcome, RefreshOutcome::Failed(_)) {
            self.failed.insert(&entry.id, &entry.id);
            let is_recovered = self.recovered.contains(&entry.id);
            return self.emit(refresh_finished_event(&entry.id, &pending, is_recovered, outcome));
        }
        self.cancel_refreshes(&entry.id, &caused);
        self.finish_refresh(entry, &pending, outcome);
    }

    /// Records in the journal that `entry` is about to be refreshed. If that refresh triggers refreshes of other
    /// resources, marks those as pending. Returns the resources that were newly marked.
    fn journal_refresh(
        &mut self,
        entry: &Entry,
        action: RefreshAction,
        timing: Timing,
    ) -> Result<Vec<ResourceId>, String> {
        let cause = RefreshCause {
            id: entry.id.clone(),
            before: None,
        };
        let (mut records, mut caused) = (vec![refresh_start_record(&entry.id)], Vec::new());
        // A built-in step reruns what it applies, and its guard could skip the pending rerun.
        if action == RefreshAction::Rerun && crate::model::registry::is_built_in(&entry.id) {
            records.extend(entry.unfinished_mark().map(LedgerRecord::Unfinished));
        }
        let is_change = entry.resource.behavior().is_changed_by(action);
        let required = self
            .subscribers
            .triggered_refreshes(&cause, self.boot.as_deref(), self.system);
        for (target, mut record) in required.filter(|_| is_change) {
            if !self.store.ledger().owes(target, &entry.id) {
                caused.push(target.clone());
            }
            if let LedgerRecord::Owed { timing: when, .. } = &mut record
                && timing == Timing::Delayed
            {
                // A delayed refresh runs at the end of the run, when it is too late for immediate refreshes. So any
                // refresh that it triggers must be delayed too.
                *when = Timing::Delayed;
            }
            records.push(record);
        }
        self.store.promise(records).map_err(|error| error.to_string())?;
        caused.iter().for_each(|target| self.reopen_refresh(target));
        Ok(caused)
    }

    /// Cancels the refreshes of `targets` that are pending because of `cause`. Refreshes are recorded in advance, so
    /// call this function if `cause` was not changed or refreshed after all.
    pub(super) fn cancel_refreshes(&mut self, cause: &ResourceId, targets: &[ResourceId]) {
        let canceled = targets.iter().map(|target| LedgerRecord::Forgiven {
            target: target.clone(),
            cause: cause.clone(),
        });
        self.record_in_journal(canceled.collect());
    }

    /// Returns whether the saved plan forbids this refresh. A refresh that the plan does not list is still allowed if
    /// it would do nothing, because plans omit such refreshes.
    pub(super) fn is_refresh_excluded_by_plan(&self, entry: &Entry, action: RefreshAction) -> bool {
        let Some(bounds) = &self.options.bounds else {
            return false;
        };
        if bounds
            .refreshes
            .get(&entry.id)
            .is_some_and(|planned| *planned >= action)
        {
            return false;
        }
        let behavior = entry.resource.behavior();
        let has_work = call_kind_catching_panics("check", || Ok(behavior.has_refresh(self.system, None, action)));
        !matches!(has_work, Ok(Some(false)))
    }

    /// Returns the failed resource that blocks the refresh of `entry`, if there is one. `policy` determines which
    /// failures count.
    fn blocking_failure(&self, entry: &Entry, policy: AfterFailure) -> Option<&'c ResourceId> {
        let needed = || self.failed.get(&entry.id).copied().or_else(|| self.root_failure(entry));
        match policy {
            AfterFailure::Deliver => None,
            AfterFailure::HoldIfNeeded => needed(),
            AfterFailure::Hold => needed().or_else(|| self.failed.values().min().copied()),
        }
    }

    /// Records that a refresh is no longer pending, and reports its outcome.
    pub(super) fn finish_refresh(&mut self, entry: &Entry, refresh: &OwedRefresh, outcome: RefreshOutcome) {
        self.clear_refresh(entry, refresh);
        self.record_server_refresh(entry);
        let is_recovered = self.recovered.remove(&entry.id);
        self.emit(refresh_finished_event(&entry.id, refresh, is_recovered, outcome));
    }
}

fn refresh_start_record(target: &ResourceId) -> LedgerRecord {
    LedgerRecord::Reading { target: target.clone() }
}

pub(super) fn refresh_finished_event(
    target: &ResourceId,
    refresh: &OwedRefresh,
    is_recovered: bool,
    outcome: RefreshOutcome,
) -> Event {
    Event::RefreshFinished {
        target: target.clone(),
        action: refresh.action,
        because: refresh.because.keys().cloned().collect(),
        is_recovered,
        outcome,
    }
}
