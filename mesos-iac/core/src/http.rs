//! A small HTTP/1.1 client for talking to servers on a private network. The client opens one connection per request,
//! and enforces size and time limits. TLS is not supported.

use crate::words::{HumanDuration, SecretText};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use std::io::{ErrorKind, Read as _, Write as _};
use std::net::{SocketAddr, TcpStream};
use std::time::{Duration, Instant};

/// Maximum size of the status line and headers in bytes.
const MAX_HEAD_BYTES: usize = 64 * 1024;

type Result<T> = std::result::Result<T, String>;

/// A request to a single server. Redirects are not followed.
#[derive(Debug, Clone, Copy)]
pub struct Request<'a> {
    /// Address of the server.
    pub address: SocketAddr,
    /// Value of the `Host` header.
    pub host: &'a str,
    /// Method, such as `GET`.
    pub method: &'a str,
    /// Path and query.
    pub target: &'a str,
    /// Value of the `Accept` header.
    pub accept: &'a str,
    /// Credentials for basic authentication, in the form `USER:PASSWORD`. They are sent without waiting for a challenge
    /// from the server.
    pub credentials: Option<&'a SecretText>,
    /// Request body in JSON format.
    pub body: Option<&'a [u8]>,
    /// Maximum size of the response body in bytes.
    pub max_body: u64,
}

/// An HTTP response, which may have an error status.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Response {
    /// Status code, such as 200.
    pub status: u16,
    /// Value of the `Location` header.
    pub location: Option<String>,
    /// Response body, with any chunked transfer encoding removed.
    pub body: Vec<u8>,
}

/// A time limit for one or more requests.
#[derive(Debug, Clone, Copy)]
pub struct Deadline {
    end: Instant,
    limit: Duration,
}

impl Deadline {
    /// Creates a deadline that ends after `limit`, counted from now.
    pub fn after(limit: Duration) -> Self {
        Self {
            end: Instant::now() + limit,
            limit,
        }
    }

    fn remaining(&self) -> Result<Duration> {
        let remaining = self.end.saturating_duration_since(Instant::now());
        match remaining.is_zero() {
            true => Err(self.timeout_message()),
            false => Ok(remaining),
        }
    }

    fn timeout_message(&self) -> String {
        format!("timed out after {}", HumanDuration(self.limit))
    }

    /// Describes a socket error. A socket timeout gets the same message as an expired deadline.
    fn describe_error(&self, action: &str, error: &std::io::Error) -> String {
        match error.kind() {
            ErrorKind::WouldBlock | ErrorKind::TimedOut => self.timeout_message(),
            _ => format!("cannot {action}: {error}"),
        }
    }
}

/// Sends a request and reads the response.
///
/// # Errors
/// The server does not respond before the deadline, or its response is invalid, incomplete or too large.
pub fn send(request: &Request<'_>, deadline: &Deadline) -> Result<Response> {
    let stream = TcpStream::connect_timeout(&request.address, deadline.remaining()?)
        .map_err(|error| deadline.describe_error(&format!("connect to {}", request.address), &error))?;
    let mut connection = Connection {
        stream,
        deadline,
        buffer: Vec::new(),
        position: 0,
    };
    connection.send(&request.to_bytes())?;
    if !connection.fill_buffer()? {
        return Err("disconnected without a response".into());
    }
    loop {
        let head = ResponseHead::read(&mut connection)?;
        if (100..200).contains(&head.status) {
            continue;
        }
        let body = connection.read_body(&head, request.max_body)?;
        return Ok(Response {
            status: head.status,
            location: head.location,
            body,
        });
    }
}

impl Request<'_> {
    fn to_bytes(self) -> Vec<u8> {
        let Self {
            host,
            method,
            target,
            accept,
            ..
        } = self;
        let mut bytes = format!(
            "{method} {target} HTTP/1.1\r\nHost: {host}\r\nAccept: {accept}\r\nConnection: close\r\n\
             User-Agent: mesos-iac\r\n"
        )
        .into_bytes();
        if let Some(credentials) = self.credentials {
            let encoded = BASE64.encode(credentials.expose());
            bytes.extend_from_slice(format!("Authorization: Basic {encoded}\r\n").as_bytes());
        }
        if let Some(body) = self.body {
            let headers = format!("Content-Type: application/json\r\nContent-Length: {}\r\n", body.len());
            bytes.extend_from_slice(headers.as_bytes());
        }
        bytes.extend_from_slice(b"\r\n");
        bytes.extend_from_slice(self.body.unwrap_or_default());
        bytes
    }
}

/// Status code of a response, and the headers that this client uses.
struct ResponseHead {
    status: u16,
    length: Option<u64>,
    is_chunked: bool,
    location: Option<String>,
}

