use super::stored::Reservation;
use super::value::{covers, union};
use super::{Attributes, DiskSource, Resources, RoleName, Value};
use mesos_iac_core::__private::CollectTree as _;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// Settings with which a Mesos agent registers with the masters. The agent also stores the settings on disk, together
/// with its ID.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct AgentDescription {
    /// Host name that the agent announces.
    pub hostname: String,
    /// Port that the agent listens on.
    pub port: u16,
    /// Fault domain, as set by `--domain`.
    pub domain: Option<String>,
    /// Attributes that the agent publishes, as set by `--attributes`.
    pub attributes: Attributes,
    /// Resources that the agent offers, as set by `--resources`.
    pub resources: Resources,
    /// Mesos role for resources that do not specify one. `None` means the role `*`.
    pub default_role: Option<RoleName>,
}

/// Difference between two descriptions of an agent.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Change {
    /// Changed part of the description.
    pub subject: Subject,
    /// Old value, or `None` if the change adds the value.
    pub old: Option<String>,
    /// New value, or `None` if the change removes the value.
    pub new: Option<String>,
    /// Effect of the change on the agent's ID and running tasks.
    pub verdict: Verdict,
}

/// Part of an agent's description that a [`Change`] affects.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub enum Subject {
    /// Host name that the agent announces.
    Hostname,
    /// Port that the agent listens on.
    Port,
    /// Fault domain.
    Domain,
    /// Default Mesos role, which applies to the resources that the agent detects automatically.
    DefaultRole,
    /// Attribute with this key.
    Attribute(String),
    /// Resource with this key, which has the form `NAME(ROLE)`.
    Resource(String),
}

/// Effect that a changed description has when the agent next starts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Verdict {
    /// The agent starts and keeps its ID. Its tasks keep running.
    Kept,
    /// The effect cannot be predicted. The old or the new amount of a resource is unknown, because the agent detects
    /// that amount at startup.
    Unknown,
    /// The agent refuses to start until `meta/slaves/latest` is removed from its work directory. It then gets a new ID,
    /// and its tasks are lost.
    NewAgentId,
}

impl fmt::Display for Subject {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Hostname => f.write_str("host name"),
            Self::Port => f.write_str("port"),
            Self::Domain => f.write_str("fault domain"),
            Self::DefaultRole => f.write_str("role of detected resources"),
            Self::Attribute(key) => write!(f, "attribute {key}"),
            Self::Resource(key) => write!(f, "resource {key}"),
        }
    }
}

impl fmt::Display for Change {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.subject.fmt(f)?;
        match (&self.old, &self.new) {
            (Some(old), Some(new)) => write!(f, ": {old} → {new}")?,
            (Some(old), None) => write!(f, ": {old} removed")?,
            (None, Some(new)) => write!(f, ": {new} added")?,
            (None, None) => {}
        }
        f.write_str(match self.verdict {
            Verdict::Kept => " (the agent keeps its ID and tasks)",
            Verdict::Unknown => " (the agent may refuse to start, depending on values that it detects on its host)",
            Verdict::NewAgentId => " (the agent refuses to start: it needs a new ID and loses its tasks)",
        })
    }
}

