use super::{compile_errors, managed_file_text};
use crate::support::assert_snapshot;
use mesos_iac::roles::Version;
use mesos_iac::roles::chronos::Chronos;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{AdminServer, ZooKeeper, ZooKeeperHost, ZooKeeperLayout};
use mesos_iac::{Package, prelude::*};
use std::time::Duration;

fn three_servers(role: ZooKeeper) -> ClusterBuilder {
    Cluster::new("lab").role(role).hosts(
        hosts("zk-[1-3]")
            .addrs(["198.18.0.1", "198.18.0.2", "fd00::3"])
            .set_each(ZooKeeperHost::ID, [1, 20, 3]),
    )
}

#[test]
fn ensemble_consists_of_all_hosts_with_the_role() {
    let cluster = three_servers(ZooKeeper::new()).build().unwrap();
    assert_snapshot(
        "role_zookeeper",
        managed_file_text(&cluster, "zk-2", "/etc/zookeeper/conf/zoo.cfg"),
    );
    assert_eq!(managed_file_text(&cluster, "zk-2", "/etc/zookeeper/conf/myid"), "20\n");
    assert_eq!(
        managed_file_text(&cluster, "zk-1", "/etc/default/zookeeper"),
        "JAVA_OPTS=\"-Xms512m -Xmx512m\"\n"
    );
}

#[test]
fn all_settings_are_written_to_their_files() {
    let role = ZooKeeper::new()
        .layout(ZooKeeperLayout::zookeeper_server())
        .tick(Duration::from_secs(3))
        .limits(20, 10)
        .client_port(12181)
        .peer_ports(12888, 13888)
        .max_client_connections(60)
        .autopurge(5, 1)
        .four_letter_words(["srvr"])
        .admin_server(AdminServer::Port(9080))
        .data("/srv/zookeeper")
        .data_log("/srv/zookeeper-log")
        .super_digest(Secret::from_env("ZK_SUPER"))
        .setting("jute.maxbuffer", "4194304");
    let cluster = three_servers(role)
        .hosts_matching("zk-3", |host| host.set(ZooKeeperHost::OBSERVER, true))
        .build()
        .unwrap();
    assert_snapshot(
        "role_zookeeper_all_settings",
        managed_file_text(&cluster, "zk-3", "/etc/zookeeper/conf/zoo.cfg"),
    );
    assert_eq!(managed_file_text(&cluster, "zk-3", "/srv/zookeeper/myid"), "3\n");
    assert_eq!(
        managed_file_text(&cluster, "zk-3", "/etc/zookeeper/conf/java.env"),
        "JVMFLAGS=\"-Xms512m -Xmx512m\"\n"
    );
}

/// `zoo.cfg` is a Java properties file, so the role must reject names and values with characters that are special in
/// that format, such as a line break or a trailing backslash.
#[test]
fn values_that_would_break_zoo_cfg_are_rejected() {
    for role in [
        ZooKeeper::new().four_letter_words(["srvr\nserver.9=evil:1:2"]),
        ZooKeeper::new().four_letter_words(["srvr\\"]),
        ZooKeeper::new().setting("zzz", "x\\"),
        ZooKeeper::new().setting(" dataDir", "/evil"),
        ZooKeeper::new().setting("tickTime:1", "2"),
        ZooKeeper::new().data("/srv/z\\"),
        ZooKeeper::new().tick(Duration::from_micros(1)),
        ZooKeeper::new().limits(0, 5),
        ZooKeeper::new().heap_megabytes(0),
    ] {
        assert!(
            compile_errors(&three_servers(role.clone())).contains("role zookeeper: invalid "),
            "{role:?}"
        );
    }
}

/// The role's files belong to a user that the ZooKeeper package creates. A fake host installs no real package, so it
/// must simulate that user, or the run would fail.
#[test]
fn files_owned_by_package_user_are_idempotent() {
    let role = ZooKeeper::new().super_digest(Secret::from_env("ZK_SUPER"));
    mesos_iac::assert_idempotent!(three_servers(role).build());
}

