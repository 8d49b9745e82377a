//! A ZooKeeper ensemble that keeps its quorum during changes: the servers restart one at a time, and the leader is
//! last. Use it as a model for other services with a quorum. For ZooKeeper itself, the library has a complete role.
//!
//! Try it with `cargo run --example rolling_zookeeper -- apply --sandbox
//! target/zookeeper`. Then repeat the command with `--set ensemble.max_connections=100`.

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;
use std::time::Duration;

#[derive(Attributes)]
#[attributes(prefix = "ensemble")]
struct EnsembleSettings {
    /// ID of the server. It must never change.
    id: u8,
    /// Maximum number of connections from one client address.
    #[attr(default = 60)]
    max_connections: u32,
    /// Options of the Java VM.
    #[attr(default = "-Xmx512m")]
    java_options: String,
    /// Time in which a server must rejoin the ensemble.
    #[attr(default = 120)]
    start_seconds: u64,
}

#[derive(Template)]
#[template("ensemble_zoo.cfg.j2")]
struct ZooCfg {
    max_connections: u32,
    servers: Vec<String>,
}

/// A voting member of the ensemble.
#[derive(Role, Clone)]
#[role(name = "ensemble-server")]
struct Server;

impl Declares for Server {
    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        // Check the health with ZooKeeper's `srvr` command. The reply contains "Mode: " only while the server is part
        // of a quorum.
        let srvr = "exec 3<>/dev/tcp/127.0.0.1/2181 && echo srvr >&3 && timeout 10 cat <&3";
        let reports = |text| wait_for().command(["bash", "-c", srvr]).containing(text).name("srvr");
        let update = RollingUpdate::new(MaxUnavailable::OneWithQuorum)
            .health_check(reports("Mode: "))
            .leader_last(reports("Mode: leader"))
            .timeout(Duration::from_secs(cx.get(EnsembleSettings::START_SECONDS)?));
        Ok(Some(update))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let server = |host: HostView<'_>| Ok(format!("{}={}", host.get(EnsembleSettings::ID)?, host.addr()?));
        let config = ZooCfg {
            max_connections: cx.get(EnsembleSettings::MAX_CONNECTIONS)?,
            servers: cx.hosts_with::<Self>().into_iter().map(server).collect::<Result<_>>()?,
        };
        let id = format!("{}\n", cx.get(EnsembleSettings::ID)?);
        let java = format!("JAVA_OPTS='{}'\n", cx.get(EnsembleSettings::JAVA_OPTIONS)?);

        let installed = cx.add(package("zookeeperd").provides_unit("zookeeper"));
        let config = cx.add(file("/etc/zookeeper/conf/zoo.cfg").content(config).after(installed));
        let id = cx.add(file("/etc/zookeeper/conf/myid").content(id).after(installed));
        let java = cx.add(file("/etc/default/zookeeper").content(java).after(installed));
        cx.add(service("zookeeper").enabled().running().restart_on((config, id, java)));
        Ok(())
    }
}

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    Cluster::new("zookeeper")
        .provider(Heat::new())
        .set(Machine::IMAGE, "debian-12")
        .hosts(
            hosts("zk-[1-3]")
                .addrs(["10.0.0.11", "10.0.0.12", "10.0.0.13"])
                .set_each(EnsembleSettings::ID, [1, 2, 3])
                .role(Server),
        )
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
