//! Code that the roles for Marathon and Chronos share. The two frameworks are Java programs that load the Mesos
//! library. They are installed from packages or an archive, and started by a systemd unit, an Upstart job or a System V
//! script.

use super::common::{RestartTriggers, check_path_needs_no_quoting, declare_upstart_job, uses_rpm};
use super::flags::{CheckedFlag, FlagText, Flags, Program};
use super::java::{self, JavaPackages};
use super::mesos::Init;
use super::{Source, Version};
use crate::kinds::{PackageBuilder, Service, directory, file, package, service, unit_file};
use crate::model::{
    Content, Cx, Declare as _, Endpoint, Error, ExposeCx, HostView, Result, by_family, resource, safeguard,
};
use crate::words::Secret;
use std::net::SocketAddr;

/// Marker that the Marathon and Chronos roles publish for their host. These roles either install Java or declare that
/// the host already has it, so the lint `missing-jre` skips hosts with this marker.
#[derive(Debug, Clone, PartialEq)]
pub(in crate::roles) struct HasJava;

impl Endpoint for HasJava {}

/// Installation settings of Marathon or Chronos: the software source, the directory, the Java package and the init
/// system.
#[derive(Debug, Clone, PartialEq)]
pub(super) struct InstallSettings {
    pub(super) source: Source,
    /// Directory into which the framework's archive is unpacked, or `None` if the framework is installed from a
    /// package.
    pub(super) archive: Option<String>,
    pub(super) init: Init,
    pub(super) java: JavaPackages,
}

impl InstallSettings {
    /// Creates the settings for an installation from the package `name`. The package must contain the systemd unit.
    pub(super) fn from_package(name: &str) -> Self {
        Self {
            source: Source::packages([name]),
            archive: None,
            init: Init::Systemd,
            java: by_family(),
        }
    }

    /// Creates the settings for an installation from an archive that is unpacked in the directory `prefix`.
    pub(super) fn from_archive(prefix: String) -> Self {
        Self {
            source: Source::present(),
            archive: Some(prefix),
            init: Init::Systemd,
            java: by_family(),
        }
    }

    /// Returns whether the role generates the systemd unit. Packages contain a unit, but archives do not.
    pub(super) const fn generates_unit(&self) -> bool {
        self.archive.is_some()
    }
}

/// The login of a scheduler's API, from its flag `http_credentials`.
#[derive(Debug, Clone, PartialEq)]
pub(crate) struct ApiLogin(SocketAddr, Secret);

impl Endpoint for ApiLogin {}

impl ApiLogin {
    pub(super) fn expose<P: Program>(cx: &mut ExposeCx<'_>, address: SocketAddr, flags: &Flags<P>) {
        if let Some(source) = flags
            .value_as_content("http_credentials")
            .as_ref()
            .and_then(Content::as_secret)
        {
            cx.expose(Self(address, Secret::from_source(source.clone())));
        }
    }

