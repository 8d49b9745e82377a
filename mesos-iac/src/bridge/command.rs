//! The command `mesos-iac-agent haproxy-bridge --config FILE [--follow]`.

use super::options::Options;
use super::{BridgeConfig, BridgeError, events, run};
use std::ffi::OsString;
use std::io::Write as _;
use std::net::SocketAddr;
use std::path::Path;
use std::process::ExitCode;
use std::sync::mpsc::Receiver;
use std::time::{Duration, Instant};

mesos_iac_core::agent_command!("haproxy-bridge" => run_bridge_command);

/// Pause between updates after an error, and while a deployment waits for a task. Readiness has no event.
const SHORT_PAUSE: Duration = Duration::from_secs(1);

/// Shortest pause between updates, in which HAProxy finishes its reload.
const MIN_PAUSE: Duration = Duration::from_millis(200);

/// Time for which a run of the timer accompanies a deployment. Its unit times out after two minutes.
const MAX_STAY: Duration = Duration::from_secs(80);

fn run_bridge_command(arguments: &[OsString]) -> ExitCode {
    let result = match arguments {
        [option, file] if option == "--config" => poll(Path::new(file)),
        [option, file, mode] if option == "--config" && mode == "--follow" => follow(Path::new(file)),
        _ => {
            print("invalid arguments: expected `haproxy-bridge --config FILE`\n");
            return ExitCode::FAILURE;
        }
    };

    let Err(error) = result else { return ExitCode::SUCCESS };
    print(&format!("{error}\n"));
    ExitCode::from(error.exit_status())
}

/// Updates HAProxy once. As a service, repeats that while a deployment waits for a task: HAProxy lacks the new tasks until
/// they are fit, and the old ones end at that moment.
fn poll(file: &Path) -> Result<(), BridgeError> {
    let (mut config, options) = BridgeConfig::read_with_options(file)?;
    let is_service = std::os::unix::process::parent_id() == 1;
    let started = Instant::now();
    if !update(&mut config, &options)? || !is_service {
        return Ok(());
    }

    let events = events::subscribe(config.clone());
    loop {
        wait_for_event(&events, SHORT_PAUSE, &mut config);
        let result = update(&mut config, &options);
        if matches!(result, Ok(false)) || started.elapsed() > MAX_STAY {
            return result.map(drop);
        }
    }
}

/// Updates HAProxy after each event, and polls between them. Ends if the configuration no longer asks for that, so that
/// the timer takes over.
fn follow(file: &Path) -> Result<(), BridgeError> {
    let (mut config, options) = BridgeConfig::read_with_options(file)?;
    let events = events::subscribe(config.clone());
    let mut log = Log::default();

    while let Some(interval) = BridgeConfig::read_with_options(file)?.1.follow {
        let result = update(&mut config, &options);
        let pause = if matches!(result, Ok(false)) {
            interval.0
        } else {
            SHORT_PAUSE
        };
        log.print_if_new(result.err().map(|error| format!("{error}\n")).unwrap_or_default());
        wait_for_event(&events, pause, &mut config);
    }
    Ok(())
}

fn wait_for_event(events: &Receiver<SocketAddr>, limit: Duration, config: &mut BridgeConfig) {
    std::thread::sleep(MIN_PAUSE);
    if let Ok(address) = events.recv_timeout(limit.saturating_sub(MIN_PAUSE)) {
        prefer(config, address);
    }
}

/// Updates HAProxy, and prints the result if it is a change. Returns whether a deployment waits for a task.
fn update(config: &mut BridgeConfig, options: &Options) -> Result<bool, BridgeError> {
    let (done, is_waiting) = run::update(config, options)?;
    if done.has_changed {
        print(&format!("{done}\n{}", done.skipped));
    }

    prefer(config, done.by);
    Ok(is_waiting)
}

/// Moves a server that has answered to the front, because each unreachable one delays an update.
fn prefer(config: &mut BridgeConfig, address: SocketAddr) {
    let position = config.marathons.iter().position(|own| *own == address);
    config.marathons.rotate_left(position.unwrap_or(0));
}

fn print(text: &str) {
    // Standard error may be closed.
    let _unwritten = std::io::stderr().write_all(text.as_bytes());
}

/// The last message of a loop.
#[derive(Default)]
pub(super) struct Log(String);

impl Log {
    pub(super) fn print_if_new(&mut self, message: String) {
        if message != self.0 {
            print(&message);
            self.0 = message;
        }
    }
}
