//! Logs in through libssh2, using identity files and the keys of the SSH agent.
//!
//! By default, a server disconnects after six rejected keys, so the order of the keys matters. OpenSSH tries all keys
//! of the SSH agent first, which often ends with "Too many authentication failures". This module instead starts with
//! the identity files whose keys are in the agent. It then tries the other identity files, and finally the agent's
//! remaining keys. If a key has a certificate, the certificate is tried first, because a server that accepts
//! certificates often accepts nothing else.

use std::cell::Cell;
use std::path::Path;
use std::time::{Duration, Instant};

use async_ssh2_lite::AsyncSession;
use ssh2::{Agent, PublicKey};

use super::agent::count_keys;
use super::certificate::Certificate;
use super::error::{Attempt, KEY_IS_NOT_ENOUGH, SSH_AGENT_PREFIX, TransportError, printable};
use super::host_key::HostKey;
use super::identity::{self, Identity, certificate_path};
use super::target::{LoginKeys, SshOptions, Target};
use super::wire::{Wire, WireHandle};

/// Time for which the SSH agent may block the thread of all hosts. An agent that asks its user takes longer.
const MAX_SIGNING_TIME: Duration = Duration::from_secs(1);

thread_local! {
    static IS_AGENT_SLOW: Cell<bool> = const { Cell::new(false) };
}

/// Returns whether the SSH agent has blocked this thread. Further logins then belong to `ssh`, which blocks no other.
pub(super) fn is_agent_slow() -> bool {
    IS_AGENT_SLOW.get()
}

/// Logs in with the first key that the server accepts.
///
/// # Errors
/// [`TransportError::Authentication`] if no key is accepted. The error lists all attempts.
pub(super) async fn authenticate(
    session: &AsyncSession<Wire>,
    wire: &WireHandle,
    target: &Target,
    options: &SshOptions,
    keys: LoginKeys,
) -> Result<(), TransportError> {
    let paths = options.identities.clone();
    // If the task that reads the key files panics, continue without those files, because a key of the SSH agent may
    // still work.
    let identities = tokio::task::spawn_blocking(move || identity::read(&paths))
        .await
        .unwrap_or_default();
    let mut login = Authenticator {
        session,
        wire,
        user: target.login(),
        tried: Vec::new(),
    };
    if login
        .try_all_keys(&identities, options.agent_socket.as_deref(), keys)
        .await
    {
        return Ok(());
    }
    Err(TransportError::Authentication {
        host: target.host.clone(),
        endpoint: target.endpoint(),
        user: target.login().to_owned(),
        tried: login.tried,
    })
}

struct Authenticator<'a> {
    session: &'a AsyncSession<Wire>,
    wire: &'a WireHandle,
    user: &'a str,
    tried: Vec<Attempt>,
}

