//! Tests of logins with key files and with ssh-agent.

use std::fs;
use std::os::unix::net::UnixListener;
use std::process::{Command, Stdio};
use std::time::{Duration, Instant};

use mesos_iac::transport::{Attempt, Method, Session, SshOptions, Target, TransportError};

use super::agent::SshAgent;
use super::server::{SSH_CLIENTS, Sshd, current_user, generate_key, generate_key_with, on_ssh_thread, try_connect};

fn login_attempts(error: TransportError) -> Vec<Attempt> {
    match error {
        TransportError::Authentication { tried, .. } => tried,
        other => panic!("{other}"),
    }
}

#[test]
fn all_key_types_and_formats_are_accepted() {
    let sshd = Sshd::start();
    sshd.trust("ed25519");
    for (kind, arguments) in [
        ("ed25519", &["-N", ""][..]),
        ("ecdsa", &["-N", ""]),
        ("rsa", &["-N", ""]),
        ("rsa", &["-N", "", "-m", "PEM"]),
        ("rsa", &["-N", "", "-m", "PKCS8"]),
        ("ecdsa", &["-N", "", "-m", "PEM"]),
    ] {
        let path = sshd.path("key");
        fs::remove_file(&path).ok();
        fs::remove_file(sshd.path("key.pub")).ok();
        generate_key_with(kind, &path, arguments);
        fs::copy(sshd.path("key.pub"), sshd.path("authorized_keys")).unwrap();
        // Remove the public key file, because the login must work with the private key alone.
        fs::remove_file(sshd.path("key.pub")).unwrap();
        let options = SshOptions {
            identities: vec![sshd.path("missing"), path],
            ..sshd.options()
        };
        on_ssh_thread(async || {
            for method in SSH_CLIENTS {
                let outcome = try_connect(method, &sshd.target(), &options).await;
                assert!(
                    outcome.is_ok(),
                    "{kind} {arguments:?} {method:?}: {}",
                    outcome.unwrap_err()
                );
            }
        });
    }
}

#[test]
fn login_error_includes_attempted_keys() {
    let sshd = Sshd::start();
    sshd.trust("ed25519");
    generate_key("ed25519", &sshd.path("wrong"));
    let options = SshOptions {
        identities: vec![sshd.path("wrong"), sshd.path("missing"), sshd.path("known_hosts")],
        ..sshd.options()
    };
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let error = try_connect(method, &sshd.target(), &options).await.unwrap_err();
            assert!(
                error.to_string().starts_with("cannot log in to testhost at 127.0.0.1:"),
                "{error}"
            );
            let tried = login_attempts(error);
            if method == Method::Libssh2 {
                let tried: Vec<String> = tried.iter().map(ToString::to_string).collect();
                assert_eq!(tried.len(), 3, "{tried:?}");
                assert!(tried[1].contains("No such file"), "{tried:?}");
                assert!(tried[2].contains("not a private key"), "{tried:?}");
            }
        }
    });
}

#[test]
fn encrypted_key_requires_ssh_agent() {
    let sshd = Sshd::start();
    sshd.trust("ed25519");
    let key = sshd.path("encrypted");
    generate_key("ed25519", &key);
    fs::copy(sshd.path("encrypted.pub"), sshd.path("authorized_keys")).unwrap();
    let agent = SshAgent::start(sshd.path(".").as_path());
    agent.add_key(&key);
    let status = Command::new("ssh-keygen")
        .args(["-q", "-p", "-P", "", "-N", "a passphrase", "-f"])
        .arg(&key)
        .stdout(Stdio::null())
        .status()
        .unwrap();
    assert!(status.success());
    on_ssh_thread(async || {
        let alone = SshOptions {
            identities: vec![key.clone()],
            ..sshd.options()
        };
        let error = try_connect(Method::Libssh2, &sshd.target(), &alone).await.unwrap_err();
        assert!(error.to_string().contains("a passphrase is required"), "{error}");
        assert!(error.hint().unwrap().contains("ssh-add"));
        let with_agent = SshOptions {
            agent_socket: Some(agent.socket.clone()),
            ..alone
        };
        for method in SSH_CLIENTS {
            try_connect(method, &sshd.target(), &with_agent).await.unwrap();
        }
    });
}

