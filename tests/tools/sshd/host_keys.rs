//! Tests of host key verification.

use std::fs;

use mesos_iac::transport::{HostKeyError, Method, SshOptions, Target, TransportError, append, entry, scan_host_key};

use super::server::{SSH_CLIENTS, Sshd, on_ssh_thread, try_connect};

/// Returns a short label for the result of a connection attempt, such as `accepted` or `revoked`.
fn describe_outcome(outcome: Result<(), TransportError>) -> &'static str {
    match outcome {
        Ok(()) => "accepted",
        Err(TransportError::HostKey(error)) => match *error {
            HostKeyError::Unknown { .. } => "unknown",
            HostKeyError::Changed { .. } => "changed",
            HostKeyError::Revoked { .. } => "revoked",
            HostKeyError::NotPinned { .. } => "not pinned",
        },
        Err(other) => panic!("{other}"),
    }
}

/// Connects with libssh2 and with OpenSSH, asserts that the outcomes are equal, and returns that outcome. Also asserts
/// that no login is attempted if the host key is rejected.
fn connect_with_both_clients(sshd: &Sshd, target: &Target, options: &SshOptions) -> &'static str {
    let [first, second] = SSH_CLIENTS.map(|method| {
        let before = sshd.log().matches("userauth-request").count();
        let outcome = describe_outcome(on_ssh_thread(async || try_connect(method, target, options).await));
        let after = sshd.log().matches("userauth-request").count();
        assert_eq!(outcome == "accepted", after > before, "{method:?}: {outcome}");
        outcome
    });
    assert_eq!(first, second);
    first
}

fn write_known_hosts(sshd: &Sshd, text: &str) {
    fs::write(sshd.path("known_hosts"), text).unwrap();
}

#[test]
fn known_hosts_file_determines_accepted_keys() {
    let sshd = Sshd::start();
    let port = sshd.address().port();
    let key = |kind: &str| {
        let key = sshd.host_key(kind);
        format!("{} {}", key.key_type(), key.base64())
    };
    let other = {
        let path = sshd.path("other");
        super::server::generate_key("ed25519", &path);
        let key = super::server::read_public_key(&sshd.path("other.pub"));
        format!("{} {}", key.key_type(), key.base64())
    };
    for (text, expected) in [
        (String::new(), "unknown"),
        (format!("[127.0.0.1]:{port} {}\n", key("ed25519")), "accepted"),
        (format!("[testhost]:{port} {}\n", key("ed25519")), "accepted"),
        (format!("testhost {}\n", key("ed25519")), "accepted"),
        (format!("127.0.0.* {}\n", key("ed25519")), "accepted"),
        // The server has several host keys, so the client must request the type that `known_hosts` lists.
        (format!("[127.0.0.1]:{port} {}\n", key("rsa")), "accepted"),
        (format!("[127.0.0.1]:{port} {}\n", key("ecdsa")), "accepted"),
        (format!("[127.0.0.1]:{port} {other}\n"), "changed"),
        (format!("[otherhost]:{port} {}\n", key("ed25519")), "unknown"),
        (format!("*,!*127.0.0.1* {}\n", key("ed25519")), "unknown"),
        (
            format!("@revoked * {}\n[127.0.0.1]:{port} {0}\n", key("ed25519")),
            "revoked",
        ),
        (
            format!("@revoked testhost {}\n[127.0.0.1]:{port} {0}\n", key("ed25519")),
            "revoked",
        ),
        (
            format!("@revoked 127.0.0.1 {}\ntesthost {0}\n", key("ed25519")),
            "revoked",
        ),
        (format!("@cert-authority * {}\n", key("ed25519")), "unknown"),
    ] {
        write_known_hosts(&sshd, &text);
        assert_eq!(
            connect_with_both_clients(&sshd, &sshd.target(), &sshd.options()),
            expected,
            "{text}"
        );
    }
}

#[test]
fn hashed_host_names_are_matched() {
    let sshd = Sshd::start();
    sshd.trust("ed25519");
    let status = std::process::Command::new("ssh-keygen")
        .args(["-q", "-H", "-f"])
        .arg(sshd.path("known_hosts"))
        .status()
        .unwrap();
    assert!(status.success());
    assert!(fs::read_to_string(sshd.path("known_hosts")).unwrap().starts_with("|1|"));
    assert_eq!(
        connect_with_both_clients(&sshd, &sshd.target(), &sshd.options()),
        "accepted"
    );
}

#[test]
fn pinned_keys_override_known_hosts() {
    let sshd = Sshd::start();
    let other = Sshd::start();
    let pinned = |pins: &[(&Sshd, &str)]| Target {
        host_keys: pins.iter().map(|(of, kind)| of.fingerprint(kind)).collect(),
        ..sshd.target()
    };
    for known in [false, true] {
        if known {
            sshd.trust("ed25519");
        }
        let decide = |pins: &[(&Sshd, &str)]| connect_with_both_clients(&sshd, &pinned(pins), &sshd.options());
        assert_eq!(decide(&[(&sshd, "ed25519")]), "accepted");
        assert_eq!(decide(&[(&other, "ed25519"), (&sshd, "ed25519")]), "accepted");
        assert_eq!(decide(&[(&other, "ed25519")]), "not pinned");
        assert_eq!(decide(&[(&other, "rsa"), (&other, "ecdsa")]), "not pinned");
    }
    let key = sshd.host_key("ed25519");
    write_known_hosts(&sshd, &format!("@revoked * {} {}\n", key.key_type(), key.base64()));
    assert_eq!(
        describe_outcome(on_ssh_thread(async || {
            try_connect(Method::Libssh2, &pinned(&[(&sshd, "ed25519")]), &sshd.options()).await
        })),
        "revoked"
    );
}

