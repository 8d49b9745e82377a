//! Exchanges messages with the agent on one host.

use super::bootstrap::AGENT_MISSING_MARKER;
use super::error::HostError;
use super::event::HostResult;
use crate::agent::{Answer, Frame, FrameError, GREETING, Reply, decode_answer, decode_header, exchange};
use crate::converge::Event;
use crate::model::run::exchange::HostMessage;
use crate::model::{Arch, Facts};
use crate::transport::Channel;
use crate::words::HumanDuration;
use std::pin::Pin;
use std::time::Duration;
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _};

/// Maximum number of bytes that a host may print before the agent starts, for example as a login banner.
const MAX_BANNER_BYTES: usize = 64 * 1024;

/// Maximum number of characters to quote from a host's output in an error message.
const MAX_QUOTED_CHARS: usize = 200;

/// A host's response to the script that starts the agent.
pub(super) enum StartResponse {
    /// The agent has started.
    Agent,
    /// The requested agent is not installed on the host, which has this architecture.
    Missing(Arch),
    /// Standard output ended before the agent started or was reported missing.
    Ended(HostError),
}

/// Receives the messages of an agent.
pub(super) trait Listener {
    fn on_welcome(&mut self, facts: Facts);
    fn on_event(&mut self, event: Event);
    fn on_reply(&mut self, reply: Reply);
    fn on_heartbeat(&mut self);
    fn on_host_message(&mut self, message: HostMessage);
    /// Starts the upload of a file. Returns `false` if the run has no file with this digest.
    fn on_file_request(&mut self, digest: &str) -> bool;
}

/// Reads the messages of an agent, with a timeout for each response.
pub(super) struct AgentReader {
    stdout: Pin<Box<dyn AsyncRead>>,
    buffer: Vec<u8>,
    response_timeout: Duration,
}

impl AgentReader {
    pub(super) const fn new(stdout: Pin<Box<dyn AsyncRead>>, response_timeout: Duration) -> Self {
        Self {
            stdout,
            buffer: Vec::new(),
            response_timeout,
        }
    }

    /// Reads until the agent sends its greeting, or the host reports that the agent is missing. Skips all earlier
    /// output, such as login banners.
    pub(super) async fn read_start_response(&mut self) -> Result<StartResponse, HostError> {
        loop {
            if let Some(index) = find_subslice(&self.buffer, GREETING) {
                self.buffer.drain(..index + GREETING.len());
                return Ok(StartResponse::Agent);
            }
            if let Some(index) = find_subslice(&self.buffer, AGENT_MISSING_MARKER) {
                let rest = &self.buffer[index + AGENT_MISSING_MARKER.len()..];
                if let Some(end) = rest.iter().position(|byte| *byte == b'\n') {
                    return parse_arch(String::from_utf8_lossy(&rest[..end]).trim()).map(StartResponse::Missing);
                }
            }
            if self.buffer.len() > MAX_BANNER_BYTES {
                return Err(HostError::Garbage(format!(
                    "the login prints more than {MAX_BANNER_BYTES} bytes: {}",
                    quote_output(&self.buffer)
                )));
            }
            match self.read_more().await {
                Ok(1..) => {}
                Ok(0) if self.buffer.is_empty() => {
                    let reason = "the connection was closed without any output".into();
                    return Ok(StartResponse::Ended(HostError::Garbage(reason)));
                }
                Ok(0) => {
                    let reason = format!("expected the mesos-iac agent, received {}", quote_output(&self.buffer));
                    return Ok(StartResponse::Ended(HostError::Garbage(reason)));
                }
                Err(lost @ HostError::Lost(_)) => return Ok(StartResponse::Ended(lost)),
                Err(error) => return Err(error),
            }
        }
    }

    /// Passes the agent's messages to `listener` until the run ends. Returns the result of the run.
    pub(super) async fn read_until_run_ends(&mut self, listener: &mut dyn Listener) -> Result<HostResult, HostError> {
        while let Some(frame) = self.read_frame().await? {
            let json = match frame {
                Frame::Json(json) if json.starts_with(exchange::MESSAGE_PREFIX) => {
                    listener.on_host_message(exchange::decode_message(&json).map_err(HostError::Garbage)?);
                    continue;
                }
                Frame::Json(json) => json,
                Frame::Blob(digest) if listener.on_file_request(&String::from_utf8_lossy(&digest)) => continue,
                Frame::Blob(_) => return Err(HostError::Garbage("unexpected binary frame".into())),
            };
            match decode_answer(&json)
                .map_err(|reason| HostError::Garbage(format!("unknown message {}: {reason}", quote_output(&json))))?
            {
                Answer::Welcome(welcome) => listener.on_welcome(welcome.facts),
                Answer::Refused(refusal) => return Err(HostError::Refused(refusal)),
                Answer::Reply(reply) => listener.on_reply(reply),
                Answer::Heartbeat => listener.on_heartbeat(),
                // The agent exits after it sends `Planned` or `RunFinished`, so stop reading at either event.
                Answer::Event(Event::Planned(plan)) => return Ok(HostResult::Planned(plan)),
                Answer::Event(event) => {
                    let finished = match &event {
                        Event::RunFinished(summary) => Some(*summary),
                        _ => None,
                    };
                    listener.on_event(event);
                    if let Some(summary) = finished {
                        return Ok(HostResult::Converged(summary));
                    }
                }
            }
        }
        Err(HostError::Lost("the agent exited before the end of the run".into()))
    }

