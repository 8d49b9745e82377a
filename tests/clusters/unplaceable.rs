//! A cluster with an app that its only Mesos agent cannot run.

use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::workloads::marathon::{app, docker};

pub(crate) fn cluster() -> Result<Cluster> {
    let mesos =
        Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere()).zookeeper("zk://198.18.0.9:2181/mesos".parse()?);
    let marathon = Marathon::new(Version::new(1, 4, 13), MarathonLayout::mesosphere(), &mesos);
    Cluster::new("lab")
        .hosts(host("m").addr("198.18.0.1").role(marathon))
        .hosts(host("a").addr("198.18.0.2").role(mesos.agent()))
        .workload(app("/web").container(docker("nginx")))
        .build()
}
