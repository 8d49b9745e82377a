//! Compiles catalogs with the resource order of release 0.1.0. A plan saved by that release holds catalog digests,
//! which match only if the resources are in the same order.

use super::compiled::Compiled;
use super::phases::compile_with_effects;
use crate::kinds::{Package, YumRepository};
use crate::model::{Cluster, Effect, Effects, RPM_CONFIG_DIRECTORIES, RPM_CONFIG_FILES, Resource};

/// Compiles the hosts that have no errors, with the automatic dependencies of release 0.1.0. In that release, packages
/// did not depend on the configuration files of rpm-based package managers.
pub(crate) fn compile_as_first_release(cluster: &Cluster) -> Option<Compiled> {
    let (compiled, _) = compile_with_effects(cluster, first_release_effects).ok()?;
    Some(compiled)
}

fn first_release_effects(resource: &dyn Resource) -> Effects {
    let mut effects = resource.behavior().effects();
    let resource: &dyn std::any::Any = resource;
    if resource.downcast_ref::<YumRepository>().is_some() {
        effects.reads.clear();
    }
    if let Some(package) = resource.downcast_ref::<Package>() {
        effects.reads.retain(|effect| match effect {
            Effect::Tree(path) => !RPM_CONFIG_DIRECTORIES.contains(&path.as_str()),
            Effect::Path(path) => !RPM_CONFIG_FILES.contains(&path.as_str()),
            _ => true,
        });
        let settings = format!("/etc/sysconfig/{}", package.name());
        let is_settings = |effect: &Effect| matches!(effect, Effect::Path(path) if path.as_str() == settings);
        // Today a package provides `/etc/sysconfig/NAME` by default, but in release 0.1.0 it did not. Remove only one
        // occurrence of the path. Any second occurrence comes from an explicit `.provides_path(…)` and must stay.
        if let Some(index) = effects.provides.iter().position(is_settings) {
            effects.provides.remove(index);
        }
    }
    effects
}
