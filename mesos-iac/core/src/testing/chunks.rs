//! Lets the tests of mesos-iac compare the compilation of `publish` with a whole one. Programs must not use it.

use crate::collect::CollectTree as _;
use crate::compile::{ChunkCompiler, CompiledHost};
use crate::lint::Findings;
use crate::lint::chunks::check_in_chunks;
use crate::model::{Cluster, Problems, short_role_name};

/// The result of [`compile_in_chunks`].
#[derive(Debug)]
#[non_exhaustive]
pub struct ChunkedResult {
    /// True if two compilations in chunks both have the catalogs and rolling updates of a whole compilation.
    pub equals_whole: bool,
    /// The findings of the lints.
    pub findings: Findings,
    /// The roles that only `apply` can update, as `HOST ROLE: REASON`.
    pub controlled_roles: Vec<String>,
}

/// Compiles and lints a cluster in chunks of `size` hosts.
///
/// # Errors
/// The compilation in chunks rejects the cluster.
pub fn compile_in_chunks(cluster: &Cluster, size: usize, enrolled: &[&str]) -> Result<ChunkedResult, Problems> {
    let compiler = ChunkCompiler::new(cluster, |name| enrolled.contains(&name.as_str()))?;
    let (mut visited, mut controlled_roles) = (Vec::new(), Vec::new());
    let findings = check_in_chunks(&compiler, size.max(1), |host, updates| {
        for (role, need) in compiler.controlled_roles(host.name(), updates) {
            controlled_roles.push(format!("{} {}: {need}", host.name(), short_role_name(&role)));
        }
        visited.push((host.clone(), updates.cloned()));
        Ok::<(), Problems>(())
    })?;
    let again = compiler.compile(&(0..visited.len()).collect_tree())?;
    let equals_whole = cluster.compile().is_ok_and(|whole| {
        let with_updates = |host: &CompiledHost| (host.clone(), whole.updates_of(host.name()).cloned());
        again == whole && whole.hosts_and_pools().map(with_updates).eq(visited)
    });
    Ok(ChunkedResult {
        equals_whole,
        findings,
        controlled_roles,
    })
}
