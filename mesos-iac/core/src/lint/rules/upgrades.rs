use crate::kinds::{Package, Service};
use crate::lint::LintCx;
use crate::lint_rule;
use crate::model::{Effect, Level, Lint};
use std::any::Any;

/// Lint for a service that is not restarted after an upgrade of its pinned package.
pub static UPGRADE_WITHOUT_RESTART: Lint = Lint {
    name: "upgrade-without-restart",
    level: Level::Warning,
    summary: "a service is not restarted after an upgrade of its pinned package",
    page: include_str!("../pages/upgrade-without-restart.md"),
};

lint_rule!(check_upgrades => [&UPGRADE_WITHOUT_RESTART]);

fn check_upgrades(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for package_entry in host.catalog().resources() {
            let resource: &dyn Any = &*package_entry.resource;
            let Some(package) = resource
                .downcast_ref::<Package>()
                .filter(|package| package.is_present())
            else {
                continue;
            };
            let Some(version) = package.version() else { continue };
            let units = package_entry.resource.behavior().effects().provides;
            for service_entry in host.catalog().resources() {
                let resource: &dyn Any = &*service_entry.resource;
                let Some(service) = resource.downcast_ref::<Service>() else {
                    continue;
                };
                let belongs_to_package = units.contains(&Effect::Unit(service.unit()));
                let restarts = service_entry
                    .refresh_on
                    .iter()
                    .any(|cause| cause.on == package_entry.id);
                if belongs_to_package && service.is_running() == Some(true) && !restarts {
                    let message = format!(
                        "{} is pinned to {version}, but the service is not restarted after an upgrade",
                        package_entry.id
                    );
                    let finding = UPGRADE_WITHOUT_RESTART
                        .finding(message)
                        .on(host.name())
                        .of(&service_entry.id);
                    cx.report(finding.hint("add `.restart_on(…)` to the service, with the package as its argument"));
                }
            }
        }
    }
}
