//! Errors of providers, `launch` and `terminate`.

use crate::model::{Code, Problem, Problems};
use std::io;
use std::path::{Path, PathBuf};

/// An error in describing, creating or destroying machines.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
pub enum MachineError {
    /// The definition is invalid, or the directory that stores the state of the machines is invalid.
    #[error("{message}")]
    Invalid {
        /// Error message that names the invalid value, the problem and the expected value.
        message: String,
        /// Next step for the user.
        hint: String,
    },
    /// An external tool, such as Terraform, failed or printed invalid output.
    #[error("{message}")]
    Tool {
        /// Error message that names the command and the problem.
        message: String,
        /// Last lines of the tool's output, without private keys.
        output: String,
    },
    /// A file cannot be read, written or removed.
    #[error("cannot {action} {}: {source}", path.display())]
    File {
        /// File operation that failed, such as `write`.
        action: &'static str,
        /// Path of the file.
        path: PathBuf,
        /// Error of the operating system.
        source: io::Error,
    },
    /// Another `launch` or `terminate` command has locked the machine directory.
    #[error("{} is locked by another run", .0.display())]
    Locked(PathBuf),
}

impl MachineError {
    /// Creates an error about the definition.
    pub fn invalid(message: impl Into<String>, hint: impl Into<String>) -> Self {
        let (message, hint) = (message.into(), hint.into());
        Self::Invalid { message, hint }
    }

    /// Creates an error for a failed tool, without the tool's output.
    pub fn tool(message: impl Into<String>) -> Self {
        let (message, output) = (message.into(), String::new());
        Self::Tool { message, output }
    }

    /// Returns the next step for the user.
    #[must_use]
    pub fn hint(&self) -> &str {
        match self {
            Self::Invalid { hint, .. } => hint,
            Self::Tool { .. } => "correct the cause and repeat the command: it continues where it stopped",
            Self::File { .. } => "check the permissions, or select another directory with `--machines`",
            Self::Locked(_) => "wait until the other `launch` or `terminate` has ended",
        }
    }
}

impl From<MachineError> for Problems {
    fn from(error: MachineError) -> Self {
        Problem::new(Code::InvalidValue, error.to_string())
            .hint(error.hint())
            .into()
    }
}

pub(super) type Result<T> = std::result::Result<T, MachineError>;

/// Returns a closure for `map_err` that adds the action and the path to an I/O error.
pub(super) fn file_error(action: &'static str, path: &Path) -> impl FnOnce(io::Error) -> MachineError {
    let path = path.to_owned();
    move |source| MachineError::File { action, path, source }
}
