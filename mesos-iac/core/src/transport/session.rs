//! Sessions on a host, using either libssh2 or the OpenSSH client.

use super::channel::Channel;
use super::error::TransportError;
use super::libssh2::Libssh2Session;
use super::openssh::OpenSshSession;
use super::route::Route;
use super::target::{Method, SshOptions, Target};

/// A session in which commands can be run on a host.
#[expect(clippy::large_enum_variant, reason = "a host has only one session")]
pub enum Session {
    /// An open SSH connection that uses libssh2 inside this process.
    Libssh2(Libssh2Session),
    /// A session that starts the user's OpenSSH client for each command.
    OpenSsh(OpenSshSession),
}

impl Session {
    /// Connects to a host.
    ///
    /// With [`Method::Libssh2`], this function connects, verifies the host key and logs in. With [`Method::OpenSsh`],
    /// it only validates its arguments. Each command later opens its own connection, or reuses one if `ssh_config`
    /// enables connection sharing.
    ///
    /// # Errors
    /// A [`TransportError`] that names the failed step.
    pub async fn connect(method: Method, target: &Target, options: &SshOptions) -> Result<Self, TransportError> {
        match method {
            Method::Libssh2 => Route::direct(target, options).connect().await,
            Method::OpenSsh => Ok(Self::OpenSsh(OpenSshSession::new(target, options).await?)),
        }
    }

    /// Starts a command line, which is interpreted by the login shell on the host. Build the command line only from
    /// constants and from values that contain no shell metacharacters (hexadecimal digests, for example). Several
    /// commands may run at once.
    ///
    /// # Errors
    /// [`TransportError::Exec`] for a command that cannot be started, and [`TransportError::Lost`] if disconnected.
    /// With [`Method::OpenSsh`], [`Exit::wait`](super::Exit::wait) returns the connection errors instead.
    pub async fn exec(&self, command: &str) -> Result<Channel, TransportError> {
        let host = match self {
            Self::Libssh2(session) => &session.host,
            Self::OpenSsh(session) => session.host(),
        };
        if command.is_empty() || command.contains('\0') {
            return Err(TransportError::Exec {
                host: host.to_owned(),
                why: "the command is empty or contains a NUL byte".to_owned(),
            });
        }
        match self {
            Self::Libssh2(session) => session.exec(command).await,
            Self::OpenSsh(session) => session.exec(command),
        }
    }

    /// Closes the session and notifies the server. If the session is dropped instead, the server is not notified, and
    /// the connection stays open until its last channel is dropped.
    pub async fn close(self) {
        match self {
            Self::Libssh2(session) => session.close().await,
            Self::OpenSsh(_) => {}
        }
    }
}
