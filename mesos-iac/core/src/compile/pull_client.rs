//! Finds the resources that would keep a host from pulling. No later release could repair such a host.

use super::compiled::CompiledHost;
use crate::kinds::{Directory, Package, Service};
use crate::model::{Code, Effect, Problem, Resource};
use crate::words::AbsPath;
use std::any::Any;
use std::path::Path;

const UNITS: [&str; 4] = [
    "mesos-iac-pull.timer",
    "mesos-iac-pull.service",
    "mesos-iac-pull-rescue.service",
    "mesos-iac-pull-farewell.service",
];
const STATE: &str = "/var/lib/mesos-iac";

/// Files that `enroll` writes. Replacing one of them can mask a unit.
const OWN_FILES: [&str; 5] = [
    "/etc/systemd/system/mesos-iac-pull.timer",
    "/etc/systemd/system/mesos-iac-pull.service",
    "/etc/systemd/system/mesos-iac-pull-rescue.service",
    "/etc/systemd/system/mesos-iac-pull-farewell.service",
    "/etc/systemd/system/timers.target.wants/mesos-iac-pull.timer",
];

/// Paths that a definition may manage, but not remove.
const NEEDED_PATHS: [&str; 3] = [STATE, "/usr/bin/curl", "/bin/curl"];

/// Packages with the program `curl`. On rpm systems, either replaces the other.
const CURL_PACKAGES: [&str; 2] = ["curl", "curl-minimal"];

#[cfg(feature = "controller")]
impl super::Compiled {
    /// Returns the resources that would keep an enrolled host from pulling. Each compilation checks the pools.
    pub(crate) fn find_harm_to_clients(
        &self,
        is_enrolled: impl Fn(&crate::words::HostName) -> bool,
    ) -> crate::model::Problems {
        let mut problems = crate::model::Problems::new();
        let enrolled = self.hosts.iter().filter(|host| is_enrolled(host.name()));
        problems.extend(enrolled.flat_map(find_harm_to_client));
        problems
    }
}

pub(super) fn find_harm_to_client(host: &CompiledHost) -> Vec<Problem> {
    let catalog = &host.catalog;
    let mut packages = catalog.all::<Package>();
    let installs_curl = packages.any(|(_, package)| package.is_present() && is_curl(package.name()));
    let problems = catalog.resources().filter_map(|entry| {
        let mut variants = catalog.variants(entry).into_iter();
        let harm = variants.find_map(|(_, resource)| describe_harm(resource, installs_curl))?;
        let declaration = host.provenance.declared.get(&entry.id)?;
        let message = format!("role {} {harm}, which the host needs to pull", declaration.role);
        let hint =
            "change the resource, or leave it out with `.without(…)`; `pause` and `enroll --remove` stop pulling";
        let problem = Problem::new(Code::StopsPulling, message).on(host.name()).of(&entry.id);
        Some(problem.at("declared", declaration.at.clone()).hint(hint))
    });
    problems.collect()
}

fn is_curl(package: &str) -> bool {
    CURL_PACKAGES.contains(&package.split(':').next().unwrap_or(package))
}

fn describe_harm(resource: &dyn Resource, installs_curl: bool) -> Option<String> {
    let (any, effects): (&dyn Any, _) = (resource, resource.behavior().effects());
    if let Some(service) = any.downcast_ref::<Service>() {
        // A service owns a path only if it is masked.
        let is_masked = effects.writes.iter().any(|effect| matches!(effect, Effect::Path(_)));
        let verb = match (service.is_running(), service.is_enabled()) {
            _ if is_masked => "masks",
            (Some(false), _) => "stops",
            (_, Some(false)) => "disables",
            _ => return None,
        };
        let unit = service.unit();
        return UNITS.contains(&unit.as_str()).then(|| format!("{verb} {unit}"));
    }
    let directory = any.downcast_ref::<Directory>();
    let removal = effects.reads.iter().find_map(|effect| match effect {
        Effect::Entries(top) => find_removed_path(top, |name| directory.is_some_and(|own| own.keeps(name))),
        _ => None,
    });
    removal.or_else(|| {
        effects.writes.iter().find_map(|effect| match effect {
            Effect::Package(name) if effects.removes && is_curl(name) && !installs_curl => {
                Some("removes curl".to_owned())
            }
            Effect::Path(path) if effects.removes => find_removed_path(path, |_| false),
            Effect::Path(path) | Effect::FilePart(path, _) if OWN_FILES.contains(&path.as_str()) => {
                Some(format!("changes {path}"))
            }
            _ => None,
        })
    })
}

/// Describes a needed path that is lost if `top` keeps only some of its entries.
fn find_removed_path(top: &AbsPath, keeps: impl Fn(&str) -> bool) -> Option<String> {
    let is_removed = |path: &&str| {
        let below = Path::new(path).strip_prefix(top.as_path());
        below.is_ok_and(|below| below.iter().next().is_none_or(|name| !keeps(&name.to_string_lossy())))
    };
    let path = match top.as_path().starts_with(STATE) {
        true => top.as_str(),
        false => OWN_FILES.into_iter().chain(NEEDED_PATHS).find(is_removed)?,
    };
    Some(format!("removes {path}"))
}
