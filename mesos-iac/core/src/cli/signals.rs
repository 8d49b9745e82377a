//! Handling of Ctrl-C, SIGTERM and SIGHUP.

use super::environment::Environment;
use super::exit_code;
use crate::fleet::Stop;
use std::io;
use std::time::{Duration, Instant};
use tokio::runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Message after the first signal.
const FIRST_SIGNAL_MESSAGE: &str =
    "\nstopping: each host finishes its current resource; press Ctrl-C again to terminate running commands\n";

/// Message after the second signal.
const SECOND_SIGNAL_MESSAGE: &str =
    "\nexited: each host terminates its running command, and the next run reports the results\n";

/// Time in which the hosts get the request to stop. Without that request, they take the exit for a lost connection, and
/// let their commands go on.
const STOP_DELIVERY_TIME: Duration = Duration::from_secs(1);

/// Installs signal handlers. The first signal stops the run, and the second signal exits the program.
///
/// # Errors
/// The thread that listens for signals cannot be started. In that case, a signal ends the program at once.
pub(super) fn stop_on_signals(stop: &Stop) -> io::Result<()> {
    let stop = stop.clone();
    let runtime = runtime::Builder::new_current_thread().enable_io().build()?;
    let entered = runtime.enter();
    // Install no handler for a signal that was ignored when the program started, such as SIGHUP under `nohup`. The
    // signal then stays ignored.
    let listen_to = |kind: SignalKind| match crate::os::is_ignored(kind.as_raw_value()) {
        true => Ok(None),
        false => signal(kind).map(Some),
    };
    let mut interrupted = listen_to(SignalKind::interrupt())?;
    let mut terminated = listen_to(SignalKind::terminate())?;
    let mut hung_up = listen_to(SignalKind::hangup())?;
    drop(entered);
    let listen = async move {
        let mut earliest_exit = None;
        for message in [FIRST_SIGNAL_MESSAGE, SECOND_SIGNAL_MESSAGE] {
            tokio::select! {
                () = wait_for_signal(&mut interrupted) => {}
                () = wait_for_signal(&mut terminated) => {}
                () = wait_for_signal(&mut hung_up) => {}
            }
            stop.request();
            if let Some(time) = earliest_exit.replace(Instant::now() + STOP_DELIVERY_TIME) {
                std::thread::sleep(time.saturating_duration_since(Instant::now()));
            }
            Environment::print_to_stderr(message);
        }
        #[expect(
            clippy::exit,
            reason = "a second signal must not wait, and agents stop when their stream ends"
        )]
        std::process::exit(i32::from(exit_code::STOPPED));
    };
    // Drop the join handle, because the thread listens for signals until the program exits.
    std::thread::Builder::new()
        .name("signals".into())
        .spawn(move || runtime.block_on(listen))
        .map(drop)
}

/// Waits for the signal. Never returns if `signal` is `None`, which represents an ignored signal.
async fn wait_for_signal(signal: &mut Option<Signal>) {
    match signal {
        Some(signal) => drop(signal.recv().await),
        None => std::future::pending().await,
    }
}
