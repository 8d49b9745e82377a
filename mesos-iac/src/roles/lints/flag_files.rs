use super::finding;
use super::read::mesos::{Daemon, FlagChannel, MesosDaemonConfig, read_mesos};
use crate::kinds::{Directory, File};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use std::any::Any;
use std::collections::BTreeMap;

lints! {
    FLAG_GIVEN_TWICE = Error "flag-given-twice": "a Mesos flag is on the command line twice";
    ENVIRONMENT_BEATEN_BY_FILE = Warning "environment-beaten-by-file": "an environment variable of Mesos has no effect, because the command line sets the same flag";
    STRAY_FLAG_FILE = Error "stray-flag-file": "a backup or another stray file becomes a flag, because it is in a directory of flag files";
    EMPTY_FLAG_FILE = Warning "empty-flag-file": "an empty file, such as `/etc/mesos-master/hostname`, sets a flag to an empty value";
    FLAG_FILES_UNREAD = Warning "flag-files-unread": "Mesos flags are set by files in a directory that nothing reads";
    DEPLOY_COMMENT = Warning "deploy-comment": "the scripts that start a Mesos cluster treat the words of a comment as hosts";
    DIRECTORY_WITHIN_ATTRIBUTES = Error "directory-within-attributes": "the Mesos agent doesn't start, because its directory `attributes` or `resources` contains another directory";
}

lint_rule!(check_flag_files => [
    &FLAG_GIVEN_TWICE, &ENVIRONMENT_BEATEN_BY_FILE, &STRAY_FLAG_FILE, &EMPTY_FLAG_FILE, &FLAG_FILES_UNREAD,
    &DEPLOY_COMMENT, &DIRECTORY_WITHIN_ATTRIBUTES
]);

const FLAG_DIRECTORIES: [&str; 3] = ["/etc/mesos-master", "/etc/mesos-slave", "/etc/mesos-agent"];

fn check_flag_files(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for directory in FLAG_DIRECTORIES {
            check_flag_directory(cx, host, directory);
            for subdirectory in ["attributes", "resources"] {
                check_stray_backup_files(cx, host, &format!("{directory}/{subdirectory}"));
            }
        }
        check_flag_directory(cx, host, "/etc/marathon/conf");
        for mesos in Daemon::BOTH.into_iter().filter_map(|daemon| read_mesos(host, daemon)) {
            check_duplicate_flags(cx, host, &mesos);
            check_unread_files(cx, host, &mesos);
        }
        check_subdirectories(cx, host);
        check_host_list_comments(cx, host);
    }
}

/// Reports trailing comments in the host lists of `mesos-start-cluster.sh` and similar scripts. These scripts treat the
/// words of a trailing comment as host names.
fn check_host_list_comments(cx: &LintCx<'_>, host: &LintHost<'_>) {
    /// Directories that may contain the host lists. The first three are configuration directories of Mesos 0.21 and
    /// later. The others are state directories of older releases.
    const HOST_LIST_DIRECTORIES: [&str; 5] = [
        "/usr/etc/mesos",
        "/usr/local/etc/mesos",
        "/etc/mesos",
        "/usr/var/mesos/deploy",
        "/usr/local/var/mesos/deploy",
    ];
    for directory in HOST_LIST_DIRECTORIES {
        for (_, file) in host
            .files_in(directory)
            .filter(|(name, _)| matches!(*name, "masters" | "agents" | "slaves"))
        {
            let has_trailing_comment = |line: &str| line.contains('#') && !line.starts_with('#');
            if let Some(index) = file.text.lines().position(has_trailing_comment) {
                let message = format!(
                    "line {} of {} has a comment, whose words the start scripts treat as hosts",
                    index + 1,
                    file.path
                );
                cx.report(
                    finding(&DEPLOY_COMMENT, host, Some(file.id), message)
                        .hint("write the comment on a separate line, with `#` in the first column"),
                );
            }
        }
    }
}

fn check_duplicate_flags(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>) {
    let mut settings_by_name: BTreeMap<&str, Vec<_>> = BTreeMap::new();
    for setting in &mesos.settings {
        settings_by_name
            .entry(mesos.daemon.current_flag_name(&setting.name))
            .or_default()
            .push(setting);
    }
    for settings in settings_by_name.values() {
        let on_command_line: Vec<_> = settings
            .iter()
            .filter(|setting| setting.channel == FlagChannel::CommandLine)
            .collect();
        if let [first, .., last] = on_command_line[..] {
            let flag = match first.name == last.name {
                true => format!("`--{}`", first.name),
                false => format!("`--{}`, which is also called `--{}`,", first.name, last.name),
            };
            let message = format!(
                "the command line of the {} has {flag} twice (set by {} and {})",
                mesos.daemon, first.source, last.source
            );
            let hint = match (first.id, last.id) {
                (None, _) => "set the flag in one place: replace the package's file with one that doesn't set it",
                _ => "set the flag in one place",
            };
            cx.report(finding(&FLAG_GIVEN_TWICE, host, last.id.or(first.id), message).hint(hint));
        }
        let variable = settings
            .iter()
            .find(|setting| setting.channel == FlagChannel::Environment);
        if let (Some(flag), Some(variable)) = (on_command_line.first(), variable)
            && flag.value.trim() != variable.value.trim()
        {
            let message = format!(
                "`--{}={}` (set by {}) overrides the value `{}` (set by {})",
                flag.name,
                flag.value.trim(),
                flag.source,
                variable.value,
                variable.source,
            );
            cx.report(
                finding(&ENVIRONMENT_BEATEN_BY_FILE, host, variable.id, message).hint("set the flag in one place"),
            );
        }
    }
}

