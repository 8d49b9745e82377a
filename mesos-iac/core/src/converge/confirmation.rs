//! Confirms a host's changes after each turn of a rolling update under `apply --confirm`. An interrupted run therefore
//! reverts only the batch of hosts that it was updating.

use super::event::Event;
use super::executor::Run;
use crate::model::{Catalog, Entry, Error, Ledger, RefreshCause, Result};
use crate::state::{StateError, UndoStep};
use crate::words::{AbsPath, ResourceId};
use std::collections::{BTreeMap, BTreeSet};

/// The path, unit or refresh target that an [`UndoStep`] acts on.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum UndoObject {
    Path(AbsPath),
    Unit(String),
    Refresh(Option<ResourceId>),
}

impl From<&UndoStep> for UndoObject {
    fn from(step: &UndoStep) -> Self {
        match step {
            UndoStep::Path { path, .. } => Self::Path(path.clone()),
            UndoStep::Unit { name, .. } => Self::Unit(name.clone()),
            UndoStep::Refresh { target, .. } => Self::Refresh(target.id().ok()),
        }
    }
}

/// Index of the undo log. Maps each resource to the paths, units and refresh targets that its undo steps act on.
#[derive(Default)]
pub(super) struct UndoIndex(BTreeMap<ResourceId, BTreeSet<UndoObject>>);

impl UndoIndex {
    pub(super) fn add(&mut self, id: &ResourceId, steps: &[UndoStep]) {
        let objects = self.0.entry(id.clone()).or_default();
        objects.extend(steps.iter().map(UndoObject::from));
    }

    fn contains_object_of(&self, step: &UndoStep) -> bool {
        let object = UndoObject::from(step);
        self.0.values().any(|objects| objects.contains(&object))
    }
}

impl Run<'_, '_> {
    fn test_connection(&self) -> Result<()> {
        self.exchange
            .test_connection()
            .map_err(|reason| Error::message(format!("cannot confirm the turn over a new connection: {reason}")))
    }

    /// Fails if a host that pulls has lost its store. It then stays out of service, because the revert restarts its role.
    /// Over SSH, the test cannot come this early: `after_turn` may be what allows new logins again.
    pub(super) fn test_store_before_return(&self) -> Result<()> {
        let may_revert = self.options.confirm.is_some() && matches!(self.preparation, Some(Ok(())));
        match may_revert && self.exchange.extras().is_pulled {
            true => self.test_connection(),
            false => Ok(()),
        }
    }

    /// Tests whether the controller can open a new connection. If it can, makes the changes so far permanent. Later
    /// changes can still be reverted.
    pub(super) fn confirm_turn(&mut self, catalog: &Catalog) -> Result<()> {
        let options = self.options;
        let (Some(armed), Some(Ok(())), Some(log)) = (&options.confirm, &self.preparation, self.store.undo_log())
        else {
            return Ok(());
        };
        self.set_phase("confirming the turn");
        // Confirming the turn deletes the saved copies of the old files, so flush the new files to disk first.
        // Otherwise a power failure could lose both versions.
        self.system.sync_commands()?;
        self.system.sync()?;
        self.test_connection()?;
        let state_error = |error: StateError| Error::message(error.to_string());
        let (mut steps, unreadable) = log.steps().map_err(state_error)?;
        if let Some(reason) = unreadable.first() {
            return Err(Error::message(format!("cannot read the undo log: {reason}")));
        }
        let ledger = self.retain_untested_changes(catalog);
        steps.retain(|step| self.undo_index.contains_object_of(step));
        let is_complete = steps.is_empty();
        if is_complete {
            log.confirm(&armed.token).map_err(state_error)?;
            self.preparation = None;
        } else {
            log.replace_steps_and_ledger(&steps, &ledger).map_err(state_error)?;
        }
        self.emit(Event::TurnConfirmed { is_complete });
        Ok(())
    }

    /// Reduces the undo index to the untested changes, which are those that still wait for a refresh. For example, a
    /// new connection does not test a changed `sshd` configuration until `sshd` has restarted. Returns the ledger to
    /// restore if these changes are reverted.
    ///
    /// A revert must not refresh a role with a rolling update, because all hosts of the role would perform that refresh
    /// at once. The returned ledger marks the refresh as pending instead, and the next run performs it during the
    /// host's turn.
    fn retain_untested_changes(&mut self, catalog: &Catalog) -> Ledger {
        let mut ledger = self.store.ledger().clone();
        let pending = &self.store.ledger().owed;
        let is_rolling = |entry: &Entry| !self.turns.gate.owning_roles(entry).is_empty();
        let targets = catalog.entries.iter().filter(|entry| !is_rolling(entry));
        let mut untested = BTreeSet::new();
        for (target, refresh) in targets.filter_map(|entry| pending.get_key_value(&entry.id)) {
            untested.insert(target);
            for id in refresh.because.keys().filter(|id| self.undo_index.0.contains_key(id)) {
                untested.insert(id);
                let cause = RefreshCause {
                    id: id.clone(),
                    before: None,
                };
                for (subscriber, record) in self.subscribers.triggered_refreshes(&cause, self.boot.as_deref()) {
                    if catalog.entry(subscriber).is_some_and(is_rolling) {
                        ledger.apply_record(&record);
                    } else {
                        untested.insert(subscriber);
                    }
                }
            }
        }
        self.undo_index.0.retain(|id, _| untested.contains(id));
        ledger
    }
}
