//! The state of systemd units, and the actions that can be performed on them.

use crate::words::AbsPath;
use serde::{Deserialize, Serialize};

/// The state of a unit.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct UnitState {
    /// Set if the unit exists.
    pub exists: bool,
    /// systemd's `UnitFileState`, such as `enabled`, `disabled`, `static`, `masked` or `generated`.
    pub file_state: String,
    /// systemd's `ActiveState`, such as `active`, `inactive`, `failed` or `activating`. The value is `auto-restart` if
    /// the unit has failed and systemd will start it again.
    pub active: String,
    /// Set if the unit file has changed since the service manager read it.
    pub needs_reload: bool,
}

impl UnitState {
    /// Returns whether the unit is active, or is starting or reloading.
    #[doc(hidden)]
    #[must_use]
    pub fn is_running(&self) -> bool {
        matches!(
            self.active.as_str(),
            "active" | "reloading" | "activating" | "refreshing"
        )
    }

    /// Returns whether the unit does not run, and systemd will not start it again by itself.
    pub(crate) fn is_stopped(&self) -> bool {
        !self.is_running() && self.active != "auto-restart"
    }
}

/// Further properties of a unit, in addition to those in `UnitState`. They are reported by a running service manager.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
#[non_exhaustive]
#[expect(
    clippy::struct_excessive_bools,
    reason = "systemd reports each as a property of its own"
)]
pub struct UnitDetails {
    /// The full name of the unit. If the unit was looked up by an alias, this is its real name.
    pub name: String,
    /// The reason why the unit file can't be used.
    pub load_error: Option<String>,
    /// Set if the unit becomes inactive by itself after each start: `Type=oneshot` without `RemainAfterExit=`.
    pub is_one_shot: bool,
    /// Set if the unit can be started manually.
    pub can_start: bool,
    /// Set if the unit can be stopped manually.
    pub can_stop: bool,
    /// Set if the unit can reload its configuration without a restart.
    pub can_reload: bool,
    /// Set if systemd did not start the unit because a `Condition…=` setting in its file is not met.
    pub fails_condition: bool,
    /// The socket, timer and path units that start this unit.
    pub triggers: Vec<String>,
    /// The units, such as `multi-user.target`, that pull in this unit when they start.
    pub dependents: Vec<String>,
    /// Set if the unit file has `[Install]` settings for `systemctl enable`.
    pub can_enable: bool,
    /// The units that are named in the `[Install]` section but do not pull in this unit, because the symlink from
    /// `systemctl enable` is missing.
    pub missing_links: Vec<String>,
    /// The existing symlinks to this unit that its current `[Install]` section does not call for. Only set if the unit
    /// file is in `/etc/systemd/system`.
    pub outdated_links: Vec<AbsPath>,
    /// The TCP ports of a socket unit.
    pub ports: Vec<u16>,
    /// The TCP ports that a socket unit declares, but on which nothing listens.
    pub closed_ports: Vec<u16>,
    /// The failed services among those that do the work of a target, or of a service without a process.
    pub(crate) failed_parts: Vec<String>,
    /// The daemons among these services, if all services are stopped. Otherwise empty.
    pub(crate) stopped_parts: Vec<String>,
    /// The `Condition…=` settings of the unit.
    pub(crate) conditions: Vec<String>,
    /// The parts that start with a target, or with a service without a process. `None` for other units.
    pub(crate) wanted_parts: Option<Vec<String>>,
    /// The units that systemd stops with this one.
    pub(crate) stops_too: Vec<String>,
    /// Set if the unit is active without a process.
    pub(crate) has_exited: bool,
    /// Set if the path that `ExecStart=` begins with does not exist.
    pub(crate) lacks_program: bool,
    /// Set if nothing has tried to start the unit since the boot.
    pub(crate) has_never_started: bool,
    /// Set if systemd holds an `Alias=` of this unit in memory as another unit.
    pub(crate) has_loaded_alias: bool,
    /// The path of the running program, if a newer file has replaced it.
    pub(crate) replaced_program: Option<String>,
}

/// An action on a unit.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[non_exhaustive]
pub enum UnitAction {
    /// Queue a start without waiting for it. During boot, the unit still starts in the usual boot order.
    QueueStart,
    /// Queue a stop without waiting for it. This also cancels a queued start.
    QueueStop,
    /// Start the unit and wait until it has started.
    Start,
    /// Stop the unit and wait until it has stopped.
    Stop,
    /// Restart the unit and wait for the restart to finish. A stopped unit is started.
    Restart,
    /// Make the unit read its configuration again.
    Reload,
    /// Make the unit start at boot.
    Enable,
    /// Enable the unit according to its current unit file, and remove the links created for earlier versions of the
    /// file.
    Reenable,
    /// Keep the unit from starting at boot.
    Disable,
    /// Prevent the unit from being started in any way.
    Mask,
    /// Allow a masked unit to be started again.
    Unmask,
}

impl UnitAction {
    /// Returns the `systemctl` subcommand that performs the action.
    #[must_use]
    pub const fn verb(self) -> &'static str {
        match self {
            Self::Start | Self::QueueStart => "start",
            Self::Stop | Self::QueueStop => "stop",
            Self::Restart => "restart",
            Self::Reload => "reload",
            Self::Enable => "enable",
            Self::Reenable => "reenable",
            Self::Disable => "disable",
            Self::Mask => "mask",
            Self::Unmask => "unmask",
        }
    }
}

/// Returns the full name of a unit. Appends `.service` if the name has no suffix.
#[must_use]
pub fn full_unit_name(name: &str) -> String {
    const SUFFIXES: [&str; 11] = [
        "service",
        "socket",
        "timer",
        "path",
        "mount",
        "automount",
        "swap",
        "target",
        "slice",
        "scope",
        "device",
    ];
    match name.rsplit_once('.') {
        Some((_, suffix)) if SUFFIXES.contains(&suffix) => name.to_owned(),
        _ => format!("{name}.service"),
    }
}

/// Returns the template of an instantiated unit: `getty@.service` for `getty@tty1.service`.
pub(crate) fn unit_template(unit: &str) -> Option<String> {
    let (name, rest) = unit.split_once('@')?;
    let (instance, suffix) = rest.rsplit_once('.')?;
    (!instance.is_empty()).then(|| format!("{name}@.{suffix}"))
}
