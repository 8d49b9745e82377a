use super::finding;
use super::read::listeners::{Listener, read_listeners};
use super::read::mesos::{Daemon, read_mesos};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::roles::mesos::{AgentResource, Resources, Value};
use std::collections::HashMap;
use std::ops::RangeInclusive;

lints! {
    PORT_CLASH = Error "port-clash": "two daemons on one host listen on the same port";
    PORT_AMONG_TASKS = Warning "port-among-tasks": "a daemon listens on a port that the Mesos agent offers to tasks";
}

lint_rule!(check_ports => [&PORT_CLASH, &PORT_AMONG_TASKS]);

/// Ports that a Mesos agent offers to tasks by default.
const DEFAULT_TASK_PORTS: RangeInclusive<u16> = 31_000..=32_000;

fn check_ports(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        let listeners = read_listeners(host);
        check_port_conflicts(cx, host, &listeners);
        let task_ports = task_ports(host);
        for listener in &listeners {
            let overlaps = |range: &&RangeInclusive<u16>| overlap(&listener.ports, range).is_some();
            if let Some(range) = task_ports.iter().find(overlaps) {
                let message = format!(
                    "{} uses {}, but the Mesos agent offers {}-{} to tasks",
                    listener.description,
                    format_ports(&listener.ports),
                    range.start(),
                    range.end()
                );
                cx.report(
                    finding(&PORT_AMONG_TASKS, host, listener.id, message)
                        .hint("use another port, or exclude this port from the resources of the Mesos agent"),
                );
            }
        }
    }
}

/// Reports daemons on a host that listen on the same port.
///
/// Two listeners conflict only if they have the same address, or if one listens on all addresses. To avoid comparing
/// all pairs, the function sorts the listeners by their first port. It then needs to remember only one earlier listener
/// for each address: the one whose port range ends highest.
fn check_port_conflicts(cx: &LintCx<'_>, host: &LintHost<'_>, listeners: &[Listener<'_>]) {
    let mut listeners: Vec<&Listener<'_>> = listeners.iter().collect();
    listeners.sort_by_key(|listener| *listener.ports.start());
    let mut highest_by_address: HashMap<Option<&str>, &Listener<'_>> = HashMap::new();
    let mut highest: Option<&Listener<'_>> = None;
    let is_higher = |one: &Listener<'_>, other: &Listener<'_>| one.ports.end() > other.ports.end();
    for listener in listeners {
        let address = listener.address.as_deref();
        let candidates = match address {
            // The wildcard address (`None`) overlaps with every address. So compare with `highest`: of all earlier
            // listeners on any address, its port range ends highest.
            None => [highest, None],
            Some(_) => [
                highest_by_address.get(&address).copied(),
                highest_by_address.get(&None).copied(),
            ],
        };
        let clash = candidates
            .into_iter()
            .flatten()
            .find_map(|other| Some((other, overlap(&other.ports, &listener.ports)?)));
        if let Some((other, ports)) = clash {
            let verb = if ports.start() == ports.end() { "is" } else { "are" };
            let message = format!(
                "{} {verb} used by {} and {}",
                format_ports(&ports),
                other.description,
                listener.description
            );
            cx.report(
                finding(&PORT_CLASH, host, listener.id.or(other.id), message)
                    .hint("move one of the programs to another port or another host"),
            );
        }
        let highest_on_address = highest_by_address.entry(address).or_insert(listener);
        if is_higher(listener, highest_on_address) {
            *highest_on_address = listener;
        }
        if highest.is_none_or(|highest| is_higher(listener, highest)) {
            highest = Some(listener);
        }
    }
}

fn overlap(one: &RangeInclusive<u16>, other: &RangeInclusive<u16>) -> Option<RangeInclusive<u16>> {
    let (start, end) = (*one.start().max(other.start()), *one.end().min(other.end()));
    (start <= end).then_some(start..=end)
}

fn format_ports(ports: &RangeInclusive<u16>) -> String {
    match ports.start() == ports.end() {
        true => format!("port {}", ports.start()),
        false => format!("ports {}-{}", ports.start(), ports.end()),
    }
}

/// Returns the ports that the host's Mesos agent offers to tasks.
fn task_ports(host: &LintHost<'_>) -> Vec<RangeInclusive<u16>> {
    let Some(agent) = read_mesos(host, Daemon::Agent) else {
        return Vec::new();
    };
    let Some(setting) = agent.get("resources") else {
        return vec![DEFAULT_TASK_PORTS];
    };
    // Parsing fails if the value is invalid or refers to a file on the host. Either way the ports are unknown, so
    // return an empty list. The lint `resource-grammar` reports invalid values.
    let Ok(resources) = setting.value.parse::<Resources>() else {
        return Vec::new();
    };
    let mut ports = resources
        .iter()
        .filter(|resource| resource.name() == "ports")
        .peekable();
    if ports.peek().is_none() {
        return vec![DEFAULT_TASK_PORTS];
    }
    ports
        .filter_map(AgentResource::value)
        .flat_map(|value| match value {
            Value::Ranges(ranges) => ranges.as_slice(),
            _ => &[],
        })
        .filter_map(|(from, to)| Some(u16::try_from(*from).ok()?..=u16::try_from(*to).unwrap_or(u16::MAX)))
        .collect()
}
