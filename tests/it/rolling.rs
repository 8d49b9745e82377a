//! Rolling updates on fake hosts and in sandboxes.

use crate::support::Lab;
use mesos_iac::converge::{Event, Outcome, RefreshOutcome, TurnOutcome};
use mesos_iac::prelude::*;
use mesos_iac::system::FakeSystem;
use mesos_iac::testing::{FakeCluster, FakeRun};
use mesos_iac::{Gate, MaxDown, Rollout, RolloutOrder};
use proptest::prelude::{ProptestConfig, any, proptest};
use proptest::{collection, option};
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant};

const VERSION: Key<String> = Key::new("rolling_version");
const BROKEN: &str = "broken";

/// Variations of a role.
#[derive(Debug, Clone, Copy)]
struct Recipe {
    update: fn() -> RollingUpdate,
    extra: fn(&mut Cx<'_>),
}

impl PartialEq for Recipe {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

const fn recipe(update: fn() -> RollingUpdate) -> Recipe {
    Recipe { update, extra: |_| {} }
}

const SERIAL: Recipe = recipe(RollingUpdate::one_at_a_time);
const PAIRS: Recipe = recipe(|| RollingUpdate::new(MaxUnavailable::Count(2)));
const CANARY: Recipe = recipe(|| RollingUpdate::one_at_a_time().then(MaxUnavailable::Percent(50)));
const QUORUM: Recipe =
    recipe(|| RollingUpdate::new(MaxUnavailable::OneWithQuorum).leader_last(file("/leader").content("yes")));
const AFTER_STORE: Recipe = recipe(|| RollingUpdate::one_at_a_time().after::<Store>());

/// Defines a role with a service. It is unhealthy with the version [`BROKEN`], or if the file `/sick` exists.
macro_rules! daemon {
    ($role:ident, $name:literal) => {
        #[derive(Role, Clone)]
        #[role(name = $name)]
        struct $role(Recipe);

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
                cx.add(file(concat!("/etc/", $name, ".works")).content((version != BROKEN).to_string()));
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

/// The hosts `h1`, `h2` … behind the proxy `lb`.
struct Site {
    fake: FakeCluster,
    size: usize,
    front: Recipe,
    store: Option<Recipe>,
}

fn definition(size: usize, front: Recipe, store: Option<Recipe>, version: &str) -> Cluster {
    let mut servers = hosts(&format!("h[1-{size}]")).role(Front(front));
    if let Some(store) = store {
        servers = servers.role(Store(store));
    }
    let cluster = Cluster::new("site").set(VERSION, version);
    cluster.hosts(host("lb").role(Proxy)).hosts(servers).build().unwrap()
}

impl Site {
    fn new(size: usize, front: Recipe) -> Self {
        Self::with_store(size, front, None)
    }

    fn with_store(size: usize, front: Recipe, store: Option<Recipe>) -> Self {
        let mut fake = FakeCluster::new(&definition(size, front, store, "1")).unwrap();
        let run = fake.apply();
        assert_eq!((run.failures(), batches(&run)), (vec![], String::new()));
        Self {
            fake,
            size,
            front,
            store,
        }
    }

    fn release(&mut self, version: &str) -> &mut FakeCluster {
        self.fake
            .redefine(&definition(self.size, self.front, self.store, version))
            .unwrap()
    }

    fn write(&mut self, hosts: &str, path: &str, text: &str) {
        self.fake
            .prepare(hosts, |system| system.with_file(&AbsPath::new(path).unwrap(), text));
    }

    fn drained(&self) -> String {
        let is_drained =
            |host: &String| self.fake.host("lb").system().text(&format!("/etc/{host}")).unwrap() == "drained";
        (1..=self.size)
            .map(|number| format!("h{number}"))
            .filter(is_drained)
            .collect::<Vec<_>>()
            .join(" ")
    }
}

/// Returns the hosts of the planned or started turns, with `|` between batches.
fn batches(run: &FakeRun) -> String {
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

/// Returns the last outcome of a turn of the host.
fn outcome(run: &FakeRun, host: &str) -> TurnOutcome {
    let outcome = run.events().iter().rev().find_map(|(name, event)| match event {
        Event::TurnFinished(result) if name.as_str() == host => Some(result.outcome.clone()),
        _ => None,
    });
    outcome.unwrap()
}

#[track_caller]
fn assert_stopped(run: &FakeRun, host: &str, text: &str) {
    let outcome = outcome(run, host);
    assert!(
        matches!(&outcome, TurnOutcome::Stopped(reason) if reason.contains(text)),
        "{outcome:?}"
    );
    assert!(!run.summary(host).unwrap().is_success());
}

#[test]
fn canary_precedes_larger_batches_as_planned() {
    let mut site = Site::new(5, CANARY);
    assert_eq!(batches(&site.release("2").plan()), "h1|h2 h3|h4 h5");
    assert_eq!(batches(&site.fake.apply()), "h1|h2 h3|h4 h5");
    let again = site.fake.apply();
    assert_eq!((again.changes(), batches(&again)), (vec![], String::new()));
}

#[test]
fn drain_and_steps_enclose_the_turn() {
    let steps = || {
        RollingUpdate::one_at_a_time()
            .before_turn(file("/etc/away").content(""))
            .after_turn(file("/etc/away").absent())
    };
    let run = Site::new(2, recipe(steps)).release("2").limit("h2").apply();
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
        let mut site = Site::new(size, QUORUM);
        site.write("h1", "/leader", "yes");
        assert_eq!(batches(&site.release("2").plan()), expected);
        assert_eq!(batches(&site.fake.apply()), expected);
    }
}

#[test]
fn broken_release_never_takes_a_second_host() {
    let mut site = Site::new(4, CANARY);
    for _ in 0..2 {
        let run = site.release(BROKEN).apply();
        assert_eq!([batches(&run), site.drained()], ["h1", "h1"]);
        assert!(run.failures()[0].contains("the health check did not pass within 2m"));
        assert_stopped(&run, "h2", "the update of front failed on h1");
    }
    assert_stopped(&site.fake.limit("h2").apply(), "h2", "h1: unfinished update");
    assert_stopped(&site.fake.disconnect("h1").apply(), "h2", "h1: unreachable");
    assert_eq!(site.fake.limit("lb").apply().changes(), [""; 0]);
    assert_eq!(batches(&site.release("3").apply()), "h1|h2 h3|h4");
    assert_eq!(site.drained(), "");
}

#[test]
fn partial_runs_keep_turns_and_drains_when_interrupted() {
    for only in ["/etc/front", "service[front]", "role=front"] {
        for events in [0, 30, 40, 50, 60, 70] {
            let mut site = Site::with_store(3, QUORUM, Some(SERIAL));
            site.write("h1", "/leader", "yes");
            assert_eq!(batches(&site.release("2").only(only).plan()), "h2|h3|h1");
            let mut auditor = Auditor::default();
            auditor.audit(&site.fake.only(only).interrupt_after(events).apply(), 1, None);
            let run = site.fake.only(only).apply();
            auditor.audit(&run, 1, None);
            assert_eq!((run.failures(), site.drained()), (vec![], String::new()));
            let rest = site.fake.apply().changes();
            assert_eq!(rest.len(), 6, "{rest:?}");
            assert!(rest.iter().all(|change| change.contains("store")), "{rest:?}");
        }
    }
}

#[test]
fn partial_runs_leave_a_broken_host_drained() {
    let mut site = Site::with_store(3, SERIAL, Some(SERIAL));
    for (only, turns) in [("role=front", "h1"), ("/etc/front", "h1"), ("role=front-proxy", "")] {
        let run = site.release(BROKEN).only(only).apply();
        assert_eq!([batches(&run), site.drained()], [turns, "h1"], "{only}");
    }
    site.release("2").only("role=store").apply();
    assert_eq!(site.drained(), "h1");
    let other = site.fake.only("/etc/front").limit("h2").apply();
    assert_stopped(&other, "h2", "h1: unfinished update");
    assert_eq!(batches(&site.fake.only("role=front").apply()), "h1|h2|h3");
    assert_eq!(site.drained(), "");
}

#[test]
fn down_hosts_count_unless_allowed() {
    let mut site = Site::new(3, SERIAL);
    site.write("h3", "/sick", "");
    assert_stopped(&site.release("2").limit("h[1-2]").apply(), "h1", "h3: unhealthy");
    assert_eq!(batches(&site.fake.limit("h[1-2]").allow_down(1).apply()), "h1|h2");
}

#[test]
fn allowing_down_hosts_keeps_the_quorum() {
    let run = |size| {
        Site::new(size, QUORUM)
            .release("2")
            .disconnect("h1")
            .allow_down(1)
            .apply()
    };
    assert_stopped(&run(3), "h2", "would lose its quorum");
    assert_eq!(batches(&run(5)), "h2|h3|h4|h5");
}

#[test]
fn unhealthy_hosts_go_first_within_the_limit() {
    let mut site = Site::new(3, SERIAL);
    site.write("h[2-3]", "/etc/front.works", "false");
    assert_eq!(batches(&site.release("2").apply()), "h2|h3|h1");
}

#[test]
fn stopped_ensemble_starts_at_once() {
    let mut site = Site::new(3, QUORUM);
    for host in ["h1", "h2", "h3"] {
        stop_unit(&site.fake, host, "front.service");
    }
    assert_eq!(batches(&site.fake.apply()), "h1 h2 h3");
}

#[test]
fn tolerated_failure_reduces_the_batches() {
    let mut site = Site::new(3, PAIRS);
    site.write("h2", "/sick", "");
    assert_eq!(batches(&site.release("2").apply()), "h2");
    assert_eq!(batches(&site.fake.max_failures(1).apply()), "h2|h1|h3");
}

#[test]
fn update_stops_after_too_many_failures() {
    let mut site = Site::new(4, SERIAL);
    let run = site.release(BROKEN).max_failures(1).allow_down(4).apply();
    assert_eq!([batches(&run), site.drained()], ["h1|h2", "h1 h2"]);
    assert_stopped(&run, "h3", "the update of front failed on h[1-2]");
}

#[test]
fn pause_separates_the_batches() {
    const PAUSE: Duration = Duration::from_millis(200);
    let mut site = Site::new(3, recipe(|| RollingUpdate::one_at_a_time().pause(PAUSE)));
    // Other fake hosts do not sleep.
    let fake = site.release("2").prepare("h*", FakeSystem::with_real_http);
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

/// Describes its update only with [`Declares::rollout`].
#[derive(Role, Clone)]
#[role(name = "described")]
struct Described;

impl Declares for Described {
    fn rollout(&self) -> Option<Rollout> {
        Some(Rollout {
            order: RolloutOrder::Declared,
            max_down: MaxDown::Count(2),
            gate: Gate::Unit { name: "gate".into() },
        })
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file("/etc/version").content(cx.get(VERSION)?));
        Ok(())
    }
}

#[test]
fn rollout_of_a_role_sets_limit_and_health_check() {
    let cluster = |version: &str| {
        let cluster = Cluster::new("described").set(VERSION, version);
        cluster.hosts(hosts("h[1-3]").role(Described)).build().unwrap()
    };
    let mut fake = installed(&cluster("1"));
    fake.prepare("h*", |system| {
        system.control_unit("gate.service", UnitAction::Start).unwrap();
        system
    });
    assert_eq!(batches(&fake.redefine(&cluster("2")).unwrap().apply()), "h1 h2|h3");
    stop_unit(&fake, "h2", "gate.service");
    let run = fake.redefine(&cluster("3")).unwrap().apply();
    assert!(run.failures()[0].contains("gate.service is inactive"), "{run:?}");
    assert_stopped(&run, "h1", "the update of described failed on h2");
}

#[test]
fn failed_drain_denies_the_turn() {
    let mut site = Site::new(2, SERIAL);
    let unreachable = site.release("2").disconnect("lb").apply();
    site.fake.prepare("lb", |system| system.failing_at(1));
    for run in [unreachable, site.fake.apply()] {
        let reason = "the drain on lb failed, so the role was not changed";
        assert_eq!(outcome(&run, "h1"), TurnOutcome::Failed(reason.into()));
        assert_eq!([batches(&run), site.drained()], ["", ""]);
    }
}

#[test]
fn drain_that_cannot_end_is_a_failure() {
    let mut site = Site::new(1, SERIAL);
    // The drain takes two changes: the file and the reload.
    let run = site
        .release("2")
        .prepare("lb", |system| system.failing_at(3))
        .limit("h1")
        .apply();
    assert_eq!(
        outcome(&run, "h1"),
        TurnOutcome::Failed("the drain on lb could not be ended".into())
    );
    assert_eq!([batches(&site.fake.apply()), site.drained()], ["", ""]);
}

#[test]
fn next_run_repeats_failed_reload_of_unselected_proxy() {
    let mut site = Site::new(1, SERIAL);
    let fake = site.release("2").prepare("lb", |system| system.failing_at(4));
    assert!(!fake.limit("h1").apply().failures().is_empty());
    assert_eq!(
        fake.limit("h1").apply().changes(),
        ["lb: file[/etc/h1]", "lb: reload of service[proxy]"]
    );
}

#[test]
fn peers_are_contacted_only_for_a_turn() {
    let mut site = Site::new(2, SERIAL);
    assert_eq!(site.fake.limit("h1").apply().summary("h2"), None);
    assert!(site.release("2").limit("h1").apply().summary("h2").is_some());
}

/// A role whose resources and rolling update are only those of its recipe.
#[derive(Role, Clone)]
#[role(name = "bare")]
struct Bare(Recipe);

impl Declares for Bare {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        Ok(Some((self.0.update)()))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        (self.0.extra)(cx);
        Ok(())
    }
}

/// Returns three hosts behind a proxy with the given resources.
fn behind(extra: fn(&mut Cx<'_>), version: &str) -> Cluster {
    let cluster = Cluster::new("site")
        .set(VERSION, version)
        .hosts(hosts("h[1-3]").role(Front(SERIAL)));
    cluster
        .hosts(host("lb").role(Bare(Recipe { extra, ..SERIAL })))
        .build()
        .unwrap()
}

/// Replaces `/etc/mode` during the turn of any host.
fn drain_with_mode(cx: &mut Cx<'_>) {
    for front in cx.hosts_with::<Front>() {
        cx.during_update_of::<Front>(&front, file("/etc/mode").content("update"))
            .unwrap();
    }
}

fn proxy_with_mode(cx: &mut Cx<'_>) {
    drain_with_mode(cx);
    let mode = cx.add(file("/etc/mode").content("normal"));
    cx.add(service("proxy").running().reload_on(mode));
}

fn installed(cluster: &Cluster) -> FakeCluster {
    let mut fake = FakeCluster::new(cluster).unwrap();
    fake.prepare("*", |system| system.with_command(["assemble"], 0));
    assert_eq!(fake.apply().failures(), [""; 0]);
    fake
}

fn stop_unit(fake: &FakeCluster, host: &str, unit: &str) {
    fake.host(host).system().control_unit(unit, UnitAction::Stop).unwrap();
}

#[test]
fn common_drain_does_not_lift_the_limit() {
    let mut fake = installed(&behind(proxy_with_mode, "1"));
    // All hosts still serve, but fail a check.
    fake.prepare("h*", |system| system.with_file(&AbsPath::new("/sick").unwrap(), ""));
    fake.redefine(&behind(proxy_with_mode, BROKEN)).unwrap();
    assert_eq!([batches(&fake.apply()), batches(&fake.apply())], ["h1", "h1"]);
}

#[test]
fn drain_follows_a_chain_of_refreshes() {
    let proxy = |cx: &mut Cx<'_>| {
        drain_with_mode(cx);
        let mode = cx.add(file("/etc/mode").content("normal"));
        let config = cx.add(command(["assemble"]).refresh_only().rerun_on(mode));
        cx.add(service("proxy").running().reload_on(config));
    };
    let mut fake = installed(&behind(proxy, "1"));
    let changes = fake
        .redefine(&behind(proxy, "2"))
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
        drain_with_mode(cx);
        let mode = cx.add(file("/etc/mode").content("normal"));
        let version = cx.get(VERSION).unwrap();
        let pair = ["/etc/cert", "/etc/key"].map(|path| cx.add(file(path).content(version.clone())));
        cx.add(service("proxy").running().reload_on(mode).reload_on(Vec::from(pair)));
    };
    let mut fake = installed(&behind(proxy, "1"));
    // Without its service, the proxy goes first. Only one file of the pair is written.
    stop_unit(&fake, "lb", "proxy.service");
    fake.prepare("lb", |system| system.failing_at(2));
    let run = fake.redefine(&behind(proxy, "2")).unwrap().apply();
    assert_eq!((batches(&run).as_str(), run.changes().len()), ("lb", 1));
    assert_eq!(batches(&fake.apply()), "lb|h1|h2|h3");
}

#[test]
fn stopped_proxy_starts_before_the_hosts_that_it_drains() {
    let mut fake = installed(&behind(proxy_with_mode, "1"));
    stop_unit(&fake, "h1", "front.service");
    stop_unit(&fake, "lb", "proxy.service");
    assert_eq!(batches(&fake.apply()), "lb|h1");
}

fn bare_pair(recipe: Recipe, version: &str) -> Cluster {
    let cluster = Cluster::new("pair").set(VERSION, version);
    cluster.hosts(hosts("h[1-2]").role(Bare(recipe))).build().unwrap()
}

#[test]
fn stopped_host_counts_without_a_health_check() {
    let extra = |cx: &mut Cx<'_>| {
        shared_package(cx);
        cx.add(service("app").running());
    };
    let recipe = Recipe { extra, ..SERIAL };
    let mut fake = installed(&bare_pair(recipe, "1"));
    stop_unit(&fake, "h2", "app.service");
    fake.redefine(&bare_pair(recipe, "2")).unwrap();
    assert_stopped(&fake.limit("h1").apply(), "h1", "h2: unhealthy");
    assert_eq!(batches(&fake.apply()), "h2|h1");
}

#[test]
fn healthy_hosts_take_turns_after_incomplete_installation() {
    let recipe = Recipe {
        update: || RollingUpdate::one_at_a_time().health_check(file("/etc/app").content("up")),
        extra: |cx| {
            cx.add(file("/etc/app").content("up"));
            shared_package(cx);
        },
    };
    let mut fake = FakeCluster::new(&bare_pair(recipe, "1")).unwrap();
    assert_eq!(
        fake.prepare("h*", |system| system.failing_at(2))
            .apply()
            .failures()
            .len(),
        2
    );
    assert_eq!(batches(&fake.apply()), "h1|h2");
}

#[test]
fn open_turn_precedes_other_roles_of_its_host() {
    let mut site = Site::with_store(2, AFTER_STORE, Some(SERIAL));
    site.release(BROKEN).apply();
    site.front = SERIAL;
    assert_eq!(restarts(&site.release("2").apply())[0], "h1[store]");
}

#[test]
fn prune_takes_one_turn_per_host() {
    for version in ["1", "2"] {
        let mut site = Site::new(
            2,
            Recipe {
                extra: shared_package,
                ..SERIAL
            },
        );
        site.front = SERIAL;
        let run = site.release(version).prune().pause_after(1).apply();
        assert_eq!(batches(&run), "h1");
        assert_eq!(["h1", "h2"].map(|host| run.summary(host).unwrap().pruned), [1, 0]);
    }
}

#[test]
fn groups_and_environments_are_counted_apart() {
    let cluster = |version: &str| {
        let named = recipe(|| RollingUpdate::one_at_a_time().group("other"));
        let cluster = Cluster::new("apart").set(VERSION, version).separate_environments();
        cluster
            .environment(attributes_of("live"))
            .environment(attributes_of("test"))
            .hosts(hosts("h[1-2]").role(Front(SERIAL)).environment("live"))
            .hosts(host("h3").role(Front(named)).environment("live"))
            .hosts(host("h4").role(Front(SERIAL)).environment("test"))
            .build()
            .unwrap()
    };
    let mut fake = FakeCluster::new(&cluster("1")).unwrap();
    fake.apply();
    assert_eq!(batches(&fake.redefine(&cluster("2")).unwrap().apply()), "h1 h3 h4|h2");
}

#[test]
fn command_line_pauses_and_continues_a_saved_plan() {
    let lab = Lab::new("ordinary_hosts");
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
    let mut site = Site::new(5, PAIRS);
    let run = site.release("2").pause_after(1).apply();
    assert_eq!([batches(&run), site.drained()], ["h1 h2", ""]);
    assert_eq!(outcome(&run, "h3"), TurnOutcome::Paused);
    assert_eq!(batches(&site.fake.apply()), "h3 h4|h5");
}

#[test]
#[should_panic(expected = "invalid number of batches 0: expected 1 or more")]
fn fake_cluster_rejects_a_pause_before_any_batch() {
    Site::new(1, SERIAL).fake.pause_after(0);
}

fn shared_package(cx: &mut Cx<'_>) {
    cx.add(package(format!("runtime-{}", cx.get(VERSION).unwrap())));
}

fn restarts(run: &FakeRun) -> Vec<String> {
    let restarts = run.changes().into_iter().filter(|line| line.contains("restart"));
    restarts.map(|line| line.replace(": restart of service", "")).collect()
}

#[test]
fn plan_lists_roles_in_update_order() {
    let run = Site::with_store(1, AFTER_STORE, Some(SERIAL)).release("2").plan();
    let roles = run.events().iter().filter_map(|(_, event)| match event {
        Event::TurnPlanned(turn) => Some(turn.role.as_str()),
        _ => None,
    });
    assert_eq!(roles.collect::<Vec<_>>(), ["store", "front"]);
}

#[test]
fn roles_with_a_shared_package_keep_their_order() {
    let sharing = |recipe| Recipe {
        extra: shared_package,
        ..recipe
    };
    let mut site = Site::with_store(2, sharing(AFTER_STORE), Some(sharing(SERIAL)));
    assert_eq!(
        restarts(&site.release("2").apply()),
        ["h1[store]", "h2[store]", "h1[front]", "h2[front]"]
    );
    let run = site.release(BROKEN).apply();
    assert_eq!(restarts(&run), ["h1[store]"]);
    assert_stopped(&run, "h1", "the update of store failed on h1");
}

#[test]
fn interrupted_installation_needs_no_turns() {
    // The version is unhealthy, like a member of an ensemble that has no majority yet.
    let cluster = definition(3, QUORUM, None, BROKEN);
    for events in 1..30 {
        let mut fake = FakeCluster::new(&cluster).unwrap();
        fake.interrupt_after(events).apply();
        let run = fake.apply();
        assert_eq!((run.failures(), batches(&run)), (vec![], String::new()), "{events}");
    }
}

#[test]
fn serving_hosts_take_turns_in_their_first_run() {
    let mut fake = FakeCluster::new(&definition(2, SERIAL, None, "1")).unwrap();
    fake.prepare("h*", |system| {
        system.control_unit("front.service", UnitAction::Start).unwrap();
        system.with_file(&AbsPath::new("/etc/front.works").unwrap(), "true")
    });
    assert_eq!(batches(&fake.apply()), "h1|h2");
}

/// Passes the version in the file of [`Front`] to other hosts.
#[derive(Role, Clone)]
#[role(name = "version-source")]
struct VersionSource;

#[derive(Debug, Clone)]
struct VersionAt(Observed<String>);

impl Endpoint for VersionAt {}

impl Declares for VersionSource {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let version = cx.observe(content_of("/etc/front"))?;
        cx.expose(VersionAt(version));
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

#[test]
fn values_from_turns_cause_no_deadlock() {
    let extra = |cx: &mut Cx<'_>| {
        for (source, VersionAt(version)) in cx.endpoints() {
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
                .role(Front(Recipe { extra, ..QUORUM }));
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
        assert_eq!(batches(&fake.redefine(&cluster("2")).unwrap().apply()), expected);
        assert_eq!(fake.host("h1").system().text("/etc/seen-h2").unwrap(), "2");
    }
}

#[test]
fn check_rejects_invalid_settings() {
    fn drain(cx: &mut Cx<'_>, path: &str, content: &str) {
        cx.during_update_of::<Front>(&cx.host(), file(path).content(content.to_owned()))
            .unwrap();
    }
    let with = |extra| Recipe { extra, ..SERIAL };
    for (front, message) in [
        (
            recipe(|| RollingUpdate::new(MaxUnavailable::Count(0))),
            "invalid limit Count(0)",
        ),
        (
            recipe(|| (SERIAL.update)().then(MaxUnavailable::Percent(101))),
            "expected 1-100",
        ),
        (
            recipe(|| (SERIAL.update)().timeout(Duration::ZERO)),
            "invalid timeout 0s",
        ),
        (
            recipe(|| (SERIAL.update)().pause(Duration::MAX)),
            "expected at most 24h",
        ),
        (recipe(|| (SERIAL.update)().group("")), "invalid group"),
        (
            recipe(|| (SERIAL.update)().health_check(HostCheck::http(80, "/up\r\n"))),
            "invalid URL path",
        ),
        (recipe(|| (SERIAL.update)().after::<Front>()), "has a cycle: front"),
        (
            recipe(|| (SERIAL.update)().before_turn(package("aa").after(role::<Front>()))),
            "cannot have dependencies",
        ),
        (with(|cx| drain(cx, "/etc/other", "")), "missing normal state"),
        (
            with(|cx| ["a", "b"].into_iter().for_each(|text| drain(cx, "/etc/front", text))),
            "different settings",
        ),
    ] {
        let problems = definition(1, front, None, "1").compile().unwrap_err().to_string();
        assert!(problems.contains(message), "{message}: {problems}");
    }
}

/// Follows the events of several runs, and asserts the guarantees of rolling updates.
#[derive(Default)]
struct Auditor {
    /// Hosts with an unfinished turn, by role.
    open: BTreeMap<String, BTreeSet<String>>,
    drained: BTreeSet<String>,
}

impl Auditor {
    fn audit(&mut self, run: &FakeRun, front_limit: usize, down: Option<&String>) {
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
                Event::DrainStarted(drain) => {
                    self.drained.insert(drain.host.to_string());
                    assert!(self.drained.len() <= front_limit, "{:?}", self.drained);
                }
                Event::DrainFinished(drain) => {
                    assert!(!self.is_open("front", drain.host.as_str()));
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
                    assert!(!id.key.contains("store") || self.is_open("store", &host));
                    assert!(
                        !id.key.contains("front") || (self.is_open("front", &host) && self.drained.contains(&host))
                    );
                }
                _ => {}
            }
        }
    }

