//! The commands `publish`, `promote` and `rollback`, which roll a release out to the hosts that pull.

mod arguments;
mod frontend;
#[cfg(test)]
mod histories;
mod outcome;
mod output;

pub(in crate::cli) use arguments::{PromoteArguments, PublishArguments, RollbackArguments};

use crate::cli::args::{Selection, TargetArguments};
use crate::cli::error::CliError;
use crate::cli::exit_code;
use crate::cli::host_run::Secrets;
use crate::cli::run_origin;
use crate::cli::selection::matching_hosts_and_pools;
use crate::cli::session::{OutputSettings, Session};
use crate::cli::store_access::{SHORT_PATIENCE, StoreAccess};
use crate::collect::CollectTree as _;
use crate::compile::Compiled;
use crate::lint::Findings;
use crate::model::Cluster;
use crate::pull::publisher::{Publisher, Request, Stage, Summary};
use crate::pull::reader::{Reader, amend_head};
use crate::pull::upkeep::refuse_operator_login;
use crate::report::history::format_time;
use crate::words::abridge_names;
use arguments::{ReleaseArguments, RolloutArguments};
use frontend::CommandFrontend;
use outcome::Outcome;
use output::Output;
use serde_json::json;
use std::path::Path;
use std::process::ExitCode;
use std::time::Duration;

/// Time for which a rollout waits for an unavailable store.
const ROLLOUT_PATIENCE: Duration = Duration::from_secs(600);

/// The source of the bundles.
#[derive(Clone, Copy)]
enum Source {
    Definition,
    StoredRelease,
    EarlierRelease(Option<u64>),
}

/// Runs `publish`.
pub(in crate::cli) fn publish(
    terminal: OutputSettings<'_>,
    machines: &Path,
    cluster: &Cluster,
    arguments: PublishArguments,
) -> Result<ExitCode, CliError> {
    let PublishArguments {
        renew: only_renews,
        prune,
        release,
        rollout,
    } = arguments;
    if only_renews {
        return renew(terminal, &rollout.store.open(machines, cluster.name(), SHORT_PATIENCE)?);
    }
    let mut request = read_request(cluster, &release, &rollout)?;
    request.prunes = prune;
    roll_out(terminal, machines, cluster, Source::Definition, request, rollout)
}

/// Runs `promote`.
pub(in crate::cli) fn promote(
    terminal: OutputSettings<'_>,
    machines: &Path,
    cluster: &Cluster,
    arguments: PromoteArguments,
) -> Result<ExitCode, CliError> {
    let select = |text: String| match text.parse::<u64>() {
        Ok(number) => select(cluster, text)
            .map_err(|error| error.with_hint(format!("for a release, run `promote HOSTS --release {number}`"))),
        Err(_) => select(cluster, text),
    };
    let request = Request {
        expected_release: arguments.release,
        stage: Some(arguments.hosts.map(select).transpose()?.unwrap_or_default()),
        ..arguments.rollout.to_request(&ReleaseArguments::default())
    };
    roll_out(
        terminal,
        machines,
        cluster,
        Source::StoredRelease,
        request,
        arguments.rollout,
    )
}

/// Runs `rollback`.
pub(in crate::cli) fn rollback(
    terminal: OutputSettings<'_>,
    machines: &Path,
    cluster: &Cluster,
    arguments: RollbackArguments,
) -> Result<ExitCode, CliError> {
    let request = read_request(cluster, &arguments.release, &arguments.rollout)?;
    roll_out(
        terminal,
        machines,
        cluster,
        Source::EarlierRelease(arguments.number),
        request,
        arguments.rollout,
    )
}

fn read_request(
    cluster: &Cluster,
    release: &ReleaseArguments,
    rollout: &RolloutArguments,
) -> Result<Request, CliError> {
    Ok(Request {
        stage: release.to.clone().map(|text| select(cluster, text)).transpose()?,
        ..rollout.to_request(release)
    })
}

fn select(cluster: &Cluster, text: String) -> Result<Stage, CliError> {
    let hosts = matching_hosts_and_pools(cluster, Some(&text))?;
    Ok(Stage {
        names: hosts.into_iter().map(|host| host.name().clone()).collect_tree(),
        // The head has only room for a short text.
        text: text.chars().take(200).collect(),
    })
}

