//! Writes the file of one run. No error stops the run: [`RunLog::close`] returns the first one.

use super::directory::{HistoryDirectory, open_file, read_file};
use super::entries::{LogEntry, RunProgress, to_line};
use super::record::{Action, RecordedChange, RunRecord, RunResult};
use super::system_journal;
use crate::file_lock::FileLock;
use crate::os;
use rustix::fs::OFlags;
use std::io;
use std::os::unix::fs::FileExt as _;
use std::path::{Path, PathBuf};
use std::sync::{Mutex, MutexGuard, PoisonError};

/// File size from which changes are stored without their properties.
const MAX_DETAILED_BYTES: u64 = 512 << 10;
/// File size from which changes are only counted.
const MAX_CHANGE_BYTES: u64 = 2 << 20;
/// File size from which refreshes and failures are only counted too.
const MAX_REFRESH_BYTES: u64 = 3 << 20;

/// The open record of a run. Its file is locked, which distinguishes a running run from a killed one.
#[derive(Debug)]
pub(crate) struct RunLog(Mutex<LogFile>);

#[derive(Debug)]
struct LogFile {
    directory: HistoryDirectory,
    path: PathBuf,
    /// The file, or `None` if it is closed or cannot be created.
    lock: Option<FileLock>,
    size: u64,
    progress: RunProgress,
    /// True if the system journal has an entry about this run.
    is_announced: bool,
    error: Option<io::Error>,
}

impl RunLog {
    /// Starts the record of a run. If the file cannot be created, the run still reaches the system journal.
    pub(super) fn create(directory: &HistoryDirectory, path: PathBuf, record: RunRecord) -> Self {
        let header = to_line(&record);
        let mut log = LogFile::new(directory, path, RunProgress::new(record));
        let created = open_file(&log.path, OFlags::RDWR | OFlags::CREATE | OFlags::EXCL).and_then(FileLock::wait);
        log.lock = log.keep_error(created);
        if !log.write(&header) {
            log.lock = None;
        }
        Self(Mutex::new(log))
    }

    /// Continues a record. Returns `None` if its run is still running.
    pub(super) fn reopen(directory: &HistoryDirectory, path: &Path) -> io::Result<Option<Self>> {
        let Ok(lock) = FileLock::try_take(open_file(path, OFlags::RDWR)?)? else {
            return Ok(None);
        };
        let content = read_file(lock.file())?;
        let size = memchr::memrchr(b'\n', &content).map_or(0, |index| index + 1);
        let progress = RunProgress::parse(&content[..size]).map_err(io::Error::other)?;
        let progress = progress.ok_or(io::ErrorKind::UnexpectedEof)?;
        lock.file().set_len(size as u64)?;
        Ok(Some(Self(Mutex::new(LogFile {
            lock: Some(lock),
            size: size as u64,
            is_announced: true,
            ..LogFile::new(directory, path.to_owned(), progress)
        }))))
    }

    fn file(&self) -> MutexGuard<'_, LogFile> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn result(&self) -> RunResult {
        self.file().progress.record.result
    }

    pub(super) fn is_armed(&self) -> bool {
        self.file().progress.is_armed
    }

    pub(crate) fn append(&self, entry: LogEntry) {
        self.file().append(entry);
    }

    /// Records the reboots that the run has begun as made. A run that starts anew finds them unchanged.
    pub(crate) fn finish_reboots(&self) {
        let record = self.file().progress.to_record();
        for change in record.changes {
            if change.action == Action::Unfinished && change.resource.starts_with("reboot[") {
                self.append(LogEntry::Change(RecordedChange::new(Action::Changed, change.resource)));
            }
        }
    }

    /// Reports the run to the system journal, and archives its file unless a reboot or a confirmation follows.
    pub(crate) fn close(&self) -> io::Result<()> {
        let mut log = self.file();
        let record = log.progress.to_record();
        if record.omitted > 0 {
            log.append(LogEntry::Omitted(record.omitted));
        }
        if log.lock.is_some() && !log.progress.is_armed && record.result != RunResult::Rebooting {
            let archived = log.directory.archive(&log.path, Some(&record));
            log.keep_error(archived);
        }
        if record.has_changes() {
            log.flush();
        }
        log.announce(&record);
        log.lock = None;
        log.error.take().map_or(Ok(()), Err)
    }
}

impl LogFile {
    fn new(directory: &HistoryDirectory, path: PathBuf, progress: RunProgress) -> Self {
        Self {
            directory: directory.clone(),
            path,
            lock: None,
            size: 0,
            progress,
            is_announced: false,
            error: None,
        }
    }

    fn append(&mut self, mut entry: LogEntry) {
        let limit = match &mut entry {
            LogEntry::Changing(resources) if resources.is_empty() => return,
            // One list must leave room for the outcomes of its changes.
            LogEntry::Changing(_) => MAX_CHANGE_BYTES.min(self.size + MAX_DETAILED_BYTES),
            LogEntry::Step(_) => MAX_CHANGE_BYTES,
            LogEntry::Change(change) if change.action.is_refresh_or_failure() => MAX_REFRESH_BYTES,
            LogEntry::Change(change) => {
                if self.size > MAX_DETAILED_BYTES {
                    change.properties.clear();
                }
                MAX_CHANGE_BYTES
            }
            _ => u64::MAX,
        };
        if !self.is_announced && matches!(entry, LogEntry::Changing(_)) {
            self.announce(&self.progress.to_record());
        }
        let line = to_line(&entry);
        if self.size + line.len() as u64 <= limit {
            self.write(&line);
            // The revert after a power failure must find the record.
            if matches!(entry, LogEntry::Armed) {
                self.flush();
            }
            self.progress.apply(entry);
        } else if matches!(entry, LogEntry::Change(_)) {
            self.progress.record.omitted += 1;
            // Store the count now and then, so that the record of a killed run does not look complete.
            if self.progress.record.omitted.is_power_of_two() {
                self.append(LogEntry::Omitted(self.progress.record.omitted));
            }
        }
    }

    /// Appends a whole line or nothing. Returns whether the line was written.
    fn write(&mut self, line: &[u8]) -> bool {
        let Some(lock) = &self.lock else { return false };
        let written = lock.file().write_all_at(line, self.size);
        match written {
            Ok(()) => self.size += line.len() as u64,
            Err(_) => drop(lock.file().set_len(self.size)),
        }
        self.keep_error(written).is_some()
    }

    fn flush(&mut self) {
        if let Some(lock) = self.lock.as_ref().filter(|_| self.directory.is_real_host) {
            let flushed = os::sync_all(lock.file());
            self.keep_error(flushed);
        }
    }

    fn announce(&mut self, record: &RunRecord) {
        self.is_announced = true;
        if self.directory.is_real_host {
            // A host need not have a system journal.
            system_journal::send(record).ok();
        }
    }

    fn keep_error<T>(&mut self, result: io::Result<T>) -> Option<T> {
        result.map_err(|error| self.error.get_or_insert(error)).ok()
    }
}
