//! Tests the lints for differences between software releases, and for package repositories that were shut down.

use super::{ByHand, Case, by_hand, cluster_with_files, findings, one_host_cluster, triggers_lint};
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::lints;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};

fn agent(version: &'static str) -> ByHand {
    by_hand()
        .pinned_package("mesos", version)
        .running_service("mesos-slave")
        .stopped_service("mesos-master")
        .file("/etc/mesos/zk", "zk://10.0.0.1:2181/mesos\n")
}

/// Returns a role with a pinned Marathon package and a variable in `/etc/default/marathon`.
fn marathon(version: &'static str) -> ByHand {
    by_hand()
        .pinned_package("marathon", version)
        .package("default-jre-headless")
        .file("/etc/default/marathon", "MARATHON_HTTP_PORT=8081\n")
}

/// Returns a cluster whose host sets Docker options in the variable `other_args`. Docker reads that variable only on
/// Enterprise Linux 6.
fn cluster_with_docker_other_args(os: Os) -> ClusterBuilder {
    let role = by_hand().file("/etc/sysconfig/docker", "other_args='--log-driver journald'\n");
    Cluster::new("lab").hosts(host("a").addr("198.18.0.1").os(os).role(role))
}

fn os(id: &str, version: &str) -> Os {
    Os {
        id: id.to_owned(),
        version: Some(version.to_owned()),
    }
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lints::UNKNOWN_RELEASE,
            bad: || one_host_cluster(agent("1.2.9-2.0.1")),
            good: || one_host_cluster(agent("1.2.3-2.0.1")),
        },
        Case {
            lint: &lints::UNKNOWN_RELEASE,
            bad: || one_host_cluster(agent("0.18.0-1.0")),
            good: || one_host_cluster(agent("0.19.0-1.0")),
        },
        // Before Mesos 1.0, the TLS variables did not have the prefix `LIBPROCESS_`.
        Case {
            lint: &lints::TLS_VARIABLE,
            bad: || {
                one_host_cluster(agent("0.28.2-2.0.27").file("/etc/default/mesos", "LIBPROCESS_SSL_ENABLED=true\n"))
            },
            good: || {
                one_host_cluster(agent("1.0.1-2.0.93").file("/etc/default/mesos", "LIBPROCESS_SSL_ENABLED=true\n"))
            },
        },
        Case {
            lint: &lints::TLS_VARIABLE,
            bad: || {
                let unit = "[Service]\nEnvironment=LIBPROCESS_SSL_VERIFY_CERT=true\n";
                one_host_cluster(agent("1.11.0-2.0.1").file("/etc/systemd/system/mesos-slave.service.d/tls.conf", unit))
            },
            good: || {
                let unit = "[Service]\nEnvironment=LIBPROCESS_SSL_VERIFY_SERVER_CERT=true\n";
                one_host_cluster(agent("1.11.0-2.0.1").file("/etc/systemd/system/mesos-slave.service.d/tls.conf", unit))
            },
        },
        Case {
            lint: &lints::DEPRECATED_FLAG,
            bad: || one_host_cluster(agent("1.11.0-2.0.1").file("/etc/mesos-slave/isolation", "process\n")),
            good: || {
                one_host_cluster(agent("1.11.0-2.0.1").file("/etc/mesos-slave/isolation", "posix/cpu,posix/mem\n"))
            },
        },
        Case {
            lint: &lints::FLAG_VALUE_FORM,
            bad: || one_host_cluster(agent("1.1.0-2.0.1").file("/etc/mesos-slave/containerizers", "external,mesos\n")),
            good: || one_host_cluster(agent("0.20.1-1.0").file("/etc/mesos-slave/containerizers", "external,mesos\n")),
        },
        Case {
            lint: &lints::MARATHON_VARIABLES_UNREAD,
            bad: || one_host_cluster(marathon("0.8.1-1.0")),
            good: || one_host_cluster(marathon("0.8.2-1.0")),
        },
        Case {
            lint: &lints::MARATHON_VARIABLES_UNREAD,
            bad: || one_host_cluster(marathon("0.8.1-1.0")),
            good: || {
                let unit = "[Service]\nEnvironmentFile=/etc/default/marathon\n";
                one_host_cluster(
                    marathon("0.8.1-1.0").file("/etc/systemd/system/marathon.service.d/variables.conf", unit),
                )
            },
        },
        Case {
            lint: &lints::DEPLOY_COMMENT,
            bad: || cluster_with_files([("/usr/etc/mesos/masters", "m1 # the old one\nm2\n")]),
            good: || cluster_with_files([("/usr/etc/mesos/masters", "# the old one\nm1\nm2\n")]),
        },
        Case {
            lint: &lints::DOCKER_OTHER_ARGS,
            bad: || cluster_with_docker_other_args(os("centos", "7")),
            good: || cluster_with_docker_other_args(os("centos", "6.6")),
        },
        Case {
            lint: &lints::REPOSITORY_GONE,
            bad: || {
                let line = "deb http://repos.mesosphere.io/debian wheezy main\n";
                cluster_with_files([("/etc/apt/sources.list.d/mesosphere.list", line)])
            },
            good: || {
                let line = "deb http://mirror.lan/repos.mesosphere.io/debian wheezy main\n";
                cluster_with_files([("/etc/apt/sources.list.d/mesosphere.list", line)])
            },
        },
    ]
}

