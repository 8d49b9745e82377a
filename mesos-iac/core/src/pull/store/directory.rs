//! A store in a directory.
//!
//! Root and other users write to it, so no link below the top is followed. New files and directories take their owner
//! and their mode from their parent, so that operators can read and delete the reports of hosts.

use super::{Store, StoreError, check_name, copy_limited, temporary_name};
use crate::os;
use crate::pull::format::ObjectKind;
use rustix::fs::{
    AtFlags, FileType, Mode, OFlags, RenameFlags, Stat, mkdirat, openat, renameat, renameat_with, statat, unlinkat,
};
use rustix::io::Errno;
use std::fs::{File, Permissions};
use std::io::{self, ErrorKind, Read, Write};
use std::os::unix::fs::{MetadataExt as _, PermissionsExt as _, fchown};
use std::path::{Path, PathBuf};

const MAX_WRITE_ATTEMPTS: usize = 10;

pub(super) struct Directory(pub(super) PathBuf);

impl Store for Directory {
    fn download(&self, name: &str, kind: ObjectKind, target: &mut dyn Write) -> Result<(), StoreError> {
        check_name(name)?;
        let mut read = || {
            let (parent, last) = self.open_parent(name, false)?;
            // Opening a device can have effects, so look first. The flags cover an exchange after that.
            if !FileType::from_raw_mode(stat_in(&parent, last)?.st_mode).is_file() {
                return Ok(Err(kind.error(format!("{name} is not a regular file")).into()));
            }
            copy_limited(open_in(&parent, last, OFlags::RDONLY)?, kind, target)
        };
        read().map_err(|error| self.error("read", name, &error))?
    }

    fn put(&self, name: &str, mut content: &[u8]) -> Result<(), StoreError> {
        check_name(name)?;
        let written = self.start_write(name).and_then(|new| new.finish(&mut content, true));
        written.map_err(|error| self.error("write", name, &error))
    }
}

/// Learns the time of the file system from a new file. A file server dates it by its own clock.
pub(crate) fn read_directory_time(root: &Path) -> io::Result<()> {
    let NewObject {
        parent,
        temporary,
        file,
        ..
    } = Directory(root.to_owned()).start_write("reports/time")?;
    let time = file.metadata().map(|file| file.mtime());
    // NFS renames a deleted file that is still open.
    drop(file);
    unlinkat(&parent, &temporary, AtFlags::empty())?;
    super::clock::note(time?.try_into().unwrap_or(0));
    Ok(())
}

impl Directory {
    /// Creates the directories and the temporary file of an object.
    pub(super) fn start_write<'n>(&self, name: &'n str) -> io::Result<NewObject<'n>> {
        let start = || -> io::Result<_> {
            let ((parent, name), temporary) = (self.open_parent(name, true)?, temporary_name()?);
            let file = open_in(&parent, &temporary, OFlags::WRONLY | OFlags::CREATE | OFlags::EXCL)?;
            Ok(NewObject {
                parent,
                name,
                temporary,
                file,
            })
        };

        // Without `RENAME_NOREPLACE`, as on NFS, another writer can replace a new directory while it is empty.
        for _ in 1..MAX_WRITE_ATTEMPTS {
            match start() {
                Err(error) if error.kind() == ErrorKind::NotFound => {}
                result => return result,
            }
        }
        start()
    }

    /// Returns the directory of an object, and the last part of its name.
    pub(super) fn open_parent<'n>(&self, name: &'n str, is_write: bool) -> io::Result<(File, &'n str)> {
        if is_write && self.is_absent() {
            return Err(ErrorKind::NotFound.into());
        }
        let mut directory = File::from(rustix::fs::open(
            &self.0,
            OFlags::DIRECTORY | OFlags::CLOEXEC,
            Mode::empty(),
        )?);
        let mut parts = name.split('/');
        let last = parts.next_back().unwrap_or_default();
        for part in parts {
            directory = match open_in(&directory, part, OFlags::DIRECTORY) {
                Err(error) if is_write && error.kind() == ErrorKind::NotFound => create_directory(&directory, part)?,
                opened => opened?,
            };
        }
        Ok((directory, last))
    }

    /// Returns whether the top is missing, or is empty like a mount point without its file system.
    fn is_absent(&self) -> bool {
        std::fs::read_dir(&self.0).map_or_else(
            |error| error.kind() == ErrorKind::NotFound,
            |mut entries| entries.next().is_none(),
        )
    }

    pub(super) fn error(&self, action: &str, name: &str, error: &io::Error) -> StoreError {
        let message = format!("cannot {action} {}: {error}", self.0.join(name).display());
        match error.kind() {
            ErrorKind::NotFound if self.is_absent() => {
                StoreError::Unavailable(format!("the store {} is missing or not mounted", self.0.display()))
            }
            ErrorKind::NotFound => StoreError::Missing(name.to_owned()),
            ErrorKind::PermissionDenied | ErrorKind::ReadOnlyFilesystem => StoreError::Denied(message),
            _ => match Errno::from_io_error(error) {
                Some(Errno::IO | Errno::STALE | Errno::TIMEDOUT | Errno::NOTCONN | Errno::HOSTDOWN) => {
                    StoreError::Unavailable(message)
                }
                _ => StoreError::Other(message),
            },
        }
    }
}

