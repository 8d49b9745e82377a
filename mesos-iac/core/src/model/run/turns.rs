//! Messages between hosts and the scheduler of rolling updates. A host makes its changes only when the scheduler grants
//! it a turn. Each host has a list of its roles with rolling updates, and messages refer to a role by its index in that
//! list.

use super::updates::DrainTarget;
use crate::words::{HostName, ResourceId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;

/// The state of a host's rolling updates. The host sends this state to the scheduler and then waits for a reply. Error
/// messages are left out, because they may contain secrets that only this host can redact.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct TurnStatus {
    pub(crate) roles: Vec<RoleStatus>,
    /// Indices of the roles that the host wants to update together in its next turn.
    pub(crate) requested: Vec<usize>,
    /// Set if a requested role still waits for an observed value from another host. The role may then remain unfinished
    /// after the turn.
    pub(crate) is_partial: bool,
    /// Targets that this host is draining, such as servers taken out of its load balancer. A target is listed from the
    /// first attempt to start its drain until the drain has ended successfully.
    pub(crate) drains: BTreeSet<DrainTarget>,
    /// Targets for which the last attempt to start or end the drain failed.
    pub(crate) failed_drains: BTreeSet<DrainTarget>,
    /// Set if the host only repeats the checks of `wait_for` steps, so that turns of other hosts can start.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_polling: bool,
    #[serde(default, skip_serializing_if = "LeaderStatus::is_empty")]
    pub(crate) leader: LeaderStatus,
}

/// The point of a rolling update at which one of its hosts does the work for all.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Moment {
    /// Before the update, a healthy member adds and removes members. The leader may be among those that leave.
    Membership,
    BeforeUpdate,
    AfterUpdate,
    /// After the update, all hosts read the values that may tell them whether they lead.
    Observation,
}

impl Moment {
    pub(crate) const fn is_before_update(self) -> bool {
        matches!(self, Self::Membership | Self::BeforeUpdate)
    }
}

/// The work of one role at one moment.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LeaderTask {
    pub(crate) role: usize,
    pub(crate) moment: Moment,
}

/// The part of a host in the work on leaders.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct LeaderStatus {
    /// The tasks that wait for the scheduler, each with its resources.
    pub(crate) tasks: Vec<(LeaderTask, BTreeSet<ResourceId>)>,
    /// The answer to the latest [`TurnReply::Elect`].
    pub(crate) candidacy: Candidacy,
    /// The resource that has failed after the latest [`TurnReply::Lead`].
    pub(crate) failure: Option<ResourceId>,
}

impl LeaderStatus {
    fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}

/// The result of the checks that select the host for a [`LeaderTask`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Candidacy {
    #[default]
    No,
    Yes,
    /// The host is simulated, and cannot run the checks.
    Unknown,
}

/// The result of a [`LeaderTask`], for the hosts that have not done it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum LeaderResult {
    Done,
    Failed(String),
    /// The leader is outside of `--limit`.
    Unselected(HostName),
    /// The update has stopped or is paused.
    Postponed(DenialReason),
}

/// The state of one role on one host.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(crate) struct RoleStatus {
    /// Set if the role was never applied to the host. The host then installs the role without waiting for a turn,
    /// unless new hosts go last.
    pub(crate) is_new: bool,
    /// Set if the host began to update the role, in this or an earlier run, and the update has not succeeded yet.
    pub(crate) is_open: bool,
    pub(crate) is_leader: bool,
    /// Set if the role is part of a requested turn for several roles, and one of its own resources is known to change.
    pub(crate) has_own_change: bool,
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
    /// A health check fails. The service may work nonetheless, for example if the check is new and tests something that
    /// is not deployed yet.
    Unhealthy,
    /// A health check fails, and none of the role's services is running.
    Stopped,
}

/// A reply to a host from the scheduler, which assigns the turns in rolling updates.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum TurnReply {
    /// Asks the host to wait out the pause between two batches of the given role. The scheduler has no clock, so it
    /// leaves the waiting to the host.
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
    Deny(DenialReason),
    /// Asks the host for its [`Candidacy`]. If `is_retry` is set, the host first waits a second.
    Elect {
        task: LeaderTask,
        is_retry: bool,
    },
    /// Asks the host to do the task. A host that no longer leads keeps the task in its status instead.
    Lead {
        task: LeaderTask,
        /// A host of the role that this run does not change.
        missing: Option<HostName>,
    },
    Follow(LeaderTask, LeaderResult),
    /// Asks a host that polls to go on, because no turn can start before its steps end.
    Poll,
    /// All rolling updates are over.
    Finish,
}

/// The reason why the scheduler denies a host its turn in a rolling update.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum DenialReason {
    NotDrained(String),
    Stopped(String),
    Paused,
}
