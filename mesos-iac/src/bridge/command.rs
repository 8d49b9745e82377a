use super::run;
use std::ffi::OsString;
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

mesos_iac_core::agent_command!("haproxy-bridge" => run_bridge_command);

/// Runs the bridge once, as the command `mesos-iac-agent haproxy-bridge --config FILE`. Prints a summary and the
/// skipped services, or an error. A successful run without changes prints nothing, because a timer starts the command
/// every few seconds.
fn run_bridge_command(arguments: &[OsString]) -> ExitCode {
    let (output, exit_code) = match arguments {
        [option, file] if option == "--config" => match run(Path::new(file)) {
            Ok(done) if done.has_changed => (format!("{done}\n{}", done.skipped), ExitCode::SUCCESS),
            Ok(_) => return ExitCode::SUCCESS,
            Err(error) => (format!("{error}\n"), ExitCode::from(error.exit_status())),
        },
        _ => (
            "invalid arguments: expected `haproxy-bridge --config FILE`\n".to_owned(),
            ExitCode::FAILURE,
        ),
    };
    // Ignore a failed write: standard error may be closed, and the exit code still reports the result.
    let _unwritten = std::io::stderr().write_all(output.as_bytes());
    exit_code
}
