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
use clap::Parser as _;
use std::process::{ExitCode, Stdio};
use std::sync::{Mutex, PoisonError};

/// Time limit of a command of `verify`.
const VERIFY_SECONDS: &str = "300";

/// Applies a cluster twice to a new lab, runs the commands on its first host, and removes the lab.
pub(crate) fn test_in_lab(cluster: &Cluster, commands: &[&[String]]) -> Result<(), String> {
    // The tests share the terminal and the build of the agent.
    static TURN: Mutex<()> = Mutex::new(());
    let _turn = TURN.lock().unwrap_or_else(PoisonError::into_inner);

    let run = || -> Result<(), CliError> {
        let lab = Lab::of_cluster(&labs_directory(), cluster.name())?;
        lab.destroy()?;
        lab.check(&lab_members(cluster))?;
        lab.reserve(&lab_members(cluster))?;

        let result = lab.with_own_proxy(|| {
            apply_twice(cluster)?;
            commands.iter().try_for_each(|command| verify(&lab, cluster, command))
        });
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

fn verify(lab: &Lab, cluster: &Cluster, words: &[String]) -> Result<(), CliError> {
    let mut command = lab.command(cluster.hosts()[0].name())?;
    let output = command
        .args(["timeout", VERIFY_SECONDS])
        .args(words)
        .stdin(Stdio::null())
        .output()?;

    match output.status.success() {
        true => Ok(()),
        false => Err(CliError::failed(format!("{words:?} has failed ({})", output.status))
            .with_details(&String::from_utf8_lossy(&[output.stdout, output.stderr].concat()))),
    }
}
