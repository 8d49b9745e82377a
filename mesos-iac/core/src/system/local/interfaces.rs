//! Reads network interfaces and default routes. Only netlink lists all addresses with their interfaces. In a
//! container, `/sys` may even show the interfaces of the outer machine.

use crate::model::{DefaultRoute, InterfaceAddress, NetworkInterface};
use crate::sort::OrderBy as _;
use rustix::net::{RecvFlags, SendFlags};
use std::io;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// Prefixes of the interfaces that come and go with containers and virtual machines.
const TRANSIENT_PREFIXES: [&str; 10] = [
    "cali", "cilium", "cni", "docker", "flannel", "lxc", "podman", "tap", "veth", "vnet",
];

const HEADER_BYTES: usize = 16;
const NLMSG_ERROR: u16 = 2;
const NLMSG_DONE: u16 = 3;
const RTM_GETLINK: u16 = 18;
const RTM_GETADDR: u16 = 22;
const RTM_GETROUTE: u16 = 26;
const NLM_F_REQUEST_DUMP: u16 = 0x301;
const IFLA_ADDRESS: u16 = 1;
const IFLA_IFNAME: u16 = 3;
const IFLA_MTU: u16 = 4;
const IFA_ADDRESS: u16 = 1;
const IFA_LOCAL: u16 = 2;
const IFA_F_TEMPORARY: u8 = 1;
const IFA_F_DEPRECATED: u8 = 0x20;
const RTA_OIF: u16 = 4;
const RTA_PRIORITY: u16 = 6;
const RTA_PREFSRC: u16 = 7;
const RT_TABLE_MAIN: u8 = 254;

pub(super) struct Network {
    pub(super) interfaces: Vec<NetworkInterface>,
    /// The addresses of all interfaces, in the order of the kernel.
    all_addresses: Vec<InterfaceAddress>,
    /// The addresses from which the kernel sends only if it has no other.
    deprecated: Vec<IpAddr>,
    sources: Vec<RouteSource>,
}

/// The `src` of a default route, which `/proc` does not show.
struct RouteSource {
    metric: u32,
    /// `None` for a route with several next hops.
    interface: Option<String>,
    address: IpAddr,
}

pub(super) fn read_network() -> io::Result<Network> {
    let addresses = dump(RTM_GETADDR, 8, parse_address)?;
    let is_transient = |name: &str| {
        let is_docker_bridge = name
            .strip_prefix("br-")
            .is_some_and(|id| id.len() == 12 && id.chars().all(|c| c.is_ascii_hexdigit()));
        is_docker_bridge || TRANSIENT_PREFIXES.iter().any(|prefix| name.starts_with(prefix))
    };
    let mut links = dump(RTM_GETLINK, 16, parse_link)?;
    links.order_by(|(_, a), (_, b)| a.name.cmp(&b.name));
    let name_of = |index| Some(links.iter().find(|(own, _)| *own == index)?.1.name.clone());
    let sources = dump(RTM_GETROUTE, 12, parse_route_source)?.into_iter();
    let sources = sources.map(|(metric, index, address)| RouteSource {
        metric,
        interface: index.and_then(name_of),
        address,
    });
    let sources = sources.collect();
    let interfaces = links
        .into_iter()
        .filter(|(_, link)| !is_transient(&link.name))
        .map(|(index, link)| {
            let mut own: Vec<_> = addresses
                .iter()
                .filter(|(owner, _)| *owner == index)
                .map(|(_, own)| own.clone())
                .collect();
            // The first IPv4 address is the primary one, but IPv6 addresses have the order in which they arrived.
            own.order_by_key(|own| own.address.is_ipv6().then_some(own.address));
            NetworkInterface { addresses: own, ..link }
        });
    Ok(Network {
        interfaces: interfaces.collect(),
        all_addresses: addresses.into_iter().map(|(_, own)| own).collect(),
        deprecated: dump(RTM_GETADDR, 8, parse_deprecated_address)?,
        sources,
    })
}

fn is_routable(address: &IpAddr) -> bool {
    !address.is_loopback()
        && match address {
            IpAddr::V4(address) => !address.is_link_local(),
            IpAddr::V6(address) => !address.is_unicast_link_local(),
        }
}

