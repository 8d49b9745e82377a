use crate::cli::args::Format;
use crate::cli::error::CliError;
use crate::cli::plan_file::load_with_json;
use crate::cli::session::OutputSettings;
use crate::compile::Compiled;
use crate::report::{FleetResults, Language, Overview, Review, write_inspected_plans};
use std::io::Write as _;
use std::path::PathBuf;
use std::process::ExitCode;

const NO_GRAPH_NOTE: &str = "Hosts have no resource graph if their definition differs from the planned one.";
const NO_STAMP_NOTE: &str = "An earlier release saved this plan, without its time, commit and takeovers.";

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
    let FleetResults {
        plans,
        messages,
        verdicts,
        ..
    } = FleetResults::of_saved_plan(&saved);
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
            let notes: Vec<_> = note
                .into_iter()
                .chain(saved.stamp.is_none().then(|| NO_STAMP_NOTE.to_owned()))
                .collect();
            let review = Review {
                title: "Plan",
                cluster: &saved.cluster,
                stamp: saved.stamp.as_ref(),
                verdicts: Some(&verdicts),
                notes: &notes,
                plans: &plans,
                batches: &saved.batches,
                catalogs: &catalogs,
                messages: &messages,
                only: &saved.only,
            };
            review.write(&mut out, language, terminal.stdout_style(), terminal.verbose)?;
        }
        (Format::Human, Language::Text) => {
            let overview = Overview::new(saved.only, None).with_batches(saved.batches);
            write_inspected_plans(&mut out, terminal.stdout_style(), &plans, &verdicts, terminal.verbose)?;
            overview.write_text(&mut out, terminal.stdout_style())?;
        }
    }
    out.flush()?;
    Ok(ExitCode::SUCCESS)
}
