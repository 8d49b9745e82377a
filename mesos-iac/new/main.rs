//! The program `mesos-iac` with only the command `new`.

// The command imports `mesos_iac::project`.
extern crate self as mesos_iac;

#[path = "../src/bin/mesos-iac/cli.rs"]
mod cli;
#[path = "../src/bin/mesos-iac/new.rs"]
mod new;
#[doc(hidden)]
#[path = "../src/project/mod.rs"]
pub mod project;

const LOCK_FILE: &str = include_str!("../../Cargo.lock");

fn main() -> std::process::ExitCode {
    cli::main_without_cluster()
}
