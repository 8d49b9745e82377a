use super::ChronosLayout;
use super::layout::MISSING_START_SCRIPT;
use crate::model::{Content, Cx, Declares, Endpoint, ExposeCx, Problems, Result, RollingUpdate};
use crate::roles::Version;
use crate::roles::common::{
    RestartTriggers, check_port_flag, declare_flag_directory, principal_secret_file, render_environment,
};
use crate::roles::flags::{CheckedFlag, Chronos as Program, Flag, FlagText, FlagValue, Flags, chronos};
use crate::roles::framework::{ApiLogin, Framework, HasJava, LaunchSettings};
use crate::roles::mesos::Mesos;
use crate::roles::updates::FrameworkUpdateSettings;
use crate::words::Secret;
use mesos_iac_macros::Role;
use std::net::{IpAddr, SocketAddr};

/// Address and version of the Chronos HTTP API. The Chronos role publishes this endpoint for other roles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChronosApi {
    /// Address and port that other hosts connect to.
    pub addr: SocketAddr,
    /// Version of Chronos.
    pub version: Version,
}

impl Endpoint for ChronosApi {}

impl ChronosApi {
    /// Creates an endpoint for the API at this address.
    #[must_use]
    pub const fn at(addr: SocketAddr, version: Version) -> Self {
        Self { addr, version }
    }
}

/// Role that runs Chronos, a scheduler of recurring jobs on Mesos. The role installs Mesosphere's packages, unless
/// [`layout`](Self::layout) selects another installation.
///
/// If the Mesos cluster has a ZooKeeper password, the role passes it to Chronos as a flag. Chronos reads flags only
/// from its command line, so every user of the host can see the password. The lint `zk-password-shown` reports this.
#[derive(Debug, Clone, PartialEq, Role)]
#[role(name = "chronos")]
#[must_use = "a role has no effect until it is added to a cluster, an appliance or a host"]
pub struct Chronos {
    version: Version,
    layout: ChronosLayout,
    mesos: Mesos,
    flags: Flags<Program>,
    path: String,
    port: u16,
    principal: Option<(String, Secret<String>)>,
}

impl Chronos {
    /// Creates the role for a version of Chronos that runs on `mesos`.
    pub fn new(version: Version, mesos: &Mesos) -> Self {
        Self {
            version,
            layout: ChronosLayout::mesosphere(),
            mesos: mesos.clone(),
            flags: Flags::new(),
            path: "/chronos/state".to_owned(),
            port: 4400,
            principal: None,
        }
    }

    /// Sets where Chronos is installed and how it is started. Defaults to [`ChronosLayout::mesosphere`].
    pub fn layout(mut self, layout: ChronosLayout) -> Self {
        self.layout = layout;
        self
    }

    /// Sets the ZooKeeper path under which Chronos stores its state. Chronos uses the same ZooKeeper as Mesos. Defaults
    /// to `/chronos/state`.
    pub fn path(mut self, path: impl Into<String>) -> Self {
        self.path = path.into();
        self
    }

    /// Sets the port of the API. Defaults to 4400, as in the Chronos packages. This default avoids a conflict with
    /// Marathon, which uses port 8080.
    pub const fn port(mut self, port: u16) -> Self {
        self.port = port;
        self
    }

    /// Sets a Chronos flag. The value overrides any default that the role has for this flag.
    #[track_caller]
    pub fn flag<V: FlagValue>(mut self, flag: Flag<Program, V>, value: impl Into<V>) -> Self {
        self.flags = self.flags.set(flag, value);
        self
    }

    /// Sets the principal and secret with which Chronos logs in to the Mesos masters.
    pub fn principal(mut self, name: impl Into<String>, secret: Secret<String>) -> Self {
        self.principal = Some((name.into(), secret));
        self
    }

