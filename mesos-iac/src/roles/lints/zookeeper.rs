use super::finding;
use super::read::listeners::read_listeners;
use super::read::marathon::read_marathon;
use super::read::mesos::{Daemon, Setting, read_mesos};
use super::read::release;
use super::read::zk_url;
use super::read::zoo_cfg::{ZooCfg, read_configs};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::roles::common::uses_rpm;
use crate::roles::flags::MesosDuration;
use std::collections::HashMap;

lints! {
    SESSION_TIMEOUT = Warning "session-timeout": "a daemon requests a session timeout outside of ZooKeeper's limits";
    FOUR_LETTER_WORDS = Warning "four-letter-words": "ZooKeeper doesn't answer the command `srvr`, which other programs use to find the leader";
    AUTOPURGE_OFF = Warning "autopurge-off": "ZooKeeper never deletes old snapshots and fills its disk";
    SNAPSHOTS_KEPT = Warning "snapshots-kept": "ZooKeeper is configured to keep fewer than three snapshots, but always keeps three";
    ADMIN_SERVER_PORT = Warning "admin-server-port": "ZooKeeper's AdminServer uses the port of another daemon";
    ZOOKEEPER_DATA_IN_TMP = Error "zookeeper-data-in-tmp": "ZooKeeper keeps its data in a directory that is cleared at every boot";
    ZOOKEEPER_SETTING_MISSING = Error "zookeeper-setting-missing": "a required setting is missing from `zoo.cfg`, so ZooKeeper doesn't start";
}

lint_rule!(check_zookeeper => [
    &SESSION_TIMEOUT, &FOUR_LETTER_WORDS, &AUTOPURGE_OFF, &SNAPSHOTS_KEPT, &ADMIN_SERVER_PORT, &ZOOKEEPER_DATA_IN_TMP,
    &ZOOKEEPER_SETTING_MISSING
]);

/// Range of session timeouts that a ZooKeeper server accepts, in milliseconds.
struct SessionTimeoutLimits<'a> {
    minimum: u64,
    maximum: u64,
    /// Name of the server's host.
    host: &'a str,
}

/// Session timeout limits of each ZooKeeper server, keyed by `host:port`.
type LimitsByServer<'a> = HashMap<String, SessionTimeoutLimits<'a>>;

fn check_zookeeper(cx: &LintCx<'_>) {
    let mut limits = LimitsByServer::new();
    for host in cx.hosts() {
        for config in read_configs(host) {
            check_autopurge(cx, host, &config);
            check_four_letter_words(cx, host, &config);
            check_required_settings(cx, host, &config);
            check_admin_server(cx, host, &config);
            check_data_directory(cx, host, &config);
            let tick = config.get_number("tickTime").unwrap_or(3000);
            let port = config.client_port().unwrap_or(2181);
            for address in [Some(host.name().as_str()), host.view().addr().ok()]
                .into_iter()
                .flatten()
            {
                let server_limits = SessionTimeoutLimits {
                    minimum: config.get_number("minSessionTimeout").unwrap_or(tick * 2),
                    maximum: config.get_number("maxSessionTimeout").unwrap_or(tick * 20),
                    host: host.name().as_str(),
                };
                limits.insert(format!("{address}:{port}"), server_limits);
            }
        }
    }
    for host in cx.hosts() {
        check_session_timeouts(cx, host, &limits);
    }
}

