//! Detects resources that have different paths in the definition, but the same real path because of a symbolic link.

use super::event::Outcome;
use super::executor::Run;
use crate::model::{Catalog, Entry, System};
use crate::plan::{PlannedLinksView, RealPaths, resolve_real_path};
use crate::words::{AbsPath, ResourceId};
use std::collections::HashMap;
use std::time::Duration;

/// The real path of each resource (with symbolic links resolved), as far as the run knows it.
///
/// All paths are resolved at the start of the run, as they are when planning. Each path is resolved again just before
/// its resource is checked, because a change in between, such as a package installation, may have created a symbolic
/// link.
pub(super) struct RunLocations<'c> {
    catalog: &'c Catalog,
    /// Real path of each resource at the start of the run.
    initial: HashMap<&'c ResourceId, AbsPath>,
    /// True if the paths in `initial` are predictions: they assume symbolic links that are declared but do not exist
    /// yet.
    is_forecast: bool,
    /// Resources whose paths already conflict at the start of the run, each with its error message.
    conflicts: HashMap<&'c ResourceId, String>,
    /// Resources that have a path and were already processed.
    processed: Vec<&'c Entry>,
    /// Paths of the processed resources.
    current: RealPaths<'c>,
    /// True if the paths in `current` may be outdated, because a package may have turned directories into links.
    is_stale: bool,
}

impl<'c> RunLocations<'c> {
    pub(super) fn new(catalog: &'c Catalog) -> Self {
        Self {
            catalog,
            initial: HashMap::new(),
            is_forecast: false,
            conflicts: HashMap::new(),
            processed: Vec::new(),
            current: RealPaths::new(catalog),
            is_stale: false,
        }
    }

    /// Resolves the path of every resource, assuming that the symbolic links in the catalog already exist.
    pub(super) fn predict_paths(&mut self, system: &dyn System) {
        let linked = PlannedLinksView::new(self.catalog, system);
        let locations = RealPaths::resolve_all(self.catalog, linked.effective_system());
        self.conflicts = locations.find_conflicts(linked.effective_system());
        self.is_forecast = !linked.all_links_are_in_place();
        self.initial = locations.paths();
    }

    /// Marks the paths of processed resources as outdated, so that they are resolved again.
    pub(super) const fn invalidate(&mut self) {
        self.is_stale = true;
    }
}

impl<'c> Run<'c, '_> {
    /// Fails the resources that share their real path with another resource. Returns the remaining resources.
    pub(super) fn reject_shared_paths(&mut self, ready: Vec<(usize, &'c Entry)>) -> Vec<(usize, &'c Entry)> {
        let system = self.system;
        let locations = &mut self.locations;
        if locations.is_stale {
            locations.is_stale = false;
            locations.current.clear();
            for entry in &locations.processed {
                if let Some(path) = resolve_real_path(entry, system) {
                    locations.current.add(&entry.id, path);
                }
            }
        }
        let may_have_moved = self.has_changes || locations.is_forecast;
        let located: Vec<_> = if may_have_moved {
            crate::workers::map(self.options.workers, ready, |(index, entry): (usize, &'c Entry)| {
                (index, entry, resolve_real_path(entry, system))
            })
        } else {
            let locate = |(index, entry): (usize, &'c Entry)| (index, entry, locations.initial.remove(&entry.id));
            ready.into_iter().map(locate).collect()
        };
        let mut resources = Vec::with_capacity(located.len());
        let mut paths = Vec::new();
        for (index, entry, path) in located {
            if let Some(path) = path {
                locations.current.add(&entry.id, path.clone());
                locations.processed.push(entry);
                paths.push(path);
            }
            resources.push((index, entry));
        }
        // Look for new conflicts only if a path may now resolve differently. All other conflicts were found at the
        // start of the run.
        let mut conflicts = match may_have_moved {
            true => locations.current.conflicts_at(&paths, system),
            false => HashMap::new(),
        };
        for (_, entry) in &resources {
            if let Some(reason) = locations.conflicts.remove(&entry.id) {
                conflicts.insert(&entry.id, reason);
            }
        }
        let (valid, conflicting): (Vec<_>, Vec<_>) = resources
            .into_iter()
            .partition(|(_, entry)| !conflicts.contains_key(&entry.id));
        for (index, entry) in conflicting {
            let reason = conflicts.remove(&entry.id).unwrap_or_default();
            self.finish_resource(index, entry, Outcome::Failed(reason), Duration::ZERO);
        }
        valid
    }
}
