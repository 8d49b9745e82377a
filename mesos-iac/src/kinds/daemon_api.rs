//! API clients for ZooKeeper, Mesos and the other daemons of the built-in roles. Health checks and drain operations use
//! these clients.

use super::http_api::{describe_failure, parse_json};
use crate::model::{
    Content, Error, HttpAnswer, HttpChange, HttpQuestion, Invocation, ReadSystem, Result, SocketAddress, SocketRequest,
    System, SystemError,
};
use crate::words::{CommandLine, SecretText};
use mesos_iac_core::__private::resolve_host;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::net::SocketAddr;
use std::time::{Duration, UNIX_EPOCH};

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
        let addresses = resolve_host(&host, port);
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
    /// Unit of a Mesos daemon on this host. Until the daemon restarts, it may listen on another address or port.
    pub(crate) mesos_unit: Option<String>,
}

impl DaemonApi {
    pub(crate) fn for_host(host: &str, port: u16, login: Option<Content>) -> Self {
        Self {
            addresses: vec![DaemonAddress::Host(host.to_owned())],
            port,
            login,
            mesos_unit: None,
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
        self.connect_to(&self.addresses, self.port, system).or_else(|error| {
            let ip = self.read_running_flag("ip", system).map(DaemonAddress::Host);
            let addresses = ip.map_or_else(|| self.addresses.clone(), |ip| vec![ip]);
            let port = self
                .read_running_flag("port", system)
                .and_then(|port| port.parse().ok());
            match port.unwrap_or(self.port) {
                port if port == self.port && addresses == self.addresses => Err(error),
                port => self.connect_to(&addresses, port, system),
            }
        })
    }

    /// Returns the value of a flag of the running Mesos daemon.
    pub(super) fn read_running_flag(&self, flag: &str, system: &dyn ReadSystem) -> Option<String> {
        const SCRIPT: &str = r#"process=/proc/$(systemctl show -p MainPID -- "$0" | cut -d= -f2)
            cat "$process/environ" "$process/cmdline" | tr '\0' '\n' | sed -n -E "s/^(MESOS_$1|--$2)=//p""#;
        let unit = self.mesos_unit.as_ref().filter(|_| !system.is_simulated())?;
        let command = CommandLine::new(["sh", "-c", SCRIPT, unit, &flag.to_uppercase(), flag]).ok()?;
        let output = system.capture(&Invocation::new(command), MAX_ADDRESS_BYTES).ok()?;
        String::from_utf8_lossy(&output.stdout)
            .lines()
            .last()
            .map(str::to_owned)
    }

    fn connect_to<'s>(&self, addresses: &[DaemonAddress], port: u16, system: &'s dyn ReadSystem) -> Result<Client<'s>> {
        let login = self.login.as_ref().map(|login| login.reveal(system)).transpose()?;
        let mut failure = Error::message(format!("missing address for port {port}"));
        for candidate in addresses {
            for address in candidate.resolve(port, system)? {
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
        self.require_success(path, &self.post_unchecked(system, path, body)?)
    }

    /// Like [`Self::post`], but returns the response whatever its status.
    pub(super) fn post_unchecked(&self, system: &dyn System, path: &str, body: &Json) -> Result<HttpAnswer> {
        let request = self.build_request(path, WRITE_TIMEOUT);
        Ok(system.http_send(&request, HttpChange::Post, body.to_string().as_bytes())?)
    }

    /// Asks a Mesos master for its leader and its time. The request needs no login.
    pub(super) fn ask_for_leader(&self) -> Result<Redirect> {
        let request = format!(
            "GET /master/redirect HTTP/1.1\r\nHost: {}\r\nConnection: close\r\n\r\n",
            self.address
        );
        Ok(Redirect::parse(&self.send_tcp_message(&request)?))
    }

    /// Returns whether `host` and `port` name this daemon.
    pub(super) fn is_at(&self, host: &str, port: u16) -> bool {
        resolve_host(host, port).is_ok_and(|addresses| addresses.contains(&self.address))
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
        self.get_json(Metrics::PATH).map(Metrics)
    }

    /// Like [`Self::fetch_metrics`], but returns `None` if the daemon rejects the login.
    pub(super) fn fetch_metrics_if_allowed(&self) -> Result<Option<Metrics>> {
        let response = self.get(Metrics::PATH)?;
        match response.status {
            401 | 403 => Ok(None),
            _ => Ok(Some(Metrics(self.parse_json_response(Metrics::PATH, &response)?))),
        }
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

/// The answer of a Mesos master to a request for `/master/redirect`.
#[derive(Debug, PartialEq)]
pub(super) struct Redirect {
    /// Host name and port of the leading master, if there is one.
    pub(super) leader: Option<(String, u16)>,
    /// Time of the master in whole Unix seconds.
    pub(super) time: Option<f64>,
}

impl Redirect {
    fn parse(response: &str) -> Self {
        let head = mesos_iac_core::internal::http::ResponseHead::parse(response.as_bytes())
            .ok()
            .flatten();
        let header = |name: &str| head.as_ref()?.header(name);
        let leader = header("Location").and_then(|url| {
            let (host, port) = url.split_once("//")?.1.split('/').next()?.rsplit_once(':')?;
            Some((host.to_owned(), port.parse().ok()?))
        });
        let time = header("Date").and_then(|date| httpdate::parse_http_date(date).ok());
        Self {
            leader,
            time: time.and_then(|time| Some(time.duration_since(UNIX_EPOCH).ok()?.as_secs_f64())),
        }
    }
}

/// The metrics of a Mesos daemon.
pub(super) struct Metrics(Json);

impl Metrics {
    const PATH: &str = "/metrics/snapshot";
    pub(super) const MASTER_ELECTED: &str = "master/elected";
    /// Metric that is 1 as soon as the agent has found a leader, even if that leader refuses the agent.
    pub(super) const AGENT_HAS_LEADER: &str = "slave/registered";
    /// Number of masters that take part in the replicated log.
    pub(super) const MASTER_COUNT: &str = "registrar/log/ensemble_size";

    pub(super) fn get(&self, name: &str) -> Option<f64> {
        self.0[name].as_f64()
    }

    pub(super) fn is_positive(&self, name: &str) -> bool {
        self.get(name).is_some_and(|value| value > 0.0)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn redirect_has_the_leader_and_the_time() {
        let answer =
            "HTTP/1.1 307 Temporary Redirect\r\nDate: Sun, 06 Nov 1994 08:49:37 GMT\r\nLocation: //m1:5050\r\n\r\n";
        let (leader, time) = (Some(("m1".to_owned(), 5050)), Some(784_111_777.0));
        assert_eq!(Redirect::parse(answer), Redirect { leader, time });
        assert_eq!(Redirect::parse("HTTP/1.1 503 Service Unavailable\r\n\r\n").leader, None);
    }
}
