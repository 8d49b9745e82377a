//! Tests the roles on distributions that use RPM packages.

use super::{compile_errors, managed_file_text};
use crate::examples::{photon_agents, stacki_mesos};
use crate::support::{Lab, assert_snapshot};
use mesos_iac::lint;
use mesos_iac::prelude::*;
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Init, Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost, ZooKeeperLayout};
use mesos_iac::roles::{Source, Version};
use mesos_iac::testing::assert_idempotent;

fn cluster_on_os(os: Os, role: impl Role) -> ClusterBuilder {
    Cluster::new("lab").hosts(host("a").addr("10.0.0.1").os(os).set(ZooKeeperHost::ID, 1).role(role))
}

fn mesos(layout: MesosLayout) -> Mesos {
    Mesos::new(Version::new(1, 11, 0), layout).zookeeper("zk://10.0.0.9:2181/mesos".parse().unwrap())
}

fn marathon(layout: MarathonLayout) -> Marathon {
    Marathon::new(Version::new(1, 5, 15), layout, &mesos(MesosLayout::mesosphere()))
}

fn haproxy() -> HaProxy {
    HaProxy::new().marathons(["10.0.0.9:8080"])
}

fn catalog(cluster: ClusterBuilder) -> Catalog {
    cluster.build().unwrap().compile().unwrap().hosts.remove(0).catalog
}

/// Asserts that the cluster matches the snapshot `name`, is idempotent and has no lint
/// findings.
fn assert_snapshot_and_validity(name: &str, cluster: Cluster) {
    let compiled = cluster.compile().unwrap();
    assert_eq!(lint::check(&cluster, &compiled).found, []);
    assert_snapshot(name, crate::support::snapshot_of(&cluster));
    assert_idempotent!(Ok::<_, Error>(cluster));
}

#[test]
fn roles_use_the_packages_of_each_family() {
    for os in [Os::rocky("9"), Os::photon("5")] {
        let docker = Docker::new(Version::new(24, 0, 7), Source::packages(["docker"]).version("24.0.7"));
        let name = format!("roles_on_{}", os.id);
        let cluster = cluster_on_os(os, ZooKeeper::new())
            .role(haproxy())
            .role(docker.option("debug", true));
        assert_snapshot_and_validity(&name, cluster.build().unwrap());
    }
}

#[test]
fn examples_have_variants_with_rpm_packages() {
    assert_snapshot_and_validity(
        "stacki_mesos_on_centos",
        stacki_mesos::cluster_with_os(Os::centos("7")).unwrap(),
    );
    assert_snapshot_and_validity(
        "photon_agents_with_packages",
        photon_agents::cluster_with_packages().unwrap(),
    );
    for (example, variable, value, package) in [
        ("stacki_mesos", "STACKI_OS", "centos", "package[zookeeper-server]"),
        ("photon_agents", "PHOTON_IMAGE", "minimal", "package[docker]"),
    ] {
        let lab = Lab::new(example);
        let apply = |value| {
            lab.run_with(&["apply", "-v", "--sandbox", "{lab}/hosts"], |command| {
                command.env(variable, value);
            })
        };
        assert!(apply("other").expect(1).stderr.contains(variable));
        assert!(apply(value).expect(0).stdout.contains(&format!("changed  {package}")));
        let again = apply(value).expect(0);
        assert!(again.stdout.contains(" 0 changed"), "{again}");
    }
}

#[test]
fn package_and_version_depend_on_os_family() {
    let mirror = yum_repository("mesos").base_url("file:///srv/mesos").unsigned();
    let rpms = Source::packages(["clusterd"])
        .version("1.11.0-1.el9")
        .repository(mirror);
    let layout = MesosLayout::mesosphere().source(Source::packages(["mesos"]).on(Family::RPM, rpms));
    let master = mesos(layout.pinned("1.11.0-1").pinned_on(Family::Suse, "1.11.0-2")).master();
    for (os, name, version) in [
        (Os::debian("12"), "mesos", "1.11.0-1"),
        (Os::rhel("9"), "clusterd", "1.11.0-1.el9"),
        (Os::sles("15"), "clusterd", "1.11.0-2"),
    ] {
        let catalog = catalog(cluster_on_os(os, master.clone()));
        assert_eq!(catalog.get::<Package>(name).unwrap().version(), Some(version));
        assert_eq!(catalog.has::<YumRepository>("mesos"), name == "clusterd");
    }
    assert!(compile_errors(&cluster_on_os(Os::any("other"), master)).contains("[unknown-family]"));
}

#[test]
fn java_package_depends_on_the_distribution() {
    let layout = MarathonLayout::mesosphere().java_on(Family::Debian, "temurin-8-jre");
    for (os, java) in [
        (Os::ubuntu("24.04"), "temurin-8-jre"),
        (Os::oracle("8.10"), "java-1.8.0-openjdk-headless"),
        (Os::amazon("2023"), "java-1.8.0-amazon-corretto"),
        (Os::opensuse_leap("15.6"), "java-1_8_0-openjdk-headless"),
        (Os::photon("4"), "openjre8"),
    ] {
        assert!(
            catalog(cluster_on_os(os, marathon(layout.clone()))).has::<Package>(java),
            "{java}"
        );
    }
    assert!(compile_errors(&cluster_on_os(Os::alma("10"), marathon(layout))).contains("almalinux 10 has no Java 8"));
    let own_java = catalog(cluster_on_os(Os::fedora("42"), ZooKeeper::new().java_is_present()));
    assert_eq!(own_java.all::<Package>().count(), 1);
}

#[test]
fn zookeeper_of_mesosphere_runs_as_root() {
    let role = ZooKeeper::new().layout_on(Family::RedHat, ZooKeeperLayout::mesosphere());
    let catalog = catalog(cluster_on_os(Os::centos("7"), role.data("/srv/zk")));
    let data = catalog.get::<Directory>("/srv/zk").unwrap();
    assert_eq!(data.attributes().owner.as_deref(), Some("root"));
}

#[test]
fn old_docker_on_red_hat_uses_sysconfig_file() {
    let docker = Docker::new(Version::new(1, 8, 2), Source::packages(["docker"])).option("debug", true);
    let cluster = cluster_on_os(Os::centos("7"), docker.clone()).build().unwrap();
    assert_eq!(
        managed_file_text(&cluster, "a", "/etc/sysconfig/docker"),
        "OPTIONS=\"--debug=true --selinux-enabled=true\"\n"
    );
    assert!(compile_errors(&cluster_on_os(Os::photon("1"), docker)).contains("unsupported options for Docker 1.8.2"));
}

#[test]
fn haproxy_on_centos_7_needs_a_newer_package() {
    assert!(compile_errors(&cluster_on_os(Os::centos("7"), haproxy())).contains("unsupported HAProxy 1.5 of centos 7"));
    let cluster = cluster_on_os(Os::centos("7"), haproxy().source(Source::packages(["haproxy22"])))
        .build()
        .unwrap();
    let unit = managed_file_text(&cluster, "a", "/etc/systemd/system/mesos-iac-haproxy-bridge.service");
    assert!(unit.contains("ReadWriteDirectories=/etc/haproxy/marathon"), "{unit}");
}

#[test]
fn system_v_script_is_rejected_on_rpm_hosts() {
    let master = mesos(MesosLayout::mesosphere().init(Init::SysV)).master();
    assert!(compile_errors(&cluster_on_os(Os::centos("7"), master)).contains("start-stop-daemon"));
}
