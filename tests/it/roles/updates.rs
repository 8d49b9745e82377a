//! Order and batches of the rolling updates of the roles. The testbed covers health checks, leaders and drains.

use super::problems;
use mesos_iac::converge::Event;
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::flags::Flags;
use mesos_iac::roles::mesos::{Credential, Mesos, MesosAgent, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::testing::{FakeCluster, FakeRun};
use std::time::Duration;

/// Declares the hosts in the reverse order of their updates. Each edition changes all roles.
fn definition(edition: u32, agent: fn(MesosAgent) -> MesosAgent) -> ClusterBuilder {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere()).open_files(20_000 + edition);
    let group = |name: &str, network: u8, count: u8| {
        hosts(&format!("{name}[1-{count}]")).addrs((1..=count).map(|number| format!("10.0.{network}.{number}")))
    };
    let zookeeper = ZooKeeper::new().setting("globalOutstandingLimit", (500 + edition).to_string());
    Cluster::new("updates")
        .hosts(group("a", 1, 4).role(agent(mesos.agent())))
        .hosts(group("m", 2, 3).role(mesos.master()))
        .hosts(group("z", 3, 3).set_each(ZooKeeperHost::ID, [1, 2, 3]).role(zookeeper))
}

/// Returns installed hosts with a changed definition.
fn outdated_cluster() -> FakeCluster {
    let cluster = |edition| {
        definition(edition, |agent| agent.max_unavailable(MaxUnavailable::Percent(50)))
            .build()
            .unwrap()
    };
    let mut fake = FakeCluster::new(&cluster(1)).unwrap();
    let installation = fake.apply();
    assert_eq!(
        (installation.failures(), batches(&installation)),
        (vec![], String::new())
    );
    fake.redefine(&cluster(2)).unwrap();
    fake
}

/// Returns each host that had a turn, with the number of its batch.
fn batches(run: &FakeRun) -> String {
    let turns = run.events().iter().filter_map(|(host, event)| match event {
        Event::TurnStarted(turn) => Some(format!("{host}:{}", turn.batch)),
        _ => None,
    });
    turns.collect::<Vec<_>>().join(" ")
}

#[test]
fn agents_follow_zookeeper_and_masters_in_batches() {
    let run = outdated_cluster().apply();
    assert_eq!(run.failures(), [""; 0]);
    assert_eq!(batches(&run), "z1:1 z2:2 z3:3 m1:1 m2:2 m3:3 a1:1 a2:1 a3:2 a4:2");
}

#[test]
fn endangered_quorum_stops_all_later_roles() {
    for (lost, expected) in [("z3", ""), ("m3", "z1:1 z2:2 z3:3")] {
        let run = outdated_cluster().disconnect(lost).allow_down(1).apply();
        assert_eq!(batches(&run), expected);
    }
}

#[test]
fn invalid_update_settings_are_rejected() {
    let assert_rejected = |agent: fn(MesosAgent) -> MesosAgent, text: &str| {
        let problems = problems(&definition(1, agent));
        assert!(problems.contains(text), "{problems}");
    };
    assert_rejected(
        |agent| agent.drain_grace_period(Duration::MAX),
        "invalid drain grace period",
    );
    assert_rejected(|agent| agent.master_port(0), "invalid master port 0");
    assert_rejected(|agent| agent.max_unavailable(MaxUnavailable::Count(0)), "invalid");
}

#[test]
fn agents_are_drained_only_if_masters_accept_the_request() {
    for (version, flag) in [
        (Version::new(1, 11, 0), "authenticate_http_readonly"),
        (Version::new(1, 11, 0), "authenticate_http_readwrite"),
        (Version::new(0, 28, 2), "authenticate_http"),
    ] {
        let mesos = Mesos::new(version, MesosLayout::mesosphere());
        let drains = |agent: MesosAgent, value: &str| {
            let master = mesos.master().flags(Flags::new().set_text(flag, value));
            let cluster = Cluster::new("updates")
                .hosts(host("a").addr("10.0.0.1").role(agent))
                .hosts(
                    host("m")
                        .addr("10.0.0.2")
                        .role(master)
                        .set(ZooKeeperHost::ID, 1)
                        .role(ZooKeeper::new()),
                );
            format!("{:?}", cluster.build().unwrap().compile().unwrap()).contains("AwaitTasks")
        };
        let login = Credential::new("operator", Secret::from_env("MESOS_LOGIN")).unwrap();
        assert!(drains(mesos.agent(), "false"), "{flag}");
        assert!(!drains(mesos.agent().without_drain(), "false"), "{flag}");
        assert!(!drains(mesos.agent(), "true"), "{flag}");
        assert!(drains(mesos.clone().http_login(login).agent(), "true"), "{flag}");
    }
}
