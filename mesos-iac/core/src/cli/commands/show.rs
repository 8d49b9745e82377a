use crate::cli::args::{Format, PlanLanguage};
use crate::cli::error::CliError;
use crate::cli::plan_file::load;
use crate::cli::session::OutputSettings;
use crate::plan::Plan;
use crate::report::{Overview, write_markdown, write_plans};
use crate::words::HostName;
use std::io::Write as _;
use std::path::Path;
use std::process::ExitCode;

/// Runs `show`: prints a saved plan. Needs neither hosts nor a definition.
pub(in super::super) fn show(
    terminal: &OutputSettings<'_>,
    file: &Path,
    language: PlanLanguage,
) -> Result<ExitCode, CliError> {
    let saved = load(file)?;
    let mut out = std::io::stdout().lock();
    let plans: Vec<(HostName, Plan)> = saved
        .hosts
        .iter()
        .map(|(host, saved)| (host.clone(), saved.plan.clone()))
        .collect();
    let overview = Overview::new(saved.only, None).with_batches(saved.batches);
    match (terminal.format, language) {
        (Format::Json, _) => out.write_all(std::fs::read(file)?.as_slice())?,
        (Format::Human, PlanLanguage::Markdown) => {
            write_markdown(&mut out, &saved.cluster, &plans)?;
            overview.write_markdown(&mut out)?;
        }
        (Format::Human, PlanLanguage::Text) => {
            write_plans(&mut out, terminal.stdout_style(), &plans, terminal.verbose)?;
            overview.write_text(&mut out, terminal.stdout_style())?;
        }
    }
    out.flush()?;
    Ok(ExitCode::SUCCESS)
}
