// Imported definition: 15 items converted, 3 left over.
// TODO: review the version of Mesos; the import assumed 0.21.0
// TODO: review the operating system in `.os(…)`
// TODO: replace the placeholder addresses, which start at 192.0.2.1
// TODO: review the version of Docker; the import assumed 1.7.1
//
// LEFT OVER: unsupported field or invalid value
//   workers.json:2: /password = <hidden>
//
// LEFT OVER: invalid number: expected 1-8
//   workers.json:4: /groups/0/cpu = "[9,1,8]"
//
// LEFT OVER: unknown role: expected one of zookeeper, mesos_master, mesos_slave, mesos_docker, mesos_marathon, mesos_chronos
//   workers.json:6: /groups/1/roles/2 = "hadoop_datanode"
//
// Comments and descriptions:
//   workers.json:4: cpu of head: [9,1,8]

use mesos_iac::machines::Machine;
use mesos_iac::prelude::*;
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::flags::agent;
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::roles::{Source, Version};
use std::time::Duration;

fn mesos() -> Mesos {
    Mesos::new(Version::new(0, 21, 0), MesosLayout::mesosphere().source(Source::packages(["mesos"])))
        .path("/shop")
}

fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("shop");
    cluster = cluster.set(Machine::IMAGE, "centos-7");
    cluster = cluster.appliance(
        appliance("head")
            .role(ZooKeeper::new().source(Source::packages(["zookeeper-server"])))
            .role(mesos().master().cluster("shop"))
            .set(Machine::MEMORY_MIB, 4096),
    );
    cluster = cluster.hosts(
        host("head-0")
            .appliance("head")
            .addr("192.0.2.1")
            .os(Os::centos("7"))
            .set(ZooKeeperHost::ID, 1),
    );
    cluster = cluster.appliance(
        appliance("worker")
            .role(
                mesos()
                    .agent()
                    .flag(agent::CONTAINERIZERS, ["docker", "mesos"])
                    .flag(agent::EXECUTOR_REGISTRATION_TIMEOUT, Duration::from_secs(300)),
            )
            .role(Docker::new(Version::new(1, 7, 1), Source::packages(["docker"])))
            .set(Machine::CPUS, 4)
            .set(Machine::MEMORY_MIB, 15000)
            .set(Machine::APART, true),
    );
    cluster = cluster.hosts(host("worker-0").appliance("worker").addr("192.0.2.2").os(Os::centos("7")));
    cluster = cluster.hosts(host("worker-1").appliance("worker").addr("192.0.2.3").os(Os::centos("7")));
    cluster.build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
