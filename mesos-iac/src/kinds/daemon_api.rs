//! API clients for ZooKeeper, Mesos and the other daemons of the built-in roles. Health checks and drain operations use
//! these clients.

use super::http_api::{describe_failure, parse_json};
use crate::model::{
    Content, Error, HttpAnswer, HttpChange, HttpQuestion, Invocation, ReadSystem, Result, SocketAddress, SocketRequest,
    System, SystemError,
};
use crate::words::{CommandLine, SecretText};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::net::{SocketAddr, ToSocketAddrs as _};
use std::time::Duration;

const READ_TIMEOUT: Duration = Duration::from_secs(5);

/// Timeout for requests that change a daemon's state. A Mesos master first writes such a change to its replicated log,
/// and by default allows 20 s for that write.
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);

const MAX_ADDRESS_BYTES: usize = 256;

/// An address on which a daemon may listen.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum DaemonAddress {
    /// An IP address or a host name.
    Host(String),
    /// A shell command that prints the address.
    PrintedBy(String),
}

impl DaemonAddress {
    fn resolve(&self, port: u16, system: &dyn ReadSystem) -> Result<Vec<SocketAddr>> {
        let host = match self {
            Self::Host(host) => host.clone(),
            Self::PrintedBy(script) => {
                let invocation = Invocation::new(CommandLine::new(["sh", "-c", script])?);
                let output = system.capture(&invocation, MAX_ADDRESS_BYTES)?;
                String::from_utf8_lossy(&output.stdout).trim().to_owned()
            }
        };
        let addresses = (host.as_str(), port).to_socket_addrs().map(Iterator::collect);
        addresses.map_err(|error| Error::message(format!("cannot resolve the address {host:?}: {error}")))
    }
}

/// Connection settings for a daemon's API. The addresses are resolved on the host that makes the connection.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct DaemonApi {
    /// Addresses to try, in order.
    pub(crate) addresses: Vec<DaemonAddress>,
    pub(crate) port: u16,
    /// Credentials for HTTP requests, in the form `USER:PASSWORD`.
    pub(crate) login: Option<Content>,
}

impl DaemonApi {
    pub(crate) fn for_host(host: &str, port: u16, login: Option<Content>) -> Self {
        Self {
            addresses: vec![DaemonAddress::Host(host.to_owned())],
            port,
            login,
        }
    }

    /// Returns a client for the first address that accepts connections. If every address fails, returns the last
    /// connection error.
    pub(super) fn connect<'s>(&self, system: &'s dyn ReadSystem) -> Result<Client<'s>> {
        if system.is_simulated() {
            return Err(Error::System(SystemError::Unknowable {
                system: "a simulated host".into(),
                what: format!("the reply of port {}", self.port),
            }));
        }
        let login = self.login.as_ref().map(|login| login.reveal(system)).transpose()?;
        let mut failure = Error::message(format!("missing address for port {}", self.port));
        for candidate in &self.addresses {
            for address in candidate.resolve(self.port, system)? {
                let login = login.clone().map(SecretText::new);
                let client = Client { system, address, login };
                match client.send_tcp_message("") {
                    Ok(_) => return Ok(client),
                    Err(error) => failure = error,
                }
            }
        }
        Err(failure)
    }
}

/// Client for a daemon that has accepted a test connection at `address`.
pub(super) struct Client<'s> {
    system: &'s dyn ReadSystem,
    address: SocketAddr,
    login: Option<SecretText>,
}

impl Client<'_> {
    /// Sends a message over plain TCP and returns the reply.
    pub(super) fn send_tcp_message(&self, message: &str) -> Result<String> {
        let reply = self.system.socket_request(&SocketRequest {
            address: SocketAddress::Tcp(self.address),
            message: message.into(),
            timeout: READ_TIMEOUT,
        })?;
        Ok(String::from_utf8_lossy(&reply).into_owned())
    }

    pub(super) fn get(&self, path: &str) -> Result<HttpAnswer> {
        Ok(self.system.http_get(&self.build_request(path, READ_TIMEOUT))?)
    }

    pub(super) fn get_json(&self, path: &str) -> Result<Json> {
        self.parse_json_response(path, &self.get(path)?)
    }

    /// Parses the JSON body of `response`. Returns an error unless the status is 200. The requested `path` is used in
    /// error messages.
    pub(super) fn parse_json_response(&self, path: &str, response: &HttpAnswer) -> Result<Json> {
        self.require_success(path, response)?;
        parse_json(
            response,
            &self.address.to_string(),
            &format!("read {path}"),
            self.system,
        )
    }

    pub(super) fn post(&self, system: &dyn System, path: &str, body: &Json) -> Result<()> {
        let request = self.build_request(path, WRITE_TIMEOUT);
        let response = system.http_send(&request, HttpChange::Post, body.to_string().as_bytes())?;
        self.require_success(path, &response)
    }

    pub(super) fn require_success(&self, path: &str, response: &HttpAnswer) -> Result<()> {
        let hint = match (response.status, &self.login) {
            (200, _) => return Ok(()),
            (401 | 403, None) => "; set a login in the definition, for Mesos with `Mesos::http_login(…)`",
            (401 | 403, Some(_)) => "; check the login and its permissions",
            _ => "",
        };
        let (address, reason) = (self.address, describe_failure(response, self.system));
        Err(Error::message(format!(
            "http://{address}{path} returned {reason}{hint}"
        )))
    }

    pub(super) fn fetch_metrics(&self) -> Result<Metrics> {
        self.get_json("/metrics/snapshot").map(Metrics)
    }

    fn build_request(&self, path: &str, timeout: Duration) -> HttpQuestion {
        HttpQuestion {
            address: self.address,
            target: path.to_owned(),
            credentials: self.login.clone(),
            time_out: timeout,
        }
    }
}

/// The metrics of a Mesos daemon.
pub(super) struct Metrics(Json);

impl Metrics {
    pub(super) const MASTER_ELECTED: &str = "master/elected";
    pub(super) const AGENT_REGISTERED: &str = "slave/registered";

    pub(super) fn get(&self, name: &str) -> Option<f64> {
        self.0[name].as_f64()
    }

    pub(super) fn is_positive(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value > 0.0)
    }
}
