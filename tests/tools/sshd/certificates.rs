//! Tests of SSH login with user certificates.

use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

use mesos_iac::transport::{Method, SshConfig, SshOptions};
use tempfile::TempDir;

use super::agent::SshAgent;
use super::server::{SSH_CLIENTS, Sshd, current_user, generate_key, on_ssh_thread, try_connect};

/// A certificate authority and an SSH server. The server accepts only keys that this authority has certified.
struct CertificateAuthority {
    directory: TempDir,
    sshd: Sshd,
}

impl CertificateAuthority {
    fn new() -> Self {
        let directory = TempDir::new().unwrap();
        let key = directory.path().join("authority");
        generate_key("ed25519", &key);
        let sshd = Sshd::start_with_config(&format!("TrustedUserCAKeys {}.pub", key.display()));
        sshd.trust("ed25519");
        fs::write(sshd.path("authorized_keys"), "").unwrap();
        Self { directory, sshd }
    }

    /// Generates a key, and writes a certificate for it to the same directory. Returns the path of the key.
    fn issue_certified_key(&self, kind: &str, arguments: &[&str]) -> PathBuf {
        let key = self.sshd.path(&format!("certified_{kind}"));
        generate_key(kind, &key);
        let status = Command::new("ssh-keygen")
            .args(["-q", "-I", "test", "-n", &current_user(), "-s"])
            .arg(self.directory.path().join("authority"))
            .args(arguments)
            .arg(key.with_extension("pub"))
            .status()
            .unwrap();
        assert!(status.success());
        key
    }

    fn options_with_key(&self, key: &Path) -> SshOptions {
        SshOptions {
            identities: vec![key.to_owned()],
            ..self.sshd.options()
        }
    }
}

#[test]
fn certificate_beside_the_key_is_used() {
    let authority = CertificateAuthority::new();
    for kind in ["ed25519", "ecdsa", "rsa"] {
        let options = authority.options_with_key(&authority.issue_certified_key(kind, &[]));
        on_ssh_thread(async || {
            for method in SSH_CLIENTS {
                let outcome = try_connect(method, &authority.sshd.target(), &options).await;
                assert!(outcome.is_ok(), "{kind} {method:?}: {}", outcome.unwrap_err());
            }
        });
    }
}

#[test]
fn encrypted_certified_key_uses_ssh_agent() {
    log_in_through_agent(true);
}

#[test]
fn fresh_certificate_joins_the_key_in_the_agent() {
    log_in_through_agent(false);
}

fn log_in_through_agent(has_certificate: bool) {
    let authority = CertificateAuthority::new();
    let agent = SshAgent::start(authority.directory.path());
    for kind in ["ed25519", "ecdsa", "rsa"] {
        let key = authority.issue_certified_key(kind, &[]);
        // The agent does not get the certificate of a copy.
        let copy = key.with_extension("copy");
        fs::copy(&key, &copy).unwrap();
        agent.add_key(if has_certificate { &key } else { &copy });
        let status = Command::new("ssh-keygen")
            .args(["-q", "-p", "-P", "", "-N", "a passphrase", "-f"])
            .arg(&key)
            .stdout(Stdio::null())
            .status()
            .unwrap();
        assert!(status.success());
        let options = SshOptions {
            agent_socket: Some(agent.socket.clone()),
            ..authority.options_with_key(&key)
        };
        let config = SshConfig::new(Some(Path::new("none")), None).unwrap();
        on_ssh_thread(async || {
            for method in SSH_CLIENTS {
                let route = config.route(method, &authority.sshd.target(), &options).unwrap();
                let session = route.log_in(method).await.unwrap();
                let outcome = session.exec("true").await.unwrap().capture(b"", 0).await;
                assert!(outcome.is_ok(), "{kind} {method:?}: {}", outcome.unwrap_err());
            }
        });
    }
}

#[test]
fn expired_certificate_is_named_in_error() {
    let authority = CertificateAuthority::new();
    let options = authority.options_with_key(&authority.issue_certified_key("ed25519", &["-V", "20200101:20200102"]));
    let error =
        on_ssh_thread(async || try_connect(Method::Libssh2, &authority.sshd.target(), &options).await).unwrap_err();
    assert!(
        error
            .to_string()
            .contains("certified_ed25519-cert.pub (the certificate has expired)"),
        "{error}"
    );
    assert!(error.hint().unwrap().contains("renew the certificate"));
}
