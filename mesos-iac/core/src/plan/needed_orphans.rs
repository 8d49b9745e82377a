//! Finds declared resources that still need the files or objects of an orphan (a managed resource that was removed from
//! the definition).

use crate::kinds::{AuthorizedKeys, Container, CopiedPath, Edit, File, SynchronizedDirectory};
use crate::model::{Catalog, Effect, Entry, Orphan, PathKind, ReadSystem, Resource};
use crate::words::{AbsPath, ResourceId};
use std::any::Any;

/// Returns a declared resource that still needs an object or path of the orphan. Pruning must then leave that object or
/// path in place.
///
/// A resource needs the orphan if it:
/// - provides the orphan's object (for example, a set of SSH keys contains a key that used to be a separate resource);
/// - is a container, and the orphan is an object that the container uses, such as an image or a network;
/// - writes or edits the orphan's path, or a path in the orphan's tree;
/// - is a directory tree that contains the orphan's path;
/// - manages the whole content of a file that the orphan edited.
pub(crate) fn find_resource_needing_orphan<'c>(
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
            Effect::Object(..) => {
                let effects = entry.resource.behavior().effects();
                let is_used =
                    entry.as_kind::<Container>().is_some() && !effects.removes && effects.reads.contains(effect);
                is_used || effects.provides.contains(effect) || declares_removed_ssh_keys(entry, &*inverse, system)
            }
            Effect::Path(path) => {
                takes_over_path(entry, path, system)
                    || is_tree && writes_within(entry, path, system)
                    || managed_tree_contains(entry, path, system)
            }
            Effect::FilePart(path, _) => manages_content(entry, path, system),
            _ => false,
        })
    };
    catalog.resources().find(is_successor).map(|entry| &entry.id)
}

/// Returns whether `entry` edits the path `orphaned`, or now owns that path. A path can get a new owner when only the
/// resource ID changes. For example, removing the digest from a download changes its ID, and the old ID becomes an
/// orphan.
fn takes_over_path(entry: &Entry, orphaned: &AbsPath, system: &dyn ReadSystem) -> bool {
    let effects = entry.resource.behavior().effects();
    let is_same = |effect: &Effect| match effect {
        Effect::Path(path) => is_same_entry(path, orphaned, system),
        Effect::FilePart(path, _) => resolves_to(path, orphaned, system),
        _ => false,
    };
    // If `entry` manages a user's SSH keys, it edits a key file that `effects` does not list, because the file's path
    // depends on the user's home directory. So look up that file separately.
    let edits_key_file = authorized_keys_file(&*entry.resource, system).is_some_and(|file| {
        resolves_to(&file, orphaned, system) || file.is_within(orphaned) && is_link(orphaned, system)
    });
    !effects.removes && (edits_key_file || effects.writes.iter().any(is_same))
}

fn is_link(path: &AbsPath, system: &dyn ReadSystem) -> bool {
    matches!(system.entry(path), Ok(Some(entry)) if matches!(entry.kind, PathKind::Symlink(_)))
}

/// Returns whether `entry` manages the file from which `removal` would delete SSH keys, and declares content that
/// includes those keys. The keys must then stay: if the file has `.only_if_missing()`, no run would restore them.
fn declares_removed_ssh_keys(entry: &Entry, removal: &dyn Resource, system: &dyn ReadSystem) -> bool {
    let any: &dyn Any = removal;
    let (Some(keys), Some(file)) = (any.downcast_ref::<AuthorizedKeys>(), entry.as_kind::<File>()) else {
        return false;
    };
    authorized_keys_file(removal, system).is_some_and(|path| resolves_to(&path, file.path(), system))
        && file.text().is_some_and(|text| keys.are_all_keys_in(&text))
}

/// Returns the file in which a resource manages SSH keys, or `None` for a resource of another kind.
fn authorized_keys_file(resource: &dyn Resource, system: &dyn ReadSystem) -> Option<AbsPath> {
    let any: &dyn Any = resource;
    any.downcast_ref::<AuthorizedKeys>()?.unresolved_path(system).ok()?
}

