//! The directory `history` in the state of a host, with one file per run.
//!
//! A run starts in `open`, and moves to an archive when its result is final. Each archive has its own limits, so runs
//! without changes never push out runs with changes.

use super::entries::{LogEntry, RunProgress};
use super::held_secrets;
use super::query::{HistoryItem, HistoryQuery};
use super::record::{RunOrigin, RunRecord, RunResult};
use super::run_log::RunLog;
use crate::collect::CollectTree as _;
use rustix::fs::{FlockOperation, Mode, OFlags, flock};
use rustix::io::Errno;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::{self, DirBuilder, File};
use std::io::{self, ErrorKind, Read as _};
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::Duration;

const OPEN_RUNS: &str = "open";
const SECRETS_FILE: &str = "secrets.jsonl";
pub(super) const MAX_FILE_BYTES: usize = 4 << 20;

struct Archive {
    name: &'static str,
    max_runs: usize,
    max_bytes: u64,
}

const CHANGED: Archive = Archive {
    name: "changed",
    max_runs: 1000,
    max_bytes: 16 << 20,
};
const FAILED: Archive = Archive {
    name: "failed",
    max_runs: 200,
    max_bytes: 4 << 20,
};
const UNCHANGED: Archive = Archive {
    name: "unchanged",
    max_runs: 50,
    max_bytes: 4 << 20,
};

/// All directories with runs. `open` comes first, so that a reader cannot miss a run that is being archived.
const RUN_DIRECTORIES: [&str; 4] = [OPEN_RUNS, CHANGED.name, FAILED.name, UNCHANGED.name];

#[derive(Debug, Clone)]
pub(crate) struct HistoryDirectory {
    path: PathBuf,
    /// False for a sandbox, which neither flushes records nor writes to the system journal of its machine.
    pub(super) is_real_host: bool,
}

impl HistoryDirectory {
    pub(crate) fn new(state: &Path, is_real_host: bool) -> Self {
        Self {
            path: state.join("history"),
            is_real_host,
        }
    }

    pub(crate) fn path(&self) -> &Path {
        &self.path
    }

    pub(crate) fn start_run(&self, record: RunRecord) -> RunLog {
        let open = self.path.join(OPEN_RUNS);
        // After an error, the log cannot create its file, and reports that.
        create_directory(&open).ok();
        RunLog::create(self, open.join(file_name(&record.origin)), record)
    }

    /// Continues the record of a run after its reboot. Another run may have archived the record in the meantime.
    pub(crate) fn resume_run(&self, origin: &RunOrigin) -> Option<RunLog> {
        let name = file_name(origin);
        let mut paths = RUN_DIRECTORIES
            .iter()
            .flat_map(|directory| self.list(directory).unwrap_or_default());
        let found = paths.find(|path| path.to_string_lossy().ends_with(&name))?;
        let path = self.path.join(OPEN_RUNS).join(name);
        fs::rename(found, &path).ok()?;
        let log = self.reopen_patiently(&path)?;
        log.append(LogEntry::Resumed);
        Some(log)
    }

    /// Reopens a record even if a reader is testing its lock at this moment.
    fn reopen_patiently(&self, path: &Path) -> Option<RunLog> {
        RunLog::reopen(self, path).ok()?.or_else(|| {
            std::thread::sleep(Duration::from_millis(20));
            RunLog::reopen(self, path).ok()?
        })
    }

    /// Archives the records that killed runs have left open. Keeps unconfirmed runs open if `may_revert` is set.
    pub(crate) fn close_abandoned_runs(&self, may_revert: bool) {
        for path in self.list(OPEN_RUNS).unwrap_or_default() {
            // After an error, the record stays open and readable.
            let _closed = match RunLog::reopen(self, &path) {
                Ok(Some(log)) if log.is_armed() && may_revert => Ok(()),
                Ok(Some(log)) if log.is_armed() => self.archive(&path, None),
                Ok(Some(log)) => {
                    if matches!(log.result(), RunResult::Running | RunResult::Rebooting) {
                        log.append(LogEntry::Ended {
                            result: RunResult::Interrupted,
                            time: None,
                        });
                    }
                    log.close()
                }
                Ok(None) => Ok(()),
                Err(error) if error.kind() == ErrorKind::UnexpectedEof => remove_unless_new(&path),
                Err(_) => self.archive(&path, None),
            };
        }
    }

