use crate::agent::{Confirm, Mode, RunOptions};
use crate::cli::args::{ApplyArguments, ExitCodeArguments, TakeoverArguments, TargetArguments};
use crate::cli::error::CliError;
use crate::cli::host_run::{RunRequest, execute};
use crate::cli::plan_file::{PlanFileUsage, load};
use crate::cli::session::OutputSettings;
use crate::cli::{limited_compile, selection};
use crate::coordinator::{RollingUpdateOptions, RunSettings};
use crate::model::Cluster;
use crate::report::View;
use crate::words::HumanDuration;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use std::io;
use std::num::NonZeroUsize;
use std::process::ExitCode;
use std::time::Duration;

/// Runs `apply`: changes the hosts to match the definition.
pub(in super::super) fn apply(
    terminal: OutputSettings<'_>,
    cluster: Cluster,
    target: &TargetArguments,
    takeover: &TakeoverArguments,
    arguments: &ApplyArguments,
    exit_code: &ExitCodeArguments,
) -> Result<ExitCode, CliError> {
    let saved = arguments.plan.as_deref().map(|file| {
        let hosts = cluster.hosts();
        let is_host = hosts.iter().any(|host| file.as_os_str() == host.name().as_str());
        load(file).map_err(|error| match is_host {
            true => error.with_hint(format!(
                "select the host with `--limit {}`; the argument of `apply` is a plan file",
                file.display()
            )),
            false => error,
        })
    });
    let saved = saved.transpose()?;
    let selected = match &saved {
        Some(saved) => saved.hosts.keys().cloned().collect(),
        None => selection::selected_names(&cluster, target.selection.limit.as_deref())?,
    };
    let session = limited_compile::compile_session(cluster, &selected, terminal, true)?;
    let request = RunRequest {
        command: "apply",
        mode: Mode::Apply,
        options: RunOptions {
            takeover: takeover.to_takeover(),
            fail_fast: arguments.fail_fast,
            prune: arguments.prune,
            force: arguments.force,
            confirm: arguments.confirm.map(confirmation_settings).transpose()?,
            ..RunOptions::default()
        },
        view: View::Changes,
        settings: RunSettings {
            turns: RollingUpdateOptions {
                is_disabled: arguments.rolling.no_rolling,
                max_failures: arguments.rolling.max_failures,
                allowed_down: arguments.rolling.allow_down,
                pause_after: arguments.rolling.pause_after.map(NonZeroUsize::get),
            },
            ..RunSettings::default()
        },
        plan: saved.map_or(PlanFileUsage::None, PlanFileUsage::Obey),
        list_irreversible: false,
        only: &arguments.only.only,
    };
    let verdict = execute(&session, target, request)?;
    Ok(verdict.exit(exit_code.detailed_exitcode))
}

/// Builds the settings for `--confirm` and generates their random token. A host reverts the run unless it receives that
/// token in time.
fn confirmation_settings(within: HumanDuration) -> Result<Confirm, CliError> {
    const MIN_TIME_LIMIT: HumanDuration = HumanDuration(Duration::from_secs(5));
    const MAX_TIME_LIMIT: HumanDuration = HumanDuration(Duration::from_secs(24 * 3600));
    if !(MIN_TIME_LIMIT..=MAX_TIME_LIMIT).contains(&within) {
        let error = CliError::usage(format!(
            "invalid time limit --confirm {within}: expected {MIN_TIME_LIMIT} to {MAX_TIME_LIMIT}"
        ));
        return Err(error.with_hint("use `--confirm 60s`, which is enough for a slow host"));
    }
    let token = crate::random::bytes::<16>().map_err(|error| CliError::from(io::Error::from(error)))?;
    Ok(Confirm {
        within,
        token: BASE64.encode(token),
    })
}