#[test]
fn ssh_agent_works_without_key_files() {
    let sshd = Sshd::start();
    sshd.trust("ed25519");
    let agent = SshAgent::start(sshd.path(".").as_path());
    for kind in ["ed25519", "ecdsa", "rsa"] {
        generate_key(kind, &sshd.path(kind));
        agent.add_key(&sshd.path(kind));
    }
    let options = SshOptions {
        identities: Vec::new(),
        agent_socket: Some(agent.socket.clone()),
        ..sshd.options()
    };
    for kind in ["ed25519", "ecdsa", "rsa"] {
        fs::copy(sshd.path(&format!("{kind}.pub")), sshd.path("authorized_keys")).unwrap();
        on_ssh_thread(async || {
            for method in SSH_CLIENTS {
                try_connect(method, &sshd.target(), &options).await.unwrap();
            }
        });
    }
}

#[test]
fn other_agent_keys_do_not_prevent_login() {
    let sshd = Sshd::start_with_config("MaxAuthTries 3");
    sshd.trust("ed25519");
    let agent = SshAgent::start(sshd.path(".").as_path());
    for number in 0..8 {
        let key = sshd.path(&format!("other{number}"));
        generate_key("ed25519", &key);
        agent.add_key(&key);
    }
    let options = SshOptions {
        agent_socket: Some(agent.socket.clone()),
        ..sshd.options()
    };
    on_ssh_thread(async || try_connect(Method::Libssh2, &sshd.target(), &options).await).unwrap();
    agent.add_key(&sshd.path("id_ed25519"));
    on_ssh_thread(async || try_connect(Method::Libssh2, &sshd.target(), &options).await).unwrap();
}

#[test]
fn broken_agent_does_not_prevent_login() {
    let sshd = Sshd::start();
    sshd.trust("ed25519");
    let silent = sshd.path("silent");
    let _listener = UnixListener::bind(&silent).unwrap();
    for socket in [silent, sshd.path("missing"), sshd.path("known_hosts")] {
        let options = SshOptions {
            agent_socket: Some(socket.clone()),
            ..sshd.options()
        };
        let started = Instant::now();
        on_ssh_thread(async || try_connect(Method::Libssh2, &sshd.target(), &options).await).unwrap();
        assert!(started.elapsed() < Duration::from_secs(60), "the login hangs");
        let without_files = SshOptions {
            identities: Vec::new(),
            ..options
        };
        let error =
            on_ssh_thread(async || try_connect(Method::Libssh2, &sshd.target(), &without_files).await).unwrap_err();
        assert!(error.to_string().contains(&socket.display().to_string()), "{error}");
    }
}

#[test]
fn ssh_config_provides_defaults() {
    let sshd = Sshd::start();
    sshd.trust("ed25519");
    let (port, user) = (sshd.address().port(), current_user());
    fs::write(
        sshd.path("ssh_config"),
        format!("Host 127.0.0.1\n  Port {port}\n  User {user}\n"),
    )
    .unwrap();
    let defaults = Target {
        port: None,
        user: None,
        ..sshd.target()
    };
    let explicit = Target {
        user: Some("nobody-of-this-name".to_owned()),
        ..defaults.clone()
    };
    on_ssh_thread(async || {
        let session = Session::connect(Method::OpenSsh, &defaults, &sshd.options())
            .await
            .unwrap();
        assert!(session.exec("true").await.unwrap().wait().await.unwrap().success());
        // A user set in the `Target` overrides the one in `ssh_config`.
        let session = Session::connect(Method::OpenSsh, &explicit, &sshd.options())
            .await
            .unwrap();
        let refused = session.exec("true").await.unwrap().wait().await.unwrap_err();
        assert!(refused.to_string().contains("as nobody-of-this-name"), "{refused}");
    });
}
