//! Uses each server role on both families: once with its defaults, and once with all options and attributes.

use mesos_iac::prelude::*;
use mesos_iac::servers::*;

const KEY: &str = include_str!("../examples/templates/anna.pub");
const CERTIFICATE: &str = include_str!("templates/shop.crt");

#[derive(Role, Clone)]
#[role(name = "frozen-cache")]
#[expose(Port::tcp("cache", 11211).open_to(["198.51.100.0/24"]))]
#[expose(Port::udp("cache-gossip", 11212).public())]
#[expose(Exporter::new("cache", 9150).path("/cache/metrics"))]
struct Cache;

fn password() -> Secret {
    Secret::from_env("PASSWORD")
}

fn base(host: Hosts) -> Hosts {
    host.role(Firewall).role(NodeExporter).role(SecurityUpdates).role(SshHardening)
}

fn with_defaults(host: Hosts) -> Hosts {
    base(host).role(TimeSync).role(Account::new("anna").key(KEY)).role(Prometheus)
        .role(App::new("blog", ["/usr/bin/blog"]).port(8080).database("blog"))
        .role(Site::new("blog.example").proxy_to("blog"))
        .role(Database::new("blog", password()))
}

fn with_options(host: Hosts) -> Hosts {
    let shop = App::new("shop", ["/usr/bin/shop", "--name", "a \"b\" $c %h"]).package("shop").version("1.4.0").port(8081).public()
        .health_check("/health").metrics("/metrics").database("shop").uses("cache", "CACHES").env("TEXT", "a \"b\" \\ $c")
        .secret_env("TOKEN", password());
    base(host).user("deploy").role(TimeServer).role(Prometheus).role(Cache).role(shop)
        .role(Account::new("deploy").key(KEY).sudo())
        .role(Account::new("anna.b").key(KEY).member_of("adm").sudo_command("/usr/bin/id"))
        .role(Account::new("ben").key(KEY).disabled())
        .role(Site::new("shop.example").alias("*.shop.example").tls(CERTIFICATE, Secret::from_env("TLS_KEY")).proxy_to("shop"))
        .role(Site::new("files.example").port(8443).root("/srv/files").tls_files("/etc/files.crt", "/etc/files.key"))
        .role(Site::new("old.example").redirect_to("https://shop.example/").directive("location /ping { return 200 pong; }"))
        .role(Database::new("shop", password()).extension("pg_trgm").open_to(["198.51.100.0/24"]))
        .set(FirewallSettings::RULES, ["ip saddr 192.0.2.7 drop"])
        .set(NodeExporterSettings::PORT, 9101)
        .set(PrometheusSettings::PORT, 9091).set(PrometheusSettings::NETWORKS, ["198.51.100.0/24"])
        .set(NginxSettings::NETWORKS, ["203.0.113.0/24"]).set(NginxSettings::WORKER_CONNECTIONS, 4096)
        .set_entry(NginxSettings::OPTIONS, "client_max_body_size", "8m")
        .set(PostgresSettings::PORT, 5433).set(PostgresSettings::BACKUPS_KEPT, 2)
        .set(PostgresSettings::ACCESS, ["host all all samehost scram-sha-256"])
        .set_entry(PostgresSettings::OPTIONS, "cluster_name", r"it's \ here")
        .set(UpdateSettings::EXCLUDED, ["linux-image"])
        .set(SshSettings::PORTS, [22, 2222]).set(SshSettings::NETWORKS, ["198.51.100.0/24"])
        .set_entry(SshSettings::OPTIONS, "MaxSessions", "7")
        .set(TimeSettings::SOURCES, ["time.example"])
        .set(PrometheusSettings::SCRAPE_INTERVAL, "1m").set(PrometheusSettings::RETENTION, "90d")
        .set(UpdateSettings::REBOOTS, true)
}

pub fn cluster() -> Result<Cluster> {
    let debian = |name: &str, address: &str| host(name).addr(address).os(Os::debian("12")).environment("debian");
    let rocky = |name: &str, address: &str| host(name).addr(address).os(Os::rocky("9")).environment("rocky");
    Cluster::new("servers").separate_environments()
        .environment(attributes_of("debian")).environment(attributes_of("rocky"))
        .hosts(with_defaults(debian("debian-defaults", "192.0.2.1")))
        .hosts(with_options(debian("debian-options", "192.0.2.2")))
        .hosts(debian("debian-empty", "2001:db8::3").role(Nginx).role(Postgres).role(Firewall))
        .hosts(with_defaults(rocky("rocky-defaults", "192.0.2.11")))
        .hosts(with_options(rocky("rocky-options", "192.0.2.12")))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
