use super::read::chronos::read_chronos_flags;
use super::read::framework::read_frameworks;
use super::read::marathon::{MarathonConfig, read_marathon};
use super::read::mesos::{Daemon, FlagChannel, Setting, read_mesos};
use super::read::zk_url::{self, ZkUrl};
use super::read::{release, zoo_cfg};
use super::{FRAMEWORK_UNREGISTERED, add_host_locations, finding, has_several_machines};
use crate::kinds::Service;
use crate::lint::{Lint, LintCx, LintHost};
use crate::lint_rule;
use crate::roles::flags::{Chronos, Form, facts};
use mesos_iac_core::__private::CollectTree as _;
use std::collections::{BTreeMap, BTreeSet};

lints! {
    ZK_URL_FORM = Error "zk-url-form": "a ZooKeeper address is invalid";
    LEADING_BLANK_LINE = Error "leading-blank-line": "a ZooKeeper address begins with a blank line, so Mesos doesn't recognize it";
    ZK_PATH_MISMATCH = Error "zk-path-mismatch": "Mesos agents or Marathon look for the masters at a ZooKeeper path that no master uses";
    ZK_SERVERS_DIFFER = Warning "zk-servers-differ": "daemons of one cluster have different lists of ZooKeeper servers";
    ZK_LOCALHOST = Error "zk-localhost": "a daemon looks for ZooKeeper on its own host, where ZooKeeper is not installed";
    ZK_ONE_SERVER = Warning "zk-one-server": "several masters depend on a single ZooKeeper server";
    ZK_WRONG_PORT = Error "zk-wrong-port": "a ZooKeeper address has the port of a Mesos master";
    ZK_PASSWORD_SHOWN = Warning "zk-password-shown": "a password of ZooKeeper, Marathon or Chronos is visible to other users";
}

lint_rule!(check_zookeeper_addresses => [
    &ZK_URL_FORM, &LEADING_BLANK_LINE, &ZK_PATH_MISMATCH, &ZK_SERVERS_DIFFER, &ZK_LOCALHOST, &ZK_ONE_SERVER, &ZK_PASSWORD_SHOWN,
    &ZK_WRONG_PORT
]);

/// A daemon that uses ZooKeeper, with the ZooKeeper address in its configuration.
struct ZooKeeperClient<'a, 'c> {
    host: &'a LintHost<'c>,
    /// Name of the daemon as shown in lint messages.
    name: &'static str,
    is_master: bool,
    setting: Setting<'c>,
    url: ZkUrl,
}

