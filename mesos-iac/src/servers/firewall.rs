//! A firewall whose rules follow from the endpoints of the cluster.

use super::checks::{check_line, parse_network};
use super::docker::DockerHost;
use super::endpoints::{Clients, Exporter, Port};
use super::host::is_debian;
use super::logins::ServedDatabase;
use super::ssh::{self, SshHardening};
use crate::Dependencies as _;
use crate::lint::{Level, Lint, LintCx};
use crate::lint_rule;
use crate::prelude::*;
use std::collections::BTreeSet;
use std::net::IpAddr;

/// Settings of [`Firewall`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.firewall")]
pub struct FirewallSettings {
    /// Further rules in the syntax of nftables. They come before the rules of the roles.
    #[attr(default = [])]
    rules: Vec<String>,
    /// Answers no pings. Other ICMP messages stay open, because connections need them.
    #[attr(default = false)]
    blocks_pings: bool,
}

/// Blocks all incoming connections, except those to the [`Port`]s and [`Exporter`]s that the roles of the host expose.
///
/// If no role exposes the service `ssh`, the firewall opens the ports of [`SshSettings`](super::SshSettings). A run
/// fails before it changes the rules if no program listens on any of these ports. ICMP, replies and the loopback
/// interface stay open. Outgoing and forwarded traffic is not filtered. With [`DockerHost`], the same rules cover the ports
/// that containers publish.
///
/// The rules are the nftables table `inet firewall`. On Red Hat, the role stops firewalld, which would block the ports.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "firewall")]
pub struct Firewall;

#[derive(Template)]
#[template("firewall.nft.j2")]
struct Rules {
    rules: Vec<String>,
    blocks_pings: bool,
    covers_containers: bool,
}

impl Declares for Firewall {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let mut ports = cx.endpoints_here::<Port>();
        if !ports.iter().any(|port| port.service() == ssh::SERVICE) {
            ports.extend(ssh::ports(cx)?);
        }
        let exporters = cx.endpoints_here::<Exporter>().into_iter();
        ports.extend(exporters.map(|exporter| Port::tcp(Exporter::SERVICE, exporter.port).built_in()));
        ports.sort_by_key(|port| (port.number, port.protocol, port.service.clone()));
        ports.dedup();

        let clients = Clients::of(cx);
        let FirewallSettings {
            mut rules,
            blocks_pings,
        } = cx.attributes()?;
        let covers_containers = cx.has_role::<DockerHost>();
        rules.iter().try_for_each(|rule| check_line("rule", rule).map(drop))?;
        let mut open = BTreeSet::new();
        for port in &ports {
            let own = rules_for(&port.clone().checked()?, &clients)?;
            open.extend((!own.is_empty()).then(|| port.number.to_string()));
            rules.extend(own);
        }
        let moved = database_safeguard(cx, &rules);
        let nftables = cx.add(package("nftables"));
        let listening = cx.add(ssh_assertion(&ports).after(role::<SshHardening>().if_any()));
        let table = nftables_table("firewall").rules(Rules {
            rules,
            blocks_pings,
            covers_containers,
        });
        let table = cx.add(table.after((nftables, listening)));
        if let Some(question) = moved {
            cx.add(question.before(table));
        }
        let mut last = Vec::new();
        match is_debian(cx)? {
            true => table.add_to(&mut last),
            false => cx
                .add(service("firewalld").disabled().stopped().after(table))
                .add_to(&mut last),
        }

        let others = include_str!("safeguards/other-firewalls.sh");
        let blocked = safeguard("firewall-ports").script(others).arguments(open);
        for question in [blocked, safeguard("other-firewalls").script(others).only_warns()] {
            cx.add(question.or_after(&service("nftables")).after(last.clone()));
        }
        if covers_containers {
            let are_of_docker =
                "names=$(grep -oE '^ *br-[^:]*' /proc/net/dev | tr -d ' ' | grep -vxE 'br-[0-9a-f]{12}' | xargs)
                [ -z \"$names\" ] && exit
                echo \"the rules would treat $names as a network of containers; rename that interface\"
                exit 1";
            cx.add(safeguard("firewall-bridges").script(are_of_docker).before(table));
        }
        let numbers = ports.iter().map(|port| port.number.to_string());
        let listeners = safeguard("firewall-listeners")
            .script(include_str!("safeguards/listeners.sh"))
            .arguments(numbers);
        let listeners = if covers_containers {
            listeners
        } else {
            listeners.only_on_takeover()
        };
        cx.add(listeners.only_warns().before(table));
        Ok(())
    }
}

fn rules_for(port: &Port, clients: &Clients<'_, '_>) -> Result<Vec<String>> {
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
    let clients = Vec::from_iter(clients.addresses(port)?);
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

/// Returns the safeguard for the clients of a database that moves away, if another host has a database.
fn database_safeguard(cx: &Cx<'_>, rules: &[String]) -> Option<crate::SafeguardBuilder> {
    let services: BTreeSet<_> = ServedDatabase::elsewhere(cx)
        .map(|database| database.service())
        .collect();
    let of_databases = rules
        .iter()
        .filter(|rule| rule.contains("# postgres/") || rule.contains("# mariadb/"));

    let question = safeguard("firewall-databases").script(include_str!("safeguards/moved-databases.sh"));
    (!services.is_empty()).then(|| question.arguments(of_databases).arguments(["--"]).arguments(services))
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

/// Lint for a limit on addresses that no firewall enforces.
pub static MISSING_FIREWALL: Lint = Lint {
    name: "missing-firewall",
    level: Level::Warning,
    summary: "a port is open to all addresses, because the host lacks the role `Firewall`",
    page: include_str!("pages/missing-firewall.md"),
};

lint_rule!([&MISSING_FIREWALL]);

/// Reports a list of networks that has no effect on this host.
pub(super) fn report_unused_networks(cx: &mut Cx<'_>, key: Key<Vec<String>>) -> Result<()> {
    if !cx.has_role::<Firewall>() && !cx.get(key)?.is_empty() {
        let finding = MISSING_FIREWALL.finding(format!("`{}` limits nothing", key.name()));
        cx.report(finding.hint("add the role `Firewall`"));
    }
    Ok(())
}

fn check_ports(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        if !super::host::has_role(host, "firewall") {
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
