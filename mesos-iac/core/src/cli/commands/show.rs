use crate::cli::args::Format;
use crate::cli::error::CliError;
use crate::cli::plan_file::load;
use crate::cli::session::OutputSettings;
use crate::plan::Plan;
use crate::report::{Overview, write_markdown, write_plans};
use crate::words::HostName;
use std::io::Write as _;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Arguments of `show`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct ShowArguments {
    /// Plan file written by `plan -o FILE`
    pub(in crate::cli) plan: PathBuf,
    /// Output format
    #[arg(long = "as", value_enum, default_value_t)]
    pub(in crate::cli) language: PlanLanguage,
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub(in crate::cli) enum PlanLanguage {
    #[default]
    Text,
    /// Markdown, suitable for pull request comments
    Markdown,
}

/// Runs `show`: prints a saved plan. Needs neither hosts nor a definition.
pub(in crate::cli) fn show(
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
