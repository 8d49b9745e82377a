// Imported definition: 75 items converted, 0 left over, 5 status fields ignored.
// TODO: set the environment variable MARATHON_LOGIN to NAME:PASSWORD for Marathon
// TODO: set the environment variable DB_CMD to the value at /cmd (app /db in /v2/apps)
// TODO: set the environment variable SHOP_WEB_DB_PASSWORD to the value at /env/DB_PASSWORD (app /shop/web in /v2/apps)

use mesos_iac::prelude::*;
use mesos_iac::roles::Version;
use mesos_iac::roles::marathon::MarathonElsewhere;
use mesos_iac::workloads::marathon::{Constraint, HealthCheck, HealthProtocol, KillSelection, Network, Port, PortMapping, ReadinessCheck, Volume, app, docker, mesos_container};

fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("imported");
    cluster = cluster.hosts(
        host("workstation")
            .connect("local")
            .role(
                MarathonElsewhere::at(([127, 0, 0, 1], 8080), Version::new(1, 5, 2))
                    .credentials(Secret::from_env("MARATHON_LOGIN")),
            ),
    );
    cluster = cluster.workload(
        app("/db")
            .cmd("<hidden>")
            .container(mesos_container())
            .cpus(1.0)
            .mem(1024.0)
            .disk(0.0)
            .gpus(0)
            .instances(1)
            .minimum_health_capacity(0.0)
            .maximum_over_capacity(0.0)
            .port(Port::new(5432).name("sql").label("VIP_0", "db:5432"))
            .require_ports()
            .fetch("http://files/db")
            .unchecked_json(
                "/container/volumes",
                "[{\"containerPath\":\"data\",\"external\":{\"name\":\"db\",\"options\":{\"dvdi/driver\":\"rexray\"},\"provider\":\"dvdi\"},\"mode\":\"RW\"}]",
            )
            .unchecked_json("/env/LICENSE", "{\"secret\":\"license\"}")
            .unchecked_json("/fetch/0/executable", "true")
            .unchecked_json("/fetch/0/extract", "false")
            .unchecked_json("/portDefinitions/0/protocol", "\"udp,tcp\"")
            .unchecked_json("/secrets", "{\"license\":{\"source\":\"/db/license\"}}")
            .unchecked_json("/unreachableStrategy", "\"disabled\"")
            .secret_at("/cmd", Secret::from_env("DB_CMD"))
            .adopted(),
    );
    cluster = cluster.workload(
        app("/shop/web")
            .container(
                docker("shop:4")
                    .network(Network::Named("front".into()))
                    .map(PortMapping::new(80).not_on_host().service_port(10000).name("http"))
                    .volume(Volume::host("/var/log", "/logs").read_only())
                    .force_pull()
                    .parameter("init", "true"),
            )
            .cpus(0.5)
            .mem(256.0)
            .instances(3)
            .backoff(1, 1.15)
            .kill_selection(KillSelection::YoungestFirst)
            .constraint(Constraint::unique("hostname"))
            .constraint(Constraint::spread("rack"))
            .health_check(
                HealthCheck::new(HealthProtocol::MesosHttp)
                    .path("/health")
                    .port_index(0)
                    .interval_seconds(60),
            )
            .readiness_check(ReadinessCheck::http("http", "/"))
            .env("EMPTY", "")
            .env("MODE", "live")
            .label("HAPROXY_GROUP", "external")
            .depends_on("/db")
            .env_secret("DB_PASSWORD", Secret::from_env("SHOP_WEB_DB_PASSWORD"))
            .unchecked_json("/aFieldOfTomorrow", "[1]")
            .unchecked_json("/container/portMappings/0/networkNames", "[\"front\"]")
            .unchecked_json("/dependencies", "[\"/db\",\"/removed\"]")
            .unchecked_json(
                "/networks",
                "[{\"mode\":\"container\",\"name\":\"front\"},{\"mode\":\"container\",\"name\":\"back\"}]",
            )
            .unchecked_json("/readinessChecks/0/name", "\"ready\"")
            .unchecked_json("/readinessChecks/0/protocol", "\"HTTPS\"")
            .adopted(),
    );
    cluster.build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
