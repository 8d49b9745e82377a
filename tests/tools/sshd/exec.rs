//! Tests of remote commands, covering their output, exit status and concurrent execution.

use std::time::Duration;

use mesos_iac::transport::{Channel, ExitStatus, Method, Session, TransportError};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

use super::server::{SSH_CLIENTS, Sshd, on_ssh_thread};

const MEGABYTE: usize = 1 << 20;

async fn run(session: &Session, command: &str) -> (String, String, ExitStatus) {
    let captured = session
        .exec(command)
        .await
        .unwrap()
        .capture(b"", MEGABYTE)
        .await
        .unwrap();
    (
        String::from_utf8(captured.stdout).unwrap(),
        String::from_utf8(captured.stderr).unwrap(),
        captured.status,
    )
}

#[test]
fn exec_returns_outputs_and_status() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let session = sshd.open_session(method).await;
            let (stdout, stderr, status) = run(&session, "echo out; echo err >&2; exit 3").await;
            assert_eq!((stdout.as_str(), stderr.as_str()), ("out\n", "err\n"), "{method:?}");
            assert_eq!(status, ExitStatus::exited(3), "{method:?}");
            assert_eq!(run(&session, "exit 254").await.2.code, Some(254), "{method:?}");
            assert!(!run(&session, "-V").await.2.success(), "{method:?}");
            session.close().await;
        }
    });
}

#[test]
fn exec_reports_fatal_signal() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        let session = sshd.open_session(Method::Libssh2).await;
        let (_, _, status) = run(&session, "kill -KILL $$").await;
        assert_eq!(status, ExitStatus::signalled("KILL"));
        assert!(!status.success());
        // With OpenSSH, a killed command is reported as a lost connection. The `ssh` program exits with the same status
        // in both cases, so the transport cannot tell them apart.
        let session = sshd.open_session(Method::OpenSsh).await;
        let channel = session.exec("kill -KILL $$").await.unwrap();
        assert!(matches!(channel.wait().await, Err(TransportError::Lost { .. })));
    });
}

#[test]
fn stdin_is_closed_by_shutdown_or_drop() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let session = sshd.open_session(method).await;
            let mut channel = session.exec("cat; echo end").await.unwrap();
            channel.stdin.write_all(b"in ").await.unwrap();
            channel.stdin.shutdown().await.unwrap();
            let mut text = String::new();
            channel.stdout.read_to_string(&mut text).await.unwrap();
            assert_eq!(text, "in end\n", "{method:?}");
            assert!(channel.wait().await.unwrap().success());

            let Channel {
                stdin,
                mut stdout,
                stderr,
                exit,
            } = session.exec("cat; echo end").await.unwrap();
            drop((stdin, stderr));
            text.clear();
            stdout.read_to_string(&mut text).await.unwrap();
            assert_eq!(text, "end\n", "{method:?}");
            assert!(exit.wait().await.unwrap().success());
        }
    });
}

#[test]
fn stdin_works_after_outputs_are_closed() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let session = sshd.open_session(method).await;
            let file = sshd.path(&format!("{method:?}"));
            let command = format!("exec >&- 2>&-; cat > {}; exit 4", file.display());
            let Channel {
                mut stdin,
                mut stdout,
                mut stderr,
                exit,
            } = session.exec(&command).await.unwrap();
            let mut nothing = Vec::new();
            stdout.read_to_end(&mut nothing).await.unwrap();
            // The remote command has closed its standard error, but only libssh2 reports the end of that stream. The
            // `ssh` program keeps the stream open, so reading to the end would hang.
            if method == Method::Libssh2 {
                stderr.read_to_end(&mut nothing).await.unwrap();
            }
            let waiting = tokio::task::spawn_local(exit.wait());
            tokio::time::sleep(Duration::from_millis(100)).await;
            stdin.write_all(b"late").await.unwrap();
            stdin.shutdown().await.unwrap();
            assert_eq!(waiting.await.unwrap().unwrap().code, Some(4), "{method:?}");
            assert_eq!(std::fs::read(&file).unwrap(), b"late", "{method:?}");
        }
    });
}

#[test]
fn unread_input_does_not_block() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        let input = vec![b'x'; 20 << 20];
        for method in SSH_CLIENTS {
            let session = sshd.open_session(method).await;
            let channel = session.exec("echo done").await.unwrap();
            let captured = channel.capture(&input, MEGABYTE).await.unwrap();
            assert_eq!(captured.stdout, b"done\n", "{method:?}");
            assert!(captured.status.success(), "{method:?}");
            // `echo` exited without reading its input. The session must still be able to run another command.
            assert_eq!(run(&session, "echo more").await.0, "more\n", "{method:?}");
        }
    });
}

