//! Endpoints through which the server roles find each other.

use super::checks::{check_port, check_word, parse_network};
use super::host::has_role;
use crate::lint::{Level, Lint, LintCx, LintHost};
use crate::prelude::*;
use crate::{lint_rule, nearest};
use std::cell::OnceCell;
use std::collections::BTreeSet;
use std::net::IpAddr;
use std::sync::Arc;

/// Endpoint for a port on which a role listens. The [`Firewall`](super::Firewall) of the host opens the port for all
/// hosts that expose a [`Client`] of the same service.
///
/// ```standalone_crate
/// use mesos_iac::prelude::*;
/// use mesos_iac::servers::{Client, Port, addresses_of};
///
/// #[derive(Role, Clone)]
/// #[role(name = "cache")]
/// #[resource(package("memcached"))]
/// #[expose(Port::tcp("cache", 11211))]
/// struct Cache;
///
/// #[derive(Role, Clone)]
/// #[role(name = "worker")]
/// #[expose(Client::of("cache"))]
/// #[resource(file("/etc/caches").content(addresses_of(cx, "cache")?.join("\n")))]
/// struct Worker;
/// ```
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "an endpoint has no effect until it is passed to `cx.expose`"]
pub struct Port {
    pub(super) service: Arc<str>,
    pub(super) protocol: &'static str,
    pub(super) number: u16,
    pub(super) networks: Vec<String>,
    pub(super) is_public: bool,
    /// True for a service of the server roles, which an app of the same name must not share.
    is_built_in: bool,
}

impl Endpoint for Port {
    fn port_to_open(&self) -> Option<u16> {
        Some(self.number)
    }
}

impl Port {
    /// Creates the endpoint for a TCP port. `service` is the name under which clients find the port.
    pub fn tcp(service: impl AsRef<str>, number: u16) -> Self {
        Self {
            service: service.as_ref().into(),
            protocol: "tcp",
            number,
            networks: Vec::new(),
            is_public: false,
            is_built_in: false,
        }
    }

    /// Creates the endpoint for a UDP port.
    pub fn udp(service: impl AsRef<str>, number: u16) -> Self {
        Self {
            protocol: "udp",
            ..Self::tcp(service, number)
        }
    }

    /// Opens the port for all addresses.
    pub const fn public(mut self) -> Self {
        self.is_public = true;
        self
    }

    /// Also opens the port for addresses or networks outside the cluster, such as `10.8.0.0/24`.
    pub fn open_to<N: Into<String>>(mut self, networks: impl IntoIterator<Item = N>) -> Self {
        self.networks.extend(networks.into_iter().map(Into::into));
        self
    }

    pub(super) const fn built_in(mut self) -> Self {
        self.is_built_in = true;
        self
    }

    /// Opens the port for `networks`, or for all addresses if the list is empty.
    pub(super) fn public_unless_limited_to(mut self, networks: &[String]) -> Self {
        self.is_public = networks.is_empty();
        self.open_to(networks)
    }

    /// Returns the name of the service.
    #[must_use]
    pub fn service(&self) -> &str {
        &self.service
    }

    /// Returns the number of the port.
    #[must_use]
    pub const fn number(&self) -> u16 {
        self.number
    }

    /// Returns whether `Client::of` means this port instead of a built-in service with its name. Further SSH ports only
    /// add to that service.
    fn overrides_built_in(&self) -> bool {
        !self.is_built_in && self.service() != super::ssh::SERVICE
    }

    pub(super) fn checked(self) -> Result<Self> {
        check_word("name of a service", &self.service, "-_./")?;
        check_port(self.number)?;
        for network in &self.networks {
            parse_network(network)?;
        }
        Ok(self)
    }
}

/// Endpoint of a host that connects to a service; see [`Port`].
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "an endpoint has no effect until it is passed to `cx.expose`"]
pub struct Client {
    pub(super) service: Arc<str>,
    is_built_in: bool,
}

impl Endpoint for Client {}

