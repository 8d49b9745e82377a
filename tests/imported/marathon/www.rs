// Imported definition: 7 items converted, 0 left over.
// TODO: if your Marathon version is not 1.4.13, import again with `--marathon-version`
// TODO: replace the host `marathon` and the placeholder address 192.0.2.1

use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::marathon::MarathonElsewhere;
use mesos_iac::workloads::marathon::{app, docker};

fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("imported");
    cluster = cluster.hosts(
        host("marathon")
            .addr("192.0.2.1")
            .role(MarathonElsewhere::at(([192, 0, 2, 1], 8080), Version::new(1, 4, 13))),
    );
    cluster = cluster.workload(
        app("/www")
            .container(docker("mhamrah/mesos-sample"))
            .cpus(0.25)
            .mem(512.0)
            .instances(4)
            .port(0),
    );
    cluster.build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