/// Returns whether the file name has the suffix of a backup from an editor, a package manager or a version control
/// system.
fn is_backup(name: &str) -> bool {
    const SUFFIXES: [&str; 14] = [
        "~",
        ".bak",
        ".backup",
        ".orig",
        ".old",
        ".save",
        ".swp",
        ".rpmsave",
        ".rpmnew",
        ".rpmorig",
        ".dpkg-old",
        ".dpkg-new",
        ".dpkg-dist",
        ",v",
    ];
    SUFFIXES.iter().any(|suffix| name.ends_with(suffix))
}

fn check_flag_directory(cx: &LintCx<'_>, host: &LintHost<'_>, directory: &str) {
    for (name, file) in host.files_in(directory).filter(|(name, _)| !name.starts_with('.')) {
        let flag = match name.strip_prefix('?') {
            Some(switch) => switch.strip_prefix("no-").unwrap_or(switch),
            None => name,
        };
        let is_flag = !flag.is_empty() && flag.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
        if !is_flag {
            let message = format!("the start script turns {} into the invalid flag `--{name}`", file.path);
            cx.report(
                finding(&STRAY_FLAG_FILE, host, Some(file.id), message)
                    .hint("move the file elsewhere; the start script ignores only names that begin with a dot"),
            );
        } else if !name.starts_with('?') && file.text.trim().is_empty() {
            let message = format!("{} is empty, and the start script turns it into `--{name}=`", file.path);
            let hint = format!(
                "write a value to the file, or declare the file `.absent()`; to turn on a switch, name the file \
                 `{directory}/?{name}`"
            );
            cx.report(finding(&EMPTY_FLAG_FILE, host, Some(file.id), message).hint(hint));
        }
    }
}

fn check_stray_backup_files(cx: &LintCx<'_>, host: &LintHost<'_>, directory: &str) {
    for (name, file) in host.files_in(directory).filter(|(name, _)| is_backup(name)) {
        let message = format!(
            "the start script reads the backup {} as the attribute or resource `{name}`",
            file.path
        );
        cx.report(finding(&STRAY_FLAG_FILE, host, Some(file.id), message).hint("move the file to another directory"));
    }
}

fn check_unread_files(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>) {
    let read_directory = mesos.flag_directory();
    for directory in mesos
        .daemon
        .script_arguments()
        .iter()
        .map(|role| format!("/etc/mesos-{role}"))
    {
        if mesos.uses_start_script && directory == read_directory {
            continue;
        }
        if let Some((_, file)) = host.files_in(&directory).next() {
            let (message, hint) = match mesos.uses_start_script {
                true => (
                    format!(
                        "nothing reads {}: the {} reads {read_directory}",
                        file.path, mesos.daemon
                    ),
                    format!("write the file to {read_directory}"),
                ),
                false => (
                    format!(
                        "nothing reads {}: the unit starts the {} directly",
                        file.path, mesos.daemon
                    ),
                    "set the flag in the unit, or let the unit start `mesos-init-wrapper`".to_owned(),
                ),
            };
            cx.report(finding(&FLAG_FILES_UNREAD, host, Some(file.id), message).hint(hint));
        }
    }
}

/// Returns the name of the agent attribute or resource that a file sets. For example,
/// `/etc/mesos-slave/attributes/rack` sets `rack`. Returns `None` if `path` is outside the `attributes` and `resources`
/// subdirectories of the Mesos flag directories.
fn attribute_or_resource_name(path: &str) -> Option<&str> {
    FLAG_DIRECTORIES.iter().find_map(|directory| {
        let rest = path.strip_prefix(directory)?;
        rest.strip_prefix("/attributes/")
            .or_else(|| rest.strip_prefix("/resources/"))
            .filter(|entry| !entry.is_empty())
    })
}

/// Reports subdirectories of the Mesos agent's `attributes` and `resources` directories, and files in such
/// subdirectories. The agent does not start if such a subdirectory exists.
fn check_subdirectories(cx: &LintCx<'_>, host: &LintHost<'_>) {
    for entry in host.catalog().resources() {
        let resource: &dyn Any = &*entry.resource;
        let directory = resource
            .downcast_ref::<Directory>()
            .filter(|directory| directory.is_present());
        let file = resource.downcast_ref::<File>().filter(|file| file.is_present());
        let path = match (directory, file) {
            (Some(directory), _) if attribute_or_resource_name(directory.path().as_str()).is_some() => {
                directory.path().as_str()
            }
            (_, Some(file))
                if attribute_or_resource_name(file.path().as_str()).is_some_and(|path| path.contains('/')) =>
            {
                file.path().as_str()
            }
            _ => continue,
        };
        let message = format!(
            "{path} prevents the start of the Mesos agent: `attributes` and `resources` cannot contain directories"
        );
        cx.report(
            finding(&DIRECTORY_WITHIN_ATTRIBUTES, host, Some(&entry.id), message).hint("move the directory elsewhere"),
        );
    }
}
