//! Tests rolling updates on fake hosts and in sandboxes. An update consists of turns. In each turn, one host updates
//! one role.

mod environments;
mod followers;
mod leaders;
mod reverts;
mod wrappers;

use crate::support::Lab;
use mesos_iac::converge::{Event, Outcome, RefreshOutcome, TurnOutcome};
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;
use mesos_iac::testing::{FakeCluster, FakeRun};
use proptest::prelude::{ProptestConfig, any, proptest};
use proptest::{collection, option};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

const VERSION: Key<String> = Key::new("rolling_version");
const BROKEN_VERSION: &str = "broken";

/// Settings of a test role: its rolling update, and a function that declares additional resources.
#[derive(Debug, Clone, Copy)]
struct RoleSettings {
    update: fn() -> RollingUpdate,
    extra: fn(&mut Cx<'_>),
}

impl PartialEq for RoleSettings {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

const fn settings_with_update(update: fn() -> RollingUpdate) -> RoleSettings {
    RoleSettings { update, extra: |_| {} }
}

const ONE_AT_A_TIME: RoleSettings = settings_with_update(RollingUpdate::one_at_a_time);
const TWO_AT_A_TIME: RoleSettings = settings_with_update(|| RollingUpdate::new(MaxUnavailable::Count(2)));
const CANARY: RoleSettings = settings_with_update(|| RollingUpdate::one_at_a_time().then(MaxUnavailable::Percent(50)));
const QUORUM: RoleSettings = settings_with_update(|| {
    RollingUpdate::new(MaxUnavailable::OneWithQuorum).leader_last(file("/leader").content("yes"))
});
const AFTER_STORE: RoleSettings = settings_with_update(|| RollingUpdate::one_at_a_time().after::<Store>());

/// Defines a role with a service. The role's health check fails if the version is [`BROKEN_VERSION`], or if the file
/// `/sick` exists.
macro_rules! daemon {
    ($role:ident, $name:literal) => {
        #[derive(Role, Clone)]
        #[role(name = $name)]
        struct $role(RoleSettings);

        impl Declares for $role {
            fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
                let works = file(concat!("/etc/", $name, ".works")).content("true");
                let update = (self.0.update)()
                    .health_check(HostCheck::unit($name))
                    .health_check(works);
                Ok(Some(update.health_check(file("/sick").absent())))
            }

            fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
                let version = cx.get(VERSION)?;
                cx.add(file(concat!("/etc/", $name, ".works")).content((version != BROKEN_VERSION).to_string()));
                let config = cx.add(file(concat!("/etc/", $name)).content(version));
                cx.add(service($name).running().restart_on(config));
                (self.0.extra)(cx);
                Ok(())
            }
        }
    };
}

daemon!(Front, "front");
daemon!(Store, "store");

#[derive(Role, Clone)]
#[role(name = "front-proxy")]
struct Proxy;

impl Declares for Proxy {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let mut servers = Vec::new();
        for front in cx.hosts_with::<Front>() {
            let server = |state| file(format!("/etc/{}", front.name())).content(state);
            servers.push(cx.add(server("ready")));
            cx.during_update_of::<Front>(&front, server("drained"))?;
        }
        cx.add(service("proxy").running().reload_on(servers));
        Ok(())
    }
}

/// Fake cluster with the hosts `h1`, `h2` … behind the proxy host `lb`.
struct FakeSite {
    fake: FakeCluster,
    size: usize,
    front: RoleSettings,
    store: Option<RoleSettings>,
}

fn site_definition(size: usize, front: RoleSettings, store: Option<RoleSettings>, version: &str) -> Cluster {
    let mut servers = hosts(&format!("h[1-{size}]")).role(Front(front));
    if let Some(store) = store {
        servers = servers.role(Store(store));
    }
    let cluster = Cluster::new("site").set(VERSION, version);
    cluster.hosts(host("lb").role(Proxy)).hosts(servers).build().unwrap()
}

impl FakeSite {
    fn new(size: usize, front: RoleSettings) -> Self {
        Self::with_store(size, front, None)
    }

    fn with_store(size: usize, front: RoleSettings, store: Option<RoleSettings>) -> Self {
        let mut fake = FakeCluster::new(&site_definition(size, front, store, "1")).unwrap();
        let run = fake.apply();
        assert_eq!((run.failures(), format_batches(&run)), (vec![], String::new()));
        Self {
            fake,
            size,
            front,
            store,
        }
    }

    fn set_version(&mut self, version: &str) -> &mut FakeCluster {
        self.fake
            .redefine(&site_definition(self.size, self.front, self.store, version))
            .unwrap()
    }

    fn write_file(&mut self, hosts: &str, path: &str, text: &str) {
        self.fake
            .prepare(hosts, |system| system.with_file(&AbsPath::new(path).unwrap(), text));
    }

    fn drained_hosts(&self) -> String {
        let is_drained =
            |host: &String| self.fake.host("lb").system().text(&format!("/etc/{host}")).unwrap() == "drained";
        (1..=self.size)
            .map(|number| format!("h{number}"))
            .filter(is_drained)
            .collect::<Vec<_>>()
            .join(" ")
    }
}

/// Returns the hosts in the order in which the run updated them, or in which the plan would update them. `|` separates
/// batches, as in `h1|h2 h3`.
fn format_batches(run: &FakeRun) -> String {
    let turns = run.events().iter().filter_map(|(host, event)| match event {
        Event::TurnStarted(turn) => Some(((&turn.role, turn.batch), host.as_str())),
        Event::TurnPlanned(turn) => Some(((&turn.role, turn.batch), host.as_str())),
        _ => None,
    });
    let turns = turns.collect::<Vec<_>>();
    let batches = turns.chunk_by(|one, next| one.0 == next.0);
    batches
        .map(|batch| batch.iter().map(|turn| turn.1).collect::<Vec<_>>().join(" "))
        .collect::<Vec<_>>()
        .join("|")
}

