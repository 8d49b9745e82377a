//! The streams and the exit status of a command on a host, independent of the transport.
//!
//! Only a background task talks to libssh2 or to the `ssh` process. The streams of a [`Channel`] just exchange bytes
//! with that task through bounded queues. The caller can therefore use standard input, output and error concurrently.
//! Dropping a stream in the middle of a read or write does not interrupt a libssh2 operation.

use std::fmt;
use std::io;
use std::pin::Pin;
use std::rc::Rc;
use std::task::{Context, Poll, ready};
use std::time::Duration;

use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf};
use tokio::sync::{mpsc, oneshot};

use super::error::TransportError;

/// Maximum number of unread output chunks. When the queue is full, the remote command blocks.
const MAX_UNREAD_CHUNKS: usize = 4;
/// Number of bytes of standard input that can be queued while the connection is blocked.
const INPUT_BUFFER_BYTES: usize = 128 * 1024;
/// Maximum number of bytes to transfer at once. SSH packets hold at most 32 KiB.
pub(super) const CHUNK_BYTES: usize = 32 * 1024;

/// A command running on a host.
///
/// Read or drop both `stdout` and `stderr`: if either output stays unread, its buffer can fill up and block the remote
/// command. Dropping all four fields abandons the command and closes its streams, which ends most programs. If the
/// command runs through an `ssh` process, that process is killed.
pub struct Channel {
    /// Standard input of the command. Shutting down or dropping this stream sends end-of-file. Writes are queued.
    /// Writes fail with [`io::ErrorKind::BrokenPipe`] once the command has ended.
    pub stdin: Pin<Box<dyn AsyncWrite>>,
    /// Standard output. Ends with end-of-file, or with an error if disconnected.
    pub stdout: Pin<Box<dyn AsyncRead>>,
    /// Standard error. Ends with end-of-file, or with an error if disconnected. The OpenSSH client keeps this stream
    /// open until the command ends.
    pub stderr: Pin<Box<dyn AsyncRead>>,
    /// Handle for waiting for the command's exit status.
    pub exit: Exit,
}

/// A handle for waiting until a command ends and getting its exit status.
pub struct Exit {
    host: String,
    status: oneshot::Receiver<Result<ExitStatus, TransportError>>,
    _guard: ChannelGuard,
}

/// The exit status of a command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExitStatus {
    /// Exit code. `None` if the command was killed by a signal.
    pub code: Option<u32>,
    /// Name of the signal that killed the command, such as `KILL`. The name has no `SIG` prefix.
    pub signal: Option<String>,
}

/// Output and exit status of a short command.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Captured {
    /// Exit status.
    pub status: ExitStatus,
    /// Standard output, cut off at the caller's size limit.
    pub stdout: Vec<u8>,
    /// Standard error, cut off at the caller's size limit.
    pub stderr: Vec<u8>,
    /// `true` if standard output or standard error exceeded the limit and was cut off.
    pub truncated: bool,
}

impl ExitStatus {
    /// Creates the status of a command that exited with a code.
    #[must_use]
    pub fn exited(code: u32) -> Self {
        Self {
            code: Some(code),
            signal: None,
        }
    }

    /// Creates the status of a command that was killed by a signal.
    #[must_use]
    pub fn signalled(signal: impl Into<String>) -> Self {
        Self {
            code: None,
            signal: Some(signal.into()),
        }
    }

    /// Returns whether the exit code is 0.
    #[must_use]
    pub fn success(&self) -> bool {
        self.code == Some(0) && self.signal.is_none()
    }
}

/// Prints a text such as `exit status 3` or `signal KILL`.
impl fmt::Display for ExitStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match (&self.signal, self.code) {
            (Some(signal), _) => write!(f, "signal {signal}"),
            (None, Some(code)) => write!(f, "exit status {code}"),
            (None, None) => f.write_str("an unknown status"),
        }
    }
}

