//! Logs in to a host, over SSH or locally, and runs scripts there as root.

use super::bootstrap;
use super::confirmation::LoginTest;
use super::error::HostError;
use super::hosts::{FleetOptions, HostTask};
use super::large_texts::LargeTexts;
use super::mirrors::Mirrors;
use super::sudo_password::SudoPassword;
use crate::transport::{Channel, Route, Session, exec_locally};
use crate::words::{HostName, HumanDuration};
use std::collections::BTreeMap;
use std::sync::Arc;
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
    pub(crate) texts: LargeTexts,
    /// The test of each host whose run must prove a new login.
    pub(crate) login_tests: BTreeMap<HostName, Arc<LoginTest>>,
}

/// A way to become root on a host.
#[derive(Debug, Clone)]
pub(crate) struct Credentials {
    pub(crate) route: Route,
    pub(crate) password: Option<SudoPassword>,
}

impl Access {
    /// Logs in to a host. If `needs_new_connection` is set, OpenSSH does not reuse an existing connection.
    pub(super) async fn log_in<'a>(
        &'a self,
        task: &'a HostTask,
        options: &FleetOptions,
        needs_new_connection: bool,
    ) -> Result<Login<'a>, HostError> {
        if self.local.as_ref() == Some(&task.host) {
            return Ok(Login {
                host: &task.host,
                session: None,
                password: self.password.clone(),
                response_timeout: options.silence,
            });
        }

        // The run may have closed its own login, and tested another one.
        let tested = self
            .login_tests
            .get(&task.host)
            .and_then(|test| test.working())
            .cloned();
        let credentials = tested.unwrap_or_else(|| Credentials {
            route: self
                .routes
                .get(&task.host)
                .cloned()
                .unwrap_or_else(|| Route::direct(&task.target, &options.ssh)),
            password: self.password.clone(),
        });
        Login::open(&task.host, &credentials, options, needs_new_connection).await
    }
}

/// An open session on a host, in which scripts can run as root.
pub(super) struct Login<'a> {
    host: &'a HostName,
    /// SSH session, or `None` if the host is the local machine.
    session: Option<Session>,
    password: Option<SudoPassword>,
    response_timeout: Duration,
}

impl<'a> Login<'a> {
    pub(super) async fn open(
        host: &'a HostName,
        credentials: &Credentials,
        options: &FleetOptions,
        needs_new_connection: bool,
    ) -> Result<Self, HostError> {
        let Credentials { mut route, password } = credentials.clone();
        if needs_new_connection {
            route.require_new_connection();
        }
        Ok(Self {
            host,
            session: Some(route.log_in(options.method).await?),
            password,
            response_timeout: options.silence,
        })
    }

    /// Starts a POSIX shell script as root.
    pub(super) async fn run_as_root(&self, script: &str) -> Result<Channel, HostError> {
        let Some(password) = &self.password else {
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
