//! Provides an exclusive file lock that is released when dropped.

use rustix::fs::{FlockOperation, flock};
use rustix::io::Errno;
use std::fs::File;
use std::io;

/// An exclusive lock on a file (`flock`), held until the lock is dropped or the process ends.
///
/// Dropping the lock unlocks the file explicitly, because closing the file is not always enough. If another thread is
/// starting a program, the new process briefly holds a copy of this file descriptor. The file would stay locked until
/// that copy is closed too.
#[derive(Debug)]
pub struct FileLock(File);

impl FileLock {
    /// Locks the file without waiting. If the file is already locked, returns `Ok(Err(file))`, which hands the file
    /// back to the caller.
    ///
    /// # Errors
    /// The kernel cannot lock the file.
    pub fn try_take(file: File) -> io::Result<Result<Self, File>> {
        Self::try_lock(file, FlockOperation::NonBlockingLockExclusive)
    }

    fn try_lock(file: File, operation: FlockOperation) -> io::Result<Result<Self, File>> {
        match flock(&file, operation) {
            Ok(()) => Ok(Ok(Self(file))),
            Err(Errno::WOULDBLOCK) => Ok(Err(file)),
            Err(error) => Err(error.into()),
        }
    }

    /// Like [`Self::try_take`], but admits other shared locks.
    pub(crate) fn try_share(file: File) -> io::Result<Result<Self, File>> {
        Self::try_lock(file, FlockOperation::NonBlockingLockShared)
    }

    /// Waits until the file is unlocked, and locks it.
    ///
    /// # Errors
    /// The kernel cannot lock the file.
    pub fn wait(file: File) -> io::Result<Self> {
        loop {
            match flock(&file, FlockOperation::LockExclusive) {
                Ok(()) => return Ok(Self(file)),
                Err(Errno::INTR) => {}
                Err(error) => return Err(error.into()),
            }
        }
    }

    /// Returns the locked file.
    pub const fn file(&self) -> &File {
        &self.0
    }
}

impl Drop for FileLock {
    fn drop(&mut self) {
        // Ignore an unlock error, because closing the file releases the lock a moment later.
        let _unlocked = flock(&self.0, FlockOperation::Unlock);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn drop_unlocks_despite_a_copied_descriptor() {
        let directory = tempfile::tempdir().unwrap();
        let open = || File::create(directory.path().join("lock")).unwrap();
        let lock = FileLock::try_take(open()).unwrap().unwrap();
        assert!(FileLock::try_take(open()).unwrap().is_err());
        // Between fork and exec, a child process holds a copy of every file descriptor. Simulate such a copy of the
        // lock's descriptor.
        let copy = lock.file().try_clone().unwrap();
        drop(lock);
        let next = FileLock::try_take(open()).unwrap().unwrap();
        drop(copy);
        assert!(FileLock::try_take(open()).unwrap().is_err());
        drop(next);
        FileLock::wait(open()).unwrap();
    }
}
