//! Starts, restarts and reloads several units with one `systemctl`. systemd reports each change of any unit to each
//! connected client, so the cost of separate processes grows with the square of their number.

use super::convert::command;
use super::process::Call;
use super::systemd::{CONTROL_TIMEOUT, SEE_LOGS_PREFIXES};
use crate::model::{Ended, Output, SystemError};
use crate::sort::OrderBy as _;
use std::collections::{BTreeMap, HashMap};
use std::sync::atomic::{AtomicUsize, Ordering};
use std::sync::{Condvar, Mutex, MutexGuard, PoisonError};

type Result<T> = std::result::Result<T, SystemError>;

/// The meeting point of the tasks that control units at the same time.
#[derive(Debug, Default)]
pub(super) struct UnitJobs {
    state: Mutex<State>,
    changed: Condvar,
    watches: AtomicUsize,
}

#[derive(Debug, Default)]
struct State {
    /// Number of tasks that have not ended.
    tasks: usize,
    /// Number of tasks for which the others do not wait.
    apart: usize,
    /// Verb and unit of each task that waits for the others.
    waiting: Vec<(&'static str, String)>,
    results: HashMap<String, Result<Output>>,
}

/// Ends a task when it is dropped, also after a panic.
struct RunningTask<'j>(&'j UnitJobs);

impl Drop for RunningTask<'_> {
    fn drop(&mut self) {
        self.0.lock().tasks -= 1;
        self.0.changed.notify_all();
    }
}

impl UnitJobs {
    fn lock(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs each task on its own thread. The tasks must control different units.
    pub(super) fn run_together(&self, tasks: Vec<Box<dyn FnOnce() + Send + '_>>) {
        self.lock().tasks += tasks.len();
        let tasks: Vec<_> = tasks.into_iter().map(|task| (task, RunningTask(self))).collect();
        std::thread::scope(|scope| {
            for (task, running) in tasks {
                scope.spawn(move || {
                    task();
                    drop(running);
                });
            }
        });
    }

    /// Records that a job is over, and that its watch begins.
    pub(super) fn begin_watch(&self) {
        self.watches.fetch_add(1, Ordering::Relaxed);
    }

    pub(super) fn count_watches(&self) -> usize {
        self.watches.load(Ordering::Relaxed)
    }

    pub(super) fn has_tasks(&self) -> bool {
        self.lock().tasks > 0
    }

    /// Runs a job at once, and lets the other tasks submit theirs meanwhile.
    pub(super) fn run_apart<T>(&self, job: impl FnOnce() -> T) -> T {
        self.lock().apart += 1;
        self.changed.notify_all();
        let result = job();
        self.lock().apart -= 1;
        result
    }

    /// Waits until each task has a job or has ended. The last task calls `prepare` and submits all jobs. Returns the
    /// result that `systemctl` would have had for this unit alone.
    pub(super) fn submit(&self, verb: &'static str, unit: &str, prepare: impl Fn()) -> Result<Output> {
        let mut state = self.lock();
        state.waiting.push((verb, unit.to_owned()));
        loop {
            if let Some(result) = state.results.remove(unit) {
                return result;
            }
            if state.waiting.len() + state.apart < state.tasks {
                state = self.changed.wait(state).unwrap_or_else(PoisonError::into_inner);
                continue;
            }
            let mut by_verb = BTreeMap::<_, Vec<_>>::new();
            for (verb, unit) in std::mem::take(&mut state.waiting) {
                // The errors of `systemctl` name only services, so each other unit gets its own process.
                let alone = (unit.rsplit('.').next() != Some("service")).then(|| unit.clone());
                by_verb.entry((verb, alone)).or_default().push(unit);
            }
            prepare();
            for ((verb, _), mut units) in by_verb {
                units.order();
                let output = run_systemctl(verb, &units);
                for unit in &units {
                    let result = output.clone().map(|output| output_for_unit(output, unit, &units));
                    state.results.insert(unit.clone(), result);
                }
            }
            self.changed.notify_all();
        }
    }
}

fn run_systemctl(verb: &str, units: &[String]) -> Result<Output> {
    // With `--quiet`, `systemctl` would not name the units whose jobs fail.
    let words = ["systemctl", "--no-ask-password", verb, "--"].into_iter();
    Call::new(
        &command(words.chain(units.iter().map(String::as_str)))?,
        CONTROL_TIMEOUT,
    )
    .run()
}

/// Returns the part of the output that concerns `unit`. After a failure, the unit has succeeded only if there are
/// errors, and each of them names another unit.
fn output_for_unit(output: Output, unit: &str, units: &[String]) -> Output {
    let names = |line: &str, unit: &str| {
        line.split([' ', '"', '\''])
            .any(|word| word.trim_end_matches([':', '.', ',']) == unit)
    };
    // The first unit that a line names is its subject.
    let subject = |line: &str| {
        line.split(' ')
            .find_map(|word| units.iter().find(|unit| names(word, unit)))
    };
    let stderr = String::from_utf8_lossy(&output.stderr);
    let is_remark = |line: &str| {
        line.trim().is_empty()
            || SEE_LOGS_PREFIXES
                .iter()
                .chain(&["Warning"])
                .any(|start| line.starts_with(start))
    };
    let (own, others): (Vec<&str>, Vec<&str>) = stderr
        .lines()
        .filter(|line| !is_remark(line))
        .partition(|line| subject(line).is_none_or(|subject| subject == unit));
    let has_succeeded = own.is_empty() && !others.is_empty() && matches!(output.ended, Ended::Exit(_));
    Output {
        ended: if has_succeeded { Ended::Exit(0) } else { output.ended },
        stdout: Vec::new(),
        stderr: own.join("\n").into_bytes(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn failed_units(ended: Ended, stderr: &str) -> Vec<String> {
        let units = ["a.service", "ba.service", "c.service"].map(str::to_owned);
        let output = Output {
            ended,
            stdout: Vec::new(),
            stderr: stderr.into(),
        };
        let has_failed = |unit: &&String| output_for_unit(output.clone(), unit, &units).ended != Ended::Exit(0);
        units.iter().filter(has_failed).cloned().collect()
    }

    const JOB_FAILED: &str = "Job for ba.service failed because the control process exited with error code.\n\
        See \"systemctl status ba.service\" and \"journalctl -xeu ba.service\" for details.\n";

    #[test]
    fn failure_belongs_to_the_named_unit() {
        assert_eq!(failed_units(Ended::Exit(1), JOB_FAILED), ["ba.service"]);
        let missing = "Failed to start c.service: Unit a.service not found.\n";
        assert_eq!(failed_units(Ended::Exit(5), missing), ["c.service"]);
        assert!(failed_units(Ended::Exit(0), "Warning: the unit file of a.service changed\n").is_empty());
    }

    #[test]
    fn unexplained_failure_belongs_to_all_units() {
        assert_eq!(failed_units(Ended::Exit(1), "").len(), 3);
        assert_eq!(failed_units(Ended::Signal(9), JOB_FAILED).len(), 3);
        let lost = format!("{JOB_FAILED}Failed to wait for response: Connection reset by peer\n");
        assert_eq!(failed_units(Ended::Exit(1), &lost).len(), 3);
    }
}
