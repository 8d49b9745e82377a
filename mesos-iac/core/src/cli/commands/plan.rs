use crate::agent::{Mode, RunOptions};
use crate::cli::args::InspectArguments;
use crate::cli::error::CliError;
use crate::cli::host_run::{RunRequest, execute};
use crate::cli::only::OnlyArgument;
use crate::cli::plan_file::PlanFileUsage;
use crate::cli::session::Session;
use crate::coordinator::{RollingUpdateOptions, RunSettings};
use crate::report::View;
use std::path::{Path, PathBuf};
use std::process::ExitCode;

/// Arguments of `plan`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct PlanArguments {
    /// Save the plan to this file, for `show FILE` and `apply FILE`
    #[arg(short, long, value_name = "FILE")]
    pub(in crate::cli) output: Option<PathBuf>,
    /// Also list changes that `apply --confirm` could not revert: packages, users, commands
    #[arg(long)]
    pub(in crate::cli) confirm: bool,
    #[command(flatten)]
    pub(in crate::cli) only: OnlyArgument,
    #[command(flatten)]
    pub(in crate::cli) inspect: InspectArguments,
}

/// Runs one of the read-only commands `plan`, `status`, `pending` and `orphans`.
pub(in crate::cli) fn run_read_only_command(
    session: &Session<'_>,
    arguments: &InspectArguments,
    view: View,
    output: Option<&Path>,
    list_irreversible: bool,
    only: &[String],
) -> Result<ExitCode, CliError> {
    let request = RunRequest {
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
            takeover: arguments.takeover.to_takeover(),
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
        plan: output.map_or(PlanFileUsage::None, PlanFileUsage::Write),
        list_irreversible,
        only,
    };
    let verdict = execute(session, &arguments.target, request)?;
    Ok(verdict.exit(arguments.exit_code.detailed_exitcode))
}
