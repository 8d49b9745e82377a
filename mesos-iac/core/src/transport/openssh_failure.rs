//! Interprets the error output of the OpenSSH client after it exits with status 255.
//!
//! The client reports errors only as English sentences on standard error, and this module searches for those sentences.
//! The remote command writes to the same stream. A command that exits with 255 and prints such a sentence is therefore
//! mistaken for a failed connection.

use std::path::PathBuf;

use super::error::{Attempt, HostKeyError, Stage, TransportError, printable};
use super::known_hosts::Place;
use super::target::{SshOptions, Target};
use crate::model::Fingerprint;

/// Converts the client's messages into an error. `output` is the last part of the client's standard error.
pub(super) fn parse_transport_error(target: &Target, options: &SshOptions, output: &str) -> TransportError {
    let (host, endpoint) = (target.host.clone(), target.endpoint());
    let line_with = |part: &str| output.lines().find(|line| line.contains(part)).map(printable);
    let any_line = |parts: &[&str]| parts.iter().find_map(|part| line_with(part));
    if let Some(error) = parse_host_key_error(target, options, output) {
        return error.into();
    }
    if let Some(why) = line_with("Could not resolve hostname") {
        let address = target.address.clone();
        return TransportError::Resolve { host, address, why };
    }
    if any_line(&["Connection timed out", "Operation timed out"]).is_some() {
        let is_banner = output.contains("during banner exchange");
        return TransportError::TimedOut {
            host,
            endpoint,
            stage: if is_banner {
                Stage::Identification
            } else {
                Stage::Connect
            },
            after: options.connect_timeout,
        };
    }
    if let Some(why) = line_with("ssh: connect to host") {
        return TransportError::Connect { host, endpoint, why };
    }
    if let Some(reason) = any_line(&[
        "Permission denied (",
        "Too many authentication failures",
        "No more authentication",
    ]) {
        return TransportError::Authentication {
            host,
            endpoint,
            user: target
                .user
                .clone()
                .unwrap_or_else(|| "the user in ssh_config".to_owned()),
            tried: vec![Attempt {
                with: "all keys offered by `ssh`".to_owned(),
                outcome: reason,
            }],
        };
    }
    if let Some(why) = any_line(&[
        "client_loop: ",
        "Timeout, server ",
        "closed by remote host.",
        "packet_write_wait",
        "packet_write_poll",
        "mux_client_",
    ]) {
        return TransportError::Lost { host, why };
    }
    if let Some(why) = any_line(&[
        "kex_exchange_identification",
        "banner exchange",
        "Unable to negotiate",
        "Bad remote protocol version",
        "ssh_dispatch_run_fatal",
        "Connection closed by",
        "Connection reset by",
        "Received disconnect from",
    ]) {
        return TransportError::Handshake { host, endpoint, why };
    }
    match output.lines().rev().map(str::trim).find(|line| !line.is_empty()) {
        Some(last) => TransportError::OpenSsh {
            host,
            program: options.openssh_program.clone(),
            why: printable(last),
        },
        None => TransportError::Lost {
            host,
            why: format!(
                "{} ended with status 255 and no message: the connection broke, or a signal killed the command",
                options.openssh_program.display()
            ),
        },
    }
}

fn parse_host_key_error(target: &Target, options: &SshOptions, output: &str) -> Option<HostKeyError> {
    let (host, endpoint) = (target.host.clone(), target.endpoint());
    if output.contains("REVOKED HOST KEY DETECTED") || output.contains("is marked as revoked") {
        return Some(HostKeyError::Revoked {
            host,
            endpoint,
            presented: None,
            place: None,
        });
    }
    let is_changed = output.contains("REMOTE HOST IDENTIFICATION HAS CHANGED");
    let is_unknown = output.contains(" host key is known for ") || output.contains("Host key verification failed");
    if !is_changed && !is_unknown {
        return None;
    }
    if !target.host_keys.is_empty() {
        return Some(HostKeyError::NotPinned {
            host,
            endpoint,
            presented: Vec::new(),
            pinned: target.host_keys.clone(),
        });
    }
    if is_changed {
        return Some(HostKeyError::Changed {
            host,
            endpoint,
            presented: find_fingerprint(output),
            presented_type: None,
            expected: Vec::new(),
            place: find_known_key_location(output),
        });
    }
    Some(HostKeyError::Unknown {
        host,
        endpoint,
        presented: None,
        searched: options.known_hosts.clone(),
        authority: None,
    })
}

/// Extracts the fingerprint of the presented key from the client's warning about a changed host key. The fingerprint is
/// on its own line, which starts with `SHA256:` and ends with a period.
fn find_fingerprint(output: &str) -> Option<Fingerprint> {
    output
        .lines()
        .find_map(|line| line.trim().strip_suffix('.')?.parse().ok())
}

