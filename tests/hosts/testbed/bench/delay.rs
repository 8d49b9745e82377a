//! A proxy on loopback that delays all data. It limits no bandwidth and imitates no slow start of TCP.

use super::Result;
use std::io::{self, Read as _, Write as _};
use std::net::{Ipv4Addr, Shutdown, TcpListener, TcpStream};
use std::sync::mpsc::channel;
use std::thread::{sleep, spawn};
use std::time::{Duration, Instant};

/// Time after which the proxy ends by itself.
const LIFETIME: Duration = Duration::from_secs(300);

pub(super) fn serve(milliseconds: &str, hosts: &str) -> Result<()> {
    let delay = Duration::from_millis(milliseconds.parse()?);
    for host in hosts.split(',') {
        let host: Ipv4Addr = host.parse()?;
        let listener = TcpListener::bind((Ipv4Addr::new(127, 0, 0, host.octets()[3]), 22))?;
        spawn(move || {
            for client in listener.incoming().flatten() {
                spawn(move || connect(&client, host, delay));
            }
        });
    }
    sleep(LIFETIME);
    Ok(())
}

fn connect(client: &TcpStream, host: Ipv4Addr, delay: Duration) -> io::Result<()> {
    // The handshake of TCP takes one round trip.
    sleep(2 * delay);
    let server = TcpStream::connect((host, 22))?;
    forward(client.try_clone()?, server.try_clone()?, delay)?;
    forward(server, client.try_clone()?, delay)
}

fn forward(mut from: TcpStream, mut to: TcpStream, delay: Duration) -> io::Result<()> {
    to.set_nodelay(true)?;
    let (sender, queue) = channel();
    spawn(move || {
        let mut buffer = vec![0; 64 * 1024];
        while let Ok(length @ 1..) = from.read(&mut buffer) {
            sender.send((Instant::now() + delay, buffer[..length].to_vec())).ok();
        }
    });
    spawn(move || {
        for (due, bytes) in queue {
            sleep(due.saturating_duration_since(Instant::now()));
            to.write_all(&bytes)?;
        }
        to.shutdown(Shutdown::Write)
    });
    Ok(())
}
