use crate::cli::args::{HostArgument, Selection};
use crate::cli::error::CliError;
use crate::cli::selection::{matching_hosts_and_pools, select_compiled_hosts};
use crate::cli::session::{OutputSettings, Session};
use crate::cli::table::{self, Cell, Row};
use crate::collect::CollectTree as _;
use crate::compile::CompiledHost;
use crate::model::run::updates::RoleUpdate;
use crate::model::{Cluster, Host, MaxUnavailable, short_role_name};
use crate::words::{HostName, fold_names};
use std::collections::{BTreeMap, BTreeSet};
use std::process::ExitCode;

/// Arguments of `list`.
#[derive(Debug, clap::Args)]
pub(in crate::cli) struct ListArguments {
    #[arg(value_enum)]
    pub(in crate::cli) what: ListSubject,
    /// List all attributes of the role library, even if the definition does not set them
    #[arg(long)]
    pub(in crate::cli) all: bool,
    #[command(flatten)]
    pub(in crate::cli) hosts: HostArgument,
    #[command(flatten)]
    pub(in crate::cli) selection: Selection,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub(in crate::cli) enum ListSubject {
    Hosts,
    /// Roles, each with its hosts and its rolling update
    Roles,
    Attributes,
    Resources,
    Workloads,
    /// Kinds of resources. Name some instead of hosts, or add `--all`, for their options in Markdown
    Kinds,
}

/// Runs `list attributes`. Works even if some required attributes are unset.
///
/// Omits the role library's unused attributes, unless `all` is set.
pub(in crate::cli) fn list_attributes(
    terminal: &OutputSettings<'_>,
    cluster: &Cluster,
    all: bool,
    selection: &Selection,
) -> Result<ExitCode, CliError> {
    matching_hosts_and_pools(cluster, selection.limit.as_deref())?;
    table::write(terminal, &attribute_rows(cluster, all))?;
    Ok(ExitCode::SUCCESS)
}

/// Runs `list`: prints hosts, roles, attributes, resources or workloads.
pub(in crate::cli) fn list(
    session: &Session<'_>,
    subject: ListSubject,
    all: bool,
    selection: &Selection,
) -> Result<ExitCode, CliError> {
    if all && subject != ListSubject::Attributes {
        let error = CliError::usage("invalid option --all: only `list attributes` supports it");
        return Err(error.with_hint("omit `--all`: the other lists are always complete"));
    }
    let hosts = select_compiled_hosts(session, selection.limit.as_deref())?;
    let rows = match subject {
        ListSubject::Hosts => host_rows(session, &hosts),
        ListSubject::Roles => role_rows(session, &hosts),
        ListSubject::Attributes => attribute_rows(&session.cluster, all),
        ListSubject::Resources => resource_rows(&hosts),
        ListSubject::Workloads => workload_rows(session),
        ListSubject::Kinds => super::reference::kind_rows(session.terminal.format),
    };
    table::write(&session.terminal, &rows)?;
    Ok(ExitCode::SUCCESS)
}

fn host_rows(session: &Session<'_>, hosts: &[&CompiledHost]) -> Vec<Row> {
    let declared: BTreeMap<_, &Host> = session
        .cluster
        .hosts()
        .iter()
        .map(|host| (host.name(), host))
        .collect_tree();
    let row = |compiled: &&CompiledHost| {
        let host = declared.get(compiled.name())?;
        let roles: Vec<String> = compiled
            .provenance
            .roles
            .iter()
            .map(|role| short_role_name(&role.role).to_owned())
            .collect();
        let mut cells = vec![
            ("host", Cell::text(host.name())),
            ("address", Cell::optional_text(host.address())),
            ("appliance", Cell::optional_text(host.appliance_name())),
            ("os", Cell::optional_text(host.declared_os())),
            ("roles", Cell::List(roles)),
            ("resources", Cell::Number(compiled.catalog.resources().count())),
            ("environment", Cell::optional_text(host.environment_name())),
            ("groups", Cell::List(host.groups().map(str::to_owned).collect())),
        ];
        if !session.cluster.pools().is_empty() {
            let limit = host.pool_limit.map(|limit| Cell::Number(limit as usize));
            cells.push(("pool limit", limit.unwrap_or(Cell::Nothing)));
        }
        Some(Row(cells))
    };
    hosts.iter().filter_map(row).collect()
}

/// Summary of a role: the hosts that have the role, and its rolling update settings, which may differ between hosts.
#[derive(Default)]
struct RoleSummary<'h> {
    hosts: Vec<&'h HostName>,
    updates: BTreeSet<String>,
}

