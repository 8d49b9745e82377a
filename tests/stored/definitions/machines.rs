//! Clusters for `launch` and `terminate`.

use mesos_iac::machines::{Heat, Kickstart, Machine, Network, NoCloud, Terraform, json};
use mesos_iac::prelude::*;

const LOGIN_KEY: &str = "ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAID9gMHE67wTrY2QD1UN63z41g7tJ0WS8/9WftqZ76QXX anna";

fn with_defaults(cluster: ClusterBuilder) -> ClusterBuilder {
    cluster.set(Machine::LOGIN_KEYS, [LOGIN_KEY]).set(Machine::CPUS, 2)
}

/// Returns a cluster with one host for each provider, for `launch --write-only`.
pub(crate) fn providers() -> Result<Cluster> {
    let network = || {
        Network::new("192.0.2.0/24")
            .gateway("192.0.2.254")
            .name_server("192.0.2.253")
    };
    let machine = |name: &str, number: u8, image: &str| {
        host(name)
            .addr(format!("192.0.2.{number}").as_str())
            .user("admin")
            .set(Machine::PROVIDER, name)
            .set(Machine::IMAGE, image)
            .set(Machine::DISK_GIB, 20)
            .set(Machine::DATA_DISKS_GIB, [50])
            .set(Machine::APART, true)
    };
    let droplet = Terraform::resource(
        "droplet",
        |machine, user_data| json!({ "name": machine.name, "user_data": user_data }),
    );
    with_defaults(Cluster::new("providers"))
        .provider(NoCloud::new().network(network()))
        .provider(
            Kickstart::erasing("sda")
                .network(network())
                .with("selinux --enforcing\n"),
        )
        .provider(Heat::new().network(network()))
        .provider(
            Terraform::aws("eu-central-1")
                .named("aws")
                .network("192.0.2.0/24")
                .ssh_from("203.0.113.0/24"),
        )
        .provider(droplet.address_from("address"))
        .hosts(machine("nocloud", 11, "debian-12").set(Machine::MAC, "52:54:00:12:34:56"))
        .hosts(machine("kickstart", 12, "cdrom").user("root"))
        .hosts(machine("heat", 13, "debian-12"))
        .hosts(machine("aws", 14, "ami-0123456789abcdef0"))
        .hosts(machine("terraform", 15, "debian-12"))
        .build()
}

/// Returns a cluster whose provider needs no tool, so that a complete `launch` can record its machine.
pub(crate) fn launched() -> Result<Cluster> {
    with_defaults(Cluster::new("launched"))
        .provider(NoCloud::new())
        .hosts(host("one").addr("127.0.0.1").user("admin"))
        .build()
}
