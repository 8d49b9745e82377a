use crate::cli::args::Format;
use crate::cli::error::CliError;
use crate::cli::plan_file::load_with_json;
use crate::cli::session::OutputSettings;
use crate::compile::Compiled;
use crate::plan::Plan;
use crate::report::{Language, Overview, Review, write_plans};
use crate::words::HostName;
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

const NO_GRAPH_NOTE: &str = "Hosts have no resource graph if their definition differs from the planned one.";

/// Arguments of `show`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct ShowArguments {
    /// Plan file written by `plan -o FILE`
    pub(in crate::cli) plan: PathBuf,
    /// Output format
    #[arg(long = "as", value_enum, default_value_t)]
    pub(in crate::cli) language: Language,
}

/// Runs `show`: prints a saved plan. Needs neither hosts nor a definition. A plan has no edges, so the HTML page takes
/// the graph of a host from `compile`, if that still results in the planned catalog.
pub(in crate::cli) fn show(
    terminal: &OutputSettings<'_>,
    arguments: &ShowArguments,
    compile: impl FnOnce() -> Option<Compiled>,
) -> Result<ExitCode, CliError> {
    let (file, language) = (&arguments.plan, arguments.language);
    let (saved, json) = load_with_json(file)?;
    let mut out = std::io::stdout().lock();
    let plans: Vec<(HostName, Plan)> = saved
        .hosts
        .iter()
        .map(|(host, saved)| (host.clone(), saved.plan.clone()))
        .collect();
    match (terminal.format, language) {
        (Format::Json, _) => out.write_all(&json)?,
        (Format::Human, Language::Markdown | Language::Html) => {
            let compiled = (language == Language::Html).then(compile).flatten();
            let mut catalogs: Vec<_> = compiled
                .iter()
                .flat_map(|all| &all.hosts)
                .map(|host| &host.catalog)
                .collect();
            catalogs.retain(|catalog| {
                let planned = saved.hosts.get(&catalog.host);
                planned.is_some_and(|planned| catalog.digest().is_ok_and(|digest| digest == planned.catalog))
            });
            let note = (language == Language::Html && catalogs.len() < plans.len()).then(|| NO_GRAPH_NOTE.to_owned());
            let review = Review {
                title: "Plan",
                cluster: &saved.cluster,
                notes: note.as_slice(),
                plans: &plans,
                batches: &saved.batches,
                catalogs: &catalogs,
                messages: &[],
                only: &saved.only,
            };
            review.write(&mut out, language, terminal.stdout_style(), terminal.verbose)?;
        }
        (Format::Human, Language::Text) => {
            let overview = Overview::new(saved.only, None).with_batches(saved.batches);
            write_plans(&mut out, terminal.stdout_style(), &plans, terminal.verbose)?;
            overview.write_text(&mut out, terminal.stdout_style())?;
        }
    }
    out.flush()?;
    Ok(ExitCode::SUCCESS)
}