#[test]
fn pinned_key_of_any_type_is_accepted() {
    let sshd = Sshd::start();
    for kind in ["rsa", "ecdsa"] {
        let target = Target {
            host_keys: vec![sshd.fingerprint(kind)],
            ..sshd.target()
        };
        let connect_with = |method| on_ssh_thread(async || try_connect(method, &target, &sshd.options()).await);
        assert_eq!(describe_outcome(connect_with(Method::Libssh2)), "accepted", "{kind}");
        // Unlike libssh2, OpenSSH asks the server for its RSA or ECDSA key only if `known_hosts` lists that key. The
        // first attempt therefore gets a key of another type. The second gets the pinned key, because `sshd.trust` adds
        // it to `known_hosts`.
        assert_eq!(describe_outcome(connect_with(Method::OpenSsh)), "not pinned", "{kind}");
        sshd.trust(kind);
        assert_eq!(describe_outcome(connect_with(Method::OpenSsh)), "accepted", "{kind}");
    }
}

#[test]
fn host_key_error_includes_key_and_location() {
    let sshd = Sshd::start();
    let port = sshd.address().port();
    let known = sshd.host_key("ed25519");
    on_ssh_thread(async || {
        let refused = try_connect(Method::Libssh2, &sshd.target(), &sshd.options())
            .await
            .unwrap_err();
        let text = refused.to_string();
        assert!(text.contains(&known.fingerprint().to_string()), "{text}");
        assert!(refused.hint().unwrap().contains("trust testhost"));
        let other_server = Sshd::start();
        let line = entry(&sshd.target(), &other_server.host_key("ed25519"));
        write_known_hosts(&sshd, &format!("# a comment\n{line}\n"));
        let place = format!("{}:2", sshd.path("known_hosts").display());
        for method in SSH_CLIENTS {
            let refused = try_connect(method, &sshd.target(), &sshd.options()).await.unwrap_err();
            let text = refused.to_string();
            assert!(text.contains(&known.fingerprint().to_string()), "{text}");
            assert!(text.contains(&place), "{text}");
            assert!(
                text.starts_with(&format!("cannot verify testhost at 127.0.0.1:{port}: ")),
                "{text}"
            );
        }
    });
}

#[test]
fn invalid_known_hosts_file_is_an_error() {
    let sshd = Sshd::start();
    sshd.trust("ed25519");
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let options = SshOptions {
                known_hosts: vec![sshd.path("known_hosts"), "/".into()],
                ..sshd.options()
            };
            let error = try_connect(method, &sshd.target(), &options).await.unwrap_err();
            assert_eq!(error.kind(), "known-hosts", "{error}");
        }
        let text = fs::read_to_string(sshd.path("known_hosts")).unwrap();
        write_known_hosts(&sshd, &format!("{text}@revoked * junk\n"));
        for method in SSH_CLIENTS {
            let error = try_connect(method, &sshd.target(), &sshd.options()).await.unwrap_err();
            assert_eq!(error.kind(), "known-hosts", "{error}");
        }
    });
}

#[test]
fn trusted_key_is_accepted() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        let key = scan_host_key(&sshd.target(), &sshd.options()).await.unwrap();
        assert_eq!(key, sshd.host_key("ed25519"));
        assert!(!sshd.log().contains("userauth-request"));
        assert!(append(&sshd.path("known_hosts"), &sshd.target(), &key).unwrap());
        for method in SSH_CLIENTS {
            try_connect(method, &sshd.target(), &sshd.options()).await.unwrap();
        }
    });
}

#[test]
fn host_certificate_is_not_requested() {
    let sshd = Sshd::start();
    super::server::generate_key("ed25519", &sshd.path("ca"));
    let status = std::process::Command::new("ssh-keygen")
        .args(["-q", "-h", "-I", "testhost", "-n", "127.0.0.1,testhost", "-s"])
        .arg(sshd.path("ca"))
        .arg(sshd.path("host_ed25519.pub"))
        .status()
        .unwrap();
    assert!(status.success());
    // This server has a host certificate as well as plain host keys. The libssh2 transport cannot verify certificates,
    // so it must ask for a plain key.
    let with_certificate = Sshd::start_with_config(&format!(
        "HostKey {0}\nHostCertificate {0}-cert.pub",
        sshd.path("host_ed25519").display()
    ));
    let target = Target {
        host_keys: vec![sshd.fingerprint("ed25519"), with_certificate.fingerprint("ed25519")],
        ..with_certificate.target()
    };
    on_ssh_thread(async || try_connect(Method::Libssh2, &target, &with_certificate.options()).await).unwrap();
}
