//! The automatic dependencies that packages and repositories had in release 0.1.0.

use super::{Package, YumRepository};
use crate::kinds::prelude::*;
use crate::model::{RPM_CONFIG_DIRECTORIES, RPM_CONFIG_FILES};

/// Returns the effects of a resource in release 0.1.0.
pub(crate) fn first_release_effects(resource: &dyn Resource) -> Effects {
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
