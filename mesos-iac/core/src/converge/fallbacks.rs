//! Restores the files of a service that no longer starts, if a safeguard asks for that. The host keeps the last working
//! files until the service has read new ones, so a later run can restore them too.

use super::event::Event;
use super::executor::{Change, Run};
use super::prune::objects_owned_by;
use super::undo::{UndoOptions, undo_in_order, undo_steps};
use crate::collect::CollectTree as _;
use crate::kinds::Service;
use crate::model::{Check, Diff, Effect, Entry, LedgerRecord, Orphan, Ownership, RefreshAction, Resource, System};
use crate::plan::call_kind_catching_panics;
use crate::sort::OrderBy as _;
use crate::state::history::{Action, LogEntry, RecordedChange};
use crate::state::{Fallback, PathBefore, UndoStep};
use crate::words::{AbsPath, ResourceId, join_list};
use std::collections::BTreeSet;

/// Limit for the saved content of an orphan, in base64. A pruned download can be far larger than any settings.
const MAX_ORPHAN_BYTES: usize = 16 << 20;

/// The saved files of all services.
#[derive(Default)]
pub(super) struct Fallbacks {
    saved: Vec<Fallback>,
    /// Services that have read their new files in this run.
    refreshed: BTreeSet<ResourceId>,
    /// Orphans that this run has removed, and not restored.
    pruned: Vec<ResourceId>,
}

impl Fallbacks {
    pub(super) fn load(directory: Option<&std::path::Path>) -> Self {
        Self {
            saved: directory.map(Fallback::read_all).unwrap_or_default(),
            ..Self::default()
        }
    }

    pub(super) fn can_restore(&self, id: &ResourceId) -> bool {
        self.saved.iter().any(|one| one.trigger == *id)
    }

    pub(super) fn record_refresh(&mut self, service: &ResourceId) {
        self.refreshed.insert(service.clone());
    }
}

impl Run<'_, '_> {
    /// Saves the files of a change for each running service that it triggers and that a safeguard protects.
    pub(super) fn save_fallbacks(&mut self, change: &Change<'_>) -> Result<(), String> {
        let Entry { id, resource, .. } = change.entry;
        let services = self.protected_services(id);
        if services.is_empty() {
            return Ok(());
        }

        let steps = undo_steps(self.system, &**resource, Some(&change.diff)).map_err(|error| error.to_string())?;
        self.save_steps(services, id, steps)
    }

    /// Saves the files of an orphan in the same way. Services restart after the removals, so a failure comes too late
    /// to prevent them.
    pub(super) fn save_fallbacks_of_orphan(&mut self, orphan: &Orphan) -> Result<(), String> {
        let inverse = orphan.inverse.as_ref().and_then(|inverse| inverse.resource().ok());
        let Some(inverse) = inverse.filter(|_| orphan.ownership != Ownership::Adopted) else {
            return Ok(());
        };

        // A saved file also needs its directory, which no service may watch.
        let removed = objects_owned_by(orphan);
        let is_inside = |step: &UndoStep| {
            let UndoStep::Path { path, .. } = step else {
                return false;
            };
            removed
                .iter()
                .any(|effect| matches!(effect, Effect::Path(directory) if path.is_within(directory)))
        };
        let inside = self
            .fallbacks
            .saved
            .iter()
            .filter(|one| one.steps.iter().any(is_inside));
        let mut services = self.protected_services(&orphan.id);
        services.extend(inside.map(|one| one.service.clone()));
        if services.is_empty() {
            return Ok(());
        }

        self.save_steps(
            services,
            &orphan.id,
            undo_steps_of_removal(self.system, &*inverse).unwrap_or_default(),
        )
    }

    /// Records the result of a removal. An orphan that stays needs no saved files.
    pub(super) fn record_removal(&mut self, orphan: &ResourceId, is_removed: bool) -> Result<(), String> {
        if is_removed {
            self.fallbacks.pruned.push(orphan.clone());
        } else if self.fallbacks.can_restore(orphan) {
            self.fallbacks.saved.retain(|one| one.trigger != *orphan);
            self.write_fallbacks()?;
        }
        Ok(())
    }

    fn protected_services(&self, trigger: &ResourceId) -> Vec<ResourceId> {
        let is_running = |service: &Service| self.system.unit(&service.unit()).is_ok_and(|state| state.is_running());

        let mut services = Vec::new();
        for (target, _) in self.subscribers.targets_of(trigger) {
            if !self.safeguards.restoring(&target.id).is_empty() && target.as_kind().is_some_and(is_running) {
                services.push(target.id.clone());
            }
        }
        services
    }

    fn save_steps(
        &mut self,
        services: Vec<ResourceId>,
        trigger: &ResourceId,
        mut steps: Vec<UndoStep>,
    ) -> Result<(), String> {
        steps.retain(|step| path_of(step).is_some());

        for service in services {
            let is_saved = |one: &Fallback| one.service == service && one.trigger == *trigger;
            if !steps.is_empty() && !self.fallbacks.saved.iter().any(is_saved) {
                self.fallbacks.saved.push(Fallback {
                    service,
                    trigger: trigger.clone(),
                    managed: self.store.ledger().owned.get(trigger).cloned(),
                    steps: steps.clone(),
                });
                self.write_fallbacks()?;
            }
        }
        Ok(())
    }

    fn write_fallbacks(&self) -> Result<(), String> {
        let write = |directory| Fallback::write_all(&self.fallbacks.saved, directory);
        self.store
            .directory()
            .map_or(Ok(()), write)
            .map_err(|error| error.to_string())
    }