fn check_session_timeouts(cx: &LintCx<'_>, host: &LintHost<'_>, limits: &LimitsByServer<'_>) {
    /// Default ZooKeeper session timeout of Mesos and Marathon, in milliseconds.
    const DEFAULT_TIMEOUT_MS: u64 = 10_000;
    for mesos in Daemon::BOTH.into_iter().filter_map(|daemon| read_mesos(host, daemon)) {
        let setting = mesos.get("zk_session_timeout");
        let timeout = match setting {
            None => Some(DEFAULT_TIMEOUT_MS),
            Some(setting) => {
                let timeout = setting.value.trim().parse::<MesosDuration>().ok();
                timeout.and_then(|timeout| u64::try_from(timeout.get().as_millis()).ok())
            }
        };
        let zk = mesos.zk_setting().map(|zk| zk.resolve_file_url(host));
        let daemon = format!("the Mesos {}", mesos.daemon);
        check_session_timeout(cx, host, &daemon, zk, setting, timeout, limits);
    }
    if let Some(marathon) = read_marathon(host) {
        let setting = marathon.get("zk_session_timeout");
        let timeout = setting.map_or(Some(DEFAULT_TIMEOUT_MS), |setting| setting.value.trim().parse().ok());
        let zk = marathon.get("zk").cloned();
        check_session_timeout(cx, host, "Marathon", zk, setting, timeout, limits);
    }
}

/// Reports a daemon whose session `timeout` is outside the range that its ZooKeeper allows. `setting` is the flag that
/// sets the timeout, or `None` if the daemon uses the default.
fn check_session_timeout(
    cx: &LintCx<'_>,
    host: &LintHost<'_>,
    daemon: &str,
    zk: Option<Setting<'_>>,
    setting: Option<&Setting<'_>>,
    timeout: Option<u64>,
    limits: &LimitsByServer<'_>,
) {
    let Some(Ok(url)) = zk.and_then(|zk| zk_url::parse(&zk.value)) else {
        return;
    };
    let Some(timeout) = timeout else { return };
    if let Some(limits) = url.servers.iter().find_map(|server| limits.get(server))
        && !(limits.minimum..=limits.maximum).contains(&timeout)
    {
        let source = setting.map_or_else(|| "default".to_owned(), |setting| format!("set by {}", setting.source));
        let message = format!(
            "{daemon} requests a session timeout of {timeout} ms ({source}), but ZooKeeper on {} allows {} to {} ms",
            limits.host, limits.minimum, limits.maximum
        );
        let id = setting.and_then(|setting| setting.id);
        cx.report(
            finding(&SESSION_TIMEOUT, host, id, message)
                .hint("request a timeout within these limits, or set `minSessionTimeout` or `maxSessionTimeout`"),
        );
    }
}

fn check_autopurge(cx: &LintCx<'_>, host: &LintHost<'_>, config: &ZooCfg<'_, '_>) {
    if config
        .get_number("autopurge.purgeInterval")
        .is_none_or(|hours| hours == 0)
    {
        let message = format!("{} doesn't enable the deletion of old snapshots", config.file.path);
        cx.report(
            finding(&AUTOPURGE_OFF, host, Some(config.file.id), message)
                .hint("set `autopurge.purgeInterval=24` and `autopurge.snapRetainCount=3`"),
        );
    }
    if let Some(count) = config
        .get_number("autopurge.snapRetainCount")
        .filter(|count| *count < 3)
    {
        let message = format!(
            "{} sets `autopurge.snapRetainCount={count}`, but ZooKeeper keeps at least 3 snapshots",
            config.file.path
        );
        cx.report(
            finding(&SNAPSHOTS_KEPT, host, Some(config.file.id), message)
                .hint("set `autopurge.snapRetainCount` to 3 or more"),
        );
    }
}

fn check_four_letter_words(cx: &LintCx<'_>, host: &LintHost<'_>, config: &ZooCfg<'_, '_>) {
    if let Some((commands, line)) = config.get("4lw.commands.whitelist")
        && !commands
            .split(',')
            .any(|command| matches!(command.trim(), "srvr" | "*"))
    {
        let message = format!(
            "line {line} of {} allows the commands `{commands}`, but not `srvr`",
            config.file.path
        );
        cx.report(
            finding(&FOUR_LETTER_WORDS, host, Some(config.file.id), message)
                .hint("set `4lw.commands.whitelist=srvr,ruok,mntr`"),
        );
    }
}

