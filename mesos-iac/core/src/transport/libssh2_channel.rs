//! Drives each libssh2 channel in its own task. A channel runs one command or forwards one TCP connection.
//!
//! A libssh2 operation that would block must be repeated with the same arguments until it completes. If it is
//! abandoned, a half-sent packet may block the connection forever. If it is repeated with a shorter buffer, libssh2
//! reads past the buffer's end and sends those bytes to the server. The caller could cause either problem by dropping a
//! future. The channel's task therefore runs all operations with its own buffers, and finishes them even after the
//! caller has dropped the channel. The one exception: if the connection is unused and the server does not respond, the
//! task closes the connection.

use std::any::Any;
use std::cell::{Cell, RefCell};
use std::future::poll_fn;
use std::io;
use std::pin::{Pin, pin};
use std::rc::{Rc, Weak};
use std::task::Poll;
use std::time::Duration;

use async_ssh2_lite::{AsyncChannel, AsyncSession, AsyncStream};
use tokio::io::{AsyncReadExt as _, AsyncWrite as _, DuplexStream};
use tokio::sync::{Mutex, Notify, oneshot, watch};

use super::authentication::error_message;
use super::channel::{CHUNK_BYTES, Channel, ExitStatus, OutputSender, TransportEnds, channel};
use super::error::{TransportError, printable};
use super::libssh2::Libssh2Session;
use super::wire::Wire;

/// Time limit for the server to close unused channels.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(5);

/// The purpose of a channel: to run a command or to forward a TCP connection.
pub(super) enum ChannelPurpose {
    /// Runs this command line.
    Command(String),
    /// Forwards a TCP connection from the server to this address and port.
    Forward(String, u16),
}

/// Returns a future that opens a channel, sends the caller's end to `reply`, and transfers data until the channel is
/// closed.
pub(super) fn run_channel(
    session: &Libssh2Session,
    purpose: ChannelPurpose,
    reply: oneshot::Sender<Result<Channel, TransportError>>,
) -> impl Future<Output = ()> + use<> {
    let mut in_use = session.in_use.subscribe();
    let wire = session.wire.clone();
    let opening = OpenRequest {
        connection: session.session.clone(),
        gate: session.gate.clone(),
        host: session.host.clone(),
        // The connection stays open as long as a strong reference to `in_use` exists. Use a weak reference, so that an
        // unanswered request cannot keep the connection open forever.
        in_use: Rc::downgrade(&session.in_use),
        purpose,
        reply,
    };
    async move {
        let unused = async {
            // Wait until the session and all of its channels are dropped. They share the sender of `in_use` and never
            // send on it, so `changed` returns only when the sender is gone.
            while in_use.changed().await.is_ok() {}
            tokio::time::sleep(CLOSE_TIMEOUT).await;
        };
        tokio::select! {
            () = opening.open_and_drive() => {}
            () = unused => wire.shut_down(),
        }
    }
}

struct OpenRequest {
    connection: AsyncSession<Wire>,
    gate: Rc<Mutex<()>>,
    host: String,
    in_use: Weak<watch::Sender<()>>,
    purpose: ChannelPurpose,
    reply: oneshot::Sender<Result<Channel, TransportError>>,
}

impl OpenRequest {
    async fn open_and_drive(self) {
        let opened = {
            let _gate = self.gate.lock().await;
            if self.reply.is_closed() {
                return;
            }
            open(&self.connection, &self.purpose).await
        };
        match opened {
            Ok(opened) => {
                let in_use = self.in_use.upgrade().map(|in_use| in_use as Rc<dyn Any>);
                let (user, ends) = channel(&self.host, in_use);
                // If the caller has stopped waiting, `send` fails and drops `user`, the caller's end of the channel.
                // The call to `drive` then closes the channel.
                self.reply.send(Ok(user)).ok();
                ChannelDriver::new(self.host, opened).drive(ends).await;
            }
            Err(error) => {
                let (host, why) = (self.host, error_message(&error));
                let lost = matches!(&error, async_ssh2_lite::Error::Ssh2(error) if is_connection_lost(error));
                let error = if lost {
                    TransportError::Lost { host, why }
                } else {
                    TransportError::Exec { host, why }
                };
                self.reply.send(Err(error)).ok();
            }
        }
    }
}

