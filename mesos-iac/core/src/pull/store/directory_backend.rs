//! The requests of operators to a store in a directory.

use super::directory::{Directory, create_directory, inherit, open_in, stat_in};
use super::{Backend, Body, Entry, Store as _, StoreError, Tag, Visitor, WriteMode, is_plain_name};
use crate::file_lock::FileLock;
use crate::os;
use crate::pull::format::{Digest, ObjectKind, names};
use rustix::fs::{AtFlags, Dir, FileType, OFlags, Stat, unlinkat};
use std::fs::{self, File, Permissions};
use std::io::{self, ErrorKind};
use std::ops::ControlFlow;
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicUsize, Ordering::SeqCst};

const LOCK_FILE: &str = "head.lock";
/// Number of new objects that are flushed one by one. For more, one flush of the whole file system is faster.
/// Only Linux has such a flush.
const MAX_SINGLE_FLUSHES: usize = if os::IS_LINUX { 64 } else { usize::MAX };
/// Number of directories above the deepest object.
const MAX_DEPTH: usize = 3;

/// Creates the directory of a new store, or marks an empty one as present. An existing directory keeps its mode.
pub(crate) fn create_directory_store(root: &Path) -> Result<(), StoreError> {
    let create = || -> io::Result<()> {
        if !root.exists() {
            fs::create_dir_all(root)?;
            fs::set_permissions(root, Permissions::from_mode(0o755))?;
        }
        if fs::read_dir(root)?.next().is_none() {
            create_directory(&File::open(root)?, "reports")?;
        }
        Ok(())
    };
    create().map_err(|error| StoreError::Other(format!("cannot create the store {}: {error}", root.display())))
}

pub(super) struct DirectoryBackend {
    directory: Directory,
    /// Number of new objects since the last conditional write.
    new_objects: AtomicUsize,
}

impl DirectoryBackend {
    pub(super) const fn new(root: PathBuf) -> Self {
        Self {
            directory: Directory(root),
            new_objects: AtomicUsize::new(0),
        }
    }

    /// Flushes the deferred writes, and takes the lock for a conditional write.
    fn flush_and_lock(&self) -> Result<FileLock, StoreError> {
        let lock = || {
            let (root, name) = self.directory.open_parent(LOCK_FILE, true)?;
            if self.new_objects.swap(0, SeqCst) > MAX_SINGLE_FLUSHES {
                // The error must not lead to a retry, which would succeed although data is lost.
                os::flush_file_system(&root).map_err(io::Error::other)?;
            }
            FileLock::try_take(
                match open_in(&root, name, OFlags::RDWR | OFlags::CREATE | OFlags::EXCL) {
                    Ok(file) => inherit(&file, &root, 0o666).map(|()| file)?,
                    // Only NFS needs write access for a lock.
                    Err(error) if error.kind() == ErrorKind::AlreadyExists => {
                        open_in(&root, name, OFlags::RDWR).or_else(|_| open_in(&root, name, OFlags::RDONLY))?
                    }
                    Err(error) => return Err(error),
                },
            )
        };
        let lock = lock().map_err(|error| self.directory.error("lock", LOCK_FILE, &error))?;
        lock.map_err(|_| StoreError::Unavailable("the store is locked by another run".into()))
    }
}

impl Backend for DirectoryBackend {
    fn get(&self, name: &str, kind: ObjectKind) -> Result<(Vec<u8>, Tag), StoreError> {
        let content = self.directory.get(name, kind)?;
        let tag = tag_of(&content);
        Ok((content, tag))
    }