/// Returns the outcome of the last turn that `host` took in a rolling update.
fn last_turn_outcome(run: &FakeRun, host: &str) -> TurnOutcome {
    let outcome = run.events().iter().rev().find_map(|(name, event)| match event {
        Event::TurnFinished(result) if name.as_str() == host => Some(result.outcome.clone()),
        _ => None,
    });
    outcome.unwrap()
}

#[track_caller]
fn assert_turn_stopped(run: &FakeRun, host: &str, text: &str) {
    let outcome = last_turn_outcome(run, host);
    assert!(
        matches!(&outcome, TurnOutcome::Stopped(reason) if reason.contains(text)),
        "{outcome:?}"
    );
    assert!(!run.summary(host).unwrap().is_success());
}

#[test]
fn canary_precedes_larger_batches_as_planned() {
    let mut site = FakeSite::new(5, CANARY);
    assert_eq!(format_batches(&site.set_version("2").plan()), "h1|h2 h3|h4 h5");
    assert_eq!(format_batches(&site.fake.apply()), "h1|h2 h3|h4 h5");
    let again = site.fake.apply();
    assert_eq!((again.changes(), format_batches(&again)), (vec![], String::new()));
}

fn notes(run: &FakeRun) -> String {
    let notes = run.events().iter().filter_map(|(_, event)| match event {
        Event::Noted(text) => Some(text.as_str()),
        _ => None,
    });
    notes.collect()
}

#[test]
fn failed_precondition_spares_all_hosts() {
    let update = || RollingUpdate::one_at_a_time().precondition(file("/busy").absent());
    let mut site = FakeSite::new(3, settings_with_update(update));
    site.write_file("h3", "/busy", "");
    assert!(notes(&site.set_version("2").plan()).contains("`apply` would not update front"));
    let run = site.fake.apply();
    assert_eq!(
        (format_batches(&run), site.drained_hosts()),
        (String::new(), String::new())
    );
    assert!(matches!(last_turn_outcome(&run, "h3"), TurnOutcome::Failed(reason) if reason.contains("/busy")));
}

#[test]
fn failed_install_check_is_repeated_by_the_next_run() {
    let update =
        || (RollingUpdate::one_at_a_time().timeout(Duration::from_millis(1))).install_check(file("/up").content(""));
    let mut fake = FakeCluster::new(&site_definition(1, settings_with_update(update), None, BROKEN_VERSION)).unwrap();
    for _ in 0..2 {
        assert!(
            fake.apply()
                .failures()
                .concat()
                .contains("the installation did not pass its check")
        );
    }
    fake.prepare("h1", |system| system.with_file(&AbsPath::new("/up").unwrap(), ""));
    assert_eq!(fake.apply().failures(), [""; 0]);
}

#[test]
fn excepted_resource_changes_without_a_turn() {
    let settings = RoleSettings {
        update: || RollingUpdate::one_at_a_time().except(resource::<File>("/note")),
        extra: |cx| {
            cx.add(file("/note").content("right"));
        },
    };
    let mut site = FakeSite::new(1, settings);
    site.write_file("h1", "/note", "wrong");
    let run = site.fake.apply();
    assert_eq!((run.changes().len(), format_batches(&run)), (1, String::new()));
}

#[test]
fn plan_mentions_the_effect_of_pruning() {
    let settings = RoleSettings {
        update: || RollingUpdate::one_at_a_time().effect("closes all connections"),
        extra: |cx| {
            cx.add(file("/note").content(""));
        },
    };
    let mut site = FakeSite::new(1, settings);
    site.front.extra = |_| {};
    let expected = "`apply --prune` takes a turn of front, which closes all connections";
    assert_eq!(notes(&site.set_version("1").plan()), expected);
}

#[test]
fn drain_and_hooks_run_before_and_after_update() {
    let steps = || {
        RollingUpdate::one_at_a_time()
            .before_turn(file("/etc/away").content(""))
            .after_turn(file("/etc/away").absent())
    };
    let run = FakeSite::new(2, settings_with_update(steps))
        .set_version("2")
        .limit("h2")
        .apply();
    let switch = ["lb: file[/etc/h2]", "lb: reload of service[proxy]"];
    let turn = [
        "h2: file[/etc/away]",
        "h2: file[/etc/front]",
        "h2: restart of service[front]",
        "h2: file[/etc/away]",
    ];
    assert_eq!(run.changes(), [&switch[..], &turn, &switch].concat());
}

#[test]
fn leader_goes_last_even_in_an_ensemble_of_two() {
    for (size, expected) in [(1, "h1"), (2, "h2|h1"), (3, "h2|h3|h1")] {
        let mut site = FakeSite::new(size, QUORUM);
        site.write_file("h1", "/leader", "yes");
        assert_eq!(format_batches(&site.set_version("2").plan()), expected);
        assert_eq!(format_batches(&site.fake.apply()), expected);
    }
}

#[test]
fn broken_release_never_reaches_a_second_host() {
    let mut site = FakeSite::new(4, CANARY);
    for _ in 0..2 {
        let run = site.set_version(BROKEN_VERSION).keep_failed().apply();
        assert_eq!([format_batches(&run), site.drained_hosts()], ["h1", "h1"]);
        assert!(run.failures()[0].contains("the health check did not pass within 2m"));
        assert_turn_stopped(&run, "h2", "the update of front failed on h1");
    }
    assert_turn_stopped(&site.fake.limit("h2").apply(), "h2", "h1: unfinished update");
    assert_turn_stopped(&site.fake.disconnect("h1").apply(), "h2", "h1: unreachable");
    assert_eq!(site.fake.limit("lb").apply().changes(), [""; 0]);
    assert_eq!(format_batches(&site.set_version("3").apply()), "h1|h2 h3|h4");
    assert_eq!(site.drained_hosts(), "");
}

