use crate::agent::{Mode, RunOptions};
use crate::cli::args::InspectArguments;
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::exit_code::{Grade, Verdict};
use crate::cli::host_run::{RunRequest, execute, execute_and_observe};
use crate::cli::only::OnlyArgument;
use crate::cli::plan_file::{self, PlanFileUsage};
use crate::cli::run_origin::stamp;
use crate::cli::session::Session;
use crate::coordinator::{RollingUpdateOptions, RunSettings};
use crate::report::{FleetResults, Language, Paint, Review, View};
use crate::words::fold_names;
use std::path::PathBuf;
use std::process::ExitCode;

const WITHOUT_SECRETS_NOTE: &str = "Resources with secrets were not checked. Text that may contain a secret is hidden.";

/// Arguments of `plan`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct PlanArguments {
    /// Save the plan to this file, for `show FILE` and `apply FILE`
    #[arg(short, long, value_name = "FILE", conflicts_with = "without_secrets")]
    pub(in crate::cli) output: Option<PathBuf>,
    /// Also list changes that a revert would keep: packages, users, commands
    #[arg(long)]
    pub(in crate::cli) confirm: bool,
    #[command(flatten)]
    review: ReviewArguments,
    #[command(flatten)]
    pub(in crate::cli) only: OnlyArgument,
    #[command(flatten)]
    pub(in crate::cli) inspect: InspectArguments,
}

/// Arguments that `plan` and `status` share.
#[derive(Debug, clap::Args)]
pub(super) struct ReviewArguments {
    /// Format of the report
    #[arg(long = "as", value_enum, default_value_t)]
    pub(super) language: Language,
    /// Read no secrets, and report the resources that need them as unknown
    #[arg(long)]
    without_secrets: bool,
}

/// Runs `plan`.
pub(in crate::cli) fn plan(session: &Session<'_>, arguments: &PlanArguments) -> Result<ExitCode, CliError> {
    let PlanArguments { inspect, review, .. } = arguments;
    arguments
        .output
        .as_deref()
        .map_or(Ok(()), plan_file::check_replaceable)?;
    let request = RunRequest {
        plan: arguments
            .output
            .as_deref()
            .map_or(PlanFileUsage::None, PlanFileUsage::Write),
        list_irreversible: arguments.confirm,
        only: &arguments.only.only,
        ..read_only_request(inspect, View::Changes)
    };
    let verdict = run_review(session, inspect, review, request, &mut FleetResults::default())?;
    Ok(verdict.exit(inspect.exit_code.detailed_exitcode))
}

/// Runs `pending` or `orphans`.
pub(in crate::cli) fn run_read_only_command(
    session: &Session<'_>,
    arguments: &InspectArguments,
    view: View,
) -> Result<ExitCode, CliError> {
    let verdict = execute(session, &arguments.target, read_only_request(arguments, view))?;
    Ok(verdict.exit(arguments.exit_code.detailed_exitcode))
}

/// Runs `plan` or `status`, and prints the report. Fills `results`, except for a plan as text or JSON.
pub(super) fn run_review(
    session: &Session<'_>,
    inspect: &InspectArguments,
    arguments: &ReviewArguments,
    mut request: RunRequest<'_>,
    results: &mut FleetResults,
) -> Result<Verdict, CliError> {
    let is_document = arguments.language != Language::Text;
    session.terminal.format.reject_json_if(is_document)?;
    request.settings.lacks_secrets = arguments.without_secrets;
    let (is_status, only) = (request.view == View::Status, request.only);
    let mut verdict = execute_and_observe(session, &inspect.target, request, !is_document, &mut |event| {
        if is_document || is_status {
            results.record(event);
        }
    });
    let catalogs: Vec<_> = session.compiled.hosts.iter().map(|host| &host.catalog).collect();
    results.finish(catalogs.iter().map(|catalog| &catalog.host));
    // A plan that cannot be saved is still printed.
    if !is_document || verdict.is_err() && results.plans.is_empty() {
        return verdict;
    }
    let note = arguments.without_secrets.then(|| WITHOUT_SECRETS_NOTE.to_owned());
    let review = Review {
        title: if is_status { "Status" } else { "Plan" },
        cluster: session.cluster.name(),
        stamp: Some(stamp()),
        verdicts: Some(&results.verdicts),
        notes: note.as_slice(),
        plans: &results.plans,
        batches: &results.batches,
        catalogs: &catalogs,
        messages: &results.messages,
        only,
    };
    let written = review.write(&mut std::io::stdout(), arguments.language, Paint::plain(), false);
    // A closed pipe must not replace the exit code of the run.
    if let (Err(error), Ok(verdict)) = (written.map_err(CliError::from), &mut verdict)
        && !error.is_broken_pipe()
    {
        Environment::print_to_stderr(&error.render(session.terminal.environment.stderr_style()));
        verdict.add(Grade::Failed);
    }
    let failed = fold_names(results.failed_hosts());
    if !failed.is_empty() {
        Environment::print_to_stderr(&format!("warning: the report lists errors on {failed}\n"));
    }
    verdict
}

pub(super) fn read_only_request(arguments: &InspectArguments, view: View) -> RunRequest<'static> {
    let mut request = read_only_run(view);
    request.options.takeover = arguments.takeover.to_takeover();
    request
}

pub(in crate::cli) fn read_only_run(view: View) -> RunRequest<'static> {
    RunRequest {
        command: match view {
            View::Changes => "plan",
            View::Status => "status",
            View::Pending => "pending",
            View::Orphans => "orphans",
        },
        mode: match view {
            View::Orphans => Mode::Orphans,
            View::Changes | View::Status | View::Pending => Mode::Plan,
        },
        options: RunOptions {
            force: matches!(view, View::Status | View::Pending),
            checkout: crate::cli::checkout::current(),
            ..RunOptions::default()
        },
        view,
        settings: RunSettings {
            turns: RollingUpdateOptions {
                is_disabled: view != View::Changes,
                ..RollingUpdateOptions::default()
            },
            ..RunSettings::default()
        },
        plan: PlanFileUsage::None,
        list_irreversible: false,
        only: &[],
    }
}
