//! Rolls out a new release to app servers behind HAProxy without dropping a request. One server is updated first, then
//! half of the servers at a time. HAProxy drains each server before its update. If the release is broken, the rollout
//! stops at the first server, which stays drained.
//!
//! Try it with `cargo run --example rolling_apps -- apply --sandbox target/apps`. Then repeat the command with
//! `--set demo.release=2`.

use mesos_iac::kinds::haproxy_server;
use mesos_iac::machines::{Heat, Machine};
use mesos_iac::prelude::*;
use std::time::Duration;

/// HAProxy state file, which keeps servers drained across reloads and restarts.
const STATE_FILE: &str = "/var/lib/haproxy/server-state";

#[derive(Attributes)]
#[attributes(prefix = "demo")]
struct DemoSettings {
    /// Release of the app. The app starts only if this is a number, so any other text simulates a broken release.
    #[attr(default = "1")]
    release: String,
    /// Percentage of servers to update at the same time. The first server is always updated alone.
    #[attr(default = 50)]
    batch_percent: u8,
    /// Time in which a server must become healthy.
    #[attr(default = 60)]
    start_seconds: u64,
}

/// An app server.
#[derive(Role, Clone)]
#[role(name = "demo-app")]
struct App;

impl Declares for App {
    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::one_at_a_time()
            .then(MaxUnavailable::Percent(cx.get(DemoSettings::BATCH_PERCENT)?))
            .health_check(HostCheck::http(8080, "/health"))
            .timeout(Duration::from_secs(cx.get(DemoSettings::START_SECONDS)?));
        Ok(Some(update))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let program = file("/usr/local/bin/demo-app").content(include_str!("templates/demo-app.pl"));
        let program = cx.add(program.mode(0o755));
        let unit = unit_file("app.service")
            .exec_start(["/usr/local/bin/demo-app", &cx.get(DemoSettings::RELEASE)?])
            .service("User", "www-data")
            .wanted_by("multi-user.target");
        let unit = cx.add(unit);
        cx.add(service("app").enabled().running().restart_on((program, unit)));
        Ok(())
    }
}

#[derive(Template)]
#[template("apps_haproxy.cfg.j2")]
struct HaproxyCfg {
    state_file: &'static str,
    servers: Vec<String>,
}

/// HAProxy in front of the app servers.
#[derive(Role, Clone)]
#[role(name = "demo-balancer")]
struct Balancer;

impl Declares for Balancer {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let apps = cx.hosts_with::<App>();
        let line = |app: &HostView<'_>| Ok(format!("{} {}:8080", app.name(), app.addr()?));
        let config = file("/etc/haproxy/haproxy.cfg").content(HaproxyCfg {
            state_file: STATE_FILE,
            servers: apps.iter().map(line).collect::<Result<_>>()?,
        });
        cx.add(package("haproxy"));
        let config = cx.add(config.verify(["/usr/sbin/haproxy", "-c", "-f", "{}"]));
        // Reload HAProxy immediately instead of at the end of the run. The `haproxy_server` resources below work only
        // after HAProxy has loaded the configuration that lists their servers.
        cx.add(service("haproxy").enabled().running().reload_on(config).immediately());
        for app in &apps {
            let server = || haproxy_server("app", app.name()).state_file(STATE_FILE);
            cx.add(server().ready());
            cx.during_update_of::<App>(app, server().drained())?;
        }
        Ok(())
    }
}

/// Builds the cluster.
///
/// # Errors
/// The definition is invalid.
pub fn cluster() -> Result<Cluster> {
    Cluster::new("apps")
        .provider(Heat::new())
        .set(Machine::IMAGE, "debian-12")
        .hosts(host("lb").addr("10.0.0.11").role(Balancer))
        .hosts(
            hosts("app-[1-4]")
                .addrs(["10.0.0.21", "10.0.0.22", "10.0.0.23", "10.0.0.24"])
                .role(App),
        )
        .build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
