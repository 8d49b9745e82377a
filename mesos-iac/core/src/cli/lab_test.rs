//! Runs the commands of a lab for the test of a role.
//!
//! A test program does not call `mesos_iac::main`, so it can be neither the agent nor the process of the lab's proxy.

use super::agents::find_or_build_agent;
use super::args::Cli;
use super::environment::Environment;
use super::error::CliError;
use super::exit_code;
use super::in_lab::{lab_members, labs_directory};
use super::main_fn::run_built_in_command;
use crate::lab::Lab;
use crate::model::Cluster;
use crate::report::Paint;
use crate::words::HostName;
use clap::Parser as _;
use std::process::{ExitCode, Stdio};
use std::sync::{Mutex, PoisonError};

/// Time limit of a command of `verify`.
const VERIFY_SECONDS: &str = "300";

/// One definition in the test of a role, with the commands that must succeed after it.
pub(crate) struct LabStep<'t> {
    pub(crate) cluster: Cluster,
    pub(crate) commands: Vec<&'t [String]>,
}

/// Applies each step twice to a new lab, runs its commands on the hosts that have the role, and removes the lab.
pub(crate) fn test_in_lab(steps: &[LabStep<'_>], role: &str) -> Result<(), String> {
    // The tests share the terminal and the build of the agent.
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);

    let Some(LabStep { cluster, .. }) = steps.last() else {
        return Ok(());
    };
    let run = || -> Result<(), CliError> {
        let lab = Lab::of_cluster(&labs_directory(), cluster.name())?;
        lab.destroy()?;
        lab.check(&lab_members(cluster))?;
        lab.reserve(&lab_members(cluster))?;

        let run_step = |step: &LabStep<'_>| {
            apply_twice(&step.cluster)?;
            for host in &step.cluster.compile()?.hosts {
                if host.provenance.roles.iter().any(|origin| origin.role == role) {
                    step.commands
                        .iter()
                        .try_for_each(|command| verify(&lab, host.name(), command))?;
                }
            }
            Ok::<_, CliError>(())
        };
        let result = lab.with_own_proxy(|| steps.iter().try_for_each(run_step));
        lab.destroy()?;
        result?
    };
    run().map_err(|error| error.render(Paint::plain()))
}

fn apply_twice(cluster: &Cluster) -> Result<(), CliError> {
    run_command(cluster, &["lab", "up"])?;

    let agent = match Environment::variable("MESOS_IAC_AGENT") {
        Some(paths) => String::from_utf8_lossy(&paths).into_owned(),
        None => find_or_build_agent(&Environment::read())?.display().to_string(),
    };
    let apply = || run_command(cluster, &["apply", "--lab", "--detailed-exitcode", "--agent", &agent]);

    if ![ExitCode::SUCCESS, exit_code::CHANGED.into()].contains(&apply()?) {
        return Err(CliError::failed("the first run has failed; see its output above"));
    }
    match apply()? == ExitCode::SUCCESS {
        true => Ok(()),
        false => Err(CliError::failed(
            "the second run has changed something or failed; see its output above",
        )),
    }
}

/// Runs a command on a thread of its own, because `--lab` moves its thread into the network of the lab.
fn run_command(cluster: &Cluster, words: &[&str]) -> Result<ExitCode, CliError> {
    let run = || {
        let cli =
            Cli::try_parse_from(["test"].iter().chain(words)).map_err(|error| CliError::usage(error.to_string()))?;
        run_built_in_command(cli, || Ok(cluster.clone()), &Environment::read())
    };

    std::thread::scope(|scope| {
        let thread = std::thread::Builder::new()
            .stack_size(crate::workers::STACK_BYTES)
            .spawn_scoped(scope, run)?;
        thread
            .join()
            .unwrap_or_else(|_| Err(CliError::failed("the command has panicked")))
    })
}

fn verify(lab: &Lab, host: &HostName, words: &[String]) -> Result<(), CliError> {
    let mut command = lab.command(host)?;
    let output = command
        .args(["timeout", VERIFY_SECONDS])
        .args(words)
        .stdin(Stdio::null())
        .output()?;

    match output.status.success() {
        true => Ok(()),
        false => Err(
            CliError::failed(format!("{words:?} has failed ({}) on {host}", output.status))
                .with_details(&String::from_utf8_lossy(&[output.stdout, output.stderr].concat())),
        ),
    }
}
