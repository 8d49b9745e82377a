//! Cluster from the article "Setting up a Multi-Node Mesos Cluster running Docker, HAProxy and Marathon with Ansible".
//! Three masters run ZooKeeper, Marathon and HAProxy, and two slaves run Docker. A wildcard DNS record points
//! `*.example.com` to the masters, where HAProxy forwards `www.example.com` to the app `www`.
//!
//! This example uses Mesos 1.11, Marathon 1.4 and Docker 20.10. The article uses Mesos 0.21 and Docker 1.6,
//! but Mesos before 0.23 does not work with Docker 20.10 (see [`docker::clash`](mesos_iac::roles::docker::clash)).
//! The slaves run Ubuntu 20.04, because Mesos runs Docker tasks only with version 1 of control groups.
//!
//! ```text
//! cargo run --example ansible_mesos -- apply --sandbox target/ansible
//! cargo run --example ansible_mesos -- deploy --plan
//! ```

use mesos_iac::machines::{Heat, Machine, Network};
use mesos_iac::prelude::*;
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::flags::agent;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version};
use mesos_iac::workloads::marathon::{PortMapping, app, docker};
use std::process::ExitCode;
use std::time::Duration;

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    // The Ansible article also installs Deimos to run Docker containers. Mesos 0.20 and later do that without Deimos.
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere().pinned("1.11.0-1"));
    let marathon = MarathonLayout::mesosphere().pinned("1.4.13-1");
    let marathon = Marathon::new(Version::new(1, 4, 13), marathon, &mesos);
    let slave = mesos
        .agent()
        .flag(agent::CONTAINERIZERS, ["docker", "mesos"])
        // Raise the timeout, because pulling an image can take longer than the default allows.
        .flag(agent::EXECUTOR_REGISTRATION_TIMEOUT, Duration::from_secs(5 * 60));

    // Without the pin, Ubuntu installs Docker 26, with which Mesos starts no task.
    let engine = Source::packages(["docker.io"]).version("20.10.21-0ubuntu1~20.04.2");

    // The Ansible article creates this app by sending `POST /v2/apps` to Marathon.
    let www = app("/www")
        .container(docker("mhamrah/mesos-sample").bridge().map(PortMapping::new(80)))
        .cpus(0.25)
        .mem(512)
        .instances(4);

    Cluster::new("ansible-mesos")
        .provider(Heat::new().network(Network::new("198.18.0.0/24").gateway("198.18.0.254")))
        .set(Machine::IMAGE, "debian-12")
        .set(Machine::CPUS, 2)
        .set(Machine::MEMORY_MIB, 4096)
        .appliance(
            appliance("mesos_masters")
                .set(Machine::APART, true)
                .role(ZooKeeper::new())
                .role(mesos.master().cluster("mesos_cluster"))
                .role(marathon)
                .role(HaProxy::new().by_host_name("example.com").follow_events()),
        )
        .appliance(
            appliance("mesos_slaves")
                .set(Machine::IMAGE, "ubuntu-20.04")
                .role(Docker::new(Version::new(20, 10, 21), engine))
                .role(slave),
        )
        .hosts(
            hosts("master-[1-3]")
                .appliance("mesos_masters")
                .os(Os::debian("12"))
                .addrs(["198.18.0.1", "198.18.0.2", "198.18.0.3"])
                // These IDs are the `zoo_id` values of the original Ansible inventory.
                .set_each(ZooKeeperHost::ID, [1, 2, 3]),
        )
        .hosts(
            hosts("slave-[1-2]")
                .appliance("mesos_slaves")
                .os(Os::ubuntu("20.04"))
                .addrs(["198.18.0.11", "198.18.0.12"]),
        )
        .workload(www)
        .build()
}

fn main() -> ExitCode {
    mesos_iac::main(cluster)
}