fn role_rows(session: &Session<'_>, hosts: &[&CompiledHost]) -> Vec<Row> {
    let mut roles = BTreeMap::<&str, RoleSummary<'_>>::new();
    for host in hosts {
        for role in &host.provenance.roles {
            let summary = roles.entry(&role.role).or_default();
            summary.hosts.push(host.name());
        }
        let updates = session.compiled.updates.get(host.name());
        for update in updates.into_iter().flat_map(|updates| &updates.roles) {
            let summary = roles.entry(&update.role).or_default();
            summary.updates.insert(describe_rolling_update(update));
        }
    }
    let joined =
        |texts: BTreeSet<String>| Cell::optional_text((!texts.is_empty()).then(|| Vec::from_iter(texts).join("; ")));
    let rows = roles.into_iter().map(|(role, summary)| {
        Row(vec![
            ("role", Cell::text(short_role_name(role))),
            ("hosts", Cell::text(fold_names(summary.hosts))),
            ("qualified name", Cell::text(role)),
            ("rolling update", joined(summary.updates)),
        ])
    });
    rows.collect()
}

fn describe_rolling_update(update: &RoleUpdate) -> String {
    let rules = &update.rules;
    let limits = rules.limits.iter().map(|limit| match limit {
        MaxUnavailable::Count(count) => format!("{count} at a time"),
        MaxUnavailable::Percent(percent) => format!("{percent} % at a time"),
        MaxUnavailable::OneWithQuorum => "1 at a time with a quorum".to_owned(),
    });
    let mut parts = vec![limits.collect::<Vec<_>>().join(", then ")];
    parts.extend(rules.leader_check.is_some().then(|| "leader last".to_owned()));
    parts.push(match rules.health_checks.len() {
        0 => "no health check".to_owned(),
        1 => "1 health check".to_owned(),
        count => format!("{count} health checks"),
    });
    parts.extend((!rules.pause.0.is_zero()).then(|| format!("pause of {}", rules.pause)));
    parts.extend(
        update
            .after
            .iter()
            .map(|role| format!("after {}", short_role_name(role))),
    );
    parts.extend(update.group.iter().map(|group| format!("group {group}")));
    parts.join(", ")
}

fn workload_rows(session: &Session<'_>) -> Vec<Row> {
    let mut rows = Vec::new();
    for deployment in &session.compiled.deployments {
        for workload in &deployment.workloads {
            rows.push(Row(vec![
                ("scheduler", Cell::text(&deployment.scheduler)),
                ("workload", Cell::text(&workload.name)),
                ("instances", Cell::optional_text(workload.instances)),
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
        .collect_tree();
    // Built-in attributes would clutter the listing, so hide them unless `all` is set. But if the definition sets
    // `a.b.x`, also show its siblings, such as `a.b.y`.
    let shown = attributes
        .values()
        .filter(|spec| all || !spec.is_own() || set.contains(&prefix(&spec.name)));
    let rows = shown.map(|spec| {
        Row(vec![
            ("attribute", Cell::text(&spec.name)),
            ("type", Cell::text(spec.type_name())),
            (
                "default",
                if spec.computed.is_some() {
                    Cell::text("(computed)")
                } else {
                    Cell::optional_text(spec.default.as_ref())
                },
            ),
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
                (
                    "role",
                    Cell::optional_text(declaration.map(|declaration| &declaration.role)),
                ),
                (
                    "declared",
                    Cell::optional_text(declaration.map(|declaration| &declaration.at)),
                ),
            ]));
        }
    }
    rows
}
