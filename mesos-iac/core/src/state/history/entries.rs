//! The stored form of a run: JSON lines, which a run appends as it goes, so that a kill loses none of them.
//!
//! The first line is the [`RunRecord`] at the start of the run. Each further line is a [`LogEntry`].

use super::record::{Action, HISTORY_FORMAT, RecordedChange, RunRecord, RunResult};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum LogEntry {
    Step(String),
    /// The run is about to change these resources.
    Changing(Vec<String>),
    Change(RecordedChange),
    /// Number of changes so far that did not fit into the file.
    Omitted(usize),
    Rebooting,
    Resumed,
    /// The host reverts the following changes unless they are confirmed.
    Armed,
    Confirmed {
        is_complete: bool,
    },
    Ended {
        result: RunResult,
        time: Option<u64>,
    },
    Reverted {
        is_complete: bool,
        time: u64,
    },
}

/// The state of a run after some of its entries.
#[derive(Debug)]
pub(super) struct RunProgress {
    pub(super) record: RunRecord,
    pub(super) is_armed: bool,
    pub(super) damaged_lines: usize,
    has_confirmed_changes: bool,
    changing: BTreeSet<String>,
}

impl RunProgress {
    pub(super) const fn new(record: RunRecord) -> Self {
        Self {
            record,
            is_armed: false,
            damaged_lines: 0,
            has_confirmed_changes: false,
            changing: BTreeSet::new(),
        }
    }

    /// Replays a file. Returns `None` if a kill or a power failure has left the file without content.
    pub(super) fn parse(content: &[u8]) -> Result<Option<Self>, String> {
        if content.iter().all(|byte| *byte == 0) {
            return Ok(None);
        }
        let mut lines = content.split_inclusive(|byte| *byte == b'\n');
        let mut progress = Self::new(parse_versioned(lines.next().unwrap_or_default())?);
        for line in lines {
            match serde_json::from_slice(line) {
                Ok(entry) => progress.apply(entry),
                // An unterminated line is still being written, or its run was killed.
                Err(_) => progress.damaged_lines += usize::from(line.ends_with(b"\n")),
            }
        }
        Ok(Some(progress))
    }

    pub(super) fn apply(&mut self, entry: LogEntry) {
        let record = &mut self.record;
        match entry {
            LogEntry::Step(step) => record.step = Some(step),
            LogEntry::Changing(resources) => self.changing.extend(resources),
            LogEntry::Change(change) => {
                self.changing.remove(&change.resource);
                record.step.take_if(|step| step.ends_with(&change.resource));
                record.changes.push(change);
            }
            LogEntry::Omitted(count) => record.omitted = count,
            LogEntry::Rebooting => (record.result, record.step) = (RunResult::Rebooting, None),
            LogEntry::Resumed => record.result = RunResult::Running,
            LogEntry::Armed => self.is_armed = true,
            LogEntry::Confirmed { is_complete } => (self.is_armed, self.has_confirmed_changes) = (!is_complete, true),
            LogEntry::Ended { result, time } => {
                (record.result, record.ended) = (result, time);
                if result != RunResult::Interrupted {
                    record.step = None;
                    self.changing.clear();
                }
            }
            LogEntry::Reverted { is_complete, time } => {
                (self.is_armed, record.ended) = (false, Some(time));
                record.result = match is_complete && !self.has_confirmed_changes {
                    true => RunResult::Reverted,
                    false => RunResult::PartlyReverted,
                };
            }
        }
    }

    pub(super) fn to_record(&self) -> RunRecord {
        let mut record = self.record.clone();
        let unfinished = |resource| RecordedChange::new(Action::Unfinished, resource);
        record.changes.extend(self.changing.iter().map(unfinished));
        if self.is_armed && record.result == RunResult::Succeeded {
            record.result = RunResult::Unconfirmed;
        }
        record
    }
}

/// Parses a line that has the field `format`. The error message does not quote the line.
pub(super) fn parse_versioned<T: DeserializeOwned>(line: &[u8]) -> Result<T, String> {
    #[derive(Deserialize)]
    struct Version {
        format: u32,
    }
    match serde_json::from_slice(line) {
        Ok(Version { format }) if format != HISTORY_FORMAT => Err(format!(
            "unknown format {format}: expected {HISTORY_FORMAT}; use the release that wrote it"
        )),
        _ => serde_json::from_slice(line).map_err(|_| "damaged record".to_owned()),
    }
}

pub(super) fn to_line(value: &impl Serialize) -> Vec<u8> {
    let mut line = serde_json::to_vec(value).unwrap_or_default();
    line.push(b'\n');
    line
}