impl ResponseHead {
    fn read(connection: &mut Connection<'_>) -> Result<Self> {
        let mut budget = MAX_HEAD_BYTES;
        let line = connection.read_line(&mut budget)?;
        let mut words = line.split(' ');
        let is_http = words.next().is_some_and(|version| version.starts_with("HTTP/1."));
        let status = words.next().and_then(|word| word.parse::<u16>().ok());
        let (true, Some(status)) = (is_http, status.filter(|status| (100..600).contains(status))) else {
            return Err("invalid response: expected HTTP/1".into());
        };
        let mut head = Self {
            status,
            length: None,
            is_chunked: false,
            location: None,
        };
        loop {
            let line = connection.read_line(&mut budget)?;
            if line.is_empty() {
                return Ok(head);
            }
            let (name, value) = line.split_once(':').ok_or("invalid response: a header has no colon")?;
            let value = value.trim();
            match name.to_ascii_lowercase().as_str() {
                "content-length" => {
                    let length = value
                        .parse()
                        .map_err(|_| format!("invalid response: its Content-Length is {value:?}"))?;
                    head.length = Some(length);
                }
                "transfer-encoding" => head.is_chunked = value.eq_ignore_ascii_case("chunked"),
                "location" => head.location = Some(value.to_owned()),
                _ => {}
            }
        }
    }
}

/// A buffered TCP connection whose reads and writes time out at the deadline.
struct Connection<'d> {
    stream: TcpStream,
    deadline: &'d Deadline,
    buffer: Vec<u8>,
    /// Number of bytes at the start of `buffer` that have already been consumed.
    position: usize,
}

impl Connection<'_> {
    fn send(&mut self, mut bytes: &[u8]) -> Result<()> {
        while !bytes.is_empty() {
            let set = self.stream.set_write_timeout(Some(self.deadline.remaining()?));
            set.map_err(|error| error.to_string())?;
            match self.stream.write(bytes) {
                Ok(0) => return Err("disconnected before the request was sent".into()),
                Ok(written) => bytes = &bytes[written..],
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                // The server may have rejected the request early and closed the connection. Stop sending, but return
                // `Ok` so that the caller still reads the response, which explains the rejection.
                Err(error) if matches!(error.kind(), ErrorKind::BrokenPipe | ErrorKind::ConnectionReset) => {
                    return Ok(());
                }
                Err(error) => return Err(self.deadline.describe_error("send the request", &error)),
            }
        }
        Ok(())
    }

    /// Reads more bytes into the buffer. Returns `false` if the server has closed the connection.
    fn fill_buffer(&mut self) -> Result<bool> {
        if self.position > 0 {
            self.buffer.drain(..self.position);
            self.position = 0;
        }
        let mut piece = [0; 16 * 1024];
        loop {
            let set = self.stream.set_read_timeout(Some(self.deadline.remaining()?));
            set.map_err(|error| error.to_string())?;
            match self.stream.read(&mut piece) {
                Ok(length) => {
                    self.buffer.extend_from_slice(&piece[..length]);
                    return Ok(length > 0);
                }
                Err(error) if error.kind() == ErrorKind::Interrupted => {}
                Err(error) => return Err(self.deadline.describe_error("read the response", &error)),
            }
        }
    }

    /// Reads a line, returns it without the line ending, and subtracts its length from `budget`.
    fn read_line(&mut self, budget: &mut usize) -> Result<String> {
        let too_long = || format!("invalid response: more than {MAX_HEAD_BYTES} bytes of headers");
        let mut searched = 0;
        loop {
            let unread = &self.buffer[self.position..];
            if let Some(end) = unread[searched..].iter().position(|byte| *byte == b'\n') {
                let end = searched + end;
                *budget = budget.checked_sub(end + 1).ok_or_else(too_long)?;
                let line = String::from_utf8_lossy(&unread[..end])
                    .trim_end_matches('\r')
                    .to_owned();
                self.position += end + 1;
                return Ok(line);
            }
            searched = unread.len();
            if searched > *budget {
                return Err(too_long());
            }
            if !self.fill_buffer()? {
                return Err("incomplete response".into());
            }
        }
    }

    fn read_body(&mut self, head: &ResponseHead, limit: u64) -> Result<Vec<u8>> {
        let mut body = Vec::new();
        if matches!(head.status, 204 | 304) {
            return Ok(body);
        }
        if head.is_chunked {
            self.read_chunks(limit, &mut body)?;
        } else if let Some(length) = head.length {
            self.read_exact(length, limit, &mut body)?;
        } else {
            // The length is unknown, so read until the server closes the connection.
            loop {
                body.extend_from_slice(&self.buffer[self.position..]);
                self.position = self.buffer.len();
                check_size(&body, 0, limit)?;
                if !self.fill_buffer()? {
                    break;
                }
            }
        }
        Ok(body)
    }

    fn read_exact(&mut self, length: u64, limit: u64, body: &mut Vec<u8>) -> Result<()> {
        check_size(body, length, limit)?;
        let mut remaining = usize::try_from(length).map_err(|error| error.to_string())?;
        while remaining > 0 {
            if self.position == self.buffer.len() && !self.fill_buffer()? {
                return Err("incomplete response".into());
            }
            let used = remaining.min(self.buffer.len() - self.position);
            body.extend_from_slice(&self.buffer[self.position..self.position + used]);
            self.position += used;
            remaining -= used;
        }
        Ok(())
    }

    fn read_chunks(&mut self, limit: u64, body: &mut Vec<u8>) -> Result<()> {
        loop {
            let line = self.read_line(&mut MAX_HEAD_BYTES.clone())?;
            // Ignore chunk extensions, which follow a semicolon.
            let size = line.split(';').next().unwrap_or_default().trim();
            let size = u64::from_str_radix(size, 16)
                .map_err(|_| format!("invalid response: a chunk has the size {size:?}"))?;
            if size == 0 {
                return Ok(());
            }
            self.read_exact(size, limit, body)?;
            if !self.read_line(&mut MAX_HEAD_BYTES.clone())?.is_empty() {
                return Err("invalid response: a chunk is longer than its size".into());
            }
        }
    }
}

