use super::addresses::is_loopback;
use super::admission::{self, ACCESS_DENIED, DOMAIN_MISMATCH};
use super::credentials::{self, CREDENTIALS_MISMATCH};
use super::frameworks::{self, FRAMEWORK_UNREGISTERED, LAUNCH_TIMEOUT};
use super::read::framework::{FrameworkConfig, read_frameworks};
use super::read::mesos::{Daemon, MesosDaemonConfig, read_mesos};
use super::read::zk_url;
use super::{add_host_locations, finding};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use std::collections::BTreeMap;

lints! {
    FIXED_MASTER = Error "fixed-master": "the masters elect their leader, but a Mesos agent names one of them";
    MISSING_MASTER = Warning "missing-master": "a Mesos agent or a framework names a host or a port without a master";
    MESOS_QUORUM = Error "mesos-quorum": "the quorum of a Mesos cluster is not the majority of its masters";
    TWO_MASTERS = Warning "two-masters": "a cluster has two masters and stops if either of them fails";
    EVEN_MASTERS = Warning "even-masters": "a cluster has an even number of masters";
    AGENT_NEWER_THAN_MASTER = Warning "agent-newer-than-master": "a Mesos agent has a newer release than a master";
}

lint_rule!(check_clusters => [
    &MESOS_QUORUM, &TWO_MASTERS, &EVEN_MASTERS, &AGENT_NEWER_THAN_MASTER, &CREDENTIALS_MISMATCH, &ACCESS_DENIED,
    &DOMAIN_MISMATCH, &LAUNCH_TIMEOUT, &FIXED_MASTER, &MISSING_MASTER
]);