#[test]
fn interrupted_partial_update_resumes_safely() {
    for only in ["/etc/front", "service[front]", "role=front"] {
        for events in [0, 30, 40, 50, 60, 70] {
            let mut site = FakeSite::with_store(3, QUORUM, Some(ONE_AT_A_TIME));
            site.write_file("h1", "/leader", "yes");
            assert_eq!(format_batches(&site.set_version("2").only(only).plan()), "h2|h3|h1");
            let mut auditor = TurnChecker::default();
            auditor.check_run(&site.fake.only(only).interrupt_after(events).apply(), 1, None);
            let run = site.fake.only(only).apply();
            auditor.check_run(&run, 1, None);
            assert_eq!((run.failures(), site.drained_hosts()), (vec![], String::new()));
            let rest = site.fake.apply().changes();
            assert_eq!(rest.len(), 6, "{rest:?}");
            assert!(rest.iter().all(|change| change.contains("store")), "{rest:?}");
        }
    }
}

#[test]
fn partial_runs_leave_a_broken_host_drained() {
    let mut site = FakeSite::with_store(3, ONE_AT_A_TIME, Some(ONE_AT_A_TIME));
    for (only, turns) in [("role=front", "h1"), ("/etc/front", "h1"), ("role=front-proxy", "")] {
        let run = site.set_version(BROKEN_VERSION).keep_failed().only(only).apply();
        assert_eq!([format_batches(&run), site.drained_hosts()], [turns, "h1"], "{only}");
    }
    site.set_version("2").only("role=store").apply();
    assert_eq!(site.drained_hosts(), "h1");
    let other = site.fake.only("/etc/front").limit("h2").apply();
    assert_turn_stopped(&other, "h2", "h1: unfinished update");
    assert_eq!(format_batches(&site.fake.only("role=front").apply()), "h1|h2|h3");
    assert_eq!(site.drained_hosts(), "");
}

#[test]
fn unhealthy_host_blocks_update_unless_allowed() {
    let mut site = FakeSite::new(3, ONE_AT_A_TIME);
    site.write_file("h3", "/sick", "");
    assert_turn_stopped(&site.set_version("2").limit("h[1-2]").apply(), "h1", "h3: unhealthy");
    assert_eq!(
        format_batches(&site.fake.limit("h[1-2]").allow_down(1).apply()),
        "h1|h2"
    );
}

#[test]
fn allow_down_option_never_risks_the_quorum() {
    let run = |size| {
        FakeSite::new(size, QUORUM)
            .set_version("2")
            .disconnect("h1")
            .allow_down(1)
            .apply()
    };
    assert_turn_stopped(&run(3), "h2", "would lose its quorum");
    assert_eq!(format_batches(&run(5)), "h2|h3|h4|h5");
}

#[test]
fn unhealthy_hosts_are_updated_first_one_by_one() {
    let mut site = FakeSite::new(3, ONE_AT_A_TIME);
    site.write_file("h[2-3]", "/etc/front.works", "false");
    assert_eq!(format_batches(&site.set_version("2").apply()), "h2|h3|h1");
}

#[test]
fn stopped_ensemble_starts_in_a_single_batch() {
    let mut site = FakeSite::new(3, QUORUM);
    for host in ["h1", "h2", "h3"] {
        stop_unit(&site.fake, host, "front.service");
    }
    assert_eq!(format_batches(&site.fake.apply()), "h1 h2 h3");
}

#[test]
fn tolerated_failure_reduces_the_batch_size() {
    let mut site = FakeSite::new(3, TWO_AT_A_TIME);
    site.write_file("h2", "/sick", "");
    assert_eq!(format_batches(&site.set_version("2").apply()), "h2");
    assert_eq!(format_batches(&site.fake.max_failures(1).apply()), "h2|h1|h3");
}

#[test]
fn update_stops_after_too_many_failures() {
    let mut site = FakeSite::new(4, ONE_AT_A_TIME);
    let run = site
        .set_version(BROKEN_VERSION)
        .max_failures(1)
        .allow_down(4)
        .keep_failed()
        .apply();
    assert_eq!([format_batches(&run), site.drained_hosts()], ["h1|h2", "h1 h2"]);
    assert_turn_stopped(&run, "h3", "the update of front failed on h[1-2]");
}

#[test]
fn pause_separates_the_batches() {
    const PAUSE: Duration = Duration::from_millis(200);
    let mut site = FakeSite::new(3, settings_with_update(|| RollingUpdate::one_at_a_time().pause(PAUSE)));
    // A fake host normally skips the pause between batches, but this test needs the pause. As a side effect,
    // `with_real_http` makes the fake host count as a real one.
    let fake = site.set_version("2").prepare("h*", FakeSystem::with_real_http);
    let started = Instant::now();
    let run = fake.apply();
    assert!(started.elapsed() >= 2 * PAUSE);
    let steps = run.events().iter().filter_map(|(_, event)| match event {
        Event::TurnStarted(_) => Some("turn"),
        Event::DrainFinished(_) => Some("restored"),
        Event::Working(phase) if phase == "pausing for 200ms between batches" => Some("pause"),
        _ => None,
    });
    let expected = "turn restored pause turn restored pause turn restored";
    assert_eq!(steps.collect::<Vec<_>>().join(" "), expected);
}

