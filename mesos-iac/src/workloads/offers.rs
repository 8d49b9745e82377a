//! Checks whether a Mesos agent offers a workload what it needs: a containerizer, and resources of the right roles.

use super::agent::AgentView;
use super::compile::candidate_agents;
use super::marathon::{Constraint, placement};
use crate::kinds::mesos_agent::{Resources, Scalar, Value};
use crate::words::Location;
use mesos_iac_core::__private::CollectTree as _;
use std::collections::BTreeSet;
use std::slice;

/// Containerizer that a workload needs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum Containerizer {
    Docker,
    Mesos,
    MesosWithImage,
}

/// Needs of each instance of a workload.
pub(crate) struct Demand {
    /// Description of the workload for messages, such as "app `/web`".
    pub(crate) label: String,
    pub(crate) location: Location,
    pub(crate) instances: u64,
    pub(crate) constraints: Vec<Constraint>,
    pub(crate) containerizer: Containerizer,
    /// Roles whose resources the workload accepts. `None` if the scheduler's default applies.
    pub(crate) accepted_roles: Option<Vec<String>>,
    /// Role that the workload has instead of the scheduler's role.
    pub(crate) role: Option<String>,
    pub(crate) amounts: Vec<(&'static str, f64)>,
    pub(crate) fixed_ports: Vec<u16>,
    /// Number of ports on the host, including the fixed ones.
    pub(crate) port_count: usize,
}

/// Settings of an agent that determine its offers.
#[expect(clippy::struct_excessive_bools, reason = "the features are independent")]
pub(crate) struct Offer {
    pub(crate) view: AgentView,
    pub(crate) has_docker: bool,
    pub(crate) has_mesos: bool,
    pub(crate) has_images: bool,
    pub(crate) detects_gpus: bool,
    /// Resources that the flags declare. The agent detects the other standard resources.
    pub(crate) resources: Resources,
    pub(crate) default_role: String,
}

impl Offer {
    /// Returns the values of a resource that belong to one of `roles`. Returns `None` if the agent detects the amount
    /// for one of them.
    fn usable(&self, name: &str, roles: &BTreeSet<&str>) -> Option<Vec<Value>> {
        let declared: Vec<_> = self
            .resources
            .iter()
            .filter(|resource| resource.name() == name)
            .collect();
        if declared.is_empty() && roles.contains(self.default_role.as_str()) {
            return match name {
                "ports" => Some(vec![Value::Ranges(vec![(31_000, 32_000)])]),
                "gpus" if !self.detects_gpus => Some(Vec::new()),
                _ => None,
            };
        }
        let usable = declared.into_iter().filter(|resource| {
            roles.contains(
                resource
                    .reserved_for()
                    .map_or(self.default_role.as_str(), |role| role.as_str()),
            )
        });
        Some(usable.filter_map(|resource| resource.value().cloned()).collect())
    }

    /// Returns the usable amount of a scalar resource, unless the agent detects it.
    fn thousandths(&self, name: &str, roles: &BTreeSet<&str>) -> Option<u64> {
        let amounts = self.usable(name, roles)?.into_iter().filter_map(|value| match value {
            Value::Scalar(amount) => Some(amount.thousandths()),
            _ => None,
        });
        Some(amounts.fold(0, u64::saturating_add))
    }

