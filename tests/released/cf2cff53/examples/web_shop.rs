//! The servers of a web shop: load balancers, app servers and a database, with accounts, a firewall and backups.
//! Production and staging are two environments of one definition.
//!
//! Try it with `DATABASE_PASSWORD=example cargo run --example web_shop -- apply --sandbox target/shop`.

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;

/// User names and public SSH keys of the administrators.
const ADMINS: [(&str, &str); 2] = [
    ("anna", include_str!("templates/anna.pub")),
    ("ben", include_str!("templates/ben.pub")),
];

/// Settings that environments can override.
#[derive(Attributes)]
#[attributes(prefix = "shop")]
struct Shop {
    /// Version of the app. Change it, review `plan` and run `apply` to upgrade the app servers.
    #[attr(default = "1.4.0")]
    release: String,
    /// Apt repository with the packages of the shop.
    #[attr(default = "https://apt.shop.example/")]
    repository: String,
    /// Public key of the shop's apt repository.
    #[attr(default = include_str!("templates/shop.asc").to_owned())]
    repository_key: String,
}

/// Accounts, SSH and firewall of every server.
#[derive(Role, Clone)]
#[role(name = "base")]
struct Base;

impl Declares for Base {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for (name, key) in ADMINS {
            let home = format!("/home/{name}");
            cx.add(user(name).groups(["sudo"]).shell("/bin/bash").home(&home).create_home());
            cx.add(directory(format!("{home}/.ssh")).owner(name).group(name).mode(0o700));
            let keys = file(format!("{home}/.ssh/authorized_keys")).content(key);
            cx.add(keys.owner(name).group(name).mode(0o600));
        }
        cx.add(package("sudo"));
        let without_password = "%sudo ALL=(ALL:ALL) NOPASSWD: ALL\n";
        cx.add(file("/etc/sudoers.d/admins").content(without_password).mode(0o440));
        let sshd = file("/etc/ssh/sshd_config.d/shop.conf").content("PasswordAuthentication no\n");
        let sshd = cx.add(sshd.verify(["/usr/sbin/sshd", "-t", "-f", "{}"]));
        cx.add(service("ssh").reload_on(sshd));
        let mut ports = vec![22];
        ports.extend(cx.has_role::<LoadBalancer>().then_some(80));
        ports.extend(cx.has_role::<App>().then_some(8080));
        ports.extend(cx.has_role::<Database>().then_some(5432));
        cx.add(package("nftables"));
        let rules = file("/etc/nftables.conf").content(NftablesConf { ports });
        let rules = cx.add(rules.verify(["/usr/sbin/nft", "-c", "-f", "{}"]));
        cx.add(service("nftables").enabled().running().reload_on(rules));
        Ok(())
    }
}

#[derive(Template)]
#[template("nftables.conf.j2")]
struct NftablesConf {
    ports: Vec<u16>,
}

/// A server that installs the app from the shop's apt repository and runs it.
#[derive(Role, Clone)]
#[role(name = "app-server")]
struct App;

impl Declares for App {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let repository = apt_repository("shop").uri(&cx.get(Shop::REPOSITORY)?).suite("./");
        cx.add(repository.signed_by(cx.get(Shop::REPOSITORY_KEY)?));
        let app = cx.add(package("shop-app").version(cx.get(Shop::RELEASE)?));
        let databases = cx.hosts_with::<Database>();
        let addresses: Vec<&str> = databases.iter().map(HostView::addr).collect::<Result<_>>()?;
        let password = SecretForm::EnvironmentFile.of(&Secret::from_env("DATABASE_PASSWORD"));
        let login = Content::text(format!("PGHOST={}\nPGUSER=shop\nPGPASSWORD=\"", addresses.join(",")));
        let settings = cx.add(file("/etc/default/shop-app").content(login.and(password).and(Content::text("\"\n"))));
        cx.add(service("shop-app").enabled().running().restart_on((app, settings)));
        Ok(())
    }
}

/// HAProxy in front of the app servers of the same environment.
#[derive(Role, Clone)]
#[role(name = "load-balancer")]
struct LoadBalancer;

impl Declares for LoadBalancer {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(package("haproxy"));
        let server = |host: HostView<'_>| Ok(format!("{} {}:8080", host.name(), host.addr()?));
        let servers = cx.hosts_with::<App>().into_iter().map(server).collect::<Result<_>>()?;
        let config = file("/etc/haproxy/haproxy.cfg").content(HaproxyCfg { servers });
        let config = cx.add(config.verify(["/usr/sbin/haproxy", "-c", "-f", "{}"]));
        cx.add(service("haproxy").enabled().running().reload_on(config));
        Ok(())
    }
}

#[derive(Template)]
#[template("shop_haproxy.cfg.j2")]
struct HaproxyCfg {
    servers: Vec<String>,
}

/// PostgreSQL with a nightly backup. If a dump fails, the failure is logged and the existing backups are kept.
#[derive(Role, Clone)]
#[role(name = "database")]
#[resource(package("postgresql").provides_path("/etc/postgresql/15").provides_user("postgres"))]
#[resource(listen = file("/etc/postgresql/15/main/conf.d/shop.conf").content("listen_addresses = '*'\n"))]
#[resource(access = file("/etc/postgresql/15/main/pg_hba.conf").content(include_str!("templates/pg_hba.conf")))]
#[resource(server = service("postgresql").enabled().running().restart_on(listen).reload_on(access))]
#[resource(login = file("/etc/shop-password").content(Secret::from_env("DATABASE_PASSWORD")).owner("postgres"))]
#[resource(command(["psql"]).user("postgres").input(include_str!("templates/shop.sql"))
    .refresh_only().rerun_on(login).after(server))]
#[resource(directory("/var/backups/shop").owner("postgres").mode(0o700))]
#[resource(cron_job("shop-backup").schedule("30 2 * * *").user("postgres")
    .command("cd /var/backups/shop && systemd-cat pg_dump -Z 6 -f partial shop && mv partial $(date -I).sql.gz"))]
struct Database;

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    Cluster::new("shop")
        .provider(Heat::new())
        .set(Machine::IMAGE, "debian-12")
        .separate_environments()
        .environment(attributes_of("production"))
        .environment(attributes_of("staging").set(Shop::RELEASE, "1.5.0"))
        .role(Base)
        .hosts(host("lb").addr("10.0.0.11").role(LoadBalancer))
        .hosts(hosts("app-[1-2]").addrs(["10.0.0.21", "10.0.0.22"]).role(App))
        .hosts(host("db").addr("10.0.0.31").role(Database))
        .hosts_matching("*", |host| host.environment("production"))
        .hosts(host("test").addr("10.0.1.11").environment("staging"))
        .hosts_matching("test", |host| host.role(LoadBalancer).role(App).role(Database))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
