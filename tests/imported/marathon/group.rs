// Imported definition: 11 items converted, 6 left over.
// TODO: if your Marathon version is not 1.11.0, import again with `--marathon-version`
// TODO: replace the host `marathon` and the placeholder address 192.0.2.1
// TODO: set the environment variable SHOP_DB_ARGS_1 to the value at /args/1 (app /shop/db in group.json)
//
// LEFT OVER: unsupported field or invalid value
//   group.json:4: /apps/0/instanses = 2
//
// LEFT OVER: app `/shop/Invalid_Name`: invalid ID: segments may only contain `a-z`, `0-9`, `-` and `.`
//   group.json:5: /apps/1/id = "Invalid_Name"
//   group.json:5: /apps/1/cmd = "run"
//   group.json:5: /apps/1/env/API_TOKEN = <hidden>
//
// LEFT OVER: the dependency is not among the other imported apps
//   group.json:9: /groups/0/dependencies/1 = "/elsewhere"
//
// LEFT OVER: invalid or unsupported value in `cpus`
//   group.json:10: /groups/0/apps/0/cpus = "many"

use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::marathon::MarathonElsewhere;
use mesos_iac::workloads::marathon::{app, docker};

fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("imported");
    cluster = cluster.hosts(
        host("marathon")
            .addr("192.0.2.1")
            .role(MarathonElsewhere::at(([192, 0, 2, 1], 8080), Version::new(1, 11, 0))),
    );
    cluster = cluster.workload(
        app("/shop/db")
            .args(["--password", "<hidden>"])
            .container(docker("db"))
            .secret_at("/args/1", Secret::from_env("SHOP_DB_ARGS_1")),
    );
    cluster = cluster.workload(
        app("/shop/front/web")
            .cmd("./web")
            .fetch("http://files/web")
            .depends_on("/shop/db")
            .unchecked_json("/fetch/0/cache", "true"),
    );
    cluster.build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