    /// Describes each need of the workload that the agent does not meet with the resources of `roles`.
    fn find_shortages(&self, demand: &Demand, roles: &BTreeSet<&str>) -> Vec<String> {
        let mut shortages = Vec::new();
        shortages.extend(match demand.containerizer {
            Containerizer::Docker if !self.has_docker => Some("the containerizer `docker`".to_owned()),
            Containerizer::Docker => None,
            _ if !self.has_mesos => Some("the containerizer `mesos`".to_owned()),
            Containerizer::MesosWithImage if !self.has_images => Some("the flag `image_providers`".to_owned()),
            _ => None,
        });
        let of_roles = format!(
            "for the role `{}`",
            roles.iter().copied().collect::<Vec<_>>().join("` or `")
        );
        for (name, amount) in &demand.amounts {
            if let (Some(needed), Some(offered)) = (Scalar::new(*amount), self.thousandths(name, roles))
                && offered < needed.thousandths()
            {
                shortages.push(format!("{needed} {name} {of_roles}"));
            }
        }
        let ports = self.usable("ports", roles).unwrap_or_default();
        let ranges = ports.iter().flat_map(|value| match value {
            Value::Ranges(ranges) => ranges.as_slice(),
            _ => &[],
        });
        let is_offered = |port: u16| (ranges.clone()).any(|(first, last)| (*first..=*last).contains(&port.into()));
        if let Some(port) = demand.fixed_ports.iter().find(|port| !is_offered(**port)) {
            shortages.push(format!("port {port} {of_roles}"));
        } else if ranges.map(|(first, last)| last - first + 1).sum::<u64>() < demand.port_count as u64 {
            shortages.push(format!("{} ports {of_roles}", demand.port_count));
        }
        shortages
    }
}

/// Returns the first resource of which the workloads together need more than the agents have in all roles, with both
/// amounts in thousandths.
pub(crate) fn find_total_shortage(demands: &[Demand], offers: &[Offer]) -> Option<(&'static str, u64, u64)> {
    ["cpus", "mem", "disk", "gpus"].into_iter().find_map(|name| {
        let mut offered: u64 = 0;
        for offer in offers {
            let reserved = offer
                .resources
                .iter()
                .filter_map(|resource| Some(resource.reserved_for()?.as_str()));
            let roles = reserved.chain([&*offer.default_role]).collect_tree();
            offered = offered.saturating_add(
                offer
                    .thousandths(name, &roles)?
                    .saturating_mul(offer.view.agent_count()),
            );
        }

        let needs = demands.iter().map(|demand| demand.total(name));
        let needed = needs.fold(0, u64::saturating_add);
        (needed > offered).then_some((name, needed, offered))
    })
}

impl Demand {
    /// Returns the amount that all instances need, in thousandths.
    pub(crate) fn total(&self, name: &str) -> u64 {
        self.thousandths(name).saturating_mul(self.instances)
    }

    fn thousandths(&self, name: &str) -> u64 {
        let amount = self.amounts.iter().find(|(own, _)| *own == name);
        amount
            .and_then(|(_, amount)| Scalar::new(*amount))
            .map_or(0, Scalar::thousandths)
    }

    fn is_allowed_on(&self, offer: &Offer) -> bool {
        let view = slice::from_ref(&offer.view);
        candidate_agents(&placement(&self.constraints, view), view)
            .next()
            .is_some()
    }

    /// Returns the number of instances for which the agents have resources, unless an agent detects all of them.
    pub(crate) fn count_room(&self, offers: &[Offer], roles: &BTreeSet<&str>) -> Option<u64> {
        let can_run = |offer: &&Offer| self.is_allowed_on(offer) && offer.find_shortages(self, roles).is_empty();
        offers.iter().filter(can_run).try_fold(0, |total: u64, offer| {
            let count = |(name, _): &(&str, f64)| offer.thousandths(name, roles)?.checked_div(self.thousandths(name));
            let room = self.amounts.iter().filter_map(count).min()?;
            Some(total.saturating_add(room.saturating_mul(offer.view.agent_count())))
        })
    }

    /// Returns the agent that comes closest to running the workload, with the things that it lacks. Returns `None` if
    /// an agent can run the workload, or if no agent satisfies the constraints.
    pub(crate) fn find_closest_offer<'o>(
        &self,
        offers: &'o [Offer],
        roles: &BTreeSet<&str>,
    ) -> Option<(&'o str, Vec<String>)> {
        let mut closest: Option<(&str, Vec<String>)> = None;
        for offer in offers.iter().filter(|offer| self.is_allowed_on(offer)) {
            let shortages = offer.find_shortages(self, roles);
            if shortages.is_empty() {
                return None;
            }
            if closest.as_ref().is_none_or(|(_, least)| shortages.len() < least.len()) {
                closest = Some((&offer.view.host, shortages));
            }
        }
        closest
    }
}
