//! In-process SSH sessions with libssh2.

use crate::collect::CollectTree as _;
use std::cell::Cell;
use std::collections::BTreeSet;
use std::future::poll_fn;
use std::net::SocketAddr;
use std::pin::pin;
use std::rc::Rc;
use std::task::Poll;
use std::time::Duration;

use async_ssh2_lite::AsyncSession;
use ssh2::MethodType;
use tokio::io::AsyncWriteExt as _;
use tokio::net::TcpStream;
use tokio::sync::{Mutex, oneshot, watch};
use tokio::time::timeout;

use super::authentication::{authenticate, error_message};
use super::channel::Channel;
use super::error::{HostKeyError, Stage, TransportError};
use super::host_key::HostKey;
use super::identification::wait_for_version_line;
use super::jump;
use super::known_hosts::HostRecords;
use super::libssh2_channel::{self, ChannelPurpose};
use super::route::Route;
use super::target::{SshOptions, Target};
use super::thread::ensure_ssh_thread;
use super::wire::{Wire, WireHandle};

/// Time limit for notifying the server when a session is closed.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Supported host key algorithms in order of preference, each with its key type. The list omits algorithms that use
/// SHA-1. It also omits host certificates, because this transport cannot verify them.
const HOST_KEY_ALGORITHMS: [(&str, &str); 6] = [
    ("ssh-ed25519", "ssh-ed25519"),
    ("ecdsa-sha2-nistp256", "ecdsa-sha2-nistp256"),
    ("ecdsa-sha2-nistp384", "ecdsa-sha2-nistp384"),
    ("ecdsa-sha2-nistp521", "ecdsa-sha2-nistp521"),
    ("rsa-sha2-512", "ssh-rsa"),
    ("rsa-sha2-256", "ssh-rsa"),
];

/// Preferred ciphers, in order. AES comes first because processors accelerate it. libssh2's default, `ChaCha20`, is
/// several times slower.
const PREFERRED_CIPHERS: &str = "aes256-gcm@openssh.com,aes128-gcm@openssh.com,chacha20-poly1305@openssh.com";

/// An open, authenticated SSH connection that uses libssh2. If the session is dropped, the connection stays open until
/// its last channel is dropped.
pub struct Libssh2Session {
    pub(super) session: AsyncSession<Wire>,
    pub(super) wire: WireHandle,
    pub(super) host: String,
    /// Lock that is held while opening a channel and starting its command. Without the lock, commands that start at the
    /// same time on one connection sometimes fail, because libssh2 mixes up their responses.
    pub(super) gate: Rc<Mutex<()>>,
    /// Marker that keeps the connection open. The session and each of its channels hold a reference to this sender,
    /// which never sends a value. When the last reference is dropped, the tasks that drive the channels notice that the
    /// connection is unused.
    pub(super) in_use: Rc<watch::Sender<()>>,
}

impl Libssh2Session {
    /// Connects, verifies the host key and logs in, within `options.connect_timeout`. Sends no login data before the
    /// host key is verified.
    ///
    /// # Errors
    /// Any [`TransportError`] except `Exec` and `Lost`.
    pub async fn connect(target: &Target, options: &SshOptions) -> Result<Self, TransportError> {
        Self::connect_via_route(&Route::direct(target, options)).await
    }

    pub(super) async fn connect_via_route(route: &Route) -> Result<Self, TransportError> {
        ensure_ssh_thread()?;
        route.target.validate()?;
        let (target, options) = (&route.target(), &route.options);
        let jump = jump::log_in_to_last_jump_host(route).await?;
        with_connect_timeout(target, options, async |stage| {
            let records = HostRecords::read(&route.known_as(), options).await?;
            let dialer = Dialer::new(target, jump).await?;
            let (session, wire) = connect_and_verify_host_key(target, &records, &dialer, options, stage).await?;
            stage.set(Stage::Authentication);
            authenticate(&session, &wire, target, options, route.keys).await?;
            Ok(Self {
                session,
                wire,
                host: target.host.clone(),
                gate: Rc::default(),
                in_use: Rc::new(watch::channel(()).0),
            })
        })
        .await
    }