impl ZooKeeperClient<'_, '_> {
    /// Returns the lint for a client that cannot find the masters: `lint`, or a warning for Chronos, which still passes its
    /// health check.
    fn lint_or_warning(&self, lint: &'static Lint) -> &'static Lint {
        match self.name {
            "Chronos" => &FRAMEWORK_UNREGISTERED,
            _ => lint,
        }
    }
}

fn check_zookeeper_addresses(cx: &LintCx<'_>) {
    let mut clients: Vec<ZooKeeperClient<'_, '_>> = Vec::new();
    for host in cx.hosts() {
        for daemon in Daemon::BOTH {
            if let Some(setting) = read_mesos(host, daemon).and_then(|mesos| mesos.zk_setting().cloned()) {
                let name = match daemon {
                    Daemon::Master => "the Mesos master",
                    Daemon::Agent => "the Mesos agent",
                };
                if setting.channel == FlagChannel::CommandLine && zk_url::has_password(&setting.value) {
                    report_visible_password(cx, host, name, "the ZooKeeper password", &setting, PASSWORD_FILE_HINT);
                } else if zk_url::has_password(&setting.value) {
                    let message = format!(
                        "{name} shows the ZooKeeper password at `/flags` (set by {})",
                        setting.source
                    );
                    cx.report(finding(&ZK_PASSWORD_SHOWN, host, setting.id, message).hint(PASSWORD_FILE_HINT));
                }
                clients.extend(parse_zookeeper_client(
                    cx,
                    host,
                    name,
                    daemon == Daemon::Master,
                    setting,
                ));
            }
        }
        check_chronos_passwords(cx, host);
        if let Some(setting) = read_chronos_flags(host)
            .into_iter()
            .find(|setting| setting.name == "master")
        {
            clients.extend(parse_zookeeper_client(cx, host, "Chronos", false, setting));
        }
        if let Some(marathon) = read_marathon(host) {
            check_marathon_passwords(cx, host, &marathon);
            if let Some(setting) = marathon.get("master").cloned() {
                clients.extend(parse_zookeeper_client(cx, host, "Marathon", false, setting));
            }
        }
    }
    check_ports(cx);
    check_zookeeper_paths(cx, &clients);
    check_server_lists(cx, &clients);
    check_missing_ensemble_servers(cx, &clients);
    check_missing_local_zookeeper(cx, &clients);
    check_single_zookeeper_server(cx, &clients);
}

/// Parses the ZooKeeper address in a daemon's setting, and reports the address if it is invalid. Returns `None` if the
/// address is invalid, unknown or not a ZooKeeper URL.
fn parse_zookeeper_client<'a, 'c>(
    cx: &LintCx<'_>,
    host: &'a LintHost<'c>,
    name: &'static str,
    is_master: bool,
    setting: Setting<'c>,
) -> Option<ZooKeeperClient<'a, 'c>> {
    let value = setting.value.as_str();
    if value.starts_with(char::is_whitespace) && !value.trim().is_empty() {
        let message = format!(
            "the ZooKeeper address of {name} begins with a blank line (set by {})",
            setting.source
        );
        let finding = finding(&LEADING_BLANK_LINE, host, setting.id, message);
        cx.report(finding.hint("write `zk://` on the first line"));
        return None;
    }
    let setting = setting.resolve_file_url(host);
    let value = zk_url::strip_login(&setting.value);
    // Agents and Marathon also accept the plain address of one master instead of a ZooKeeper URL. Skip such a value,
    // because it involves no ZooKeeper.
    let is_single_master = !is_master && !value.contains("zk:") && !value.contains([',', '/']);
    if value.starts_with("file://") || value.starts_with('/') || is_single_master || value.is_empty() {
        return None;
    }
    match zk_url::parse(&value)? {
        Ok(url) => Some(ZooKeeperClient {
            host,
            name,
            is_master,
            setting,
            url,
        }),
        Err(error) => {
            let message = format!(
                "invalid ZooKeeper address `{value}` (set by {}): {error}",
                setting.source
            );
            cx.report(finding(&ZK_URL_FORM, host, setting.id, message).hint("write `zk://HOST:PORT,HOST:PORT/PATH`"));
            None
        }
    }
}

/// Hint that explains how to keep a ZooKeeper password off the command line. The hint applies only to flags that accept
/// a `file://` value.
const PASSWORD_FILE_HINT: &str = "write the address to a file with mode 0400, and set the flag to `file:///PATH`";

fn report_visible_password(
    cx: &LintCx<'_>,
    host: &LintHost<'_>,
    daemon: &str,
    password: &str,
    setting: &Setting<'_>,
    hint: &str,
) {
    let message = format!(
        "the command line of {daemon} shows {password} (set by {})",
        setting.source
    );
    cx.report(finding(&ZK_PASSWORD_SHOWN, host, setting.id, message).hint(hint));
}

fn check_marathon_passwords(cx: &LintCx<'_>, host: &LintHost<'_>, marathon: &MarathonConfig<'_>) {
    for flag in ["master", "zk"] {
        let setting = marathon.get_from_command_line(host, flag);
        if let Some(setting) = setting.filter(|setting| zk_url::has_password(&setting.value)) {
            let hint = format!(
                "use Marathon 1.4 or later, whose packages pass flags as variables, or set `MARATHON_{}` in the environment of \
                 Marathon",
                flag.to_uppercase()
            );
            report_visible_password(cx, host, "Marathon", "the ZooKeeper password", &setting, &hint);
        }
    }
    if let Some(setting) = marathon.get_from_command_line(host, "http_credentials") {
        let hint = "set `MESOSPHERE_HTTP_CREDENTIALS` in the environment of Marathon instead";
        report_visible_password(cx, host, "Marathon", "the password of its API", &setting, hint);
    }
}

fn check_chronos_passwords(cx: &LintCx<'_>, host: &LintHost<'_>) {
    let is_secret = |name: &str| facts::<Chronos>().any(|flag| flag.name() == name && flag.form() == Form::Secret);
    let proc_hint = "Chronos has no other way to read it: if people log in or tasks run on this host, mount `/proc` with \
                     `hidepid=2` and allow the lint";
    for setting in read_chronos_flags(host) {
        let (password, hint) = match setting.name.as_str() {
            "master" if zk_url::has_password(&setting.value) => {
                ("the ZooKeeper password".to_owned(), PASSWORD_FILE_HINT)
            }
            "zk_auth" => ("the ZooKeeper password".to_owned(), proc_hint),
            name if is_secret(name) => (format!("the secret `--{name}`"), proc_hint),
            _ => continue,
        };
        report_visible_password(cx, host, "Chronos", &password, &setting, hint);
    }
}

/// Reports flags that name a Mesos master where they need a ZooKeeper server.
fn check_ports(cx: &LintCx<'_>) {
    let mut masters = BTreeSet::new();
    for host in cx.hosts() {
        let port = read_mesos(host, Daemon::Master).and_then(|master| master.port());
        let names = host.view().addr().ok().into_iter().chain([host.name().as_str()]);
        masters.extend(names.filter_map(|name| Some(format!("{name}:{}", port?))));
    }
    for host in cx.hosts() {
        let daemons = Daemon::BOTH.into_iter().filter_map(|daemon| read_mesos(host, daemon));
        let addresses = daemons.filter_map(|mesos| mesos.zk_setting().cloned());
        let mut settings: Vec<_> = addresses.map(|setting| (setting, &ZK_WRONG_PORT)).collect();
        for framework in read_frameworks(host) {
            // A framework runs without the masters, but not without its state.
            let flags = [
                ("master", &FRAMEWORK_UNREGISTERED),
                ("zk", &ZK_WRONG_PORT),
                ("zk_hosts", &ZK_WRONG_PORT),
            ];
            settings.extend(
                flags
                    .into_iter()
                    .filter_map(|(flag, lint)| Some((framework.get(flag)?.clone(), lint))),
            );
        }
        for (setting, lint) in settings {
            let setting = setting.resolve_file_url(host);
            let value = zk_url::strip_login(&setting.value);
            let list = value
                .strip_prefix("zk://")
                .or((setting.name == "zk_hosts").then_some(&value));
            let mut servers = list.into_iter().flat_map(|list| list.split([',', '/']));
            if let Some(server) = servers.find(|server| masters.contains(*server)) {
                let message = format!(
                    "{server} is a Mesos master, not a ZooKeeper server (set by {})",
                    setting.source
                );
                let hint = "use the client port of ZooKeeper, which is 2181 by default";
                cx.report(finding(lint, host, setting.id, message).hint(hint));
            }
        }
    }
}

/// Reports agents and Marathon instances that look for Mesos under a ZooKeeper path that no master uses. Masters may
/// belong to different clusters, so a master is reported only if its path is another master's path plus a trailing
/// slash.
fn check_zookeeper_paths(cx: &LintCx<'_>, clients: &[ZooKeeperClient<'_, '_>]) {
    let mut master_paths: BTreeMap<&str, BTreeSet<&str>> = BTreeMap::new();
    for master in clients
        .iter()
        .filter(|client| client.is_master && !client.url.is_loopback())
    {
        for server in &master.url.servers {
            master_paths.entry(server).or_default().insert(&master.url.path);
        }
    }
    let differs_by_slash =
        |one: &str, other: &str| one != other && one.trim_end_matches('/') == other.trim_end_matches('/');
    for client in clients {
        let mut paths_by_server = client
            .url
            .servers
            .iter()
            .filter_map(|server| master_paths.get(server.as_str()));
        let Some(paths) = paths_by_server.next() else { continue };
        let path = client.url.path.as_str();
        let expected = match client.is_master {
            // For a master, report only a stray trailing slash, such as `/mesos/` when another master uses `/mesos`.
            // Any other difference may mean that the masters belong to different clusters.
            true => paths
                .iter()
                .find(|other| differs_by_slash(path, other) && path.ends_with('/')),
            false if paths.contains(path) => None,
            false => paths.first(),
        };
        if let Some(expected) = expected {
            let message = format!(
                "{} uses the ZooKeeper path `{path}` (set by {}), but the masters use `{expected}`",
                client.name, client.setting.source
            );
            cx.report(
                finding(
                    client.lint_or_warning(&ZK_PATH_MISMATCH),
                    client.host,
                    client.setting.id,
                    message,
                )
                .hint("use the same path everywhere, including any trailing slash"),
            );
        }
    }
}

/// Reports daemons whose ZooKeeper server list differs from the most common list in their cluster.
fn check_server_lists(cx: &LintCx<'_>, clients: &[ZooKeeperClient<'_, '_>]) {
    // Treat clients as one cluster if they share a ZooKeeper server and use the same path. For each pair of server and
    // path, count how many clients use each list of servers.
    let mut lists: BTreeMap<(&str, &str), BTreeMap<&BTreeSet<String>, usize>> = BTreeMap::new();
    for client in clients.iter().filter(|client| !client.url.is_loopback()) {
        for server in &client.url.servers {
            let counts = lists
                .entry((server, client.url.path.trim_end_matches('/')))
                .or_default();
            *counts.entry(&client.url.servers).or_default() += 1;
        }
    }
    let rank = |(list, count): &(&BTreeSet<String>, usize)| (*count, list.len());
    let most_common: BTreeMap<(&str, &str), (&BTreeSet<String>, usize)> = lists
        .into_iter()
        .filter_map(|(key, lists)| Some((key, lists.into_iter().max_by_key(rank)?)))
        .collect_tree();
    for client in clients {
        let path = client.url.path.trim_end_matches('/');
        let candidates = client
            .url
            .servers
            .iter()
            .filter_map(|server| most_common.get(&(server.as_str(), path)));
        if let Some((expected, _)) = candidates.max_by_key(|candidate| rank(candidate))
            && *expected != &client.url.servers
        {
            let join = |servers: &BTreeSet<String>| servers.iter().map(String::as_str).collect::<Vec<_>>().join(",");
            let message = format!(
                "{} uses the ZooKeeper servers {} (set by {}), but other daemons of the cluster use {}",
                client.name,
                join(&client.url.servers),
                client.setting.source,
                join(expected)
            );
            cx.report(
                finding(&ZK_SERVERS_DIFFER, client.host, client.setting.id, message)
                    .hint("use the same servers everywhere"),
            );
        }
    }
}

/// Reports daemons whose list of ZooKeeper servers omits a voting server of the declared ensemble.
fn check_missing_ensemble_servers(cx: &LintCx<'_>, clients: &[ZooKeeperClient<'_, '_>]) {
    let addresses = cx
        .hosts()
        .iter()
        .filter_map(|host| Some((host.name().as_str(), host.view().addr().ok()?)));
    let addresses: BTreeMap<&str, &str> = addresses.collect_tree();
    let resolve = |name: &str| addresses.get(name).map_or(name, |address| *address).to_owned();
    let mut ensembles: BTreeSet<BTreeSet<String>> = BTreeSet::new();
    for host in cx.hosts() {
        for config in zoo_cfg::read_configs(host).filter(|config| config.voter_count() > 1) {
            let voters = config.servers.iter().filter(|server| !server.is_observer);
            let address = |server: &zoo_cfg::Server<'_>| match (server.address, host.view().addr()) {
                ("0.0.0.0" | "::", Ok(own)) => own.to_owned(),
                (other, _) => resolve(other),
            };
            ensembles.insert(voters.map(address).collect_tree());
        }
    }
    for client in clients {
        let servers = client.url.servers.iter().filter_map(|server| server.rsplit_once(':'));
        let servers: BTreeSet<String> = servers.map(|(host, _)| resolve(host)).collect_tree();
        let ensemble = ensembles.iter().find(|ensemble| !ensemble.is_disjoint(&servers));
        let missing: Vec<&str> = ensemble
            .into_iter()
            .flat_map(|ensemble| ensemble.difference(&servers))
            .map(String::as_str)
            .collect();
        if !missing.is_empty() {
            let message = format!(
                "the ZooKeeper address of {} lacks {}, which the ensemble contains (set by {})",
                client.name,
                missing.join(", "),
                client.setting.source
            );
            cx.report(
                finding(&ZK_SERVERS_DIFFER, client.host, client.setting.id, message)
                    .hint("list every voting server, or remove `.zookeeper(…)` so that the role generates the list"),
            );
        }
    }
}

