//! The filters for IP addresses of the collection `ansible.utils`.

use crate::arguments::{Call, Function, reading};
use crate::error::{Result, invalid};
use crate::spelling;
use crate::values::{as_integer, integer, is_list, items, list, none, try_list};
use ipnet::IpNet;
use minijinja::Value;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr};

/// The networks that IANA lists as not reachable from the internet.
const LOCAL_NETWORKS: &str = "0.0.0.0/8 10.0.0.0/8 100.64.0.0/10 127.0.0.0/8 169.254.0.0/16 172.16.0.0/12 192.0.0.0/24 \
    192.0.2.0/24 192.168.0.0/16 198.18.0.0/15 198.51.100.0/24 203.0.113.0/24 240.0.0.0/4 ::/127 ::ffff:0:0/96 \
    64:ff9b:1::/48 100::/64 2001::/23 2001:db8::/32 2002::/16 fc00::/7 fe80::/10";

pub(super) const FILTERS: &[Function] = &[
    reading("ipaddr ipv4 ipv6", "query", |c| {
        let query = c.optional("query").map_or(Ok(String::new()), spelling::text)?;
        apply_query(c.value, &query, c.name)
    }),
    reading("ipwrap", "", |c| {
        let wrap =
            |value: &Value| Address::parse(value).map_or_else(|| Ok(value.clone()), |address| address.answer("wrap"));
        if is_list(c.value) {
            try_list(c.items()?.iter().map(wrap))
        } else {
            wrap(c.value)
        }
    }),
    reading("ipmath", "amount", |c| {
        let address = Address::parse(c.value).ok_or_else(|| invalid("expected an IP address"))?;
        let sum = bits(address.net.addr()).checked_add_signed(as_integer(c.required("amount")?)?);
        Ok(sum
            .and_then(|sum| address.with_bits(sum))
            .ok_or_else(|| invalid("the result is no IP address"))?
            .to_string()
            .into())
    }),
    reading("nthhost", "query", |c| {
        let index = spelling::text(c.required("query")?)?.parse().ok();
        let host = Address::parse(c.value)
            .zip(index)
            .and_then(|(address, index)| address.nth(index));
        Ok(host.map_or(false.into(), |host| host.to_string().into()))
    }),
    reading("ipsubnet", "query index", subnet),
];

struct Address<'v> {
    given: &'v Value,
    net: IpNet,
    has_prefix: bool,
}

fn bits(address: IpAddr) -> u128 {
    match address {
        IpAddr::V4(address) => address.to_bits().into(),
        IpAddr::V6(address) => address.to_bits(),
    }
}

fn is_within(networks: &str, address: IpAddr) -> bool {
    networks
        .split(' ')
        .any(|network| network.parse::<IpNet>().is_ok_and(|network| network.contains(&address)))
}

fn apply_query(value: &Value, query: &str, filter: &str) -> Result<Value> {
    if is_list(value) {
        let answers = items(value)?
            .iter()
            .map(|item| apply_query(item, query, filter))
            .collect::<Result<Vec<_>>>()?;
        return Ok(list(answers.into_iter().filter(Value::is_true)));
    }
    let address =
        Address::parse(value).filter(|address| filter != if address.net.addr().is_ipv4() { "ipv6" } else { "ipv4" });
    address.map_or(Ok(false.into()), |address| address.answer(query))
}

impl<'v> Address<'v> {
    fn parse(given: &'v Value) -> Option<Self> {
        let text = spelling::text(given).ok().filter(|_| given.is_true())?;
        let (address, prefix) = text
            .split_once('/')
            .map_or((&*text, None), |(address, prefix)| (address, Some(prefix)));
        let address = match address.parse::<u128>() {
            Ok(number) => {
                u32::try_from(number).map_or(Ipv6Addr::from(number).into(), |number| Ipv4Addr::from(number).into())
            }
            Err(_) => address.parse::<IpAddr>().ok()?,
        };
        let net = match prefix.map(|prefix| (prefix.parse(), prefix.parse())) {
            None => address.into(),
            Some((Ok(length), _)) => IpNet::new(address, length).ok()?,
            Some((_, mask)) => IpNet::with_netmask(address, mask.ok()?).ok()?,
        };
        Some(Self {
            given,
            net,
            has_prefix: prefix.is_some(),
        })
    }

    fn with_bits(&self, bits: u128) -> Option<IpAddr> {
        match self.net {
            IpNet::V4(_) => Some(Ipv4Addr::from_bits(bits.try_into().ok()?).into()),
            IpNet::V6(_) => Some(Ipv6Addr::from_bits(bits).into()),
        }
    }

    /// Returns an address of the network. A negative index counts from the end.
    fn nth(&self, index: i128) -> Option<IpAddr> {
        let number = match index {
            0.. => bits(self.net.network()).checked_add_signed(index),
            _ => bits(self.net.broadcast()).checked_add_signed(index + 1),
        };
        self.with_bits(number?).filter(|address| self.net.contains(address))
    }