#[test]
fn standalone_server_has_no_server_lines() {
    let role = ZooKeeper::new().layout(ZooKeeperLayout::debian().present());
    let cluster = Cluster::new("lab")
        .role(role)
        .hosts(host("zk").addr("198.18.0.1").set(ZooKeeperHost::ID, 1))
        .build()
        .unwrap();
    assert!(!managed_file_text(&cluster, "zk", "/etc/zookeeper/conf/zoo.cfg").contains("server."));
    assert_eq!(cluster.compile().unwrap().hosts[0].catalog.all::<Package>().count(), 0);
}

#[test]
fn each_ensemble_lists_only_its_own_servers() {
    let cluster = Cluster::new("lab")
        .hosts(
            hosts("a-[1-2]")
                .role(ZooKeeper::new().ensemble("a"))
                .addrs(["198.18.0.1", "198.18.0.2"])
                .set_each(ZooKeeperHost::ID, [1, 2])
                .and(
                    hosts("b-[1-2]")
                        .role(ZooKeeper::new().ensemble("b"))
                        .addrs(["198.18.0.3", "198.18.0.4"])
                        .set_each(ZooKeeperHost::ID, [1, 2]),
                ),
        )
        .build()
        .unwrap();
    let servers = |host: &str| {
        let text = managed_file_text(&cluster, host, "/etc/zookeeper/conf/zoo.cfg");
        text.lines()
            .filter(|line| line.starts_with("server."))
            .map(ToOwned::to_owned)
            .collect::<Vec<_>>()
    };
    assert_eq!(
        servers("a-1"),
        ["server.1=198.18.0.1:2888:3888", "server.2=198.18.0.2:2888:3888"]
    );
    assert_eq!(
        servers("b-2"),
        ["server.1=198.18.0.3:2888:3888", "server.2=198.18.0.4:2888:3888"]
    );
}

#[test]
fn invalid_and_duplicate_ids_are_rejected() {
    let twice = three_servers(ZooKeeper::new()).hosts_matching("zk-2", |host| host.set(ZooKeeperHost::ID, 1));
    let errors = compile_errors(&twice);
    assert!(errors.contains("duplicate ZooKeeper ID 1 of zk-1 and zk-2"), "{errors}");

    let zero = three_servers(ZooKeeper::new()).hosts_matching("zk-2", |host| host.set(ZooKeeperHost::ID, 0));
    assert!(
        compile_errors(&zero).contains("invalid ZooKeeper ID 0 of zk-2"),
        "{}",
        compile_errors(&zero)
    );

    let unset = Cluster::new("lab")
        .role(ZooKeeper::new())
        .hosts(host("zk").addr("198.18.0.1"));
    assert!(
        compile_errors(&unset).contains("zookeeper.id"),
        "{}",
        compile_errors(&unset)
    );
}

#[test]
fn invalid_settings_are_rejected() {
    for (role, reason) in [
        (ZooKeeper::new().autopurge(2, 24), "invalid number of snapshots 2"),
        (ZooKeeper::new().autopurge(3, 0), "0 disables purging"),
        (ZooKeeper::new().setting("tickTime", "1"), "use `.tick(…)`"),
        (
            ZooKeeper::new().setting("reconfigEnabled", "true"),
            "invalid setting `reconfigEnabled`: ZooKeeper would rewrite zoo.cfg",
        ),
        (
            ZooKeeper::new().setting("dynamicConfigFile", "/etc/zookeeper/dynamic.cfg"),
            "invalid setting `dynamicConfigFile`",
        ),
        (
            ZooKeeper::new().setting("x", "1\nserver.9=evil:1:2"),
            "control characters",
        ),
        (ZooKeeper::new().tick(Duration::ZERO), "expected 1 ms to 1 h"),
        (ZooKeeper::new().client_port(0), "invalid port 0"),
        (ZooKeeper::new().peer_ports(0, 3888), "invalid port 0"),
        (ZooKeeper::new().admin_server(AdminServer::Port(0)), "invalid port 0"),
        (
            ZooKeeper::new().layout(ZooKeeperLayout {
                data: "/srv/zk\\".to_owned(),
                ..ZooKeeperLayout::debian()
            }),
            "in zoo.cfg: expected no commas",
        ),
    ] {
        let errors = compile_errors(&three_servers(role));
        assert!(errors.contains(reason), "{errors}");
    }
    let distributed = || ZooKeeper::new().setting("standaloneEnabled", "false");
    let single = Cluster::new("lab").hosts(
        host("zk")
            .addr("198.18.0.1")
            .set(ZooKeeperHost::ID, 1)
            .role(distributed()),
    );
    assert!(
        compile_errors(&single).contains("a single ZooKeeper server cannot start with it"),
        "{}",
        compile_errors(&single)
    );
    assert!(three_servers(distributed()).build().unwrap().compile().is_ok());
    let observers = three_servers(ZooKeeper::new()).set(ZooKeeperHost::OBSERVER, true);
    assert!(
        compile_errors(&observers).contains("all servers are observers"),
        "{}",
        compile_errors(&observers)
    );
}

