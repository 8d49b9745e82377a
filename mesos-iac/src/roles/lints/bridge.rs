//! Lints for the bridge that generates HAProxy's configuration from Marathon's apps.

use super::finding;
use super::read::commands::{CommandRunner, read_commands};
use super::read::listeners::read_listeners;
use crate::bridge::{BridgeConfig, HostNames, Options, Routing, own_host_name, parse_labels};
use crate::lint::{Finding, LintCx, LintHost};
use crate::lint_rule;
use crate::model::DeployedWorkload;
use crate::roles::Version;
use crate::roles::haproxy::BRIDGE_CONFIG;
use crate::roles::marathon::MarathonApi;
use mesos_iac_core::__private::CollectTree as _;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};

lints! {
    MARATHONS_COMMENT = Warning "marathons-comment": "the script `haproxy-marathon-bridge` treats the words of a comment as Marathon addresses";
    CONFIG_TRUNCATED_BY_REDIRECT = Warning "config-truncated-by-redirect": "a job empties HAProxy's configuration before it writes the new one";
    SUDO_IN_CRON = Warning "sudo-in-cron": "a cron job uses `sudo`, which may need a terminal";
    POLLING_BRIDGE = Warning "polling-bridge": "HAProxy only polls Marathon, so a release can leave an app unreachable for seconds";
    SERVICE_PORT_TWICE = Warning "service-port-twice": "two apps have the same service port, and HAProxy serves only one of them";
    HOST_NAME_TWICE = Warning "host-name-twice": "two apps request the same host name, and HAProxy serves at most one of them";
    UNSERVED_PORT = Warning "unserved-port": "no HAProxy can listen on the service port of an app";
    IGNORED_LABEL = Warning "ignored-label": "an app has a label of marathon-lb that the bridge does not support";
}

lint_rule!(check_bridge_commands => [&MARATHONS_COMMENT, &CONFIG_TRUNCATED_BY_REDIRECT, &SUDO_IN_CRON]);
lint_rule!(check_app_conflicts => [&SERVICE_PORT_TWICE, &HOST_NAME_TWICE, &UNSERVED_PORT, &IGNORED_LABEL]);
lint_rule!(check_polling => [&POLLING_BRIDGE]);

fn check_polling(cx: &LintCx<'_>) {
    let mut marathons = cx.hosts().iter().flat_map(LintHost::endpoints::<MarathonApi>);
    let has_apps = cx.deployments().iter().any(|one| one.scheduler == "marathon");
    if !has_apps || !marathons.any(|api| api.version >= Version::new(0, 9, 0)) {
        return;
    }

    for host in cx.hosts() {
        if let Some(file) = host.file(BRIDGE_CONFIG)
            && BridgeConfig::parse(&file.text).is_ok_and(|(_, options)| options.follow.is_none())
        {
            let message = "after a release of an app, HAProxy can have only ended tasks until it polls Marathon again";
            let hint = "add `.follow_events()` to the role `HaProxy`";
            cx.report(finding(&POLLING_BRIDGE, host, Some(file.id), message).hint(hint));
        }
    }
}

fn check_bridge_commands(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        check_marathon_list_comments(cx, host);
        for command in read_commands(host) {
            let redirect_target = command.words.windows(2).find_map(|pair| match pair {
                [operator, target] if matches!(operator.as_str(), ">" | "1>" | ">|") => Some(target),
                _ => None,
            });
            if let Some(target) = redirect_target
                && target.starts_with("/etc/haproxy/")
                && target.ends_with("/haproxy.cfg")
            {
                let message = format!("{} empties {target} before it writes the new content", command.location);
                cx.report(
                    finding(&CONFIG_TRUNCATED_BY_REDIRECT, host, Some(command.id), message)
                        .hint("write to another file, check it with `haproxy -c -f`, and move it into place"),
                );
            }
            if command.runner == CommandRunner::Cron && command.words.iter().any(|word| word == "sudo") {
                let message = format!("{} uses `sudo`, which may need a terminal", command.location);
                cx.report(
                    finding(&SUDO_IN_CRON, host, Some(command.id), message)
                        .hint("remove `sudo`, and set the user that the job runs as"),
                );
            }
        }
    }
}

fn check_marathon_list_comments(cx: &LintCx<'_>, host: &LintHost<'_>) {
    if let Some(file) = host.file("/etc/haproxy-marathon-bridge/marathons")
        && let Some(index) = file.text.lines().position(|line| line.contains('#'))
    {
        let message = format!(
            "line {} of {} has a comment, whose words the bridge treats as Marathon addresses",
            index + 1,
            file.path
        );
        cx.report(
            finding(&MARATHONS_COMMENT, host, Some(file.id), message)
                .hint("write one `HOST:PORT` per line and nothing else"),
        );
    }
}

