use crate::cli::args::{Format, HostArgument, Selection};
use crate::cli::error::CliError;
use crate::cli::only::OnlyArgument;
use crate::cli::selection::select_compiled_hosts;
use crate::cli::session::Session;
use crate::report::{dot, mermaid};
use std::io::Write as _;
use std::process::ExitCode;

/// Arguments of `graph`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct GraphArguments {
    /// Output language: Graphviz DOT or Mermaid
    #[arg(long = "as", value_enum, default_value_t)]
    pub(in crate::cli) language: GraphLanguage,
    #[command(flatten)]
    pub(in crate::cli) hosts: HostArgument,
    #[command(flatten)]
    pub(in crate::cli) selection: Selection,
    #[command(flatten)]
    pub(in crate::cli) only: OnlyArgument,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub(in crate::cli) enum GraphLanguage {
    #[default]
    Dot,
    Mermaid,
}

/// Runs `graph`: prints the resource graph of each host. With `-v`, also shows the automatic dependencies that were
/// dropped because they would form a cycle.
pub(in crate::cli) fn print_graphs(
    session: &Session<'_>,
    language: GraphLanguage,
    selection: &Selection,
) -> Result<ExitCode, CliError> {
    if session.terminal.format == Format::Json {
        let error = CliError::usage("graphs cannot be printed as JSON");
        return Err(error.with_hint("use `--as dot` or `--as mermaid`"));
    }
    let hosts = select_compiled_hosts(session, selection.limit.as_deref())?;
    let text = match language {
        GraphLanguage::Dot => dot(&hosts, session.terminal.verbose),
        GraphLanguage::Mermaid => mermaid(&hosts, session.terminal.verbose),
    };
    std::io::stdout().lock().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}