#[test]
fn set_each_requires_one_value_per_host() {
    let hosts = hosts("zk-[1-3]").set_each(ZooKeeperHost::ID, [1, 2]);
    let errors = Cluster::new("lab")
        .hosts(hosts)
        .build()
        .expect_err("two values for three hosts")
        .to_string();
    assert!(
        errors.contains("expected 3 values, one for each host, but got 2"),
        "{errors}"
    );
}

/// If the ZooKeeper servers have no IDs, Mesos and Marathon cannot find any server. Compiling the cluster must report
/// only the missing IDs, not the follow-up errors of Mesos and Marathon.
#[test]
fn missing_ids_hide_errors_that_follow_from_them() {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere());
    let marathon = Marathon::new(Version::new(1, 4, 13), MarathonLayout::mesosphere(), &mesos);
    let masters = hosts("m[1-3]").addrs(["198.18.0.1", "198.18.0.2", "198.18.0.3"]);
    let cluster = Cluster::new("lab")
        .hosts(masters.role(ZooKeeper::new()).role(mesos.master()).role(marathon))
        .hosts(host("a").addr("198.18.0.11").role(mesos.agent()));
    let errors = compile_errors(&cluster);
    let lines: Vec<&str> = errors.lines().filter(|line| line.starts_with('[')).collect();
    assert_eq!(lines.len(), 3, "{errors}");
    assert!(
        lines
            .iter()
            .all(|line| line.contains("missing value for attribute `zookeeper.id`")),
        "{errors}"
    );
    // In contrast, if no host runs ZooKeeper at all, no other error explains why ZooKeeper cannot be found. The Mesos
    // agent must then report an error.
    let without_zookeeper = Cluster::new("lab").hosts(host("a").addr("198.18.0.11").role(mesos.agent()));
    assert!(compile_errors(&without_zookeeper).contains("no host has the role ZooKeeper"));
}

/// The definition has two unrelated mistakes: a misspelled ensemble name, and a host without an address. Both must be
/// reported.
#[test]
fn other_errors_do_not_hide_misspelled_ensemble() {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere());
    let misspelled = mesos.clone().ensemble("retial");
    let chronos = Chronos::new(Version::new(2, 5, 1), &mesos);
    let masters = || hosts("m[1-3]").addrs(["198.18.0.1", "198.18.0.2", "198.18.0.3"]);
    let numbered = masters().set_each(ZooKeeperHost::ID, [1, 2, 3]);
    let agent = host("a").addr("198.18.0.11").role(misspelled.agent());
    let errors = compile_errors(
        &Cluster::new("lab")
            .hosts(numbered.role(ZooKeeper::new()))
            .hosts(host("c").role(chronos))
            .hosts(agent.clone()),
    );
    assert!(errors.contains("missing host address"), "{errors}");
    assert!(errors.contains("ensemble `retial`"), "{errors}");
    // The misspelled ensemble name `retial` must also be reported alongside a different error: the ZooKeeper servers of
    // another ensemble have no IDs.
    let errors = compile_errors(&Cluster::new("lab").hosts(masters().role(ZooKeeper::new())).hosts(agent));
    assert!(
        errors.contains("missing value for attribute `zookeeper.id`"),
        "{errors}"
    );
    assert!(errors.contains("ensemble `retial`"), "{errors}");
}
