//! The command `publish`, which stores a release for the hosts that pull and rolls it out.

mod frontend;
mod output;

use crate::cli::args::{CONNECTION, ConnectionArguments, Selection, TargetArguments, parse_count};
use crate::cli::error::CliError;
use crate::cli::host_run::Secrets;
use crate::cli::session::{OutputSettings, Session};
use crate::cli::store_access::{SHORT_PATIENCE, StoreAccess, StoreArguments};
use crate::cli::{exit_code, run_origin};
use crate::compile::Compiled;
use crate::lint::Findings;
use crate::model::Cluster;
use crate::pull::publisher::{Publisher, Request, Rules, Summary, amend_head};
use crate::pull::upkeep::refuse_operator_login;
use crate::report::history::format_time;
use crate::words::HumanDuration;
use frontend::CommandFrontend;
use output::Output;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::time::Duration;

/// Time for which a rollout waits for an unavailable store.
const ROLLOUT_PATIENCE: Duration = Duration::from_secs(600);
const HEADING: &str = "Rollout";

/// Arguments of `publish`.
#[derive(Debug, clap::Args)]
#[expect(clippy::struct_excessive_bools, reason = "the options are independent")]
pub(in crate::cli) struct PublishArguments {
    /// Show the changes and the waves without writing to the store
    #[arg(long, conflicts_with = "no_wait")]
    plan: bool,
    /// Only extend the current release by 30 days; needs no secrets of the definition
    #[arg(long, conflicts_with_all = ["plan", "note", "replace_pushed", "waves", "max_failures", "allow_down"])]
    #[arg(conflicts_with_all = ["confirm", "roll_call", "wave_timeout", "no_wait"])]
    renew: bool,
    /// Reason for the release, which the hosts record and the store can read
    #[arg(long, value_name = "TEXT", value_parser = run_origin::parse_note)]
    note: Option<String>,
    /// Undo the changes of `apply` on hosts that report them as pushed
    #[arg(long)]
    replace_pushed: bool,
    /// Shares of the changed hosts after which to wait for reports [default: 1%,10%,50%]
    #[arg(long, value_name = "PERCENT,…", value_parser = parse_waves, help_heading = HEADING)]
    waves: Option<Waves>,
    /// Continue while at most this many hosts have failed [default: 0]
    #[arg(long, value_name = "HOSTS", value_parser = parse_count, allow_negative_numbers = true, help_heading = HEADING)]
    max_failures: Option<usize>,
    /// Do not count this many unavailable hosts per role against its limit [default: 0]
    #[arg(long, value_name = "HOSTS", value_parser = parse_count, allow_negative_numbers = true, help_heading = HEADING)]
    allow_down: Option<usize>,
    /// Time in which a changed host must reach the store, or else revert [default: 60s]
    #[arg(long, value_name = "TIME", value_parser = parse_time::<5>, help_heading = HEADING)]
    confirm: Option<HumanDuration>,
    /// Time in which hosts must answer a roll call [default: 3 ticks and 30s]
    #[arg(long, value_name = "TIME", value_parser = parse_time::<1>, help_heading = HEADING)]
    roll_call: Option<HumanDuration>,
    /// Time in which a host must report its result [default: 5 ticks and about 30m]
    #[arg(long, value_name = "TIME", value_parser = parse_time::<1>, help_heading = HEADING)]
    wave_timeout: Option<HumanDuration>,
    /// Open one wave, and exit with 3. The next `publish` continues
    #[arg(long, help_heading = HEADING)]
    no_wait: bool,
    /// Agent executable to store instead of the default one. Repeat the option for each architecture
    #[arg(long, value_name = "FILE", env = "MESOS_IAC_AGENT", value_delimiter = ':', help_heading = CONNECTION)]
    agent: Vec<PathBuf>,
    #[command(flatten)]
    pub(in crate::cli) connection: ConnectionArguments,
    #[command(flatten)]
    store: StoreArguments,
}

#[derive(Debug, Clone)]
struct Waves(Vec<u8>);

fn parse_waves(text: &str) -> Result<Waves, String> {
    let parse = |share: &str| {
        share
            .trim()
            .strip_suffix('%')?
            .parse::<u8>()
            .ok()
            .filter(|share| (1..=100).contains(share))
    };
    match text.split(',').map(parse).collect::<Option<Vec<u8>>>() {
        Some(shares) if shares.is_sorted_by(|one, next| one < next) => Ok(Waves(shares)),
        _ => Err("expected growing whole percentages from 1% to 100%, such as `1%,10%,50%`".to_owned()),
    }
}

