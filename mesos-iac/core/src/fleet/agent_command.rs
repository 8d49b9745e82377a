//! Runs a short command of the agent on many hosts, and uploads the agent where it is missing.

use super::access::Access;
use super::bootstrap::{AGENT_MISSING_MARKER, COMMAND_STARTED_MARKER, agent_command_script};
use super::conversation::{find_subslice, last_lines, parse_arch};
use super::error::HostError;
use super::hosts::{FleetOptions, HostTask, start_failure_hint};
use super::upload::install_agent;
use crate::transport::{Captured, SshThreadError, run_on_ssh_thread};
use crate::words::{HostName, HumanDuration};
use std::rc::Rc;
use std::sync::mpsc::Sender;
use std::time::Duration;
use tokio::task::{JoinSet, spawn_local};

/// Limit for each output, including the banner of the login.
const MAX_OUTPUT: usize = 128 * 1024;

/// Time limit for a command, unless the response timeout is longer. A command sends no heartbeats.
const TIME_LIMIT: Duration = Duration::from_secs(600);

/// The standard output of a successful command, or the escaped message of a failed one.
pub(crate) type AgentAnswer = Result<Vec<u8>, String>;

/// Runs the agent as root, with the `requests` of each task as its standard input. Sends one result for each host as
/// soon as it is known. After a stop, the commands that have started still finish.
pub(crate) fn run_agent_command(
    tasks: Vec<HostTask>,
    arguments: &'static [&'static str],
    options: FleetOptions,
    access: Access,
    results: Sender<(HostName, Result<AgentAnswer, HostError>)>,
) -> Result<(), SshThreadError> {
    run_on_ssh_thread(move || async move {
        let (options, access, mut running) = (Rc::new(options), Rc::new(access), JoinSet::new());
        for task in tasks {
            if running.len() >= options.parallel {
                running.join_next().await;
            }
            let (options, access) = (Rc::clone(&options), Rc::clone(&access));
            let (host, results) = (task.host.clone(), results.clone());
            // A panic in this task fails only its host.
            let work = spawn_local(async move { run_on_host(&task, arguments, &options, &access).await });
            running.spawn_local(async move {
                let result = work
                    .await
                    .unwrap_or_else(|error| Err(HostError::Panicked(error.to_string())));
                results.send((host, result)).ok();
            });
        }
        running.join_all().await;
    })
}

async fn run_on_host(
    task: &HostTask,
    arguments: &[&str],
    options: &FleetOptions,
    access: &Access,
) -> Result<AgentAnswer, HostError> {
    options.stop.check_not_stopped()?;
    let mut program = options.agents.choose(task.arch.as_ref())?;
    let login = access.log_in(task, options, false).await?;
    let limit = TIME_LIMIT.max(options.silence);
    let (mut is_uploaded, mut has_switched) = (false, false);
    loop {
        options.stop.check_not_stopped()?;
        let channel = login
            .run_as_root(&agent_command_script(program.digest(), arguments))
            .await?;
        let captured = tokio::time::timeout(limit, channel.capture(&task.requests, MAX_OUTPUT)).await;
        let captured = captured.map_err(|_| HostError::NotEnded(HumanDuration(limit)))??;
        if let Some(output) = find_after(&captured.stdout, COMMAND_STARTED_MARKER) {
            login.close().await;
            return Ok(match captured.status.success() {
                true => Ok(output.to_vec()),
                false => Err(describe_failure(&captured)),
            });
        }
        let Some(rest) = find_after(&captured.stdout, AGENT_MISSING_MARKER).filter(|_| !is_uploaded) else {
            let why = describe_failure(&captured);
            let hint = start_failure_hint(&why, captured.status.code, &program);
            return Err(HostError::Start { why, hint });
        };
        let arch = parse_arch(String::from_utf8_lossy(rest).lines().next().unwrap_or_default().trim())?;
        let suitable = options.agents.choose(Some(&arch))?;
        // The host may already have the agent of its architecture.
        if has_switched || suitable.digest() == program.digest() {
            install_agent(&login, &suitable, options.silence).await?;
            is_uploaded = true;
        }
        (program, has_switched) = (suitable, true);
    }
}

fn find_after<'o>(output: &'o [u8], marker: &[u8]) -> Option<&'o [u8]> {
    find_subslice(output, marker).map(|index| &output[index + marker.len()..])
}

fn describe_failure(captured: &Captured) -> String {
    match last_lines(&captured.stderr) {
        message if message.is_empty() => format!("the command ended with {} and no message", captured.status),
        message => message,
    }
}