/// Fails if the length of `body` plus `extra_bytes` exceeds `limit`.
fn check_size(body: &[u8], extra_bytes: u64, limit: u64) -> Result<()> {
    match (body.len() as u64).saturating_add(extra_bytes) > limit {
        true => Err(format!("response larger than {limit} bytes")),
        false => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::net::TcpListener;

    /// Starts a server that accepts one request and calls `respond` to answer it.
    fn serve_one_request(respond: impl FnOnce(TcpStream) + Send + 'static) -> SocketAddr {
        let listener = TcpListener::bind("127.0.0.1:0").unwrap();
        let address = listener.local_addr().unwrap();
        std::thread::spawn(move || {
            let (mut stream, _) = listener.accept().unwrap();
            let mut request = Vec::new();
            while !request.ends_with(b"\r\n\r\n") {
                let mut byte = [0];
                stream.read_exact(&mut byte).unwrap();
                request.extend(byte);
            }
            respond(stream);
        });
        address
    }

    fn get(address: SocketAddr, limit: Duration) -> Result<Response> {
        let request = Request {
            address,
            host: "localhost",
            method: "GET",
            target: "/",
            accept: "*/*",
            credentials: None,
            body: None,
            max_body: 100,
        };
        send(&request, &Deadline::after(limit))
    }

    /// Requests a response from a test server that sends `text` and then disconnects.
    fn fetch_canned_response(text: &str) -> Result<Response> {
        let text = text.to_owned();
        // Ignore write errors: the client disconnects if the response is too large.
        let address = serve_one_request(move |mut stream| {
            stream.write_all(text.as_bytes()).ok();
        });
        get(address, Duration::from_secs(30))
    }

    #[test]
    fn body_is_read_with_any_framing() {
        for text in [
            "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhello and more",
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nhe\r\n3;x=y\r\nllo\r\n0\r\n\r\n",
            "HTTP/1.0 200 OK\r\nServer: x\r\n\r\nhello",
        ] {
            let response = fetch_canned_response(text).unwrap();
            assert_eq!(
                (response.status, response.body.as_slice()),
                (200, &b"hello"[..]),
                "{text:?}"
            );
        }
    }

    #[test]
    fn rejects_incomplete_responses() {
        assert_eq!(
            fetch_canned_response(""),
            Err("disconnected without a response".to_owned())
        );
        for text in [
            "HTTP/1.1 200 OK\r\nContent-Len",
            "HTTP/1.1 200 OK\r\nContent-Length: 5\r\n\r\nhell",
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhello\r\n",
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\n5\r\nhel",
        ] {
            assert_eq!(
                fetch_canned_response(text),
                Err("incomplete response".to_owned()),
                "{text:?}"
            );
        }
    }

    #[test]
    fn rejects_invalid_or_oversized_responses() {
        let long = "x".repeat(MAX_HEAD_BYTES + 1);
        let large = format!("HTTP/1.1 200 OK\r\n\r\n{}", "x".repeat(101));
        for text in [
            long.as_str(),
            large.as_str(),
            "SSH-2.0-x\r\n\r\n",
            "HTTP/2 200\r\n\r\n",
            "HTTP/1.1 abc\r\n\r\n",
            "HTTP/1.1 200 OK\r\nContent-Length: -5\r\n\r\n",
            "HTTP/1.1 200 OK\r\nContent-Length: 101\r\n\r\n",
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nffffffffffffffff\r\nx",
            "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n\r\nzz\r\n",
        ] {
            assert!(fetch_canned_response(text).is_err(), "{text:.80}");
        }
    }

    #[test]
    fn deadline_covers_the_whole_response() {
        let address = serve_one_request(|mut stream| {
            // Send one byte every 20 ms, forever. No single read times out, so only the overall deadline can end the
            // request.
            while stream.write_all(b"x").is_ok() {
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        let started = Instant::now();
        let response = get(address, Duration::from_millis(300));
        assert_eq!(response, Err("timed out after 300ms".to_owned()));
        assert!(started.elapsed() < Duration::from_secs(5));
    }

    #[test]
    fn does_not_wait_for_the_server_to_disconnect() {
        let address = serve_one_request(|mut stream| {
            stream
                .write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 2\r\n\r\nok")
                .unwrap();
            // Keep the connection open until the client closes it.
            stream.read_to_end(&mut Vec::new()).ok();
        });
        assert_eq!(get(address, Duration::from_secs(30)).unwrap().body, b"ok");
    }
}
