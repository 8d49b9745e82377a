//! Reads secrets from files and programs, with limits on size and time.

use super::{Result, file_error};
use std::fs::File;
use std::io::{self, Read, Write as _};
use std::path::Path;
use std::process::{Command, ExitStatus, Stdio};
use std::sync::mpsc::{Receiver, channel};
use std::time::{Duration, Instant};

/// Size limit of a secret in bytes. All secrets of a host are sent to its agent in one protocol frame, whose size is
/// limited.
pub(crate) const MAX_SIZE: u64 = 16 * 1024 * 1024;

/// Time limit for reading a secret from a file. The file may be a named pipe, and reading a pipe without a writer
/// blocks forever.
const FILE_TIMEOUT: Duration = Duration::from_secs(10);

/// Time limit for a command that prints a secret. The limit is long, because the user may have to unlock a password
/// manager.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(120);

/// Phrases after which age and sops quote their input, which may be plain text or a private key.
const QUOTING_PHRASES: [&str; 12] = [
    "unknown identity type",
    "delimiter not found",
    "AGE-SECRET-KEY-",
    "unexpected intro",
    "invalid first line",
    "dotenv input line",
    "unmarshal input data",
    "cannot unmarshal",
    "cannot decode",
    "unknown anchor",
    "invalid map key",
    "Input string",
];

/// Runs `work`, which may hang, on another thread.
fn in_background<T: Send + 'static>(work: impl FnOnce() -> T + Send + 'static) -> Receiver<T> {
    let (sender, done) = channel();
    // Do not join the thread, because `work` may never return. A thread that hangs ends when the program exits.
    std::thread::spawn(move || sender.send(work()));
    done
}

/// Reads a file. Stops reading just past [`MAX_SIZE`] bytes, because a file such as `/dev/zero` has no end.
pub(crate) fn read_file(path: &Path) -> io::Result<Vec<u8>> {
    let path = path.to_owned();
    let read = in_background(move || read_limited(File::open(path)?)).recv_timeout(FILE_TIMEOUT);
    read.map_err(|_| io::Error::other(format!("timed out after {} s", FILE_TIMEOUT.as_secs())))?
}

/// Reads a file, and rejects one that exceeds [`MAX_SIZE`].
pub(crate) fn read_whole_file(path: &Path) -> Result<Vec<u8>> {
    check_size(read_file(path).map_err(|error| file_error("read", path, &error))?)
}

pub(super) fn check_size(data: Vec<u8>) -> Result<Vec<u8>> {
    match data.len() as u64 > MAX_SIZE {
        true => Err("too much data: expected at most 16 MiB, also in encrypted form".into()),
        false => Ok(data),
    }
}

fn read_limited(source: impl Read) -> io::Result<Vec<u8>> {
    let mut value = Vec::new();
    // A value of `MAX_SIZE` bytes may be followed by `\r\n`, which is stripped later. Read those two bytes and one
    // more, so that a longer value still exceeds the limit after the stripping.
    source.take(MAX_SIZE + 3).read_to_end(&mut value)?;
    Ok(value)
}

/// Returns the standard output of a user's command. The command inherits standard error, so that a password manager
/// can prompt the user.
pub(crate) fn read_command_output(command: &mut Command) -> Result<Vec<u8>> {
    match run(command.stdin(Stdio::null()), Vec::new()).map_err(|error| error.to_string())? {
        (status, output, _) if status.success() => Ok(output),
        (status, ..) => Err(format!("the command failed with {status}")),
    }
}

/// Returns the standard output of a tool. If the tool fails, the error has its message and then `advice`.
pub(super) fn run_tool(command: &mut Command, input: &[u8], advice: &str) -> Result<Vec<u8>> {
    let name = command.get_program().display().to_string();
    let result = run(command.stdin(Stdio::piped()).stderr(Stdio::piped()), input.to_vec());
    let (status, output, errors) = result.map_err(|error| match error.kind() {
        io::ErrorKind::NotFound => format!("missing program `{name}`; install it on this machine"),
        _ => format!("cannot run `{name}`: {error}"),
    })?;
    let output = check_size(output)?;
    if status.success() {
        return Ok(output);
    }
    let errors = String::from_utf8_lossy(&errors);
    let lines = errors
        .lines()
        .filter(|line| !line.starts_with("age: report unexpected"));
    let mut message = one_line(&lines.collect::<Vec<_>>().join(" "));
    let quotes = QUOTING_PHRASES
        .into_iter()
        .filter_map(|phrase| Some(message.find(phrase)? + phrase.len()));
    if let Some(start) = quotes.min() {
        message.replace_range(start.., " (the rest is hidden, because it may quote a secret)");
    }
    let separator = if advice.is_empty() { "" } else { "; " };
    Err(format!("`{name}` failed with {status}: {message}{separator}{advice}"))
}

/// Shortens the message of a tool or server to one line.
pub(super) fn one_line(message: &str) -> String {
    let words: Vec<&str> = message.split_whitespace().filter(|word| *word != "|").collect();
    let line = words.join(" ");
    match line.char_indices().nth(400) {
        Some((end, _)) => format!("{}…", &line[..end]),
        None => line,
    }
}

/// Returns the status, the standard output, and the standard error if the command has a pipe for it.
fn run(command: &mut Command, input: Vec<u8>) -> io::Result<(ExitStatus, Vec<u8>, Vec<u8>)> {
    let mut child = command.stdout(Stdio::piped()).spawn()?;
    if let Some(mut pipe) = child.stdin.take() {
        in_background(move || pipe.write_all(&input));
    }
    let errors = child
        .stderr
        .take()
        .map(|pipe| in_background(move || read_limited(pipe)));
    let output = child.stdout.take();
    let output = in_background(move || output.map_or_else(|| Ok(Vec::new()), read_limited));
    let Ok(output) = output.recv_timeout(COMMAND_TIMEOUT) else {
        // Kill the command, which has timed out. Ignore errors, because the command may have just exited by itself.
        child.kill().and_then(|()| child.wait()).ok();
        let seconds = COMMAND_TIMEOUT.as_secs();
        return Err(io::Error::other(format!(
            "the command timed out after {seconds} s and was killed"
        )));
    };
    // Wait with a deadline, because the command may keep running after closing its output.
    let deadline = Instant::now() + COMMAND_TIMEOUT;
    let status = loop {
        match child.try_wait()? {
            Some(status) => break status,
            None if Instant::now() < deadline => std::thread::sleep(Duration::from_millis(5)),
            None => {
                child.kill().and_then(|()| child.wait()).ok();
                return Err(io::Error::other(
                    "the command closed its output but kept running, and was killed",
                ));
            }
        }
    };
    // A daemon that the tool started, such as gpg-agent, may keep the pipe open.
    let errors = errors
        .filter(|_| !status.success())
        .and_then(|errors| errors.recv_timeout(FILE_TIMEOUT).ok()?.ok());
    Ok((status, output?, errors.unwrap_or_default()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn hanging_work_times_out() {
        let result = in_background(|| std::thread::sleep(Duration::from_secs(60)));
        assert!(result.recv_timeout(Duration::from_millis(20)).is_err());
    }
}