    fn put(&self, name: &str, body: Body<'_>, mode: WriteMode<'_>) -> Result<Tag, StoreError> {
        let _lock = match mode {
            WriteMode::If(expected) => {
                let lock = self.flush_and_lock()?;
                match (self.get(name, ObjectKind::HEAD), expected) {
                    (Ok((_, found)), Some(expected)) if found == *expected => Some(lock),
                    (Err(StoreError::Missing(_)), None) => Some(lock),
                    (Ok(_) | Err(StoreError::Missing(_) | StoreError::Invalid(_)), _) => {
                        return Err(StoreError::Conflict(name.to_owned()));
                    }
                    (Err(error), _) => return Err(error),
                }
            }
            WriteMode::Durable | WriteMode::Deferred => None,
        };
        let write = || {
            let new = self.directory.start_write(name)?;
            // The current head may name an existing object, so a power failure must not empty it.
            let is_durable = !matches!(mode, WriteMode::Deferred)
                || new.replaces_another()
                || self.new_objects.fetch_add(1, SeqCst) < MAX_SINGLE_FLUSHES;
            match body {
                Body::Bytes(bytes) => new.finish(&mut &*bytes, is_durable).map(|()| tag_of(bytes)),
                Body::File(mut file) => new.finish(&mut file, is_durable).map(|()| Tag::default()),
            }
        };
        write().map_err(|error| self.directory.error("write", name, &error))
    }

    fn stat(&self, name: &str) -> Result<Entry, StoreError> {
        let found = self
            .directory
            .open_parent(name, false)
            .and_then(|(parent, last)| stat_in(&parent, last));
        let found = found.map_err(|error| self.directory.error("read", name, &error))?;
        Ok(entry(name.to_owned(), &found))
    }

    fn delete(&self, name: &str) -> Result<(), StoreError> {
        let unlink = |name, flags| -> io::Result<()> {
            let (parent, last) = self.directory.open_parent(name, false)?;
            Ok(unlinkat(parent, last, flags)?)
        };
        unlink(name, AtFlags::empty()).map_err(|error| self.directory.error("delete", name, &error))?;
        if let Some((day, _)) = name.rsplit_once('/').filter(|(day, _)| day.starts_with(names::RUNS)) {
            // This succeeds only after the last run of the day.
            unlink(day, AtFlags::REMOVEDIR).ok();
        }
        Ok(())
    }

    fn list_page(&self, prefix: &str, _: Option<&str>, visit: Visitor<'_>) -> Result<Option<String>, StoreError> {
        let walked = self
            .directory
            .open_parent(prefix, false)
            .and_then(|(top, _)| walk(&top, prefix, visit));
        match walked.map_err(|error| self.directory.error("list", prefix, &error)) {
            Ok(_) | Err(StoreError::Missing(_)) => Ok(None),
            Err(error) => Err(error),
        }
    }
}

fn walk(directory: &File, prefix: &str, visit: Visitor<'_>) -> io::Result<ControlFlow<()>> {
    for item in Dir::read_from(directory)? {
        let last = item?.file_name().to_string_lossy().into_owned();
        let name = format!("{prefix}{last}");
        let flow = stat_in(directory, &last).and_then(|found| match FileType::from_raw_mode(found.st_mode).is_dir() {
            false if name != LOCK_FILE => Ok(visit(entry(name, &found))),
            true if is_plain_name(&last) && !super::is_temporary(&last) && prefix.matches('/').count() < MAX_DEPTH => {
                walk(
                    &open_in(directory, &last, OFlags::DIRECTORY)?,
                    &format!("{name}/"),
                    visit,
                )
            }
            _ => Ok(ControlFlow::Continue(())),
        });
        match flow {
            Ok(ControlFlow::Continue(())) => {}
            // Another process has renamed or deleted the entry.
            Err(error) if error.kind() == ErrorKind::NotFound => {}
            end => return end,
        }
    }
    Ok(ControlFlow::Continue(()))
}

fn entry(name: String, found: &Stat) -> Entry {
    Entry {
        name,
        time: found.st_mtime.try_into().unwrap_or(0),
        bytes: found.st_size.try_into().unwrap_or(0),
    }
}

fn tag_of(content: &[u8]) -> Tag {
    Tag(Digest::of(content).to_string())
}
