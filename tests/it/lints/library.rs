//! Tests that the role library passes all lints. `tests/it/examples.rs` tests that the examples pass them too.

use super::findings;
use mesos_iac::prelude::*;
use mesos_iac::roles::chronos::{Chronos, ChronosLayout};
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout, Tls};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version};

fn findings_text(cluster: Result<Cluster>) -> String {
    let found = findings(&cluster.unwrap()).found;
    // The definitions name no mirror.
    let lines: Vec<String> = found
        .iter()
        .filter(|one| one.lint.name != "missing-source")
        .map(ToString::to_string)
        .collect();
    lines.join("\n")
}

/// Runs the lints on the same cluster once for each Mesos layout. The cluster has two agents and three masters. The
/// masters also run ZooKeeper.
#[test]
fn mesos_and_zookeeper_roles_pass_all_lints() {
    for (version, layout) in [
        (Version::new(0, 22, 1), MesosLayout::mesosphere().pinned("0.22.1-1")),
        (Version::new(1, 11, 0), MesosLayout::mesosphere().pinned("1.11.0-1")),
        (Version::new(1, 11, 0), MesosLayout::apache_rpm().pinned("1.11.0-1")),
        (Version::new(1, 11, 0), MesosLayout::default_files().pinned("1.11.0-1")),
        (Version::new(1, 11, 0), MesosLayout::environment_file()),
        (Version::new(1, 11, 0), MesosLayout::command_line()),
    ] {
        let shown = format!("{version} {layout:?}");
        let mesos = Mesos::new(version, layout);
        let master = appliance("master")
            .role(ZooKeeper::new())
            .role(mesos.master().cluster("lab"));
        let masters = hosts("m[1-3]")
            .appliance("master")
            .addrs(["198.18.0.1", "198.18.0.2", "198.18.0.3"]);
        let cluster = Cluster::new("lab")
            .appliance(master)
            .appliance(appliance("agent").role(mesos.agent().attribute("rack", "r1").unit("Service", "Nice", "5")))
            .hosts(masters.set_each(ZooKeeperHost::ID, [1, 2, 3]))
            .hosts(hosts("a[1-2]").appliance("agent").addrs(["198.18.0.11", "198.18.0.12"]))
            .build();
        assert_eq!(findings_text(cluster), "", "{shown}");
    }
}

#[test]
fn other_roles_pass_all_lints() {
    let layout = MesosLayout::mesosphere().pinned("1.11.0-1");
    let mesos = Mesos::new(Version::new(1, 11, 0), layout).zookeeper(
        "zk://198.18.0.1:2181,198.18.0.2:2181,198.18.0.3:2181/mesos"
            .parse()
            .unwrap(),
    );
    for (version, layout) in [
        (Version::new(0, 8, 2), MarathonLayout::mesosphere().pinned("0.8.2-1")),
        (Version::new(1, 4, 13), MarathonLayout::mesosphere().pinned("1.4.13-1")),
        (Version::new(1, 5, 15), MarathonLayout::mesosphere().pinned("1.5.15-1")),
        (Version::new(1, 4, 13), MarathonLayout::archive("/opt/marathon")),
        (Version::new(1, 5, 15), MarathonLayout::archive("/opt/marathon")),
    ] {
        let marathon = Marathon::new(version, layout, &mesos);
        let pinned = ChronosLayout::mesosphere().pinned("3.0.2-1");
        let chronos = Chronos::new(Version::new(3, 0, 2), &mesos).layout(pinned.clone());
        let unpacked = Chronos::new(Version::new(3, 0, 2), &mesos)
            .layout(ChronosLayout::archive("/opt/chronos").program("/opt/chronos/chronos"));
        let path = |name: &str| AbsPath::new(format!("/etc/ssl/private/{name}")).unwrap();
        let tls = Tls::new(path("cert.pem"), path("key.pem"));
        let over_tls = Chronos::new(Version::new(3, 0, 2), &mesos.clone().tls(tls)).layout(pinned);
        let docker = Source::packages(["docker.io"]).version("20.10.24+dfsg1-1+deb12u1");
        let cluster = Cluster::new("lab")
            .hosts(host("m").addr("198.18.0.1").role(marathon).role(chronos))
            .hosts(host("h").addr("198.18.0.2").role(HaProxy::new()))
            .hosts(host("c").addr("198.18.0.4").role(unpacked))
            .hosts(host("t").addr("198.18.0.5").role(over_tls))
            .hosts(
                host("d")
                    .addr("198.18.0.3")
                    .role(Docker::new(Version::new(20, 10, 24), docker)),
            )
            .build();
        assert_eq!(findings_text(cluster), "", "{version}");
    }
}

