//! Runs the commands of `--gate` and `--notify` on the machine of the operator.

use super::environment::Environment;
use super::in_lab::run_outside_lab;
use crate::words::visible;
use serde_json::Value;
use std::io::Write as _;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

const TIME_LIMIT: Duration = Duration::from_secs(300);

#[derive(Debug, Clone, Default, clap::Args)]
pub(super) struct NotifyArgument {
    /// Shell command to run when the rollout halts, ends or waits; it gets JSON as its input
    #[arg(
        long,
        value_name = "COMMAND",
        env = "MESOS_IAC_NOTIFY",
        hide_env_values = true,
        help_heading = "Rollout"
    )]
    notify: Option<String>,
}

impl NotifyArgument {
    /// Runs the command. Its failure is only a warning, because the store already has the result.
    pub(super) fn send(&self, event: &Value) {
        let Some(command) = self.notify.as_deref().filter(|command| !command.is_empty()) else {
            return;
        };
        let result =
            run_outside_lab(|| run_hook(command, event)).unwrap_or_else(|error| Err(error.message().to_owned()));
        if let Err(reason) = result {
            Environment::print_to_stderr(&format!("warning: the command of `--notify` {}\n", visible(&reason)));
        }
    }
}

/// Runs a shell command, which gets `event` as its input, and its plain fields as variables such as `MESOS_IAC_RELEASE`.
/// The error omits the command, which may contain a token.
pub(super) fn run_hook(command: &str, event: &Value) -> Result<(), String> {
    let fields = event.as_object().into_iter().flatten().filter_map(|(name, value)| {
        let text = match value {
            Value::String(text) => text.replace('\0', ""),
            Value::Number(number) => number.to_string(),
            _ => return None,
        };
        Some((format!("MESOS_IAC_{}", name.to_uppercase()), text))
    });
    // Standard output may be JSON for another program.
    let mut child = Command::new("/bin/sh")
        .args(["-c", command])
        .envs(fields)
        .stdin(Stdio::piped())
        .stdout(std::io::stderr())
        .spawn()
        .map_err(|error| format!("cannot start: {error}"))?;
    let (input, line, started) = (child.stdin.take(), format!("{event}\n"), Instant::now());
    // The command need not read its input.
    std::thread::spawn(move || input?.write_all(line.as_bytes()).ok());
    while started.elapsed() < TIME_LIMIT {
        match child.try_wait().map_err(|error| format!("has no result: {error}"))? {
            Some(status) if status.success() => return Ok(()),
            Some(status) => return Err(format!("has failed with {status}")),
            None => std::thread::sleep(Duration::from_millis(20)),
        }
    }
    child.kill().and_then(|()| child.wait()).ok();
    Err(format!("has timed out after {} s", TIME_LIMIT.as_secs()))
}
