//! Removes orphans: resources that earlier runs created and that are no longer in the definition.

use super::event::{Event, OrphanOutcome, Summary};
use super::executor::{Run, check};
use super::removal_refreshes::UnmanagedRefreshes;
use crate::collect::CollectTree as _;
use crate::kinds::{Directory, Edit, File, Package, Service, Symlink};
use crate::model::run::updates::RoleUpdate;
use crate::model::{
    Catalog, Check, Effect, Entry, Error, Inverse, Kind as _, KindRegistration, LedgerRecord, Orphan, Ownership,
    RefreshAction, Resource, Result, System, SystemError,
};
use crate::plan::{
    Bounds, Planned, Removals, call_kind_catching_panics, list_files_of_programs, plan_orphan, share_edited_file,
};
use crate::state::Store;
use crate::system::PlanningSystem;
use crate::words::{AbsPath, ResourceId};
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// Stops managing orphans without removing them, and reports each to `on_event`. Ignores the IDs of resources that are
/// still in the catalog.
pub fn forget(catalog: &Catalog, store: &mut Store, ids: &[ResourceId], on_event: &mut dyn FnMut(Event)) -> Summary {
    let mut summary = Summary::default();
    let damage = &store.ledger().damage;
    if !damage.is_none() {
        let event = Event::Damaged(damage.told(catalog));
        summary.count(&event);
        on_event(event);
    }
    let orphans = store.ledger().orphans(catalog);
    for id in ids {
        let marks = catalog
            .entry(id)
            .map(|entry| entry.marks_among(&store.ledger().unfinished, catalog));
        for mark in marks.unwrap_or_default() {
            store.settle(&LedgerRecord::Finished(mark));
            on_event(Event::Noted(format!(
                "the unfinished change of {id} now counts as done"
            )));
        }
        if let Some(event) = super::revocations::forget_grants(id, catalog, store) {
            summary.count(&event);
            on_event(event);
        }
        let Some(ownership) = store.ledger().owned.get(id).map(|owned| owned.ownership) else {
            continue;
        };
        // Do not forget a resource that is still in the catalog, because the next run would just manage it again.
        if catalog.entry(id).is_some() {
            continue;
        }
        let marked = store.set_relations(store.relations().with_left(id, &orphans));
        let outcome = match marked.and_then(|()| store.promise(vec![LedgerRecord::Forgotten { id: id.clone() }])) {
            Ok(()) => OrphanOutcome::Released("as requested".to_owned()),
            Err(error) => OrphanOutcome::Failed(error.to_string()),
        };
        let event = Event::OrphanFinished {
            id: id.clone(),
            ownership,
            outcome,
        };
        summary.count(&event);
        on_event(event);
    }
    if let Err(error) = store.finish(None) {
        on_event(Event::Noted(format!(
            "{error}; no data is lost, because the next run reads the journal"
        )));
    }
    on_event(Event::RunFinished(summary));
    summary
}

/// Message for an orphan that is kept because the saved plan or the release does not include its removal.
const NOT_PLANNED_MESSAGE: &str = "its removal is not part of the plan";

const STOPPED_MESSAGE: &str = "the run was stopped";

