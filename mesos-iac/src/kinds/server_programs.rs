//! Describes the programs of the server roles for pruning. The agent has no roles, so this is with the kinds.

use crate::model::hooks::RolePrograms;
use crate::words::{AbsPath, ResourceId};

mesos_iac_core::__private::inventory::submit! {
    RolePrograms { is_scratch, is_data, saves_databases }
}

const BACKUP_STATE: &str = "awaits-restore dumps installation items lock omissions password predecessor prepared repository restores saved tried";

fn is_scratch(path: &AbsPath) -> bool {
    match path.as_str().rsplit_once('/') {
        Some(("/var/lib/host-backup", name)) => {
            name.starts_with("tmp.") || BACKUP_STATE.split(' ').any(|own| own == name)
        }
        Some(("/var/lib/node-exporter", "host.prom" | "host.new")) => true,
        _ => false,
    }
}

fn is_data(path: &AbsPath) -> bool {
    let path = path.as_str();
    path.starts_with("/var/lib/php-pools/") || path.starts_with("/var/lib/prometheus/") || path.ends_with("Z.dump")
}

fn saves_databases(id: &ResourceId) -> bool {
    matches!(
        id.key.as_str(),
        "host-backup.timer"
            | "host-backup-trial.timer"
            | "/usr/local/sbin/mariadb-snapshot"
            | "/usr/local/sbin/postgres-snapshot"
            | "/usr/local/sbin/redis-snapshot"
    )
}
