//! Decides which hosts of a rolling update may change.

use super::Outbox;
use crate::agent::Mode;
use crate::compile::{Compiled, CompiledHost};
use crate::model::turns::{HostTurns, TurnRequest};
use crate::words::HostName;
use std::collections::BTreeMap;

/// Options of the command line for rolling updates.
#[derive(Debug, Clone, Default)]
pub(crate) struct TurnOptions {}

/// The state of all rolling updates of a run. The default has none.
#[derive(Debug, Clone, Default)]
pub(crate) struct TurnScheduler {}

impl TurnScheduler {
    /// Returns the scheduler of a run, and the data for each host that takes part in a rolling update. Those that are
    /// not selected become supporting hosts.
    pub(super) fn prepare(
        _compiled: &Compiled,
        _selected: &[&CompiledHost],
        _mode: Mode,
        _options: &TurnOptions,
    ) -> (Self, BTreeMap<HostName, HostTurns>) {
        Default::default()
    }

    pub(super) fn receive(&mut self, _host: &HostName, _request: TurnRequest, _outbox: &mut Outbox) {}

    /// Handles the end of a host's run. `error` is set if the host was unreachable, locked, disconnected or not started.
    pub(super) fn end(&mut self, _host: &HostName, _error: Option<&str>, _outbox: &mut Outbox) {}

    /// Handles a run in which all remaining hosts wait. Unless this sends a message, the waits fail.
    pub(super) fn unblock(&mut self, _outbox: &mut Outbox) {}
}
