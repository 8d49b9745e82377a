//! Tests the part of a wrapper in the rolling update of the role that it includes.

use super::{AFTER_STORE, Front, ONE_AT_A_TIME, Store, VERSION, format_batches};
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;

const EXTRA: &str = "/etc/front-extra";

#[derive(Role, Clone)]
#[role(name = "front-wrapper")]
#[include(Front(ONE_AT_A_TIME))]
struct Wrapper {
    /// The file from which a command generates a part of the configuration.
    extra: Option<&'static str>,
    has_rules: bool,
}

impl Declares for Wrapper {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(service("exporter").running());
        if let Some(text) = self.extra {
            let source = cx.add(file(EXTRA).content(text));
            let generated = cx.add(command(["generate"]).refresh_only().rerun_on(source));
            cx.add(service("front").restart_on((source, generated)));
        }
        Ok(())
    }

    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::new(MaxUnavailable::Count(3)).health_check(file(EXTRA).absent());
        Ok(self
            .has_rules
            .then(|| update.health_check(file("/etc/front").content("1"))))
    }
}

fn definition(version: &str, extra: Option<&'static str>, has_rules: bool) -> Cluster {
    let members = hosts("h[1-3]").role(Wrapper { extra, has_rules });
    Cluster::new("wrapped")
        .set(VERSION, version)
        .hosts(members)
        .build()
        .unwrap()
}

fn installed(has_rules: bool) -> FakeCluster {
    let mut fake = FakeCluster::new(&definition("1", None, has_rules)).unwrap();
    let run = fake.prepare("*", |system| system.with_command(["generate"], 0)).apply();
    assert_eq!(run.failures(), [""; 0]);
    fake
}

fn hosts_with_extra(fake: &FakeCluster) -> Vec<&'static str> {
    let has_file = |host: &&str| fake.host(host).system().text(EXTRA).is_some();
    ["h1", "h2", "h3"].into_iter().filter(has_file).collect()
}

#[test]
fn file_of_a_wrapper_waits_for_the_turn() {
    let mut fake = installed(false);
    fake.redefine(&definition("1", Some("a"), false))
        .unwrap()
        .pause_after(1)
        .apply();
    assert_eq!(hosts_with_extra(&fake), ["h1"]);
}

#[test]
fn check_of_a_wrapper_stops_the_update_of_its_role() {
    let mut fake = installed(true);
    let run = fake.redefine(&definition("2", None, true)).unwrap().apply();
    assert_eq!(format_batches(&run), "h1|h1");
    assert_eq!(
        ["h1", "h2"].map(|host| fake.host(host).system().text("/etc/front").unwrap()),
        ["1", "1"]
    );
}

#[test]
fn previous_definition_repairs_a_turn_that_was_kept() {
    let mut fake = installed(true);
    fake.redefine(&definition("1", Some("broken"), true))
        .unwrap()
        .keep_failed()
        .apply();
    assert_eq!(hosts_with_extra(&fake), ["h1"]);

    let run = fake.redefine(&definition("1", None, true)).unwrap().apply();
    assert_eq!((run.failures(), hosts_with_extra(&fake)), (vec![], vec![]));
    let changes = run.changes();
    assert!(
        changes.contains(&"h1: restart of service[front]".to_owned()),
        "{changes:?}"
    );
}

#[derive(Role, Clone)]
#[role(name = "store-watcher")]
#[include(Store(ONE_AT_A_TIME))]
#[resource(service("watcher").running())]
struct Watcher;

impl Declares for Watcher {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        Ok(Some((AFTER_STORE.update)()))
    }
}

#[derive(Role, Clone)]
#[role(name = "watcher-wrapper")]
#[include(Watcher)]
struct WatcherWrapper;

impl Declares for WatcherWrapper {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        Ok(Some(
            RollingUpdate::one_at_a_time().health_check(file("/etc/store").content("1")),
        ))
    }
}

#[test]
fn check_of_a_wrapper_stops_an_earlier_role_too() {
    let definition = |version| {
        let cluster = Cluster::new("wrapped").set(VERSION, version);
        cluster.hosts(hosts("h[1-2]").role(WatcherWrapper)).build().unwrap()
    };
    let mut fake = FakeCluster::new(&definition("1")).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);

    assert!(!fake.redefine(&definition("2")).unwrap().apply().failures().is_empty());
    let versions = ["h1", "h2"].map(|host| fake.host(host).system().text("/etc/store").unwrap());
    assert_eq!(versions, ["1", "1"]);
}
