//! The IPv4 network of a provider's machines.

use super::Request;
use super::error::{MachineError, Result};
use std::collections::BTreeMap;
use std::net::Ipv4Addr;

/// An IPv4 network. Can be converted from a string such as `"10.7.0.0/24"`.
///
/// ```
/// use mesos_iac::machines::Network;
/// let network = Network::new("10.7.0.0/24").gateway("10.7.0.254").name_server("10.7.0.53");
/// ```
#[derive(Debug, Clone)]
#[must_use]
pub struct Network {
    range: String,
    gateway: Option<String>,
    name_servers: Vec<String>,
}

/// Default address range of a network that a provider creates.
pub(super) const DEFAULT_RANGE: &str = "10.0.0.0/16";

/// Range of all addresses.
pub(super) const ALL_ADDRESSES: &str = "0.0.0.0/0";

const INVALID_NETWORK_HINT: &str = "correct the address, or the argument of the provider's `.network(…)`";

impl Network {
    /// Creates a network from a range in CIDR notation.
    pub fn new(range: impl Into<String>) -> Self {
        Self {
            range: range.into(),
            gateway: None,
            name_servers: Vec::new(),
        }
    }

    /// Sets the address of the router. Defaults to the first usable address.
    pub fn gateway(mut self, address: impl Into<String>) -> Self {
        self.gateway = Some(address.into());
        self
    }

    /// Adds a DNS server.
    pub fn name_server(mut self, address: impl Into<String>) -> Self {
        self.name_servers.push(address.into());
        self
    }

    /// Validates the network and the addresses of the machines. Machines must not use the first `reserved` addresses of
    /// the range, or its last address (the broadcast address).
    pub(super) fn check(&self, request: &Request, reserved: u32) -> Result<Subnet> {
        let (base, prefix) = parse_range(&self.range)?;
        if !(1..=29).contains(&prefix) {
            let message = format!("invalid network {}: expected a prefix length of 1-29", self.range);
            return Err(MachineError::invalid(message, INVALID_NETWORK_HINT));
        }
        let broadcast = base | (u32::MAX >> prefix);
        let parse = |label: &str, text: &str, offset: u32| {
            let [first, last] = [base + offset, broadcast - 1].map(Ipv4Addr::from);
            let address = text.parse().ok().filter(|address| (first..=last).contains(address));
            address.ok_or_else(|| {
                format!(
                    "invalid {label} {text:?} in network {}: expected {first}-{last}",
                    self.range
                )
            })
        };
        let gateway: Ipv4Addr = match &self.gateway {
            Some(text) => {
                parse("gateway", text, 1).map_err(|message| MachineError::invalid(message, INVALID_NETWORK_HINT))?
            }
            None => (base + 1).into(),
        };
        if let Some(text) = self.name_servers.iter().find(|text| text.parse::<Ipv4Addr>().is_err()) {
            return Err(MachineError::invalid(
                format!("invalid name server {text:?}: expected an IPv4 address"),
                INVALID_NETWORK_HINT,
            ));
        }
        let mut owners = BTreeMap::from([(gateway, "the gateway")]);
        for machine in request.specs() {
            let Some(text) = &machine.address else { continue };
            let address =
                parse("address", text, reserved).map_err(|problem| machine.error(problem, INVALID_NETWORK_HINT))?;
            if let Some(owner) = owners.insert(address, machine.name.as_str()) {
                return Err(machine.error(
                    format!("address {address} already belongs to {owner}"),
                    INVALID_NETWORK_HINT,
                ));
            }
        }
        let taken = [base]
            .into_iter()
            .chain(owners.into_keys().map(u32::from))
            .chain([broadcast]);
        Ok(Subnet {
            range: self.range.clone(),
            prefix,
            gateway,
            name_servers: self.name_servers.clone(),
            taken: taken.collect(),
        })
    }
}

impl From<&str> for Network {
    fn from(range: &str) -> Self {
        Self::new(range)
    }
}

/// Validates the network settings for machines with static addresses, and returns the subnet. Returns `None` if no
/// network is set, which means that the machines use DHCP.
pub(super) fn static_subnet(network: Option<&Network>, request: &Request) -> Result<Option<Subnet>> {
    network.map(|network| network.check(request, 1)).transpose()
}

/// A validated network.
pub(super) struct Subnet {
    pub(super) range: String,
    pub(super) prefix: u32,
    pub(super) gateway: Ipv4Addr,
    pub(super) name_servers: Vec<String>,
    /// Unavailable addresses in ascending order: the network address, the gateway, the declared addresses of machines,
    /// and the broadcast address.
    taken: Vec<u32>,
}

impl Subnet {
    pub(super) fn netmask(&self) -> Ipv4Addr {
        (!(u32::MAX >> self.prefix)).into()
    }

    /// Returns the first and last address of the largest unused range.
    pub(super) fn largest_free_range(&self) -> Option<[Ipv4Addr; 2]> {
        let gap = self.taken.windows(2).max_by_key(|pair| pair[1] - pair[0])?;
        (gap[1] - gap[0] > 1).then(|| [gap[0] + 1, gap[1] - 1].map(Ipv4Addr::from))
    }
}

/// Returns the first address and the prefix length of a range in CIDR notation.
pub(super) fn parse_range(text: &str) -> Result<(u32, u32)> {
    let parse = || match crate::network::parse_subnet(text)? {
        ipnet::IpNet::V4(range) => Some((range.addr().into(), range.prefix_len().into())),
        ipnet::IpNet::V6(_) => None,
    };
    parse().ok_or_else(|| {
        MachineError::invalid(
            format!("invalid address range {text:?}: expected its first IPv4 address and a prefix length"),
            "pass a range such as \"10.7.0.0/24\" to the provider",
        )
    })
}