    /// Adds the confirmation or the revert to the run that awaits one.
    pub(crate) fn close_unconfirmed_run(&self, entries: &[LogEntry]) {
        for path in self.list(OPEN_RUNS).unwrap_or_default() {
            if let Some(log) = self.reopen_patiently(&path).filter(RunLog::is_armed) {
                for entry in entries {
                    log.append(entry.clone());
                }
                // A confirmation or a revert must not fail because of its record.
                log.close().ok();
            }
        }
    }

    /// Moves a file to its archive, and removes the oldest files there. Without a `record`, changes are assumed.
    pub(super) fn archive(&self, path: &Path, record: Option<&RunRecord>) -> io::Result<()> {
        let archive = match record {
            Some(record) if record.is_idle_repair() => return fs::remove_file(path),
            Some(record) if record.is_idle() => UNCHANGED,
            Some(record) if !record.has_changes() => FAILED,
            _ => CHANGED,
        };
        let directory = self.path.join(archive.name);
        create_directory(&directory)?;
        // Files are numbered, so that a wrong clock cannot make a new run the oldest.
        let numbered = |path: PathBuf| Some((path.file_name()?.to_str()?.split_once('-')?.0.parse().ok()?, path));
        let older: BTreeSet<(u64, PathBuf)> = self.list(archive.name)?.into_iter().filter_map(numbered).collect_tree();
        let number = older.last().map_or(1, |(last, _)| last.saturating_add(1));
        let size = |path: &Path| fs::symlink_metadata(path).map_or(0, |file| file.len().min(MAX_FILE_BYTES as u64));
        let mut bytes = size(path);
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        fs::rename(path, directory.join(format!("{number:08}-{name}")))?;
        for ((_, path), runs) in older.iter().rev().zip(2..) {
            bytes += size(path);
            if runs > archive.max_runs || bytes > archive.max_bytes {
                fs::remove_file(path).ok();
            }
        }
        Ok(())
    }

    /// Records that the host holds these secrets. Returns the file if it has new names, which are not flushed yet.
    pub(crate) fn hold_secrets(&self, names: &BTreeSet<String>, time: u64) -> io::Result<Option<File>> {
        let file = held_secrets::update(&self.path.join(SECRETS_FILE), names, time)?;
        Ok(file.filter(|_| self.is_real_host))
    }

    /// Answers a query without locking the host or changing anything.
    pub(crate) fn read(&self, query: &HistoryQuery) -> Vec<HistoryItem> {
        let HistoryQuery::Runs(filter) = query else {
            return held_secrets::read(&self.path.join(SECRETS_FILE));
        };
        let (mut records, mut items) = (BTreeMap::new(), Vec::new());
        for name in RUN_DIRECTORIES {
            let paths = self
                .list(name)
                .map_err(|error| items.push(damage(&self.path.join(name), error)));
            for path in paths.unwrap_or_default() {
                match read_run(&path) {
                    Ok(Some(progress)) => {
                        if progress.damaged_lines > 0 {
                            items.push(damage(&path, "some lines are damaged"));
                        }
                        records.insert(progress.record.origin.clone(), progress.to_record());
                    }
                    Ok(None) if name == CHANGED.name => items.push(damage(&path, "empty record")),
                    Err(error) if error.kind() != ErrorKind::NotFound => items.push(damage(&path, error)),
                    _ => {}
                }
            }
        }
        let selected = filter.select(records.into_values());
        items.extend(selected.into_iter().map(|record| HistoryItem::Run(Box::new(record))));
        items
    }

