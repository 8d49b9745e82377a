use crate::words::CommandLine;
use std::path::PathBuf;

/// An error that ended a run of the bridge.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum BridgeError {
    /// The bridge's own configuration is missing or invalid.
    #[error("cannot load the bridge configuration {}: {why}", path.display())]
    Config {
        /// Path of the file.
        path: PathBuf,
        /// Reason why the configuration could not be loaded.
        why: String,
    },
    /// A Marathon credentials file is missing or invalid. The error message never quotes the content of the file.
    #[error("cannot load the Marathon credentials {}: {why}", path.display())]
    Credentials {
        /// Path of the file.
        path: PathBuf,
        /// Reason why the credentials could not be loaded.
        why: String,
    },
    /// None of the Marathon servers returned a valid list of tasks.
    #[error("cannot get the tasks from Marathon: {}; HAProxy keeps its previous configuration", why.join("; "))]
    NoAnswer {
        /// Error for each Marathon server, in the order in which the bridge tried them.
        why: Vec<String>,
    },
    /// HAProxy rejected the new configuration.
    #[error(
        "invalid HAProxy configuration: `{command}` failed ({ended}): {said}; HAProxy keeps its previous configuration"
    )]
    Refused {
        /// The validation command that rejected the configuration.
        command: CommandLine,
        /// Exit status of the command.
        ended: String,
        /// Output of the command, as a single line.
        said: String,
    },
    /// The new configuration is installed, but the command that reloads HAProxy failed.
    #[error("cannot reload HAProxy: `{command}` failed ({ended}): {said}; the next run tries again")]
    Reload {
        /// The command that reloads HAProxy.
        command: CommandLine,
        /// Exit status of the command.
        ended: String,
        /// Output of the command, as a single line.
        said: String,
    },
    /// Another run of the bridge is in progress.
    #[error("cannot start: {} is locked by another run of the bridge", path.display())]
    Busy {
        /// The lock file.
        path: PathBuf,
    },
    /// A file could not be read or written.
    #[error("cannot {action} {}: {why}", path.display())]
    File {
        /// File operation that failed, such as `write`.
        action: &'static str,
        /// Path of the file.
        path: PathBuf,
        /// Error message from the failed operation.
        why: String,
    },
}

impl BridgeError {
    /// Returns the exit status of the bridge for this error.
    ///
    /// | status | error |
    /// |---|---|
    /// | 2 | the bridge configuration or a credentials file is missing or invalid |
    /// | 3 | no Marathon returned its tasks |
    /// | 4 | HAProxy rejected the new configuration |
    /// | 5 | HAProxy could not be reloaded |
    /// | 6 | another run is in progress |
    /// | 7 | a file could not be read or written |
    #[must_use]
    pub const fn exit_status(&self) -> u8 {
        match self {
            Self::Config { .. } | Self::Credentials { .. } => 2,
            Self::NoAnswer { .. } => 3,
            Self::Refused { .. } => 4,
            Self::Reload { .. } => 5,
            Self::Busy { .. } => 6,
            Self::File { .. } => 7,
        }
    }
}
