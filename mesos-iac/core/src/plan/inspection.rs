//! The facts about a host that its plan lacks.

use crate::words::{HostName, ResourceId};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

/// The findings on a host besides its differences from the definition.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
#[non_exhaustive]
pub struct Inspection {
    /// Resources whose planned change alters something that exists on the host, and that no run has managed.
    pub takeovers: BTreeSet<ResourceId>,
    /// Roles whose turn in a rolling update has started, and has not succeeded.
    pub open_turns: BTreeSet<String>,
    /// First failed health check of each role.
    pub failed_checks: BTreeMap<String, String>,
    /// Roles in `failed_checks` whose definition has changed. Their checks may test something that is not applied yet.
    pub outdated_roles: BTreeSet<String>,
    /// Roles with a health check that was not run.
    pub unchecked_roles: BTreeSet<String>,
    /// Hosts that this host keeps out of service.
    pub drained_hosts: BTreeSet<HostName>,
    /// Hosts that this host may keep out of service. Set only if this host has no plan.
    pub unchecked_drains: BTreeSet<HostName>,
    /// True if the host will revert an earlier run unless that run is confirmed.
    pub is_unconfirmed: bool,
    /// True if another run is in progress.
    pub is_locked: bool,
    /// Set only in a saved plan, which lacks the events that report errors.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(crate) error: Option<PlanningError>,
}

/// The reason why the plan of a host is missing or unreliable.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum PlanningError {
    Unreachable,
    Failed,
}

impl Inspection {
    pub(crate) fn is_empty(&self) -> bool {
        *self == Self::default()
    }
}
