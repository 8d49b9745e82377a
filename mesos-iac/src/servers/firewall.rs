//! A firewall whose rules follow from the endpoints of the cluster.

use super::checks::{check_line, is_debian, parse_network};
use super::endpoints::{Clients, Exporter, Port};
use super::ssh::{self, SshHardening};
use crate::lint::{Level, Lint, LintCx};
use crate::lint_rule;
use crate::prelude::*;
use std::net::IpAddr;

/// Settings of [`Firewall`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.firewall")]
pub struct FirewallSettings {
    /// Further rules in the syntax of nftables. They come before the rules of the roles.
    #[attr(default = [])]
    rules: Vec<String>,
}

/// Blocks all incoming connections, except those to the [`Port`]s and [`Exporter`]s that the roles of the host expose.
///
/// If no role exposes the service `ssh`, the firewall opens the ports of [`SshSettings`](super::SshSettings). A run
/// fails before it changes the rules if no program listens on any of these ports. ICMP, replies and the loopback
/// interface stay open. Outgoing and forwarded traffic, such as that of containers, is not filtered.
///
/// The rules are the nftables table `inet firewall`. On Red Hat, the role stops firewalld, which would block the ports.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "firewall")]
pub struct Firewall;

#[derive(Template)]
#[template("firewall.nft.j2")]
struct Rules {
    rules: Vec<String>,
}

impl Declares for Firewall {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let mut ports = cx.endpoints_here::<Port>();
        if !ports.iter().any(|port| port.service() == ssh::SERVICE) {
            ports.extend(ssh::ports(cx)?);
        }
        let exporters = cx.endpoints_here::<Exporter>().into_iter();
        ports.extend(exporters.map(|exporter| Port::tcp(Exporter::SERVICE, exporter.port)));
        ports.sort_by_key(|port| (port.number, port.protocol, port.service.clone()));
        ports.dedup();

        let clients = Clients::of(cx);
        let mut rules = cx.attributes::<FirewallSettings>()?.rules;
        rules.iter().try_for_each(|rule| check_line("rule", rule).map(drop))?;
        for port in &ports {
            rules.extend(rules_for(&port.clone().checked()?, &clients)?);
        }
        let nftables = cx.add(package("nftables"));
        let listening = cx.add(ssh_assertion(&ports).after(role::<SshHardening>().if_any()));
        let table = nftables_table("firewall").rules(Rules { rules });
        let table = cx.add(table.after((nftables, listening)));
        if !is_debian(cx)? {
            cx.add(service("firewalld").disabled().stopped().after(table));
        }
        Ok(())
    }
}

fn rules_for(port: &Port, clients: &Clients<'_>) -> Result<Vec<String>> {
    let rule = |source: &str| {
        format!(
            "{source}{} dport {} accept # {}",
            port.protocol, port.number, port.service
        )
    };
    if port.is_public {
        return Ok(vec![rule("")]);
    }
    let version = |address: &IpAddr| if address.is_ipv4() { "ip" } else { "ip6" };
    let clients = Vec::from_iter(clients.addresses(&port.service)?);
    let mut rules = Vec::new();
    for addresses in clients.chunk_by(|one, two| one.is_ipv4() == two.is_ipv4()) {
        let list: Vec<String> = addresses.iter().map(ToString::to_string).collect();
        rules.push(rule(&format!(
            "{} saddr {{ {} }} ",
            version(&addresses[0]),
            list.join(", ")
        )));
    }
    // Give each network a rule of its own, because some releases of nft reject overlapping ranges in a set.
    for network in &port.networks {
        let (address, length) = parse_network(network)?;
        rules.push(rule(&format!("{} saddr {address}/{length} ", version(&address))));
    }
    Ok(rules)
}

/// Returns an assertion that the host listens on an open SSH port. The definition may not know the real port, for
/// example if only the SSH configuration sets it.
fn ssh_assertion(ports: &[Port]) -> crate::AssertionBuilder {
    let numbers = ports.iter().filter(|port| port.service() == ssh::SERVICE);
    let (decimal, hexadecimal): (Vec<_>, Vec<_>) = numbers
        .map(|port| (port.number.to_string(), format!("{:04X}", port.number)))
        .unzip();
    let message = format!(
        "the firewall would block SSH: no program listens on port {}; set `servers.ssh.ports`",
        decimal.join(" or ")
    );
    // 0A is the state of a listening socket.
    let pattern = format!(":({}) 0+:0000 0A ", hexadecimal.join("|"));
    let grep = ["grep", "-qsE", &pattern, "/proc/net/tcp", "/proc/net/tcp6"];
    assertion(message).name("ssh stays reachable").command(grep)
}

/// Lint for a port that the firewall blocks because no role exposes it.
pub static UNEXPOSED_PORT: Lint = Lint {
    name: "unexposed-port",
    level: Level::Warning,
    summary: "the role `Firewall` blocks a port on which a service listens",
    page: include_str!("pages/unexposed-port.md"),
};

lint_rule!(check_ports => [&UNEXPOSED_PORT]);

pub(super) fn has_firewall(host: &crate::lint::LintHost<'_>) -> bool {
    let mut roles = host.provenance().roles.iter();
    roles.any(|role| role.role == "mesos_iac.firewall")
}

fn check_ports(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        if !has_firewall(host) {
            continue;
        }
        let is_exposed = |number| {
            host.endpoints::<Port>().any(|port| port.number == number)
                || host.endpoints::<Exporter>().any(|exporter| exporter.port == number)
        };
        for entry in &host.catalog().entries {
            for effect in entry.resource.behavior().effects().writes {
                if let Effect::Port(number) = effect
                    && !is_exposed(number)
                {
                    let finding =
                        UNEXPOSED_PORT.finding(format!("the firewall blocks port {number}: no role exposes it"));
                    let hint = format!("add `#[expose(Port::tcp(\"NAME\", {number}))]` to a role of the host");
                    cx.report(finding.on(host.name()).of(&entry.id).hint(hint));
                }
            }
        }
    }
}
