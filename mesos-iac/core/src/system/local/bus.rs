use super::bus_message::{Answer, FIXED_HEADER_BYTES, Message, MethodCall, Value, decode, length_after_fixed_header};
use std::collections::HashMap;
use std::fmt::Write as _;
use std::io::{self, BufRead as _, BufReader, Read as _, Write as _};
use std::os::unix::net::UnixStream;
use std::path::Path;
use std::time::{Duration, Instant};

/// Maximum size of a received message. Normal messages are much smaller.
const MAX_MESSAGE_BYTES: usize = 1024 * 1024;

/// A connection to a D-Bus peer.
#[derive(Debug)]
pub(super) struct Connection {
    stream: BufReader<UnixStream>,
    serial: u32,
}

impl Connection {
    /// Connects directly to a peer such as systemd, without going through a message bus.
    pub(super) fn connect_to_peer(socket: &Path, time_out: Duration) -> io::Result<Self> {
        let stream = UnixStream::connect(socket)?;
        stream.set_write_timeout(Some(time_out))?;
        let mut connection = Self {
            stream: BufReader::new(stream),
            serial: 0,
        };
        connection.authenticate(Instant::now() + time_out)?;
        Ok(connection)
    }

    /// Connects to a message bus, and registers with it by calling `Hello`.
    pub(super) fn connect_to_bus(socket: &Path, time_out: Duration) -> io::Result<Self> {
        let mut connection = Self::connect_to_peer(socket, time_out)?;
        let hello = MethodCall {
            destination: "org.freedesktop.DBus",
            path: "/org/freedesktop/DBus",
            interface: "org.freedesktop.DBus",
            member: "Hello",
            arguments: &[],
        };
        for answer in connection.call_methods(&[hello], time_out)? {
            answer.map_err(|(name, text)| io::Error::other(format!("{name}: {text}")))?;
        }
        Ok(connection)
    }

    /// Authenticates with the effective user ID of this process. The peer verifies the ID against the socket's
    /// credentials.
    fn authenticate(&mut self, deadline: Instant) -> io::Result<()> {
        let user = rustix::process::geteuid().as_raw().to_string();
        let hexadecimal = user.bytes().fold(String::new(), |mut text, byte| {
            // Writing to a String can't fail.
            let _infallible = write!(text, "{byte:02x}");
            text
        });
        // If systemd receives `BEGIN` and a short method call in the same read, it never answers the call. So send
        // `BEGIN` together with `AUTH`, and then wait for the reply. By the time systemd replies, it has read `BEGIN`,
        // so the first call arrives in a separate read.
        self.stream
            .get_mut()
            .write_all(format!("\0AUTH EXTERNAL {hexadecimal}\r\nBEGIN\r\n").as_bytes())?;
        self.set_read_deadline(deadline)?;
        let mut answer = Vec::new();
        (&mut self.stream).take(512).read_until(b'\n', &mut answer)?;
        if !answer.starts_with(b"OK ") {
            let answer = String::from_utf8_lossy(&answer);
            return Err(io::Error::other(format!(
                "authentication rejected: {}",
                answer.trim_end().escape_debug()
            )));
        }
        Ok(())
    }

