//! The changes that `apply` makes on a host that pulls, and the lock that keeps pushes and pulls apart.

use super::disk::{self, io_error};
use super::history::RunOrigin;
use super::{Holder, StateError};
use crate::collect::CollectTree as _;
use crate::file_lock::FileLock;
use crate::model::Ledger;
use crate::words::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, File};
use std::io;
use std::path::{Path, PathBuf};
use std::time::{Duration, Instant, SystemTime};

/// Directory in the state of a host that exists while the host pulls.
pub(crate) const PULL_DIRECTORY: &str = "pull";

/// User of all runs that a host starts by itself. The names of people contain `@`.
pub(crate) const PULL_USER: &str = "mesos-iac-pull.service";

pub(crate) const PULL_STATE_FILE: &str = "state.json";
pub(crate) const PAUSE_FILE: &str = "pause.json";
const LOG_FILE: &str = "pushes.jsonl";
const DECLARATIONS_FILE: &str = "declarations.json";

/// Empty file whose time is that of the latest push with drains.
const DRAINS_FILE: &str = "drains";

/// Time for which a push waits for a pull. In a large cluster, some host is always checking for drift.
const PUSH_PATIENCE: Duration = Duration::from_secs(60);

/// Some of the changes of one push.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PushRecord {
    pub(crate) origin: RunOrigin,
    pub(crate) resources: BTreeSet<ResourceId>,
}

impl PushRecord {
    pub(crate) fn new(origin: &RunOrigin, resources: BTreeSet<ResourceId>) -> Self {
        Self {
            origin: origin.clone(),
            resources,
        }
    }
}

/// The fields of [`PULL_STATE_FILE`] that concern a push.
#[derive(Default, Deserialize)]
#[serde(default)]
struct PauseState {
    pause: Option<StoredPause>,
    freeze: Option<StoredPause>,
    clock_offset: i64,
}

#[derive(Deserialize)]
struct StoredPause {
    author: String,
    reason: String,
    until: u64,
}

#[derive(Debug)]
pub(crate) struct PushLog {
    state: PathBuf,
    directory: PathBuf,
}

impl PushLog {
    pub(crate) fn of(state: &Path) -> Self {
        Self {
            state: state.to_owned(),
            directory: state.join(PULL_DIRECTORY),
        }
    }

    /// Keeps pulls out. Returns `None` if the host does not pull.
    pub(crate) fn lock_for_push(&self) -> Result<Option<FileLock>, StateError> {
        let mut directory = match File::open(&self.directory) {
            Ok(directory) => directory,
            Err(_) if !self.directory.exists() => return Ok(None),
            Err(error) => return Err(io_error("open", &self.directory, &error)),
        };
        let started = Instant::now();
        while started.elapsed() < PUSH_PATIENCE {
            match FileLock::try_share(directory).map_err(|error| io_error("lock", &self.directory, &error))? {
                Ok(lock) => return Ok(Some(lock)),
                Err(locked) => directory = locked,
            }
            std::thread::sleep(Duration::from_millis(20));
        }
        Err(StateError::Locked(Holder::at_work(&self.state)))
    }

    /// Describes the pause or the freeze of the host, as its latest tick or `mesos-iac-agent pause` has stored it.
    pub(crate) fn describe_pause(&self) -> Option<String> {
        let read = |name: &str| fs::read(self.directory.join(name)).unwrap_or_default();
        let state: PauseState = serde_json::from_slice(&read(PULL_STATE_FILE)).unwrap_or_default();
        let own = serde_json::from_slice(&read(PAUSE_FILE)).ok();
        let now = (super::history::now() / 1000).saturating_add_signed(state.clock_offset);
        let mut pauses = [("frozen", state.freeze), ("paused", state.pause), ("paused", own)].into_iter();
        pauses.find_map(|(verb, pause)| {
            let StoredPause { author, reason, .. } = pause.filter(|pause| pause.until > now)?;
            Some(format!("{verb} by {author}: {reason}"))
        })
    }

