//! Reads the heads of HTTP messages, and has a small HTTP/1.1 client for servers on a private network. The client opens
//! one connection per request, and enforces size and time limits. TLS is not supported.

use crate::words::{HumanDuration, SecretText};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use std::io::{BufRead, ErrorKind, Read as _, Write as _};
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
    let mut connection = Connection::open(request, deadline)?;
    loop {
        let head = connection.read_head()?;
        if (100..200).contains(&head.status) {
            continue;
        }
        let body = connection.read_body(&head, request.max_body)?;
        return Ok(Response {
            status: head.status,
            location: head.header("Location").map(str::to_owned),
            body,
        });
    }
}

/// Sends a request whose response has no end, and returns the connection after the head. The start of the body may be lost.
///
/// # Errors
/// The server does not respond with status 200 before the deadline.
pub fn open_stream(request: &Request<'_>, deadline: &Deadline) -> Result<TcpStream> {
    let mut connection = Connection::open(request, deadline)?;
    match connection.read_head()?.status {
        200 => Ok(connection.stream),
        status => Err(format!("status {status}")),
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

type Headers = Vec<(String, String)>;

/// Returns enough room for the headers in `bytes`.
fn header_slots(bytes: &[u8]) -> Vec<httparse::Header<'_>> {
    let head = &bytes[..bytes.len().min(MAX_HEAD_BYTES)];
    vec![httparse::EMPTY_HEADER; memchr::memchr_iter(b'\n', head).count()]
}

fn copy_headers(headers: &[httparse::Header<'_>]) -> Headers {
    let copy = |header: &httparse::Header<'_>| {
        (
            header.name.to_owned(),
            String::from_utf8_lossy(header.value).into_owned(),
        )
    };
    headers.iter().map(copy).collect()
}

fn find_header<'h>(headers: &'h Headers, name: &str) -> Option<&'h str> {
    let header = headers.iter().rfind(|(own, _)| own.eq_ignore_ascii_case(name));
    header.map(|(_, value)| value.as_str())
}

/// Status code and headers of a response.
#[derive(Debug)]
pub struct ResponseHead {
    /// Status code, such as 200.
    pub status: u16,
    /// Number of bytes before the body.
    pub length: usize,
    headers: Headers,
}

impl ResponseHead {
    /// Parses the start of a response. Returns `None` if the head is incomplete.
    ///
    /// # Errors
    /// The response is not HTTP/1.
    pub fn parse(bytes: &[u8]) -> Result<Option<Self>> {
        const NOT_HTTP: &str = "invalid response: expected HTTP/1";
        let mut slots = header_slots(bytes);
        let mut response = httparse::Response::new(&mut slots);
        let mut parser = httparse::ParserConfig::default();
        parser
            .allow_spaces_after_header_name_in_responses(true)
            .ignore_invalid_headers_in_responses(true);
        match parser.parse_response(&mut response, bytes) {
            Ok(httparse::Status::Partial) => Ok(None),
            Ok(httparse::Status::Complete(length)) => Ok(Some(Self {
                status: response
                    .code
                    .filter(|status| (100..600).contains(status))
                    .ok_or(NOT_HTTP)?,
                length,
                headers: copy_headers(response.headers),
            })),
            Err(_) => Err(NOT_HTTP.into()),
        }
    }

    /// Returns the value of a header.
    #[must_use]
    pub fn header(&self, name: &str) -> Option<&str> {
        find_header(&self.headers, name)
    }
}

/// Request line and headers of a request.
pub(crate) struct RequestHead {
    pub(crate) method: String,
    pub(crate) target: String,
    /// `true` if the client may send another request on the same connection.
    pub(crate) keeps_alive: bool,
    #[cfg_attr(
        not(feature = "controller"),
        expect(dead_code, reason = "only the lab forwards headers")
    )]
    pub(crate) headers: Headers,
}

