use super::error::CliError;
use super::session::Session;
use crate::collect::CollectTree as _;
use crate::compile::CompiledHost;
use crate::model::{Cluster, Host, HostSelection, SelectionError};
use crate::words::{HostName, HostPattern, fold_names};
use std::collections::BTreeSet;

/// Lists each pool as one host, for a command that only shows the definition.
pub(super) fn with_pools_as_hosts(session: Session<'_>) -> Session<'_> {
    Session {
        cluster: session.cluster.with_pools_as_hosts(),
        compiled: session.compiled.with_pools_as_hosts(),
        ..session
    }
}

/// Returns the compiled hosts that `--limit` selects.
pub(super) fn select_compiled_hosts<'s>(
    session: &'s Session<'_>,
    limit: Option<&str>,
) -> Result<Vec<&'s CompiledHost>, CliError> {
    let selected = matching_hosts(&session.cluster, limit)?;
    let selected: BTreeSet<&HostName> = selected.into_iter().map(Host::name).collect_tree();
    let hosts = session.compiled.hosts.iter();
    Ok(hosts.filter(|host| selected.contains(host.name())).collect())
}

/// Returns the hosts that `--limit` selects, in the order of the definition. Returns all hosts if `limit` is `None`.
/// Skips pools, and fails if the selection names a pool or has only pools.
pub(super) fn matching_hosts<'c>(cluster: &'c Cluster, limit: Option<&str>) -> Result<Vec<&'c Host>, CliError> {
    let selected = matching_hosts_and_pools(cluster, limit)?;
    if cluster.hosts().len() == cluster.hosts_and_pools().len() {
        return Ok(selected);
    }
    let (pools, hosts): (Vec<&Host>, Vec<&Host>) = selected.into_iter().partition(|host| host.is_pool());
    let selection = limit.map(parse_selection).transpose()?;
    let named = selection.and_then(|selection| selection.find_named_pool(cluster));
    match named.or_else(|| pools.first().copied().filter(|_| hosts.is_empty())) {
        Some(pool) => {
            let name = pool.name();
            let error = CliError::usage(format!(
                "cannot select the pool `{name}`: this command needs named hosts"
            ));
            Err(error.with_hint(format!(
                "add members with `enroll --pool {name}`, change them with `publish`, and see them with \
                 `status --from store`"
            )))
        }
        None => Ok(hosts),
    }
}

/// Returns the hosts that `--limit` selects, followed by the selected pools.
pub(super) fn matching_hosts_and_pools<'c>(
    cluster: &'c Cluster,
    limit: Option<&str>,
) -> Result<Vec<&'c Host>, CliError> {
    let hosts = cluster.hosts_and_pools();
    let Some(limit) = limit else {
        return Ok(hosts.iter().collect());
    };
    let selected = parse_selection(limit)?
        .select_with_pools(cluster)
        .map_err(|error| match error {
            SelectionError::UnknownHost(pattern) => {
                let unknown = error_with_host_list(cluster, &format!("`{pattern}` matches no host"));
                match pattern
                    .meant_as_classes(hosts.iter().map(Host::name))
                    .or_else(|| label_hint(cluster, &pattern))
                {
                    Some(suggestion) => unknown.with_hint(suggestion),
                    None => unknown,
                }
            }
            SelectionError::Other { message, hint } => CliError::usage(message).with_hint(hint),
        })?;
    Ok(selected.into_iter().map(|index| &hosts[index]).collect())
}

pub(super) fn parse_selection(text: &str) -> Result<HostSelection, CliError> {
    HostSelection::parse(text).map_err(|error| CliError::usage(format!("invalid `--limit`: {error}")))
}

/// Returns a hint if the pattern is the name of a group, role, environment or appliance, as is usual in Ansible.
fn label_hint(cluster: &Cluster, pattern: &HostPattern) -> Option<String> {
    let terms = ["group", "role", "environment", "appliance"].map(|label| format!("{label}={pattern}"));
    let is_valid = |term: &String| HostSelection::parse(term).is_ok_and(|term| term.select_with_pools(cluster).is_ok());
    Some(format!("did you mean `{}`?", terms.into_iter().find(is_valid)?))
}

/// Returns the names of the hosts that `--limit` selects.
pub(super) fn selected_names(cluster: &Cluster, limit: Option<&str>) -> Result<BTreeSet<HostName>, CliError> {
    Ok(matching_hosts(cluster, limit)?
        .into_iter()
        .map(Host::name)
        .cloned()
        .collect_tree())
}

/// Returns the host with this name, in both its declared and its compiled form.
pub(super) fn find_host<'s>(session: &'s Session<'_>, name: &str) -> Result<(&'s Host, &'s CompiledHost), CliError> {
    let declared = session
        .cluster
        .host_index(name)
        .map(|index| &session.cluster.hosts()[index]);
    let host = declared.zip(session.compiled.host(name));
    host.ok_or_else(|| unknown_host_error(&session.cluster, name))
}

/// Returns the index of a host or pool. `name` may also be a pattern that matches exactly one of them.
pub(super) fn resolve_host_index(cluster: &Cluster, name: &str) -> Result<usize, CliError> {
    let mut all = cluster.hosts_and_pools().iter();
    if let Some(index) = all.position(|host| host.name().as_str() == name) {
        return Ok(index);
    }
    let explain = |error| {
        if name.contains('=') {
            error
        } else {
            unknown_host_error(cluster, name)
        }
    };
    let hosts = matching_hosts_and_pools(cluster, Some(name)).map_err(explain)?;
    match hosts.as_slice() {
        [host] => resolve_host_index(cluster, host.name().as_str()),
        _ => {
            let message = format!("`{name}` matches {} hosts, but only one can be explained", hosts.len());
            let names = fold_names(hosts.into_iter().map(Host::name));
            Err(CliError::usage(message).with_hint(format!("choose one of {names}")))
        }
    }
}

/// Returns the error for an unknown host name.
fn unknown_host_error(cluster: &Cluster, name: &str) -> CliError {
    let unknown = error_with_host_list(cluster, &format!("unknown host `{name}`"));
    match cluster.attributes().contains_key(name) {
        true => unknown.with_hint(format!(
            "`{name}` is an attribute; name a host first: `explain HOST {name}`"
        )),
        false => unknown,
    }
}

fn error_with_host_list(cluster: &Cluster, message: &str) -> CliError {
    let names: Vec<&HostName> = cluster.hosts_and_pools().iter().map(Host::name).collect();
    CliError::usage(message).with_hint(format!("choose from {}", fold_names(names)))
}
