//! Keeps `apply` within the windows of the definition.

use super::args::TargetArguments;
use super::commands::read_only_run;
use super::environment::Environment;
use super::error::CliError;
use super::host_run::{HostRun, RunRequest, load_secrets};
use super::only::select_resources_for_run;
use super::session::Session;
use crate::agent::Mode;
use crate::compile::CompiledHost;
use crate::fleet::{FleetEvent, HostResult};
use crate::model::Entry;
use crate::pull::format::{Schedule, Window};
use crate::report::View;
use crate::words::{HostName, abridge_names};
use std::collections::{BTreeMap, BTreeSet};

/// Refuses a run outside of a change window, or one that may reboot outside of a reboot window. With `--override`,
/// only names these windows.
pub(super) fn check_windows(
    session: &Session<'_>,
    target: &TargetArguments,
    request: &RunRequest<'_>,
    selected: &BTreeSet<HostName>,
) -> Result<(), CliError> {
    let (cluster, now) = (&session.cluster, crate::pull::now());
    if cluster.windows.is_empty() || target.sandbox.is_some() {
        return Ok(());
    }
    let all: Vec<_> = cluster.windows.iter().map(|window| Window::new(window, now)).collect();
    let by_host = cluster.windows_by_host()?;
    let own = |name: &HostName| {
        cluster
            .host_index(name.as_str())
            .map_or(&[][..], |index| &by_host[index])
    };
    let (mut closed, mut rebooting) = (BTreeMap::<(&[usize], bool), Vec<HostName>>::new(), Vec::new());
    for host in session
        .compiled
        .hosts
        .iter()
        .filter(|host| selected.contains(host.name()))
    {
        let own = own(host.name());
        if !Schedule::of_changes(&all, own).is_open(now) {
            closed.entry((own, false)).or_default().push(host.name().clone());
        } else if !Schedule::of_reboots(&all, own).is_open(now) && host.catalog.entries.iter().any(Entry::is_reboot) {
            rebooting.push(host);
        }
    }
    if !rebooting.is_empty() && (closed.is_empty() || request.settings.overrides) {
        for name in find_due_reboots(session, target, request, rebooting)? {
            closed.entry((own(&name), true)).or_default().push(name);
        }
    }
    let lines = closed.into_iter().map(|((own, is_reboot), mut hosts)| {
        hosts.sort();
        match is_reboot {
            true => format!(
                "{}: a reboot may be due, and {}",
                abridge_names(&hosts),
                Schedule::of_reboots(&all, own).describe_closed(now)
            ),
            false => format!(
                "{}: {}",
                abridge_names(&hosts),
                Schedule::of_changes(&all, own).describe_closed(now)
            ),
        }
    });
    let lines: Vec<String> = lines.collect();
    if !lines.is_empty() && !request.settings.overrides {
        return Err(CliError::usage("cannot apply outside of a window")
            .with_details(&lines.join("\n"))
            .with_hint("wait for the window, select other hosts with `--limit`, or add `--override`, which the history records"));
    }
    for line in lines {
        Environment::print_to_stderr(&format!("warning: `--override` ignores a window: {line}\n"));
    }
    Ok(())
}

/// Plans the hosts, and returns those that may reboot. A host without a plan may.
fn find_due_reboots<'s>(
    session: &'s Session<'_>,
    target: &TargetArguments,
    apply: &RunRequest<'_>,
    mut hosts: Vec<&'s CompiledHost>,
) -> Result<Vec<HostName>, CliError> {
    let mut request = read_only_run(View::Status);
    request.options.takeover = apply.options.takeover.clone();
    let selected = select_resources_for_run(session, &mut session.compiled.hosts.iter().collect(), apply)?;
    hosts.retain(|host| {
        let mut reboots = host.catalog.entries.iter().filter(|entry| entry.is_reboot());
        selected.is_empty()
            || reboots.any(|reboot| selected.get(host.name()).is_some_and(|ids| ids.contains(&reboot.id)))
    });
    request.settings.only = selected;
    let run = HostRun {
        session,
        target,
        hosts: &hosts,
        request: &request,
        secrets: &load_secrets(&hosts, Mode::Plan)?,
    };
    let mut due: BTreeMap<&HostName, &CompiledHost> = BTreeMap::new();
    due.extend(hosts.iter().map(|host| (host.name(), *host)));
    for event in if hosts.is_empty() {
        Vec::new()
    } else {
        run.run_and_collect_events()?
    } {
        if let FleetEvent::HostFinished {
            host,
            result: HostResult::Planned(plan),
            ..
        } = event
            && due
                .get(&host)
                .is_some_and(|compiled| plan.due_reboots(&compiled.catalog).is_empty())
        {
            due.remove(&host);
        }
    }
    Ok(due.into_keys().cloned().collect())
}
