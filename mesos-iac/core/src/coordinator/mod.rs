//! Coordinates the hosts of a run: starts them within `--parallel`, relays values, and grants turns.
//!
//! [`Coordinator`] is a state machine without I/O. Runs over SSH, in sandboxes and on fake hosts share it.

mod batches;
mod dispatch;
mod in_process;
mod only;
mod roster;
mod turns;
mod values;

pub(crate) use dispatch::{Action, Coordinator, HostFailure, Outbox};
pub(crate) use in_process::{HostContext, Progress, run_in_process};
pub(crate) use only::{Parts, check_only, select_parts};
pub(crate) use roster::{Participant, Roster, RunSettings};
#[cfg(feature = "controller")]
pub(crate) use turns::TurnOptions;