    /// Starts a command. The server limits the number of concurrent commands (OpenSSH: `MaxSessions`, 10 by default).
    ///
    /// # Errors
    /// [`TransportError::Exec`] if the server rejects the command, [`TransportError::Lost`] if disconnected.
    pub async fn exec(&self, command: &str) -> Result<Channel, TransportError> {
        self.open_channel(ChannelPurpose::Command(command.to_owned())).await
    }

    pub(super) async fn open_channel(&self, purpose: ChannelPurpose) -> Result<Channel, TransportError> {
        let (reply, opened) = oneshot::channel();
        // Open the channel in a separate task, which keeps running if the caller drops this future. An interrupted
        // libssh2 operation could leave a packet half sent and block the whole connection.
        tokio::task::spawn_local(libssh2_channel::run_channel(self, purpose, reply));
        opened.await.unwrap_or_else(|_| {
            Err(TransportError::Lost {
                host: self.host.clone(),
                why: "the SSH thread is shutting down".to_owned(),
            })
        })
    }

    /// Notifies the server and disconnects. Takes at most a second. Open channels end with an error.
    pub async fn close(self) {
        let notify = self.session.disconnect(None, "done", None);
        // Ignore a failure to notify the server, because the connection is closed anyway.
        timeout(CLOSE_TIMEOUT, notify).await.ok();
        self.wire.shut_down();
    }
}

/// Returns the host key that a server presents. Neither verifies the key nor logs in.
pub(super) async fn fetch_host_key(route: &Route, preferred_types: &[&str]) -> Result<HostKey, TransportError> {
    ensure_ssh_thread()?;
    route.target.validate()?;
    let (target, options) = (&route.target(), &route.options);
    let jump = jump::log_in_to_last_jump_host(route).await?;
    with_connect_timeout(target, options, async |stage| {
        let dialer = Dialer::new(target, jump).await?;
        let algorithms = host_key_algorithms(preferred_types, &BTreeSet::new());
        let stream = dialer.dial(target, options, stage).await?;
        let (session, wire) = handshake(target, stream, &algorithms, stage).await?;
        let key = presented_host_key(target, &session);
        drop(session);
        wire.shut_down();
        key
    })
    .await
}

/// Runs the closure `steps`, and fails if the connection timeout expires first. The closure records its current stage
/// in the given `Cell`, so that a timeout error can name the stage.
async fn with_connect_timeout<T>(
    target: &Target,
    options: &SshOptions,
    steps: impl AsyncFnOnce(&Cell<Stage>) -> Result<T, TransportError>,
) -> Result<T, TransportError> {
    let stage = Cell::new(Stage::Resolve);
    let after = options.connect_timeout;
    match timeout(after, steps(&stage)).await {
        Ok(outcome) => outcome,
        Err(_elapsed) => Err(TransportError::TimedOut {
            host: target.host.clone(),
            endpoint: target.endpoint(),
            stage: stage.get(),
            after,
        }),
    }
}

/// Opens connections to an SSH server, either directly or through a jump host.
enum Dialer {
    Direct(Vec<SocketAddr>),
    Jump(Libssh2Session),
}

impl Dialer {
    async fn new(target: &Target, jump: Option<Libssh2Session>) -> Result<Self, TransportError> {
        Ok(match jump {
            Some(session) => Self::Jump(session),
            None => Self::Direct(resolve_addresses(target).await?),
        })
    }

    async fn dial(
        &self,
        target: &Target,
        options: &SshOptions,
        stage: &Cell<Stage>,
    ) -> Result<TcpStream, TransportError> {
        stage.set(Stage::Connect);
        match self {
            Self::Direct(addresses) => dial_directly(target, addresses, options).await,
            Self::Jump(session) => jump::open_tunnel(session, target).await,
        }
    }
}

async fn resolve_addresses(target: &Target) -> Result<Vec<SocketAddr>, TransportError> {
    let error = |why: String| TransportError::Resolve {
        host: target.host.clone(),
        address: target.address.clone(),
        why,
    };
    let resolved = tokio::net::lookup_host((target.address.as_str(), target.ssh_port())).await;
    let addresses: Vec<SocketAddr> = resolved.map_err(|reason| error(reason.to_string()))?.collect();
    if addresses.is_empty() {
        return Err(error("no address found".to_owned()));
    }
    Ok(addresses)
}

