//! Retries failed resources that are declared with `.retry(…)`. Typical examples are downloads, and commands that need
//! a running daemon.

use super::event::Event;
use super::executor::{Change, Run, TimedCheck, check};
use super::packages::{apply_package_changes, apply_single_change};
use crate::model::{Check, Entry, Error, Result, RunContext, System, SystemError};
use crate::plan::call_kind_catching_panics;
use crate::words::ResourceId;
use std::collections::BTreeMap;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Interval between checks for a stop request while waiting to retry.
const STOP_CHECK_INTERVAL: Duration = Duration::from_millis(100);

impl<'c> Run<'c, '_> {
    /// If the check has failed, retries it as configured for the resource. Returns the last result.
    pub(super) fn retry_check(&mut self, entry: &'c Entry, mut checked: TimedCheck) -> TimedCheck {
        let has_subscribers = self.subscribers.exist_for(&entry.id);
        for attempt in 1..=max_retries(entry) {
            let Err(error) = &checked.result else { break };
            if !self.wait_before_retry(entry, attempt, error) {
                break;
            }
            let elapsed = checked.elapsed;
            checked = check(entry, self.system, &self.context(entry), has_subscribers);
            checked.elapsed += elapsed;
        }
        checked
    }

    /// If the change has failed, retries it as configured for the resource. Returns the last result.
    pub(super) fn retry_change(&mut self, change: &mut Change<'c>, mut result: Result<()>) -> Result<()> {
        for attempt in 1..=max_retries(change.entry) {
            let Err(error) = &result else { break };
            if !self.wait_before_retry(change.entry, attempt, error) {
                break;
            }
            let started = Instant::now();
            let context = self.context(change.entry);
            result = apply_remaining_changes(self.system, change.entry, &context, &self.options.versions);
            change.elapsed += started.elapsed();
        }
        self.stop_managing_if_failed_and_untouched(change, &result);
        result
    }

    /// Installs and removes packages. Failed packages are retried together, as often as each package's retry setting
    /// allows.
    pub(super) fn change_packages_with_retries(&mut self, changes: Vec<Change<'c>>) -> Vec<(Change<'c>, Result<()>)> {
        let mut finished = Vec::with_capacity(changes.len());
        let mut results = self.change_packages_once(changes);
        for attempt in 1.. {
            let is_final =
                |(change, result): &(Change<'c>, Result<()>)| result.is_ok() || attempt > max_retries(change.entry);
            let (done, failed): (Vec<_>, Vec<_>) = results.into_iter().partition(is_final);
            finished.extend(done);
            // Wait once before retrying, not once per failed package, because all packages come from the same mirrors.
            let can_retry = match failed.first() {
                Some((change, Err(error))) => self.wait_before_retry(change.entry, attempt, error),
                _ => false,
            };
            if !can_retry {
                finished.extend(failed);
                break;
            }
            let failed = failed.into_iter().map(|(change, _)| change).collect();
            results = self.change_packages_once(failed);
        }
        for (change, result) in &finished {
            self.stop_managing_if_failed_and_untouched(change, result);
        }
        finished
    }

    fn change_packages_once(&mut self, changes: Vec<Change<'c>>) -> Vec<(Change<'c>, Result<()>)> {
        let (results, transaction_error) = apply_package_changes(self.system, changes, &self.options.versions);
        if let Some(error) = transaction_error {
            self.emit(Event::Noted(format!(
                "all packages are in the desired state, although their transaction failed: {error}"
            )));
        }
        results
    }

    /// Calls `call`, and retries it after a failure as configured for the resource.
    pub(super) fn call_with_retries<T>(&mut self, entry: &'c Entry, call: impl Fn() -> Result<T>) -> Result<T> {
        self.retry_call(entry, call(), call)
    }

    /// Like [`Self::call_with_retries`], but starts with the result of the first call.
    pub(super) fn retry_call<T>(
        &mut self,
        entry: &'c Entry,
        mut result: Result<T>,
        call: impl Fn() -> Result<T>,
    ) -> Result<T> {
        for attempt in 1..=max_retries(entry) {
            let Err(error) = &result else { break };
            if !self.wait_before_retry(entry, attempt, error) {
                break;
            }
            result = call();
        }
        result
    }

    /// Waits before the next attempt. Returns `false` if another attempt is useless or the run was stopped.
    fn wait_before_retry(&mut self, entry: &Entry, attempt: u32, error: &Error) -> bool {
        let Some(retry) = entry.retry else { return false };
        // Do not retry these errors, because they are permanent.
        if matches!(
            error,
            Error::System(SystemError::Unknowable { .. } | SystemError::Unsupported { .. })
        ) {
            return false;
        }
        if self.options.control.is_stopped() {
            return false;
        }
        self.emit(Event::Retrying {
            id: entry.id.clone(),
            why: error.to_string(),
            nth: attempt,
            of: retry.times,
            pause: retry.pause,
        });
        self.set_phase(&format!("waiting to retry {}", entry.id));
        let deadline = Instant::now() + retry.pause.0;
        // Skip the pause on a simulated host, whose state never changes while the run waits.
        while !self.system.is_simulated() {
            let remaining = deadline.saturating_duration_since(Instant::now());
            if remaining.is_zero() || self.options.control.is_stopped() {
                break;
            }
            sleep(remaining.min(STOP_CHECK_INTERVAL));
        }
        self.set_phase(&entry.id.to_string());
        !self.options.control.is_stopped()
    }
}

fn max_retries(entry: &Entry) -> u32 {
    entry.retry.map_or(0, |retry| retry.times)
}

/// Checks the resource again and applies only the changes that are still needed, because a failed attempt may have made
/// some changes already.
pub(super) fn apply_remaining_changes(
    system: &dyn System,
    entry: &Entry,
    context: &RunContext<'_>,
    versions: &BTreeMap<ResourceId, String>,
) -> Result<()> {
    let behavior = entry.resource.behavior();
    match call_kind_catching_panics("check", || context.check(behavior, system))? {
        Check::NoChange => Ok(()),
        Check::Change(diff) => apply_single_change(system, entry, &diff, versions),
    }
}
