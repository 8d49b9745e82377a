//! Selects the Marathon instances that the HAProxy bridge queries for apps, and the credentials for each instance.

use crate::model::{Cx, Error, HostView, Result};
use crate::roles::framework::ApiLogin;
use crate::roles::marathon::{Marathon, MarathonApi};
use crate::words::{AbsPath, Secret};
use mesos_iac_core::internal::join_list;
use std::collections::{BTreeMap, BTreeSet};
use std::net::SocketAddr;

/// The Marathon instances that the HAProxy bridge queries for apps, with their credentials.
pub(super) struct MarathonInstances {
    /// Addresses of the instances, in the order in which the bridge tries them.
    pub(super) addresses: Vec<SocketAddr>,
    /// Credentials file of each Marathon that requires a login.
    pub(super) credentials: BTreeMap<SocketAddr, AbsPath>,
    /// Credentials files to write, each with its path and the secret that it contains.
    pub(super) files: Vec<(AbsPath, Secret<String>)>,
}

impl MarathonInstances {
    /// Selects the Marathon instances at `addresses`, or all instances of the cluster if the list is empty.
    /// `credentials` is the fallback for instances that have no credentials of their own.
    pub(super) fn select(cx: &Cx<'_>, addresses: &[String], credentials: Option<&Secret<String>>) -> Result<Self> {
        let endpoints = cx.endpoints::<MarathonApi>();
        let mut addresses = match addresses.is_empty() {
            true => endpoints.iter().map(|(_, api)| api.addr).collect(),
            false => parse_addresses(addresses)?,
        };
        let mut seen = BTreeSet::new();
        addresses.retain(|address| seen.insert(*address));
        if addresses.is_empty() {
            return Err(cx.no_endpoint_of(|_: &Marathon| true, no_address_error(cx)));
        }
        let mut marathons = Self {
            addresses: Vec::new(),
            credentials: BTreeMap::new(),
            files: Vec::new(),
        };
        for address in &addresses {
            let of_flag = ApiLogin::find(&cx.endpoints(), *address);
            if let Some(secret) = find_role_credentials(&endpoints, *address)?
                .or(credentials)
                .or(of_flag.as_ref())
            {
                marathons.add_credentials(*address, secret)?;
            }
        }
        marathons.addresses = addresses;
        Ok(marathons)
    }

    /// Assigns a credentials file to the Marathon at `address`. Marathon instances with the same credentials share one
    /// file.
    fn add_credentials(&mut self, address: SocketAddr, secret: &Secret<String>) -> Result<()> {
        let existing = self.files.iter().find(|(_, other)| other == secret);
        let file = match existing {
            Some((file, _)) => file.clone(),
            None => {
                let file = AbsPath::new(credentials_path(self.files.len() + 1))?;
                self.files.push((file.clone(), secret.clone()));
                file
            }
        };
        self.credentials.insert(address, file);
        Ok(())
    }
}

/// Returns the path of the credentials file with the given number. Numbers start at 1; the first file has no suffix.
fn credentials_path(number: usize) -> String {
    let path = "/etc/mesos-iac/haproxy-bridge.credentials";
    match number {
        1 => path.to_owned(),
        _ => format!("{path}-{number}"),
    }
}

fn parse_addresses(addresses: &[String]) -> Result<Vec<SocketAddr>> {
    let parse = |address: &String| {
        address.parse().map_err(|_| {
            Error::message(format!(
                "invalid Marathon address {address:?}: expected an IP address and a port, such as `10.0.0.1:8080`"
            ))
        })
    };
    addresses.iter().map(parse).collect()
}

/// Returns the error to report when no Marathon IP address is found. Either no host has the Marathon role, or the
/// Marathon hosts have only DNS names, which the bridge cannot use.
fn no_address_error(cx: &Cx<'_>) -> Error {
    let hosts = cx.hosts_with::<Marathon>();
    let hosts = join_list(hosts.iter().map(|host| match host.addr() {
        Ok(address) => format!("{} (`{}`)", host.name(), address.escape_debug()),
        Err(_) => host.name().to_string(),
    }));
    let alternative = "set the address of Marathon with `.marathons([\"10.0.0.1:8080\"])`";
    Error::message(match hosts.is_empty() {
        true => format!(
            "unknown address of Marathon: no host has the role `Marathon`; add the role to a host, or {alternative}"
        ),
        false => format!(
            "unknown address of Marathon: the bridge requires IP addresses, and these hosts are declared with a DNS name: {hosts}; \
             declare them by IP address (`.addr(\"10.0.0.1\")`), or {alternative}"
        ),
    })
}

/// Returns the credentials that the Marathon roles publish for `address`. Returns an error if several roles publish
/// different credentials for that address.
fn find_role_credentials<'e>(
    endpoints: &'e [(HostView<'_>, MarathonApi)],
    address: SocketAddr,
) -> Result<Option<&'e Secret<String>>> {
    let mut credentials = endpoints
        .iter()
        .filter(|(_, api)| api.addr == address)
        .filter_map(|(host, api)| Some((host.name(), api.credentials.as_ref()?)));
    let Some((first_host, first)) = credentials.next() else {
        return Ok(None);
    };
    let others = credentials.filter(|(_, secret)| *secret != first);
    let others = join_list(others.map(|(host, secret)| format!("{} on {host}", secret.source())));
    match others.is_empty() {
        true => Ok(Some(first)),
        false => Err(Error::message(format!(
            "conflicting credentials for the Marathon at {address}: {} on {first_host}, {others}; set the same \
             credentials in all roles for this Marathon",
            first.source()
        ))),
    }
}
