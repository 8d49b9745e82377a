use super::error::HostError;
use crate::agent::Reply;
use crate::converge::{Event, Summary};
use crate::model::Facts;
use crate::plan::Plan;
use crate::words::HostName;

/// An event that occurs during a run on many hosts.
#[derive(Debug)]
#[expect(private_interfaces, reason = "only tests use the events outside of this crate")]
pub enum FleetEvent {
    /// The controller has started to connect to a host.
    HostStarted {
        /// Name of the host.
        host: HostName,
    },
    /// The agent was uploaded, because the host did not have it.
    AgentUploaded {
        /// Name of the host.
        host: HostName,
        /// Number of bytes sent.
        bytes: u64,
    },
    /// The agent has started, and the host matches the facts in the definition.
    HostWelcomed {
        /// Name of the host.
        host: HostName,
        /// Facts of the host.
        facts: Facts,
    },
    /// An event that occurred during the run on one host.
    Host {
        /// Name of the host.
        host: HostName,
        /// Event that occurred on the host.
        event: Event,
    },
    /// A host has sent a result of a run that only looks.
    HostReplied {
        /// Name of the host.
        host: HostName,
        /// Facts, an item of the history, or a survey.
        reply: Reply,
    },
    /// A heartbeat from the agent on a host, sent every few seconds during a run.
    HostAlive {
        /// Name of the host.
        host: HostName,
    },
    /// A run that had armed its revert was confirmed over a new connection, so the host will not revert it. Emitted at most
    /// once.
    HostConfirmed {
        /// Name of the host.
        host: HostName,
    },
    /// The run on a host has finished. Emitted exactly once for each selected host.
    HostFinished {
        /// Name of the host.
        host: HostName,
        /// Result of the run.
        result: HostResult,
        /// Number of bytes sent.
        traffic: Traffic,
    },
}

impl FleetEvent {
    pub(crate) const fn host(&self) -> &HostName {
        match self {
            Self::HostStarted { host }
            | Self::AgentUploaded { host, .. }
            | Self::HostWelcomed { host, .. }
            | Self::Host { host, .. }
            | Self::HostReplied { host, .. }
            | Self::HostAlive { host }
            | Self::HostConfirmed { host }
            | Self::HostFinished { host, .. } => host,
        }
    }
}

/// The result of a run on a host.
#[derive(Debug)]
pub enum HostResult {
    /// The catalog was applied as far as possible.
    Converged(Summary),
    /// The changes were planned.
    Planned(Plan),
    /// The run failed.
    Failed(HostError),
}

impl HostResult {
    pub(super) const fn error(&self) -> Option<&HostError> {
        match self {
            Self::Failed(error) => Some(error),
            Self::Converged(_) | Self::Planned(_) => None,
        }
    }

    /// Returns whether anything on the host failed. A host that was skipped because the run stopped does not count as
    /// failed.
    pub(super) fn is_failure(&self) -> bool {
        match self {
            Self::Converged(summary) => !summary.is_success(),
            Self::Planned(plan) => plan.fails(),
            Self::Failed(error) => !error.is_stopped(),
        }
    }
}

/// Number of bytes sent to a host, before encryption.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Traffic {
    /// Bytes sent for the compressed agent.
    pub program: u64,
    /// Bytes sent for the catalog, secrets, packages and all other messages.
    pub messages: u64,
}
