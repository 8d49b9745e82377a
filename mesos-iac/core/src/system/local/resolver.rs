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
        let lookup = command(["getent", "--", "ahosts", name]).map_err(Error::other)?;
        match Call::new(&lookup, Duration::from_secs(60)).run() {
            // A host without `getent` has no modules either.
            Err(SystemError::Start { .. }) => {}
            Err(error) => return Err(Error::other(error)),
            Ok(output) if output.ended != Ended::Exit(0) => return Err(Error::other("unknown host name")),
            Ok(output) => {
                let text = String::from_utf8_lossy(&output.stdout);
                let addresses = text
                    .lines()
                    .filter_map(|line| line.split(' ').next()?.parse::<IpAddr>().ok());
                let mut addresses: Vec<SocketAddr> = addresses.map(|address| (address, port).into()).collect();
                addresses.dedup();
                return Ok(addresses);
            }
        }
    }
    Ok((name, port).to_socket_addrs()?.collect())
}
