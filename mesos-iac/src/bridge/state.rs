//! Saves the bridge's state between runs, locks out concurrent runs, and replaces files atomically.

use super::BridgeError;
use crate::words::AbsPath;
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_core::internal::FileLock;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fs::{File, OpenOptions};
use std::io::Write as _;
use std::os::unix::fs::{DirBuilderExt as _, OpenOptionsExt as _};
use std::path::{Path, PathBuf};

/// Version of the state file format that this release reads and writes. See [`State::format`].
const STATE_FORMAT: u32 = 1;

/// State that the bridge saves between runs: the installed HAProxy configuration and its ports.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct State {
    /// Version of this file format.
    pub(super) format: u32,
    /// SHA-256 digest of the installed HAProxy configuration, in hexadecimal.
    pub(super) file: String,
    /// `true` if HAProxy was reloaded after the configuration was installed.
    pub(super) is_loaded: bool,
    /// Ports on which HAProxy may be listening. Between installing a new configuration and reloading HAProxy, this set
    /// holds the ports of both the old and the new configuration.
    pub(super) ports: BTreeSet<u16>,
}

impl State {
    pub(super) fn new(file: String, is_loaded: bool, ports: BTreeSet<u16>) -> Self {
        Self {
            format: STATE_FORMAT,
            file,
            is_loaded,
            ports,
        }
    }

    /// Reads the state that the last run saved. Returns `None` if the file is missing or invalid. The caller then
    /// reloads HAProxy, which may still be running an old configuration.
    pub(super) fn read(directory: &AbsPath) -> Option<Self> {
        let text = std::fs::read_to_string(directory.as_path().join("state.json")).ok()?;
        let state: Self = serde_json::from_str(&text).ok()?;
        (state.format == STATE_FORMAT).then_some(state)
    }

    /// Writes the state to `state.json` in `directory`, replacing the file atomically.
    pub(super) fn write(&self, directory: &AbsPath) -> Result<(), BridgeError> {
        let path = directory.as_path().join("state.json");
        let json = serde_json::to_string(self).map_err(|error| file_error("write", &path, &error.into()))?;
        let temporary = temporary_path(&path);
        write_new_file(&temporary, json.as_bytes(), 0o600)?;
        replace_atomically(&temporary, &path)
    }
}

/// File with the IDs of the fit tasks, one per line. Marathon forgets its verdicts in an election.
const FIT_TASKS: &str = "fit-tasks";

pub(super) fn read_fit_tasks(directory: &AbsPath) -> BTreeSet<String> {
    let text = std::fs::read_to_string(directory.as_path().join(FIT_TASKS)).unwrap_or_default();
    text.lines().map(str::to_owned).collect_tree()
}

pub(super) fn write_fit_tasks(directory: &AbsPath, ids: &BTreeSet<String>) -> Result<(), BridgeError> {
    let path = directory.as_path().join(FIT_TASKS);
    let text: String = ids.iter().flat_map(|id| [id, "\n"]).collect();

    let temporary = temporary_path(&path);
    write_new_file(&temporary, text.as_bytes(), 0o600)?;
    replace_atomically(&temporary, &path)
}

/// A lock that keeps other runs of the bridge from starting. Dropping the value releases the lock.
pub(super) struct Lock(#[expect(dead_code, reason = "it is held, and never read")] FileLock);

impl Lock {
    /// Creates the state directory if necessary, and locks the file named `lock` in that directory. Fails at once if
    /// another run has the lock.
    pub(super) fn acquire(directory: &AbsPath) -> Result<Self, BridgeError> {
        std::fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(directory.as_path())
            .map_err(|error| file_error("create the directory", directory.as_path(), &error))?;
        let path = directory.as_path().join("lock");
        let file = OpenOptions::new()
            .write(true)
            .create(true)
            .truncate(false)
            .mode(0o600)
            .open(&path)
            .map_err(|error| file_error("open", &path, &error))?;
        match FileLock::try_take(file) {
            Ok(Ok(lock)) => Ok(Self(lock)),
            Ok(Err(_)) => Err(BridgeError::Busy { path }),
            Err(error) => Err(file_error("lock", &path, &error)),
        }
    }
}

/// Returns the temporary path for the new content of `path`: `.NAME.new` in the same directory. HAProxy ignores this
/// file even if it loads the whole directory, because it reads only `.cfg` files whose names do not start with a dot.
pub(super) fn temporary_path(path: &Path) -> PathBuf {
    let name = path.file_name().unwrap_or_default().to_string_lossy();
    path.with_file_name(format!(".{name}.new"))
}

/// Creates a file and syncs it to disk, after removing any existing file at `path`. The caller must hold the bridge's
/// `Lock`. Otherwise, this function could remove a file that another run is still writing.
pub(super) fn write_new_file(path: &Path, content: &[u8], mode: u32) -> Result<(), BridgeError> {
    // Remove any file that an interrupted run left behind.
    std::fs::remove_file(path).ok();
    let result = OpenOptions::new()
        .write(true)
        .create_new(true)
        .mode(mode)
        .open(path)
        .and_then(|mut file| {
            file.write_all(content)?;
            file.sync_all()
        });
    result.map_err(|error| file_error("write", path, &error))
}

/// Replaces `path` with `temporary` and syncs the directory. After a crash, the file has either the old or the new
/// content.
pub(super) fn replace_atomically(temporary: &Path, path: &Path) -> Result<(), BridgeError> {
    let result = std::fs::rename(temporary, path).and_then(|()| match path.parent() {
        Some(directory) => File::open(directory)?.sync_all(),
        None => Ok(()),
    });
    result.map_err(|error| file_error("replace", path, &error))
}

pub(super) fn file_error(action: &'static str, path: &Path, error: &std::io::Error) -> BridgeError {
    BridgeError::File {
        action,
        path: path.to_owned(),
        why: error.to_string(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn state_with_unknown_format_is_ignored() {
        let directory = tempfile::tempdir().unwrap();
        let path = AbsPath::new(directory.path().to_str().unwrap()).unwrap();
        assert_eq!(State::read(&path), None);
        let state = State::new("00".to_owned(), true, BTreeSet::from([80]));
        state.write(&path).unwrap();
        assert_eq!(State::read(&path), Some(state));
        let file = directory.path().join("state.json");
        // This JSON is a state file from an earlier release and must stay readable. Do not update it when the format
        // changes.
        std::fs::write(&file, r#"{"format":1,"file":"00","is_loaded":false,"ports":[80]}"#).unwrap();
        assert!(State::read(&path).is_some());
        std::fs::write(&file, r#"{"format":2,"file":"00","is_loaded":false,"ports":[80]}"#).unwrap();
        assert_eq!(State::read(&path), None);
    }

    #[test]
    fn lock_prevents_a_second_run() {
        let directory = tempfile::tempdir().unwrap();
        let path = AbsPath::new(directory.path().join("a/b").to_str().unwrap()).unwrap();
        let lock = Lock::acquire(&path).unwrap();
        assert!(matches!(Lock::acquire(&path), Err(BridgeError::Busy { .. })));
        drop(lock);
        Lock::acquire(&path).unwrap();
    }
}
