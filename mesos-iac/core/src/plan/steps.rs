//! Plans two special kinds of resource: wait steps, and commands that never count as changes.

use super::types::{Because, Doubt, Planned};
use crate::model::{Check, Diff, Entry, Result, Step};
use crate::words::{HumanDuration, ResourceId};

/// Plans a wait step, or a command that runs on every `apply` without counting as a change. `changing` is a dependency
/// of `entry` that the run may change. Returns `None` if the entry must be planned like an ordinary resource.
pub(super) fn plan_wait_or_recurring_command(
    entry: &Entry,
    checked: &Result<Check>,
    changing: Option<&ResourceId>,
) -> Option<Planned> {
    let because = match (entry.resource.behavior().step()?, checked, changing) {
        (Step::EveryApply { is_change: false }, ..) => return Some(Planned::NoChange),
        (Step::EveryApply { .. }, Ok(Check::Change(_)), _)
            if entry.resource.behavior().decides_change_when_applied() =>
        {
            Because::Unknowable("the command runs, and its output decides whether that is a change".to_owned())
        }
        (Step::Wait { .. }, Ok(_), Some(first)) => Because::Upstream(first.clone()),
        (Step::Wait { timeout, .. }, Ok(Check::Change(diff)), None) => Because::Waits {
            timeout: HumanDuration(timeout),
            answer: describe_unsatisfied_wait(diff),
        },
        _ => return None,
    };
    Some(Planned::Unknown {
        doubt: Doubt::Whether,
        because,
        as_it_stands: None,
    })
}

/// Describes why a wait step must keep waiting: the answer that its check expects, and the last answer that the check
/// received.
pub(crate) fn describe_unsatisfied_wait(diff: &Diff) -> String {
    let change = diff.changes.first();
    change.map_or_else(String::new, |change| {
        format!("expected {}; last answer: {}", change.to, change.from)
    })
}
