//! Two kinds of storage (profiles) in one cluster, from the document "Multiple Storage I/O Profiles in Apache Mesos &
//! Mesosphere Marathon". Each slave reports its profile to Mesos, and each app runs only on slaves with a suitable
//! profile. HAProxy runs on all nodes.
//!
//! The document also upgrades Mesos from 0.21 to 0.22 and Marathon to 0.8. The new packages move the programs from
//! `/usr/local` to `/usr`. To upgrade here, change [`RELEASE`]: `apply` then upgrades the packages and restarts the
//! services. On hosts with Upstart, as in the document, `apply` also updates the program paths in the Upstart jobs.
//! Systemd units need no change.
//!
//! ```text
//! cargo run --example storage_profiles -- apply --sandbox target/storage
//! ```

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Init, Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version};
use mesos_iac::workloads::marathon::{Constraint, app};
use serde::{Deserialize, Serialize};
use std::process::ExitCode;

/// Release to run. To reproduce the upgrade, first apply `V0_21`. Then switch to `V0_22`, review `plan` and run
/// `apply`.
pub const RELEASE: Release = Release::V0_22;

/// A Mesos version and the Marathon version that goes with it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Release {
    /// Mesos 0.21 with Marathon 0.7.
    V0_21,
    /// Mesos 0.22 with Marathon 0.8.
    V0_22,
}

impl Release {
    /// Returns the version and the package source, first for Mesos and then for Marathon.
    fn versions_and_sources(self) -> [(Version, Source); 2] {
        let (mesos, marathon) = match self {
            Self::V0_21 => (Version::new(0, 21, 0), Version::new(0, 7, 5)),
            Self::V0_22 => (Version::new(0, 22, 0), Version::new(0, 8, 0)),
        };
        let pinned = |name: &str, version| (version, Source::packages([name]).version(format!("{version}-1")));
        [pinned("mesos", mesos), pinned("marathon", marathon)]
    }
}

/// Profile of the datastore that holds the disk of a slave.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum StorageProfile {
    /// Shared high-throughput storage on VSAN (profile 1 in the original setup).
    Shared,
    /// Local storage of each host (profile 2 in the original setup).
    Local,
}

impl AttributeValue for StorageProfile {}

/// Attributes of a host.
#[derive(Attributes)]
struct HostAttributes {
    /// Profile of the datastore that holds the host's disk.
    storage_profile: StorageProfile,
}

/// Builds the cluster with the given release, for hosts that use the init system `init`.
///
/// # Errors
/// The definition is invalid.
pub fn cluster(release: Release, init: Init) -> Result<Cluster> {
    let [(mesos_version, mesos_source), (marathon_version, marathon_source)] = release.versions_and_sources();
    let mesos = Mesos::new(mesos_version, MesosLayout::mesosphere().init(init).source(mesos_source));
    let marathon = Marathon::new(
        marathon_version,
        MarathonLayout::mesosphere().init(init).source(marathon_source),
        &mesos,
    );

    // Hadoop needs fast disks, which only the `shared` profile provides. nginx can use either profile.
    let hadoop = app("/hadoop")
        .cmd("hadoop datanode")
        .cpus(2.0)
        .mem(4096)
        .instances(2)
        .constraint(Constraint::cluster("storage_profile", "shared"));
    let nginx = app("/nginx")
        .cmd("run-nginx --port $PORT0")
        .port(10_080)
        .mem(64)
        .instances(10)
        .constraint(Constraint::like("storage_profile", "shared|local"));

    Cluster::new("storage-profiles")
        .provider(Heat::new().network("198.18.0.0/24"))
        .set(Machine::IMAGE, "debian-12")
        .set(Machine::CPUS, 2)
        .set(Machine::MEMORY_MIB, 7500)
        .role(HaProxy::new())
        .appliance(
            appliance("master")
                .set(Machine::APART, true)
                .role(ZooKeeper::new())
                .role(mesos.master().cluster("storage-profiles"))
                .role(marathon),
        )
        .appliance(
            appliance("slave").role(
                mesos
                    .agent()
                    .attribute("storage_profile", HostAttributes::STORAGE_PROFILE),
            ),
        )
        .hosts(
            hosts("master-[0-2]")
                .appliance("master")
                .os(Os::debian("12"))
                .addrs(["198.18.0.10", "198.18.0.11", "198.18.0.12"])
                .set_each(ZooKeeperHost::ID, [1, 2, 3]),
        )
        .hosts(
            hosts("shared-[0-1]")
                .appliance("slave")
                .os(Os::debian("12"))
                .addrs(["198.18.0.20", "198.18.0.21"])
                .set(HostAttributes::STORAGE_PROFILE, StorageProfile::Shared)
                .set(Machine::DATA_DISKS_GIB, [50])
                .set(Machine::DISK_TYPE, "shared"),
        )
        .hosts(
            hosts("local-[0-1]")
                .appliance("slave")
                .os(Os::debian("12"))
                .addrs(["198.18.0.30", "198.18.0.31"])
                .set(HostAttributes::STORAGE_PROFILE, StorageProfile::Local)
                .set(Machine::DATA_DISKS_GIB, [50])
                .set(Machine::DISK_TYPE, "local"),
        )
        .workload(hadoop)
        .workload(nginx)
        .build()
}

fn main() -> ExitCode {
    mesos_iac::main(|| cluster(RELEASE, Init::Systemd))
}
