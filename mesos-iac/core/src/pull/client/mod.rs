//! The commands of the agent on a host that pulls.
//!
//! A timer starts a *tick*, which reads the head, chooses what to do, and reports. It leaves each *job* to a *worker*:
//! a process of the agent that the bundle names, which may be older than the agent of the tick. `trust` and `choice`
//! do no I/O.

mod agents;
mod approvals;
mod choice;
mod commands;
mod connection;
mod coordinator;
mod crashes;
mod directory;
mod engine;
mod enroll;
mod fetch;
mod host;
mod job;
mod pushes;
mod reporting;
mod state;
mod survey;
#[cfg(test)]
#[cfg(feature = "controller")]
mod tests;
mod tick;
mod trust;
mod units;
mod watchdog;
mod worker;

pub(crate) use commands::{ARGUMENT, is_short_command, run};

/// Every error ends as the text of a report or of a message.
type Result<T> = std::result::Result<T, Box<dyn std::error::Error>>;

fn is_outage(error: &(dyn std::error::Error + 'static)) -> bool {
    matches!(error.downcast_ref(), Some(super::store::StoreError::Unavailable(_)))
}

/// End of the messages about a locked host. `enroll` derives its exit code from it.
pub(crate) const LOCKED_HINT: &str = "try again when it has finished";

/// An enrollment has failed because of the store, the network or the clock. A later attempt may succeed.
#[derive(Debug, thiserror::Error)]
#[error("{0}; check the address and the login of the store, and the network of the host")]
pub(crate) struct TemporaryFailure(String);

impl TemporaryFailure {
    /// Exit code after which `join.sh` tries again: `EX_TEMPFAIL` of `sysexits.h`.
    pub(crate) const EXIT_CODE: u8 = 75;
}