/// Compares two descriptions of an agent and returns the changes with their effects.
///
/// Set `additive` if the agent runs with `--reconfiguration_policy=additive` (Mesos 1.5 or later), which allows adding
/// attributes and resources. Without that policy, the agent accepts no changes.
///
/// ```
/// use mesos_iac::kinds::mesos_agent::{AgentDescription, Attributes, Resources, Verdict, reconfiguration};
///
/// let agent = |attributes| AgentDescription {
///     hostname: "agent-1".into(),
///     port: 5051,
///     domain: None,
///     attributes,
///     resources: Resources::new(),
///     default_role: None,
/// };
/// let old = agent(Attributes::new().with("rack", "r1"));
/// let new = agent(Attributes::new().with("rack", "r1").with("ssd", true));
/// assert_eq!(reconfiguration(&old, &new, true)[0].verdict, Verdict::Kept);
/// assert_eq!(reconfiguration(&old, &new, false)[0].verdict, Verdict::NewAgentId);
/// ```
#[must_use]
pub fn reconfiguration(old: &AgentDescription, new: &AgentDescription, additive: bool) -> Vec<Change> {
    let verdict = |is_addition: bool| match is_addition && additive {
        true => Verdict::Kept,
        false => Verdict::NewAgentId,
    };
    let mut changes = Vec::new();
    let mut add = |subject, old: Option<String>, new: Option<String>, verdict| {
        if old != new {
            changes.push(Change {
                subject,
                old,
                new,
                verdict,
            });
        }
    };
    let hostnames = (Some(old.hostname.clone()), Some(new.hostname.clone()));
    add(Subject::Hostname, hostnames.0, hostnames.1, Verdict::NewAgentId);
    add(
        Subject::Port,
        Some(old.port.to_string()),
        Some(new.port.to_string()),
        Verdict::NewAgentId,
    );
    add(
        Subject::Domain,
        old.domain.clone(),
        new.domain.clone(),
        verdict(old.domain.is_none()),
    );

    // If a resource in `DETECTED_RESOURCES` is not configured, the agent detects it and assigns it to the default role.
    // A new default role therefore changes the role of that resource, and this change requires a new agent ID.
    let detects_resources = |agent: &AgentDescription| {
        DETECTED_RESOURCES
            .iter()
            .any(|name| agent.resources.iter().all(|resource| resource.name() != *name))
    };
    if detects_resources(old) && detects_resources(new) {
        let role = |agent: &AgentDescription| agent.default_role.as_ref().map(ToString::to_string);
        add(Subject::DefaultRole, role(old), role(new), Verdict::NewAgentId);
    }

    let text = |value: Option<&Value>| value.map(ToString::to_string);
    let keys: BTreeSet<&str> = old
        .attributes
        .iter()
        .chain(new.attributes.iter())
        .map(|(key, _)| key)
        .collect_tree();
    for key in keys {
        let (old, new) = (old.attributes.get(key), new.attributes.get(key));
        let subject = Subject::Attribute(key.to_owned());
        // Unlike a resource, a numeric attribute must not grow.
        let is_addition = includes_old_value(old, new) && !matches!(old, Some(Value::Scalar(_)));
        add(subject, text(old), text(new), verdict(is_addition));
    }

    let (old, new) = (sum_resources_by_pool(old), sum_resources_by_pool(new));
    let keys: BTreeSet<&PoolKey> = old.keys().chain(new.keys()).collect_tree();
    for key in keys {
        let (old_value, new_value) = (old.get(key), new.get(key));
        let is_configured = |pools: &Pools| pools.keys().any(|pool| pool.name == key.name);
        let is_detected =
            DETECTED_RESOURCES.contains(&key.name.as_str()) && !(is_configured(&old) && is_configured(&new));
        let verdict = if is_detected {
            Verdict::Unknown
        } else {
            verdict(includes_old_value(old_value, new_value))
        };
        add(
            Subject::Resource(key.to_string()),
            text(old_value),
            text(new_value),
            verdict,
        );
    }
    changes
}

/// Resources whose amount an agent detects by itself, unless `--resources` lists them. An entry for a single Mesos
/// role, such as `cpus(prod):2`, is enough to turn off the detection of that resource.
pub(super) const DETECTED_RESOURCES: [&str; 5] = ["cpus", "mem", "disk", "gpus", "ports"];

/// Returns whether `new` includes everything in `old`. For example, `new` may be a larger number, or a set with
/// additional items.
fn includes_old_value(old: Option<&Value>, new: Option<&Value>) -> bool {
    match (old, new) {
        (None, _) => true,
        (Some(_), None) => false,
        (Some(Value::Scalar(old)), Some(Value::Scalar(new))) => new >= old,
        (Some(Value::Ranges(old)), Some(Value::Ranges(new))) => covers(new, old),
        (Some(Value::Set(old)), Some(Value::Set(new))) => old.is_subset(new),
        (Some(old), Some(new)) => old == new,
    }
}

