//! Flushes the files and directories that a run has changed, without waiting for the data of other programs.

use super::errors::kernel_error;
use crate::collect::CollectTree as _;
use crate::model::SystemError;
use crate::os;
use crate::words::AbsPath;
use rustix::io::Errno;
use std::collections::BTreeMap;
use std::collections::btree_map::Entry;
use std::os::fd::{AsFd, OwnedFd};

/// Limit on the files that are held open. Beyond it, their whole file systems are flushed.
const MAX_FILES: usize = 300;

/// Number of files from which one flush of a quiet file system is faster than a flush of each file.
const MANY_FILES: usize = 16;

/// Amount of unwritten data up to which the file systems count as quiet.
const QUIET_KIBIBYTES: u64 = 16 * 1024;

/// Number of files that are flushed at the same time. The disk can serve their requests with one flush of its cache.
const FLUSH_THREADS: usize = 8;

/// The changes that may not have reached the disk.
#[derive(Debug, Default)]
pub(super) struct Unflushed {
    /// The changed files and directories, by device and inode. Has at least one on each changed file system.
    files: BTreeMap<(u64, u64), (AbsPath, OwnedFd)>,
    /// True if `files` lacks some changes.
    pub(super) is_incomplete: bool,
}

impl Unflushed {
    /// Adds an open file or directory. `path` names it in errors.
    pub(super) fn add(&mut self, path: &AbsPath, file: impl AsFd) -> Result<(), Errno> {
        let stat = rustix::fs::fstat(&file)?;
        let device = os::device_of(&stat);
        let is_full = self.files.len() >= MAX_FILES && self.files.keys().any(|(known, _)| *known == device);
        if let Entry::Vacant(new) = self.files.entry((device, stat.st_ino)) {
            self.is_incomplete |= is_full;
            if !is_full {
                new.insert((path.clone(), rustix::io::fcntl_dupfd_cloexec(file, 0)?));
            }
        }
        Ok(())
    }

    pub(super) fn flush(self) -> Result<(), SystemError> {
        if self.is_incomplete || self.files.len() > MANY_FILES && is_quiet() {
            let by_device: BTreeMap<_, _> = self
                .files
                .iter()
                .map(|((device, _), file)| (device, file))
                .collect_tree();
            return by_device.into_values().try_for_each(|(path, file)| {
                os::flush_file_system(file).map_err(|error| kernel_error("flush the file system of", path, error))
            });
        }
        let files: Vec<_> = self.files.into_values().collect();
        // This advice starts the write-back without waiting, so that one commit of the journal covers all files.
        // It also drops clean pages from the cache, so leave out large files, which gain nothing from it.
        for (_, file) in &files {
            if rustix::fs::fstat(file).is_ok_and(|stat| stat.st_size < 1 << 20) {
                os::start_write_back(file).ok();
            }
        }
        if files.len() <= MANY_FILES {
            return flush_each(&files);
        }
        std::thread::scope(|scope| {
            let shares = files.chunks(files.len().div_ceil(FLUSH_THREADS));
            let threads: Vec<_> = shares.map(|share| scope.spawn(|| flush_each(share))).collect();
            threads
                .into_iter()
                .try_for_each(|thread| thread.join().unwrap_or_else(|panic| std::panic::resume_unwind(panic)))
        })
    }
}

fn flush_each(files: &[(AbsPath, OwnedFd)]) -> Result<(), SystemError> {
    files.iter().try_for_each(|(path, file)| match rustix::fs::fsync(file) {
        // Some file systems cannot flush directories.
        Ok(()) | Err(Errno::INVAL) => Ok(()),
        Err(error) => Err(kernel_error("flush", path, error)),
    })
}

fn is_quiet() -> bool {
    let memory = std::fs::read_to_string("/proc/meminfo").unwrap_or_default();
    unwritten_kibibytes(&memory).is_some_and(|size| size <= QUIET_KIBIBYTES)
}

fn unwritten_kibibytes(memory: &str) -> Option<u64> {
    let field = |name| -> Option<u64> {
        let value = memory.lines().find_map(|line| line.strip_prefix(name))?;
        value.split_whitespace().next()?.parse().ok()
    };
    Some(field("Dirty:")? + field("Writeback:")?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unwritten_data_is_dirty_or_in_write_back() {
        let memory = "Dirty:     1200 kB\nWritebackTmp:  7 kB\nWriteback:   34 kB\n";
        assert_eq!(unwritten_kibibytes(memory), Some(1234));
        assert_eq!(unwritten_kibibytes(""), None);
    }

    #[test]
    fn surplus_files_flush_the_whole_file_system() {
        let mut unflushed = Unflushed::default();
        for count in 1..=MAX_FILES + 1 {
            let file = tempfile::tempfile().unwrap();
            unflushed.add(&AbsPath::root(), &file).unwrap();
            unflushed.add(&AbsPath::root(), &file).unwrap();
            assert_eq!(unflushed.is_incomplete, count > MAX_FILES);
        }
        assert_eq!(unflushed.files.len(), MAX_FILES);
        unflushed.flush().unwrap();
    }
}