impl Exit {
    /// Waits until the command has ended and both outputs were read to the end or dropped.
    ///
    /// If the server closes the channel without reporting a status or a signal, the returned status is 0, because
    /// libssh2 cannot distinguish a missing status from 0. The OpenSSH server always reports a status or a signal.
    ///
    /// # Errors
    /// [`TransportError::Lost`] if the connection is lost before the command ends. With
    /// [`Method::OpenSsh`](super::Method::OpenSsh), errors that occur while connecting are returned here too.
    pub async fn wait(self) -> Result<ExitStatus, TransportError> {
        match self.status.await {
            Ok(status) => status,
            Err(_) => Err(TransportError::Lost {
                host: self.host,
                why: "the SSH thread has ended".to_owned(),
            }),
        }
    }
}

impl Channel {
    /// Sends end-of-file, discards all further output, and waits until the command ends.
    ///
    /// # Errors
    /// The same as for [`Exit::wait`].
    pub async fn wait(self) -> Result<ExitStatus, TransportError> {
        let Self {
            stdin,
            stdout,
            stderr,
            exit,
        } = self;
        drop((stdin, stdout, stderr));
        exit.wait().await
    }

    /// Sends `input` to a short command. Returns the exit status and the first `limit` bytes of each output.
    ///
    /// # Errors
    /// The same as for [`Exit::wait`]. A command that ends without reading its input is not an error.
    pub async fn capture(self, input: &[u8], limit: usize) -> Result<Captured, TransportError> {
        let Self {
            mut stdin,
            stdout,
            stderr,
            exit,
        } = self;
        let feed = async {
            // Ignore a write error, such as a broken pipe, because the exit status explains the failure better.
            if stdin.write_all(input).await.is_ok() {
                stdin.shutdown().await.ok();
            }
            drop(stdin);
        };
        let ((), captured) = tokio::join!(feed, capture_outputs_and_status(stdout, stderr, exit, limit));
        captured
    }

    /// Captures the output of a command that must stop when its standard input is closed. Closes standard input after
    /// `time_out`, then waits up to `grace` for the command to end. Returns `None` if the command is still running.
    /// Otherwise returns the output, and whether the command ended before `time_out`.
    ///
    /// # Errors
    /// The same as for [`Exit::wait`].
    pub async fn capture_within(
        self,
        time_out: Duration,
        grace: Duration,
        limit: usize,
    ) -> Result<Option<(Captured, bool)>, TransportError> {
        let Self {
            stdin,
            stdout,
            stderr,
            exit,
        } = self;
        let mut reading = std::pin::pin!(capture_outputs_and_status(stdout, stderr, exit, limit));
        if let Ok(captured) = tokio::time::timeout(time_out, &mut reading).await {
            return Ok(Some((captured?, true)));
        }
        drop(stdin);
        match tokio::time::timeout(grace, reading).await {
            Ok(captured) => Ok(Some((captured?, false))),
            Err(_) => Ok(None),
        }
    }
}

async fn capture_outputs_and_status(
    stdout: Pin<Box<dyn AsyncRead>>,
    stderr: Pin<Box<dyn AsyncRead>>,
    exit: Exit,
    limit: usize,
) -> Result<Captured, TransportError> {
    let ((stdout, is_stdout_cut), (stderr, is_stderr_cut)) =
        tokio::join!(read_up_to(stdout, limit), read_up_to(stderr, limit));
    Ok(Captured {
        status: exit.wait().await?,
        stdout,
        stderr,
        truncated: is_stdout_cut || is_stderr_cut,
    })
}

/// Reads a stream to its end. Returns the first `limit` bytes, and whether there were more. Ignores a lost connection,
/// because [`Exit::wait`] reports that error.
async fn read_up_to(mut stream: Pin<Box<dyn AsyncRead>>, limit: usize) -> (Vec<u8>, bool) {
    let (mut output, mut buffer, mut is_cut) = (Vec::new(), vec![0; CHUNK_BYTES], false);
    while let Ok(length @ 1..) = stream.read(&mut buffer).await {
        let remaining = limit.saturating_sub(output.len());
        is_cut |= length > remaining;
        output.extend_from_slice(&buffer[..length.min(remaining)]);
    }
    (output, is_cut)
}

