//! Keeps a sandbox from mixing up paths on a file system that ignores letter case, as that of a Mac usually does.

use std::collections::HashSet;
use std::fs;
use std::os::unix::fs::{DirEntryExt as _, MetadataExt as _};
use std::path::{Path, PathBuf};
use std::sync::{Mutex, PoisonError};

/// Returns whether the file system of a directory ignores letter case. The directory need not exist, and nothing is
/// written.
pub(crate) fn ignores_case(directory: &Path) -> bool {
    let directory = std::path::absolute(directory).unwrap_or_default();
    let Some(existing) = directory.ancestors().find(|path| path.is_dir()) else {
        return false;
    };
    // Try the entries first: the name of a mount point belongs to another file system.
    let entries = fs::read_dir(existing).into_iter().flatten().flatten();
    let mut paths = entries
        .map(|entry| entry.path())
        .chain(existing.ancestors().map(Path::to_owned));
    paths.find_map(|path| has_any_case(&path)).unwrap_or(false)
}

/// Returns whether a path also opens with another case of its name, or `None` if the name has no letters.
fn has_any_case(path: &Path) -> Option<bool> {
    let name = path.file_name()?.to_str()?;
    let mut spellings = [name.to_ascii_uppercase(), name.to_ascii_lowercase()].into_iter();
    let other = spellings.find(|other| other != name)?;
    let is_listed = || {
        let mut entries = path
            .parent()
            .and_then(|parent| fs::read_dir(parent).ok())
            .into_iter()
            .flatten();
        entries.any(|entry| entry.is_ok_and(|entry| entry.file_name() == *other))
    };
    Some(path.with_file_name(&other).symlink_metadata().is_ok() && !is_listed())
}

/// Describes two paths that the file system takes for one, and the remedy.
pub(crate) fn describe_collision(one: &Path, other: &Path) -> String {
    format!(
        "{} and {} differ only in letter case, which this file system ignores; put the sandbox on a case-sensitive \
         volume",
        one.display(),
        other.display()
    )
}

/// The paths that have been seen in the listing of their directory, with their inodes.
#[derive(Debug, Default)]
pub(crate) struct Spellings(Mutex<HashSet<(PathBuf, u64)>>);

impl Spellings {
    /// Checks that each existing part of `path` below `top` is stored with the same letter case.
    pub(crate) fn check(&self, top: &Path, path: &Path) -> Result<(), String> {
        let mut seen = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let (mut directory, mut shown) = (top.to_owned(), PathBuf::from("/"));
        for name in path.strip_prefix("/").unwrap_or(path) {
            let current = directory.join(name);
            let Ok(metadata) = current.symlink_metadata() else {
                break;
            };
            if !seen.contains(&(current.clone(), metadata.ino())) {
                let entries: Vec<_> = fs::read_dir(&directory).into_iter().flatten().flatten().collect();
                seen.extend(entries.iter().map(|entry| (entry.path(), entry.ino())));
                let names: Vec<_> = entries.iter().map(fs::DirEntry::file_name).collect();
                let folded = name.to_string_lossy().to_lowercase();
                let stored = names
                    .iter()
                    .find(|stored| stored.to_string_lossy().to_lowercase() == folded);
                if let Some(stored) = stored.filter(|_| !names.iter().any(|stored| stored == name)) {
                    return Err(describe_collision(&shown.join(name), &shown.join(stored)));
                }
            }
            directory = current;
            shown.push(name);
        }
        Ok(())
    }
}
