//! docs/guide/server-roles.md

mod line_7 {
fn main() -> std::result::Result<(), impl std::fmt::Debug> {
use mesos_iac::prelude::*;
use mesos_iac::servers::{App, Database, Firewall, NodeExporter, Prometheus, Site};

let blog = App::new("blog", ["/usr/bin/blog"]).package("blog").port(8080).database("blog");
let cluster = Cluster::new("blog")
    .role(Firewall)
    .role(NodeExporter)
    .hosts(host("web").addr("10.0.0.1").role(Site::new("blog.example").proxy_to("blog")))
    .hosts(hosts("app-[1-2]").addrs(["10.0.0.2", "10.0.0.3"]).role(blog))
    .hosts(host("db").addr("10.0.0.4").role(Database::new("blog", Secret::from_env("DB_PASSWORD"))))
    .hosts(host("monitor").addr("10.0.0.5").role(Prometheus))
    .hosts_matching("*", |host| host.os(Os::debian("12")))
    .build()?;
cluster.compile()?;
Ok::<(), Error>(())
}
}

mod line_62 {
fn main() {
use mesos_iac::prelude::*;
use mesos_iac::servers::{FirewallSettings, NginxSettings, PostgresSettings};

let cluster = Cluster::new("blog")
    .set(NginxSettings::WORKER_CONNECTIONS, 4096)                 // servers.nginx.worker_connections
    .set_entry(PostgresSettings::OPTIONS, "work_mem", "8MB")
    .set(FirewallSettings::RULES, ["ip saddr 192.0.2.7 drop"]);
}
}
