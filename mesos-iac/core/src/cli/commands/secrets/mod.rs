//! The command `secrets`.

mod edit;
mod generate;
mod held;
mod list;

use crate::cli::args::Format;
use crate::cli::error::CliError;
use crate::cli::session::{OutputSettings, Session};
use crate::model::{Cluster, Problems};
use crate::secret_stores::Address;
use crate::words::{SecretSource, visible};
use std::io::Write as _;
use std::process::ExitCode;

#[derive(Debug, clap::Subcommand)]
pub(in crate::cli) enum SecretsCommand {
    /// List the hosts, files and restarts that each secret reaches, without reading values
    List(list::ListSecretsArguments),
    /// List the names of the secrets that hosts have held
    Held(Box<held::HeldSecretsArguments>),
    /// Edit or create an encrypted file with $VISUAL or $EDITOR
    Edit(edit::EditArguments),
    /// Store random values in encrypted files or in Vault, without showing them
    Generate(generate::GenerateArguments),
}

/// Runs `secrets`. Only `list` and `held` call `define`, so files can be repaired while the definition is invalid.
pub(in crate::cli) fn run_secrets_command<'e>(
    terminal: &OutputSettings<'_>,
    command: &SecretsCommand,
    define: impl FnOnce() -> Result<Cluster, Problems>,
    compile: impl FnOnce(Cluster) -> Result<Session<'e>, CliError>,
) -> Result<ExitCode, CliError> {
    match command {
        SecretsCommand::List(arguments) => list::list(&compile(define()?)?, arguments),
        SecretsCommand::Held(arguments) => held::list_held_secrets(*terminal, define()?, arguments),
        SecretsCommand::Edit(arguments) => edit::edit(terminal, arguments),
        SecretsCommand::Generate(arguments) => generate::generate(terminal, arguments),
    }
}

/// Parses a source. Unlike clap's error, this one does not quote the argument, which may be a value.
fn parse_source(text: &str) -> Result<SecretSource, CliError> {
    text.parse::<SecretSource>()
        .map_err(|error| CliError::usage(error.to_string()))
}

fn address_of(source: &SecretSource) -> Result<Address<'_>, CliError> {
    Address::of(source).map_err(|reason| CliError::usage(format!("cannot write {source}: {reason}")))
}

fn print_result(terminal: &OutputSettings<'_>, source: &SecretSource, result: &str) -> Result<(), CliError> {
    let line = match terminal.format {
        Format::Json => serde_json::json!({ "secret": source.to_string(), "result": result }).to_string(),
        Format::Human => visible(&format!("{source}: {result}")),
    };
    Ok(writeln!(std::io::stdout(), "{line}")?)
}