    /// Keeps pushes and other pulls out. Returns `None` if one is in progress.
    pub(crate) fn lock_for_pull(&self) -> io::Result<Option<FileLock>> {
        Ok(FileLock::try_take(File::open(&self.directory)?)?.ok())
    }

    /// Returns a value that changes when a run, a drain or a revert changes the host.
    pub(crate) fn stamp(&self) -> [Option<SystemTime>; 2] {
        let modified = |file: PathBuf| fs::metadata(file).ok()?.modified().ok();
        let [log, drains] = [LOG_FILE, DRAINS_FILE].map(|name| modified(self.directory.join(name)));
        [log.max(drains), modified(self.state.join(super::store::LEDGER_FILE))]
    }

    /// Notes that a push may start or end a drain, which changes neither the log nor the ledger.
    pub(crate) fn note_drains(&self) {
        // After an error, the next check for drift reports the drains.
        disk::replace_atomically(&self.directory.join(DRAINS_FILE), b"").ok();
    }

    pub(crate) fn append(&self, record: PushRecord) -> Result<(), StateError> {
        let path = self.directory.join(LOG_FILE);
        if record.resources.is_empty() {
            Ok(())
        } else if path.exists() {
            // The first line break ends a line that a power failure has cut off.
            disk::append(&path, format!("\n{}\n", serde_json::json!(record)).as_bytes())
        } else {
            self.replace(&[record])
        }
    }

    /// Returns the readable records, oldest first.
    pub(crate) fn read(&self) -> Result<Vec<PushRecord>, StateError> {
        let content = disk::read(&self.directory.join(LOG_FILE))?.unwrap_or_default();
        Ok(content
            .split(|byte| *byte == b'\n')
            .filter_map(|line| serde_json::from_slice(line).ok())
            .collect())
    }

    pub(crate) fn replace(&self, records: &[PushRecord]) -> Result<(), StateError> {
        let path = self.directory.join(LOG_FILE);
        if records.iter().all(|record| record.resources.is_empty()) {
            return if path.exists() { disk::remove(&path) } else { Ok(()) };
        }
        let lines = disk::json_lines(records).map_err(|error| io_error("write", &path, &error.into()))?;
        disk::replace_atomically(&path, &lines)
    }

    /// Notes the digests of the applied declarations. A later difference reveals a push by an agent of an earlier
    /// release, which writes no records.
    pub(crate) fn remember_declarations(&self, ledger: &Ledger) {
        let path = self.directory.join(DECLARATIONS_FILE);
        if !path.exists() {
            let digests: Vec<_> = ledger.owned.iter().map(|(id, owned)| (id, &owned.desired)).collect();
            // After an error, the next check for drift tries again.
            disk::replace_atomically(&path, serde_json::json!(digests).to_string().as_bytes()).ok();
        }
    }

    /// Drops the noted digests before a run whose changes are known.
    pub(crate) fn forget_declarations(&self) {
        disk::remove(&self.directory.join(DECLARATIONS_FILE)).ok();
    }

    /// Records the differences from the noted digests as a push.
    pub(crate) fn detect_unrecorded_push(&self, ledger: &Ledger) -> Result<(), StateError> {
        let json = disk::read(&self.directory.join(DECLARATIONS_FILE))?.unwrap_or_default();
        let noted = serde_json::from_slice::<Vec<(ResourceId, Option<String>)>>(&json).ok();
        if let Some(noted) = noted.filter(|_| ledger.damage.is_none() && !ledger.owned.is_empty()) {
            let noted: BTreeMap<_, _> = noted.into_iter().collect_tree();
            let differs = |id: &&ResourceId| noted.get(*id) != ledger.owned.get(*id).map(|owned| &owned.desired);
            let resources: BTreeSet<_> = noted
                .keys()
                .chain(ledger.owned.keys())
                .filter(differs)
                .cloned()
                .collect_tree();
            if resources.is_empty() {
                return Ok(());
            }
            let origin = RunOrigin::new("apply", "a user of an older mesos-iac".to_owned());
            self.append(PushRecord { origin, resources })?;
        }
        self.forget_declarations();
        Ok(())
    }
}