async fn open(
    connection: &AsyncSession<Wire>,
    purpose: &ChannelPurpose,
) -> Result<AsyncChannel<Wire>, async_ssh2_lite::Error> {
    let command = match purpose {
        ChannelPurpose::Command(command) => command,
        ChannelPurpose::Forward(address, port) => return connection.channel_direct_tcpip(address, *port, None).await,
    };
    let mut channel = connection.channel_session().await?;
    match channel.exec(command).await {
        Ok(()) => Ok(channel),
        Err(error) => {
            // A channel must be closed before it is dropped. If `close` fails too, report only the error from `exec`.
            channel.close().await.ok();
            Err(error)
        }
    }
}

/// Returns whether an error means that the connection is lost. The codes are `LIBSSH2_ERROR_SOCKET_SEND`,
/// `…_SOCKET_DISCONNECT`, `…_SOCKET_RECV` and `…_BAD_SOCKET`.
fn is_connection_lost(error: &ssh2::Error) -> bool {
    matches!(error.code(), ssh2::ErrorCode::Session(-7 | -13 | -43 | -45))
}

struct ChannelDriver {
    host: String,
    /// The libssh2 channel. Each operation borrows the channel only while it is being polled, so a waiting operation
    /// does not lock out the others.
    channel: RefCell<AsyncChannel<Wire>>,
    /// Locked while a packet is being sent on the channel.
    sending: Mutex<()>,
    /// `true` once the channel has started to close. After that, only the close message may be sent.
    closing: Cell<bool>,
    ended: Notify,
}

impl ChannelDriver {
    fn new(host: String, channel: AsyncChannel<Wire>) -> Self {
        Self {
            host,
            channel: RefCell::new(channel),
            sending: Mutex::new(()),
            closing: Cell::new(false),
            ended: Notify::new(),
        }
    }

    async fn drive(self, ends: TransportEnds) {
        let TransportEnds {
            input,
            stdout,
            stderr,
            exit,
            abandoned,
        } = ends;
        let (stdin_stream, stdout_stream, stderr_stream) = {
            let channel = self.channel.borrow();
            (channel.stream(0), channel.stream(0), channel.stderr())
        };
        let outputs = async {
            let (first, second) = tokio::join!(
                forward_output(stdout_stream, stdout),
                forward_output(stderr_stream, stderr)
            );
            let status = match first.and(second) {
                Ok(()) => self.wait_for_exit_status().await,
                Err(error) => Err(self.connection_lost_error(&error.to_string())),
            };
            exit.send(status).ok();
            // Stop `forward_input`, because the command has ended and reads no more input.
            self.ended.notify_one();
            self.close().await;
        };
        let work = async { tokio::join!(self.forward_input(stdin_stream, input), outputs) };
        let close_early = async {
            // Wait until the caller has dropped every handle of the channel.
            abandoned.await.ok();
            self.close().await;
        };
        tokio::pin!(work);
        tokio::select! {
            _ = &mut work => {}
            () = close_early => {
                work.await;
            }
        }
    }

    /// Repeats an operation on the channel until it is finished. Each attempt calls `operation` anew, and libssh2
    /// continues where the last attempt stopped. Between attempts, other operations may use the channel. For example,
    /// end-of-file can be sent while this operation waits for the command to end.
    async fn poll_until_done<T>(
        &self,
        mut operation: impl AsyncFnMut(&mut AsyncChannel<Wire>) -> Result<T, async_ssh2_lite::Error>,
    ) -> Result<T, async_ssh2_lite::Error> {
        poll_fn(|cx| {
            let mut channel = self.channel.borrow_mut();
            pin!(operation(&mut channel)).poll(cx)
        })
        .await
    }

