//! Lints that check whether the Mesos masters can connect to schedulers such as Marathon. A scheduler advertises its
//! address to the masters, which then open connections to that address.

use super::read::commands::read_commands;
use super::read::firewall::Firewall;
use super::read::listeners::read_listeners;
use super::read::marathon::read_marathon;
use super::read::mesos::{Daemon, read_mesos};
use super::read::release;
use super::read::shell::parse_variables;
use super::{FRAMEWORK_UNREGISTERED, finding, has_several_machines};
use crate::kinds::Service;
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use std::ops::RangeInclusive;

lints! {
    LOOPBACK_HOST_NAME = Error "loopback-host-name": "a Mesos daemon advertises a loopback address, because `/etc/hosts` maps the host name to that address";
    FIREWALL_BLOCKS = Warning "firewall-blocks": "a firewall drops connections that Mesos needs";
}

lint_rule!(check_scheduler_reachability => [&LOOPBACK_HOST_NAME, &FIREWALL_BLOCKS]);

/// Range from which Linux chooses a port if a program does not request a specific one.
const EPHEMERAL_PORTS: RangeInclusive<u16> = 32_768..=60_999;

fn check_scheduler_reachability(cx: &LintCx<'_>) {
    if !has_several_machines(cx) {
        return;
    }
    for host in cx.hosts() {
        check_loopback_host_name(cx, host);
        check_firewall(cx, host);
    }
}

/// Returns the names of the Mesos schedulers that run on a host: Marathon, Chronos, both or neither.
fn scheduler_names(host: &LintHost<'_>) -> Vec<&'static str> {
    let has_chronos = match host.get::<Service>("chronos") {
        Some(service) => service.is_running() == Some(true),
        None => release::find_installed_package(host, &["chronos"]).is_some(),
    };
    let marathon = read_marathon(host).map(|_| "Marathon");
    marathon.into_iter().chain(has_chronos.then_some("Chronos")).collect()
}

/// Returns the first value that any of the host's declared files assigns to the variable `name`. A typical file is
/// `/etc/default/marathon`.
fn find_variable(host: &LintHost<'_>, name: &str) -> Option<String> {
    let files = host.files().iter().filter(|file| file.text.contains(name));
    files
        .flat_map(|file| parse_variables(&file.text))
        // Match both `NAME=VALUE` and the form in systemd units, `Environment=NAME=VALUE`.
        .find_map(|variable| match variable.value.split_once('=') {
            _ if variable.name == name => Some(variable.value.clone()),
            Some((inner, value)) if variable.name == "Environment" && inner == name => Some(value.to_owned()),
            _ => None,
        })
}

fn check_loopback_host_name(cx: &LintCx<'_>, host: &LintHost<'_>) {
    let Some(file) = host.file("/etc/hosts") else { return };
    let own_name = host.name().as_str();
    let is_own = |name: &str| name == own_name || name.split('.').next() == own_name.split('.').next();
    // Find the first line of `/etc/hosts` that contains the host's own name, because the resolver uses that line.
    let entry = file.text.lines().enumerate().find_map(|(index, line)| {
        let mut words = line.split('#').next()?.split_whitespace();
        let address = words.next()?;
        words.any(is_own).then_some((index + 1, address))
    });
    let Some((line, address)) = entry.filter(|(_, address)| address.starts_with("127.") || *address == "::1") else {
        return;
    };
    let has_address = |daemon: &Daemon| {
        let flags = ["ip", "advertise_ip", "ip_discovery_command"];
        read_mesos(host, *daemon).is_none_or(|mesos| flags.iter().any(|flag| mesos.get(flag).is_some()))
    };
    let daemons = Daemon::BOTH.into_iter().filter(|daemon| !has_address(daemon));
    let mut names: Vec<_> = daemons
        .map(|daemon| (format!("the Mesos {daemon}"), &LOOPBACK_HOST_NAME))
        .collect();
    if find_variable(host, "LIBPROCESS_IP").is_none() && find_variable(host, "LIBPROCESS_ADVERTISE_IP").is_none() {
        let schedulers = scheduler_names(host).into_iter();
        names.extend(schedulers.map(|name| (name.to_owned(), &FRAMEWORK_UNREGISTERED)));
    }
    for (name, lint) in names {
        let message = format!(
            "{name} tells other hosts the address {address}, because line {line} of {} gives it to `{own_name}`",
            file.path
        );
        cx.report(finding(lint, host, Some(file.id), message).hint(
            "map the host name to an address that the other hosts can reach, or set `LIBPROCESS_IP` in the \
             environment of the daemon",
        ));
    }
}

fn check_firewall(cx: &LintCx<'_>, host: &LintHost<'_>) {
    // Check the ports against each of the host's firewalls separately, because any one firewall can block a connection.
    let commands = read_commands(host);
    let firewalls = [
        Firewall::read_iptables_and_ufw(host, &commands),
        Firewall::read_firewalld(host, &commands),
    ];
    for firewall in firewalls.iter().flatten() {
        check_blocked_ports(cx, host, firewall);
    }
}

fn check_blocked_ports(cx: &LintCx<'_>, host: &LintHost<'_>, firewall: &Firewall<'_>) {
    let mut blocked: Vec<(String, &str)> = Vec::new();
    for listener in read_listeners(host) {
        let is_needed = listener.description.starts_with("the Mesos")
            || listener.description.starts_with("ZooKeeper") && !listener.description.contains("AdminServer");
        if is_needed && !firewall.allows_ports(&listener.ports) {
            let ports = format!("port {} of {}", listener.ports.start(), listener.description);
            blocked.push((ports, "open the port for the hosts of the cluster"));
        }
    }
    let port = find_variable(host, "LIBPROCESS_PORT").and_then(|port| port.trim().parse::<u16>().ok());
    for scheduler in scheduler_names(host) {
        let ports = port.map_or(EPHEMERAL_PORTS, |port| port..=port);
        if !firewall.allows_ports(&ports) {
            let name = match port {
                Some(port) => format!("port {port}, on which {scheduler} listens for the Mesos masters"),
                None => format!("the random port on which {scheduler} listens for the Mesos masters"),
            };
            blocked.push((
                name,
                "set `LIBPROCESS_PORT` in the environment of the scheduler, and open that port",
            ));
        }
    }
    for (ports, hint) in blocked {
        let message = format!("the firewall drops connections to {ports}");
        cx.report(finding(&FIREWALL_BLOCKS, host, Some(firewall.id), message).hint(hint));
    }
}
