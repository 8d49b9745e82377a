use super::mesos::{Setting, started_programs_named};
use super::release;
use super::shell::parse_variables;
use crate::kinds::Service;
use crate::lint::LintHost;

/// Paths at which the Chronos packages install their start script.
const START_SCRIPTS: [&str; 2] = ["/usr/bin/chronos", "/usr/local/bin/chronos"];

/// Returns the flags of Chronos on a host.
///
/// Chronos reads flags only from its command line. The package's start script builds that command line from
/// `/etc/chronos/conf`, `/etc/mesos/zk` and variables that begin with `CHRONOS_`.
pub(crate) fn read_chronos_flags<'c>(host: &LintHost<'c>) -> Vec<Setting<'c>> {
    let mut settings = Vec::new();
    let defaults = host.file("/etc/default/chronos");
    let variables: Vec<_> = defaults.iter().flat_map(|file| parse_variables(&file.text)).collect();
    let mut uses_start_script =
        host.get::<Service>("chronos").is_some() || release::find_installed_package(host, &["chronos"]).is_some();
    for service in started_programs_named(host, &["chronos"]) {
        uses_start_script = service
            .words
            .first()
            .is_some_and(|program| START_SCRIPTS.contains(&program.as_str()));
        let mut words = service.words.iter().peekable();
        while let Some(word) = words.next() {
            let Some(name) = word.strip_prefix("--") else { continue };
            let value = words
                .next_if(|next| !next.starts_with("--"))
                .map_or("true", String::as_str);
            let variable_name = value.strip_prefix("${").and_then(|rest| rest.strip_suffix('}'));
            let variable = variable_name.and_then(|name| variables.iter().rfind(|variable| variable.name == name));
            let value = variable.map_or(value, |variable| &variable.value);
            let source = format!("`--{name}` of {}", service.source);
            settings.push(Setting::new(name, value, &source, service.id));
        }
    }
    if !uses_start_script {
        return settings;
    }
    for (name, file) in host.files_in("/etc/chronos/conf") {
        settings.push(Setting::new(name, file.text.trim_end_matches('\n'), file.path, file.id));
    }
    for variable in &variables {
        if let (Some(name), Some(file)) = (variable.name.strip_prefix("CHRONOS_"), defaults) {
            let source = format!("`{}` in {}", variable.name, file.path);
            settings.push(Setting::new(name, &variable.value, &source, file.id));
        }
    }
    if let Some(file) = host.file("/etc/mesos/zk")
        && !settings.iter().any(|setting| setting.name == "master")
    {
        settings.push(Setting::new("master", file.text.trim_end(), file.path, file.id));
    }
    settings
}
