//! Reverts a failed turn of a rolling update.
//!
//! The saved steps last as long as the turn is open. A turn that continues an interrupted one adds to them, so a revert
//! always restores the state before the first attempt.

use super::coordination::RevertedTurn;
use super::event::Event;
use super::executor::Run;
use super::undo::{UndoOptions, undo_steps};
use crate::collect::CollectTree as _;
use crate::model::{Catalog, Diff, Entry, Error, LedgerRecord, OwnedResource, RefreshAction, RefreshCause, Result};
use crate::plan::reevaluate_pending_refreshes;
use crate::state::history::{Action, LogEntry, RecordedChange};
use crate::state::{StateError, UndoAction, UndoRecord, UndoStep};
use crate::words::ResourceId;
use std::collections::{BTreeMap, BTreeSet};

/// Maximum number of attempts to restore the host.
const MAX_ATTEMPTS: u32 = 3;

/// The work that reverts a turn.
#[derive(Default)]
struct RevertWork {
    steps: Vec<UndoStep>,
    /// The resources to restore, each with its previous entry in the ledger.
    managed: BTreeMap<ResourceId, Option<OwnedResource>>,
    /// Resources that the revert changes, by restoring or by refreshing them.
    changed: BTreeSet<ResourceId>,
    /// Records that end the pending refreshes which `steps` perform.
    delivered: Vec<LedgerRecord>,
    /// Changes and reruns that cannot be reverted.
    kept: BTreeSet<ResourceId>,
}

