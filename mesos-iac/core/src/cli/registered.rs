//! Commands that other crates add to the command line.

use super::environment::Environment;
use super::error::CliError;
use super::exit_code;
use crate::fleet::resolve_secret;
use crate::model::{Cluster, Problems};
use crate::words::{SecretSource, SecretText, escape_each_line};
use clap::ArgMatches;
use std::io::Write as _;
use std::process::ExitCode;

/// A command that a crate adds to every cluster program. Use [`program_command!`](crate::program_command) to define
/// one.
#[derive(Debug, Clone, Copy)]
pub struct ProgramCommand {
    describe: fn() -> clap::Command,
    run: fn(CommandCx<'_>) -> Result<CommandOutput, CommandError>,
}

inventory::collect!(ProgramCommand);

/// Adds a command to every cluster program that links the calling crate. Takes two functions: the first returns the
/// command's `clap` definition, and the second runs the command.
///
/// ```no_run
/// use mesos_iac::cli::{CommandCx, CommandError, CommandOutput, clap};
///
/// fn count(cx: CommandCx<'_>) -> Result<CommandOutput, CommandError> {
///     Ok(CommandOutput::new(format!("{}\n", cx.cluster()?.hosts().len())))
/// }
///
/// mesos_iac::program_command!(|| clap::Command::new("count").about("Count the hosts"), count);
/// ```
#[macro_export]
macro_rules! program_command {
    ($describe:expr, $run:expr) => {
        $crate::__private::omit_from_agent! {
            $crate::__private::inventory::submit! { $crate::cli::ProgramCommand::new($describe, $run) }
        }
    };
}

impl ProgramCommand {
    /// Creates a command. `describe` defines its name and arguments, and `run` executes it.
    #[must_use]
    pub const fn new(
        describe: fn() -> clap::Command,
        run: fn(CommandCx<'_>) -> Result<CommandOutput, CommandError>,
    ) -> Self {
        Self { describe, run }
    }

    /// Returns the registered command that the command line selects, with its arguments.
    pub(super) fn find_selected(matches: &ArgMatches) -> Option<(&'static Self, &ArgMatches)> {
        let (name, arguments) = matches.subcommand()?;
        let command = inventory::iter::<Self>().find(|command| (command.describe)().get_name() == name)?;
        Some((command, arguments))
    }

    /// Runs the command and prints its output.
    pub(super) fn execute(&self, cx: CommandCx<'_>) -> Result<ExitCode, CliError> {
        let output = (self.run)(cx).map_err(|error| error.0)?;
        let mut stdout = std::io::stdout();
        stdout.write_all(output.text.as_bytes())?;
        stdout.flush()?;
        Environment::print_to_stderr(&escape_each_line(&output.remarks));
        Ok(ExitCode::from(output.exit_code))
    }
}

/// Adds all registered commands to `program` as subcommands, sorted by name.
pub(super) fn add_commands(mut program: clap::Command) -> Result<clap::Command, CliError> {
    let mut commands: Vec<_> = inventory::iter::<ProgramCommand>()
        .map(|command| (command.describe)())
        .collect();
    commands.sort_by(|a, b| a.get_name().cmp(b.get_name()));
    for command in commands {
        if program.find_subcommand(command.get_name()).is_some() {
            let error = CliError::usage(format!("duplicate command `{}`", command.get_name()));
            return Err(error.with_hint("use another name in `program_command!`"));
        }
        program = program.subcommand(command);
    }
    Ok(program)
}

/// Arguments and environment of a registered command.
pub struct CommandCx<'a> {
    pub(super) arguments: &'a ArgMatches,
    pub(super) wants_json: bool,
    pub(super) define: Box<dyn FnOnce() -> Result<Cluster, CliError> + 'a>,
}

impl<'a> CommandCx<'a> {
    /// Returns the arguments of the command.
    #[must_use]
    pub const fn arguments(&self) -> &'a ArgMatches {
        self.arguments
    }

    /// Returns whether the command line contains `--format json`.
    #[must_use]
    pub const fn wants_json(&self) -> bool {
        self.wants_json
    }

    /// Reads a secret.
    ///
    /// # Errors
    /// The secret is missing or unreadable.
    pub fn secret(&self, source: &SecretSource) -> Result<SecretText, CommandError> {
        resolve_secret(source, &Environment::variable).map_err(|error| CommandError::usage(error.to_string()))
    }

    /// Builds the cluster and applies `--set` and `--inputs`.
    ///
    /// # Errors
    /// The definition or an input is invalid, or the program defines no cluster.
    pub fn cluster(self) -> Result<Cluster, CommandError> {
        (self.define)().map_err(CommandError)
    }
}

/// Result of a registered command.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct CommandOutput {
    /// Text for standard output.
    pub text: String,
    /// Text for standard error.
    pub remarks: String,
    /// Exit code of the program: one of the constants in [`exit_code`].
    pub exit_code: u8,
}

impl CommandOutput {
    /// Creates a successful result with this text on standard output.
    #[must_use]
    pub const fn new(text: String) -> Self {
        Self {
            text,
            remarks: String::new(),
            exit_code: exit_code::SUCCESS,
        }
    }
}

/// Error that ends a registered command.
#[derive(Debug)]
pub struct CommandError(CliError);

impl CommandError {
    /// Creates an error for invalid input, with the exit code [`exit_code::USAGE`].
    #[must_use]
    pub fn usage(message: impl Into<String>) -> Self {
        Self(CliError::usage(message))
    }

    /// Creates an error for a failed action, with the exit code [`exit_code::FAILED`].
    #[must_use]
    pub fn failed(message: impl Into<String>) -> Self {
        Self(CliError::failed(message))
    }

    /// Sets the hint, which suggests the user's next step.
    #[must_use]
    pub fn hint(self, hint: impl Into<String>) -> Self {
        Self(self.0.with_hint(hint))
    }
}

impl CliError {
    pub(super) const fn into_command_error(self) -> CommandError {
        CommandError(self)
    }
}

impl From<Problems> for CommandError {
    fn from(problems: Problems) -> Self {
        Self(problems.into())
    }
}