    /// Waits up to `limit` for the agent to exit. If the connection were closed earlier, the agent might miss the last
    /// requests.
    pub(super) async fn wait_for_exit(&mut self, limit: Duration) {
        let end = async { while matches!(self.read_more().await, Ok(1..)) {} };
        // Ignore a timeout: the run is complete even if the agent does not exit in time.
        let _ended = tokio::time::timeout(limit, end).await;
    }

    /// Reads the next frame. Returns `None` at the end of the stream.
    async fn read_frame(&mut self) -> Result<Option<Frame>, HostError> {
        const HEADER_SIZE: usize = 5;
        loop {
            if let Some(header) = self.buffer.first_chunk::<HEADER_SIZE>() {
                let (is_json, length) = decode_header(*header).map_err(|error| self.invalid_frame_error(&error))?;
                if self.buffer.len() >= HEADER_SIZE + length {
                    let frame = self.buffer[HEADER_SIZE..HEADER_SIZE + length].to_vec();
                    self.buffer.drain(..HEADER_SIZE + length);
                    return Ok(Some(if is_json {
                        Frame::Json(frame)
                    } else {
                        Frame::Blob(frame)
                    }));
                }
            }
            if self.read_more().await? == 0 {
                return match self.buffer.is_empty() {
                    true => Ok(None),
                    false => Err(HostError::Lost(
                        "the connection ended in the middle of a message".into(),
                    )),
                };
            }
        }
    }

    fn invalid_frame_error(&self, error: &FrameError) -> HostError {
        HostError::Garbage(format!("{error}; received {}", quote_output(&self.buffer)))
    }

    /// Appends more of the agent's output to the buffer. Returns the number of bytes read, which is 0 at the end of the
    /// stream.
    async fn read_more(&mut self) -> Result<usize, HostError> {
        let mut chunk = [0; 32 * 1024];
        let read = tokio::time::timeout(self.response_timeout, self.stdout.read(&mut chunk)).await;
        let length = read
            .map_err(|_| HostError::Silent(HumanDuration(self.response_timeout)))?
            .map_err(|error| HostError::Lost(error.to_string()))?;
        self.buffer.extend_from_slice(&chunk[..length]);
        Ok(length)
    }
}

/// Sends requests to the agent. Ignores write errors, because the caller finds their cause when it reads the host's
/// output.
pub(super) async fn send(channel_stdin: &mut (impl tokio::io::AsyncWrite + Unpin), bytes: &[u8]) {
    if channel_stdin.write_all(bytes).await.is_ok() {
        channel_stdin.flush().await.ok();
    }
}

/// Collects the details of a failed agent start: the last lines of standard error, the exit code, and any transport
/// error.
pub(super) async fn capture_start_failure(
    channel: Channel,
) -> (String, Option<u32>, Option<crate::transport::TransportError>) {
    const TIMEOUT: Duration = Duration::from_secs(10);
    let captured = tokio::time::timeout(TIMEOUT, channel.capture(&[], 4096)).await;
    match captured {
        Ok(Ok(captured)) => (last_lines(&captured.stderr), captured.status.code, None),
        Ok(Err(error)) => (String::new(), None, Some(error)),
        Err(_) => (String::new(), None, None),
    }
}

pub(super) fn find_subslice(haystack: &[u8], needle: &[u8]) -> Option<usize> {
    haystack.windows(needle.len()).position(|window| window == needle)
}

/// Parses the output of `uname -m`. Accepts only a single word, because a host's output is untrusted.
pub(super) fn parse_arch(machine: &str) -> Result<Arch, HostError> {
    let is_word =
        !machine.is_empty() && machine.len() <= 16 && machine.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'_');
    if is_word {
        Ok(Arch(machine.to_owned()))
    } else {
        Err(HostError::Garbage(format!(
            "invalid architecture {}",
            quote_output(machine.as_bytes())
        )))
    }
}

/// Quotes the beginning of a host's output, with control characters escaped.
fn quote_output(bytes: &[u8]) -> String {
    // The output may include protocol messages, and those that start with `exchange::MESSAGE_PREFIX` may contain
    // secrets. Quote only the bytes before the first such message.
    let bytes = &bytes[..find_subslice(bytes, exchange::MESSAGE_PREFIX).unwrap_or(bytes.len())];
    let text = String::from_utf8_lossy(bytes);
    let start: String = text.chars().filter(|c| *c != '\0').take(MAX_QUOTED_CHARS).collect();
    let ellipsis = if text.chars().count() > MAX_QUOTED_CHARS {
        " …"
    } else {
        ""
    };
    format!("{start:?}{ellipsis}")
}

/// Returns the last three lines of a host's output, with control characters escaped.
pub(super) fn last_lines(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let lines: Vec<&str> = text
        .lines()
        .map(str::trim)
        .map(super::bootstrap::strip_script_prefix)
        .filter(|line| !line.is_empty())
        .collect();
    let joined = lines[lines.len().saturating_sub(3)..].join("; ");
    crate::words::visible(&joined.chars().take(400).collect::<String>())
}