fn check_required_settings(cx: &LintCx<'_>, host: &LintHost<'_>, config: &ZooCfg<'_, '_>) {
    let required: &[&str] = match config.is_replicated(host) {
        false => &["dataDir"],
        true => &["dataDir", "initLimit", "syncLimit"],
    };
    for name in required.iter().filter(|name| config.get(name).is_none()) {
        let message = format!("missing setting `{name}` in {}", config.file.path);
        let hint = match *name {
            "dataDir" => "set `dataDir=/var/lib/zookeeper`",
            "initLimit" => "set `initLimit=10`, the number of ticks in which a server must join",
            _ => "set `syncLimit=5`, the number of ticks that a server may lag behind",
        };
        cx.report(finding(&ZOOKEEPER_SETTING_MISSING, host, Some(config.file.id), message).hint(hint));
    }
    let has_servers =
        !config.servers.is_empty() || !config.invalid_servers.is_empty() || config.get("dynamicConfigFile").is_some();
    if config.forbids_standalone(host) && !has_servers {
        let message = format!(
            "missing `server.N` lines in {}: `standaloneEnabled=false` needs at least one",
            config.file.path
        );
        let hint = "list the servers, or remove `standaloneEnabled`";
        cx.report(finding(&ZOOKEEPER_SETTING_MISSING, host, Some(config.file.id), message).hint(hint));
    }
    // A server line may end with `;PORT`, also in the file of `dynamicConfigFile`.
    let mut lines = config.file.text.lines().map(str::trim_start);
    let has_client_port = lines.any(|line| line.starts_with("server.") && line.contains(';'))
        || (["clientPort", "secureClientPort", "dynamicConfigFile"].iter()).any(|name| config.get(name).is_some());
    if !has_client_port {
        let message = format!("missing setting `clientPort` in {}", config.file.path);
        cx.report(
            finding(&ZOOKEEPER_SETTING_MISSING, host, Some(config.file.id), message).hint("set `clientPort=2181`"),
        );
    }
}

fn check_data_directory(cx: &LintCx<'_>, host: &LintHost<'_>, config: &ZooCfg<'_, '_>) {
    if let Some((directory, line)) = config.get("dataDir")
        && ["/tmp", "/run", "/dev/shm"]
            .iter()
            .any(|tmp| directory == *tmp || directory.starts_with(&format!("{tmp}/")))
    {
        let message = format!(
            "line {line} of {} sets the temporary data directory {directory}",
            config.file.path
        );
        cx.report(
            finding(&ZOOKEEPER_DATA_IN_TMP, host, Some(config.file.id), message).hint("use `/var/lib/zookeeper`"),
        );
    }
}

fn check_admin_server(cx: &LintCx<'_>, host: &LintHost<'_>, config: &ZooCfg<'_, '_>) {
    let is_configured = config.get("admin.serverPort").is_some()
        || config
            .get("admin.enableServer")
            .is_some_and(|(value, _)| value == "false");
    // Skip Debian's packages. They lack the libraries that ZooKeeper's AdminServer needs, so it never opens a port.
    let is_debian =
        !uses_rpm(&host.view()) && release::find_installed_package(host, &["zookeeperd", "zookeeper"]).is_some();
    let has_no_admin_server = release::pinned_release(host, &["mesosphere-zookeeper", "zookeeper-server"])
        .is_some_and(|release| !release.is_at_least(3, 5));
    if is_configured || is_debian || has_no_admin_server {
        return;
    }
    if let Some(other) = read_listeners(host)
        .iter()
        .find(|listener| listener.ports.contains(&8080))
    {
        let message = format!(
            "port 8080 is used by {} and by ZooKeeper's AdminServer (default port)",
            other.description
        );
        cx.report(
            finding(&ADMIN_SERVER_PORT, host, Some(config.file.id), message)
                .hint("set `admin.enableServer=false`, or set `admin.serverPort` to a free port"),
        );
    }
}
