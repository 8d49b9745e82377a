//! The directory `pull` in the state of a host.

use super::Result;
use crate::file_lock::FileLock;
use crate::pull::format::Digest;
use crate::state::disk;
use crate::state::pushes::{PAUSE_FILE, PULL_DIRECTORY, PULL_STATE_FILE};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant};

pub(super) const SETTINGS: &str = "enrollment.json";
pub(super) const IDENTITY: &str = "key.json";
pub(super) const STATE: &str = PULL_STATE_FILE;
pub(super) const PAUSE: &str = PAUSE_FILE;
pub(super) const BUNDLES: &str = "bundles";
/// Link to the agent of the ticks.
pub(super) const CURRENT: &str = "current";
/// Link to the agent that has installed the current one.
pub(super) const PREVIOUS: &str = "previous";

pub(super) const NOT_ENROLLED: &str = "this host does not pull; run `enroll` of the cluster program";

/// The private key of a host, and the ID of the machine that has made it.
#[derive(Serialize, Deserialize)]
pub(super) struct Identity {
    pub(super) key: String,
    pub(super) machine: Option<String>,
}

#[derive(Debug, Clone)]
pub(super) struct PullDirectory {
    /// State directory of the host.
    pub(super) state: PathBuf,
    pub(super) path: PathBuf,
}

impl PullDirectory {
    pub(super) fn of(state: &Path) -> Self {
        Self {
            state: state.to_owned(),
            path: state.join(PULL_DIRECTORY),
        }
    }

    /// Returns the directory with a sealed bundle and its encrypted texts.
    pub(super) fn bundle(&self, digest: Digest) -> PathBuf {
        self.path.join(BUNDLES).join(digest.to_string())
    }

    /// Returns a file and its copy. Without the copy, damage would need a login to the host.
    pub(super) fn copies(&self, name: &str) -> [PathBuf; 2] {
        [self.path.join(name), self.path.join(format!("{name}.copy"))]
    }

    pub(super) fn load<T: DeserializeOwned>(&self, name: &str) -> Option<T> {
        self.copies(name)
            .iter()
            .find_map(|path| serde_json::from_slice(&fs::read(path).ok()?).ok())
    }

    pub(super) fn save(&self, name: &str, value: &impl Serialize) -> Result<()> {
        let json = serde_json::to_vec(value)?;
        Ok(self
            .copies(name)
            .iter()
            .rev()
            .try_for_each(|path| disk::replace_atomically(path, &json))?)
    }

    pub(super) fn remove(&self, name: &str) -> Result<()> {
        self.copies(name).iter().try_for_each(|path| remove(path))
    }

    /// Keeps other ticks out. Returns `None` if a tick takes longer than `patience`.
    pub(super) fn try_lock(&self, patience: Duration) -> Result<Option<FileLock>> {
        let (path, started) = (self.path.join("lock"), Instant::now());
        let mut file = match File::open(&path).or_else(|_| File::create(&path)) {
            Err(error) if error.kind() == ErrorKind::NotFound => return Err(NOT_ENROLLED.into()),
            opened => describe("lock", &path, opened)?,
        };
        loop {
            match describe("lock", &path, FileLock::try_take(file))? {
                Ok(lock) => return Ok(Some(lock)),
                Err(_) if started.elapsed() >= patience => return Ok(None),
                Err(locked) => file = locked,
            }
            std::thread::sleep(Duration::from_millis(10));
        }
    }

    pub(super) fn lock(&self) -> Result<FileLock> {
        let lock = self.try_lock(Duration::from_secs(60))?;
        Ok(lock.ok_or_else(|| format!("another pull is in progress; {}", super::LOCKED_HINT))?)
    }
}

/// Adds the action and the path to an error.
pub(super) fn describe<T>(action: &str, path: &Path, result: io::Result<T>) -> Result<T> {
    result.map_err(|error| format!("cannot {action} {}: {error}", path.display()).into())
}

pub(super) fn create_directory(path: &Path) -> Result<()> {
    describe(
        "create",
        path,
        DirBuilder::new().recursive(true).mode(0o700).create(path),
    )
}

/// Removes a file, a link or a tree if it exists.
pub(super) fn remove(path: &Path) -> Result<()> {
    match fs::symlink_metadata(path) {
        Ok(entry) if entry.is_dir() => describe("remove", path, fs::remove_dir_all(path)),
        Ok(_) => describe("remove", path, fs::remove_file(path)),
        Err(_) => Ok(()),
    }
}

pub(super) fn list(directory: &Path) -> Vec<PathBuf> {
    fs::read_dir(directory)
        .into_iter()
        .flatten()
        .flatten()
        .map(|entry| entry.path())
        .collect()
}

/// Creates or replaces a symbolic link atomically.
pub(super) fn set_link(link: &Path, target: &Path) -> Result<()> {
    let draft = link.with_extension("new");
    remove(&draft)?;
    let placed = std::os::unix::fs::symlink(target, &draft).and_then(|()| fs::rename(&draft, link));
    describe("write", link, placed.and_then(|()| disk::sync_parent_directory(link)))
}

/// Returns the content of a file, unless it is missing or damaged.
pub(super) fn read_intact(path: &Path, digest: Digest) -> Option<Vec<u8>> {
    fs::read(path).ok().filter(|content| Digest::of(content) == digest)
}
