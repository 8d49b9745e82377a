//! Helpers that all schedulers share for compiling workloads. They resolve dependencies, sort workloads, check
//! placement and create catalog entries.

use super::agent::AgentView;
use super::marathon::{Constraint, Placement, placement};
use crate::kinds::mesos_agent::Scalar;
use crate::model::{Code, Edge, Entry, Problem, Problems, Reason, Resource, nearest};
use crate::words::{Location, NameError, ResourceId};
use mesos_iac_core::__private::CollectTree as _;
use std::collections::{BTreeMap, BTreeSet};

/// A workload and the names of the workloads that it depends on.
pub(super) struct DependencyNode<'a> {
    pub(super) name: &'a str,
    pub(super) location: &'a Location,
    pub(super) after: &'a [String],
}

/// Returns, for each item, the indices of the items that it depends on. Reports duplicate item names and undeclared
/// dependencies.
///
/// `matches(item, name)` returns whether the dependency `name` refers to `item`. Several items can match, because a
/// dependency can name a whole group of apps.
pub(super) fn resolve_dependencies(
    label: &str,
    items: &[DependencyNode<'_>],
    matches: impl Fn(&DependencyNode<'_>, &str) -> bool,
    problems: &mut Problems,
) -> Vec<BTreeSet<usize>> {
    let mut locations = BTreeMap::<&str, &Location>::new();
    for item in items {
        if let Some(first) = locations.insert(item.name, item.location) {
            let message = format!("{label} `{}` is declared twice", item.name);
            problems.push(
                Problem::new(Code::DuplicateName, message)
                    .at("declared", first.clone())
                    .at("declared again", item.location.clone()),
            );
        }
    }
    let mut dependencies = Vec::new();
    for (index, item) in items.iter().enumerate() {
        let mut after = BTreeSet::new();
        for name in item.after {
            let count = after.len();
            after.extend((0..items.len()).filter(|other| *other != index && matches(&items[*other], name)));
            if after.len() == count && name != item.name && !items.iter().any(|other| matches(other, name)) {
                let message = format!("{label} `{}` depends on `{name}`, which is not declared", item.name);
                let names = items.iter().map(|other| other.name);
                problems.push(
                    Problem::new(Code::UnknownName, message)
                        .at("declared", item.location.clone())
                        .hint(nearest(name, names, "declare it, or remove the dependency")),
                );
            }
        }
        dependencies.push(after);
    }
    dependencies
}

/// Returns the indices of the items, sorted so that each item follows its dependencies. Items otherwise stay in the
/// order of declaration. Adds a problem if the dependencies form a cycle.
pub(super) fn sort_by_dependencies(
    label: &str,
    items: &[DependencyNode<'_>],
    dependencies: &[BTreeSet<usize>],
    problems: &mut Problems,
) -> Vec<usize> {
    let mut remaining: BTreeSet<usize> = (0..items.len()).collect_tree();
    let mut order = Vec::new();
    while let Some(next) = remaining
        .iter()
        .copied()
        .find(|index| dependencies[*index].is_disjoint(&remaining))
    {
        remaining.remove(&next);
        order.push(next);
    }
    if let Some(start) = remaining.first().copied() {
        // The remaining items could not be sorted, because each depends on another remaining item. To find a cycle for
        // the error message, follow these dependencies until an item repeats.
        let mut path = vec![start];
        while let Some(next) = dependencies[path[path.len() - 1]]
            .intersection(&remaining)
            .next()
            .copied()
        {
            if let Some(first) = path.iter().position(|index| *index == next) {
                path.drain(..first);
                break;
            }
            path.push(next);
        }
        let names: Vec<String> = path.iter().map(|index| format!("`{}`", items[*index].name)).collect();
        let message = format!("dependency cycle between {label}s: {}", names.join(" → "));
        let mut problem = Problem::new(Code::Cycle, message).hint("remove one of these dependencies");
        for index in path {
            problem = problem.at(
                format!("`{}` declared", items[index].name),
                items[index].location.clone(),
            );
        }
        problems.push(problem);
    }
    order
}

/// Creates the catalog entry for `resource`. `after` lists the names of the entry's dependencies, which are all
/// resources of the given `kind`.
pub(super) fn catalog_entry<'a>(
    resource: impl Resource + 'static,
    kind: &str,
    after: impl Iterator<Item = &'a str>,
) -> Result<Entry, Problems> {
    let invalid = |error: NameError| Problems::from(Problem::new(Code::InvalidValue, error.to_string()));
    let edge = |name: &str| {
        Ok(Edge {
            on: ResourceId::new(kind, name)?,
            because: Reason::Declared,
        })
    };
    let mut edges = after.map(edge).collect::<Result<Vec<Edge>, _>>().map_err(invalid)?;
    edges.sort();
    Ok(Entry {
        id: resource.id().map_err(invalid)?,
        resource: Box::new(resource),
        after: edges,
        refresh_on: Vec::new(),
        retry: None,
    })
}

/// Requirements that Mesos agents must meet to run a workload.
pub(super) struct Requirements<'a> {
    /// Description of the workload for messages, such as "app `/web`".
    pub(super) label: String,
    pub(super) location: &'a Location,
    pub(super) constraints: &'a [Constraint],
    pub(super) instances: u64,
    /// Name and amount of each Mesos resource that one instance needs.
    pub(super) amounts: Vec<(&'static str, f64)>,
}

/// Returns a problem if the Mesos agents cannot run all instances of a workload. Skips the check if `agents` is empty,
/// because the agents may be managed outside this definition.
pub(super) fn check_placement(requirements: &Requirements<'_>, agents: &[AgentView]) -> Option<Problem> {
    if agents.is_empty() {
        return None;
    }
    let placement = placement(requirements.constraints, agents);
    let problem = |message: String| {
        Problem::new(Code::UnplaceableWorkload, format!("{}: {message}", requirements.label))
            .at("declared", requirements.location.clone())
    };
    if let Some(nearest) = &placement.nearest {
        let message = match agents.len() {
            1 => "the only declared Mesos agent does not satisfy the constraints".to_owned(),
            count => format!("none of the {count} declared Mesos agents satisfies the constraints"),
        };
        return Some(problem(message).hint(format!(
            "change either the constraints or the attributes of a Mesos agent; closest match: {} ({})",
            nearest.host,
            nearest.lacks.join(", ")
        )));
    }
    if let Some((host, shortages)) =
        find_smallest_resource_shortage(&requirements.amounts, candidate_agents(&placement, agents))
    {
        let condition = match requirements.constraints.is_empty() {
            true => "",
            false => " that satisfies the constraints",
        };
        let message = format!(
            "no declared Mesos agent{condition} has enough resources for an instance, so none would ever start"
        );
        return Some(problem(message).hint(format!(
            "request fewer resources, or increase those of a Mesos agent with `.resources(…)`; closest match: {host} \
             ({})",
            shortages.join(", ")
        )));
    }
    let (max_instances, constraint) = placement.room.zip(placement.bound_by.as_ref())?;
    if requirements.instances <= max_instances {
        return None;
    }
    let reason = match constraint.field() {
        "hostname" | "@hostname" => {
            let count: u64 = candidate_agents(&placement, agents).map(AgentView::agent_count).sum();
            format!("agents that satisfy the constraints: {count}")
        }
        field => format!(
            "values of {field}: {}",
            format_value_counts(field, candidate_agents(&placement, agents))
        ),
    };
    let message = format!(
        "{} instances are requested, but `{constraint}` allows only {max_instances}",
        requirements.instances
    );
    Some(problem(message).hint(format!("request fewer instances, or relax `{constraint}`; {reason}")))
}

/// Returns the agents that satisfy or might satisfy the constraints.
pub(super) fn candidate_agents<'a>(
    placement: &Placement,
    agents: &'a [AgentView],
) -> impl Iterator<Item = &'a AgentView> {
    let hosts: BTreeSet<&String> = placement.fits.iter().chain(&placement.not_checked).collect_tree();
    agents.iter().filter(move |agent| hosts.contains(&agent.host))
}

