use crate::kinds::mesos_agent::{AgentResource, Resources, Scalar, Value};
use crate::model::{Endpoint, HostView, Problem, WorkloadCx};
use crate::roles::mesos::{MesosAgent, MesosAgentAt};
use std::collections::BTreeMap;
use std::ops::RangeInclusive;

/// Description of a Mesos agent for placement checks: the agent's resources, and the properties that constraints can
/// refer to.
///
/// Attribute values use the syntax of Mesos, as in `--attributes=rack:r1;level:10`. The values are normalized in the
/// same way as in Marathon and Chronos: numbers are rounded to three decimals, and ranges are sorted and merged.
///
/// The `check` command uses these views to report workloads that cannot run on any declared agent. Agents with the role
/// [`MesosAgent`](crate::roles::mesos::MesosAgent) get a view automatically. A custom role that runs Mesos agents
/// should expose an `AgentView` as an endpoint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentView {
    /// Name of the agent's host in the definition. Used in messages.
    pub host: String,
    /// Host name that the agent publishes, as set by `--hostname`.
    pub hostname: String,
    attributes: Vec<(String, String)>,
    region: Option<String>,
    zone: Option<String>,
    ports: Option<Vec<RangeInclusive<u16>>>,
    /// Amount of each resource, in thousandths. Mesos uses the same precision.
    amounts: BTreeMap<String, u64>,
    /// Maximum number of members, if the view describes a pool.
    pool_limit: Option<u32>,
}

/// Ports that an agent offers by default.
const DEFAULT_PORTS: RangeInclusive<u16> = 31_000..=32_000;

impl Endpoint for AgentView {}

impl AgentView {
    /// Creates a view of an agent that has no attributes and publishes `host` as its host name.
    #[must_use]
    pub fn new(host: impl Into<String>) -> Self {
        let host = host.into();
        Self {
            hostname: host.clone(),
            host,
            attributes: Vec::new(),
            region: None,
            zone: None,
            ports: None,
            amounts: BTreeMap::new(),
            pool_limit: None,
        }
    }

    /// Sets the host name that the agent publishes.
    #[must_use]
    pub fn hostname(mut self, name: impl Into<String>) -> Self {
        self.hostname = name.into();
        self
    }

    /// Adds an attribute. `value` uses the syntax of Mesos, such as `r1`, `10.5` or `[10-20]`.
    #[must_use]
    pub fn attribute<D>(mut self, name: impl Into<String>, value: impl crate::Text<D>) -> Self {
        let value = value.as_text();
        self.attributes.push((name.into(), normalize_attribute_value(value)));
        self
    }

    /// Sets the agent's fault domain, which consists of a region and a zone.
    #[must_use]
    pub fn domain(mut self, region: impl Into<String>, zone: impl Into<String>) -> Self {
        (self.region, self.zone) = (Some(region.into()), Some(zone.into()));
        self
    }

    /// Sets the ports that the agent offers.
    #[must_use]
    pub fn ports(mut self, ranges: impl IntoIterator<Item = RangeInclusive<u16>>) -> Self {
        self.ports = Some(ranges.into_iter().collect());
        self
    }

    /// Adds an amount of a resource, such as `cpus` or `gpus`. The unit of `mem` and `disk` is megabytes. Repeated
    /// calls add up. If a resource is never added, its amount is unknown.
    #[must_use]
    pub fn offers(mut self, name: impl Into<String>, amount: f64) -> Self {
        if let Some(amount) = Scalar::new(amount) {
            self.add_resource_amount(name, amount);
        }
        self
    }

    fn add_resource_amount(&mut self, name: impl Into<String>, amount: Scalar) {
        let total = self.amounts.entry(name.into()).or_default();
        *total = total.saturating_add(amount.thousandths());
    }

    /// Returns the amount of a resource in thousandths, if it is known.
    pub(super) fn offered_amount(&self, name: &str) -> Option<u64> {
        self.amounts.get(name).copied()
    }

