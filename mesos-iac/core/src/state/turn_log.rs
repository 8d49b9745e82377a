//! The undo steps of open turns, for `apply --revert-failed`. They are kept apart from the log of `--confirm`, which
//! also covers changes outside turns, and which a boot reverts.

use super::disk::{self, io_error};
use super::error::StateError;
use super::undo::UndoStep;
use crate::model::{OwnedResource, RefreshAction};
use crate::words::ResourceId;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};

/// First line of the file. Each further line is a [`TurnRecord`].
const HEADER: &[u8] = b"{\"format\":1}\n";

/// An action of a turn, with the steps that undo it.
#[derive(Debug, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TurnRecord {
    /// Qualified names of the roles of the turn.
    pub(crate) roles: BTreeSet<String>,
    pub(crate) action: TurnAction,
    pub(crate) steps: Vec<UndoStep>,
}

#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum TurnAction {
    Start,
    Change {
        id: ResourceId,
        /// The entry of the ledger before the change.
        managed: Option<OwnedResource>,
    },
    Refresh {
        target: ResourceId,
        action: RefreshAction,
        because: Vec<ResourceId>,
    },
}

/// The records of all open turns, oldest first. The default value writes no file.
#[derive(Debug, Default)]
pub(crate) struct TurnLog {
    file: Option<PathBuf>,
    records: Vec<TurnRecord>,
}

impl TurnLog {
    pub(super) fn of(state: &Path) -> Self {
        Self {
            file: Some(state.join("turn-undo")),
            records: Vec::new(),
        }
    }

    pub(crate) fn records(&self) -> &[TurnRecord] {
        &self.records
    }

    /// Reads the records of earlier runs. Sets a damaged file aside, because a part of its steps would restore a mix of
    /// two releases.
    pub(crate) fn load(&mut self) -> Result<(), StateError> {
        let Some(file) = &self.file else { return Ok(()) };
        let Some(content) = disk::read(file)? else {
            return Ok(());
        };
        match parse(&content) {
            Ok(records) => {
                if !content.ends_with(b"\n") {
                    write(file, &records)?;
                }
                self.records = records;
                Ok(())
            }
            Err(why) => {
                disk::back_up_damaged(file)?;
                write(file, &[])?;
                let file = file.display().to_string();
                Err(StateError::Damaged { file, why })
            }
        }
    }

    /// Adds a record and flushes it to disk. Call this before the action.
    pub(crate) fn push(&mut self, record: TurnRecord) -> Result<(), StateError> {
        let new = std::slice::from_ref(&record);
        match &self.file {
            Some(file) if self.records.is_empty() => write(file, new)?,
            Some(file) => disk::append(file, &encode(file, new)?)?,
            None => {}
        }
        self.records.push(record);
        Ok(())
    }

    /// Keeps only the turns whose roles pass `is_kept`.
    pub(crate) fn retain(&mut self, is_kept: impl Fn(&BTreeSet<String>) -> bool) -> Result<(), StateError> {
        let count = self.records.len();
        self.records.retain(|record| is_kept(&record.roles));
        match &self.file {
            Some(file) if self.records.len() < count => write(file, &self.records),
            _ => Ok(()),
        }
    }
}

/// Parses the file. Ignores an incomplete last line, because its action has not begun.
fn parse(content: &[u8]) -> Result<Vec<TurnRecord>, String> {
    let lines = content.strip_prefix(HEADER).ok_or("unknown format")?;
    let lines = lines.split_inclusive(|byte| *byte == b'\n');
    // The error of the parser could quote the content of a saved file.
    let parse_line =
        |(line, number): (&[u8], usize)| serde_json::from_slice(line).map_err(|_| format!("invalid line {number}"));
    lines
        .filter(|line| line.ends_with(b"\n"))
        .zip(2..)
        .map(parse_line)
        .collect()
}

fn encode(file: &Path, records: &[TurnRecord]) -> Result<Vec<u8>, StateError> {
    disk::json_lines(records).map_err(|error| io_error("write", file, &error.into()))
}

fn write(file: &Path, records: &[TurnRecord]) -> Result<(), StateError> {
    match records {
        [] => disk::remove(file),
        _ => disk::replace_atomically(file, &[HEADER, &encode(file, records)?].concat()),
    }
}