fn roll_out(
    terminal: OutputSettings<'_>,
    machines: &Path,
    cluster: &Cluster,
    source: Source,
    request: Request,
    arguments: RolloutArguments,
) -> Result<ExitCode, CliError> {
    let patience = if arguments.plan {
        SHORT_PATIENCE
    } else {
        ROLLOUT_PATIENCE
    };
    let access = arguments.store.open(machines, cluster.name(), patience)?;
    let (publish_key, read_keys) = (access.publish_key()?, access.read_keys()?);
    let (command, host_login) = match source {
        Source::Definition => ("publish", access.host_login()?),
        Source::StoredRelease => ("promote", None),
        Source::EarlierRelease(_) => ("rollback", None),
    };
    if matches!(source, Source::Definition) {
        refuse_operator_login(&access.reader, host_login.as_ref())?;
        warn_of_exempt_hosts(&access.reader, cluster)?;
    }
    run_origin::prefetch_commit();
    let mut frontend = CommandFrontend {
        command,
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
        overrides: arguments.overrides,
        gate: arguments.gate,
        output: Output::new(terminal, command),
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
    let ended = match source {
        Source::Definition => publisher.publish(cluster),
        Source::StoredRelease => publisher.promote(cluster),
        Source::EarlierRelease(number) => publisher.roll_back(cluster, number),
    };
    let Publisher { summary, request, .. } = publisher;
    let notify = |result: &str, text: &str| {
        let (cluster, reason) = (
            cluster.name(),
            summary.halted.as_ref().map(|reason| format!(": {reason}")),
        );
        let message = format!("{command} of {cluster}: {text}{}", reason.unwrap_or_default());
        arguments.notify.send(&json!({ "cluster": cluster, "release": summary.rolled_out_release(), "result": result, "message": message, "summary": summary }));
    };
    if let Err(error) = ended {
        if summary.has_started {
            notify(
                "interrupted",
                &format!(
                    "release {} is unfinished: {}",
                    summary.rolled_out_release(),
                    error.message()
                ),
            );
        }
        return Err(explain_conflict(error, &access.reader, summary.release));
    }
    let Outcome { text, result, exit } = Outcome::of(command, &summary, &request);
    let written = frontend.output.finish(&summary, access.reader.store.traffic(), &text);
    if let Some(result) = result {
        notify(result, &text);
    }
    let code = exit?;
    written.map(|()| ExitCode::from(code))
}

/// Advises against a plain repetition if another command has replaced the release `own`, as CI does after a merge.
fn explain_conflict(error: CliError, reader: &Reader, own: u64) -> CliError {
    let is_conflict = error.exit_code() == ExitCode::from(exit_code::LOCKED);
    let head = is_conflict.then(|| reader.head().ok()).flatten();
    let Some(newest) = head.map(|it| it.head.version.release).filter(|newest| *newest > own) else {
        return error;
    };

    error.with_hint(format!(
        "release {newest} has followed release {own}, and `promote HOSTS` would now roll it out; `status --from store` \
         shows what runs where, and `promote --continue` finishes what is still due"
    ))
}

/// Names the hosts that have entered the selection of `store approvals` since. The rules list hosts by name.
fn warn_of_exempt_hosts(reader: &Reader, cluster: &Cluster) -> Result<(), CliError> {
    let Some(selection) = reader
        .keys()
        .approvals
        .as_ref()
        .and_then(|rules| rules.hosts.as_deref())
    else {
        return Ok(());
    };
    let (coverage, selected) = (reader.coverage()?, matching_hosts_and_pools(cluster, Some(selection)));
    let names = selected.into_iter().flatten().map(|host| host.name().clone());
    let exempt: Vec<_> = names.filter(|name| coverage.rules_of(name).is_none()).collect();
    if !exempt.is_empty() {
        reader.store.warn(&format!(
            "hosts in `{selection}` need no approvals until you repeat `store approvals`: {}",
            abridge_names(&exempt)
        ));
    }
    Ok(())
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
    Output::new(terminal, "publish").finish(&summary, access.reader.store.traffic(), &text)?;
    Ok(ExitCode::SUCCESS)
}
