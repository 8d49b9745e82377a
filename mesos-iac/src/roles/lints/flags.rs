//! Lints for the names and values of flags, and for unknown releases of Mesos.

use super::finding;
use super::read::marathon::{read_marathon, read_unit_variables};
use super::read::mesos::{Daemon, FlagChannel, MesosDaemonConfig, Setting, read_mesos};
use super::read::release::{self, Release};
use super::read::zk_url;
use crate::kinds::Package;
use crate::lint::{Lint, LintCx, LintHost};
use crate::lint_rule;
use crate::model::{Effect, Problem};
use crate::roles::Version;
use crate::roles::flags::{
    Agent, Facts, Form, ManualFlagError, Marathon, Master, check_manual_combination, check_manual_flag, facts,
    find_ignored_fields, known_versions,
};
use crate::roles::mesos::{TlsVariableSupport, tls_variable_support};
use crate::words::ResourceId;

lints! {
    UNKNOWN_FLAG = Error "unknown-flag": "a daemon doesn't start, because its release doesn't support one of its flags";
    UNKNOWN_VARIABLE = Warning "unknown-variable": "a variable begins with `MESOS_` but matches no flag, so it has no effect";
    FLAG_VALUE_FORM = Error "flag-value-form": "a flag has an invalid value, so the daemon doesn't start";
    FLAG_CONFLICT = Error "flag-conflict": "a Mesos daemon doesn't start, because a flag excludes or needs another one";
    FLAG_FIELD_IGNORED = Warning "flag-field-ignored": "Mesos ignores a field in the JSON of a flag";
    FLAG_NEEDS_BUILD = Warning "flag-needs-build": "a flag exists only if Mesos was built with an optional isolator";
    FLAG_FILE_MISSING = Warning "flag-file-missing": "a flag of Mesos names a file that the definition doesn't create";
    DEPRECATED_FLAG = Warning "deprecated-flag": "a flag has a deprecated name or value";
    MISSING_WORK_DIR = Error "missing-work-dir": "a Mesos daemon has no working directory and doesn't start";
    REGISTRY_STRICT = Error "registry-strict": "a Mesos master has the removed flag `--registry_strict` and doesn't start";
    OBSOLETE_ROLES_FLAG = Warning "obsolete-roles-flag": "a Mesos master rejects all roles that are missing from the obsolete flag `--roles`";
    TLS_VARIABLE = Warning "tls-variable": "a TLS variable is deprecated or unknown in this release of Mesos";
    UNKNOWN_RELEASE = Warning "unknown-release": "mesos-iac doesn't know the flags of a Mesos release";
}

lint_rule!(check_flags => [
    &UNKNOWN_FLAG, &UNKNOWN_VARIABLE, &FLAG_VALUE_FORM, &DEPRECATED_FLAG, &MISSING_WORK_DIR, &REGISTRY_STRICT,
    &OBSOLETE_ROLES_FLAG, &TLS_VARIABLE, &UNKNOWN_RELEASE, &FLAG_CONFLICT, &FLAG_FILE_MISSING,
    &FLAG_NEEDS_BUILD, &FLAG_FIELD_IGNORED
]);

/// Environment variables that begin with `MESOS_` but don't set flags. They are listed in lower case, without the
/// prefix.
const NON_FLAG_VARIABLES: [&str; 6] = [
    "native_java_library",
    "native_library",
    "directory",
    "sandbox",
    "home",
    "build_dir",
];

fn check_flags(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for mesos in Daemon::BOTH.into_iter().filter_map(|daemon| read_mesos(host, daemon)) {
            if let Some(release) = mesos.release {
                check_mesos_flags(cx, host, &mesos, release);
                check_json_fields(cx, host, &mesos, release);
                check_combination(cx, host, &mesos, release);
                check_referenced_files(cx, host, &mesos);
                check_build_options(cx, host, &mesos);
                check_deprecated_names(cx, host, &mesos, release);
                check_missing_work_dir(cx, host, &mesos, release);
                check_tls_variables(cx, host, &mesos, release);
                if mesos.daemon == Daemon::Master {
                    check_master_flags(cx, host, &mesos, release);
                }
            }
        }
        if let Some(marathon) = read_marathon(host)
            && let Some(release) = marathon.release
        {
            let of_unit = read_unit_variables(host);
            for setting in marathon.settings.iter().chain(&of_unit).filter(|setting| {
                setting.channel != FlagChannel::Environment || is_manual_marathon_variable(host, setting, release)
            }) {
                check_flag(
                    cx,
                    host,
                    setting,
                    release,
                    &setting.name,
                    check_manual_flag::<Marathon>,
                    &UNKNOWN_FLAG,
                );
            }
            check_marathon_switches(cx, host, &marathon.settings);
        }
        check_unknown_release(cx, host);
    }
}

