//! Parses IP networks.

use ipnet::IpNet;
use std::net::IpAddr;

/// Parses `ADDRESS/LENGTH`, or an address as a network of one. The address may have host bits.
#[must_use]
pub fn parse_network(text: &str) -> Option<IpNet> {
    // The parser of `IpNet` accepts leading zeros, which other tools read as octal.
    match text.split_once('/') {
        Some((address, length)) => IpNet::new(address.parse().ok()?, length.parse().ok()?).ok(),
        None => text.parse::<IpAddr>().ok().map(IpNet::from),
    }
}

/// Parses `ADDRESS/LENGTH` without host bits.
pub(crate) fn parse_subnet(text: &str) -> Option<IpNet> {
    parse_network(text).filter(|network| text.contains('/') && network.addr() == network.network())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subnet_has_a_length_and_no_host_bits() {
        for text in ["10.0.0.0/8", "0.0.0.0/0", "fd00::/64"] {
            assert_eq!(parse_subnet(text).unwrap().to_string(), text);
        }
        for text in ["10.0.0.1/8", "10.0.0.0", "010.0.0.0/8", "10.0.0.0/33", "10.0.0.0/"] {
            assert_eq!(parse_subnet(text), None, "{text}");
        }
    }
}
