//! Coordinates the hosts of a run: starts up to `--parallel` hosts at once, relays values between hosts, and decides
//! when each host has its turn in a rolling update.
//!
//! [`Coordinator`] is a state machine without I/O. The same coordinator drives SSH hosts, sandboxes and fake hosts.

mod batches;
mod dispatch;
#[cfg(test)]
#[cfg(feature = "controller")]
pub(crate) mod fake_push;
mod in_process;
mod leaders;
mod logins;
mod only;
mod roster;
pub(crate) mod rules;
mod stages;
mod turns;
mod values;

pub(crate) use dispatch::{Action, Coordinator, HostFailure, Outbox};
pub(crate) use in_process::{HostContext, Progress, run_in_process};
pub(crate) use only::{SelectedResourcesByHost, resolve_only_option, validate_only_option};
#[cfg(feature = "controller")]
pub(crate) use roster::Inquiry;
pub(crate) use roster::{Participant, Roster, RunSettings};
pub(crate) use stages::Stages;
#[cfg(feature = "controller")]
pub(crate) use turns::{RollingUpdateOptions, forecast_turns};
