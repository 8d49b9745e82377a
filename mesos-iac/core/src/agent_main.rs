//! Entry point of the agent.

use crate::agent::{
    Machinery, TRACE_VARIABLE, restore_failed_services, revert_at_boot, revert_unless_confirmed, serve,
};
use crate::model::{Control, Facts, ReadSystem as _, System, SystemError, registry};
use crate::pull::client;
use crate::state::STATE_DIRECTORY;
use crate::system::local::{LocalSystem, disable_core_dumps, obey_stops};
use crate::words::{SecretSource, SecretText, visible};
use std::collections::BTreeMap;
use std::ffi::OsString;
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

/// A subcommand that a library adds to the agent, so that systemd units on the host can run it. Registered with
/// [`agent_command!`](crate::agent_command).
#[derive(Debug, Clone, Copy)]
pub struct AgentCommand {
    /// Name of the subcommand, such as `haproxy-bridge`.
    pub name: &'static str,
    /// Runs the subcommand. Receives the arguments that follow the subcommand's name. The agent disables core dumps
    /// before calling this function.
    pub run: fn(&[OsString]) -> ExitCode,
    /// Path of the module that adds the subcommand.
    pub module: &'static str,
}

#[cfg(feature = "controller")]
impl AgentCommand {
    pub(crate) fn crate_name(&self) -> &'static str {
        self.module.split("::").next().unwrap_or_default()
    }
}

inventory::collect!(AgentCommand);

/// Source code digest of a library that is part of the agent.
#[derive(Debug, Clone, Copy)]
pub struct LibrarySource {
    /// Name of the crate.
    pub name: &'static str,
    /// Digest of the crate's source files.
    pub digest: &'static str,
}

inventory::collect!(LibrarySource);

inventory::submit! {
    LibrarySource { name: "mesos_iac_core", digest: mesos_iac_macros::source_digest!() }
}

/// Returns the source digests of all libraries. The digests do not depend on the architecture or on Cargo features.
pub(crate) fn source_digests() -> Vec<&'static str> {
    inventory::iter::<LibrarySource>()
        .map(|library| library.digest)
        .collect()
}

/// Adds an [`AgentCommand`] to every agent that links the calling crate.
///
/// ```
/// use std::process::ExitCode;
///
/// fn say_hello(_arguments: &[std::ffi::OsString]) -> ExitCode {
///     ExitCode::SUCCESS
/// }
///
/// mesos_iac::agent_command!("say-hello" => say_hello);
/// ```
#[macro_export]
macro_rules! agent_command {
    ($name:literal => $run:path) => {
        $crate::__private::inventory::submit! {
            $crate::AgentCommand { name: $name, run: $run, module: ::core::module_path!() }
        }
    };
}

