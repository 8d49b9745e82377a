//! Plans wait steps and commands that never count as changes.

use super::types::{Because, Doubt, Planned};
use crate::model::{Check, Diff, Entry, Result, Step};
use crate::words::{HumanDuration, ResourceId};

/// Plans a wait step, or a command that never counts as a change. `changing` names a dependency that the run may change
/// before this entry. Returns `None` if the entry must be planned like an ordinary resource.
pub(super) fn plan_step(entry: &Entry, checked: &Result<Check>, changing: Option<&ResourceId>) -> Option<Planned> {
    let because = match (entry.resource.behavior().step()?, checked, changing) {
        (Step::EveryApply { is_change: false }, ..) => return Some(Planned::NoChange),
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

/// Describes why a wait step is not satisfied yet. The text contains the expected answer and the last answer received.
pub(crate) fn describe_unsatisfied_wait(diff: &Diff) -> String {
    let change = diff.changes.first();
    change.map_or_else(String::new, |change| {
        format!("expected {}; last answer: {}", change.to, change.from)
    })
}