#[test]
fn unpinned_and_mismatched_versions_are_reported() {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere())
        .zookeeper("zk://198.18.0.1:2181/mesos".parse().unwrap());
    let marathon = Marathon::new(Version::new(1, 5, 15), MarathonLayout::mesosphere(), &mesos);
    let packages = Source::packages(["docker-ce", "docker-ce-cli"]);
    let cluster = Cluster::new("lab")
        .role(Docker::new(Version::new(20, 10, 24), packages))
        .hosts(
            host("m")
                .addr("198.18.0.1")
                .role(mesos.master())
                .role(mesos.agent())
                .role(marathon)
                .role(
                    Chronos::new(Version::new(3, 0, 2), &mesos).layout(ChronosLayout::mesosphere().pinned("2.4.0-1")),
                ),
        )
        .build()
        .unwrap();
    let found = findings(&cluster).found;
    let names = ["unpinned-version", "version-differs"];
    let messages: Vec<&str> = found
        .iter()
        .filter(|finding| names.contains(&finding.lint.name))
        .map(|finding| finding.problem.message.as_str())
        .collect();
    let any = "not pinned: hosts install whatever the repository currently offers";
    assert_eq!(
        messages,
        [
            format!("the role expects Docker 20.10.24, but the packages `docker-ce`, `docker-ce-cli` are {any}"),
            format!("the role expects Mesos 1.11.0, but the package `mesos` is {any}"),
            format!("the role expects Marathon 1.5.15, but the package `marathon` is {any}"),
            "the role expects Chronos 3.0.2, but the package `chronos` is pinned to `2.4.0-1`".to_owned(),
        ]
    );
}

/// `.pinned(…)` has no effect unless the software is installed from packages, so a lint must report a pin without
/// packages. A later `.source(…)` call discards the pin, which leaves nothing to report.
#[test]
fn pins_without_packages_are_reported() {
    let mesos = Mesos::new(
        Version::new(1, 11, 0),
        MesosLayout::environment_file().pinned("1.11.0-1"),
    )
    .zookeeper("zk://198.18.0.1:2181/mesos".parse().unwrap());
    let archive = Source::archive("/opt/marathon", "http://mirror.example/marathon.tgz", "0".repeat(64));
    let unpacked = MarathonLayout::archive("/opt/marathon")
        .source(archive)
        .pinned("1.5.15-1");
    let later = ChronosLayout::mesosphere().pinned("3.0.2-1").source(Source::present());
    let cluster = Cluster::new("lab")
        .hosts(
            host("m")
                .addr("198.18.0.1")
                .role(mesos.master())
                .role(Marathon::new(Version::new(1, 5, 15), unpacked, &mesos))
                .role(Chronos::new(Version::new(3, 0, 2), &mesos).layout(later)),
        )
        .build()
        .unwrap();
    let found = findings(&cluster).found;
    let messages: Vec<&str> = found
        .iter()
        .filter(|finding| finding.lint.name == "pin-without-packages")
        .map(|finding| finding.problem.message.as_str())
        .collect();
    let nothing = "but installs no packages";
    assert_eq!(
        messages,
        [
            format!("the role pins Mesos 1.11.0 to `1.11.0-1`, {nothing}"),
            format!("the role pins Marathon 1.5.15 to `1.5.15-1`, {nothing}"),
        ]
    );
}

/// If the package version is not pinned, lints use the software version that was passed to the role.
mod releases_of_roles {
    use super::super::{by_hand, cluster_with_hosts, triggers_lint};
    use mesos_iac::lint::Lint;
    use mesos_iac::prelude::*;
    use mesos_iac::roles::docker::{DOCKER_VERSION, Docker};
    use mesos_iac::roles::flags::agent;
    use mesos_iac::roles::lints;
    use mesos_iac::roles::marathon::{Marathon, MarathonElsewhere, MarathonLayout};
    use mesos_iac::roles::mesos::{Mesos, MesosAgent, MesosLayout};
    use mesos_iac::roles::{Source, Version};

    const ZOOKEEPER_URL: &str = "zk://10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181/mesos";

    fn mesos(version: Version, layout: MesosLayout) -> Mesos {
        Mesos::new(version, layout).zookeeper(ZOOKEEPER_URL.parse().unwrap())
    }

    fn cluster_with_os_and_role(os: Os, role: impl Role) -> ClusterBuilder {
        Cluster::new("lab").hosts(host("a").addr("198.18.0.1").os(os).role(role))
    }

    #[track_caller]
    fn assert_lint_finds_only_bad_cluster(lint: &Lint, bad: ClusterBuilder, good: ClusterBuilder) {
        assert!(
            triggers_lint(&bad.build().unwrap(), lint),
            "{} does not find the mistake",
            lint.name
        );
        let good = good.build().unwrap();
        let found = super::findings(&good).found;
        assert!(
            !triggers_lint(&good, lint),
            "{} rejects the valid cluster: {found:#?}",
            lint.name
        );
    }

