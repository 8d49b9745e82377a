//! Simulates misbehaving servers and slow networks.

use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, SocketAddr, TcpListener, TcpStream};
use std::thread;
use std::time::Duration;

use rustix::net::sockopt::set_socket_recv_buffer_size;

/// Listens on a free port and returns its address. Calls `handle` on a new thread for each connection. The listener
/// runs until the process ends.
pub(crate) fn start_tcp_server(handle: impl Fn(TcpStream) -> io::Result<()> + Clone + Send + 'static) -> SocketAddr {
    serve(TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap(), handle)
}

fn serve(listener: TcpListener, handle: impl Fn(TcpStream) -> io::Result<()> + Clone + Send + 'static) -> SocketAddr {
    let address = listener.local_addr().unwrap();
    thread::spawn(move || {
        for connection in listener.incoming().flatten() {
            let handle = handle.clone();
            thread::spawn(move || handle(connection));
        }
    });
    address
}

/// Starts a slow proxy for `server` and returns the proxy's address. The proxy uses small buffers and limits the speed
/// in each direction.
pub(crate) fn start_slow_proxy(server: SocketAddr, bytes_per_millisecond: usize) -> SocketAddr {
    let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
    // Use a small buffer. Otherwise the kernel would accept megabytes before slowing down the sender.
    set_socket_recv_buffer_size(&listener, 4096).unwrap();
    serve(listener, move |client| {
        let upstream = TcpStream::connect(server)?;
        let (client_copy, server_copy) = (client.try_clone()?, upstream.try_clone()?);
        thread::spawn(move || forward(client_copy, server_copy, bytes_per_millisecond));
        forward(upstream, client, bytes_per_millisecond);
        Ok(())
    })
}

fn forward(mut from: TcpStream, mut to: TcpStream, bytes_per_millisecond: usize) {
    let mut buffer = vec![0; bytes_per_millisecond];
    while let Ok(length @ 1..) = from.read(&mut buffer) {
        if to.write_all(&buffer[..length]).is_err() {
            break;
        }
        thread::sleep(Duration::from_millis(1));
    }
    to.shutdown(Shutdown::Write).ok();
    from.shutdown(Shutdown::Read).ok();
}
