//! Finds declared resources that still need the files or objects of an orphan (a managed resource that was removed from
//! the definition).

use crate::kinds::{Edit, File};
use crate::model::hooks::Pruning;
use crate::model::{Catalog, Effect, Entry, Orphan, PathKind, ReadSystem, Resource};
use crate::words::AbsPath;

/// Returns a declared resource that still needs an object or path of the orphan. Pruning must then leave that object or
/// path in place.
///
/// A resource needs the orphan if it:
/// - provides the orphan's object (for example, a set of SSH keys contains a key that used to be a separate resource);
/// - requires the orphan's object, as one Python package requires another;
/// - keeps the objects that it uses, as a container keeps its image and its networks;
/// - writes or edits the orphan's path, or a path in the orphan's tree;
/// - is a directory tree that contains the orphan's path;
/// - manages the whole content of a file that the orphan edited.
pub(crate) fn find_resource_needing_orphan<'c>(
    orphan: &Orphan,
    catalog: &'c Catalog,
    system: &dyn ReadSystem,
) -> Option<&'c Entry> {
    let inverse = orphan.inverse.as_ref()?.resource().ok()?;
    let is_tree = inverse.behavior().pruning().is_some_and(Pruning::is_tree);
    let removed = inverse.behavior().effects().writes;
    let is_successor = |entry: &&Entry| {
        let rules = entry.resource.behavior().pruning();
        rules.is_some_and(|rules| rules.needs(&*inverse, system))
            || removed.iter().any(|effect| match effect {
                Effect::Object(..) => {
                    let effects = entry.resource.behavior().effects();
                    let is_used = entry
                        .resource
                        .behavior()
                        .pruning()
                        .is_some_and(Pruning::keeps_objects_in_use)
                        && !effects.removes
                        && effects.reads.contains(effect);
                    is_used || effects.provides.contains(effect) || declares_removed_part(entry, &*inverse, system)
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
    catalog.resources().find(is_successor)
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
    let edits_file = edited_file(&*entry.resource, system).is_some_and(|file| {
        resolves_to(&file, orphaned, system) || file.is_within(orphaned) && is_link(orphaned, system)
    });
    !effects.removes && (edits_file || effects.writes.iter().any(is_same))
}

fn is_link(path: &AbsPath, system: &dyn ReadSystem) -> bool {
    matches!(system.entry(path), Ok(Some(entry)) if matches!(entry.kind, PathKind::Symlink(_)))
}

/// Returns whether `entry` manages the file from which `removal` would delete a part, and declares content that
/// includes that part. The part must then stay: if the file has `.only_if_missing()`, no run would restore it.
fn declares_removed_part(entry: &Entry, removal: &dyn Resource, system: &dyn ReadSystem) -> bool {
    let (Some(rules), Some(file)) = (removal.behavior().pruning(), entry.as_kind::<File>()) else {
        return false;
    };
    edited_file(removal, system).is_some_and(|path| resolves_to(&path, file.path(), system))
        && file.text().is_some_and(|text| rules.removes_part_of(&text))
}

/// Returns a file that a resource edits but that its effects do not list, such as the SSH key file of a user.
fn edited_file(resource: &dyn Resource, system: &dyn ReadSystem) -> Option<AbsPath> {
    resource.behavior().pruning()?.edited_file(system)
}

/// Returns whether one of the two resources edits a file, and the other writes that file or a directory above it.
pub(crate) fn share_edited_file(one: &dyn Resource, other: &dyn Resource, system: &dyn ReadSystem) -> bool {
    [(one, other), (other, one)].into_iter().any(|(editor, writer)| {
        let file = edited_file(editor, system).or_else(|| editor.behavior().effects().edited_file());
        file.is_some_and(|file| {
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
    let edits_file = edited_file(&*entry.resource, system).is_some_and(|file| is_within(&file, top, system));
    !effects.removes && (edits_file || effects.writes.iter().any(is_in_tree))
}

fn managed_tree_contains(entry: &Entry, path: &AbsPath, system: &dyn ReadSystem) -> bool {
    let Some(tree) = entry.resource.behavior().pruning().filter(|rules| rules.is_tree()) else {
        return false;
    };
    let contains = |path: &AbsPath| tree.contains(path, system);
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
