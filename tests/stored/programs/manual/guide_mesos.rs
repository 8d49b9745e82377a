//! docs/guide/mesos.md

mod line_18 {
fn main() {
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::flags::agent;
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::servers::DockerHost;
use std::time::Duration;

fn cluster() -> Result<Cluster> {
    // The release 1.11.0-0.9.0.
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::clusterd(Version::new(0, 9, 0)));
    let agent = mesos
        .agent()
        .flag(agent::CONTAINERIZERS, ["docker", "mesos"])
        .flag(agent::EXECUTOR_REGISTRATION_TIMEOUT, Duration::from_secs(5 * 60));

    let masters = hosts("master-[1-3]").addrs(["10.0.0.1", "10.0.0.2", "10.0.0.3"]).set_each(ZooKeeperHost::ID, [1, 2, 3]);
    let agents = hosts("agent-[1-2]").addrs(["10.0.0.11", "10.0.0.12"]);
    Cluster::new("lab")
        .hosts(masters.os(Os::debian("12")).role(ZooKeeper::new()).role(mesos.master()))
        .hosts(agents.os(Os::debian("12")).role(DockerHost).role(agent))
        .build()
}
assert!(cluster().unwrap().compile().is_ok());
}
}

mod line_98 {
fn main() {
use mesos_iac::prelude::*;
use mesos_iac::roles::Source;
use mesos_iac::roles::mesos::MesosLayout;

let mirror = apt_repository("mesos").uri("http://mirror.example/mesos").suite("stable").component("main").unsigned();
let layout = MesosLayout::mesosphere().source(Source::packages(["mesos"]).repository(mirror)).pinned("1.11.0-1");
}
}

mod line_131 {
fn main() {
use mesos_iac::prelude::*;
use mesos_iac::roles::Source;
use mesos_iac::roles::mesos::MesosLayout;
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperLayout};

let mirror = yum_repository("docker").base_url("https://mirror.example/docker").signed_by_url("https://mirror.example/key");
let docker = Source::packages(["docker.io"]).on(Family::RedHat, Source::packages(["docker-ce"]).repository(mirror));
let mesos = MesosLayout::mesosphere().pinned("1.11.0-1").pinned_on(Family::RPM, "1.11.0-2.0.1.el7");
let zookeeper = ZooKeeper::new().layout_on(Family::RedHat, ZooKeeperLayout::mesosphere());
}
}

mod line_230 {
fn main() {
use mesos_iac::roles::flags::{agent, master};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::Version;
use std::time::Duration;

let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere());
let master = mesos.master().flag(master::AGENT_REREGISTER_TIMEOUT, Duration::from_secs(15 * 60));
let agent = mesos.agent().flag(agent::CONTAINERIZERS, ["docker", "mesos"]);
}
}

mod line_342 {
use mesos_iac::prelude::*;
use mesos_iac::workloads::chronos::job;
use mesos_iac::workloads::marathon::{Constraint, HealthCheck, PortMapping, app, docker};

fn add_workloads(cluster: ClusterBuilder) -> ClusterBuilder {
    let web = app("/shop/web")
        .container(docker("registry.example/shop:4").bridge().map(PortMapping::new(8080).service_port(10_000)))
        .cpus(0.5)
        .mem(256)
        .instances(3)
        .constraint(Constraint::like("rack", "r[12]"))
        .health_check(HealthCheck::http("/health"))
        .env_secret("DB_PASSWORD", Secret::from_env("DB_PASSWORD"));
    let backup = job("backup").schedule("R/2030-01-01T02:00:00Z/P1D").command("/usr/local/bin/backup");
    cluster.workload(web).workload(backup)
}
}
