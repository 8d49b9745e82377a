use crate::model::{Code, Problem};
use crate::words::{HostName, Location, ResourceId};
use serde::Serialize;
use std::fmt;

/// A check for a mistake that compiles but would cause trouble later, such as an even number of masters or a well-known
/// password.
///
/// The `check` command runs all lints on the compiled catalogs before any host is changed.
///
/// ```
/// use mesos_iac::{Level, Lint};
///
/// /// Configuration files with Windows line endings.
/// pub static CRLF_LINES: Lint = Lint {
///     name: "crlf-lines",
///     level: Level::Warning,
///     summary: "configuration file with Windows line endings",
///     page: "Most daemons read the `\\r` as a part of the value. Write the file with `\\n`.",
/// };
/// ```
#[derive(Debug, PartialEq, Eq)]
pub struct Lint {
    /// The name, such as `two-masters`: lower case with hyphens, unique in the program.
    pub name: &'static str,
    /// The severity of the lint's findings.
    pub level: Level,
    /// A one-line description of the problem.
    pub summary: &'static str,
    /// The documentation page in Markdown: problem, consequences and solution.
    pub page: &'static str,
}

/// The severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "kebab-case")]
pub enum Level {
    /// The finding is reported, but the definition can still be planned and applied.
    Warning,
    /// The definition can't be planned or applied.
    Error,
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Warning => "warning",
            Self::Error => "error",
        })
    }
}

/// An occurrence of the problem that a [`Lint`] detects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// The lint that detected the problem.
    pub lint: &'static Lint,
    /// The message, the locations and a hint.
    pub problem: Problem,
}

impl Lint {
    /// Creates a finding. The message is one sentence without a full stop.
    #[must_use]
    pub fn finding(&'static self, message: impl Into<String>) -> Finding {
        Finding {
            lint: self,
            problem: Problem::new(Code::Lint(self.name), message),
        }
    }
}

impl Finding {
    /// Sets the host that the finding concerns.
    #[must_use]
    pub fn on(mut self, host: &HostName) -> Self {
        self.problem = self.problem.on(host);
        self
    }

    /// Sets the resource that the finding concerns.
    #[must_use]
    pub fn of(mut self, resource: &ResourceId) -> Self {
        self.problem = self.problem.of(resource);
        self
    }

    /// Adds a related location.
    #[must_use]
    pub fn at(mut self, label: impl Into<String>, at: Location) -> Self {
        self.problem = self.problem.at(label, at);
        self
    }

    /// Sets the hint that suggests how to fix the finding.
    #[must_use]
    pub fn hint(mut self, hint: impl Into<String>) -> Self {
        self.problem = self.problem.hint(hint);
        self
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.problem.fmt(f)
    }
}

/// The record of an `.allow(…)` call, which disables a lint.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Allowance {
    /// The disabled lint.
    pub lint: &'static Lint,
    /// The user's reason for disabling the lint.
    pub reason: String,
    /// The location of the `.allow(…)` call.
    pub at: Location,
    /// ID of the only resource for which the lint is disabled.
    pub(crate) resource: Option<String>,
}

impl Allowance {
    #[track_caller]
    pub(crate) fn new(lint: &'static Lint, resource: Option<String>, reason: impl Into<String>) -> Self {
        Self {
            lint,
            reason: reason.into(),
            at: Location::caller(),
            resource,
        }
    }
}