/// Returns whether a variable becomes an option of Marathon, and no role has checked it. Unlike Mesos, Marathon also
/// converts the variables that it does not know.
fn is_manual_marathon_variable(host: &LintHost<'_>, variable: &Setting<'_>, release: Release) -> bool {
    let name = variable.name.as_str();
    let is_ignored = match release.is_at_least(1, 5) {
        true => name.starts_with("app_"),
        false => name.starts_with("app") || name == "no_logger" || release < Release([0, 8, 2]),
    };
    let declaration = variable.id.and_then(|id| host.declaration(id));
    let is_of_role = declaration.is_some_and(|declaration| declaration.role == "marathon");
    !is_ignored && !is_of_role
}

fn check_mesos_flags(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>, release: Release) {
    let check = match mesos.daemon {
        Daemon::Master => check_manual_flag::<Master>,
        Daemon::Agent => check_manual_flag::<Agent>,
    };
    for setting in mesos.settings.iter().filter(|setting| setting.id.is_some()) {
        let is_variable = setting.channel == FlagChannel::Environment;
        if is_variable && NON_FLAG_VARIABLES.contains(&setting.name.as_str()) {
            continue;
        }
        // The variable `MESOS_NO_X` turns off the flag `x`, but its `setting.name` is `no_x`. Strip `no_` to get the
        // name of the flag.
        let name = match is_variable {
            true => setting.name.strip_prefix("no_").unwrap_or(&setting.name),
            false => &setting.name,
        };
        // Skip deprecated names, which `check_deprecated_names` reports.
        if mesos.daemon.find_replacement_name(name, release).is_none() {
            // Mesos reads other values from a file, but takes a path as it is.
            let is_path = mesos
                .daemon
                .find_flag(name)
                .is_some_and(|facts| facts.form() == Form::Path);
            let resolved = (!is_path).then(|| setting.resolve_file_url(host));
            let unknown = if is_variable { &UNKNOWN_VARIABLE } else { &UNKNOWN_FLAG };
            check_flag(
                cx,
                host,
                resolved.as_ref().unwrap_or(setting),
                release,
                name,
                check,
                unknown,
            );
        }
    }
}

fn check_json_fields(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>, release: Release) {
    for setting in &mesos.settings {
        let (name, value) = (
            mesos.daemon.current_flag_name(&setting.name),
            setting.resolve_file_url(host).value,
        );
        for field in find_ignored_fields(name, &value, release.version()) {
            let message = format!("`--{}` (set by {}): {}", setting.name, setting.source, field.why());
            cx.report(finding(&FLAG_FIELD_IGNORED, host, setting.id, message).hint("correct or remove it"));
        }
    }
}

fn check_combination(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>, release: Release) {
    let effective = mesos.settings.iter().filter_map(|setting| mesos.get(&setting.name));
    let flags = effective.map(|setting| {
        let value = (!setting.is_dynamic()).then(|| setting.value.trim());
        (mesos.daemon.current_flag_name(&setting.name), value)
    });
    let problems = match mesos.daemon {
        Daemon::Master => check_manual_combination::<Master>(flags, release.version()),
        Daemon::Agent => check_manual_combination::<Agent>(flags, release.version()),
    };
    for Problem { message, hint, .. } in problems {
        cx.report(finding(&FLAG_CONFLICT, host, None, message).hint(hint.unwrap_or_default()));
    }
}

fn check_build_options(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>) {
    for setting in &mesos.settings {
        let option = mesos.daemon.find_flag(&setting.name).and_then(Facts::build_option);
        if option == Some("ClusterD") && release::clusterd_release(host).is_none() {
            let message = format!("only ClusterD has `--{}` (set by {})", setting.name, setting.source);
            let is_variable = setting.channel == FlagChannel::Environment;
            let lint = if is_variable { &UNKNOWN_VARIABLE } else { &UNKNOWN_FLAG };
            cx.report(finding(lint, host, setting.id, message).hint("remove the flag"));
        }
        if let Some(option) = option.filter(|option| option.ends_with("_ISOLATOR")) {
            let message = format!(
                "`--{}` exists only if Mesos was built with {option} (set by {})",
                setting.name, setting.source
            );
            let hint = "allow the lint if `--help` of the daemon lists the flag";
            cx.report(finding(&FLAG_NEEDS_BUILD, host, setting.id, message).hint(hint));
        }
    }
}