    pub(crate) fn find(logins: &[(HostView<'_>, Self)], address: SocketAddr) -> Option<Secret> {
        logins
            .iter()
            .find_map(|(_, login)| (login.0 == address).then(|| login.1.clone()))
    }
}

/// Implements the builder methods that the Marathon and Chronos layouts share. The methods change the layout's
/// `placement` field.
macro_rules! placement_methods {
    ($layout:ident) => {
        impl $layout {
            /// Sets the source of the software. The new source discards any earlier version pin, so call this method
            /// before [`pinned`](Self::pinned).
            pub fn source(mut self, source: Source) -> Self {
                self.placement.source = source;
                self
            }

            /// Pins the source's packages to `version`, written in the package manager's format. Without a pin, hosts
            /// install whichever version the repository currently offers. The lint `pin-without-packages` reports a pin
            /// on a source that has no packages.
            pub fn pinned(mut self, version: impl Into<String>) -> Self {
                self.placement.source = self.placement.source.version(version);
                self
            }

            /// Pins the source's packages on hosts of the given Linux families; see [`Source::version_on`].
            pub fn pinned_on(mut self, families: impl AsRef<[crate::Family]>, version: impl Into<String>) -> Self {
                self.placement.source = self.placement.source.version_on(families, version);
                self
            }

            /// Sets the Java package for hosts of the given Linux families.
            pub fn java_on(mut self, families: impl AsRef<[crate::Family]>, package: impl Into<String>) -> Self {
                self.placement.java = self.placement.java.on(families, Some(package.into()));
                self
            }

            /// Sets the Java package to install. The Marathon and Chronos packages do not install Java themselves.
            /// Defaults to the distribution's Java 8 on rpm hosts, and to `default-jre-headless` on others.
            pub fn java(mut self, package: impl Into<String>) -> Self {
                self.placement.java = self.placement.java.otherwise(Some(package.into()));
                self
            }

            /// Installs no Java, because the host already has it or another role installs it.
            pub fn java_is_present(mut self) -> Self {
                self.placement.java = self.placement.java.otherwise(None);
                self
            }

            /// Sets the init system. Defaults to systemd.
            ///
            /// With Upstart, the role writes the job file, which contains the path of the executable. That path depends
            /// on the version: early packages use `/usr/local/bin`, and later ones use `/usr/bin` (Marathon since
            /// 0.8.0).
            pub const fn init(mut self, init: Init) -> Self {
                self.placement.init = init;
                self
            }
        }
    };
}
pub(in crate::roles) use placement_methods;

/// Properties of Marathon or Chronos that are needed to declare its installation and its service.
pub(super) struct Framework<'a> {
    /// Name of the package, the service and the configuration files.
    pub(super) name: &'static str,
    /// Display name for messages and unit descriptions, such as `Marathon`.
    pub(super) title: &'static str,
    pub(super) version: Version,
    pub(super) placement: &'a InstallSettings,
    /// Path of the framework's executable.
    pub(super) program: String,
    pub(super) port: u16,
}

/// Environment variables and command-line arguments with which a framework is started.
#[derive(Default)]
pub(super) struct LaunchSettings {
    /// Content of the file with environment variables. If it is empty, the file is not written.
    pub(super) variables: Content,
    /// `true` if the package's start script reads the file with the environment variables.
    pub(super) are_variables_read: bool,
    /// Command-line arguments for `ExecStart` in the generated unit, already in systemd's syntax.
    pub(super) arguments: Vec<String>,
}

impl Framework<'_> {
    /// Returns the path of the file with environment variables.
    fn variables_file_path(&self) -> String {
        format!("/etc/default/{}", self.name)
    }

    /// Validates the framework's port, executable path and init system.
    pub(super) fn check_settings(&self) -> Result<()> {
        let title = self.title;
        if self.placement.generates_unit() && self.placement.init != Init::Systemd {
            return Err(Error::message(format!(
                "invalid init system of {title}: installation from an archive requires systemd; use `{title}Layout::mesosphere()` for Upstart or \
                 System V"
            )));
        }
        if self.port == 0 {
            return Err(Error::message(format!(
                "invalid port 0 of {title}: expected 1-65535, because other hosts need a fixed port"
            )));
        }
        check_path_needs_no_quoting(&format!("path of {title}"), &self.program)
    }

    /// Declares the framework's package or archive, Java and the configuration directory. For a package, also records
    /// that the package creates the systemd unit and the environment file. The callback `provides` can record further
    /// paths and users that the package creates.
    pub(super) fn declare_software(
        &self,
        cx: &mut Cx<'_>,
        changes: &mut RestartTriggers,
        provides: impl Fn(PackageBuilder) -> PackageBuilder,
    ) -> Result<()> {
        let placement = self.placement;
        let java = match placement.java.get(cx)? {
            Some(java) => java,
            None => Some(java::default_package(cx)?),
        };
        if let Some(java) = java {
            // Make the service depend on Java only on rpm hosts without Upstart. Adding this dependency on other hosts
            // would change their catalogs, which would invalidate saved plans.
            let is_ordered = uses_rpm(cx) && placement.init != Init::Upstart;
            cx.add(package(java).before(is_ordered.then(|| resource::<Service>(self.name))));
        }
        placement.source.hold_against(cx, self.title, self.version);
        changes.add(placement.source.declare(cx, |package| {
            match placement.generates_unit() {
                true => package,
                false => provides(
                    package
                        .provides_unit(self.name)
                        .provides_path(&self.variables_file_path()),
                ),
            }
        }));
        // Some packages don't create the configuration directory.
        cx.add(directory(format!("/etc/{}", self.name)));
        Ok(())
    }

