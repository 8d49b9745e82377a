use crate::cli::args::{Listed, Selection};
use crate::cli::error::CliError;
use crate::cli::selection::{matching, select};
use crate::cli::session::{Session, Terminal};
use crate::cli::table::{self, Cell, Row};
use crate::compile::CompiledHost;
use crate::model::{Cluster, Host, short_role_name};
use crate::words::fold_names;
use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

/// Runs `list attributes`. Also works while required attributes are unset.
///
/// Attributes of the role library are listed only if they are in use, or with `all`.
pub(in super::super) fn list_attributes(
    terminal: &Terminal<'_>,
    cluster: &Cluster,
    all: bool,
    selection: &Selection,
) -> Result<ExitCode, CliError> {
    matching(cluster, selection.limit.as_deref())?;
    table::write(terminal, &attribute_rows(cluster, all))?;
    Ok(ExitCode::SUCCESS)
}

/// Runs `list`: prints hosts, roles, attributes, resources or workloads.
pub(in super::super) fn list(
    session: &Session<'_>,
    subject: Listed,
    all: bool,
    selection: &Selection,
) -> Result<ExitCode, CliError> {
    if all && subject != Listed::Attributes {
        let error = CliError::usage("invalid option --all: only `list attributes` supports it");
        return Err(error.hinted("omit `--all`: the other lists are always complete"));
    }
    let hosts = select(session, selection.limit.as_deref())?;
    let rows = match subject {
        Listed::Hosts => host_rows(session, &hosts),
        Listed::Roles => role_rows(&hosts),
        Listed::Attributes => attribute_rows(&session.cluster, all),
        Listed::Resources => resource_rows(&hosts),
        Listed::Workloads => workload_rows(session),
    };
    table::write(&session.terminal, &rows)?;
    Ok(ExitCode::SUCCESS)
}

fn host_rows(session: &Session<'_>, hosts: &[&CompiledHost]) -> Vec<Row> {
    let declared: BTreeMap<_, &Host> = session.cluster.hosts().iter().map(|host| (host.name(), host)).collect();
    let row = |compiled: &&CompiledHost| {
        let host = declared.get(compiled.name())?;
        let roles: Vec<String> = compiled
            .provenance
            .roles
            .iter()
            .map(|role| short_role_name(&role.role).to_owned())
            .collect();
        Some(Row(vec![
            ("host", Cell::text(host.name())),
            ("address", Cell::maybe(host.address())),
            ("appliance", Cell::maybe(host.appliance_name())),
            ("os", Cell::maybe(host.declared_os())),
            ("roles", Cell::List(roles)),
            ("resources", Cell::Number(compiled.catalog.resources().count())),
        ]))
    };
    hosts.iter().filter_map(row).collect()
}

fn role_rows(hosts: &[&CompiledHost]) -> Vec<Row> {
    let mut with = BTreeMap::<&str, (Vec<_>, BTreeSet<String>)>::new();
    for host in hosts {
        for role in &host.provenance.roles {
            let (hosts, rollouts) = with.entry(&role.role).or_default();
            hosts.push(host.name());
            // Collect the rollout of every host, because details such as ports may differ within a role.
            rollouts.extend(role.rollout.as_ref().map(ToString::to_string));
        }
    }
    let rows = with.into_iter().map(|(role, (hosts, rollouts))| {
        let rollouts: Vec<String> = rollouts.into_iter().collect();
        Row(vec![
            ("role", Cell::text(short_role_name(role))),
            ("hosts", Cell::text(fold_names(hosts))),
            ("qualified name", Cell::text(role)),
            (
                "rollout",
                Cell::maybe((!rollouts.is_empty()).then(|| rollouts.join("; "))),
            ),
        ])
    });
    rows.collect()
}

fn workload_rows(session: &Session<'_>) -> Vec<Row> {
    let mut rows = Vec::new();
    for deployment in &session.compiled.deployments {
        for workload in &deployment.workloads {
            rows.push(Row(vec![
                ("scheduler", Cell::text(&deployment.scheduler)),
                ("workload", Cell::text(&workload.name)),
                ("instances", Cell::maybe(workload.instances)),
                ("declared", Cell::text(&workload.at)),
            ]));
        }
    }
    rows
}

fn attribute_rows(cluster: &Cluster, all: bool) -> Vec<Row> {
    let prefix = |name: &str| name.rsplit_once('.').map(|(prefix, _)| prefix.to_owned());
    let attributes = cluster.attributes();
    let set: BTreeSet<_> = attributes
        .keys()
        .filter(|name| cluster.sets(name))
        .map(|name| prefix(name))
        .collect();
    // Hide unused attributes of the role library, which would clutter every listing. An attribute counts as used if any
    // attribute with the same prefix is set.
    let shown = attributes
        .values()
        .filter(|spec| all || !spec.is_own() || set.contains(&prefix(&spec.name)));
    let rows = shown.map(|spec| {
        Row(vec![
            ("attribute", Cell::text(&spec.name)),
            ("type", Cell::text(spec.type_name())),
            ("default", Cell::maybe(spec.default.as_ref())),
            ("declared", Cell::text(&spec.at)),
            ("what for", Cell::text(spec.summary())),
        ])
    });
    rows.collect()
}

fn resource_rows(hosts: &[&CompiledHost]) -> Vec<Row> {
    let mut rows = Vec::new();
    for host in hosts {
        for entry in host.catalog.resources() {
            let declaration = host.provenance.declared.get(&entry.id);
            rows.push(Row(vec![
                ("host", Cell::text(host.name())),
                ("resource", Cell::text(&entry.id)),
                ("role", Cell::maybe(declaration.map(|declaration| &declaration.role))),
                ("declared", Cell::maybe(declaration.map(|declaration| &declaration.at))),
            ]));
        }
    }
    rows
}
