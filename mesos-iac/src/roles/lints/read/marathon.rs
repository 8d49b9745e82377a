use super::mesos::{FlagChannel, Setting, started_programs, started_programs_named, unit_variables};
use super::release::{self, Release};
use super::shell::parse_variables;
use crate::kinds::Service;
use crate::lint::LintHost;

/// The configuration of Marathon on a host.
#[derive(Debug)]
pub(crate) struct MarathonConfig<'c> {
    pub(crate) settings: Vec<Setting<'c>>,
    /// Marathon release on the host: the pinned package version, or otherwise the version of the role.
    pub(crate) release: Option<Release>,
    /// `true` if the package's start script launches Marathon. `false` if Marathon is installed from an archive and a
    /// unit runs it directly.
    uses_start_script: bool,
}

const UNIT: &str = "marathon.service";

/// Paths at which the Marathon packages install their start script.
const START_SCRIPTS: [&str; 2] = ["/usr/bin/marathon", "/usr/local/bin/marathon"];

/// Returns the configuration of Marathon. Returns `None` if the host doesn't run Marathon.
///
/// The source of the flags depends on the release. Up to 1.4, the package's start script reads flag files from
/// `/etc/marathon/conf`, and takes the defaults of `--master` and `--zk` from `/etc/mesos/zk`. The script passes these
/// values to Marathon as arguments (up to 1.3) or as environment variables (1.4). Since 1.5, the files are ignored and
/// only environment variables count. If the release is unknown, this function reads both the files and the variables.
pub(crate) fn read_marathon<'c>(host: &LintHost<'c>) -> Option<MarathonConfig<'c>> {
    let release = release::marathon_release(host);
    let mut settings = Vec::new();
    if start_script_reads_files(release) {
        for (name, file) in host
            .files_in("/etc/marathon/conf")
            .filter(|(name, _)| !name.starts_with('.'))
        {
            let (name, value) = match name.strip_prefix('?') {
                Some(switch) => (switch, "true"),
                None => (name, file.text.trim_end_matches('\n')),
            };
            let mut setting = Setting::new(name, value, file.path, file.id);
            if release.is_some_and(passes_files_as_variables) {
                setting.channel = FlagChannel::ExportedFile;
            }
            settings.push(setting);
        }
    }
    let (mut has_unit, mut uses_start_script) = (false, true);
    let mut services = started_programs_named(host, &["marathon", "start"]);
    services.retain(|service| service.program_name() == "marathon" || service.unit == Some(UNIT));
    for service in services {
        has_unit = true;
        uses_start_script &= service
            .words
            .first()
            .is_none_or(|program| !program.contains('/') || START_SCRIPTS.contains(&program.as_str()));
        let mut words = service.words.iter().peekable();
        while let Some(word) = words.next() {
            let Some(name) = word.strip_prefix("--") else { continue };
            let (name, value) = match name.split_once('=') {
                Some((name, value)) => (name, value.to_owned()),
                None => {
                    let value = words.next_if(|next| !next.starts_with("--"));
                    (name, value.map_or("true", String::as_str).to_owned())
                }
            };
            settings.push(Setting::new(name, &value, &service.source, service.id));
        }
    }
    if let Some(file) = host.file("/etc/default/marathon") {
        for variable in parse_variables(&file.text) {
            let Some(name) = flag_of_variable(&variable.name) else {
                continue;
            };
            let source = format!("`{}` in {}", variable.name, file.path);
            let mut setting = Setting::new(name, &variable.value, &source, file.id);
            setting.channel = FlagChannel::Environment;
            settings.push(setting);
        }
    }
    let is_running = match host.get::<Service>("marathon") {
        Some(service) => service.is_running() == Some(true) || service.is_enabled() == Some(true),
        None => has_unit || !settings.is_empty() || release::find_installed_package(host, &["marathon"]).is_some(),
    };
    is_running.then_some(MarathonConfig {
        settings,
        release,
        uses_start_script,
    })
}

/// Returns the settings from the variables of Marathon's unit, apart from those in `/etc/default/marathon`.
pub(crate) fn read_unit_variables<'c>(host: &LintHost<'c>) -> Vec<Setting<'c>> {
    // A script of the user may need the variables itself.
    let mut programs = started_programs(host).into_iter();
    if programs.any(|program| program.unit == Some(UNIT) && program.program_name() != "marathon") {
        return Vec::new();
    }
    let variables = unit_variables(host, |name| name == UNIT).into_iter();
    let own = variables.filter(|(.., id)| id.key != "/etc/default/marathon");
    own.filter_map(|(name, value, source, id)| {
        let mut setting = Setting::new(flag_of_variable(&name)?, &value, &source, id);
        setting.channel = FlagChannel::Environment;
        Some(setting)
    })
    .collect()
}

fn flag_of_variable(name: &str) -> Option<&str> {
    name.strip_prefix("MARATHON_CMD_")
        .or_else(|| name.strip_prefix("MARATHON_"))
}

/// Returns whether the start script reads `/etc/marathon/conf` and `/etc/mesos/zk`.
fn start_script_reads_files(release: Option<Release>) -> bool {
    release.is_none_or(|release| !release.is_at_least(1, 5))
}

/// Returns whether the start script passes flag file values to Marathon as environment variables. Older scripts pass
/// them as command-line arguments.
fn passes_files_as_variables(release: Release) -> bool {
    release.is_at_least(1, 4)
}

impl<'c> MarathonConfig<'c> {
    /// Returns the setting that determines the value of a flag. The command line and flag files override environment
    /// variables.
    pub(crate) fn get(&self, name: &str) -> Option<&Setting<'c>> {
        let find = |channel| {
            self.settings
                .iter()
                .rfind(move |setting| setting.name == name && setting.channel == channel)
        };
        find(FlagChannel::CommandLine)
            .or_else(|| find(FlagChannel::ExportedFile))
            .or_else(|| find(FlagChannel::Environment))
    }

    /// Returns whether the start script derives `--master` and `--zk` from `/etc/mesos/zk` when these flags are not
    /// set.
    pub(crate) fn reads_mesos_zk_file(&self) -> bool {
        start_script_reads_files(self.release)
    }

    /// Returns a flag's setting if the flag is on Marathon's command line, which every user of the host can see. This
    /// includes `--master` and `--zk` if the start script copies them there from `/etc/mesos/zk`.
    pub(crate) fn get_from_command_line(&self, host: &LintHost<'c>, name: &str) -> Option<Setting<'c>> {
        if let Some(setting) = self.get(name) {
            return (setting.channel == FlagChannel::CommandLine).then(|| setting.clone());
        }
        let derives_flags = self.uses_start_script
            && self.reads_mesos_zk_file()
            && !self.release.is_some_and(passes_files_as_variables);
        let file = host
            .file("/etc/mesos/zk")
            .filter(|_| derives_flags && matches!(name, "master" | "zk"))?;
        Some(Setting::new(name, file.text.trim_end(), file.path, file.id))
    }
}
