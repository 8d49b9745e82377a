//! Tests that the `HaProxy` role passes Marathon's addresses and credentials to the bridge between Marathon and
//! HAProxy.

use mesos_iac::File;
use mesos_iac::bridge::BridgeConfig;
use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::haproxy::HaProxy;
use mesos_iac::roles::marathon::{Marathon, MarathonApi, MarathonLayout};
use mesos_iac::roles::mesos::{Mesos, MesosLayout};
use mesos_iac::workloads::marathon::app;

/// Returns a Marathon host with this address. The API credentials come from the environment variable named by `secret`.
fn marathon_host(address: &str, secret: &str) -> Hosts {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere())
        .zookeeper("zk://10.0.0.9:2181/mesos".parse().unwrap());
    let marathon = Marathon::new(Version::new(1, 5, 15), MarathonLayout::mesosphere(), &mesos);
    host(&format!("m{}", address.rsplit('.').next().unwrap()))
        .addr(address)
        .role(marathon.credentials(Secret::from_env(secret)))
}

/// Returns the configuration of the HAProxy bridge on the host `proxy`, and the bridge's credential files. Each file is
/// shown as `path mode owner content`.
fn bridge_config_and_credential_files(cluster: ClusterBuilder) -> (BridgeConfig, Vec<String>) {
    let compiled = cluster.build().unwrap().compile().unwrap();
    let catalog = &compiled.host("proxy").unwrap().catalog;
    let json = catalog.get::<File>("/etc/mesos-iac/haproxy-bridge.json").unwrap();
    let mut files: Vec<String> = catalog
        .all::<File>()
        .filter(|(path, _)| path.contains(".credentials"))
        .map(|(path, file)| {
            let attributes = file.attributes();
            let (mode, owner) = (attributes.mode.unwrap(), attributes.owner.as_deref().unwrap());
            format!("{path} {mode} {owner} {}", file.text().unwrap())
        })
        .collect();
    files.sort();
    (serde_json::from_str(&json.text().unwrap()).unwrap(), files)
}

#[test]
fn marathon_credentials_are_in_private_files() {
    let same = Cluster::new("x")
        .hosts(marathon_host("10.0.0.1", "MARATHON"))
        .hosts(marathon_host("10.0.0.2", "MARATHON"))
        .hosts(host("proxy").role(HaProxy::new()));
    let (bridge, files) = bridge_config_and_credential_files(same);
    let file = "/etc/mesos-iac/haproxy-bridge.credentials";
    assert_eq!(files, [format!("{file} 0400 root «env:MARATHON»")]);
    let named: Vec<String> = bridge
        .credentials
        .iter()
        .map(|(at, file)| format!("{at} {file}"))
        .collect();
    assert_eq!(
        named,
        [format!("10.0.0.1:8080 {file}"), format!("10.0.0.2:8080 {file}")]
    );
    assert_eq!(bridge.check(), Ok(()));

    // Give the first two Marathons different credentials. The third address belongs to no host of the cluster.
    let named = ["10.0.0.1:8080", "10.0.0.2:8080", "10.9.9.9:8080"];
    let differing = |role: HaProxy| {
        let cluster = Cluster::new("x")
            .hosts(marathon_host("10.0.0.1", "ONE"))
            .hosts(marathon_host("10.0.0.2", "TWO"))
            .hosts(host("proxy").role(role.marathons(named)));
        bridge_config_and_credential_files(cluster)
    };
    let (bridge, files) = differing(HaProxy::new());
    assert_eq!(
        files,
        [
            format!("{file} 0400 root «env:ONE»"),
            format!("{file}-2 0400 root «env:TWO»")
        ]
    );
    assert_eq!(bridge.credentials.len(), 2);
    let (bridge, files) = differing(HaProxy::new().credentials(Secret::from_env("ELSEWHERE")));
    assert_eq!(files.len(), 3);
    assert_eq!(files[2], format!("{file}-3 0400 root «env:ELSEWHERE»"));
    assert_eq!(
        bridge.credentials[&named[2].parse().unwrap()].as_str(),
        format!("{file}-3")
    );
}

#[test]
fn conflicting_credentials_are_rejected() {
    let cluster = Cluster::new("x")
        .hosts(marathon_host("10.0.0.1", "ONE"))
        .hosts(host("other").role(ConflictingCredentialsRole))
        .hosts(host("proxy").role(HaProxy::new()));
    let text = cluster.build().unwrap().compile().unwrap_err().to_string();
    assert!(
        text.contains("conflicting credentials for the Marathon at 10.0.0.1:8080: env:ONE on m1, env:OTHER on other"),
        "{text}"
    );
}

#[test]
fn marathon_host_without_ip_address_is_rejected() {
    let cluster = Cluster::new("x")
        .hosts(marathon_host("m1.example.com", "ONE"))
        .hosts(host("proxy").role(HaProxy::new()));
    let text = cluster.build().unwrap().compile().unwrap_err().to_string();
    assert!(
        text.contains(
            "requires IP addresses, and these hosts are declared with a DNS name: mcom (`m1.example.com`); declare them"
        ),
        "{text}"
    );
    // An explicit address in `.marathons(…)` avoids the error.
    let cluster = Cluster::new("x").hosts(marathon_host("m1.example.com", "ONE")).hosts(
        host("proxy").role(
            HaProxy::new()
                .marathons(["10.0.0.1:8080"])
                .credentials(Secret::from_env("ONE")),
        ),
    );
    assert_eq!(bridge_config_and_credential_files(cluster).0.credentials.len(), 1);
}

/// Role that exposes the Marathon API of the host `m1` a second time, with conflicting credentials.
#[derive(Role, Clone)]
#[role(name = "other-credentials")]
struct ConflictingCredentialsRole;

impl Declares for ConflictingCredentialsRole {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let api = MarathonApi::at(([10, 0, 0, 1], 8080).into(), Version::new(1, 5, 15));
        cx.expose(api.credentials(Secret::from_env("OTHER")));
        Ok(())
    }

    fn declare(&self, _: &mut Cx<'_>) -> Result<()> {
        Ok(())
    }
}

/// If Marathon's host has no address, only that error is reported. HAProxy and the app also need the address, but must
/// not report follow-up errors.
#[test]
fn missing_marathon_address_hides_other_errors() {
    let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere())
        .zookeeper("zk://10.0.0.9:2181/mesos".parse().unwrap());
    let marathon = Marathon::new(Version::new(1, 5, 15), MarathonLayout::mesosphere(), &mesos);
    let proxy = || Cluster::new("x").hosts(host("proxy").role(HaProxy::new()));
    let errors = super::compile_errors(&proxy().hosts(host("m").role(marathon)).workload(app("/web")));
    let lines: Vec<&str> = errors.lines().filter(|line| line.starts_with('[')).collect();
    assert!(
        lines.iter().all(|line| line.contains("missing host address")),
        "{errors}"
    );
    // In contrast, if no host runs Marathon at all, no other error explains why Marathon cannot be found. HAProxy and
    // the app must then each report an error.
    let errors = super::compile_errors(&proxy().workload(app("/web")));
    assert!(errors.contains("unknown address of Marathon"), "{errors}");
    assert!(errors.contains("no host provides the API of Marathon"), "{errors}");
}