    /// Forwards the caller's input to the server, then sends end-of-file.
    async fn forward_input(&self, mut stream: AsyncStream<Wire>, mut input: DuplexStream) {
        let mut buffer = vec![0; CHUNK_BYTES];
        loop {
            let length = tokio::select! {
                length = input.read(&mut buffer) => length.unwrap_or(0),
                () = self.ended.notified() => return,
            };
            if length == 0 {
                break;
            }
            if !self.send(&mut stream, &buffer[..length]).await {
                return;
            }
        }
        let _sending = self.sending.lock().await;
        if !self.closing.get() {
            // Ignore an error. It means that the connection is lost, which `forward_output` already reports.
            self.poll_until_done(async |channel| channel.send_eof().await)
                .await
                .ok();
        }
    }

    /// Sends one chunk. Returns `false` if no more input can be sent.
    async fn send(&self, stream: &mut AsyncStream<Wire>, mut chunk: &[u8]) -> bool {
        while !chunk.is_empty() {
            let _sending = self.sending.lock().await;
            if self.closing.get() {
                return false;
            }
            let sent = poll_fn(|cx| match Pin::new(&mut *stream).poll_write(cx, chunk) {
                // The channel is closing, and the server accepts no more data (its flow-control window is used up).
                // Give up the write. This cannot leave a packet half sent, because libssh2 starts no packet while the
                // window is used up.
                Poll::Pending if self.closing.get() && self.channel.borrow().write_window().remaining == 0 => {
                    Poll::Ready(None)
                }
                Poll::Pending => Poll::Pending,
                Poll::Ready(sent) => Poll::Ready(sent.ok()),
            });
            match sent.await {
                Some(length) => chunk = &chunk[length.min(chunk.len())..],
                None => return false,
            }
        }
        true
    }

    async fn wait_for_exit_status(&self) -> Result<ExitStatus, TransportError> {
        let lost = |error: async_ssh2_lite::Error| self.connection_lost_error(&error_message(&error));
        self.poll_until_done(async |channel| channel.wait_eof().await)
            .await
            .map_err(lost)?;
        // Wait for the server to close the channel. If the client closed the channel first, the server would not send
        // the exit status.
        self.poll_until_done(async |channel| channel.wait_close().await)
            .await
            .map_err(lost)?;
        let signal = self.poll_until_done(async |channel| channel.exit_signal().await).await;
        if let Some(signal) = signal.map_err(lost)?.exit_signal {
            return Ok(ExitStatus::signalled(printable(&signal)));
        }
        let code = self.channel.borrow().exit_status().map_err(lost)?;
        // Convert the exit status back to unsigned: the protocol defines it as unsigned, but libssh2 stores it in an
        // `int`.
        Ok(ExitStatus::exited(code.cast_unsigned()))
    }

    /// Closes the channel, unless it is already closing. Nothing may be sent afterwards: servers disconnect if they
    /// receive data for a closed channel.
    async fn close(&self) {
        let is_first = !self.closing.replace(true);
        // A blocked call to `send` may hold the `sending` lock. Yield, so that the call can notice the `closing` flag
        // and give up.
        tokio::task::yield_now().await;
        let _sending = self.sending.lock().await;
        if is_first {
            self.poll_until_done(async |channel| channel.close().await).await.ok();
        }
    }

    fn connection_lost_error(&self, reason: &str) -> TransportError {
        TransportError::Lost {
            host: self.host.clone(),
            why: printable(reason),
        }
    }
}

/// Copies the command's standard output or standard error to the caller.
async fn forward_output(mut stream: AsyncStream<Wire>, mut output: OutputSender) -> io::Result<()> {
    let mut buffer = vec![0; CHUNK_BYTES];
    loop {
        match stream.read(&mut buffer).await {
            Ok(0) => return Ok(()),
            Ok(length) => output.send(Ok(buffer[..length].to_vec())).await,
            Err(error) => {
                let reset = io::Error::new(io::ErrorKind::ConnectionReset, error.to_string());
                output.send(Err(reset)).await;
                return Err(error);
            }
        }
    }
}
