//! Object stores: a directory, a web server that serves such a directory to hosts, and S3.

use super::format::{Digest, FormatError, ObjectKind, names};
use serde::{Deserialize, Serialize};
use std::io::Write;
use std::path::PathBuf;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Address {
    Directory(PathBuf),
    /// A web server with GET and PUT. Only hosts use it.
    Web { url: String, ca: Option<String> },
    S3 { endpoint: String, region: String, bucket: String, prefix: String, ca: Option<String> },
}

/// An access key and its secret for S3, or a user and a password for a web server.
#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Login {
    pub(crate) user: String,
    pub(crate) password: String,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum StoreError {
    /// A later attempt may succeed.
    #[error("{0}")]
    Unavailable(String),
    #[error("missing object {0} in the store")]
    Missing(String),
    /// S3 gives this answer for a missing object too, unless the login may list.
    #[error("{0}")]
    Denied(String),
    #[error("another publisher has changed {0}")]
    Conflict(String),
    #[error(transparent)]
    Invalid(#[from] FormatError),
    #[error("{0}")]
    Other(String),
}

/// The requests of hosts.
pub(crate) trait Store: Sync {
    /// Writes an object to `target`, and stops at the size limit of its kind.
    fn download(&self, name: &str, kind: ObjectKind, target: &mut dyn Write) -> Result<(), StoreError>;

    fn put(&self, name: &str, content: &[u8]) -> Result<(), StoreError>;

    fn get(&self, name: &str, kind: ObjectKind) -> Result<Vec<u8>, StoreError> {
        let mut content = Vec::new();
        self.download(name, kind, &mut content).map(|()| content)
    }

    fn get_object(&self, digest: Digest, kind: ObjectKind) -> Result<Vec<u8>, StoreError> {
        let content = self.get(&names::object(digest), kind)?;
        match Digest::of(&content) == digest {
            true => Ok(content),
            false => Err(kind.error(format!("the content does not match the digest {digest}")).into()),
        }
    }
}
