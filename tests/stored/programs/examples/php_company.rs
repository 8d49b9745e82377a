//! Two PHP sites with MariaDB and Redis, with HTTPS, backups, alerts and the strict level of hardening.
//!
//! It reads the secrets `BLOG_PASSWORD`, `SHOP_PASSWORD`, `REDIS_PASSWORD`, `BACKUP_PASSWORD`, `BACKUP_SSH_KEY` and
//! `ALERT_WEBHOOK` from the environment. `cargo run --example php_company -- render web` needs none of them.

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;
use mesos_iac::servers::{
    Account, AcmeSettings, AlertSettings, Alertmanager, BackupSettings, Backups, Firewall, MariaDatabase, NodeExporter,
    PhpPool, Prometheus, Redis, Site, StrictHardening, TimeSync,
};

#[derive(Role, Clone)]
#[role(name = "company-base")]
#[include(Account::new("anna").key(include_str!("templates/anna.pub")).sudo())]
#[include(StrictHardening)]
#[include(Firewall)]
#[include(TimeSync)]
#[include(NodeExporter)]
#[include(Backups)]
struct Base;

/// A site with a pool and a database of the same name. A deployment replaces its first page.
#[derive(Role, Clone)]
#[role(name = "company-site", instance = name)]
#[include(PhpPool::new(self.name).maria_database(self.name).redis().setting("upload_max_filesize", "16M").setting("post_max_size", "16M"))]
#[include(Site::new(format!("{}.example.org", self.name)).root(self.root()).php(self.name).acme().http2().gzip())]
#[resource(directory(self.root()).owner(self.name).mode(0o755))]
#[resource(file(format!("{}/index.php", self.root())).content(FIRST_PAGE).mode(0o644).only_if_missing())]
pub(crate) struct PhpSite {
    pub(crate) name: &'static str,
}

impl PhpSite {
    fn root(&self) -> String {
        format!("/srv/{}", self.name)
    }
}

const FIRST_PAGE: &str = r#"<?php
$db = new mysqli(getenv('DB_HOST'), getenv('DB_USER'), getenv('DB_PASSWORD'), getenv('DB_NAME'));
$redis = new Redis();
$redis->connect(getenv('REDIS_HOST'));
$redis->auth(getenv('REDIS_PASSWORD'));
echo getenv('DB_NAME'), " has {$db->query('SHOW TABLES')->num_rows} tables and {$redis->incr('visits')} visits\n";
"#;

/// Builds the cluster for a release of Debian.
///
/// # Errors
/// The definition is invalid.
pub fn cluster(debian: &str) -> Result<Cluster> {
    let secret = Secret::from_env;
    let web = host("web")
        .addr("10.0.0.11")
        .role(PhpSite { name: "blog" })
        .role(PhpSite { name: "shop" });
    let db = host("db")
        .addr("10.0.0.21")
        .role(MariaDatabase::new("blog", secret("BLOG_PASSWORD")))
        .role(MariaDatabase::new("shop", secret("SHOP_PASSWORD")))
        .role(Redis::new(secret("REDIS_PASSWORD")));
    let monitor = host("monitor").addr("10.0.0.31").role(Prometheus).role(Alertmanager);
    let storage_key = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX";
    Cluster::new("company")
        .provider(Heat::new())
        .set(Machine::IMAGE, format!("debian-{debian}"))
        .role(Base)
        .hosts(web.and(db).and(monitor))
        .hosts_matching("*", |host| host.os(Os::debian(debian)))
        .set(AcmeSettings::EMAIL, "ops@example.org")
        .set(BackupSettings::REPOSITORY, "sftp:company@storage.example.org:backups")
        .set(BackupSettings::PASSWORD, secret("BACKUP_PASSWORD"))
        .set(BackupSettings::SSH_KEY, Some(secret("BACKUP_SSH_KEY")))
        .set(BackupSettings::SSH_HOST_KEY, Some(storage_key.to_owned()))
        .set(AlertSettings::MAIL_TO, ["ops@example.org"])
        .set(AlertSettings::SMTP_SERVER, Some("mail.example.org:587".to_owned()))
        .set(AlertSettings::WEBHOOKS, vec![secret("ALERT_WEBHOOK")])
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(|| cluster("13"))
}
