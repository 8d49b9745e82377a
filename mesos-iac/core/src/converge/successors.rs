//! Lets a new service take the port of an orphaned one, as after a rename. Pruning comes too late for that, because it
//! waits for all declared resources.

use super::event::Event;
use super::executor::{Change, Run};
use super::retries::apply_remaining_changes;
use crate::collect::CollectTree as _;
use crate::kinds::Service;
use crate::model::{Error, Kind as _, Orphan, Result, UnitAction, full_unit_name};
use crate::plan::{Planned, Removals};
use crate::words::ResourceId;
use std::collections::BTreeSet;

impl Run<'_, '_> {
    /// Stops the services that `--prune` would stop anyway, if `failure` of a start names an address in use, and starts the
    /// service again. They return if that fails too.
    pub(super) fn start_in_place_of_orphans(&mut self, change: &Change<'_>, failure: Error) -> Result<()> {
        let is_blocked = change.entry.as_kind::<Service>().is_some()
            && change.diff.has("running")
            && failure.to_string().to_lowercase().contains("already in use");
        if !is_blocked {
            return Err(failure);
        }
        // Services start together, so the orphan may have stopped for another one since.
        let predecessors = self.list_services_to_prune();
        if predecessors.is_empty() && self.stopped_orphans.is_empty() {
            return Err(failure);
        }

        let stopped = predecessors.iter().try_for_each(|orphan| {
            self.prepare_removal(orphan).map_err(Error::message)?;
            self.system
                .control_unit(&full_unit_name(&orphan.id.key), UnitAction::Stop)?;
            self.emit(Event::Noted(format!(
                "stopped {}, so that {} can start",
                orphan.id, change.entry.id
            )));
            Ok(())
        });
        let (context, versions) = (self.context(change.entry), &self.options.versions);
        let result = stopped.and_then(|()| apply_remaining_changes(self.system, change.entry, &context, versions));

        let ids = predecessors.into_iter().map(|orphan| orphan.id);
        match result {
            Ok(()) => self.stopped_orphans.extend(ids),
            Err(_) => ids.for_each(|id| self.start_orphan(&id)),
        }
        result
    }

    /// Starts the stopped orphans again that pruning has not removed after all.
    pub(super) fn start_kept_orphans(&mut self) {
        for id in std::mem::take(&mut self.stopped_orphans) {
            if self.store.ledger().is_managed(&id) {
                self.start_orphan(&id);
            }
        }
    }

    fn start_orphan(&mut self, id: &ResourceId) {
        let note = match self.system.control_unit(&full_unit_name(&id.key), UnitAction::Start) {
            Ok(()) => format!("restarted {id}, because it stays"),
            Err(error) => format!("cannot start {id} again: {error}"),
        };
        self.emit(Event::Noted(note));
    }

    /// Returns the running services that this run would remove if no resource failed.
    fn list_services_to_prune(&self) -> Vec<Orphan> {
        let catalog = self.values.catalog;
        if !self.part.covers_orphans() || self.find_reason_not_to_prune(catalog).is_some() {
            return Vec::new();
        }
        let orphans = self.store.ledger().prunable_orphans(catalog);
        let removals = Removals::new(catalog, &orphans, self.store.relations(), self.system);
        if removals.find_veto().is_some() {
            return Vec::new();
        }

        let (spared, bounds) = (&self.exchange.extras().spared, self.options.bounds.as_ref());
        let predict = |orphan: &Orphan| self.predict_removal(catalog, orphan, &removals);
        let stays = |orphan: &&Orphan| {
            spared.contains(&orphan.id)
                || bounds.is_some_and(|bounds| !bounds.removed.contains(&orphan.id))
                || matches!(predict(orphan), Planned::Failed(_))
        };
        let refused: BTreeSet<_> = orphans
            .iter()
            .filter(stays)
            .map(|orphan| orphan.id.clone())
            .collect_tree();
        let holds = removals.find_holds(&refused);

        let would_stop = |orphan: &&Orphan| {
            orphan.id.kind.as_str() == Service::KIND
                && !refused.contains(&orphan.id)
                && !holds.contains_key(&orphan.id)
                && matches!(predict(orphan), Planned::WouldChange(diff) if diff.has("running"))
        };
        orphans.iter().filter(would_stop).cloned().collect()
    }
}
