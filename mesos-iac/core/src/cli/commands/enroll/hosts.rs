//! Enrolls and removes named hosts over SSH.
//!
//! Keys are recorded as they arrive. A host keeps its key when it is enrolled again, so repeating the command also
//! recovers the keys that a killed command has missed.

use super::EnrollCx;
use super::progress::{Failure, Progress};
use crate::agent::Mode;
use crate::cli::connection::{fleet_options, host_task, prepare_access};
use crate::cli::environment::Environment;
use crate::cli::error::CliError;
use crate::cli::exit_code::Grade;
use crate::cli::host_run::stop_on_interrupt;
use crate::cli::selection::matching_hosts;
use crate::collect::CollectTree as _;
use crate::compile::ChunkCompiler;
use crate::fleet::{FleetOptions, HostTask, run_agent_command};
use crate::model::Host;
use crate::pull::client::ARGUMENT;
use crate::pull::format::{Enrolled, Id, Report, name_id};
use crate::pull::reader::reports::{Received, Reporter};
use crate::pull::site::Site;
use crate::pull::store::StoreError;
use crate::transport::SshThreadError;
use crate::words::{HostName, HostPattern, fold_names};
use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

const SITE_HINT: &str = "correct the problem, and repeat the command for this host";
const LEAVE_HINT: &str = "if the machine still exists, run `mesos-iac-agent leave --force` on it";

/// The outputs of the agents that have finished since the previous batch.
type Batch = Vec<(HostName, Result<Vec<u8>, Failure>)>;

pub(super) fn enroll_hosts(cx: &EnrollCx<'_>) -> Result<ExitCode, CliError> {
    let hosts = matching_hosts(cx.cluster, cx.arguments.selection.limit.as_deref())?;
    let names: BTreeSet<&HostName> = hosts.iter().map(|host| host.name()).collect_tree();
    let first = names
        .first()
        .ok_or_else(|| CliError::usage("no host is selected").with_hint("`list hosts` shows the hosts"))?;
    ChunkCompiler::new(cx.cluster, |name| names.contains(name))?;
    let known = cx.site.hosts()?;
    let (access, mut enrollment) = cx.open_store(first)?;
    let (mut tasks, removed) = (Vec::new(), access.reader.merge_removals(BTreeSet::new(), false)?);
    let mut removed_keys = BTreeMap::<Id, Vec<Id>>::new();
    for removal in &removed {
        removed_keys.entry(removal.name).or_default().push(removal.row);
    }
    for host in &hosts {
        enrollment.host.clone_from(host.name());
        enrollment.removed_keys = removed_keys
            .remove(&name_id(cx.cluster.name(), host.name()))
            .unwrap_or_default();
        tasks.push(HostTask {
            requests: serde_json::to_vec(&enrollment)?,
            ..host_task(host, &cx.arguments.connection)
        });
    }
    let read_keys = access.read_keys().ok();
    if read_keys.is_none() {
        Environment::print_to_stderr(
            "warning: the test reports are not verified, because the read key is missing or invalid; see `--read-key`\n",
        );
    }
    // Waiting for an absent store in each batch would delay the recording of later keys.
    let mut store_error: Option<StoreError> = None;
    let (mut progress, mut has_replaced_keys) = (Progress::new(cx.terminal, "enrolled"), false);
    let grade = run_client(cx, &hosts, tasks, &[ARGUMENT, "enroll"], |batch| {
        let recorded = record_keys(&cx.site, batch, &mut progress);
        let reporters: Vec<_> = recorded
            .iter()
            .map(|(_, host)| Reporter {
                key: host.key,
                pool: None,
            })
            .collect();
        let mut failures = Vec::new();
        if let Some(keys) = read_keys.as_ref().filter(|_| store_error.is_none()) {
            match access.reader.reports(keys, &reporters, check_test_report) {
                Ok(found) => failures = found,
                Err(error) => store_error = Some(error),
            }
        }
        let mut failures = failures.into_iter();
        for (name, host) in &recorded {
            let has_new_key = known.get(name).is_some_and(|old| old.key != host.key);
            has_replaced_keys |= has_new_key;
            match failures
                .next()
                .flatten()
                .or_else(|| store_error.as_ref().map(describe_store_error))
            {
                Some(failure) => progress.fail(name, &failure),
                None => progress.succeed(
                    name,
                    has_new_key.then_some("the host has a new key, which replaces the recorded one"),
                ),
            }
        }
    })?;
    if has_replaced_keys {
        cx.arguments.store.store_removals(&cx.site);
    }
    progress.verdict.add(grade);
    progress.finish(
        &cx.describe_next_step(),
        "repeat the command for the failed hosts; enrolled hosts keep their keys",
    )
}

