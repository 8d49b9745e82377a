//! Distinguishes long work from a hang. systemd watches a tick, and a worker watches itself.

use std::os::unix::net::{SocketAddr, UnixDatagram};
use std::path::Path;
use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::{Duration, Instant};

/// Time for which a worker may have neither an event nor a running program.
const SILENT_MINUTES: u64 = 30;

static REMAINING_MINUTES: AtomicU64 = AtomicU64::new(SILENT_MINUTES);

/// Runs `work`, and keeps systemd from ending the tick for at most `limit`.
pub(super) fn keep_alive<T>(limit: Duration, work: impl FnOnce() -> T) -> T {
    let Ok(socket) = std::env::var("NOTIFY_SOCKET") else {
        return work();
    };
    let (_working, ended) = channel::<()>();
    let started = Instant::now();
    std::thread::spawn(move || {
        while started.elapsed() < limit {
            notify(&socket).ok();
            if ended.recv_timeout(Duration::from_secs(1)) != Err(RecvTimeoutError::Timeout) {
                break;
            }
        }
    });
    work()
}

fn notify(socket: &str) -> std::io::Result<usize> {
    let address = match socket.strip_prefix('@') {
        Some(name) => crate::os::abstract_address(name)?,
        None => SocketAddr::from_pathname(socket)?,
    };
    UnixDatagram::unbound()?.send_to_addr(b"WATCHDOG=1", &address)
}

/// Notes that the worker makes progress, and that its definition may now let it wait for `wait`.
pub(super) fn note_progress(wait: Duration) {
    REMAINING_MINUTES.fetch_max(SILENT_MINUTES + wait.as_secs() / 60, Ordering::Relaxed);
}

/// Aborts this process when it hangs. A running program counts as progress, because it has its own time limit.
pub(super) fn watch_worker() {
    std::thread::spawn(|| {
        while REMAINING_MINUTES.fetch_sub(1, Ordering::Relaxed) > 0 {
            std::thread::sleep(Duration::from_secs(60));
            if has_running_child() {
                note_progress(Duration::ZERO);
            }
        }
        std::process::abort();
    });
}

fn has_running_child() -> bool {
    let parent = format!("\nPPid:\t{}\n", std::process::id());
    super::directory::list(Path::new("/proc")).iter().any(|process| {
        let status = std::fs::read_to_string(process.join("status")).unwrap_or_default();
        status.contains(&parent) && !status.contains("\nState:\tZ")
    })
}
