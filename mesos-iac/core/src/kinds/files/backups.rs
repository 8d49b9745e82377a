//! Keeps numbered backups of the files that a run replaces or removes.

use super::existing_entry::create_parents;
use crate::kinds::prelude::*;
use std::sync::{MutexGuard, PoisonError};

/// Directory that holds all backups. A backup is not stored beside its original, because some programs read every file
/// in a directory and would read the backup too.
const BACKUP_DIRECTORY: &str = "/var/backups/mesos-iac";

fn backed_up_files(system: &dyn System) -> Option<MutexGuard<'_, Vec<AbsPath>>> {
    Some(system.backed_up_files()?.lock().unwrap_or_else(PoisonError::into_inner))
}

/// Lets each file get a backup again. A run calls this function when it starts.
pub(crate) fn start_new_backups(system: &dyn System) {
    if let Some(mut files) = backed_up_files(system) {
        files.clear();
    }
}

/// Runs `change`, with a backup if it is the first change of the file in this run. Backups of half-edited versions
/// would displace the original.
pub(in crate::kinds) fn with_backup(
    path: &AbsPath,
    limit: u16,
    system: &dyn System,
    change: impl FnOnce() -> Result<()>,
) -> Result<()> {
    if backed_up_files(system).is_some_and(|files| files.contains(path)) {
        return change();
    }
    back_up_and_change(path, limit, system, change)?;
    if let Some(mut files) = backed_up_files(system) {
        files.push(path.clone());
    }
    Ok(())
}

/// Backs up the file at `path`, runs `change`, and then removes all but the newest `limit` backups. If `path` is not an
/// existing file, only runs `change`.
fn back_up_and_change(
    path: &AbsPath,
    limit: u16,
    system: &dyn System,
    change: impl FnOnce() -> Result<()>,
) -> Result<()> {
    let source = system.resolve(path)?;
    if system.entry(&source)?.is_none_or(|entry| entry.kind != PathKind::File) {
        return change();
    }
    let top = AbsPath::new(BACKUP_DIRECTORY)?;
    let directory = top.join(path.as_str())?;
    let backup = |number: u64| directory.join(&number.to_string());
    let names = system.list(&directory)?.unwrap_or_default();
    let mut numbers: Vec<u64> = names.iter().filter_map(|name| name.parse().ok()).collect();
    numbers.sort_unstable();
    let newest = numbers.last().copied().unwrap_or(0);
    // Skip the backup if the newest backup already has the file's content. Otherwise, retries of a failing change would
    // create identical copies. The number of backups is limited, so these copies would displace the older backups.
    if system.digest(&backup(newest)?)? != system.digest(&source)? {
        let number = newest.saturating_add(1);
        let private = PathAttributes {
            mode: Some(Mode::SECRET),
            ..PathAttributes::UNMANAGED
        };
        create_parents(&backup(number)?, &top, system)?;
        system.copy_file(&source, &backup(number)?, &private)?;
        numbers.push(number);
    }
    change()?;
    for number in numbers.into_iter().rev().skip(limit.into()) {
        system.remove(&backup(number)?)?;
    }
    Ok(())
}