/// Runs the agent command given on the command line. Returns `None` if there is no such command.
///
/// * `agent` serves a controller over standard input and output.
/// * `guard` and `undo` revert an unconfirmed run. The host starts these commands by itself.
/// * `guard-services` restores the files of services after the death of the agent that has started it.
/// * `kinds` prints the resource kinds of the agent with their versions, as JSON.
/// * `--describe-fresh-host` lists the files and accounts of a lab host, for `--against-lab`.
/// * `--pull-client COMMAND` runs a command of a host that pulls. Those for people also have short names.
/// * The name of a registered [`AgentCommand`] runs that command.
pub(crate) fn run_as_agent() -> Option<ExitCode> {
    // Keep the optimizer from removing the source digests as unused. A cluster program searches the agent executable
    // for these digests, to check that both executables were built from the same sources.
    std::hint::black_box(source_digests());
    let mut arguments = std::env::args_os();
    let program = arguments.next()?;
    let first = arguments.next()?;
    if let Some(command) = inventory::iter::<AgentCommand>().find(|command| first == command.name) {
        let arguments: Vec<OsString> = arguments.collect();
        return Some(without_core_dumps(|| (command.run)(&arguments)));
    }
    if first == client::ARGUMENT || client::is_short_command(Path::new(&program), &first) {
        let words: Vec<OsString> = (first != client::ARGUMENT)
            .then_some(first)
            .into_iter()
            .chain(arguments)
            .collect();
        return Some(without_core_dumps(|| {
            let result = client::run(&words, &LocalMachine, &mut std::io::stdin(), &mut std::io::stdout());
            let is_temporary = matches!(&result, Err(error) if error.is::<client::TemporaryFailure>());
            let code = report_result(result.map_err(|error| visible(&error.to_string())));
            match is_temporary {
                true => ExitCode::from(client::TemporaryFailure::EXIT_CODE),
                false => code,
            }
        }));
    }
    if arguments.next().is_some() {
        return None;
    }
    match first.to_str()? {
        "agent" => Some(without_core_dumps(|| {
            if std::env::var_os(TRACE_VARIABLE).is_some() {
                crate::system::local::trace::enable();
            }
            serve(std::io::stdin(), std::io::stdout(), &LocalMachine);
            ExitCode::SUCCESS
        })),
        "guard" => Some(without_core_dumps(|| {
            report_result(revert_unless_confirmed(&LocalMachine))
        })),
        "guard-services" => Some(without_core_dumps(|| {
            report_result(restore_failed_services(std::io::stdin(), &LocalMachine))
        })),
        "undo" => Some(without_core_dumps(|| report_result(revert_at_boot(&LocalMachine)))),
        crate::survey::FRESH_ARGUMENT => {
            let print = |fresh| {
                serde_json::to_writer(std::io::BufWriter::new(std::io::stdout()), &fresh)
                    .map_err(|error| error.to_string())
            };
            Some(report_result(crate::survey::describe_fresh_host().and_then(print)))
        }
        "kinds" => {
            let json = serde_json::to_string(&registry::kinds()).ok()?;
            let written = writeln!(std::io::stdout(), "{json}");
            Some(if written.is_ok() {
                ExitCode::SUCCESS
            } else {
                ExitCode::FAILURE
            })
        }
        _ => None,
    }
}

/// Disables core dumps, which could contain secrets, and runs `work`.
fn without_core_dumps(work: impl FnOnce() -> ExitCode) -> ExitCode {
    match disable_core_dumps() {
        Ok(()) => work(),
        Err(error) => report_result(Err(format!(
            "cannot disable core dumps, which could contain secrets: {error}"
        ))),
    }
}

/// Converts a result to an exit code. If the result is an error, prints it to standard error, which systemd forwards to
/// the host's journal.
fn report_result(result: Result<(), String>) -> ExitCode {
    match result {
        Ok(()) => ExitCode::SUCCESS,
        Err(reason) => {
            // Ignore write errors: the exit code still reports the failure.
            let _unwritten = writeln!(std::io::stderr(), "{reason}");
            ExitCode::FAILURE
        }
    }
}

/// Runs a standalone agent, which supports the resource kinds of all linked crates.
///
/// To build an agent with custom resource kinds, link the crate that defines them and call this function:
///
/// ```no_run
/// use my_kinds as _;
/// # mod my_kinds {}
/// fn main() -> std::process::ExitCode { mesos_iac::agent_main() }
/// ```
pub fn agent_main() -> ExitCode {
    run_as_agent().unwrap_or_else(|| {
        report_result(Err(
            "mesos-iac uploads this program to the hosts and starts it there; to list its resource kinds, run \
             `mesos-iac-agent kinds`; a host that pulls also has the commands `status`, `pull`, `pause`, `resume` and \
             `leave`"
                .to_owned(),
        ))
    })
}

/// The machine that runs the agent.
struct LocalMachine;

impl Machinery for LocalMachine {
    fn user_id(&self) -> u32 {
        rustix::process::geteuid().as_raw()
    }

    fn facts(&self) -> Result<Facts, SystemError> {
        LocalSystem::new()?.facts()
    }

    fn system(&self, secrets: BTreeMap<SecretSource, SecretText>) -> Result<Box<dyn System>, SystemError> {
        Ok(Box::new(LocalSystem::new()?.with_secrets(secrets)))
    }

    fn obey(&self, control: &Control) {
        obey_stops(control);
    }

    fn state_directory(&self) -> Option<&Path> {
        Some(Path::new(STATE_DIRECTORY))
    }
}
