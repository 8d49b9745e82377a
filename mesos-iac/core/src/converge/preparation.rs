//! Prepares the host before the first change. Starts tracking the run's processes and, with `--confirm`, saves the
//! state needed to revert the run.

use super::event::{Event, Outcome};
use super::executor::{Change, Run};
use super::undo::undo_steps;
use crate::model::{Diff, Entry, Inverse, Orphan, RefreshAction, Resource};
use crate::plan::{CHANGES_STAY, COMMANDS_RERUN};
use crate::state::UndoStep;
use crate::words::ResourceId;

impl<'c> Run<'c, '_> {
    /// Prepares the host for changes. Only the first call has an effect; later calls return the same result.
    ///
    /// # Errors
    /// The automatic revert for `--confirm` cannot be set up. The caller must not make any change.
    pub(super) fn prepare(&mut self) -> Result<(), String> {
        if let Some(result) = &self.preparation {
            return result.clone();
        }
        self.system.enclose();
        self.record_relations();
        self.record_unchecked_services();
        let result = self.start_revert_guard();
        self.preparation = Some(result.clone());
        result
    }

    /// With `--confirm`, starts the process that reverts the run if no confirmation arrives.
    fn start_revert_guard(&mut self) -> Result<(), String> {
        let Some(armed) = &self.options.confirm else {
            return Ok(());
        };
        let log = self.store.undo_log();
        let log = log.ok_or("cannot use `--confirm`: the host stores no state, so it could not revert the run")?;
        log.arm(armed, self.store.ledger()).map_err(|error| error.to_string())?;
        if let Err(error) = self.system.start_guard() {
            // The guard process did not start, so undo `log.arm`. The run has not changed anything yet, so there is
            // nothing to revert.
            log.disarm().map_err(|error| error.to_string())?;
            return Err(error.to_string());
        }
        self.emit(Event::Armed(armed.within));
        Ok(())
    }

    /// Prepares the host and, with `--confirm`, saves the state needed to revert each change. Returns the prepared
    /// changes, and reports the rest as failed.
    pub(super) fn prepare_changes(&mut self, changes: Vec<Change<'c>>) -> Vec<Change<'c>> {
        if changes.is_empty() {
            return changes;
        }
        let mut ready = Vec::with_capacity(changes.len());
        for change in changes {
            let entry = change.entry;
            let prepared = self
                .prepare()
                .and_then(|()| self.record_undo_steps(&entry.id, &*entry.resource, Some(&change.diff)))
                .and_then(|()| self.save_fallbacks(&change));
            match prepared {
                Ok(()) => {
                    self.keep_originals(&change);
                    ready.push(change);
                }
                Err(reason) => self.finish_resource(change.index, entry, Outcome::Failed(reason), change.elapsed),
            }
        }
        ready
    }

    pub(super) fn record_orphan_undo_steps(&mut self, orphan: &Orphan) -> Result<(), String> {
        match orphan.inverse.as_ref().map(Inverse::resource).transpose()? {
            Some(inverse) => self.record_undo_steps(&orphan.id, &*inverse, None),
            None => Ok(()),
        }
    }

    /// If a revert may follow, saves the steps that undo a change of this resource. They record the current state of
    /// everything that the change will affect, including the resources that it will refresh.
    fn record_undo_steps(
        &mut self,
        id: &ResourceId,
        resource: &dyn Resource,
        change: Option<&Diff>,
    ) -> Result<(), String> {
        self.log_turn_change(id, resource, change)?;
        let Some(log) = self.options.confirm.as_ref().and_then(|_| self.store.undo_log()) else {
            return Ok(());
        };
        let mut steps = undo_steps(self.system, resource, change).map_err(|error| error.to_string())?;
        if steps.is_empty() {
            self.irreversible.push(id.clone());
        }
        self.undo_index.add(id, &steps);
        for (target, action) in self.subscribers.targets_of(id) {
            if !target.depends_on_observed_values() {
                steps.extend(self.collect_refresh_undo_steps(target, action)?);
            }
        }
        log.remember(&steps).map_err(|error| error.to_string())
    }

    /// With `--confirm`, saves the steps that undo a refresh of `target`, if `target` uses observed values. Such steps
    /// are normally saved with the change that triggers the refresh, but the values are not yet known at that time.
    pub(super) fn record_late_undo_steps(&mut self, target: &Entry, action: RefreshAction) -> Result<(), String> {
        match target.depends_on_observed_values() {
            true => self.record_refresh_undo_steps(target, action),
            false => Ok(()),
        }
    }

    /// With `--confirm`, saves the steps that undo a refresh of `target`.
    pub(super) fn record_refresh_undo_steps(&mut self, target: &Entry, action: RefreshAction) -> Result<(), String> {
        match self.options.confirm.as_ref().and_then(|_| self.store.undo_log()) {
            Some(log) => log
                .remember(&self.collect_refresh_undo_steps(target, action)?)
                .map_err(|error| error.to_string()),
            None => Ok(()),
        }
    }

    pub(super) fn collect_refresh_undo_steps(
        &mut self,
        target: &Entry,
        action: RefreshAction,
    ) -> Result<Vec<UndoStep>, String> {
        // A failed restart may leave the unit of `target` stopped. Save the unit's current state, so that a revert can
        // restore it.
        let mut steps = undo_steps(self.system, &*target.resource, None).map_err(|error| error.to_string())?;
        steps.push(UndoStep::Refresh {
            target: target.resource.clone(),
            action,
        });
        self.undo_index.add(&target.id, &steps);
        Ok(steps)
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

    /// Reports the changes that are kept even if the run is reverted.
    pub(super) fn report_irreversible(&mut self) {
        self.irreversible.retain(|id| self.failed.get(id) != Some(&id));
        for (ids, text) in [
            (std::mem::take(&mut self.irreversible), CHANGES_STAY),
            (std::mem::take(&mut self.rerun), COMMANDS_RERUN),
        ] {
            let ids: Vec<String> = ids.iter().map(ToString::to_string).collect();
            if !ids.is_empty() {
                self.emit(Event::Noted(format!("{text}: {}", ids.join(", "))));
            }
        }
    }
}
