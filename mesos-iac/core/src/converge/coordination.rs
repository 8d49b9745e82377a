//! Data types for the events that report waiting hosts and rolling updates.

use crate::words::{HostName, ResourceId, fold_names};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A period in which a host cannot continue.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Wait {
    /// The reason for the wait.
    pub reason: WaitReason,
    /// The other hosts that must act first. Empty if there are none, or if they are unknown.
    pub hosts: Vec<HostName>,
}

impl Wait {
    /// Creates a `Wait` with an empty list of hosts.
    #[must_use]
    pub const fn new(reason: WaitReason) -> Self {
        Self {
            reason,
            hosts: Vec::new(),
        }
    }

    /// Sets the hosts that must act first.
    #[must_use]
    pub fn for_hosts(mut self, hosts: impl IntoIterator<Item = HostName>) -> Self {
        self.hosts = hosts.into_iter().collect();
        self
    }
}

/// The reason why a host waits.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum WaitReason {
    /// The host needs values that other hosts observe. Holds a description of the values, never their content.
    Value(String),
    /// The host waits for its turn in the rolling update of this role.
    Turn(String),
    /// The host waits until other hosts have taken it out of service, so that this role can be updated.
    Drain(String),
    /// The host waits until other hosts have finished the rolling update of this role.
    Update(String),
    /// The host waits until the health check of this role passes.
    HealthCheck(String),
    /// The host waits until the condition of this `wait_for` step holds.
    Step(ResourceId),
    /// The host is rebooting.
    Reboot,
    /// The host has finished its own rolling updates, and waits until the other hosts have finished theirs.
    OtherUpdates,
}

impl fmt::Display for Wait {
    /// Writes the text that follows the word "waiting" in a message, such as `for its turn in app, after app-1`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (subject, before_hosts) = match &self.reason {
            WaitReason::Value(value) => (format!("for {value}"), " from"),
            WaitReason::Turn(role) => (format!("for its turn in {role}"), ", after"),
            WaitReason::Drain(role) => (format!("to be drained for {role}"), " by"),
            WaitReason::Update(role) => (format!("for the update of {role}"), " on"),
            WaitReason::HealthCheck(role) => (format!("for the health check of {role}"), " on"),
            WaitReason::Step(id) => (format!("at {id}"), " on"),
            WaitReason::OtherUpdates => ("for the rolling updates of other hosts".to_owned(), " on"),
            WaitReason::Reboot => ("for the reboot".to_owned(), " of"),
        };
        match self.hosts.is_empty() {
            true => f.write_str(&subject),
            false => write!(f, "{subject}{before_hosts} {}", fold_names(&self.hosts)),
        }
    }
}

/// The period during a rolling update in which one host may change the resources of a role.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Turn {
    /// Name of the role.
    pub role: String,
    /// Number of the batch, starting at 1.
    pub batch: usize,
}

impl Turn {
    /// Creates a turn. The first batch has the number 1.
    #[must_use]
    pub fn new(role: impl Into<String>, batch: usize) -> Self {
        Self {
            role: role.into(),
            batch,
        }
    }
}

/// The result of one host's turn in a rolling update. Also reported if the host needed a turn but never got one.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct TurnResult {
    /// Name of the role.
    pub role: String,
    /// The outcome of the turn.
    pub outcome: TurnOutcome,
}

impl TurnResult {
    /// Creates the result of a turn in the rolling update of `role`.
    #[must_use]
    pub fn new(role: impl Into<String>, outcome: TurnOutcome) -> Self {
        Self {
            role: role.into(),
            outcome,
        }
    }
}

/// The way in which a turn ended, or the reason why the turn did not start.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum TurnOutcome {
    /// The host was updated and passed the health check.
    Healthy,
    /// A change, a drain or the health check failed. Holds the error message.
    Failed(String),
    /// The turn did not start, because the update stopped. Holds the reason.
    Stopped(String),
    /// The turn did not start, because the update paused on request.
    Paused,
}

/// The result of reverting a failed turn.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct RevertedTurn {
    /// Names of the roles of the turn.
    pub roles: Vec<String>,
    /// The completed actions, such as `restored /etc/app.conf`.
    pub actions: Vec<String>,
    /// Resources that the turn changed or tried to change, and that cannot be reverted.
    pub kept: Vec<ResourceId>,
    /// The reason why the turn stays open and the host stays drained. `None` if the host is healthy again.
    pub failure: Option<String>,
}

/// The position of a host in a planned rolling update.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct PlannedTurn {
    /// Name of the role.
    pub role: String,
    /// Number of the batch, starting at 1.
    pub batch: usize,
    /// True if the batch is a canary, which must succeed before larger batches start.
    pub is_canary: bool,
    /// True if the host is the leader. The leader is updated last.
    pub is_leader: bool,
    /// The hosts, such as load balancers, that take this host out of service during its turn.
    pub drained_by: Vec<HostName>,
    /// Description of what the turn does besides its changes, such as `closes all connections`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub effect: Option<String>,
}

impl PlannedTurn {
    /// Creates a turn without drains, for a host that is neither canary nor leader.
    #[must_use]
    pub fn new(role: impl Into<String>, batch: usize) -> Self {
        Self {
            role: role.into(),
            batch,
            is_canary: false,
            is_leader: false,
            drained_by: Vec::new(),
            effect: None,
        }
    }
}

/// A temporary change on one host while another host is updated. For example, a load balancer disables the backend that
/// is being updated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Drain {
    /// Name of the role that is updated.
    pub role: String,
    /// The drained host.
    pub host: HostName,
}

impl Drain {
    /// Creates a drain that takes `host` out of service while `role` is updated on that host.
    #[must_use]
    pub fn new(role: impl Into<String>, host: HostName) -> Self {
        Self {
            role: role.into(),
            host,
        }
    }
}

/// An observed value that a resource needs, but that is not available.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub struct MissingValue {
    /// Description of the value. It never includes the value itself.
    pub value: String,
    /// The host that observes the value.
    pub host: HostName,
}

impl MissingValue {
    /// Creates the record of a value that `host` did not provide.
    #[must_use]
    pub fn new(value: impl Into<String>, host: HostName) -> Self {
        Self {
            value: value.into(),
            host,
        }
    }
}