    /// Keeps the files of the framework from changing if it would lose its state in ZooKeeper.
    fn guard_state(&self, cx: &mut Cx<'_>, flags: &[CheckedFlag], files: &RestartTriggers) {
        let text_of = |name: &str| match flags.iter().find(|flag| flag.name() == name)?.value() {
            FlagText::Text(text) => Some(text.clone()),
            FlagText::Secret(content) if content.as_secret().is_none() => content.redacted(),
            _ => None,
        };
        let url: String = ["zk", "zk_hosts", "zk_path"].into_iter().filter_map(text_of).collect();
        let place = url.rsplit('@').next().unwrap_or_default().trim_start_matches("zk://");

        if !place.is_empty() {
            let question = safeguard(format!("{}-state", self.name)).script(include_str!("moved-store.sh"));
            cx.add(question.arguments([self.name, place]).before(files.clone()));
        }
    }

    /// Declares the framework's service with its settings. The service restarts when a resource in `changes` changes.
    ///
    /// # Errors
    /// `settings` contains environment variables, but the framework starts through a System V script that might ignore
    /// them.
    pub(super) fn declare_service(
        &self,
        cx: &mut Cx<'_>,
        flags: &[CheckedFlag],
        settings: LaunchSettings,
        mut changes: RestartTriggers,
    ) -> Result<()> {
        let (name, variables) = (self.name, self.variables_file_path());
        let has_variables = settings.variables != Content::empty();
        if has_variables && !settings.are_variables_read && self.placement.init == Init::SysV {
            let (title, version) = (self.title, self.version);
            return Err(Error::message(format!(
                "unsupported environment variables for {title} {version}: its System V script may not read {variables}; use \
                 `Init::Upstart` or `Init::Systemd` in `{title}Layout::init`, or remove the settings that need variables, \
                 such as `Mesos::tls`"
            )));
        }
        if has_variables {
            changes.add(cx.add(file(&variables).content(settings.variables)));
        }
        if self.placement.generates_unit() {
            let mut unit = unit_file(format!("{name}.service"))
                .unit("Description", self.title)
                .unit("Wants", "network-online.target")
                .unit("After", "network-online.target");
            if has_variables {
                unit = unit.service("EnvironmentFile", &variables);
            }
            let command: Vec<&str> = std::iter::once(&self.program)
                .chain(&settings.arguments)
                .map(String::as_str)
                .collect();
            let unit = unit
                .service("ExecStart", command.join(" "))
                .service("Restart", "always")
                .service("RestartSec", "60")
                .wanted_by("multi-user.target");
            changes.add(cx.add(unit));
        } else if has_variables && !settings.are_variables_read && self.placement.init == Init::Systemd {
            cx.add(directory(format!("/etc/systemd/system/{name}.service.d")));
            let unit = unit_file(format!("{name}.service")).drop_in("variables");
            changes.add(cx.add(unit.service("EnvironmentFile", &variables)));
        }
        self.guard_state(cx, flags, &changes);
        if self.placement.init == Init::Upstart {
            let exec = match has_variables {
                // The program's start script might not read the environment file, so the Upstart job exports the file's
                // variables before running the program.
                true => format!("/bin/sh -c 'set -a; . {variables}; exec {}'", self.program),
                false => self.program.clone(),
            };
            declare_upstart_job(cx, name, self.title, &exec, changes);
            return Ok(());
        }
        cx.add(
            service(name)
                .enabled()
                .running()
                .listens_on(self.port)
                .restart_on(changes),
        );
        Ok(())
    }
}
