//! Runs commands through the user's OpenSSH client, with one `ssh` process per command.

use std::cell::Cell;
use std::ffi::OsString;
use std::sync::{Arc, Mutex};

use tokio::process::Command;

use super::channel::{Channel, ExitStatus};
use super::error::{HostKeyError, TransportError};
use super::known_hosts::HostRecords;
use super::openssh_arguments::build_ssh_arguments;
use super::openssh_failure::parse_transport_error;
use super::process::Ended;
use super::target::{LoginKeys, SshOptions, Target};

/// A session that uses the OpenSSH client. It holds only the client's arguments, because each command starts its own
/// `ssh` process.
///
/// A command's standard error also contains any messages from `ssh` itself.
pub struct OpenSshSession {
    target: Target,
    options: SshOptions,
    arguments: Vec<OsString>,
    /// The error of the built-in client, which says more than that of `ssh` about the same failure.
    earlier_error: Cell<Option<Box<TransportError>>>,
}

impl OpenSshSession {
    /// Validates the target and builds the arguments for `ssh`.
    ///
    /// The OpenSSH client accepts the same host keys as the built-in client. Pinned keys are passed as a
    /// `KnownHostsCommand`, which requires OpenSSH 8.5. A pin is only a fingerprint, so `ssh` does not know which key
    /// type to request. A server with several keys may then present an unpinned key, and the connection fails. To avoid
    /// this, pin all of the server's keys, pin the type that `ssh` prefers (Ed25519), or add the pinned key to a
    /// known-hosts file.
    ///
    /// # Errors
    /// `Target`, `Options` or `KnownHosts` if the target, an option or a known-hosts file is unusable. `HostKey` if all
    /// pinned keys are revoked.
    pub async fn new(target: &Target, options: &SshOptions) -> Result<Self, TransportError> {
        Self::with_login_keys(target, options, LoginKeys::All).await
    }

    pub(super) async fn with_login_keys(
        target: &Target,
        options: &SshOptions,
        keys: LoginKeys,
    ) -> Result<Self, TransportError> {
        target.validate()?;
        let records = HostRecords::read(target, options).await?;
        Ok(Self {
            arguments: build_ssh_arguments(target, options, keys, &records)?,
            target: target.clone(),
            options: options.clone(),
            earlier_error: Cell::default(),
        })
    }

    pub(super) fn after_failure(self, error: TransportError) -> Self {
        self.earlier_error.set(Some(Box::new(error)));
        self
    }

    /// Starts `ssh` to run a command on the host. Connection errors are returned later, by
    /// [`Exit::wait`](super::Exit::wait).
    ///
    /// # Errors
    /// [`TransportError::OpenSsh`] if the client cannot be started.
    pub fn exec(&self, command: &str) -> Result<Channel, TransportError> {
        let mut process = Command::new(&self.options.openssh_program);
        process.args(&self.arguments).arg(command).kill_on_drop(true);
        if let Some(socket) = &self.options.agent_socket {
            // Pass the socket in `SSH_AUTH_SOCK` and not with `-o IdentityAgent`, which would override the user's
            // ssh_config.
            process.env("SSH_AUTH_SOCK", socket);
        }
        let (target, options) = (self.target.clone(), self.options.clone());
        let earlier = Arc::new(Mutex::new(self.earlier_error.take().map(|error| *error)));
        let take = |error: &Mutex<Option<TransportError>>| error.lock().ok()?.take();
        let earlier_at_exit = Arc::clone(&earlier);
        let interpret = move |ended| {
            interpret_exit_status(&ended, &target, &options).map_err(|error| {
                let is_same = |earlier: &TransportError| earlier.kind() == error.kind() && !is_wrong_key(&error);
                take(&earlier_at_exit).filter(is_same).unwrap_or(error)
            })
        };
        super::process::start(&mut process, &self.target.host, interpret).map_err(|error| {
            take(&earlier).unwrap_or_else(|| TransportError::OpenSsh {
                host: self.target.host.clone(),
                program: self.options.openssh_program.clone(),
                why: error.to_string(),
            })
        })
    }

    pub(super) fn host(&self) -> &str {
        &self.target.host
    }
}

fn is_wrong_key(error: &TransportError) -> bool {
    matches!(error, TransportError::HostKey(error) if !matches!(**error, HostKeyError::Unknown { .. }))
}

fn interpret_exit_status(ended: &Ended, target: &Target, options: &SshOptions) -> Result<ExitStatus, TransportError> {
    let status = ended.status;
    match status.code() {
        Some(255) => Err(
            match parse_transport_error(target, options, &String::from_utf8_lossy(&ended.stderr_tail)) {
                // The client has the same words for a connection that breaks before the login and after it.
                TransportError::Handshake { host, why, .. } if ended.has_output => TransportError::Lost { host, why },
                error => error,
            },
        ),
        Some(code) => Ok(ExitStatus::exited(code.cast_unsigned())),
        None => Err(TransportError::Lost {
            host: target.host.clone(),
            why: format!("{}: {status}", options.openssh_program.display()),
        }),
    }
}

#[cfg(test)]
mod tests {
    use std::os::unix::process::ExitStatusExt as _;

    use super::*;
    use crate::transport::openssh_failure::tests::options;
    use crate::transport::target::tests::target;

    #[test]
    fn reset_after_output_is_a_lost_connection() {
        for (has_output, kind) in [(false, "handshake"), (true, "lost")] {
            let ended = Ended {
                status: std::process::ExitStatus::from_raw(255 << 8),
                has_output,
                stderr_tail: b"Connection reset by 192.0.2.1 port 22\r\n".to_vec(),
            };
            let result = interpret_exit_status(&ended, &target("zk1", "192.0.2.1", 22), &options());
            assert_eq!(result.unwrap_err().kind(), kind);
        }
    }
}
