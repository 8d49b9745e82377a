use super::options_file;
use crate::kinds::{directory, file, service};
use crate::model::{
    Cx, Declare as _, Declares, Endpoint, Error, ExposeCx, Family, HostCheck, MaxUnavailable, Result, RollingUpdate,
};
use crate::roles::common::RestartTriggers;
use crate::roles::{Source, Version};
use mesos_iac_macros::Role;
use serde_json::{Map, Value as Json, json};

/// Role that installs, configures and runs the Docker engine.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::roles::{Source, Version};
/// use mesos_iac::roles::docker::Docker;
///
/// let docker = Docker::new(Version::new(20, 10, 24), Source::packages(["docker.io"]))
///     .insecure_registry("registry.lab.example:5000")
///     .option("log-driver", "journald");
/// ```
///
/// The role writes the options to `/etc/docker/daemon.json`. Docker before 1.12 does not read that file, so the role
/// writes them as command-line options to `/etc/default/docker` instead (`/etc/sysconfig/docker` for Red Hat's
/// package). For these old versions, the options cannot contain spaces or quotes. If the host also runs a Mesos agent,
/// the agent's role uses [`clash`](super::clash) to check that Mesos supports the Docker version.
#[derive(Debug, Clone, PartialEq, Role)]
#[role(name = "docker")]
#[must_use = "a role has no effect until it is added to a cluster, an appliance or a host"]
pub struct Docker {
    version: Version,
    source: Source,
    registries: Vec<String>,
    options: Map<String, Json>,
}

/// Docker version of a host. The Docker role publishes this endpoint for other roles.
#[derive(Debug, Clone, PartialEq)]
pub struct DockerAt {
    /// Version of Docker.
    pub version: Version,
}

impl Endpoint for DockerAt {}

impl Docker {
    /// Creates the role for the given Docker version, to be installed from `source`.
    pub fn new(version: Version, source: Source) -> Self {
        Self {
            version,
            source,
            registries: Vec::new(),
            options: Map::new(),
        }
    }

    /// Allows Docker to use a registry that has no trusted certificate. `registry` is `host:port` or a network in CIDR
    /// notation.
    pub fn insecure_registry(mut self, registry: impl Into<String>) -> Self {
        self.registries.push(registry.into());
        self
    }

    /// Sets an option of the Docker daemon. `name` is the option's key in `daemon.json`.
    pub fn option(mut self, name: impl Into<String>, value: impl Into<Json>) -> Self {
        self.options.insert(name.into(), value.into());
        self
    }

    /// Returns an error unless the host uses Red Hat's `docker` package. On rpm hosts, the role writes the options of
    /// Docker before 1.12 to `/etc/sysconfig/docker`. Only Red Hat's package is known to read that file.
    fn require_red_hat_package(&self, cx: &Cx<'_>) -> Result<()> {
        let source = self.source.for_host(cx)?;
        if cx.family() == Some(Family::RedHat) && source.package_names().iter().any(|name| name == "docker") {
            return Ok(());
        }
        Err(Error::message(format!(
            "unsupported options for Docker {}: before 1.12, the role configures no other rpm package than Red Hat's \
             `docker`; use Docker 1.12 or later, or set the options in a drop-in of docker.service",
            self.version
        )))
    }

    fn options_with_registries(&self) -> Map<String, Json> {
        let mut options = self.options.clone();
        if !self.registries.is_empty() {
            options.insert("insecure-registries".to_owned(), json!(self.registries));
        }
        options
    }
}

impl Declares for Docker {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(DockerAt { version: self.version });
        Ok(())
    }

    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::new(MaxUnavailable::Percent(10)).health_check(HostCheck::unit("docker.service"));
        Ok(Some(update.effect("stops the containers of Docker")))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let mut changes = RestartTriggers::default();
        self.source.hold_against(cx, "Docker", self.version);
        let is_rpm = self.source.installs_rpms(cx);
        let options_file = if is_rpm {
            options_file::RED_HAT_OPTIONS_FILE
        } else {
            options_file::DEBIAN_OPTIONS_FILE
        };
        changes.add(self.source.declare(cx, |package| {
            let package = package.provides_unit("docker").provides_path(options_file.path);
            if is_rpm {
                package.provides_path("/etc/docker")
            } else {
                package
            }
        }));
        let mut options = self.options_with_registries();
        let is_old = self.version < Version::new(1, 12, 0);
        if is_old && !(is_rpm && options.is_empty()) {
            if is_rpm {
                self.require_red_hat_package(cx)?;
                // The package's options file enables SELinux support. This role overwrites that file, so add
                // `selinux-enabled` unless the user has set that option.
                options.entry("selinux-enabled").or_insert(Json::Bool(true));
            }
            let text = options_file::render_options_file(options_file, &options)
                .map_err(|reason| Error::message(format!("invalid options for Docker {}: {reason}", self.version)))?;
            changes.add(cx.add(file(options_file.path).content(text)));
        } else if !options.is_empty() {
            if is_rpm {
                // Create the directory for `daemon.json`. With some rpm packages, the directory does not exist until
                // Docker first starts.
                cx.add(directory("/etc/docker"));
            }
            let text = serde_json::to_string_pretty(&Json::Object(options)).unwrap_or_default();
            changes.add(cx.add(file("/etc/docker/daemon.json").content(format!("{text}\n"))));
        }
        cx.add(service("docker").enabled().running().restart_on(changes));
        Ok(())
    }
}
