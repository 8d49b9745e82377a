//! Connections through jump hosts.
//!
//! Hosts behind the same jump host each open their own connection to it. On a shared connection, libssh2 would open
//! only one tunnel at a time, so one unresponsive host would delay all others.

use std::cell::{Cell, RefCell};
use std::collections::BTreeMap;
use std::io;
use std::os::fd::OwnedFd;
use std::rc::Rc;
use std::time::{Duration, Instant};

use tokio::io::{AsyncWriteExt as _, BufReader, copy_buf};
use tokio::net::{TcpStream, UnixStream};
use tokio::sync::Semaphore;

use super::channel::{CHUNK_BYTES, Channel};
use super::error::{Attempt, NOT_FORWARDED_PREFIX, Stage, TransportError};
use super::libssh2::Libssh2Session;
use super::libssh2_channel::ChannelPurpose;
use super::route::Route;
use super::target::Target;

/// Maximum number of concurrent logins to one jump host. By default, OpenSSH starts to drop connections when ten
/// connections are still unauthenticated (`MaxStartups`).
const MAX_CONCURRENT_LOGINS: usize = 6;

/// Identifier of a jump host: its position on the route, and its endpoint. Because of the position, a jump host that
/// occurs twice on one route gets two semaphores. With a single semaphore, one login would hold a permit while waiting
/// for the other login to get one, which could deadlock.
type JumpHostId = (usize, String);

/// Concurrency limit and recent results of the logins to one jump host.
struct JumpHostLogins {
    permits: Semaphore,
    /// Time of the last successful login.
    succeeded: Cell<Option<Instant>>,
    /// Time and stage of the last login that timed out. A timeout is not recorded if another login succeeded in the
    /// meantime, because that success shows that the jump host is up.
    timed_out: Cell<Option<(Instant, Stage)>>,
    /// The last login that the jump host rejected.
    rejected: RefCell<Option<Rejection>>,
}

thread_local! {
    static LOGINS_BY_JUMP_HOST: RefCell<BTreeMap<JumpHostId, Rc<JumpHostLogins>>> = RefCell::default();
}

/// Logs in to the last jump host of a route. Returns `None` if the route has no jump host.
pub(super) async fn log_in_to_last_jump_host(route: &Route) -> Result<Option<Libssh2Session>, TransportError> {
    let Some(jump) = &route.jump else { return Ok(None) };
    let logins = LOGINS_BY_JUMP_HOST.with_borrow_mut(|all| {
        let entry = all.entry((jump.hops().len(), jump.target.endpoint()));
        Rc::clone(entry.or_insert_with(|| {
            Rc::new(JumpHostLogins {
                permits: Semaphore::new(1),
                succeeded: Cell::new(None),
                timed_out: Cell::new(None),
                rejected: RefCell::default(),
            })
        }))
    });
    let queued = Instant::now();
    let _permit = logins.permits.acquire().await;
    // Fail at once if another login to this jump host timed out while this login waited for a permit. Logins run in
    // batches of at most `MAX_CONCURRENT_LOGINS`. If the jump host is down, each batch in turn would otherwise wait for
    // a full timeout.
    if let Some((_, stage)) = logins.timed_out.get().filter(|(time, _)| *time > queued) {
        let target = jump.target();
        return Err(TransportError::TimedOut {
            endpoint: target.endpoint(),
            host: target.host,
            stage,
            after: jump.options.connect_timeout,
        });
    }
    // Do not repeat a rejected login for each host behind the jump host, or its sshd blocks this address.
    let login = format!("{:?}", (&jump.target.user, &jump.options));
    if let Some(rejection) = &*logins.rejected.borrow()
        && rejection.login == login
        && rejection.time + REJECTION_MEMORY > queued
    {
        let target = jump.target();
        return Err(TransportError::Authentication {
            endpoint: target.endpoint(),
            user: target.login().to_owned(),
            host: target.host,
            tried: rejection.tried.clone(),
        });
    }
    let started = Instant::now();
    let session = Box::pin(Libssh2Session::connect_via_route(jump)).await;
    match &session {
        // Only one login runs until the first success.
        Ok(_) => {
            if logins.succeeded.replace(Some(Instant::now())).is_none() {
                logins.permits.add_permits(MAX_CONCURRENT_LOGINS - 1);
            }
        }
        Err(TransportError::Authentication { endpoint, tried, .. }) if *endpoint == jump.target.endpoint() => {
            logins.rejected.replace(Some(Rejection {
                time: Instant::now(),
                login,
                tried: tried.clone(),
            }));
        }
        Err(TransportError::TimedOut { stage, endpoint, .. })
            if *endpoint == jump.target.endpoint() && logins.succeeded.get() < Some(started) =>
        {
            logins.timed_out.set(Some((Instant::now(), *stage)));
        }
        Err(_) => {}
    }
    session.map(Some)
}

/// Returns a socket that leads through the jump host to the SSH server of `target`. The jump host resolves the target's
/// address.
pub(super) async fn open_tunnel(jump: &Libssh2Session, target: &Target) -> Result<TcpStream, TransportError> {
    let error = |why: String| TransportError::Connect {
        host: target.host.clone(),
        endpoint: target.endpoint(),
        why,
    };
    let channel = match jump
        .open_channel(ChannelPurpose::Forward(target.address.clone(), target.ssh_port()))
        .await
    {
        Err(TransportError::Exec { why, .. }) => return Err(error(format!("{NOT_FORWARDED_PREFIX}: {why}"))),
        channel => channel?,
    };
    let (inside, outside) = socket_pair().map_err(|reason| error(reason.to_string()))?;
    tokio::task::spawn_local(relay(channel, outside));
    Ok(inside)
}

/// Creates a pair of connected Unix sockets, because libssh2 needs a file descriptor for the tunnel. A local TCP port
/// would be open to all users of this machine. One end is wrapped as a `TcpStream`, so that it has the same type as a
/// direct connection. The wrapping works because an SSH session makes no TCP-specific calls.
fn socket_pair() -> io::Result<(TcpStream, UnixStream)> {
    let (inside, outside) = UnixStream::pair()?;
    Ok((TcpStream::from_std(OwnedFd::from(inside.into_std()?).into())?, outside))
}

/// Copies data in both directions between the channel and the socket, until the tunneled SSH session closes its end of
/// the socket. Ignores errors, because that session reports a broken tunnel itself.
async fn relay(mut channel: Channel, mut socket: UnixStream) {
    let (reader, mut writer) = socket.split();
    let mut reader = BufReader::with_capacity(CHUNK_BYTES, reader);
    let receive = async {
        copy_buf(&mut BufReader::with_capacity(CHUNK_BYTES, channel.stdout), &mut writer)
            .await
            .ok();
        writer.shutdown().await.ok();
        std::future::pending::<()>().await;
    };
    let send = async {
        if copy_buf(&mut reader, &mut channel.stdin).await.is_err() {
            // Writing to the tunnel failed, but the SSH session that uses the tunnel may still have output to read.
            // Returning now would close that session's socket. So keep reading from the socket, and discard the data.
            copy_buf(&mut reader, &mut tokio::io::sink()).await.ok();
        }
    };
    tokio::select! {
        () = receive => {}
        () = send => {}
    }
}

/// Time for which a rejected login is not tried again.
const REJECTION_MEMORY: Duration = Duration::from_secs(2);

struct Rejection {
    time: Instant,
    /// The user and the keys.
    login: String,
    tried: Vec<Attempt>,
}
