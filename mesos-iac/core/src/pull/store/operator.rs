//! The requests of operators, with retries and counters.

use super::directory_backend::DirectoryBackend;
use super::s3::S3;
use super::{Address, Backoff, Credentials, Store, StoreError, check_name};
use crate::pull::format::{DAY, Digest, ObjectKind, names};
use crate::words::HumanDuration;
use serde::Serialize;
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{self, Read as _, Seek as _, Write};
use std::ops::ControlFlow;
use std::path::Path;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

/// Age below which `store clean` deletes no object.
pub(crate) const RETENTION: u64 = 7 * DAY;
const NOTICE_INTERVAL: Duration = Duration::from_secs(30);
/// Limit for a listing. A page of S3 has 1,000 names.
const MAX_PAGES: usize = 100_000;

/// The identity of an object's content, for a conditional write.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Tag(pub(super) String);

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Entry {
    /// Full name, which a stolen host may have chosen.
    pub(crate) name: String,
    /// Time of the last write, by the clock of the store.
    pub(crate) time: u64,
    pub(crate) bytes: u64,
}

#[derive(Clone, Copy)]
pub(super) enum Body<'b> {
    Bytes(&'b [u8]),
    File(&'b File),
}

#[derive(Clone, Copy)]
pub(super) enum WriteMode<'t> {
    Durable,
    /// The object must be durable only before the next conditional write.
    Deferred,
    /// The object must have this tag, or be missing.
    If(Option<&'t Tag>),
}

pub(super) type Visitor<'v> = &'v mut dyn FnMut(Entry) -> ControlFlow<()>;

/// A type of store. Each call is one attempt.
pub(super) trait Backend: Send + Sync {
    fn get(&self, name: &str, kind: ObjectKind) -> Result<(Vec<u8>, Tag), StoreError>;

    fn put(&self, name: &str, body: Body<'_>, mode: WriteMode<'_>) -> Result<Tag, StoreError>;

    fn stat(&self, name: &str) -> Result<Entry, StoreError>;

    fn delete(&self, name: &str) -> Result<(), StoreError>;

    /// Returns the token of the next page, unless the listing or `visit` has ended.
    fn list_page(&self, prefix: &str, token: Option<&str>, visit: Visitor<'_>) -> Result<Option<String>, StoreError>;
}

/// Numbers of requests, including repeated ones, and the bytes of the transferred objects.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Traffic {
    pub(crate) gets: u64,
    pub(crate) puts: u64,
    pub(crate) lists: u64,
    pub(crate) deletes: u64,
    pub(crate) retries: u64,
    pub(crate) bytes_read: u64,
    pub(crate) bytes_written: u64,
}

/// A function that reads the source of a login again.
pub(crate) type LoginSource = Arc<dyn Fn() -> Result<Credentials, String> + Send + Sync>;

#[derive(Clone, Default)]
pub(crate) struct StoreOptions {
    pub(crate) login: Option<Credentials>,
    pub(crate) login_source: Option<LoginSource>,
    pub(crate) proxy: Option<ureq::Proxy>,
    /// Time for which a request is repeated while the store is unavailable.
    pub(crate) patience: Duration,
    pub(crate) warn: Option<fn(&str)>,
}

/// An operator's access to a store.
pub(crate) struct OperatorStore {
    backend: Box<dyn Backend>,
    pub(in crate::pull) options: StoreOptions,
    traffic: Mutex<Traffic>,
    last_notice: Mutex<Option<Instant>>,
}

impl OperatorStore {
    /// Prepares the access, without a request.
    pub(crate) fn connect(address: &Address, options: StoreOptions) -> Result<Self, StoreError> {
        let backend: Box<dyn Backend> = match address {
            Address::Directory(root) => Box::new(DirectoryBackend::new(root.clone())),
            _ => Box::new(S3::new(address, &options).map_err(StoreError::Other)?),
        };
        Ok(Self {
            backend,
            options,
            traffic: Mutex::default(),
            last_notice: Mutex::default(),
        })
    }

    pub(crate) fn traffic(&self) -> Traffic {
        *self.count()
    }

    pub(crate) fn get_tagged(&self, name: &str, kind: ObjectKind) -> Result<(Vec<u8>, Tag), StoreError> {
        check_name(name)?;
        let found = self.retry(|| {
            self.count().gets += 1;
            self.backend.get(name, kind)
        })?;
        self.count().bytes_read += found.0.len() as u64;
        Ok(found)
    }

    /// Writes a small object if it still has the tag `expected`, or is still missing. All earlier writes become durable
    /// first.
    pub(crate) fn put_if(&self, name: &str, content: &[u8], expected: Option<&Tag>) -> Result<Tag, StoreError> {
        let mut attempts = 0;
        let written = self.retry(|| {
            attempts += 1;
            self.put_once(name, content, WriteMode::If(expected))
        });
        // An earlier attempt may have succeeded although its answer was lost.
        if attempts > 1
            && matches!(written, Err(StoreError::Conflict(_)))
            && let Some((found, tag)) = if_intact(self.get_tagged(name, ObjectKind::HEAD))?
            && found == content
        {
            return Ok(tag);
        }
        written
    }

    /// Stores an object under its digest, with one request.
    pub(crate) fn put_object(&self, content: &[u8]) -> Result<Digest, StoreError> {
        let digest = Digest::of(content);
        self.retry(|| self.put_once(&names::object(digest), content, WriteMode::Deferred))?;
        Ok(digest)
    }

    /// Stores a large object, unless the store has a copy that `store clean` keeps for some more days.
    pub(crate) fn ensure_object(&self, content: &[u8]) -> Result<Digest, StoreError> {
        let digest = Digest::of(content);
        if !self.has_recent_copy(digest, content.len() as u64)? {
            self.put(&names::object(digest), content)?;
        }
        Ok(digest)
    }

    /// Works like [`Self::ensure_object`] for a file, which must have the given digest.
    pub(crate) fn ensure_file(&self, digest: Digest, path: &Path) -> Result<(), StoreError> {
        let failed = |error: io::Error| StoreError::Other(format!("cannot upload {}: {error}", path.display()));
        let mut file = File::open(path).map_err(failed)?;
        let bytes = file.metadata().map_err(failed)?.len();
        ObjectKind::PACKAGE.check_size(bytes.try_into().unwrap_or(usize::MAX))?;
        if self.has_recent_copy(digest, bytes)? {
            return Ok(());
        }
        let (mut hash, mut buffer) = (Sha256::new(), vec![0; 1 << 16]);
        while let length @ 1.. = file.read(&mut buffer).map_err(failed)? {
            hash.update(&buffer[..length]);
        }
        if hash.finalize()[..] != digest.0 {
            return Err(failed(io::Error::other(format!("expected the digest {digest}"))));
        }
        self.retry(|| {
            file.rewind().map_err(failed)?;
            self.count().puts += 1;
            self.backend
                .put(&names::object(digest), Body::File(&file), WriteMode::Durable)
        })?;
        self.count().bytes_written += bytes;
        Ok(())
    }

    fn has_recent_copy(&self, digest: Digest, bytes: u64) -> Result<bool, StoreError> {
        let oldest = crate::pull::now().saturating_sub(RETENTION / 2);
        Ok(self
            .stat(&names::object(digest))?
            .is_some_and(|entry| entry.bytes == bytes && entry.time > oldest))
    }

    pub(crate) fn stat(&self, name: &str) -> Result<Option<Entry>, StoreError> {
        self.retry(|| self.stat_once(name))
    }

    pub(crate) fn delete(&self, name: &str) -> Result<(), StoreError> {
        self.retry(|| self.delete_once(name))
    }

    /// Deletes an object unless it was written from `time` on, and returns whether it is gone.
    pub(crate) fn delete_if_older(&self, name: &str, time: u64) -> Result<bool, StoreError> {
        self.retry(|| match self.stat_once(name)? {
            Some(entry) if entry.time >= time => Ok(false),
            _ => self.delete_once(name).map(|()| true),
        })
    }

    /// Visits the objects below `prefix`, which is empty or ends with `/`, in any order. A name can occur twice.
    pub(crate) fn list(&self, prefix: &str, mut visit: impl FnMut(Entry) -> ControlFlow<()>) -> Result<(), StoreError> {
        let mut token = None;
        for _ in 0..MAX_PAGES {
            let next = self.retry(|| {
                self.count().lists += 1;
                self.backend.list_page(prefix, token.as_deref(), &mut visit)
            })?;
            match next {
                None => return Ok(()),
                next if next == token => break,
                next => token = next,
            }
        }
        Err(StoreError::Other(format!(
            "cannot list {prefix} in the store: the listing does not end"
        )))
    }

    pub(crate) fn warn(&self, text: &str) {
        if let Some(warn) = self.options.warn {
            warn(text);
        }
    }

    fn put_once(&self, name: &str, content: &[u8], mode: WriteMode<'_>) -> Result<Tag, StoreError> {
        check_name(name)?;
        self.count().puts += 1;
        let tag = self.backend.put(name, Body::Bytes(content), mode)?;
        self.count().bytes_written += content.len() as u64;
        Ok(tag)
    }

    fn stat_once(&self, name: &str) -> Result<Option<Entry>, StoreError> {
        check_name(name)?;
        self.count().gets += 1;
        if_intact(self.backend.stat(name))
    }

    fn delete_once(&self, name: &str) -> Result<(), StoreError> {
        check_name(name)?;
        self.count().deletes += 1;
        if_intact(self.backend.delete(name)).map(drop)
    }

    fn count(&self) -> MutexGuard<'_, Traffic> {
        self.traffic.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn retry<T>(&self, mut attempt: impl FnMut() -> Result<T, StoreError>) -> Result<T, StoreError> {
        let mut backoff = None;
        loop {
            let reason = match attempt() {
                Err(StoreError::Unavailable(reason)) => reason,
                result => return result,
            };
            let backoff = backoff.get_or_insert_with(|| Backoff::new(self.options.patience));
            if backoff.has_ended() {
                return Err(StoreError::Unavailable(reason));
            }
            // A single failure is normal, for example on a connection that the server has closed.
            if backoff.has_paused() {
                self.announce_outage(&reason);
            }
            backoff.pause();
            self.count().retries += 1;
        }
    }

    fn announce_outage(&self, reason: &str) {
        let mut last = self.last_notice.lock().unwrap_or_else(PoisonError::into_inner);
        if last.is_none_or(|last| last.elapsed() > NOTICE_INTERVAL) {
            *last = Some(Instant::now());
            self.warn(&format!(
                "{reason}; retrying for up to {}",
                HumanDuration(self.options.patience)
            ));
        }
    }
}

impl Store for OperatorStore {
    fn download(&self, name: &str, kind: ObjectKind, target: &mut dyn Write) -> Result<(), StoreError> {
        let written = target.write_all(&self.get(name, kind)?);
        written.map_err(|error| StoreError::Other(format!("cannot save {name}: {error}")))
    }

    fn put(&self, name: &str, content: &[u8]) -> Result<(), StoreError> {
        self.retry(|| self.put_once(name, content, WriteMode::Durable))
            .map(drop)
    }

    fn get(&self, name: &str, kind: ObjectKind) -> Result<Vec<u8>, StoreError> {
        Ok(self.get_tagged(name, kind)?.0)
    }
}

/// Turns a missing or invalid object into `None`.
pub(crate) fn if_intact<T>(result: Result<T, StoreError>) -> Result<Option<T>, StoreError> {
    match result {
        Err(StoreError::Missing(_) | StoreError::Invalid(_)) => Ok(None),
        result => result.map(Some),
    }
}
