use super::plan::{ReviewArguments, read_only_request, run_review};
use crate::cli::args::InspectArguments;
use crate::cli::error::CliError;
use crate::cli::metrics_file;
use crate::cli::session::Session;
use crate::report::{FleetResults, View};
use std::path::PathBuf;
use std::process::ExitCode;

/// Arguments of `status`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct StatusArguments {
    #[command(flatten)]
    review: ReviewArguments,
    /// Also write the status to this file, in the text format of Prometheus
    #[arg(long, value_name = "FILE")]
    metrics: Option<PathBuf>,
    /// Exit with 2 instead of 0 if a resource has drifted; a changed definition does not count
    #[arg(long, conflicts_with = "detailed_exitcode")]
    drift_exitcode: bool,
    #[command(flatten)]
    pub(in crate::cli) inspect: InspectArguments,
}

/// Runs `status`.
pub(in crate::cli) fn status(session: &Session<'_>, arguments: &StatusArguments) -> Result<ExitCode, CliError> {
    let StatusArguments {
        review,
        metrics,
        drift_exitcode,
        inspect,
    } = arguments;
    if let Some(file) = metrics {
        metrics_file::check_writable(file)?;
    }
    let mut results = FleetResults::default();
    let verdict = run_review(
        session,
        inspect,
        review,
        read_only_request(inspect, View::Status),
        &mut results,
    )?;
    if let Some(file) = metrics {
        metrics_file::save(file, session.cluster.name(), &results)?;
    }
    Ok(verdict.exit(inspect.exit_code.detailed_exitcode || *drift_exitcode && results.has_drift()))
}
