//! Tests the lints for mistakes that surface only after `apply`: in a start script, on the Mesos master, or at the next
//! deployment.

use super::{ByHand, Case, by_hand, cluster_with_files, cluster_with_hosts, one_host_cluster};
use crate::compile::catalogs::{Recipe, RecipeRole};
use mesos_iac::lint;
use mesos_iac::prelude::*;
use mesos_iac::roles::marathon::MarathonApi;
use mesos_iac::roles::{Version, lints};
use mesos_iac::workloads::AgentView;
use mesos_iac::workloads::marathon::{App, Port, app};

/// Role that exposes a Marathon API and two Mesos agents. Each agent offers the default port range.
#[derive(Role, Clone)]
#[role(name = "two-agents")]
struct TwoAgents;

impl Declares for TwoAgents {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(MarathonApi::at(([198, 18, 0, 1], 8080).into(), Version::new(1, 5, 15)));
        for name in ["agent-0", "agent-1"] {
            cx.expose(AgentView::new(name).ports([31_000..=32_000]));
        }
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

fn cluster_with_app(app: App) -> ClusterBuilder {
    Cluster::new("lab").hosts(host("a").role(TwoAgents)).workload(app)
}

fn app_on_fixed_port() -> App {
    app("/web")
        .cmd("./web")
        .instances(2)
        .port(Port::new(31_000))
        .require_ports()
}

fn marathon() -> ByHand {
    by_hand()
        .pinned_package("marathon", "1.8.244-1.0")
        .package("openjdk-8-jre-headless")
}

fn cluster_with_agent_and_hosts_file(text: &str) -> ClusterBuilder {
    let agent = by_hand()
        .pinned_package("mesos", "1.11.0-1")
        .running_service("mesos-slave");
    cluster_with_hosts([("a", agent.file("/etc/hosts", text)), ("b", by_hand())])
}

/// Returns a cluster in which Marathon needs port 9000, and ufw on Marathon's host opens only `ports`.
fn cluster_behind_ufw(ports: &'static str) -> ClusterBuilder {
    cluster_behind_firewall(move |cx| {
        cx.add(ufw().enabled());
        cx.add(ufw_rule().allow().port(ports));
    })
}

/// Like [`cluster_behind_ufw`], but the firewall is firewalld. The host opens the SSH port and also declares
/// `resource`.
fn cluster_behind_firewalld(resource: impl mesos_iac::Add + Clone + Send + Sync + 'static) -> ClusterBuilder {
    cluster_behind_firewall(move |cx| {
        cx.add(service("firewalld").running());
        cx.add(firewalld_rule().service("ssh"));
        cx.add(resource.clone());
    })
}

fn cluster_behind_firewall(firewall: impl Fn(&mut Cx<'_>) + Send + Sync + 'static) -> ClusterBuilder {
    let recipe = Recipe::new(firewall);
    let role = marathon().file("/etc/default/marathon", "LIBPROCESS_PORT=9000\n");
    cluster_with_hosts([("b", by_hand())]).hosts(host("a").role(role).role(RecipeRole { recipe }))
}

/// Returns a cluster of two hosts. The first host runs Marathon and has a file with this path and content.
fn cluster_with_marathon_and_file(path: &'static str, content: &str) -> ClusterBuilder {
    cluster_with_hosts([("a", marathon().file(path, content)), ("b", by_hand())])
}

const IPTABLES_RULES: &str = "*filter\n:INPUT DROP [0:0]\n-A INPUT -i lo -j ACCEPT\n-A INPUT -p tcp --dport 8080 -j ACCEPT\n\
                     -A INPUT -p tcp --dport 5050 -j ACCEPT\nCOMMIT\n";

pub(super) fn firewall_cases() -> Vec<Case> {
    let blocks = |bad, good| Case {
        lint: &lints::FIREWALL_BLOCKS,
        bad,
        good,
    };
    vec![
        blocks(
            || cluster_behind_firewalld(firewalld_rule().port("9000/udp")),
            || cluster_behind_firewalld(firewalld_rule().port("8000-9000/tcp")),
        ),
        blocks(
            || cluster_behind_firewalld(firewalld_rule().service("https")),
            || cluster_behind_firewalld(firewalld_rule().source("10.0.0.0/8").zone("trusted")),
        ),
        blocks(
            || cluster_behind_firewalld(firewalld_zone("public").target("DROP")),
            || cluster_behind_firewalld(firewalld_zone("public").target("ACCEPT")),
        ),
        blocks(
            || cluster_behind_firewalld(firewalld_default_zone("public")),
            || cluster_behind_firewalld(firewalld_default_zone("trusted")),
        ),
        blocks(
            || cluster_behind_firewalld(file("/etc/motd").content("")),
            || cluster_behind_firewalld(file("/etc/firewalld/zones/public.xml").content("<zone/>")),
        ),
        blocks(
            || cluster_behind_firewalld(command(["true"]).refresh_only()),
            || cluster_behind_firewalld(command(["firewall-cmd", "--add-port=9000/tcp"]).refresh_only()),
        ),
        blocks(
            || cluster_behind_ufw("9001/tcp"),
            || cluster_behind_firewall(|cx| _ = cx.add(nftables_table("host").rules("chain input { policy drop; }"))),
        ),
        Case {
            lint: &lints::FIREWALL_OFF,
            bad: || cluster_with_firewalld_replaced_by(nftables_table("host").absent()),
            good: || cluster_with_firewalld_replaced_by(nftables_table("host").rules("chain input {}")),
        },
        Case {
            lint: &lints::FIREWALL_OFF,
            bad: || cluster_with_firewalld_replaced_by(ufw().disabled()),
            good: || cluster_with_firewalld_replaced_by(ufw().enabled().default_incoming("allow")),
        },
    ]
}

fn cluster_with_firewalld_replaced_by(resource: impl mesos_iac::Add + Clone + Send + Sync + 'static) -> ClusterBuilder {
    cluster_behind_firewall(move |cx| {
        cx.add(service("firewalld").stopped());
        cx.add(resource.clone());
    })
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lint::BYTE_ORDER_MARK,
            bad: || cluster_with_files([("/opt/run", "\u{feff}#!/bin/sh\n")]),
            good: || cluster_with_files([("/opt/run", "#!/bin/sh\n")]),
        },
        Case {
            lint: &lints::UNQUOTED_VARIABLE,
            bad: || cluster_with_files([("/etc/default/mesos-slave", "MESOS_ATTRIBUTES=rack:1;zone:a\n")]),
            good: || cluster_with_files([("/etc/default/mesos-slave", "MESOS_ATTRIBUTES='rack:1;zone:a'\n")]),
        },
        Case {
            lint: &lints::JAVA_VERSION,
            bad: || {
                one_host_cluster(
                    by_hand()
                        .pinned_package("marathon", "1.8.244-1.0")
                        .package("default-jre-headless"),
                )
            },
            good: || one_host_cluster(marathon()),
        },
        Case {
            lint: &lints::LOOPBACK_HOST_NAME,
            bad: || cluster_with_agent_and_hosts_file("127.0.0.1 localhost\n127.0.1.1 a.lab a\n"),
            good: || cluster_with_agent_and_hosts_file("127.0.0.1 localhost\n198.18.0.1 a.lab a\n"),
        },
        Case {
            lint: &lints::FRAMEWORK_UNREGISTERED,
            bad: || cluster_with_marathon_and_file("/etc/hosts", "127.0.0.1 localhost\n127.0.1.1 a.lab a\n"),
            good: || {
                cluster_with_marathon_and_file("/etc/hosts", "127.0.0.1 localhost\n198.18.0.1 a.lab a\n127.0.1.1 a\n")
            },
        },
        Case {
            lint: &lints::FIREWALL_BLOCKS,
            bad: || cluster_with_marathon_and_file("/etc/iptables/rules.v4", IPTABLES_RULES),
            good: || {
                let rules = IPTABLES_RULES.replace("COMMIT", "-A INPUT -p tcp --dport 9000 -j ACCEPT\nCOMMIT");
                let role = marathon().file("/etc/iptables/rules.v4", rules);
                let role = role.file("/etc/default/marathon", "LIBPROCESS_PORT=9000\n");
                cluster_with_hosts([("a", role), ("b", by_hand())])
            },
        },
        Case {
            lint: &lints::FIREWALL_BLOCKS,
            bad: || cluster_behind_ufw("22/tcp"),
            good: || cluster_behind_ufw("22,8000-9000/tcp"),
        },
        Case {
            lint: &lints::NO_PORT_FOR_UPDATE,
            bad: || cluster_with_app(app_on_fixed_port()),
            good: || {
                let strategy = app_on_fixed_port().minimum_health_capacity(0.5);
                cluster_with_app(strategy.maximum_over_capacity(0.0))
            },
        },
    ]
}