impl<'c> Run<'c, '_> {
    /// Takes over the saved steps of open turns. A run that reverts no turns deletes them, because they would lack its
    /// changes.
    pub(super) fn recover_turn_log(&mut self) {
        let open = self.store.unfinished_roles().updating.clone();
        let is_enabled = self.exchange.extras().reverts_failed_turns;
        self.release_turns(|roles| !is_enabled || !roles.is_subset(&open));
    }

    fn release_turns(&mut self, is_over: impl Fn(&BTreeSet<String>) -> bool) {
        let release = |record: &mut UndoRecord| is_over(&record.roles) && !std::mem::take(&mut record.roles).is_empty();
        if let Err(error) = self.store.undo.update(release) {
            self.emit(Event::Noted(error.to_string()));
        }
    }

    /// Starts to save the steps of a turn, beginning with the state of its services. Call this before opening the turn.
    pub(super) fn begin_turn_log(&mut self, roles: &[usize], catalog: &Catalog) -> Result<()> {
        if !self.exchange.extras().reverts_failed_turns {
            return Ok(());
        }
        let names = self.qualified_names(roles);
        let lacks_previous_state = |role: &usize| {
            let (status, name) = (self.turns.status.roles[*role], &self.turns.updates[*role].role);
            status.is_new || status.is_open && !self.turn_records(&names).any(|record| record.roles.contains(name))
        };
        if roles.iter().any(lacks_previous_state) {
            self.end_turn_log(roles);
            return Ok(());
        }
        let services = roles.iter().flat_map(|role| &self.turns.updates[*role].services);
        let mut steps = Vec::new();
        for entry in services.filter_map(|(id, _)| catalog.entry(id)) {
            steps.extend(undo_steps(self.system, &*entry.resource, None));
        }
        let record = UndoRecord {
            roles: names,
            ..UndoRecord::new(UndoAction::Start, steps)
        };
        self.store.undo.push(vec![record]).map_err(|error| state_error(&error))
    }

    /// Deletes the saved steps of a turn, which may contain secrets.
    pub(super) fn end_turn_log(&mut self, roles: &[usize]) {
        let names = self.qualified_names(roles);
        self.release_turns(|roles| !roles.is_disjoint(&names));
    }

    /// Reverts a failed turn whose steps are saved. Closes the turn if the host is healthy again, so that the scheduler
    /// ends its drains.
    pub(super) fn revert_turn(&mut self, roles: &[usize], catalog: &'c Catalog) {
        if self.options.control.is_stopped() || !self.exchange.extras().reverts_failed_turns {
            return;
        }
        if self.turn_records(&self.qualified_names(roles)).next().is_none() {
            let role = roles
                .first()
                .map(|role| self.turns.role_name(*role))
                .unwrap_or_default();
            return self.emit(Event::Noted(format!(
                "this turn cannot be reverted, because no earlier state of {role} is saved"
            )));
        }
        let services = roles.iter().flat_map(|role| &self.turns.updates[*role].services);
        let mut services = services.filter_map(|(id, _)| catalog.entry(id));
        if let Some(package) = services.find_map(|service| self.fallbacks.find_upgrade(service)) {
            return self.emit(Event::Noted(format!(
                "this turn is not reverted, because the previous files may not fit the new version of {package}"
            )));
        }
        self.set_phase("reverting the turn");
        let work = self.collect_revert_work(roles, catalog);
        self.block_dependents(&work, catalog);
        let mut report = RevertedTurn {
            roles: roles.iter().map(|role| self.turns.role_name(*role)).collect(),
            actions: Vec::new(),
            kept: work.kept.iter().cloned().collect(),
            failure: None,
        };
        let restored = self.restore_host(work, catalog, &mut report.actions);
        let closed = restored.and_then(|()| self.close_turn_if_healthy(roles, catalog));
        report.failure = closed.err().map(|error| error.to_string());
        self.emit(Event::TurnReverted(report));
    }

    fn collect_revert_work(&self, roles: &[usize], catalog: &'c Catalog) -> RevertWork {
        let mut work = RevertWork::default();
        let mut attempted = BTreeMap::<_, Vec<_>>::new();
        let names = self.qualified_names(roles);
        for record in self.turn_records(&names) {
            // The refreshes of declared resources are derived below, in the order of the catalog.
            let is_derived = matches!(&record.action, UndoAction::Refresh { because, .. } if !because.is_empty());
            let steps = record
                .steps
                .iter()
                .filter(|step| !is_derived || !matches!(step, UndoStep::Refresh { .. }));
            work.steps.extend(steps.cloned());
            match &record.action {
                UndoAction::Start => {}
                UndoAction::Change { id, .. } if record.steps.is_empty() => {
                    work.kept.insert(id.clone());
                }
                UndoAction::Change { id, managed } => {
                    work.managed.entry(id.clone()).or_insert_with(|| managed.clone());
                    work.changed.insert(id.clone());
                }
                UndoAction::Refresh {
                    target,
                    action,
                    because,
                } => {
                    attempted
                        .entry(target)
                        .or_default()
                        .extend(because.iter().map(|cause| (cause, *action)));
                    work.kept
                        .extend((*action == RefreshAction::Rerun).then(|| target.clone()));
                }
            }
        }
        let roles = roles.iter().copied().collect_tree();
        let may_refresh = |entry: &&Entry| !entry.is_reboot() && self.turns.gate.may_change_during(entry, &roles);
        for entry in catalog.entries.iter().filter(may_refresh) {
            // A target needs a refresh only if it has read a change: its refresh was attempted, or is no longer pending.
            let triggers = entry.refresh_on.iter().map(|trigger| (&trigger.on, trigger.action));
            let causes: Vec<_> = triggers
                .filter(|(cause, _)| !self.store.ledger().owes(&entry.id, cause))
                .chain(attempted.remove(&entry.id).unwrap_or_default())
                .filter(|(cause, _)| work.changed.contains(*cause))
                .collect();
            let resolved = match entry.depends_on_observed_values() {
                true => self.values.resolved.get(&entry.id).copied(),
                false => Some(entry),
            };
            let (Some(entry), Some(action)) = (resolved, causes.iter().map(|(_, action)| *action).max()) else {
                continue;
            };
            let target = entry.resource.clone();
            work.steps.push(UndoStep::Refresh { target, action });
            work.delivered
                .extend(causes.into_iter().map(|(cause, _)| LedgerRecord::Forgiven {
                    target: entry.id.clone(),
                    cause: cause.clone(),
                }));
            if entry.resource.behavior().is_changed_by(action) {
                work.changed.insert(entry.id.clone());
            }
        }
        work
    }

    /// Treats the reverted resources as failed, so that the rest of the run does not rely on them.
    fn block_dependents(&mut self, work: &RevertWork, catalog: &'c Catalog) {
        self.is_complete = self.is_complete.map(|_| false);
        work.managed.keys().for_each(|id| self.liveness.remove(id));
        self.unchecked_refreshes
            .retain(|refresh| !work.changed.contains(&refresh.target));
        self.to_verify.retain(|entry| !work.managed.contains_key(&entry.id));
        for (index, entry) in catalog.entries.iter().enumerate() {
            if work.managed.contains_key(&entry.id) {
                self.failed.insert(&entry.id, &entry.id);
            } else if self.schedule.is_finished(index) {
                self.propagate_failure(entry);
            } else if self.root_failure(entry).is_some() && self.turns.gate.deferred.remove(&index).is_some() {
                self.schedule.requeue(index);
            }
        }
    }

    /// Restores the files, the units and the ledger. Adds a line for each action to `actions`.
    fn restore_host(&mut self, mut work: RevertWork, catalog: &Catalog, actions: &mut Vec<String>) -> Result<()> {
        // If the revert is killed, a run with the previous release finds no changed file, but must still restart.
        let mut records = vec![LedgerRecord::Began];
        for id in work.changed {
            let cause = RefreshCause { id, before: None };
            let triggered = self
                .subscribers
                .triggered_refreshes(&cause, self.boot.as_deref(), self.system);
            records.extend(triggered.map(|(_, record)| record));
        }
        self.store.promise(records).map_err(|error| state_error(&error))?;
        self.has_changes = true;
        self.system.enclose();
        self.locations.invalidate();
        let options = UndoOptions {
            tries: if self.system.is_simulated() { 1 } else { MAX_ATTEMPTS },
            ..UndoOptions::default()
        };
        let rollback = self.undo_with_releases(&work.steps, options);
        let errors = rollback.failed;
        actions.extend(rollback.done);
        let result = if errors.is_empty() {
            Action::Reverted
        } else {
            Action::Unfinished
        };
        let restored = work
            .managed
            .keys()
            .map(|id| RecordedChange::new(result, id).with_paths(catalog.entry(id), &Diff::new()));
        let refreshed = rollback
            .refreshed
            .into_iter()
            .map(|(id, action)| RecordedChange::new(action.into(), id));
        for change in restored.chain(refreshed) {
            self.store.add_to_history(LogEntry::Change(change));
        }
        if !errors.is_empty() {
            // A file that was not restored keeps its new secret, but loses the entry that names it.
            self.update_secret_files(catalog);
            // The old entries tell which restored files hold secrets. New resources may still exist, so they stay managed.
            work.managed.retain(|_, entry| entry.is_some());
            self.store
                .restore_managed(work.managed)
                .map_err(|error| state_error(&error))?;
            return Err(Error::message(errors.join("\n")));
        }
        self.system.sync_commands()?;
        self.system.sync()?;
        self.record_in_journal(work.delivered);
        let unread = reevaluate_pending_refreshes(catalog, self.system, self.store.ledger(), self.boot.as_deref());
        self.record_in_journal(unread.records);
        self.store
            .restore_managed(work.managed)
            .map_err(|error| state_error(&error))
    }

    /// Returns the roles of the current turn, if its steps are saved.
    pub(super) fn revertible_turn(&self) -> Option<BTreeSet<String>> {
        let names = self.qualified_names(&self.turns.gate.granted);
        let is_saved = self.turn_records(&names).next().is_some();
        is_saved.then_some(names)
    }

    /// Returns the records that a turn of these roles may revert. A record with a further role would restart that role
    /// outside its turn.
    fn turn_records<'s>(&'s self, names: &'s BTreeSet<String>) -> impl Iterator<Item = &'s UndoRecord> {
        let records = self.store.undo.records().iter();
        records.filter(move |record| !record.roles.is_empty() && record.roles.is_subset(names))
    }

    fn qualified_names<'r>(&self, roles: impl IntoIterator<Item = &'r usize>) -> BTreeSet<String> {
        roles
            .into_iter()
            .map(|role| self.turns.updates[*role].role.clone())
            .collect_tree()
    }
}

fn state_error(error: &StateError) -> Error {
    Error::message(error.to_string())
}