    #[test]
    fn cgroup_v2_lint_uses_version_of_agent_role() {
        let agent = |layout| {
            let mesos = mesos(Version::new(1, 11, 0), layout);
            mesos.agent().flag(agent::ISOLATION, ["cgroups/cpu", "cgroups/mem"])
        };
        for layout in [
            MesosLayout::mesosphere,
            MesosLayout::environment_file,
            MesosLayout::command_line,
        ] {
            let bad = cluster_with_os_and_role(Os::debian("12"), agent(layout()));
            assert_lint_finds_only_bad_cluster(
                &lints::CGROUP_V2,
                bad,
                cluster_with_os_and_role(Os::debian("10"), agent(layout())),
            );
        }
    }

    #[test]
    fn newer_agent_lint_uses_versions_of_roles() {
        let lab = |master, agent| {
            let mesos = |version| mesos(version, MesosLayout::mesosphere());
            Cluster::new("lab")
                .hosts(host("m").addr("198.18.0.1").role(mesos(master).master()))
                .hosts(host("s").addr("198.18.0.2").role(mesos(agent).agent()))
        };
        let (old, new) = (Version::new(1, 9, 0), Version::new(1, 11, 0));
        assert_lint_finds_only_bad_cluster(&lints::AGENT_NEWER_THAN_MASTER, lab(old, new), lab(new, old));
    }

    #[test]
    fn pinned_package_overrides_version_of_role() {
        let agent = |pinned: &str| {
            let source = Source::packages(["mesos"]).version(pinned);
            mesos(Version::new(1, 11, 0), MesosLayout::mesosphere().source(source)).agent()
        };
        let lab = |pinned| {
            let master = mesos(Version::new(1, 9, 0), MesosLayout::mesosphere()).master();
            Cluster::new("lab")
                .hosts(host("m").addr("198.18.0.1").role(master))
                .hosts(host("s").addr("198.18.0.2").role(agent(pinned)))
        };
        assert_lint_finds_only_bad_cluster(&lints::AGENT_NEWER_THAN_MASTER, lab("1.11.0-2.0.1"), lab("1.9.0-2.0.1"));
    }

    #[test]
    fn ignored_conf_lint_uses_marathon_role_version() {
        let lab = |version, elsewhere: bool| {
            let mesos = mesos(Version::new(1, 4, 0), MesosLayout::mesosphere());
            let marathon = host("a").addr("198.18.0.1");
            let marathon = match elsewhere {
                true => marathon.role(MarathonElsewhere::at(([198, 18, 0, 9], 8080), version)),
                false => marathon.role(Marathon::new(version, MarathonLayout::mesosphere(), &mesos)),
            };
            Cluster::new("lab").hosts(marathon.role(by_hand().file("/etc/marathon/conf/task_rate_limit", "100\n")))
        };
        let (old, new) = (Version::new(1, 4, 13), Version::new(1, 5, 15));
        assert_lint_finds_only_bad_cluster(&lints::MARATHON_CONF_IGNORED, lab(new, false), lab(new, true));
        assert!(!triggers_lint(
            &lab(old, true).build().unwrap(),
            &lints::MARATHON_CONF_IGNORED
        ));
    }

    #[test]
    fn incompatible_docker_version_is_found() {
        let agent = || -> MesosAgent {
            let mesos = mesos(Version::new(0, 22, 1), MesosLayout::mesosphere());
            mesos.agent().flag(agent::CONTAINERIZERS, ["docker", "mesos"])
        };
        let pinned = |version| {
            cluster_with_os_and_role(Os::debian("8"), agent()).role(by_hand().pinned_package("docker-engine", version))
        };
        assert_lint_finds_only_bad_cluster(&DOCKER_VERSION, pinned("1.8.1-0~jessie"), pinned("1.7.1-0~jessie"));
        let docker = |version| {
            let by_hand = by_hand()
                .pinned_package("mesos", "0.22.1-1.0")
                .running_service("mesos-slave")
                .file("/etc/mesos/zk", format!("{ZOOKEEPER_URL}\n"))
                .file("/etc/mesos-slave/containerizers", "docker,mesos\n");
            cluster_with_hosts([("a", by_hand)]).role(Docker::new(version, Source::present()))
        };
        assert_lint_finds_only_bad_cluster(
            &DOCKER_VERSION,
            docker(Version::new(1, 8, 1)),
            docker(Version::new(1, 7, 1)),
        );
        let both = cluster_with_os_and_role(Os::debian("8"), agent())
            .role(Docker::new(Version::new(1, 8, 1), Source::present()));
        let found = super::findings(&both.build().unwrap()).found;
        let messages = found.iter().filter(|finding| finding.lint == &DOCKER_VERSION);
        assert_eq!(messages.count(), 1, "{found:#?}");
    }
}
