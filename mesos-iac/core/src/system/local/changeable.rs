//! Detects in advance that a path can't be changed, so that a plan can report the reason.

use super::errors::{kernel_error, path_error};
use super::files::Files;
use super::root::{Lookup, TrailingLink};
use crate::model::{PathChange, SystemError};
use crate::os::{self, Restrictions};
use crate::words::AbsPath;
use rustix::fs::{FileType, StatVfsMountFlags};
use rustix::io::Errno;
use std::os::fd::{AsFd, AsRawFd as _};

type Result<T> = std::result::Result<T, SystemError>;

/// Properties of an existing path that can prevent changes.
struct Obstacles {
    attributes: Restrictions,
    is_read_only: bool,
}

impl Obstacles {
    fn of(fd: impl AsFd + Copy) -> std::result::Result<Self, Errno> {
        let attributes = match os::restrictions_of(fd) {
            Ok(found) => found,
            // Assume no attributes if `statx` is unavailable, as on old kernels or under a system call filter.
            Err(Errno::NOSYS | Errno::PERM) => Restrictions::default(),
            Err(error) => return Err(error),
        };
        let file_system = match rustix::fs::fstatvfs(fd) {
            // Before Linux 3.12, `fstatvfs` rejects descriptors that were opened with `O_PATH`. Go through `/proc`
            // instead.
            Err(Errno::BADF) => rustix::fs::statvfs(format!("/proc/self/fd/{}", fd.as_fd().as_raw_fd()))?,
            result => result?,
        };
        let is_read_only = file_system.f_flag.contains(StatVfsMountFlags::RDONLY);
        Ok(Self {
            attributes,
            is_read_only,
        })
    }

    fn is_mount_point(&self) -> bool {
        self.attributes.is_mount_point
    }

    /// Returns the reason why `path` itself can't be changed, or `None` if nothing prevents a change.
    fn reason_unchangeable(&self, path: &AbsPath) -> Option<String> {
        if self.is_read_only {
            Some("the file system is read-only".to_owned())
        } else if self.attributes.is_immutable {
            Some(format!(
                "{path} is immutable; to allow changes, run `chattr -i {path}` on the host"
            ))
        } else if self.attributes.is_append_only {
            Some(format!(
                "{path} is append-only; to allow changes, run `chattr -a {path}` on the host"
            ))
        } else {
            None
        }
    }
}

impl Files {
    /// Checks that no known obstacle prevents applying `change` to `path`. A missing parent directory is not an error,
    /// because the run may still create it before it applies `change`.
    ///
    /// # Errors
    /// The path or its directory is immutable, append-only or read-only. `change` also cannot remove or replace a mount
    /// point, or replace a non-empty directory with another file type. Unpacking fails if neither root nor the current
    /// user owns the parent directory.
    pub fn require_changeable(&self, path: &AbsPath, change: PathChange) -> Result<()> {
        let Lookup::DirEntry(dir_entry) = self.root().look_up(path, TrailingLink::Stay)? else {
            return Ok(());
        };
        let failed = |error| kernel_error("look up", path, error);
        let entry = match dir_entry.kind() {
            None => None,
            Some(_) => {
                let (opened, _) = os::open_entry(&dir_entry, &dir_entry.name).map_err(failed)?;
                Some(Obstacles::of(&opened).map_err(failed)?)
            }
        };
        let refused = |reason: String| Err(path_error("change", path, reason));
        if let Some(reason) = entry
            .as_ref()
            .and_then(|entry| entry.reason_unchangeable(&dir_entry.path))
        {
            return refused(reason);
        }
        if change == PathChange::Replace && dir_entry.kind() == Some(FileType::Directory) {
            let names = self.root().list(&dir_entry.path)?;
            if names.is_some_and(|names| !names.is_empty()) {
                return Err(SystemError::NotEmpty { path: path.clone() });
            }
        }
        let is_mount_point = entry.is_some_and(|entry| entry.is_mount_point());
        match change {
            PathChange::Attributes => return Ok(()),
            // A file that is a mount point cannot be replaced, but it can be overwritten in place. So allow the write.
            PathChange::Write if is_mount_point => return Ok(()),
            _ if is_mount_point => {
                return refused("it is a mount point; unmount it, or use a directory inside it".to_owned());
            }
            _ => {}
        }
        let directory = dir_entry.path.parent().unwrap_or_else(AbsPath::root);
        if let Some(reason) = Obstacles::of(&dir_entry)
            .map_err(failed)?
            .reason_unchangeable(&directory)
        {
            return refused(reason);
        }
        if change == PathChange::Unpack {
            self.require_trusted_parent(path, &dir_entry)?;
        }
        Ok(())
    }
}