/// Removes an orphan, or only stops managing it if the orphan is already gone or must stay on the host.
fn prune(system: &dyn System, catalog: &Catalog, orphan: &Orphan, may_be_removed: bool) -> OrphanOutcome {
    if orphan.ownership == Ownership::Adopted {
        if orphan.id.kind.as_str() == Package::KIND && matches!(system.package(&orphan.id.key), Ok(None)) {
            return OrphanOutcome::Released("it stays uninstalled; declare it if the host needs it again".to_owned());
        }
        return OrphanOutcome::Released("it existed before mesos-iac managed it".to_owned());
    }
    let Some(inverse) = &orphan.inverse else {
        return OrphanOutcome::Released(KindRegistration::reason_to_keep(orphan.id.kind.as_str()).to_owned());
    };
    let inverse = match inverse.resource() {
        Ok(inverse) => inverse,
        Err(reason) => return OrphanOutcome::Failed(reason),
    };
    if let Some(successor) = Edit::find_edit_managing_orphaned_lines(&*inverse, catalog, system) {
        return OrphanOutcome::Released(format!("{successor} manages its lines now"));
    }
    let remove = || -> Result<OrphanOutcome> {
        if let Some(reason) = inverse
            .behavior()
            .pruning()
            .and_then(|rules| rules.reason_to_leave(system))
        {
            return Ok(OrphanOutcome::Released(reason));
        }
        let diff = match inverse.behavior().check(system)? {
            Check::NoChange => return Ok(OrphanOutcome::Released("it no longer exists".to_owned())),
            Check::Change(_) if !may_be_removed => return Ok(OrphanOutcome::Kept(NOT_PLANNED_MESSAGE.to_owned())),
            Check::Change(diff) => diff,
        };

        if let Some(rules) = inverse.behavior().pruning()
            && let Some(reason) = rules.reason_to_end_only_login(system)?
        {
            rules.end_login(system)?;
            return Ok(OrphanOutcome::Released(reason));
        }
        if orphan.id.kind.as_str() == Directory::KIND {
            for path in list_files_of_programs(&orphan.id.key, |programs| programs.is_scratch, system) {
                system.remove_tree(&path)?;
            }
        }

        match inverse.behavior().apply(system, &diff) {
            Ok(()) => Ok(OrphanOutcome::Removed(diff)),
            // Despite the error, count the removal as successful if the resource is gone. For example, dpkg removes
            // a package but still fails if it cannot configure an unrelated package.
            Err(_) if inverse.behavior().check(system)? == Check::NoChange => Ok(OrphanOutcome::Removed(diff)),
            Err(error) => Err(error),
        }
    };
    match call_kind_catching_panics("remove", remove) {
        Ok(outcome) => outcome,
        Err(Error::System(error @ SystemError::NotEmpty { .. })) => OrphanOutcome::Failed(format!(
            "{error}; it stays managed until it is removed or you run `forget`"
        )),
        Err(error) => OrphanOutcome::Failed(error.to_string()),
    }
}

/// Paths that could not be removed, with the users and groups that own them. Pruning must keep these accounts.
/// Otherwise, a new account could get the same numeric ID and would then own the files.
#[derive(Default)]
struct RemainingPaths {
    paths: Vec<AbsPath>,
    users: BTreeMap<String, AbsPath>,
    groups: BTreeMap<String, AbsPath>,
}

impl RemainingPaths {
    fn add_paths_of(&mut self, orphan: &Orphan, system: &dyn System) {
        for effect in objects_owned_by(orphan) {
            let Effect::Path(path) = effect else { continue };
            // `entry.owner` and `entry.group` are `None` if they are unknown, which can happen in a sandbox.
            if let Ok(Some(entry)) = system.entry(&path) {
                self.users.extend(entry.owner.map(|owner| (owner, path.clone())));
                self.groups.extend(entry.group.map(|group| (group, path.clone())));
                self.paths.push(path);
            }
        }
    }

    /// Returns a reason to keep the orphan, or `None`. A user or group is kept if it owns a path that could not be
    /// removed.
    fn reason_to_keep(&self, orphan: &Orphan, system: &dyn System) -> Option<String> {
        if orphan.ownership == Ownership::Adopted || self.paths.is_empty() {
            return None;
        }
        let path = objects_owned_by(orphan).into_iter().find_map(|effect| match effect {
            Effect::User(name) => self
                .users
                .get(&name)
                .cloned()
                .or_else(|| self.find_remaining_home(&name, system)),
            Effect::Group(name) => self.groups.get(&name).or_else(|| self.users.get(&name)).cloned(),
            _ => None,
        })?;
        Some(format!("it owns {path}, which could not be removed"))
    }

    fn find_remaining_home(&self, user: &str, system: &dyn System) -> Option<AbsPath> {
        let home = system.user(user).ok()??.home;
        self.paths.iter().find(|path| path.as_str() == home).cloned()
    }
}

pub(super) fn objects_owned_by(orphan: &Orphan) -> Vec<Effect> {
    orphan.effects_of_removal().unwrap_or_default().writes
}

/// Returns a path that stays after a removal: one that the kind names, or an edited file that is now empty.
pub(super) fn find_leftover(inverse: &dyn Resource, system: &dyn System) -> Option<AbsPath> {
    let rules = inverse.behavior().pruning();
    if let Some(path) = rules.and_then(|rules| rules.leftover(system)) {
        return system.entry(&path).ok()?.map(|_| path);
    }
    let edited = inverse.behavior().effects().edited_file();
    let file = edited.or_else(|| rules?.edited_file(system))?;
    system.read(&file).ok()??.trim_ascii().is_empty().then_some(file)
}