    fn answer(&self, query: &str) -> Result<Value> {
        let (net, address) = (self.net, self.net.addr());
        let host_bits = net.max_prefix_len() - net.prefix_len();
        let is_network = host_bits > 0 && address == net.network();
        // A network of two addresses has no reserved ones.
        let reserved = i128::from(host_bits > 1);
        let text = |shown: &dyn ToString| Value::from(shown.to_string());
        let text_if = |is_true: bool, shown: &dyn ToString| if is_true { text(shown) } else { none() };
        let given_if = |is_true: bool| if is_true { self.given.clone() } else { none() };
        let usable = |index| match self.nth(index) {
            _ if !self.has_prefix => Err(invalid("expected a network with a prefix length")),
            found => Ok(found.filter(|_| host_bits > 0).map(|address| address.to_string())),
        };
        let is_multicast = is_within("224.0.0.0/4 ff00::/8", address);
        Ok(match query {
            "" if self.has_prefix => text(&net),
            "" => text(&address),
            "bool" => true.into(),
            "address" | "ip" => text_if(!is_network || host_bits == 1 || address.is_ipv6(), &address),
            "host" => text_if(!is_network || host_bits == 1 && address.is_ipv4(), &net),
            "address/prefix" | "host/prefix" | "hostnet" | "gateway" | "gw" | "router" => {
                if host_bits > 1 && (is_network || address == net.broadcast()) {
                    false.into()
                } else {
                    text(&net)
                }
            }
            "ip/prefix" => text_if(host_bits == 1 || host_bits > 1 && !is_network, &net),
            "ip_netmask" => text_if(
                host_bits == 1 || host_bits > 1 && !is_network,
                &format!("{address} {}", net.netmask()),
            ),
            "cidr" => text(&net),
            "net" => text_if(is_network, &net),
            "subnet" | "network/prefix" => text(&net.trunc()),
            "network" | "network_id" => text(&net.network()),
            "netmask" => text(&net.netmask()),
            "hostmask" | "wildcard" => text(&net.hostmask()),
            "network_netmask" => format!("{} {}", net.network(), net.netmask()).into(),
            "broadcast" => text_if(host_bits > 1, &net.broadcast()),
            "prefix" => net.prefix_len().into(),
            "size" => integer(1_i128 << host_bits.min(126)),
            "size_usable" => integer(if host_bits == 0 {
                0
            } else {
                (1_i128 << host_bits.min(126)) - 2 * reserved
            }),
            "first_usable" => usable(reserved)?.into(),
            "last_usable" => usable(-1 - reserved)?.into(),
            "range_usable" => usable(reserved)?
                .zip(usable(-1 - reserved)?)
                .map(|(first, last)| format!("{first}-{last}"))
                .into(),
            "int" if self.has_prefix => format!("{}/{}", bits(address), net.prefix_len()).into(),
            "int" => bits(address).into(),
            "version" => if address.is_ipv4() { 4 } else { 6 }.into(),
            "type" => if is_network { "network" } else { "address" }.into(),
            "revdns" => reverse_name(address).into(),
            "wrap" if address.is_ipv4() => self.given.clone(),
            "wrap" if self.has_prefix => format!("[{address}]/{}", net.prefix_len()).into(),
            "wrap" => format!("[{address}]").into(),
            "loopback" | "lo" => given_if(address.is_loopback()),
            "link-local" => given_if(is_within("169.254.0.0/16 fe80::/10", address)),
            "multicast" => given_if(is_multicast),
            "unicast" => given_if(!is_multicast),
            "private" => given_if(is_within(LOCAL_NETWORKS, address)),
            "public" => given_if(!is_within(LOCAL_NETWORKS, address) && !is_multicast),
            _ => match (query.parse(), Address::parse(&query.into())) {
                (Ok(_), _) if host_bits == 0 => self.answer("")?,
                (Ok(index), _) => self
                    .nth(index)
                    .map_or(false.into(), |host| format!("{host}/{}", net.prefix_len()).into()),
                (_, Some(outer)) => given_if(outer.net.contains(&net)),
                _ => return Err(invalid(format!("unsupported query {query:?}"))),
            },
        })
    }
}

fn reverse_name(address: IpAddr) -> String {
    let (labels, zone): (Vec<String>, _) = match address {
        IpAddr::V4(address) => (address.octets().iter().rev().map(u8::to_string).collect(), "in-addr"),
        IpAddr::V6(address) => (
            format!("{:032x}", address.to_bits())
                .chars()
                .rev()
                .map(String::from)
                .collect(),
            "ip6",
        ),
    };
    format!("{}.{zone}.arpa.", labels.join("."))
}

fn subnet(c: &Call<'_>) -> Result<Value> {
    let Some(address) = Address::parse(c.value) else {
        return Ok(false.into());
    };
    let net = address.net;
    let Some(length) = c.optional("query") else {
        return Ok(net.trunc().to_string().into());
    };
    let length = spelling::text(length)?
        .parse::<u8>()
        .ok()
        .filter(|length| *length <= net.max_prefix_len());
    let length = length.ok_or_else(|| invalid("unsupported query: expected a prefix length"))?;
    let subnet = |first: IpAddr, length| IpNet::new(first, length).ok().map(|subnet| subnet.trunc().to_string());
    let index = c
        .optional("index")
        .map(|index| spelling::text(index)?.parse::<i128>().map_err(invalid))
        .transpose()?;
    let result = if net.prefix_len() == net.max_prefix_len() {
        // The index selects one of the enclosing networks.
        let first = if index.is_some_and(|index| index < 0) {
            net.max_prefix_len()
        } else {
            length
        };
        u8::try_from(index.unwrap_or(0).saturating_add(first.into()))
            .ok()
            .and_then(|length| subnet(net.addr(), length))
    } else {
        let new_bits = length
            .checked_sub(net.prefix_len())
            .ok_or_else(|| invalid("the subnet is larger than the network"))?;
        let size = 1_i128 << (net.max_prefix_len() - length).min(126);
        match index {
            Some(index) => index
                .checked_mul(size)
                .and_then(|offset| subnet(address.nth(offset)?, length)),
            None => Some((1_u128 << new_bits.min(127)).to_string()),
        }
    };
    Ok(result.map_or(false.into(), Value::from))
}
