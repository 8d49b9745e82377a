//! Declares the resources of a Mesos daemon. The layout determines which files contain the daemon's flags.

use super::layout::{FlagStorage, Init, MesosLayout};
use super::lints::IGNORED_UNIT_SETTING;
use super::{Attributes, Mesos, Resources};
use crate::kinds::{UnitFileBuilder, directory, file, service, unit_file};
use crate::model::{Content, Cx, Declare as _, Dependency, Error, Problems, Result, SafeguardBuilder};
use crate::roles::Version;
use crate::roles::common::{
    RestartTriggers, check_path_needs_no_quoting, check_port_flag, declare_disabled_upstart_job,
    declare_flag_directory, declare_upstart_job, render_environment, render_flag_variables,
};
use crate::roles::flags::{CheckedFlag, EnvironmentLine, FlagText};

/// One of the two daemons of Mesos.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::roles) enum Daemon {
    Master,
    Agent,
}

impl Daemon {
    pub(in crate::roles) const fn description(self) -> &'static str {
        match self {
            Self::Master => "Mesos master",
            Self::Agent => "Mesos agent",
        }
    }

    /// Returns the argument that makes `mesos-init-wrapper` start this daemon.
    const fn wrapper_argument(self, layout: &MesosLayout) -> &'static str {
        match (self, layout.flags) {
            (Self::Master, _) => "master",
            (Self::Agent, FlagStorage::ApacheWrapper) => "agent",
            (Self::Agent, _) => "slave",
        }
    }
}

/// Settings of one Mesos master or agent. They determine the daemon's packages, files and service.
pub(super) struct DaemonSetup<'a> {
    pub(super) mesos: &'a Mesos,
    pub(super) daemon: Daemon,
    pub(super) flags: Vec<CheckedFlag>,
    /// Attributes of an agent. Only used if the layout stores each attribute in its own file.
    pub(super) attributes: Option<&'a Attributes>,
    /// Resources of an agent. Only used if the layout stores each resource in its own file.
    pub(super) resources: Option<&'a Resources>,
    pub(super) port: u16,
    /// Environment variables that are not flags.
    pub(super) environment: Vec<EnvironmentLine>,
    /// Additional settings for the systemd unit: section, key and value.
    pub(super) unit: Vec<(String, String, String)>,
    /// Program that prints the agent's address. Only used for Mesos versions without `--ip_discovery_command`.
    pub(super) address_program: Option<&'static str>,
    /// mesos-iac resources that must be applied before the daemon's files change.
    pub(super) gate: Vec<Dependency>,
    /// Files with credentials, which the daemon reads only at its start.
    pub(super) credential_files: Vec<Dependency>,
    /// Question to ask before any file of the daemon changes.
    pub(super) safeguard: Option<SafeguardBuilder>,
}

