//! Decides which running tasks of an app get requests.

use serde::Deserialize;
use serde_json::Value as Json;
use std::collections::BTreeSet;

/// Marathon's verdict on a task. The lowest verdict of all checks counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Fitness {
    Unfit,
    /// A check has no result: the task is in its grace period, or a new leader has not checked it yet.
    Unknown,
    Fit,
}

/// An item of `readinessCheckResults`. Marathon has these results only during a deployment.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct ReadinessResult {
    task_id: String,
    ready: bool,
}

impl Fitness {
    /// Judges the `healthCheckResults` of a task whose app has `check_count` checks.
    pub(super) fn of_health(results: &[Json], check_count: usize) -> Self {
        let judge = |result: &Json| match result["alive"].as_bool() {
            Some(true) => Self::Fit,
            // Some releases list a check without a result as not alive.
            Some(false) if result["consecutiveFailures"] != 0 || !result["lastFailure"].is_null() => Self::Unfit,
            _ => Self::Unknown,
        };

        let missing = (results.len() < check_count).then_some(Self::Unknown);
        results.iter().map(judge).chain(missing).min().unwrap_or(Self::Fit)
    }

    /// Judges the readiness of a task. `is_checked` is true if a running deployment checks its app.
    pub(super) fn of_readiness(results: &[ReadinessResult], task: &str, is_checked: bool) -> Self {
        match results.iter().find(|result| result.task_id == task) {
            Some(result) if !result.ready => Self::Unfit,
            None if is_checked => Self::Unknown,
            _ => Self::Fit,
        }
    }
}

/// The last known verdicts on all tasks.
#[derive(Default)]
pub(super) struct Verdicts {
    /// IDs of the fit tasks.
    pub(super) fit: BTreeSet<String>,
    /// `true` if a deployment waits for a task. Marathon ends an old task as soon as that one is fit.
    pub(super) is_waiting: bool,
}

impl Verdicts {
    /// Records the verdicts on the tasks of one app, and returns whether each task gets requests.
    ///
    /// A task without a verdict counts as fit if it is in `fit_before`. If no task is fit, all tasks without a verdict
    /// get requests, so that an election never empties HAProxy.
    pub(super) fn select(&mut self, tasks: &[(&str, Fitness)], fit_before: &BTreeSet<String>) -> Vec<bool> {
        let is_fit = |(id, fitness): &(&str, Fitness)| match fitness {
            Fitness::Unknown => fit_before.contains(*id),
            known => *known == Fitness::Fit,
        };
        let has_fit_task = tasks.iter().any(is_fit);

        let named = tasks.iter().filter(|task| !task.0.is_empty() && is_fit(task));
        self.fit.extend(named.map(|(id, _)| (*id).to_owned()));

        let is_served = |task: &(&str, Fitness)| is_fit(task) || !has_fit_task && task.1 == Fitness::Unknown;
        tasks.iter().map(is_served).collect()
    }
}
