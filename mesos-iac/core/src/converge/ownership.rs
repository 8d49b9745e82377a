//! Determines whether a resource was created by a run or existed before.

use super::executor::{Change, Run, check};
use crate::kinds::{Edit, File, Package, Service};
use crate::model::{
    Catalog, Check, Diff, Entry, Error, Inverse, Kind as _, KindRegistration, LedgerRecord, Ownership, Reason,
    Resource, Result, Shown, SystemError,
};
use crate::plan::find_packages_with;
use crate::plan::{call_kind_catching_panics, list_enabled_timers};
use crate::words::ResourceId;
use std::collections::HashSet;

/// The declared services whose units were missing before the run installed a package. No edge need lead from such a
/// service to its package.
pub(super) struct NewUnits<'c> {
    catalog: &'c Catalog,
    services: HashSet<&'c ResourceId>,
    /// The timers that were enabled before the first change of a package.
    pub(super) earlier_timers: Option<Vec<String>>,
}

impl<'c> NewUnits<'c> {
    pub(super) fn new(catalog: &'c Catalog) -> Self {
        Self {
            catalog,
            services: HashSet::new(),
            earlier_timers: None,
        }
    }
}

impl<'c> Run<'c, '_> {
    /// Records the missing units of services that are not managed yet, if the `changes` install a package.
    pub(super) fn record_missing_units(&mut self, changes: &[Change<'c>]) {
        if changes
            .iter()
            .any(|change| change.entry.id.kind.as_str().starts_with(Package::KIND))
        {
            self.new_units
                .earlier_timers
                .get_or_insert_with(|| list_enabled_timers(self.system));
        }

        let installs = |change: &Change<'c>| change.creates && change.entry.id.kind.as_str() == Package::KIND;
        if !changes.iter().any(installs) {
            return;
        }
        let catalog = self.new_units.catalog;
        for entry in &catalog.entries {
            if let Some(service) = entry.as_kind::<Service>()
                && !self.store.ledger().owned.contains_key(&entry.id)
                && self.system.unit(&service.unit()).is_ok_and(|state| !state.exists)
            {
                self.new_units.services.insert(&entry.id);
            }
        }
    }

    /// Returns whether the change creates the resource, or modifies one that an earlier run created.
    pub(super) fn counts_as_created(&self, entry: &Entry, diff: &Diff) -> Result<bool> {
        match self.store.ledger().owned.get(&entry.id) {
            Some(owned) => Ok(owned.ownership == Ownership::Created),
            None => {
                let is_provider_created = self.was_provider_created_by_run(entry);
                // The file came with a package of a run. As an adopted one, it would keep its secret after pruning.
                if is_provider_created
                    && entry.as_kind::<File>().is_some()
                    && entry.needs_secret()
                    && self.is_of_created_package(entry)
                {
                    return Ok(true);
                }

                let system = &self.answers.wrap_system(self.system);
                call_kind_catching_panics("check", || {
                    entry.resource.behavior().creates(system, diff, is_provider_created)
                })
            }
        }
    }

    fn is_of_created_package(&self, file: &Entry) -> bool {
        let is_created = |id| (self.store.ledger().owned.get(id)).is_some_and(|it| it.ownership == Ownership::Created);
        find_packages_with(&file.id, self.system).iter().any(is_created)
    }

    /// Returns whether a run created the package or unit file that provides this resource.
    fn was_provider_created_by_run(&self, entry: &Entry) -> bool {
        if self.new_units.services.contains(&entry.id) {
            return true;
        }
        let owned = &self.store.ledger().owned;
        entry.after.iter().any(|edge| {
            let is_provider = match edge.because {
                Reason::Provider | Reason::Path => true,
                // Treat every declared dependency on a package as a provider. If the definition declares a dependency
                // on the package that provides this resource, that edge replaces the `Reason::Provider` edge.
                Reason::Declared | Reason::Refresh => edge.on.kind.as_str() == Package::KIND,
                _ => false,
            };
            is_provider
                && owned
                    .get(&edge.on)
                    .is_some_and(|provider| provider.ownership == Ownership::Created)
        })
    }

    /// Prevents pruning from deleting an object that is now declared in a form that stays, such as a file with
    /// `.only_if_missing()` or the default locale. Pruning applies the inverse in the ledger, so this clears it.
    pub(super) fn clear_inverse_of_kept(&mut self, place: usize, entry: &Entry) {
        let is_kept = || KindRegistration::asks_to_keep(entry.id.kind.as_str(), entry.resource.behavior());
        let owned = self.store.ledger().owned.get(&entry.id);
        let Some(ownership) = owned
            .filter(|owned| owned.inverse.is_some() && is_kept())
            .map(|owned| owned.ownership)
        else {
            return;
        };
        // A `Changing` record with `inverse: None` does not clear an inverse that the ledger already holds. So remove
        // the resource from the ledger first, and then add it again without the inverse.
        self.record_in_journal(vec![LedgerRecord::Forgotten { id: entry.id.clone() }]);
        self.record_in_journal(vec![LedgerRecord::Changing {
            id: entry.id.clone(),
            ownership,
            place,
            inverse: None,
        }]);
    }

    /// Calls [`Self::stop_managing_if_untouched`] if the change has failed.
    pub(super) fn stop_managing_if_failed_and_untouched(&mut self, change: &Change<'c>, result: &Result<()>) {
        // `Unknowable` means that the system, such as a sandbox, cannot tell whether the change would succeed. Do not
        // count that as a failure.
        let has_failed = !matches!(result, Ok(()) | Err(Error::System(SystemError::Unknowable { .. })));
        if has_failed {
            self.stop_managing_if_untouched(change);
        }
    }

    /// Stops managing a resource if it was never applied successfully and has left nothing on the host. Otherwise the
    /// resource could later become an orphan, and pruning could remove an object that another program has created in
    /// the meantime.
    pub(super) fn stop_managing_if_untouched(&mut self, change: &Change<'c>) {
        if matches!(self.is_untouched(change), Ok(true)) {
            let id = change.entry.id.clone();
            self.record_in_journal(vec![LedgerRecord::Forgotten { id }]);
        }
    }

    /// Returns whether a resource was never applied successfully and has left nothing on the host.
    fn is_untouched(&self, change: &Change<'c>) -> Result<bool> {
        let (entry, system) = (change.entry, self.system);
        let owned = self.store.ledger().owned.get(&entry.id);
        let Some(owned) = owned.filter(|owned| owned.desired.is_none() && owned.ownership != Ownership::Transient)
        else {
            return Ok(false);
        };
        // If the inverse (the resource that pruning applies) would change anything, an earlier run may have left part
        // of this resource on the host. Keep the resource managed, so that pruning can remove that part.
        if let Some(inverse) = &owned.inverse {
            let inverse = inverse.resource().map_err(Error::message)?;
            if call_kind_catching_panics("check", || inverse.behavior().check(system))? != Check::NoChange {
                return Ok(false);
            }
        }
        let context = self.context(entry).with_unfinished(change.diff.has(Diff::UNFINISHED));
        let checked = check(entry, system, &context, false).result?;
        if !matches!(&checked, Check::Change(diff) if *diff == change.diff) {
            return Ok(false);
        }
        // If the resource is removed from the ledger, the next run must determine again whether it was created or
        // adopted. Return `true` only if that run would find the same ownership as the ledger holds now.
        let is_provider_created = self.was_provider_created_by_run(entry);
        let creates = call_kind_catching_panics("check", || {
            entry
                .resource
                .behavior()
                .creates(system, &change.diff, is_provider_created)
        })?;
        Ok(initial_ownership(entry, creates) == owned.ownership)
    }

    /// Returns the journal record for a change that is about to be made.
    pub(super) fn journal_record_for(&self, change: &Change<'c>) -> LedgerRecord {
        LedgerRecord::Changing {
            id: change.entry.id.clone(),
            ownership: initial_ownership(change.entry, change.creates),
            place: change.index,
            inverse: change.creates.then(|| self.inverse_of(change.entry)).flatten(),
        }
    }

    fn inverse_of(&self, entry: &Entry) -> Option<Inverse> {
        let own = entry.resource.behavior().pruning().and_then(|rules| {
            let stored = self
                .store
                .ledger()
                .owned
                .get(&entry.id)
                .and_then(|owned| owned.inverse.as_ref()?.resource().ok())
                .or_else(|| self.find_inverse_of_predecessor(entry));
            call_kind_catching_panics("check", || Ok(rules.inverse_on(self.system, stored.as_deref()))).ok()?
        });
        own.map_or_else(|| Inverse::of(entry), |inverse| Inverse::from_resource(&*inverse))
    }

    /// Returns the inverse of an earlier edit whose line of access `entry` replaces. That line must not return.
    fn find_inverse_of_predecessor(&self, entry: &Entry) -> Option<Box<dyn Resource>> {
        let (edit, ledger) = (entry.as_kind::<Edit>()?, self.store.ledger());
        let edits = ledger.granted.keys().filter(|id| id.kind == entry.id.kind);
        let mut inverses = edits.filter_map(|id| ledger.owned.get(id)?.inverse.as_ref()?.resource().ok());
        inverses.find(|inverse| edit.succeeds(&**inverse, self.system))
    }

    /// Returns a record that marks a resource before it gets its first secret. Without the mark, the next plan after an
    /// interrupted run could show that secret.
    pub(super) fn first_secret_record(&self, change: &Change<'c>) -> Option<LedgerRecord> {
        let owned = self
            .store
            .ledger()
            .owned
            .get(&change.entry.id)
            .filter(|owned| !owned.had_secret())?;
        let digest = owned.desired.as_ref()?.split(':').next()?;
        let has_secret = change.diff.changes.iter().any(|change| change.to == Shown::Secret);
        has_secret.then(|| LedgerRecord::Settled {
            id: change.entry.id.clone(),
            desired: format!("{digest}+:secret"),
            ownership: owned.ownership,
            place: owned.place,
        })
    }
}

/// Returns the ownership of a resource that was not managed before.
pub(super) fn initial_ownership(entry: &Entry, creates: bool) -> Ownership {
    let behavior = entry.resource.behavior();
    if let Some(ownership) = behavior.pruning().and_then(|rules| rules.ownership(creates)) {
        ownership
    } else if behavior.effects().writes.is_empty() {
        Ownership::Transient
    } else if creates {
        Ownership::Created
    } else {
        Ownership::Adopted
    }
}
