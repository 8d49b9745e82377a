//! The node exporter of Prometheus.

use super::alertmanager::Alertmanager;
use super::alerts::{self, has_alertmanager};
use super::checks::check_port;
use super::metrics::declare_metrics;
use super::prometheus_daemon::{Daemon, Program, exporter, listen_flag};
use crate::prelude::*;
use std::net::IpAddr;

const NODE_EXPORTER: Program = Program {
    debian_package: "prometheus-node-exporter",
    name: "node_exporter",
    files: &["node_exporter"],
    version: "1.8.2",
    digests: [
        "6809dd0b3ec45fd6e992c19071d6b5253aed3ead7bf0686885a51d85c6643c66",
        "627382b9723c642411c33f48861134ebe893e70a63bcc8b3fc0619cd0bfac4be",
    ],
};

/// Flags that provide the metrics of the alerts. Debian's exporter would skip the disks below `/mnt` and `/media`.
const ALERT_FLAGS: [&str; 3] = [
    "--collector.systemd",
    "--collector.systemd.enable-restarts-metrics",
    "--collector.filesystem.mount-points-exclude=^/(dev|proc|run|sys|var/lib/(docker|containers)/.+)($|/)",
];

/// Settings of [`NodeExporter`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.node_exporter")]
pub struct NodeExporterSettings {
    /// TCP port.
    #[attr(default = 9100)]
    port: u16,
    /// The only address on which the daemon listens. Defaults to all addresses. With a loopback address, only a
    /// Prometheus on the same host scrapes it.
    #[attr(default = None)]
    address: Option<IpAddr>,
    /// Further flags, such as `--collector.systemd`.
    #[attr(default = [])]
    flags: Vec<String>,
    /// URL of the release on the Red Hat family. Defaults to version 1.8.2 for the declared architecture, or `x86_64`.
    #[attr(default_with = |host| Ok(NODE_EXPORTER.release(host)?.0))]
    url: String,
    /// SHA-256 digest of that release.
    #[attr(default_with = |host| Ok(NODE_EXPORTER.release(host)?.1))]
    sha256: String,
}

/// Ensures that the node exporter runs, and exposes it as an [`Exporter`](super::Exporter) of the job `node`; see
/// [`NodeExporterSettings`].
///
/// Other programs can publish metrics as `*.prom` files in `/var/lib/node-exporter`.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "node-exporter")]
pub struct NodeExporter;

impl Declares for NodeExporter {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let port = check_port(cx.get(NodeExporterSettings::PORT)?)?;
        cx.expose(exporter("node", cx.get(NodeExporterSettings::ADDRESS)?, port));
        match cx.hosts_with::<Alertmanager>().is_empty() {
            true => Ok(()),
            false => alerts::expose_host_alerts(cx),
        }
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let port = cx.get(NodeExporterSettings::PORT)?;
        let (program, installation) =
            NODE_EXPORTER.install(cx, NodeExporterSettings::URL, NodeExporterSettings::SHA256)?;
        let metrics = cx.add(directory("/var/lib/node-exporter").mode(0o755));
        let (name, flags) = (NODE_EXPORTER.debian_package, cx.get(NodeExporterSettings::FLAGS)?);
        let mut command = vec![
            program,
            listen_flag(cx.get(NodeExporterSettings::ADDRESS)?, port),
            "--collector.textfile.directory=/var/lib/node-exporter".to_owned(),
        ];
        if has_alertmanager(cx) {
            let is_set = |flag: &&str| flags.iter().any(|own| own.split('=').next() == flag.split('=').next());
            command.extend(ALERT_FLAGS.into_iter().filter(|flag| !is_set(flag)).map(str::to_owned));
            declare_metrics(cx, metrics);
            // The exporter asks systemd over this bus.
            let bus = cx.add(package("dbus"));
            cx.add(service("dbus").running().after(bus));
        }
        let daemon = Daemon {
            name,
            command,
            flags,
            decided: vec![("--web.listen-address", cx.is_set(NodeExporterSettings::ADDRESS))],
            advice: "set `address`, `port` or `flags` in `NodeExporterSettings`; metrics in files belong in /var/lib/node-exporter",
        };
        let unit = cx.add(daemon.unit(cx));
        let running = service(name).enabled().running().listens_on(port);
        let running = cx.add(running.after(metrics).restart_on((installation, unit)));
        daemon.declare_safeguards(cx, unit, running);

        let has_no_files = "ls /var/lib/prometheus/node-exporter/*.prom 2>/dev/null || exit 0
            echo 'will no longer be published; write them to /var/lib/node-exporter'; exit 1";
        cx.add(
            safeguard("exporter-files")
                .script(has_no_files)
                .only_on_takeover()
                .only_warns()
                .before(unit),
        );
        Ok(())
    }
}
