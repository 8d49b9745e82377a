//! Photon OS hosts that join an existing Mesos cluster as slaves, based on a document about Photon TP2 and Mesos. The
//! masters are not managed here. Each slave detects its own address and registers with the masters. An nginx app runs
//! on port 80.
//!
//! In the Photon document, the first slave fails to start, because Mesos 0.22 cannot parse the version number of Docker
//! 1.8. `check` rejects that combination ([`docker::DOCKER_VERSION`](mesos_iac::roles::docker::DOCKER_VERSION)), so
//! this example uses Mesos 0.23. Unlike in the document, the systemd unit does not delete the slave's metadata at
//! startup, so tasks survive a restart. Three named hosts get their names from the definition.
//!
//! The document ends with a VM template whose clones join by themselves. These clones are the pool `workers`: run the
//! script from `enroll --pool workers -o join.sh` in the template, and `publish` keeps all clones up to date.
//!
//! By default, the example assumes Photon's full image, which contains Docker and Mesos. With `PHOTON_IMAGE=minimal`,
//! the hosts install both as packages.
//!
//! ```text
//! cargo run --example photon_agents -- check
//! ```

use mesos_iac::machines::{Heat, Machine, Network};
use mesos_iac::pools::pool;
use mesos_iac::prelude::*;
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::flags::agent;
use mesos_iac::roles::marathon::MarathonElsewhere;
use mesos_iac::roles::mesos::{AgentAddress, AgentResource, Mesos, MesosAgent, MesosLayout, Resources};
use mesos_iac::roles::{Source, Version};
use mesos_iac::workloads::marathon::{PortMapping, app, docker};
use std::process::ExitCode;
use std::time::Duration;

/// Mesos version in the Photon image. Earlier releases cannot parse the version number of Docker 1.8.
const MESOS_VERSION: Version = Version::new(0, 23, 0);

/// Docker version of Photon TP2.
const PHOTON_DOCKER_VERSION: Version = Version::new(1, 8, 1);

/// A role that sets the host name. A slave registers with the masters under its host name by default, but a machine
/// cloned from a VM template has no name yet.
#[derive(Role, Clone)]
#[role(name = "host-name")]
struct HostName;

impl Declares for HostName {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        // The members of a pool share one catalog, so they keep the names that DHCP gives them.
        if cx.pool_name().is_some() {
            return Ok(());
        }
        let name = format!("{}\n", cx.host().name());
        let name = cx.add(file("/etc/hostname").content(name));
        let set = command(["hostname", "--file", "/etc/hostname"]).refresh_only();
        cx.add(set.rerun_on(name).immediately().before(role::<MesosAgent>()));
        Ok(())
    }
}

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    cluster_with_source(|_, _| Source::present())
}

pub(crate) fn cluster_with_packages() -> Result<Cluster> {
    cluster_with_source(|name, version| Source::packages([name]).version(version.to_string()))
}

fn cluster_with_source(source: fn(&str, Version) -> Source) -> Result<Cluster> {
    // Photon ships the Mesos binaries without a systemd unit. With the `command_line` layout, the Mesos role writes its
    // own unit.
    let mesos = Mesos::new(
        MESOS_VERSION,
        MesosLayout::command_line().source(source("mesos", MESOS_VERSION)),
    )
    .zookeeper("zk://198.18.0.1:2181,198.18.0.2:2181/mesos".parse()?)
    .work_dir("/var/lib/mesos")
    .log_dir("/var/log/mesos_slave");
    let slave = mesos
        .agent()
        .address(AgentAddress::OfInterface("eno*".to_owned()))
        .flag(agent::CONTAINERIZERS, ["docker", "mesos"])
        .flag(agent::DOCKER, "/usr/bin/docker")
        // A task can use only the ports that its Mesos agent offers. Add port 80 for nginx to the default range.
        .resources(Resources::from([AgentResource::ports([80..=80, 31_000..=32_000])]))
        .flag(agent::EXECUTOR_REGISTRATION_TIMEOUT, Duration::from_secs(5 * 60))
        .unit("Unit", "After", "docker.service")
        .unit("Service", "TimeoutStartSec", "0");

    let nginx = app("/nginx")
        .container(docker("nginx").bridge().map(PortMapping::new(80).host_port(80)))
        .mem(64)
        .instances(2);

    Cluster::new("photon")
        .provider(Heat::new().network(Network::new("198.18.0.0/24").gateway("198.18.0.254")))
        .set(Machine::IMAGE, "photon")
        .set(Machine::CPUS, 2)
        .set(Machine::MEMORY_MIB, 4096)
        .role(HostName)
        .role(Docker::new(
            PHOTON_DOCKER_VERSION,
            source("docker", PHOTON_DOCKER_VERSION),
        ))
        .role(slave)
        .hosts(
            hosts("photon-[1-3]")
                .os(Os::any("photon"))
                .addrs(["198.18.0.11", "198.18.0.12", "198.18.0.13"]),
        )
        .pool(pool("workers").os(Os::any("photon")).at_most(5000))
        // Marathon runs on external masters, so this role makes `photon-1` send the apps to Marathon's API.
        .hosts_matching("photon-1", |host| {
            host.role(MarathonElsewhere::at(([198, 18, 0, 1], 8080), Version::new(0, 9, 0)))
        })
        .workload(nginx)
        .build()
}

fn main() -> ExitCode {
    mesos_iac::main(|| match std::env::var("PHOTON_IMAGE").as_deref() {
        Ok("full") | Err(_) => cluster(),
        Ok("minimal") => cluster_with_packages(),
        Ok(other) => Err(Error::message(format!(
            "invalid PHOTON_IMAGE {other:?}: expected `full` or `minimal`"
        ))),
    })
}
