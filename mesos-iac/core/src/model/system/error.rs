use crate::model::SocketAddress;
use crate::words::{AbsPath, CommandLine, HumanDuration, SecretSource};
use serde::{Deserialize, Serialize};
use std::fmt;

/// An error while inspecting or changing a host.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
#[non_exhaustive]
pub enum SystemError {
    /// A file operation that failed.
    #[error("cannot {action} {path}: {why}")]
    Path {
        /// The operation as a verb, such as `read`.
        action: String,
        /// The path on which the operation failed.
        path: AbsPath,
        /// The cause of the failure.
        why: String,
    },
    /// A directory that can't be removed because it isn't empty.
    #[error("cannot remove {path}: the directory isn't empty")]
    NotEmpty {
        /// The directory.
        path: AbsPath,
    },
    /// A path whose parent directory doesn't exist.
    #[error("cannot create {path}: its directory {directory} doesn't exist")]
    NoDirectory {
        /// The path to create.
        path: AbsPath,
        /// The missing directory.
        directory: AbsPath,
    },
    /// A resource needs an object, such as a user, that doesn't exist on the host.
    #[error(
        "unknown {what} `{name}`: it does not exist on the host{}",
        missing_account_hint(what)
    )]
    Missing {
        /// The type of the object, such as `user`, `group` or `unit`.
        what: String,
        /// The name of the missing object.
        name: String,
    },
    /// A systemd unit that can't reach or keep its declared state.
    #[error("cannot {action} {unit}: {why}")]
    Unit {
        /// The action as a verb, such as `start`.
        action: String,
        /// The full name of the unit.
        unit: String,
        /// The cause of the failure.
        why: String,
    },
    /// A command that failed.
    #[error("`{command}` failed: {ended}{}", quote_stderr(.command, .stderr))]
    Tool {
        /// The command with its arguments.
        command: CommandLine,
        /// The exit status or signal.
        ended: Ended,
        /// The last part of the command's standard error output.
        stderr: String,
    },
    /// A command that can't be started.
    #[error("cannot start `{command}`: {why}")]
    Start {
        /// The command with its arguments.
        command: CommandLine,
        /// The cause of the failure.
        why: String,
    },
    /// A command that was killed because it exceeded its time limit.
    #[error("`{command}` timed out after {after} and was killed")]
    TimedOut {
        /// The command with its arguments.
        command: CommandLine,
        /// The time limit.
        after: HumanDuration,
    },
    /// An HTTP request that got no valid response.
    #[error("no valid response from http://{address}{target}: {why}")]
    Http {
        /// The address of the server.
        address: std::net::SocketAddr,
        /// The path and query of the request.
        target: String,
        /// The cause of the failure.
        why: String,
    },
    /// A port or Unix socket that refuses connections or does not exist.
    #[error("nothing listens on {0}")]
    NotListening(SocketAddress),
    /// A request to a port or Unix socket that got no complete reply.
    #[error("no reply from {address}: {why}")]
    Socket {
        /// The address of the service.
        address: SocketAddress,
        /// The cause of the failure.
        why: String,
    },
    /// A plan needs to run a guard command, such as that of `.unless(…)`, but the command is not declared read-only.
    #[error(
        "cannot run the guard `{command}` in a plan: if the guard changes nothing, declare it with \
         `probe(…).read_only()`"
    )]
    GuardNotRun {
        /// The guard command with its arguments.
        command: CommandLine,
    },
    /// Information that a simulated system, such as a sandbox, cannot provide.
    #[error("{system} cannot determine {what}")]
    Unknowable {
        /// The system, such as `a sandbox`.
        system: String,
        /// The missing information.
        what: String,
    },
    /// A tool or feature that the host lacks.
    #[error("{what} is not available on the host: {why}")]
    Unsupported {
        /// The missing tool or feature, such as `dpkg`.
        what: String,
        /// The reason why the tool or feature is unavailable, or why it is needed.
        why: String,
    },
    /// A secret without a value in this run.
    #[error("missing secret {0}: this run has no value for it")]
    NoSecret(SecretSource),
    /// Any other error.
    #[error("{0}")]
    Other(String),
}

/// The way in which a command ended.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Ended {
    /// The process exited with this status.
    Exit(i32),
    /// The process was killed by this signal.
    Signal(i32),
}

impl fmt::Display for Ended {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Exit(code) => write!(f, "exit status {code}"),
            Self::Signal(signal) => write!(f, "killed by signal {signal}"),
        }
    }
}

/// Returns the last line of a program's errors. Those of `systemctl` end with lines of the unit's journal, any of which
/// can state the cause.
fn quote_stderr(command: &CommandLine, stderr: &str) -> String {
    match stderr.trim_end().lines().collect::<Vec<_>>()[..] {
        [] => String::new(),
        [_, _, ..] if command.program() == "systemctl" => format!(":\n{}", stderr.trim()),
        [.., last] => format!(": {last}"),
    }
}

fn missing_account_hint(noun: &str) -> &'static str {
    match noun {
        "user" => "; declare it with `user(…)`, or add `.provides_user(…)` to the package that creates it",
        "group" => "; declare it with `group(…)`, or add `.provides_group(…)` to the package that creates it",
        _ => "",
    }
}
