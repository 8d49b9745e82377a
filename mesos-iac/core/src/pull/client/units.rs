//! The systemd units of a host that pulls.

use super::Result;
use super::directory::describe;
use crate::pull::format::{Enrollment, Id};
use crate::state::disk;
use std::fs::{self, Permissions};
use std::os::unix::fs::PermissionsExt as _;
use std::path::{Path, PathBuf};

pub(super) const TIMER: &str = "mesos-iac-pull.timer";
pub(super) const FAREWELL: &str = "mesos-iac-pull-farewell.service";
const DIRECTORY: &str = "/etc/systemd/system";

/// Names and templates. The timer uses no calendar, so a jump of the clock does not affect it.
const UNITS: [(&str, &str); 4] = [
    ("mesos-iac-pull.service", include_str!("units/mesos-iac-pull.service")),
    (
        "mesos-iac-pull-rescue.service",
        include_str!("units/mesos-iac-pull-rescue.service"),
    ),
    (FAREWELL, include_str!("units/mesos-iac-pull-farewell.service")),
    (TIMER, include_str!("units/mesos-iac-pull.timer")),
];

/// Returns the unit files, and the link that enables the timer.
pub(super) fn paths() -> Vec<PathBuf> {
    let directory = Path::new(DIRECTORY);
    let link = directory.join("timers.target.wants").join(TIMER);
    UNITS
        .iter()
        .map(|(name, _)| directory.join(name))
        .chain([link])
        .collect()
}

/// Writes the units. The ID spreads the ticks of hosts that boot together; a template has none.
pub(super) fn write(settings: &Enrollment, id: Option<Id>) -> Result<()> {
    let every = settings.every.0.as_millis().max(1);
    let offset = 1 + id.map_or(0, |id| u128::from_be_bytes(id.0) % every);
    for (name, template) in UNITS {
        let text = template
            .replace("@EVERY@", &every.to_string())
            .replace("@OFFSET@", &offset.to_string())
            .replace("@WANTS@", if settings.pool_key.is_some() { FAREWELL } else { "" });
        write_file(
            &Path::new(DIRECTORY).join(name),
            text.as_bytes(),
            Permissions::from_mode(0o644),
        )?;
    }
    Ok(())
}

pub(super) fn write_file(path: &Path, content: &[u8], permissions: Permissions) -> Result<()> {
    disk::replace_atomically(path, content)?;
    describe("write", path, fs::set_permissions(path, permissions))
}
