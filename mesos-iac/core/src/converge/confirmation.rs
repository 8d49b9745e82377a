//! Confirms the changes of `apply --confirm` at the end of each turn. An interruption then reverts at most one batch.

use super::executor::Run;
use super::undo::undo_steps;
use crate::model::{Catalog, Entry, Error, Result};
use crate::state::{StateError, UndoStep};

impl Run<'_, '_> {
    /// Keeps the changes so far if the controller can open a new connection. The next change prepares a new revert.
    pub(super) fn confirm_turn(&mut self, catalog: &Catalog) -> Result<()> {
        let options = self.options;
        let (Some(armed), Some(Ok(())), Some(log)) = (&options.confirm, &self.preparation, self.store.undo_log())
        else {
            return Ok(());
        };
        self.set_phase("confirming the turn");
        self.exchange
            .test_connection()
            .map_err(|why| Error::message(format!("cannot confirm the turn over a new connection: {why}")))?;
        let state_error = |error: StateError| Error::message(error.to_string());
        let (steps, _) = log.steps().map_err(state_error)?;
        let untested = self.untested_steps(catalog, steps);
        log.confirm(&armed.token).map_err(state_error)?;
        self.preparation = None;
        self.exchange.report_confirmation();
        if !untested.is_empty() {
            self.prepare().map_err(Error::message)?;
            log.remember(&untested).map_err(state_error)?;
        }
        Ok(())
    }

    /// Returns the steps for changes that take effect only with a pending refresh, such as a restart of `sshd`. The new
    /// connection has not tested them. Rolling roles are left out, because a revert would restart all of their hosts.
    fn untested_steps(&self, catalog: &Catalog, mut steps: Vec<UndoStep>) -> Vec<UndoStep> {
        let pending = &self.store.ledger().owed;
        let is_pending = |entry: &&Entry| pending.contains_key(&entry.id) && self.turns.gate.owners(entry).is_empty();
        let targets: Vec<&Entry> = catalog.entries.iter().filter(is_pending).collect();
        let causes = targets.iter().flat_map(|target| pending[&target.id].because.keys());
        let causes = causes.filter_map(|id| catalog.entry(id));
        let affected: Vec<UndoStep> = causes
            .chain(targets.iter().copied())
            .flat_map(|entry| undo_steps(self.system, &*entry.resource, None).unwrap_or_default())
            .collect();
        steps.retain(|step| match step {
            UndoStep::Refresh { target, .. } => target.id().is_ok_and(|id| targets.iter().any(|entry| entry.id == id)),
            step => affected.iter().any(|other| has_same_object(step, other)),
        });
        steps
    }
}

fn has_same_object(one: &UndoStep, other: &UndoStep) -> bool {
    match (one, other) {
        (UndoStep::Path { path: one, .. }, UndoStep::Path { path: other, .. }) => one == other,
        (UndoStep::Unit { name: one, .. }, UndoStep::Unit { name: other, .. }) => one == other,
        _ => false,
    }
}
