//! Reads files and directories below a [`Root`].

use super::errors::{kernel_error, path_error, reason};
use super::root::{DirEntry, Lookup, Root, TrailingLink};
use crate::model::{MOST_BYTES, Sha256Digest, SystemError, check_content_length};
use crate::sort::OrderBy as _;
use crate::words::AbsPath;
use rustix::fs::{Dir, FileType, Mode, OFlags};
use rustix::io::Errno;
use sha2::{Digest as _, Sha256};
use std::fs::File;
use std::io::{ErrorKind, Read as _};

type Result<T> = std::result::Result<T, SystemError>;

impl Root {
    /// Reads a regular file, following links. Returns `None` if the file doesn't exist.
    ///
    /// # Errors
    /// The file can't be read, isn't a regular file, or is larger than [`MOST_BYTES`].
    pub fn read(&self, path: &AbsPath) -> Result<Option<Vec<u8>>> {
        match self.look_up_to_read(path, TrailingLink::Follow)? {
            Some(dir_entry) => read_regular_file(&dir_entry, path),
            None => Ok(None),
        }
    }

    /// Returns the SHA-256 digest of a regular file of any size, following links. Returns `None` if the file doesn't
    /// exist.
    ///
    /// # Errors
    /// The file can't be read, or isn't a regular file.
    pub fn digest(&self, path: &AbsPath) -> Result<Option<Sha256Digest>> {
        self.open_file(path)?.map(|file| digest_of(file, path)).transpose()
    }

    /// Opens a regular file for reading, following links. Returns `None` if the file doesn't exist.
    pub(super) fn open_file(&self, path: &AbsPath) -> Result<Option<File>> {
        match self.look_up_to_read(path, TrailingLink::Follow)? {
            Some(dir_entry) => open_regular_file(&dir_entry, path),
            None => Ok(None),
        }
    }

    /// Returns whether a file exists and is not empty.
    pub(super) fn has_content(&self, path: &str) -> bool {
        let stat = || {
            self.look_up_to_read(&AbsPath::new(path).ok()?, TrailingLink::Follow)
                .ok()??
                .stat
        };
        stat().is_some_and(|stat| stat.st_size > 0)
    }

    /// Returns the sorted names in a directory, following links. Returns `None` if the directory doesn't exist.
    ///
    /// # Errors
    /// The path can't be read or isn't a directory, or a name in it isn't UTF-8.
    pub fn list(&self, path: &AbsPath) -> Result<Option<Vec<String>>> {
        let dir_entry = match self.look_up(path, TrailingLink::Follow)? {
            Lookup::DirEntry(dir_entry) if dir_entry.stat.is_some() => dir_entry,
            _ => return Ok(None),
        };
        let flags = OFlags::RDONLY | OFlags::DIRECTORY | OFlags::NOFOLLOW | OFlags::CLOEXEC;
        let directory = match rustix::fs::openat(&dir_entry, &dir_entry.name, flags, Mode::empty()) {
            Ok(fd) => Dir::new(fd),
            Err(Errno::NOENT) => return Ok(None),
            Err(Errno::NOTDIR | Errno::LOOP) => return Err(path_error("list", path, "it isn't a directory")),
            Err(error) => return Err(kernel_error("list", path, error)),
        };
        let mut names = Vec::new();
        for entry in directory.map_err(|error| kernel_error("list", path, error))? {
            let entry = entry.map_err(|error| kernel_error("list", path, error))?;
            match entry.file_name().to_str() {
                Ok("." | "..") => {}
                Ok(name) => names.push(name.to_owned()),
                Err(_) => {
                    let reason = format!("the file name {:?} isn't UTF-8", entry.file_name());
                    return Err(path_error("list", path, reason));
                }
            }
        }
        names.order();
        Ok(Some(names))
    }
}

/// Returns the digest of an open file of any size.
pub(super) fn digest_of(mut file: File, path: &AbsPath) -> Result<Sha256Digest> {
    let mut digest = Sha256::new();
    let mut buffer = vec![0; 128 * 1024];
    loop {
        match file.read(&mut buffer) {
            Ok(0) => return Ok(Sha256Digest::from(digest)),
            Ok(length) => digest.update(buffer.get(..length).unwrap_or_default()),
            Err(error) if error.kind() == ErrorKind::Interrupted => {}
            Err(error) => return Err(path_error("read", path, reason(&error))),
        }
    }
}

/// Opens a regular file, or returns `None` if it was removed after `dir_entry` was looked up.
fn open_regular_file(dir_entry: &DirEntry<'_>, path: &AbsPath) -> Result<Option<File>> {
    let no_file = || path_error("read", path, "it isn't a regular file");
    // Check the file type first, because opening a pipe or device can have side effects.
    if dir_entry.kind() != Some(FileType::RegularFile) {
        return Err(no_file());
    }
    let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    let fd = match rustix::fs::openat(dir_entry, &dir_entry.name, flags, Mode::empty()) {
        Ok(fd) => fd,
        Err(Errno::NOENT) => return Ok(None),
        Err(error) => return Err(kernel_error("read", path, error)),
    };
    let stat = rustix::fs::fstat(&fd).map_err(|error| kernel_error("read", path, error))?;
    if FileType::from_raw_mode(stat.st_mode) != FileType::RegularFile {
        return Err(no_file());
    }
    Ok(Some(File::from(fd)))
}

/// Reads a regular file, or returns `None` if it was removed after `dir_entry` was looked up.
pub(super) fn read_regular_file(dir_entry: &DirEntry<'_>, path: &AbsPath) -> Result<Option<Vec<u8>>> {
    let Some(file) = open_regular_file(dir_entry, path)? else {
        return Ok(None);
    };
    let too_long = |reason| {
        path_error(
            "read",
            path,
            format!("{reason}; if a managed file has this path, move the existing file away"),
        )
    };
    let length = dir_entry.stat.map_or(0, |stat| stat.st_size.unsigned_abs());
    check_content_length(length).map_err(too_long)?;
    // Use the length only as a hint: files in /proc report zero, and a log may grow during the read.
    let mut content = Vec::with_capacity(usize::try_from(length).unwrap_or_default() + 1);
    let mut limited = file.take(MOST_BYTES + 1);
    limited
        .read_to_end(&mut content)
        .map_err(|error| path_error("read", path, reason(&error)))?;
    check_content_length(content.len() as u64).map_err(too_long)?;
    Ok(Some(content))
}