impl DaemonSetup<'_> {
    /// Declares the daemon's packages, files, unit and service.
    pub(super) fn declare(self, cx: &mut Cx<'_>) -> Result<()> {
        let Mesos { layout, version, .. } = self.mesos;
        self.check_settings()?;
        if layout.init == Init::SysV && layout.source.installs_rpms(cx) {
            return Err(Error::message(format!(
                "invalid init system of {}: the System V script needs Debian's `start-stop-daemon`; use `Init::Systemd` \
                 on rpm hosts",
                self.config_name()
            )));
        }
        let mut changes = RestartTriggers::default();
        changes.add(self.credential_files.clone());
        let (source, earlier) = match layout.clusterd {
            Some(clusterd) => clusterd.prepare(cx, *version, &layout.source)?,
            None => (layout.source.clone(), Vec::new()),
        };
        source.hold_against(cx, "Mesos", *version);
        changes.add(source.declare_after(cx, earlier, |mut package| {
            for daemon in [Daemon::Master, Daemon::Agent] {
                if layout.package_provides_units() {
                    package = package.provides_unit(layout.service_name(daemon, *version));
                }
                let files = layout.config_name(daemon, *version);
                package = package
                    .provides_path(&format!("/etc/{files}"))
                    .provides_path(&format!("/etc/default/{files}"));
            }
            package.provides_path("/etc/mesos")
        }));
        match layout.flags {
            FlagStorage::Wrapper | FlagStorage::ApacheWrapper => self.declare_with_flag_files(cx, changes),
            FlagStorage::DefaultFiles => self.declare_with_etc_default_files(cx, changes),
            FlagStorage::EnvironmentFile => self.declare_with_environment_file(cx, changes),
            FlagStorage::CommandLine => self.declare_with_command_line(cx, changes),
        }
    }

    /// Validates the daemon's init system, port, paths and `ulimit` options.
    fn check_settings(&self) -> Result<()> {
        let layout = &self.mesos.layout;
        let generates_unit = matches!(layout.flags, FlagStorage::EnvironmentFile | FlagStorage::CommandLine);
        if generates_unit && layout.init != Init::Systemd {
            return Err(Error::message(format!(
                "invalid init system of {}: this layout requires systemd; for Upstart or System V, use \
                 `MesosLayout::mesosphere()` or another layout whose packages contain `mesos-init-wrapper`",
                self.config_name()
            )));
        }
        if self.port == 0 {
            return Err(Error::message(format!(
                "invalid port 0 of {}: expected 1-65535, because other hosts need a fixed port",
                self.config_name()
            )));
        }
        check_path_needs_no_quoting("log directory", self.log_directory())?;
        check_path_needs_no_quoting("prefix of Mesos", layout.install_prefix(self.mesos.version))?;
        let is_option = |c: char| c.is_ascii_alphanumeric() || "- ".contains(c);
        if self.mesos.ulimit == "-n 0" {
            return Err(Error::message(format!(
                "invalid limit of 0 open files for {}: the daemon could not even open its log; remove \
                 `.open_files(0)`, or allow several thousand files",
                self.config_name()
            )));
        }
        if !self.mesos.ulimit.chars().all(is_option) {
            return Err(Error::message(format!(
                "invalid limits {:?}: expected options of `ulimit`, such as `-n 16384`",
                self.mesos.ulimit
            )));
        }
        check_port_flag(&self.flags, "port", self.port)
    }

    /// Returns the flag with the given name, or `None` if that flag is not set.
    fn flag(&self, name: &str) -> Option<&CheckedFlag> {
        self.flags.iter().find(|flag| flag.name() == name)
    }

    /// Returns the name that the daemon has in configuration paths, such as `mesos-slave`.
    fn config_name(&self) -> &'static str {
        self.mesos.layout.config_name(self.daemon, self.mesos.version)
    }

    /// Returns the name of the flag that passes the ZooKeeper URL to this daemon. With the Mesos packages, the flag's
    /// value comes from `/etc/mesos/zk`.
    const fn zk_flag_name(&self) -> &'static str {
        match self.daemon {
            Daemon::Master => "zk",
            Daemon::Agent => "master",
        }
    }

    /// Declares the environment variables that `mesos-init-wrapper` converts to flags.
    fn declare_wrapper_variables(&self, cx: &mut Cx<'_>, changes: &mut RestartTriggers) {
        let variable = match self.daemon {
            Daemon::Master => "ZK",
            Daemon::Agent => "MASTER",
        };
        let mut content = Content::text("");
        if self.daemon == Daemon::Master {
            content = content.and(Content::text(format!("PORT={}\n", self.port)));
        }
        // `mesos-init-wrapper` copies the value of `ZK` or `MASTER` to the daemon's command line, which every user of
        // the host can see. If the ZooKeeper URL contains a password, pass a `file://` reference instead of the URL
        // itself.
        content = content.and(Content::text(match self.zk_url_has_password() {
            true => format!("{variable}=file:///etc/mesos/zk\n"),
            false => format!("{variable}=`cat /etc/mesos/zk`\n"),
        }));
        content = content.and(render_environment(&self.environment));
        if let Some(program) = self.address_program {
            content = content.and(Content::text(format!("IP=`{program}`\n")));
        }
        changes.add(cx.add(file(format!("/etc/default/{}", self.config_name())).content(content)));
    }

    /// Returns whether the ZooKeeper URL contains a password.
    fn zk_url_has_password(&self) -> bool {
        self.flag(self.zk_flag_name())
            .is_some_and(|flag| matches!(flag.value(), FlagText::Secret(_)))
    }

    fn log_directory(&self) -> &str {
        let flag = self.flag("log_dir").and_then(|flag| match flag.value() {
            FlagText::Text(text) => Some(text.as_str()),
            _ => None,
        });
        flag.unwrap_or(&self.mesos.log_dir)
    }

    /// Declares `/etc/default/mesos`, the file with the variables that the master and the agent share.
    fn declare_common_variables(&self, cx: &mut Cx<'_>, changes: &mut RestartTriggers) {
        let text = format!("LOGS={}\nULIMIT=\"{}\"\n", self.log_directory(), self.mesos.ulimit);
        changes.add(cx.add(file("/etc/default/mesos").content(text)));
    }

    fn declare_with_flag_files(self, cx: &mut Cx<'_>, mut changes: RestartTriggers) -> Result<()> {
        let directory_path = format!("/etc/{}", self.config_name());
        self.declare_common_variables(cx, &mut changes);
        self.declare_wrapper_variables(cx, &mut changes);
        let zk = self.zk_flag_name();
        // Write no files for the flags that `mesos-init-wrapper` already sets from variables in `/etc/default`. The
        // daemon rejects a flag that is passed twice.
        let is_variable = |flag: &&CheckedFlag| match flag.name() {
            "log_dir" => true,
            "port" => self.daemon == Daemon::Master,
            name => name == zk,
        };
        let in_files = self.flags.iter().filter(|flag| !is_variable(flag));
        declare_flag_directory(cx, &directory_path, in_files, &self.gate, &mut changes)?;
        if let Some(flag) = self.flag(zk) {
            let content = match flag.value() {
                // If the URL contains a password, the daemon reads `/etc/mesos/zk` itself and would treat a trailing
                // newline as part of the URL. Write the URL without a newline.
                FlagText::Secret(url) => Some(url.clone()),
                _ => flag.file().map_err(Problems::from)?.map(|flag_file| flag_file.content),
            };
            changes.add(content.map(|content| cx.add(file("/etc/mesos/zk").content(content))));
        }
        for (kind, files) in [
            ("attributes", self.attributes.map(Attributes::files)),
            ("resources", self.resources.map(Resources::files)),
        ] {
            let Some(files) = files else { continue };
            let files = files.map_err(super::invalid_value)?;
            // Do not declare an empty subdirectory. If an earlier run left the subdirectory on the host,
            // `declare_flag_directory` above removes it.
            if files.is_empty() {
                continue;
            }
            let subdirectory = format!("{directory_path}/{kind}");
            changes.add(cx.add(directory(&subdirectory).exclusive().after(self.gate.clone())));
            for (name, content) in files {
                changes.add(
                    cx.add(
                        file(format!("{subdirectory}/{name}"))
                            .content(content)
                            .after(self.gate.clone()),
                    ),
                );
            }
        }
        self.declare_service(cx, changes, None);
        Ok(())
    }

    fn declare_with_etc_default_files(self, cx: &mut Cx<'_>, mut changes: RestartTriggers) -> Result<()> {
        let mut content = self.declare_variables(cx, &mut changes)?;
        if let Some(program) = self.address_program {
            content = content.and(Content::text(format!("MESOS_IP=`{program}`\n")));
        }
        self.declare_common_variables(cx, &mut changes);
        let path = format!("/etc/default/{}", self.config_name());
        changes.add(cx.add(file(path).content(content).after(self.gate.clone())));
        // Keep the flag directory empty. `mesos-init-wrapper` turns each file in it into a command-line flag, which
        // would override the environment variables written above.
        changes.add(
            cx.add(
                directory(format!("/etc/{}", self.config_name()))
                    .exclusive()
                    .after(self.gate.clone()),
            ),
        );
        self.declare_service(cx, changes, None);
        Ok(())
    }

    fn declare_with_environment_file(self, cx: &mut Cx<'_>, mut changes: RestartTriggers) -> Result<()> {
        let content = self.declare_variables(cx, &mut changes)?;
        let path = format!("/etc/default/{}", self.config_name());
        changes.add(cx.add(file(&path).content(content).after(self.gate.clone())));
        let unit = self.generate_unit(&[], Some(&path));
        self.declare_service(cx, changes, Some(unit));
        Ok(())
    }

    fn declare_with_command_line(self, cx: &mut Cx<'_>, mut changes: RestartTriggers) -> Result<()> {
        let mut problems = Problems::new();
        let mut arguments = Vec::new();
        for flag in &self.flags {
            match flag.words() {
                Ok(words) => arguments.extend(words),
                Err(problem) => problems.push(problem),
            }
        }
        problems.into_result(())?;
        let path = format!("/etc/default/{}", self.config_name());
        let has_variables = !self.environment.is_empty();
        if has_variables {
            let content = render_environment(&self.environment);
            changes.add(cx.add(file(&path).content(content).after(self.gate.clone())));
        }
        let unit = self.generate_unit(&arguments, has_variables.then_some(path.as_str()));
        self.declare_service(cx, changes, Some(unit));
        Ok(())
    }

    /// Renders the flags as environment variables, followed by the daemon's other variables, one per line. Declares
    /// a separate file for a ZooKeeper URL with a password, because the daemon shows the value of each flag at `/flags`.
    fn declare_variables(&self, cx: &mut Cx<'_>, changes: &mut RestartTriggers) -> Result<Content> {
        let (mut flags, zk) = (self.flags.clone(), self.zk_flag_name());
        let mut reference = Content::empty();
        if let Some(FlagText::Secret(url)) = self.flag(zk).map(CheckedFlag::value) {
            if !self.mesos.layout.package_provides_units() {
                cx.add(directory("/etc/mesos"));
            }
            changes.add(cx.add(file("/etc/mesos/zk").content(url.clone())));
            flags.retain(|flag| flag.name() != zk);
            reference = Content::text(format!("MESOS_{}=file:///etc/mesos/zk\n", zk.to_uppercase()));
        }
        Ok(render_flag_variables(&flags)?
            .and(reference)
            .and(render_environment(&self.environment)))
    }

    /// Generates the daemon's systemd unit, for layouts in which no package provides a unit.
    fn generate_unit(&self, arguments: &[String], variables_file: Option<&str>) -> UnitFileBuilder {
        let Mesos { layout, version, .. } = self.mesos;
        let binary = layout.executable_path(self.daemon, *version);
        let open_files = self.mesos.ulimit.trim_start_matches("-n ");
        let mut unit = unit_file(layout.service_name(self.daemon, *version))
            .unit("Description", self.daemon.description())
            .unit("Wants", "network-online.target")
            .unit("After", "network-online.target");
        if let Some(path) = variables_file {
            unit = unit.service("EnvironmentFile", path);
        }
        if let Some(program) = self.address_program {
            let address_file = format!("/run/{}.address", layout.service_name(self.daemon, *version));
            // `ExecStartPre` writes the address to an environment file, which systemd reads just before it starts the
            // daemon.
            unit = unit
                .service(
                    "ExecStartPre",
                    format!("/bin/sh -c 'echo MESOS_IP=$$({program}) >{address_file}'"),
                )
                .service("EnvironmentFile", format!("-{address_file}"));
        }
        unit = unit
            .exec_start(std::iter::once(&binary).chain(arguments))
            // Always restart the daemon, because a master exits on purpose when it loses the leadership.
            .service("Restart", "always")
            .service("RestartSec", "20")
            .service("LimitNOFILE", open_files);
        if self.daemon == Daemon::Agent {
            // Do not kill the tasks when the agent restarts. The new agent process reconnects to them.
            unit = unit
                .service("KillMode", "process")
                .service("Delegate", "true")
                .service("CPUAccounting", "true")
                .service("MemoryAccounting", "true");
        }
        self.add_unit_settings(unit).wanted_by("multi-user.target")
    }

    /// Returns a drop-in that adds the user's settings to the package's systemd unit, and declares the drop-in's
    /// directory. Returns `None` if there are no settings or the layout does not use systemd.
    fn prepare_drop_in(&self, cx: &mut Cx<'_>, service: &str) -> Option<UnitFileBuilder> {
        let (_, key, _) = self.unit.first()?;
        if self.mesos.layout.init != Init::Systemd {
            let message =
                format!("the unit setting `{key}` has no effect: the layout of {service} does not use systemd");
            let hint = "remove `.unit(…)` from the role, or `.init(…)` from the layout";
            cx.report(IGNORED_UNIT_SETTING.finding(message).hint(hint));
            return None;
        }
        cx.add(directory(format!("/etc/systemd/system/{service}.service.d")));
        Some(self.add_unit_settings(unit_file(service).drop_in("settings")))
    }

    fn add_unit_settings(&self, unit: UnitFileBuilder) -> UnitFileBuilder {
        let settings = self.unit.iter();
        settings.fold(unit, |unit, (section, key, value)| unit.set(section, key, value))
    }

    /// Declares the daemon's service, and any unit, drop-in, Upstart job or init script that the service needs. The
    /// service restarts if a resource in `changes` changes.
    fn declare_service(self, cx: &mut Cx<'_>, mut changes: RestartTriggers, unit: Option<UnitFileBuilder>) {
        let Mesos { layout, version, .. } = self.mesos;
        let name = layout.service_name(self.daemon, *version);
        if let Some(unit) = unit.or_else(|| self.prepare_drop_in(cx, name)) {
            changes.add(cx.add(unit.after(self.gate.clone())));
        }
        if let Some(safeguard) = self.safeguard {
            cx.add(safeguard.before(changes.clone()));
        }
        match layout.init {
            Init::Systemd => {
                let running = service(name).enabled().running().listens_on(self.port);
                cx.add(running.restart_on(changes));
            }
            Init::Upstart => {
                let wrapper = wrapper_command(layout, *version, self.daemon);
                declare_upstart_job(cx, name, self.daemon.description(), &wrapper, changes);
            }
            Init::SysV => {
                let wrapper = format!("{}/bin/mesos-init-wrapper", layout.install_prefix(*version));
                let script = render_sysv_script(
                    name,
                    self.daemon.description(),
                    &wrapper,
                    self.daemon.wrapper_argument(layout),
                );
                changes.add(cx.add(file(format!("/etc/init.d/{name}")).content(script).mode(0o755)));
                let running = service(name).enabled().running().listens_on(self.port);
                cx.add(running.restart_on(changes));
            }
        }
    }
}

