//! Pins the results of the frozen definitions: snapshot texts, digests, workloads and the files on the hosts.

use super::{examples, programs};
use crate::pins::{ADVICE, assert_unchanged};
use mesos_iac::bridge::{self, BridgeConfig};
use mesos_iac::prelude::*;
use mesos_iac::roles::mesos::Init;
use mesos_iac::testing::{FakeHost, FakeSystem, snapshot_text};
use mesos_iac::{Compiled, Entry, PathKind};
use serde_json::json;
use std::collections::BTreeSet;
use std::fmt::Write as _;

pub(crate) fn compile(name: &str, cluster: Result<Cluster>) -> Compiled {
    let cluster = cluster.unwrap_or_else(|error| panic!("{name}: {error}\n{ADVICE}"));
    let compiled = cluster.compile();
    compiled.unwrap_or_else(|problems| panic!("{name}: {problems}\n{ADVICE}"))
}

/// Appends the digests of a catalog and of its entries. Saved plans contain the former, and ledgers the latter.
fn describe_digests(catalog: &Catalog, extra: Option<&Entry>, text: &mut String) {
    writeln!(text, "== digests of {}\n{}", catalog.host, catalog.digest().unwrap()).unwrap();
    for entry in catalog.entries.iter().chain(extra) {
        // No ledger or saved plan has a safeguard.
        if entry.id.kind.as_str() == "core.safeguard" {
            continue;
        }
        writeln!(text, "{:.12} {}", entry.digest().unwrap(), entry.id).unwrap();
    }
    text.push('\n');
}

/// Returns the name of a pin and its current text.
fn describe(folder: &str, name: &str, cluster: Result<Cluster>) -> (String, String) {
    let text = describe_compiled(&compile(name, cluster));
    (format!("cf2cff53/pins/{folder}/{name}.txt"), text)
}

pub(crate) fn describe_compiled(compiled: &Compiled) -> String {
    let mut text = String::new();
    for host in &compiled.hosts {
        writeln!(text, "== snapshot of {}\n{}", host.name(), snapshot_text(host)).unwrap();
        describe_digests(&host.catalog, None, &mut text);
    }
    for deployment in &compiled.deployments {
        for workload in &deployment.workloads {
            let (scheduler, name, json) = (&deployment.scheduler, &workload.name, &workload.json);
            writeln!(text, "== workload {name} of {scheduler}\n{json:#}\n").unwrap();
        }
        for target in &deployment.catalogs {
            describe_digests(&target.catalog, target.leftovers.as_ref(), &mut text);
        }
    }
    text
}

#[test]
fn examples_keep_snapshots_and_digests() {
    use examples::storage_profiles::{Release, cluster as profiles};
    let clusters = [
        ("ansible_mesos", examples::ansible_mesos::cluster()),
        ("cloud_native_stack", examples::cloud_native_stack::cluster()),
        ("directory_service", examples::directory_service::cluster()),
        ("k3s_join_token", examples::k3s_join_token::cluster()),
        ("marathon_apps", examples::marathon_apps::cluster()),
        ("nginx_workers", examples::nginx_workers::cluster()),
        ("photon_agents", examples::photon_agents::cluster()),
        ("photon_minimal", examples::photon_agents::cluster_with_packages()),
        ("postgresql_replica", examples::postgresql_replica::cluster()),
        ("rolling_apps", examples::rolling_apps::cluster()),
        ("rolling_zookeeper", examples::rolling_zookeeper::cluster()),
        ("schema_migration", examples::schema_migration::cluster()),
        ("secrets", examples::secrets::cluster()),
        ("server_roles", examples::server_roles::cluster()),
        ("stacki_appliances", examples::stacki_appliances::cluster()),
        ("stacki_mesos", examples::stacki_mesos::cluster()),
        ("storage_profiles", profiles(Release::V0_22, Init::Systemd)),
        ("web_shop", examples::web_shop::cluster()),
    ];
    assert_unchanged(clusters.map(|(name, cluster)| describe("examples", name, cluster)));
}

