//! Resolves host names.

use super::convert::command;
use super::process::Call;
use crate::model::{Ended, SystemError};
use std::io::{Error, Result};
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, ToSocketAddrs as _};
use std::time::Duration;

/// Returns the addresses of a host name or IP address.
///
/// A static program asks `getent`. Its own C library would load the host's modules, such as `libnss_resolve`, and
/// crash if they were built for another release.
///
/// # Errors
/// The name is unknown, or the lookup fails.
pub fn resolve_host(name: &str, port: u16) -> Result<Vec<SocketAddr>> {
    if let Ok(address) = name.parse::<IpAddr>() {
        return Ok(vec![(address, port).into()]);
    }
    if name.eq_ignore_ascii_case("localhost") {
        return Ok(vec![
            (Ipv4Addr::LOCALHOST, port).into(),
            (Ipv6Addr::LOCALHOST, port).into(),
        ]);
    }
    // `cargo install` links the agent statically without the target feature.
    if cfg!(any(target_feature = "crt-static", not(feature = "controller"))) {
        match ask_getent(name) {
            // A host without `getent` has no modules either.
            Err(SystemError::Start { .. }) => {}
            Err(error) => return Err(Error::other(error)),
            Ok(addresses) if addresses.is_empty() => return Err(Error::other("unknown host name")),
            Ok(addresses) => return Ok(addresses.into_iter().map(|address| (address, port).into()).collect()),
        }
    }
    Ok((name, port).to_socket_addrs()?.collect())
}

/// Returns the addresses that `getent` finds for a name, including those of a family that only the loopback interface
/// has.
fn ask_getent(name: &str) -> std::result::Result<Vec<IpAddr>, SystemError> {
    /// Exit code of `getent` for an unknown option.
    const USAGE: Ended = Ended::Exit(64);
    let ask = |words: &[&str]| {
        let lookup = command([&["getent"], words, &[name]].concat())?;
        Call::new(&lookup, Duration::from_secs(60)).run()
    };
    let mut outputs = vec![ask(&["--no-addrconfig", "--", "ahosts"])?];
    // Before glibc 2.37, only `hosts` finds the IPv6 addresses on such a machine.
    if outputs[0].ended == USAGE {
        outputs = vec![ask(&["--", "ahosts"])?, ask(&["--", "hosts"])?];
    }
    let mut addresses = Vec::new();
    for output in outputs.iter().filter(|output| output.ended == Ended::Exit(0)) {
        for line in String::from_utf8_lossy(&output.stdout).lines() {
            let address = line.split(' ').next().and_then(|word| word.parse().ok());
            addresses.extend(address.filter(|address| !addresses.contains(address)));
        }
    }
    Ok(addresses)
}

/// Returns the name of this host with its domain, or `None` if the resolver does not know it in time.
///
/// `getent` asks the resolver, because a lookup in this process could neither load the host's modules nor be stopped.
pub(super) fn resolve_fqdn(hostname: &str) -> Option<String> {
    /// Time limit of one lookup. The C library tries the second name server after five seconds.
    const TIME_LIMIT: Duration = Duration::from_secs(7);
    look_up_fqdn(hostname, |database, key| {
        let lookup = command(["getent", "--", database, key]).ok()?;
        let output = Call::new(&lookup, TIME_LIMIT).run_checked().ok()?;
        Some(String::from_utf8_lossy(&output.stdout).into_owned())
    })
}

/// Prefers the name of the host's address, as Ansible does, to the canonical name that `hostname -f` prints.
fn look_up_fqdn(hostname: &str, getent: impl Fn(&str, &str) -> Option<String>) -> Option<String> {
    let forward = getent("ahosts", hostname)?;
    let mut words = forward.lines().next()?.split_whitespace();
    let (address, canonical) = (words.next()?, words.nth(1));
    let reverse = getent("hosts", address).unwrap_or_default();
    let names = reverse.lines().flat_map(|line| line.split_whitespace().skip(1));
    first_qualified(names.chain(canonical))
}

/// Returns the first name that has a domain, and that is no name of the loopback address.
pub(super) fn first_qualified<'n>(mut names: impl Iterator<Item = &'n str>) -> Option<String> {
    let name = names.find(|name| name.contains('.') && !name.starts_with("localhost"));
    name.map(ToOwned::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn fqdn_is_the_reverse_or_else_the_canonical_name() {
        let fqdn = |canonical: &str, reverse: Option<&str>| {
            look_up_fqdn("shop1", |database, key| match (database, key) {
                ("ahosts", "shop1") => Some(format!("192.0.2.7       STREAM {canonical}\n192.0.2.7       DGRAM  \n")),
                ("hosts", "192.0.2.7") => reverse.map(|names| format!("192.0.2.7       {names}\n")),
                _ => None,
            })
        };
        assert_eq!(fqdn("shop1.example.org", None).unwrap(), "shop1.example.org");
        assert_eq!(
            fqdn("shop1.example.org", Some("a a.example.net")).unwrap(),
            "a.example.net"
        );
        assert_eq!(fqdn("shop1", Some("localhost.localdomain shop1")), None);
        assert_eq!(look_up_fqdn("shop1", |_, _| None), None);
    }
}
