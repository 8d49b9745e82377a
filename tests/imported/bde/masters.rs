// Imported definition: 39 items converted, 5 left over.
// TODO: replace the values of `Machine::DISK_TYPE` with volume types of your provider
// TODO: review the operating system in `.os(…)`
// TODO: replace the placeholder addresses, which start at 192.0.2.1
// TODO: review the version of Chronos; the import assumed 2.3.0
// TODO: review the version of Marathon; the import assumed 0.7.5
//
// LEFT OVER: the imported cluster does not use this part of the manifest or map
//   map:4: /0/vendor = "Mesos"
//   map:4: /0/version = "^(\\d)+(\\.\\w+)*"
//   map:4: /0/appManager = "Default"
//
// LEFT OVER: the high availability of vSphere has no counterpart
//   spec.json:9: /nodeGroups/0/haFlag = "on"
//   spec.json:17: /nodeGroups/1/haFlag = "on"
//
// Comments and descriptions:
//   mesos.repo:2: name=Local Mesos packages
//   spec.json:1: // Masters only. The slaves run on Photon and join later.
//   spec.json:5: groupType of zookeeper: zookeeper
//   spec.json:6: instanceNum of zookeeper: [3,3,3]
//   spec.json:7: cpuNum of zookeeper: [1,1,64]
//   spec.json:7: memCapacityMB of zookeeper: [7500,3748,min]
//   spec.json:8: sizeGB of zookeeper: [2,2,min]
//   spec.json:8: type of zookeeper: [SHARED,LOCAL]
//   spec.json:12: groupType of master: master
//   spec.json:13: description of master: Masters with both schedulers
//   spec.json:14: instanceNum of master: [2,1,2]
//   spec.json:14: instanceType of master: [MEDIUM,SMALL,LARGE,EXTRA_LARGE]
//   spec.json:15: cpuNum of master: [1,1,64]
//   spec.json:15: memCapacityMB of master: [7500,3748,max]
//   spec.json:16: sizeGB of master: [1,1,min]
//   spec.json:16: type of master: [SHARED,LOCAL]

use mesos_iac::machines::Machine;
use mesos_iac::prelude::*;
use mesos_iac::roles::chronos::{Chronos, ChronosLayout};
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version};

fn repository() -> mesos_iac::YumRepositoryBuilder {
    yum_repository("mesos")
        .base_url("https://bde.localdomain/yum/repos/mesos/0.22.0")
        .option("priority", "1")
        .unsigned()
}

fn mesos() -> Mesos {
    Mesos::new(
        Version::new(0, 22, 0),
        MesosLayout::mesosphere().source(Source::packages(["mesos"]).repository(repository())),
    )
        .path("/mesos-master-only-cluster")
}

fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("mesos-master-only-cluster");
    cluster = cluster.appliance(
        appliance("zookeeper")
            .role(ZooKeeper::new().source(Source::packages(["zookeeper-server"]).repository(repository())))
            .set(Machine::CPUS, 1)
            .set(Machine::MEMORY_MIB, 7500)
            .set(Machine::DATA_DISKS_GIB, [2])
            .set(Machine::DISK_TYPE, "shared"),
    );
    cluster = cluster.hosts(
        host("zookeeper-0")
            .appliance("zookeeper")
            .addr("192.0.2.1")
            .os(Os::centos("7"))
            .set(ZooKeeperHost::ID, 1),
    );
    cluster = cluster.hosts(
        host("zookeeper-1")
            .appliance("zookeeper")
            .addr("192.0.2.2")
            .os(Os::centos("7"))
            .set(ZooKeeperHost::ID, 2),
    );
    cluster = cluster.hosts(
        host("zookeeper-2")
            .appliance("zookeeper")
            .addr("192.0.2.3")
            .os(Os::centos("7"))
            .set(ZooKeeperHost::ID, 3),
    );
    cluster = cluster.appliance(
        appliance("master")
            .role(mesos().master().cluster("mesos-master-only-cluster"))
            .role(
                Chronos::new(Version::new(2, 3, 0), &mesos())
                    .layout(
                        ChronosLayout::mesosphere()
                            .source(Source::packages(["chronos"]).repository(repository())),
                    ),
            )
            .role(
                Marathon::new(
                    Version::new(0, 7, 5),
                    MarathonLayout::mesosphere()
                        .source(Source::packages(["marathon"]).repository(repository())),
                    &mesos(),
                ),
            )
            .set(Machine::CPUS, 1)
            .set(Machine::MEMORY_MIB, 7500)
            .set(Machine::DATA_DISKS_GIB, [1])
            .set(Machine::DISK_TYPE, "shared"),
    );
    cluster = cluster.hosts(host("master-0").appliance("master").addr("192.0.2.4").os(Os::centos("7")));
    cluster = cluster.hosts(host("master-1").appliance("master").addr("192.0.2.5").os(Os::centos("7")));
    cluster.build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
