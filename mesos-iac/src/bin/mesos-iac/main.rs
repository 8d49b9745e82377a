//! Runs the commands that need no cluster definition, such as `new` and `import`.

#[cfg(not(feature = "controller"))]
mod cli;
mod new;

#[cfg(feature = "controller")]
use mesos_iac::cli;

#[cfg(feature = "controller")]
mesos_iac::program_command!(new::describe, |cx| new::run(cx.arguments(), cx.wants_json()));

#[cfg(in_repository)]
const LOCK_FILE: &str = include_str!("../../../../Cargo.lock");
#[cfg(not(in_repository))]
const LOCK_FILE: &str = include_str!("../../../Cargo.lock");

fn main() -> std::process::ExitCode {
    cli::main_without_cluster()
}
