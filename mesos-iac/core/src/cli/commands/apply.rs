use crate::agent::{Confirm, DEFAULT_TIME_LIMIT, Mode, RunOptions};
use crate::cli::args::{ExitCodeArguments, TakeoverArguments, TargetArguments, parse_count, parse_positive_count};
use crate::cli::error::CliError;
use crate::cli::host_run::{RunRequest, execute};
use crate::cli::only::OnlyArgument;
use crate::cli::plan_file::{PlanFileUsage, load};
use crate::cli::session::OutputSettings;
use crate::cli::{checkout, limited_compile, run_origin, selection, windows};
use crate::collect::CollectTree as _;
use crate::coordinator::{RollingUpdateOptions, RunSettings};
use crate::model::Cluster;
use crate::report::View;
use crate::words::HumanDuration;
use std::num::NonZeroUsize;
use std::path::PathBuf;
use std::process::ExitCode;
use std::time::Duration;

/// Arguments of `apply`.
#[derive(Debug, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
pub(in crate::cli) struct ApplyArguments {
    /// Apply only the changes in this plan, created by `plan -o FILE`
    #[arg(value_name = "FILE")]
    pub(in crate::cli) plan: Option<PathBuf>,
    /// Apply the plan even if another definition was applied in the meantime. The planned changes are made on top of
    /// that definition
    #[arg(long, requires = "plan")]
    pub(in crate::cli) force: bool,
    /// Apply a commit that is older than that of a host's last run
    #[arg(long)]
    pub(in crate::cli) undo: bool,
    /// Reason for the run, which the hosts record in their history
    #[arg(long, value_name = "TEXT", value_parser = run_origin::parse_note)]
    pub(in crate::cli) note: Option<String>,
    /// Stop all hosts at the first failure. By default, only resources that depend on the failed one are skipped
    #[arg(long)]
    pub(in crate::cli) fail_fast: bool,
    /// Remove resources that earlier runs created and that are no longer defined; see `orphans`
    #[arg(long)]
    pub(in crate::cli) prune: bool,
    /// Ignore windows, pauses, a freeze and held releases; the history records that
    #[arg(long = "override")]
    pub(in crate::cli) overrides: bool,
    /// Time limit for the new login that must work after a change, and for a command after a stop [default: 1m]
    #[arg(long, value_name = "TIME")]
    pub(in crate::cli) confirm: Option<HumanDuration>,
    /// Keep the changes without testing a new login, as for a retired host or a new SSH port
    #[arg(long, conflicts_with = "confirm")]
    pub(in crate::cli) allow_lockout: bool,
    /// Leave rejected files and failed turns on the host, although its service may stay down
    #[arg(long)]
    pub(in crate::cli) keep_failed: bool,
    #[command(flatten)]
    pub(in crate::cli) rolling: RollingArguments,
    #[command(flatten)]
    pub(in crate::cli) only: OnlyArgument,
    #[command(flatten)]
    pub(in crate::cli) target: TargetArguments,
    #[command(flatten)]
    pub(in crate::cli) takeover: TakeoverArguments,
    #[command(flatten)]
    pub(in crate::cli) exit_code: ExitCodeArguments,
}

#[derive(Debug, clap::Args)]
pub(in crate::cli) struct RollingArguments {
    /// Continue a rolling update while at most this many hosts of a role have failed
    #[arg(long, value_name = "HOSTS", default_value_t = 0, help_heading = "Rolling updates")]
    #[arg(value_parser = parse_count, allow_negative_numbers = true)]
    pub(in crate::cli) max_failures: usize,
    /// Do not count this many unavailable hosts per role against its limit. A quorum is still kept
    #[arg(long, value_name = "HOSTS", default_value_t = 0, help_heading = "Rolling updates")]
    #[arg(value_parser = parse_count, allow_negative_numbers = true)]
    pub(in crate::cli) allow_down: usize,
    /// Pause after this many batches, with exit code 3. The next `apply` continues
    #[arg(long, value_name = "BATCHES", help_heading = "Rolling updates")]
    #[arg(value_parser = parse_positive_count, allow_negative_numbers = true)]
    pub(in crate::cli) pause_after: Option<NonZeroUsize>,
    /// Change all hosts at once, without health checks and drains. For emergencies
    #[arg(long, conflicts_with_all = ["max_failures", "allow_down", "pause_after"], help_heading = "Rolling updates")]
    pub(in crate::cli) no_rolling: bool,
}

