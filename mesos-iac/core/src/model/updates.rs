//! Compiled rolling updates. They are sent beside the catalog, so they do not affect its digest.

use super::{Entry, MaxUnavailable, Probe, RefreshAction};
use crate::words::{HostName, HumanDuration, ResourceId};
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::net::IpAddr;

/// The part of one host in rolling updates.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct HostUpdates {
    pub(crate) roles: Vec<RoleUpdate>,
    pub(crate) drains: Vec<DrainRule>,
}

impl HostUpdates {
    /// Returns the resources that the host may check or apply besides its catalog.
    #[cfg(any(feature = "controller", feature = "testing"))]
    pub(crate) fn entries(&self) -> impl Iterator<Item = &Entry> {
        let of_roles = self.roles.iter().flat_map(|RoleUpdate { rules, .. }| {
            let checks = rules.health_checks.iter().chain(&rules.leader_check);
            let checks = checks.filter_map(|check| match check {
                HealthTest::Resource(entry) => Some(entry),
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
    /// Environment of the host, if the cluster separates environments.
    pub(crate) environment: Option<String>,
    pub(crate) group: Option<String>,
    /// Roles whose updates come first, directly or indirectly.
    pub(crate) after: BTreeSet<String>,
    /// Resources of the role, and of included roles that have no rolling update of their own.
    pub(crate) resources: BTreeSet<ResourceId>,
    /// Resources that no other role declares. They reveal whether the role was applied before.
    pub(crate) distinctive: BTreeSet<ResourceId>,
    /// Services among the resources that must be running, with their units.
    pub(crate) services: Vec<(ResourceId, String)>,
    pub(crate) rules: UpdateRules,
}

/// The settings of a [`RollingUpdate`](super::RollingUpdate) for one host.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct UpdateRules {
    /// Limit of each batch. The last one applies to all further batches.
    pub(crate) limits: Vec<MaxUnavailable>,
    pub(crate) health_checks: Vec<HealthTest>,
    pub(crate) leader_check: Option<HealthTest>,
    pub(crate) timeout: HumanDuration,
    pub(crate) pause: HumanDuration,
    pub(crate) before_turn: Vec<Entry>,
    pub(crate) after_turn: Vec<Entry>,
}

/// A [`HostCheck`](super::HostCheck) for one host.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(crate) enum HealthTest {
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

/// A role on a host that another host drains.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DrainTarget {
    pub(crate) host: HostName,
    pub(crate) role: String,
}

/// A resource that has another state during the turn of a host.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DrainRule {
    pub(crate) target: DrainTarget,
    pub(crate) drained: Entry,
    /// Copy of the entry in the catalog. A host outside `--limit` does not receive its catalog.
    pub(crate) normal: Entry,
    /// Resources that are refreshed when the state changes, directly or indirectly, in catalog order.
    pub(crate) subscribers: Vec<Entry>,
}

impl DrainRule {
    pub(crate) fn entries(&self) -> impl Iterator<Item = &Entry> {
        [&self.drained, &self.normal].into_iter().chain(&self.subscribers)
    }
}

/// Returns the strongest refresh of `target` that the changed resources trigger.
pub(crate) fn refresh_after(target: &Entry, changed: &BTreeSet<&ResourceId>) -> Option<RefreshAction> {
    let triggered = target
        .refresh_on
        .iter()
        .filter(|subscription| changed.contains(&subscription.on));
    triggered.map(|subscription| subscription.action).max()
}
