//! Object stores: a directory, a web server that serves such a directory to hosts, and S3.

mod address;
mod answers;
mod backoff;
pub(crate) mod clock;
mod curl;
mod directory;
#[cfg(feature = "controller")]
mod directory_backend;
mod login;
#[cfg(feature = "controller")]
mod operator;
#[cfg(feature = "controller")]
mod parallel;
#[cfg(feature = "controller")]
mod s3;
mod signature;
#[cfg(test)]
#[cfg(feature = "controller")]
mod tests;

#[cfg(feature = "controller")]
pub(crate) use {directory_backend::create_directory_store, operator::*, parallel::in_parallel};

pub(crate) use {
    backoff::Backoff,
    curl::run_login_command,
    directory::read_directory_time,
    login::{Credentials, Login},
};

use super::format::{Bytes, Digest, FormatError, ObjectKind, names};
use serde::{Deserialize, Serialize};
use std::io::{self, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

/// Beginning of the names of unfinished files and of probes.
const TEMPORARY_PREFIX: &str = "tmp-";

/// Number of bytes of an error page in which S3's error code is expected.
const ERROR_PAGE_BYTES: u64 = 4096;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Address {
    Directory(PathBuf),
    /// A web server with GET and PUT. Only hosts use it.
    Web {
        url: String,
        ca: Option<String>,
    },
    S3 {
        endpoint: String,
        region: String,
        bucket: String,
        prefix: String,
        ca: Option<String>,
    },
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
    /// The temporary login has ended.
    #[error("{0}")]
    Expired(String),
    /// The store refuses the time of a signature.
    #[error("{0}")]
    WrongClock(String),
    /// The bucket is in the region that the second field names.
    #[error("{0}; the bucket is in the region {1}")]
    WrongRegion(String, String),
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
            false => Err(kind
                .error(format!("the content does not match the digest {digest}"))
                .into()),
        }
    }
}

/// Returns a host's access to a store. Each request uses a new connection, and none is repeated after an outage.
///
/// `scratch` is a private directory. `timeout` limits connecting and each stall. A request for an object of up to
/// 1 MiB ends after twice that time. A failed download may have written to its target.
pub(crate) fn connect_host(
    address: &Address,
    login: Option<&Login>,
    scratch: &Path,
    timeout: Duration,
) -> Box<dyn Store> {
    let (url, region, ca) = match address {
        Address::Directory(root) => return Box::new(directory::Directory(root.clone())),
        Address::Web { url, ca } => (url.clone(), None, ca),
        Address::S3 {
            endpoint,
            region,
            bucket,
            prefix,
            ca,
        } => (format!("{endpoint}/{bucket}/{prefix}"), Some(region.clone()), ca),
    };
    Box::new(curl::Curl {
        url: url.trim_end_matches('/').to_owned(),
        region,
        ca: ca.clone(),
        login: login.cloned(),
        scratch: std::path::absolute(scratch).unwrap_or_else(|_| scratch.to_owned()),
        timeout,
    })
}

/// Returns whether a name means the same in a path and in a URL. A stolen host can store `reports/../head` in S3.
pub(crate) fn is_plain_name(name: &str) -> bool {
    name.bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"-_./".contains(&byte))
        && name.split('/').all(|part| !matches!(part, "" | "." | ".."))
}

fn check_name(name: &str) -> Result<(), StoreError> {
    match is_plain_name(name) {
        true => Ok(()),
        false => Err(StoreError::Other(format!("invalid name of an object {name:?}"))),
    }
}

pub(super) fn temporary_name() -> io::Result<String> {
    Ok(format!("{TEMPORARY_PREFIX}{}", Bytes::<16>(crate::random::bytes()?)))
}

/// Returns whether the last part of `name` comes from [`temporary_name`].
pub(super) fn is_temporary(name: &str) -> bool {
    let digits = name
        .rsplit('/')
        .next()
        .and_then(|last| last.strip_prefix(TEMPORARY_PREFIX));
    digits.is_some_and(|digits| digits.parse::<Bytes<16>>().is_ok())
}

/// Copies up to the size limit of `kind`. The inner error means that `source` has more.
fn copy_limited(mut source: impl Read, kind: ObjectKind, target: &mut dyn Write) -> io::Result<Result<(), StoreError>> {
    io::copy(&mut source.by_ref().take(kind.max_bytes as u64), target)?;
    Ok(match source.read(&mut [0])? {
        0 => Ok(()),
        _ => Err(kind
            .error(format!("it exceeds the limit of {} bytes", kind.max_bytes))
            .into()),
    })
}