fn check_missing_local_zookeeper(cx: &LintCx<'_>, clients: &[ZooKeeperClient<'_, '_>]) {
    for client in clients {
        // The ZooKeeper address comes either from the definition or from the Mesos package's default, `localhost`. Rely
        // on that default only if the definition installs the package. Otherwise the address on the host is unknown.
        let is_declared =
            client.setting.id.is_some() || release::find_installed_package(client.host, &["mesos"]).is_some();
        if client.url.is_loopback() && is_declared && has_several_machines(cx) && !has_zookeeper(client.host) {
            let message = format!(
                "{} looks for ZooKeeper on its own host, which has none (set by {})",
                client.name, client.setting.source
            );
            cx.report(
                finding(
                    client.lint_or_warning(&ZK_LOCALHOST),
                    client.host,
                    client.setting.id,
                    message,
                )
                .hint("list the servers of the ensemble: `zk://HOST:2181,HOST:2181/mesos`"),
            );
        }
    }
}

fn has_zookeeper(host: &LintHost<'_>) -> bool {
    let packages = ["zookeeper", "zookeeperd", "zookeeper-server", "mesosphere-zookeeper"];
    let services = ["zookeeper", "zookeeper-server"];
    zoo_cfg::read_configs(host).next().is_some()
        || release::find_installed_package(host, &packages).is_some()
        || services.iter().any(|name| host.get::<Service>(name).is_some())
}

fn check_single_zookeeper_server(cx: &LintCx<'_>, clients: &[ZooKeeperClient<'_, '_>]) {
    let mut clusters: BTreeMap<(&BTreeSet<String>, &str), Vec<&ZooKeeperClient<'_, '_>>> = BTreeMap::new();
    for master in clients
        .iter()
        .filter(|client| client.is_master && !client.url.is_loopback())
    {
        clusters
            .entry((&master.url.servers, &master.url.path))
            .or_default()
            .push(master);
    }
    for ((servers, _), masters) in clusters {
        if let (1, 3.., Some(server)) = (servers.len(), masters.len(), servers.first()) {
            let message = format!(
                "{} masters depend on the single ZooKeeper server {server}",
                masters.len()
            );
            let finding = ZK_ONE_SERVER
                .finding(message)
                .hint("run three or five ZooKeeper servers, and list all of them");
            cx.report(add_host_locations(finding, masters.iter().map(|master| master.host)));
        }
    }
}
