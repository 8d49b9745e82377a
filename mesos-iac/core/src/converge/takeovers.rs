//! Finds the takeovers of a plan: the first changes of things that exist on the host, and that no run has managed.

use super::originals::removed_parts;
use crate::kinds::{Command, Package};
use crate::model::{
    Catalog, Diff, Effect, Effects, Entry, Kind as _, Ledger, Ownership, PathKind, ReadSystem, Reason, Shown,
};
use crate::plan::{Plan, Planned, call_kind_catching_panics};
use crate::sort::OrderBy as _;
use crate::words::{AbsPath, ResourceId};
use std::collections::{BTreeSet, HashMap, HashSet};

pub(super) fn find_takeovers(
    catalog: &Catalog,
    plan: &Plan,
    system: &dyn ReadSystem,
    ledger: &Ledger,
) -> BTreeSet<ResourceId> {
    let entries: HashMap<_, _> = catalog.entries.iter().map(|entry| (&entry.id, entry)).collect();
    let created = ledger.owned.iter();
    let created = created.filter(|(_, owned)| owned.ownership == Ownership::Created);
    let mut created: HashSet<&ResourceId> = created.map(|(id, _)| id).collect();
    let orphans = ledger.owned.iter();
    let orphans = orphans.filter(|(id, owned)| owned.is_managed() && !entries.contains_key(id));
    let managed_paths = orphans.map(|(id, _)| id).chain(created.iter().copied());
    let mut managed_paths: Vec<&ResourceId> = managed_paths.collect();
    managed_paths.order_by_key(|id| &id.key);
    // A resource with a path as its key may manage only the attributes of that path.
    let is_managed_path = |path: &AbsPath| {
        let first = managed_paths.partition_point(|id| id.key.as_str() < path.as_str());
        let ids = managed_paths[first..]
            .iter()
            .take_while(|id| id.key.as_str() == path.as_str());
        ids.map(|id| ledger.owned.get(*id).and_then(removed_parts))
            .any(|parts| parts.is_none_or(|parts| parts.contains(&Effect::Path(path.clone()))))
    };
    let (replaced, mut takeovers) = (ledger.replaced(catalog), BTreeSet::new());
    for resource in &plan.resources {
        let diff = match &resource.planned {
            Planned::WouldChange(diff) => Some(diff),
            Planned::Unknown { as_it_stands, .. } => as_it_stands.as_ref(),
            Planned::NoChange | Planned::Failed(_) | Planned::Skipped { .. } => continue,
        };
        let Some(entry) = entries.get(&resource.id) else {
            continue;
        };
        if ledger.is_managed(&entry.id) || replaced.iter().any(|id| id.kind == entry.id.kind) || is_action(entry) {
            continue;
        }
        let Effects { writes, provides, .. } = entry.resource.behavior().effects();
        // The kind of a path may have changed, or the entry edits a file that a run creates.
        let is_from_a_run = |effect: &Effect| match effect {
            Effect::Path(path) => is_managed_path(path),
            Effect::FilePart(path, _) => is_managed_path(path) || matches!(system.entry(path), Ok(None)),
            _ => false,
        };
        if !writes.is_empty() && writes.iter().all(is_from_a_run) {
            continue;
        }
        let is_file = |path: &AbsPath| matches!(system.entry(path), Ok(Some(found)) if found.kind == PathKind::File);
        let mut files = writes.iter().filter_map(|effect| match effect {
            Effect::Path(path) if is_file(path) => Some(path.as_str()),
            _ => None,
        });
        let exists = match diff {
            // A file can exist although each changed property is absent.
            Some(diff) => {
                let replaces_file = |path: &AbsPath| {
                    provides.contains(&Effect::Path(path.clone())) && is_file(path) && !is_managed_path(path)
                };
                files.any(|path| path == entry.id.key.as_str())
                    || entry.resource.behavior().touches(diff).iter().any(replaces_file)
                    || alters_existing(entry, diff, system, &created)
            }
            // The new content is unknown, so any file at the path may be replaced.
            None => files.next().is_some(),
        };
        if exists {
            takeovers.insert(entry.id.clone());
        } else if diff.is_some() {
            created.insert(&entry.id);
        }
    }
    takeovers
}

/// Returns whether an entry does something, instead of describing an object. These are the only exceptions.
fn is_action(entry: &Entry) -> bool {
    let (behavior, kind) = (entry.resource.behavior(), entry.id.kind.as_str());
    match behavior.pruning().and_then(|rules| rules.ownership(false)) {
        Some(ownership) => ownership != Ownership::Adopted,
        // A custom kind may manage an object without declaring any effect.
        None => {
            behavior.step().is_some()
                || kind == Command::KIND
                || crate::model::registry::is_built_in(&entry.id) && behavior.effects().writes.is_empty()
        }
    }
}

/// Asks the kind as a run does when it records the ownership. An error counts as an existing object.
fn alters_existing(entry: &Entry, diff: &Diff, system: &dyn ReadSystem, created: &HashSet<&ResourceId>) -> bool {
    let has_created_provider = entry.after.iter().any(|edge| {
        (matches!(edge.because, Reason::Provider | Reason::Path) || edge.on.kind.as_str() == Package::KIND)
            && created.contains(&edge.on)
    });
    let creates = || entry.resource.behavior().creates(system, diff, has_created_provider);
    diff.changes.iter().any(|change| change.from != Shown::Absent)
        && diff
            .change("exists")
            .is_none_or(|change| change.from != Shown::from(false))
        && !call_kind_catching_panics("check", creates).unwrap_or(false)
}
