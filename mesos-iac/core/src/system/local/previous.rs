//! Keeps the previous release of a path, and brings it back. No content is copied.

use super::added_entries::{INCOMPLETE, Keep};
use super::artifacts::{finish_leftovers, move_into_place};
use super::errors::{kernel_error, path_error, reason};
use super::files::Files;
use super::root::TrailingLink;
use super::temp_name::temp_name;
use crate::model::{FileWrite, Sha256Digest, SystemError, archive_marker};
use crate::state::STATE_DIRECTORY;
use crate::words::AbsPath;
use rustix::fs::{AtFlags, CWD, FileType, Mode};
use std::os::unix::fs::MetadataExt as _;

type Result<T> = std::result::Result<T, SystemError>;

/// Returns the places for the previous release of `path`. No program finds it in the state directory, but only the place
/// beside the path is always on the same mount.
fn list_places(path: &AbsPath) -> Option<[AbsPath; 2]> {
    let hidden = format!(
        "{STATE_DIRECTORY}/release-{}",
        Sha256Digest::of(path.as_str().as_bytes())
    );
    let beside = path
        .parent()?
        .join(&format!(".{}.mesos-iac-previous~", path.file_name()));
    Some([AbsPath::new(hidden).ok()?, beside.ok()?])
}

/// Returns the previous release of a path whose links are resolved.
pub(super) fn find(path: &AbsPath) -> Option<AbsPath> {
    let mut places = list_places(path)?.into_iter();
    places.find(|place| place.as_path().symlink_metadata().is_ok())
}

/// Returns a text that tells the release at `path` from others: the marker of an archive, or the inode of a file.
pub(super) fn identify(path: &AbsPath) -> Option<String> {
    let metadata = path.as_path().metadata().ok()?;
    match metadata.is_dir() {
        true => std::fs::read_to_string(archive_marker(path).ok()?.as_path()).ok(),
        false => Some(format!("{} {}", metadata.ino(), metadata.len())),
    }
}

/// Links a file to its previous release. For a directory, creates an empty one, which the next archive fills with the
/// entries that it replaces. An existing previous release stays. Returns the identity of the release.
pub(super) fn keep(files: &Files, path: &AbsPath) -> Result<Option<String>> {
    let action = "keep the previous release of";
    let entry = files.root().look_up_to_change(action, path, TrailingLink::Stay)?;
    let Some([hidden, beside]) = list_places(&entry.path).filter(|_| find(&entry.path).is_none()) else {
        return Ok(find(&entry.path).and_then(|previous| identify(&previous).or_else(|| identify(path))));
    };

    match entry.kind() {
        Some(FileType::RegularFile) => {
            rustix::fs::linkat(&entry, &entry.name, &entry, beside.file_name(), AtFlags::empty())
        }
        Some(FileType::Directory) if archive_marker(&entry.path)?.as_path().exists() => {
            rustix::fs::mkdirat(&entry, beside.file_name(), Mode::RWXU)
        }
        _ => return Ok(None),
    }
    .map_err(|error| kernel_error(action, path, error))?;
    rustix::fs::renameat(&entry, beside.file_name(), CWD, hidden.as_path()).ok();
    Ok(identify(path))
}

pub(super) fn discard(files: &Files, path: &AbsPath) -> Result<()> {
    let action = "delete the previous release of";
    let entry = files.root().look_up_to_change(action, path, TrailingLink::Stay);
    let previous = find(entry.as_ref().map_or(path, |entry| &entry.path));
    previous.map_or(Ok(()), |previous| files.remove_tree(&previous))
}

/// Moves the previous release to `path`. A directory takes over the entries that no archive has brought.
pub(super) fn restore(files: &Files, path: &AbsPath, keep: Keep<'_>) -> Result<bool> {
    let action = "restore the previous release of";
    let failed = |error| kernel_error(action, path, error);
    let entry = files.root().look_up_to_change(action, path, TrailingLink::Stay)?;
    let is_directory = entry.kind() == Some(FileType::Directory);
    if is_directory {
        files.require_trusted_parent(path, &entry)?;
        finish_leftovers(&entry, false, keep)?;
    }
    let Some(previous) = find(&entry.path) else {
        return Ok(false);
    };
    let rename_previous = |name: &str| rustix::fs::renameat(CWD, previous.as_path(), &entry, name).map_err(failed);

    if !is_directory {
        rename_previous(&entry.name)?;
        // A rename between two links of one file keeps both.
        files.remove(&previous)?;
        return files.flush_directory(&entry, path).map(|()| true);
    }

    // The directory stays empty if no archive has replaced the release.
    let marker = archive_marker(&previous)?;
    if !marker.as_path().exists() {
        return Ok(false);
    }
    let text = std::fs::read(marker.as_path()).map_err(|error| path_error(action, path, reason(&error)))?;
    let mark =
        |directory: &AbsPath, text| files.write_file(&archive_marker(directory)?, &FileWrite::new(text), &|_| Ok(()));

    // These are the last steps of unpacking, so the next run completes them in the same way.
    let temp = temp_name(&entry.name).map_err(failed)?;
    mark(&previous, INCOMPLETE)?;
    rename_previous(&temp)?;
    let rename = |from: &str, to: &str, flags| rustix::fs::renameat_with(&entry, from, &entry, to, flags);
    move_into_place(&entry, &temp, rename).map_err(failed)?;
    files.flush_directory(&entry, path)?;
    finish_leftovers(&entry, false, keep)?;
    mark(&entry.path, &text).map(|()| true)
}