impl Network {
    pub(super) fn addresses(&self) -> Vec<IpAddr> {
        self.interfaces
            .iter()
            .flat_map(|interface| &interface.addresses)
            .map(|own| own.address)
            .filter(is_routable)
            .collect()
    }

    /// Finds the default route in the text of `/proc/net/route`.
    pub(super) fn default_ipv4(&self, table: &str) -> Option<DefaultRoute> {
        self.best_route(table, |fields| match fields {
            [interface, "00000000", gateway, _, _, _, metric, "00000000", ..] => Some((
                metric.parse().ok()?,
                *interface,
                Ipv4Addr::from(u32::from_str_radix(gateway, 16).ok()?.to_ne_bytes()).into(),
            )),
            _ => None,
        })
    }

    /// Finds the default route in the text of `/proc/net/ipv6_route`.
    pub(super) fn default_ipv6(&self, table: &str) -> Option<DefaultRoute> {
        self.best_route(table, |fields| match fields {
            // The kernel lists the route that rejects all packets with the interface `lo`.
            [_, "00", _, _, gateway, metric, _, _, _, interface] if *interface != "lo" => Some((
                u32::from_str_radix(metric, 16).ok()?,
                *interface,
                Ipv6Addr::from(u128::from_str_radix(gateway, 16).ok()?).into(),
            )),
            _ => None,
        })
    }

    /// `parse` returns the metric, interface and gateway of a default route.
    fn best_route<'t>(
        &self,
        table: &'t str,
        parse: impl Fn(&[&'t str]) -> Option<(u32, &'t str, IpAddr)>,
    ) -> Option<DefaultRoute> {
        let mut routes: Vec<_> = table
            .lines()
            .filter_map(|line| parse(&line.split_whitespace().collect::<Vec<_>>()))
            .collect();
        routes.order();
        routes.into_iter().find_map(|(metric, name, gateway)| {
            let interface = self.interfaces.iter().find(|interface| interface.name == name)?;
            let own = self.source_address(metric, interface, gateway)?;
            Some(DefaultRoute {
                interface: name.to_owned(),
                mac: interface.mac.clone(),
                mtu: interface.mtu,
                address: own.address,
                prefix: own.prefix,
                gateway: Some(gateway).filter(|gateway| !gateway.is_unspecified()),
            })
        })
    }

    /// Returns the address from which the kernel sends on a default route.
    fn source_address<'n>(
        &'n self,
        metric: u32,
        interface: &'n NetworkInterface,
        gateway: IpAddr,
    ) -> Option<&'n InterfaceAddress> {
        let declared = self.sources.iter().find(|source| {
            source.metric == metric
                && source.address.is_ipv4() == gateway.is_ipv4()
                && source.interface.as_ref().is_none_or(|name| *name == interface.name)
        });
        let is_usable =
            |own: &&InterfaceAddress| own.address.is_ipv4() == gateway.is_ipv4() && is_routable(&own.address);
        let is_remote = |own: &&InterfaceAddress| {
            !ipnet::IpNet::new(own.address, own.prefix).is_ok_and(|network| network.contains(&gateway))
        };
        let rank = |own: &&InterfaceAddress| (self.deprecated.contains(&own.address), is_remote(own));
        declared
            .and_then(|source| self.all_addresses.iter().find(|own| own.address == source.address))
            .or_else(|| interface.addresses.iter().filter(is_usable).min_by_key(rank))
            // For IPv4, an interface without an address borrows the first one of the host.
            .or_else(|| self.all_addresses.iter().find(is_usable).filter(|_| gateway.is_ipv4()))
    }
}