impl RequestHead {
    /// Reads up to the first empty line, and no further. Returns `None` if the input ends before that line.
    ///
    /// # Errors
    /// The input cannot be read. An invalid request has the kind [`ErrorKind::InvalidData`].
    pub(crate) fn read(mut input: impl BufRead) -> std::io::Result<Option<Self>> {
        let mut bytes = Vec::new();
        while !bytes.ends_with(b"\n\r\n") && !bytes.ends_with(b"\n\n") {
            if input.read_until(b'\n', &mut bytes)? == 0 {
                return Ok(None);
            }
        }
        let mut slots = header_slots(&bytes);
        let mut request = httparse::Request::new(&mut slots);
        let status = request.parse(&bytes);
        let (Ok(httparse::Status::Complete(_)), Some(method), Some(target)) = (status, request.method, request.path)
        else {
            return Err(std::io::Error::new(
                ErrorKind::InvalidData,
                "invalid request: expected HTTP/1",
            ));
        };
        let headers = copy_headers(request.headers);
        let closes = find_header(&headers, "Connection").is_some_and(|value| value.eq_ignore_ascii_case("close"));
        Ok(Some(Self {
            method: method.to_owned(),
            target: target.to_owned(),
            keeps_alive: request.version == Some(1) && !closes,
            headers,
        }))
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

/// Checks the result of setting a timeout. macOS rejects that after a reset, when no call can block any more.
fn check_timeout(set: std::io::Result<()>) -> Result<()> {
    match set {
        Err(error) if error.raw_os_error() != Some(rustix::io::Errno::INVAL.raw_os_error()) => Err(error.to_string()),
        _ => Ok(()),
    }
}

impl<'d> Connection<'d> {
    /// Sends a request, and waits for the first bytes of the response.
    fn open(request: &Request<'_>, deadline: &'d Deadline) -> Result<Self> {
        let stream = TcpStream::connect_timeout(&request.address, deadline.remaining()?)
            .map_err(|error| deadline.describe_error(&format!("connect to {}", request.address), &error))?;
        let mut connection = Self {
            stream,
            deadline,
            buffer: Vec::new(),
            position: 0,
        };

        connection.send(&request.to_bytes())?;
        match connection.fill_buffer()? {
            true => Ok(connection),
            false => Err("disconnected without a response".into()),
        }
    }

    fn send(&mut self, mut bytes: &[u8]) -> Result<()> {
        while !bytes.is_empty() {
            check_timeout(self.stream.set_write_timeout(Some(self.deadline.remaining()?)))?;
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
            check_timeout(self.stream.set_read_timeout(Some(self.deadline.remaining()?)))?;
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

    /// Reads until `parse` recognizes a complete item at the start of the unread bytes. `parse` returns the item and
    /// its length.
    fn read_item<T>(&mut self, parse: impl Fn(&[u8]) -> Result<Option<(usize, T)>>) -> Result<T> {
        loop {
            let unread = &self.buffer[self.position..];
            if let Some((length, item)) = parse(&unread[..unread.len().min(MAX_HEAD_BYTES)])? {
                self.position += length;
                return Ok(item);
            }
            if unread.len() >= MAX_HEAD_BYTES {
                return Err(format!("invalid response: more than {MAX_HEAD_BYTES} bytes of headers"));
            }
            if !self.fill_buffer()? {
                return Err("incomplete response".into());
            }
        }
    }

    fn read_head(&mut self) -> Result<ResponseHead> {
        self.read_item(|bytes| Ok(ResponseHead::parse(bytes)?.map(|head| (head.length, head))))
    }

    fn read_body(&mut self, head: &ResponseHead, limit: u64) -> Result<Vec<u8>> {
        let mut body = Vec::new();
        if matches!(head.status, 204 | 304) {
            return Ok(body);
        }
        if head
            .header("Transfer-Encoding")
            .is_some_and(|value| value.eq_ignore_ascii_case("chunked"))
        {
            self.read_chunks(limit, &mut body)?;
        } else if let Some(text) = head.header("Content-Length") {
            let length = text
                .parse()
                .map_err(|_| format!("invalid response: its Content-Length is {text:?}"))?;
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
            let size = self.read_item(|bytes| {
                let Some(end) = memchr::memchr(b'\n', bytes) else {
                    return Ok(None);
                };
                // The parser requires a carriage return, which some servers omit, and reads an empty line as 0.
                let line = bytes[..end].trim_ascii();
                match httparse::parse_chunk_size(&[line, b"\r\n"].concat()) {
                    Ok(httparse::Status::Complete((_, size))) if line.first().is_some_and(u8::is_ascii_hexdigit) => {
                        Ok(Some((end + 1, size)))
                    }
                    _ => Err("invalid response: a chunk has an invalid size".into()),
                }
            })?;
            if size == 0 {
                return Ok(());
            }
            self.read_exact(size, limit, body)?;
            self.read_item(|bytes| match bytes {
                [b'\r', b'\n', ..] => Ok(Some((2, ()))),
                [b'\n', ..] => Ok(Some((1, ()))),
                [] | [b'\r'] => Ok(None),
                _ => Err("invalid response: a chunk is longer than its size".into()),
            })?;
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
            stream.write_all(b"HTTP/1.1 200 OK\r\nX-Endless: ").unwrap();
            // Send one byte every 20 ms, forever. No single read times out, so only the overall deadline can end the
            // request.
            while stream.write_all(b"x").is_ok() {
                std::thread::sleep(Duration::from_millis(20));
            }
        });
        let started = Instant::now();
        let response = get(address, Duration::from_millis(300));
        assert_eq!(response, Err("timed out after 300ms".to_owned()));
        assert!(started.elapsed() < Duration::from_secs(60), "the request hangs");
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

    #[test]
    fn sloppy_response_is_read_whole_or_not_at_all() {
        let read = |rest: &'static str| {
            let address = serve_one_request(move |mut stream| {
                write!(stream, "HTTP/1.1 200 OK\r\nTransfer-Encoding: chunked\r\n{rest}").unwrap();
            });
            get(address, Duration::from_secs(5)).map(|response| response.body)
        };
        assert_eq!(read("X App: 1\r\nX: a\x01\r\n\r\n 2\nhe\n0\n\n"), Ok(b"he".to_vec()));
        read("\r\n2\r\nhe\r\n\r\n3\r\nllo\r\n0\r\n\r\n").unwrap_err();
    }
}