/// Key of a pool of resources. Mesos adds up all resources with the same name, role and disk source into one pool.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
struct PoolKey {
    name: String,
    role: RoleName,
    source: Option<DiskSource>,
}

type Pools = BTreeMap<PoolKey, Value>;

impl fmt::Display for PoolKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}({})", self.name, self.role)?;
        match &self.source {
            Some(DiskSource::Path(root) | DiskSource::Mount(root)) => write!(f, " at {root}"),
            Some(DiskSource::Block) => f.write_str(" (block)"),
            Some(DiskSource::Raw) => f.write_str(" (raw)"),
            None => Ok(()),
        }
    }
}

/// Returns the sum of the resources in each pool.
fn sum_resources_by_pool(agent: &AgentDescription) -> Pools {
    let mut pools = Pools::new();
    for resource in agent.resources.iter() {
        let Some(value) = resource.value() else { continue };
        let role = resource.reserved_for().or(agent.default_role.as_ref());
        let pool = PoolKey {
            name: resource.name().to_owned(),
            role: role.cloned().unwrap_or_else(RoleName::any),
            source: resource.disk_source().cloned(),
        };
        let sum = match (pools.get(&pool), value) {
            (Some(Value::Scalar(a)), Value::Scalar(b)) => Value::Scalar(a.saturating_add(*b)),
            (Some(Value::Ranges(a)), Value::Ranges(b)) => Value::Ranges(union(a, b)),
            (Some(Value::Set(a)), Value::Set(b)) => Value::Set(a | b),
            (_, value) => value.clone(),
        };
        pools.insert(pool, sum);
    }
    pools
}

