//! Prints the result of each host, and derives the exit code.

use crate::cli::args::Format;
use crate::cli::error::CliError;
use crate::cli::exit_code::{Grade, Verdict};
use crate::cli::session::OutputSettings;
use crate::fleet::HostError;
use crate::words::{HostName, visible};
use serde_json::{Value, json};
use std::io::{self, Write as _};
use std::process::ExitCode;

pub(super) struct Failure {
    pub(super) grade: Grade,
    pub(super) message: String,
    pub(super) hint: Option<String>,
}

impl Failure {
    pub(super) fn new(message: String, hint: &str) -> Self {
        Self {
            grade: Grade::Failed,
            message,
            hint: Some(hint.to_owned()),
        }
    }

    /// Converts the message of an agent, which contains its own hint. The agent has no exit code for a lock.
    pub(super) fn of_agent(message: String) -> Self {
        let is_locked = message.contains(crate::pull::client::LOCKED_HINT);
        Self {
            grade: if is_locked { Grade::Locked } else { Grade::Failed },
            message,
            hint: None,
        }
    }
}

impl From<HostError> for Failure {
    fn from(error: HostError) -> Self {
        let grade = match &error {
            error if error.is_stopped() => Grade::Stopped,
            error if error.is_unreachable() => Grade::Unreachable,
            _ => Grade::Failed,
        };
        Self {
            grade,
            message: error.to_string(),
            hint: error.hint(),
        }
    }
}

pub(super) struct Progress<'a> {
    terminal: &'a OutputSettings<'a>,
    /// Result of a successful host: `enrolled` or `removed`.
    success: &'static str,
    pub(super) verdict: Verdict,
    succeeded: usize,
    failed: usize,
    /// First error of the output. It must not keep the remaining keys from being recorded.
    write_error: Option<io::Error>,
}

impl<'a> Progress<'a> {
    pub(super) const fn new(terminal: &'a OutputSettings<'a>, success: &'static str) -> Self {
        Self {
            terminal,
            success,
            verdict: Verdict::new(),
            succeeded: 0,
            failed: 0,
            write_error: None,
        }
    }

    pub(super) fn succeed(&mut self, host: &HostName, warning: Option<&str>) {
        self.succeeded += 1;
        let paint = self.terminal.stdout_style();
        let mut lines = vec![format!("{host}  {}", paint.green(self.success))];
        lines.extend(warning.map(|text| format!("{host}  {} {}", paint.yellow("warning:"), visible(text))));
        let json = json!({ "event": "enrollment", "host": host, "result": self.success, "warning": warning });
        self.print(&lines, &json);
    }

    pub(super) fn fail(&mut self, host: &HostName, failure: &Failure) {
        self.failed += 1;
        self.verdict.add(failure.grade);
        let result = match failure.grade {
            Grade::Stopped => "stopped",
            Grade::Unreachable => "unreachable",
            Grade::Locked => "locked",
            _ => "failed",
        };
        let (paint, Failure { message, hint, .. }) = (self.terminal.stdout_style(), failure);
        let mut lines = vec![format!(
            "{host}  {} {}",
            paint.red(&result.to_uppercase()),
            visible(message)
        )];
        lines.extend(
            hint.iter()
                .map(|text| format!("{host}  {} {}", paint.cyan("hint:"), visible(text))),
        );
        self.print(
            &lines,
            &json!({ "event": "enrollment", "host": host, "result": result, "error": message, "hint": hint }),
        );
    }

    pub(super) fn finish(mut self, next_step: &str, after_failure: &str) -> Result<ExitCode, CliError> {
        let (success, succeeded, failed) = (self.success, self.succeeded, self.failed);
        let mut lines = vec![format!("enroll: {succeeded} {success}, {failed} failed")];
        lines.extend((failed > 0).then(|| after_failure.to_owned()));
        lines.extend((succeeded > 0).then(|| visible(next_step)));
        self.print(
            &lines,
            &json!({ "event": "summary", success: succeeded, "failed": failed }),
        );
        match self.write_error {
            Some(error) if error.kind() != io::ErrorKind::BrokenPipe => Err(error.into()),
            _ => Ok(self.verdict.exit(false)),
        }
    }

    fn print(&mut self, lines: &[String], json: &Value) {
        if self.write_error.is_none() {
            self.write_error = print(self.terminal, lines, json).err();
        }
    }
}

pub(super) fn print(terminal: &OutputSettings<'_>, lines: &[String], json: &Value) -> io::Result<()> {
    match terminal.format {
        Format::Json => writeln!(io::stdout(), "{json}"),
        Format::Human => writeln!(io::stdout(), "{}", lines.join("\n")),
    }
}
