//! Hands a login over to `ssh` whenever the built-in client cannot complete it.

use super::authentication::is_agent_slow;
use super::error::{HostKeyError, JUMP_HOST_SEPARATOR, Stage, TransportError};
use super::openssh::OpenSshSession;
use super::route::Route;
use super::session::Session;
use super::target::{LoginKeys, Method, SshOptions, Target};
use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use tokio::sync::OnceCell;

thread_local! {
    /// The jump hosts that have rejected the built-in client, by their endpoints. True if `ssh` passes them.
    static PASSES_JUMP_HOST: RefCell<BTreeMap<String, Rc<OnceCell<bool>>>> = RefCell::default();
}

impl Route {
    /// Opens a session. With [`Method::Libssh2`], `ssh` takes over if that client fails, but never after a wrong host
    /// key. `ssh` connects for each command, so [`Exit::wait`](super::Exit::wait) returns its errors.
    ///
    /// # Errors
    /// A [`TransportError`] that names the hop and the failed step.
    pub async fn log_in(&self, method: Method) -> Result<Session, TransportError> {
        if method == Method::OpenSsh || self.needs_openssh || is_agent_slow() {
            return Ok(Session::OpenSsh(self.prepare_openssh().await?));
        }
        let error = match self.connect().await {
            Err(error) if may_hand_over(&error) => error,
            result => return result,
        };
        let Ok(session) = self.prepare_openssh().await else {
            return Err(error);
        };

        // Only one host tries a jump host again. The attempts of all hosts would make its sshd block this address.
        if let TransportError::Authentication { host, endpoint, .. } = &error
            && host.contains(JUMP_HOST_SEPARATOR)
        {
            let passes = PASSES_JUMP_HOST.with_borrow_mut(|all| Rc::clone(all.entry(endpoint.clone()).or_default()));
            if !*passes.get_or_init(|| is_accepted(&session)).await {
                return Err(error);
            }
        }
        Ok(Session::OpenSsh(session.after_failure(error)))
    }

    async fn prepare_openssh(&self) -> Result<OpenSshSession, TransportError> {
        let target = Target {
            host_keys: self.target.host_keys.clone(),
            ..self.given.clone()
        };
        // `ssh` reads the key files of the configuration by itself.
        let options = SshOptions {
            identities: self.given_identities.clone(),
            ..self.options.clone()
        };
        let keys = match options.identities.is_empty() {
            true => LoginKeys::All,
            false => self.keys,
        };
        OpenSshSession::with_login_keys(&target, &options, keys).await
    }
}

fn may_hand_over(error: &TransportError) -> bool {
    match error {
        // `ssh` may know the host from a certificate, and is as strict.
        TransportError::HostKey(error) => matches!(**error, HostKeyError::Unknown { .. }),
        // `ssh` would wait as long for the same address. But a slow SSH agent stops the clock of no connection.
        TransportError::TimedOut { stage, .. } => {
            !matches!(stage, Stage::Connect | Stage::Identification) || is_agent_slow()
        }
        TransportError::Target { .. } | TransportError::Options { .. } | TransportError::NotOnSshThread => false,
        _ => true,
    }
}

async fn is_accepted(session: &OpenSshSession) -> bool {
    let Ok(channel) = session.exec("true") else {
        return false;
    };
    !matches!(
        channel.capture(&[], 0).await,
        Err(TransportError::Authentication { .. })
    )
}