fn parse_time<const MIN_SECONDS: u64>(text: &str) -> Result<HumanDuration, String> {
    let time = text.parse::<HumanDuration>().map_err(|error| error.to_string())?;
    match (MIN_SECONDS..=24 * 3600).contains(&time.0.as_secs()) {
        true => Ok(time),
        false => Err(format!("expected {MIN_SECONDS}s to 24h")),
    }
}

/// Runs `publish`.
pub(in crate::cli) fn publish(
    terminal: OutputSettings<'_>,
    machines: &Path,
    cluster: &Cluster,
    arguments: PublishArguments,
) -> Result<ExitCode, CliError> {
    let patience = if arguments.plan || arguments.renew {
        SHORT_PATIENCE
    } else {
        ROLLOUT_PATIENCE
    };
    let access = arguments.store.open(machines, cluster.name(), patience)?;
    if arguments.renew {
        return renew(terminal, &access);
    }
    let (publish_key, read_keys, host_login) = (access.publish_key()?, access.read_keys()?, access.host_login()?);
    refuse_operator_login(&access.reader, host_login.as_ref())?;
    run_origin::prefetch_commit();
    let rules = Rules {
        waves: arguments.waves.map(|waves| waves.0),
        max_failures: arguments.max_failures,
        allowed_down: arguments.allow_down,
        confirm: arguments.confirm,
        roll_call: arguments.roll_call,
        wave_timeout: arguments.wave_timeout,
    };
    let request = Request {
        rules,
        is_plan: arguments.plan,
        replaces_pushes: arguments.replace_pushed,
        opens_one_wave: arguments.no_wait,
    };
    let mut frontend = CommandFrontend {
        session: Session {
            cluster: cluster.clone(),
            compiled: Compiled::empty(),
            findings: Findings::default(),
            terminal,
        },
        target: TargetArguments {
            sandbox: None,
            selection: Selection { limit: None },
            connection: arguments.connection,
            agent: arguments.agent,
        },
        secrets: Secrets::new(),
        note: arguments.note,
        output: Output::new(terminal),
    };
    let mut publisher = Publisher {
        reader: &access.reader,
        publish_key,
        read_keys,
        host_login,
        request,
        frontend: &mut frontend,
        summary: Summary::default(),
    };
    publisher.publish(cluster)?;
    let summary = publisher.summary;
    let Summary {
        release,
        changed,
        applied,
        bundles,
        complete,
        ..
    } = summary;
    let (code, text) = match &summary.halted {
        Some(_) => (
            exit_code::FAILED,
            format!("release {release} is halted; applied on {applied} of {changed} changed hosts"),
        ),
        None if complete && changed + bundles == 0 => (
            exit_code::SUCCESS,
            format!("release {release} is current; no host changes"),
        ),
        None if arguments.plan => (
            exit_code::SUCCESS,
            format!("nothing was written; hosts to change: {changed}, new bundles: {bundles}"),
        ),
        None if complete && changed == 0 => (
            exit_code::SUCCESS,
            format!("release {release} is complete; no host changes now, and new members of pools get it"),
        ),
        None if complete => (
            exit_code::SUCCESS,
            format!("release {release} is complete; applied on {applied} of {changed} changed hosts"),
        ),
        None => (
            exit_code::INCOMPLETE,
            format!("release {release} is unfinished; run `publish` again to continue"),
        ),
    };
    let written = frontend.output.finish(&summary, access.reader.store.traffic(), &text);
    match summary.halted {
        Some(reason) => Err(CliError::failed(format!("the rollout has halted: {reason}")).with_hint(
            "see `status --from store`; repair the hosts or the definition, and run `publish` again, which starts with \
             the failed hosts; `--max-failures N` tolerates failed hosts, and `--allow-down N` unavailable ones",
        )),
        None if summary.unrepaired > 0 && !arguments.plan => Err(CliError::failed(
            "the release leaves hosts unhealthy or failed",
        )
        .with_hint(
            "see `status --from store`; repair the hosts with `apply` or a new release; `--replace-pushed` undoes a \
             failed push, and `--max-failures N` tolerates such hosts",
        )),
        None => written.map(|()| ExitCode::from(code)),
    }
}

fn renew(terminal: OutputSettings<'_>, access: &StoreAccess) -> Result<ExitCode, CliError> {
    let head = amend_head(&access.reader, &access.publish_key()?, |_| {})?;
    let summary = Summary {
        release: head.version.release,
        complete: head.release.as_ref().is_some_and(|release| release.is_complete),
        halted: head.release.and_then(|release| release.halted),
        ..Summary::default()
    };
    let until = format_time(head.expires * 1000);
    let text = match summary.release {
        0 => format!("no release yet; hosts can enroll until {until}"),
        release => format!("release {release} is renewed until {until}"),
    };
    Output::new(terminal).finish(&summary, access.reader.store.traffic(), &text)?;
    Ok(ExitCode::SUCCESS)
}
