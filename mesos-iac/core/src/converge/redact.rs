//! Removes the values of secrets from events and plans.

use super::coordination::TurnOutcome;
use super::event::{Event, OrphanOutcome, Outcome, RefreshOutcome};
use crate::model::Redactor;
use crate::plan::{Mask, Plan};

impl Redactor {
    /// Returns the event with secret values redacted.
    #[must_use]
    pub fn event(&self, event: Event) -> Event {
        event.masked(self)
    }

    /// Returns the plan with secret values redacted.
    #[must_use]
    pub fn plan(&self, mut plan: Plan) -> Plan {
        self.mask_plan(&mut plan);
        plan
    }
}

impl Event {
    /// Applies `mask` to all text that can come from the host. The other text comes from the definition.
    pub(crate) fn masked(mut self, mask: &dyn Mask) -> Self {
        match &mut self {
            Self::ResourceFinished { id, outcome, .. } => match outcome {
                Outcome::Changed(diff) | Outcome::OutOfBounds(diff) => mask.mask_changes(id, &mut diff.changes),
                Outcome::Unknown(reason) | Outcome::Failed(reason) | Outcome::ConditionFalse(reason) => {
                    mask.mask_message(reason);
                }
                Outcome::NoChange | Outcome::Skipped { .. } | Outcome::NotReached | Outcome::MissingValue(_) => {}
            },
            Self::RefreshFinished { outcome, .. } => match outcome {
                RefreshOutcome::Failed(reason) | RefreshOutcome::Unknown(reason) => mask.mask_message(reason),
                RefreshOutcome::Done
                | RefreshOutcome::Satisfied
                | RefreshOutcome::OutOfBounds
                | RefreshOutcome::Held { .. }
                | RefreshOutcome::NotReached
                | RefreshOutcome::NotSelected => {}
            },
            Self::OrphanFinished { id, outcome, .. } => match outcome {
                OrphanOutcome::Removed(diff) => mask.mask_changes(id, &mut diff.changes),
                OrphanOutcome::Kept(reason) | OrphanOutcome::Released(reason) | OrphanOutcome::Failed(reason) => {
                    mask.mask_message(reason);
                }
            },
            Self::Planned(plan) => mask.mask_plan(plan),
            Self::Inspected(found) => found.failed_checks.values_mut().for_each(|why| mask.mask_message(why)),
            Self::Retrying { why, .. } => mask.mask_message(why),
            Self::Noted(text) | Self::Damaged(text) => mask.mask_note(text),
            Self::RunReverted { reason, actions, .. } => {
                actions.iter_mut().chain([reason]).for_each(|text| mask.mask_note(text));
            }
            Self::Earlier { events, .. } => *events = events.drain(..).map(|event| event.masked(mask)).collect(),
            Self::TurnFinished(result) => match &mut result.outcome {
                TurnOutcome::Failed(reason) | TurnOutcome::Stopped(reason) => mask.mask_message(reason),
                TurnOutcome::Healthy | TurnOutcome::Paused => {}
            },
            Self::TurnReverted(turn) => {
                turn.actions.iter_mut().for_each(|action| mask.mask_note(action));
                turn.failure.iter_mut().for_each(|reason| mask.mask_message(reason));
            }
            Self::RunStarted { .. }
            | Self::Armed(_)
            | Self::Working(_)
            | Self::RunFinished(_)
            | Self::Waiting(_)
            | Self::Resumed
            | Self::TurnConfirmed { .. }
            | Self::TurnStarted(_)
            | Self::TurnPlanned(_)
            | Self::DrainStarted(_)
            | Self::DrainFinished(_)
            | Self::Supporting => {}
        }
        self
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::model::{Diff, Shown};
    use crate::words::{SecretSource, SecretText};

    #[test]
    fn removes_secrets_from_old_file_content() {
        let mut diff = Diff::new();
        diff.push(
            "content",
            Shown::Text("password=hunter2\n".into()),
            Shown::Text("password=\n".into()),
        );
        let event = Event::ResourceFinished {
            id: "file[/x]".parse().unwrap(),
            outcome: Outcome::Changed(diff),
            cause: None,
            milliseconds: 0,
        };
        let secret = (
            SecretSource::Environment("A".into()),
            SecretText::new(b"hunter2".to_vec()),
        );
        let shown = format!("{:?}", Redactor::new(&[secret].into()).event(event));
        assert!(!shown.contains("hunter2"), "{shown}");
    }
}
