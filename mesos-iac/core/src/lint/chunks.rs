//! Lints a cluster whose catalogs do not fit into memory together.
//!
//! Rules compare hosts, and a partial view would mislead them: two of three masters have the wrong quorum. The rules
//! therefore see each chunk together with the hosts that have rare roles.

use super::findings::find_all;
use super::{Finding, Findings};
use crate::collect::CollectTree as _;
use crate::compile::{ChunkCompiler, CompiledHost};
use crate::model::Problems;
use crate::model::run::updates::HostUpdates;
use std::collections::{BTreeSet, HashMap, HashSet};

/// Number of hosts in a chunk. Up to this size, the findings equal those of [`check`](super::check).
pub(crate) const CHUNK_HOSTS: usize = 5000;

/// Compiles and lints all hosts and pools, and passes each to `visit` once, in the order of the definition.
pub(crate) fn check_in_chunks<E: From<Problems>>(
    compiler: &ChunkCompiler<'_>,
    chunk_hosts: usize,
    mut visit: impl FnMut(&CompiledHost, Option<&HostUpdates>) -> Result<(), E>,
) -> Result<Findings, E> {
    let cluster = compiler.cluster();
    let (count, shared) = (cluster.hosts_and_pools().len(), shared_hosts(compiler, chunk_hosts / 2));
    let (mut all, mut seen) = (Vec::<Finding>::new(), HashSet::new());
    for start in (0..count).step_by(chunk_hosts) {
        let chunk = start..count.min(start + chunk_hosts);
        let indices: BTreeSet<usize> = chunk.clone().chain(shared.iter().copied()).collect_tree();
        let compiled = compiler.compile(&indices)?;
        let mut found = find_all(cluster, &compiled);
        if start > 0 {
            // A finding about the whole cluster, such as "no host can run this", must hold in each chunk.
            let general = found.extract_if(.., |finding| finding.problem.host.is_none());
            let general: BTreeSet<_> = general.map(|one| (one.lint.name, one.problem.places)).collect_tree();
            all.retain(|one| {
                one.problem.host.is_some() || general.contains(&(one.lint.name, one.problem.places.clone()))
            });
        }
        all.extend(found.into_iter().filter(|finding| seen.insert(finding.to_string())));
        for (index, host) in indices.iter().zip(compiled.hosts_and_pools()) {
            if chunk.contains(index) {
                visit(host, compiled.updates_of(host.name()))?;
            }
        }
    }
    let mut findings = Findings::with_allowances(cluster, all);
    if count > chunk_hosts {
        // Reporting takes quadratic time, so keep only the first findings of each lint.
        let mut counts = HashMap::<&str, usize>::new();
        findings.found.retain(|finding| {
            let count = counts.entry(finding.lint.name).or_default();
            *count += 1;
            *count <= CHUNK_HOSTS
        });
    }
    Ok(findings)
}

/// Returns at most `limit` hosts for all chunks: the smallest classes as a whole, and one host of each other class.
fn shared_hosts(compiler: &ChunkCompiler<'_>, limit: usize) -> Vec<usize> {
    let mut classes: Vec<&Vec<usize>> = compiler.classes.iter().collect();
    // Single hosts come last, because a service with the name of its host gives each host a class of its own.
    classes.sort_by_key(|class| (class.len() == 1, class.len()));
    let mut shared = Vec::new();
    for class in classes {
        let fits = shared.len() + class.len() <= limit - limit / 5;
        shared.extend_from_slice(&class[..if fits { class.len() } else { 1 }]);
    }
    shared.truncate(limit);
    shared
}
