//! Answers the password prompt of `sudo`.
//!
//! `sudo` and the script that it starts share one standard input, so either could read data meant for the other. To
//! prevent this, the controller sends the password only after `sudo` prompts for it. It sends the script's input only
//! after the script reports that it has started.

use super::bootstrap::{IS_ROOT_MARKER, SUDO_PROMPT};
use super::conversation::{capture_start_failure, find_subslice, last_lines, send};
use super::error::HostError;
use super::sudo::sudo_hint;
use crate::transport::Channel;
use crate::words::{HostName, HumanDuration, SecretText};
use std::io::Cursor;
use std::sync::Arc;
use std::time::Duration;
use tokio::io::AsyncReadExt as _;
use tokio::sync::Mutex;

/// Maximum length of a password in bytes. Older versions of `sudo` stop reading at this length, and leave the rest on
/// standard input.
const MAX_LENGTH: usize = 255;

/// Maximum number of bytes that the host may print before the script starts.
const MAX_OUTPUT: usize = 64 * 1024;

/// Fragments of `sudo` error messages that indicate a problem other than a wrong password.
const NON_PASSWORD_ERRORS: [&[u8]; 3] = [b"expired", b"is not in the sudoers file", b"is not allowed to"];

/// The password for `sudo` on all hosts.
#[derive(Debug, Clone)]
pub(crate) struct SudoPassword {
    text: SecretText,
    /// Result of the first attempt to use the password. One host makes that attempt, while the other hosts wait on this
    /// mutex. Otherwise, a mistyped password could fail on fifty hosts at once and lock an account that they share.
    first_attempt: Arc<Mutex<PasswordStatus>>,
}

#[derive(Debug)]
enum PasswordStatus {
    Pending,
    Accepted,
    RejectedBy(HostName),
}

/// The next event on standard error: `sudo` prompts, the script starts as root, or the stream ends.
enum SudoResponse {
    Prompt,
    IsRoot,
    Ended,
}

impl SudoPassword {
    /// Wraps `text` as a password, after checking that `sudo` can read it as one line.
    pub(crate) fn new(text: SecretText) -> Result<Self, String> {
        let bytes = text.expose();
        if !(1..=MAX_LENGTH).contains(&bytes.len()) || bytes.iter().any(|byte| b"\0\r\n".contains(byte)) {
            return Err(format!(
                "invalid sudo password: expected one line of 1 to {MAX_LENGTH} bytes"
            ));
        }
        Ok(Self {
            text,
            first_attempt: Arc::new(Mutex::new(PasswordStatus::Pending)),
        })
    }

    /// Answers the password prompt of `sudo`, if there is one. Sends the password at most once. Returns the channel as
    /// soon as the script is running as root.
    pub(super) async fn answer_prompt(
        &self,
        mut channel: Channel,
        host: &HostName,
        timeout: Duration,
    ) -> Result<Channel, HostError> {
        let mut output = Vec::new();
        let mut response = read_response(&mut channel, &mut output, timeout).await?;
        if matches!(response, SudoResponse::Prompt) {
            let attempt = self.first_attempt.lock().await;
            if let PasswordStatus::RejectedBy(other) = &*attempt {
                return Err(HostError::PasswordRejected(other.clone()));
            }
            let mut first_attempt = matches!(*attempt, PasswordStatus::Pending).then_some(attempt);
            if let Some(attempt) = &mut first_attempt {
                // This host is the first to try the password, and the other hosts wait for the result. Record a
                // provisional rejection, and replace it once `sudo` answers. If the attempt times out, the rejection
                // remains, so the other hosts do not try a password that may be wrong.
                **attempt = PasswordStatus::RejectedBy(host.clone());
            }
            output.clear();
            send(&mut channel.stdin, &[self.text.expose(), b"\n"].concat()).await;
            response = read_response(&mut channel, &mut output, timeout).await?;
            let outcome = match response {
                SudoResponse::IsRoot => PasswordStatus::Accepted,
                _ if NON_PASSWORD_ERRORS
                    .iter()
                    .any(|cause| find_subslice(&output, cause).is_some()) =>
                {
                    PasswordStatus::Pending
                }
                // After a wrong password, `sudo` asks again, or exits if `passwd_tries=1` is set. So both a second
                // prompt and the end of the output mean that the password was rejected.
                SudoResponse::Prompt | SudoResponse::Ended => PasswordStatus::RejectedBy(host.clone()),
            };
            let is_rejected = matches!(outcome, PasswordStatus::RejectedBy(_));
            if let Some(attempt) = &mut first_attempt {
                **attempt = outcome;
            }
            if is_rejected {
                return Err(HostError::PasswordRejected(host.clone()));
            }
        }
        if matches!(response, SudoResponse::IsRoot) {
            channel.stderr = Box::pin(Cursor::new(output).chain(channel.stderr));
            return Ok(channel);
        }
        Err(match capture_start_failure(channel).await {
            (_, _, Some(transport)) => transport.into(),
            _ => not_root_error("the login ended", &output),
        })
    }
}