/// Role whose health check is a unit.
#[derive(Role, Clone)]
#[role(name = "described")]
struct CheckedByUnit;

impl Declares for CheckedByUnit {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::new(MaxUnavailable::Count(2));
        Ok(Some(update.health_check(HostCheck::unit("gate"))))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file("/etc/version").content(cx.get(VERSION)?));
        Ok(())
    }
}

#[test]
fn unit_serves_as_the_health_check() {
    let cluster = |version: &str| {
        let cluster = Cluster::new("described").set(VERSION, version);
        cluster.hosts(hosts("h[1-3]").role(CheckedByUnit)).build().unwrap()
    };
    let mut fake = installed_cluster(&cluster("1"));
    fake.prepare("h*", |system| {
        system.control_unit("gate.service", UnitAction::Start).unwrap();
        system
    });
    assert_eq!(
        format_batches(&fake.redefine(&cluster("2")).unwrap().apply()),
        "h1 h2|h3"
    );
    stop_unit(&fake, "h2", "gate.service");
    let run = fake.redefine(&cluster("3")).unwrap().apply();
    assert!(run.failures()[0].contains("gate.service is inactive"), "{run:?}");
    assert_turn_stopped(&run, "h1", "the update of described failed on h2");
}

#[test]
fn host_is_not_updated_if_its_drain_fails() {
    let mut site = FakeSite::new(2, ONE_AT_A_TIME);
    let unreachable = site.set_version("2").disconnect("lb").apply();
    site.fake.prepare("lb", |system| system.failing_at(1));
    for run in [unreachable, site.fake.apply()] {
        let reason = "the drain on lb failed, so the role was not changed";
        assert_eq!(last_turn_outcome(&run, "h1"), TurnOutcome::Failed(reason.into()));
        assert_eq!([format_batches(&run), site.drained_hosts()], ["", ""]);
    }
}

#[test]
fn update_fails_if_drain_cannot_be_ended() {
    let mut site = FakeSite::new(1, ONE_AT_A_TIME);
    // The load balancer `lb` drains `h1` with two changes: it writes a file and reloads its service. The third change
    // on `lb` is the first step of ending the drain, so make that change fail.
    let run = site
        .set_version("2")
        .prepare("lb", |system| system.failing_at(3))
        .limit("h1")
        .apply();
    assert_eq!(
        last_turn_outcome(&run, "h1"),
        TurnOutcome::Failed("the drain on lb could not be ended".into())
    );
    assert_eq!([format_batches(&site.fake.apply()), site.drained_hosts()], ["", ""]);
}

#[test]
fn next_run_retries_reload_of_unselected_proxy() {
    let mut site = FakeSite::new(1, ONE_AT_A_TIME);
    let fake = site.set_version("2").prepare("lb", |system| system.failing_at(4));
    assert!(!fake.limit("h1").apply().failures().is_empty());
    assert_eq!(
        fake.limit("h1").apply().changes(),
        ["lb: file[/etc/h1]", "lb: reload of service[proxy]"]
    );
}

#[test]
fn peers_are_contacted_only_if_update_is_needed() {
    let mut site = FakeSite::new(2, ONE_AT_A_TIME);
    assert_eq!(site.fake.limit("h1").apply().summary("h2"), None);
    assert!(site.set_version("2").limit("h1").apply().summary("h2").is_some());
}

/// Role that has no service or health check of its own. The [`RoleSettings`] provides the resources and the rolling
/// update.
#[derive(Role, Clone)]
#[role(name = "bare")]
struct MinimalRole(RoleSettings);

impl Declares for MinimalRole {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        Ok(Some((self.0.update)()))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        (self.0.extra)(cx);
        Ok(())
    }
}

/// Returns a cluster of three hosts behind the proxy `lb`. `extra` declares the resources of the proxy.
fn cluster_behind_proxy(extra: fn(&mut Cx<'_>), version: &str) -> Cluster {
    let cluster = Cluster::new("site")
        .set(VERSION, version)
        .hosts(hosts("h[1-3]").role(Front(ONE_AT_A_TIME)));
    cluster
        .hosts(host("lb").role(MinimalRole(RoleSettings { extra, ..ONE_AT_A_TIME })))
        .build()
        .unwrap()
}

/// Declares a drain that all `Front` hosts share. While any of them is being updated, the proxy's file `/etc/mode`
/// contains `update`.
fn declare_shared_drain(cx: &mut Cx<'_>) {
    for front in cx.hosts_with::<Front>() {
        cx.during_update_of::<Front>(&front, file("/etc/mode").content("update"))
            .unwrap();
    }
}

fn declare_proxy_with_shared_drain(cx: &mut Cx<'_>) {
    declare_shared_drain(cx);
    let mode = cx.add(file("/etc/mode").content("normal"));
    cx.add(service("proxy").running().reload_on(mode));
}

fn installed_cluster(cluster: &Cluster) -> FakeCluster {
    let mut fake = FakeCluster::new(cluster).unwrap();
    fake.prepare("*", |system| system.with_command(["assemble"], 0));
    assert_eq!(fake.apply().failures(), [""; 0]);
    fake
}

fn stop_unit(fake: &FakeCluster, host: &str, unit: &str) {
    fake.host(host).system().control_unit(unit, UnitAction::Stop).unwrap();
}

#[test]
fn shared_drain_does_not_increase_batch_size() {
    let mut fake = installed_cluster(&cluster_behind_proxy(declare_proxy_with_shared_drain, "1"));
    // Creating `/sick` makes the health check fail on the hosts `h*`, while their services keep running.
    fake.prepare("h*", |system| system.with_file(&AbsPath::new("/sick").unwrap(), ""));
    fake.redefine(&cluster_behind_proxy(declare_proxy_with_shared_drain, BROKEN_VERSION))
        .unwrap();
    assert_eq!(
        [format_batches(&fake.apply()), format_batches(&fake.apply())],
        ["h1", "h1"]
    );
}

#[test]
fn drain_reloads_proxy_through_a_command() {
    let proxy = |cx: &mut Cx<'_>| {
        declare_shared_drain(cx);
        let mode = cx.add(file("/etc/mode").content("normal"));
        let config = cx.add(command(["assemble"]).refresh_only().rerun_on(mode));
        cx.add(service("proxy").running().reload_on(config));
    };
    let mut fake = installed_cluster(&cluster_behind_proxy(proxy, "1"));
    let changes = fake
        .redefine(&cluster_behind_proxy(proxy, "2"))
        .unwrap()
        .limit("h1")
        .apply()
        .changes();
    assert_eq!(changes[2], "lb: reload of service[proxy]");
    assert_eq!(changes[..3], changes[5..]);
}

