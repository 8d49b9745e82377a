//! Tests the lints for ZooKeeper.

use super::{ByHand, Case, by_hand, cluster_with_hosts, one_host_cluster};
use mesos_iac::prelude::*;
use mesos_iac::roles::lints;

const VALID_CONFIG: &str = "tickTime=2000\ninitLimit=10\nsyncLimit=5\ndataDir=/var/lib/zookeeper\nclientPort=2181\n\
                    autopurge.snapRetainCount=3\nautopurge.purgeInterval=24\nadmin.enableServer=false\n";

/// Returns a role for the ZooKeeper server with this ID. Appends the text `more` to the server's `zoo.cfg`.
fn server(id: &str, more: &str) -> ByHand {
    by_hand()
        .file("/etc/zookeeper/conf/zoo.cfg", format!("{VALID_CONFIG}{more}"))
        .file("/etc/zookeeper/conf/myid", format!("{id}\n"))
}

fn server_lines(count: usize) -> String {
    let lines: Vec<String> = (1..=count)
        .map(|n| format!("server.{n}=198.18.0.{n}:2888:3888\n"))
        .collect();
    lines.concat()
}

const HOST_NAMES: [&str; 5] = ["z1", "z2", "z3", "z4", "z5"];
const SERVER_IDS: [&str; 5] = ["1", "2", "3", "4", "5"];

/// Returns a cluster of `count` ZooKeeper servers that all have the same `zoo.cfg`.
fn ensemble(count: usize) -> ClusterBuilder {
    ensemble_with_ids(&SERVER_IDS[..count], &server_lines(count))
}

fn ensemble_with_ids(ids: &[&str], lines: &str) -> ClusterBuilder {
    cluster_with_hosts(
        HOST_NAMES
            .into_iter()
            .zip(ids)
            .map(|(name, id)| (name, server(id, lines))),
    )
}

/// Returns a cluster with a single ZooKeeper server whose `zoo.cfg` contains `config`.
fn standalone_server(config: &str) -> ClusterBuilder {
    one_host_cluster(by_hand().file("/etc/zookeeper/conf/zoo.cfg", config))
}