/// Runs `apply`: changes the hosts to match the definition.
pub(in crate::cli) fn apply(
    terminal: OutputSettings<'_>,
    cluster: Cluster,
    machines: &std::path::Path,
    arguments: &ApplyArguments,
) -> Result<ExitCode, CliError> {
    let ApplyArguments {
        target,
        takeover,
        exit_code,
        ..
    } = arguments;
    run_origin::prefetch_commit();
    let saved = arguments.plan.as_deref().map(|file| {
        let selects_hosts = || {
            let selection = selection::parse_selection(&file.to_string_lossy());
            selection.is_ok_and(|selection| selection.select_with_pools(&cluster).is_ok())
        };
        load(file).map_err(|error| match selects_hosts() {
            true => error.with_hint(format!(
                "select the host with `--limit {}`; the argument of `apply` is a plan file",
                file.display()
            )),
            false => error,
        })
    });
    let saved = saved.transpose()?;
    let selected = match &saved {
        Some(saved) => saved.hosts.keys().cloned().collect_tree(),
        None => selection::selected_names(&cluster, target.selection.limit.as_deref())?,
    };
    let session = limited_compile::compile_and_find_routes(cluster, &selected, terminal, true, target)?;
    session
        .find_harm_to_clients(machines, |host| selected.contains(host))?
        .into_result(())?;
    if !arguments.undo && target.sandbox.is_none() {
        checkout::require_current_build()?;
    }
    let request = RunRequest {
        command: "apply",
        mode: Mode::Apply,
        options: RunOptions {
            takeover: takeover.to_takeover(),
            fail_fast: arguments.fail_fast,
            prune: arguments.prune,
            force: arguments.force,
            checkout: checkout::current(),
            undoes: arguments.undo,
            confirm: Some(login_test(arguments.confirm.unwrap_or(DEFAULT_TIME_LIMIT))?)
                .filter(|_| !arguments.allow_lockout),
            keeps_failed: arguments.keep_failed,
            ..RunOptions::default()
        },
        view: View::Changes,
        settings: RunSettings {
            turns: RollingUpdateOptions {
                is_disabled: arguments.rolling.no_rolling,
                max_failures: arguments.rolling.max_failures,
                allowed_down: arguments.rolling.allow_down,
                pause_after: arguments.rolling.pause_after.map(NonZeroUsize::get),
                keeps_failed: arguments.keep_failed,
            },
            note: arguments.note.clone(),
            overrides: arguments.overrides,
            ..RunSettings::default()
        },
        plan: saved.map_or(PlanFileUsage::None, PlanFileUsage::Obey),
        list_irreversible: false,
        only: &arguments.only.only,
    };
    windows::check_windows(&session, target, &request, &selected)?;
    let verdict = execute(&session, target, request)?;
    Ok(verdict.exit(exit_code.detailed_exitcode))
}

/// Returns the settings of the login test. Each host gets its logins later.
fn login_test(within: HumanDuration) -> Result<Confirm, CliError> {
    const MIN_TIME_LIMIT: HumanDuration = HumanDuration(Duration::from_secs(5));
    const MAX_TIME_LIMIT: HumanDuration = HumanDuration(Duration::from_secs(24 * 3600));
    if !(MIN_TIME_LIMIT..=MAX_TIME_LIMIT).contains(&within) {
        let error = CliError::usage(format!(
            "invalid time limit --confirm {within}: expected {MIN_TIME_LIMIT} to {MAX_TIME_LIMIT}"
        ));
        return Err(error.with_hint("use `--confirm 60s`, which is enough for a slow host"));
    }
    Ok(Confirm {
        within,
        logins: Vec::new(),
    })
}
