//! docs/guide/mirrors.md

mod line_35 {
use mesos_iac::mirror::{Mirror, MirrorClient, MirrorServer};
use mesos_iac::prelude::*;
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version};

/// Call it as `cluster(include_str!("../packages.lock"))`.
fn cluster(lock: &str) -> Result<Cluster> {
    let pallet = Mirror::new("mesosphere", "packages", lock)?;
    let source = Source::packages(["mesos"]).repository(&pallet);
    let mesos = Mesos::new(Version::new(0, 22, 1), MesosLayout::mesosphere().source(source));
    Cluster::new("stacki")
        .hosts(host("frontend").addr("10.1.1.1").role(MirrorServer::new([&pallet])))
        .hosts(host("backend-0-0").addr("10.1.255.254").role(mesos.master()).role(ZooKeeper::new()).set(ZooKeeperHost::ID, 1))
        .hosts(host("backend-0-1").addr("10.1.255.253").role(mesos.agent()))
        .hosts_matching("backend-*", |host| host.os(Os::centos("7")).role(MirrorClient::new([&pallet])))
        .build()
}
}
