//! Fetches the key of a host without verifying it, like `ssh-keyscan`.

use super::error::TransportError;
use super::host_key::HostKey;
use super::libssh2;
use super::route::Route;
use super::target::{SshOptions, Target};

/// Returns the key that a host presents. The user can then check the key, and the caller can record it with
/// [`append`](super::append).
///
/// This function neither logs in nor verifies the key, so the user must check the fingerprint to rule out an impostor.
/// If the server has several keys, returns the one that the built-in client prefers (Ed25519 first). Always connects
/// directly. To go through jump hosts, use [`Route::scan_host_key`].
///
/// # Errors
/// `Resolve`, `Connect`, `Handshake` or `TimedOut` if the connection fails. `NotOnSshThread` if called outside
/// [`run_on_ssh_thread`](super::run_on_ssh_thread).
pub async fn scan_host_key(target: &Target, options: &SshOptions) -> Result<HostKey, TransportError> {
    libssh2::fetch_host_key(&Route::direct(target, options), &[]).await
}
