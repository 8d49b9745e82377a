//! Detects resources that manage the same file under different paths, because of a symbolic link on the host.

use super::call_kind::call_kind_catching_panics;
use crate::model::{Catalog, Effect, Entry, ReadSystem};
use crate::words::{AbsPath, ResourceId};
use std::collections::{BTreeMap, HashMap};

/// The real paths of a catalog's resources on a host.
///
/// Two different paths can lead to the same file. For example, Debian's `/etc/zookeeper/conf` is a symbolic link, so a
/// file can be declared both below the link and below its target. If two resources manage the same file in this way,
/// neither is applied, because there is no way to know which one is correct.
pub(crate) struct RealPaths<'c> {
    catalog: &'c Catalog,
    paths: BTreeMap<AbsPath, Vec<&'c ResourceId>>,
    /// Exclusive directories, each with the entry that declares it. A run deletes all unmanaged files in such a
    /// directory.
    exclusive: Vec<(&'c Entry, AbsPath)>,
}

impl<'c> RealPaths<'c> {
    /// Creates an instance for `catalog` with no real paths recorded yet.
    pub(crate) fn new(catalog: &'c Catalog) -> Self {
        let directories = |entry: &'c Entry| {
            let reads = entry.resource.behavior().effects().reads.into_iter();
            reads.filter_map(move |effect| match effect {
                Effect::Entries(directory) => Some((entry, directory)),
                _ => None,
            })
        };
        Self {
            catalog,
            paths: BTreeMap::new(),
            exclusive: catalog.entries.iter().flat_map(directories).collect(),
        }
    }

    /// Resolves the real path of every resource in `catalog` on this system.
    pub(crate) fn resolve_all(catalog: &'c Catalog, system: &dyn ReadSystem) -> Self {
        let mut all = Self::new(catalog);
        for entry in &catalog.entries {
            if let Some(path) = resolve_real_path(entry, system) {
                all.add(&entry.id, path);
            }
        }
        all
    }

    /// Returns the real path of each resource.
    pub(crate) fn paths(&self) -> HashMap<&'c ResourceId, AbsPath> {
        let each = self.paths.iter();
        each.flat_map(|(path, ids)| ids.iter().map(move |id| (*id, path.clone())))
            .collect()
    }

    /// Records the real path of a resource.
    pub(crate) fn add(&mut self, id: &'c ResourceId, path: AbsPath) {
        self.paths.entry(path).or_default().push(id);
    }

    /// Forgets all recorded paths.
    pub(crate) fn clear(&mut self) {
        self.paths.clear();
    }

    /// Returns the resources whose real paths conflict, with an error message for each.
    pub(crate) fn find_conflicts(&self, system: &dyn ReadSystem) -> HashMap<&'c ResourceId, String> {
        let mut shared = self.exclusive_directory_conflicts(system);
        for (path, ids) in &self.paths {
            for id in ids {
                if let Some(message) = conflict_message(id, path, ids) {
                    shared.insert(*id, message);
                }
            }
        }
        shared
    }

    /// Like [`RealPaths::find_conflicts`], but returns only the conflicts at `paths`.
    pub(crate) fn conflicts_at(&self, paths: &[AbsPath], system: &dyn ReadSystem) -> HashMap<&'c ResourceId, String> {
        let mut shared = match paths.is_empty() {
            true => HashMap::new(),
            false => self.exclusive_directory_conflicts(system),
        };
        for path in paths {
            let ids = self.paths.get(path).map(Vec::as_slice).unwrap_or_default();
            for id in ids {
                if let Some(message) = conflict_message(id, path, ids) {
                    shared.insert(*id, message);
                }
            }
        }
        shared
    }

    /// Returns a conflict for each managed file that is declared outside an exclusive directory, but lies inside it
    /// because of a symbolic link. A run would take that file for an unmanaged one and delete it.
    fn exclusive_directory_conflicts(&self, system: &dyn ReadSystem) -> HashMap<&'c ResourceId, String> {
        let mut hidden = HashMap::new();
        for (entry, directory) in &self.exclusive {
            hidden.extend(find_files_linked_into_directory(
                self.catalog,
                entry,
                directory,
                &self.paths,
                system,
            ));
        }
        hidden
    }
}

/// Returns an error message if `id` is not the only resource at `path`. `ids` lists all resources at that path.
fn conflict_message(id: &ResourceId, path: &AbsPath, ids: &[&ResourceId]) -> Option<String> {
    let others: Vec<String> = ids
        .iter()
        .filter(|other| **other != id)
        .map(ToString::to_string)
        .collect();
    let others = others.join(", ");
    (!others.is_empty()).then(|| format!("conflicts with {others}: both paths lead to {path} on this host"))
}

/// Returns the real path of a resource, or `None` if the resource has no path. Also returns `None` if the path cannot
/// be resolved, and leaves that error for the resource's check to report.
pub(crate) fn resolve_real_path(entry: &Entry, system: &dyn ReadSystem) -> Option<AbsPath> {
    call_kind_catching_panics("check", || entry.resource.behavior().location(system))
        .ok()
        .flatten()
}

/// Finds the managed files that are declared outside the exclusive `directory`, but lie inside it because of a symbolic
/// link. A run would delete them as unmanaged. Returns an error message for each such file and for the directory.
fn find_files_linked_into_directory<'c>(
    catalog: &'c Catalog,
    exclusive: &'c Entry,
    directory: &AbsPath,
    at: &BTreeMap<AbsPath, Vec<&'c ResourceId>>,
    system: &dyn ReadSystem,
) -> HashMap<&'c ResourceId, String> {
    let mut hidden = HashMap::new();
    let Ok(resolved) = system.resolve(directory) else {
        return hidden;
    };
    let is_known = |id: &ResourceId| {
        let writes = catalog
            .entry(id)
            .map(|entry| entry.resource.behavior().effects().writes);
        let is_within = |effect: &Effect| matches!(effect, Effect::Path(path) if path.is_within(directory));
        writes.into_iter().flatten().any(|effect| is_within(&effect))
    };
    let within = at.iter().filter(|(location, _)| location.is_within(&resolved));
    for (location, id) in within.flat_map(|(location, ids)| ids.iter().map(move |id| (location, *id))) {
        if *id != exclusive.id && !is_known(id) {
            let message = format!(
                "{} would delete it as an unmanaged file: because of a link, its actual path is {location}; declare it \
                 with this path",
                exclusive.id
            );
            hidden.insert(id, message);
            let message = format!(
                "cannot remove unmanaged files: {id} would be deleted too, because a link leads from its path to \
                 {location}"
            );
            hidden.insert(&exclusive.id, message);
        }
    }
    hidden
}
