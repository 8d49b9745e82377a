//! Cluster of the Stacki use case "Mesos, Marathon, ZooKeeper". Attributes distinguish one master and four slaves. The
//! hosts run Debian by default. With `STACKI_OS=centos`, they run CentOS 7 and the same packages as in the use case.
//!
//! ```text
//! cargo run --example stacki_mesos -- apply --sandbox target/lab
//! ```

use mesos_iac::prelude::*;
use mesos_iac::roles::lints::{ADMIN_SERVER_PORT, AUTOPURGE_OFF};
use std::net::IpAddr;
use std::process::ExitCode;

/// Attributes of the Stacki use case, with their original names.
#[derive(Attributes)]
struct Lab {
    /// Runs the Mesos master, Marathon and ZooKeeper on this host.
    #[attr(default = false)]
    is_mesos_master: bool,
    /// Runs a Mesos slave on this host.
    #[attr(default = false)]
    is_mesos_slave: bool,
    /// The name that the Mesos master gives the cluster.
    mesos_cluster_name: String,
    /// Address of the only ZooKeeper server, which runs on the master.
    zookeeper_ip: IpAddr,
}

/// Mesos role for all hosts, as in Stacki's `extend-base.xml`. `when` limits a resource to masters or to slaves.
#[derive(Role, Clone)]
#[role(name = "mesos", attributes = Lab)]
#[resource(package("mesos")
    .provides_path("/etc/mesos-master")
    .provides_path("/etc/mesos-slave")
    .provides_unit("mesos-master")
    .provides_unit("mesos-slave"))]
#[resource(zk = file("/etc/mesos/zk").content(template!("mesos_zk.j2", Lab)))]
#[resource(cluster = file("/etc/mesos-master/cluster").content(template!("mesos_cluster.j2", Lab)), when = is_mesos_master)]
#[resource(master_ip = file("/etc/mesos-master/ip").content(template!("host_address.j2", Lab)), when = is_mesos_master)]
#[resource(slave_ip = file("/etc/mesos-slave/ip").content(template!("host_address.j2", Lab)), when = is_mesos_slave)]
// Debian has only version 2 of control groups, with which a slave starts only if it does not use them.
#[resource(launcher = file("/etc/mesos-slave/launcher").content("posix\n"),
    when = { Condition::os("debian") & Lab::IS_MESOS_SLAVE })]
#[resource(systemd = file("/etc/mesos-slave/systemd_enable_support").content("false\n"),
    when = { Condition::os("debian") & Lab::IS_MESOS_SLAVE })]
#[resource(service("mesos-master").enabled().running().restart_on((zk, cluster, master_ip)), when = is_mesos_master)]
#[resource(service("mesos-slave").enabled().running().restart_on((zk, slave_ip, launcher, systemd)), when = is_mesos_slave)]
// The Mesos package enables both the master and the slave service. Disable the one that this host does not need.
#[resource(service("mesos-master").disabled().stopped(), when = !is_mesos_master)]
#[resource(service("mesos-slave").disabled().stopped(), when = !is_mesos_slave)]
#[resource(package("marathon"), when = is_mesos_master)]
#[resource(service("marathon").enabled().running().restart_on(zk), when = is_mesos_master)]
struct Mesos;

/// A standalone ZooKeeper server on the master.
#[derive(Role, Clone)]
#[role(name = "zookeeper")]
struct ZooKeeper {
    id: u8,
}

/// Context of the template `zoo.cfg.j2`.
#[derive(Template)]
#[template("zoo.cfg.j2")]
struct ZooCfg<'a> {
    data_dir: &'a str,
    client_port: u16,
}

impl Declares for ZooKeeper {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.when(Lab::IS_MESOS_MASTER, |cx| {
            let unit = cx.pick(
                &by_family()
                    .on(Family::Debian, "zookeeper")
                    .on(Family::RedHat, "zookeeper-server"),
            )?;
            cx.add(
                package("zookeeperd")
                    .named_on(Family::RedHat, "zookeeper-server")
                    .provides_unit(unit)
                    .provides_path("/etc/zookeeper"),
            );
            let config = cx.add(file("/etc/zookeeper/conf/zoo.cfg").content(ZooCfg {
                data_dir: "/var/lib/zookeeper",
                client_port: 2181,
            }));
            // On Red Hat, Cloudera's ZooKeeper package neither installs Java nor creates the data directory.
            let on_red_hat = Condition::family(Family::RedHat);
            let java = cx.add_when(on_red_hat.clone(), package("java-1.8.0-openjdk-headless"));
            let init = command(["service", unit, "init"]).creates("/var/lib/zookeeper/version-2");
            let init = cx.add_when(on_red_hat, init.after((java, config)));
            // ZooKeeper reads `/var/lib/zookeeper/myid`. On Debian, that path links to `/etc/zookeeper/conf/myid`.
            let id = file("/etc/zookeeper/conf/myid").named_on(Family::RedHat, "/var/lib/zookeeper/myid");
            let id = cx.add(id.content(format!("{}\n", self.id)).after(init));
            cx.add(service(unit).enabled().running().restart_on((config, id)));
            Ok(())
        });
        Ok(())
    }
}

/// Builds the cluster without any I/O. Pass the real addresses of the hosts with `--inputs`.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    cluster_with_os(Os::debian("12"))
}

pub(crate) fn cluster_with_os(os: Os) -> Result<Cluster> {
    Cluster::new("stacki-lab")
        .set(Lab::ZOOKEEPER_IP, "10.1.255.254")
        .set(Lab::MESOS_CLUSTER_NAME, "MesosCluster")
        .appliance(appliance("backend").role(ZooKeeper { id: 1 }).role(Mesos))
        .hosts(
            hosts("backend-0-[0-4]")
                .appliance("backend")
                .os(os)
                // The addresses descend, because Stacki assigns them downward from the end of the private network.
                .addrs([
                    "10.1.255.254",
                    "10.1.255.253",
                    "10.1.255.252",
                    "10.1.255.251",
                    "10.1.255.250",
                ]),
        )
        .hosts_matching("backend-0-0", |host| host.set(Lab::IS_MESOS_MASTER, true))
        .hosts_matching("backend-0-[1-4]", |host| host.set(Lab::IS_MESOS_SLAVE, true))
        .hosts_matching("backend-0-0", |host| match host.declared_family() {
            Some(Family::RedHat) => host.allow(&ADMIN_SERVER_PORT, "Cloudera's ZooKeeper 3.4 has no admin server"),
            _ => host,
        })
        .allow(&AUTOPURGE_OFF, "the document leaves ZooKeeper as its package has it")
        .provider(mesos_iac::machines::Heat::new().network("10.1.0.0/16"))
        .set(mesos_iac::machines::Machine::IMAGE, "backend")
        .set(mesos_iac::machines::Machine::MEMORY_MIB, 4096)
        .build()
}

fn main() -> ExitCode {
    mesos_iac::main(|| match std::env::var("STACKI_OS").as_deref() {
        Ok("debian") | Err(_) => cluster(),
        Ok("centos") => cluster_with_os(Os::centos("7")),
        Ok(other) => Err(Error::message(format!(
            "invalid STACKI_OS {other:?}: expected `debian` or `centos`"
        ))),
    })
}
