//! Tests that a run succeeds only if its services still run, and have passed their checks.

use super::removals::FakeDatabase;
use crate::compile::catalogs::compile;
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeHost;
use serde::{Deserialize, Serialize};

/// A custom kind with side effects: its change stops a unit, and its restart loses the database.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "test.side-effects", key = name)]
pub(super) struct Careless {
    /// Name of the unit to stop.
    pub(super) name: String,
}

impl Restart for Careless {}

impl Converge for Careless {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        diff.compare(
            "running",
            Some(system.unit(&self.name)?.active == "active"),
            Some(false),
        );
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        Ok(system.control_unit(&self.name, UnitAction::Stop)?)
    }

    fn refresh(&self, system: &dyn System, _: RefreshAction) -> Result<Refreshed> {
        system.remove(&FakeDatabase::shop().path())?;
        Ok(Refreshed::Done)
    }
}

fn careless() -> Careless {
    Careless {
        name: "app.service".to_owned(),
    }
}

#[track_caller]
fn assert_run_fails(recipe: fn(&mut Cx<'_>), message: &str) {
    let compiled = compile(recipe);
    let mut host = FakeHost::new(&compiled.hosts[0]);
    assert_eq!(host.converge(&compiled.hosts[0]).failed, 1);
    let events = format!("{:?}", host.events());
    assert!(events.contains(message), "{events}");
}

#[test]
fn service_that_a_later_change_stops_fails_the_run() {
    let recipe = |cx: &mut Cx<'_>| {
        let app = cx.add(service("app").running());
        cx.add(careless().after(app));
    };
    assert_run_fails(recipe, "app.service ended during the run");
}

#[test]
fn object_that_a_restart_loses_fails_the_run() {
    let recipe = |cx: &mut Cx<'_>| {
        let config = cx.add(file("/srv/config").content("new"));
        let server = cx.add(careless().restart_on(config));
        cx.add(FakeDatabase::shop().after(server));
    };
    assert_run_fails(recipe, "exists is absent, expected yes");
}

#[test]
fn restart_stays_pending_until_its_check_passes() {
    let compiled = compile(|cx| {
        let config = cx.add(file("/etc/app.conf").content("new"));
        let app = cx.add(service("app").running().restart_on(config));
        cx.add(service("other").running().restart_on(config));
        cx.add(assertion("it is repaired").file_absent("/override").after(app));
    });
    let definition = &compiled.hosts[0];
    let (mut host, obstacle) = (FakeHost::new(definition), AbsPath::new("/override").unwrap());
    host.system().write_file(&obstacle, &FileWrite::new(b"")).unwrap();
    assert_eq!(host.converge(definition).failed, 1);
    host.system().remove(&obstacle).unwrap();
    for restarts in [1, 0] {
        let summary = host.converge(definition);
        assert_eq!((summary.is_success(), summary.refreshed), (true, restarts));
    }
}
