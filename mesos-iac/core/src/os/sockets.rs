//! Calls for sockets.

use rustix::io::{Errno, FdFlags, Result, fcntl_setfd};
use rustix::net::{self, AddressFamily, SendFlags, SocketType};
use std::os::fd::{AsFd, OwnedFd};
use std::os::unix::net::SocketAddr;

pub(crate) fn unix_socket() -> Result<OwnedFd> {
    return_on_linux!(net::socket_with(
        AddressFamily::UNIX,
        SocketType::STREAM,
        net::SocketFlags::CLOEXEC,
        None
    ));
    let socket = net::socket(AddressFamily::UNIX, SocketType::STREAM, None)?;
    fcntl_setfd(&socket, FdFlags::CLOEXEC).map(|()| socket)
}

pub(crate) fn netlink_socket() -> Result<OwnedFd> {
    return_on_linux!(net::socket_with(
        AddressFamily::NETLINK,
        SocketType::RAW,
        net::SocketFlags::CLOEXEC,
        None
    ));
    Err(Errno::NOSYS)
}

pub(crate) fn abstract_address(name: &str) -> std::io::Result<SocketAddr> {
    return_on_linux!(<SocketAddr as std::os::linux::net::SocketAddrExt>::from_abstract_name(
        name
    ));
    Err(Errno::NOSYS.into())
}

/// Sends bytes without raising `SIGPIPE`. The replacement relies on Rust's runtime, which ignores that signal.
pub(crate) fn send(socket: impl AsFd, bytes: &[u8]) -> Result<usize> {
    return_on_linux!(net::send(socket, bytes, SendFlags::NOSIGNAL));
    net::send(socket, bytes, SendFlags::empty())
}

/// Acknowledges the input of a TCP socket without delay.
#[cfg(feature = "controller")]
pub(crate) fn acknowledge_now(socket: impl AsFd) -> Result<()> {
    return_on_linux!(net::sockopt::set_tcp_quickack(socket, true));
    Err(Errno::NOSYS)
}
