//! Requests to services that listen on a TCP port or a Unix socket.

use crate::words::AbsPath;
use serde::{Deserialize, Serialize};
use std::fmt;
use std::net::SocketAddr;
use std::time::Duration;

/// The address of a service, as seen from the host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
#[non_exhaustive]
pub enum SocketAddress {
    /// An IP address with a TCP port.
    Tcp(SocketAddr),
    /// A host name with a TCP port.
    Named(String, u16),
    /// The path of a Unix stream socket.
    Unix(AbsPath),
}

impl fmt::Display for SocketAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(address) => address.fmt(f),
            Self::Named(name, port) => write!(f, "{name}:{port}"),
            Self::Unix(path) => path.fmt(f),
        }
    }
}

/// A request over a socket. The service must send one reply and then close the connection.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SocketRequest {
    /// The address of the service.
    pub address: SocketAddress,
    /// The bytes to send. An empty message only tests the connection, and has an empty reply.
    pub message: Vec<u8>,
    /// The total time limit for connecting, sending the message and reading the reply.
    pub timeout: Duration,
}
