use super::finding;
use super::read::mesos::Daemon;
use super::read::release;
use super::read::shell;
use super::read::unit::{Unit, read_units};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;

lints! {
    AGENT_UNIT_KILLS_TASKS = Warning "agent-unit-kills-tasks": "every restart of a Mesos agent kills its tasks";
    UNIT_WITHOUT_RESTART = Warning "unit-without-restart": "a unit doesn't restart its daemon, although the daemon sometimes exits on purpose";
    INIT_MISMATCH = Error "init-mismatch": "a host has a systemd unit or an Upstart job, but uses a different init system";
}

lint_rule!(check_units => [&AGENT_UNIT_KILLS_TASKS, &UNIT_WITHOUT_RESTART, &INIT_MISMATCH]);

fn check_units(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for unit in read_units(host).iter().filter(|unit| unit.is_complete) {
            if let Some(daemon) = daemon_display_name(unit) {
                if daemon == MESOS_AGENT_DISPLAY_NAME {
                    check_kill_mode(cx, host, unit);
                }
                check_restart_policy(cx, host, unit, daemon);
            }
        }
        check_init_system(cx, host);
    }
}

/// Reports systemd units on hosts without systemd, and Upstart jobs on hosts with systemd.
fn check_init_system(cx: &LintCx<'_>, host: &LintHost<'_>) {
    let Some(os) = host.view().os() else { return };
    // Find the first release of this operating system that uses systemd.
    let first = match os.id.as_str() {
        "debian" => (8, 0),
        "ubuntu" => (15, 4),
        "centos" | "rhel" | "ol" => (7, 0),
        _ => return,
    };
    let Some(version) = release::parse_os_version(os) else {
        return;
    };
    let has_systemd = version >= first;
    for file in host.files() {
        let (description, reason) = match file.path {
            path if path.starts_with("/etc/init/") && has_systemd => ("an Upstart job", "uses systemd"),
            path if path.starts_with("/etc/systemd/system/") && !has_systemd => {
                ("a systemd unit", "doesn't use systemd")
            }
            _ => continue,
        };
        let message = format!(
            "{} is {description}, but {} {} {reason}",
            file.path,
            os.id,
            os.version.as_deref().unwrap_or_default()
        );
        let hint = "set the init system that this operating system uses with `.init(…)` of the layout";
        cx.report(finding(&INIT_MISMATCH, host, Some(file.id), message).hint(hint));
    }
}

const MESOS_AGENT_DISPLAY_NAME: &str = "the Mesos agent";

/// Returns the display name of the daemon that a unit starts, if it is Mesos, Marathon, Chronos or ZooKeeper. The lint
/// checks only these daemons, because they sometimes exit on purpose and rely on systemd to restart them.
fn daemon_display_name(unit: &Unit<'_, '_>) -> Option<&'static str> {
    unit.start_commands().iter().find_map(|words| {
        let words = shell::skip_wrappers(words);
        let argument = words.get(1).map(String::as_str);
        match (shell::program_name(words.first()?), argument) {
            ("mesos-agent" | "mesos-slave", _) | ("mesos-init-wrapper", Some("slave" | "agent")) => {
                Some(MESOS_AGENT_DISPLAY_NAME)
            }
            ("mesos-master", _) | ("mesos-init-wrapper", Some("master")) => Some("the Mesos master"),
            ("marathon", _) => Some("Marathon"),
            ("chronos", _) => Some("Chronos"),
            ("zkServer.sh", Some("start-foreground")) => Some("ZooKeeper"),
            _ => None,
        }
    })
}

fn check_kill_mode(cx: &LintCx<'_>, host: &LintHost<'_>, unit: &Unit<'_, '_>) {
    let kills_only_agent = matches!(unit.service_value("KillMode"), Some("process" | "none"));
    let is_delegated = unit
        .service_value("Delegate")
        .is_some_and(|value| !matches!(value, "no" | "false" | "0" | "off"));
    // Tasks survive a restart of the unit if they run in a separate systemd slice. Since Mesos 0.28, an agent runs its
    // tasks in a separate slice, unless the agent's systemd support is disabled.
    let has_separate_slice = release::mesos_release(host, Daemon::Agent)
        .is_some_and(|release| release.is_at_least(0, 28))
        && !unit.start_commands().concat().iter().any(|word| {
            matches!(
                word.as_str(),
                "--no-systemd_enable_support" | "--systemd_enable_support=false"
            )
        });
    if !kills_only_agent && !is_delegated && !has_separate_slice {
        let message = format!(
            "{} kills all tasks when the Mesos agent is stopped or restarted",
            unit.name
        );
        cx.report(
            finding(&AGENT_UNIT_KILLS_TASKS, host, Some(unit.file.id), message)
                .hint("set `KillMode=process` in `[Service]`"),
        );
    }
}

fn check_restart_policy(cx: &LintCx<'_>, host: &LintHost<'_>, unit: &Unit<'_, '_>, daemon: &str) {
    if matches!(unit.service_value("Restart"), None | Some("no")) {
        let message = format!("{} doesn't restart {daemon} when it exits", unit.name);
        cx.report(
            finding(&UNIT_WITHOUT_RESTART, host, Some(unit.file.id), message)
                .hint("set `Restart=always` and `RestartSec=20` in `[Service]`"),
        );
    }
}