    fn is_open(&self, role: &str, host: &str) -> bool {
        self.open.get(role).is_some_and(|open| open.contains(host))
    }
}

/// A run with a broken release or not, an unreachable host, a selected host, and the number of events until an interruption.
type Disturbance = (bool, Option<usize>, Option<usize>, Option<usize>);

fn survive(size: usize, front: usize, store: Option<usize>, runs: &[Disturbance]) {
    let (front, limit) = [(QUORUM, 1), (AFTER_STORE, 1), (PAIRS, 2), (CANARY, size / 2)][front];
    let extras: [fn(&mut Cx<'_>); 3] = [|_| {}, shared_package, |cx| cx.after(role::<Front>())];
    let store = store.map(|index| Recipe {
        extra: extras[index],
        ..QUORUM
    });
    let mut site = Site::with_store(
        size,
        Recipe {
            extra: shared_package,
            ..front
        },
        store,
    );
    site.write("h2", "/leader", "yes");
    let mut auditor = Auditor::default();
    let name = |number: usize| format!("h{}", number % size + 1);
    for &(is_broken, down, selected, events) in runs {
        let fake = site.release(if is_broken { BROKEN } else { "2" });
        let down = down.map(name);
        if let Some(down) = &down {
            fake.disconnect(down);
        }
        fake.limit(&selected.map_or("*".to_owned(), name))
            .interrupt_after(events.unwrap_or(usize::MAX));
        auditor.audit(&fake.apply(), limit, down.as_ref());
    }
    let run = site.release("2").apply();
    auditor.audit(&run, limit, None);
    assert_eq!((run.failures(), site.drained()), (vec![], String::new()));
    let plans = site.fake.plan();
    assert_eq!(batches(&plans), "");
    assert!((0..size).all(|host| run.summary(&name(host)).unwrap().is_success()));
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 16, failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn disturbed_updates_keep_the_limit_and_complete(
        size in 2..7_usize,
        front in 0..4_usize,
        store in option::of(0..3_usize),
        runs in collection::vec((any::<bool>(), option::weighted(0.2, 0..6_usize), option::weighted(0.2, 0..6_usize), option::of(20..250_usize)), 1..4),
    ) {
        survive(size, front, store, &runs);
    }
}

#[derive(Role, Clone)]
#[role(name = "optional")]
struct Optional {
    is_rolling: bool,
}

impl Declares for Optional {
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

fn optional(is_rolling: bool, version: &str) -> Cluster {
    let cluster = Cluster::new("site").set(VERSION, version);
    cluster.hosts(host("h").role(Optional { is_rolling })).build().unwrap()
}

#[test]
fn rolling_update_keeps_the_catalog_digest() {
    let digest = |is_rolling, version| {
        optional(is_rolling, version).compile().unwrap().hosts[0]
            .catalog
            .digest()
            .unwrap()
    };
    assert_eq!(digest(true, "1"), digest(false, "1"));
    assert_ne!(digest(true, "1"), digest(true, "2"));
}

#[test]
fn fake_hosts_have_the_secrets_of_updates() {
    let mut fake = FakeCluster::new(&optional(true, "1")).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    assert_eq!(fake.redefine(&optional(true, "2")).unwrap().apply().failures(), [""; 0]);
    let token = fake.host("h").system().text("/etc/token");
    assert_eq!(token.unwrap(), "value:of-env-TURN-TOKEN");
}