    /// Returns the ports that the agent offers, if they are known.
    #[must_use]
    pub fn offered_ports(&self) -> Option<&[RangeInclusive<u16>]> {
        self.ports.as_deref()
    }

    /// Returns the agent's value for the `field` of a constraint. The field is `hostname`, `@hostname`, `@region`,
    /// `@zone` or the name of an attribute. If several attributes have the same name, the first one is used.
    #[must_use]
    pub fn field(&self, field: &str) -> Option<&str> {
        match field {
            "hostname" | "@hostname" => Some(&self.hostname),
            "@region" => self.region.as_deref(),
            "@zone" => self.zone.as_deref(),
            name => {
                let mut attributes = self.attributes.iter();
                attributes
                    .find(|(known, _)| known == name)
                    .map(|(_, value)| value.as_str())
            }
        }
    }

    /// Returns the names of the attributes in the order in which they were added.
    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.attributes.iter().map(|(name, _)| name.as_str())
    }
}

/// A view of each Mesos agent in the definition.
#[derive(Default)]
pub(super) struct DeclaredAgents {
    actual: Vec<AgentView>,
    /// The same agents without their flags `attributes`, `resources` and `domain`.
    without_flags: Vec<AgentView>,
}

impl DeclaredAgents {
    /// Returns no agents if the information about any agent is missing, because checking placement against an incomplete
    /// list could report false errors.
    pub(super) fn of(cx: &WorkloadCx<'_>) -> Self {
        let mut agents = Self::default();
        if cx.lacks_endpoints_of::<MesosAgent>() {
            return agents;
        }
        for (host, agent) in cx.endpoints_with_pools::<MesosAgentAt>() {
            agents.actual.push(AgentView::from_role(&host, &agent));
            let view = AgentView::from_role(&host, &agent.without_flags());
            agents.without_flags.push(view);
        }
        for (host, agent) in cx.endpoints_with_pools::<AgentView>() {
            let agent = agent.exposed_by(&host);
            agents.actual.push(agent.clone());
            agents.without_flags.push(agent);
        }
        agents
    }

    /// Returns the problems that `check` finds, unless only the flags of the agents cause them. Released programs compile
    /// with such flags, so the lint `unplaceable-workload` reports those problems as warnings.
    pub(super) fn find_errors<P: IntoIterator<Item = Problem>>(
        &self,
        check: impl Fn(&[AgentView]) -> P,
    ) -> Vec<Problem> {
        let problems: Vec<Problem> = check(&self.actual).into_iter().collect();
        match !problems.is_empty() && check(&self.without_flags).into_iter().next().is_some() {
            true => problems,
            false => Vec::new(),
        }
    }
}

impl AgentView {
    /// Makes the view describe all members if `host` is a pool.
    pub(crate) fn exposed_by(mut self, host: &HostView<'_>) -> Self {
        self.pool_limit = host.pool_limit();
        self
    }

    /// Returns the number of agents that the view describes. A pool counts as full.
    pub(super) fn agent_count(&self) -> u64 {
        self.pool_limit.map_or(1, u64::from)
    }

    /// Returns whether the view describes a pool, and each member has its own, unknown value of `field`.
    pub(super) fn differs_between_members(&self, field: &str) -> bool {
        self.pool_limit.is_some() && matches!(field, "hostname" | "@hostname")
    }

    /// Creates the view of an agent that the role [`MesosAgent`] runs.
    pub(crate) fn from_role(host: &HostView<'_>, agent: &MesosAgentAt) -> Self {
        let mut view = Self::new(host.name().as_str())
            .exposed_by(host)
            .hostname(&*agent.hostname)
            .ports(offered_ports(&agent.resources));
        (view.region, view.zone) = agent.domain.clone().unzip();
        // Add up all of the agent's resources. The lint `unplaceable-workload` knows which roles a workload can use.
        for resource in agent.resources.iter() {
            if let Some(Value::Scalar(amount)) = resource.value() {
                view.add_resource_amount(resource.name(), *amount);
            }
        }
        let attributes = agent.attributes.iter();
        attributes.fold(view, |view, (name, value)| view.attribute(name, &value.to_string()))
    }
}