/// Reads standard error until `sudo` asks for the password, the script starts, or the stream ends.
///
/// Collects error messages in `output`, without the password prompt. When the script starts, the messages collected so
/// far are discarded.
async fn read_response(
    channel: &mut Channel,
    output: &mut Vec<u8>,
    timeout: Duration,
) -> Result<SudoResponse, HostError> {
    let mut chunk = [0; 1024];
    loop {
        if let Some(index) = find_subslice(output, IS_ROOT_MARKER) {
            output.drain(..index + IS_ROOT_MARKER.len());
            return Ok(SudoResponse::IsRoot);
        }
        if let Some(index) = find_subslice(output, SUDO_PROMPT) {
            output.drain(index..index + SUDO_PROMPT.len());
            return Ok(SudoResponse::Prompt);
        }
        if output.len() > MAX_OUTPUT {
            return Err(HostError::Garbage(format!(
                "the login prints more than {MAX_OUTPUT} bytes"
            )));
        }
        match tokio::time::timeout(timeout, channel.stderr.read(&mut chunk)).await {
            Ok(Ok(length @ 1..)) => output.extend_from_slice(&chunk[..length]),
            Ok(_) => return Ok(SudoResponse::Ended),
            Err(_) => {
                return Err(not_root_error(
                    &format!("timed out after {}", HumanDuration(timeout)),
                    output,
                ));
            }
        }
    }
}

fn not_root_error(problem: &str, output: &[u8]) -> HostError {
    let hint = sudo_hint(&String::from_utf8_lossy(output));
    HostError::NotRoot {
        why: match last_lines(output) {
            lines if lines.is_empty() => problem.to_owned(),
            lines => format!("{problem}: {lines}"),
        },
        hint: hint
            .unwrap_or("log in with `ssh` and check that `sudo sh` asks only for a password")
            .to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::transport::{exec_locally, run_on_ssh_thread};

    const FAKE_PROMPT_SCRIPT: &str = "printf mesos-iac%%password: >&2; read -r password || exit";
    const FAKE_ROOT_SCRIPT: &str = "printf 'mesos-iac is root\\nlater' >&2; cat";

    fn password(text: &str) -> Result<SudoPassword, String> {
        SudoPassword::new(SecretText::new(text.into()))
    }

    /// Runs a script that simulates `sudo`. Returns the script's standard output followed by its standard error. If the
    /// password exchange fails, returns the error message instead.
    async fn run_fake_sudo(password: &SudoPassword, host: &str, script: &str) -> String {
        let channel = exec_locally(host, script).unwrap();
        match password
            .answer_prompt(channel, &HostName::new(host).unwrap(), Duration::from_secs(60))
            .await
        {
            Ok(channel) => {
                let captured = channel.capture(b"input ", 100).await.unwrap();
                String::from_utf8([captured.stdout, captured.stderr].concat()).unwrap()
            }
            Err(error) => error.to_string(),
        }
    }

    #[test]
    fn script_never_reads_the_password() {
        let password = password("a b").unwrap();
        run_on_ssh_thread(async || {
            assert_eq!(run_fake_sudo(&password, "a", FAKE_ROOT_SCRIPT).await, "input later");
            let prompting_script = format!(
                "echo lecture >&2; {FAKE_PROMPT_SCRIPT}; [ \"$password\" = 'a b' ] || exit; {FAKE_ROOT_SCRIPT}"
            );
            assert_eq!(run_fake_sudo(&password, "a", &prompting_script).await, "input later");
        })
        .unwrap();
    }

    #[test]
    fn wrong_password_is_sent_only_once() {
        let (password, log) = (password("wrong").unwrap(), tempfile::NamedTempFile::new().unwrap());
        let script = format!(
            "while :; do {FAKE_PROMPT_SCRIPT}; echo $password >>{}; done",
            log.path().display()
        );
        let (a, b) = run_on_ssh_thread(async || {
            tokio::join!(
                run_fake_sudo(&password, "a", &script),
                run_fake_sudo(&password, "b", &script)
            )
        })
        .unwrap();
        assert!(a == b && a.contains("rejected the password"), "{a}, {b}");
        assert_eq!(std::fs::read_to_string(log.path()).unwrap(), "wrong\n");
    }

    #[test]
    fn non_english_rejection_stops_other_hosts() {
        let password = password("wrong").unwrap();
        run_on_ssh_thread(async || {
            run_fake_sudo(
                &password,
                "a",
                &format!("echo license expired >&2; {FAKE_PROMPT_SCRIPT}; echo Fehlversuch >&2"),
            )
            .await;
            assert!(
                run_fake_sudo(&password, "b", &format!("{FAKE_PROMPT_SCRIPT}; {FAKE_ROOT_SCRIPT}"))
                    .await
                    .contains("on a rejected")
            );
        })
        .unwrap();
    }

    #[test]
    fn accepted_password_survives_later_rejection() {
        let password = password("right").unwrap();
        let (accepts, rejects) = (
            format!("{FAKE_PROMPT_SCRIPT}; {FAKE_ROOT_SCRIPT}"),
            format!("{FAKE_PROMPT_SCRIPT}; {FAKE_PROMPT_SCRIPT}"),
        );
        run_on_ssh_thread(async || {
            assert_eq!(run_fake_sudo(&password, "a", &accepts).await, "input later");
            assert!(run_fake_sudo(&password, "b", &rejects).await.contains("on b rejected"));
            assert_eq!(run_fake_sudo(&password, "c", &accepts).await, "input later");
        })
        .unwrap();
    }

    #[test]
    fn password_must_be_one_short_line() {
        for text in ["", "a\nb", "a\rb", "a\0b", &"a".repeat(256)] {
            assert!(password(text).is_err(), "{text:?}");
        }
    }
}