#[test]
fn declared_repositories_are_checked_like_files() {
    #[derive(Role, Clone)]
    #[role(name = "packages")]
    struct RepositoryRole(&'static str);

    impl Declares for RepositoryRole {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            cx.add(
                apt_repository("java")
                    .uri(self.0)
                    .suite("trusty")
                    .component("main")
                    .signed_by("-----BEGIN PGP PUBLIC KEY BLOCK-----\n"),
            );
            cx.add(
                yum_repository("mesosphere")
                    .base_url("http://repos.mesosphere.com/el/7/x86_64/")
                    .unsigned(),
            );
            Ok(())
        }
    }

    let messages = |uri| {
        let cluster = Cluster::new("lab").hosts(host("a").addr("198.18.0.1").role(RepositoryRole(uri)));
        let found = findings(&cluster.build().unwrap()).found;
        let gone = found.iter().filter(|finding| *finding.lint == lints::REPOSITORY_GONE);
        gone.map(|finding| finding.problem.message.clone()).collect::<Vec<_>>()
    };
    assert_eq!(messages("http://ppa.launchpad.net/webupd8team/java/ubuntu").len(), 2);
    let mirrored = messages("http://mirror.lan/ubuntu");
    assert_eq!(mirrored.len(), 1, "{mirrored:?}");
    assert!(mirrored[0].contains("/etc/yum.repos.d/mesosphere.repo"), "{mirrored:?}");
}

#[test]
fn unknown_release_of_a_role_is_reported() {
    let mesos = Mesos::new(Version::new(1, 2, 9), MesosLayout::mesosphere().pinned("1.2.9-1"))
        .zookeeper("zk://198.18.0.1:2181/mesos".parse().unwrap());
    let hosts = hosts("a[1-2]")
        .addrs(["198.18.0.11", "198.18.0.12"])
        .role(mesos.agent());
    let cluster = Cluster::new("lab").hosts(hosts).build().unwrap();
    let found = findings(&cluster).found;
    let unknown: Vec<_> = found
        .iter()
        .filter(|finding| *finding.lint == lints::UNKNOWN_RELEASE)
        .collect();
    assert_eq!(unknown.len(), 2);
    assert_eq!(
        unknown[0].problem.message,
        "unknown release 1.2.9 of Mesos: the nearest known ones are 1.2.3 and 1.3.0"
    );
    assert!(!unknown[0].problem.places.is_empty());
    // Each of the two hosts produces a finding. Both findings must point to the same place in the definition, so that
    // the report can merge them.
    assert_eq!(unknown[0].problem.places, unknown[1].problem.places);
}

/// `--isolation=process` is short for `posix/cpu,posix/mem`. The agent accepts `process` only as the sole value, and
/// does not start if `process` is part of a list.
#[test]
fn isolator_abbreviation_is_invalid_in_a_list() {
    let cluster = |value: &str| {
        let agent = agent("0.28.2-2.0.27").file("/etc/mesos-slave/isolation", format!("{value}\n"));
        one_host_cluster(agent).build().unwrap()
    };
    assert!(triggers_lint(&cluster("process"), &lints::DEPRECATED_FLAG));
    assert!(!triggers_lint(&cluster("process"), &lints::FLAG_VALUE_FORM));
    assert!(triggers_lint(
        &cluster("process,cgroups/devices"),
        &lints::FLAG_VALUE_FORM
    ));
    let errors = findings(&cluster("process,cgroups/devices")).errors().to_string();
    assert!(
        errors.contains("--isolation=posix/cpu,posix/mem,cgroups/devices"),
        "{errors}"
    );
}

#[test]
fn missing_java_is_reported_for_manual_setups() {
    let mesos = Mesos::new(Version::new(1, 4, 1), MesosLayout::mesosphere())
        .zookeeper("zk://198.18.0.1:2181/mesos".parse().unwrap());
    let layout = || MarathonLayout::mesosphere().pinned("1.4.13-1");
    for layout in [layout().java_is_present(), layout().java("openj9-8"), layout()] {
        let marathon = Marathon::new(Version::new(1, 4, 13), layout, &mesos);
        let cluster = Cluster::new("lab").hosts(host("m").addr("198.18.0.1").role(marathon));
        assert!(!triggers_lint(&cluster.build().unwrap(), &lints::MISSING_JRE));
    }
    let by_hand = by_hand()
        .package("marathon")
        .file("/etc/mesos/zk", "zk://10.0.0.1:2181/mesos\n");
    let hosts = hosts("m[1-2]").addrs(["198.18.0.1", "198.18.0.2"]).role(by_hand);
    let found = findings(&Cluster::new("lab").hosts(hosts).build().unwrap()).found;
    let missing: Vec<_> = found
        .iter()
        .filter(|finding| *finding.lint == lints::MISSING_JRE)
        .map(|finding| &finding.problem)
        .collect();
    assert_eq!(missing.len(), 2);
    assert_eq!(missing[0].message, missing[1].message);
    assert!(!missing[0].places.is_empty());
    assert!(missing[0].hint.as_deref().unwrap().contains("`.java(\"PACKAGE\")`"));
}