/// Reports the failed hosts of a batch, and returns the others once the site has their keys.
fn record_keys(site: &Site, batch: Batch, progress: &mut Progress<'_>) -> Vec<(HostName, Enrolled)> {
    let mut enrolled = Vec::new();
    for (name, output) in batch {
        match output.and_then(|output| parse_answer(&output)) {
            Ok(host) => enrolled.push((name, host)),
            Err(failure) => progress.fail(&name, &failure),
        }
    }
    let record = |hosts: &[(HostName, Enrolled)]| site.update_hosts(|known| known.extend(hosts.iter().cloned()));
    if !enrolled.is_empty() && record(&enrolled).is_err() {
        // One invalid answer must not cost the keys of the other hosts.
        enrolled.retain(|host| {
            let Err(error) = record(std::slice::from_ref(host)) else {
                return true;
            };
            progress.fail(
                &host.0,
                &Failure::new(format!("cannot record the key: {error}"), SITE_HINT),
            );
            false
        });
    }
    enrolled
}

/// Parses the first line, because the login shell may print more.
fn parse_answer(output: &[u8]) -> Result<Enrolled, Failure> {
    let line = output.split(|byte| *byte == b'\n').next().unwrap_or_default();
    serde_json::from_slice(line).map_err(|_| {
        Failure::new(
            "invalid response from the host: expected its public key".to_owned(),
            "log in with `ssh` and check what the login prints",
        )
    })
}

fn check_test_report(received: Received<Report>) -> Option<Failure> {
    let reason = match received {
        Received::Valid(_, report) if !report.is_farewell => return None,
        Received::Valid(..) | Received::Missing => "it is not in the store".to_owned(),
        Received::Invalid(error) => error.to_string(),
    };
    Some(Failure::new(
        format!("the key is recorded, but the test report is unusable: {reason}"),
        "check that the hosts' address leads to this store and not to a copy; `store init --host-address` changes it",
    ))
}

fn describe_store_error(error: &StoreError) -> Failure {
    let grade = if matches!(error, StoreError::Unavailable(_)) {
        Grade::Unreachable
    } else {
        Grade::Failed
    };
    let message = format!("the key is recorded, but the test report is not verified: {error}");
    Failure {
        grade,
        ..Failure::new(message, "check the store, and run `status --from store`")
    }
}

pub(super) fn remove_hosts(cx: &EnrollCx<'_>) -> Result<ExitCode, CliError> {
    let (hosts, undefined) = select_for_removal(cx)?;
    let is_forced = cx.arguments.force;
    if !is_forced && !undefined.is_empty() {
        let error = CliError::usage(format!(
            "cannot connect to {}: no longer in the definition",
            fold_names(&undefined)
        ));
        return Err(error.with_hint(format!("add `--force` to remove only the key; {LEAVE_HINT}")));
    }
    let mut progress = Progress::new(cx.terminal, "removed");
    let mut remove_keys = |batch: Batch| {
        let mut removed = Vec::new();
        for (name, output) in batch {
            match output {
                Ok(_) => removed.push((name, None)),
                Err(failure) if is_forced && failure.grade != Grade::Stopped => {
                    removed.push((
                        name,
                        Some(format!("only the key is removed: {}; {LEAVE_HINT}", failure.message)),
                    ));
                }
                Err(failure) => progress.fail(&name, &failure),
            }
        }
        if removed.is_empty() {
            return;
        }
        let saved = cx
            .site
            .update_hosts(|known| removed.iter().for_each(|(name, _)| drop(known.remove(name))));
        for (name, warning) in &removed {
            match &saved {
                Ok(()) => progress.succeed(name, warning.as_deref()),
                Err(error) => progress.fail(
                    name,
                    &Failure::new(format!("cannot remove the key: {error}"), SITE_HINT),
                ),
            }
        }
    };
    let mut tasks = Vec::new();
    for host in &hosts {
        tasks.push(HostTask {
            requests: serde_json::to_vec(&(cx.cluster.name(), host.name()))?,
            ..host_task(host, &cx.arguments.connection)
        });
    }
    let command: &'static [&'static str] = if is_forced {
        &[ARGUMENT, "leave", "--check-name", "--force"]
    } else {
        &[ARGUMENT, "leave", "--check-name"]
    };
    let grade = run_client(cx, &hosts, tasks, command, &mut remove_keys)?;
    let not_defined = || Failure::new("the host is no longer in the definition".to_owned(), LEAVE_HINT);
    remove_keys(undefined.into_iter().map(|name| (name, Err(not_defined()))).collect());
    cx.arguments.store.store_removals(&cx.site);
    progress.verdict.add(grade);
    progress.finish(
        &cx.describe_next_step(),
        "repeat the command for the failed hosts; `--force` removes the key of a dead host",
    )
}

