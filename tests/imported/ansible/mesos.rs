// Imported definition: 10 items converted, 0 left over.
// TODO: add roles with `.role(…)`, and the addresses that they need with `.addr(…)`

use mesos_iac::prelude::*;

#[derive(Attributes)]
struct Site {
    zoo_id: u32,
}

fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("imported");
    cluster = cluster.appliance(appliance("mesos_masters"));
    cluster = cluster.appliance(appliance("mesos_slaves"));
    cluster = cluster.hosts(
        host("master-a.example.com")
            .appliance("mesos_masters")
            .in_group("mesos_masters")
            .set(Site::ZOO_ID, 1),
    );
    cluster = cluster.hosts(
        host("master-b.example.com")
            .appliance("mesos_masters")
            .in_group("mesos_masters")
            .set(Site::ZOO_ID, 2),
    );
    cluster = cluster.hosts(
        host("master-c.example.com")
            .appliance("mesos_masters")
            .in_group("mesos_masters")
            .set(Site::ZOO_ID, 3),
    );
    cluster = cluster.hosts(host("slave-a.example.com").appliance("mesos_slaves").in_group("mesos_slaves"));
    cluster = cluster.hosts(host("slave-b.example.com").appliance("mesos_slaves").in_group("mesos_slaves"));
    cluster.build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
