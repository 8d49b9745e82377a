use super::constraint::{Constraint, Operator};
use crate::workloads::agent::{AgentView, parse_scalar};
use crate::workloads::pattern::{Match, Pattern};
use mesos_iac_core::__private::CollectTree as _;
use std::collections::BTreeSet;

/// Result of checking an app's constraints: which Mesos agents satisfy them, and how many instances they allow.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Placement {
    /// Hosts whose agents satisfy all constraints.
    pub fits: Vec<String>,
    /// Hosts that could not be checked, because a constraint uses regular expression features that only Java supports.
    /// Also lists the pools for which a constraint compares host names.
    pub not_checked: Vec<String>,
    /// Agent that violates the fewest constraints, for use in error messages. `None` unless every agent is known to
    /// violate a constraint.
    pub nearest: Option<Near>,
    /// Maximum number of instances that the app's `UNIQUE`, `MAX_PER` and `GROUP_BY` constraints allow. `None` if the
    /// number is unlimited.
    pub room: Option<u64>,
    /// Constraint that sets the limit in [`room`](Self::room).
    pub bound_by: Option<Constraint>,
}

/// A Mesos agent that does not satisfy all constraints, with the reasons.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Near {
    /// Name of the host.
    pub host: String,
    /// One message for each constraint that the agent violates.
    pub lacks: Vec<String>,
}

/// Finds the agents that satisfy the constraints.
///
/// An agent satisfies `UNIQUE`, `GROUP_BY` and `MAX_PER` if it has the constrained field, such as `rack`. The same
/// applies to a `CLUSTER` without a value. The first three operators also limit the number of instances. For example,
/// `UNIQUE` on `rack` allows two instances if the agents that satisfy all constraints are in two racks.
///
/// ```
/// use mesos_iac::workloads::AgentView;
/// use mesos_iac::workloads::marathon::{Constraint, placement};
///
/// let agents = [
///     AgentView::new("agent-0").attribute("rack", "r1").attribute("storage", "ssd"),
///     AgentView::new("agent-1").attribute("rack", "r2"),
/// ];
/// let result = placement(&[Constraint::cluster("storage", "nvme"), Constraint::like("rack", "r[12]")], &agents);
/// assert!(result.fits.is_empty());
/// let nearest = result.nearest.unwrap();
/// assert_eq!(nearest.host, "agent-0");
/// assert_eq!(nearest.lacks, ["storage is `ssd`, not `nvme`"]);
/// ```
#[must_use]
pub fn placement(constraints: &[Constraint], agents: &[AgentView]) -> Placement {
    let mut placement = Placement {
        fits: Vec::new(),
        not_checked: Vec::new(),
        nearest: None,
        room: None,
        bound_by: None,
    };
    let mut candidates = Vec::new();
    for agent in agents {
        let results: Vec<Evaluation> = constraints
            .iter()
            .map(|constraint| evaluate_constraint(constraint, agent))
            .collect();
        let is_checked = !results.contains(&Evaluation::NotChecked);
        let violations: Vec<String> = results
            .into_iter()
            .filter_map(|result| match result {
                Evaluation::Violated(reason) => Some(reason),
                Evaluation::Satisfied | Evaluation::NotChecked => None,
            })
            .collect();
        if violations.is_empty() {
            let hosts = match is_checked {
                true => &mut placement.fits,
                false => &mut placement.not_checked,
            };
            hosts.push(agent.host.clone());
            candidates.push(agent);
        } else if placement
            .nearest
            .as_ref()
            .is_none_or(|nearest| violations.len() < nearest.lacks.len())
        {
            placement.nearest = Some(Near {
                host: agent.host.clone(),
                lacks: violations,
            });
        }
    }
    if !candidates.is_empty() {
        placement.nearest = None;
    }
    for constraint in constraints {
        let values: BTreeSet<&str> = candidates
            .iter()
            .filter_map(|agent| agent.field(constraint.field()))
            .collect_tree();
        let pools = candidates
            .iter()
            .filter(|agent| agent.differs_between_members(constraint.field()));
        let values = values.len() as u64 + pools.map(|pool| pool.agent_count() - 1).sum::<u64>();
        let number = || constraint.value().and_then(|value| value.parse::<u64>().ok());
        let per_value = match constraint.operator() {
            Operator::Unique => Some(1),
            Operator::MaxPer => number(),
            // The number in a `GROUP_BY` constraint tells Marathon how many distinct values to expect, for example 3
            // racks. If the agents are in only 2 racks, Marathon places just one instance per rack.
            Operator::GroupBy => number().filter(|groups| values < *groups).map(|_| 1),
            _ => None,
        };
        let limit = per_value.map(|per_value| per_value.saturating_mul(values));
        if let Some(limit) = limit
            && placement.room.is_none_or(|minimum| limit < minimum)
        {
            (placement.room, placement.bound_by) = (Some(limit), Some(constraint.clone()));
        }
    }
    placement
}

/// Result of checking whether an agent satisfies a constraint.
#[derive(PartialEq)]
enum Evaluation {
    Satisfied,
    Violated(String),
    NotChecked,
}

