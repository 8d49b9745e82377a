//! Messages between hosts and the scheduler of rolling updates. The scheduler grants each host its turn to make
//! changes. A message identifies a role by its index in the host's list of rolling updates.

use super::updates::DrainTarget;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The state of a host's rolling updates. The host sends it to the scheduler and then waits for a reply. It contains no
/// error messages, because they may include secrets that other hosts cannot redact.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TurnStatus {
    pub(crate) roles: Vec<RoleStatus>,
    /// Indices of the roles that the host wants to update together in its next turn.
    pub(crate) requested: Vec<usize>,
    /// Set if the host is still waiting for observed values from other hosts. The requested turn may then not cover all
    /// of its work.
    pub(crate) is_partial: bool,
    /// Targets that this host may currently be draining, such as servers taken out of its load balancer.
    pub(crate) drains: BTreeSet<DrainTarget>,
    /// Targets for which the last attempt to start or end the drain failed.
    pub(crate) failed_drains: BTreeSet<DrainTarget>,
}

/// The state of one role on one host.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RoleStatus {
    /// Set if the role was never applied to the host. A first installation does not wait for a turn.
    pub(crate) is_new: bool,
    /// Set if the host began to update the role, in this or an earlier run, and the update has not succeeded yet.
    pub(crate) is_open: bool,
    pub(crate) is_leader: bool,
    pub(crate) progress: RoleProgress,
    pub(crate) health: Health,
}

/// The progress of the current run in applying the resources of a role.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum RoleProgress {
    #[default]
    Pending,
    Done,
    Failed,
    /// The role was not updated, because the scheduler denied a turn to this role or to one of its dependencies.
    Skipped,
}

/// The result of the latest health checks.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Health {
    #[default]
    Unchecked,
    Healthy,
    /// A health check fails. The service may still be working, for example if the check was only just added.
    Unhealthy,
    /// A health check fails, and none of the role's services is running.
    Stopped,
}

/// A message from the turn scheduler to a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TurnReply {
    /// Asks the host to sleep for the pause that the given role requires between batches. The host measures the time,
    /// because the scheduler has no clock.
    Sleep(usize),
    /// Asks the host to run the role's health checks and leader check. If `retries` is set, the host repeats failed
    /// checks until the timeout.
    Check {
        role: usize,
        retries: bool,
    },
    /// Asks the host to drain exactly these targets, and to end all other drains.
    Drain(BTreeSet<DrainTarget>),
    /// Allows the host to start the requested turn. Holds the batch number of each requested role.
    Grant(Vec<usize>),
    Deny(Denial),
    /// All rolling updates are over.
    Finish,
}

/// The reason why the scheduler denies a host its turn in a rolling update.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Denial {
    NotDrained(String),
    Stopped(String),
    Paused,
}
