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
