use super::release::{self, Release};
use super::shell::{self, parse_variables};
use super::unit;
use crate::kinds::{Directory, File, Service};
use crate::lint::LintHost;
use crate::roles::Version;
use crate::roles::flags::{Agent, Facts, Master, Span, facts};
pub(in crate::roles::lints) use crate::roles::mesos::Daemon;
use crate::words::ResourceId;
use std::collections::BTreeMap;
use std::fmt;
use std::sync::LazyLock;

/// The configuration of a Mesos daemon on a host.
#[derive(Debug)]
pub(crate) struct MesosDaemonConfig<'c> {
    pub(crate) daemon: Daemon,
    /// Flags in the order in which the daemon reads them, including the defaults of the package.
    pub(crate) settings: Vec<Setting<'c>>,
    /// Environment variables whose names do not begin with `MESOS_`.
    pub(crate) variables: Vec<Setting<'c>>,
    /// Mesos release on the host: the pinned package version, or otherwise the version of the role.
    pub(crate) release: Option<Release>,
    /// `true` if the daemon is started by `mesos-init-wrapper`, the start script of the Mesos packages. The script
    /// reads flags from `/etc/mesos-…` and `/etc/default`.
    pub(crate) uses_start_script: bool,
    /// Argument that tells the start script which daemon to run: `master`, `slave` or `agent`. The same word appears in
    /// the daemon's configuration paths, such as `/etc/mesos-slave`.
    role: &'static str,
}

/// A flag or variable with its value.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Setting<'c> {
    /// Name of the variable, or lowercase name of the flag. For a flag that Mesos has renamed, this is the old or the
    /// new name, as written in the configuration.
    pub(crate) name: String,
    pub(crate) value: String,
    /// Origin of the value, for lint messages. Examples are `/etc/mesos-master/quorum` and `` `IP` in
    /// /etc/default/mesos ``.
    pub(crate) source: String,
    /// Resource that contains the setting, or `None` if the value is the package's default.
    pub(crate) id: Option<&'c ResourceId>,
    pub(crate) channel: FlagChannel,
}

/// Method by which a daemon receives a flag.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum FlagChannel {
    CommandLine,
    /// An environment variable that the start script creates from a flag file.
    ExportedFile,
    /// An environment variable. A flag on the command line overrides it.
    Environment,
}

/// A program that a systemd unit or an Upstart job starts.
#[derive(Debug)]
pub(crate) struct StartedProgram<'c> {
    pub(crate) id: &'c ResourceId,
    /// Location of the command as shown in lint messages, such as `` `ExecStart` in mesos-slave.service ``.
    pub(crate) source: String,
    /// Program and arguments.
    pub(crate) words: Vec<String>,
    /// Name of the unit, or `None` for an Upstart job.
    pub(super) unit: Option<&'c str>,
}

/// Default content of `/etc/mesos/zk`, as installed by the Mesos packages.
const DEFAULT_ZK_URL: &str = "zk://localhost:2181/mesos";

impl Daemon {
    pub(crate) const BOTH: [Self; 2] = [Self::Master, Self::Agent];

