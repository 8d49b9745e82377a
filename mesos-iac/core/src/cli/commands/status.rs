use super::plan::{ReviewArguments, read_only_request, run_review};
use crate::cli::args::{Format, InspectArguments};
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::exit_code::{Grade, Verdict};
use crate::cli::metrics_file;
use crate::cli::session::{OutputSettings, Session};
use crate::cli::store_access::StoreArguments;
use crate::cli::store_source::StoreSource;
use crate::model::Cluster;
use crate::report::{FleetResults, Language, PullStatus, View};
use std::io::{BufWriter, Write as _};
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Instant;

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
    /// Read the reports of hosts that pull instead of connecting: `store`, or its address
    #[arg(long, value_name = "STORE")]
    #[arg(conflicts_with_all = ["sandbox", "without_secrets", "reimaged", "renamed_from", "adopt"])]
    pub(in crate::cli) from: Option<String>,
    #[command(flatten)]
    store: StoreArguments,
}

/// Runs `status`.
pub(in crate::cli) fn status(session: &Session<'_>, arguments: &StatusArguments) -> Result<ExitCode, CliError> {
    let StatusArguments {
        review,
        metrics,
        drift_exitcode,
        inspect,
        ..
    } = arguments;
    if let Some(file) = metrics {
        metrics_file::check_writable(file)?;
    }
    let mut results = FleetResults::default();
    let mut verdict = run_review(
        session,
        inspect,
        review,
        read_only_request(inspect, View::Status),
        &mut results,
    )?;
    verdict.add(Grade::of_status(results.worst_state()));
    if let Some(file) = metrics {
        metrics_file::save(file, session.cluster.name(), &results, None)?;
    }
    Ok(verdict.exit(inspect.exit_code.detailed_exitcode || *drift_exitcode && results.has_drift()))
}

/// Runs `status --from`, which compares the hosts with the published release.
pub(in crate::cli) fn status_from_store(
    terminal: OutputSettings<'_>,
    cluster: &Cluster,
    machines: &Path,
    arguments: &StatusArguments,
) -> Result<ExitCode, CliError> {
    let StatusArguments {
        review,
        metrics,
        drift_exitcode,
        inspect,
        from,
        store,
    } = arguments;
    let started = Instant::now();
    terminal.format.reject_json_if(review.language != Language::Text)?;
    if let Some(file) = metrics {
        metrics_file::check_writable(file)?;
    }
    let source = StoreSource::open(
        store,
        from.as_deref().unwrap_or_default(),
        machines,
        cluster,
        &inspect.target.selection,
    )?;
    let status = PullStatus::read(&source.reader, &source.keys, &source.scope)?;
    if status.tally.hosts == 0
        && let Some(pattern) = &source.scope.members
    {
        return Err(
            CliError::usage(format!("`{pattern}` matches no member")).with_hint("select the pool to list its members")
        );
    }
    let mut out = BufWriter::new(std::io::stdout().lock());
    let written = match terminal.format {
        Format::Json => status.write_json(&mut out),
        Format::Human => status.write(
            &mut out,
            review.language,
            terminal.stdout_style(),
            terminal.verbose,
            started.elapsed(),
        ),
    };
    // A closed pipe must not replace the exit code.
    let error = written
        .and_then(|()| out.flush())
        .err()
        .map(CliError::from)
        .filter(|error| !error.is_broken_pipe())
        .or_else(|| check_coverage(&status, &source).err());
    if let Some(error) = &error {
        Environment::print_to_stderr(&error.render(terminal.environment.stderr_style()));
    }
    if let Some(file) = metrics {
        metrics_file::save(file, cluster.name(), &status.results, Some(&status))?;
    }
    let mut verdict = Verdict::new();
    verdict.add(Grade::of_status(status.results.worst_state()));
    if status.has_failure() || error.is_some() {
        verdict.add(Grade::Failed);
    }
    Ok(verdict.exit(inspect.exit_code.detailed_exitcode || *drift_exitcode && status.results.has_drift()))
}

/// Fails if selected hosts or pools may have failed unseen.
fn check_coverage(status: &PullStatus, source: &StoreSource) -> Result<(), CliError> {
    let directory = source.reader.site.directory.display();
    if status.has_unchecked_rows {
        return Err(CliError::failed(
            "cannot check the hosts and pools that this checkout may lack: the manifest of the release is missing, damaged, sealed to a replaced read key, or not converted yet",
        )
        .with_hint(format!(
            "get the current definition and {directory} from Git; a `publish` from there replaces the manifest"
        )));
    }
    if status.is_incomplete() {
        return Err(
            CliError::failed("some selected hosts or pools are not checked").with_hint(format!(
                "get the current definition and {directory} from Git, select only hosts that pull, or run `enroll`; \
             `enroll HOST --remove --force` retires a host"
            )),
        );
    }
    Ok(())
}