impl Run<'_, '_> {
    /// Prunes an orphan, then reapplies the resources that the removal has undone. This happens if the catalog manages
    /// the same object under another ID. For example, one firewall rule may name the default zone while an equal rule
    /// omits it. An SSH key may also be managed as a line of the key file.
    fn prune_and_restore(&mut self, catalog: &Catalog, orphan: &Orphan, may_be_removed: bool) -> OrphanOutcome {
        let system = self.system;
        let owns_object = objects_owned_by(orphan)
            .iter()
            .any(|effect| matches!(effect, Effect::Object(..)));
        let inverse = orphan.inverse.as_ref().and_then(|inverse| inverse.resource().ok());
        let Some(inverse) = inverse.filter(|_| may_be_removed) else {
            return prune(system, catalog, orphan, may_be_removed);
        };
        // Removing a user also removes the group with the same name.
        let related = inverse.behavior().effects().reads;
        let intact: Vec<&Entry> = catalog
            .resources()
            .filter(|entry| {
                let is_own_group = |effect: &Effect| {
                    matches!(effect, Effect::Group(_)) && entry.resource.behavior().effects().writes.contains(effect)
                };
                owns_object && entry.id.kind == orphan.id.kind
                    || related.iter().any(is_own_group)
                    || share_edited_file(&*inverse, &*entry.resource, system)
            })
            .filter_map(|entry| match entry.depends_on_observed_values() {
                true => self.values.resolved.get(&entry.id).copied(),
                false => Some(entry),
            })
            .filter(|entry| matches!(self.check_again(entry), Ok(Check::NoChange)))
            .collect();
        let mut outcome = prune(system, catalog, orphan, may_be_removed);
        if matches!(outcome, OrphanOutcome::Released(_)) {
            return outcome;
        }
        if let (OrphanOutcome::Removed(diff), Ok(removal)) = (&outcome, Entry::unmanaged(inverse.clone())) {
            self.record_written(&removal, diff);
        }
        if matches!(outcome, OrphanOutcome::Removed(_))
            && let Some(path) = find_leftover(&*inverse, system)
        {
            self.emit(Event::Noted(format!("{}: {path} stays on the host", orphan.id)));
        }
        for entry in intact {
            let restored = self.check_again(entry).and_then(|check| match check {
                Check::NoChange => Ok(false),
                Check::Change(diff) => {
                    call_kind_catching_panics("apply", || entry.resource.behavior().apply(system, &diff)).map(|()| true)
                }
            });
            match restored {
                Ok(false) => {}
                Ok(true) => self.emit(Event::Noted(format!(
                    "{} was applied again, because the removal of {} changed it",
                    entry.id, orphan.id
                ))),
                Err(error) => {
                    self.has_changes = true;
                    outcome = OrphanOutcome::Failed(format!("cannot restore {} after the removal: {error}", entry.id));
                }
            }
        }
        outcome
    }

    fn check_again(&self, entry: &Entry) -> Result<Check> {
        check(entry, self.system, &self.context(entry), false).result
    }

    /// Returns whether the first change of an orphan was interrupted, and left nothing on the host. An object that
    /// appears there later does not come from a run.
    fn was_never_created(&self, orphan: &Orphan) -> bool {
        let ledger = self.store.ledger();
        let is_unfinished = ledger
            .owned
            .get(&orphan.id)
            .is_some_and(|owned| owned.desired.is_none());
        let inverse = orphan
            .inverse
            .as_ref()
            .filter(|_| is_unfinished && ledger.damage.is_none());
        inverse
            .and_then(|inverse| inverse.resource().ok())
            .is_some_and(|inverse| {
                matches!(
                    call_kind_catching_panics("check", || inverse.behavior().check(self.system)),
                    Ok(Check::NoChange)
                )
            })
    }

