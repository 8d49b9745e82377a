//! Five common roles on two servers, one Debian and one Rocky Linux: Docker, PostgreSQL, nginx, SSH hardening and the
//! node exporter. The modules are independent, so you can copy any one of them together with its templates.
//!
//! Try it with `cargo run --example server_roles -- render rocky`.

pub mod docker;
pub mod nginx;
pub mod node_exporter;
pub mod postgresql;
pub mod ssh_hardening;

use mesos_iac::prelude::*;
use nginx::{Site, Upstream};
use postgresql::{Account, Database};

/// A role that creates the shop's static files and the user `deploy`.
#[derive(Role, Clone)]
#[role(name = "shop")]
#[resource(user("deploy"))]
#[resource(directory("/var/www"))]
#[resource(directory("/var/www/shop"))]
#[resource(file("/var/www/shop/index.html").content("<h1>Shop</h1>\n"))]
struct Shop;

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    let shop = Account {
        name: "shop".into(),
        password: Some(Secret::from_env("DATABASE_PASSWORD")),
        ..Account::default()
    };
    // This account needs no password. The system user `deploy` connects over the Unix socket, where PostgreSQL
    // authenticates it by its user name.
    let deploy = Account {
        name: "deploy".into(),
        ..Account::default()
    };
    let database = Database {
        name: "shop".into(),
        owner: "shop".into(),
        extensions: vec!["pg_trgm".into()],
        readers: vec!["deploy".into()],
        ..Database::default()
    };
    let app = Upstream {
        name: "app".into(),
        servers: vec!["127.0.0.1:8080".into()],
        ..Upstream::default()
    };
    let site = |name: &str| Site {
        names: vec![name.into()],
        ..Site::default()
    };
    let sites = [
        Site {
            root: Some("/var/www/shop".into()),
            ..site("shop.example")
        },
        Site {
            redirect: Some("http://shop.example".into()),
            ..site("www.shop.example")
        },
        Site {
            proxy_pass: Some("http://app".into()),
            ..site("api.shop.example")
        },
    ];
    Cluster::new("servers")
        .role(docker::Docker)
        .set(docker::Settings::USERS, ["deploy"])
        .set(docker::Settings::DAEMON_JSON, r#"{"log-driver": "local"}"#)
        .role(postgresql::Postgresql)
        .set(postgresql::Settings::OPTIONS, ["max_connections = 50"])
        .set(postgresql::Settings::USERS, [shop, deploy])
        .set(postgresql::Settings::DATABASES, [database])
        .role(nginx::Nginx)
        .role(Shop)
        .set(nginx::Settings::UPSTREAMS, [app])
        .set(nginx::Settings::SITES, sites)
        .role(ssh_hardening::SshHardening)
        .role(node_exporter::NodeExporter)
        .hosts(host("debian").addr("10.0.0.11").user("deploy").os(Os::debian("12")))
        .hosts(host("rocky").addr("10.0.0.12").user("deploy").os(Os::rocky("9")))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