impl Client {
    /// Creates the endpoint of a client of the service with this name.
    pub fn of(service: impl AsRef<str>) -> Self {
        Self {
            service: service.as_ref().into(),
            is_built_in: false,
        }
    }

    pub(super) const fn built_in(mut self) -> Self {
        self.is_built_in = true;
        self
    }
}

/// Endpoint for metrics that [`Prometheus`](super::Prometheus) scrapes over HTTP. The [`Firewall`](super::Firewall)
/// opens the port for the hosts of Prometheus.
#[derive(Debug, Clone, PartialEq, Eq)]
#[must_use = "an endpoint has no effect until it is passed to `cx.expose`"]
pub struct Exporter {
    pub(super) job: String,
    pub(super) port: u16,
    pub(super) path: String,
    pub(super) address: Option<IpAddr>,
}

impl Endpoint for Exporter {
    fn port_to_open(&self) -> Option<u16> {
        Some(self.port)
    }
}

impl Exporter {
    /// The service whose clients may connect to all exporters.
    pub(super) const SERVICE: &str = "metrics";

    /// Creates the endpoint of an exporter. `job` becomes the label `job` of its metrics.
    pub fn new(job: impl Into<String>, port: u16) -> Self {
        Self {
            job: job.into(),
            port,
            path: "/metrics".to_owned(),
            address: None,
        }
    }

    /// Sets the path of the URL. Defaults to `/metrics`.
    pub fn path(mut self, path: impl Into<String>) -> Self {
        self.path = path.into();
        self
    }

    /// Sets the only address on which the exporter listens. Defaults to the address of the host.
    pub const fn address(mut self, address: IpAddr) -> Self {
        self.address = Some(address);
        self
    }
}

/// Returns `ADDRESS:PORT` for each [`Port`] of a service, in the order of the hosts. For a port of the current host,
/// the address is 127.0.0.1.
///
/// # Errors
/// No host exposes the service, or such a host has no address.
pub fn addresses_of(cx: &Cx<'_>, service: &str) -> Result<Vec<String>> {
    let ports = reachable_endpoints::<Port>(cx);
    let offering = ports.iter().filter(|(_, port)| port.service() == service);
    let is_overridden = offering.clone().any(|(_, port)| port.overrides_built_in());
    let offering = offering.filter(|(_, port)| !(port.is_built_in && is_overridden));
    let addresses = offering.map(|(host, port)| socket_address(cx, host, port.number));
    let addresses = addresses.collect::<Result<Vec<_>>>()?;
    if addresses.is_empty() {
        let known = ports.iter().map(|(_, port)| port.service());
        let hint = nearest(
            service,
            known,
            "add an `App` of this name with a port, or expose a `Port`",
        );
        let error = Error::message(format!("unknown service `{service}`: {}; {hint}", no_host_has_it(cx)));
        return Err(cx.no_endpoint_of(|app: &super::App| app.name == service, error));
    }
    Ok(addresses)
}

/// Returns the endpoints of the named hosts. A member of a pool also gets its own, which lookups do not list.
pub(super) fn reachable_endpoints<'w, E: Endpoint>(cx: &Cx<'w>) -> Vec<(HostView<'w>, E)> {
    let mut endpoints = cx.endpoints::<E>();
    if cx.pool_name().is_some() {
        endpoints.extend(cx.endpoints_here::<E>().into_iter().map(|own| (cx.host(), own)));
    }
    endpoints
}

/// Returns the part of an error that names the searched hosts.
pub(super) fn no_host_has_it(cx: &Cx<'_>) -> String {
    match cx.environment() {
        Some(environment) => format!("no host that is visible in environment {environment} has it"),
        None => "no host has it".to_owned(),
    }
}

/// Returns the address at which the current host reaches `host`.
pub(super) fn address_of<'w>(cx: &Cx<'w>, host: &HostView<'w>) -> Result<&'w str> {
    match *host == cx.host() {
        true => Ok("127.0.0.1"),
        false => host.addr(),
    }
}

