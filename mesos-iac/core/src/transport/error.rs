//! Errors that occur on connections to hosts.

use std::fmt;
use std::path::PathBuf;
use std::time::Duration;

use super::host_key::HostKey;
use super::known_hosts::{KnownHostsError, Place, Record};
use crate::model::Fingerprint;
use crate::words::visible;

/// An error in connecting to a host or using the connection. [`hint`](Self::hint) suggests the user's next step. Every
/// variant makes the host count as unreachable.
#[derive(Debug, thiserror::Error)]
pub enum TransportError {
    /// The target's address, user or another field is invalid, or could be mistaken for a command-line option.
    #[error("invalid {what} {value:?}: {why}")]
    Target {
        /// Name of the invalid field, such as `address`.
        what: &'static str,
        /// Invalid value.
        value: String,
        /// Reason why the value is invalid.
        why: &'static str,
    },
    /// An option is invalid.
    #[error("invalid SSH option {what}: {why}")]
    Options {
        /// Name of the option.
        what: &'static str,
        /// Reason why the option is invalid.
        why: String,
    },
    /// The host name does not resolve to an address.
    #[error("cannot resolve address {address:?} of {host}: {why}")]
    Resolve {
        /// Name of the host in the definition.
        host: String,
        /// Address of the host.
        address: String,
        /// Error message from the name lookup.
        why: String,
    },
    /// The TCP connection failed.
    #[error("cannot connect to {host} at {endpoint}: {why}")]
    Connect {
        /// Name of the host in the definition.
        host: String,
        /// Address and port.
        endpoint: String,
        /// Reason, such as a refused connection.
        why: String,
    },
    /// The SSH handshake failed.
    #[error("cannot complete the SSH handshake with {host} at {endpoint}: {why}")]
    Handshake {
        /// Name of the host in the definition.
        host: String,
        /// Address and port.
        endpoint: String,
        /// Reason why the handshake failed.
        why: String,
    },
    /// The host key could not be verified. Nothing was sent to the host.
    #[error(transparent)]
    HostKey(Box<HostKeyError>),
    /// A known-hosts file is unreadable or invalid.
    #[error(transparent)]
    KnownHosts(#[from] KnownHostsError),
    /// The server accepted none of the login keys.
    #[error("cannot log in to {host} at {endpoint} as {user}: {}", format_key_list(tried))]
    Authentication {
        /// Name of the host in the definition.
        host: String,
        /// Address and port.
        endpoint: String,
        /// Login user.
        user: String,
        /// Failed login attempts, in the order in which they were made.
        tried: Vec<Attempt>,
    },
    /// The server did not start the command.
    #[error("cannot start a command on {host}: {why}")]
    Exec {
        /// Name of the host in the definition.
        host: String,
        /// Reason why the command did not start.
        why: String,
    },
    /// The connection broke, or the end of a command was never reported.
    #[error("disconnected from {host}: {why}")]
    Lost {
        /// Name of the host in the definition.
        host: String,
        /// Reason for the disconnection.
        why: String,
    },
    /// The connection timeout expired.
    #[error("cannot {stage} {host} at {endpoint}: timed out after {} s", after.as_secs_f64())]
    TimedOut {
        /// Name of the host in the definition.
        host: String,
        /// Address and port.
        endpoint: String,
        /// Step that was in progress.
        stage: Stage,
        /// Time limit that expired.
        after: Duration,
    },
    /// The OpenSSH client exited before it could connect. Used if no other variant describes the cause.
    #[error("cannot reach {host} with {}: {why}", program.display())]
    OpenSsh {
        /// Name of the host in the definition.
        host: String,
        /// Path of the `ssh` program.
        program: PathBuf,
        /// Last line that the client printed.
        why: String,
    },
    /// An in-process session was opened outside [`run_on_ssh_thread`](super::run_on_ssh_thread).
    #[error("cannot open an in-process SSH session outside the SSH thread")]
    NotOnSshThread,
}

/// Error for a host key that could not be verified. In each variant, `presented` is `None` or empty if OpenSSH did not
/// report the key.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub enum HostKeyError {
    /// The host has no key in any known-hosts file, and no pinned key in the definition.
    #[error("cannot verify {host} at {endpoint}: unknown host key{}", key_suffix(presented.as_ref()))]
    Unknown {
        /// Name of the host in the definition.
        host: String,
        /// Address and port.
        endpoint: String,
        /// Key that the host presented.
        presented: Option<HostKey>,
        /// Known-hosts files that were searched.
        searched: Vec<PathBuf>,
        /// Location of a `@cert-authority` line that covers the host. The built-in SSH client cannot use this line,
        /// because it does not support host certificates.
        authority: Option<Place>,
    },
    /// The presented key differs from the keys that the known-hosts files list for the host.
    #[error(
        "cannot verify {host} at {endpoint}: the host key{} differs from the known key{}",
        type_and_fingerprint_suffix(presented_type.as_ref(), presented.as_ref()),
        known_keys_suffix(expected, place.as_ref())
    )]
    Changed {
        /// Name of the host in the definition.
        host: String,
        /// Address and port.
        endpoint: String,
        /// Fingerprint of the key that the host presented.
        presented: Option<Fingerprint>,
        /// Type of the key that the host presented.
        presented_type: Option<String>,
        /// Keys that the known-hosts files list for the host.
        expected: Vec<Record>,
        /// Location of the first known-hosts line with a key for the host.
        place: Option<Place>,
    },
    /// A known-hosts file revokes the key.
    #[error(
        "cannot verify {host} at {endpoint}: the host key{} is revoked{}",
        key_suffix(presented.as_ref()),
        place_suffix(place.as_ref())
    )]
    Revoked {
        /// Name of the host in the definition.
        host: String,
        /// Address and port.
        endpoint: String,
        /// Key that the host presented.
        presented: Option<HostKey>,
        /// Line that revokes the key.
        place: Option<Place>,
    },
    /// The presented key is not among the keys that the definition pins.
    #[error("cannot verify {host} at {endpoint}: {}", describe_pin_mismatch(presented, pinned))]
    NotPinned {
        /// Name of the host in the definition.
        host: String,
        /// Address and port.
        endpoint: String,
        /// Keys that the host presented. Empty if OpenSSH did not report them.
        presented: Vec<HostKey>,
        /// Pinned fingerprints.
        pinned: Vec<Fingerprint>,
    },
}

