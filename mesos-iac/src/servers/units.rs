//! Services and scheduled jobs of the server roles.

use super::checks::check_word;
use crate::prelude::*;

/// Checks the name of a service that gets a user of the same name.
pub(super) fn check_service_name<'n>(host: &HostView<'_>, noun: &str, name: &'n str) -> Result<&'n str> {
    let reserved = [
        "root",
        "ssh",
        "sshd",
        "cron",
        "crond",
        "dbus",
        host.login().unwrap_or("root"),
    ];
    // systemd reads the text after a dot as the type of the unit.
    match reserved.contains(&check_word(noun, name, "-_")?) {
        true => Err(Error::message(format!(
            "invalid {noun} {name:?}: expected a name that no other user or service of the host has"
        ))),
        false => Ok(name),
    }
}

/// Returns a safeguard that warns if a drop-in overrides the unit of a role.
pub(super) fn drop_in_safeguard(service: &str) -> crate::SafeguardBuilder {
    let script = include_str!("safeguards/drop-in.sh");
    safeguard(format!("drop-in/{service}"))
        .script(script)
        .arguments([service])
        .only_warns()
}

/// Returns the unit of a daemon that runs without privileges.
pub(super) fn service_unit(name: &str, user: &str, command: &[String]) -> crate::UnitFileBuilder {
    unit_file(format!("{name}.service"))
        .unit("Description", name)
        .unit("Wants", "network-online.target")
        .unit("After", "network-online.target")
        .exec_start(command)
        .service("User", user)
        .service("Restart", "always")
        .service("RestartSec", "2")
        .service("NoNewPrivileges", "yes")
        .service("ProtectSystem", "full")
        .wanted_by("multi-user.target")
}

/// Returns a safeguard that warns if the latest run of a scheduled job has failed.
pub(super) fn last_run_safeguard(unit: &str) -> crate::SafeguardBuilder {
    let script =
        r#"! systemctl -q is-failed "$1" || { echo "the latest run of $1 failed: see \`journalctl -u $1\`"; exit 1; }"#;
    safeguard(format!("last-run/{unit}"))
        .script(script)
        .arguments([unit])
        .only_warns()
}
