//! Stores the report of a run if the controller disconnects before the run ends. The next run delivers the report.

use super::disk::{self, io_error};
use super::error::StateError;
use super::owner;
use crate::sort::OrderBy as _;
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};
use std::time::{SystemTime, UNIX_EPOCH};

/// Version of the format of reports.
const REPORT_FORMAT: u32 = 1;

/// Maximum number of stored reports. The oldest one is removed first.
const MAX_REPORTS: usize = 10;

/// File extension for unreadable reports. Such a report is renamed to end in this extension, so that later runs skip
/// it.
const DAMAGED_EXTENSION: &str = "damaged";

/// Results of a run that have not been delivered to a controller yet.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct KeptReport<E> {
    /// Version of the format.
    format: u32,
    /// The user who started the run, and the user's machine.
    pub who: String,
    /// Start of the run, in seconds since 1970.
    pub began: u64,
    /// The events of the run.
    pub events: Vec<E>,
}

impl<E> KeptReport<E> {
    /// Creates a report. `who` is the user who started the run, and `began` is the start time in seconds since 1970.
    #[must_use]
    pub const fn new(who: String, began: u64, events: Vec<E>) -> Self {
        Self {
            format: REPORT_FORMAT,
            who,
            began,
            events,
        }
    }
}

/// The undelivered run reports that are stored on a host.
#[derive(Debug, Clone)]
pub struct Reports {
    directory: PathBuf,
}

impl Reports {
    /// Returns the reports in a host's state directory.
    #[must_use]
    pub fn of(state: &Path) -> Self {
        Self {
            directory: state.join("reports"),
        }
    }

    /// Stores a report.
    ///
    /// # Errors
    /// The report can't be written.
    pub fn keep<E: Serialize>(&self, report: &KeptReport<E>) -> Result<(), StateError> {
        let created = std::fs::DirBuilder::new()
            .recursive(true)
            .mode(0o700)
            .create(&self.directory);
        created.map_err(|error| io_error("create", &self.directory, &error))?;
        let mut names = self.names()?;
        for oldest in names.drain(..(names.len() + 1).saturating_sub(MAX_REPORTS)) {
            self.remove(&oldest)?;
        }
        // Start the name with a timestamp, so that reports sort by age. If the clock is changed, the reports may sort
        // wrongly, but nothing else is affected.
        let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
        let name = format!("{:020}-{}.json", now.as_micros(), std::process::id());
        let json = serde_json::to_vec(report).map_err(|error| StateError::Damaged {
            file: name.clone(),
            why: error.to_string(),
        })?;
        disk::replace_atomically(&self.directory.join(name), &json)
    }

    /// Returns the names of the stored reports, oldest first.
    ///
    /// # Errors
    /// The directory can't be read.
    pub fn names(&self) -> Result<Vec<String>, StateError> {
        let read = || -> io::Result<Vec<String>> {
            let entries = std::fs::read_dir(&self.directory)?;
            let names = entries.map(|entry| Ok(entry?.file_name().to_string_lossy().into_owned()));
            names.collect()
        };
        let mut names = match read() {
            Err(error) if error.kind() == io::ErrorKind::NotFound => Vec::new(),
            read => read.map_err(|error| io_error("read", &self.directory, &error))?,
        };
        names.retain(|name| Path::new(name).extension().is_some_and(|extension| extension == "json"));
        names.order();
        Ok(names)
    }

    /// Reads a report.
    ///
    /// # Errors
    /// The report is corrupt, or a newer release wrote it.
    pub fn read<E: DeserializeOwned>(&self, name: &str) -> Result<KeptReport<E>, StateError> {
        let path = self.directory.join(name);
        let damaged = |error: serde_json::Error| StateError::Damaged {
            file: path.display().to_string(),
            why: error.to_string(),
        };
        let json: serde_json::Value =
            serde_json::from_slice(&disk::read(&path)?.unwrap_or_default()).map_err(damaged)?;
        owner::reject_newer_format(&json, REPORT_FORMAT, &path)?;
        serde_json::from_value(json).map_err(damaged)
    }

    /// Removes a report that was delivered.
    ///
    /// # Errors
    /// The report can't be removed.
    pub fn remove(&self, name: &str) -> Result<(), StateError> {
        let path = self.directory.join(name);
        match std::fs::remove_file(&path) {
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(io_error("remove", &path, &error)),
            _ => Ok(()),
        }
    }

    /// Renames an unreadable report, so that it isn't read again.
    ///
    /// # Errors
    /// The report can't be renamed.
    pub fn set_aside(&self, name: &str) -> Result<(), StateError> {
        let path = self.directory.join(name);
        std::fs::rename(&path, path.with_extension(DAMAGED_EXTENSION))
            .map_err(|error| io_error("rename", &path, &error))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn reports() -> (tempfile::TempDir, Reports) {
        let directory = tempfile::tempdir().unwrap();
        let reports = Reports::of(directory.path());
        (directory, reports)
    }

    #[test]
    fn keeps_the_newest_reports() {
        let (_directory, reports) = reports();
        assert!(reports.names().unwrap().is_empty());
        for began in 1..=12 {
            let report = KeptReport::new("anna@workstation".to_owned(), began, vec![began]);
            reports.keep(&report).unwrap();
        }
        let names = reports.names().unwrap();
        let began: Vec<u64> = names
            .iter()
            .map(|name| reports.read::<u64>(name).unwrap().began)
            .collect();
        assert_eq!(began, (3..=12).collect::<Vec<u64>>());
        for name in &names {
            reports.remove(name).unwrap();
        }
        assert!(reports.names().unwrap().is_empty());
    }

    #[test]
    fn rejects_corrupt_and_newer_reports() {
        let (_directory, reports) = reports();
        reports
            .keep(&KeptReport::new("anna@workstation".to_owned(), 1, vec![1]))
            .unwrap();
        let name = reports.names().unwrap().remove(0);
        std::fs::write(reports.directory.join(&name), "{\"format\":1,").unwrap();
        assert!(matches!(reports.read::<u64>(&name), Err(StateError::Damaged { .. })));
        std::fs::write(reports.directory.join(&name), "{\"format\":2}").unwrap();
        assert!(matches!(reports.read::<u64>(&name), Err(StateError::Newer { .. })));
        reports.set_aside(&name).unwrap();
        assert!(reports.names().unwrap().is_empty());
    }

    #[test]
    fn reads_format_1() {
        let (directory, reports) = reports();
        std::fs::create_dir(directory.path().join("reports")).unwrap();
        let text = r#"{"format":1,"who":"anna@workstation","began":7,"events":[1,2]}"#;
        std::fs::write(directory.path().join("reports/a.json"), text).unwrap();
        let expected = KeptReport::new("anna@workstation".to_owned(), 7, vec![1, 2]);
        assert_eq!(reports.read::<u64>("a.json").unwrap(), expected);
    }
}