/// Returns the selected hosts of the definition, and the selected hosts that only the site still has. Only a list of
/// names and patterns can select the latter.
fn select_for_removal<'c>(cx: &EnrollCx<'c>) -> Result<(Vec<&'c Host>, BTreeSet<HostName>), CliError> {
    let Some(limit) = cx.arguments.selection.limit.as_deref() else {
        return Err(
            CliError::usage("missing hosts for `--remove`").with_hint("name them; `enroll '*' --remove` selects all")
        );
    };
    let defined: BTreeSet<&HostName> = cx.cluster.hosts().iter().map(Host::name).collect_tree();
    let stale: Vec<HostName> = cx
        .site
        .hosts()?
        .into_keys()
        .filter(|name| !defined.contains(name))
        .collect();
    let is_list = !limit.contains(['!', '=', ' ']);
    let (mut undefined, mut terms) = (BTreeSet::new(), Vec::new());
    for term in limit.split(',') {
        let pattern = HostPattern::new(term).ok().filter(|_| is_list);
        let is_match = |name: &HostName| pattern.as_ref().is_some_and(|pattern| pattern.matches(name));
        let found: Vec<HostName> = stale.iter().filter(|name| is_match(name)).cloned().collect();
        if found.is_empty() || defined.iter().copied().any(is_match) {
            terms.push(term);
        }
        undefined.extend(found);
    }
    let hosts = if terms.is_empty() {
        Vec::new()
    } else {
        matching_hosts(cx.cluster, Some(&terms.join(",")))?
    };
    Ok((hosts, undefined))
}

/// Runs a command of the agent on the hosts. Returns [`Grade::Stopped`] after a signal.
fn run_client(
    cx: &EnrollCx<'_>,
    hosts: &[&Host],
    tasks: Vec<HostTask>,
    command: &'static [&'static str],
    mut on_batch: impl FnMut(Batch),
) -> Result<Grade, CliError> {
    if hosts.is_empty() {
        return Ok(Grade::Unchanged);
    }
    let (environment, connection) = (cx.terminal.environment, &cx.arguments.connection);
    let agents = cx.select_agents()?;
    let access = prepare_access(environment, connection, hosts)?;
    // A site that cannot be written must fail before any host changes.
    cx.site.update_hosts(|_| {})?;
    let stop = stop_on_interrupt(Mode::Apply);
    let options = FleetOptions {
        agents,
        stop: stop.clone(),
        ..fleet_options(environment, connection)
    };
    let (sender, results) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        let run = scope.spawn(move || run_agent_command(tasks, command, options, access, sender));
        while let Ok(first) = results.recv() {
            let batch = std::iter::once(first)
                .chain(results.try_iter())
                .map(|(name, result)| match result {
                    Ok(answer) => (name, answer.map_err(Failure::of_agent)),
                    Err(error) => (name, Err(Failure::from(error))),
                });
            on_batch(batch.collect());
        }
        run.join()
            .unwrap_or_else(|_| Err(SshThreadError::Panicked("without a message".into())))
    })?;
    Ok(if stop.is_requested() {
        Grade::Stopped
    } else {
        Grade::Unchanged
    })
}
