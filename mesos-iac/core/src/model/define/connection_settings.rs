//! Validates the SSH connection settings of a host: addresses, logins, ports and host keys.

use crate::model::Fingerprint;
use crate::words::{FORBIDDEN_IN_ADDRESSES, FORBIDDEN_IN_LOGINS, HostName, check_ssh_parameter};
use std::net::{Ipv4Addr, Ipv6Addr};

/// The error for an invalid connection setting: a message and a hint.
pub(crate) struct InvalidConnectionSetting {
    pub(crate) message: String,
    pub(crate) hint: &'static str,
}

/// Checks that the text is an IP address or a DNS name. Text that consists only of digits and dots must be a valid IPv4
/// address.
pub(crate) fn check_address(text: &str) -> Result<(), InvalidConnectionSetting> {
    let is_valid = if text.contains(':') {
        let address = text.split('%').next().unwrap_or_default();
        address.parse::<Ipv6Addr>().is_ok() && check_ssh_parameter(text, FORBIDDEN_IN_ADDRESSES).is_ok()
    } else if text.chars().all(|c| c.is_ascii_digit() || c == '.') {
        text.parse::<Ipv4Addr>().is_ok()
    } else {
        HostName::new(text).is_ok()
    };
    if is_valid {
        return Ok(());
    }
    Err(InvalidConnectionSetting {
        message: format!("invalid address {text:?}: expected an IP address or a DNS name without a port"),
        hint: "set the SSH port with `.port(…)`",
    })
}

/// Rejects text that is not a login name.
pub(crate) fn check_login(text: &str) -> Result<(), InvalidConnectionSetting> {
    check_ssh_parameter(text, FORBIDDEN_IN_LOGINS).map_err(|reason| InvalidConnectionSetting {
        message: format!("invalid login {text:?}: {reason}"),
        hint: "use the plain name of a user on the host",
    })
}

/// Rejects port 0.
pub(crate) fn check_port(port: u16) -> Result<(), InvalidConnectionSetting> {
    if port > 0 {
        return Ok(());
    }
    Err(InvalidConnectionSetting {
        message: "invalid port 0: expected 1-65535".to_owned(),
        hint: "omit the port if the SSH server uses the default, 22",
    })
}

/// Parses the fingerprint of a host key.
pub(crate) fn parse_host_key(text: &str) -> Result<Fingerprint, InvalidConnectionSetting> {
    text.parse().map_err(|_| InvalidConnectionSetting {
        message: format!("invalid host key fingerprint {text:?}: expected `SHA256:` and 43 base64 characters"),
        hint: "run `ssh-keygen -l -f FILE` or `trust HOST` to see the fingerprint",
    })
}
