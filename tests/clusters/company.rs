//! The example `php_company`, and its later versions.

use mesos_iac::prelude::*;
use mesos_iac::servers::{
    Account, AcmeSettings, AlertSettings, Alertmanager, BackupSettings, Backups, Firewall, MariaDatabase, NodeExporter,
    Prometheus, Redis, StrictHardening, TimeSync,
};
use php_company::PhpSite;

#[expect(dead_code, unreachable_pub, reason = "the example has its own `main`")]
#[path = "../../examples/php_company.rs"]
mod php_company;

/// Adds a role, or sets the address if `word` names none.
fn add(host: Hosts, word: &str) -> Hosts {
    let secret = Secret::from_env;
    match word {
        "account" => host.role(
            Account::new("anna")
                .key(include_str!("../../examples/templates/anna.pub"))
                .sudo(),
        ),
        "alerts" => host.role(Alertmanager),
        "backups" => host.role(Backups),
        "blog-data" => host.role(MariaDatabase::new("blog", secret("BLOG_PASSWORD"))),
        "blog-site" => host.role(PhpSite { name: "blog" }),
        "exporter" => host.role(NodeExporter),
        "firewall" => host.role(Firewall),
        "prometheus" => host.role(Prometheus),
        "redis" => host.role(Redis::new(secret("REDIS_PASSWORD"))),
        "shop-data" => host.role(MariaDatabase::new("shop", secret("SHOP_PASSWORD"))),
        "shop-site" => host.role(PhpSite { name: "shop" }),
        "strict" => host.role(StrictHardening),
        "time" => host.role(TimeSync),
        address => host.addr(address),
    }
}

/// Returns the example, unless `layout` has lines of the form `HOST ADDRESS ROLE...`.
pub(super) fn cluster(release: &str, layout: &str) -> Result<Cluster> {
    if layout.is_empty() {
        return php_company::cluster(release);
    }
    let lines = layout.lines().filter_map(|line| line.trim().split_once(' '));
    let hosts = lines.map(|(name, words)| words.split_whitespace().fold(host(name).os(Os::debian(release)), add));

    hosts
        .fold(Cluster::new("company"), ClusterBuilder::hosts)
        .set(AcmeSettings::EMAIL, "ops@example.org")
        .set(BackupSettings::PASSWORD, Secret::from_env("BACKUP_PASSWORD"))
        .set(BackupSettings::SSH_KEY, Some(Secret::from_env("BACKUP_SSH_KEY")))
        .set(AlertSettings::MAIL_TO, ["ops@example.org"])
        .set(AlertSettings::WEBHOOKS, vec![Secret::from_env("ALERT_WEBHOOK")])
        .build()
}
