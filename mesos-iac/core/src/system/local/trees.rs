//! Counts, changes and removes whole directory trees. Also reads and sets `chattr` flags.
//!
//! Each entry is accessed by its name and the descriptor of its parent directory, not by a full path. This avoids
//! following links, and works for any file name.

use super::errors::{kernel_error, path_error};
use super::files::{Files, open_without_side_effects};
use super::root::TrailingLink;
use crate::model::{SystemError, TreeAttributes, TreeCount, join_relative_path};
use crate::os;
use crate::sort::OrderBy as _;
use crate::words::AbsPath;
use rustix::fs::{AtFlags, Dir, FileType, Gid, Mode, OFlags, Stat, Uid};
use rustix::io::Errno;
use std::ffi::{CStr, CString};
use std::os::fd::{AsFd as _, BorrowedFd, OwnedFd};

type Result<T> = std::result::Result<T, SystemError>;

/// Maximum depth of a directory tree. The depth is limited because walking a tree keeps one file descriptor open per
/// level.
const MAX_DEPTH: usize = 256;

/// A directory entry that is visited during a walk over a directory tree.
struct VisitedEntry<'a> {
    directory: BorrowedFd<'a>,
    directory_stat: &'a Stat,
    file_name: &'a CStr,
    /// Path relative to the top of the tree, for matching patterns and for messages.
    name: &'a str,
    stat: &'a Stat,
}

impl VisitedEntry<'_> {
    fn kind(&self) -> FileType {
        FileType::from_raw_mode(self.stat.st_mode)
    }

    /// Opens the entry. Fails with `ENOENT` if another file has replaced the entry since `stat` was read.
    fn open(&self) -> std::result::Result<OwnedFd, Errno> {
        let flags = OFlags::RDONLY | OFlags::NOFOLLOW | OFlags::NONBLOCK | OFlags::NOCTTY | OFlags::CLOEXEC;
        let opened = rustix::fs::openat(self.directory, self.file_name, flags, Mode::empty())?;
        let stat = rustix::fs::fstat(&opened)?;
        match (stat.st_dev, stat.st_ino) == (self.stat.st_dev, self.stat.st_ino) {
            true => Ok(opened),
            false => Err(Errno::NOENT),
        }
    }
}

/// A walk over a directory tree. The walk visits each directory after its entries, and skips mount points.
struct Walk<'a> {
    action: &'a str,
    top: &'a AbsPath,
    /// Relative paths of the mount points in the tree.
    mount_points: Vec<String>,
    first_mount_point: Option<String>,
    is_excluded: &'a dyn Fn(&str) -> bool,
    visit: &'a mut dyn FnMut(&VisitedEntry<'_>) -> Result<()>,
}

impl Walk<'_> {
    fn walk_entry(&mut self, entry: &VisitedEntry<'_>, depth: usize) -> Result<()> {
        if depth > MAX_DEPTH {
            let reason = format!("it has more than {MAX_DEPTH} levels of directories");
            return Err(path_error(self.action, self.top, reason));
        }
        if entry.kind() == FileType::Directory {
            match entry.open() {
                Ok(directory) => self.walk_children(entry, &directory, depth)?,
                Err(Errno::NOENT) => return Ok(()),
                Err(error) => return Err(entry_error(self.action, self.top, entry.name, error)),
            }
        }
        (self.visit)(entry)
    }

    fn walk_children(&mut self, parent: &VisitedEntry<'_>, directory: &OwnedFd, depth: usize) -> Result<()> {
        let file_names = names_in(directory).map_err(|error| entry_error(self.action, self.top, parent.name, error))?;
        for file_name in file_names {
            let name = join_relative_path(parent.name, &file_name.to_string_lossy());
            if (self.is_excluded)(&name) {
                continue;
            }
            let stat = match rustix::fs::statat(directory, &file_name, AtFlags::SYMLINK_NOFOLLOW) {
                Ok(stat) => stat,
                Err(Errno::NOENT) => continue,
                Err(error) => return Err(entry_error(self.action, self.top, &name, error)),
            };
            let entry = VisitedEntry {
                directory: directory.as_fd(),
                directory_stat: parent.stat,
                file_name: &file_name,
                name: &name,
                stat: &stat,
            };
            // Do not descend into mount points. Most have a different device number than their parent directory. A bind
            // mount may have the same number, so check the mount table too.
            let is_other_device = entry.kind() == FileType::Directory && stat.st_dev != parent.stat.st_dev;
            if is_other_device || self.mount_points.contains(&name) {
                self.first_mount_point.get_or_insert(name);
            } else {
                self.walk_entry(&entry, depth + 1)?;
            }
        }
        Ok(())
    }
}

