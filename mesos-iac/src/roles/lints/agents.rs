use super::read::commands::{CommandRunner, HostCommand, read_commands};
use super::read::mesos::{Daemon, MesosDaemonConfig, Setting, read_mesos};
use super::read::release::{self, Release};
use super::read::shell;
use super::{UNPINNED_VERSION, finding};
use crate::kinds::{Package, Service};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::model::Family;
use crate::roles::docker::{DOCKER_VERSION, check_versions};
use crate::roles::flags::MesosDuration;
use mesos_iac_core::internal::join_list;
use std::time::Duration;

lints! {
    WIPED_AGENT_METADATA = Warning "wiped-agent-metadata": "a Mesos agent loses its tasks at every start, because a unit or job deletes its metadata";
    WORK_DIR_IN_TMP = Warning "work-dir-in-tmp": "a Mesos daemon keeps its state in a directory that is cleared regularly";
    OTHER_DAEMON_RUNS = Warning "other-daemon-runs": "the package `mesos` starts a Mesos master or agent that the definition does not declare";
    CLUSTERD_CGROUPS = Warning "clusterd-cgroups": "an agent of ClusterD has a system or a setting for version 1 of control groups";
    CGROUP_V2 = Error "cgroup-v2": "a Mesos agent has cgroup isolators, but its operating system has only version 2 of control groups";
    CGROUP_V2_DEFAULT = Warning "cgroup-v2-default": "a Mesos agent doesn't start, unless its host is booted with version 1 of control groups";
    DOCKER_TIMEOUT = Warning "docker-timeout": "a Mesos agent gives Docker tasks too little time to pull their images";
    FETCHER_TIMEOUT = Warning "fetcher-timeout": "a Mesos agent gives up on an executor before it notices a stalled download";
    NO_DOCKER = Warning "no-docker": "a Mesos agent needs Docker, but nothing installs Docker on its host";
}

lint_rule!(check_mesos_hosts => [
    &WIPED_AGENT_METADATA, &WORK_DIR_IN_TMP, &OTHER_DAEMON_RUNS, &CGROUP_V2, &CGROUP_V2_DEFAULT, &DOCKER_TIMEOUT,
    &NO_DOCKER, &DOCKER_VERSION, &FETCHER_TIMEOUT, &CLUSTERD_CGROUPS
]);

/// Packages that contain Docker.
pub(super) const DOCKER_PACKAGES: [&str; 8] = [
    "docker-ce",
    "docker-ee",
    "docker.io",
    "docker-engine",
    "docker-io",
    "docker",
    "lxc-docker",
    "moby-engine",
];

fn check_mesos_hosts(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        for command in read_commands(host)
            .iter()
            .filter(|command| command.runner != CommandRunner::Definition)
        {
            check_metadata_deletion(cx, host, command);
        }
        for mesos in Daemon::BOTH.into_iter().filter_map(|daemon| read_mesos(host, daemon)) {
            check_temporary_work_dir(cx, host, &mesos);
            check_undeclared_daemon(cx, host, mesos.daemon);
            if mesos.daemon == Daemon::Agent {
                match release::clusterd_release(host) {
                    Some(_) => check_cgroups_of_clusterd(cx, host, &mesos),
                    None => check_cgroup_version(cx, host, &mesos),
                }
                check_fetcher_timeout(cx, host, &mesos);
                check_docker_containerizer(cx, host, &mesos);
            }
        }
    }
}

fn check_metadata_deletion(cx: &LintCx<'_>, host: &LintHost<'_>, command: &HostCommand<'_>) {
    let [program, arguments @ ..] = command.program_and_arguments() else {
        return;
    };
    let is_metadata = |word: &String| {
        word.contains("/meta/slaves")
            || (word.contains("mesos") && word.trim_end_matches(['/', '*']).ends_with("/meta"))
    };
    if matches!(shell::program_name(program), "rm" | "unlink") && arguments.iter().any(is_metadata) {
        let message = format!(
            "{} deletes the metadata that the Mesos agent needs to recover its tasks",
            command.location
        );
        cx.report(finding(&WIPED_AGENT_METADATA, host, Some(command.id), message).hint(
            "remove the command; delete the metadata by hand only when attributes change (this kills the \
                 agent's tasks)",
        ));
    }
}

fn check_temporary_work_dir(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>) {
    let is_temporary =
        |path: &str| ["/tmp/", "/run/", "/dev/shm/"].iter().any(|tmp| path.starts_with(tmp)) || path == "/tmp";
    match mesos.get("work_dir") {
        Some(setting) if is_temporary(setting.value.trim()) => {
            let message = format!(
                "the {} has the temporary working directory {} (set by {})",
                mesos.daemon,
                setting.value.trim(),
                setting.source
            );
            cx.report(finding(&WORK_DIR_IN_TMP, host, setting.id, message).hint("use `/var/lib/mesos`"));
        }
        None if mesos.daemon == Daemon::Agent && mesos.release.is_some_and(|release| !release.is_at_least(1, 0)) => {
            let message = "the Mesos agent has the temporary working directory /tmp/mesos, the default before 1.0";
            cx.report(finding(&WORK_DIR_IN_TMP, host, None, message).hint("set `--work_dir=/var/lib/mesos`"));
        }
        _ => {}
    }
}