    /// Removes the orphans if this was requested and nothing failed. Otherwise only reports them.
    pub(super) fn prune_or_report_orphans(&mut self, catalog: &Catalog) {
        for id in self.store.ledger().replaced(catalog) {
            self.record_in_journal(vec![LedgerRecord::Forgotten { id }]);
        }
        let mut orphans = Vec::new();
        for orphan in self.store.ledger().prunable_orphans(catalog) {
            if self.was_never_created(&orphan) {
                let reason = "the run that should create it was interrupted".to_owned();
                self.finish_orphan(&orphan, OrphanOutcome::Released(reason));
            } else {
                orphans.push(orphan);
            }
        }
        match self.find_reason_not_to_prune(catalog) {
            Some(reason) => {
                let causes = self.take_causes_of_failure(catalog, &mut orphans);
                for orphan in &orphans {
                    self.finish_orphan(orphan, OrphanOutcome::Kept(reason.clone()));
                }
                if !causes.is_empty() {
                    self.prune_orphans(catalog, &causes);
                }
            }
            None => {
                let grantors: HashSet<&ResourceId> = self.revocations.due.iter().map(|one| &one.grantor).collect();
                self.revocations.replaced = orphans.extract_if(.., |orphan| grantors.contains(&orphan.id)).collect();
                if !orphans.is_empty() {
                    self.prune_orphans(catalog, &orphans);
                }
            }
        }
    }

    /// Takes the orphans that a failed service watches, if the run prunes and only services have failed. Such an orphan
    /// would otherwise prevent its own removal.
    fn take_causes_of_failure(&self, catalog: &Catalog, orphans: &mut Vec<Orphan>) -> Vec<Orphan> {
        let may_prune = self.options.prune && self.store.ledger().damage.is_none() && self.turns.postponed.is_empty();
        if !may_prune || self.failed.is_empty() || self.failed.values().any(|id| id.kind.as_str() != "core.service") {
            return Vec::new();
        }
        let all = orphans.clone();
        let removals = Removals::new(catalog, &all, self.store.relations(), self.system);
        if removals.find_veto().is_some() {
            return Vec::new();
        }
        let refused = all
            .iter()
            .filter(|orphan| matches!(self.predict_removal(catalog, orphan, &removals), Planned::Failed(_)));
        let holds = removals.find_holds(&refused.map(|orphan| orphan.id.clone()).collect_tree());
        let has_failed = |(watcher, _): &(ResourceId, _)| self.failed.values().any(|id| *id == watcher);
        let is_cause = |orphan: &mut Orphan| {
            !holds.contains_key(&orphan.id) && removals.watchers_of(&orphan.id).iter().any(has_failed)
        };
        orphans.extract_if(.., is_cause).collect()
    }

    /// Removes the files that a failed turn may have added to an unhealthy role, even without `--prune`. The previous
    /// definition could not repair the role otherwise.
    pub(super) fn prune_remnants_of_turn(&mut self, catalog: &Catalog, update: &RoleUpdate) {
        let all = self.store.ledger().prunable_orphans(catalog);
        if !self.part.covers_orphans() || !self.store.ledger().damage.is_none() {
            return;
        }

        let removals = Removals::new(catalog, &all, self.store.relations(), self.system);
        let is_watched = |orphan: &&Orphan| is_remnant_of(update, &orphan.id, &removals.watchers_of(&orphan.id));
        let remnants: Vec<Orphan> = all.iter().filter(is_watched).cloned().collect();
        if !remnants.is_empty() {
            self.prune_orphans(catalog, &remnants);
        }
    }

    pub(super) fn predict_removal(&self, catalog: &Catalog, orphan: &Orphan, removals: &Removals<'_>) -> Planned {
        match removals.find_reason_to_release(&orphan.id) {
            Some(_) => Planned::NoChange,
            None => plan_orphan(orphan.clone(), catalog, &PlanningSystem(self.system)).removal,
        }
    }

    pub(super) fn find_reason_not_to_prune(&self, catalog: &Catalog) -> Option<String> {
        Some(if !self.options.prune {
            "it is no longer in the definition".to_owned()
        } else if !self.store.ledger().damage.is_none() {
            "nothing is removed while the stored state is damaged".to_owned()
        } else if self.options.control.is_stopped() {
            STOPPED_MESSAGE.to_owned()
        } else if !self.turns.postponed.is_empty() || (self.failed.is_empty() && self.prune_needs_turn(catalog)) {
            "the host got no turn in the rolling update".to_owned()
        } else {
            let failed = self.failed.values().min()?;
            format!("{failed} failed, so the replacement of this resource may be missing")
        })
    }

