use super::finding;
use super::read::marathon::{MarathonConfig, read_marathon};
use super::read::mesos::FlagChannel;
use super::read::shell::parse_variables;
use super::read::{release, zk_url};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::roles::Version;

lints! {
    MARATHON_CONF_IGNORED = Error "marathon-conf-ignored": "Marathon is configured with files that its release doesn't read";
    MARATHON_NO_MASTER = Error "marathon-no-master": "Marathon doesn't start, because the address of the Mesos masters is missing";
    MARATHON_ZK_PATH = Error "marathon-zk-path": "Marathon has no ZooKeeper path, or uses the same path as Mesos";
    MARATHON_MESOS_USER = Warning "marathon-mesos-user": "Marathon starts tasks as a user that Mesos agents don't have";
    MARATHON_VARIABLES_UNREAD = Warning "marathon-variables-unread": "Marathon is configured with variables that nothing reads";
    MARATHON_FLAG_AND_VARIABLE = Error "marathon-flag-and-variable": "Marathon doesn't start, because a flag is set both by a file and by a variable";
}

lint_rule!(check_marathon => [
    &MARATHON_CONF_IGNORED, &MARATHON_NO_MASTER, &MARATHON_ZK_PATH, &MARATHON_MESOS_USER, &MARATHON_VARIABLES_UNREAD,
    &MARATHON_FLAG_AND_VARIABLE
]);

fn check_marathon(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        if let Some(release) = release::marathon_release(host).filter(|release| release.is_at_least(1, 5))
            && let Some((_, file)) = host.files_in("/etc/marathon/conf").next()
        {
            let message = format!("Marathon {release} doesn't read {}", file.path);
            cx.report(finding(&MARATHON_CONF_IGNORED, host, Some(file.id), message).hint(
                "write the flags to /etc/default/marathon as variables: the file `http_port` becomes \
                 `MARATHON_HTTP_PORT=8080`",
            ));
        }
        check_unread_variables(cx, host);
        if let Some(marathon) = read_marathon(host) {
            check_required_variables(cx, host, &marathon);
            check_zk_path(cx, host, &marathon);
            check_duplicate_flags(cx, host, &marathon);
        }
    }
}

/// Reports variables in `/etc/default/marathon` if Marathon is older than 0.8.2. The start scripts of those releases
/// don't read this file.
fn check_unread_variables(cx: &LintCx<'_>, host: &LintHost<'_>) {
    const PATH: &str = "/etc/default/marathon";
    let first = Version::new(0, 8, 2);
    let release = release::marathon_release(host).filter(|release| release.version() < first);
    let (Some(release), Some(file)) = (release, host.file(PATH)) else {
        return;
    };
    // The start script ignores `/etc/default/marathon`, but a systemd unit, a drop-in or an Upstart job may load that
    // file instead. Do not warn in that case.
    let starts_services = |path: &str| path.starts_with("/etc/init") || path.contains("/systemd/system/");
    let is_read = host
        .files()
        .iter()
        .any(|other| starts_services(other.path) && other.text.contains(PATH));
    if !is_read && parse_variables(&file.text).next().is_some() {
        let message = format!("the start script of Marathon {release} doesn't read {PATH}");
        cx.report(
            finding(&MARATHON_VARIABLES_UNREAD, host, Some(file.id), message)
                .hint("write one file for each flag to /etc/marathon/conf"),
        );
    }
}

/// Reports a missing `MARATHON_MASTER` or `MARATHON_MESOS_USER`. The packages of Marathon 1.5 and later need both
/// variables.
fn check_required_variables(cx: &LintCx<'_>, host: &LintHost<'_>, marathon: &MarathonConfig<'_>) {
    let Some(release) = marathon.release.filter(|release| release.is_at_least(1, 5)) else {
        return;
    };
    // Skip the check if the definition does not manage this file, because the variables on the host are then unknown.
    let Some(file) = host.file("/etc/default/marathon") else {
        return;
    };
    if marathon.get("master").is_none() {
        let message = format!(
            "missing MARATHON_MASTER in {}: Marathon {release} doesn't read /etc/mesos/zk",
            file.path
        );
        cx.report(
            finding(&MARATHON_NO_MASTER, host, Some(file.id), message)
                .hint("set `MARATHON_MASTER=zk://HOST:2181/mesos` and `MARATHON_ZK=zk://HOST:2181/marathon`"),
        );
    }
    // `MARATHON_MESOS_USER` is not needed if Marathon runs as root. A custom unit without `User=` runs Marathon as
    // root.
    let unit = host.file("/etc/systemd/system/marathon.service");
    let runs_as_root = unit.is_some_and(|unit| !unit.text.lines().any(|line| line.starts_with("User=")));
    if marathon.get("mesos_user").is_none() && !runs_as_root {
        let message = format!(
            "missing MARATHON_MESOS_USER in {}: Marathon {release} starts tasks as its own user `marathon`",
            file.path
        );
        cx.report(
            finding(&MARATHON_MESOS_USER, host, Some(file.id), message)
                .hint("set `MARATHON_MESOS_USER` to `root` or to another user that exists on every Mesos agent"),
        );
    }
}

fn check_zk_path(cx: &LintCx<'_>, host: &LintHost<'_>, marathon: &MarathonConfig<'_>) {
    let get_url = |name| {
        let setting = marathon.get(name)?;
        Some((setting, zk_url::parse(&setting.resolve_file_url(host).value)?.ok()?))
    };
    let Some((setting, url)) = get_url("zk") else { return };
    let path = url.path.trim_end_matches('/');
    let mesos_url = match get_url("master") {
        Some((_, url)) => Some(url),
        None if marathon.reads_mesos_zk_file() => host
            .file("/etc/mesos/zk")
            .and_then(|file| zk_url::parse(&file.text)?.ok()),
        None => None,
    };
    let is_shared = mesos_url
        .is_some_and(|mesos| mesos.path.trim_end_matches('/') == path && !mesos.servers.is_disjoint(&url.servers));
    let problem = match path.is_empty() {
        true => "has no path",
        false if is_shared => "has the path of Mesos",
        false => return,
    };
    let message = format!(
        "Marathon's ZooKeeper address `{}` {problem} (set by {})",
        zk_url::strip_login(&setting.value),
        setting.source
    );
    cx.report(finding(&MARATHON_ZK_PATH, host, setting.id, message).hint("use the path `/marathon`"));
}

fn check_duplicate_flags(cx: &LintCx<'_>, host: &LintHost<'_>, marathon: &MarathonConfig<'_>) {
    for variable in marathon
        .settings
        .iter()
        .filter(|setting| setting.channel == FlagChannel::Environment)
    {
        let flag = marathon
            .settings
            .iter()
            .find(|other| other.channel != FlagChannel::Environment && other.name == variable.name);
        if let Some(flag) = flag {
            let message = format!(
                "`--{}` is set by {} and by {}",
                variable.name, flag.source, variable.source
            );
            cx.report(
                finding(&MARATHON_FLAG_AND_VARIABLE, host, variable.id, message).hint("set the flag in one place"),
            );
        }
    }
}
