//! Address and login of a host, and the options of a connection.

use std::path::PathBuf;
use std::time::Duration;

use super::error::TransportError;
use crate::model::Fingerprint;
use crate::words::{FORBIDDEN_IN_ADDRESSES, FORBIDDEN_IN_LOGINS, check_ssh_parameter};

/// Address and login of a host.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Target {
    /// Name of the host in the definition. Known-hosts files may list the host under this name.
    pub host: String,
    /// IP address (IPv6 without brackets) or DNS name.
    pub address: String,
    /// Port of the SSH server. `None` uses the default of the transport: 22, or the port in `ssh_config`.
    pub port: Option<u16>,
    /// Login user. `None` uses the default of the transport: `root`, or the user in `ssh_config`.
    pub user: Option<String>,
    /// Host keys that are pinned in the definition. If the list is not empty, the host must present one of these keys.
    /// Pinned keys override the known-hosts files, but a key that those files revoke is still rejected.
    pub host_keys: Vec<Fingerprint>,
}

/// SSH settings that depend on the local user and machine. The command-line interface fills them in, because the
/// library reads neither environment variables nor the home directory.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SshOptions {
    /// Known-hosts files. The command `trust` appends to the first file. Missing files count as empty.
    pub known_hosts: Vec<PathBuf>,
    /// Private key files, in the order in which they are tried.
    pub identities: Vec<PathBuf>,
    /// Socket of the SSH agent.
    pub agent_socket: Option<PathBuf>,
    /// Total time limit for connecting. It covers name resolution, TCP connection, handshake and login.
    pub connect_timeout: Duration,
    /// Path of the `ssh` program that [`Method::OpenSsh`] runs.
    pub openssh_program: PathBuf,
    /// Configuration file that the OpenSSH client reads instead of the user's and the system's `ssh_config`.
    pub openssh_config: Option<PathBuf>,
    /// `true` if a new connection is required, even if OpenSSH could share an existing one.
    pub fresh_connection: bool,
}

/// Keys that may be used to log in.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum LoginKeys {
    /// The keys in the configured key files, and all keys of the SSH agent.
    #[default]
    All,
    /// Only the keys of the configured key files. The SSH agent is used only if it holds one of these keys.
    Named,
}

/// An SSH implementation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
pub enum Method {
    /// libssh2 inside this process. This is the fastest method.
    #[default]
    Libssh2,
    /// The user's OpenSSH client, with one process per command. Supports everything in `ssh_config`, including
    /// `ProxyCommand`, hardware keys, Kerberos and shared connections.
    OpenSsh,
}

impl Target {
    /// Checks that host, address and login are safe on a command line and in a known-hosts file.
    ///
    /// # Errors
    /// [`TransportError::Target`] if the port is 0, or if the host name, address or login is invalid. A value is
    /// invalid if it is empty, is longer than 255 bytes, or starts with `-`. White space, brackets, control characters,
    /// non-ASCII characters and shell metacharacters are also rejected.
    pub fn validate(&self) -> Result<(), TransportError> {
        for (label, value, forbidden) in [
            ("host name", self.host.as_str(), &[':', '%', '@'][..]),
            ("address", &self.address, FORBIDDEN_IN_ADDRESSES),
            ("login", self.login(), FORBIDDEN_IN_LOGINS),
        ] {
            check_ssh_parameter(value, forbidden).map_err(|reason| invalid_target_error(label, value, reason))?;
        }
        if self.port == Some(0) {
            return Err(invalid_target_error("port", "0", "expected 1 to 65535"));
        }
        Ok(())
    }

    /// Returns the login user, or `root` if none is set. Does not read `ssh_config`, which may override that default.
    #[must_use]
    pub fn login(&self) -> &str {
        self.user.as_deref().unwrap_or("root")
    }

    /// Returns the port, or 22 if none is set. Does not read `ssh_config`, which may override that default.
    #[must_use]
    pub fn ssh_port(&self) -> u16 {
        self.port.unwrap_or(22)
    }

    /// Returns address and port for messages: `192.0.2.1:22`, `[2001:db8::1]:22`.
    #[must_use]
    pub fn endpoint(&self) -> String {
        if self.address.contains(':') {
            format!("[{}]:{}", self.address, self.ssh_port())
        } else {
            format!("{}:{}", self.address, self.ssh_port())
        }
    }
}

fn invalid_target_error(label: &'static str, value: &str, reason: &'static str) -> TransportError {
    TransportError::Target {
        what: label,
        value: value.to_owned(),
        why: reason,
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;

    pub(in super::super) fn target(host: &str, address: &str, port: u16) -> Target {
        Target {
            host: host.to_owned(),
            address: address.to_owned(),
            port: Some(port),
            user: None,
            host_keys: Vec::new(),
        }
    }

    #[test]
    fn accepts_names_and_addresses() {
        for (host, address) in [
            ("backend-0-0", "10.1.255.254"),
            ("zk1.example.org", "zk1.example.org"),
            ("a_b", "2001:db8::1"),
            ("link-local", "fe80::1%eth0"),
        ] {
            target(host, address, 22).validate().unwrap();
        }
    }

    #[test]
    fn rejects_leading_dash_and_shell_characters() {
        for bad in [
            "",
            "-oProxyCommand=touch",
            "a b",
            "a\tb",
            "a\nb",
            "a\u{7f}",
            "a\u{1b}[2J",
            "$(reboot)",
            "`reboot`",
            "a;b",
            "a|b",
            "a'b",
            "a\"b",
            "a\\b",
            "[::1]",
            "*",
            "a,b",
            "#a",
            "a/b",
            "ho\u{202e}st",
            "b\u{fc}cher",
            &"a".repeat(256),
        ] {
            assert!(target("host", bad, 22).validate().is_err(), "address {bad:?}");
            assert!(target(bad, "192.0.2.1", 22).validate().is_err(), "host {bad:?}");
            let mut login = target("host", "192.0.2.1", 22);
            login.user = Some(bad.to_owned());
            assert!(login.validate().is_err(), "login {bad:?}");
        }
        assert!(target("host", "192.0.2.1", 0).validate().is_err());
        assert!(target("a:b", "192.0.2.1", 22).validate().is_err());
        assert!(target("a", "root@192.0.2.1", 22).validate().is_err());
    }

    #[test]
    fn endpoint_puts_ipv6_address_in_brackets() {
        assert_eq!(target("h", "192.0.2.1", 22).endpoint(), "192.0.2.1:22");
        assert_eq!(target("h", "::1", 2222).endpoint(), "[::1]:2222");
    }
}