/// Stops and disables a daemon that this host must not run. This is necessary because the package installs both the
/// master and the agent.
pub(super) fn disable_daemon(cx: &mut Cx<'_>, mesos: &Mesos, daemon: Daemon) {
    if mesos.layout.package_provides_units() {
        stop_daemon(cx, mesos, daemon);
    }
}

/// Stops and disables a daemon.
pub(super) fn stop_daemon(cx: &mut Cx<'_>, mesos: &Mesos, daemon: Daemon) {
    let name = mesos.layout.service_name(daemon, mesos.version);
    match mesos.layout.init {
        Init::Systemd | Init::SysV => {
            cx.add(service(name).disabled().stopped());
        }
        Init::Upstart => {
            let wrapper = wrapper_command(&mesos.layout, mesos.version, daemon);
            declare_disabled_upstart_job(cx, name, daemon.description(), &wrapper);
        }
    }
}

/// Returns the `mesos-init-wrapper` command line with which an Upstart job starts the daemon.
fn wrapper_command(layout: &MesosLayout, version: Version, daemon: Daemon) -> String {
    let argument = daemon.wrapper_argument(layout);
    format!("{}/bin/mesos-init-wrapper {argument}", layout.install_prefix(version))
}

fn render_sysv_script(name: &str, description: &str, wrapper: &str, argument: &str) -> String {
    format!(
        "#!/bin/sh\n\
         ### BEGIN INIT INFO\n\
         # Provides:          {name}\n\
         # Required-Start:    $network $remote_fs\n\
         # Required-Stop:     $network $remote_fs\n\
         # Default-Start:     2 3 4 5\n\
         # Default-Stop:      0 1 6\n\
         # Short-Description: {description}\n\
         ### END INIT INFO\n\
         set -eu\n\
         pid=/run/{name}.pid\n\
         start() {{ start-stop-daemon --start --oknodo --background --make-pidfile --pidfile \"$pid\" --startas {wrapper} -- {argument}; }}\n\
         stop() {{ start-stop-daemon --stop --oknodo --retry 10 --pidfile \"$pid\"; rm -f \"$pid\"; }}\n\
         case ${{1:-}} in\n\
         start) start ;;\n\
         stop) stop ;;\n\
         restart | force-reload) stop; start ;;\n\
         status) start-stop-daemon --status --pidfile \"$pid\" ;;\n\
         *) echo \"usage: $0 start|stop|restart|status\" >&2; exit 2 ;;\n\
         esac\n"
    )
}
