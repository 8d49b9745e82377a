//! Runs steps. A step is a wait, a reboot, or a command that does not count as a change. Steps start only when no other
//! resource is ready.

use super::coordination::{Wait, WaitReason};
use super::event::{Event, Outcome};
use super::executor::{Run, check, error_outcome};
use crate::kinds::Reboot;
use crate::model::{Catalog, Check, Entry, Error, Result, Step};
use crate::plan::{call_kind_catching_panics, describe_unsatisfied_wait};
use crate::words::HumanDuration;
use std::time::{Duration, Instant};

/// Maximum time that the run sleeps before it checks again for a stop request and for other work.
const MAX_PAUSE: Duration = Duration::from_millis(50);

/// Time for which steps wait before the turns of a rolling update may start. Shorter waits don't affect the order.
const LONG_WAIT: Duration = Duration::from_secs(5);

/// Longest time for which a host leaves its steps to the scheduler.
const MAX_POLL_INTERVAL: Duration = Duration::from_secs(1);

/// An unfinished step, such as a wait or a reboot, whose dependencies have finished.
pub(super) struct PendingStep<'c> {
    index: usize,
    entry: &'c Entry,
    step: Step,
    /// Time of the first attempt.
    started: Option<Instant>,
    /// Time of the next attempt, measured from the first attempt.
    next_attempt: Duration,
}

impl PendingStep<'_> {
    fn elapsed(&self) -> Duration {
        self.started.map_or(Duration::ZERO, |started| started.elapsed())
    }

    const fn has_waited(&self) -> bool {
        !self.next_attempt.is_zero()
    }

    fn remaining_pause(&self) -> Duration {
        self.next_attempt.saturating_sub(self.elapsed())
    }
}