#[test]
fn roles_keep_snapshots_and_digests() {
    let layouts = programs::roles::layouts().into_iter();
    assert_unchanged(layouts.map(|(name, cluster)| describe("roles", name, cluster)));
}

#[test]
fn kinds_keep_snapshots_and_digests() {
    assert_unchanged([describe("kinds", "catalogs", programs::kinds::cluster())]);
}

#[test]
fn macros_keep_snapshots_and_digests() {
    assert_unchanged([describe("macros", "catalogs", programs::macros::cluster())]);
}

/// Appends the files and links below `path` to `text`.
pub(crate) fn describe_tree(system: &FakeSystem, host: &str, path: &str, text: &mut String) {
    let absolute = AbsPath::new(path).unwrap();
    let entry = system.entry(&absolute).unwrap().unwrap();
    match entry.kind {
        // Only simulated hosts have this directory.
        _ if path == "/run/mesos-iac-simulated" => {}
        PathKind::Directory => {
            let names: BTreeSet<String> = system.list(&absolute).unwrap().into_iter().flatten().collect();
            for name in names {
                describe_tree(system, host, &format!("{}/{name}", path.trim_end_matches('/')), text);
            }
        }
        PathKind::Symlink(target) => writeln!(text, "== {host}: {path} -> {target}").unwrap(),
        _ => {
            let (mode, owner, group) = (entry.mode.unwrap(), entry.owner.unwrap(), entry.group.unwrap());
            // A simulated archive has a digest, but no content.
            let content = system.text(path).unwrap_or_default();
            writeln!(text, "== {host}: {path} {mode} {owner}:{group}\n{content}").unwrap();
        }
    }
}

/// Covers the kinds that render their text only when they are applied.
#[test]
fn kinds_write_the_same_files() {
    let mut text = String::new();
    for host in &compile("kinds", programs::kinds::cluster()).hosts {
        // The other hosts need real programs.
        let simulated = [
            "files", "edits", "accounts", "settings", "units", "packages", "archives",
        ];
        let name = host.name().as_str();
        if simulated.contains(&name.trim_end_matches("-rocky")) {
            let mut fake = FakeHost::new(host);
            let summary = fake.converge(host);
            assert_eq!(summary.failed, 0, "{name}: {:#?}", fake.events());
            describe_tree(fake.system(), name, "/", &mut text);
        }
    }
    assert_unchanged([("cf2cff53/pins/kinds/files.txt".to_owned(), text)]);
}

#[test]
fn bridge_renders_the_same_configuration() {
    let tasks = bridge::parse_tasks("web\t10000\t192.0.2.1:31000\t192.0.2.2:31001\nshop_db\t10001\tagent-1:31002\n");
    let labels = json!({ "apps": [{ "id": "/web", "labels": { "HAPROXY_0_VHOST": "www.example.org" } }] });
    let (names, _) = bridge::parse_labels(&labels.to_string()).unwrap();
    let mut text = String::new();
    for (routing, bind) in [
        (json!({ "ports": { "lowest": 1024 } }), "0.0.0.0"),
        (json!({ "host_names": { "domain": "example.org", "port": 80 } }), "::"),
    ] {
        for version in ["1.4", "2.6"] {
            let config = json!({
                "format": 1, "marathons": ["192.0.2.9:8080"], "routing": routing, "bind": bind, "haproxy": version,
                "reserved_ports": [22], "output": "/etc/haproxy/marathon/marathon.cfg",
                "validate": ["haproxy", "-c", "-f", "{}"], "reload": ["true"], "state": "/var/lib/bridge",
            });
            let config: BridgeConfig = serde_json::from_value(config).unwrap();
            let rendered = bridge::render(&config, &tasks, &names, &BTreeSet::new());
            writeln!(text, "== HAProxy {version}, {routing}\n{}", rendered.text).unwrap();
        }
    }
    assert_unchanged([("cf2cff53/pins/bridge.txt".to_owned(), text)]);
}
