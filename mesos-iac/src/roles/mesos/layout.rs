use super::Daemon;
use super::clusterd::{self, Clusterd};
use crate::model::Family;
use crate::roles::{Source, Version};

/// File layout of a Mesos package. The layout determines the daemons' service names and the files from which the
/// daemons read their flags.
///
/// You must choose the layout explicitly. mesos-iac cannot detect the layout, because the definition is compiled before
/// any host is contacted.
///
/// | layout | flags | unit | agent's name |
/// |---|---|---|---|
/// | [`clusterd`](Self::clusterd) | `/etc/mesos/zk`, `/etc/mesos-{master,agent}/FLAG`, `/etc/default/mesos*` | from the package | agent |
/// | [`mesosphere`](Self::mesosphere) | `/etc/mesos/zk`, `/etc/mesos-{master,slave}/FLAG`, `/etc/default/mesos*` | from the package | slave |
/// | [`apache_rpm`](Self::apache_rpm) | the same under `/etc/mesos-agent` and `/etc/default/mesos-agent` | `mesos-slave` from the package | agent |
/// | [`default_files`](Self::default_files) | `/etc/default/mesos*`, as environment variables | from the package | slave |
/// | [`environment_file`](Self::environment_file) | a file of environment variables | written by the role | by version |
/// | [`command_line`](Self::command_line) | the unit itself | written by the role | by version |
///
/// Mesosphere's packages before 0.22 install binaries and `mesos-init-wrapper` in `/usr/local`.
#[derive(Debug, Clone, PartialEq)]
#[must_use = "a layout has no effect until it is passed to `Mesos::new`"]
pub struct MesosLayout {
    pub(super) flags: FlagStorage,
    pub(super) init: Init,
    pub(super) prefix: Option<String>,
    pub(super) source: Source,
    pub(super) clusterd: Option<Clusterd>,
}

/// Place in which a daemon's flags are stored.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum FlagStorage {
    /// A directory with one file per flag. The script `mesos-init-wrapper` converts the files to arguments.
    Wrapper,
    /// Like `Wrapper`, but for Apache's RPM and ClusterD. Their `mesos-init-wrapper` reads the agent's flags from
    /// `/etc/mesos-agent` instead of `/etc/mesos-slave`.
    ApacheWrapper,
    /// Environment variables in `/etc/default`, which `mesos-init-wrapper` exports.
    DefaultFiles,
    /// An environment file. The role generates a systemd unit that loads this file.
    EnvironmentFile,
    /// Command-line arguments in the role's generated systemd unit.
    CommandLine,
}

/// Init system of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Init {
    /// The host uses systemd units.
    Systemd,
    /// The host uses Upstart, like Ubuntu up to 14.04 and Enterprise Linux 6. Roles write the Upstart jobs and control
    /// them with `initctl`. A daemon's job starts automatically only on hosts that have the daemon's role.
    Upstart,
    /// The host uses System V init scripts.
    SysV,
}

impl MesosLayout {
    const fn new(flags: FlagStorage, source: Source) -> Self {
        Self {
            flags,
            init: Init::Systemd,
            prefix: None,
            source,
            clusterd: None,
        }
    }

    /// Uses a release of ClusterD, the maintained fork of Mesos 1.11.0. Its releases have names such as `1.11.0-0.9.0`:
    /// pass the first part to `Mesos::new`, and the second part here.
    ///
    /// The roles add the maker's repository, and pin its package `aventer-mesos`. They remove the package `mesos`. Hosts
    /// need Debian 11 or 12, or Ubuntu 22.04 or 24.04, unless [`source`](Self::source) replaces the repository.
    pub fn clusterd(release: Version) -> Self {
        Self {
            clusterd: Some(Clusterd {
                release,
                adds_repository: true,
            }),
            ..Self::new(FlagStorage::ApacheWrapper, Source::packages([clusterd::PACKAGE]))
        }
    }

    /// Uses Mesosphere's packages, or packages built from their recipes. Each daemon has a directory with one file per
    /// flag. The role removes any file in that directory that the definition does not declare.
    pub fn mesosphere() -> Self {
        Self::new(FlagStorage::Wrapper, Source::packages(["mesos"]))
    }

    /// Uses Apache's own RPM. Its unit `mesos-slave` starts the agent, which reads `/etc/mesos-agent` and
    /// `/etc/default/mesos-agent`. The package also installs `/etc/mesos-slave`, which has no effect.
    pub fn apache_rpm() -> Self {
        Self::new(FlagStorage::ApacheWrapper, Source::packages(["mesos"]))
    }

    /// Uses Mesosphere's packages, and sets all flags as environment variables in `/etc/default`. Flag files are
    /// removed, because they would override the variables.
    pub fn default_files() -> Self {
        Self::new(FlagStorage::DefaultFiles, Source::packages(["mesos"]))
    }

