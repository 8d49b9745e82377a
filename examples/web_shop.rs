//! A web shop on Debian and Rocky Linux. Its server roles find each other, so a new app server needs no other edit.
//!
//! Try it with `DATABASE_PASSWORD=Xk3vq8Tz cargo run --example web_shop -- apply --sandbox target/shop`.

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;
use mesos_iac::servers::{Account, App, Database, Firewall, NodeExporter, Prometheus, SecurityUpdates, Site};
use mesos_iac::servers::{SshHardening, TimeSync};

#[derive(Attributes)]
#[attributes(prefix = "shop")]
struct Shop {
    /// Version of the app. Change it, review `plan` and run `apply` to upgrade one app server at a time.
    #[attr(default = "1.4.0")]
    release: String,
    /// Repository with the packages of the shop.
    #[attr(default_with = |host| Ok(format!("https://packages.shop.example/{}/", host.require_family()?)))]
    repository: String,
    /// Public key of that repository.
    #[attr(default = include_str!("templates/shop.asc").to_owned())]
    key: String,
}

#[derive(Role, Clone)]
#[role(name = "base")]
#[include(Account::new("anna").key(include_str!("templates/anna.pub")).sudo())]
#[include(SshHardening)]
#[include(TimeSync)]
#[include(SecurityUpdates)]
#[include(NodeExporter)]
#[include(Firewall)]
struct Base;

#[derive(Role, Clone)]
#[role(name = "shop-server")]
#[include(App::new("shop", ["/usr/bin/shop-app"]).package("shop-app").version(cx.get(Shop::RELEASE)?)
    .port(8080).health_check("/health").metrics("/metrics").database("shop"))]
#[resource(apt_repository("shop").uri(cx.get(Shop::REPOSITORY)?).suite("./").signed_by(cx.get(Shop::KEY)?),
    when = { Condition::family(Family::Debian) })]
#[resource(yum_repository("shop").base_url(cx.get(Shop::REPOSITORY)?).signed_by(cx.get(Shop::KEY)?),
    when = { Condition::family(Family::RedHat) })]
struct ShopServer;

/// Builds the cluster. The host `test` runs all parts in the environment `staging`.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    let site = Site::new("shop.example").proxy_to("shop");
    let database = Database::new("shop", Secret::from_env("DATABASE_PASSWORD"));
    Cluster::new("shop")
        .provider(Heat::new())
        .os(attributes_of("debian").set(Machine::IMAGE, "debian-12"))
        .os(attributes_of("rocky").set(Machine::IMAGE, "rocky-9"))
        .environment(attributes_of("production"))
        .environment(attributes_of("staging").set(Shop::RELEASE, "1.5.0"))
        .role(Base)
        .hosts(host("lb").addr("10.0.0.11"))
        .hosts(hosts("app-[1-2]").addrs(["10.0.0.21", "10.0.0.22"]))
        .hosts(host("db").addr("10.0.0.31").and(host("monitor").addr("10.0.0.41")))
        .hosts(host("test").addr("10.0.1.11").environment("staging"))
        .hosts_matching("not test", |host| host.environment("production").os(Os::debian("12")))
        .hosts_matching("app-2, test", |host| host.os(Os::rocky("9")))
        .hosts_matching("lb, test", |host| host.role(site.clone()))
        .hosts_matching("app-*, test", |host| host.role(ShopServer))
        .hosts_matching("db, test", |host| host.role(database.clone()))
        .hosts_matching("monitor, test", |host| host.role(Prometheus))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
