//! Resources that perform a step instead of describing a state: commands, requests, waits and reboots.

mod assertion;
mod command;
mod guard;
pub(crate) mod http_request;
mod members;
mod reboot;
mod trigger;
mod verdicts;
mod wait_for;

pub use assertion::{Assertion, AssertionBuilder, assertion};
pub(crate) use command::without_launcher;
pub use command::{Command, CommandBuilder, Complete, Incomplete, command, script};
pub use guard::{Guard, IntoGuard};
pub use http_request::{HttpRequest, HttpRequestBuilder, http_request};
pub use members::Members;
pub use reboot::{Reboot, RebootBuilder, reboot};
pub use trigger::{TriggerBuilder, TriggerStep, trigger};
pub use wait_for::{WaitFor, WaitForBuilder, wait_for};
