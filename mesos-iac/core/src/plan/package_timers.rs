//! Finds the timers of packages that are enabled, but do not run. Packages cannot start units during a run.

use crate::kinds::{Package, Service};
use crate::model::{Catalog, ReadSystem};
use crate::words::AbsPath;

pub(crate) fn list_enabled_timers(system: &dyn ReadSystem) -> Vec<String> {
    let directory = AbsPath::new("/etc/systemd/system/timers.target.wants")
        .ok()
        .filter(|_| !system.is_simulated());
    directory.and_then(|path| system.list(&path).ok()?).unwrap_or_default()
}

/// Returns whether a timer waits for the next boot, although the definition does not decide about it or its job.
pub(crate) fn is_idle_timer(timer: &str, catalog: &Catalog, system: &dyn ReadSystem) -> bool {
    let job = timer.replace(".timer", ".service");
    let decides = |service: &Service| match service.is_running() {
        Some(runs) => service.unit() == timer || !runs && service.unit() == job,
        None => false,
    };

    !catalog.all::<Service>().any(|(_, service)| decides(service))
        && system
            .unit(timer)
            .is_ok_and(|state| state.active == "inactive" && state.file_state == "enabled")
}

/// Returns a note for each idle timer of a declared Debian package.
pub(crate) fn describe_idle_timers(catalog: &Catalog, system: &dyn ReadSystem) -> Vec<String> {
    let mut timers = catalog
        .all::<Package>()
        .next()
        .map(|_| list_enabled_timers(system))
        .unwrap_or_default();
    timers.retain(|timer| {
        is_idle_timer(timer, catalog, system)
            && matches!(system.unit_details(timer), Ok(Some(details)) if !details.fails_condition)
    });

    let mut notes = Vec::new();
    for (_, package) in catalog.all::<Package>().filter(|_| !timers.is_empty()) {
        let list = AbsPath::new(format!("/var/lib/dpkg/info/{}.list", package.name())).ok();
        let list = list.and_then(|path| system.read(&path).ok()?).unwrap_or_default();
        let list = String::from_utf8_lossy(&list);

        for timer in timers.iter().filter(|timer| list.contains(&format!("/{timer}\n"))) {
            notes.push(format!(
                "package[{}]: {timer} is enabled, but does not run; run `systemctl start {timer}`",
                package.name()
            ));
        }
    }
    notes
}