    /// Removes the orphans that nothing needs. Checks all removals first, because the timer that backs up a database
    /// comes before the database that cannot be dropped.
    pub(super) fn prune_orphans(&mut self, catalog: &Catalog, orphans: &[Orphan]) {
        let (system, relations) = (self.system, self.store.relations().clone());
        let removals = Removals::new(catalog, orphans, &relations, system);
        let spared = self.exchange.extras().spared.clone();
        if let Some((id, reason)) = removals.find_veto() {
            for orphan in orphans {
                let outcome = match orphan.id == *id {
                    true => OrphanOutcome::Failed(reason.clone()),
                    false => OrphanOutcome::Kept(describe_hold(id)),
                };
                self.finish_orphan(orphan, outcome);
            }
            return;
        }
        // An orphan that is spared keeps what it needs, like one whose removal is refused.
        let predict = |orphan: &Orphan| match spared.contains(&orphan.id) {
            true => Planned::Failed(NOT_PLANNED_MESSAGE.to_owned()),
            false => self.predict_removal(catalog, orphan, &removals),
        };
        let mut waiting: Vec<_> = orphans.iter().map(|orphan| (orphan, predict(orphan))).collect();
        let refused = waiting
            .iter()
            .filter(|(_, removal)| matches!(removal, Planned::Failed(_)));
        let mut refused: BTreeSet<_> = refused.map(|(orphan, _)| orphan.id.clone()).collect_tree();
        let mut holds = removals.find_holds(&refused);
        let (mut remaining, mut unmanaged) = (RemainingPaths::default(), UnmanagedRefreshes::new());
        while let Some(next) = waiting.iter().position(|(orphan, removal)| {
            *removal == Planned::NoChange || !holds.contains_key(&orphan.id) && !spared.contains(&orphan.id)
        }) {
            let (orphan, _) = waiting.remove(next);
            let outcome = self
                .decide_without_removal(catalog, orphan, &remaining, &removals)
                .unwrap_or_else(|| {
                    let outcome = self.remove_orphan(catalog, orphan, &removals, &mut unmanaged);
                    outcome.unwrap_or_else(OrphanOutcome::Failed)
                });
            // An earlier removal can end a refusal, and a removal can fail although its check has passed.
            let is_unexpected = match outcome {
                OrphanOutcome::Failed(_) => {
                    remaining.add_paths_of(orphan, system);
                    refused.insert(orphan.id.clone())
                }
                OrphanOutcome::Kept(_) => false,
                OrphanOutcome::Removed(_) | OrphanOutcome::Released(_) => refused.remove(&orphan.id),
            };
            if is_unexpected {
                holds = removals.find_holds(&refused);
            }
            self.finish_orphan(orphan, outcome);
        }
        for (orphan, removal) in waiting {
            let holder = holds.get(&orphan.id);
            let outcome = match removal {
                _ if spared.contains(&orphan.id) => OrphanOutcome::Kept(NOT_PLANNED_MESSAGE.to_owned()),
                Planned::Failed(reason) => OrphanOutcome::Failed(reason),
                _ => OrphanOutcome::Kept(holder.map(describe_hold).unwrap_or_default()),
            };
            self.finish_orphan(orphan, outcome);
        }
        self.refresh_unmanaged_services(unmanaged);
    }

    fn is_allowed_by_plan(&self, orphan: &Orphan, select: fn(&Bounds) -> &BTreeSet<ResourceId>) -> bool {
        self.options
            .bounds
            .as_ref()
            .is_none_or(|bounds| select(bounds).contains(&orphan.id))
    }

    /// Returns the outcome of an orphan that must not be touched.
    fn decide_without_removal(
        &mut self,
        catalog: &Catalog,
        orphan: &Orphan,
        remaining: &RemainingPaths,
        removals: &Removals<'_>,
    ) -> Option<OrphanOutcome> {
        let is_planned = self.is_allowed_by_plan(orphan, |bounds| &bounds.removed)
            || self.is_allowed_by_plan(orphan, |bounds| &bounds.released);
        Some(if !is_planned {
            OrphanOutcome::Kept(NOT_PLANNED_MESSAGE.to_owned())
        } else if self.options.control.is_stopped() {
            OrphanOutcome::Kept(STOPPED_MESSAGE.to_owned())
        } else if let Some(reason) = remaining.reason_to_keep(orphan, self.system) {
            OrphanOutcome::Kept(reason)
        } else if let Some(reason) = removals.find_reason_to_release(&orphan.id) {
            OrphanOutcome::Released(reason)
        } else {
            let successor = crate::plan::find_resource_needing_orphan(orphan, catalog, self.system)?;
            if orphan.ownership == Ownership::Created && successor.as_kind::<Service>().is_some() {
                self.record_as_created(successor);
            }
            let pruning = successor.resource.behavior().pruning();
            let reason = pruning.and_then(|rules| rules.reason_to_keep(&successor.id, &orphan.id));
            OrphanOutcome::Released(reason.unwrap_or_else(|| format!("{} manages it now", successor.id)))
        })
    }

