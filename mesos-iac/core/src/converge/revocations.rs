//! Revokes the access that runs have given and that the definition no longer gives.

use super::event::{Event, OrphanOutcome, Outcome};
use super::executor::{Run, check};
use super::prune::{describe_hold, find_leftover};
use crate::collect::CollectTree as _;
use crate::kinds::is_database;
use crate::model::{
    Catalog, ChangeCause, Check, Diff, Effect, Entry, Inverse, LedgerRecord, Orphan, Ownership, Resource, RunContext,
};
use crate::plan::revocations::{ACCESS_KIND, GrantState, Revocation, find_revocations, find_stale_service};
use crate::plan::{Planned, Removals, call_kind_catching_panics, share_edited_file};
use crate::state::Store;
use crate::state::history::LogEntry;
use crate::words::ResourceId;
use std::collections::{HashMap, HashSet};
use std::time::Instant;

/// The progress of the revocations of a run.
#[derive(Default)]
pub(super) struct Revocations {
    pub(super) due: Vec<Revocation>,
    /// The grants that are gone, each after its resource. A revert would bring them back, so the ledger still has them.
    done: Vec<(ResourceId, String)>,
    /// The orphans that `--prune` removes only after the restarts, because programs still use their access.
    pub(super) replaced: Vec<Orphan>,
    /// The dropped roles that `--prune` cannot remove, each with the reason. They keep their access.
    kept_roles: HashMap<String, String>,
    /// True if the run covers the orphans, and has not been reverted.
    pub(super) may_forget: bool,
}

/// Lets the grants of the orphan `id`, or the single grant `id`, stay on the host.
pub(super) fn forget_grants(id: &ResourceId, catalog: &Catalog, store: &mut Store) -> Option<Event> {
    let is_grant = id.kind.as_str() == ACCESS_KIND;
    let mut records = Vec::new();
    for (grantor, granted) in &store.ledger().granted {
        if is_grant && granted.grants.contains_key(&id.key) {
            let mut granted = granted.clone();
            granted.grants.remove(&id.key);
            records.push(LedgerRecord::Granted {
                id: grantor.clone(),
                granted: Some(granted),
            });
        } else if grantor == id && catalog.entry(id).is_none() {
            records.push(LedgerRecord::Granted {
                id: grantor.clone(),
                granted: None,
            });
        }
    }

    let outcome = match (records.is_empty(), store.promise(records)) {
        (_, Err(error)) => OrphanOutcome::Failed(error.to_string()),
        (false, Ok(())) if is_grant => OrphanOutcome::Released("as requested".to_owned()),
        (_, Ok(())) => return None,
    };
    Some(Event::OrphanFinished {
        id: id.clone(),
        ownership: Ownership::Created,
        outcome,
    })
}

