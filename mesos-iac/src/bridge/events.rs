//! Follows Marathon's event stream. An event only starts an update, which reads all tasks again. A lost or damaged event
//! therefore cannot make HAProxy's configuration wrong.

use super::command::Log;
use super::config::BridgeConfig;
use super::marathon::open_events;
use mesos_iac_core::internal::visible;
use std::io::Read as _;
use std::net::{SocketAddr, TcpStream};
use std::sync::mpsc::{Receiver, SyncSender, sync_channel};
use std::time::Duration;

/// Time without any data after which a stream counts as cut. Marathon sends an empty line every ten seconds.
const MAX_SILENCE: Duration = Duration::from_secs(25);

const RECONNECT_PAUSE: Duration = Duration::from_millis(500);

/// Subscribes until the process ends. The channel gets the address of the server after each subscription and event.
/// Events merge until the channel is read.
pub(super) fn subscribe(config: BridgeConfig) -> Receiver<SocketAddr> {
    let (sender, receiver) = sync_channel(1);
    std::thread::spawn(move || {
        let mut log = Log::default();
        loop {
            match open_first_stream(&config) {
                Ok((address, stream)) => {
                    log.print_if_new(format!("following the events of {address}\n"));
                    forward_events(stream, address, &sender);
                }
                Err(reasons) => log.print_if_new(format!("polling without an event stream: {reasons}\n")),
            }
            std::thread::sleep(RECONNECT_PAUSE);
        }
    });
    receiver
}

fn open_first_stream(config: &BridgeConfig) -> Result<(SocketAddr, TcpStream), String> {
    let mut reasons = Vec::new();
    for &address in &config.marathons {
        match open_events(address, config) {
            Ok(stream) => return Ok((address, stream)),
            Err(reason) => reasons.push(format!("{address}: {}", visible(&reason))),
        }
    }
    Err(reasons.join("; "))
}

fn forward_events(mut stream: TcpStream, address: SocketAddr, sender: &SyncSender<SocketAddr>) {
    if stream.set_read_timeout(Some(MAX_SILENCE)).is_err() {
        return;
    }
    let _is_pending = sender.try_send(address);

    let mut buffer = [0; 16 * 1024];
    while let Ok(length @ 1..) = stream.read(&mut buffer) {
        // Each event has a JSON object, unlike a heartbeat or the size of a chunk.
        if buffer[..length].contains(&b'{') {
            let _is_pending = sender.try_send(address);
        }
    }
}
