//! Runs the commands that need no cluster definition, such as `new` and `import`.

#[cfg(not(feature = "controller"))]
mod cli;
mod new;

#[cfg(feature = "controller")]
use mesos_iac::cli;

#[cfg(feature = "controller")]
mesos_iac::program_command!(new::describe, |cx| new::run(cx.arguments(), cx.wants_json()));

fn main() -> std::process::ExitCode {
    cli::main_without_cluster()
}
