//! Helpers for resources that consist of several files. The diffs of the files are merged into one diff, in which each
//! property is prefixed with the path of its file.

use super::file::path_digest;
use crate::kinds::File;
use crate::kinds::prelude::*;

/// Checks `file`, and adds its differences to `diff`. Each property name is prefixed with the file's path.
pub(in crate::kinds) fn compare(file: &File, diff: &mut Diff, system: &dyn ReadSystem) -> Result<()> {
    if let Check::Change(changes) = file.check(system)? {
        for change in changes.changes {
            diff.push(&property_name(file, &change.property), change.from, change.to);
        }
    }
    Ok(())
}

/// Applies those changes of the merged diff that belong to `file`. Returns whether there were any.
pub(in crate::kinds) fn apply(file: &File, diff: &Diff, system: &dyn System) -> Result<bool> {
    let prefix = property_name(file, "");
    let mut own = Diff::new();
    for change in &diff.changes {
        if let Some(property) = change.property.strip_prefix(&prefix) {
            own.push(property, change.from.clone(), change.to.clone());
        }
    }
    if own.is_empty() {
        return Ok(false);
    }
    file.apply(system, &own)?;
    Ok(true)
}

/// Calls the closure `change`, which writes `files` and then activates them. Restores the old files if the closure
/// fails. If the new files stayed, the next run would find them up to date and would not retry the activation.
pub(in crate::kinds) fn revert_on_error<'f>(
    files: impl Iterator<Item = &'f File>,
    system: &dyn System,
    change: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let before = files.map(|file| Ok((file.path(), system.read(file.path())?)));
    let before = before.collect::<Result<Vec<_>>>()?;
    let Err(error) = change() else { return Ok(()) };
    for (path, content) in before.into_iter().rev() {
        match content {
            _ if system.read(path)? == content => {}
            Some(content) => system.write_file(path, &FileWrite::new(&content))?,
            None => system.remove(path)?,
        }
    }
    Err(error)
}

/// Returns the digests of the files, separated by spaces.
pub(in crate::kinds) fn digest<'f>(
    files: impl IntoIterator<Item = &'f File>,
    system: &dyn ReadSystem,
) -> Result<String> {
    let digests = files.into_iter().map(|file| path_digest(system, file.path()));
    Ok(digests.collect::<Result<Vec<_>>>()?.join(" "))
}

fn property_name(file: &File, property: &str) -> String {
    format!("{} {property}", file.path())
}
