//! Tests of nftables, firewalld and ufw resources. They need no real host.

use super::accounts::DeclareFn;
use crate::compile::catalogs::{compile, compile_errors, resource_order};
use mesos_iac::Ledger;
use mesos_iac::converge::{ConvergeOptions, converge};
use mesos_iac::plan::{Planned, lasting, plan};
use mesos_iac::prelude::*;
use mesos_iac::state::Store;
use mesos_iac::system::{FakeSystem, Sandbox};

fn declare_all_firewalls(cx: &mut Cx<'_>) {
    cx.add(ufw().enabled());
    cx.add(ufw_rule().allow().port("22/tcp"));
    cx.add(firewalld_rule().port("80/tcp").zone("web"));
    cx.add(firewalld_zone("web"));
    cx.add(firewalld_default_zone("web"));
    cx.add(nftables_table("host").rules("chain input {}"));
}

#[test]
fn invalid_input_is_rejected() {
    let cases: [(DeclareFn, &str); 10] = [
        (|cx| _ = cx.add(firewalld_rule().source("10.0.0.1")), "missing zone"),
        (|cx| _ = cx.add(nftables_table("a")), "expected either `.rules(…)`"),
        (
            |cx| _ = cx.add(nftables_table("a").rules("flush ruleset")),
            "without `table` or `flush ruleset`",
        ),
        (|cx| _ = cx.add(ufw().default_incoming("drop")), "invalid ufw policy"),
        (|cx| _ = cx.add(ufw_rule().port(22)), "expected `.allow()`"),
        (|cx| _ = cx.add(ufw_rule().allow().port("80,443")), "`/tcp` or `/udp`"),
        (
            |cx| _ = cx.add(ufw_rule().allow().from("10.0.0.1").to("::1")),
            "same IP version",
        ),
        (|cx| _ = cx.add(firewalld_rule().port("70000/tcp")), "invalid port"),
        (
            |cx| _ = cx.add(firewalld_rule().service("ssh").source("10.0.0.1")),
            "exactly one",
        ),
        (|cx| _ = cx.add(firewalld_zone("../a")), "invalid firewalld zone"),
    ];
    for (recipe, expected) in cases {
        let found = compile_errors(recipe);
        assert!(found.contains(expected), "{found}");
    }
}

#[test]
fn contradicting_resources_conflict() {
    let actions = compile_errors(|cx| {
        cx.add(ufw_rule().allow().port("80,443/tcp"));
        cx.add(ufw_rule().deny().port("443,80/tcp"));
    });
    assert!(actions.contains("port 80,443 proto tcp"), "{actions}");
    let defaults = compile_errors(|cx| {
        cx.add(firewalld_default_zone("a"));
        cx.add(firewalld_default_zone("b"));
    });
    assert!(defaults.contains("is also declared by"), "{defaults}");
}

#[test]
fn firewall_resources_are_ordered_automatically() {
    let order = resource_order(&compile(declare_all_firewalls));
    let position = |prefix: &str| order.iter().position(|id| id.starts_with(prefix)).unwrap();
    assert!(position("ufw-rule[") < position("ufw["), "{order:?}");
    assert!(position("firewalld-zone[") < position("firewalld-rule["), "{order:?}");
}

#[test]
fn default_zone_is_set_after_its_rules() {
    let compiled = compile(|cx| {
        cx.add(firewalld_zone("old").absent());
        cx.add(firewalld_default_zone("edge"));
        cx.add(firewalld_rule().service("ssh"));
        cx.add(firewalld_rule().port("80/tcp").zone("edge"));
        cx.add(firewalld_zone("edge"));
    });
    let expected = [
        "firewalld-zone[edge]",
        "firewalld-rule[service ssh]",
        "firewalld-rule[edge: port 80/tcp]",
        "firewalld-default-zone[edge]",
        "firewalld-zone[old]",
    ];
    assert_eq!(resource_order(&compiled), expected);
}

#[test]
fn only_firewall_packages_are_irreversible() {
    let compiled = compile(|cx| {
        declare_all_firewalls(cx);
        for name in ["ufw", "firewalld", "nftables"] {
            cx.add(package(name));
        }
    });
    let system = FakeSystem::new()
        .with_program_of("ufw", "ufw")
        .with_program_of("firewalld", "firewall-cmd")
        .with_program_of("nftables", "nft");
    let catalog = &compiled.hosts[0].catalog;
    let plan = plan(catalog, &system, &Ledger::default());
    for resource in &plan.resources {
        let is_expected = matches!(resource.planned, Planned::WouldChange(_) | Planned::Unknown { .. });
        assert!(is_expected, "{resource:?}");
    }
    let mut irreversible: Vec<_> = lasting(catalog, &plan).iter().map(ToString::to_string).collect();
    irreversible.sort();
    assert_eq!(
        irreversible,
        ["package[firewalld]", "package[nftables]", "package[ufw]"]
    );
}

#[test]
fn firewall_resources_run_on_simulated_hosts() {
    let catalog = &compile(declare_all_firewalls).hosts[0].catalog;
    let directory = tempfile::tempdir().unwrap();
    let sandbox = Sandbox::open(directory.path(), catalog, true).unwrap();
    for system in [&sandbox as &dyn System, &FakeSystem::new()] {
        let (mut store, options) = (Store::in_memory(), ConvergeOptions::default());
        for changed in [1, 0] {
            let mut events = Vec::new();
            let summary = converge(catalog, system, &mut store, &options, &mut |event| events.push(event));
            assert_eq!((summary.changed, summary.failed), (changed, 0), "{events:?}");
        }
    }
}

#[test]
fn partly_overlapping_port_ranges_are_detected() {
    let xml = r#"<zone><port port="2222" protocol="tcp"/><port port="6000-6003" protocol="tcp"/></zone>"#;
    let system = FakeSystem::new()
        .with_program_of("firewalld", "firewall-cmd")
        .with_package("firewalld", "1")
        .with_file(&AbsPath::new("/etc/firewalld/zones/public.xml").unwrap(), xml);
    let planned = |recipe: DeclareFn| {
        let plan = plan(&compile(recipe).hosts[0].catalog, &system, &Ledger::default());
        format!("{:?}", plan.resources[0].planned)
    };
    let widened = planned(|cx| _ = cx.add(firewalld_rule().port("2000-3000/tcp")));
    assert!(widened.contains("open ports"), "{widened}");
    let closed = planned(|cx| _ = cx.add(firewalld_rule().port("6000-6007/tcp").absent()));
    assert!(closed.starts_with("WouldChange"), "{closed}");
    assert_eq!(
        planned(|cx| _ = cx.add(firewalld_rule().port("6000-6007/udp").absent())),
        "NoChange"
    );
}