#[test]
fn drain_does_not_load_an_incomplete_configuration() {
    let proxy = |cx: &mut Cx<'_>| {
        declare_shared_drain(cx);
        let mode = cx.add(file("/etc/mode").content("normal"));
        let version = cx.get(VERSION).unwrap();
        let pair = ["/etc/cert", "/etc/key"].map(|path| cx.add(file(path).content(version.clone())));
        cx.add(service("proxy").running().reload_on(mode).reload_on(Vec::from(pair)));
    };
    let mut fake = installed_cluster(&cluster_behind_proxy(proxy, "1"));
    // Stop the service on `lb`, so that `lb` is updated first: a load balancer that is down goes before all other
    // hosts. Then make the second change on `lb` fail, which leaves the new certificate next to the old key.
    stop_unit(&fake, "lb", "proxy.service");
    fake.prepare("lb", |system| system.failing_at(2));
    let run = fake
        .redefine(&cluster_behind_proxy(proxy, "2"))
        .unwrap()
        .keep_failed()
        .apply();
    assert_eq!((format_batches(&run).as_str(), run.changes().len()), ("lb", 1));
    assert_eq!(format_batches(&fake.apply()), "lb|h1|h2|h3");
}

#[test]
fn stopped_proxy_is_started_before_its_backends() {
    let mut fake = installed_cluster(&cluster_behind_proxy(declare_proxy_with_shared_drain, "1"));
    stop_unit(&fake, "h1", "front.service");
    stop_unit(&fake, "lb", "proxy.service");
    assert_eq!(format_batches(&fake.apply()), "lb|h1");
}

fn two_minimal_hosts(recipe: RoleSettings, version: &str) -> Cluster {
    let cluster = Cluster::new("pair").set(VERSION, version);
    cluster
        .hosts(hosts("h[1-2]").role(MinimalRole(recipe)))
        .build()
        .unwrap()
}

#[test]
fn host_with_stopped_service_counts_as_unhealthy() {
    let extra = |cx: &mut Cx<'_>| {
        declare_shared_package(cx);
        cx.add(service("app").running());
    };
    let recipe = RoleSettings { extra, ..ONE_AT_A_TIME };
    let mut fake = installed_cluster(&two_minimal_hosts(recipe, "1"));
    stop_unit(&fake, "h2", "app.service");
    fake.redefine(&two_minimal_hosts(recipe, "2")).unwrap();
    assert_turn_stopped(&fake.limit("h1").apply(), "h1", "h2: unhealthy");
    assert_eq!(format_batches(&fake.apply()), "h2|h1");
}

#[test]
fn partly_installed_hosts_are_updated_one_by_one() {
    let recipe = RoleSettings {
        update: || RollingUpdate::one_at_a_time().health_check(file("/etc/app").content("up")),
        extra: |cx| {
            cx.add(file("/etc/app").content("up"));
            declare_shared_package(cx);
        },
    };
    let mut fake = FakeCluster::new(&two_minimal_hosts(recipe, "1")).unwrap();
    assert_eq!(
        fake.prepare("h*", |system| system.failing_at(2))
            .apply()
            .failures()
            .len(),
        2
    );
    assert_eq!(format_batches(&fake.apply()), "h1|h2");
}

#[test]
fn unfinished_role_is_updated_before_other_roles() {
    let mut site = FakeSite::with_store(2, AFTER_STORE, Some(ONE_AT_A_TIME));
    site.set_version(BROKEN_VERSION).keep_failed().apply();
    site.front = ONE_AT_A_TIME;
    assert_eq!(restarted_services(&site.set_version("2").apply())[0], "h1[store]");
}

#[test]
fn pruning_is_done_one_host_at_a_time() {
    for version in ["1", "2"] {
        let mut site = FakeSite::new(
            2,
            RoleSettings {
                extra: declare_shared_package,
                ..ONE_AT_A_TIME
            },
        );
        site.front = ONE_AT_A_TIME;
        let run = site.set_version(version).prune().pause_after(1).apply();
        assert_eq!(format_batches(&run), "h1");
        assert_eq!(["h1", "h2"].map(|host| run.summary(host).unwrap().pruned), [1, 0]);
    }
}