/// Returns all objects of a `kind`. The request has an empty filter of `filter_bytes`.
fn dump<T>(kind: u16, filter_bytes: u8, parse: fn(&[u8]) -> Option<T>) -> io::Result<Vec<T>> {
    let socket = crate::os::netlink_socket()?;
    let request = [
        &(16 + u32::from(filter_bytes)).to_ne_bytes()[..],
        &kind.to_ne_bytes(),
        &NLM_F_REQUEST_DUMP.to_ne_bytes(),
        &vec![0; 8 + usize::from(filter_bytes)],
    ]
    .concat();
    rustix::net::send(&socket, &request, SendFlags::empty())?;
    let (mut objects, mut buffer) = (Vec::new(), vec![0; 64 * 1024]);
    loop {
        let (length, _) =
            rustix::io::retry_on_intr(|| rustix::net::recv(&socket, &mut buffer[..], RecvFlags::empty()))?;
        let mut rest = &buffer[..length];
        while let Some(header) = rest.first_chunk::<HEADER_BYTES>() {
            let length = u32::from_ne_bytes([header[0], header[1], header[2], header[3]]) as usize;
            match (
                u16::from_ne_bytes([header[4], header[5]]),
                rest.get(HEADER_BYTES..length),
            ) {
                (NLMSG_DONE, _) => return Ok(objects),
                (NLMSG_ERROR, _) | (_, None) => return Err(io::Error::other("the kernel rejected the request")),
                (_, Some(message)) => objects.extend(parse(message)),
            }
            rest = rest.get(length.next_multiple_of(4)..).unwrap_or_default();
        }
    }
}

/// Returns the value of one attribute in a list.
fn find_attribute(mut rest: &[u8], wanted: u16) -> Option<&[u8]> {
    loop {
        let &[low, high, kind @ ..] = rest.first_chunk::<4>()?;
        let length = usize::from(u16::from_ne_bytes([low, high]));
        let bytes = rest.get(4..length)?;
        if u16::from_ne_bytes(kind) == wanted {
            return Some(bytes);
        }
        rest = rest.get(length.next_multiple_of(4)..)?;
    }
}

/// Returns an interface without its addresses, and its index.
fn parse_link(message: &[u8]) -> Option<(u32, NetworkInterface)> {
    let (header, rest) = message.split_first_chunk::<16>()?;
    let mac = find_attribute(rest, IFLA_ADDRESS).unwrap_or_default().chunks(1);
    let interface = NetworkInterface {
        name: String::from_utf8_lossy(find_attribute(rest, IFLA_IFNAME)?)
            .trim_end_matches('\0')
            .to_owned(),
        mac: mac.map(crate::model::hex).collect::<Vec<_>>().join(":"),
        mtu: u32::from_ne_bytes(*find_attribute(rest, IFLA_MTU)?.first_chunk()?),
        addresses: Vec::new(),
    };
    Some((u32::from_ne_bytes(*header[4..].first_chunk()?), interface))
}

/// Returns an address, and the index of its interface.
fn parse_address(message: &[u8]) -> Option<(u32, InterfaceAddress)> {
    let (&[_, prefix, flags, _, index @ ..], rest) = message.split_first_chunk::<8>()?;
    // On a point-to-point link, `IFA_ADDRESS` is the address of the peer.
    let bytes = find_attribute(rest, IFA_LOCAL).or_else(|| find_attribute(rest, IFA_ADDRESS))?;
    let address = to_address(bytes).filter(|address| address.is_ipv4() || flags & IFA_F_TEMPORARY == 0)?;
    Some((u32::from_ne_bytes(index), InterfaceAddress { address, prefix }))
}

fn parse_deprecated_address(message: &[u8]) -> Option<IpAddr> {
    let (_, own) = parse_address(message)?;
    (own.address.is_ipv6() && message[2] & IFA_F_DEPRECATED != 0).then_some(own.address)
}

/// Returns the metric, the index of the interface and the `src` of a default route that has one.
fn parse_route_source(message: &[u8]) -> Option<(u32, Option<u32>, IpAddr)> {
    let (&[_, 0, _, _, RT_TABLE_MAIN, ..], rest) = message.split_first_chunk::<12>()? else {
        return None;
    };
    let number = |kind| Some(u32::from_ne_bytes(*find_attribute(rest, kind)?.first_chunk()?));
    let address = to_address(find_attribute(rest, RTA_PREFSRC)?)?;
    Some((number(RTA_PRIORITY).unwrap_or(0), number(RTA_OIF), address))
}

fn to_address(bytes: &[u8]) -> Option<IpAddr> {
    let ipv4 = <[u8; 4]>::try_from(bytes).map(IpAddr::from);
    ipv4.or_else(|_| <[u8; 16]>::try_from(bytes).map(IpAddr::from)).ok()
}
