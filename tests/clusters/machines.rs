//! A cluster that supports every provider, for the tests of `launch` and `terminate`.
//!
//! The environment variable `HOSTS` sets the host pattern, and `SYSCTL` sets the value of two kernel parameters.
//! `--set machine.provider=NAME` selects the provider.

use mesos_iac::lab::Lab;
use mesos_iac::machines::{Heat, Kickstart, Machine, MachineSpec, Network, NoCloud, Terraform, json};
use mesos_iac::prelude::*;

/// Role that writes the addresses of all hosts to a file.
#[derive(Role, Clone)]
#[role(name = "peers")]
struct Peers;

impl Declares for Peers {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let mut lines = Vec::new();
        for peer in cx.hosts_with::<Self>() {
            lines.push(format!("{} {}\n", peer.addr()?, peer.name()));
        }
        cx.add(file("/etc/peers").content(lines.concat()));
        if let Ok(value) = std::env::var("SYSCTL") {
            cx.add(sysctl("vm.swappiness").value(&value));
            cx.add(sysctl("net.ipv4.ip_default_ttl").value(&value));
        }
        Ok(())
    }
}

/// Returns the arguments of a Terraform block that creates no real machine. A host whose name ends in the digit N gets
/// the address 127.0.0.N.
fn fake_machine_arguments(machine: &MachineSpec, user_data: &str) -> serde_json::Value {
    let digit = machine.name.as_str().chars().last().unwrap_or_default();
    let user_data = format!("${{base64encode(\"{user_data}\")}}");
    json!({ "input": format!("127.0.0.{digit}"), "triggers_replace": user_data })
}

pub(crate) fn cluster() -> Result<Cluster> {
    let variable = |name: &str, default: &str| std::env::var(name).unwrap_or_else(|_| default.to_owned());
    let range = variable("NETWORK", "198.18.0.0/16");
    let network = Network::new(&range).name_server("198.18.0.1");
    let module = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/hosts/machines/fake-module");
    let lab = Lab::here().options(["--image", &variable("LAB_IMAGE", "")]);
    Cluster::new("fleet")
        .provider(NoCloud::new())
        .provider(NoCloud::new().named("static").network(network.clone()))
        .provider(
            Kickstart::erasing("sda")
                .network(network.clone())
                .with("selinux --enforcing\r\n"),
        )
        .provider(
            Heat::new()
                .network(network)
                .with(json!({ "resources": { "extra": { "type": "OS::Heat::None" } } })),
        )
        .provider(Terraform::aws("eu-central-1").named("aws").network(range))
        .provider(
            Terraform::resource("terraform_data", fake_machine_arguments)
                .named("fake-resource")
                .address_from("output"),
        )
        .provider(
            Terraform::module(module, fake_machine_arguments)
                .named("fake-module")
                .address_from("address"),
        )
        .provider(Terraform::resource("terraform_data", |_, _| json!({})).named("unseeded"))
        .provider(lab.clone())
        .provider(Terraform::lab(lab))
        .set(Machine::CPUS, 2)
        .hosts(hosts(&variable("HOSTS", "node-[1-2]")).os(Os::debian("12")).role(Peers))
        .build()
}
