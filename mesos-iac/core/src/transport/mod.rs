//! SSH connections to hosts.
//!
//! A [`Session`] runs commands on one host. A [`Channel`] holds the input, outputs and exit status of one command. A
//! session uses either libssh2 inside this process ([`Method::Libssh2`]) or the user's `ssh` program
//! ([`Method::OpenSsh`]). [`SshConfig`] asks `ssh -G` for the [`Route`] to a host, with its jump hosts. If libssh2
//! cannot log in, [`Route::log_in`] hands over to `ssh`.
//!
//! **Threading.** All libssh2 sessions run on one thread. OpenSSL initializes itself on first use, and a statically
//! linked program can crash if several threads trigger that at once. A single thread avoids this and is not slower.
//! [`run_on_ssh_thread`] starts the thread with a current-thread runtime and a `LocalSet`, and each host gets one task
//! there. Sessions and channels are not `Send`, and connecting with libssh2 on any other thread is an error.
//!
//! **Host keys.** The host key is verified before any login data is sent. It must match a key that is pinned in the
//! definition or listed in a known-hosts file. Otherwise the connection is rejected: see [`KnownHosts`]. The `trust`
//! command is built from [`scan_host_key`] and [`append`].
//!
//! **Inputs and errors.** This module reads neither environment variables nor the home directory: [`SshOptions`] and
//! [`SshConfig`] supply all settings. If an error quotes the output of a host, control characters in this output are
//! escaped.

mod agent;
mod authentication;
mod certificate;
mod channel;
mod config;
mod error;
mod handover;
mod host_key;
mod identification;
mod identity;
mod jump;
mod known_hosts;
mod known_hosts_line;
mod libssh2;
mod libssh2_channel;
mod local;
mod openssh;
mod openssh_arguments;
mod openssh_failure;
mod process;
mod route;
mod scan;
mod session;
mod target;
mod thread;
mod trust;
mod wire;

pub use crate::model::{Fingerprint, FingerprintError};
pub use channel::{Captured, Channel, Exit, ExitStatus};
pub use config::SshConfig;
pub use error::{Attempt, HostKeyError, Stage, TransportError};
pub use host_key::HostKey;
pub use known_hosts::{HostRecords, KnownHosts, KnownHostsError, Place, Record};
pub use libssh2::Libssh2Session;
pub(crate) use local::exec_locally;
pub use openssh::OpenSshSession;
pub use route::Route;
pub use scan::scan_host_key;
pub use session::Session;
pub use target::{Method, SshOptions, Target};
pub use thread::{SshThreadError, run_on_ssh_thread};
pub use trust::{append, entry};
