//! Keeps the previous release of a path beside it, and brings it back. No content is copied.

use super::added_entries::Keep;
use super::artifacts::{finish_old_directory, move_into_place};
use super::errors::kernel_error;
use super::files::Files;
use super::root::TrailingLink;
use super::temp_name::temp_name;
use crate::model::{SystemError, archive_marker, previous_release};
use crate::words::AbsPath;
use rustix::fs::{AtFlags, FileType, Mode};
use rustix::io::Errno;

type Result<T> = std::result::Result<T, SystemError>;

/// Links a file to its previous release. For a directory, creates an empty one, which the next archive fills with the
/// entries that it replaces. An existing previous release stays.
pub(super) fn keep(files: &Files, path: &AbsPath) -> Result<bool> {
    let action = "keep the previous release of";
    let entry = files.root().look_up_to_change(action, path, TrailingLink::Stay)?;
    let previous = previous_release(path)?;

    let kept = match entry.kind() {
        Some(FileType::RegularFile) => {
            rustix::fs::linkat(&entry, &entry.name, &entry, previous.file_name(), AtFlags::empty())
        }
        Some(FileType::Directory) if archive_marker(&entry.path)?.as_path().exists() => {
            rustix::fs::mkdirat(&entry, previous.file_name(), Mode::RWXU)
        }
        _ => return Ok(false),
    };
    match kept {
        Ok(()) | Err(Errno::EXIST) => Ok(true),
        Err(error) => Err(kernel_error(action, path, error)),
    }
}

/// Moves the previous release to `path`. A directory takes over the entries that no archive has brought.
pub(super) fn restore(files: &Files, path: &AbsPath, keep: Keep<'_>) -> Result<bool> {
    let action = "restore the previous release of";
    let failed = |error| kernel_error(action, path, error);
    let look_up = |path| files.root().look_up_to_change(action, path, TrailingLink::Stay);
    let previous = previous_release(path)?;
    let (entry, previous) = (look_up(path)?, look_up(&previous)?);
    let rename_previous = |name: &str| rustix::fs::renameat(&previous, &previous.name, &entry, name).map_err(failed);

    match previous.kind() {
        Some(FileType::RegularFile) => rename_previous(&entry.name)?,
        // A directory without a marker is incomplete.
        Some(FileType::Directory) if archive_marker(&previous.path)?.as_path().exists() => {
            files.require_trusted_parent(path, &entry)?;
            // Under a temporary name, the next run finds the added entries if this one is cut off.
            let temp = temp_name(&entry.name).map_err(failed)?;
            rename_previous(&temp)?;
            let rename = |from: &str, to: &str, flags| rustix::fs::renameat_with(&entry, from, &entry, to, flags);
            move_into_place(&entry, &temp, rename).map_err(failed)?;
            finish_old_directory(&entry.path.as_path().with_file_name(temp), &entry.path, false, keep)?;
        }
        _ => return Ok(false),
    }
    files.flush_directory(&entry, path).map(|()| true)
}