/// Extracts the location of the known key from the client's message `Offending ED25519 key in FILE:LINE`.
fn find_known_key_location(output: &str) -> Option<Place> {
    output.lines().find_map(|line| {
        let (_, place) = line.trim().strip_prefix("Offending ")?.split_once(" key in ")?;
        let (file, line) = place.rsplit_once(':')?;
        Some(Place {
            file: PathBuf::from(file),
            line: line.parse().ok()?,
        })
    })
}

#[cfg(test)]
pub(super) mod tests {
    use std::time::Duration;

    use super::super::target::tests::target;
    use super::*;

    pub(in crate::transport) fn options() -> SshOptions {
        SshOptions {
            known_hosts: vec!["/known_hosts".into()],
            identities: Vec::new(),
            agent_socket: None,
            connect_timeout: Duration::from_secs(5),
            openssh_program: "ssh".into(),
            openssh_config: None,
            fresh_connection: false,
        }
    }

    fn parse_client_error(output: &str) -> TransportError {
        parse_transport_error(&target("zk1", "192.0.2.1", 22), &options(), output)
    }

    #[test]
    fn recognizes_messages_of_the_client() {
        for (output, kind) in [
            (
                "ssh: Could not resolve hostname nowhere: Name or service not known\r\n",
                "resolve",
            ),
            (
                "ssh: connect to host 192.0.2.1 port 22: Connection refused\r\n",
                "connect",
            ),
            ("ssh: connect to host 192.0.2.1 port 22: No route to host", "connect"),
            (
                "ssh: connect to host 192.0.2.1 port 22: Connection timed out",
                "timed-out",
            ),
            (
                "Connection timed out during banner exchange\r\nConnection to 1 port 2 timed out",
                "timed-out",
            ),
            (
                "No ED25519 host key is known for a and you have requested strict checking.",
                "host-key",
            ),
            ("root@192.0.2.1: Permission denied (publickey).", "authentication"),
            (
                "Received disconnect from 192.0.2.1 port 22:2: Too many authentication failures",
                "authentication",
            ),
            (
                "kex_exchange_identification: Connection closed by remote host",
                "handshake",
            ),
            ("Connection reset by 192.0.2.1 port 22", "handshake"),
            (
                "Unable to negotiate with 192.0.2.1 port 22: no matching cipher found.",
                "handshake",
            ),
            ("Connection to 192.0.2.1 closed by remote host.", "lost"),
            ("client_loop: send disconnect: Broken pipe", "lost"),
            ("/tmp/config: line 1: Bad configuration option: frobnicate", "openssh"),
            ("", "lost"),
            (" \r\n", "lost"),
        ] {
            assert_eq!(parse_client_error(output).kind(), kind, "{output:?}");
        }
    }

    #[test]
    fn changed_key_error_has_fingerprint_and_line() {
        let output = "\
@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@\r
@    WARNING: REMOTE HOST IDENTIFICATION HAS CHANGED!     @\r
@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@@\r
The fingerprint for the ED25519 key sent by the remote host is\r
SHA256:+DiY3wvvV6TuJJhbpZisF/zLDA0zPMSvHdkr4UvCOqU.\r
Please contact your system administrator.\r
Offending ED25519 key in /home/me/.ssh/known_hosts:7\r
Host key verification failed.\r
";
        let error = parse_client_error(output);
        assert_eq!(
            error.to_string(),
            "cannot verify zk1 at 192.0.2.1:22: the host key SHA256:+DiY3wvvV6TuJJhbpZisF/zLDA0zPMSvHdkr4UvCOqU \
             differs from the known key at /home/me/.ssh/known_hosts:7"
        );
        assert!(error.hint().unwrap().contains("/home/me/.ssh/known_hosts:7"));
    }

    #[test]
    fn unknown_key_error_includes_the_pinned_key() {
        let mut target = target("zk1", "192.0.2.1", 22);
        let pin = "SHA256:+DiY3wvvV6TuJJhbpZisF/zLDA0zPMSvHdkr4UvCOqU";
        target.host_keys = vec![pin.parse().unwrap()];
        let output = "No ED25519 host key is known for 192.0.2.1 and you have requested strict checking.";
        let error = parse_transport_error(&target, &options(), output);
        assert!(error.to_string().contains(pin), "{error}");
    }

    #[test]
    fn escapes_control_characters() {
        let error = parse_client_error("something \u{1b}[2J new");
        assert!(!error.to_string().contains('\u{1b}'));
    }
}
