//! The previous states that the undo log saves.

use crate::model::{PathAttributes, RefreshAction, Resource};
use crate::words::AbsPath;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::{Deserialize, Serialize};

/// One step in reverting a run: a previous state to restore, or a refresh to perform.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub enum UndoStep {
    /// A file, directory or symbolic link that the run changed.
    Path {
        /// The path, with symbolic links resolved.
        path: AbsPath,
        /// The previous content.
        before: PathBefore,
    },
    /// A systemd unit.
    Unit {
        /// Full name of the unit.
        name: String,
        /// Set if the unit was running.
        was_running: bool,
        /// Previous value of the systemd property `UnitFileState`, such as `enabled`.
        file_state: String,
    },
    /// A refresh that makes a resource pick up the restored files.
    Refresh {
        /// The resource to refresh.
        target: Box<dyn Resource>,
        /// The type of refresh.
        action: RefreshAction,
    },
    /// Files and directories of archives whose previous release the host keeps, each with the identity of that release.
    /// A path returns only after those before it.
    Release(Vec<(AbsPath, String)>),
    /// A resource that brings back a previous release.
    Apply(Box<dyn Resource>),
    /// The lines of an account database, such as `/etc/group`, that concern a login.
    Account {
        /// The database.
        path: AbsPath,
        /// The login.
        name: String,
        /// The previous lines.
        lines: Vec<String>,
    },
}

/// The state of a path before the run changed it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum PathBefore {
    /// The path didn't exist.
    Absent,
    /// A regular file.
    File {
        /// Content, in base64.
        base64: String,
        /// Owner, group and mode.
        attributes: PathAttributes,
    },
    /// A directory.
    Directory(PathAttributes),
    /// A symbolic link and its target.
    Symlink(String),
    /// A regular file whose content the change leaves alone.
    Attributes(PathAttributes),
}

impl PathBefore {
    /// Creates the record of a regular file.
    #[must_use]
    pub fn file(content: &[u8], attributes: PathAttributes) -> Self {
        Self::File {
            base64: BASE64.encode(content),
            attributes,
        }
    }

    /// Returns the content of a regular file, or `None` for other types and for invalid base64.
    #[must_use]
    pub fn content(&self) -> Option<Vec<u8>> {
        match self {
            Self::File { base64, .. } => BASE64.decode(base64).ok(),
            _ => None,
        }
    }
}

impl UndoStep {
    pub(crate) const fn path(&self) -> Option<&AbsPath> {
        match self {
            Self::Path { path, .. } => Some(path),
            _ => None,
        }
    }

    /// Returns whether the step restores anything that a service reads.
    pub(crate) const fn restores_files(&self) -> bool {
        matches!(self, Self::Path { .. } | Self::Release(_) | Self::Apply(_))
    }

    /// Returns the size of the saved content.
    pub(crate) const fn size(&self) -> usize {
        match self {
            Self::Path {
                before: PathBefore::File { base64, .. },
                ..
            } => base64.len(),
            _ => 0,
        }
    }
}
