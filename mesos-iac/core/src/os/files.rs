//! Calls for files and directories.

use rustix::fs::{self, AtFlags, FileType, Mode, OFlags, RawMode, Stat};
use rustix::io::{Errno, Result, fcntl_dupfd_cloexec};
use std::ffi::{CString, OsStr};
use std::fs::File;
use std::io;
use std::os::fd::{AsFd, OwnedFd};

/// The error for a missing extended attribute.
#[cfg(target_os = "linux")]
pub(crate) const NO_ATTRIBUTE: Errno = Errno::NODATA;
#[cfg(not(target_os = "linux"))]
pub(crate) const NO_ATTRIBUTE: Errno = Errno::NOATTR;

/// Returns the type and mode bits, which have 16 bits on macOS.
#[allow(clippy::useless_conversion, reason = "the type depends on the system")]
pub(crate) fn mode_of(stat: &Stat) -> u32 {
    stat.st_mode.into()
}

/// Converts permission bits to the type of the system.
#[allow(clippy::cast_possible_truncation, reason = "permissions have 12 bits")]
pub(crate) const fn mode_bits(mode: u32) -> Mode {
    Mode::from_raw_mode(mode as RawMode)
}

/// Returns the device number, which is signed on macOS.
#[allow(
    clippy::unnecessary_cast,
    clippy::cast_sign_loss,
    reason = "the number is only compared"
)]
pub(crate) const fn device_of(stat: &Stat) -> u64 {
    stat.st_dev as u64
}

/// Returns the flags that open a directory only to refer to it. The replacement needs permission to read.
pub(crate) fn reference_flags() -> OFlags {
    return_on_linux!(OFlags::PATH | OFlags::CLOEXEC);
    OFlags::RDONLY | OFlags::NONBLOCK | OFlags::CLOEXEC
}

/// Returns the status of a descriptor, which may have been opened with [`reference_flags`].
pub(crate) fn stat_of(file: impl AsFd) -> Result<Stat> {
    // Before Linux 3.6, `fstat` rejects such a descriptor.
    return_on_linux!(fs::statat(file, "", AtFlags::EMPTY_PATH));
    fs::fstat(file)
}

/// Opens an entry of any type without following a link, and returns its status. The replacement can only open
/// directories: for another entry, it returns a descriptor of `directory`.
pub(crate) fn open_entry(directory: impl AsFd, name: &str) -> Result<(OwnedFd, Stat)> {
    let open = |flags| {
        fs::openat(
            &directory,
            name,
            reference_flags() | OFlags::NOFOLLOW | flags,
            Mode::empty(),
        )
    };
    let with_stat = |opened| fs::fstat(&opened).map(|stat| (opened, stat));
    return_on_linux!(open(OFlags::empty()).and_then(with_stat));
    let stat = fs::statat(&directory, name, AtFlags::SYMLINK_NOFOLLOW)?;
    match FileType::from_raw_mode(stat.st_mode) {
        FileType::Directory => open(OFlags::DIRECTORY).and_then(with_stat),
        _ => Ok((fcntl_dupfd_cloexec(&directory, 0)?, stat)),
    }
}

/// Reads the link `name`, for which [`open_entry`] has returned `opened`.
pub(crate) fn read_link(opened: impl AsFd, name: &str) -> Result<CString> {
    return_on_linux!(fs::readlinkat(opened, "", Vec::new()));
    fs::readlinkat(opened, name, Vec::new())
}

/// Opens a relative path. Fails with `ELOOP` if the path contains a link.
pub(crate) fn open_without_links(root: impl AsFd, path: &str, flags: OFlags) -> Result<OwnedFd> {
    return_on_linux!(fs::openat2(
        root,
        path,
        flags,
        Mode::empty(),
        fs::ResolveFlags::NO_SYMLINKS
    ));
    Err(Errno::NOSYS)
}

/// Opens a path as if `root` were the root directory.
#[cfg(feature = "controller")]
pub(crate) fn open_in_root(root: impl AsFd, path: &str, flags: OFlags) -> Result<OwnedFd> {
    return_on_linux!(fs::openat2(root, path, flags, Mode::empty(), fs::ResolveFlags::IN_ROOT));
    Err(Errno::NOSYS)
}