#[test]
fn groups_and_environments_have_separate_limits() {
    let cluster = |version: &str| {
        let named = settings_with_update(|| RollingUpdate::one_at_a_time().group("other"));
        let cluster = Cluster::new("apart").set(VERSION, version);
        cluster
            .environment(attributes_of("live"))
            .environment(attributes_of("test"))
            .hosts(hosts("h[1-2]").role(Front(ONE_AT_A_TIME)).environment("live"))
            .hosts(host("h3").role(Front(named)).environment("live"))
            .hosts(host("h4").role(Front(ONE_AT_A_TIME)).environment("test"))
            .build()
            .unwrap()
    };
    let mut fake = FakeCluster::new(&cluster("1")).unwrap();
    fake.apply();
    assert_eq!(
        format_batches(&fake.redefine(&cluster("2")).unwrap().apply()),
        "h1 h3 h4|h2"
    );
}

#[test]
fn new_member_starts_before_turns_that_need_its_vote() {
    fn declare_members(cx: &mut Cx<'_>, path: &str) -> Handle<File> {
        let members = cx.hosts_with::<Store>();
        let names: Vec<_> = members.iter().map(|it| it.name().to_string()).collect();
        cx.add(file(path).content(names.join(" ")))
    }
    // On the old hosts, each role needs a file that only the turn of the other one changes.
    let front = RoleSettings {
        extra: |cx| {
            declare_members(cx, "/etc/members-of-front");
            cx.add(
                service("front")
                    .running()
                    .after(resource::<File>("/etc/members-of-store")),
            );
        },
        ..ONE_AT_A_TIME
    };
    let store = RoleSettings {
        update: || {
            let update = RollingUpdate::new(MaxUnavailable::OneWithQuorum).after::<Front>();
            update.new_hosts_last()
        },
        extra: |cx| {
            declare_members(cx, "/etc/members-of-store");
            cx.add(
                service("store")
                    .running()
                    .after(resource::<File>("/etc/members-of-front")),
            );
        },
    };
    let cluster = |names| {
        let members = hosts(names).role(Front(front)).role(Store(store));
        Cluster::new("replacement")
            .set(VERSION, "1")
            .hosts(members)
            .build()
            .unwrap()
    };
    let mut fake = FakeCluster::new(&cluster("h[1-3]")).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);

    let run = fake.redefine(&cluster("h[1,3,5]")).unwrap().apply();
    assert_eq!(run.failures(), [""; 0]);
    assert_eq!(format_batches(&run), "h5|h1|h1|h3|h3");
    assert_eq!(fake.apply().changes(), [""; 0]);
}

#[test]
fn saved_plan_can_be_paused_and_continued() {
    let lab = Lab::of_cluster("ordinary");
    let run = |line: &str, release: u8| {
        let line = format!("{line} --sandbox hosts --set ordinary.case=release-{release}");
        lab.run(&line.split(' ').collect::<Vec<_>>())
    };
    run("apply", 0).expect(0);
    run("plan -o plan.json", 1).expect(0);
    run("apply plan.json --pause-after 1", 1).expect(3);
    run("apply plan.json --detailed-exitcode", 1).expect(2);
    run("plan --detailed-exitcode", 1).expect(0);
    run("apply --no-rolling --pause-after 1", 2).expect(1);
    for (line, release, has_turns) in [
        ("apply --no-rolling --format json", 2, false),
        ("apply --format json", 3, true),
    ] {
        assert_eq!(run(line, release).expect(0).stdout.contains("TurnStarted"), has_turns);
    }
}

#[test]
fn paused_update_continues_in_the_next_run() {
    let mut site = FakeSite::new(5, TWO_AT_A_TIME);
    let run = site.set_version("2").pause_after(1).apply();
    assert_eq!([format_batches(&run), site.drained_hosts()], ["h1 h2", ""]);
    assert_eq!(last_turn_outcome(&run, "h3"), TurnOutcome::Paused);
    assert_eq!(format_batches(&site.fake.apply()), "h3 h4|h5");
}

#[test]
#[should_panic(expected = "invalid number of batches 0: expected 1 or more")]
fn fake_cluster_rejects_pause_after_zero_batches() {
    FakeSite::new(1, ONE_AT_A_TIME).fake.pause_after(0);
}

fn declare_shared_package(cx: &mut Cx<'_>) {
    cx.add(package(format!("runtime-{}", cx.get(VERSION).unwrap())));
}

fn restarted_services(run: &FakeRun) -> Vec<String> {
    let restarts = run.changes().into_iter().filter(|line| line.contains("restart"));
    restarts.map(|line| line.replace(": restart of service", "")).collect()
}

#[test]
fn plan_shows_roles_in_update_order() {
    let run = FakeSite::with_store(1, AFTER_STORE, Some(ONE_AT_A_TIME))
        .set_version("2")
        .plan();
    let roles = run.events().iter().filter_map(|(_, event)| match event {
        Event::TurnPlanned(turn) => Some(turn.role.as_str()),
        _ => None,
    });
    assert_eq!(roles.collect::<Vec<_>>(), ["store", "front"]);
}

#[test]
fn roles_with_a_shared_package_keep_their_order() {
    let sharing = |recipe| RoleSettings {
        extra: declare_shared_package,
        ..recipe
    };
    let mut site = FakeSite::with_store(2, sharing(AFTER_STORE), Some(sharing(ONE_AT_A_TIME)));
    assert_eq!(
        restarted_services(&site.set_version("2").apply()),
        ["h1[store]", "h2[store]", "h1[front]", "h2[front]"]
    );
    let run = site.set_version(BROKEN_VERSION).apply();
    assert_eq!(restarted_services(&run), ["h1[store]"]);
    assert_turn_stopped(&run, "h1", "the update of store failed on h1");
}