impl Authenticator<'_> {
    async fn try_all_keys(&mut self, identities: &[Identity], agent_socket: Option<&Path>, keys: LoginKeys) -> bool {
        // `LoginKeys::Named` allows only the keys of the configured key files. The SSH agent is then needed only if one
        // of these files has no usable private key, for example because the key is encrypted.
        let needs_agent = keys == LoginKeys::All || identities.iter().any(|identity| identity.private.is_err());
        let (agent, agent_keys) = match agent_socket.filter(|_| needs_agent) {
            Some(socket) => self.open_agent(socket).await,
            None => (None, Vec::new()),
        };
        let (held, others): (Vec<_>, Vec<_>) = identities
            .iter()
            .partition(|identity| agent_keys.iter().any(|key| identity.matches_agent_key(key.blob())));
        for identity in held.into_iter().chain(others) {
            if self.try_identity(identity, agent.as_ref(), &agent_keys).await {
                return true;
            }
        }
        if keys == LoginKeys::Named {
            return false;
        }
        let is_named = |key: &PublicKey| identities.iter().any(|identity| identity.matches_agent_key(key.blob()));
        if let Some(agent) = &agent {
            for key in agent_keys.iter().filter(|key| !is_named(key)) {
                if self.try_agent_key(agent, key).await {
                    return true;
                }
            }
        }
        false
    }

    /// Tries the certificate of a key, then the key itself.
    async fn try_identity(&mut self, identity: &Identity, agent: Option<&Agent>, agent_keys: &[PublicKey]) -> bool {
        let is_plain = |key: &&PublicKey| identity.public.as_deref() == Some(key.blob());
        let is_certificate = |key: &&PublicKey| !is_plain(key) && identity.matches_agent_key(key.blob());
        if let (Some(certificate), Ok(private)) = (&identity.certificate, &identity.private) {
            if self.try_certificate(identity, certificate, private).await {
                return true;
            }
        } else if let Some(agent) = agent {
            for key in agent_keys.iter().filter(is_certificate) {
                if self.try_agent_key(agent, key).await {
                    return true;
                }
            }
        }
        match agent.zip(agent_keys.iter().find(is_plain)) {
            Some((agent, key)) => self.try_agent_key(agent, key).await,
            None => self.try_key_file(identity).await,
        }
    }

    /// Connects to the SSH agent and lists its keys. If this fails, records the reason.
    async fn open_agent(&mut self, socket: &Path) -> (Option<Agent>, Vec<PublicKey>) {
        let result = match count_keys(socket).await {
            Ok(0) => Err("no keys".to_owned()),
            Ok(_) => self.connect_agent(socket).await,
            Err(reason) => Err(reason),
        };
        match result {
            Ok((agent, keys)) => (Some(agent), keys),
            Err(reason) => {
                self.record_failure(format!("{SSH_AGENT_PREFIX} {}", socket.display()), &reason);
                (None, Vec::new())
            }
        }
    }

    async fn connect_agent(&self, socket: &Path) -> Result<(Agent, Vec<PublicKey>), String> {
        let error_message = |error: ssh2::Error| error.message().to_owned();
        let session = self.wire.session().ok_or("the session has not started")?;
        let mut agent = session.agent().map_err(error_message)?;
        agent.set_identity_path(socket).map_err(error_message)?;
        self.wire
            .retry_while_blocked(|| agent.connect())
            .await
            .map_err(error_message)?;
        self.wire
            .retry_while_blocked(|| agent.list_identities())
            .await
            .map_err(error_message)?;
        let keys = agent.identities().map_err(error_message)?;
        Ok((agent, keys))
    }

    async fn try_agent_key(&mut self, agent: &Agent, key: &PublicKey) -> bool {
        if is_agent_slow() {
            return false;
        }
        let sign_in = || {
            let started = Instant::now();
            let result = agent.userauth(self.user, key);
            IS_AGENT_SLOW.set(is_agent_slow() || started.elapsed() > MAX_SIGNING_TIME);
            result
        };
        let outcome = self.wire.retry_while_blocked(sign_in).await;
        let description = HostKey::from_blob(key.blob()).map_or_else(String::new, |key| format!(" {key}"));
        let with = format!("SSH agent key{description} {:?}", printable(key.comment()));
        self.check_outcome(with, outcome.map_err(|error| error.message().to_owned()))
    }

    async fn try_certificate(&mut self, identity: &Identity, certificate: &Certificate, private: &str) -> bool {
        let outcome = self
            .session
            .userauth_pubkey_memory(self.user, Some(&certificate.text), private, None)
            .await
            .map_err(|error| match certificate.has_expired() {
                true => "the certificate has expired".to_owned(),
                false => error_message(&error),
            });
        self.check_outcome(certificate_path(&identity.path).display().to_string(), outcome)
    }

    async fn try_key_file(&mut self, identity: &Identity) -> bool {
        let with = identity.path.display().to_string();
        let outcome = match &identity.private {
            Ok(private) => self
                .session
                .userauth_pubkey_memory(self.user, None, private, None)
                .await
                .map_err(|error| error_message(&error)),
            Err(reason) => Err(reason.clone()),
        };
        self.check_outcome(with, outcome)
    }

    /// Returns whether the login is complete. If not, records the failed attempt.
    fn check_outcome(&mut self, with: String, outcome: Result<(), String>) -> bool {
        match outcome {
            Ok(()) if self.session.authenticated() => return true,
            Ok(()) => self.record_failure(with, KEY_IS_NOT_ENOUGH),
            Err(reason) => self.record_failure(with, &reason),
        }
        false
    }

    fn record_failure(&mut self, with: String, outcome: &str) {
        self.tried.push(Attempt {
            with,
            outcome: printable(outcome),
        });
    }
}

/// Returns a readable message for an async-ssh2-lite error. The error's own `Display` implementation only prints its
/// `Debug` form.
pub(super) fn error_message(error: &async_ssh2_lite::Error) -> String {
    match error {
        async_ssh2_lite::Error::Ssh2(error) => printable(error.message()),
        async_ssh2_lite::Error::Io(error) => printable(&error.to_string()),
        async_ssh2_lite::Error::Other(error) => printable(&error.to_string()),
    }
}
