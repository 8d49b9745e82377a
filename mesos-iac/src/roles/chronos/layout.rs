use crate::model::{Level, Lint};
use crate::roles::Source;
use crate::roles::framework::{InstallSettings, placement_methods};
use crate::roles::mesos::Init;

/// `missing-start-script`: the unit of Chronos starts a script that its archive lacks.
pub static MISSING_START_SCRIPT: Lint = Lint {
    name: "missing-start-script",
    level: Level::Warning,
    summary: "the unit of Chronos starts a script that its archive lacks",
    page: include_str!("../lints/pages/missing-start-script.md"),
};

crate::lint_rule!([&MISSING_START_SCRIPT]);

/// Installation layout of Chronos: where it is installed and how it is started.
///
/// In every layout, Chronos receives its flags as command-line arguments, so every user of the host can see their
/// values.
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
    pub(super) placement: InstallSettings,
    program: Option<String>,
}

impl Default for ChronosLayout {
    fn default() -> Self {
        Self::mesosphere()
    }
}

impl ChronosLayout {
    /// Creates the layout of Mesosphere's packages, which include a systemd unit. Their start script reads the flags
    /// from `/etc/chronos/conf`, one file per flag.
    pub fn mesosphere() -> Self {
        Self {
            placement: InstallSettings::from_package("chronos"),
            program: None,
        }
    }

    /// Creates the layout for a Chronos installation in the directory `prefix`, such as an unpacked archive. The role
    /// writes a systemd unit that starts the [`program`](Self::program) with the flags as arguments. No release contains
    /// such a script, so supply your own.
    pub fn archive(prefix: impl Into<String>) -> Self {
        Self {
            placement: InstallSettings::from_archive(prefix.into()),
            program: None,
        }
    }

    /// Sets the path of the Chronos executable that the generated Upstart job or systemd unit starts. Defaults to
    /// `/usr/bin/chronos`, or to `PREFIX/bin/chronos` for an archive unpacked in `PREFIX`. Early Chronos packages
    /// install the executable in `/usr/local/bin`.
    pub fn program(mut self, path: impl Into<String>) -> Self {
        self.program = Some(path.into());
        self
    }

    pub(super) const fn guesses_program(&self) -> bool {
        self.program.is_none() && self.placement.archive.is_some()
    }

    pub(super) fn executable_path(&self) -> String {
        match (&self.program, &self.placement.archive) {
            (Some(program), _) => program.clone(),
            (None, Some(prefix)) => format!("{prefix}/bin/chronos"),
            (None, None) => "/usr/bin/chronos".to_owned(),
        }
    }
}

placement_methods!(ChronosLayout);
