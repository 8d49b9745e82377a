use super::read::mesos::{Daemon, MesosDaemonConfig, read_mesos};
use super::{finding, has_several_machines};
use crate::lint::{LintCx, LintHost};
use crate::lint_rule;
use crate::model::Host;
use crate::words::{Location, fold_names};
use mesos_iac_core::__private::CollectTree as _;
use std::collections::{BTreeMap, BTreeSet, HashMap};

lints! {
    WILDCARD_ADDRESS = Warning "wildcard-address": "a Mesos daemon has the address 0.0.0.0, and may announce an address that other hosts cannot reach";
    LOOPBACK_ADDRESS = Error "loopback-address": "a Mesos daemon uses a loopback address that other hosts cannot reach";
    ADDRESS_TWICE = Error "address-twice": "two hosts have the same address";
    FOREIGN_ADDRESS = Error "foreign-address": "a Mesos daemon uses the address of another host";
}

lint_rule!(check_addresses => [&LOOPBACK_ADDRESS, &FOREIGN_ADDRESS, &ADDRESS_TWICE, &WILDCARD_ADDRESS]);

fn check_addresses(cx: &LintCx<'_>) {
    if !has_several_machines(cx) {
        return;
    }
    check_duplicate_addresses(cx);
    let mut owners: HashMap<&str, &LintHost<'_>> = HashMap::new();
    for host in cx.hosts() {
        owners.insert(host.name().as_str(), host);
        owners.extend(host.view().addr().ok().map(|address| (address, host)));
    }
    for host in cx.hosts() {
        for mesos in Daemon::BOTH.into_iter().filter_map(|daemon| read_mesos(host, daemon)) {
            check_wildcard_address(cx, host, &mesos);
            for flag in ["ip", "advertise_ip", "hostname"] {
                let Some(setting) = mesos.get(flag) else { continue };
                let value = setting.value.trim();
                // Do not report the host's own address, even if another host has that address too.
                // `check_duplicate_addresses` already reports the duplicate.
                let is_own = host.view().addr().is_ok_and(|own| own == value);
                if is_loopback(value) {
                    let message = format!(
                        "the {} has the loopback address `--{flag}={value}` (set by {})",
                        mesos.daemon, setting.source
                    );
                    cx.report(
                        finding(&LOOPBACK_ADDRESS, host, setting.id, message)
                            .hint("set an address that the other hosts can reach"),
                    );
                } else if let Some(owner) = owners.get(value)
                    && owner.name() != host.name()
                    && !is_own
                {
                    let message = format!(
                        "the {} has the address of another host, {}: `--{flag}={value}` (set by {})",
                        mesos.daemon,
                        owner.name(),
                        setting.source
                    );
                    cx.report(finding(&FOREIGN_ADDRESS, host, setting.id, message).hint(
                        "use the address of the current host: `cx.host().addr()?`, or `{{ host.address }}` in a \
                         template",
                    ));
                }
            }
        }
    }
}

fn check_wildcard_address(cx: &LintCx<'_>, host: &LintHost<'_>, mesos: &MesosDaemonConfig<'_>) {
    let variable = |name: &str| mesos.variables.iter().rfind(|variable| variable.name == name);
    let ip = (mesos
        .get("advertise_ip")
        .or_else(|| variable("LIBPROCESS_ADVERTISE_IP")))
    .or_else(|| mesos.get("ip"))
    .or_else(|| mesos.get("ip_discovery_command"))
    .or_else(|| variable("LIBPROCESS_IP"));
    for (setting, announced, flag) in [
        (
            ip,
            "the address of its host name, which is often 127.0.1.1",
            "advertise_ip",
        ),
        (mesos.get("hostname"), "it as its name", "hostname"),
    ] {
        if let Some(setting) = setting.filter(|setting| setting.value.trim() == "0.0.0.0") {
            let message = format!(
                "the {} has the address 0.0.0.0 (set by {}), and announces {announced}",
                mesos.daemon, setting.source
            );
            let hint = format!("set the flag `{flag}` to an address that the other hosts can reach");
            cx.report(finding(&WILDCARD_ADDRESS, host, setting.id, message).hint(hint));
        }
    }
}

pub(super) fn is_loopback(address: &str) -> bool {
    address == "localhost" || address == "::1" || address.starts_with("127.")
}

fn check_duplicate_addresses(cx: &LintCx<'_>) {
    let mut owners: BTreeMap<&str, Vec<&Host>> = BTreeMap::new();
    // In a large cluster, `cx.hosts()` may be only one chunk.
    for host in cx.cluster().hosts() {
        if let Some(address) = host.address() {
            owners.entry(address).or_default().push(host);
        }
    }
    for (address, hosts) in owners {
        if hosts.len() > 1 && !is_loopback(address) {
            // Many hosts can have the same address, for example that of a shared gateway. Fold their names into ranges
            // to keep the message short.
            let names = fold_names(hosts.iter().map(|host| host.name()));
            let message = format!("{names} have the same address {address}");
            let finding = ADDRESS_TWICE.finding(message).hint(
                "give each host its own address with `.addr(…)`; if you connect to a host at a different address, set \
                 that address with `.connect(…)`",
            );
            let places: BTreeSet<&Location> = hosts.into_iter().map(Host::declared_at).collect_tree();
            cx.report(
                places
                    .into_iter()
                    .fold(finding, |finding, at| finding.at("hosts declared", at.clone())),
            );
        }
    }
}
