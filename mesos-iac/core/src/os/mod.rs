//! The system calls that only Linux has, each with its replacement on macOS.
//!
//! Agents always run on Linux, so the replacements serve only the controller and its sandboxes. A call without a
//! replacement fails with `ENOSYS`, as on an old kernel.
#![cfg_attr(
    not(target_os = "linux"),
    allow(unused_variables, unused_imports, reason = "only Linux's calls use them")
)]

/// True if this program uses Linux's calls. Only then can it serve as an agent, or run a lab.
///
/// If `MESOS_IAC_PORTABLE` is set during the build, a program on Linux behaves as on macOS. Tests use that.
pub(crate) const IS_LINUX: bool = cfg!(target_os = "linux") && option_env!("MESOS_IAC_PORTABLE").is_none();

/// Returns the value of an expression that compiles only on Linux, if [`IS_LINUX`] is set.
macro_rules! return_on_linux {
    ($value:expr) => {
        #[cfg(target_os = "linux")]
        if $crate::os::IS_LINUX {
            return $value;
        }
    };
}

mod files;
#[cfg(feature = "controller")]
mod mounts;
#[cfg(feature = "controller")]
mod opens;
mod processes;
mod sockets;

pub(crate) use files::*;
#[cfg(feature = "controller")]
pub(crate) use mounts::*;
#[cfg(feature = "controller")]
pub(crate) use opens::*;
pub(crate) use processes::*;
pub(crate) use sockets::*;
