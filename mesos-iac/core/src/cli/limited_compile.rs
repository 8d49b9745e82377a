//! Compiles the cluster for a run on selected hosts. Errors on the other hosts do not prevent the run.

use super::args::TargetArguments;
use super::connection::{find_routes_during, list_targets};
use super::environment::Environment;
use super::error::CliError;
use super::selection::{parse_selection, with_pools_as_hosts};
use super::session::{OutputSettings, Session};
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost, compile_selected, compile_valid_hosts};
use crate::lint::{self, Findings};
use crate::model::{Cluster, Finding, Host, Level};
use crate::words::{HostName, fold_names};
use std::collections::BTreeSet;

/// Compiles the cluster for a run on the selected hosts. If an unselected host does not compile, that host is left out
/// of the returned session.
///
/// # Errors
/// The definition has an error that affects a selected host or the whole cluster.
pub(super) fn compile_session<'e>(
    cluster: Cluster,
    selected: &BTreeSet<HostName>,
    terminal: OutputSettings<'e>,
    needs_lints: bool,
) -> Result<Session<'e>, CliError> {
    let (compiled, problems) = compile_valid_hosts(&cluster)?;
    let valid: BTreeSet<&HostName> = compiled.hosts.iter().map(CompiledHost::name).collect_tree();
    let mut faulty: BTreeSet<HostName> = problems
        .iter()
        .filter_map(|problem| problem.host.clone())
        .collect_tree();
    let names = cluster.hosts().iter().map(Host::name);
    let blocked: Vec<&HostName> = names
        .filter(|name| selected.contains(*name) && !valid.contains(name))
        .collect();
    if !blocked.is_empty() {
        let error = CliError::from(problems);
        return Err(match faulty.is_disjoint(selected) {
            true => error.with_hint(format!(
                "correct these errors first: the roles of {} look up other hosts, so their files may depend on them",
                fold_names(blocked)
            )),
            false => error,
        });
    }
    let mut findings = match needs_lints {
        true => lint::check(&cluster, &compiled),
        false => Findings::default(),
    };
    faulty.extend(remove_unrelated_errors(&mut findings, &cluster, &compiled, selected));
    if !problems.is_empty() {
        // Report the compile errors instead of any lint errors. The lints ran without the hosts that failed to compile,
        // so they may report a false error with a harmful hint, such as lowering a quorum.
        if !findings.errors().is_empty() {
            return Err(CliError::from(problems)
                .with_hint("correct these errors first: without these hosts, the cluster fails the lints"));
        }
        // Drop warnings about the whole cluster, such as a warning about its number of servers. These warnings may be
        // wrong, because the lints did not see the hosts that failed to compile.
        findings
            .found
            .retain(|finding| finding.lint.level == Level::Error || finding.problem.host.is_some());
    }
    if !faulty.is_empty() {
        Environment::print_to_stderr(&format!(
            "warning: the definition has errors outside of this run ({}); run `check` for details\n",
            fold_names(&faulty)
        ));
    }
    let session = Session {
        cluster,
        compiled,
        findings,
        terminal,
    };
    session.check_lints()?;
    Ok(session)
}

/// Calls [`compile_session`], and meanwhile finds the routes to the selected hosts.
pub(super) fn compile_and_find_routes<'e>(
    cluster: Cluster,
    selected: &BTreeSet<HostName>,
    terminal: OutputSettings<'e>,
    needs_lints: bool,
    arguments: &TargetArguments,
) -> Result<Session<'e>, CliError> {
    let hosts = cluster.hosts().iter().filter(|host| selected.contains(host.name()));
    let targets = list_targets(hosts, arguments);
    find_routes_during(terminal.environment, &arguments.connection, targets, || {
        compile_session(cluster, selected, terminal, needs_lints)
    })
}

/// Compiles only the hosts and pools that `limit` selects. Errors in the resources of other hosts are left to `check`.
pub(super) fn compile_for_display<'e>(
    cluster: Cluster,
    limit: &str,
    terminal: OutputSettings<'e>,
) -> Result<Session<'e>, CliError> {
    // After an invalid selection, errors of the definition come first, and the command reports the rest.
    let selected = parse_selection(limit)
        .ok()
        .and_then(|selection| selection.select_with_pools(&cluster).ok());
    let compiled = selected.map_or_else(|| cluster.compile(), |indices| compile_selected(&cluster, &indices))?;

    Ok(with_pools_as_hosts(Session {
        cluster,
        compiled,
        findings: Findings::default(),
        terminal,
    }))
}

/// Removes the lint errors that involve only unselected hosts, and returns the hosts on which those errors were
/// reported.
///
/// An error on an unselected host can still involve a selected host: if two hosts share an ID, for example, a lint
/// reports only one of them. This function therefore runs the lints again without the selected hosts, and removes only
/// the errors that appear again.
fn remove_unrelated_errors(
    findings: &mut Findings,
    cluster: &Cluster,
    compiled: &Compiled,
    selected: &BTreeSet<HostName>,
) -> Vec<HostName> {
    let is_elsewhere = |finding: &Finding| {
        let host = finding.problem.host.as_ref();
        finding.lint.level == Level::Error && host.is_some_and(|host| !selected.contains(host))
    };
    if !findings.found.iter().any(is_elsewhere) {
        return Vec::new();
    }
    let mut others = compiled.clone();
    others.hosts.retain(|host| !selected.contains(host.name()));
    let independent = lint::check(cluster, &others).found;
    let unrelated = findings
        .found
        .extract_if(.., |finding| is_elsewhere(finding) && independent.contains(finding));
    unrelated.filter_map(|finding| finding.problem.host).collect()
}
