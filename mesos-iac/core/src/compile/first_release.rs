//! Compiles catalogs with the resource order of release 0.1.0. A plan saved by that release holds catalog digests,
//! which match only if the resources are in the same order.

use super::compiled::Compiled;
use super::phases::compile_with_effects;
use crate::kinds::first_release_effects;
use crate::model::Cluster;

/// Compiles the hosts that have no errors, with the automatic dependencies of release 0.1.0. In that release, packages
/// did not depend on the configuration files of rpm-based package managers.
pub(crate) fn compile_as_first_release(cluster: &Cluster) -> Option<Compiled> {
    let (compiled, _) = compile_with_effects(cluster, first_release_effects).ok()?;
    Some(compiled)
}
