use crate::roles::Source;
use crate::roles::framework::{Placement, placement_methods};
use crate::roles::mesos::Init;

/// Installation layout of Chronos: where it is installed and how it is started.
///
/// Chronos reads flags only from its arguments, which are visible to every user of the host.
///
/// ```
/// use mesos_iac::roles::chronos::ChronosLayout;
/// use mesos_iac::roles::mesos::Init;
///
/// let on_old_hosts = ChronosLayout::mesosphere().init(Init::Upstart);
/// let unpacked = ChronosLayout::archive("/opt/chronos").java("openjdk-8-jre-headless");
/// # let _ = (on_old_hosts, unpacked);
/// ```
#[derive(Debug, Clone, PartialEq)]
#[must_use = "a layout has no effect until it is passed to a role"]
pub struct ChronosLayout {
    pub(super) placement: Placement,
    program: Option<String>,
}

impl Default for ChronosLayout {
    fn default() -> Self {
        Self::mesosphere()
    }
}

impl ChronosLayout {
    /// Uses Mesosphere's packages, which contain the unit and read one file per flag in `/etc/chronos/conf`.
    pub fn mesosphere() -> Self {
        Self {
            placement: Placement::packaged("chronos"),
            program: None,
        }
    }

    /// Uses a Chronos in the directory `prefix`, such as an unpacked archive. The role writes a systemd unit, which
    /// starts `bin/chronos` with the flags as arguments.
    pub fn archive(prefix: impl Into<String>) -> Self {
        Self {
            placement: Placement::archive(prefix.into()),
            program: None,
        }
    }

    /// Sets the path of the program, for the Upstart job or systemd unit that the role writes. Defaults to
    /// `/usr/bin/chronos`, or to `bin/chronos` in the directory of the archive. Early packages install it in
    /// `/usr/local/bin`.
    pub fn program(mut self, path: impl Into<String>) -> Self {
        self.program = Some(path.into());
        self
    }

    pub(super) fn binary(&self) -> String {
        match (&self.program, &self.placement.archive) {
            (Some(program), _) => program.clone(),
            (None, Some(prefix)) => format!("{prefix}/bin/chronos"),
            (None, None) => "/usr/bin/chronos".to_owned(),
        }
    }
}

placement_methods!(ChronosLayout);