#[test]
fn interrupted_install_needs_no_rolling_update() {
    // Install the version that fails its health check. This simulates a new ZooKeeper server, which is unhealthy until
    // its ensemble has a majority.
    let cluster = site_definition(3, QUORUM, None, BROKEN_VERSION);
    for events in 1..30 {
        let mut fake = FakeCluster::new(&cluster).unwrap();
        fake.interrupt_after(events).apply();
        let run = fake.apply();
        assert_eq!(
            (run.failures(), format_batches(&run)),
            (vec![], String::new()),
            "{events}"
        );
    }
}

#[test]
fn running_hosts_get_rolling_update_on_first_run() {
    let mut fake = FakeCluster::new(&site_definition(2, ONE_AT_A_TIME, None, "1")).unwrap();
    fake.prepare("h*", |system| {
        system.control_unit("front.service", UnitAction::Start).unwrap();
        system.with_file(&AbsPath::new("/etc/front.works").unwrap(), "true")
    });
    assert_eq!(format_batches(&fake.apply()), "h1|h2");
}

/// Role that exposes the installed version of [`Front`] to other hosts. The version is the content of `/etc/front`.
#[derive(Role, Clone)]
#[role(name = "version-source")]
struct VersionSource;

#[derive(Debug, Clone)]
struct InstalledVersion(Observed<String>);

impl Endpoint for InstalledVersion {}

impl Declares for VersionSource {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let version = cx.observe(content_of("/etc/front"))?;
        cx.expose(InstalledVersion(version));
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

#[test]
fn values_shared_during_update_cause_no_deadlock() {
    let extra = |cx: &mut Cx<'_>| {
        for (source, InstalledVersion(version)) in cx.endpoints() {
            cx.add(file(format!("/etc/seen-{}", source.name())).content(version));
        }
    };
    for (is_mutual, expected) in [(false, "h2|h1"), (true, "h1|h2|h1")] {
        let cluster = |version: &str| {
            let first = if is_mutual {
                host("h1").role(VersionSource)
            } else {
                host("h1")
            };
            let cluster = Cluster::new("mesh")
                .set(VERSION, version)
                .role(Front(RoleSettings { extra, ..QUORUM }));
            cluster
                .hosts(first)
                .hosts(host("h2").role(VersionSource))
                .build()
                .unwrap()
        };
        let mut fake = FakeCluster::new(&cluster("1")).unwrap();
        fake.prepare("h2", |system| {
            system.with_file(&AbsPath::new("/leader").unwrap(), "yes")
        })
        .apply();
        assert_eq!(format_batches(&fake.redefine(&cluster("2")).unwrap().apply()), expected);
        assert_eq!(fake.host("h1").system().text("/etc/seen-h2").unwrap(), "2");
    }
}

#[test]
fn check_rejects_invalid_settings() {
    fn declare_drain(cx: &mut Cx<'_>, path: &str, content: &str) {
        cx.during_update_of::<Front>(&cx.host(), file(path).content(content.to_owned()))
            .unwrap();
    }
    let with = |extra| RoleSettings { extra, ..ONE_AT_A_TIME };
    for (front, message) in [
        (
            settings_with_update(|| RollingUpdate::new(MaxUnavailable::Count(0))),
            "invalid limit Count(0)",
        ),
        (
            settings_with_update(|| (ONE_AT_A_TIME.update)().then(MaxUnavailable::Percent(101))),
            "expected 1-100",
        ),
        (
            settings_with_update(|| (ONE_AT_A_TIME.update)().timeout(Duration::ZERO)),
            "invalid timeout 0s",
        ),
        (
            settings_with_update(|| (ONE_AT_A_TIME.update)().pause(Duration::MAX)),
            "expected at most 24h",
        ),
        (
            settings_with_update(|| (ONE_AT_A_TIME.update)().group("")),
            "invalid group",
        ),
        (
            settings_with_update(|| (ONE_AT_A_TIME.update)().health_check(HostCheck::http(80, "/up\r\n"))),
            "invalid URL path",
        ),
        (
            settings_with_update(|| (ONE_AT_A_TIME.update)().after::<Front>()),
            "has a cycle: front",
        ),
        (
            settings_with_update(|| (ONE_AT_A_TIME.update)().before_turn(package("aa").after(role::<Front>()))),
            "cannot have dependencies",
        ),
        (with(|cx| declare_drain(cx, "/etc/other", "")), "missing normal state"),
        (
            with(|cx| {
                ["a", "b"]
                    .into_iter()
                    .for_each(|text| declare_drain(cx, "/etc/front", text));
            }),
            "different settings",
        ),
    ] {
        let problems = site_definition(1, front, None, "1").compile().unwrap_err().to_string();
        assert!(problems.contains(message), "{message}: {problems}");
    }
}

/// Checker for the events of consecutive runs. It asserts that each host changes only during its own turn, and that no
/// more hosts are down or drained than the update allows.
#[derive(Default)]
struct TurnChecker {
    /// Hosts with an unfinished turn, by role.
    open: BTreeMap<String, BTreeSet<String>>,
    drained: BTreeSet<String>,
}

