//! Finds out which files are opened.

use std::collections::BTreeSet;
use std::io;
use std::path::PathBuf;

/// Calls `work`, and also returns the entries of the `directories` that any process has opened meanwhile. macOS tells
/// that only to privileged programs, so the replacement returns no entries.
#[cfg_attr(
    not(target_os = "linux"),
    expect(clippy::unnecessary_wraps, reason = "Linux's calls can fail")
)]
pub(crate) fn watch_opens<'d, T>(
    directories: impl Iterator<Item = &'d PathBuf>,
    work: impl FnOnce() -> T,
) -> io::Result<(T, BTreeSet<PathBuf>)> {
    return_on_linux!(watch_with_inotify(directories, work));
    Ok((work(), BTreeSet::new()))
}

#[cfg(target_os = "linux")]
fn watch_with_inotify<'d, T>(
    directories: impl Iterator<Item = &'d PathBuf>,
    work: impl FnOnce() -> T,
) -> io::Result<(T, BTreeSet<PathBuf>)> {
    use rustix::fs::inotify::{self, CreateFlags, ReadFlags, WatchFlags};
    use std::os::unix::ffi::OsStrExt as _;

    let watch = inotify::init(CreateFlags::CLOEXEC | CreateFlags::NONBLOCK)?;
    let mut watched = std::collections::BTreeMap::new();
    for directory in directories {
        watched.insert(inotify::add_watch(&watch, directory, WatchFlags::OPEN)?, directory);
    }
    let (result, mut paths, mut buffer) = (work(), BTreeSet::new(), [std::mem::MaybeUninit::uninit(); 4096]);
    let mut events = inotify::Reader::new(watch, &mut buffer);
    loop {
        let event = match events.next() {
            Err(rustix::io::Errno::AGAIN) => return Ok((result, paths)),
            event => event?,
        };
        if event.events().contains(ReadFlags::QUEUE_OVERFLOW) {
            return Err(io::Error::other("too many files were read"));
        }
        let name = std::ffi::OsStr::from_bytes(event.file_name().unwrap_or_default().to_bytes());
        paths.extend(watched.get(&event.wd()).map(|directory| directory.join(name)));
    }
}
