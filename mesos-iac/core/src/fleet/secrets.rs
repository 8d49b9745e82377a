use crate::words::{CommandLine, SecretSource, SecretText};
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::io::{self, Read};
use std::process::{Command, Stdio};
use std::sync::mpsc::channel;
use std::time::{Duration, Instant};

/// Size limit of a secret in bytes. All secrets of a host are sent to its agent in one protocol frame, whose size is
/// limited.
const MAX_SIZE: u64 = 16 * 1024 * 1024;

/// Time limit for reading a secret from a file. The file may be a named pipe, and reading a pipe without a writer
/// blocks forever.
const FILE_TIMEOUT: Duration = Duration::from_secs(10);

/// Time limit for a command that prints a secret. The limit is long, because the user may have to unlock a password
/// manager.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);

/// Error for a secret that cannot be read. The error never contains the value.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("cannot read the secret {secret}: {why}")]
pub struct SecretError {
    /// Source of the secret.
    pub secret: SecretSource,
    /// Reason why the secret cannot be read.
    pub why: String,
}

/// Reads each secret once from its source, and strips one trailing newline.
///
/// The callback `variable` looks up an environment variable by name.
///
/// # Errors
/// One error for each unreadable secret.
pub fn resolve_secrets(
    sources: &BTreeSet<SecretSource>,
    variable: impl Fn(&str) -> Option<Vec<u8>>,
) -> Result<BTreeMap<SecretSource, SecretText>, Vec<SecretError>> {
    let (mut values, mut errors) = (BTreeMap::new(), Vec::new());
    for source in sources {
        match resolve(source, &variable) {
            Ok(value) => drop(values.insert(source.clone(), value)),
            Err(error) => errors.push(error),
        }
    }
    if errors.is_empty() { Ok(values) } else { Err(errors) }
}

/// Reads one secret.
pub(crate) fn resolve(
    source: &SecretSource,
    variable: &impl Fn(&str) -> Option<Vec<u8>>,
) -> Result<SecretText, SecretError> {
    let error = |why: String| SecretError {
        secret: source.clone(),
        why,
    };
    let value = match source {
        SecretSource::Environment(name) => {
            variable(name).ok_or_else(|| error("the environment variable is not set".into()))?
        }
        SecretSource::File(path) => {
            let path = path.clone();
            let read = run_with_timeout(FILE_TIMEOUT, move || read_file(&path)).unwrap_or_else(|| {
                Err(io::Error::other(format!(
                    "timed out after {} s",
                    FILE_TIMEOUT.as_secs()
                )))
            });
            read.map_err(|reason| error(reason.to_string()))?
        }
        SecretSource::Command(command) => read_command_output(command).map_err(error)?,
        SecretSource::Observed(_) => return Err(error("only a host can observe the value".into())),
    };
    let mut value = strip_trailing_newline(value);
    if value.is_empty() {
        return Err(error("the value is empty".into()));
    }
    if value.len() as u64 > MAX_SIZE {
        return Err(error(format!("the value has more than {MAX_SIZE} bytes (16 MiB)")));
    }
    value.shrink_to_fit();
    Ok(SecretText::new(value))
}

/// Runs `work`, which may hang, on another thread. Returns `None` if `work` does not finish within `limit`.
fn run_with_timeout<T: Send + 'static>(limit: Duration, work: impl FnOnce() -> T + Send + 'static) -> Option<T> {
    let (sender, done) = channel();
    // Do not join the thread, because `work` may never return. A thread that hangs ends when the program exits.
    std::thread::spawn(move || sender.send(work()));
    done.recv_timeout(limit).ok()
}

/// Reads a file. Stops reading just past [`MAX_SIZE`] bytes, because a file such as `/dev/zero` has no end.
fn read_file(path: &str) -> io::Result<Vec<u8>> {
    read_limited(File::open(path)?)
}

fn read_limited(source: impl Read) -> io::Result<Vec<u8>> {
    let mut value = Vec::new();
    // A value of `MAX_SIZE` bytes may be followed by `\r\n`, which is stripped later. Read those two bytes and one
    // more, so that a longer value still exceeds the limit after the stripping.
    source.take(MAX_SIZE + 3).read_to_end(&mut value)?;
    Ok(value)
}

