use super::layout::FlagStorage;
use super::{MarathonApi, MarathonLayout};
use crate::model::{Cx, Declares, ExposeCx, Result, RollingUpdate};
use crate::roles::Version;
use crate::roles::common::{
    RestartTriggers, check_flags, check_port_flag, declare_flag_directory, principal_secret_file, render_environment,
    render_flag_variables,
};
use crate::roles::flags::{CheckedFlag, Flag, FlagValue, Flags, Marathon as Program, marathon};
use crate::roles::framework::{ApiLogin, Framework, HasJava, LaunchSettings};
use crate::roles::mesos::{Mesos, invalid_value};
use crate::roles::updates::FrameworkUpdateSettings;
use crate::words::Secret;
use mesos_iac_macros::Role;
use std::net::IpAddr;

/// User account under which Marathon runs if its package is version 1.5 or later.
const SERVICE_USER: &str = "marathon";

/// Role that runs Marathon with high availability. The instances elect a leader and forward requests to that leader.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::roles::Version;
/// use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
/// use mesos_iac::roles::mesos::{Mesos, MesosLayout};
///
/// # fn cluster() -> Result<Cluster> {
/// let mesos = Mesos::new(Version::new(0, 22, 0), MesosLayout::mesosphere()).zookeeper("zk://10.0.0.1:2181/mesos".parse()?);
/// let marathon = Marathon::new(Version::new(0, 8, 2), MarathonLayout::mesosphere(), &mesos);
/// Cluster::new("lab").hosts(host("m1").addr("10.0.0.2").role(marathon)).build()
/// # }
/// # cluster().unwrap().compile().unwrap();
/// ```
#[derive(Debug, Clone, PartialEq, Role)]
#[role(name = "marathon")]
#[must_use = "a role has no effect until it is added to a cluster, an appliance or a host"]
pub struct Marathon {
    version: Version,
    layout: MarathonLayout,
    mesos: Mesos,
    flags: Flags<Program>,
    path: String,
    port: u16,
    credentials: Option<Secret<String>>,
    principal: Option<(String, Secret<String>)>,
}

impl Marathon {
    /// Creates the role for the given Marathon version. `mesos` is the Mesos cluster that Marathon connects to.
    pub fn new(version: Version, layout: MarathonLayout, mesos: &Mesos) -> Self {
        Self {
            version,
            layout,
            mesos: mesos.clone(),
            flags: Flags::new(),
            path: "/marathon".to_owned(),
            port: 8080,
            credentials: None,
            principal: None,
        }
    }

    /// Sets the ZooKeeper path under which Marathon stores its state. Marathon uses the same ZooKeeper as Mesos.
    /// Defaults to `/marathon`.
    pub fn path(mut self, path: impl Into<String>) -> Self {
        self.path = path.into();
        self
    }

    /// Sets the port of the API. Defaults to 8080.
    pub const fn port(mut self, port: u16) -> Self {
        self.port = port;
        self
    }

    /// Sets a Marathon flag. The value overrides any default that the role has for this flag.
    #[track_caller]
    pub fn flag<V: FlagValue>(mut self, flag: Flag<Program, V>, value: impl Into<V>) -> Self {
        self.flags = self.flags.set(flag, value);
        self
    }

    /// Adds flags. Setting a flag twice is an error.
    pub fn flags(mut self, flags: Flags<Program>) -> Self {
        self.flags = self.flags.merge(flags);
        self
    }

    /// Sets the URL at which Marathon stores uploaded app artifacts, such as `hdfs://…` or `file:///srv/artifacts`.
    /// Marathon 1.5 and later do not support this setting.
    #[track_caller]
    pub fn artifact_store(self, url: impl Into<String>) -> Self {
        self.flag(marathon::ARTIFACT_STORE, url.into())
    }

    /// Protects the API with a login. The secret has the form `name:password`. mesos-iac rejects any other form before
    /// it changes a host.
    pub fn credentials(mut self, credentials: Secret<String>) -> Self {
        self.credentials = Some(credentials);
        self
    }

    /// Sets the principal and secret with which Marathon logs in to the masters.
    pub fn principal(mut self, name: impl Into<String>, secret: Secret<String>) -> Self {
        self.principal = Some((name.into(), secret));
        self
    }

    /// Returns whether Marathon runs as the unprivileged user [`SERVICE_USER`]. Packages of version 1.5 or later use
    /// this account.
    fn runs_as_service_user(&self) -> bool {
        self.layout.flag_storage(self.version) == FlagStorage::Environment && !self.layout.placement.generates_unit()
    }