/// An attempt to log in with one credential.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Attempt {
    /// Credential that was tried: the path of a file, or a description of a key in the SSH agent.
    pub with: String,
    /// Result of the attempt, or the reason why the credential was not used.
    pub outcome: String,
}

/// Prints `CREDENTIAL (OUTCOME)`.
impl fmt::Display for Attempt {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} ({})", self.with, self.outcome)
    }
}

/// A step of connecting to a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Stage {
    /// Resolving the host name.
    Resolve,
    /// Opening the TCP connection.
    Connect,
    /// Waiting for the SSH version line of the server.
    Identification,
    /// Exchanging keys, including the host key.
    Handshake,
    /// Logging in.
    Authentication,
}

impl fmt::Display for Stage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Resolve => "resolve the address of",
            Self::Connect => "connect to",
            Self::Identification => "get an SSH greeting from",
            Self::Handshake => "exchange keys with",
            Self::Authentication => "log in to",
        })
    }
}

impl From<HostKeyError> for TransportError {
    fn from(error: HostKeyError) -> Self {
        Self::HostKey(Box::new(error))
    }
}

impl TransportError {
    /// Returns a stable name for the kind of failure, such as `timed-out`. Machine-readable reports use this name.
    #[must_use]
    pub fn kind(&self) -> &'static str {
        match self {
            Self::Target { .. } | Self::Options { .. } | Self::NotOnSshThread => "usage",
            Self::Resolve { .. } => "resolve",
            Self::Connect { .. } => "connect",
            Self::Handshake { .. } => "handshake",
            Self::HostKey(_) => "host-key",
            Self::KnownHosts(_) => "known-hosts",
            Self::Authentication { .. } => "authentication",
            Self::Exec { .. } => "exec",
            Self::Lost { .. } => "lost",
            Self::TimedOut { .. } => "timed-out",
            Self::OpenSsh { .. } => "openssh",
        }
    }

    /// Returns a hint that tells the user how to fix the error, or `None` if the error has no hint.
    #[must_use]
    pub fn hint(&self) -> Option<String> {
        Some(match self {
            Self::Target { .. } => "correct the host in the definition".to_owned(),
            Self::Options { .. } => "correct the path on the command line".to_owned(),
            Self::Resolve { host, .. } if host.contains(JUMP_HOST_SEPARATOR) => {
                "correct ProxyJump, or the HostName of the jump host, in the SSH configuration".to_owned()
            }
            Self::Connect { endpoint, why, .. } if why.starts_with(NOT_FORWARDED_PREFIX) => {
                format!("check that the jump host can reach {endpoint}, and that its AllowTcpForwarding permits this")
            }
            Self::Resolve { host, address, .. } => {
                format!("set an IP address for {host} in the definition, or add {address} to DNS")
            }
            Self::Connect { endpoint, .. } => {
                format!("check that the host is running and that an SSH server listens on {endpoint}")
            }
            Self::Handshake { why, .. } if why == BLOCKED_MESSAGE => {
                "wait and try again; failed or too many logins cause this, see \
                 PerSourcePenalties and MaxStartups of the server"
                    .to_owned()
            }
            Self::Handshake { .. } => "check that the port belongs to an SSH server".to_owned(),
            Self::HostKey(error) => error.hint(),
            Self::KnownHosts(KnownHostsError::Line { place, .. }) => format!("correct or delete the line {place}"),
            Self::KnownHosts(KnownHostsError::Unreadable { file, .. } | KnownHostsError::Unwritable { file, .. }) => {
                format!("make {} a file that you can read and write", file.display())
            }
            Self::Authentication { user, tried, .. } => return Some(authentication_hint(user, tried)),
            Self::Exec { .. } => {
                "check MaxSessions and ForceCommand in the configuration of the SSH server: the server rejects \
                 further sessions or this command"
                    .to_owned()
            }
            Self::Lost { .. } => {
                "check the network and run the command again; `apply` continues where it stopped".to_owned()
            }
            Self::TimedOut {
                stage: Stage::Identification,
                ..
            } => "check the port: its server does not speak SSH, or is overloaded".to_owned(),
            Self::TimedOut { .. } => "check the network, or increase `--connect-timeout`".to_owned(),
            Self::OpenSsh { host, .. } => format!("run `ssh {host}` to see more"),
            Self::NotOnSshThread => return None,
        })
    }
}