impl<'c> Run<'c, '_> {
    /// Moves the steps among `resources`, such as waits and reboots, to the queue of steps. Returns the other
    /// resources.
    pub(super) fn queue_steps(&mut self, mut resources: Vec<(usize, &'c Entry)>) -> Vec<(usize, &'c Entry)> {
        resources.retain(|&(index, entry)| match entry.resource.behavior().step() {
            None | Some(Step::EveryApply { is_change: true }) => true,
            Some(step) => {
                self.steps.push(PendingStep {
                    index,
                    entry,
                    step,
                    started: None,
                    next_attempt: Duration::ZERO,
                });
                false
            }
        });
        resources
    }

    /// Makes one attempt at each queued step that is due. Does not wait for any one step to finish, because that step
    /// may be waiting for something that another queued step does.
    pub(super) fn advance_steps(&mut self, catalog: &'c Catalog) {
        if self.handle_queued_reboot(catalog) {
            return;
        }
        let pauses = self.steps.iter().map(PendingStep::remaining_pause);
        std::thread::sleep(pauses.fold(MAX_PAUSE, Duration::min));
        for mut pending in std::mem::take(&mut self.steps) {
            match self.attempt_step(&mut pending) {
                Some(outcome) => {
                    if pending.has_waited() {
                        self.emit(Event::Resumed);
                    }
                    self.finish_resource(pending.index, pending.entry, outcome, pending.elapsed());
                }
                None => self.steps.push(pending),
            }
        }
    }

    /// Returns whether the host has only waited for a while, and may wait for the turn of another host.
    pub(super) fn may_let_turns_start(&self) -> bool {
        let has_waited_long = |pending: &PendingStep<'_>| pending.has_waited() && pending.elapsed() >= LONG_WAIT;
        self.turns.is_active
            && !self.exchange.extras().is_pulled
            && self.turns.gate.granted.is_empty()
            && !self.turns.leader.is_leading()
            && self.steps.iter().all(has_waited_long)
    }

    /// Counts as waiting until the next attempt at a step, and answers the scheduler meanwhile.
    pub(super) fn let_turns_start(&mut self, catalog: &'c Catalog) {
        if !self.advance_turns(catalog) && self.turns.is_active {
            let pauses = self.steps.iter().map(PendingStep::remaining_pause);
            self.exchange
                .wait_at_most(pauses.fold(MAX_POLL_INTERVAL, Duration::min));
        }
    }

    /// Handles a queued reboot, and returns whether it did so. The reboot is put off until every other queued step has
    /// been tried and is waiting for its condition.
    fn handle_queued_reboot(&mut self, catalog: &'c Catalog) -> bool {
        let is_reboot = |pending: &PendingStep<'_>| pending.step == Step::Reboot;
        let is_due = self
            .steps
            .iter()
            .all(|pending| is_reboot(pending) || pending.has_waited());
        let Some(position) = self.steps.iter().position(is_reboot).filter(|_| is_due) else {
            return false;
        };
        let PendingStep { index, entry, .. } = self.steps.remove(position);
        if let Some(reboot) = entry.as_kind::<Reboot>() {
            self.reboot_if_required(catalog, index, entry, reboot);
        } else {
            let outcome = Outcome::Failed("only `reboot()` can reboot a host".to_owned());
            self.finish_resource(index, entry, outcome, Duration::ZERO);
        }
        true
    }

    /// Resets all waiting steps before a reboot, and reports that they no longer wait. The steps start again after the
    /// reboot.
    pub(super) fn reset_waiting_steps(&mut self) {
        for position in 0..self.steps.len() {
            if !std::mem::take(&mut self.steps[position].next_attempt).is_zero() {
                self.emit(Event::Resumed);
            }
        }
    }

    /// Makes one attempt at a step. Returns its outcome, or `None` if the step needs another attempt.
    fn attempt_step(&mut self, pending: &mut PendingStep<'c>) -> Option<Outcome> {
        if pending.started.is_none() && pending.step != Step::Reboot {
            if let Some(obstacle) = self.refresh_dependencies(pending.entry) {
                return Some(obstacle);
            }
            pending.started = Some(Instant::now());
        }
        if self.options.control.is_stopped() {
            return Some(Outcome::NotReached);
        }
        if let Some(root) = self.root_failure(pending.entry) {
            return Some(Outcome::Skipped { because: root.clone() });
        }
        match pending.step {
            Step::Reboot => None,
            Step::Wait { .. } if !pending.remaining_pause().is_zero() => None,
            Step::Wait { timeout, interval } => self.attempt_wait(pending, timeout, interval),
            Step::EveryApply { .. } => Some(
                self.apply_without_journal(pending.entry)
                    .map_or_else(error_outcome, |()| Outcome::NoChange),
            ),
        }
    }

    fn check_step(&mut self, entry: &'c Entry) -> Result<Check> {
        let checked = check(entry, self.system, &self.context(entry), false);
        self.retry_check(entry, checked).result
    }

    fn attempt_wait(
        &mut self,
        pending: &mut PendingStep<'c>,
        timeout: Duration,
        interval: Duration,
    ) -> Option<Outcome> {
        let diff = match self.check_step(pending.entry) {
            Ok(Check::NoChange) => return Some(Outcome::NoChange),
            Ok(Check::Change(diff)) => diff,
            Err(error) => return Some(error_outcome(error)),
        };
        if pending.elapsed() >= timeout || self.system.is_simulated() {
            let (limit, answer) = (HumanDuration(timeout), describe_unsatisfied_wait(&diff));
            return Some(Outcome::Failed(format!("timed out after {limit}: {answer}")));
        }
        if !pending.has_waited() {
            self.emit(Event::Waiting(Wait::new(WaitReason::Step(pending.entry.id.clone()))));
        }
        pending.next_attempt = pending.elapsed().saturating_add(interval).min(timeout);
        None
    }

    /// Applies a resource without writing to the journal. The change therefore triggers no refresh, because only the
    /// journal marks refreshes as pending.
    fn apply_without_journal(&mut self, entry: &'c Entry) -> Result<(), Error> {
        let Check::Change(diff) = self.check_step(entry)? else {
            return Ok(());
        };
        self.set_phase(&entry.id.to_string());
        let (system, behavior) = (self.system, entry.resource.behavior());
        let result = self.call_with_retries(entry, || {
            call_kind_catching_panics("apply", || behavior.apply(system, &diff))
        });
        self.record_silent_program();
        result
    }
}
