use super::exit_code;
use crate::fleet::{ProgramError, SecretError};
use crate::machines::MachineError;
use crate::model::{Error, Problem, Problems, UnfitSecret};
use crate::report::Paint;
use crate::transport::{SshThreadError, TransportError};
use crate::words::{HostName, fold_names, visible};
use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::process::ExitCode;

/// Error that ends a command, with a hint for the user.
#[derive(Debug)]
pub(super) struct CliError {
    kind: ErrorCategory,
    /// Lines of the message. Each unindented line is an error, and the indented lines after it are its details.
    lines: Vec<String>,
    hint: Option<String>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum ErrorCategory {
    /// The definition or the command line is invalid.
    Usage,
    /// The program or its environment failed.
    Failed,
    /// A host was unreachable.
    Unreachable,
    /// Another run holds a lock.
    Locked,
    /// The user interrupted the program.
    Stopped,
    /// The reader of standard output has closed the pipe. The command then exits silently, with code 0.
    BrokenPipe,
}

impl CliError {
    fn new(kind: ErrorCategory, message: impl Into<String>) -> Self {
        Self {
            kind,
            lines: vec![message.into()],
            hint: None,
        }
    }

    pub(super) fn usage(message: impl Into<String>) -> Self {
        Self::new(ErrorCategory::Usage, message)
    }

    pub(super) fn failed(message: impl Into<String>) -> Self {
        Self::new(ErrorCategory::Failed, message)
    }

    pub(super) fn unreachable(message: impl Into<String>) -> Self {
        Self::new(ErrorCategory::Unreachable, message)
    }

    pub(super) fn locked(message: impl Into<String>) -> Self {
        Self::new(ErrorCategory::Locked, message)
    }

    pub(super) fn stopped(message: impl Into<String>) -> Self {
        Self::new(ErrorCategory::Stopped, message)
    }

    /// Adds indented details, such as an excerpt of a file.
    pub(super) fn with_details(mut self, text: &str) -> Self {
        self.lines.extend(text.lines().map(|line| format!("  {line}")));
        self
    }

    pub(super) fn with_hint(mut self, hint: impl Into<String>) -> Self {
        self.hint = Some(hint.into());
        self
    }

    /// Combines two errors. If both have a hint, keeps the hint of `self`.
    pub(super) fn combine_with(mut self, other: Self) -> Self {
        self.lines.extend(other.lines);
        self.hint = self.hint.or(other.hint);
        self
    }

    /// Returns the first line of the message.
    pub(super) fn message(&self) -> &str {
        self.lines.first().map_or("", String::as_str)
    }

    pub(super) fn is_broken_pipe(&self) -> bool {
        self.kind == ErrorCategory::BrokenPipe
    }

    pub(super) fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self.kind {
            ErrorCategory::Usage => exit_code::USAGE,
            ErrorCategory::Failed => exit_code::FAILED,
            ErrorCategory::Unreachable => exit_code::UNREACHABLE,
            ErrorCategory::Locked => exit_code::LOCKED,
            ErrorCategory::Stopped => exit_code::STOPPED,
            ErrorCategory::BrokenPipe => exit_code::SUCCESS,
        })
    }

    /// Returns the text to print on standard error.
    pub(super) fn render(&self, paint: Paint) -> String {
        let mut text = String::new();
        for line in &self.lines {
            let mark = if line.starts_with("  ") {
                String::new()
            } else {
                format!("{} ", paint.red("error:"))
            };
            // Writing to a String cannot fail.
            let _infallible = writeln!(text, "{mark}{}", visible(line));
        }
        if let Some(hint) = &self.hint {
            let _infallible = writeln!(text, "{} {}", paint.cyan("hint:"), visible(hint));
            if super::in_lab::is_in_lab()
                && [
                    "`store ",
                    "`enroll",
                    "`publish",
                    "`promote",
                    "`rollback",
                    "`unfreeze",
                    "`approve",
                ]
                .iter()
                .any(|name| hint.contains(name))
            {
                text.push_str("  add `--lab` to each command; without it, the command uses the real store and hosts\n");
            }
        }
        text
    }
}

impl From<Problems> for CliError {
    fn from(problems: Problems) -> Self {
        Self {
            kind: ErrorCategory::Usage,
            lines: format_problems(problems),
            hint: None,
        }
    }
}

impl From<Error> for CliError {
    fn from(error: Error) -> Self {
        match error {
            Error::Problems(problems) => problems.into(),
            error => Self::usage(format!("{error}")),
        }
    }
}

impl From<std::io::Error> for CliError {
    /// Converts an error from writing to standard output. Do not use this conversion for file errors, whose messages
    /// must name the file.
    fn from(error: std::io::Error) -> Self {
        let kind = if error.kind() == std::io::ErrorKind::BrokenPipe {
            ErrorCategory::BrokenPipe
        } else {
            ErrorCategory::Failed
        };
        Self::new(kind, format!("cannot write the output: {error}"))
    }
}

impl From<serde_json::Error> for CliError {
    fn from(error: serde_json::Error) -> Self {
        if error.is_io() {
            return std::io::Error::from(error).into();
        }
        Self::usage(format!("cannot serialise the output: {error}"))
    }
}

impl From<SshThreadError> for CliError {
    fn from(error: SshThreadError) -> Self {
        Self::failed(format!("{error}"))
    }
}

impl From<TransportError> for CliError {
    fn from(error: TransportError) -> Self {
        Self {
            hint: error.hint(),
            ..Self::new(ErrorCategory::Unreachable, format!("{error}"))
        }
    }
}

impl From<MachineError> for CliError {
    fn from(error: MachineError) -> Self {
        let (kind, details) = match &error {
            MachineError::Invalid { .. } => (ErrorCategory::Usage, ""),
            MachineError::Tool { output, .. } => (ErrorCategory::Failed, output.as_str()),
            MachineError::File { .. } => (ErrorCategory::Failed, ""),
            MachineError::Locked(_) => (ErrorCategory::Locked, ""),
        };
        Self::new(kind, error.to_string())
            .with_details(details)
            .with_hint(error.hint())
    }
}

impl From<ProgramError> for CliError {
    fn from(error: ProgramError) -> Self {
        Self::usage(format!("{error}")).with_hint(error.hint())
    }
}

impl From<SecretError> for CliError {
    fn from(error: SecretError) -> Self {
        Self::usage(format!("{error}"))
    }
}

impl From<UnfitSecret> for CliError {
    fn from(error: UnfitSecret) -> Self {
        Self::usage(format!("{error}"))
    }
}

/// Formats the problems as lines of text. A problem that occurs on several hosts is listed once, with the names of
/// these hosts.
pub(super) fn format_problems(problems: Problems) -> Vec<String> {
    let mut order = Vec::<Problem>::new();
    let mut hosts = BTreeMap::<usize, Vec<HostName>>::new();
    for mut problem in problems {
        let host = problem.host.take();
        let index = order.iter().position(|other| *other == problem).unwrap_or_else(|| {
            order.push(problem);
            order.len() - 1
        });
        hosts.entry(index).or_default().extend(host);
    }
    let mut lines = Vec::new();
    for (index, problem) in order.iter().enumerate() {
        let on = hosts.remove(&index).unwrap_or_default();
        let mut shown = problem.to_string();
        if !on.is_empty() {
            // Insert the host names at the position that `Problem` uses for a single host: `[code] hosts: message`.
            let index = shown.find("] ").map_or(0, |index| index + 2);
            shown.insert_str(index, &format!("{}: ", fold_names(&on)));
        }
        lines.extend(shown.lines().map(ToOwned::to_owned));
    }
    lines
}
