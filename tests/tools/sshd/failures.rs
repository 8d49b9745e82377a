//! Tests of unreachable hosts and misbehaving servers. A failing connection must not block the thread that all SSH
//! sessions share.

use std::io::{Read as _, Write as _};
use std::net::SocketAddr;
use std::path::PathBuf;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::thread;
use std::time::{Duration, Instant};

use mesos_iac::transport::{Method, Session, SshOptions, Stage, Target, TransportError, scan_host_key};

use super::impostor::start_tcp_server;
use super::server::{SSH_CLIENTS, Sshd, free_port, on_ssh_thread, try_connect};

fn options() -> SshOptions {
    SshOptions {
        known_hosts: Vec::new(),
        identities: Vec::new(),
        agent_socket: None,
        connect_timeout: Duration::from_secs(2),
        openssh_program: PathBuf::from("ssh"),
        openssh_config: Some(PathBuf::from("/dev/null")),
        fresh_connection: false,
    }
}

fn target_at(address: SocketAddr) -> Target {
    Target {
        host: "testhost".to_owned(),
        address: address.ip().to_string(),
        port: Some(address.port()),
        user: Some("nobody".to_owned()),
        host_keys: Vec::new(),
    }
}

/// Returns the error from connecting to `address`. Also asserts that a concurrent connection to a working server
/// succeeds.
fn connection_error(method: Method, address: SocketAddr) -> TransportError {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        let other = tokio::task::spawn_local({
            sshd.trust("ed25519");
            let (target, options) = (sshd.target(), sshd.options());
            async move { try_connect(method, &target, &options).await.unwrap() }
        });
        let started = Instant::now();
        let error = try_connect(method, &target_at(address), &options()).await.unwrap_err();
        assert!(started.elapsed() < Duration::from_secs(60), "the connection hangs");
        other.await.unwrap();
        error
    })
}

#[test]
fn closed_port_is_reported() {
    for method in SSH_CLIENTS {
        let error = connection_error(method, ([127, 0, 0, 1], free_port()).into());
        assert_eq!(error.kind(), "connect", "{error}");
        assert!(error.to_string().contains("Connection refused"), "{error}");
        assert!(error.hint().is_some());
    }
}

#[test]
fn silent_server_times_out() {
    let address = start_tcp_server(|connection| {
        thread::sleep(Duration::from_secs(60));
        drop(connection);
        Ok(())
    });
    for method in SSH_CLIENTS {
        let error = connection_error(method, address);
        let silent = matches!(
            error,
            TransportError::TimedOut {
                stage: Stage::Identification,
                ..
            }
        );
        assert!(silent, "{method:?}: {error:?}");
    }
}

#[test]
fn stalled_server_does_not_block_other_connections() {
    const STALL: Duration = Duration::from_secs(60);
    let sshd = Sshd::start();
    sshd.trust("ed25519");

    for greeting in ["", "\n", "SSH-2.0-x\r\n"] {
        let address = start_tcp_server(move |mut connection| {
            connection.write_all(greeting.as_bytes())?;
            thread::sleep(STALL);
            Ok(())
        });
        for method in SSH_CLIENTS {
            on_ssh_thread(async || {
                let patient = SshOptions {
                    connect_timeout: STALL,
                    ..options()
                };
                let stalled = async move { drop(try_connect(method, &target_at(address), &patient).await) };
                let stalled = tokio::task::spawn_local(stalled);

                try_connect(method, &sshd.target(), &sshd.options()).await.unwrap();
                assert!(!stalled.is_finished(), "{method:?}, {greeting:?}");
            });
        }
    }
}

#[test]
fn disconnect_during_handshake_is_reported() {
    for word in ["", "bye\n", "SSH-2.0-x\r\n", "SSH-2.0"] {
        let address = start_tcp_server(move |mut connection| connection.write_all(word.as_bytes()));
        for method in SSH_CLIENTS {
            let error = connection_error(method, address);
            assert_eq!(error.kind(), "handshake", "{method:?}, {word:?}: {error}");
        }
    }
}

