use super::error::CliError;
use super::session::Session;
use crate::compile::CompiledHost;
use crate::model::{Cluster, Host};
use crate::words::{HostName, HostPattern, fold_names};
use std::collections::BTreeSet;

/// Returns the compiled hosts that `--limit` selects.
pub(super) fn select_compiled_hosts<'s>(
    session: &'s Session<'_>,
    limit: Option<&str>,
) -> Result<Vec<&'s CompiledHost>, CliError> {
    let selected = matching_hosts(&session.cluster, limit)?;
    let selected: BTreeSet<&HostName> = selected.into_iter().map(Host::name).collect();
    let hosts = session.compiled.hosts.iter();
    Ok(hosts.filter(|host| selected.contains(host.name())).collect())
}

/// Returns the hosts that `--limit` selects, in the order of the definition. Returns all hosts if `limit` is `None`.
pub(super) fn matching_hosts<'c>(cluster: &'c Cluster, limit: Option<&str>) -> Result<Vec<&'c Host>, CliError> {
    let hosts = cluster.hosts();
    let Some(limit) = limit else {
        return Ok(hosts.iter().collect());
    };
    let mut patterns = Vec::new();
    for text in split_patterns(limit) {
        let pattern = HostPattern::new(text).map_err(|error| CliError::usage(format!("invalid `--limit`: {error}")))?;
        if !hosts.iter().any(|host| pattern.matches(host.name())) {
            let unknown = error_with_host_list(cluster, &format!("`{text}` matches no host"));
            let suggestion = pattern.meant_as_classes(hosts.iter().map(Host::name));
            return Err(match suggestion {
                Some(suggestion) => unknown.with_hint(suggestion),
                None => unknown,
            });
        }
        patterns.push(pattern);
    }
    let selected = |host: &&Host| patterns.iter().any(|pattern| pattern.matches(host.name()));
    Ok(hosts.iter().filter(selected).collect())
}

/// Returns the names of the hosts that `--limit` selects.
pub(super) fn selected_names(cluster: &Cluster, limit: Option<&str>) -> Result<BTreeSet<HostName>, CliError> {
    Ok(matching_hosts(cluster, limit)?
        .into_iter()
        .map(Host::name)
        .cloned()
        .collect())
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

/// Returns the index of a host in the definition. `name` may also be a pattern that matches exactly one host.
pub(super) fn resolve_host_index(cluster: &Cluster, name: &str) -> Result<usize, CliError> {
    if let Some(index) = cluster.host_index(name) {
        return Ok(index);
    }
    let hosts = matching_hosts(cluster, Some(name)).map_err(|_| unknown_host_error(cluster, name))?;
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
    let names: Vec<&HostName> = cluster.hosts().iter().map(Host::name).collect();
    CliError::usage(message).with_hint(format!("choose from {}", fold_names(names)))
}

/// Splits a list of host patterns at the commas outside of brackets: `a[1,3],b` has two patterns.
pub(super) fn split_patterns(text: &str) -> Vec<&str> {
    let mut parts = Vec::new();
    let (mut start, mut depth) = (0, 0_usize);
    for (index, c) in text.char_indices() {
        match c {
            '[' => depth += 1,
            ']' => depth = depth.saturating_sub(1),
            ',' if depth == 0 => {
                parts.push(text[start..index].trim());
                start = index + 1;
            }
            _ => {}
        }
    }
    parts.push(text[start..].trim());
    parts
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn split_keeps_commas_in_brackets() {
        assert_eq!(split_patterns("a[1,3],b-*, c"), ["a[1,3]", "b-*", "c"]);
        assert_eq!(split_patterns("a"), ["a"]);
    }
}
