//! Watches a started container until it is clear whether the container works.

use super::engine::{Engine, json_items, json_text};
use crate::kinds::prelude::*;
use serde_json::Value;
use std::time::{Duration, Instant};

/// Time for which a container must keep running before its start counts as successful.
const MIN_RUNNING_TIME: Duration = Duration::from_millis(500);

/// Time between two requests for the state of a container.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// The state that a started container must reach.
#[derive(Debug, Clone, Copy)]
pub(super) enum Goal {
    KeepRunning,
    /// The container must pass its health check within the time limit.
    BecomeHealthy(HumanDuration),
    /// The container must exit with status 0 within the time limit.
    Finish(HumanDuration),
}

/// The result of waiting for a container to reach its goal. The error describes why the container missed the goal.
pub(super) type Verdict = std::result::Result<(), String>;

pub(super) fn is_running(container: &Value) -> bool {
    container["State"]["Status"] == "running"
}

pub(super) fn is_paused(container: &Value) -> bool {
    container["State"]["Paused"] == true
}

pub(super) fn has_exited_successfully(container: &Value) -> bool {
    container["State"]["Status"] == "exited" && container["State"]["ExitCode"] == 0
}

/// Returns `starting`, `healthy` or `unhealthy`, or `None` if the container has no health check.
pub(super) fn health_status(container: &Value) -> Option<&str> {
    Some(json_text(&container["State"]["Health"]["Status"])).filter(|status| !status.is_empty())
}

/// Describes the most recent health check: its exit status and its last line of output.
fn describe_last_health_check(container: &Value) -> String {
    let Some(check) = json_items(&container["State"]["Health"]["Log"]).last() else {
        return "no health check has finished yet".to_owned();
    };
    let status = format!("the last health check ended with status {}", check["ExitCode"]);
    match json_text(&check["Output"]).trim_end().lines().last() {
        Some(line) => format!("{status} and printed {line:?}"),
        None => status,
    }
}

impl Goal {
    /// Polls a started container until it has either reached or missed this goal.
    pub(super) fn wait_for_verdict(self, system: &dyn ReadSystem, engine: &Engine, name: &str) -> Result<Verdict> {
        let inspect = || Ok::<_, Error>(engine.inspect_container(system, name)?.unwrap_or_default());
        let (first, started) = (inspect()?, Instant::now());
        loop {
            let (elapsed, current) = (started.elapsed(), inspect()?);
            if let Some(verdict) = self.decide_verdict(&first, &current, elapsed) {
                return Ok(verdict.map_err(|problem| system.redacted(problem)));
            }
            std::thread::sleep(match self {
                Self::KeepRunning => MIN_RUNNING_TIME,
                _ => POLL_INTERVAL,
            });
        }
    }

    /// Decides whether the container has reached or missed this goal. Returns `None` if it is too early to tell.
    /// `first` is the state of the container when the wait began.
    fn decide_verdict(self, first: &Value, current: &Value, elapsed: Duration) -> Option<Verdict> {
        let status = &current["State"]["ExitCode"];
        let keeps_running = is_running(current) && current["State"]["StartedAt"] == first["State"]["StartedAt"];
        let problem = match self {
            _ if current.is_null() => "was removed by another program".to_owned(),
            Self::Finish(_) if has_exited_successfully(current) => return Some(Ok(())),
            Self::Finish(_) if matches!(json_text(&current["State"]["Status"]), "exited" | "dead") => {
                format!(
                    "exited with status {status}: expected status 0; see its log with `docker logs` or `podman logs`"
                )
            }
            Self::Finish(limit) if elapsed < limit.0 => return None,
            Self::Finish(limit) => {
                format!("is still running after {limit}: expected it to exit; run again, or raise `.timeout(…)`")
            }
            Self::BecomeHealthy(_) if !keeps_running => {
                format!("exited with status {status} before it became healthy: expected it to keep running")
            }
            Self::KeepRunning if !keeps_running => {
                format!("exited with status {status} right after its start: expected it to keep running")
            }
            Self::KeepRunning => return (elapsed >= MIN_RUNNING_TIME).then_some(Ok(())),
            Self::BecomeHealthy(limit) => match health_status(current) {
                None => "has no health check to wait for: add `.health_check(…)`".to_owned(),
                Some("healthy") => return Some(Ok(())),
                Some("unhealthy") => format!("is unhealthy: {}", describe_last_health_check(current)),
                Some(_) if elapsed < limit.0 => return None,
                Some(_) => format!("is not healthy after {limit}: {}", describe_last_health_check(current)),
            },
        };
        Some(Err(problem))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    const TIME_LIMIT: HumanDuration = HumanDuration(Duration::from_secs(5));

    fn verdict_for_state(goal: Goal, state: Value, seconds: u64) -> Option<Verdict> {
        let container = json!({ "State": state });
        goal.decide_verdict(&container, &container, Duration::from_secs(seconds))
    }

    #[test]
    fn waiting_fails_at_the_time_limit() {
        let starting = json!({ "Status": "running", "Health": { "Status": "starting" } });
        for (goal, problem) in [
            (Goal::Finish(TIME_LIMIT), "still running after 5s"),
            (
                Goal::BecomeHealthy(TIME_LIMIT),
                "not healthy after 5s: no health check has",
            ),
        ] {
            assert_eq!(verdict_for_state(goal, starting.clone(), 4), None);
            let error = verdict_for_state(goal, starting.clone(), 5).unwrap().unwrap_err();
            assert!(error.contains(problem), "{error}");
        }
    }

    #[test]
    fn restarted_container_does_not_count_as_healthy() {
        let started_at = |time| json!({ "State": { "Status": "running", "StartedAt": time, "ExitCode": 0 } });
        let verdict =
            Goal::BecomeHealthy(TIME_LIMIT).decide_verdict(&started_at("1"), &started_at("2"), Duration::ZERO);
        assert!(verdict.unwrap().unwrap_err().contains("expected it to keep running"));
    }

    #[test]
    fn missing_health_check_is_reported_at_once() {
        let verdict = verdict_for_state(Goal::BecomeHealthy(TIME_LIMIT), json!({ "Status": "running" }), 0);
        assert!(verdict.unwrap().unwrap_err().contains("add `.health_check(…)`"));
    }
}