fn check_undeclared_daemon(cx: &LintCx<'_>, host: &LintHost<'_>, daemon: Daemon) {
    let other = daemon.other();
    let is_installed = host.get::<Package>("mesos").is_some_and(Package::is_present);
    // Most Mesos packages install systemd units for both the master and the agent. Photon's own package has neither the
    // units nor the start script. If a Photon host uses the start script, its Mesos package is not Photon's own, so
    // assume that the units exist.
    let has_units = host.view().family() != Some(Family::Photon)
        || read_mesos(host, daemon).is_some_and(|mesos| mesos.uses_start_script);
    if is_installed && has_units && read_mesos(host, other).is_none() && other.is_declared_running(host).is_none() {
        let unit = other.unit_names()[0];
        let message =
            format!("the package `mesos` also starts the {other}, but only the {daemon} is declared on this host");
        cx.report(
            finding(&OTHER_DAEMON_RUNS, host, None, message)
                .hint(format!("declare `service(\"{unit}\").disabled().stopped()`")),
        );
    }
}

/// Returns whether a host has only version 2 of control groups, if that is known.
fn has_only_cgroup_v2(host: &LintHost<'_>) -> Option<bool> {
    let os = host.view().os()?;
    // Find the first release of this operating system in which cgroup v1 is disabled by default.
    let first = match os.id.as_str() {
        "debian" => (11, 0),
        "ubuntu" => (21, 10),
        "fedora" => (31, 0),
        "centos" | "rhel" | "rocky" | "almalinux" | "ol" => (9, 0),
        _ => return None,
    };
    let is_version_1_enabled = host
        .files()
        .iter()
        .any(|file| file.text.contains("systemd.unified_cgroup_hierarchy=0"));
    Some(release::parse_os_version(os)? >= first && !is_version_1_enabled)
}

fn check_cgroups_of_clusterd(cx: &LintCx<'_>, host: &LintHost<'_>, agent: &MesosDaemonConfig<'_>) {
    if has_only_cgroup_v2(host) == Some(false) {
        let message = "the agent of ClusterD needs version 2 of control groups, but this host boots with version 1";
        let hint = "remove `systemd.unified_cgroup_hierarchy=0` and reboot, or use a newer system";
        cx.report(finding(&CLUSTERD_CGROUPS, host, None, message).hint(hint));
    }

    let report = |flag, feature: &str, hint: &str| {
        let message =
            format!("the agent of ClusterD does not start with {feature}, which needs version 1 of control groups");
        let id = agent.get(flag).and_then(|setting| setting.id);
        cx.report(finding(&CLUSTERD_CGROUPS, host, id, message).hint(hint));
    };
    for (flag, default) in [("systemd_enable_support", true), ("cgroups_limit_swap", false)] {
        if agent.get(flag).map_or(default, Setting::is_on) {
            report(flag, &format!("`--{flag}`"), "set the flag to false");
        }
    }
    for isolator in ["cgroups/blkio", "cgroups/net_cls", "cgroups/net_prio"] {
        if agent.get("isolation").is_some_and(|all| all.value.contains(isolator)) {
            report(
                "isolation",
                &format!("the isolator `{isolator}`"),
                "remove the isolator",
            );
        }
    }
}

fn check_cgroup_version(cx: &LintCx<'_>, host: &LintHost<'_>, agent: &MesosDaemonConfig<'_>) {
    let Some(os) = host.view().os() else { return };
    let release = agent.release.unwrap_or(Release([1, 11, 0]));
    if has_only_cgroup_v2(host) == Some(true)
        && release <= Release([1, 11, u32::MAX])
        && let uses = find_uses_of_cgroups(agent, release)
        && !uses.is_empty()
    {
        let message = format!(
            "the Mesos agent needs version 1 of control groups for {}, but {} {} has only version 2",
            join_list(uses.iter().map(|(name, _)| *name)),
            os.id,
            os.version.as_deref().unwrap_or_default()
        );
        let id = uses.iter().find_map(|(_, flag)| agent.get(flag)?.id);
        let lint = match agent.release.is_some() && uses[0].1 == "isolation" {
            true => &CGROUP_V2,
            false => &CGROUP_V2_DEFAULT,
        };
        cx.report(finding(lint, host, id, message).hint(
            "add `.without_cgroups()` to the role (`--launcher=posix --no-systemd_enable_support`) and use neither \
             Docker nor `cgroups/` isolators, or boot the kernel with `systemd.unified_cgroup_hierarchy=0`",
        ));
    }
}