impl HostKeyError {
    /// Returns a hint that tells the user what to do next.
    #[must_use]
    pub fn hint(&self) -> String {
        let (Self::Unknown { host, .. }
        | Self::Changed { host, .. }
        | Self::Revoked { host, .. }
        | Self::NotPinned { host, .. }) = self;
        // For an error on a jump host, `host` reads like "zk1's jump host bastion". Keep only "zk1", because
        // `trust zk1` also covers the jump hosts of zk1.
        let host = host.split(JUMP_HOST_SEPARATOR).next().unwrap_or(host);
        match self {
            Self::Unknown { authority: None, .. } => {
                format!("run `trust {host}` and compare the fingerprint with the one on the console of the host")
            }
            Self::Unknown {
                authority: Some(place), ..
            } => format!("give the host a certificate of the authority at {place}, or run `trust {host}`"),
            Self::Changed { place, .. } => format!(
                "find out why the host key changed: someone may be intercepting the connection. If the host was \
                 reinstalled, delete {} and run `trust {host}`",
                place.as_ref().map_or_else(
                    || "its old key from the known-hosts file".to_owned(),
                    |place| format!("its old key at {place}")
                )
            ),
            Self::Revoked { .. } => {
                "do not log in: others may have a copy of this host key and intercept the connection".to_owned()
            }
            Self::NotPinned { .. } => format!(
                "find out why the host key changed: someone may be intercepting the connection. If the host was \
                 reinstalled, correct the pinned key of {host} in the definition"
            ),
        }
    }
}

/// Separator between the names of a host and its jump host in error messages, as in `web-1's jump host gate`.
pub(super) const JUMP_HOST_SEPARATOR: &str = "'s jump host ";

/// Prefix of the error text for a connection that a jump host did not forward.
pub(super) const NOT_FORWARDED_PREFIX: &str = "the jump host did not forward the connection";

/// Text of [`Attempt::outcome`] if the server accepts a key, but requires another login method in addition.
pub(super) const KEY_IS_NOT_ENOUGH: &str = "accepted, but the server also requires another login method";

/// Prefix of [`Attempt::with`] if the SSH agent is unusable or has no keys.
pub(super) const SSH_AGENT_PREFIX: &str = "the SSH agent at";

fn authentication_hint(user: &str, tried: &[Attempt]) -> String {
    let has_outcome = |part: &str| tried.iter().any(|attempt| attempt.outcome.contains(part));
    if has_outcome(KEY_IS_NOT_ENOUGH) {
        "check AuthenticationMethods in the configuration of the SSH server: a key must be enough to log in".to_owned()
    } else if has_outcome("passphrase") || has_outcome("not in the SSH agent") {
        "add the key to the SSH agent with `ssh-add`".to_owned()
    } else if has_outcome("certificate has expired") {
        "renew the certificate, which your SSH certificate authority issues".to_owned()
    } else if has_outcome("Too many authentication failures") {
        "choose the right key with `--identity FILE`: the SSH agent offers too many others first".to_owned()
    } else if tried.iter().all(|attempt| attempt.with.starts_with(SSH_AGENT_PREFIX)) {
        "load a key into a running SSH agent with `ssh-add`, or choose a private key with `--identity`".to_owned()
    } else {
        format!("add your public key to ~/.ssh/authorized_keys of {user} on the host")
    }
}

