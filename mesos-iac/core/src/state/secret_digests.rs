//! Stores the digests of the secrets that a host has held.

use super::disk::{io_error, read, replace_atomically, sync_parent_directory};
use super::error::StateError;
use crate::model::SecretDigests;
use rustix::fs::{FlockOperation, flock};
use std::fs::{DirBuilder, File};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::{Path, PathBuf};

/// The file of digests. It has its own directory and lock, because `deploy` writes it without the lock of the host.
pub(crate) struct DigestFile {
    directory: PathBuf,
}

impl DigestFile {
    pub(crate) fn of(state: &Path) -> Self {
        Self {
            directory: state.join("secrets"),
        }
    }

    /// Returns the path of the file. The number is the version of the format.
    pub(crate) fn path(&self) -> PathBuf {
        self.directory.join("digests-1")
    }

    /// Returns the digests, or `None` if the file does not exist.
    pub(crate) fn read(&self) -> Result<Option<SecretDigests>, StateError> {
        let damaged = || StateError::Damaged {
            file: self.path().display().to_string(),
            why: "wrong checksum".to_owned(),
        };
        let parse = |bytes: Vec<u8>| SecretDigests::from_bytes(&bytes).ok_or_else(damaged);
        read(&self.path())?.map(parse).transpose()
    }

    /// Changes the digests, and flushes them to disk.
    pub(crate) fn update(&self, change: impl FnOnce(&mut SecretDigests)) -> Result<SecretDigests, StateError> {
        let fail = |error: io::Error| io_error("write", &self.path(), &error);
        let _lock = self.lock().map_err(fail)?;
        let mut digests = match self.read()? {
            Some(digests) => digests,
            None => {
                sync_parent_directory(&self.directory).map_err(fail)?;
                SecretDigests::with_key(crate::random::bytes().map_err(|error| fail(error.into()))?)
            }
        };
        change(&mut digests);
        replace_atomically(&self.path(), &digests.to_bytes())?;
        Ok(digests)
    }

    fn lock(&self) -> io::Result<File> {
        DirBuilder::new().recursive(true).mode(0o700).create(&self.directory)?;
        let directory = File::open(&self.directory)?;
        flock(&directory, FlockOperation::LockExclusive)?;
        Ok(directory)
    }
}
