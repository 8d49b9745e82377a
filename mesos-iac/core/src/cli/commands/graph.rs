use crate::cli::args::{Format, GraphLanguage, Selection};
use crate::cli::error::CliError;
use crate::cli::selection::select_compiled_hosts;
use crate::cli::session::Session;
use crate::report::{dot, mermaid};
use std::io::Write as _;
use std::process::ExitCode;

/// Runs `graph`: prints the resource graph of each host. With `-v`, also shows the automatic dependencies that were
/// dropped because they would form a cycle.
pub(in super::super) fn print_graphs(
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