/// Opens an entry without following a link, and without waiting for the other end of a FIFO.
pub(super) fn open_in(parent: &File, name: &str, flags: OFlags) -> io::Result<File> {
    let flags = flags | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
    Ok(openat(parent, name, flags, Mode::RUSR | Mode::WUSR)?.into())
}

/// Returns the status of an entry without following a link.
pub(super) fn stat_in(parent: &File, name: &str) -> io::Result<Stat> {
    Ok(statat(parent, name, AtFlags::SYMLINK_NOFOLLOW)?)
}

/// Copies the owner, the group and the bits `mask` of the mode, as far as the user and the file system allow it.
pub(super) fn inherit(file: &File, parent: &File, mask: u32) -> io::Result<()> {
    let parent = parent.metadata()?;
    fchown(file, Some(parent.uid()), Some(parent.gid()))
        .or_else(|_| fchown(file, None, Some(parent.gid())))
        .ok();
    file.set_permissions(Permissions::from_mode(parent.mode() & mask)).ok();
    Ok(())
}

/// Opens a directory, which appears with its final owner and mode unless another writer has created it.
pub(super) fn create_directory(parent: &File, name: &str) -> io::Result<File> {
    let temporary = temporary_name()?;
    mkdirat(parent, &temporary, Mode::RWXU)?;
    inherit(&open_in(parent, &temporary, OFlags::DIRECTORY)?, parent, 0o3777)?;
    let renamed = match renameat_with(parent, &temporary, parent, name, RenameFlags::NOREPLACE) {
        Err(Errno::INVAL | Errno::NOSYS) => renameat(parent, &temporary, parent, name),
        // The two errors differ on macOS.
        Err(error) if [Errno::NOTSUP, Errno::OPNOTSUPP].contains(&error) => renameat(parent, &temporary, parent, name),
        renamed => renamed,
    };
    match renamed {
        Err(Errno::EXIST | Errno::NOTEMPTY) => unlinkat(parent, &temporary, AtFlags::REMOVEDIR)?,
        renamed => renamed?,
    }
    flush_directory(parent)?;
    open_in(parent, name, OFlags::DIRECTORY)
}

/// An object that has only its empty temporary file.
pub(super) struct NewObject<'n> {
    parent: File,
    name: &'n str,
    temporary: String,
    file: File,
}

impl NewObject<'_> {
    #[cfg(feature = "controller")]
    pub(super) fn replaces_another(&self) -> bool {
        stat_in(&self.parent, self.name).is_ok()
    }

    /// Writes the content, and replaces the object atomically.
    pub(super) fn finish(mut self, content: &mut dyn Read, is_durable: bool) -> io::Result<()> {
        let Self {
            parent,
            name,
            temporary,
            file,
        } = &mut self;
        let (parent, temporary) = (&*parent, temporary.as_str());
        let mut write = || {
            io::copy(content, file)?;
            inherit(file, parent, 0o644)?;
            if is_durable {
                os::flush(&*file)?;
            }
            renameat(parent, temporary, parent, *name)?;
            if is_durable { flush_directory(parent) } else { Ok(()) }
        };
        write().inspect_err(|_| {
            unlinkat(parent, temporary, AtFlags::empty()).ok();
        })
    }
}

fn flush_directory(directory: &File) -> io::Result<()> {
    match os::flush(directory) {
        // Some network file systems have no such request.
        Err(Errno::INVAL) => Ok(()),
        flushed => Ok(flushed?),
    }
}