/// Returns a message for each pool of resources that is too small for the agent's dynamic reservations and volumes.
/// The agent refuses to start in this case, even with a new ID. Skips the resources that the agent detects.
pub(super) fn find_uncovered_reservations(agent: &AgentDescription, reservations: &[Reservation]) -> Vec<String> {
    let pools_of = |reservations: &[Reservation]| {
        sum_resources_by_pool(&AgentDescription {
            resources: reservations.iter().map(|one| one.resource.clone()).collect(),
            ..agent.clone()
        })
    };
    let offered = sum_resources_by_pool(agent);
    let describe = |(key, reserved): (PoolKey, Value)| {
        // The agent gives its default role to what it detects.
        let is_detected = DETECTED_RESOURCES.contains(&key.name.as_str())
            && offered.keys().all(|pool| pool.name != key.name)
            && key.role == agent.default_role.clone().unwrap_or_else(RoleName::any);
        if is_detected || includes_old_value(Some(&reserved), offered.get(&key)) {
            return None;
        }
        let in_pool = reservations
            .iter()
            .filter(|one| pools_of(std::slice::from_ref(one)).contains_key(&key));
        let labels: Vec<&str> = in_pool.map(|one| one.label.as_str()).collect();
        let amount = offered.get(&key).map_or_else(|| "none".to_owned(), ToString::to_string);
        Some(format!(
            "resource {key} would be {amount}, which does not cover {}",
            labels.join(" and ")
        ))
    };
    pools_of(reservations).into_iter().filter_map(describe).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn agent(attributes: &str, resources: &str) -> AgentDescription {
        AgentDescription {
            hostname: "a".into(),
            port: 5051,
            domain: None,
            attributes: attributes.parse().unwrap(),
            resources: resources.parse().unwrap(),
            default_role: None,
        }
    }

    /// Compares two agent descriptions under the additive reconfiguration policy. Returns the message and verdict of
    /// each change, with each message cut off at the first ` (`.
    fn summarize_changes(old: &AgentDescription, new: &AgentDescription) -> Vec<(String, Verdict)> {
        let changes = reconfiguration(old, new, true);
        let without_additions = reconfiguration(old, new, false);
        assert_eq!(changes.len(), without_additions.len());
        assert!(without_additions.iter().all(|change| change.verdict != Verdict::Kept));
        changes
            .into_iter()
            .map(|change| {
                (
                    change.to_string().split(" (").next().unwrap().to_owned(),
                    change.verdict,
                )
            })
            .collect()
    }

    #[test]
    fn additions_keep_the_agent_id() {
        let (kept, lost) = (Verdict::Kept, Verdict::NewAgentId);
        for (old, new, verdict) in [
            ("rack:r1", "rack:r1;ssd:true", kept),
            ("rack:r1", "rack:r2", lost),
            ("rack:r1", "", lost),
            ("n:1", "n:2", lost),
            ("n:2", "n:1", lost),
            ("n:2", "n:x", lost),
            ("p:[1-5]", "p:[1-9]", kept),
            ("p:[1-5]", "p:[2-9]", lost),
        ] {
            let changes = summarize_changes(&agent(old, ""), &agent(new, ""));
            assert_eq!(changes.len(), 1, "{changes:?}");
            assert_eq!(changes[0].1, verdict, "{changes:?}");
        }
        for (old, new, verdict) in [
            ("cpus:1", "cpus:2", kept),
            ("cpus:2", "cpus:1", lost),
            ("cpus:2", "cpus:1;cpus:1", kept),
            ("cpus:1", "cpus:1;cpus(prod):1", kept),
            ("bugs:{a}", "bugs:{a,b}", kept),
            ("bugs:{a}", "bugs:{b}", lost),
            ("cpus:1", "", Verdict::Unknown),
            ("", "ports:[1-2]", Verdict::Unknown),
            ("", "bugs:{a}", kept),
        ] {
            let changes = summarize_changes(&agent("", old), &agent("", new));
            assert!(
                changes.iter().all(|(_, change)| *change == verdict),
                "{old} → {new}: {changes:?}"
            );
            assert_eq!(changes.is_empty(), old == "cpus:2" && verdict == kept, "{changes:?}");
        }
    }

    #[test]
    fn new_default_role_moves_unreserved_resources() {
        let old = agent("", "cpus:2");
        let new = AgentDescription {
            default_role: Some("prod".parse().unwrap()),
            ..old.clone()
        };
        let changes = summarize_changes(&old, &new);
        // The resources that the agent detects automatically (memory, disk and ports) also move to the new default
        // role.
        assert_eq!(changes[0].0, "role of detected resources: prod added");
        assert_eq!(
            changes[1],
            ("resource cpus(*): 2 removed".to_owned(), Verdict::NewAgentId)
        );
        assert_eq!(changes[2].1, Verdict::Kept);
    }

    #[test]
    fn added_domain_keeps_id_but_new_port_does_not() {
        let old = agent("", "");
        let new = AgentDescription {
            hostname: "b".into(),
            port: 5052,
            domain: Some("{}".into()),
            ..old.clone()
        };
        let verdicts: Vec<_> = summarize_changes(&old, &new)
            .into_iter()
            .map(|(_, verdict)| verdict)
            .collect();
        assert_eq!(verdicts, [Verdict::NewAgentId, Verdict::NewAgentId, Verdict::Kept]);
        assert_eq!(
            summarize_changes(
                &new,
                &AgentDescription {
                    domain: None,
                    ..new.clone()
                }
            )[0]
            .1,
            Verdict::NewAgentId
        );
    }

    #[test]
    fn detected_resources_must_keep_their_role() {
        let mut agent = agent("", "cpus:2");
        let reservations = [Reservation {
            resource: super::super::AgentResource::mem(64).role(RoleName::any()),
            label: "the reservation".to_owned(),
        }];
        assert_eq!(find_uncovered_reservations(&agent, &reservations), [""; 0]);
        agent.default_role = Some("prod".parse().unwrap());
        assert_eq!(find_uncovered_reservations(&agent, &reservations).len(), 1);
    }
}
