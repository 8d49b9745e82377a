//! Runs the commands that need no cluster definition, such as `new` and `import`.

mod new;
mod origin;

fn main() -> std::process::ExitCode {
    mesos_iac::cli::main_without_cluster()
}