    /// Sends all calls at once, and returns the responses in the order of the calls.
    pub(super) fn call_methods(
        &mut self,
        calls: &[MethodCall<'_>],
        time_out: Duration,
    ) -> io::Result<Vec<Result<Value, (String, String)>>> {
        let mut bytes = Vec::new();
        let mut serials = Vec::with_capacity(calls.len());
        for call in calls {
            // Wrap around to 1, because D-Bus forbids the serial number 0.
            self.serial = self.serial.checked_add(1).unwrap_or(1);
            bytes.extend(call.encode(self.serial));
            serials.push(self.serial);
        }
        self.stream.get_mut().write_all(&bytes)?;
        let deadline = Instant::now() + time_out;
        let mut answers = HashMap::with_capacity(serials.len());
        while answers.len() < serials.len() {
            if let Message::Answer(Answer { to, outcome }) = self.receive(deadline)?
                && serials.contains(&to)
            {
                answers.insert(to, outcome);
            }
        }
        Ok(serials.iter().filter_map(|serial| answers.remove(serial)).collect())
    }

    fn receive(&mut self, deadline: Instant) -> io::Result<Message> {
        let invalid = || io::Error::new(io::ErrorKind::InvalidData, "invalid response");
        let mut message = vec![0; FIXED_HEADER_BYTES];
        self.read_remaining(&mut message, 0, deadline)?;
        let rest = length_after_fixed_header(&message)
            .filter(|length| *length <= MAX_MESSAGE_BYTES)
            .ok_or_else(invalid)?;
        message.resize(FIXED_HEADER_BYTES + rest, 0);
        self.read_remaining(&mut message, FIXED_HEADER_BYTES, deadline)?;
        decode(&message).ok_or_else(invalid)
    }

    fn read_remaining(&mut self, message: &mut [u8], mut from: usize, deadline: Instant) -> io::Result<()> {
        while let Some(rest) = message.get_mut(from..).filter(|rest| !rest.is_empty()) {
            if self.stream.buffer().is_empty() {
                self.set_read_deadline(deadline)?;
            }
            match self.stream.read(rest) {
                Ok(0) => return Err(io::ErrorKind::UnexpectedEof.into()),
                Ok(length) => from += length,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                // A socket reports a read timeout as `WouldBlock`.
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Err(io::ErrorKind::TimedOut.into()),
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }

    /// Sets the socket's timeout, so that the next read ends by the deadline.
    fn set_read_deadline(&self, deadline: Instant) -> io::Result<()> {
        let remaining = deadline.saturating_duration_since(Instant::now());
        if remaining.is_zero() {
            return Err(io::ErrorKind::TimedOut.into());
        }
        self.stream.get_ref().set_read_timeout(Some(remaining))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::os::unix::net::UnixListener;
    use std::thread;

    const LONG_TIMEOUT: Duration = Duration::from_secs(30);

    /// Starts a fake D-Bus peer that replies to each request with the next item of `answers`.
    fn start_peer(answers: Vec<Vec<u8>>) -> (tempfile::TempDir, std::path::PathBuf) {
        let directory = tempfile::tempdir().unwrap();
        let socket = directory.path().join("socket");
        let listener = UnixListener::bind(&socket).unwrap();
        thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            for answer in answers {
                let mut request = [0; 4096];
                let _length = stream.read(&mut request).unwrap();
                stream.write_all(&answer).unwrap();
            }
            // Keep the connection open until the client closes it.
            let _end = stream.read_to_end(&mut Vec::new());
        });
        (directory, socket)
    }

    fn sample_call() -> MethodCall<'static> {
        MethodCall {
            destination: "a.b",
            path: "/",
            interface: "c.d",
            member: "Get",
            arguments: &[],
        }
    }

    #[test]
    fn rejects_invalid_peers() {
        let (_directory, socket) = start_peer(vec![b"REJECTED EXTERNAL\r\n".to_vec()]);
        let error = Connection::connect_to_peer(&socket, LONG_TIMEOUT).unwrap_err();
        assert_eq!(error.to_string(), "authentication rejected: REJECTED EXTERNAL");
        let (_directory, socket) = start_peer(vec![b"OK 0123\r\n".to_vec(), vec![b'x'; 64]]);
        let mut connection = Connection::connect_to_peer(&socket, LONG_TIMEOUT).unwrap();
        let error = connection.call_methods(&[sample_call()], LONG_TIMEOUT).unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::InvalidData);
    }

    #[test]
    fn sends_begin_and_auth_commands_together() {
        let (client, mut peer) = UnixStream::pair().unwrap();
        let mut connection = Connection {
            stream: BufReader::new(client),
            serial: 0,
        };
        // Use an expired deadline, so that the client sends its request but never reads a response.
        connection.authenticate(Instant::now()).unwrap_err();
        drop(connection);
        let mut sent = String::new();
        peer.read_to_string(&mut sent).unwrap();
        assert!(sent.ends_with("\r\nBEGIN\r\n"), "{sent:?}");
    }

    #[test]
    fn times_out_without_a_response() {
        let (_directory, socket) = start_peer(vec![b"OK 0123\r\n".to_vec()]);
        let mut connection = Connection::connect_to_peer(&socket, LONG_TIMEOUT).unwrap();
        let started = Instant::now();
        let error = connection
            .call_methods(&[sample_call()], Duration::from_millis(50))
            .unwrap_err();
        assert_eq!(error.kind(), io::ErrorKind::TimedOut);
        assert!(started.elapsed() < LONG_TIMEOUT);
    }
}
