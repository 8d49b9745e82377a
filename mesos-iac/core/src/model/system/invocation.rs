use crate::model::{Ended, PrivateData, System, SystemError};
use crate::words::{AbsPath, CommandLine, CommandLineError, HumanDuration, Words};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

/// The default time limit of a command.
pub const COMMAND_TIME_OUT: Duration = Duration::from_secs(600);

/// A command with its working directory, user, environment and time limit.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Invocation {
    /// The program and its arguments.
    pub command: CommandLine,
    /// The working directory. Defaults to the root directory.
    pub directory: Option<AbsPath>,
    /// The user who runs the command. Defaults to root.
    pub user: Option<String>,
    /// The environment variables that the command gets in addition to a minimal default set.
    pub environment: BTreeMap<String, String>,
    /// The time limit, after which the command and its child processes are killed.
    pub time_out: HumanDuration,
}

impl Invocation {
    /// Creates an invocation that runs as root, in the directory `/`, with a minimal set of environment variables.
    #[must_use]
    pub const fn new(command: CommandLine) -> Self {
        Self {
            command,
            directory: None,
            user: None,
            environment: BTreeMap::new(),
            time_out: HumanDuration(COMMAND_TIME_OUT),
        }
    }
}

/// A yes-or-no question answered by a command: exit status 0 is yes, 1 is no, any other status is an error.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Probe {
    /// The command that answers the question.
    pub invocation: Invocation,
    /// True if the definition declares that the command changes nothing. A plan runs only such probes.
    pub read_only: bool,
}

/// The output of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Output {
    /// The exit status or signal.
    pub ended: Ended,
    /// The standard output. Long output is truncated to its last part.
    pub stdout: Vec<u8>,
    /// The standard error. Long output is truncated to its last part.
    pub stderr: Vec<u8>,
}

/// Creates a command. The first word is the program: `invoke(["zkServer-initialize.sh", "--force"])`.
///
/// # Errors
/// `words` is empty, or the program or an argument is invalid.
pub fn invoke<W: Into<String>>(words: impl Words<W>) -> Result<Invocation, CommandLineError> {
    Ok(Invocation::new(CommandLine::new(words.into_words())?))
}

/// Creates a yes-or-no question that a command answers: exit status 0 is yes, 1 is no, any other status is an error.
///
/// # Errors
/// `words` is empty, or the program or an argument is invalid.
pub fn probe<W: Into<String>>(words: impl Words<W>) -> Result<Probe, CommandLineError> {
    let words = words.into_words();
    Ok(Probe {
        invocation: invoke(words)?,
        read_only: false,
    })
}

impl Probe {
    /// Declares that the command changes nothing, so that plans can run it.
    #[must_use]
    pub const fn read_only(mut self) -> Self {
        self.read_only = true;
        self
    }

    /// Sets the time limit.
    #[must_use]
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.invocation.time_out = HumanDuration(timeout);
        self
    }

    /// Sets the user who runs the command.
    #[must_use]
    pub fn user(mut self, user: impl Into<String>) -> Self {
        self.invocation.user = Some(user.into());
        self
    }
}

impl Invocation {
    /// Sets the working directory.
    #[must_use]
    pub fn directory(mut self, directory: AbsPath) -> Self {
        self.directory = Some(directory);
        self
    }

    /// Sets the user who runs the command.
    #[must_use]
    pub fn user(mut self, user: impl Into<String>) -> Self {
        self.user = Some(user.into());
        self
    }

    /// Adds an environment variable.
    #[must_use]
    pub fn variable(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.environment.insert(name.into(), value.into());
        self
    }

    /// Sets the time limit.
    #[must_use]
    pub const fn timeout(mut self, timeout: Duration) -> Self {
        self.time_out = HumanDuration(timeout);
        self
    }
}

impl dyn System + '_ {
    /// Runs a command, and fails unless it exits with status 0. The error includes the end of the command's standard
    /// error.
    ///
    /// # Errors
    /// The command can't be started, times out or fails.
    pub fn run_checked(&self, invocation: &Invocation) -> Result<Output, SystemError> {
        self.run_checked_with(invocation, &PrivateData::default())
    }
}
