//! Removes the values of secrets from events and plans.

use super::coordination::TurnOutcome;
use super::event::{Event, OrphanOutcome, Outcome, RefreshOutcome};
use crate::model::{Change, Diff, Redactor, Shown};
use crate::plan::{Because, Plan, Planned};

impl Redactor {
    /// Returns the event with secret values redacted.
    #[must_use]
    pub fn event(&self, mut event: Event) -> Event {
        if !self.is_empty() {
            self.redact_event(&mut event);
        }
        event
    }

    fn redact_event(&self, event: &mut Event) {
        match event {
            Event::ResourceFinished { outcome, .. } => match outcome {
                Outcome::Changed(diff) | Outcome::OutOfBounds(diff) => self.redact_diff(diff),
                Outcome::Unknown(reason) | Outcome::Failed(reason) | Outcome::ConditionFalse(reason) => {
                    self.redact_in_place(reason);
                }
                Outcome::NoChange | Outcome::Skipped { .. } | Outcome::NotReached | Outcome::MissingValue(_) => {}
            },
            Event::RefreshFinished { outcome, .. } => {
                if let RefreshOutcome::Failed(reason) | RefreshOutcome::Unknown(reason) = outcome {
                    self.redact_in_place(reason);
                }
            }
            Event::OrphanFinished { outcome, .. } => match outcome {
                OrphanOutcome::Removed(diff) => self.redact_diff(diff),
                OrphanOutcome::Kept(reason) | OrphanOutcome::Released(reason) | OrphanOutcome::Failed(reason) => {
                    self.redact_in_place(reason);
                }
            },
            Event::Planned(plan) => *plan = self.plan(std::mem::take(plan)),
            Event::Retrying { why, .. } => self.redact_in_place(why),
            Event::Noted(text) | Event::Damaged(text) => self.redact_in_place(text),
            Event::Earlier { events, .. } => events.iter_mut().for_each(|event| self.redact_event(event)),
            Event::TurnFinished(result) => match &mut result.outcome {
                TurnOutcome::Failed(reason) | TurnOutcome::Stopped(reason) => self.redact_in_place(reason),
                TurnOutcome::Healthy | TurnOutcome::Paused => {}
            },
            Event::TurnReverted(turn) => {
                for text in turn.actions.iter_mut().chain(&mut turn.failure) {
                    self.redact_in_place(text);
                }
            }
            Event::RunStarted { .. }
            | Event::Armed(_)
            | Event::Working(_)
            | Event::RunFinished(_)
            | Event::Waiting(_)
            | Event::Resumed
            | Event::TurnConfirmed { .. }
            | Event::TurnStarted(_)
            | Event::TurnPlanned(_)
            | Event::DrainStarted(_)
            | Event::DrainFinished(_)
            | Event::Supporting => {}
        }
    }

    /// Returns the plan with secret values redacted.
    #[must_use]
    pub fn plan(&self, mut plan: Plan) -> Plan {
        if self.is_empty() {
            return plan;
        }
        for resource in &mut plan.resources {
            self.redact_planned(&mut resource.planned);
        }
        for orphan in &mut plan.orphans {
            self.redact_planned(&mut orphan.removal);
        }
        for transaction in &mut plan.transactions {
            transaction
                .unknown
                .iter_mut()
                .for_each(|reason| self.redact_in_place(reason));
        }
        plan
    }

    fn redact_planned(&self, planned: &mut Planned) {
        match planned {
            Planned::WouldChange(diff) => self.redact_diff(diff),
            Planned::Failed(reason) => self.redact_in_place(reason),
            Planned::Unknown {
                because, as_it_stands, ..
            } => {
                if let Because::Unknowable(reason) = because {
                    self.redact_in_place(reason);
                }
                if let Some(diff) = as_it_stands {
                    self.redact_diff(diff);
                }
            }
            Planned::NoChange | Planned::Skipped { .. } => {}
        }
    }

    fn redact_diff(&self, diff: &mut Diff) {
        diff.changes.iter_mut().for_each(|change| self.redact_change(change));
    }

    pub(crate) fn redact_change(&self, Change { from, to, .. }: &mut Change) {
        for shown in [from, to] {
            if let Shown::Value(text) | Shown::Text(text) = shown {
                self.redact_in_place(text);
            }
        }
    }

    fn redact_in_place(&self, text: &mut String) {
        *text = self.text(std::mem::take(text));
    }
}

#[cfg(test)]
mod tests {
    use super::*;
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
