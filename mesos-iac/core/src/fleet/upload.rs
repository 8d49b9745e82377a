//! Uploads agents to hosts. An upload times out if the partly uploaded file on the host stops growing for longer than
//! the response timeout.

use super::access::Login;
use super::bootstrap::{UPLOAD_DONE_MARKER, UPLOAD_PROGRESS_MARKER, agent_upload_script};
use super::error::HostError;
use super::program::AgentProgram;
use crate::transport::Channel;
use crate::words::HumanDuration;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};
use tokio::time::{Instant, timeout, timeout_at};

/// Maximum number of bytes to keep per stream (standard output and standard error).
const MAX_OUTPUT: usize = 4096;

/// Uploads an agent. Returns the number of bytes sent.
pub(super) async fn install_agent(
    login: &Login<'_>,
    program: &Arc<AgentProgram>,
    silence: Duration,
) -> Result<u64, HostError> {
    let unique = format!("{}-{:x}", std::process::id(), unique_number());
    let script = agent_upload_script(program.digest(), &unique);
    let program = Arc::clone(program);
    let compressed = tokio::task::spawn_blocking(move || program.compressed()).await;
    let compressed = compressed.map_err(|error| HostError::Panicked(error.to_string()))?;
    let compressed = compressed.map_err(HostError::Upload)?;
    upload(login.run_as_root(&script).await?, &compressed, silence).await?;
    Ok(compressed.len() as u64)
}

/// Returns a number that is unique among all uploads of this process.
fn unique_number() -> u128 {
    static COUNT: AtomicU64 = AtomicU64::new(0);
    let now = std::time::SystemTime::now()
        .duration_since(std::time::UNIX_EPOCH)
        .map_or(0, |since| since.as_nanos());
    now << 16 | u128::from(COUNT.fetch_add(1, Ordering::Relaxed))
}

/// Sends an agent to the upload script on a host, and waits until the agent is installed.
///
/// # Errors
/// [`HostError::Stalled`] if the uploaded file does not grow within the response timeout. [`HostError::Upload`], which
/// contains the host's output, if the agent cannot be installed. [`HostError::Transport`] if the connection is lost.
async fn upload(channel: Channel, compressed: &[u8], response_timeout: Duration) -> Result<(), HostError> {
    let Channel {
        mut stdin,
        stdout,
        stderr,
        exit,
    } = channel;
    let stalled = || HostError::Stalled(HumanDuration(response_timeout));
    let feed = async {
        // Ignore write errors here, because the host's output explains why the upload failed.
        if stdin.write_all(compressed).await.is_ok() {
            stdin.shutdown().await.ok();
        }
        drop(stdin);
    };
    let watch = async {
        // The upload script on the host may exit before it has read all of its input. So finish as soon as the script's
        // output ends, even if `feed` is still writing.
        tokio::select! {
            output = read_script_output(stdout, response_timeout) => output.ok_or_else(stalled),
            never = async { feed.await; std::future::pending().await } => never,
        }
    };
    let (output, errors) = tokio::try_join!(watch, async { Ok(read_truncated(stderr, response_timeout).await) })?;
    timeout(response_timeout, exit.wait()).await.map_err(|_| stalled())??;
    if output
        .windows(UPLOAD_DONE_MARKER.len())
        .any(|window| window == UPLOAD_DONE_MARKER)
    {
        return Ok(());
    }
    let message = [output, errors].concat();
    Err(HostError::Upload(crate::words::visible(
        String::from_utf8_lossy(&message).trim(),
    )))
}

/// Returns the output of the upload script, with the progress reports removed. Returns `None` if the uploaded file
/// stops growing.
async fn read_script_output(mut stdout: impl AsyncRead + Unpin, response_timeout: Duration) -> Option<Vec<u8>> {
    let (mut output, mut line, mut chunk) = (Vec::new(), Vec::new(), [0; 1024]);
    let (mut size, mut last_progress) = (0, Instant::now());
    loop {
        let read = timeout_at(last_progress + response_timeout, stdout.read(&mut chunk))
            .await
            .ok()?;
        // Treat a read error as the end of the output. The caller detects a lost connection when it waits for the exit
        // status.
        let Ok(length @ 1..) = read else {
            output.extend_from_slice(&line);
            return Some(output);
        };
        for byte in &chunk[..length] {
            line.push(*byte);
            if *byte != b'\n' && line.len() < MAX_OUTPUT {
                continue;
            }
            match parse_progress(&line) {
                Some(bytes) if bytes > size => (size, last_progress) = (bytes, Instant::now()),
                Some(_) => {}
                None => output.extend_from_slice(&line),
            }
            line.clear();
            output.truncate(MAX_OUTPUT);
        }
    }
}

/// Parses a progress line of the upload script, and returns the current size of the file on the host.
fn parse_progress(line: &[u8]) -> Option<u64> {
    let number = line.strip_prefix(UPLOAD_PROGRESS_MARKER)?;
    std::str::from_utf8(number).ok()?.trim().parse().ok()
}

/// Reads a stream to its end, and returns the first `MAX_OUTPUT` bytes.
async fn read_truncated(mut stream: impl AsyncRead + Unpin, response_timeout: Duration) -> Vec<u8> {
    let (mut output, mut chunk) = (Vec::new(), [0; 1024]);
    while let Ok(Ok(length @ 1..)) = timeout(response_timeout, stream.read(&mut chunk)).await {
        output.extend_from_slice(&chunk[..length]);
        output.truncate(MAX_OUTPUT);
    }
    output
}
