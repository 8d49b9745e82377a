use crate::cli::args::{ConnectionArguments, Format, HostArgument, Selection};
use crate::cli::connection::{fleet_options, host_task, prepare_access};
use crate::cli::error::CliError;
use crate::cli::exit_code::{Grade, Verdict};
use crate::cli::selection;
use crate::cli::session::Session;
use crate::fleet::{CommandResult, run_command_with_access};
use crate::words::{CommandLine, HumanDuration, visible};
use serde_json::json;
use std::io::Write;
use std::process::ExitCode;

/// Arguments of `run`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct RunArguments {
    #[command(flatten)]
    pub(in crate::cli) hosts: HostArgument,
    #[command(flatten)]
    pub(in crate::cli) selection: Selection,
    #[command(flatten)]
    pub(in crate::cli) connection: ConnectionArguments,
    /// Kill the command on a host after this time
    #[arg(long, value_name = "TIME", default_value = "10m")]
    timeout: HumanDuration,
    /// Command and arguments, executed without a shell
    #[arg(last = true, required = true, value_name = "CMD")]
    pub(in crate::cli) command: Vec<String>,
}

/// Runs `run -- CMD`: executes a command on the hosts and prefixes each line of output with the host name.
pub(in crate::cli) fn run(session: &Session<'_>, arguments: RunArguments) -> Result<ExitCode, CliError> {
    let (selected, connection) = (&arguments.selection, &arguments.connection);
    let (timeout, command) = (arguments.timeout, arguments.command);
    let command = CommandLine::new(command).map_err(|error| CliError::usage(error.to_string()))?;
    let (mut tasks, mut hosts) = (Vec::new(), Vec::new());
    for compiled in selection::select_compiled_hosts(session, selected.limit.as_deref())? {
        let (host, _) = selection::find_host(session, compiled.name().as_str())?;
        hosts.push(host);
        tasks.push(host_task(host, connection));
    }
    let results = run_command_with_access(
        tasks,
        &command,
        &fleet_options(session.terminal.environment, connection),
        prepare_access(session.terminal.environment, connection, &hosts)?,
        timeout.0,
    )?;
    let mut verdict = Verdict::new();
    let mut out = std::io::stdout().lock();
    for result in &results {
        match session.terminal.format {
            Format::Json => writeln!(out, "{}", to_json(result))?,
            Format::Human => print_result(&mut out, session, result, timeout)?,
        }
        match &result.result {
            Ok(captured) if captured.status.success() && !result.timed_out => {}
            Ok(_) => verdict.add(Grade::Failed),
            Err(_) => verdict.add(Grade::Unreachable),
        }
    }
    Ok(verdict.exit(false))
}

fn print_result(
    out: &mut impl Write,
    session: &Session<'_>,
    result: &CommandResult,
    timeout: HumanDuration,
) -> Result<(), CliError> {
    let (host, paint) = (&result.host, session.terminal.stdout_style());
    match &result.result {
        Ok(captured) => {
            for line in String::from_utf8_lossy(&captured.stdout).lines() {
                writeln!(out, "{host}  {}", visible(line))?;
            }
            for line in String::from_utf8_lossy(&captured.stderr).lines() {
                writeln!(out, "{host}  {}", paint.dim(&visible(line)))?;
            }
            if captured.truncated {
                writeln!(out, "{host}  {}", paint.yellow("(output truncated)"))?;
            }
            if result.timed_out {
                let words = format!("timed out after {timeout} ({})", captured.status);
                writeln!(out, "{host}  {}", paint.red(&words))?;
                writeln!(
                    out,
                    "{host}  {} increase the limit with `--timeout`",
                    paint.cyan("hint:")
                )?;
            } else if !captured.status.success() {
                writeln!(out, "{host}  {}", paint.red(&format!("{}", captured.status)))?;
            }
        }
        Err(error) => {
            writeln!(
                out,
                "{host}  {} {}",
                paint.red("UNREACHABLE"),
                visible(&error.to_string())
            )?;
            if let Some(hint) = error.hint() {
                writeln!(out, "{host}  {} {}", paint.cyan("hint:"), visible(&hint))?;
            }
        }
    }
    Ok(())
}

fn to_json(result: &CommandResult) -> serde_json::Value {
    match &result.result {
        Ok(captured) => json!({
            "host": result.host,
            "exit_status": captured.status.code,
            "signal": captured.status.signal,
            "stdout": String::from_utf8_lossy(&captured.stdout),
            "stderr": String::from_utf8_lossy(&captured.stderr),
            "truncated": captured.truncated,
            "timed_out": result.timed_out,
        }),
        Err(error) => json!({ "host": result.host, "error": format!("{error}"), "hint": error.hint() }),
    }
}