fn format_key_list<T: fmt::Display>(items: &[T]) -> String {
    if items.is_empty() {
        return "no key available".to_owned();
    }
    let texts: Vec<String> = items.iter().map(ToString::to_string).collect();
    texts.join(", ")
}

fn key_suffix(key: Option<&HostKey>) -> String {
    key.map_or_else(String::new, |key| format!(" {key}"))
}

fn type_and_fingerprint_suffix(key_type: Option<&String>, fingerprint: Option<&Fingerprint>) -> String {
    let key_type = key_type.map_or_else(String::new, |text| format!(" {text}"));
    let fingerprint = fingerprint.map_or_else(String::new, |print| format!(" {print}"));
    key_type + &fingerprint
}

fn known_keys_suffix(expected: &[Record], place: Option<&Place>) -> String {
    if expected.is_empty() {
        return place_suffix(place);
    }
    let records: Vec<String> = expected
        .iter()
        .map(|record| format!("{} at {}", record.key, record.place))
        .collect();
    format!(": {}", records.join(", "))
}

fn place_suffix(place: Option<&Place>) -> String {
    place.map_or_else(String::new, |place| format!(" at {place}"))
}

fn describe_pin_mismatch(presented: &[HostKey], pinned: &[Fingerprint]) -> String {
    let pinned = format_key_list(pinned);
    if presented.is_empty() {
        format!("the host key differs from the definition: expected {pinned}")
    } else {
        format!(
            "the host key {} differs from the definition: expected {pinned}",
            format_key_list(presented)
        )
    }
}

/// Converts text that a host sent into one line that is safe to print. Escapes control characters, and cuts the text
/// after 300 characters.
pub(super) fn printable(text: &str) -> String {
    const MAX_LENGTH: usize = 300;
    let text = text.trim();
    let mut line = visible(&text.chars().take(MAX_LENGTH).collect::<String>());
    if text.chars().nth(MAX_LENGTH).is_some() {
        line.push('…');
    }
    line
}

/// The reason for a connection that OpenSSH closes before its greeting, with a short text.
pub(super) const BLOCKED_MESSAGE: &str = "the SSH server blocks this address for a while";

#[cfg(test)]
mod tests {
    use super::super::host_key::tests::key;
    use super::*;

    #[test]
    fn errors_have_messages_and_hints() {
        let (host, endpoint) = ("zk1".to_owned(), "192.0.2.1:22".to_owned());
        let attempt = |with: &str, outcome: &str| Attempt {
            with: with.to_owned(),
            outcome: outcome.to_owned(),
        };
        let errors = [
            TransportError::Authentication {
                host: host.clone(),
                endpoint: endpoint.clone(),
                user: "root".to_owned(),
                tried: vec![attempt("/id", "refused"), attempt("/id2", "encrypted")],
            },
            TransportError::Authentication {
                host: host.clone(),
                endpoint: endpoint.clone(),
                user: "root".to_owned(),
                tried: Vec::new(),
            },
            TransportError::TimedOut {
                host: host.clone(),
                endpoint: endpoint.clone(),
                stage: Stage::Identification,
                after: Duration::from_millis(1500),
            },
            HostKeyError::Unknown {
                host,
                endpoint,
                presented: Some(key("ssh-ed25519", 1)),
                searched: Vec::new(),
                authority: None,
            }
            .into(),
        ];
        let texts: Vec<String> = errors.iter().map(ToString::to_string).collect();
        let fingerprint = key("ssh-ed25519", 1).fingerprint();
        assert_eq!(
            texts,
            [
                "cannot log in to zk1 at 192.0.2.1:22 as root: /id (refused), /id2 (encrypted)".to_owned(),
                "cannot log in to zk1 at 192.0.2.1:22 as root: no key available".to_owned(),
                "cannot get an SSH greeting from zk1 at 192.0.2.1:22: timed out after 1.5 s".to_owned(),
                format!("cannot verify zk1 at 192.0.2.1:22: unknown host key ssh-ed25519 {fingerprint}"),
            ]
        );
        assert!(errors.iter().all(|error| error.hint().is_some()));
    }

    #[test]
    fn host_output_is_escaped_and_shortened() {
        assert_eq!(printable(" a\u{1b}[31mb\r\nc "), "a\\u{1b}[31mb\\u{d}\\u{a}c");
        assert_eq!(printable("a\u{202e}b"), "a\\u{202e}b");
        assert_eq!(printable(&"x".repeat(1000)).chars().count(), 301);
    }
}