    /// Returns the possible names of the daemon's systemd unit, without `.service`.
    pub(crate) const fn unit_names(self) -> &'static [&'static str] {
        match self {
            Self::Master => &["mesos-master"],
            Self::Agent => &["mesos-slave", "mesos-agent"],
        }
    }

    pub(crate) const fn other(self) -> Self {
        match self {
            Self::Master => Self::Agent,
            Self::Agent => Self::Master,
        }
    }

    /// Returns the arguments that make the start script run this daemon, such as `slave` or `agent`.
    pub(crate) const fn script_arguments(self) -> &'static [&'static str] {
        match self {
            Self::Master => &["master"],
            Self::Agent => &["slave", "agent"],
        }
    }

    /// Returns `true` if the definition starts the daemon, `false` if it stops the daemon, and `None` if it does
    /// neither.
    pub(crate) fn is_declared_running(self, host: &LintHost<'_>) -> Option<bool> {
        let services = self.unit_names().iter().filter_map(|unit| host.get::<Service>(unit));
        let states = services.filter_map(|service| match (service.is_running(), service.is_enabled()) {
            (Some(true), _) | (None, Some(true)) => Some(true),
            (Some(false), _) | (None, Some(false)) => Some(false),
            (None, None) => None,
        });
        if let Some(state) = states.reduce(|one, other| one || other) {
            return Some(state);
        }
        let is_disabled_in_upstart = |unit: &&str| {
            let job = format!("/etc/init/{unit}.conf");
            let override_file = host.file(&format!("/etc/init/{unit}.override"));
            override_file.is_some_and(|file| file.text.trim() == "manual")
                || host.file(&job).is_some_and(|file| !starts_automatically(&file.text))
                || host.get::<File>(&job).is_some_and(|file| !file.is_present())
        };
        self.unit_names().iter().any(is_disabled_in_upstart).then_some(false)
    }

    /// Finds a flag by its current or former name.
    pub(crate) fn find_flag(self, name: &str) -> Option<&'static Facts> {
        type Index = LazyLock<BTreeMap<&'static str, &'static Facts>>;
        static OF_MASTER: Index = LazyLock::new(|| index_by_name(&mut facts::<Master>()));
        static OF_AGENT: Index = LazyLock::new(|| index_by_name(&mut facts::<Agent>()));
        match self {
            Self::Master => OF_MASTER.get(name).copied(),
            Self::Agent => OF_AGENT.get(name).copied(),
        }
    }

    /// Returns the newest name of a flag that may have been renamed. An unknown name is returned unchanged.
    pub(crate) fn current_flag_name(self, name: &str) -> &str {
        self.find_flag(name).map_or(name, |facts| facts.name())
    }

    /// If `name` is deprecated in this release, returns the current name of the flag and the version that deprecated
    /// `name`.
    pub(crate) fn find_replacement_name(self, name: &str, release: Release) -> Option<(&'static str, Version)> {
        let facts = self.find_flag(name)?;
        let (_, spans) = facts.deprecated_name().filter(|(old, _)| *old == name)?;
        let version = release.version();
        let contains = |span: &Span| span.from <= version && span.before.is_none_or(|before| version < before);
        let since = spans.iter().next()?.from;
        spans.iter().find(contains).map(|_| (facts.name(), since))
    }
}

/// Returns the current name of a flag, and its old ones.
fn names_of(facts: &Facts) -> impl Iterator<Item = &'static str> {
    let old_names = [facts.former(), facts.deprecated_name()].into_iter().flatten();
    old_names.map(|(old, _)| old).chain([facts.name()])
}

fn index_by_name(flags: &mut dyn Iterator<Item = &'static Facts>) -> BTreeMap<&'static str, &'static Facts> {
    let mut index = BTreeMap::new();
    for facts in flags {
        for name in names_of(facts) {
            index.entry(name).or_insert(facts);
        }
    }
    index
}

impl fmt::Display for Daemon {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Master => "master",
            Self::Agent => "agent",
        })
    }
}