    /// Returns the files of the finished runs that have changed or failed something, by their names.
    pub(crate) fn eventful_runs(&self) -> io::Result<BTreeMap<String, PathBuf>> {
        let paths = self.list(CHANGED.name)?.into_iter().chain(self.list(FAILED.name)?);
        Ok(paths
            .filter_map(|path| Some((path.file_name()?.to_str()?.to_owned(), path)))
            .collect_tree())
    }

    /// Returns the origin of the newest run that has changed the host, unless the host has pulled that run.
    pub(crate) fn last_push(&self) -> Option<RunOrigin> {
        let origin = Self::read_record(self.list(CHANGED.name).ok()?.last()?)?.origin;
        (origin.command == "apply").then_some(origin)
    }

    /// Returns the runs whose result is not final.
    pub(crate) fn open_runs(&self) -> Vec<RunRecord> {
        let paths = self.list(OPEN_RUNS).unwrap_or_default();
        paths.iter().filter_map(|path| Self::read_record(path)).collect()
    }

    /// Returns the run in a file, or `None` if the file is unreadable.
    pub(crate) fn read_record(path: &Path) -> Option<RunRecord> {
        Some(read_run(path).ok()??.to_record())
    }

    fn list(&self, directory: &str) -> io::Result<BTreeSet<PathBuf>> {
        match fs::read_dir(self.path.join(directory)) {
            Err(error) if error.kind() == ErrorKind::NotFound => Ok(BTreeSet::new()),
            entries => entries?
                .filter(|entry| {
                    !entry
                        .as_ref()
                        .is_ok_and(|entry| crate::os::is_finder_file(entry.file_name()))
                })
                .map(|entry| Ok(entry?.path()))
                .collect_tree(),
        }
    }
}

fn file_name(origin: &RunOrigin) -> String {
    let id: String = origin.id.chars().filter(char::is_ascii_alphanumeric).take(64).collect();
    format!("{id}.jsonl")
}

/// Removes an empty record, unless its run may be just about to lock it.
fn remove_unless_new(path: &Path) -> io::Result<()> {
    match fs::metadata(path)?.modified()?.elapsed() {
        Ok(age) if age < Duration::from_secs(60) => Ok(()),
        _ => fs::remove_file(path),
    }
}

fn read_run(path: &Path) -> io::Result<Option<RunProgress>> {
    let file = open_file(path, OFlags::RDONLY)?;
    let is_running = flock(&file, FlockOperation::NonBlockingLockShared) == Err(Errno::WOULDBLOCK);
    flock(&file, FlockOperation::Unlock).ok();
    let mut progress = RunProgress::parse(&read_file(&file)?).map_err(io::Error::other)?;
    if let Some(RunProgress { record, .. }) = &mut progress
        && record.result == RunResult::Running
        && !is_running
    {
        record.result = RunResult::Interrupted;
    }
    Ok(progress)
}

pub(super) fn damage(path: &Path, reason: impl std::fmt::Display) -> HistoryItem {
    HistoryItem::Damage(format!("cannot read {}: {reason}", path.display()))
}

fn create_directory(path: &Path) -> io::Result<()> {
    DirBuilder::new().recursive(true).mode(0o700).create(path)
}

/// Opens a regular file. Neither follows a link nor waits for a pipe in its place.
pub(super) fn open_file(path: &Path, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::CLOEXEC | OFlags::NOFOLLOW | OFlags::NONBLOCK;
    let file = File::from(rustix::fs::open(path, flags, Mode::RUSR | Mode::WUSR)?);
    match file.metadata()?.is_file() {
        true => Ok(file),
        false => Err(io::Error::other("expected a regular file")),
    }
}

pub(super) fn read_file(file: &File) -> io::Result<Vec<u8>> {
    let mut content = Vec::new();
    match file.take(MAX_FILE_BYTES as u64 + 1).read_to_end(&mut content)? {
        0..=MAX_FILE_BYTES => Ok(content),
        _ => Err(ErrorKind::FileTooLarge.into()),
    }
}
