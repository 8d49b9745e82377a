//! Channels to child processes: the OpenSSH client, or a shell on this machine.

use std::process::{ExitStatus as ProcessStatus, Stdio};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::process::{Child, ChildStdin, Command};
use tokio::sync::watch;

use super::channel::{CHUNK_BYTES, Channel, ExitStatus, OutputSender, TransportEnds, channel};
use super::error::TransportError;

/// Number of bytes at the end of standard error that are searched for the reason of a failure.
const STDERR_TAIL_SIZE: usize = 16 * 1024;

/// Time limit for reading standard error after the process has ended. With `ControlPersist`, `ssh` leaves a background
/// process behind, which may keep the pipe open for hours.
const STDERR_TIMEOUT: Duration = Duration::from_millis(500);

/// The result of a process that has ended.
pub(super) struct Ended {
    pub(super) status: ProcessStatus,
    /// `true` if the process wrote to its standard output.
    pub(super) has_output: bool,
    /// The last [`STDERR_TAIL_SIZE`] bytes of its standard error.
    pub(super) stderr_tail: Vec<u8>,
}

/// Starts a process and returns a channel to it. When the process ends, `interpret` returns the channel's result.
pub(super) fn start(
    command: &mut Command,
    host: &str,
    interpret: impl FnOnce(Ended) -> Result<ExitStatus, TransportError> + Send + 'static,
) -> std::io::Result<Channel> {
    let child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .stderr(Stdio::piped())
        // Start the child in its own process group, so that Ctrl-C in the terminal does not reach the child. This
        // program handles Ctrl-C itself.
        .process_group(0)
        .spawn()?;
    let (user, ends) = channel(host, None);
    tokio::spawn(transfer_until_exit(child, ends, host.to_owned(), interpret));
    Ok(user)
}

/// Transfers data until the process ends, or until the caller drops all parts of the channel.
async fn transfer_until_exit(
    mut child: Child,
    ends: TransportEnds,
    host: String,
    interpret: impl FnOnce(Ended) -> Result<ExitStatus, TransportError>,
) {
    let (input, output, errors) = (child.stdin.take(), child.stdout.take(), child.stderr.take());
    let (ended, has_ended) = watch::channel(false);
    let work = async {
        let (status, has_output, stderr_tail, ()) = tokio::join!(
            async {
                let status = child.wait().await;
                ended.send_replace(true);
                status
            },
            forward_output(output, ends.stdout),
            forward_and_keep_tail(errors, ends.stderr, has_ended.clone()),
            forward_input(input, ends.input, has_ended.clone()),
        );
        let status = match status {
            Ok(status) => interpret(Ended {
                status,
                has_output,
                stderr_tail,
            }),
            Err(error) => Err(TransportError::Lost {
                host,
                why: error.to_string(),
            }),
        };
        // Ignore a send error, which only means that the caller is not waiting for the exit status.
        ends.exit.send(status).ok();
    };
    tokio::select! {
        () = work => {}
        // The caller has dropped the channel. Returning drops `child`, which kills the process if `kill_on_drop` is
        // set.
        _ = ends.abandoned => {}
    }
}

async fn forward_input(pipe: Option<ChildStdin>, mut input: DuplexStream, mut has_ended: watch::Receiver<bool>) {
    let Some(mut pipe) = pipe else { return };
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        let length = tokio::select! {
            length = input.read(&mut buffer) => length.unwrap_or(0),
            _ = has_ended.wait_for(|ended| *ended) => 0,
        };
        // Stop silently if the process no longer reads its input. Its exit status reports any failure.
        if length == 0 || pipe.write_all(&buffer[..length]).await.is_err() {
            return;
        }
    }
}

/// Forwards standard output, and returns `true` if there was any.
async fn forward_output(pipe: Option<impl AsyncRead + Unpin>, mut output: OutputSender) -> bool {
    let Some(mut pipe) = pipe else { return false };
    let mut buffer = vec![0; CHUNK_BYTES];
    let mut has_output = false;
    while let Ok(length @ 1..) = pipe.read(&mut buffer).await {
        has_output = true;
        output.send(Ok(buffer[..length].to_vec())).await;
    }
    has_output
}

/// Forwards standard error, and returns the last [`STDERR_TAIL_SIZE`] bytes.
async fn forward_and_keep_tail(
    pipe: Option<impl AsyncRead + Unpin>,
    mut output: OutputSender,
    mut has_ended: watch::Receiver<bool>,
) -> Vec<u8> {
    let mut tail = Vec::new();
    let Some(mut pipe) = pipe else { return tail };
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        let closed_late = async {
            // Ignore the result: `wait_for` fails only if the sender of `has_ended` is dropped, and the sender outlives
            // this function.
            has_ended.wait_for(|ended| *ended).await.ok();
            tokio::time::sleep(STDERR_TIMEOUT).await;
        };
        let length = tokio::select! {
            length = pipe.read(&mut buffer) => length.unwrap_or(0),
            () = closed_late => 0,
        };
        if length == 0 {
            return tail;
        }
        tail.extend_from_slice(&buffer[..length]);
        tail.drain(..tail.len().saturating_sub(STDERR_TAIL_SIZE));
        output.send(Ok(buffer[..length].to_vec())).await;
    }
}