/// Returns the configuration of a daemon. Returns `None` if the host doesn't run the daemon.
pub(crate) fn read_mesos<'c>(host: &LintHost<'c>, daemon: Daemon) -> Option<MesosDaemonConfig<'c>> {
    let program = started_programs_named(
        host,
        &["mesos-master", "mesos-slave", "mesos-agent", "mesos-init-wrapper"],
    )
    .into_iter()
    .find(|service| match service.program_name() {
        "mesos-master" => daemon == Daemon::Master,
        "mesos-slave" | "mesos-agent" => daemon == Daemon::Agent,
        "mesos-init-wrapper" => service
            .words
            .get(1)
            .is_some_and(|role| daemon.script_arguments().contains(&role.as_str())),
        _ => false,
    });
    let uses_start_script = program
        .as_ref()
        .is_none_or(|service| service.program_name() == "mesos-init-wrapper");
    let has_files = |role: &&&str| {
        let directory = format!("/etc/mesos-{role}/");
        let defaults = format!("/etc/default/mesos-{role}");
        host.files()
            .iter()
            .any(|file| file.path.starts_with(&directory) || file.path == defaults)
    };
    let role_of_program = program.as_ref().and_then(|service| {
        let role = service.words.get(1).filter(|_| uses_start_script)?;
        daemon.script_arguments().iter().find(|known| *known == role)
    });
    let role_of_files = daemon.script_arguments().iter().find(has_files);
    let is_running = daemon.is_declared_running(host).unwrap_or_else(|| {
        let runs_other = daemon.other().is_declared_running(host) == Some(true);
        program.is_some() || (role_of_files.is_some() && !runs_other)
    });
    if !is_running {
        return None;
    }
    let role = role_of_program
        .or(role_of_files)
        .unwrap_or(&daemon.script_arguments()[0]);
    let mut mesos = MesosDaemonConfig {
        daemon,
        settings: Vec::new(),
        variables: Vec::new(),
        release: release::mesos_release(host, daemon),
        uses_start_script,
        role,
    };
    // The Mesos package installs default settings. Assume that the host has them only if the definition installs the
    // package or manages a Mesos configuration file. Otherwise the configuration on the host is unknown.
    let is_configured = release::find_installed_package(host, &["mesos"]).is_some()
        || host
            .files()
            .iter()
            .any(|file| file.path.starts_with("/etc/mesos") || file.path.starts_with("/etc/default/mesos"));
    if uses_start_script && is_configured {
        mesos.read_etc_default(host);
        mesos.read_flag_files(host);
    } else if let Some(program) = program.as_ref().filter(|_| !uses_start_script) {
        mesos.read_command_line(program);
    }
    mesos.read_unit_environment(host, program.as_ref());
    Some(mesos)
}

/// Returns whether Upstart starts a job automatically.
fn starts_automatically(job: &str) -> bool {
    job.lines().any(|line| line.trim_start().starts_with("start on "))
}

/// Returns the started programs that have one of these names. Many rules ask, so the names on a host are found once.
pub(crate) fn started_programs_named<'c>(host: &LintHost<'c>, names: &[&str]) -> Vec<StartedProgram<'c>> {
    let find = || {
        started_programs(host)
            .iter()
            .map(|it| it.program_name().to_owned())
            .collect()
    };
    if !host
        .program_names(find)
        .iter()
        .any(|name| names.contains(&name.as_str()))
    {
        return Vec::new();
    }

    let mut programs = started_programs(host);
    programs.retain(|program| names.contains(&program.program_name()));
    programs
}

/// Returns the programs that the host's systemd units and Upstart jobs start. Upstart jobs count only if they start
/// automatically.
pub(crate) fn started_programs<'c>(host: &LintHost<'c>) -> Vec<StartedProgram<'c>> {
    let mut services = Vec::new();
    for unit in unit::read_units(host) {
        for words in unit.start_commands() {
            services.push(StartedProgram {
                id: unit.file.id,
                source: format!("`ExecStart` in {}", unit.name),
                words: shell::skip_wrappers(&words).to_vec(),
                unit: Some(unit.name),
            });
        }
    }
    let jobs = host
        .files_in("/etc/init")
        .filter(|(name, file)| name.strip_suffix(".conf").is_some() && starts_automatically(&file.text));
    for (_, file) in jobs {
        for words in shell::split_commands(&file.text)
            .iter()
            .flat_map(|words| shell::unwrap_shell(words))
        {
            services.push(StartedProgram {
                id: file.id,
                source: file.path.to_owned(),
                words: shell::skip_wrappers(&words).to_vec(),
                unit: None,
            });
        }
    }
    services
}

/// Returns the name, value, source and resource of each variable that `Environment` and `EnvironmentFile` of the selected
/// units set.
pub(super) fn unit_variables<'c>(
    host: &LintHost<'c>,
    is_own_unit: impl Fn(&str) -> bool,
) -> Vec<(String, String, String, &'c ResourceId)> {
    let mut environment = Vec::new();
    for unit in unit::read_units(host).into_iter().filter(|unit| is_own_unit(unit.name)) {
        for line in unit.service_lines("Environment") {
            let source = format!("`Environment` in {}", unit.name);
            for word in shell::split_words(&line.value) {
                environment.extend(
                    word.split_once('=')
                        .map(|(name, value)| (name.to_owned(), value.to_owned(), source.clone(), unit.file.id)),
                );
            }
        }
        for line in unit.service_lines("EnvironmentFile") {
            let path = line.value.trim_start_matches('-');
            let Some(file) = host.file(path) else { continue };
            environment.extend(parse_variables(&file.text).map(|variable| {
                let source = format!("`{}` in {path}", variable.name);
                (variable.name, variable.value, source, file.id)
            }));
        }
    }
    environment
}

