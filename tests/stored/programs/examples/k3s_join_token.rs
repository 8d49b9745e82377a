//! A k3s server and its agents. The server creates a secret join token when it first starts, and the agents receive the
//! token in the same run. Debian has no k3s package, so the host image must contain `/usr/local/bin/k3s`.
//!
//! Try it with `cargo run --example k3s_join_token -- render agent-1`.

use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;
use std::time::Duration;

/// URL and token that an agent needs to join the k3s server. The server provides the values, and each agent writes them
/// to its configuration file.
#[derive(Debug, Clone, Template)]
#[template(source = "server: {{ url }}\ntoken: {{ token }}\n")]
struct JoinConfig {
    url: String,
    token: Observed,
}

impl Endpoint for JoinConfig {}

/// A k3s server, which runs the control plane.
#[derive(Role, Clone)]
#[role(name = "k3s-server")]
struct Server;

impl Declares for Server {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let url = format!("https://{}:6443", cx.addr()?);
        // Retry, because the token file appears shortly after k3s starts.
        let token = content_of("/var/lib/rancher/k3s/server/node-token").retry(60, Duration::from_secs(1));
        let token = cx.observe(token.secret())?;
        cx.expose(JoinConfig { url, token });
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let config = cx.add(file("/etc/k3s.yaml").content("disable: [traefik]\n"));
        declare_service(cx, "server", config);
        Ok(())
    }
}

/// A node that runs pods.
#[derive(Role, Clone)]
#[role(name = "k3s-agent")]
struct Agent;

impl Declares for Agent {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let server = cx.endpoints::<JoinConfig>().pop();
        let (_, join) = server.ok_or_else(|| Error::message("no host has the role `k3s-server`"))?;
        let config = cx.add(file("/etc/k3s.yaml").content(join));
        declare_service(cx, "agent", config);
        Ok(())
    }
}

fn declare_service(cx: &mut Cx<'_>, mode: &str, config: Handle<File>) {
    let unit = cx.add(
        unit_file("k3s.service")
            .exec_start(["/usr/local/bin/k3s", mode, "--config", "/etc/k3s.yaml"])
            .service("Delegate", "yes")
            .service("KillMode", "process")
            .service("Restart", "always")
            .service("RestartSec", "5")
            .wanted_by("multi-user.target"),
    );
    cx.add(service("k3s").enabled().running().restart_on((unit, config)));
}

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    Cluster::new("k3s")
        .provider(Heat::new())
        .set(Machine::IMAGE, "debian-12-k3s")
        .hosts(host("server").addr("10.0.0.11").role(Server))
        .hosts(hosts("agent-[1-2]").addrs(["10.0.0.21", "10.0.0.22"]).role(Agent))
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
