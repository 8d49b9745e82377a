//! The edges and triggers of the resources that a host has managed. An orphan is no longer in the catalog, so pruning
//! needs this record to know what the orphan needs, and what has read it.

use crate::collect::CollectTree as _;
use crate::model::{Catalog, Effect, Effects, Ledger, Ownership, RefreshAction, Safeguard};
use crate::words::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// The relations of each resource, as of the last catalog that contained it. Releases before 0.1.3 recorded none.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Relations(pub(crate) BTreeMap<ResourceId, Related>);

/// The relations of one resource.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Related {
    pub(crate) needs: BTreeSet<ResourceId>,
    pub(crate) dependents: BTreeSet<ResourceId>,
    /// The resources that a change of this one refreshes.
    pub(crate) watchers: Vec<(ResourceId, RefreshAction)>,
    /// True if the resource lives in a server, as a database does.
    pub(crate) is_served: bool,
    /// True if the resource is no longer managed, but was left on the host.
    pub(crate) is_left: bool,
    /// True for a service that keeps its needs as long as it runs.
    #[serde(default)]
    pub(crate) keeps_dependencies: bool,
}

/// Returns whether a resource owns an object in a server.
pub(crate) fn is_served(effects: &Effects) -> bool {
    effects.writes.iter().any(|effect| matches!(effect, Effect::Object(..)))
        && effects.reads.iter().any(|effect| matches!(effect, Effect::Unit(_)))
}

impl Relations {
    /// Returns the relations of `catalog`, with those of the undeclared resources that are still on the host, or
    /// that a failed restart may restore.
    pub(crate) fn updated(&self, catalog: &Catalog, ledger: &Ledger, may_return: &dyn Fn(&ResourceId) -> bool) -> Self {
        let mut all = BTreeMap::<ResourceId, Related>::new();
        let keeping = catalog
            .all::<Safeguard>()
            .filter(|(_, safeguard)| safeguard.keeps_dependencies);
        for id in keeping.flat_map(|(_, safeguard)| &safeguard.before) {
            all.entry(id.clone()).or_default().keeps_dependencies = true;
        }
        for entry in catalog.ordered_entries() {
            let (own, behavior) = (all.entry(entry.id.clone()).or_default(), entry.resource.behavior());
            own.needs = entry.after.iter().map(|edge| edge.on.clone()).collect_tree();
            own.is_served = !behavior.declares_absence() && is_served(&behavior.effects());
            for edge in &entry.after {
                all.entry(edge.on.clone())
                    .or_default()
                    .dependents
                    .insert(entry.id.clone());
            }
            for trigger in entry.refresh_on.iter().filter(|_| !entry.is_reboot()) {
                all.entry(trigger.on.clone())
                    .or_default()
                    .watchers
                    .push((entry.id.clone(), trigger.action));
            }
        }
        let is_managed = |id: &ResourceId| {
            ledger
                .owned
                .get(id)
                .is_some_and(|owned| owned.ownership != Ownership::Transient)
        };
        let declared: HashSet<&ResourceId> = catalog.entries.iter().map(|entry| &entry.id).collect();
        let remaining = self
            .0
            .iter()
            .filter(|(id, related)| !declared.contains(id) && (related.is_left || is_managed(id) || may_return(id)));
        let mut remaining: BTreeSet<&ResourceId> = remaining.map(|(id, _)| id).collect_tree();
        // A resource keeps its edges to orphans, because it can leave the catalog later than they did.
        let leads_to_orphan = |id: &&ResourceId| {
            let needs = self.with_needs([*id], &declared);
            needs.iter().any(|id| remaining.contains(id))
        };
        let mut links = Vec::new();
        for (id, own) in &mut all {
            let Some(earlier) = self.0.get(id) else { continue };
            let needs: Vec<_> = earlier.needs.iter().filter(leads_to_orphan).collect();
            own.needs.extend(needs.iter().copied().cloned());
            links.extend(needs);
            let dependents = earlier.dependents.iter().filter(|id| remaining.contains(id));
            own.dependents.extend(dependents.cloned());
        }
        remaining.extend(links);
        // Commands and anchors can stand between two orphans.
        for id in self.with_needs(remaining, &declared) {
            all.extend(self.0.get(id).map(|related| (id.clone(), related.clone())));
        }
        Self(all)
    }

    /// Returns the undeclared resources among `first` and their direct and indirect needs.
    pub(crate) fn with_needs<'r>(
        &'r self,
        first: impl IntoIterator<Item = &'r ResourceId>,
        declared: &HashSet<&ResourceId>,
    ) -> BTreeSet<&'r ResourceId> {
        let (mut found, mut open) = (BTreeSet::new(), Vec::from_iter(first));
        while let Some(id) = open.pop() {
            if !declared.contains(id) && found.insert(id) {
                open.extend(self.0.get(id).into_iter().flat_map(|related| &related.needs));
            }
        }
        found
    }
}
