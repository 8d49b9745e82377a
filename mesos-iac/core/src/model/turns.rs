//! Messages between hosts and the turn scheduler. A role is identified by its index in the rolling updates of its host.

use super::updates::DrainTarget;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The state of a host in rolling updates, which it reports before it waits. Contains no error messages, because other
/// hosts could not redact their secrets.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TurnStatus {
    pub(crate) roles: Vec<RoleStatus>,
    /// Roles for which the host requests one common turn.
    pub(crate) requested: Vec<usize>,
    /// The turn would leave work undone, because values of other hosts are missing.
    pub(crate) is_partial: bool,
    /// Drains that may be in place on this host.
    pub(crate) drains: BTreeSet<DrainTarget>,
    /// Drains whose last change failed.
    pub(crate) failed_drains: BTreeSet<DrainTarget>,
}

/// The state of one role on one host.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RoleStatus {
    /// The host never had the role, so it needs no turn.
    pub(crate) is_new: bool,
    /// A turn of this or an earlier run has not succeeded yet.
    pub(crate) is_open: bool,
    pub(crate) is_leader: bool,
    pub(crate) progress: RoleProgress,
    pub(crate) health: Health,
}

/// The progress of a run through the resources of a role.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RoleProgress {
    #[default]
    Pending,
    Done,
    Failed,
    /// The role got no turn, or depends on a role that got none.
    Skipped,
}

/// The result of the latest health checks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Health {
    #[default]
    Unchecked,
    Healthy,
    /// A check fails. The host may still serve, for example if the check itself is new.
    Unhealthy,
    /// A check fails, and no service of the role runs.
    Stopped,
}

/// A message from the turn scheduler to a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TurnReply {
    /// Waits for the pause of this role. The scheduler has no clock.
    Sleep(usize),
    /// Runs the health checks and the leader check. `retries` repeats failed checks until the timeout.
    Check {
        role: usize,
        retries: bool,
    },
    /// Puts exactly these drains in place.
    Drain(BTreeSet<DrainTarget>),
    /// Starts the requested turn. Holds the number of the batch for each requested role.
    Grant(Vec<usize>),
    Deny(Denial),
    /// All rolling updates are over.
    Finish,
}

/// The reason why a host gets no turn.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Denial {
    NotDrained(String),
    Stopped(String),
    Paused,
}
