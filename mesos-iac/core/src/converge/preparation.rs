//! Prepares the host for changes: tracks the run's processes, and saves what a revert or a restore needs.

use super::event::{Event, Outcome};
use super::executor::{Change, Run};
use super::lockout::{Logins, disables_sshd, is_access_service};
use super::login_account::{refer_to_saved_account, save_account};
use super::undo::{try_undo_steps, undo_steps};
use crate::model::{Check, Diff, Effect, Entry, Orphan, Ownership, RefreshAction, Resource, SystemError};
use crate::plan::call_kind_catching_panics;
use crate::sort::OrderBy as _;
use crate::state::{Armed, UndoAction, UndoRecord, UndoStep};
use crate::words::ResourceId;
use std::collections::{BTreeSet, HashMap};

/// Size of the undo log, in base64, beyond which only changes that may lock out are saved.
const MAX_LOG_BYTES: usize = 256 << 20;

/// The records of the actions that the run is about to begin.
#[derive(Default)]
struct Batch {
    records: Vec<UndoRecord>,
    may_lock_out: bool,
    /// The reason why the actions must not begin.
    error: Option<String>,
    /// Size of the log with these records.
    size: usize,
}

impl<'c> Run<'c, '_> {
    /// Prepares the host for changes. Only the first call has an effect.
    pub(super) fn prepare(&mut self) {
        if !std::mem::replace(&mut self.is_prepared, true) {
            self.system.enclose();
            self.record_relations();
            self.record_unchecked_services();
        }
    }

    fn begin_batch(&mut self) -> Batch {
        self.prepare();
        let steps = self.store.undo.records().iter().flat_map(|record| &record.steps);
        let mut batch = Batch {
            size: steps.map(UndoStep::size).sum(),
            ..Batch::default()
        };
        // A command or a package can change the account too, so it is saved before any change.
        let is_saved = |record: &UndoRecord| matches!(record.action, UndoAction::Start);
        if self.options.confirm.is_some() && !self.store.undo.unconfirmed().any(is_saved) {
            self.logins = Logins::read(&self.options.logins, self.system);
            let steps = self
                .logins
                .0
                .iter()
                .flat_map(|(name, account)| save_account(self.system, name, account));
            batch.records.push(UndoRecord {
                is_unconfirmed: true,
                ..UndoRecord::new(UndoAction::Start, steps.collect())
            });
        }
        batch
    }

    /// Saves a batch. After an error, the caller must not begin its actions.
    fn save_batch(&mut self, batch: Batch) -> Result<(), String> {
        batch.error.map_or(Ok(()), Err)?;
        // Any change can cut off a host that pulls, and no controller would notice.
        let needs_guard = (batch.may_lock_out || self.exchange.extras().is_pulled) && !self.store.undo.is_armed();
        if let Some(armed) = self.options.confirm.as_ref().filter(|_| needs_guard) {
            self.arm(armed)?;
        }
        self.store.undo.push(batch.records).map_err(|error| error.to_string())
    }

    /// Makes the host revert the run by itself if this process ends without a confirmation.
    fn arm(&mut self, armed: &Armed) -> Result<(), String> {
        self.store.undo.arm(armed).map_err(|error| error.to_string())?;
        match self.system.start_guard() {
            // Without systemd, this process reverts after a lost connection, and the next run after a kill.
            Ok(()) | Err(SystemError::Unsupported { .. } | SystemError::Unknowable { .. }) => {}
            Err(error) => {
                self.store.undo.disarm().map_err(|error| error.to_string())?;
                return Err(error.to_string());
            }
        }
        self.options.control.set_ends_packages(true);
        self.emit(Event::Armed(armed.within));
        Ok(())
    }

    fn new_record(&self, action: UndoAction) -> UndoRecord {
        UndoRecord {
            is_unconfirmed: self.options.confirm.is_some(),
            roles: self.revertible_turn().unwrap_or_default(),
            ..UndoRecord::new(action, Vec::new())
        }
    }

    fn add_change(
        &mut self,
        batch: &mut Batch,
        id: &ResourceId,
        resource: &dyn Resource,
        diff: &Diff,
        services: BTreeSet<ResourceId>,
    ) {
        let managed = self.store.ledger().owned.get(id).cloned();
        let mut record = UndoRecord {
            services,
            ..self.new_record(UndoAction::Change {
                id: id.clone(),
                managed,
            })
        };
        if !record.is_needed(true) {
            return;
        }

        let targets = self.subscribers.targets_of(id);
        let triggers_access = targets.iter().any(|(target, _)| is_access_service(target));
        if batch.size < MAX_LOG_BYTES || triggers_access || self.logins.depend_on(resource, &[]) {
            match try_undo_steps(self.system, resource, Some(diff)) {
                Ok(steps) => record.steps = steps,
                Err(error) if record.is_unconfirmed && resource.behavior().revert().is_some() => {
                    batch.error = Some(format!("cannot save the state of {id} for a revert: {error}"));
                }
                Err(_) => {}
            }
        }
        if record.is_needed(false) {
            record.steps.extend(self.keep_release(resource, diff));
        }
        if record.is_unconfirmed && disables_sshd(&record.steps, diff, self.values.catalog, self.system) {
            batch.error = Some(format!(
                "cannot disable {id}: no boot would start sshd; if you intend that, add `--allow-lockout`"
            ));
        }
        if record.steps.is_empty() && record.roles.is_empty() {
            record
                .steps
                .extend(self.logins.declared_by(resource).and_then(refer_to_saved_account));
        }
        if !record.steps.iter().any(UndoStep::restores_files) {
            record.services.clear();
        }
        batch.size += record.steps.iter().map(UndoStep::size).sum::<usize>();
        batch.may_lock_out |= triggers_access || self.logins.depend_on(resource, &record.steps);
        batch.records.push(record);
    }

    /// Saves the state that the changes replace. Returns the changes, or reports them as failed.
    pub(super) fn prepare_changes(&mut self, mut changes: Vec<Change<'c>>) -> Vec<Change<'c>> {
        changes.retain(|change| {
            let Err(reason) = self.keep_originals(change.entry, &change.diff) else {
                return true;
            };
            self.finish_resource(change.index, change.entry, Outcome::Failed(reason), change.elapsed);
            false
        });
        if changes.is_empty() {
            return changes;
        }
        let (mut batch, mut running) = (self.begin_batch(), HashMap::new());
        for Change { entry, diff, .. } in &changes {
            let services = self.protected_services(&entry.id, &mut running);
            self.add_change(&mut batch, &entry.id, &*entry.resource, diff, services);
        }

        if let Err(reason) = self.save_batch(batch) {
            for change in changes {
                self.finish_resource(
                    change.index,
                    change.entry,
                    Outcome::Failed(reason.clone()),
                    change.elapsed,
                );
            }
            return Vec::new();
        }
        self.bind_files_to_accounts(changes.iter().map(|change| change.entry));
        changes
    }

    /// Saves the state that the removal of an orphan replaces.
    pub(super) fn prepare_removal(&mut self, orphan: &Orphan) -> Result<(), String> {
        let inverse = orphan.inverse.as_ref().and_then(|inverse| inverse.resource().ok());
        let Some(inverse) = inverse.filter(|_| orphan.ownership != Ownership::Adopted) else {
            return Ok(());
        };
        let mut batch = self.begin_batch();
        let services = self.services_needing_orphan(orphan);
        let needs_undo = self.options.confirm.is_some() || !services.is_empty() || self.revertible_turn().is_some();
        let is_object = |effect: &Effect| matches!(effect, Effect::Object(..));
        if !needs_undo
            && inverse.behavior().revert().is_none()
            && inverse.behavior().effects().writes.iter().all(is_object)
        {
            return Ok(());
        }

        let Ok(Check::Change(diff)) = call_kind_catching_panics("check", || inverse.behavior().check(self.system))
        else {
            return Ok(());
        };
        let removal = Entry::unmanaged(inverse.clone()).map_err(|error| error.to_string())?;
        self.keep_originals_of_orphan(&orphan.id, &removal, &diff)?;
        if !needs_undo {
            return Ok(());
        }

        self.add_change(&mut batch, &orphan.id, &*inverse, &diff, services);
        if let Some(record) = batch.records.last_mut().filter(|record| record.changed().is_some()) {
            // Steps are undone from the last one, and a directory must exist before its entries.
            record.steps.order_by(|one, other| other.path().cmp(&one.path()));
        }
        self.save_batch(batch)
    }

    /// Saves the state of a target before its refresh, which may leave it stopped.
    pub(super) fn prepare_refresh(
        &mut self,
        target: &Entry,
        action: RefreshAction,
        because: Vec<ResourceId>,
    ) -> Result<(), String> {
        let mut batch = self.begin_batch();
        let mut record = self.new_record(UndoAction::Refresh {
            target: target.id.clone(),
            action,
            because,
        });
        if !record.is_needed(true) {
            return Ok(());
        }

        record.steps = undo_steps(self.system, &*target.resource, None);
        record.steps.push(UndoStep::Refresh {
            target: target.resource.clone(),
            action,
        });
        batch.may_lock_out = is_access_service(target);
        let is_unconfirmed = record.is_unconfirmed;
        batch.records.push(record);
        self.save_batch(batch)?;

        // The refresh also puts the files of earlier runs and turns in force.
        let takes_effect = |record: &mut UndoRecord| {
            is_unconfirmed
                && record.services.contains(&target.id)
                && !std::mem::replace(&mut record.is_unconfirmed, true)
        };
        self.store.undo.update(takes_effect).map_err(|error| error.to_string())
    }

    /// Reports processes that commands left running. Does not terminate them, because a command may start a daemon on
    /// purpose. However, if this run is interrupted, the next run terminates them.
    pub(super) fn report_background_processes(&mut self) {
        let processes = self.system.left_running();
        if !processes.is_empty() {
            let processes = processes.join(", ");
            self.emit(Event::Noted(format!(
                "a command of this run is still running in the background: {processes}"
            )));
        }
    }
}
