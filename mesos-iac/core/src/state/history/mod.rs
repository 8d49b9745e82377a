//! The history of a host: its runs, and the names of the secrets that it has held.
//!
//! `record` and `query` do no I/O. The other modules store records in the state directory and in the system journal.

mod directory;
mod entries;
mod held_secrets;
mod query;
mod record;
mod run_log;
mod system_journal;

pub(crate) use directory::HistoryDirectory;
pub(crate) use entries::LogEntry;
pub(crate) use query::{HistoryItem, HistoryQuery, RunFilter};
pub(crate) use record::Commit;
pub(crate) use record::{Action, PropertyChange, RecordedChange, RunOrigin, RunRecord, RunResult, now};
pub(crate) use run_log::RunLog;
