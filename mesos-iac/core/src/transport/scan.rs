//! Fetches the key of a host without verifying it, like `ssh-keyscan`.

use base64::Engine as _;
use base64::prelude::BASE64_STANDARD;
use std::process::Command;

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

impl Route {
    /// Returns the key that the host presents to OpenSSH, and a route with the name under which OpenSSH looks for it.
    pub(crate) fn scan_with_openssh(&self) -> Result<(Self, HostKey), TransportError> {
        let failed = |why: String| TransportError::OpenSsh {
            host: self.target.host.clone(),
            program: self.options.openssh_program.clone(),
            why,
        };
        self.given.validate()?;
        let file = tempfile::NamedTempFile::new().map_err(|error| failed(error.to_string()))?;

        let mut ssh = Command::new(&self.options.openssh_program);
        if let Some(config) = &self.options.openssh_config {
            ssh.arg("-F").arg(config);
        }
        let options = "BatchMode=yes StrictHostKeyChecking=no GlobalKnownHostsFile=/dev/null HashKnownHosts=no CheckHostIP=no \
            PreferredAuthentications=none ControlPath=none ClearAllForwardings=yes ForwardAgent=no RemoteCommand=none";
        ssh.args(options.split(' ').map(|option| format!("-o{option}")))
            .arg(format!("-oUserKnownHostsFile=\"{}\"", file.path().display()))
            .arg(format!(
                "-oConnectTimeout={}",
                self.options.connect_timeout.as_secs().max(1)
            ))
            .args(self.given.port.map(|port| format!("-p{port}")))
            .args(self.given.user.iter().map(|user| format!("-l{user}")))
            .args(["-n", "--", &self.given.address, "true"]);
        let output = ssh.output().map_err(|error| failed(error.to_string()))?;

        let line = std::fs::read_to_string(&file).unwrap_or_default();
        self.with_recorded_name(&line).ok_or_else(|| {
            super::openssh_failure::parse_transport_error(
                &self.target,
                &self.options,
                &String::from_utf8_lossy(&output.stderr),
            )
        })
    }

    fn with_recorded_name(&self, line: &str) -> Option<(Self, HostKey)> {
        let mut words = line.split_whitespace();
        let name = words.next()?;
        let key = HostKey::from_blob(&BASE64_STANDARD.decode(words.nth(1)?).ok()?)?;
        let (address, port) = name.trim_start_matches('[').split_once("]:").unwrap_or((name, ""));

        let mut route = self.clone();
        address.clone_into(&mut route.target.address);
        route.target.port = port.parse().ok();
        (route.target.user, route.key_alias) = (None, None);
        Some((route, key))
    }
}
