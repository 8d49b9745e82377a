//! Logs in to a host, over SSH or locally, and runs scripts there as root.

use super::bootstrap;
use super::error::HostError;
use super::hosts::{FleetOptions, HostTask};
use super::mirrors::Mirrors;
use super::sudo_password::SudoPassword;
use crate::transport::{Channel, Route, Session, exec_locally};
use crate::words::{HostName, HumanDuration};
use std::collections::BTreeMap;
use std::time::Duration;

/// Connection settings that supplement [`FleetOptions`].
#[derive(Debug, Clone, Default)]
pub(crate) struct Access {
    /// SSH route for each host. If a host has a route, the route is used instead of `FleetOptions::ssh` and
    /// `HostTask::target`.
    pub(crate) routes: BTreeMap<HostName, Route>,
    /// Name of the host that is the local machine, and is therefore accessed without SSH.
    pub(crate) local: Option<HostName>,
    pub(crate) password: Option<SudoPassword>,
    pub(crate) mirrors: Mirrors,
}

impl Access {
    /// Logs in to a host. If `needs_new_connection` is set, OpenSSH does not reuse an existing connection.
    pub(super) async fn log_in<'a>(
        &'a self,
        task: &'a HostTask,
        options: &FleetOptions,
        needs_new_connection: bool,
    ) -> Result<Login<'a>, HostError> {
        let session = if self.local.as_ref() == Some(&task.host) {
            None
        } else {
            let route = self.routes.get(&task.host).cloned();
            let mut route = route.unwrap_or_else(|| Route::direct(&task.target, &options.ssh));
            if needs_new_connection {
                route.require_new_connection();
            }
            Some(Session::connect_via_route(options.method, &route).await?)
        };
        Ok(Login {
            host: &task.host,
            session,
            password: self.password.as_ref(),
            response_timeout: options.silence,
        })
    }
}

/// An open session on a host, in which scripts can run as root.
pub(super) struct Login<'a> {
    host: &'a HostName,
    /// SSH session, or `None` if the host is the local machine.
    session: Option<Session>,
    password: Option<&'a SudoPassword>,
    response_timeout: Duration,
}

impl Login<'_> {
    /// Starts a POSIX shell script as root.
    pub(super) async fn run_as_root(&self, script: &str) -> Result<Channel, HostError> {
        let Some(password) = self.password else {
            return self.exec(&bootstrap::root_command_line(script)).await;
        };
        let channel = self.exec(&bootstrap::root_command_line_with_password(script)).await?;
        password.answer_prompt(channel, self.host, self.response_timeout).await
    }

    async fn exec(&self, command: &str) -> Result<Channel, HostError> {
        let Some(session) = &self.session else {
            return Ok(exec_locally(self.host.as_str(), command)?);
        };
        Ok(tokio::time::timeout(self.response_timeout, session.exec(command))
            .await
            .map_err(|_| HostError::Silent(HumanDuration(self.response_timeout)))??)
    }

    pub(super) async fn close(self) {
        if let Some(session) = self.session {
            session.close().await;
        }
    }
}
