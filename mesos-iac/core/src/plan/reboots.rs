//! Finds the reboots in a plan.

use super::{Plan, Planned};
use crate::collect::CollectTree as _;
use crate::model::{Catalog, Entry};
use crate::words::ResourceId;
use std::collections::BTreeSet;

impl Plan {
    /// Returns the reboots that a run would or might make.
    pub(crate) fn due_reboots(&self, catalog: &Catalog) -> BTreeSet<&ResourceId> {
        let resources = self.resources.iter();
        let changed =
            resources.filter(|resource| matches!(resource.planned, Planned::WouldChange(_) | Planned::Unknown { .. }));
        let refreshed = self.refreshes.iter().map(|refresh| &refresh.target);
        let ids = changed.map(|resource| &resource.id).chain(refreshed);
        let reboots: Vec<&Entry> = catalog.entries.iter().filter(|entry| entry.is_reboot()).collect();
        ids.filter(|id| reboots.iter().any(|reboot| reboot.id == **id))
            .collect_tree()
    }
}