impl StartedProgram<'_> {
    /// Returns the name of the program without its directory.
    pub(crate) fn program_name(&self) -> &str {
        self.words.first().map_or("", |word| shell::program_name(word))
    }
}

impl<'c> MesosDaemonConfig<'c> {
    /// Returns the setting that determines the value of a flag. Old names of a renamed flag also match. The command
    /// line overrides environment variables.
    pub(crate) fn get(&self, name: &str) -> Option<&Setting<'c>> {
        let names: Vec<&str> = match self.daemon.find_flag(name) {
            Some(facts) => names_of(facts).collect(),
            None => vec![name],
        };
        let find = |channel| {
            let matches = |setting: &&Setting<'_>| setting.channel == channel && names.contains(&setting.name.as_str());
            self.settings.iter().rfind(matches)
        };
        find(FlagChannel::CommandLine).or_else(|| find(FlagChannel::Environment))
    }

    /// Returns the flag through which the daemon finds ZooKeeper: `--zk` of a master, or `--master` of an agent. An
    /// agent's flag may instead contain the address of a single master.
    pub(crate) fn zk_setting(&self) -> Option<&Setting<'c>> {
        self.get(match self.daemon {
            Daemon::Master => "zk",
            Daemon::Agent => "master",
        })
    }

    /// Returns the port on which the daemon listens.
    pub(crate) fn port(&self) -> Option<u16> {
        match self.get("port") {
            Some(setting) => setting.value.trim().parse().ok(),
            None => Some(if self.daemon == Daemon::Master { 5050 } else { 5051 }),
        }
    }

    /// Returns the value of a JSON flag, unless it is invalid or known only on the host.
    pub(crate) fn json(&self, host: &LintHost<'c>, name: &str) -> Option<serde_json::Value> {
        serde_json::from_str(&self.get(name)?.resolve_file_url(host).value).ok()
    }

    /// Returns whether a module replaces the built-in login of agents and frameworks. The rules of such a module are
    /// unknown.
    pub(crate) fn has_authentication_module(&self) -> bool {
        let mut settings = ["authenticators", "authenticatee"]
            .into_iter()
            .filter_map(|flag| self.get(flag));
        settings.any(|setting| setting.value.trim() != "crammd5")
    }

    pub(crate) fn has_containerizer(&self, name: &str) -> bool {
        let setting = self.get("containerizers");
        setting.is_some_and(|setting| setting.value.split(',').any(|other| other.trim() == name))
    }

    /// Returns the directory that contains the daemon's flag files, such as `/etc/mesos-master`.
    pub(crate) fn flag_directory(&self) -> String {
        format!("/etc/mesos-{}", self.role)
    }

    /// Reads the variables that the start script loads from `/etc/default`. Variables in the daemon's own file, such as
    /// `/etc/default/mesos-master`, override those in `/etc/default/mesos`.
    fn read_etc_default(&mut self, host: &LintHost<'c>) {
        let (common, own) = (
            "/etc/default/mesos".to_owned(),
            format!("/etc/default/mesos-{}", self.role),
        );
        let mut settings: Vec<Setting<'c>> = Vec::new();
        for path in [&common, &own] {
            let Some(file) = host.file(path) else {
                if host.get::<File>(path).is_none() {
                    let packaged: &[(&str, &str)] = match (path == &common, self.role) {
                        (true, _) => &[("LOGS", "/var/log/mesos")],
                        (false, "master") => &[("PORT", "5050"), ("ZK", "`cat /etc/mesos/zk`")],
                        (false, "slave") => &[("MASTER", "`cat /etc/mesos/zk`")],
                        (false, _) => &[],
                    };
                    settings.extend(packaged.iter().map(|(name, value)| Setting {
                        name: (*name).to_owned(),
                        value: (*value).to_owned(),
                        source: format!("`{name}` in the package's {path}"),
                        id: None,
                        channel: FlagChannel::CommandLine,
                    }));
                }
                continue;
            };
            for variable in parse_variables(&file.text) {
                let source = format!("`{}` in {path}", variable.name);
                let setting = match variable.name.strip_prefix("MESOS_") {
                    Some(flag) => {
                        let mut setting = Setting::new(flag, &variable.value, &source, file.id);
                        setting.channel = FlagChannel::Environment;
                        setting
                    }
                    None => Setting {
                        name: variable.name.clone(),
                        ..Setting::new("", &variable.value, &source, file.id)
                    },
                };
                settings.retain(|earlier| earlier.name != setting.name || earlier.channel != setting.channel);
                settings.push(setting);
            }
        }
        for mut setting in settings {
            if setting.channel == FlagChannel::CommandLine {
                if setting.id.is_some() {
                    self.variables.push(setting.clone());
                }
                let flag = match (self.daemon, setting.name.as_str()) {
                    (Daemon::Master, "ZK") => "zk",
                    (Daemon::Master, "PORT") => "port",
                    (Daemon::Master, "CLUSTER") => "cluster",
                    (Daemon::Agent, "MASTER") => "master",
                    (Daemon::Agent, "ISOLATION") => "isolation",
                    (_, "IP") => "ip",
                    (_, "LOGS") => "log_dir",
                    _ => continue,
                };
                flag.clone_into(&mut setting.name);
                setting.resolve_cat_command(host);
            }
            self.settings.push(setting);
        }
    }

    /// Reads the daemon's flag directory, which has one file per flag. The files in the subdirectories `attributes` and
    /// `resources` are combined into the flags `--attributes` and `--resources`.
    fn read_flag_files(&mut self, host: &LintHost<'c>) {
        let directory = self.flag_directory();
        let packaged: &[(&str, &str)] = match self.role {
            "master" => &[("quorum", "1"), ("work_dir", "/var/lib/mesos")],
            "slave" => &[("work_dir", "/var/lib/mesos")],
            // The remaining case is `agent`. No package installs flag files in its directory, `/etc/mesos-agent`.
            _ => &[],
        };
        for (name, value) in packaged {
            let path = format!("{directory}/{name}");
            // Use the package's flag file only if the definition neither replaces nor removes it. A directory declared
            // with `exclusive()` removes all undeclared files, except those it is configured to keep.
            let keeps_file = |directory: &Directory| directory.keeps(name);
            if host.get::<File>(&path).is_none() && host.get::<Directory>(&directory).is_none_or(keeps_file) {
                self.settings.push(Setting {
                    name: (*name).to_owned(),
                    value: (*value).to_owned(),
                    source: format!("the package's {path}"),
                    id: None,
                    channel: FlagChannel::CommandLine,
                });
            }
        }
        for (name, file) in host.files_in(&directory).filter(|(name, _)| !name.starts_with('.')) {
            let value = file.text.trim_end_matches('\n');
            let (flag, value) = match name.strip_prefix('?') {
                None => (name, value),
                Some(switch) => match switch.strip_prefix("no-") {
                    // Skip the switch `no-logger`, which is an option of the start script and not a Mesos flag.
                    Some("logger") => continue,
                    Some(flag) => (flag, "false"),
                    None => (switch, "true"),
                },
            };
            self.settings.push(Setting::new(flag, value, file.path, file.id));
        }
        for flag in ["attributes", "resources"] {
            let subdirectory = format!("{directory}/{flag}");
            let files: Vec<_> = host
                .files_in(&subdirectory)
                .filter(|(_, file)| !file.text.trim().is_empty())
                .collect();
            if let Some((_, first)) = files.first() {
                let items = files
                    .iter()
                    .map(|(key, file)| format!("{key}:{}", file.text.trim_end_matches('\n')));
                let value = items.collect::<Vec<_>>().join(";");
                self.settings.push(Setting::new(flag, &value, &subdirectory, first.id));
            }
        }
    }

    /// Reads the daemon's flags from its command line, in the forms `--name=value`, `--name` and `--no-name`.
    fn read_command_line(&mut self, program: &StartedProgram<'c>) {
        for word in program.words.iter().skip(1).take_while(|word| *word != "--") {
            let Some(flag) = word.strip_prefix("--") else { continue };
            let (name, value) = match (flag.split_once('='), flag.strip_prefix("no-")) {
                (Some((name, value)), _) => (name, value),
                (None, Some(name)) => (name, "false"),
                (None, None) => (flag, "true"),
            };
            // Strip the quotes around a value, unless the value starts with a reference to a variable (`${…}`).
            let value = match value.starts_with("${") {
                true => value,
                false => value.trim_matches(['"', '\'']),
            };
            self.settings
                .push(Setting::new(name, value, &program.source, program.id));
        }
    }

    /// Reads the settings `Environment` and `EnvironmentFile` of the daemon's systemd units.
    fn read_unit_environment(&mut self, host: &LintHost<'c>, program: Option<&StartedProgram<'c>>) {
        let unit_of_program = program.and_then(|program| program.unit);
        let is_own_unit = |name: &str| {
            Some(name) == unit_of_program
                || self
                    .daemon
                    .unit_names()
                    .iter()
                    .any(|unit| name.strip_suffix(".service") == Some(unit))
        };
        for (name, value, source, id) in unit_variables(host, is_own_unit) {
            let flag = name.strip_prefix("MESOS_");
            let mut setting = Setting::new(flag.unwrap_or_default(), &value, &source, id);
            setting.channel = FlagChannel::Environment;
            let settings = match flag {
                Some(_) => &mut self.settings,
                None => {
                    setting.name = name;
                    &mut self.variables
                }
            };
            let is_duplicate = settings
                .iter()
                .any(|other| other.source == setting.source && other.name == setting.name);
            if !is_duplicate {
                settings.push(setting);
            }
        }
    }
}