/// Normalizes an attribute value as Marathon and Chronos do: removes spaces, rounds numbers and merges ranges.
fn normalize_attribute_value(text: &str) -> String {
    let text: String = text.chars().filter(|c| *c != ' ').collect();
    if let Some(ranges) = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
        return merge_ranges(ranges).unwrap_or(text);
    }
    parse_scalar(&text).map_or(text, |value| {
        let rounded = (value * 1000.0).round_ties_even() / 1000.0;
        format!("{rounded}")
    })
}

/// Parses a value that Mesos treats as a number. Returns `None` for any other value.
pub(super) fn parse_scalar(text: &str) -> Option<f64> {
    let is_allowed = |c: char| c.is_ascii_digit() || matches!(c, '.' | 'e' | 'E' | '+' | '-');
    if text.is_empty() || text.starts_with('-') || !text.chars().all(is_allowed) {
        return None;
    }
    text.parse::<f64>().ok().filter(|value| value.is_finite())
}

/// Sorts and merges ranges such as `30-40,10-20,21-25`.
fn merge_ranges(text: &str) -> Option<String> {
    let mut ranges: Vec<(u64, u64)> = Vec::new();
    for range in text.split(',') {
        let (first, last) = range.split_once('-')?;
        ranges.push((first.parse().ok()?, last.parse().ok()?));
    }
    ranges.sort_unstable();
    let mut merged: Vec<(u64, u64)> = Vec::new();
    for (first, last) in ranges {
        match merged.last_mut() {
            Some((_, end)) if first <= end.saturating_add(1) => *end = last.max(*end),
            _ => merged.push((first, last)),
        }
    }
    let merged: Vec<String> = merged.iter().map(|(first, last)| format!("{first}-{last}")).collect();
    Some(format!("[{}]", merged.join(",")))
}

/// Returns the ports that an agent with these resources offers. Returns the default ports if the resource `ports` is
/// not set.
fn offered_ports(resources: &Resources) -> Vec<RangeInclusive<u16>> {
    let mut ports = resources
        .iter()
        .filter(|resource| resource.name() == "ports")
        .peekable();
    if ports.peek().is_none() {
        return vec![DEFAULT_PORTS];
    }
    let mut offered = Vec::new();
    for value in ports.filter_map(AgentResource::value) {
        if let Value::Ranges(ranges) = value {
            let range = |(first, last): &(u64, u64)| {
                Some(u16::try_from(*first).ok()?..=u16::try_from(*last).unwrap_or(u16::MAX))
            };
            offered.extend(ranges.iter().filter_map(range));
        }
    }
    offered
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalizes_attribute_values() {
        for (text, normalized) in [
            ("r1", "r1"),
            ("10", "10"),
            ("10.50", "10.5"),
            ("0.12345", "0.123"),
            ("0.0625", "0.062"),
            ("-1", "-1"),
            ("[30-40, 10-20,21-25]", "[10-25,30-40]"),
            ("1.2.3", "1.2.3"),
            ("", ""),
        ] {
            assert_eq!(normalize_attribute_value(text), normalized, "{text}");
        }
    }

    #[test]
    fn field_returns_attribute_or_host_name() {
        let agent = AgentView::new("a-1")
            .hostname("a-1.lab")
            .attribute("rack", "r1")
            .attribute("rack", "r2");
        assert_eq!(agent.field("rack"), Some("r1"));
        assert_eq!(agent.field("hostname"), Some("a-1.lab"));
        assert_eq!(agent.field("@region"), None);
        assert_eq!(agent.domain("eu", "a").field("@zone"), Some("a"));
    }
}
