//! Checks the server's SSH version line before libssh2 reads it.
//!
//! libssh2 reads from the server until a line starts with `SSH-`, and does not return while input keeps arriving. A
//! host that sends endless data without such a line would therefore block the thread that all hosts share. To prevent
//! this, this module peeks at the first bytes, and hands the connection to libssh2 only if they contain a version line.

use std::io;
use std::time::Duration;

use tokio::io::Interest;
use tokio::net::TcpStream;

use super::error::{BLOCKED_MESSAGE, printable};

/// Maximum number of bytes to search for the version line. Servers may send other lines first (RFC 4253, section 4.2),
/// but no known server sends this much.
const MAX_GREETING_BYTES: usize = 8 * 1024;

/// Waits for the SSH version line of the server.
///
/// # Errors
/// The server sends no supported SSH version line. The error text gives the reason.
pub(super) async fn wait_for_version_line(stream: &TcpStream) -> Result<(), String> {
    let mut greeting = vec![0; MAX_GREETING_BYTES];
    let mut previous_length = 0;
    loop {
        let message = |error: io::Error| error.to_string();
        let ready = stream.ready(Interest::READABLE).await.map_err(message)?;
        let length = stream.peek(&mut greeting).await.map_err(message)?;
        match check_greeting(&greeting[..length]) {
            GreetingStatus::Ssh => return Ok(()),
            GreetingStatus::NoSsh(reason) => return Err(reason),
            GreetingStatus::Unfinished if length == 0 || (length == previous_length && ready.is_read_closed()) => {
                return Err(describe_early_close(&greeting[..length]));
            }
            // The greeting is incomplete, so more bytes must arrive. `stream.ready` cannot wait for them: it returns at
            // once, because `peek` left the earlier bytes in the socket. Sleep to avoid a busy loop.
            GreetingStatus::Unfinished => tokio::time::sleep(Duration::from_millis(10)).await,
        }
        previous_length = length;
    }
}

#[derive(Debug, PartialEq, Eq)]
enum GreetingStatus {
    Ssh,
    NoSsh(String),
    Unfinished,
}

fn check_greeting(greeting: &[u8]) -> GreetingStatus {
    for line in greeting.split_inclusive(|&byte| byte == b'\n') {
        if line.starts_with(b"SSH-") && line.ends_with(b"\n") {
            if line.starts_with(b"SSH-2.0-") || line.starts_with(b"SSH-1.99-") {
                return GreetingStatus::Ssh;
            }
            let line = printable(&String::from_utf8_lossy(line));
            return GreetingStatus::NoSsh(format!("unsupported SSH version {line:?}: expected 2.0"));
        }
    }
    if greeting.len() < MAX_GREETING_BYTES {
        return GreetingStatus::Unfinished;
    }
    GreetingStatus::NoSsh(format!(
        "not an SSH server; it sent {:?}",
        printable(&String::from_utf8_lossy(greeting))
    ))
}

fn describe_early_close(greeting: &[u8]) -> String {
    if greeting.starts_with(b"Not allowed at this time") || greeting.starts_with(b"Exceeded MaxStartups") {
        BLOCKED_MESSAGE.to_owned()
    } else if greeting.is_empty() {
        "the server closed the connection immediately".to_owned()
    } else {
        format!(
            "not an SSH server; it sent {:?} and closed the connection",
            printable(&String::from_utf8_lossy(greeting))
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn accepts_a_version_line_after_a_greeting() {
        for greeting in [
            "SSH-2.0-OpenSSH_9.2\r\n",
            "SSH-1.99-Cisco-1.25\n",
            "Welcome.\r\nAuthorised use only.\r\nSSH-2.0-x\r\n\x00\x01",
        ] {
            assert_eq!(check_greeting(greeting.as_bytes()), GreetingStatus::Ssh, "{greeting:?}");
        }
    }

    #[test]
    fn waits_for_the_rest_of_a_line() {
        for greeting in ["", "S", "SSH-2.0-OpenSSH", "Welcome.\r\nSSH-", "\n\n\n"] {
            assert_eq!(
                check_greeting(greeting.as_bytes()),
                GreetingStatus::Unfinished,
                "{greeting:?}"
            );
        }
    }

    #[test]
    fn rejects_servers_that_do_not_speak_ssh_2() {
        for greeting in [
            "SSH-1.5-old\n".to_owned(),
            "\n".repeat(MAX_GREETING_BYTES),
            "x".repeat(MAX_GREETING_BYTES),
            format!("SSH-2.0-{}", "x".repeat(MAX_GREETING_BYTES - 8)),
            format!("no SSH-2.0-here\n{}", "\0".repeat(MAX_GREETING_BYTES)),
        ] {
            let greeting = &greeting.as_bytes()[..greeting.len().min(MAX_GREETING_BYTES)];
            assert!(matches!(check_greeting(greeting), GreetingStatus::NoSsh(_)));
        }
    }

    #[test]
    fn escapes_control_characters_of_the_greeting() {
        let greeting = b"\x1b[2J\x07".repeat(MAX_GREETING_BYTES / 5 + 1);
        let GreetingStatus::NoSsh(reason) = check_greeting(&greeting[..MAX_GREETING_BYTES]) else {
            panic!("not an SSH server");
        };
        assert!(!reason.contains('\u{1b}') && !reason.contains('\u{7}'));
    }

    #[test]
    fn names_the_penalty_of_openssh() {
        assert_eq!(describe_early_close(b"Not allowed at this time\r\n"), BLOCKED_MESSAGE);
    }
}