fn check_referenced_files(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>) {
    for setting in mesos.settings.iter().filter(|setting| !setting.is_dynamic()) {
        let value = setting.value.trim();
        let is_read = matches!(
            &*setting.name,
            "credential" | "credentials" | "http_credentials" | "jwt_secret_key"
        );
        let is_directory = matches!(
            &*setting.name,
            "csi_plugin_config_dir"
                | "modules_dir"
                | "network_cni_config_dir"
                | "resource_provider_config_dir"
                | "seccomp_config_dir"
        );
        let Some(path) = value
            .strip_prefix("file://")
            .or((is_read || is_directory).then_some(value))
        else {
            continue;
        };
        let mut writes = host
            .catalog()
            .resources()
            .flat_map(|entry| entry.resource.behavior().effects().writes);
        if path != "/etc/mesos/zk" && !writes.any(|effect| matches!(effect, Effect::Path(own) if own.as_str() == path))
        {
            let message = format!(
                "nothing creates {path}, which `--{}` names (set by {})",
                setting.name, setting.source
            );
            let kind = if is_directory { "directory" } else { "file" };
            cx.report(
                finding(&FLAG_FILE_MISSING, host, setting.id, message).hint(format!("declare `{kind}({path:?})`")),
            );
        }
    }
}

/// Reports a value in a variable or a file that sets a switch. Marathon takes the value for a surplus argument.
fn check_marathon_switches(cx: &LintCx<'_>, host: &LintHost<'_>, settings: &[Setting<'_>]) {
    let is_switch = |name: &str| {
        let name = name.strip_prefix("disable_").unwrap_or(name);
        facts::<Marathon>().any(|flag| flag.form() == Form::Bool && flag.name().trim_start_matches("disable_") == name)
    };
    for setting in settings.iter().filter(|setting| is_switch(&setting.name)) {
        let is_file = setting.source.starts_with('/') && !setting.source.contains("/?");
        if (is_file || setting.channel == FlagChannel::Environment) && !setting.value.trim().is_empty() {
            let (name, source) = (&setting.name, &setting.source);
            let message = format!("`--{name}` of Marathon is a switch, which takes no value (set by {source})");
            let hint = format!("leave the value empty; to turn the switch off, remove it or set `disable_{name}`");
            cx.report(finding(&FLAG_VALUE_FORM, host, setting.id, message).hint(hint));
        }
    }
}

type FlagValidator = fn(&str, &str, Version) -> Result<(), ManualFlagError>;

fn check_flag(
    cx: &LintCx<'_>,
    host: &LintHost<'_>,
    setting: &Setting<'_>,
    release: Release,
    name: &str,
    check: FlagValidator,
    unknown_name: &'static Lint,
) {
    let value = match setting.is_dynamic() || setting.value.starts_with("file://") {
        true => None,
        false => Some(setting.value.trim_end_matches('\n')),
    };
    // Remove the login (`user:password@`) and trailing slashes from a `zk://` URL before checking it. The daemons
    // accept both, but `check_manual_flag` would reject them.
    let address = value
        .filter(|value| value.starts_with("zk://"))
        .map(zk_url::strip_login);
    let value = address
        .as_deref()
        .map(|address| address.trim_end_matches('/'))
        .or(value);
    let (lint, problem) = match check(name, value.unwrap_or_default(), release.version()) {
        Ok(()) => return,
        Err(ManualFlagError::Name(problem)) => (unknown_name, problem),
        // Ignore the error if the real value is known only on the host (`value` is `None`). Also ignore the error if
        // the value is empty or starts with a blank line, because other lints report those mistakes.
        Err(ManualFlagError::Value(_))
            if value.is_none_or(|value| value.trim().is_empty() || value.starts_with('\n')) =>
        {
            return;
        }
        Err(ManualFlagError::Value(problem)) => (&FLAG_VALUE_FORM, problem),
        Err(ManualFlagError::DeprecatedValue(problem)) => (&DEPRECATED_FLAG, problem),
    };
    let Problem { message, hint, .. } = problem;
    let finding = finding(lint, host, setting.id, format!("{message} (set by {})", setting.source));
    cx.report(match hint {
        Some(hint) => finding.hint(hint),
        None => finding,
    });
}

fn check_deprecated_names(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>, release: Release) {
    for setting in &mesos.settings {
        let old = &setting.name;
        if let Some((new, since)) = mesos.daemon.find_replacement_name(old, release) {
            let message = format!(
                "`--{old}` was renamed to `--{new}` in {since} (set by {})",
                setting.source
            );
            cx.report(finding(&DEPRECATED_FLAG, host, setting.id, message).hint(format!("set `{new}`")));
        }
    }
}

fn check_missing_work_dir(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>, release: Release) {
    let is_required = match mesos.daemon {
        Daemon::Master => release.is_at_least(0, 19) && mesos.get("zk").is_some(),
        Daemon::Agent => release.is_at_least(1, 0),
    };
    let setting = mesos.get("work_dir");
    if is_required && setting.is_none_or(|setting| setting.value.trim().is_empty()) {
        let message = format!(
            "missing `--work_dir` of the {}: Mesos {release} has no default for it",
            mesos.daemon
        );
        let id = setting.and_then(|setting| setting.id);
        cx.report(finding(&MISSING_WORK_DIR, host, id, message).hint("set `--work_dir=/var/lib/mesos`"));
    }
}

fn check_master_flags(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>, release: Release) {
    if let Some(setting) = mesos.get("registry_strict")
        && release.is_at_least(1, 0)
        && matches!(setting.value.trim(), "true" | "1")
    {
        let message = format!("`--registry_strict` is rejected since 1.0 (set by {})", setting.source);
        cx.report(finding(&REGISTRY_STRICT, host, setting.id, message).hint("remove the flag"));
    }
    if let Some(setting) = mesos.get("roles")
        && release.is_at_least(0, 27)
    {
        let message = format!(
            "`--roles` forbids all roles that it doesn't list (set by {}); without it, Mesos allows every role since \
             0.27",
            setting.source
        );
        cx.report(
            finding(&OBSOLETE_ROLES_FLAG, host, setting.id, message)
                .hint("remove the flag; use `--acls` to limit who may use a role, and quotas to limit its resources"),
        );
    }
}

fn check_tls_variables(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>, release: Release) {
    for variable in &mesos.variables {
        let (problem, hint) = match tls_variable_support(&variable.name, release.version()) {
            None | Some(TlsVariableSupport::Reads) => continue,
            Some(TlsVariableSupport::Deprecated(name)) => (
                format!("is a deprecated name in Mesos {release}"),
                format!("write `{name}`"),
            ),
            Some(TlsVariableSupport::Ignored(Some(name))) => (
                format!("has no effect in Mesos {release}, which uses another name"),
                format!("write `{name}`"),
            ),
            Some(TlsVariableSupport::Ignored(None)) if release.is_at_least(0, 23) => (
                format!("has no effect in Mesos {release}, which has no such TLS setting"),
                "look up the name in the documentation of the release, or remove the variable".to_owned(),
            ),
            Some(TlsVariableSupport::Ignored(None)) => (
                format!("has no effect in Mesos {release}, which doesn't support TLS"),
                "use 0.23 or later, built with TLS, or remove the variable".to_owned(),
            ),
        };
        let message = format!("`{}` {problem} (set by {})", variable.name, variable.source);
        cx.report(finding(&TLS_VARIABLE, host, variable.id, message).hint(hint));
    }
}

fn check_unknown_release(cx: &LintCx<'_>, host: &LintHost<'_>) {
    for release in Daemon::BOTH
        .into_iter()
        .filter_map(|daemon| release::mesos_release(host, daemon))
    {
        let Some(message) = describe_unknown_release(release.version()) else {
            continue;
        };
        let pinned = release::find_installed_package(host, &["mesos"]).and_then(Package::version);
        let is_pinned = pinned.and_then(Release::parse) == Some(release);
        let id = ResourceId::new("core.package", "mesos").ok().filter(|_| is_pinned);
        let finding = finding(&UNKNOWN_RELEASE, host, id.as_ref(), message).hint(
            "correct the version, or allow this lint for a custom build; flags are checked against the nearest known \
             releases",
        );
        cx.report(match id {
            Some(_) => finding,
            None => finding.at("hosts declared", host.view().declared_at().clone()),
        });
    }
}

/// Returns a message if `version` is not a known Mesos release. The message names the nearest known releases.
fn describe_unknown_release(version: Version) -> Option<String> {
    let known = known_versions::<Master>();
    if known.contains(&version) {
        return None;
    }
    let before = known.iter().rev().find(|known| **known < version);
    let after = known.iter().find(|known| **known > version);
    match (before, after) {
        (Some(before), Some(after)) => Some(format!(
            "unknown release {version} of Mesos: the nearest known ones are {before} and {after}"
        )),
        (None, Some(first)) => Some(format!(
            "unknown release {version} of Mesos: older than {first}, the first known release"
        )),
        (Some(last), None) => Some(format!(
            "unknown release {version} of Mesos: newer than {last}, the last known release"
        )),
        (None, None) => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn message_contains_nearest_known_releases() {
        let message = |text: &str| describe_unknown_release(text.parse().unwrap());
        for known in ["0.19", "0.22.1", "1.2.3", "1.11.0"] {
            assert_eq!(message(known), None, "{known}");
        }
        assert!(message("1.2.9").unwrap().ends_with("1.2.3 and 1.3.0"));
        assert!(message("0.18.0").unwrap().contains("older than 0.19.0"));
        assert!(message("2.0.0").unwrap().contains("newer than 1.12.0"));
    }
}
