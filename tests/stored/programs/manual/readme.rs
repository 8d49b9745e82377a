//! README.md

mod line_23 {
use mesos_iac::prelude::*;

#[derive(Attributes)]
struct Web {
    port: u16,
    #[attr(default = false)]
    has_cache: bool,
}

#[derive(Role, Clone)]
#[role(name = "web", attributes = Web)]
#[resource(package("nginx"))]
#[resource(package("memcached"), when = has_cache)]
#[resource(site = file("/etc/nginx/conf.d/site.conf")
    .content(template!(source = "server { listen {{ port }}; }\n", Web)))]
#[resource(service("nginx").enabled().running().restart_on(site))]
struct WebServer;

fn cluster() -> Result<Cluster> {
    Cluster::new("lab")
        .set(Web::PORT, 8080)
        .hosts(hosts("web-[1-2]").addrs(["192.0.2.1", "192.0.2.2"]).role(WebServer))
        .hosts_matching("web-2", |host| host.set(Web::HAS_CACHE, true))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}

// `INSTA_UPDATE=always cargo test` writes the snapshot.
fn hosts_match_the_snapshot() {
    mesos_iac::assert_grouped_snapshot!("cluster", cluster());
}
}