impl TurnChecker {
    fn check_run(&mut self, run: &FakeRun, front_limit: usize, down: Option<&String>) {
        for (host, event) in run.events() {
            let host = host.to_string();
            match event {
                Event::TurnStarted(turn) => {
                    let open = self.open.entry(turn.role.clone()).or_default();
                    let limit = if turn.role == "front" { front_limit } else { 1 };
                    if open.insert(host) {
                        assert!(
                            open.iter().chain(down).collect::<BTreeSet<_>>().len() <= limit,
                            "{open:?} {down:?}"
                        );
                    }
                }
                Event::TurnFinished(result) if result.outcome == TurnOutcome::Healthy => {
                    assert!(self.open.get_mut(&result.role).unwrap().remove(&host));
                }
                Event::TurnReverted(turn) if turn.failure.is_none() => {
                    for role in &turn.roles {
                        assert!(self.open.get_mut(role).unwrap().remove(&host));
                    }
                }
                Event::DrainStarted(drain) => {
                    self.drained.insert(drain.host.to_string());
                    assert!(self.drained.len() <= front_limit, "{:?}", self.drained);
                }
                Event::DrainFinished(drain) => {
                    assert!(!self.has_unfinished_turn("front", drain.host.as_str()));
                    self.drained.remove(drain.host.as_str());
                }
                Event::ResourceFinished {
                    id,
                    outcome: Outcome::Changed(_),
                    ..
                }
                | Event::RefreshFinished {
                    target: id,
                    outcome: RefreshOutcome::Done,
                    ..
                } => {
                    assert!(!id.key.contains("store") || self.has_unfinished_turn("store", &host));
                    assert!(
                        !id.key.contains("front")
                            || (self.has_unfinished_turn("front", &host) && self.drained.contains(&host))
                    );
                }
                _ => {}
            }
        }
    }

    fn has_unfinished_turn(&self, role: &str, host: &str) -> bool {
        self.open.get(role).is_some_and(|open| open.contains(host))
    }
}

/// Faults to inject into one run: `(is_broken, down, selected, events)`. `is_broken` deploys a broken release. `down`
/// is the index of an unreachable host. `selected` is the index of the only host to update. The run is interrupted
/// after `events` events.
type RunFaults = (bool, Option<usize>, Option<usize>, Option<usize>);

fn assert_update_survives_faults(size: usize, front: usize, store: Option<usize>, runs: &[RunFaults]) {
    let (front, limit) = [(QUORUM, 1), (AFTER_STORE, 1), (TWO_AT_A_TIME, 2), (CANARY, size / 2)][front];
    let extras: [fn(&mut Cx<'_>); 3] = [|_| {}, declare_shared_package, |cx| cx.after(role::<Front>())];
    let store = store.map(|index| RoleSettings {
        extra: extras[index],
        ..QUORUM
    });
    let mut site = FakeSite::with_store(
        size,
        RoleSettings {
            extra: declare_shared_package,
            ..front
        },
        store,
    );
    site.write_file("h2", "/leader", "yes");
    let mut auditor = TurnChecker::default();
    let name = |number: usize| format!("h{}", number % size + 1);
    for &(is_broken, down, selected, events) in runs {
        let fake = site.set_version(if is_broken { BROKEN_VERSION } else { "2" });
        let down = down.map(name);
        if let Some(down) = &down {
            fake.disconnect(down);
        }
        fake.limit(&selected.map_or("*".to_owned(), name))
            .interrupt_after(events.unwrap_or(usize::MAX));
        auditor.check_run(&fake.apply(), limit, down.as_ref());
    }
    let run = site.set_version("2").apply();
    auditor.check_run(&run, limit, None);
    assert_eq!((run.failures(), site.drained_hosts()), (vec![], String::new()));
    let plans = site.fake.plan();
    assert_eq!(format_batches(&plans), "");
    assert!((0..size).all(|host| run.summary(&name(host)).unwrap().is_success()));
}

/// Each host updates `front` and `store` in one turn, although `front` is declared to follow `store`. The first run
/// ends during the turn of `h6`, which then needs a turn for `front` alone while `h2` still waits for both.
#[test]
fn interrupted_turn_of_two_roles_is_finished() {
    for events in 228..240 {
        assert_update_survives_faults(6, 1, Some(2), &[(false, None, None, Some(events))]);
    }
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 16, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn update_finishes_within_limit_despite_faults(
        size in 2..7_usize,
        front in 0..4_usize,
        store in option::of(0..3_usize),
        runs in collection::vec((any::<bool>(), option::weighted(0.2, 0..6_usize), option::weighted(0.2, 0..6_usize), option::of(20..250_usize)), 1..4),
    ) {
        assert_update_survives_faults(size, front, store, &runs);
    }
}

#[derive(Role, Clone)]
#[role(name = "optional")]
struct OptionallyRolling {
    is_rolling: bool,
}

impl Declares for OptionallyRolling {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let token = file("/etc/token").content(Secret::<String>::from_env("TURN_TOKEN"));
        let update = RollingUpdate::one_at_a_time().before_turn(token);
        Ok(self
            .is_rolling
            .then(|| update.health_check(HostCheck::unit("optional"))))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let config = cx.add(file("/etc/optional").content(cx.get(VERSION)?));
        cx.add(service("optional").running().restart_on(config));
        Ok(())
    }
}

fn optionally_rolling_cluster(is_rolling: bool, version: &str) -> Cluster {
    let cluster = Cluster::new("site").set(VERSION, version);
    cluster
        .hosts(host("h").role(OptionallyRolling { is_rolling }))
        .build()
        .unwrap()
}

#[test]
fn update_settings_do_not_affect_catalog_digest() {
    let digest = |is_rolling, version| {
        optionally_rolling_cluster(is_rolling, version).compile().unwrap().hosts[0]
            .catalog
            .digest()
            .unwrap()
    };
    assert_eq!(digest(true, "1"), digest(false, "1"));
    assert_ne!(digest(true, "1"), digest(true, "2"));
}

#[test]
fn fake_hosts_provide_secrets_for_update_hooks() {
    let mut fake = FakeCluster::new(&optionally_rolling_cluster(true, "1")).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    assert_eq!(
        fake.redefine(&optionally_rolling_cluster(true, "2"))
            .unwrap()
            .apply()
            .failures(),
        [""; 0]
    );
    let token = fake.host("h").system().text("/etc/token");
    assert_eq!(token.unwrap(), "value:of-env-TURN-TOKEN");
}
