//! Calls for processes.

use rustix::io::{Errno, Result};
use rustix::process::{self, Pid};
use std::os::fd::OwnedFd;

/// Returns a descriptor that becomes readable when the process ends.
pub(crate) fn open_process(id: Pid) -> Result<OwnedFd> {
    return_on_linux!(process::pidfd_open(id, process::PidfdFlags::empty()));
    Err(Errno::NOSYS)
}

/// Prevents core dumps that a program receives through a pipe, which ignore the size limit. macOS has no such dumps.
#[cfg_attr(
    not(target_os = "linux"),
    expect(clippy::unnecessary_wraps, reason = "Linux's call can fail")
)]
pub(crate) fn forbid_dumps() -> Result<()> {
    return_on_linux!(process::set_dumpable_behavior(process::DumpableBehavior::NotDumpable));
    Ok(())
}

/// Returns whether this process ignores a signal that would otherwise end it.
#[cfg(feature = "controller")]
pub(crate) fn is_ignored(signal: i32) -> bool {
    return_on_linux!({
        let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
        let mask = status.lines().find_map(|line| line.strip_prefix("SigIgn:"));
        mask.and_then(|mask| u64::from_str_radix(mask.trim(), 16).ok())
            .is_some_and(|mask| mask >> (signal - 1) & 1 == 1)
    });
    // `sigaction` needs unsafe code. A child inherits ignored signals, so it survives such a signal.
    let mut shell = std::process::Command::new("/bin/sh");
    shell.args(["-c", &format!("kill -{signal} $$")]);
    shell.output().is_ok_and(|output| output.status.success())
}

/// Raises the limit on open files, so that `count` more hosts can be connected at once.
#[cfg(feature = "controller")]
pub(crate) fn allow_connections(count: usize) {
    /// File descriptors per connection: an OpenSSH client needs three pipes and a process handle.
    const FILES_PER_HOST: u64 = 4;
    /// macOS may reject a higher limit, although it reports no maximum.
    const MACOS_LIMIT: u64 = 10_240;
    let mut limit = process::getrlimit(process::Resource::Nofile);
    let Some(current) = limit.current else { return };
    let needed = current.saturating_add(FILES_PER_HOST * count as u64);
    // Continue even if the limit cannot be raised. If the program later runs out of file descriptors, the affected
    // connection reports the error.
    for wanted in [needed, needed.min(MACOS_LIMIT).max(current)] {
        limit.current = Some(wanted.min(limit.maximum.unwrap_or(u64::MAX)));
        if process::setrlimit(process::Resource::Nofile, limit).is_ok() {
            return;
        }
    }
}

/// Raises the limit on open files to the 1,024 of Linux. macOS starts programs with 256.
#[cfg(feature = "controller")]
pub(crate) fn allow_usual_connections() {
    if !super::IS_LINUX {
        allow_connections((1024 - 256) / 4);
    }
}