    fn framework(&self) -> Framework<'_> {
        Framework {
            name: "marathon",
            title: "Marathon",
            version: self.version,
            placement: &self.layout.placement,
            program: self.layout.executable_path(self.version),
            port: self.port,
        }
    }

    fn http_credentials_flag(&self) -> Flags<Program> {
        match &self.credentials {
            Some(credentials) => Flags::new().set(marathon::HTTP_CREDENTIALS, credentials.clone()),
            None => Flags::new(),
        }
    }

    fn build_flags(&self, cx: &mut Cx<'_>, changes: &mut RestartTriggers) -> Result<Vec<CheckedFlag>> {
        let zk = self.mesos.zk_url(cx)?;
        let state = zk.with_path(&self.path).map_err(invalid_value)?;
        let mut defaults = Flags::<Program>::new()
            .set(marathon::MASTER, zk)
            .set(marathon::ZK, state)
            .set(marathon::HOSTNAME, cx.addr()?)
            .set(marathon::HTTP_PORT, self.port);
        if self.runs_as_service_user() {
            // Run tasks as root. By default they would run as the user `marathon`, which the Mesos agents do not have.
            defaults = defaults.set(marathon::MESOS_USER, "root");
        }
        defaults = defaults.merge(self.http_credentials_flag());
        if let Some((name, secret)) = &self.principal {
            let path = "/etc/marathon/mesos-secret";
            let owner = if self.runs_as_service_user() {
                SERVICE_USER
            } else {
                "root"
            };
            changes.add(cx.add(principal_secret_file(path, secret).owner(owner)));
            defaults = defaults
                .set(marathon::MESOS_AUTHENTICATION_PRINCIPAL, name.as_str())
                .set(marathon::MESOS_AUTHENTICATION_SECRET_FILE, path);
            // Since 1.3, Marathon ignores the principal's secret without this switch.
            if self.version >= Version::new(1, 3, 0) {
                defaults = defaults.set(marathon::MESOS_AUTHENTICATION, true);
            }
        }
        let flags = check_flags(&self.flags.clone().with_defaults(defaults), self.version)?;
        check_port_flag(&flags, marathon::HTTP_PORT.name(), self.port)?;
        Ok(flags)
    }
}

impl Declares for Marathon {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(HasJava);
        // The role `HaProxy` finds Marathon through the `MarathonApi` endpoint, which can only hold an IP address. If
        // the host's address is a DNS name, expose no endpoint. The user must then pass Marathon's address to `HaProxy`
        // explicitly.
        if let Ok(address) = cx.addr()?.parse::<IpAddr>() {
            let mut api = MarathonApi::at((address, self.port).into(), self.version);
            if let Some(credentials) = &self.credentials {
                api = api.credentials(credentials.clone());
            }
            ApiLogin::expose(cx, api.addr, &self.flags);
            cx.expose(api);
        }
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let framework = self.framework();
        framework.check_settings()?;
        let mut changes = RestartTriggers::default();
        framework.declare_software(cx, &mut changes, |package| match self.runs_as_service_user() {
            true => package.provides_user(SERVICE_USER),
            false => package,
        })?;
        let flags = self.build_flags(cx, &mut changes)?;
        let environment = render_environment(&self.mesos.tls_environment()?);
        let settings = match self.layout.flag_storage(self.version) {
            FlagStorage::Directory => {
                declare_flag_directory(cx, "/etc/marathon/conf", &flags, &[], &mut changes)?;
                LaunchSettings {
                    variables: environment,
                    // The start script reads the environment file only in Marathon 0.8.2 and later.
                    are_variables_read: self.version >= Version::new(0, 8, 2),
                    ..LaunchSettings::default()
                }
            }
            FlagStorage::Environment => LaunchSettings {
                variables: render_flag_variables(&flags)?.and(environment),
                are_variables_read: true,
                ..LaunchSettings::default()
            },
        };
        framework.declare_service(cx, &flags, settings, changes)
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = FrameworkUpdateSettings {
            name: "marathon",
            mesos: &self.mesos,
            flags: &self.flags.clone().with_defaults(self.http_credentials_flag()),
            port: self.port,
            state_path: &self.path,
            leader_path: Some("/v2/leader"),
        };
        update.build_update(cx).map(Some)
    }
}
