//! docs/guide/backups.md

mod line_6 {
fn main() {
use mesos_iac::prelude::*;
use mesos_iac::servers::{BackupSettings, Backups};

let cluster = Cluster::new("shop")
    .role(Backups)
    .set(BackupSettings::REPOSITORY, "s3:https://s3.example.org/backups")
    .set(BackupSettings::ACCESS_KEY, Some("backups".to_owned()))
    .set(BackupSettings::SECRET_KEY, Some(Secret::from_env("BACKUP_SECRET_KEY")))
    .set(BackupSettings::PASSWORD, Secret::from_env("BACKUP_PASSWORD"));
}
}