/// Returns the standard output of a command.
fn read_command_output(command: &CommandLine) -> Result<Vec<u8>, String> {
    let mut child = Command::new(command.program())
        .args(command.arguments())
        .stdin(Stdio::null())
        .stdout(Stdio::piped())
        // Inherit standard error, so that a password manager can prompt the user.
        .stderr(Stdio::inherit())
        .spawn()
        .map_err(|error| error.to_string())?;
    let output = child.stdout.take();
    let output = run_with_timeout(COMMAND_TIMEOUT, move || {
        output.map_or_else(|| Ok(Vec::new()), read_limited)
    });
    let Some(output) = output else {
        // Kill the command, which has timed out. Ignore errors, because the command may have just exited by itself.
        child.kill().and_then(|()| child.wait()).ok();
        return Err(format!(
            "the command timed out after {} s and was killed",
            COMMAND_TIMEOUT.as_secs()
        ));
    };
    // Wait with a deadline, because the command may keep running after closing its output.
    let deadline = Instant::now() + COMMAND_TIMEOUT;
    let status = loop {
        match child.try_wait().map_err(|error| error.to_string())? {
            Some(status) => break status,
            None if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(5)),
            None => {
                child.kill().and_then(|()| child.wait()).ok();
                return Err("the command closed its output but kept running, and was killed".to_owned());
            }
        }
    };
    if !status.success() {
        return Err(format!("the command failed with {status}"));
    }
    output.map_err(|error| error.to_string())
}

/// Removes one trailing newline, because editors and `echo` add one.
fn strip_trailing_newline(mut value: Vec<u8>) -> Vec<u8> {
    if value.last() == Some(&b'\n') {
        value.pop();
        if value.last() == Some(&b'\r') {
            value.pop();
        }
    }
    value
}

#[cfg(test)]
mod tests {
    use super::*;

    fn resolve_one(source: SecretSource) -> Result<Vec<u8>, String> {
        let variable = |name: &str| (name == "TOKEN").then(|| b"hunter2\n".to_vec());
        let values =
            resolve_secrets(&BTreeSet::from([source.clone()]), variable).map_err(|errors| errors[0].to_string())?;
        Ok(values[&source].expose().to_vec())
    }

    #[test]
    fn each_source_is_read_without_trailing_newline() {
        assert_eq!(
            resolve_one(SecretSource::Environment("TOKEN".into())).unwrap(),
            b"hunter2"
        );
        let command = CommandLine::new(["printf", "a\\nb\\n"]).unwrap();
        assert_eq!(resolve_one(SecretSource::Command(command)).unwrap(), b"a\nb");
        let directory = tempfile::tempdir().unwrap();
        let path = directory.path().join("secret");
        std::fs::write(&path, "x\r\n").unwrap();
        assert_eq!(
            resolve_one(SecretSource::File(path.to_string_lossy().into())).unwrap(),
            b"x"
        );
    }

    #[test]
    fn hanging_work_times_out() {
        let result = run_with_timeout(Duration::from_millis(20), || {
            std::thread::sleep(Duration::from_secs(60));
        });
        assert_eq!(result, None);
    }

    #[test]
    fn reports_all_unreadable_secrets_at_once() {
        let sources = ["ONE", "TOKEN", "TWO"].map(|name| SecretSource::Environment(name.into()));
        let variable = |name: &str| (name == "TOKEN").then(|| b"hunter2".to_vec());
        let errors = resolve_secrets(&sources.clone().into(), variable).unwrap_err();
        let failed: Vec<_> = errors.into_iter().map(|error| error.secret).collect();
        assert_eq!(failed, [sources[0].clone(), sources[2].clone()]);
    }

    #[test]
    fn error_message_contains_the_secret_source() {
        assert!(
            resolve_one(SecretSource::Environment("NONE".into()))
                .unwrap_err()
                .contains("env:NONE")
        );
        assert!(
            resolve_one(SecretSource::File("/nonexistent".into()))
                .unwrap_err()
                .contains("/nonexistent")
        );
        assert!(
            resolve_one(SecretSource::File("/dev/zero".into()))
                .unwrap_err()
                .contains("more than 16777216 bytes")
        );
        let empty = CommandLine::new(["true"]).unwrap();
        assert!(resolve_one(SecretSource::Command(empty)).unwrap_err().contains("empty"));
        let failing = CommandLine::new(["false"]).unwrap();
        assert!(resolve_one(SecretSource::Command(failing)).is_err());
    }
}
