//! Replaces `mesos_iac::cli` in a build without the controller, which has only the command `new`.

use clap::{Arg, Command};
use std::io::{self, Write as _};
use std::process::ExitCode;

const USAGE: u8 = 1;
const FAILED: u8 = 4;
const OTHER_COMMANDS: &str = "in a project, `cargo run -- COMMAND` has all commands; to add `import` and `completions` \
    here, run `cargo install --locked --debug --force --git URL mesos-iac --bin mesos-iac`";

pub(crate) struct CommandError {
    code: u8,
    text: String,
}

impl CommandError {
    pub(crate) fn usage(message: impl Into<String>) -> Self {
        let text = format!("error: {}\n", message.into());
        Self { code: USAGE, text }
    }

    pub(crate) fn failed(message: impl Into<String>) -> Self {
        Self {
            code: FAILED,
            ..Self::usage(message)
        }
    }

    pub(crate) fn hint(mut self, hint: &str) -> Self {
        self.text.extend(["hint: ", hint, "\n"]);
        self
    }
}

pub(crate) struct CommandOutput {
    text: String,
    pub(crate) remarks: String,
}

impl CommandOutput {
    pub(crate) fn new(text: String) -> Self {
        Self {
            text,
            remarks: String::new(),
        }
    }
}

pub(crate) fn main_without_cluster() -> ExitCode {
    let (code, remarks) = match run() {
        Ok(remarks) => (0, remarks),
        Err(error) => (error.code, error.text),
    };
    let _closed = io::stderr().write_all(remarks.as_bytes());
    ExitCode::from(code)
}

/// Prints the output of the command, and returns its remarks.
fn run() -> Result<String, CommandError> {
    let format = Arg::new("format")
        .long("format")
        .value_name("FORMAT")
        .help("Output format");
    let program = Command::new("mesos-iac")
        .about("Create a project")
        .after_help(format!("Note: {OTHER_COMMANDS}"))
        .version(env!("CARGO_PKG_VERSION"))
        .arg(
            format
                .value_parser(["human", "json"])
                .default_value("human")
                .global(true),
        )
        .subcommand(crate::new::describe())
        .arg_required_else_help(true)
        .allow_external_subcommands(true)
        .disable_help_subcommand(true);
    let output = match program.try_get_matches() {
        Ok(matches) => match matches.subcommand() {
            Some(("new", arguments)) => {
                let format = arguments.get_one::<String>("format");
                crate::new::run(arguments, format.is_some_and(|format| format == "json"))?
            }
            Some((name, _)) => {
                return Err(
                    CommandError::usage(format!("unknown command {name:?}: expected `new`")).hint(OTHER_COMMANDS)
                );
            }
            None => return Err(CommandError::usage("missing command: expected `new`")),
        },
        Err(error) if error.use_stderr() => {
            return Err(CommandError {
                code: USAGE,
                text: error.to_string(),
            });
        }
        Err(help) => CommandOutput::new(help.to_string()),
    };
    let written = io::stdout().write_all(output.text.as_bytes());
    written.map_err(|error| CommandError::failed(format!("cannot write the output: {error}")))?;
    Ok(output.remarks)
}