/// Flushes a file or directory to the disk.
pub(crate) fn flush(file: impl AsFd) -> Result<()> {
    // On macOS, `fsync` leaves the data in the disk's cache. Network file systems reject the stronger request.
    #[cfg(target_os = "macos")]
    match fs::fcntl_fullfsync(&file) {
        Err(Errno::NOTSUP | Errno::NOTTY | Errno::INVAL) => {}
        flushed => return flushed,
    }
    fs::fsync(file)
}

/// Replaces [`File::sync_all`], which fails on the network file systems of macOS.
pub(crate) fn sync_all(file: &File) -> io::Result<()> {
    return_on_linux!(file.sync_all());
    Ok(flush(file)?)
}

/// Replaces [`File::sync_data`], like [`sync_all`].
pub(crate) fn sync_data(file: &File) -> io::Result<()> {
    return_on_linux!(file.sync_data());
    Ok(flush(file)?)
}

/// Flushes the whole file system of `file`. The replacement flushes only `file`, so a caller on the controller
/// must check [`IS_LINUX`](super::IS_LINUX), and flush each file.
pub(crate) fn flush_file_system(file: impl AsFd) -> Result<()> {
    return_on_linux!(fs::syncfs(file));
    fs::fsync(file)
}

/// Starts to write a file to the disk, without waiting.
pub(crate) fn start_write_back(file: impl AsFd) -> Result<()> {
    return_on_linux!(fs::fadvise(file, 0, None, fs::Advice::DontNeed));
    Err(Errno::NOSYS)
}

pub(crate) fn chattr_flags(file: impl AsFd) -> Result<u32> {
    return_on_linux!(fs::ioctl_getflags(file).map(|flags| flags.bits()));
    Err(Errno::NOSYS)
}

pub(crate) fn set_chattr_flags(file: impl AsFd, flags: u32) -> Result<()> {
    return_on_linux!(fs::ioctl_setflags(file, fs::IFlags::from_bits_retain(flags)));
    Err(Errno::NOSYS)
}

/// Attributes of a path that prevent changes.
#[derive(Default)]
pub(crate) struct Restrictions {
    pub(crate) is_immutable: bool,
    pub(crate) is_append_only: bool,
    pub(crate) is_mount_point: bool,
}

pub(crate) fn restrictions_of(file: impl AsFd) -> Result<Restrictions> {
    return_on_linux!(
        fs::statx(file, "", AtFlags::EMPTY_PATH, fs::StatxFlags::BASIC_STATS).map(|found| Restrictions {
            is_immutable: found.stx_attributes.contains(fs::StatxAttributes::IMMUTABLE),
            is_append_only: found.stx_attributes.contains(fs::StatxAttributes::APPEND),
            is_mount_point: found.stx_attributes.contains(fs::StatxAttributes::MOUNT_ROOT),
        })
    );
    Err(Errno::NOSYS)
}

/// Creates an anonymous file in memory.
pub(crate) fn create_memory_file(name: &str) -> Result<OwnedFd> {
    return_on_linux!(fs::memfd_create(name, fs::MemfdFlags::CLOEXEC));
    Err(Errno::NOSYS)
}

/// Makes the descriptor `old` refer to the file of `new`. Child processes do not inherit it.
#[cfg(feature = "controller")]
pub(crate) fn replace_descriptor(new: impl AsFd, old: &mut OwnedFd) -> Result<()> {
    return_on_linux!(rustix::io::dup3(new, old, rustix::io::DupFlags::CLOEXEC));
    rustix::io::dup2(new, old)?;
    rustix::io::fcntl_setfd(old, rustix::io::FdFlags::CLOEXEC)
}

/// Fills `bytes` with random bytes, and returns their number.
pub(crate) fn read_random(bytes: &mut [u8]) -> Result<usize> {
    return_on_linux!(rustix::rand::getrandom(bytes, rustix::rand::GetRandomFlags::empty()));
    Err(Errno::NOSYS)
}

/// Returns the text of `/proc/locks`, which lists the held locks. macOS has no such list.
pub(crate) fn read_held_locks() -> Option<String> {
    return_on_linux!(std::fs::read_to_string("/proc/locks").ok());
    None
}

/// Returns whether `name` is the file that the Finder of macOS leaves in each directory that it has shown.
pub(crate) fn is_finder_file(name: impl AsRef<OsStr>) -> bool {
    !super::IS_LINUX && name.as_ref() == ".DS_Store"
}