#[test]
fn other_protocols_are_reported() {
    for word in [
        "HTTP/1.1 400 Bad Request\r\n\r\n",
        "\n",
        "\0\u{1}\u{2}",
        "SSH-1.5-x\n",
        "SSH-2.0-x\r\ngarbage",
    ] {
        for repeated in [false, true] {
            let address = start_tcp_server(move |mut connection| {
                connection.write_all(word.as_bytes())?;
                if !repeated {
                    return connection.read_exact(&mut vec![0; 100_000]);
                }
                loop {
                    connection.write_all(&word.as_bytes().repeat(1000))?;
                }
            });
            let error = connection_error(Method::Libssh2, address);
            let kind = error.kind();
            assert!(["handshake", "timed-out"].contains(&kind), "{word:?}: {error}");
            assert!(!error.to_string().contains(char::is_control), "{error:?}");
        }
    }
}

#[test]
fn unknown_host_name_is_reported() {
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let target = Target {
                // A DNS label of 64 characters is invalid, so no DNS server is queried.
                address: format!("{}.example", "x".repeat(64)),
                ..target_at(([127, 0, 0, 1], 22).into())
            };
            let error = try_connect(method, &target, &options()).await.unwrap_err();
            assert_eq!(error.kind(), "resolve", "{method:?}: {error}");
        }
    });
}

#[test]
fn missing_ssh_program_is_reported() {
    on_ssh_thread(async || {
        let options = SshOptions {
            openssh_program: PathBuf::from("/nonexistent/ssh"),
            ..options()
        };
        let error = try_connect(Method::OpenSsh, &target_at(([127, 0, 0, 1], 22).into()), &options)
            .await
            .unwrap_err();
        assert_eq!(error.kind(), "openssh", "{error}");
    });
}

#[test]
fn address_that_looks_like_an_option_is_rejected() {
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let target = Target {
                address: "-oProxyCommand=touch /tmp/owned".to_owned(),
                ..target_at(([127, 0, 0, 1], 22).into())
            };
            let error = try_connect(method, &target, &options()).await.unwrap_err();
            assert!(matches!(error, TransportError::Target { .. }), "{error}");
        }
    });
}

#[test]
fn libssh2_requires_the_ssh_thread() {
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    runtime.block_on(async {
        let target = target_at(([127, 0, 0, 1], 22).into());
        let refused = Session::connect(Method::Libssh2, &target, &options())
            .await
            .err()
            .unwrap();
        assert!(matches!(refused, TransportError::NotOnSshThread));
        let refused = scan_host_key(&target, &options()).await.unwrap_err();
        assert!(matches!(refused, TransportError::NotOnSshThread));
    });
}

#[test]
fn dropped_session_closes_hanging_connection() {
    let sshd = Sshd::start();
    let server = sshd.address();
    let is_closed = Arc::new(AtomicBool::new(false));
    let closed = Arc::clone(&is_closed);
    // Start a proxy that forwards the login and then goes silent.
    let address = start_tcp_server(move |client| {
        let upstream = std::net::TcpStream::connect(server)?;
        let (mut client_copy, mut server_copy) = (client.try_clone()?, upstream.try_clone()?);
        let open_until = Instant::now() + Duration::from_secs(2);
        thread::spawn(move || forward_until(&mut client_copy, &mut server_copy, open_until));
        let (mut client, mut upstream) = (client, upstream);
        forward_until(&mut upstream, &mut client, open_until);
        // Keep the socket open until the client closes it.
        client.set_read_timeout(None)?;
        while client.read(&mut [0; 4096])? > 0 {}
        closed.store(true, Ordering::SeqCst);
        Ok(())
    });
    let target = Target {
        host_keys: vec![sshd.fingerprint("ed25519")],
        port: Some(address.port()),
        ..sshd.target()
    };
    on_ssh_thread(async || {
        let session = Session::connect(Method::Libssh2, &target, &sshd.options())
            .await
            .unwrap();
        let channel = session.exec("cat").await.unwrap();
        tokio::time::sleep(Duration::from_millis(2500)).await;
        drop((channel, session));
        tokio::time::sleep(Duration::from_secs(3)).await;
        assert!(!is_closed.load(Ordering::SeqCst), "the connection was closed too early");
        tokio::time::sleep(Duration::from_secs(5)).await;
        assert!(is_closed.load(Ordering::SeqCst), "the connection is still open");
    });
}

fn forward_until(from: &mut std::net::TcpStream, to: &mut std::net::TcpStream, end: Instant) {
    let mut buffer = [0; 4096];
    from.set_read_timeout(Some(Duration::from_millis(50))).ok();
    while Instant::now() < end {
        if let Ok(length @ 1..) = from.read(&mut buffer) {
            to.write_all(&buffer[..length]).ok();
        }
    }
}