/// Reports apps that HAProxy will not serve, because their service port or host name conflicts with another app's.
/// Without this lint, users would see these conflicts only in the bridge's log on a host.
fn check_app_conflicts(cx: &LintCx<'_>) {
    let mut bridges: Vec<Bridge> = cx.hosts().iter().filter_map(read_bridge).collect();
    bridges.dedup();
    let (mut lowest_ports, mut domains) = (BTreeSet::new(), BTreeSet::new());
    for (bridge, _) in &bridges {
        match &bridge.routing {
            Routing::Ports { lowest } => drop(lowest_ports.insert(*lowest)),
            Routing::HostNames { domain, .. } => drop(domains.insert(domain)),
        }
    }
    let deployments = cx
        .deployments()
        .iter()
        .filter(|deployment| deployment.scheduler == "marathon");
    let mut apps: Vec<App<'_>> = deployments
        .flat_map(|deployment| &deployment.workloads)
        .map(App::new)
        .collect();
    apps.sort_by(|one, other| one.joined_path.cmp(&other.joined_path));
    if let Some(lowest) = lowest_ports.first() {
        check_service_port_conflicts(cx, &apps, *lowest);
    }
    let json: Vec<&Value> = apps.iter().map(|app| &app.workload.json).collect();
    let labels =
        parse_labels(&json!({ "apps": json }).to_string()).map_or_else(|_| HostNames::new(), |(names, _)| names);
    for domain in domains {
        check_host_name_conflicts(cx, &apps, &labels, domain);
    }

    for app in &apps {
        check_ports(cx, app, &bridges);
        check_labels(cx, app, &bridges);
    }
}

type Bridge = (BridgeConfig, Options);

/// Reads the bridge of a host. The ports of its daemons count as reserved, because the bridge finds them in use.
fn read_bridge(host: &LintHost<'_>) -> Option<Bridge> {
    let (mut bridge, options) = BridgeConfig::parse(&host.file(BRIDGE_CONFIG)?.text).ok()?;
    bridge
        .reserved_ports
        .extend(read_listeners(host).into_iter().flat_map(|listener| listener.ports));
    Some((bridge, options))
}

fn check_ports(cx: &LintCx<'_>, app: &App<'_>, bridges: &[Bridge]) {
    for (index, port) in app
        .ports
        .iter()
        .enumerate()
        .filter_map(|(index, port)| Some((index, (*port)?)))
    {
        let obstacle = |(bridge, _): &Bridge| match bridge.routing {
            Routing::Ports { .. } if bridge.reserved_ports.contains(&port) => {
                Some("reserved or in use on its hosts".to_owned())
            }
            Routing::Ports { lowest } if port < lowest => Some(format!("below its `.lowest_port({lowest})`")),
            _ => None,
        };
        let responsible = bridges
            .iter()
            .filter(|(_, options)| selects_port(options, &app.workload.json, index));
        let obstacles: Option<Vec<String>> = responsible.map(obstacle).collect();

        if let Some(reason) = obstacles.unwrap_or_default().first() {
            let finding = UNSERVED_PORT
                .finding(format!(
                    "HAProxy skips port {port} of app `{}`, which is {reason}",
                    app.workload.name
                ))
                .hint(format!(
                    "choose another service port, or set the label `HAPROXY_{index}_ENABLED` to `false`"
                ));
            cx.report(add_app_locations(finding, &[app]));
        }
    }
}

fn check_labels(cx: &LintCx<'_>, app: &App<'_>, bridges: &[Bridge]) {
    let json = &app.workload.json;
    let serves_app = |(_, options): &Bridge| (0..app.ports.len()).any(|index| selects_port(options, json, index));
    let is_ignored = |name: &&str| match name.split('_').collect::<Vec<_>>()[..] {
        ["HAPROXY", index, "VHOST" | "ENABLED" | "GROUP"] => index.parse::<usize>().is_err(),
        ["HAPROXY", ..] => *name != "HAPROXY_GROUP",
        _ => false,
    };
    let names = json["labels"]
        .as_object()
        .into_iter()
        .flatten()
        .map(|(name, _)| name.as_str());
    let ignored: Vec<&str> = names.filter(is_ignored).collect();

    if !ignored.is_empty() && bridges.iter().any(serves_app) {
        let finding = IGNORED_LABEL
            .finding(format!(
                "HAProxy serves app `{}` to everyone, and ignores {}",
                app.workload.name,
                ignored.join(", ")
            ))
            .hint("remove these labels; logins, paths and TLS need the app itself, or a proxy in front of HAProxy");
        cx.report(add_app_locations(finding, &[app]));
    }
}

struct App<'c> {
    workload: &'c DeployedWorkload,
    /// Path of the app with `_` instead of `/`. The bridge identifies apps by this form of the path.
    joined_path: String,
    /// Service ports of the app. An item is `None` if Marathon chooses the port number, or if HAProxy does not serve
    /// the port.
    ports: Vec<Option<u16>>,
}

