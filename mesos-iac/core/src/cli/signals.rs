//! Handling of Ctrl-C, SIGTERM and SIGHUP.

use super::environment::Environment;
use super::exit_code;
use crate::fleet::Stop;
use std::io;
use tokio::runtime;
use tokio::signal::unix::{Signal, SignalKind, signal};

/// Message after the first signal.
const FIRST: &str = "\nstopping: each host finishes its current resource; press Ctrl-C again to exit immediately\n";

/// Message after the second signal.
const SECOND: &str = "\nexited: each host still finishes its current resource, and the next run reports the results\n";

/// Stops the run at the first signal and ends the program at the second.
///
/// # Errors
/// The listening thread cannot be started. A signal then ends the program, which is the default.
pub(super) fn stop_on_signals(stop: &Stop) -> io::Result<()> {
    let stop = stop.clone();
    let runtime = runtime::Builder::new_current_thread().enable_io().build()?;
    let entered = runtime.enter();
    let ignored = Environment::ignored_signals();
    // Signals that the parent process ignores stay ignored, for example SIGHUP under `nohup`.
    let listen_to = |kind: SignalKind| match ignored.contains(&kind.as_raw_value()) {
        true => Ok(None),
        false => signal(kind).map(Some),
    };
    let mut interrupted = listen_to(SignalKind::interrupt())?;
    let mut terminated = listen_to(SignalKind::terminate())?;
    let mut hung_up = listen_to(SignalKind::hangup())?;
    drop(entered);
    let listen = async move {
        for message in [FIRST, SECOND] {
            tokio::select! {
                () = received(&mut interrupted) => {}
                () = received(&mut terminated) => {}
                () = received(&mut hung_up) => {}
            }
            stop.request();
            Environment::print_error(message);
        }
        #[expect(
            clippy::exit,
            reason = "a second signal must not wait, and agents stop when their stream ends"
        )]
        std::process::exit(i32::from(exit_code::STOPPED));
    };
    // Detach the thread: it runs until the program exits.
    std::thread::Builder::new()
        .name("signals".into())
        .spawn(move || runtime.block_on(listen))
        .map(drop)
}

/// Waits for the signal. Never returns if the signal is ignored.
async fn received(signal: &mut Option<Signal>) {
    match signal {
        Some(signal) => drop(signal.recv().await),
        None => std::future::pending().await,
    }
}