impl<'c> Setting<'c> {
    /// Creates a setting that is passed on the command line.
    pub(crate) fn new(name: &str, value: &str, source: &str, id: &'c ResourceId) -> Self {
        Self {
            name: name.to_lowercase(),
            value: value.to_owned(),
            source: source.to_owned(),
            id: Some(id),
            channel: FlagChannel::CommandLine,
        }
    }

    /// Returns whether the setting turns a switch of Mesos on.
    pub(crate) fn is_on(&self) -> bool {
        matches!(self.value.trim(), "true" | "1" | "")
    }

    /// Returns whether the value is only known on the host, because it contains a variable, a command or a secret.
    pub(crate) fn is_dynamic(&self) -> bool {
        self.value.contains(['$', '`', '«'])
    }

    /// Returns a copy of the setting. If the value is `file://PATH` and the definition contains that file, the copy has
    /// the file's content as its value.
    pub(crate) fn resolve_file_url(&self, host: &LintHost<'c>) -> Self {
        let path = self.value.trim().strip_prefix("file://");
        let Some(file) = path.and_then(|path| host.file(path)) else {
            return self.clone();
        };
        Self {
            value: file.text.clone(),
            source: file.path.to_owned(),
            id: Some(file.id),
            ..self.clone()
        }
    }

    /// Replaces a value of the form `` `cat FILE` `` with the content of the file, if the content is known.
    fn resolve_cat_command(&mut self, host: &LintHost<'c>) {
        let value = self.value.as_str();
        let command = value.strip_prefix('`').and_then(|rest| rest.strip_suffix('`'));
        let command = command.or_else(|| value.strip_prefix("$(").and_then(|rest| rest.strip_suffix(')')));
        let Some(path) = command.and_then(|command| command.trim().strip_prefix("cat ")) else {
            return;
        };
        let path = path.trim();
        if let Some(file) = host.file(path) {
            self.value = file.text.trim_end_matches('\n').to_owned();
            self.source = file.path.to_owned();
            self.id = Some(file.id);
        } else if path == "/etc/mesos/zk" && host.get::<File>(path).is_none() {
            DEFAULT_ZK_URL.clone_into(&mut self.value);
            "the package's /etc/mesos/zk".clone_into(&mut self.source);
            self.id = None;
        }
    }
}