impl<'c> App<'c> {
    fn new(workload: &'c DeployedWorkload) -> Self {
        let mut ports = service_ports(&workload.json);
        for (index, port) in ports.iter_mut().enumerate() {
            if !is_port_enabled(&workload.json, index) {
                *port = None;
            }
        }
        Self {
            workload,
            joined_path: workload.name.trim_start_matches('/').replace('/', "_"),
            ports,
        }
    }
}

fn selects_port(options: &Options, app: &Value, index: usize) -> bool {
    options.selects_port(index, |name| app["labels"][name].as_str())
}

/// Returns whether the app's labels allow HAProxy to serve the service port at `index`.
fn is_port_enabled(app: &Value, index: usize) -> bool {
    selects_port(&Options::default(), app, index)
}

fn service_ports(app: &Value) -> Vec<Option<u16>> {
    let number = |port: Option<&Value>| {
        let port = u16::try_from(port?.as_u64()?).ok()?;
        (port != 0).then_some(port)
    };
    // HAProxy cannot serve UDP ports.
    let is_tcp = |port: &Value| port["protocol"] != "udp";
    let list = |pointer: &str| app.pointer(pointer).and_then(Value::as_array);
    if let Some(mappings) = list("/container/portMappings").or_else(|| list("/container/docker/portMappings")) {
        return mappings
            .iter()
            .map(|mapping| number(mapping.get("servicePort")).filter(|_| is_tcp(mapping)))
            .collect();
    }
    if let Some(ports) = list("/portDefinitions") {
        let number = |port: &Value| number(port.get("port")).filter(|_| is_tcp(port));
        return ports.iter().map(number).collect();
    }
    match list("/ports") {
        Some(ports) => ports.iter().map(|port| number(Some(port))).collect(),
        // If an app declares no ports, Marathon gives it one port and chooses the number.
        None => vec![None],
    }
}

fn check_service_port_conflicts(cx: &LintCx<'_>, apps: &[App<'_>], lowest: u16) {
    let mut owners: BTreeMap<u16, &App<'_>> = BTreeMap::new();
    for app in apps {
        for port in app.ports.iter().flatten().filter(|port| **port >= lowest) {
            let Some(owner) = owners.get(port) else {
                owners.insert(*port, app);
                continue;
            };
            let message = match owner.workload.name == app.workload.name {
                true => format!(
                    "app `{}` has the service port {port} twice, and HAProxy serves only the first",
                    app.workload.name
                ),
                false => format!(
                    "apps `{}` and `{}` have the same service port {port}, and HAProxy serves only one of them",
                    owner.workload.name, app.workload.name
                ),
            };
            let finding = SERVICE_PORT_TWICE
                .finding(message)
                .hint("give each app a different service port");
            cx.report(add_app_locations(finding, &[owner, app]));
        }
    }
}

fn check_host_name_conflicts(cx: &LintCx<'_>, apps: &[App<'_>], labels: &HostNames, domain: &str) {
    let mut names_by_path: BTreeMap<String, &App<'_>> = BTreeMap::new();
    let mut names_by_label: BTreeMap<&str, Vec<&App<'_>>> = BTreeMap::new();
    for app in apps {
        let labels = labels.get(&app.joined_path);
        for index in (0..app.ports.len()).filter(|index| is_port_enabled(&app.workload.json, *index)) {
            match labels.and_then(|labels| labels.get(&index)) {
                Some(names) => {
                    for name in names {
                        let claimants = names_by_label.entry(name).or_default();
                        if claimants.last().is_none_or(|last| last.joined_path != app.joined_path) {
                            claimants.push(app);
                        }
                    }
                }
                None if index == 0 => {
                    names_by_path.extend(own_host_name(&app.joined_path, domain).map(|name| (name, app)));
                }
                None => {}
            }
        }
    }
    for (name, claimants) in names_by_label {
        let list: Vec<String> = claimants.iter().map(|app| format!("`{}`", app.workload.name)).collect();
        let list = list.join(" and ");
        let (message, owner) = match names_by_path.get(name) {
            Some(owner) if claimants.iter().any(|app| app.joined_path != owner.joined_path) => (
                format!(
                    "host name {name} is the default name of app `{}`, but is also requested by labels of \
                     {list}",
                    owner.workload.name
                ),
                Some(*owner),
            ),
            None if claimants.len() > 1 => (
                format!("host name {name} is requested by labels of {list}, so a new HAProxy gives it to none of them"),
                None,
            ),
            _ => continue,
        };
        let finding = HOST_NAME_TWICE
            .finding(message)
            .hint("give each of these apps a different host name; the bridge cannot route by path");
        let apps: Vec<_> = owner.into_iter().chain(claimants).collect();
        cx.report(add_app_locations(finding, &apps));
    }
}

/// Adds to a finding the source location at which each app is declared.
fn add_app_locations(finding: Finding, apps: &[&App<'_>]) -> Finding {
    let locations: BTreeSet<_> = apps.iter().map(|app| &app.workload.at).collect_tree();
    locations
        .into_iter()
        .fold(finding, |finding, location| finding.at("declared", location.clone()))
}
