//! An nginx server with one worker per CPU core. Each host counts its own cores during the run.
//!
//! Try it with `cargo run --example nginx_workers -- render web-1`.

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;

#[derive(Template)]
#[template("nginx.conf.j2")]
struct NginxConf {
    cores: Observed<u16>,
}

/// A web server.
#[derive(Role, Clone)]
#[role(name = "web-server")]
struct WebServer;

impl Declares for WebServer {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let cores = cx.observe(output_of(["nproc"]).parse::<u16>())?;
        cx.add(package("nginx"));
        let config = file("/etc/nginx/nginx.conf").content(NginxConf { cores });
        let config = cx.add(config.verify(["/usr/sbin/nginx", "-t", "-c", "{}"]));
        cx.add(service("nginx").enabled().running().reload_on(config));
        Ok(())
    }
}

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    Cluster::new("web")
        .provider(Heat::new())
        .set(Machine::IMAGE, "debian-12")
        .hosts(hosts("web-[1-2]").addrs(["10.0.0.11", "10.0.0.12"]).role(WebServer))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