    /// Restores the files of a failed service, and returns `failure` with the result. `action` makes the service read
    /// the restored files, and is `None` if the service has not read the new ones.
    pub(super) fn fall_back(&mut self, entry: &Entry, action: Option<RefreshAction>, failure: String) -> String {
        let own = self.fallbacks.saved.iter().filter(|one| one.service == entry.id);
        let own: Vec<Fallback> = own.cloned().collect();
        let Some(service) = entry.as_kind::<Service>() else {
            return failure;
        };
        if own.is_empty() || self.safeguards.restoring(&entry.id).is_empty() {
            return failure;
        }
        self.set_phase(&format!("restoring the files of {}", entry.id));
        let mut steps: Vec<UndoStep> = own.iter().flat_map(|one| one.steps.clone()).collect();
        steps.iter_mut().for_each(|step| omit_missing_owners(step, self.system));
        if let Some(action) = action {
            let name = service.unit();
            steps.push(UndoStep::Unit {
                file_state: self
                    .system
                    .unit(&name)
                    .map(|state| state.file_state)
                    .unwrap_or_default(),
                was_running: true,
                name,
            });
            let target = entry.resource.clone();
            steps.push(UndoStep::Refresh { target, action });
        }
        self.has_changes = true;
        let rollback = undo_in_order(&steps, self.system, UndoOptions::default());
        let triggers = join_list(own.iter().map(|one| &one.trigger));
        let result = match rollback.failed.is_empty() {
            true => self.record_fallback(entry, own),
            false => Err(rollback.failed.join("\n")),
        };
        match result {
            Ok(()) if !self.fallbacks.pruned.is_empty() => {
                let pruned = join_list(&self.fallbacks.pruned);
                format!("{failure}\nrestored {triggers}, but not the pruned {pruned}, which the service may need")
            }
            Ok(()) => format!("{failure}\nrestored {triggers}, so the service runs with its previous settings"),
            Err(error) => format!("{failure}\ncannot restart the service with the previous {triggers}: {error}"),
        }
    }

    /// Records that the triggers of a service have their previous state, and that the service has read it.
    fn record_fallback(&mut self, service: &Entry, restored: Vec<Fallback>) -> Result<(), String> {
        self.system.sync().map_err(|error| error.to_string())?;
        self.is_complete = self.is_complete.map(|_| false);
        for one in &restored {
            self.fallbacks.pruned.retain(|id| *id != one.trigger);
            let trigger = self.values.catalog.entry(&one.trigger);
            self.failed.extend(trigger.map(|trigger| (&trigger.id, &trigger.id)));
            let change = RecordedChange::new(Action::Reverted, &one.trigger).with_paths(trigger, &Diff::new());
            self.store.add_to_history(LogEntry::Change(change));
            self.record_in_journal(vec![LedgerRecord::Forgiven {
                target: service.id.clone(),
                cause: one.trigger.clone(),
            }]);
        }
        let managed = restored.into_iter().map(|one| (one.trigger, one.managed));
        self.store
            .restore_managed(managed.collect_tree())
            .map_err(|error| error.to_string())?;
        self.fallbacks.saved.retain(|one| one.service != service.id);
        self.write_fallbacks()
    }

    /// Deletes the saved files of the services that work with their current files.
    pub(super) fn discard_fallbacks(&mut self) {
        let Fallbacks { saved, refreshed, .. } = &mut self.fallbacks;
        let (count, pending) = (saved.len(), &self.store.ledger().owed);
        saved.retain(|one| {
            let is_open = pending.contains_key(&one.service) || self.failed.contains_key(&one.service);
            is_open && !refreshed.contains(&one.service) && !self.safeguards.restoring(&one.service).is_empty()
        });
        if saved.len() < count
            && let Err(error) = self.write_fallbacks()
        {
            self.emit(Event::Noted(error));
        }
    }
}

const fn path_of(step: &UndoStep) -> Option<&AbsPath> {
    match step {
        UndoStep::Path { path, .. } => Some(path),
        _ => None,
    }
}

/// Returns `None` if the orphan is gone, unreadable or too large. That must not prevent its removal.
fn undo_steps_of_removal(system: &dyn System, inverse: &dyn Resource) -> Option<Vec<UndoStep>> {
    let Ok(Check::Change(diff)) = call_kind_catching_panics("check", || inverse.behavior().check(system)) else {
        return None;
    };
    let mut steps = undo_steps(system, inverse, Some(&diff)).ok()?;
    // Steps are undone from the last one, and a directory must exist before its entries.
    steps.order_by(|one, other| path_of(other).cmp(&path_of(one)));

    let sizes = steps.iter().map(|step| match step {
        UndoStep::Path {
            before: PathBefore::File { base64, .. },
            ..
        } => base64.len(),
        _ => 0,
    });
    (sizes.sum::<usize>() <= MAX_ORPHAN_BYTES).then_some(steps)
}

/// Lets a path be restored although its owner or group was pruned with it.
fn omit_missing_owners(step: &mut UndoStep, system: &dyn System) {
    if let UndoStep::Path { before, .. } = step
        && let PathBefore::File { attributes, .. } | PathBefore::Directory(attributes) = before
    {
        let is_name = |text: &str| text.parse::<u32>().is_err();
        let owner = attributes
            .owner
            .take_if(|name| is_name(name) && matches!(system.user(name), Ok(None)));
        let group = attributes
            .group
            .take_if(|name| is_name(name) && matches!(system.group(name), Ok(None)));

        // The path now belongs to root, so it must lose its set-ID bits.
        attributes.mode = attributes
            .mode
            .map(|mode| mode.without_set_ids(owner.is_some(), group.is_some()));
    }
}
