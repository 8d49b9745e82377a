//! The project that `everyday.py` builds with two releases: the roles of `examples/web_shop.rs`, on `HOSTS` hosts. With
//! `DISTINCT`, each host has a file with its own name. With `MESOS`, the hosts are those of
//! `examples/clusterd.rs` instead. It uses only the API of release 0.1.4.

use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
use mesos_iac::servers::{Account, App, Database, Firewall, NodeExporter, Prometheus, SecurityUpdates, Site};
use mesos_iac::servers::{DockerHost, SshHardening, TimeSync};
use std::process::ExitCode;

#[derive(Role, Clone)]
#[role(name = "base")]
#[include(Account::new("anna").key(include_str!("../../../../examples/templates/anna.pub")).sudo())]
#[include(SshHardening)]
#[include(TimeSync)]
#[include(SecurityUpdates)]
#[include(NodeExporter)]
#[include(Firewall)]
struct Base;

#[derive(Role, Clone)]
#[role(name = "shop-server")]
#[include(App::new("shop", ["/usr/bin/shop-app"]).package("shop-app").version("1.4.0")
    .port(8080).health_check("/health").metrics("/metrics").database("shop"))]
#[resource(apt_repository("shop").uri("https://packages.shop.example/debian/").suite("./")
    .signed_by(include_str!("../../../../examples/templates/shop.asc")))]
struct ShopServer;

#[derive(Role, Clone)]
#[role(name = "greeting")]
#[resource(file("/etc/motd").content(format!("This is {}.\n", cx.name())))]
struct Greeting;

fn address(number: u32) -> String {
    format!("10.1.{}.{}", number / 250, number % 250 + 1)
}

fn mesos_cluster(count: u32) -> Result<Cluster> {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::clusterd(Version::new(0, 9, 0)));
    let masters = hosts("master-[1-3]").addrs(["10.0.0.1", "10.0.0.2", "10.0.0.3"]);
    let masters = masters.set_each(ZooKeeperHost::ID, [1, 2, 3]);
    let agents = hosts(&format!("agent-[4-{count}]")).addrs((4..=count).map(address));

    Cluster::new("mesos")
        .hosts(masters.role(ZooKeeper::new()).role(mesos.master()))
        .hosts(agents.role(DockerHost).role(mesos.agent()))
        .hosts_matching("*", |host| host.os(Os::debian("12")))
        .build()
}

fn cluster() -> Result<Cluster> {
    let count = std::env::var("HOSTS")
        .ok()
        .and_then(|text| text.parse().ok())
        .unwrap_or(10);
    if std::env::var_os("MESOS").is_some() {
        return mesos_cluster(count);
    }

    let database = Database::new("shop", Secret::from_env("DATABASE_PASSWORD"));
    let mut cluster = Cluster::new("shop")
        .role(Base)
        .hosts(
            host("lb")
                .addr("10.0.0.1")
                .role(Site::new("shop.example").proxy_to("shop")),
        )
        .hosts(host("db").addr("10.0.0.2").role(database))
        .hosts(host("monitor").addr("10.0.0.3").role(Prometheus));

    for number in 1..count - 2 {
        cluster = cluster.hosts(host(&format!("app-{number}")).addr(address(number)).role(ShopServer));
    }
    if std::env::var_os("DISTINCT").is_some() {
        cluster = cluster.role(Greeting);
    }
    cluster.hosts_matching("*", |host| host.os(Os::debian("12"))).build()
}

fn main() -> ExitCode {
    match std::env::args().nth(1).as_deref() {
        Some("snapshot") => mesos_iac::assert_grouped_snapshot!("shop", cluster()),
        Some("idempotent") => mesos_iac::assert_idempotent!(cluster()),
        _ => return mesos_iac::main(cluster),
    }
    ExitCode::SUCCESS
}