/// A drop guard that all fields of a [`Channel`] share. Notifies the transport's task when the last field is dropped.
#[derive(Clone)]
pub(super) struct ChannelGuard {
    _shared: Rc<ChannelGuardInner>,
}

struct ChannelGuardInner {
    _abandoned: oneshot::Sender<()>,
    /// An arbitrary value that is kept alive until the channel is dropped.
    _resource: Option<Rc<dyn std::any::Any>>,
}

/// The transport's side of a [`Channel`].
pub(super) struct TransportEnds {
    /// Standard input that the caller has written for the command.
    pub(super) input: tokio::io::DuplexStream,
    /// Sender that passes the command's standard output to the caller.
    pub(super) stdout: OutputSender,
    /// Sender that passes the command's standard error to the caller.
    pub(super) stderr: OutputSender,
    /// Sender that passes the command's exit status to the caller.
    pub(super) exit: oneshot::Sender<Result<ExitStatus, TransportError>>,
    /// Resolves when the caller has dropped all parts of the channel.
    pub(super) abandoned: oneshot::Receiver<()>,
}

/// Creates a channel, and returns the caller's side and the transport's side. `resource` is kept alive until the
/// channel is dropped.
pub(super) fn channel(host: &str, resource: Option<Rc<dyn std::any::Any>>) -> (Channel, TransportEnds) {
    let (abandon, abandoned) = oneshot::channel();
    let guard = ChannelGuard {
        _shared: Rc::new(ChannelGuardInner {
            _abandoned: abandon,
            _resource: resource,
        }),
    };
    let (stdin, input) = tokio::io::duplex(INPUT_BUFFER_BYTES);
    let (stdout_sender, stdout) = output_pipe(guard.clone());
    let (stderr_sender, stderr) = output_pipe(guard.clone());
    let (exit, status) = oneshot::channel();
    let channel = Channel {
        stdin: Box::pin(InputWriter {
            queue: Some(stdin),
            _guard: guard.clone(),
        }),
        stdout: Box::pin(stdout),
        stderr: Box::pin(stderr),
        exit: Exit {
            host: host.to_owned(),
            status,
            _guard: guard,
        },
    };
    let ends = TransportEnds {
        input,
        stdout: stdout_sender,
        stderr: stderr_sender,
        exit,
        abandoned,
    };
    (channel, ends)
}

/// The caller's end of standard input.
struct InputWriter {
    /// Queue to the transport's task. `None` after `shutdown`.
    queue: Option<tokio::io::DuplexStream>,
    _guard: ChannelGuard,
}

impl AsyncWrite for InputWriter {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, data: &[u8]) -> Poll<io::Result<usize>> {
        match &mut self.queue {
            Some(queue) => Pin::new(queue).poll_write(cx, data),
            None => Poll::Ready(Err(io::ErrorKind::BrokenPipe.into())),
        }
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match &mut self.queue {
            Some(queue) => Pin::new(queue).poll_flush(cx),
            None => Poll::Ready(Ok(())),
        }
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, _cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        // Dropping the queue signals end-of-file. The reader still receives all queued bytes first.
        self.queue = None;
        Poll::Ready(Ok(()))
    }
}

/// The transport's end of standard output or standard error.
pub(super) struct OutputSender {
    chunks: Option<mpsc::Sender<io::Result<Vec<u8>>>>,
}

impl OutputSender {
    /// Sends a chunk as soon as the queue has room, or discards the chunk if the reader has been dropped. The transport
    /// must keep consuming such unwanted output. Left unread, the output would fill the SSH flow-control window that
    /// stdout and stderr share, and block the command.
    pub(super) async fn send(&mut self, chunk: io::Result<Vec<u8>>) {
        if let Some(chunks) = &self.chunks
            && chunks.send(chunk).await.is_err()
        {
            self.chunks = None;
        }
    }
}

/// The caller's end of standard output or standard error.
struct OutputReader {
    chunks: mpsc::Receiver<io::Result<Vec<u8>>>,
    current: Vec<u8>,
    position: usize,
    _guard: ChannelGuard,
}

