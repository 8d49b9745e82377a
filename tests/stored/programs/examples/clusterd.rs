//! A Mesos cluster from fresh hosts: three masters with ZooKeeper, and two agents that run Docker tasks.
//!
//! The hosts install ClusterD, the maintained fork of Mesos, from the repository of its maker. Pass their real addresses
//! with `--inputs`. `docs/guide/mesos.md` shows how to start a task.

use mesos_iac::machines::{Heat, Machine, Network};
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::flags::agent;
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::servers::DockerHost;
use std::process::ExitCode;
use std::time::Duration;

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    let os = Os::debian("12"); // or Os::ubuntu("24.04")
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::clusterd(Version::new(0, 9, 0)));
    let agent = mesos
        .agent()
        .flag(agent::CONTAINERIZERS, ["docker", "mesos"])
        // The first start of a task includes the download of its image.
        .flag(agent::EXECUTOR_REGISTRATION_TIMEOUT, Duration::from_secs(5 * 60));

    let masters = hosts("master-[1-3]")
        .addrs(["198.18.0.1", "198.18.0.2", "198.18.0.3"])
        .set_each(ZooKeeperHost::ID, [1, 2, 3]);
    let agents = hosts("agent-[1-2]").addrs(["198.18.0.11", "198.18.0.12"]);
    Cluster::new("clusterd")
        .provider(Heat::new().network(Network::new("198.18.0.0/24").gateway("198.18.0.254")))
        .set(Machine::IMAGE, "debian-12")
        .hosts(masters.os(os.clone()).role(ZooKeeper::new()).role(mesos.master()))
        .hosts(agents.os(os).role(DockerHost).role(agent))
        .build()
}

fn main() -> ExitCode {
    mesos_iac::main(cluster)
}
