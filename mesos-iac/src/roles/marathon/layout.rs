use crate::roles::framework::{InstallSettings, placement_methods};
use crate::roles::mesos::Init;
use crate::roles::{Source, Version};

/// File layout of a Marathon package.
///
/// The version determines where Marathon reads its flags. Versions up to 1.4 read one file per flag in
/// `/etc/marathon/conf`. Later versions read only environment variables in `/etc/default/marathon`.
#[derive(Debug, Clone, PartialEq)]
#[must_use = "a layout has no effect until it is passed to a role"]
pub struct MarathonLayout {
    pub(super) placement: InstallSettings,
}

/// Files from which Marathon reads its flags.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FlagStorage {
    /// One file per flag in `/etc/marathon/conf`.
    Directory,
    /// Environment variables in `/etc/default/marathon`.
    Environment,
}

impl MarathonLayout {
    /// Creates the layout of Mesosphere's packages, which contain the systemd unit.
    pub fn mesosphere() -> Self {
        Self {
            placement: InstallSettings::from_package("marathon"),
        }
    }

    /// Creates the layout for Marathon installed under `prefix`, for example from an archive. The role writes a systemd
    /// unit, and passes the flags as environment variables.
    pub fn archive(prefix: impl Into<String>) -> Self {
        Self {
            placement: InstallSettings::from_archive(prefix.into()),
        }
    }

    pub(super) fn flag_storage(&self, version: Version) -> FlagStorage {
        match self.placement.generates_unit() || version >= Version::new(1, 5, 0) {
            true => FlagStorage::Environment,
            false => FlagStorage::Directory,
        }
    }

    pub(super) fn executable_path(&self, version: Version) -> String {
        match &self.placement.archive {
            Some(prefix) if version < Version::new(1, 5, 0) => format!("{prefix}/bin/start"),
            Some(prefix) => format!("{prefix}/bin/marathon"),
            None if version < Version::new(0, 8, 0) => "/usr/local/bin/marathon".to_owned(),
            None => "/usr/bin/marathon".to_owned(),
        }
    }
}

placement_methods!(MarathonLayout);