fn evaluate_constraint(constraint: &Constraint, agent: &AgentView) -> Evaluation {
    let field = constraint.field();
    let operator = constraint.operator();
    let Some(actual) = agent.field(field) else {
        return match operator {
            Operator::Unlike => Evaluation::Satisfied,
            _ => Evaluation::Violated(format!("{field} is not set")),
        };
    };
    let result = |is_satisfied: bool, reason: String| match is_satisfied {
        true => Evaluation::Satisfied,
        false => Evaluation::Violated(reason),
    };
    match (operator, constraint.value()) {
        (Operator::Cluster | Operator::Is | Operator::Like | Operator::Unlike, Some(_))
            if agent.differs_between_members(field) =>
        {
            Evaluation::NotChecked
        }
        (Operator::Cluster, Some(value)) if !value.is_empty() => {
            result(actual == value, format!("{field} is `{actual}`, not `{value}`"))
        }
        (Operator::Is, Some(value)) => result(
            are_values_equal(actual, value),
            format!("{field} is `{actual}`, not `{value}`"),
        ),
        (Operator::Like | Operator::Unlike, Some(value)) => {
            let must_match = operator == Operator::Like;
            let verb = if must_match { "does not match" } else { "matches" };
            let matches = match Pattern::new(value).map(|pattern| pattern.matches(actual)) {
                Ok(Match::Yes) => true,
                Ok(Match::No) => false,
                Ok(Match::NotChecked) | Err(_) => return Evaluation::NotChecked,
            };
            result(
                matches == must_match,
                format!("{field} is `{actual}`, which {verb} `{value}`"),
            )
        }
        _ => Evaluation::Satisfied,
    }
}

/// Compares values as the operator `IS` does. Numbers are rounded to three decimals, and all other values are compared
/// as text.
fn are_values_equal(actual: &str, value: &str) -> bool {
    match (parse_scalar(actual), parse_scalar(value)) {
        // Round only `value`, which comes from the constraint. `actual` comes from an `AgentView`, which has already
        // rounded it.
        (Some(actual), Some(value)) => ((value * 1000.0).round_ties_even() - actual * 1000.0).abs() < 0.5,
        _ => actual == value,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn sample_agents() -> Vec<AgentView> {
        let agent = |name: &str, rack: &str, level: &str| {
            AgentView::new(name).attribute("rack", rack).attribute("level", level)
        };
        vec![
            agent("a-0", "r1", "10"),
            agent("a-1", "r1", "20.5"),
            agent("a-2", "r2", "20.5"),
            AgentView::new("a-3"),
        ]
    }

    fn matching_agents(constraint: Constraint) -> Vec<String> {
        placement(&[constraint], &sample_agents()).fits
    }

    #[test]
    fn operators_select_the_same_agents_as_marathon() {
        assert_eq!(matching_agents(Constraint::unique("hostname")).len(), 4);
        assert_eq!(matching_agents(Constraint::unique("rack")), ["a-0", "a-1", "a-2"]);
        assert_eq!(matching_agents(Constraint::cluster("rack", "r2")), ["a-2"]);
        assert_eq!(matching_agents(Constraint::together("rack")).len(), 3);
        assert_eq!(matching_agents(Constraint::group_by("rack", 2)).len(), 3);
        assert_eq!(matching_agents(Constraint::like("rack", "r")), [""; 0]);
        assert_eq!(matching_agents(Constraint::like("rack", "r.")).len(), 3);
        assert_eq!(matching_agents(Constraint::unlike("rack", "r1")), ["a-2", "a-3"]);
        assert_eq!(matching_agents(Constraint::max_per("rack", 2)).len(), 3);
        assert_eq!(matching_agents(Constraint::is("level", "20.500")), ["a-1", "a-2"]);
        assert_eq!(matching_agents(Constraint::cluster("level", "20.500")), [""; 0]);
    }

    #[test]
    fn instance_limit_depends_on_matching_agents() {
        let instance_limit = |constraints: &[Constraint]| placement(constraints, &sample_agents()).room;
        assert_eq!(instance_limit(&[Constraint::unique("rack")]), Some(2));
        assert_eq!(
            instance_limit(&[Constraint::max_per("rack", 3), Constraint::unique("hostname")]),
            Some(3)
        );
        assert_eq!(
            instance_limit(&[Constraint::max_per("rack", 3), Constraint::cluster("rack", "r1")]),
            Some(3)
        );
        assert_eq!(instance_limit(&[Constraint::cluster("rack", "r1")]), None);
        assert_eq!(instance_limit(&[Constraint::group_by("rack", 2)]), None);
        assert_eq!(instance_limit(&[Constraint::group_by("rack", 3)]), Some(2));
    }

    #[test]
    fn nearest_agent_violates_the_fewest_constraints() {
        let constraints = [Constraint::cluster("rack", "r2"), Constraint::is("level", "10")];
        let nearest = placement(&constraints, &sample_agents()).nearest.unwrap();
        assert_eq!((nearest.host.as_str(), nearest.lacks.len()), ("a-0", 1));
        assert_eq!(nearest.lacks, ["rack is `r1`, not `r2`"]);
    }

    #[test]
    fn unsupported_pattern_leaves_agents_unchecked() {
        let result = placement(&[Constraint::like("rack", "(?=r1)..")], &sample_agents());
        assert_eq!(
            (result.fits.len(), result.not_checked.len(), result.nearest),
            (0, 3, None)
        );
    }
}