#[test]
fn concurrent_commands_get_their_own_outputs() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let session = std::rc::Rc::new(sshd.open_session(method).await);
            let rounds = if method == Method::Libssh2 { 12 } else { 1 };
            for round in 0..rounds {
                let tasks: Vec<_> = (0..16)
                    .map(|number| {
                        let session = session.clone();
                        tokio::task::spawn_local(async move {
                            let command = format!("head -c {number}00000 /dev/zero; cat >&2; exit {number}");
                            let channel = session.exec(&command).await?;
                            channel.capture(number.to_string().as_bytes(), 2 * MEGABYTE).await
                        })
                    })
                    .collect();
                for (number, task) in (0..16).zip(tasks) {
                    let captured = task.await.unwrap().unwrap();
                    assert_eq!(captured.status.code, Some(number), "{method:?}, round {round}");
                    assert_eq!(captured.stdout.len(), usize::try_from(number).unwrap() * 100_000);
                    assert_eq!(captured.stderr, number.to_string().into_bytes());
                }
            }
        }
    });
}

#[test]
fn session_is_usable_after_channel_is_dropped() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let session = sshd.open_session(method).await;
            for command in ["yes", "cat", "sleep 30", "yes >&2", "cat /dev/zero | tee /dev/stderr"] {
                let mut channel = session.exec(command).await.unwrap();
                // Drop the channel in the middle of a write and a read.
                let (large_input, mut buffer) = (vec![b'x'; MEGABYTE], vec![0; MEGABYTE]);
                let busy = async {
                    tokio::join!(
                        channel.stdin.write_all(&large_input),
                        channel.stdout.read_exact(&mut buffer)
                    )
                };
                tokio::time::timeout(Duration::from_millis(30), busy).await.ok();
                drop(channel);
                assert_eq!(run(&session, "echo next").await.0, "next\n", "{method:?}: {command}");
            }
        }
    });
}

#[test]
fn session_limit_is_reported() {
    let sshd = Sshd::start_with_config("MaxSessions 2");
    on_ssh_thread(async || {
        let session = sshd.open_session(Method::Libssh2).await;
        let first = session.exec("cat").await.unwrap();
        let second = session.exec("cat").await.unwrap();
        let refused = session.exec("cat").await.err().unwrap();
        assert!(matches!(refused, TransportError::Exec { .. }), "{refused}");
        assert!(refused.hint().unwrap().contains("MaxSessions"));
        assert!(first.wait().await.unwrap().success());
        assert!(second.wait().await.unwrap().success());
        assert_eq!(run(&session, "echo again").await.0, "again\n");
    });
}

#[test]
fn channel_survives_dropped_session() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let session = sshd.open_session(method).await;
            let mut channel = session.exec("cat").await.unwrap();
            drop(session);
            tokio::time::sleep(Duration::from_millis(200)).await;
            channel.stdin.write_all(b"still here").await.unwrap();
            let mut text = [0; 10];
            channel.stdout.read_exact(&mut text).await.unwrap();
            assert_eq!(&text, b"still here", "{method:?}");
            assert!(channel.wait().await.unwrap().success(), "{method:?}");
        }
    });
}

#[test]
fn host_crash_is_reported_as_lost_connection() {
    for method in SSH_CLIENTS {
        let mut sshd = Sshd::start();
        on_ssh_thread(async || {
            let session = sshd.open_session(method).await;
            let mut reading = session.exec("echo ready; cat").await.unwrap();
            let mut writing = session.exec("echo ready; cat > /dev/null").await.unwrap();
            reading.stdout.read_exact(&mut [0; 6]).await.unwrap();
            writing.stdout.read_exact(&mut [0; 6]).await.unwrap();
            sshd.crash();
            let lost = |error: TransportError| assert!(matches!(error, TransportError::Lost { .. }), "{error:?}");
            lost(reading.wait().await.unwrap_err());
            lost(writing.capture(&vec![0; 20 << 20], 0).await.unwrap_err());
            if method == Method::Libssh2 {
                lost(session.exec("true").await.err().unwrap());
            }
        });
    }
}

#[test]
fn invalid_commands_are_rejected() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        for method in SSH_CLIENTS {
            let session = sshd.open_session(method).await;
            for command in ["", "a\0b"] {
                let refused = session.exec(command).await.err().unwrap();
                assert!(matches!(refused, TransportError::Exec { .. }), "{method:?}");
            }
        }
    });
}

#[test]
fn timeout_closes_stdin_of_the_command() {
    let sshd = Sshd::start();
    on_ssh_thread(async || {
        let second = Duration::from_secs(1);
        for method in SSH_CLIENTS {
            let session = sshd.open_session(method).await;
            let run = async |command: &str, time_out, grace| {
                let channel = session.exec(command).await.unwrap();
                channel.capture_within(time_out, grace, MEGABYTE).await.unwrap()
            };
            let (captured, is_in_time) = run("echo out; exit 3", 60 * second, second).await.unwrap();
            assert_eq!(
                (captured.stdout.as_slice(), is_in_time),
                (&b"out\n"[..], true),
                "{method:?}"
            );
            assert_eq!(captured.status, ExitStatus::exited(3), "{method:?}");
            let (captured, is_in_time) = run("echo out; cat; exit 4", second, 60 * second).await.unwrap();
            assert_eq!(
                (captured.stdout.as_slice(), is_in_time),
                (&b"out\n"[..], false),
                "{method:?}"
            );
            assert_eq!(captured.status, ExitStatus::exited(4), "{method:?}");
            assert_eq!(run("sleep 30", second, second).await, None, "{method:?}");
        }
    });
}
