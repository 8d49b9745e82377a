//! A host that saves a directory and a dump.

use mesos_iac::prelude::*;
use mesos_iac::servers::{BackupSettings, Backups, Saved};

const TABLE: &str = "case $0 in dump) cat /var/lib/table ;; restore) cat >/var/lib/table ;; trial) grep -q row ;; esac";

#[derive(Role, Clone)]
#[role(name = "frozen-wiki")]
#[expose(Saved::directory("/var/lib/wiki"))]
#[expose(Saved::dump("table", ["sh", "-c", TABLE]))]
struct Wiki;

pub(crate) fn cluster() -> Result<Cluster> {
    Cluster::new("backups")
        .set(BackupSettings::REPOSITORY, "/var/lib/backups")
        .set(BackupSettings::PASSWORD, Secret::from_env("PASSWORD"))
        .hosts(host("wiki").os(Os::debian("12")).role(Backups).role(Wiki))
        .build()
}
