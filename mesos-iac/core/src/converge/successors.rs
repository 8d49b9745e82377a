//! Lets a new service take the port of an orphaned one, as after a rename. Pruning comes too late for that, because it
//! waits for all declared resources.

use super::event::Event;
use super::executor::{Change, Run};
use super::retries::apply_remaining_changes;
use crate::collect::CollectTree as _;
use crate::kinds::Service;
use crate::model::{Error, Kind as _, Orphan, Result, UnitAction, full_unit_name};
use crate::plan::{Planned, Removals};
use std::collections::BTreeSet;

impl Run<'_, '_> {
    /// Stops the services that `--prune` would stop anyway, if `failure` of a start names an address in use, and starts the
    /// service again. They return if that fails too.
    pub(super) fn start_in_place_of_orphans(&mut self, change: &Change<'_>, failure: Error) -> Result<()> {
        let is_blocked = change.entry.as_kind::<Service>().is_some()
            && change.diff.has("running")
            && failure.to_string().to_lowercase().contains("already in use");
        let predecessors = if is_blocked {
            self.list_services_to_prune()
        } else {
            Vec::new()
        };
        if predecessors.is_empty() {
            return Err(failure);
        }

        let system = self.system;
        let control = |orphan: &Orphan, action| system.control_unit(&full_unit_name(&orphan.id.key), action);
        let stopped = predecessors.iter().try_for_each(|orphan| {
            self.prepare_removal(orphan).map_err(Error::message)?;
            Ok(control(orphan, UnitAction::Stop)?)
        });
        let context = self.context(change.entry);
        let result =
            stopped.and_then(|()| apply_remaining_changes(system, change.entry, &context, &self.options.versions));

        for orphan in &predecessors {
            let note = match result.is_err().then(|| control(orphan, UnitAction::Start)) {
                None => format!("stopped {}, so that {} can start", orphan.id, change.entry.id),
                Some(Ok(())) => format!(
                    "restarted {}, because {} fails without it too",
                    orphan.id, change.entry.id
                ),
                Some(Err(error)) => format!("cannot start {} again: {error}", orphan.id),
            };
            self.emit(Event::Noted(note));
        }
        result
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
