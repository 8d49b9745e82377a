//! Marathon apps that are checked against the declared agents and deployed through the API of Marathon.
//!
//! `check` reports apps that Marathon would reject or that fit on no agent. `render` shows the API requests, and
//! `deploy --plan` shows the changes. `deploy` applies the changes through the first master that responds.

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;
use mesos_iac::roles::docker::Docker;
use mesos_iac::roles::flags::agent;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::{Source, Version};
use mesos_iac::workloads::marathon::{App, AppGroup, Constraint, HealthCheck, PortMapping, app, app_group, docker};
use std::process::ExitCode;
use std::time::Duration;

/// Custom attributes of the `lab` cluster.
#[derive(Attributes)]
struct LabAttributes {
    /// Disk type of an agent. The agent publishes it as the Mesos attribute `storage`.
    #[attr(default = "hdd")]
    storage: String,
}

fn database_app() -> App {
    app("db")
        .container(
            docker("postgres:9.6")
                .bridge()
                .map(PortMapping::new(5432).service_port(15432)),
        )
        .mem(1024)
        .constraint(Constraint::cluster("storage", "ssd"))
        .env_secret("POSTGRES_PASSWORD", Secret::from_env("DB_PASSWORD"))
}

fn shop_group() -> AppGroup {
    let web = app("web")
        .container(
            docker("registry.lab/shop:4")
                .bridge()
                .map(PortMapping::new(8080).service_port(10000)),
        )
        .instances(3)
        .constraint(Constraint::unique("hostname"))
        .health_check(HealthCheck::http("/health").port_index(0).grace_seconds(30))
        .label("HAPROXY_GROUP", "external")
        .depends_on("/shop/db");
    app_group("/shop").app(web).app(database_app())
}

/// Builds the cluster without any I/O. Pass the real addresses of the hosts with `--inputs`.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    let mesos = Mesos::new(Version::new(1, 4, 0), MesosLayout::mesosphere().pinned("1.4.0-1"))
        .zookeeper("zk://10.1.0.9:2181/mesos".parse()?);
    let marathon = MarathonLayout::mesosphere().pinned("1.4.13-1");
    let marathon = Marathon::new(Version::new(1, 4, 13), marathon, &mesos);
    let agent = mesos
        .agent()
        .attribute("storage", LabAttributes::STORAGE)
        .flag(agent::CONTAINERIZERS, ["docker", "mesos"])
        .flag(agent::EXECUTOR_REGISTRATION_TIMEOUT, Duration::from_secs(5 * 60));
    let engine = Source::packages(["docker.io"]).version("20.10.21-0ubuntu1~20.04.2");
    Cluster::new("lab")
        .provider(Heat::new().network("10.1.0.0/24"))
        .set(Machine::IMAGE, "ubuntu-20.04")
        .set(Machine::CPUS, 2)
        .set(Machine::MEMORY_MIB, 4096)
        .hosts(hosts("master-[0-1]").addrs(["10.1.0.10", "10.1.0.11"]).role(marathon))
        .hosts(
            hosts("agent-[0-2]")
                .addrs(["10.1.0.20", "10.1.0.21", "10.1.0.22"])
                .role(Docker::new(Version::new(20, 10, 21), engine))
                .role(agent),
        )
        .hosts_matching("agent-2", |host| host.set(LabAttributes::STORAGE, "ssd"))
        .workload(shop_group())
        .build()
}

fn main() -> ExitCode {
    mesos_iac::main(cluster)
}
