//! Runs the commands that need no cluster definition, such as `import`.

fn main() -> std::process::ExitCode {
    mesos_iac::cli::main_without_cluster()
}
