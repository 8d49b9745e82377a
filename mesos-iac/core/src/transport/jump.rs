//! Connections through jump hosts.
//!
//! Each host has its own connection to its jump host. libssh2 opens one channel at a time, so on a shared connection,
//! one host that does not answer would delay all others.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;
use std::rc::Rc;

use tokio::io::{AsyncWriteExt as _, BufReader, copy_buf};
use tokio::net::{TcpStream, UnixStream};
use tokio::sync::Semaphore;

use super::channel::{CHUNK, Channel};
use super::error::{NOT_FORWARDED, TransportError};
use super::libssh2::Libssh2Session;
use super::libssh2_channel::Purpose;
use super::route::Route;
use super::target::Target;

/// Maximum number of concurrent logins to one jump host. By default, OpenSSH starts to drop connections when ten have
/// not logged in yet (`MaxStartups`).
const MAX_LOGINS: usize = 6;

/// Position in a chain, and endpoint. Without the position, a host that occurs twice would wait for itself.
type JumpHost = (usize, String);

thread_local! {
    static LOGINS: RefCell<BTreeMap<JumpHost, Rc<Semaphore>>> = RefCell::default();
}

/// Logs in to the last jump host of a route, if it has one.
pub(super) async fn log_in(route: &Route) -> Result<Option<Libssh2Session>, TransportError> {
    let Some(jump) = &route.jump else { return Ok(None) };
    let logins = LOGINS.with_borrow_mut(|all| {
        let entry = all.entry((jump.hops().len(), jump.target.endpoint()));
        Rc::clone(entry.or_insert_with(|| Rc::new(Semaphore::new(MAX_LOGINS))))
    });
    let _permit = logins.acquire().await;
    Box::pin(Libssh2Session::connect_over(jump)).await.map(Some)
}

/// Returns a socket that leads to the SSH server of `target`. The jump host resolves the address.
pub(super) async fn tunnel(jump: &Libssh2Session, target: &Target) -> Result<TcpStream, TransportError> {
    let error = |why: String| TransportError::Connect {
        host: target.host.clone(),
        endpoint: target.endpoint(),
        why,
    };
    let channel = match jump
        .open(Purpose::Forward(target.address.clone(), target.ssh_port()))
        .await
    {
        Err(TransportError::Exec { why, .. }) => return Err(error(format!("{NOT_FORWARDED}: {why}"))),
        channel => channel?,
    };
    let (inside, outside) = socket_pair().map_err(|reason| error(reason.to_string()))?;
    tokio::task::spawn_local(relay(channel, outside));
    Ok(inside)
}

/// Creates connected Unix sockets, because libssh2 needs a file descriptor, and other users could reach a local port.
/// One end has the type of a direct connection: sessions need only calls that work on any stream socket.
fn socket_pair() -> io::Result<(TcpStream, UnixStream)> {
    let (inside, outside) = UnixStream::pair()?;
    Ok((TcpStream::from_std(OwnedFd::from(inside.into_std()?).into())?, outside))
}

/// Copies data in both directions until the session closes its socket. The session itself reports a broken tunnel.
async fn relay(mut channel: Channel, mut socket: UnixStream) {
    let (reader, mut writer) = socket.split();
    let mut reader = BufReader::with_capacity(CHUNK, reader);
    let receive = async {
        copy_buf(&mut BufReader::with_capacity(CHUNK, channel.stdout), &mut writer)
            .await
            .ok();
        writer.shutdown().await.ok();
        std::future::pending::<()>().await;
    };
    let send = async {
        if copy_buf(&mut reader, &mut channel.stdin).await.is_err() {
            // The session may still have to read the last output of the host.
            copy_buf(&mut reader, &mut tokio::io::sink()).await.ok();
        }
    };
    tokio::select! {
        () = receive => {}
        () = send => {}
    }
}
