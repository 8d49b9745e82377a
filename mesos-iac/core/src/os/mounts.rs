//! Calls for mounts and namespaces.

use rustix::io::{Errno, Result};
#[cfg(target_os = "linux")]
use rustix::{mount, thread};
use std::ffi::CStr;
use std::os::fd::BorrowedFd;
use std::path::Path;

/// Returns whether a path is known to be on a tmpfs.
pub(crate) fn is_in_memory(path: &Path) -> bool {
    #[cfg(target_os = "linux")]
    const TMPFS_MAGIC: rustix::fs::FsWord = 0x0102_1994;
    return_on_linux!(rustix::fs::statfs(path).is_ok_and(|system| system.f_type == TMPFS_MAGIC));
    false
}

/// Moves the calling thread to a network namespace.
pub(crate) fn enter_network(namespace: BorrowedFd<'_>) -> Result<()> {
    return_on_linux!(thread::move_into_link_name_space(
        namespace,
        Some(thread::LinkNameSpaceType::Network)
    ));
    Err(Errno::NOSYS)
}

pub(crate) fn mount_overlay(source: &str, root: &Path, options: &CStr) -> Result<()> {
    return_on_linux!(mount::mount(
        source,
        root,
        "overlay",
        mount::MountFlags::empty(),
        options
    ));
    Err(Errno::NOSYS)
}

/// Detaches the topmost file system at `path`, even if it is in use.
pub(crate) fn unmount(path: &Path) -> Result<()> {
    return_on_linux!(mount::unmount(
        path,
        mount::UnmountFlags::DETACH | mount::UnmountFlags::NOFOLLOW
    ));
    Err(Errno::NOSYS)
}
