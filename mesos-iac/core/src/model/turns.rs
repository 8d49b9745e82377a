//! Messages and per-host data of rolling updates.

use serde::{Deserialize, Serialize};

/// A host's part in the rolling updates of a run.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) struct HostTurns;

/// A message from a host to the turn scheduler.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct TurnRequest;

/// A message from the turn scheduler to a host.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct TurnReply;