    /// Uses Mesos binaries that are already installed, but have no systemd unit. The role writes the unit, and an
    /// environment file that contains the flags.
    pub fn environment_file() -> Self {
        Self::new(FlagStorage::EnvironmentFile, Source::present())
    }

    /// Uses Mesos binaries that are already installed, but have no systemd unit. The role writes the unit with the
    /// flags as arguments. Flags can't contain secrets, because every user of the host can see the arguments of a
    /// process.
    pub fn command_line() -> Self {
        Self::new(FlagStorage::CommandLine, Source::present())
    }

    /// Sets the source of the software. The new source discards any earlier version pin, so call this method before
    /// [`pinned`](Self::pinned).
    pub fn source(mut self, source: Source) -> Self {
        self.source = source;
        if let Some(clusterd) = &mut self.clusterd {
            clusterd.adds_repository = false;
        }
        self
    }

    /// Pins the source's packages to `version`, so that hosts don't install whatever the repository currently offers.
    /// Write the version in the package manager's format. If the source has no packages, the lint
    /// `pin-without-packages` reports the pin.
    pub fn pinned(mut self, version: impl Into<String>) -> Self {
        self.source = self.source.version(version);
        self
    }

    /// Pins the source's packages on hosts of the given Linux families; see [`Source::version_on`].
    pub fn pinned_on(mut self, families: impl AsRef<[Family]>, version: impl Into<String>) -> Self {
        self.source = self.source.version_on(families, version);
        self
    }

    /// Sets the init system. Defaults to systemd.
    pub const fn init(mut self, init: Init) -> Self {
        self.init = init;
        self
    }

    /// Sets the installation prefix, such as `/opt/mesos`. Defaults to `/usr`, and to `/usr/local` for Mesosphere's
    /// packages before 0.22.
    pub fn prefix(mut self, prefix: impl Into<String>) -> Self {
        self.prefix = Some(prefix.into());
        self
    }

    pub(super) fn install_prefix(&self, version: Version) -> &str {
        let packaged = matches!(self.flags, FlagStorage::Wrapper | FlagStorage::DefaultFiles);
        match &self.prefix {
            Some(prefix) => prefix,
            None if packaged && version < Version::new(0, 22, 0) => "/usr/local",
            None => "/usr",
        }
    }

    /// Returns whether the Mesos package of this layout provides the daemons' systemd units.
    pub(super) const fn package_provides_units(&self) -> bool {
        matches!(
            self.flags,
            FlagStorage::Wrapper | FlagStorage::ApacheWrapper | FlagStorage::DefaultFiles
        )
    }

    /// Returns the name of a daemon's service.
    pub(super) fn service_name(&self, daemon: Daemon, version: Version) -> &'static str {
        match daemon {
            Daemon::Master => "mesos-master",
            Daemon::Agent if self.clusterd.is_some() => "mesos-agent",
            Daemon::Agent if self.package_provides_units() || version < FIRST_VERSION_WITH_AGENT_NAME => "mesos-slave",
            Daemon::Agent => "mesos-agent",
        }
    }

    /// Returns the name (`mesos-master`, `mesos-slave` or `mesos-agent`) that appears in a daemon's configuration
    /// paths.
    pub(super) fn config_name(&self, daemon: Daemon, version: Version) -> &'static str {
        match (daemon, self.flags) {
            (Daemon::Master, _) => "mesos-master",
            (Daemon::Agent, FlagStorage::Wrapper | FlagStorage::DefaultFiles) => "mesos-slave",
            (Daemon::Agent, FlagStorage::ApacheWrapper) => "mesos-agent",
            (Daemon::Agent, _) if version < FIRST_VERSION_WITH_AGENT_NAME => "mesos-slave",
            (Daemon::Agent, _) => "mesos-agent",
        }
    }

    /// Returns the path of a daemon's binary.
    pub(super) fn executable_path(&self, daemon: Daemon, version: Version) -> String {
        let name = match daemon {
            Daemon::Master => "mesos-master",
            Daemon::Agent if version < FIRST_VERSION_WITH_AGENT_NAME => "mesos-slave",
            Daemon::Agent => "mesos-agent",
        };
        format!("{}/sbin/{name}", self.install_prefix(version))
    }

    /// Returns the directory from which scripts such as `mesos-start-cluster.sh` read their lists of hosts.
    pub(super) fn host_list_directory(&self, version: Version) -> String {
        let prefix = self.install_prefix(version);
        match version < Version::new(0, 21, 0) {
            true => format!("{prefix}/var/mesos/deploy"),
            false => format!("{prefix}/etc/mesos"),
        }
    }
}

/// First Mesos version that uses the name "agent" instead of "slave".
pub(super) const FIRST_VERSION_WITH_AGENT_NAME: Version = Version::new(1, 0, 0);
