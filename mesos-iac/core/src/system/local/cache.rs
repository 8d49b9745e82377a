use super::convert;
use super::reading::read_at;
use super::root::{AtEnd, Root};
use crate::model::SystemError;
use rustix::fs::Stat;
use std::sync::{Arc, Mutex, PoisonError};

/// A parsed file. It is read again after it changed.
#[derive(Debug)]
pub(super) struct Parsed<T> {
    path: &'static str,
    parse: fn(&[u8]) -> T,
    cached: Mutex<Option<(Identity, Arc<T>)>>,
}

/// Numbers that change when a file is replaced or written, or `None` if it doesn't exist.
pub(super) type Identity = Option<[u64; 5]>;

/// Returns the numbers that identify a version of a file.
#[expect(clippy::cast_sign_loss, reason = "the numbers are only compared with each other")]
pub(super) const fn identity(stat: &Stat) -> [u64; 5] {
    [
        stat.st_ino,
        stat.st_size as u64,
        stat.st_mtime as u64,
        stat.st_mtime_nsec,
        stat.st_dev,
    ]
}

impl<T> Parsed<T> {
    /// Creates the cache for a file. A missing file is parsed like an empty one.
    pub(super) const fn new(path: &'static str, parse: fn(&[u8]) -> T) -> Self {
        Self {
            path,
            parse,
            cached: Mutex::new(None),
        }
    }

    /// Returns the current content.
    pub(super) fn get(&self, root: &Root) -> Result<Arc<T>, SystemError> {
        let path = convert::path(self.path)?;
        let dir_entry = root.look_up_to_read(&path, AtEnd::Follow)?;
        let current = dir_entry
            .as_ref()
            .and_then(|dir_entry| dir_entry.stat.as_ref())
            .map(identity);
        let mut cached = self.cached.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some((cached_identity, parsed)) = &*cached
            && *cached_identity == current
        {
            return Ok(Arc::clone(parsed));
        }
        // A concurrent change is harmless: the cache stores the older metadata, so the next call reads the file again.
        let content = match &dir_entry {
            Some(dir_entry) => read_at(dir_entry, &path)?.unwrap_or_default(),
            None => Vec::new(),
        };
        let parsed = Arc::new((self.parse)(&content));
        *cached = Some((current, Arc::clone(&parsed)));
        drop(cached);
        Ok(parsed)
    }
}
