//! The part of a catalog that a run covers.

use crate::model::run::exchange::RunExtras;
use crate::model::{Catalog, Ledger};
use crate::words::ResourceId;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// The resources that a run may check, change and refresh.
///
/// A run with `--only` still receives the whole catalog. If the run received only the selected resources, the other
/// resources would look orphaned and would lose their pending refreshes.
#[derive(Debug, Clone, Default)]
pub(crate) struct CatalogPart {
    /// The resources that `--only` selects, with their dependencies. `None` selects the whole catalog.
    selected: Option<BTreeSet<ResourceId>>,
    /// Unselected resources that may be refreshed when a selected resource changes.
    refreshable: BTreeSet<ResourceId>,
    covers_orphans: bool,
}

impl CatalogPart {
    pub(crate) fn new(catalog: &Catalog, selected: Option<&BTreeSet<ResourceId>>, ledger: &Ledger) -> Self {
        let Some(selected) = selected else {
            return Self::default();
        };
        // A change to a selected resource can refresh an unselected one, such as a service. Allow that only if an
        // earlier run has applied the unselected resource. Otherwise, a restart could start a service whose package or
        // files are still missing.
        let was_applied = |id: &ResourceId| ledger.owned.get(id).is_some_and(|owned| owned.desired.is_some());
        Self {
            refreshable: find_unselected_subscribers(catalog, selected, was_applied),
            selected: Some(selected.clone()),
            covers_orphans: false,
        }
    }

    pub(crate) fn of_run(catalog: &Catalog, extras: &RunExtras, ledger: &Ledger) -> Self {
        let mut part = Self::new(catalog, extras.only.as_ref(), ledger);
        part.refreshable.retain(|id| !extras.deferred.contains(id));
        // No person selects the part of a pull, so its revocations must not wait for a whole run.
        part.covers_orphans = extras.is_pulled;
        part
    }

    pub(crate) const fn covers_orphans(&self) -> bool {
        self.covers_orphans || self.is_whole_catalog()
    }

    pub(crate) const fn is_whole_catalog(&self) -> bool {
        self.selected.is_none()
    }

    /// Returns whether the run checks and changes a resource.
    pub(crate) fn contains(&self, id: &ResourceId) -> bool {
        self.selected.as_ref().is_none_or(|selected| selected.contains(id))
    }

    /// Returns whether the run may refresh the resource `id`. This is true of every selected resource.
    pub(crate) fn may_refresh(&self, id: &ResourceId) -> bool {
        self.contains(id) || self.refreshable.contains(id)
    }

    /// Returns whether the run may change or refresh any of a role's `resources`.
    pub(crate) fn may_affect_any(&self, resources: &BTreeSet<ResourceId>) -> bool {
        self.is_whole_catalog() || resources.iter().any(|id| self.may_refresh(id))
    }

    /// Returns whether the run refreshes `target`. `causes` lists the resources that triggered the refresh.
    pub(crate) fn will_refresh<'i>(
        &self,
        target: &ResourceId,
        causes: impl IntoIterator<Item = &'i ResourceId>,
    ) -> bool {
        self.contains(target) || (self.may_refresh(target) && causes.into_iter().any(|id| self.may_refresh(id)))
    }

    /// Returns the catalog with only the entries that the run checks.
    pub(crate) fn filter_catalog<'c>(&self, catalog: &'c Catalog) -> Cow<'c, Catalog> {
        let mut part = Cow::Borrowed(catalog);
        if !self.is_whole_catalog() {
            part.to_mut().entries.retain(|entry| self.contains(&entry.id));
        }
        part
    }
}

/// Returns the unselected resources that are refreshed when a resource in `selected` changes, either directly or
/// through a chain of refreshes.
pub(crate) fn find_unselected_subscribers(
    catalog: &Catalog,
    selected: &BTreeSet<ResourceId>,
    can_refresh: impl Fn(&ResourceId) -> bool,
) -> BTreeSet<ResourceId> {
    let mut found = BTreeSet::new();
    // One refresh can trigger another. A single pass finds such chains, because the catalog lists each entry after the
    // entries that trigger it.
    for entry in catalog.entries.iter().filter(|entry| !selected.contains(&entry.id)) {
        let mut triggers = entry.refresh_on.iter().map(|subscription| &subscription.on);
        if triggers.any(|id| selected.contains(id) || found.contains(id)) && can_refresh(&entry.id) {
            found.insert(entry.id.clone());
        }
    }
    found
}
