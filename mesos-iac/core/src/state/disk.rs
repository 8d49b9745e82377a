//! Crash-safe operations on the files in the state directory.

use super::error::StateError;
use crate::atomic_file::{self, PRIVATE};
use crate::os;
use std::fs::{File, OpenOptions};
use std::io::{self, Write as _};
use std::os::unix::fs::OpenOptionsExt as _;
use std::path::Path;

/// Extension of temporary files. Each one is renamed to its final name once it is completely written.
const TEMP_EXTENSION: &str = "new";

/// Replaces a file atomically and flushes it: after a crash, either the old or the new file exists.
pub(crate) fn replace_atomically(path: &Path, content: &[u8]) -> Result<(), StateError> {
    // No other run can be writing the draft: callers either hold the host's lock or pass a unique `path`.
    let draft = path.with_extension(TEMP_EXTENSION);
    atomic_file::replace_through(&draft, path, PRIVATE, content).map_err(|error| io_error("write", path, &error))
}

/// Appends lines to an existing file and flushes them.
pub(super) fn append(path: &Path, text: &[u8]) -> Result<(), StateError> {
    let append = || -> io::Result<()> {
        let mut file = OpenOptions::new().append(true).mode(0o600).open(path)?;
        let length = file.metadata()?.len();
        let written = file.write_all(text).and_then(|()| os::sync_data(&file));
        if written.is_err() {
            // Remove the partly written line, because the next appended line would be joined to it and become
            // unreadable.
            file.set_len(length)?;
        }
        written
    };
    append().map_err(|error| io_error("write", path, &error))
}

/// Serializes each item as one line.
pub(super) fn json_lines(items: &[impl serde::Serialize]) -> serde_json::Result<Vec<u8>> {
    let mut text = Vec::new();
    for item in items {
        serde_json::to_writer(&mut text, item)?;
        text.push(b'\n');
    }
    Ok(text)
}

/// Removes a file and flushes its directory.
pub(super) fn remove(path: &Path) -> Result<(), StateError> {
    let removed = std::fs::remove_file(path).and_then(|()| sync_parent_directory(path));
    removed.map_err(|error| io_error("remove", path, &error))
}

/// Maximum number of backup copies that are kept of a damaged file.
const MAX_DAMAGED_COPIES: usize = 9;

/// Copies a damaged file to the first unused name among `NAME.damaged`, `NAME.damaged-2` and so on. Does nothing if an
/// identical copy exists. If [`MAX_DAMAGED_COPIES`] copies already exist, overwrites the last one.
pub(super) fn back_up_damaged(path: &Path) -> Result<(), StateError> {
    let Some(content) = read(path)? else { return Ok(()) };
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    for number in 1..=MAX_DAMAGED_COPIES {
        let copy = path.with_file_name(match number {
            1 => format!("{name}.damaged"),
            number => format!("{name}.damaged-{number}"),
        });
        match read(&copy)? {
            Some(stored) if stored == content => break,
            Some(_) if number < MAX_DAMAGED_COPIES => {}
            _ => return replace_atomically(&copy, &content),
        }
    }
    Ok(())
}

/// Removes temporary files that interrupted runs left behind. The caller must hold the host's lock.
pub(super) fn remove_temp_files(directory: &Path) -> Result<(), StateError> {
    let remove_all = || -> io::Result<()> {
        for entry in std::fs::read_dir(directory)? {
            let path = entry?.path();
            if path.extension().is_some_and(|extension| extension == TEMP_EXTENSION) {
                std::fs::remove_file(path)?;
            }
        }
        Ok(())
    };
    remove_all().map_err(|error| io_error("clean up", directory, &error))
}

/// Flushes a file's directory, so that the file's creation, renaming or removal survives a crash.
pub(crate) fn sync_parent_directory(path: &Path) -> io::Result<()> {
    match path.parent() {
        Some(directory) => os::sync_all(&File::open(directory)?),
        None => Ok(()),
    }
}

/// Returns the content of a file, or `None` if it doesn't exist.
pub(super) fn read(path: &Path) -> Result<Option<Vec<u8>>, StateError> {
    match std::fs::read(path) {
        Ok(content) => Ok(Some(content)),
        Err(error) if error.kind() == io::ErrorKind::NotFound => Ok(None),
        Err(error) => Err(io_error("read", path, &error)),
    }
}

pub(super) fn io_error(action: &str, path: &Path, error: &io::Error) -> StateError {
    StateError::Io {
        action: action.to_owned(),
        file: path.display().to_string(),
        why: error.to_string(),
    }
}