/// Finds the Mesos agent that comes closest to offering the resources in `amounts`. Returns the agent's host and a
/// description of each resource that the agent lacks. Returns `None` if any agent has enough resources.
fn find_smallest_resource_shortage<'a>(
    amounts: &[(&'static str, f64)],
    agents: impl Iterator<Item = &'a AgentView>,
) -> Option<(&'a str, Vec<String>)> {
    let needed: Vec<(&str, u64)> = amounts
        .iter()
        .filter_map(|(name, amount)| Some((*name, Scalar::new(*amount)?.thousandths())))
        .collect();
    let mut closest: Option<(usize, u64, &AgentView)> = None;
    for agent in agents {
        // If the agent declares no amount for a resource, assume that it has enough. Mesos detects the amount at run
        // time, so it is unknown here.
        let missing = needed
            .iter()
            .filter_map(|(name, needed)| needed.checked_sub(agent.offered_amount(name)?))
            .filter(|missing| *missing > 0);
        let (count, total) = missing.fold((0, 0_u64), |(count, total), missing| {
            (count + 1, total.saturating_add(missing))
        });
        if count == 0 {
            return None;
        }
        if closest.is_none_or(|(least_count, least_total, _)| (count, total) < (least_count, least_total)) {
            closest = Some((count, total, agent));
        }
    }
    let (_, _, agent) = closest?;
    let shortages = needed.iter().filter_map(|(name, needed)| {
        let offered = agent.offered_amount(name).filter(|offered| offered < needed)?;
        Some(format!(
            "{} {name} instead of {}",
            format_thousandths(offered),
            format_thousandths(*needed)
        ))
    });
    Some((&agent.host, shortages.collect()))
}

/// Formats thousandths as a decimal number, such as `0.5` or `4096`.
fn format_thousandths(thousandths: u64) -> String {
    let (whole, rest) = (thousandths / 1000, thousandths % 1000);
    match rest {
        0 => whole.to_string(),
        rest => format!("{whole}.{rest:03}").trim_end_matches('0').to_owned(),
    }
}

/// Lists each value that the agents have for `field`, and how many agents have that value. Error hints include this
/// list.
fn format_value_counts<'a>(field: &str, agents: impl Iterator<Item = &'a AgentView>) -> String {
    let mut counts = BTreeMap::<&str, usize>::new();
    for agent in agents {
        *counts.entry(agent.field(field).unwrap_or("nothing")).or_default() += 1;
    }
    let values: Vec<String> = counts
        .iter()
        .map(|(value, count)| format!("`{value}` × {count}"))
        .collect();
    values.join(", ")
}