    fn build_flags(&self, cx: &mut Cx<'_>, changes: &mut RestartTriggers) -> Result<Vec<CheckedFlag>> {
        let zk = self.mesos.zk_url(cx)?;
        let hosts: Vec<String> = zk
            .servers()
            .iter()
            .map(|(host, port)| format!("{host}:{port}"))
            .collect();
        let mut defaults = Flags::<Program>::new()
            .set(chronos::ZK_HOSTS, hosts)
            .set(chronos::ZK_PATH, self.path.as_str())
            .set(chronos::HOSTNAME, cx.addr()?)
            .set(chronos::HTTP_PORT, self.port);
        if let Some(auth) = zk.auth() {
            defaults = defaults.set(chronos::ZK_AUTH, auth);
        }
        defaults = defaults.set(chronos::MASTER, zk);
        if let Some((name, secret)) = &self.principal {
            let path = "/etc/chronos/mesos-secret";
            changes.add(cx.add(principal_secret_file(path, secret)));
            defaults = defaults
                .set(chronos::MESOS_AUTHENTICATION_PRINCIPAL, name.as_str())
                .set(chronos::MESOS_AUTHENTICATION_SECRET_FILE, path);
        }
        let flags = self.flags.clone().with_defaults(defaults).checked(self.version)?;
        check_port_flag(&flags, chronos::HTTP_PORT.name(), self.port)?;
        Ok(flags)
    }
}

impl Declares for Chronos {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(HasJava);
        if let Ok(address) = cx.addr()?.parse::<IpAddr>() {
            cx.expose(ChronosApi::at((address, self.port).into(), self.version));
            ApiLogin::expose(cx, (address, self.port).into(), &self.flags);
        }
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let framework = Framework {
            name: "chronos",
            title: "Chronos",
            version: self.version,
            placement: &self.layout.placement,
            program: self.layout.executable_path(),
            port: self.port,
        };
        framework.check_settings()?;
        if self.layout.guesses_program() {
            let message = format!(
                "the unit starts {}, which no release of Chronos contains",
                framework.program
            );
            let hint = "declare a script that runs Chronos with its arguments, and set `.program(…)` of the layout";
            cx.report(MISSING_START_SCRIPT.finding(message).hint(hint));
        }
        let mut changes = RestartTriggers::default();
        framework.declare_software(cx, &mut changes, |package| package.provides_path("/etc/chronos"))?;
        let flags = self.build_flags(cx, &mut changes)?;
        let mut settings = LaunchSettings {
            variables: render_environment(&self.mesos.tls_environment()?),
            // The start scripts of early Chronos packages do not read the environment file. To be safe, assume that no
            // version reads it.
            are_variables_read: false,
            arguments: Vec::new(),
        };
        if self.layout.placement.generates_unit() {
            let (variables, arguments) = render_unit_arguments(&flags)?;
            settings.variables = variables.and(settings.variables);
            settings.arguments = arguments;
        } else {
            declare_flag_directory(cx, "/etc/chronos/conf", &flags, &[], &mut changes)?;
        }
        framework.declare_service(cx, &flags, settings, changes)
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = FrameworkUpdateSettings {
            name: "chronos",
            mesos: &self.mesos,
            flags: &self.flags,
            port: self.port,
            state_path: &self.path,
            leader_path: match (self.version.major(), self.version.minor()) {
                (3.., _) => Some("/v1/scheduler/leader"),
                (2, 5..) => Some("/scheduler/leader"),
                _ => None,
            },
        };
        update.build_update(cx).map(Some)
    }
}

/// Renders the flags for the systemd unit. Every user can read the unit file, so the values, which may be secret, go
/// into a separate environment file. Returns the content of that file, and arguments that refer to its variables, such
/// as `--zk_path ${FLAG_ZK_PATH}`.
///
/// # Errors
/// Returns an error for each flag whose value is invalid in an environment file or on a command line.
fn render_unit_arguments(flags: &[CheckedFlag]) -> Result<(Content, Vec<String>)> {
    let mut problems = Problems::new();
    let (mut variables, mut arguments) = (Content::empty(), Vec::new());
    for flag in flags {
        if let FlagText::Switch(_) = flag.value() {
            arguments.extend(flag.words().map_err(Problems::from)?);
            continue;
        }
        // The flag's value goes into a variable, but systemd later expands that variable on the command line. So call
        // `flag.words()` to check that the value is valid as an argument. Secrets cannot be checked, because their
        // values are not known yet.
        if let (FlagText::Text(_), Err(problem)) = (flag.value(), flag.words()) {
            problems.push(problem);
            continue;
        }
        // Name the variable `FLAG_…`, not `CHRONOS_…`. The start script turns every `CHRONOS_…` variable into an
        // argument, which would duplicate the argument that is added here.
        match flag.environment_as("FLAG_") {
            Ok(Some(line)) => {
                arguments.push(format!("--{} ${{{}}}", flag.name(), line.name));
                variables = variables.and(line.line());
            }
            Ok(None) => {}
            Err(problem) => problems.push(problem),
        }
    }
    Ok(problems.into_result((variables, arguments))?)
}