fn names_in(directory: &OwnedFd) -> std::result::Result<Vec<CString>, Errno> {
    let names = Dir::read_from(directory)?.map(|entry| Ok(entry?.file_name().to_owned()));
    let mut names = names.collect::<std::result::Result<Vec<_>, Errno>>()?;
    names.retain(|name| !matches!(name.to_bytes(), b"." | b".."));
    names.order();
    Ok(names)
}

fn entry_error(action: &str, top: &AbsPath, name: &str, error: Errno) -> SystemError {
    kernel_error(action, &top.join(name).unwrap_or_else(|_| top.clone()), error)
}

/// Returns the relative paths of the mount points below a directory. `table` has the format of `/proc/self/mounts`.
fn mount_points_below(table: &str, directory: &AbsPath) -> Vec<String> {
    let escapes = [("\\040", " "), ("\\011", "\t"), ("\\012", "\n"), ("\\134", "\\")];
    let below = |line: &str| {
        let escaped = line.split(' ').nth(1)?.to_owned();
        let path = escapes.iter().fold(escaped, |path, (from, to)| path.replace(from, to));
        Some(path.strip_prefix(directory.as_str())?.strip_prefix('/')?.to_owned())
    };
    table.lines().filter_map(below).collect()
}

/// The owner, group and mode to set on an entry. `None` keeps the current value.
type AttributeChanges = (Option<u32>, Option<u32>, Option<u32>);

impl Files {
    /// Calls `visit` for each entry in the tree at `top`, except excluded entries and mount points. Returns the first
    /// mount point found. Does nothing if `top` doesn't exist.
    fn walk_tree(
        &self,
        action: &str,
        top: &AbsPath,
        is_excluded: &dyn Fn(&str) -> bool,
        visit: &mut dyn FnMut(&VisitedEntry<'_>) -> Result<()>,
    ) -> Result<Option<String>> {
        let Some(dir_entry) = self.root().look_up_to_read(top, TrailingLink::Stay)? else {
            return Ok(None);
        };
        let Some(stat) = &dir_entry.stat else { return Ok(None) };
        let failed = |error| kernel_error(action, top, error);
        // If `/proc` is not mounted, continue with an empty mount table. The walk then recognizes a mount point only if
        // its device number differs from that of its parent directory.
        let table = std::fs::read("/proc/self/mounts").unwrap_or_default();
        let external = self.root().external_path(&dir_entry.path)?;
        let mut walk = Walk {
            action,
            top,
            mount_points: mount_points_below(&String::from_utf8_lossy(&table), &external),
            first_mount_point: None,
            is_excluded,
            visit,
        };
        let entry = VisitedEntry {
            directory: dir_entry.as_fd(),
            directory_stat: &os::stat_of(&dir_entry).map_err(failed)?,
            file_name: &CString::new(dir_entry.name.as_str()).map_err(|_| failed(Errno::INVAL))?,
            name: "",
            stat,
        };
        walk.walk_entry(&entry, 0)?;
        Ok(walk.first_mount_point)
    }

    /// Calls `visit` for each file and directory whose owner, group or mode differs from the desired one. Returns the
    /// first mount point in the tree.
    fn walk_differences(
        &self,
        top: &AbsPath,
        desired: &TreeAttributes<'_>,
        (uid, gid): (Option<u32>, Option<u32>),
        visit: &mut dyn FnMut(&VisitedEntry<'_>, AttributeChanges) -> Result<()>,
    ) -> Result<Option<String>> {
        let action = "set the owner and mode of";
        self.walk_tree(action, top, desired.is_excluded, &mut |entry| {
            if !matches!(entry.kind(), FileType::RegularFile | FileType::Directory) {
                return Ok(());
            }
            let uid = uid.filter(|uid| *uid != entry.stat.st_uid);
            let gid = gid.filter(|gid| *gid != entry.stat.st_gid);
            let bits = os::mode_of(entry.stat) & 0o7777;
            let current = crate::words::Mode::new(bits).ok();
            let mode = desired.mode_for(current, entry.kind() == FileType::Directory, uid.or(gid).is_some());
            let mode = mode.map(crate::words::Mode::bits);
            let is_same = uid.or(gid).is_none() && mode.is_none_or(|mode| mode == bits);
            if is_same || (desired.is_kept)(entry.name) {
                return Ok(());
            }
            // An untrusted user who owns the directory could create a hard link in it to any file, such as
            // `/etc/shadow`. Changing the link's owner or mode would change that file. So in such a directory, reject
            // files with several hard links.
            let is_linked = entry.kind() == FileType::RegularFile && entry.stat.st_nlink > 1;
            if is_linked && !self.root().trusts(entry.directory_stat.st_uid) {
                let reason = format!(
                    "{:?} has several hard links, and its directory isn't owned by root; change it by hand, or exclude it",
                    entry.name
                );
                return Err(path_error(action, top, reason));
            }
            visit(entry, (uid, gid, mode))
        })
    }

    pub(super) fn count_tree(&self, top: &AbsPath, unlike: Option<&TreeAttributes<'_>>) -> Result<TreeCount> {
        let mut count = TreeCount::default();
        let mut add = |entry: &VisitedEntry<'_>| {
            let is_file = entry.kind() == FileType::RegularFile;
            let bytes = u64::try_from(entry.stat.st_size).ok().filter(|_| is_file);
            count.add_entry(entry.name, entry.kind() == FileType::Directory, bytes.unwrap_or(0));
            Ok(())
        };
        // If the desired user or group does not exist yet, use an ID that no file has. Every file then counts as
        // different from the desired state.
        let or_unused = |id: Result<u32>| match id {
            Err(SystemError::Missing { .. }) => Ok(u32::MAX),
            id => id,
        };
        let mount_point = match unlike {
            None => self.walk_tree("read", top, &|_| false, &mut add)?,
            Some(desired) => {
                let uid = desired.owner.map(|name| or_unused(self.accounts().uid(name)));
                let gid = desired.group.map(|name| or_unused(self.accounts().gid(name)));
                let ids = (uid.transpose()?, gid.transpose()?);
                self.walk_differences(top, desired, ids, &mut |entry, _| add(entry))?
            }
        };
        count.mount_point = mount_point;
        Ok(count)
    }

    pub(super) fn set_tree_attributes(&self, top: &AbsPath, desired: &TreeAttributes<'_>) -> Result<()> {
        let uid = desired.owner.map(|name| self.accounts().uid(name)).transpose()?;
        let gid = desired.group.map(|name| self.accounts().gid(name)).transpose()?;
        let set = |entry: &VisitedEntry<'_>, (uid, gid, mode): AttributeChanges| {
            let opened = entry.open()?;
            if uid.or(gid).is_some() {
                rustix::fs::fchown(&opened, uid.map(Uid::from_raw), gid.map(Gid::from_raw))?;
            }
            mode.map_or(Ok(()), |mode| rustix::fs::fchmod(&opened, os::mode_bits(mode)))
        };
        self.walk_differences(
            top,
            desired,
            (uid, gid),
            &mut |entry, differences| match set(entry, differences) {
                Ok(()) | Err(Errno::NOENT) => Ok(()),
                Err(error) => Err(entry_error("set the owner and mode of", top, entry.name, error)),
            },
        )?;
        self.mark_path_unflushed(top, true)
    }

