//! Tests the lints for Mesos agents, systemd units and ports.

use super::{ByHand, Case, by_hand, cluster_with_hosts, one_host_cluster};
use mesos_iac::prelude::*;
use mesos_iac::roles::mesos::{Init, Mesos, MesosAgent, MesosLayout, Tls};
use mesos_iac::roles::{Version, lints};

const ZOOKEEPER_URL: &str = "zk://10.0.0.1:2181,10.0.0.2:2181,10.0.0.3:2181/mesos\n";

/// Returns a role that sets up a Mesos agent by hand, with the file layout of Mesosphere's packages.
fn agent() -> ByHand {
    by_hand()
        .package("mesos")
        .running_service("mesos-slave")
        .stopped_service("mesos-master")
        .file("/etc/mesos/zk", ZOOKEEPER_URL)
}

/// Returns a cluster with a Mesos agent that runs under Upstart.
fn cluster_with_upstart_agent(os: Os) -> ClusterBuilder {
    let layout = MesosLayout::mesosphere().init(Init::Upstart);
    let mesos = Mesos::new(Version::new(0, 22, 1), layout).zookeeper("zk://10.0.0.1:2181/mesos".parse().unwrap());
    Cluster::new("lab").hosts(host("a").addr("10.0.0.2").os(os).role(mesos.agent()))
}

/// Returns a cluster with one Mesos agent that accepts only TLS connections.
fn cluster_with_tls(init: Init, configure: fn(MesosAgent) -> MesosAgent) -> ClusterBuilder {
    let path = |name| AbsPath::new(format!("/etc/ssl/{name}")).unwrap();
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere().init(init))
        .zookeeper("zk://10.0.0.1:2181/mesos".parse().unwrap())
        .tls(Tls::new(path("cert.pem"), path("key.pem")));
    Cluster::new("lab").hosts(host("a").addr("10.0.0.2").role(configure(mesos.agent())))
}

/// Returns a cluster with one Mesos agent that is installed according to `layout`.
fn cluster_with_layout(layout: MesosLayout) -> ClusterBuilder {
    let mesos = Mesos::new(Version::new(0, 22, 1), layout).zookeeper("zk://10.0.0.1:2181/mesos".parse().unwrap());
    Cluster::new("lab").hosts(host("a").addr("10.0.0.2").role(mesos.agent()))
}

/// Returns a role that sets up a Mesos agent by hand, with the `mesos` package pinned to this version.
fn pinned_agent(version: &'static str) -> ByHand {
    by_hand()
        .pinned_package("mesos", version)
        .running_service("mesos-slave")
        .stopped_service("mesos-master")
        .file("/etc/mesos/zk", ZOOKEEPER_URL)
}

/// Returns a role for a Mesos agent that uses the Docker containerizer. `timeout` is the executor registration timeout.
fn agent_with_docker(timeout: &str) -> ByHand {
    agent()
        .file("/etc/mesos-slave/containerizers", "docker,mesos\n")
        .file("/etc/mesos-slave/executor_registration_timeout", format!("{timeout}\n"))
}

/// Returns a role with a hand-written systemd unit for the Mesos agent, as on Photon OS. The arguments are additional
/// lines to insert before and after `ExecStart`.
fn agent_unit(before: &str, after: &str) -> ByHand {
    let text = format!(
        "[Unit]\nAfter=network.target docker.service\n\n[Service]\n{before}ExecStart=/usr/sbin/mesos-slave \
         --master=zk://10.0.0.1:2181/mesos --work_dir=/var/lib/mesos\n{after}"
    );
    by_hand().file("/etc/systemd/system/mesos-slave.service", text)
}

