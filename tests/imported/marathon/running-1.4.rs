// Imported definition: 32 items converted, 0 left over, 6 status fields ignored.
// TODO: set the environment variable MARATHON_LOGIN to NAME:PASSWORD for Marathon

use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::marathon::MarathonElsewhere;
use mesos_iac::workloads::marathon::{HealthCheck, Port, PortMapping, app, docker};

fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("imported");
    cluster = cluster.hosts(
        host("workstation")
            .connect("local")
            .role(
                MarathonElsewhere::at(([127, 0, 0, 1], 8080), Version::new(1, 4, 2))
                    .credentials(Secret::from_env("MARATHON_LOGIN")),
            ),
    );
    cluster = cluster.workload(
        app("/bridged")
            .container(docker("nginx").bridge().map(PortMapping::new(80).service_port(10001)))
            .instances(2)
            .unchecked_json("/labels/mesos-iac.cluster", "\"lab\"")
            .adopted(),
    );
    cluster = cluster.workload(
        app("/plain")
            .container(docker("worker"))
            .port(Port::new(10002))
            .fetch("http://files/a")
            .health_check(HealthCheck::command("true"))
            .depends_on("/bridged")
            .unchecked_json("/fetch/0/extract", "true")
            .unchecked_json("/container/docker/network", "null")
            .adopted(),
    );
    cluster.build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