/// Returns whether one of the two resources manages SSH keys, and the other writes the key file or a directory above
/// it.
pub(crate) fn share_authorized_keys_file(one: &dyn Resource, other: &dyn Resource, system: &dyn ReadSystem) -> bool {
    [(one, other), (other, one)].into_iter().any(|(keys, writer)| {
        authorized_keys_file(keys, system).is_some_and(|file| {
            let contains_file = |effect: &Effect| match effect {
                Effect::Path(path) | Effect::FilePart(path, _) => is_within(&file, path, system),
                _ => false,
            };
            writer.behavior().effects().writes.iter().any(contains_file)
        })
    })
}

/// Returns whether a resource sets the whole content of a file, or removes the file.
fn manages_content(entry: &Entry, file: &AbsPath, system: &dyn ReadSystem) -> bool {
    let effects = entry.resource.behavior().effects();
    let is_file = |effect: &Effect| match effect {
        // If `path` is a link to the file, writing to `path` changes the file, but removing `path` removes only the
        // link.
        Effect::Path(path) => resolves_to(file, path, system) || !effects.removes && resolves_to(path, file, system),
        _ => false,
    };
    let is_in_tree = || {
        system
            .resolve(file)
            .is_ok_and(|real| managed_tree_contains(entry, &real, system))
    };
    (effects.writes.iter().any(is_file) || is_in_tree()) && Edit::owner_prevents_edits(&*entry.resource)
}

/// Returns whether two paths name the same directory entry, such as `/lib/a` and `/usr/lib/a` if `/lib` is a link.
fn is_same_entry(one: &AbsPath, other: &AbsPath, system: &dyn ReadSystem) -> bool {
    let directory = |path: &AbsPath| system.resolve(&path.parent()?).ok();
    one == other
        || one.file_name() == other.file_name() && directory(one).is_some_and(|real| Some(real) == directory(other))
}

/// Returns whether `path` names the same directory entry as `target`, or is a symbolic link to that entry.
fn resolves_to(path: &AbsPath, target: &AbsPath, system: &dyn ReadSystem) -> bool {
    is_same_entry(path, target, system)
        || system
            .resolve(path)
            .is_ok_and(|real| is_same_entry(&real, target, system))
}

/// Returns whether `path` is `top` or lies below it, either as written or after resolving links.
fn is_within(path: &AbsPath, top: &AbsPath, system: &dyn ReadSystem) -> bool {
    path.is_within(top)
        || rewrite_path_below(top, path, system).is_some()
        || matches!((system.resolve(path), system.resolve(top)), (Ok(path), Ok(top)) if path.is_within(&top))
}

fn writes_within(entry: &Entry, top: &AbsPath, system: &dyn ReadSystem) -> bool {
    let effects = entry.resource.behavior().effects();
    let is_in_tree = |effect: &Effect| match effect {
        Effect::Path(path) | Effect::FilePart(path, _) => is_within(path, top, system),
        _ => false,
    };
    let edits_key_file =
        authorized_keys_file(&*entry.resource, system).is_some_and(|file| is_within(&file, top, system));
    !effects.removes && (edits_key_file || effects.writes.iter().any(is_in_tree))
}

fn managed_tree_contains(entry: &Entry, path: &AbsPath, system: &dyn ReadSystem) -> bool {
    let (copy, directory) = (entry.as_kind::<CopiedPath>(), entry.as_kind::<SynchronizedDirectory>());
    if copy.is_none() && directory.is_none() {
        return false;
    }
    let contains = |path: &AbsPath| {
        copy.is_some_and(|copy| copy.contains(path, system)) || directory.is_some_and(|tree| tree.contains(path))
    };
    let contains_through_link = |effect: &Effect| match effect {
        Effect::Path(top) => rewrite_path_below(top, path, system).is_some_and(|path| contains(&path)),
        _ => false,
    };
    let writes = entry.resource.behavior().effects().writes;
    contains(path) || writes.iter().any(contains_through_link)
}

/// Rewrites `path` as an equivalent path that starts with `top`. Returns `None` if `path` is not below `top` after
/// symbolic links are resolved.
fn rewrite_path_below(top: &AbsPath, path: &AbsPath, system: &dyn ReadSystem) -> Option<AbsPath> {
    let real_top = system.resolve(top).ok()?;
    let real_path = system.resolve(&path.parent()?).ok()?.join(path.file_name()).ok()?;
    let name = real_path.as_path().strip_prefix(real_top.as_path()).ok()?;
    top.join(name.to_str()?).ok()
}