    pub(super) fn remove_tree(&self, top: &AbsPath) -> Result<()> {
        self.walk_tree("remove", top, &|_| false, &mut |entry| {
            let flags = match entry.kind() {
                // Skip the top directory. The call to `self.remove` below removes it, and also flushes the parent
                // directory to disk.
                _ if entry.name.is_empty() => return Ok(()),
                FileType::Directory => AtFlags::REMOVEDIR,
                _ => AtFlags::empty(),
            };
            match rustix::fs::unlinkat(entry.directory, entry.file_name, flags) {
                Ok(()) | Err(Errno::NOENT) => Ok(()),
                Err(error) => Err(entry_error("remove", top, entry.name, error)),
            }
        })?;
        self.remove(top)
    }

    /// Opens the file or directory at `path`, and calls `access` to read or set its `chattr` flags. Links are followed.
    fn access_chattr_flags<T>(
        &self,
        action: &str,
        path: &AbsPath,
        access: impl FnOnce(OwnedFd) -> std::result::Result<T, Errno>,
    ) -> Result<T> {
        let dir_entry = self.root().look_up_to_change(action, path, TrailingLink::Follow)?;
        if !matches!(dir_entry.kind(), Some(FileType::RegularFile | FileType::Directory)) {
            return Err(path_error(action, path, "expected an existing file or directory"));
        }
        let accessed = open_without_side_effects(&dir_entry, OFlags::empty()).and_then(access);
        accessed.map_err(|error| match error {
            Errno::NOTTY | Errno::NOTSUP => path_error(action, path, "its file system does not support them"),
            error => kernel_error(action, path, error),
        })
    }

    pub(super) fn chattr_flags(&self, path: &AbsPath) -> Result<u32> {
        self.access_chattr_flags("read the attributes of", path, os::chattr_flags)
    }

    pub(super) fn set_chattr_flags(&self, path: &AbsPath, flags: u32) -> Result<()> {
        let set = |opened| os::set_chattr_flags(opened, flags);
        self.access_chattr_flags("set the attributes of", path, set)?;
        self.mark_path_unflushed(path, false)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn finds_mount_points_with_escaped_names() {
        let table = "a /srv/app ext4 rw 0 0\nb /srv/app/my\\040data ext4 rw 0 0\nc /srv/apps/x tmpfs rw 0 0\n";
        assert_eq!(
            mount_points_below(table, &AbsPath::new("/srv/app").unwrap()),
            ["my data"]
        );
    }
}
