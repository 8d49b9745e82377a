//! HTTP requests that resources send to services on their host.

use crate::words::SecretText;
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

/// The maximum size of a response body in bytes.
pub const MOST_HTTP_BYTES: u64 = 32 * 1024 * 1024;

/// An HTTP request.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpQuestion {
    /// The address of the server, as seen from the host.
    pub address: SocketAddr,
    /// The path and query, such as `/v2/apps/web?force=true`.
    pub target: String,
    /// The credentials as `NAME:PASSWORD`, if the server needs them.
    pub credentials: Option<SecretText>,
    /// The total time limit for connecting, sending the request and reading the response.
    pub time_out: Duration,
}

/// The method of an HTTP request that changes state on the server.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum HttpChange {
    /// The `POST` method.
    Post,
    /// The `PUT` method.
    Put,
    /// The `DELETE` method.
    Delete,
}

impl HttpChange {
    /// Returns the name of the method.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Post => "POST",
            Self::Put => "PUT",
            Self::Delete => "DELETE",
        }
    }
}

impl fmt::Display for HttpChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// An HTTP response. Its status may indicate success or an error.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct HttpAnswer {
    /// The status code, such as 200.
    pub status: u16,
    /// The response body, with any chunked transfer encoding removed.
    pub body: Vec<u8>,
}
