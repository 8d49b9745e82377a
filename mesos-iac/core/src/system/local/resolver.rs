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