/// Returns a cluster whose only host runs a Mesos master and a ZooKeeper server. `tick` is the `tickTime` line of the
/// server's configuration. The master requests a session timeout of 10 seconds.
fn server_with_mesos_master(tick: &str) -> ClusterBuilder {
    let master = by_hand().file(
        "/etc/zookeeper/conf/zoo.cfg",
        VALID_CONFIG.replace("tickTime=2000", tick),
    );
    one_host_cluster(
        master
            .file("/etc/mesos/zk", "zk://198.18.0.1:2181/mesos\n")
            .running_service("mesos-master"),
    )
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lints::EVEN_ENSEMBLE,
            bad: || ensemble(4),
            // Four servers are valid if one is an observer, because only three of them vote.
            good: || {
                ensemble_with_ids(
                    &SERVER_IDS[..4],
                    &server_lines(4).replace("198.18.0.4:2888:3888", "198.18.0.4:2888:3888:observer"),
                )
            },
        },
        Case {
            lint: &lints::ENSEMBLE_DIFFERS,
            bad: || {
                cluster_with_hosts([
                    ("z1", server("1", &server_lines(3))),
                    ("z2", server("2", &server_lines(3))),
                    ("z3", server("3", &server_lines(2))),
                ])
            },
            // The server lists may differ in one way: each server may write 0.0.0.0 in place of its own address.
            good: || {
                let own = |n: &str| server_lines(3).replace(&format!("198.18.0.{n}:"), "0.0.0.0:");
                cluster_with_hosts([
                    ("z1", server("1", &own("1"))),
                    ("z2", server("2", &own("2"))),
                    ("z3", server("3", &own("3"))),
                ])
            },
        },
        Case {
            lint: &lints::ZOOKEEPER_ID_NOT_IN_ENSEMBLE,
            bad: || ensemble_with_ids(&["2", "1", "3"], &server_lines(3)),
            good: || ensemble_with_ids(&["1", "2", "3"], &server_lines(3)),
        },
        Case {
            lint: &lints::ZOOKEEPER_DUPLICATE_ID,
            bad: || ensemble_with_ids(&["1", "2", "2"], &server_lines(3)),
            // Standalone servers may share an ID, because they do not form an ensemble.
            good: || cluster_with_hosts([("z1", server("1", "")), ("z2", server("1", ""))]),
        },
        Case {
            lint: &lints::ZOOKEEPER_ID_RANGE,
            bad: || ensemble_with_ids(&["0", "1", "2"], &server_lines(3).replace("server.3", "server.0")),
            good: || ensemble_with_ids(&["1", "2", "255"], &server_lines(3).replace("server.3", "server.255")),
        },
        Case {
            lint: &lints::ZOOKEEPER_ID_MISSING,
            bad: || standalone_server(&format!("{VALID_CONFIG}{}", server_lines(3))),
            good: || {
                let init: &[&str] = &["service", "zookeeper-server", "init", "--myid=1"];
                one_host_cluster(
                    by_hand()
                        .file(
                            "/etc/zookeeper/conf/zoo.cfg",
                            format!("{VALID_CONFIG}{}", server_lines(3)),
                        )
                        .command(init),
                )
            },
        },
        Case {
            lint: &lints::ZOOKEEPER_SERVER_LINE,
            bad: || standalone_server(&format!("{VALID_CONFIG}server=198.18.0.1:2888:3888\n")),
            good: || ensemble_with_ids(&["1"], "server.1=198.18.0.1:2888:3888:participant;2181\n"),
        },
        Case {
            lint: &lints::OBSERVERS_ONLY,
            bad: || ensemble_with_ids(&["1"], "server.1=198.18.0.1:2888:3888:observer\n"),
            good: || {
                ensemble_with_ids(
                    &["1"],
                    "server.1=198.18.0.1:2888:3888\nserver.2=198.18.0.2:2888:3888:observer\n",
                )
            },
        },
        Case {
            lint: &lints::SESSION_TIMEOUT,
            bad: || server_with_mesos_master("tickTime=200"),
            good: || server_with_mesos_master("tickTime=500"),
        },
        Case {
            lint: &lints::FOUR_LETTER_WORDS,
            bad: || standalone_server(&format!("{VALID_CONFIG}4lw.commands.whitelist=ruok,mntr\n")),
            good: || standalone_server(&format!("{VALID_CONFIG}4lw.commands.whitelist=ruok, srvr, mntr\n")),
        },
        Case {
            lint: &lints::AUTOPURGE_OFF,
            bad: || standalone_server(&VALID_CONFIG.replace("purgeInterval=24", "purgeInterval=0")),
            good: || standalone_server(VALID_CONFIG),
        },
        Case {
            lint: &lints::SNAPSHOTS_KEPT,
            bad: || standalone_server(&VALID_CONFIG.replace("snapRetainCount=3", "snapRetainCount=1")),
            good: || standalone_server(&VALID_CONFIG.replace("snapRetainCount=3", "snapRetainCount=10")),
        },
        Case {
            lint: &lints::ADMIN_SERVER_PORT,
            bad: || {
                let config = VALID_CONFIG.replace("admin.enableServer=false\n", "");
                one_host_cluster(
                    by_hand()
                        .file("/opt/zookeeper/conf/zoo.cfg", config)
                        .package("marathon"),
                )
            },
            good: || {
                let config = VALID_CONFIG.replace("admin.enableServer=false", "admin.serverPort=8081");
                one_host_cluster(
                    by_hand()
                        .file("/opt/zookeeper/conf/zoo.cfg", config)
                        .package("marathon"),
                )
            },
        },
        Case {
            lint: &lints::ZOOKEEPER_DATA_IN_TMP,
            bad: || standalone_server(&VALID_CONFIG.replace("/var/lib/zookeeper", "/tmp/zookeeper")),
            good: || standalone_server(&VALID_CONFIG.replace("/var/lib/zookeeper", "/data/tmp/zookeeper")),
        },
        Case {
            lint: &lints::ZOOKEEPER_SETTING_MISSING,
            bad: || {
                ensemble_with_ids(&["1", "2", "3"], &server_lines(3)).hosts(host("z4").addr("198.18.0.9").role(
                    by_hand().file(
                        "/etc/zookeeper/conf/zoo.cfg",
                        format!("{}{}", VALID_CONFIG.replace("syncLimit=5\n", ""), server_lines(3)),
                    ),
                ))
            },
            // A standalone server needs neither `initLimit` nor `syncLimit`.
            good: || standalone_server(&VALID_CONFIG.replace("initLimit=10\nsyncLimit=5\n", "")),
        },
    ]
}

#[test]
fn zookeeper_3_4_ignores_standalone_enabled() {
    for (os, package, is_rejected) in [
        (Os::debian("11"), "zookeeperd", false),
        (Os::ubuntu("22.04"), "zookeeperd", false),
        (Os::rocky("9"), "mesosphere-zookeeper", false),
        (Os::debian("12"), "zookeeperd", true),
        (Os::ubuntu("24.04"), "zookeeperd", true),
    ] {
        let role = server("1", "standaloneEnabled=false\n").package(package);
        let cluster = Cluster::new("lab").hosts(host("a").os(os.clone()).role(role));
        let found = super::triggers_lint(&cluster.build().unwrap(), &lints::ZOOKEEPER_SETTING_MISSING);
        assert_eq!(found, is_rejected, "{os}");
    }
}
