//! Opens the store for `status --from` and `history --from`. This needs no definition that compiles.

use super::args::Selection;
use super::error::CliError;
use super::selection::{matching_hosts_and_pools, parse_selection};
use super::store_access::{SHORT_PATIENCE, StoreArguments};
use crate::model::{Cluster, Host};
use crate::pull::reader::scope::{OpenSelection, Scope};
use crate::pull::reader::{Reader, reports::ReadKeys};
use crate::words::{HostPattern, fold_names};
use std::collections::HashMap;
use std::path::Path;

pub(super) struct StoreSource {
    pub(super) reader: Reader,
    pub(super) keys: ReadKeys,
    pub(super) scope: Scope,
}

impl StoreSource {
    pub(super) fn open(
        arguments: &StoreArguments,
        from: &str,
        machines: &Path,
        cluster: &Cluster,
        selection: &Selection,
    ) -> Result<Self, CliError> {
        let limit = selection.limit.as_deref();
        let (selected, members) = match matching_hosts_and_pools(cluster, limit) {
            Ok(selected) => (selected, None),
            Err(error) => {
                let (pool, pattern) = limit.and_then(|limit| parse_members(cluster, limit)).ok_or(error)?;
                (vec![pool], Some(pattern))
            }
        };
        let access = arguments.open(machines, cluster.name(), SHORT_PATIENCE)?;
        access.check_address(from)?;
        let (keys, reader) = (access.read_keys()?, access.reader);
        let enrolled = reader.site.hosts()?;

        let key_of = |host: &Host| match host.is_pool() {
            true => reader.pool_key(host.name()),
            false => enrolled.get(host.name()).map(|host| host.key),
        };
        let terms = limit.filter(|_| members.is_none()).map(parse_selection).transpose()?;
        let open_selection = terms.and_then(|terms| {
            let hosts = cluster.hosts_and_pools().iter();
            let defined: HashMap<_, _> = hosts.map(|host| (host.name().clone(), key_of(host))).collect();
            let is_open = !terms.is_confined_to(|name| defined.contains_key(name));
            is_open.then_some(OpenSelection { terms, defined })
        });

        let mut scope = Scope {
            members,
            is_whole: limit.is_none(),
            open_selection,
            ..Scope::default()
        };
        for host in selected {
            let name = host.name().clone();
            match (host.pool_limit, enrolled.get(&name)) {
                (Some(at_most), _) if reader.settings.pools.contains_key(&name) => {
                    scope.pools.push((name, at_most as usize));
                }
                (None, Some(host)) => scope.hosts.push((name, host.key)),
                _ => scope.unenrolled.push(name),
            }
        }
        if !scope.is_whole && scope.hosts.is_empty() && scope.pools.is_empty() {
            let message = format!("no selected host is enrolled: {}", fold_names(&scope.unenrolled));
            return Err(CliError::usage(message).with_hint("omit `--from`, update the checkout, or run `enroll`"));
        }
        Ok(Self { reader, keys, scope })
    }
}

/// Parses a pattern for members of one pool, such as `workers.node-7.*`.
fn parse_members<'c>(cluster: &'c Cluster, limit: &str) -> Option<(&'c Host, HostPattern)> {
    let pools = cluster
        .pools()
        .iter()
        .filter(|pool| limit.starts_with(&format!("{}.", pool.name())));
    pools
        .max_by_key(|pool| pool.name().as_str().len())
        .zip(HostPattern::new(limit).ok())
}
