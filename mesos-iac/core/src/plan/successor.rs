//! Finds resources that still need what an orphan left on the host.

use crate::kinds::{CopiedPath, SynchronizedDirectory};
use crate::model::{Catalog, Effect, Entry, Orphan, ReadSystem};
use crate::words::{AbsPath, ResourceId};
use std::any::Any;

/// Returns a resource that still needs something that pruning the orphan would remove. Pruning must then leave that
/// object or path in place.
///
/// There are three cases. The resource may provide the orphan's object, as when a set of SSH keys contains a key that
/// used to be declared alone. It may write the orphan's path, or a path in the orphan's tree. Or it may be a tree that
/// contains the orphan's path.
pub(crate) fn find_successor<'c>(
    orphan: &Orphan,
    catalog: &'c Catalog,
    system: &dyn ReadSystem,
) -> Option<&'c ResourceId> {
    let inverse = orphan.inverse.as_ref()?.resource().ok()?;
    let any: &dyn Any = &*inverse;
    let is_tree = any.is::<CopiedPath>() || any.is::<SynchronizedDirectory>();
    let removed = inverse.behavior().effects().writes;
    let is_successor = |entry: &&Entry| {
        removed.iter().any(|effect| match effect {
            Effect::Object(..) => entry.resource.behavior().effects().provides.contains(effect),
            Effect::Path(path) => {
                takes_over(entry, effect) || is_tree && writes_within(entry, path) || tree_contains(entry, path, system)
            }
            _ => false,
        })
    };
    catalog.resources().find(is_successor).map(|entry| &entry.id)
}

/// Returns whether a resource owns the orphan's path under another ID, such as a download that is now declared without
/// its digest.
fn takes_over(entry: &Entry, path: &Effect) -> bool {
    let effects = entry.resource.behavior().effects();
    !effects.removes && effects.writes.contains(path)
}

fn writes_within(entry: &Entry, top: &AbsPath) -> bool {
    let effects = entry.resource.behavior().effects();
    let is_within =
        |effect: &Effect| matches!(effect, Effect::Path(path) | Effect::FilePart(path, _) if path.is_within(top));
    !effects.removes && effects.writes.iter().any(is_within)
}

fn tree_contains(entry: &Entry, path: &AbsPath, system: &dyn ReadSystem) -> bool {
    entry
        .as_kind::<CopiedPath>()
        .is_some_and(|copy| copy.contains(path, system))
        || entry
            .as_kind::<SynchronizedDirectory>()
            .is_some_and(|directory| directory.contains(path))
}
