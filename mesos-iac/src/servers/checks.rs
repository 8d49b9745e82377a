//! Checks of the settings that the server roles write to configuration files.

use crate::prelude::*;
use std::net::IpAddr;

/// Returns whether the host belongs to the Debian family. Rejects all families except Debian and Red Hat.
#[track_caller]
pub(super) fn is_debian(host: &HostView<'_>) -> Result<bool> {
    match host.require_family()? {
        Family::Debian => Ok(true),
        Family::RedHat => Ok(false),
        family => Err(Error::message(format!(
            "unsupported family {family}: expected debian or redhat; assign the role only to hosts of these families"
        ))),
    }
}

/// Checks that `text` is not empty, and consists of ASCII letters, digits and the characters in `symbols`.
pub(super) fn check_word<'t>(noun: &str, text: &'t str, symbols: &str) -> Result<&'t str> {
    if !text.is_empty() && text.chars().all(|c| c.is_ascii_alphanumeric() || symbols.contains(c)) {
        return Ok(text);
    }
    let others = match symbols {
        "" => String::new(),
        symbols => format!(", or one of `{symbols}`"),
    };
    Err(Error::message(format!(
        "invalid {noun} {text:?}: expected letters and digits{others}"
    )))
}

/// Checks that `text` is one line.
pub(super) fn check_line<'t>(noun: &str, text: &'t str) -> Result<&'t str> {
    match text.contains(char::is_control) {
        true => Err(Error::message(format!(
            "invalid {noun} {text:?}: expected one line without control characters"
        ))),
        false => Ok(text),
    }
}

pub(super) fn check_port(port: u16) -> Result<u16> {
    match port {
        0 => Err(Error::message("invalid port 0: expected 1-65535")),
        port => Ok(port),
    }
}

/// Parses an IP address with an optional prefix length. Returns the address and the length.
pub(super) fn parse_network(text: &str) -> Result<(IpAddr, u8)> {
    let network = mesos_iac_core::internal::parse_network(text);
    network
        .map(|network| (network.addr(), network.prefix_len()))
        .ok_or_else(|| {
            Error::message(format!(
                "invalid network {text:?}: expected an IP address or a range such as 10.0.0.0/24"
            ))
        })
}
