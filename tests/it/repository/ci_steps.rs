//! Tests `.ci/steps.sh`. A failed step must fail the run, however the step is started.

use crate::support::repository;
use std::process::Command;

/// Runs steps as `.ci/run` does. Returns the exit status, and the name and result of each step.
fn run_steps(steps: &str) -> (i32, String) {
    let scratch = tempfile::tempdir().unwrap();
    let script = format!(
        "set -euo pipefail; . .ci/steps.sh
         passes() {{ true; }}; fails_early() {{ false; true; }}; is_killed() {{ kill -TERM 0; }}
         {steps}; wait_for_background; stop_after_failure"
    );
    let mut bash = Command::new("bash");
    bash.args(["-c", &script]).env("SCRATCH", scratch.path());
    let output = bash.current_dir(repository()).output().unwrap();
    let times = std::fs::read_to_string(scratch.path().join("times")).unwrap();
    let words = times.split_whitespace().filter(|word| word.parse::<u32>().is_err());
    (output.status.code().unwrap(), words.collect::<Vec<_>>().join(" "))
}

#[test]
fn failed_step_fails_the_run() {
    for (steps, status, results) in [
        ("step a passes; start_in_background b passes", 0, "a ok b ok"),
        ("step a false; step b passes", 1, "a FAILED b ok"),
        ("step a fails_early; step b passes", 1, "a FAILED b ok"),
        ("step_on_hosts a fails_early", 1, "a FAILED"),
        ("start_in_background a fails_early b passes", 1, "a FAILED b ok"),
        ("start_in_background a is_killed b passes", 1, "background steps FAILED"),
    ] {
        assert_eq!(run_steps(steps), (status, results.to_owned()), "{steps}");
    }
}

#[test]
fn background_step_keeps_a_lower_priority() {
    let steps = "renice -n 19 $$; is_lowest() { [ $(nice) = 19 ]; }; start_in_background a is_lowest";
    assert_eq!(run_steps(steps), (0, "a ok".to_owned()));
}