/// Masters, agents and frameworks that use the same ZooKeeper address and therefore form one Mesos cluster. Each daemon is paired
/// with its host.
#[derive(Default)]
pub(super) struct ClusterDaemons<'a, 'c> {
    pub(super) masters: Vec<(&'a LintHost<'c>, MesosDaemonConfig<'c>)>,
    pub(super) agents: Vec<(&'a LintHost<'c>, MesosDaemonConfig<'c>)>,
    pub(super) frameworks: Vec<(&'a LintHost<'c>, FrameworkConfig<'c>)>,
}

fn check_clusters(cx: &LintCx<'_>) {
    let mut groups: BTreeMap<String, ClusterDaemons<'_, '_>> = BTreeMap::new();
    for host in cx.hosts() {
        for daemon in Daemon::BOTH {
            let Some(mesos) = read_mesos(host, daemon) else {
                continue;
            };
            // Skip daemons without a ZooKeeper address, because that address identifies the cluster. A master without
            // ZooKeeper runs alone and has no peers to compare with.
            let Some(key) = mesos
                .zk_setting()
                .map(|zk| cluster_key(host, &zk.resolve_file_url(host).value))
            else {
                continue;
            };
            let group = groups.entry(key).or_default();
            match daemon {
                Daemon::Master => group.masters.push((host, mesos)),
                Daemon::Agent => group.agents.push((host, mesos)),
            }
        }
        for framework in read_frameworks(host) {
            if let Some(zk) = framework.get("master").map(|zk| zk.resolve_file_url(host)) {
                let group = groups.entry(cluster_key(host, &zk.value)).or_default();
                group.frameworks.push((host, framework));
            }
        }
    }
    let electing: Vec<_> = groups.values().filter(|group| group.masters.len() > 1).collect();
    for group in groups.values() {
        check_master_count(cx, group);
        check_quorum(cx, group);
        check_fixed_masters(cx, group, &electing);
        check_agents_newer_than_masters(cx, group);
        credentials::check_agent_credentials(cx, group);
        frameworks::check_frameworks(cx, group);
        admission::check_admission(cx, group);
    }
}

/// Returns a key that identifies a daemon's Mesos cluster by its ZooKeeper servers and path. If the servers are
/// loopback addresses, each host uses its own ZooKeeper, so the key also contains the host name.
fn cluster_key(host: &LintHost<'_>, zk: &str) -> String {
    match zk_url::parse(zk) {
        Some(Ok(url)) if url.is_loopback() => format!("{} {zk}", host.name()),
        Some(Ok(url)) => {
            let servers: Vec<_> = url.servers.iter().map(String::as_str).collect();
            format!("{}{}", servers.join(","), url.path.trim_end_matches('/'))
        }
        _ => zk.to_owned(),
    }
}

/// Reports the agents and frameworks of `group` whose flag `master` names one master of a cluster in `electing`, or a
/// declared host without a master.
fn check_fixed_masters(cx: &LintCx<'_>, group: &ClusterDaemons<'_, '_>, electing: &[&ClusterDaemons<'_, '_>]) {
    let agents =
        (group.agents.iter()).map(|(host, agent)| (host, "the Mesos agent", agent.zk_setting(), &FIXED_MASTER));
    let frameworks =
        (group.frameworks.iter()).map(|(host, own)| (host, own.name, own.get("master"), &FRAMEWORK_UNREGISTERED));
    for (host, name, setting, lint) in agents.chain(frameworks) {
        let Some(setting) = setting.map(|setting| setting.resolve_file_url(host)) else {
            continue;
        };
        let value = setting.value.trim().trim_start_matches("master@");
        let Some((address, Ok(port))) = value
            .rsplit_once(':')
            .map(|(address, port)| (address, port.parse::<u16>()))
        else {
            continue;
        };
        let address = if is_loopback(address) {
            host.name().as_str()
        } else {
            address
        };
        let mut masters = electing.iter().flat_map(|cluster| &cluster.masters);
        if let Some((named, _)) = masters.find(|(host, master)| is_master_at(host, master, address, port)) {
            let message = format!(
                "the masters elect their leader, but {name} registers only while {} leads: `--master={value}` (set by {})",
                named.name(),
                setting.source
            );
            let hint = "use the ZooKeeper address of the masters, which is the default of the role";
            cx.report(finding(lint, host, setting.id, message).hint(hint));
        } else if lacks_master(cx, address, port) {
            let message = format!(
                "{name} has `--master={value}` (set by {}), but no master is declared there",
                setting.source
            );
            let hint = "correct the flag, or remove it so that the role uses ZooKeeper";
            cx.report(finding(&MISSING_MASTER, host, setting.id, message).hint(hint));
        }
    }
}

/// Returns whether `address` belongs to a declared host, and no master listens on its `port`.
fn lacks_master(cx: &LintCx<'_>, address: &str, port: u16) -> bool {
    let is_named = |host: &&LintHost<'_>| {
        host.name().as_str().eq_ignore_ascii_case(address) || host.view().addr().is_ok_and(|own| own == address)
    };
    cx.hosts().iter().find(is_named).is_some_and(|host| {
        read_mesos(host, Daemon::Master)
            .is_none_or(|own| own.port().is_some() && !is_master_at(host, &own, address, port))
    })
}

fn is_master_at(host: &LintHost<'_>, master: &MesosDaemonConfig<'_>, address: &str, port: u16) -> bool {
    let has = |flag: &str, value: &str| master.get(flag).is_some_and(|setting| setting.value.trim() == value);
    let has_address = host.name().as_str().eq_ignore_ascii_case(address)
        || host.view().addr().is_ok_and(|own| own == address)
        || ["ip", "advertise_ip", "hostname"]
            .into_iter()
            .any(|flag| has(flag, address));
    has_address && (master.port() == Some(port) || has("advertise_port", &port.to_string()))
}

fn check_master_count(cx: &LintCx<'_>, group: &ClusterDaemons<'_, '_>) {
    let hosts = group.masters.iter().map(|(host, _)| *host);
    let names: Vec<&str> = group.masters.iter().map(|(host, _)| host.name().as_str()).collect();
    let count = names.len();
    let names = names.join(", ");
    if count == 2 {
        let message = format!("the cluster has two masters ({names}) and stops if either of them fails");
        let finding = TWO_MASTERS.finding(message).hint("use either one master or three");
        cx.report(add_host_locations(finding, hosts));
    } else if count > 2 && count.is_multiple_of(2) {
        let message = format!(
            "{count} masters ({names}) are no safer than {}: in both cases, the cluster tolerates the loss of {}",
            count - 1,
            (count - 1) / 2
        );
        let finding = EVEN_MASTERS
            .finding(message)
            .hint(format!("use {} or {} masters", count - 1, count + 1));
        cx.report(add_host_locations(finding, hosts));
    }
}

fn check_quorum(cx: &LintCx<'_>, group: &ClusterDaemons<'_, '_>) {
    let count = group.masters.len();
    let majority = count / 2 + 1;
    let masters = if count == 1 { "master" } else { "masters" };
    for (host, mesos) in &group.masters {
        let Some(setting) = mesos.get("quorum") else {
            if mesos.release.is_none_or(|release| release.is_at_least(0, 19)) {
                let message = format!("missing quorum: expected {majority} for {count} {masters}");
                cx.report(finding(&MESOS_QUORUM, host, None, message).hint(format!("set `--quorum={majority}`")));
            }
            continue;
        };
        if setting.is_dynamic() || setting.value.trim().parse() == Ok(majority) {
            continue;
        }
        let message = format!(
            "invalid quorum {} (set by {}): expected {majority} for {count} {masters}",
            setting.value.trim(),
            setting.source
        );
        let hint = match setting.id {
            Some(_) => format!("set the quorum to {majority}"),
            None => format!("write {majority} to {}/quorum", mesos.flag_directory()),
        };
        cx.report(finding(&MESOS_QUORUM, host, setting.id, message).hint(hint));
    }
}

fn check_agents_newer_than_masters(cx: &LintCx<'_>, group: &ClusterDaemons<'_, '_>) {
    let oldest = group
        .masters
        .iter()
        .filter_map(|(host, mesos)| Some((mesos.release?, host)))
        .min_by_key(|(release, _)| *release);
    let Some((oldest, master_host)) = oldest else { return };
    for (host, agent) in &group.agents {
        let Some(release) = agent.release else { continue };
        if release.0[..2] > oldest.0[..2] {
            let message = format!(
                "the Mesos agent has release {release}, but the master on {} has the older release {oldest}",
                master_host.name()
            );
            cx.report(finding(&AGENT_NEWER_THAN_MASTER, host, None, message).hint("upgrade the masters first"));
        }
    }
}