/// Connects to the server and verifies its host key.
///
/// A server may have several host keys, and presents the one whose type the client prefers. This function therefore
/// first requests the key types that the known-hosts files list. For a pinned key, the type may be unknown, because a
/// fingerprint does not reveal it. So if the presented key is not pinned, the function reconnects and tries the other
/// key types in turn.
async fn connect_and_verify_host_key(
    target: &Target,
    records: &HostRecords,
    dialer: &Dialer,
    options: &SshOptions,
    stage: &Cell<Stage>,
) -> Result<(AsyncSession<Wire>, WireHandle), TransportError> {
    let mut rejected_keys: Vec<HostKey> = Vec::new();
    loop {
        let rejected: BTreeSet<&str> = rejected_keys.iter().map(HostKey::key_type).collect_tree();
        let algorithms = host_key_algorithms(&records.known_types(target), &rejected);
        let stream = dialer.dial(target, options, stage).await?;
        let (session, wire) = match handshake(target, stream, &algorithms, stage).await {
            Ok(connected) => connected,
            // Each retry excludes the types of the host keys that were already rejected. If the handshake fails on a
            // retry, assume that the server has no other key type. Report the rejected keys, which are the real
            // problem.
            Err(TransportError::Handshake { .. }) if !rejected_keys.is_empty() => {
                return Err(not_pinned_error(target, rejected_keys));
            }
            Err(error) => return Err(error),
        };
        let key = presented_host_key(target, &session)?;
        match records.verify(target, &key) {
            Ok(()) => return Ok((session, wire)),
            Err(HostKeyError::NotPinned { .. }) => {
                let is_repeated = rejected.contains(key.key_type());
                rejected_keys.push(key);
                let is_rejected = |key_type: &str| rejected_keys.iter().any(|key| key.key_type() == key_type);
                if is_repeated || HOST_KEY_ALGORITHMS.iter().all(|(_, key_type)| is_rejected(key_type)) {
                    return Err(not_pinned_error(target, rejected_keys));
                }
            }
            Err(error) => return Err(error.into()),
        }
    }
}

fn not_pinned_error(target: &Target, presented: Vec<HostKey>) -> TransportError {
    let pinned = target.host_keys.clone();
    HostKeyError::NotPinned {
        host: target.host.clone(),
        endpoint: target.endpoint(),
        presented,
        pinned,
    }
    .into()
}

/// Returns the host key algorithms for a handshake, separated by commas. Algorithms for `known_types` come first.
/// Algorithms for the key types in `rejected` are left out.
fn host_key_algorithms(known_types: &[&str], rejected: &BTreeSet<&str>) -> String {
    let position = |key_type: &str| known_types.iter().position(|known| *known == key_type);
    let mut list: Vec<(&str, &str)> = HOST_KEY_ALGORITHMS
        .into_iter()
        .filter(|(_, key_type)| !rejected.contains(key_type))
        .collect();
    list.sort_by_key(|(_, key_type)| position(key_type).unwrap_or(usize::MAX));
    let names: Vec<&str> = list.into_iter().map(|(name, _)| name).collect();
    names.join(",")
}

/// Opens a TCP connection to the first address that answers. Each address gets an equal share of the time limit, except
/// the last address, which gets all remaining time.
async fn dial_directly(
    target: &Target,
    addresses: &[SocketAddr],
    options: &SshOptions,
) -> Result<TcpStream, TransportError> {
    let count = u32::try_from(addresses.len()).unwrap_or(u32::MAX).max(1);
    let share = options.connect_timeout / count;
    let mut failures = Vec::new();
    for (index, address) in addresses.iter().enumerate() {
        let limit = if index + 1 == addresses.len() {
            options.connect_timeout
        } else {
            share
        };
        match timeout(limit, TcpStream::connect(address)).await {
            Ok(Ok(stream)) => {
                // Send small packets immediately. Ignore errors, because this is only an optimization.
                stream.set_nodelay(true).ok();
                return Ok(stream);
            }
            Ok(Err(error)) => failures.push((address, error.to_string())),
            Err(_elapsed) => failures.push((address, "timed out".to_owned())),
        }
    }
    let reason = match failures.as_slice() {
        [(_, reason)] => reason.clone(),
        several => several
            .iter()
            .map(|(address, reason)| format!("{}: {reason}", address.ip()))
            .collect::<Vec<_>>()
            .join("; "),
    };
    Err(TransportError::Connect {
        host: target.host.clone(),
        endpoint: target.endpoint(),
        why: reason,
    })
}

