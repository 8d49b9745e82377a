//! Tests that large transfers arrive intact in both directions, even over a slow network or during rekeying.

use std::net::SocketAddr;
use std::rc::Rc;

use mesos_iac::transport::{Channel, Method, Session, Target};
use sha2::{Digest as _, Sha256};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::impostor::start_slow_proxy;
use super::server::{SSH_CLIENTS, Sshd, on_ssh_thread};

const MEGABYTE: usize = 1 << 20;

/// Returns pseudorandom bytes. With uniform data, a lost or repeated packet could go unnoticed.
fn random_bytes(length: usize, seed: u64) -> Vec<u8> {
    let mut state = seed | 1;
    (0..length)
        .map(|_| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            state.to_le_bytes()[3]
        })
        .collect()
}

/// Sends `data` to a remote `cat` while reading its output, and asserts that the output equals `data`.
async fn assert_echoed_intact(session: &Session, data: &[u8]) {
    let Channel {
        mut stdin,
        mut stdout,
        stderr,
        exit,
    } = session.exec("cat").await.unwrap();
    drop(stderr);
    let mut received = Vec::new();
    let up = async {
        stdin.write_all(data).await.unwrap();
        stdin.shutdown().await.unwrap();
    };
    let ((), down) = tokio::join!(up, stdout.read_to_end(&mut received));
    down.unwrap();
    assert!(exit.wait().await.unwrap().success());
    assert!(
        received == data,
        "{} bytes sent, {} came back",
        data.len(),
        received.len()
    );
}

async fn connect_through_proxy(sshd: &Sshd, address: SocketAddr) -> Session {
    let target = Target {
        port: Some(address.port()),
        host_keys: vec![sshd.fingerprint("ed25519")],
        ..sshd.target()
    };
    Session::connect(Method::Libssh2, &target, &sshd.options())
        .await
        .unwrap()
}

#[test]
fn large_streams_arrive_intact() {
    let sshd = Sshd::start();
    let data = random_bytes(20 * MEGABYTE, 1);
    std::fs::write(sshd.path("data"), &data).unwrap();
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let session = sshd.open_session(method).await;
            let down = session
                .exec(&format!("cat {}", sshd.path("data").display()))
                .await
                .unwrap();
            let captured = down.capture(b"", 30 * MEGABYTE).await.unwrap();
            assert!(captured.stdout == data && !captured.truncated, "{method:?}");
            let up = session
                .exec("sha256sum")
                .await
                .unwrap()
                .capture(&data, 100)
                .await
                .unwrap();
            let sum: Vec<String> = Sha256::digest(&data).iter().map(|byte| format!("{byte:02x}")).collect();
            assert_eq!(up.stdout, format!("{}  -\n", sum.concat()).into_bytes(), "{method:?}");
            assert_echoed_intact(&session, &data).await;
            session.close().await;
        }
    });
}

#[test]
fn large_stdout_and_stderr_are_captured() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let session = sshd.open_session(method).await;
            let command = "head -c 8000000 /dev/zero & head -c 9000000 /dev/zero >&2; wait";
            let captured = session
                .exec(command)
                .await
                .unwrap()
                .capture(b"", 10 * MEGABYTE)
                .await
                .unwrap();
            assert_eq!(
                (captured.stdout.len(), captured.stderr.len()),
                (8_000_000, 9_000_000),
                "{method:?}"
            );
        }
    });
}

#[test]
fn concurrent_streams_arrive_intact() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        let session = Rc::new(sshd.open_session(Method::Libssh2).await);
        let tasks: Vec<_> = (0..8)
            .map(|seed| {
                let session = session.clone();
                tokio::task::spawn_local(async move {
                    assert_echoed_intact(&session, &random_bytes(3 * MEGABYTE, seed)).await;
                })
            })
            .collect();
        for task in tasks {
            task.await.unwrap();
        }
    });
}

#[test]
fn streams_survive_rekeying() {
    let sshd = Sshd::start_with_config("RekeyLimit 1M");
    on_ssh_thread(async || {
        let session = Rc::new(sshd.open_session(Method::Libssh2).await);
        let tasks: Vec<_> = (0..4)
            .map(|seed| {
                let session = session.clone();
                tokio::task::spawn_local(async move {
                    assert_echoed_intact(&session, &random_bytes(4 * MEGABYTE, seed)).await;
                })
            })
            .collect();
        for task in tasks {
            task.await.unwrap();
        }
        assert!(
            sshd.log().matches("rekey").count() > 3,
            "the session keys were not renewed"
        );
    });
}

#[test]
fn streams_survive_a_slow_network() {
    let sshd = Sshd::start();
    let proxy = start_slow_proxy(sshd.address(), 16 * 1024);
    on_ssh_thread(async || {
        let session = Rc::new(connect_through_proxy(&sshd, proxy).await);
        let tasks: Vec<_> = (0..6)
            .map(|seed| {
                let session = session.clone();
                tokio::task::spawn_local(async move {
                    for round in 0..3 {
                        // Vary the length, so that each input ends while other channels are still sending.
                        let length = 3 * MEGABYTE + usize::try_from(seed * 79_193 + round).unwrap();
                        assert_echoed_intact(&session, &random_bytes(length, seed)).await;
                    }
                })
            })
            .collect();
        for task in tasks {
            task.await.unwrap();
        }
    });
}

#[test]
fn other_channels_survive_cancelled_transfer() {
    let sshd = Sshd::start();
    let proxy = start_slow_proxy(sshd.address(), 32 * 1024);
    on_ssh_thread(async || {
        let session = Rc::new(connect_through_proxy(&sshd, proxy).await);
        let cancelling = {
            let session = session.clone();
            tokio::task::spawn_local(async move {
                for round in 0..40_u64 {
                    let mut channel = session.exec("cat").await.unwrap();
                    let data = random_bytes(MEGABYTE, round);
                    let pause = std::time::Duration::from_millis(round * 7 % 60);
                    tokio::time::timeout(pause, channel.stdin.write_all(&data)).await.ok();
                    tokio::time::timeout(pause, channel.stdout.read_exact(&mut [0; 5000]))
                        .await
                        .ok();
                    // The large write above may have timed out halfway. Follow it with a write of different data.
                    // Neither write may disturb the other channels.
                    tokio::time::timeout(pause, channel.stdin.write_all(b"short"))
                        .await
                        .ok();
                }
            })
        };
        for seed in 0..4 {
            assert_echoed_intact(&session, &random_bytes(8 * MEGABYTE, seed)).await;
        }
        cancelling.await.unwrap();
        assert_echoed_intact(&session, &random_bytes(100_000, 9)).await;
    });
}