/// Returns the features of an agent that need version 1 of control groups, each with the flag that selects it.
fn find_uses_of_cgroups(agent: &MesosDaemonConfig<'_>, release: Release) -> Vec<(&'static str, &'static str)> {
    let value = |flag| agent.get(flag).map(|setting| setting.value.trim());
    let lacks_systemd_support = matches!(value("systemd_enable_support"), Some("false" | "0"))
        || agent.get("no_systemd_enable_support").is_some();
    let has_launchers = release.is_at_least(0, 25);
    let uses = [
        (
            value("isolation").is_some_and(|text| text.contains("cgroups")),
            "its isolators",
            "isolation",
        ),
        (
            value("agent_subsystems").is_some(),
            "`--agent_subsystems`",
            "agent_subsystems",
        ),
        (
            agent.has_containerizer("docker"),
            "the containerizer `docker`",
            "containerizers",
        ),
        (
            has_launchers && value("launcher") != Some("posix"),
            "the launcher `linux`",
            "launcher",
        ),
        (
            has_launchers && !lacks_systemd_support,
            "its support for systemd",
            "systemd_enable_support",
        ),
    ];
    uses.into_iter()
        .filter(|(is_used, ..)| *is_used)
        .map(|(_, name, flag)| (name, flag))
        .collect()
}

fn check_fetcher_timeout(cx: &LintCx<'_>, host: &LintHost<'_>, agent: &MesosDaemonConfig<'_>) {
    let settings = ["fetcher_stall_timeout", "executor_registration_timeout"].map(|flag| agent.get(flag));
    let has_stall_timeout = settings[0].is_some() || agent.release.is_some_and(|release| release.is_at_least(1, 6));
    // Both flags have the same default.
    let timeouts = settings.map(|setting| setting.map_or("1mins", |own| own.value.trim()).parse::<MesosDuration>());
    if let [Ok(stall), Ok(registration)] = timeouts
        && has_stall_timeout
        && stall.get() > registration.get()
    {
        let message = format!(
            "the Mesos agent waits {stall} for a stalled download, but only {registration} for the executor that needs it"
        );
        let id = settings.into_iter().find_map(|setting| setting?.id);
        let hint = "set `fetcher_stall_timeout` to less than `executor_registration_timeout`";
        cx.report(finding(&FETCHER_TIMEOUT, host, id, message).hint(hint));
    }
}

fn check_docker_containerizer(cx: &LintCx<'_>, host: &LintHost<'_>, agent: &MesosDaemonConfig<'_>) {
    if !agent.has_containerizer("docker") {
        return;
    }
    let containerizers = agent.get("containerizers").and_then(|setting| setting.id);
    let minimum = Duration::from_secs(300);
    let timeout = agent.get("executor_registration_timeout");
    let is_short = match timeout.map(|setting| setting.value.trim().parse::<MesosDuration>()) {
        None => true,
        Some(Ok(timeout)) => timeout.get() < minimum,
        // Skip an invalid duration, because the lint `flag-value-form` reports it.
        Some(Err(_)) => false,
    };
    if is_short {
        let message = match timeout {
            Some(setting) => format!(
                "Docker tasks must start within {}, including the time to pull their image (set by {})",
                setting.value.trim(),
                setting.source
            ),
            None => "Docker tasks must start within one minute, including the time to pull their image".to_owned(),
        };
        let id = timeout.and_then(|setting| setting.id).or(containerizers);
        cx.report(
            finding(&DOCKER_TIMEOUT, host, id, message).hint("set `--executor_registration_timeout=5mins` or more"),
        );
    }
    let has_service = host.get::<Service>("docker").is_some();
    if !has_service && release::find_installed_package(host, &DOCKER_PACKAGES).is_none() {
        let message = "the Mesos agent has the containerizer `docker`, but nothing installs Docker on this host";
        cx.report(
            finding(&NO_DOCKER, host, containerizers, message).hint(
                "declare the Docker package; if Docker is already installed, declare the service `docker` instead",
            ),
        );
    }

    let Some(release) = agent.release else { return };
    let clusterd = release::clusterd_release(host);
    if let Some(docker) = release::docker_release(host) {
        // The role `MesosAgent` reports the same finding, and the user sees only one.
        if let Some(finding) = check_versions(release.version(), clusterd, docker.version()) {
            cx.report(finding.on(host.name()));
        }
    } else if clusterd.is_none() && release::find_installed_package(host, &["docker.io", "docker-ce"]).is_some() {
        let message = "Docker is not pinned, and Mesos starts no task with Docker 26 or later";
        cx.report(finding(&UNPINNED_VERSION, host, containerizers, message).hint("pin the package of Docker"));
    }
}