pub(super) fn socket_address<'w>(cx: &Cx<'w>, host: &HostView<'w>, port: u16) -> Result<String> {
    Ok(match address_of(cx, host)? {
        address if address.contains(':') => format!("[{address}]:{port}"),
        address => format!("{address}:{port}"),
    })
}

/// The clients that the current host can see.
pub(super) struct Clients<'c, 'w> {
    cx: &'c Cx<'w>,
    /// The services that the roles of users offer.
    overridden: OnceCell<BTreeSet<Arc<str>>>,
}

impl<'c, 'w> Clients<'c, 'w> {
    pub(super) fn of(cx: &'c Cx<'w>) -> Self {
        Self {
            cx,
            overridden: OnceCell::new(),
        }
    }

    fn is_client(&self, client: &Client, port: &Port) -> bool {
        let collect = || {
            let ports = self.cx.endpoints::<Port>().into_iter().map(|(_, port)| port);
            ports
                .filter(Port::overrides_built_in)
                .map(|port| port.service)
                .collect()
        };
        client.is_built_in == port.is_built_in
            || port.is_built_in && !self.overridden.get_or_init(collect).contains(&port.service)
    }

    /// Returns the addresses of the clients of a port, sorted.
    pub(super) fn addresses(&self, port: &Port) -> Result<BTreeSet<IpAddr>> {
        let service = port.service();
        let all = self.cx.endpoints_with_key(service, |client: &Client| &client.service);
        let clients = all
            .iter()
            .filter(|(host, client)| *host != self.cx.host() && self.is_client(client, port));
        let parse = |(host, _): &(HostView<'_>, &Client)| {
            let address = host.addr()?;
            address.parse().map_err(|_| {
                Error::message(format!(
                    "invalid address {address:?} of {}, a client of `{service}`: expected an IP address; keep the name \
                     for SSH with `.connect(…)`",
                    host.name()
                ))
            })
        };
        clients.map(parse).collect()
    }
}

/// Lint for a client of a service that no host offers.
pub static UNKNOWN_SERVICE: Lint = Lint {
    name: "unknown-service",
    level: Level::Warning,
    summary: "a host is a client of a service that no host offers",
    page: include_str!("pages/unknown-service.md"),
};

lint_rule!(check_clients => [&UNKNOWN_SERVICE]);

fn check_clients(cx: &LintCx<'_>) {
    let ports = cx.hosts().iter().flat_map(LintHost::endpoints::<Port>);
    let offered: BTreeSet<&str> = ports.map(Port::service).chain([Exporter::SERVICE, "ssh"]).collect();
    for host in cx.hosts() {
        for Client { service, .. } in host.endpoints::<Client>() {
            if !offered.contains(&**service) {
                let hint = nearest(service, offered.iter().copied(), "expose a `Port` of this service");
                let finding = UNKNOWN_SERVICE.finding(format!("no host offers the service `{service}`"));
                cx.report(finding.on(host.name()).hint(hint));
            } else if host.view().pool_name().is_some() && is_closed_to_pools(cx, service) {
                let message = format!("no host offers the service `{service}` to the members of a pool");
                let hint = "open the port or the database for the network of the pool with `.open_to(…)`";
                cx.report(UNKNOWN_SERVICE.finding(message).on(host.name()).hint(hint));
            }
        }
    }
}

/// Returns whether named hosts offer a service, and all of them admit only the addresses in the definition.
fn is_closed_to_pools(cx: &LintCx<'_>, service: &str) -> bool {
    let mut is_offered = false;
    for host in cx.hosts().iter().filter(|host| host.view().pool_name().is_none()) {
        for port in host.endpoints::<Port>().filter(|port| port.service() == service) {
            let filters_clients =
                has_role(host, "firewall") || service.starts_with("postgres/") || service.starts_with("mariadb/");
            if port.is_public || !port.networks.is_empty() || !filters_clients {
                return false;
            }
            is_offered = true;
        }
    }
    is_offered
}