    /// Lets a later pruning stop a unit that a run has started under another name.
    fn record_as_created(&mut self, entry: &Entry) {
        let (id, ownership) = (|| entry.id.clone(), Ownership::Created);
        let Some((place, desired)) = self
            .store
            .ledger()
            .owned
            .get(&entry.id)
            .map(|owned| (owned.place, owned.desired.clone()))
        else {
            return;
        };

        self.record_in_journal(vec![LedgerRecord::Forgotten { id: id() }]);
        self.record_in_journal(vec![LedgerRecord::Changing {
            id: id(),
            ownership,
            place,
            inverse: Inverse::of(entry),
        }]);
        if let Some(desired) = desired {
            self.record_in_journal(vec![LedgerRecord::Settled {
                id: id(),
                desired,
                ownership,
                place,
            }]);
        }
    }

    fn remove_orphan(
        &mut self,
        catalog: &Catalog,
        orphan: &Orphan,
        removals: &Removals<'_>,
        unmanaged: &mut UnmanagedRefreshes,
    ) -> Result<OrphanOutcome, String> {
        let id = &orphan.id;
        self.set_phase(&format!("removing {id}"));
        self.store.record_push([id]).map_err(|error| error.to_string())?;
        self.prepare();
        if removals.stays_in_server(id) {
            let relations = self.store.relations().with_left(id, &[]);
            self.store.set_relations(relations).map_err(|error| error.to_string())?;
        }
        let watchers = orphan.inverse.as_ref().map(|_| removals.watchers_of(id));
        let undeclared = self.subscribe_watchers(id, watchers.unwrap_or_default());
        self.prepare_removal(orphan)?;
        let pending = self.journal_refreshes_of_removal(id)?;
        let outcome = self.prune_and_restore(
            catalog,
            orphan,
            self.is_allowed_by_plan(orphan, |bounds| &bounds.removed),
        );
        if matches!(outcome, OrphanOutcome::Removed(_)) {
            for (target, action) in undeclared {
                unmanaged.entry(target).or_default().push((id.clone(), action));
            }
        } else {
            self.cancel_refreshes(id, &pending);
        }
        self.record_removal(id, matches!(outcome, OrphanOutcome::Removed(_)))?;
        Ok(outcome)
    }

    pub(super) fn finish_orphan(&mut self, orphan: &Orphan, mut outcome: OrphanOutcome) {
        if let OrphanOutcome::Kept(reason) | OrphanOutcome::Released(reason) = &mut outcome
            && let Some(sweep) = self.side_effects.describe_sweep(&orphan.id)
        {
            *reason = sweep;
        }
        if matches!(outcome, OrphanOutcome::Removed(_) | OrphanOutcome::Released(_)) {
            self.has_changes = true;
            self.record_in_journal(vec![LedgerRecord::Forgotten { id: orphan.id.clone() }]);
        }
        self.emit(Event::OrphanFinished {
            id: orphan.id.clone(),
            ownership: orphan.ownership,
            outcome,
        });
    }

    /// Stores the relations of the catalog, which a later run needs for pruning.
    pub(super) fn record_relations(&mut self) {
        if self.exchange.extras().is_supporting {
            return;
        }
        let may_return = |id: &ResourceId| {
            self.store
                .undo
                .records()
                .iter()
                .any(|record| record.changed() == Some(id) && !record.services.is_empty())
        };
        let relations = self
            .store
            .relations()
            .updated(self.values.catalog, self.store.ledger(), &may_return);
        if let Err(error) = self.store.set_relations(relations) {
            self.emit(Event::Noted(format!(
                "{error}; a later `--prune` may omit restarts and reloads"
            )));
        }
    }
}

/// Returns whether an orphan is a file or an edit that a service of the role watches.
fn is_remnant_of(update: &RoleUpdate, orphan: &ResourceId, watchers: &[(ResourceId, RefreshAction)]) -> bool {
    let is_own = |(watcher, _): &(ResourceId, _)| update.services.iter().any(|(service, _)| service == watcher);
    [File::KIND, Edit::KIND, Symlink::KIND].contains(&orphan.kind.as_str()) && watchers.iter().any(is_own)
}

pub(super) fn describe_hold(user: &ResourceId) -> String {
    format!("{user} stays, and needs it")
}
