//! Tests that environments are apart, and go in order.

use super::{BROKEN_VERSION, Front, ONE_AT_A_TIME, QUORUM, Store, VERSION, format_batches};
use crate::model::composition::part;
use mesos_iac::converge::Event;
use mesos_iac::prelude::*;
use mesos_iac::testing::{FakeCluster, test_hosts};

fn ordered(version: &str) -> Cluster {
    let front = |name| attributes_of(name).role(Front(ONE_AT_A_TIME));
    Cluster::new("ordered")
        .set(VERSION, version)
        .environment(front("live").after("staging"))
        .environment(front("staging").after("dev"))
        .environment(front("dev"))
        .environment(front("demo"))
        .hosts(hosts("live-[1-2]").environment("live"))
        .hosts(host("staging").environment("staging"))
        .hosts(host("dev").environment("dev"))
        .hosts(host("demo").environment("demo"))
        .build()
        .unwrap()
}

fn installed() -> FakeCluster {
    let mut fake = FakeCluster::new(&ordered("1")).unwrap();
    assert_eq!(fake.apply().failures(), [""; 0]);
    fake.redefine(&ordered("2")).unwrap();
    fake
}

fn version_on(fake: &FakeCluster, host: &str) -> String {
    fake.host(host).system().text("/etc/front").unwrap()
}

#[test]
fn later_environment_waits_for_the_earlier_ones() {
    let batches = format_batches(&installed().apply());
    assert_eq!(batches.replace('|', " "), "dev demo staging live-1 live-2");
}

#[test]
fn plan_lists_the_environments_in_their_order() {
    let plan = installed().plan();
    let mut updates: Vec<&str> = Vec::new();
    for (_, event) in plan.events() {
        if let Event::TurnPlanned(turn) = event {
            updates.push(&turn.role);
        }
    }
    updates.dedup();
    assert_eq!(updates, ["front", "front in staging", "front in live"]);
}

#[test]
fn failure_stops_only_the_later_environments() {
    let mut fake = installed();
    let failures = fake.disconnect("dev").apply().failures();
    let blocked = "live-2: not started: environment dev goes first, and is incomplete on dev";
    assert!(failures.iter().any(|line| line == blocked), "{failures:?}");
    assert_eq!(
        ["demo", "staging", "live-1"].map(|host| version_on(&fake, host)),
        ["2", "1", "1"]
    );

    assert_eq!(installed().disconnect("demo").apply().failures().len(), 1);
    let run = installed().redefine(&ordered(BROKEN_VERSION)).unwrap().apply();
    assert_eq!(format_batches(&run), "dev demo");
}

#[test]
fn limit_and_pause_hold_across_environments() {
    assert_eq!(format_batches(&installed().limit("live-1").apply()), "live-1");

    let mut fake = installed();
    fake.pause_after(2).apply();
    assert_eq!(["staging", "live-1"].map(|host| version_on(&fake, host)), ["2", "1"]);
}

#[test]
fn role_sees_its_environment_and_shared_hosts() {
    let viewer = part("viewer", |cx| {
        let names = |hosts: Vec<HostView<'_>>| hosts.iter().map(|it| it.name().as_str()).collect::<Vec<_>>().join(" ");
        cx.add(file("/own").content(names(cx.hosts_with::<Front>())));
        cx.add(file("/all").content(names(cx.all_environments().hosts_with::<Front>())));
    });
    let cluster = Cluster::new("apart")
        .set(VERSION, "1")
        .role(Front(ONE_AT_A_TIME))
        .role(viewer)
        .hosts(host("live").environment("live"))
        .hosts(host("test").environment("test"))
        .hosts(host("shared"));

    let test = test_hosts(cluster.build());
    assert_eq!(test.host("live").text("/own"), "live shared");
    assert_eq!(test.host("live").text("/all"), "live test shared");
    assert_eq!(test.host("shared").text("/own"), "live test shared");
}

#[test]
fn sites_as_environments_split_no_quorum_unnoticed() {
    let errors = |sizes: &[usize], is_ordered: bool| {
        let mut cluster = Cluster::new("sites").set(VERSION, "1").role(Store(QUORUM));
        for (site, size) in sizes.iter().enumerate() {
            let earlier = (0..site).filter(|_| is_ordered).map(|it| format!("s{it}"));
            cluster = cluster
                .environment(earlier.fold(attributes_of(format!("s{site}")), mesos_iac::AttributeGroup::after))
                .hosts(hosts(&format!("s{site}-[1-{size}]")).environment(format!("s{site}")));
        }
        let cluster = cluster.build().unwrap();
        mesos_iac::lint::check(&cluster, &cluster.compile().unwrap())
            .errors()
            .to_string()
    };

    for sizes in [&[1, 1, 1][..], &[2, 1], &[2, 2, 1], &[3, 2]] {
        assert!(errors(sizes, false).contains("`.in_group(…)`"), "{sizes:?}");
        assert_eq!(errors(sizes, true), "", "{sizes:?}");
    }
    for sizes in [&[3, 1][..], &[3, 3], &[1, 1], &[2]] {
        assert_eq!(errors(sizes, false), "", "{sizes:?}");
    }
}

#[test]
fn invalid_order_is_rejected() {
    let error = |cluster: ClusterBuilder| cluster.hosts(host("a")).build().unwrap_err().to_string();
    let with = |after| Cluster::new("x").environment(attributes_of("live").after(after));

    assert!(error(with("stage")).contains("unknown environment `stage`"));
    assert!(error(with("test").environment(attributes_of("test").after("live"))).contains("comes after itself"));
    assert!(error(Cluster::new("x").os(attributes_of("debian").after("a"))).contains("only environments"));
}

#[test]
fn selection_that_misses_a_later_host_is_reported() {
    let start = || Cluster::new("x").hosts(host("db-1").environment("live"));
    let finish = |cluster: ClusterBuilder| {
        let cluster = cluster.hosts(host("db-2").environment("live")).build().unwrap();
        mesos_iac::lint::check(&cluster, &cluster.compile().unwrap())
            .warnings()
            .to_string()
    };

    for cluster in [
        start().hosts_matching("environment=live", |host| host),
        start().hosts_matching("db-*", |host| host),
        start().hosts_in(hosts("db-[1-2]"), |host| host),
    ] {
        let warnings = finish(cluster);
        assert!(
            warnings.contains("also matches db-2") && warnings.contains(file!()),
            "{warnings}"
        );
    }
    assert!(!finish(start().hosts_matching("db-1", |host| host)).contains("also matches"));
}