fn output_pipe(guard: ChannelGuard) -> (OutputSender, OutputReader) {
    let (sender, chunks) = mpsc::channel(MAX_UNREAD_CHUNKS);
    let reader = OutputReader {
        chunks,
        current: Vec::new(),
        position: 0,
        _guard: guard,
    };
    (OutputSender { chunks: Some(sender) }, reader)
}

impl AsyncRead for OutputReader {
    fn poll_read(mut self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        while self.position == self.current.len() {
            match ready!(self.chunks.poll_recv(cx)) {
                Some(chunk) => {
                    self.current = chunk?;
                    self.position = 0;
                }
                None => return Poll::Ready(Ok(())),
            }
        }
        let rest = &self.current[self.position..];
        let length = rest.len().min(buf.remaining());
        buf.put_slice(&rest[..length]);
        self.position += length;
        Poll::Ready(Ok(()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn block_on<T>(future: impl Future<Output = T>) -> T {
        tokio::runtime::Builder::new_current_thread()
            .enable_all()
            .build()
            .unwrap()
            .block_on(future)
    }

    #[test]
    fn delivers_input_written_before_shutdown() {
        block_on(async {
            let (mut user, mut ends) = channel("host", None);
            user.stdin.write_all(b"input").await.unwrap();
            user.stdin.shutdown().await.unwrap();
            assert_eq!(
                user.stdin.write(b"x").await.unwrap_err().kind(),
                io::ErrorKind::BrokenPipe
            );
            let mut text = String::new();
            ends.input.read_to_string(&mut text).await.unwrap();
            assert_eq!(text, "input");
        });
    }

    #[test]
    fn output_stream_yields_eof_or_an_error() {
        block_on(async {
            let (mut user, mut ends) = channel("host", None);
            ends.stdout.send(Ok(b"one ".to_vec())).await;
            ends.stdout.send(Ok(Vec::new())).await;
            ends.stdout.send(Ok(b"two".to_vec())).await;
            drop(ends.stdout);
            ends.stderr.send(Err(io::ErrorKind::ConnectionReset.into())).await;
            let mut text = String::new();
            user.stdout.read_to_string(&mut text).await.unwrap();
            assert_eq!(text, "one two");
            assert!(user.stderr.read_to_string(&mut text).await.is_err());
        });
    }

    #[test]
    fn dropped_reader_does_not_block_the_command() {
        block_on(async {
            let (user, mut ends) = channel("host", None);
            drop(user.stdout);
            for _ in 0..100 {
                ends.stdout.send(Ok(vec![0; CHUNK_BYTES])).await;
            }
        });
    }

    #[test]
    fn notifies_the_task_when_all_parts_are_dropped() {
        block_on(async {
            let (user, mut ends) = channel("host", Some(Rc::new(())));
            let Channel {
                stdin,
                stdout,
                stderr,
                exit,
            } = user;
            drop((stdin, stdout, stderr));
            assert!(ends.abandoned.try_recv() == Err(oneshot::error::TryRecvError::Empty));
            drop(exit);
            assert!(ends.abandoned.await.is_err());
        });
    }

    #[test]
    fn wait_fails_if_the_task_is_gone() {
        block_on(async {
            let (user, ends) = channel("host", None);
            drop(ends);
            assert!(matches!(user.wait().await, Err(TransportError::Lost { .. })));
        });
    }

    #[test]
    fn capture_truncates_output_at_the_limit() {
        block_on(async {
            let (user, mut ends) = channel("host", None);
            let task = async {
                ends.stdout.send(Ok(b"0123456789".to_vec())).await;
                ends.stdout.send(Ok(b"0123456789".to_vec())).await;
                drop((ends.stdout, ends.stderr, ends.input));
                ends.exit.send(Ok(ExitStatus::exited(3))).unwrap();
            };
            let (captured, ()) = tokio::join!(user.capture(b"ignored", 12), task);
            let captured = captured.unwrap();
            assert_eq!(captured.stdout, b"012345678901");
            assert!(captured.truncated && captured.stderr.is_empty());
            assert_eq!(captured.status.to_string(), "exit status 3");
        });
    }
}
