//! Private cloud from "Building on Project Photon & Project Lightwave". Each tenant has its own Mesos cluster and
//! chooses the frameworks on top: Marathon, Chronos, both or neither. One definition deploys all tenants in the same
//! way.
//!
//! ```text
//! cargo run --example cloud_native_stack -- list roles
//! ```

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::chronos::{Chronos, ChronosLayout};
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use std::process::ExitCode;

/// Framework that a tenant uses on top of Mesos.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Layer {
    /// Runs long-running services.
    Marathon,
    /// Runs scheduled jobs.
    Chronos,
}

/// A tenant with its own Mesos cluster in the shared network.
#[derive(Debug, Clone, Copy)]
pub struct Tenant {
    name: &'static str,
    /// Frameworks to install on top of Mesos. The list is empty for tenants that run their own frameworks.
    layers: &'static [Layer],
    masters: [&'static str; 3],
    agents: &'static [&'static str],
}

/// All tenants. Add new ones here.
const TENANTS: [Tenant; 3] = [
    Tenant {
        name: "retail",
        layers: &[Layer::Marathon, Layer::Chronos],
        masters: ["198.18.1.1", "198.18.1.2", "198.18.1.3"],
        agents: &["198.18.1.11", "198.18.1.12", "198.18.1.13"],
    },
    Tenant {
        name: "research",
        layers: &[Layer::Chronos],
        masters: ["198.18.2.1", "198.18.2.2", "198.18.2.3"],
        agents: &["198.18.2.11"],
    },
    Tenant {
        name: "analytics",
        layers: &[],
        masters: ["198.18.3.1", "198.18.3.2", "198.18.3.3"],
        agents: &["198.18.3.11"],
    },
];

impl Tenant {
    /// Returns the tenant's agents and three masters. The masters also run ZooKeeper and the tenant's frameworks.
    fn hosts(self) -> Hosts {
        let layout = MesosLayout::mesosphere().pinned("1.11.0-1");
        let mesos = Mesos::new(Version::new(1, 11, 0), layout).ensemble(self.name);
        let mut masters = hosts(&format!("{}-master-[1-3]", self.name))
            .addrs(self.masters)
            .set_each(ZooKeeperHost::ID, [1, 2, 3])
            .role(ZooKeeper::new().ensemble(self.name))
            .role(mesos.master().cluster(self.name));
        for layer in self.layers {
            masters = match layer {
                Layer::Marathon => {
                    let layout = MarathonLayout::mesosphere().pinned("1.5.15-1");
                    masters.role(Marathon::new(Version::new(1, 5, 15), layout, &mesos))
                }
                Layer::Chronos => {
                    let layout = ChronosLayout::mesosphere().pinned("3.0.2-1");
                    masters.role(Chronos::new(Version::new(3, 0, 2), &mesos).layout(layout))
                }
            };
        }
        let agents = hosts(&format!("{}-agent-[1-{}]", self.name, self.agents.len()))
            .addrs(self.agents.iter().copied())
            .set(Machine::CPUS, 4)
            .set(Machine::MEMORY_MIB, 8192)
            .role(mesos.agent().without_cgroups().attribute("tenant", self.name));
        masters.and(agents).os(Os::debian("12"))
    }
}

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    let cloud = Cluster::new("cloud-native-stack")
        .provider(Heat::new().network("198.18.0.0/16"))
        .set(Machine::IMAGE, "debian-12")
        .set(Machine::CPUS, 2)
        .set(Machine::MEMORY_MIB, 4096);
    TENANTS
        .into_iter()
        .fold(cloud, |cloud, tenant| cloud.hosts(tenant.hosts()))
        .build()
}

fn main() -> ExitCode {
    mesos_iac::main(cluster)
}
