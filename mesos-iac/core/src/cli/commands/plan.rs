use crate::agent::{Mode, RunOptions};
use crate::cli::args::InspectArguments;
use crate::cli::error::CliError;
use crate::cli::host_run::{RunRequest, execute};
use crate::cli::plan_file::PlanFileUsage;
use crate::cli::session::Session;
use crate::coordinator::{RollingUpdateOptions, RunSettings};
use crate::report::View;
use std::path::Path;
use std::process::ExitCode;

/// Runs one of the read-only commands `plan`, `status`, `pending` and `orphans`.
pub(in super::super) fn run_read_only_command(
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
