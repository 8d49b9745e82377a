//! docs/guide/definitions.md

mod line_8 {
use mesos_iac::prelude::*;

fn cluster() -> Result<Cluster> {
    Cluster::new("lab")
        .hosts(host("db").addr("10.0.0.9").user("admin"))
        .hosts(hosts("web-[1-3]").addrs(["10.0.0.1", "10.0.0.2", "10.0.0.3"]))
        .hosts_matching("web-*", |host| host.port(2222)) // SSH port
        .build()
}
}

mod line_54 {
use mesos_iac::prelude::*;
use std::net::IpAddr;

#[derive(Attributes)]
struct Lab {
    /// Runs the Mesos master on this host.
    #[attr(default = false)]
    is_master: bool,
    /// Has no default. If a host uses it without a value, `check` reports an error.
    zookeeper_ip: IpAddr,
}

fn cluster() -> Result<Cluster> {
    Cluster::new("lab")
        .set(Lab::ZOOKEEPER_IP, "10.0.0.1")
        .hosts(hosts("node-[1-3]"))
        .hosts_matching("node-1", |host| host.set(Lab::IS_MASTER, true))
        .build()
}
}

mod line_87 {
use mesos_iac::prelude::*;
use std::collections::BTreeMap;

#[derive(Attributes)]
struct Web {
    #[attr(default = "example.org")]
    domain: String,
    #[attr(default_with = |host| Ok(format!("{}.{}", host.name(), host.get(Web::DOMAIN)?)))]
    server_name: String,
    #[attr(default = [("X-Frame-Options", "deny")])]
    headers: BTreeMap<String, String>,
}

fn cluster() -> Result<Cluster> {
    Cluster::new("lab").hosts(host("web").set_entry(Web::HEADERS, "Cache-Control", "no-store")).build()
}
}

mod line_170 {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "time")]
#[resource(package("chrony"))]
#[resource(config = file("/etc/chrony/chrony.conf").content("pool pool.ntp.org iburst\n"))]
#[resource(service("chrony").enabled().running().restart_on(config))]
struct Time;
}

mod line_185 {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "admins")]
struct Admins {
    names: Vec<String>,
}

impl Declares for Admins {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for name in &self.names {
            cx.add(user(name).groups(["sudo"]).shell("/bin/bash"));
        }
        Ok(())
    }
}

fn cluster() -> Result<Cluster> {
    let admins = Admins { names: vec!["anna".into(), "ben".into()] };
    Cluster::new("lab").role(admins).hosts(hosts("web-[1-2]")).build()
}
}

mod line_231 {
use mesos_iac::prelude::*;

#[derive(Attributes)]
struct Lab {
    #[attr(default = false)]
    is_master: bool,
}

#[derive(Role, Clone)]
#[role(name = "marathon", attributes = Lab)]
#[resource(package("marathon"), when = is_master)]
struct Marathon;

#[derive(Role, Clone)]
#[role(name = "chronos")]
struct Chronos;

impl Declares for Chronos {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.when(Lab::IS_MASTER, |cx| {
            cx.add(package("chronos"));
        });
        Ok(())
    }
}
}

mod line_269 {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "nginx")]
#[resource(package("nginx"))]
struct Nginx;

fn cluster() -> Result<Cluster> {
    Cluster::new("lab")
        .appliance(appliance("web").role(Nginx))
        .hosts(hosts("web-[1-3]").appliance("web"))
        .build()
}
}

mod line_293 {
use mesos_iac::prelude::*;

#[derive(Template)]
#[template(source = "{% for server in servers %}server {{ server }}\n{% endfor %}")]
struct ChronyConf {
    servers: Vec<String>,
}

#[derive(Role, Clone)]
#[role(name = "time")]
struct Time;

impl Declares for Time {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let servers = vec!["10.0.0.1".to_owned(), "10.0.0.2".to_owned()];
        cx.add(file("/etc/chrony/chrony.conf").content(ChronyConf { servers }));
        Ok(())
    }
}
}

mod line_345 {
use mesos_iac::prelude::*;

#[derive(Debug, Clone)]
struct Database {
    url: String,
}
impl Endpoint for Database {}

#[derive(Role, Clone)]
#[role(name = "postgresql")]
#[resource(package("postgresql"))]
#[expose(Database { url: format!("postgres://{}:5432", cx.addr()?) })]
struct Postgres;

#[derive(Role, Clone)]
#[role(name = "shop")]
struct Shop;

impl Declares for Shop {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for (_, database) in cx.endpoints::<Database>() {
            cx.add(file("/etc/app.conf").content(database.url));
        }
        Ok(())
    }
}

fn main() -> Result<()> {
    let cluster = Cluster::new("lab")
        .hosts(host("db").addr("10.0.0.9").role(Postgres))
        .hosts(host("web").role(Shop))
        .build()?;
    let compiled = cluster.compile()?;
    let config = compiled.host("web").and_then(|web| web.catalog.get::<File>("/etc/app.conf")?.text());
    assert_eq!(config.as_deref(), Some("postgres://10.0.0.9:5432"));
    Ok(())
}
}

mod line_423 {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "chat")]
#[resource(package("prosody"))]
#[resource(directory("/srv/chat").owner("prosody"))]    // the package creates this user
#[resource(file("/etc/prosody/conf.d/localhost.cfg.lua").absent())]
struct Chat;
}

mod line_448 {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "ssh")]
#[resource(config = file("/etc/ssh/sshd_config.d/00-local.conf").content("PasswordAuthentication no\n"))]
#[resource(service("ssh").running().restart_on(config))]
struct Ssh;
}

mod line_476 {
use mesos_iac::prelude::*;

fn cluster() -> Result<Cluster> {
    Cluster::new("lab").hosts(host("db").os(Os::debian("12")).arch(Arch::x86_64()).addr("10.0.0.9")).build()
}
}

mod line_492 {
use mesos_iac::lint;
use mesos_iac::prelude::*;
use mesos_iac::roles::lints;

fn cluster() -> Result<Cluster> {
    Cluster::new("lab")
        .allow(&lints::TWO_MASTERS, "this lab may fail")
        .hosts(host("build").allow(&lint::WORLD_WRITABLE, "all jobs share a cache"))
        .build()
}
}
