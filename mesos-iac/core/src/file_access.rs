//! Gives a new local file the permissions of the file that it replaces.

use rustix::fs::{XattrFlags, fsetxattr, getxattr};
use std::fs::{self, File};
use std::io;
use std::os::unix::fs::{MetadataExt as _, fchown};
use std::path::Path;

const ACL: &str = "system.posix_acl_access";

/// Gives `draft` the owner, group, mode and ACL of `path`, if that file exists. Fails if a reader would lose access.
pub(crate) fn keep_readers(path: &Path, draft: &File) -> io::Result<()> {
    let Ok(old) = fs::metadata(path) else { return Ok(()) };
    // Only root can give a file away. The old owner may still read as a member of the group, or like everybody.
    let keeps_owner = fchown(draft, Some(old.uid()), None).is_ok();
    let keeps_group = fchown(draft, None, Some(old.gid())).is_ok();
    let (group_reads, all_read) = (old.mode() & 0o040 != 0, old.mode() & 0o004 != 0);
    let is_readable = all_read || if group_reads { keeps_group } else { keeps_owner };
    if !is_readable {
        return Err(io::Error::other(
            "this user cannot keep the owner and group, so readers would lose access",
        ));
    }
    draft.set_permissions(old.permissions())?;
    let mut acl = vec![0_u8; 1 << 16];
    if let Ok(length) = getxattr(path, ACL, &mut acl[..]) {
        fsetxattr(draft, ACL, &acl[..length], XattrFlags::empty())?;
    }
    Ok(())
}
