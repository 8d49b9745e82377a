//! Fetches the key of a host without verifying it, like `ssh-keyscan`.

use super::error::TransportError;
use super::host_key::HostKey;
use super::libssh2;
use super::route::Route;
use super::target::{SshOptions, Target};

/// Returns the key that a host presents. The user can then check the key, and the caller can record it with
/// [`append`](super::append).
///
/// The key is not verified: it may belong to an impostor until the user has compared its fingerprint. No login takes
/// place. A server with several keys presents the one that the in-process transport prefers, Ed25519 first. Always
/// connects directly to the address; [`Route::scan_host_key`] uses jump hosts.
///
/// # Errors
/// `Resolve`, `Connect`, `Handshake` or `TimedOut`, and `NotOnSshThread` outside
/// [`run_on_ssh_thread`](super::run_on_ssh_thread).
pub async fn scan_host_key(target: &Target, options: &SshOptions) -> Result<HostKey, TransportError> {
    libssh2::presented_key(&Route::direct(target, options), &[]).await
}
