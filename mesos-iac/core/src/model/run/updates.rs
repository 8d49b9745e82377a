//! Compiled rolling updates. A host receives them separately from its catalog, so they do not affect the catalog's
//! digest.

use super::turns::Moment;
use crate::model::{Entry, MaxUnavailable, Probe, RefreshAction};
use crate::words::{HostName, HumanDuration, ResourceId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::fmt;
use std::net::IpAddr;

/// The rolling updates and drains in which one host takes part.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HostUpdates {
    pub(crate) roles: Vec<RoleUpdate>,
    pub(crate) drains: Vec<DrainRule>,
}

impl HostUpdates {
    /// Returns the resources of all health checks, hooks and drains. A rolling update checks or applies these resources
    /// itself, outside the normal pass over the catalog.
    #[cfg(any(feature = "controller", feature = "testing"))]
    pub(crate) fn auxiliary_entries(&self) -> impl Iterator<Item = &Entry> {
        let of_roles = self.roles.iter().flat_map(|RoleUpdate { rules, .. }| {
            let checks = rules.health_checks.iter().chain(&rules.leader_check);
            let checks = checks
                .chain(&rules.preconditions)
                .chain(&rules.install_checks)
                .filter_map(|check| match check {
                    CompiledHostCheck::Resource(entry) => Some(entry),
                    _ => None,
                });
            checks.chain(&rules.before_turn).chain(&rules.after_turn)
        });
        of_roles.chain(self.drains.iter().flat_map(DrainRule::entries))
    }
}

/// The rolling update of one role on one host.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct RoleUpdate {
    /// Qualified name of the role.
    pub(crate) role: String,
    /// Environment of the host. `None` if it has none, or if the environments share this role.
    pub(crate) environment: Option<String>,
    pub(crate) group: Option<String>,
    /// Roles whose rolling updates must finish before this one starts, including indirect predecessors.
    pub(crate) after: BTreeSet<String>,
    /// Resources of the role and of the roles that it includes. An included role is left out if it has its own rolling
    /// update.
    pub(crate) resources: BTreeSet<ResourceId>,
    /// Resources that no other role declares or, if there are none, all resources of the role. If the host already
    /// manages one of them, the role was applied before.
    pub(crate) distinctive: BTreeSet<ResourceId>,
    /// The role's services that must be running, each with the name of its systemd unit.
    pub(crate) services: Vec<(ResourceId, String)>,
    /// Roles that include this one through a role with a later update. A turn must leave them healthy.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(crate) wrappers: Vec<String>,
    pub(crate) rules: UpdateSettings,
}

/// The settings of a [`RollingUpdate`](crate::model::RollingUpdate) for one host.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct UpdateSettings {
    /// The maximum number of unavailable hosts for each batch, in order. The last limit applies to all remaining
    /// batches.
    pub(crate) limits: Vec<MaxUnavailable>,
    pub(crate) health_checks: Vec<CompiledHostCheck>,
    pub(crate) leader_check: Option<CompiledHostCheck>,
    pub(crate) timeout: HumanDuration,
    pub(crate) pause: HumanDuration,
    pub(crate) before_turn: Vec<Entry>,
    pub(crate) after_turn: Vec<Entry>,
    pub(crate) preconditions: Vec<CompiledHostCheck>,
    pub(crate) install_checks: Vec<CompiledHostCheck>,
    /// Description of what a turn does besides its changes.
    pub(crate) effect: Option<String>,
    /// True if the first installation starts the role's services in a turn, after all other turns.
    pub(crate) new_hosts_go_last: bool,
}

impl UpdateSettings {
    /// Returns the checks that select the host for the work of a moment.
    pub(crate) fn checks_for(&self, moment: Moment) -> &[CompiledHostCheck] {
        match moment {
            Moment::Membership => &self.health_checks,
            _ => self.leader_check.as_slice(),
        }
    }

    /// Returns why only `apply` can grant the turns of the role. `drainer` is a host that drains the role, if any.
    pub(crate) fn controller_need(&self, drainer: Option<&HostName>) -> Option<ControllerNeed> {
        if self.limits.contains(&MaxUnavailable::OneWithQuorum) {
            Some(ControllerNeed::Quorum)
        } else if self.leader_check.is_some() {
            Some(ControllerNeed::LeaderLast)
        } else {
            drainer.cloned().map(ControllerNeed::DrainedBy)
        }
    }
}

/// The reason why a host that pulls cannot update a role by itself.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum ControllerNeed {
    Quorum,
    LeaderLast,
    DrainedBy(HostName),
}

impl fmt::Display for ControllerNeed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Quorum => f.write_str("it must keep a quorum"),
            Self::LeaderLast => f.write_str("its leader goes last"),
            Self::DrainedBy(host) => write!(f, "{host} drains it"),
        }
    }
}

/// A [`HostCheck`](crate::model::HostCheck) compiled for one host, in a form that can be sent to that host.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum CompiledHostCheck {
    Probe(Probe),
    Http {
        /// Address to try if the loopback address does not answer.
        address: Option<IpAddr>,
        port: u16,
        path: String,
    },
    Unit(String),
    Resource(Entry),
}

/// The target of a drain: one role on one host. During the drain, another host, such as a load balancer, takes the
/// target out of service.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DrainTarget {
    pub(crate) host: HostName,
    pub(crate) role: String,
}

/// A rule for draining `target`: while the target is being updated, the draining host switches one of its own resources
/// from `normal` to `drained`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DrainRule {
    pub(crate) target: DrainTarget,
    pub(crate) drained: Entry,
    /// Normal state of the resource, copied from the catalog. A host that `--limit` excludes may still have to drain a
    /// target, but does not receive its catalog.
    pub(crate) normal: Entry,
    /// Resources that are refreshed, directly or indirectly, when the rule switches between `normal` and `drained`.
    /// They are in catalog order.
    pub(crate) subscribers: Vec<Entry>,
}

impl DrainRule {
    pub(crate) fn entries(&self) -> impl Iterator<Item = &Entry> {
        [&self.drained, &self.normal].into_iter().chain(&self.subscribers)
    }
}

/// Returns the refresh that the resources in `changed` trigger for `target`. If they trigger several refreshes, returns
/// the strongest: a restart overrides a reload.
pub(crate) fn strongest_triggered_refresh(target: &Entry, changed: &BTreeSet<&ResourceId>) -> Option<RefreshAction> {
    let triggered = target
        .refresh_on
        .iter()
        .filter(|subscription| changed.contains(&subscription.on));
    triggered.map(|subscription| subscription.action).max()
}