const VALID_UNIT_SETTINGS: &str = "Restart=on-failure\nRestartSec=10\nKillMode=process\n";

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lints::WIPED_AGENT_METADATA,
            bad: || {
                one_host_cluster(agent_unit(
                    "ExecStartPre=/usr/bin/rm -f /tmp/mesos/meta/slaves/latest\n",
                    VALID_UNIT_SETTINGS,
                ))
            },
            good: || {
                one_host_cluster(agent_unit(
                    "ExecStartPre=/usr/bin/rm -f /var/log/mesos/old.log\n",
                    VALID_UNIT_SETTINGS,
                ))
            },
        },
        Case {
            lint: &lints::WORK_DIR_IN_TMP,
            bad: || one_host_cluster(agent().file("/etc/mesos-slave/work_dir", "/tmp/mesos\n")),
            good: || one_host_cluster(agent().file("/etc/mesos-slave/work_dir", "/srv/mesos\n")),
        },
        Case {
            lint: &lints::OTHER_DAEMON_RUNS,
            bad: || {
                one_host_cluster(
                    by_hand()
                        .package("mesos")
                        .running_service("mesos-slave")
                        .file("/etc/mesos/zk", ZOOKEEPER_URL),
                )
            },
            good: || one_host_cluster(agent()),
        },
        Case {
            lint: &lints::CGROUP_V2,
            bad: || {
                one_host_cluster(
                    pinned_agent("1.11.0-2.0.1").file("/etc/mesos-slave/isolation", "cgroups/cpu,cgroups/mem\n"),
                )
            },
            good: || {
                let agent =
                    pinned_agent("1.11.0-2.0.1").file("/etc/mesos-slave/isolation", "cgroups/cpu,cgroups/mem\n");
                one_host_cluster(agent.file(
                    "/etc/default/grub",
                    "GRUB_CMDLINE_LINUX=\"systemd.unified_cgroup_hierarchy=0\"\n",
                ))
            },
        },
        Case {
            lint: &lints::DOCKER_TIMEOUT,
            bad: || one_host_cluster(agent_with_docker("90secs").package("docker.io")),
            good: || one_host_cluster(agent_with_docker("5mins").package("docker.io")),
        },
        Case {
            lint: &lints::NO_DOCKER,
            bad: || one_host_cluster(agent_with_docker("5mins")),
            good: || one_host_cluster(agent_with_docker("5mins").running_service("docker")),
        },
        Case {
            lint: &mesos_iac::roles::docker::DOCKER_VERSION,
            bad: || {
                let agent = pinned_agent("0.22.1-1.0").file("/etc/mesos-slave/containerizers", "docker,mesos\n");
                one_host_cluster(agent.pinned_package("docker-engine", "1.8.1-0~jessie"))
            },
            good: || {
                let agent = pinned_agent("0.22.1-1.0").file("/etc/mesos-slave/containerizers", "docker,mesos\n");
                one_host_cluster(agent.pinned_package("docker-engine", "1.7.1-0~jessie"))
            },
        },
        Case {
            lint: &lints::AGENT_UNIT_KILLS_TASKS,
            bad: || one_host_cluster(agent_unit("", "Restart=always\nRestartSec=20\n")),
            good: || one_host_cluster(agent_unit("", VALID_UNIT_SETTINGS)),
        },
        Case {
            lint: &lints::UNIT_WITHOUT_RESTART,
            bad: || one_host_cluster(agent_unit("", "KillMode=process\n")),
            good: || one_host_cluster(agent_unit("", VALID_UNIT_SETTINGS)),
        },
        Case {
            lint: &lints::UNPINNED_VERSION,
            bad: || cluster_with_layout(MesosLayout::mesosphere()),
            good: || cluster_with_layout(MesosLayout::mesosphere().pinned("0.22.1-1.0.debian78")),
        },
        Case {
            lint: &lints::PIN_WITHOUT_PACKAGES,
            bad: || cluster_with_layout(MesosLayout::environment_file().pinned("0.22.1-1.0.debian78")),
            good: || cluster_with_layout(MesosLayout::environment_file()),
        },
        Case {
            lint: &lints::VERSION_DIFFERS,
            bad: || cluster_with_layout(MesosLayout::mesosphere().pinned("0.22.0-1.0.debian78")),
            good: || cluster_with_layout(MesosLayout::mesosphere().pinned("0.22.1-1.0.debian78")),
        },
        Case {
            lint: &lints::UNDRAINED_AGENT,
            bad: || cluster_with_tls(Init::Systemd, |agent| agent),
            good: || cluster_with_tls(Init::Systemd, MesosAgent::without_drain),
        },
        Case {
            lint: &lints::IGNORED_UNIT_SETTING,
            bad: || cluster_with_tls(Init::SysV, |agent| agent.unit("Service", "Nice", "5")),
            good: || cluster_with_tls(Init::Systemd, |agent| agent.unit("Service", "Nice", "5")),
        },
        Case {
            lint: &lints::INIT_MISMATCH,
            bad: || cluster_with_upstart_agent(Os::debian("12")),
            good: || cluster_with_upstart_agent(Os::ubuntu("14.04")),
        },
        Case {
            lint: &lints::PORT_CLASH,
            // The master and the agent both read `MESOS_PORT`, so they try to listen on the same port.
            bad: || {
                one_host_cluster(
                    by_hand()
                        .running_service("mesos-master")
                        .running_service("mesos-slave")
                        .file("/etc/default/mesos", "export MESOS_PORT=5050\n"),
                )
            },
            good: || {
                let both = by_hand()
                    .running_service("mesos-master")
                    .running_service("mesos-slave")
                    .file("/etc/default/mesos", "LOGS=/var/log/mesos\n");
                // Two listeners may share a port if they bind different addresses.
                let proxy = "listen one\n bind 127.0.0.1:9090\nlisten other\n bind 198.18.0.1:9090\n";
                one_host_cluster(both.file("/etc/haproxy/haproxy.cfg", proxy))
            },
        },
        Case {
            lint: &lints::PORT_AMONG_TASKS,
            bad: || one_host_cluster(agent().file("/etc/haproxy/haproxy.cfg", "listen web\n bind :31080\n")),
            good: || one_host_cluster(agent().file("/etc/haproxy/haproxy.cfg", "listen web\n bind :10080\n")),
        },
        Case {
            lint: &lints::PORT_AMONG_TASKS,
            // An agent can reserve a separate port range for the tasks of each Mesos role, here `web` and `lab`. The
            // lint must check every range: HAProxy's port 10080 is in the second one.
            bad: || {
                let ports = "ports(web):[31000-31999];ports(lab):[10000-10999]\n";
                one_host_cluster(
                    agent()
                        .file("/etc/mesos-slave/resources", ports)
                        .file("/etc/haproxy/haproxy.cfg", "listen web\n bind :10080\n"),
                )
            },
            good: || {
                let ports = "ports(web):[31000-31999];ports(lab):[12000-12999]\n";
                one_host_cluster(
                    agent()
                        .file("/etc/mesos-slave/resources", ports)
                        .file("/etc/haproxy/haproxy.cfg", "listen web\n bind :10080\n"),
                )
            },
        },
        Case {
            lint: &lints::LOOPBACK_ADDRESS,
            bad: || {
                cluster_with_hosts([
                    ("a", agent().file("/etc/mesos-slave/ip", "127.0.1.1\n")),
                    ("b", agent()),
                ])
            },
            good: || {
                cluster_with_hosts([
                    ("a", agent().file("/etc/mesos-slave/ip", "198.18.0.1\n")),
                    ("b", agent()),
                ])
            },
        },
        Case {
            lint: &lints::FOREIGN_ADDRESS,
            bad: || {
                cluster_with_hosts(
                    ["a", "b"].map(|name| (name, agent().file("/etc/mesos-slave/hostname", "198.18.0.1\n"))),
                )
            },
            good: || {
                cluster_with_hosts(
                    ["a", "b"].map(|name| (name, agent().file("/etc/mesos-slave/hostname", format!("{name}.lan\n")))),
                )
            },
        },
        Case {
            lint: &lints::MISSING_JRE,
            bad: || one_host_cluster(by_hand().package("marathon").file("/etc/mesos/zk", ZOOKEEPER_URL)),
            good: || {
                one_host_cluster(
                    by_hand()
                        .package("marathon")
                        .package("default-jre-headless")
                        .file("/etc/mesos/zk", ZOOKEEPER_URL),
                )
            },
        },
        Case {
            lint: &lints::ATTRIBUTE_GRAMMAR,
            bad: || one_host_cluster(agent().file("/etc/mesos-slave/attributes/storage", "{ssd,shared}\n")),
            good: || one_host_cluster(agent().file("/etc/mesos-slave/attributes/storage", "ssd/shared\n")),
        },
        // The `good` file shows that spaces in attributes are not a syntax error. The Mesos agent simply removes them.
        Case {
            lint: &lints::ATTRIBUTE_GRAMMAR,
            bad: || one_host_cluster(agent().file("/etc/mesos-slave/attributes", "rack:r1;\n:s2\n")),
            good: || one_host_cluster(agent().file("/etc/mesos-slave/attributes", "rack:r1 s2\nlevel: 3\n")),
        },
        Case {
            lint: &lints::ATTRIBUTE_SPACES,
            bad: || one_host_cluster(agent().file("/etc/mesos-slave/attributes", "rack:r1 s2\n")),
            good: || one_host_cluster(agent().file("/etc/mesos-slave/attributes", "rack: r1;ports:[1-9, 11-19]\n")),
        },
        Case {
            lint: &lints::ATTRIBUTE_SPACES,
            bad: || one_host_cluster(agent().file("/etc/mesos-slave/attributes/level", "1 2\n")),
            good: || one_host_cluster(agent().file("/etc/mesos-slave/attributes/level", "12\n")),
        },
        Case {
            lint: &lints::ATTRIBUTE_GIVEN_TWICE,
            bad: || one_host_cluster(agent().file("/etc/mesos-slave/attributes", "rack:r1;storage:ssd;rack:r2\n")),
            good: || one_host_cluster(agent().file("/etc/mesos-slave/attributes", "rack:r1;storage:ssd\n")),
        },
        Case {
            lint: &lints::RESOURCE_GRAMMAR,
            bad: || one_host_cluster(agent().file("/etc/mesos-slave/resources", "cpus:4;mem:8GB\n")),
            good: || {
                one_host_cluster(agent().file(
                    "/etc/mesos-slave/resources",
                    "cpus:4;mem(web):8192;ports:[31000-31999]\n",
                ))
            },
        },
        Case {
            lint: &lints::RESOURCE_GRAMMAR,
            bad: || one_host_cluster(agent().file("/etc/mesos-slave/resources", "disks:{a,b,a}\n")),
            good: || one_host_cluster(agent().file("/etc/mesos-slave/resources", "disks:{a,b}\n")),
        },
        Case {
            lint: &lints::RESOURCE_GRAMMAR,
            bad: || one_host_cluster(agent().file("/etc/mesos-slave/resources", "cpus:0.5;gpus:0.5\n")),
            good: || one_host_cluster(agent().file("/etc/mesos-slave/resources", "cpus:0.5; gpus:1\n")),
        },
        Case {
            lint: &lints::RESOURCE_GRAMMAR,
            // Each entry is valid alone, but `disks` cannot be both a set and a number.
            bad: || one_host_cluster(agent().file("/etc/mesos-slave/resources", "disks(a):{a,b};disks(b):2\n")),
            good: || one_host_cluster(agent().file("/etc/mesos-slave/resources", "disks(a):{a,b};disks(b):{c}\n")),
        },
    ]
}

#[test]
fn conflicting_port_range_is_reported_once() {
    let proxy = "listen all\n bind *:1-65535\nlisten web\n bind 198.18.0.1:80\n";
    let cluster = one_host_cluster(agent().file("/etc/haproxy/haproxy.cfg", proxy))
        .build()
        .unwrap();
    let found = super::findings(&cluster).found;
    let messages = |lint| {
        let matching = found.iter().filter(move |finding| finding.lint == lint);
        matching
            .map(|finding| finding.problem.message.as_str())
            .collect::<Vec<_>>()
    };
    assert_eq!(
        messages(&lints::PORT_CLASH),
        [
            "port 80 is used by HAProxy (line 2 of /etc/haproxy/haproxy.cfg) and HAProxy (line 4 of /etc/haproxy/haproxy.cfg)",
            "port 5051 is used by HAProxy (line 2 of /etc/haproxy/haproxy.cfg) and the Mesos agent (default port)",
        ]
    );
    assert_eq!(
        messages(&lints::PORT_AMONG_TASKS),
        [
            "HAProxy (line 2 of /etc/haproxy/haproxy.cfg) uses ports 1-65535, but the Mesos agent offers 31000-32000 to \
             tasks"
        ]
    );
}