impl<'c> Run<'c, '_> {
    /// Finds the grants to revoke. Call this after the last declared resource.
    pub(super) fn find_revocations(&mut self) {
        let resolve = |entry: &'c Entry| match entry.depends_on_observed_values() {
            true => self.values.resolved.get(&entry.id).copied(),
            false => Some(entry),
        };
        self.revocations.due = find_revocations(self.values.catalog, self.store.ledger(), &resolve, self.system);
        self.revocations.may_forget = true;
    }

    /// Revokes the grants whose account or server pruning may remove. Those that programs are leaving must outlast the
    /// restarts.
    pub(super) fn revoke_before_pruning(&mut self) {
        self.revocations.kept_roles = self.find_kept_roles();
        let due: Vec<_> = self.revocations.due.extract_if(.., |one| !one.is_replaced).collect();
        self.revoke(&due);
    }

    /// Returns the dropped roles that pruning cannot remove, each with the reason.
    fn find_kept_roles(&self) -> HashMap<String, String> {
        let dropped = self
            .revocations
            .due
            .iter()
            .filter_map(|one| Some((one.dropped_role.as_ref()?, &one.grantor)));
        let dropped: Vec<_> = dropped.collect();
        if dropped.is_empty() {
            return HashMap::new();
        }

        let catalog = self.values.catalog;
        let orphans = self.store.ledger().prunable_orphans(catalog);
        let removals = Removals::new(catalog, &orphans, self.store.relations(), self.system);
        let veto = removals.find_veto().map(|(id, _)| describe_hold(id));
        let refusal = self.find_reason_not_to_prune(catalog).or(veto);

        // The removal of an account may be refused only because it still has its grants.
        let is_refused = |orphan: &&Orphan| {
            !self.store.ledger().granted.contains_key(&orphan.id)
                && matches!(self.predict_removal(catalog, orphan, &removals), Planned::Failed(_))
        };
        let refused = orphans
            .iter()
            .filter(is_refused)
            .map(|orphan| orphan.id.clone())
            .collect_tree();
        let holds = removals.find_holds(&refused);
        let find_hold = |grantor| {
            holds
                .get(grantor)
                .filter(|root| refused.contains(*root))
                .map(describe_hold)
        };
        dropped
            .into_iter()
            .filter_map(|(role, grantor)| Some((role.clone(), refusal.clone().or_else(|| find_hold(grantor))?)))
            .collect()
    }

    /// Revokes the remaining grants, and prunes the orphans that have waited for that. Call this after the restarts.
    pub(super) fn revoke_remaining(&mut self) {
        let due = std::mem::take(&mut self.revocations.due);
        let is_complete = self.revoke(&due);

        let orphans = std::mem::take(&mut self.revocations.replaced);
        if !orphans.is_empty() && is_complete {
            self.prune_orphans(self.values.catalog, &orphans);
        } else {
            for orphan in &orphans {
                self.finish_orphan(
                    orphan,
                    OrphanOutcome::Kept("programs may still use its access".to_owned()),
                );
            }
        }
    }

    /// Revokes grants. This needs no turn, and failures do not prevent it. Returns whether none has failed, or waits
    /// for programs.
    fn revoke(&mut self, due: &[Revocation]) -> bool {
        if due.is_empty() {
            return true;
        }

        self.answers.clear();
        let (system, context) = (
            &self.answers.wrap_system(self.system),
            RunContext::new(self.managed, None),
        );
        let states: Vec<GrantState> = due.iter().map(|one| one.check(system, &context)).collect();

        // Two declarations can overlap, as a range of ports and a single port do, or a key and a line.
        let in_force = due
            .iter()
            .zip(&states)
            .filter(|(_, state)| matches!(state, GrantState::InForce(_)));
        let in_force: Vec<&dyn Resource> = in_force.filter_map(|(one, _)| one.resource()).collect();
        let kinds: HashSet<&str> = in_force.iter().map(|resource| resource.typetag_name()).collect();
        let may_overlap = |entry: &&Entry| {
            let is_file = |effect: &Effect| matches!(effect, Effect::Path(_) | Effect::FilePart(..));
            let behavior = entry.resource.behavior();
            if behavior.access().is_some() && kinds.contains(entry.id.kind.as_str()) {
                return true;
            }
            (behavior.access().is_some() && behavior.pruning().is_some_and(|it| it.edited_file(system).is_some())
                || behavior.effects().writes.iter().any(is_file))
                && in_force
                    .iter()
                    .any(|resource| share_edited_file(*resource, &*entry.resource, system))
        };
        let declared = self
            .values
            .catalog
            .resources()
            .filter(|entry| !in_force.is_empty() && self.part.contains(&entry.id));
        let intact: Vec<&Entry> = declared
            .filter(may_overlap)
            .filter_map(|entry| match entry.depends_on_observed_values() {
                true => self.values.resolved.get(&entry.id).copied(),
                false => Some(entry),
            })
            .filter(|entry| {
                matches!(
                    check(entry, system, &self.context(entry), false).result,
                    Ok(Check::NoChange)
                )
            })
            .collect();

        let stale = find_stale_service(self.values.catalog, &|service| {
            self.store.ledger().owed.contains_key(&service.id)
        });
        let mut is_complete = true;
        for (revocation, state) in due.iter().zip(states) {
            let started = Instant::now();
            let delay = revocation
                .describe_wait(stale)
                .or_else(|| self.describe_delay(revocation));
            let state = match (state, delay) {
                (GrantState::InForce(_), Some(reason)) => {
                    is_complete = false;
                    GrantState::Waiting(format!("{} stays: {reason}", revocation.id))
                }
                (state, _) => state,
            };
            let outcome = match state {
                GrantState::Gone => None,
                GrantState::Waiting(note) => {
                    self.emit(Event::Noted(note));
                    continue;
                }
                GrantState::Unknown(reason) => Some(Outcome::Failed(reason)),
                GrantState::InForce(diff) => Some(self.revoke_one(revocation, diff)),
            };

            if matches!(outcome, None | Some(Outcome::Changed(_))) {
                self.revocations
                    .done
                    .push((revocation.grantor.clone(), revocation.id.key.clone()));
            } else {
                is_complete = false;
            }
            if let Some(outcome) = outcome {
                self.report_revocation(&revocation.id, outcome, started);
            }
        }
        self.restore_overlaps(intact);
        is_complete
    }

    /// Returns why programs keep their access for now: their role stays, or a reboot window or a turn delays its successor.
    fn describe_delay(&self, revocation: &Revocation) -> Option<String> {
        let role = revocation.dropped_role.as_ref();
        if let Some(reason) = role.and_then(|role| self.revocations.kept_roles.get(role)) {
            return Some(reason.clone());
        }

        let deferred = &self.exchange.extras().deferred;
        if !revocation.serves_programs || deferred.is_empty() && self.turns.postponed.is_empty() {
            return None;
        }
        let is_delayed = |entry: &&Entry| {
            let may_replace = revocation.is_replaced || role.is_some() || entry.id.kind == revocation.grantor.kind;
            may_replace
                && !entry.is_reboot()
                && (deferred.contains(&entry.id) || self.turns.postponed.contains_key(&entry.id))
        };
        let delayed = self.values.catalog.resources().find(is_delayed)?;
        Some(format!("{} waits for a turn or a reboot", delayed.id))
    }

    /// Returns why a change must not close a port of a dropped role. Makes the rest of that change, which may revoke other access.
    pub(super) fn hold_closing(&mut self, entry: &Entry, diff: &Diff) -> Option<String> {
        let (hold, rest) = self.store.ledger().describe_closing(entry, diff, self.values.catalog)?;
        let hold = match self.options.prune {
            true => self.describe_refused_database()?,
            false => hold,
        };
        if self.is_change_excluded_by_plan(entry) || !self.turns.gate.may_change_now(entry) {
            return Some(hold);
        }

        let result = match call_kind_catching_panics("check", || rest.behavior().check(self.system)) {
            Ok(Check::NoChange) => return Some(hold),
            Ok(Check::Change(diff)) => self
                .journal_refreshes_of_removal(&entry.id)
                .and_then(|_| self.take_access(&entry.id, &entry.id, &*rest, &diff, false)),
            Err(error) => Err(error.to_string()),
        };
        Some(format!(
            "{hold}\n{}",
            result.err().as_deref().unwrap_or("all other rules are in force")
        ))
    }

    fn describe_refused_database(&self) -> Option<String> {
        let catalog = self.values.catalog;
        let orphans = self.store.ledger().prunable_orphans(catalog);
        let removals = Removals::new(catalog, &orphans, self.store.relations(), self.system);
        let mut databases = orphans.iter().filter(|orphan| is_database(&orphan.id));
        databases.find_map(|orphan| match self.predict_removal(catalog, orphan, &removals) {
            Planned::Failed(reason) => Some(format!(
                "{} stays, and may need a port that this change closes: {reason}",
                orphan.id
            )),
            _ => None,
        })
    }

    fn revoke_one(&mut self, revocation: &Revocation, diff: Diff) -> Outcome {
        let (id, bounds) = (&revocation.id, self.options.bounds.as_ref());
        let Some(resource) = revocation.resource().filter(|_| !self.options.control.is_stopped()) else {
            return Outcome::NotReached;
        };
        let is_pruned = self.options.prune && !self.exchange.extras().spared.contains(&revocation.grantor);
        if let Some(hold) = revocation.describe_hold().filter(|_| !is_pruned) {
            return Outcome::Failed(hold);
        }
        if let Some(because) = self.find_missing_replacement(revocation) {
            return Outcome::Skipped { because };
        }
        if bounds.is_some_and(|bounds| !bounds.changes.contains(id)) {
            return Outcome::OutOfBounds(diff);
        }

        self.set_phase(&format!("revoking {}", id.key));
        if let Err(reason) = self.take_access(id, &revocation.grantor, resource, &diff, revocation.is_login) {
            return Outcome::Failed(revocation.describe_failure(&reason));
        }
        if is_pruned && let Some(path) = find_leftover(resource, self.system) {
            self.emit(Event::Noted(format!(
                "{}: {path} stays on the host",
                revocation.grantor
            )));
        }
        Outcome::Changed(diff)
    }

    /// Returns a resource whose failure may have left programs with only the old access: one of the same kind, or a
    /// service that has not started with its new login.
    fn find_missing_replacement(&self, revocation: &Revocation) -> Option<ResourceId> {
        let (grantor, ledger) = (&revocation.grantor, self.store.ledger());
        let may_replace = |id: &ResourceId| id.kind == grantor.kind || ledger.owed.contains_key(id);
        let failed = self
            .failed
            .iter()
            .filter(|(id, _)| revocation.serves_programs && may_replace(id));
        failed.map(|(_, root)| (*root).clone()).min()
    }

    /// Records and makes a change that takes access of `grantor` away. Reports show it as `id`.
    fn take_access(
        &mut self,
        id: &ResourceId,
        grantor: &ResourceId,
        resource: &dyn Resource,
        diff: &Diff,
        is_login: bool,
    ) -> Result<(), String> {
        self.prepare_removal(&Orphan {
            id: id.clone(),
            ownership: Ownership::Created,
            inverse: Inverse::from_resource(resource),
        })?;

        let account = self.store.ledger().owned.get(grantor).filter(|_| is_login);
        let mut records = Vec::from_iter((!self.has_changes).then_some(LedgerRecord::Began));
        records.extend(account.map(|owned| owned.record_revocation(grantor)));
        let recorded = self
            .store
            .record_push([grantor])
            .and_then(|()| self.store.promise(records));
        recorded.map_err(|error| error.to_string())?;

        self.has_changes = true;
        self.store.add_to_history(LogEntry::Changing(vec![id.to_string()]));

        let applied = call_kind_catching_panics("apply", || resource.behavior().apply(self.system, diff));
        applied.map_err(|error| error.to_string())?;
        if let Ok(entry) = Entry::unmanaged(dyn_clone::clone_box(resource)) {
            self.record_written(&entry, diff);
        }
        Ok(())
    }

    /// Applies the declared resources again that a revocation has undone.
    fn restore_overlaps(&mut self, intact: Vec<&Entry>) {
        self.answers.clear();
        let system = &self.answers.wrap_system(self.system);
        let check_again = |entry: &Entry| check(entry, system, &self.context(entry), false).result;
        let results: Vec<_> = intact.into_iter().map(|entry| (entry, check_again(entry))).collect();

        for (entry, result) in results {
            let Ok(Check::Change(diff)) = result else { continue };
            let started = Instant::now();
            match call_kind_catching_panics("apply", || entry.resource.behavior().apply(self.system, &diff)) {
                Ok(()) => self.emit(Event::Noted(format!(
                    "{} was applied again, because a revocation changed it",
                    entry.id
                ))),
                Err(error) => {
                    let reason = format!("cannot restore the access after a revocation: {error}");
                    self.report_revocation(&entry.id, Outcome::Failed(reason), started);
                }
            }
        }
    }

    fn report_revocation(&mut self, id: &ResourceId, outcome: Outcome, started: Instant) {
        self.emit(Event::ResourceFinished {
            id: id.clone(),
            cause: matches!(outcome, Outcome::Changed(_)).then_some(ChangeCause::Definition),
            outcome,
            milliseconds: u64::try_from(started.elapsed().as_millis()).unwrap_or(u64::MAX),
        });
    }

    /// Takes the revoked grants out of the ledger, with the orphans that were nothing else. Call this only when no
    /// revert can bring the access back.
    pub(super) fn forget_revoked(&mut self) {
        for (id, name) in std::mem::take(&mut self.revocations.done) {
            let mut granted = self.store.ledger().granted.get(&id).cloned();
            granted
                .iter_mut()
                .for_each(|granted| drop(granted.grants.remove(&name)));
            self.store.settle(&LedgerRecord::Granted { id, granted });
        }

        let ledger = self.store.ledger();
        let empty = ledger.granted.iter().filter(|(_, granted)| granted.grants.is_empty());
        let mut spent: HashSet<&ResourceId> = empty
            .filter(|(id, granted)| granted.is_only_access || !ledger.owned.contains_key(*id))
            .map(|(id, _)| id)
            .collect();
        for entry in &self.values.catalog.entries {
            spent.remove(&entry.id);
        }
        for id in spent.into_iter().cloned().collect::<Vec<_>>() {
            self.store.settle(&LedgerRecord::Forgotten { id: id.clone() });
            self.store.settle(&LedgerRecord::Granted { id, granted: None });
        }
    }
}