async fn handshake(
    target: &Target,
    mut stream: TcpStream,
    algorithms: &str,
    stage: &Cell<Stage>,
) -> Result<(AsyncSession<Wire>, WireHandle), TransportError> {
    let error = |why: String| TransportError::Handshake {
        host: target.host.clone(),
        endpoint: target.endpoint(),
        why,
    };
    let io = |source: std::io::Error| error(source.to_string());
    let ssh = |source: async_ssh2_lite::Error| error(error_message(&source));
    stage.set(Stage::Identification);
    let (wire, handle, mut temporary) = Wire::new().map_err(io)?;
    let mut session = AsyncSession::new(wire, None).map_err(ssh)?;
    session
        .method_pref(MethodType::HostKey, algorithms)
        .await
        .map_err(ssh)?;
    for direction in [MethodType::CryptCs, MethodType::CryptSc] {
        // Offer all other supported ciphers after the preferred ones, because older servers support none of the
        // preferred ciphers.
        let supported = session.supported_algs(direction).await.map_err(ssh)?;
        let others = supported
            .into_iter()
            .filter(|cipher| !PREFERRED_CIPHERS.contains(cipher));
        let ciphers: Vec<&str> = std::iter::once(PREFERRED_CIPHERS).chain(others).collect();
        session.method_pref(direction, &ciphers.join(",")).await.map_err(ssh)?;
    }
    // libssh2 must not read from the server until the server has sent a valid SSH version line, so the session starts
    // on a temporary socket. Poll the handshake once to make libssh2 write the client's version line to that socket.
    // The code below forwards the line to the server and checks the answer.
    let first = poll_fn(|cx| Poll::Ready(pin!(session.handshake()).poll(cx))).await;
    if let Poll::Ready(Err(error)) = first {
        return Err(ssh(error));
    }
    stream
        .write_all(&temporary.read_version_line().map_err(io)?)
        .await
        .map_err(io)?;
    wait_for_version_line(&stream).await.map_err(error)?;
    handle.attach_connection(temporary, stream).map_err(io)?;
    stage.set(Stage::Handshake);
    session.handshake().await.map_err(ssh)?;
    Ok((session, handle))
}

fn presented_host_key(target: &Target, session: &AsyncSession<Wire>) -> Result<HostKey, TransportError> {
    session
        .host_key()
        .and_then(|(blob, _)| HostKey::from_blob(blob))
        .ok_or_else(|| TransportError::Handshake {
            host: target.host.clone(),
            endpoint: target.endpoint(),
            why: "the server presented no valid host key".to_owned(),
        })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn algorithms_start_with_known_types() {
        let none = BTreeSet::new();
        assert!(host_key_algorithms(&[], &none).starts_with("ssh-ed25519,ecdsa-sha2-nistp256,"));
        assert!(host_key_algorithms(&["ssh-rsa"], &none).starts_with("rsa-sha2-512,rsa-sha2-256,ssh-ed25519,"));
        assert!(
            host_key_algorithms(&["ecdsa-sha2-nistp384", "ssh-ed25519"], &none)
                .starts_with("ecdsa-sha2-nistp384,ssh-ed25519,ecdsa-sha2-nistp256,")
        );
        assert!(host_key_algorithms(&["ssh-dss", "x@y"], &none).starts_with("ssh-ed25519,"));
    }

    #[test]
    fn algorithms_exclude_rejected_types_and_sha_1() {
        let list = host_key_algorithms(&["ssh-rsa"], &BTreeSet::from(["ssh-rsa", "ssh-ed25519"]));
        assert_eq!(list, "ecdsa-sha2-nistp256,ecdsa-sha2-nistp384,ecdsa-sha2-nistp521");
        let all = host_key_algorithms(&[], &BTreeSet::new());
        assert!(!all.contains("cert") && !all.contains("dss") && all.split(',').all(|name| name != "ssh-rsa"));
    }
}
