use crate::cli::args::Format;
use crate::cli::error::CliError;
use crate::cli::session::OutputSettings;
use crate::cli::table::{self, Cell, Row};
use crate::lint;
use crate::model::nearest;
use serde_json::json;
use std::io::Write as _;
use std::process::ExitCode;

/// Arguments of `lints`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct LintsArguments {
    /// Lint to describe, such as `ssh-root-login`
    pub(in crate::cli) name: Option<String>,
}

/// Runs `lints`: lists all lints, or explains one. Does not need a cluster definition.
pub(in crate::cli) fn show_lints(terminal: &OutputSettings<'_>, name: Option<&str>) -> Result<ExitCode, CliError> {
    let all = lint::all();
    let Some(name) = name else {
        let row = |lint: &&lint::Lint| {
            Row(vec![
                ("name", Cell::text(lint.name)),
                ("level", Cell::text(lint.level)),
                ("summary", Cell::text(lint.summary)),
            ])
        };
        table::write(terminal, &all.iter().map(row).collect::<Vec<_>>())?;
        return Ok(ExitCode::SUCCESS);
    };
    let Some(lint) = all.iter().find(|lint| lint.name == name) else {
        let names = all.iter().map(|lint| lint.name);
        return Err(CliError::usage(format!("unknown lint `{name}`")).with_hint(nearest(
            name,
            names,
            "run `lints` to list all names",
        )));
    };
    let mut out = std::io::stdout().lock();
    match terminal.format {
        Format::Json => writeln!(
            out,
            "{}",
            json!({ "name": lint.name, "level": lint.level, "summary": lint.summary, "page": lint.page })
        )?,
        Format::Human => {
            writeln!(out, "{} ({}): {}\n", lint.name, lint.level, lint.summary)?;
            writeln!(out, "{}", lint.page.trim_end())?;
        }
    }
    Ok(ExitCode::SUCCESS)
}
