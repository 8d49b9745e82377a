//! docs/start/getting-started.md

mod line_28 {
use mesos_iac::prelude::*;
use std::process::ExitCode;

/// Settings that can differ between hosts.
#[derive(Attributes)]
struct Web {
    /// Port of the web server.
    #[attr(default = 8080)]
    port: u16,
}

/// A role: resources that belong together.
#[derive(Role, Clone)]
#[role(name = "web-server", attributes = Web)]
#[resource(package("nginx"))]
#[resource(site = file("/etc/nginx/conf.d/site.conf")
    .content(template!("site.conf.j2", Web)))]
#[resource(service("nginx").enabled().running().restart_on(site))]
struct WebServer;

fn cluster() -> Result<Cluster> {
    let web = hosts("web-[1-2]").addrs(["192.0.2.1", "192.0.2.2"]);
    Cluster::new("lab")
        .hosts(web.role(WebServer))
        .hosts_matching("web-2", |host| host.set(Web::PORT, 80))
        .build()
}

fn main() -> ExitCode {
    mesos_iac::main(cluster)
}

mod tests {
    use super::*;
    use mesos_iac::testing::test_hosts;

    fn web_2_listens_on_port_80() {
        let site = file("/etc/nginx/conf.d/site.conf").content("server { listen 80; }\n");
        test_hosts(cluster()).host("web-2").assert(site);
    }

    /// After an intended change, run `INSTA_UPDATE=always cargo test`, and review `src/snapshots`.
    fn hosts_match_the_snapshot() {
        mesos_iac::assert_grouped_snapshot!("cluster", cluster());
    }

    fn second_run_changes_nothing() {
        mesos_iac::assert_idempotent!(cluster());
    }
}
}
