//! The Prometheus server.

use super::alertmanager::{self, AlertSettings, Alertmanager};
use super::alerts::{self, has_alertmanager};
use super::checks::{check_duration, check_port, check_word};
use super::endpoints::{Client, Exporter, Port, socket_address};
use super::firewall::{Firewall, MISSING_FIREWALL};
use super::prometheus_daemon::{Daemon, Program, exporter, listen_flag};
use crate::prelude::*;
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, Ipv4Addr, SocketAddr};

const CONFIG: &str = "/etc/prometheus/prometheus.yml";
const RULES: &str = "/etc/prometheus/rules/mesos-iac.yml";

const PROMETHEUS: Program = Program {
    debian_package: "prometheus",
    name: "prometheus",
    files: &["prometheus", "promtool"],
    version: "3.2.1",
    digests: [
        "a622e3007c9109a7f470e1433cbd29bf392596715cf7eea8b81b37fa9d26b7be",
        "f2dec3178f1181c1b795b275750d056e71ead13f7fbfe08b76834c4ec20b748e",
    ],
};

/// Settings of [`Prometheus`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.prometheus")]
pub struct PrometheusSettings {
    /// TCP port.
    #[attr(default = 9090)]
    port: u16,
    /// The only address on which the daemon listens. Defaults to all addresses.
    #[attr(default = None)]
    address: Option<IpAddr>,
    /// Networks from which the firewall accepts queries, besides the clients of the service `prometheus`.
    #[attr(default = [])]
    networks: Vec<String>,
    /// Time between two scrapes, in the syntax of Prometheus.
    #[attr(default = "15s")]
    scrape_interval: String,
    /// Time for which samples are kept, in the syntax of Prometheus.
    #[attr(default = "15d")]
    retention: String,
    /// Directory of the samples. The default is that of Debian's package.
    #[attr(default = "/var/lib/prometheus/metrics2")]
    directory: AbsPath,
    /// Further flags.
    #[attr(default = [])]
    flags: Vec<String>,
    /// YAML that is appended to `prometheus.yml`: further jobs, indented by two spaces, and then further sections.
    #[attr(default = "")]
    config: String,
    /// URL of the release on the Red Hat family. Defaults to version 3.2.1 for the declared architecture, or `x86_64`.
    #[attr(default_with = |host| Ok(PROMETHEUS.release(host)?.0))]
    url: String,
    /// SHA-256 digest of that release.
    #[attr(default_with = |host| Ok(PROMETHEUS.release(host)?.1))]
    sha256: String,
}

/// Ensures that Prometheus runs, and scrapes itself and every [`Exporter`] of the cluster; see [`PrometheusSettings`].
///
/// Each target has the label `host`, and the label `environment` if its host has one. Prometheus loads the rules in
/// `/etc/prometheus/rules/*.yml`. If the cluster has an [`Alertmanager`], these include each [`Alert`](super::Alert).
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "prometheus")]
pub struct Prometheus;

/// A target of a job. All fields are JSON, which is also valid YAML.
#[derive(Serialize)]
struct Target {
    address: String,
    labels: String,
}

#[derive(Serialize)]
struct Job {
    name: String,
    targets: Vec<Target>,
}

#[derive(Template)]
#[template("prometheus.yml.j2")]
struct PrometheusYml {
    scrape_interval: String,
    alertmanagers: Vec<String>,
    jobs: Vec<Job>,
    rest: String,
}

impl Declares for Prometheus {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let port = cx.get(PrometheusSettings::PORT)?;
        cx.expose(
            Port::tcp("prometheus", port)
                .built_in()
                .open_to(cx.get(PrometheusSettings::NETWORKS)?)
                .checked()?,
        );
        cx.expose(exporter("prometheus", cx.get(PrometheusSettings::ADDRESS)?, port));
        cx.expose(Client::of(Exporter::SERVICE).built_in());
        if cx.hosts_with::<Alertmanager>().is_empty() {
            return Ok(());
        }
        cx.expose(Client::of(alertmanager::SERVICE).built_in());
        alerts::expose_cluster_alerts(cx)
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let port = cx.get(PrometheusSettings::PORT)?;
        let (program, installation) = PROMETHEUS.install(cx, PrometheusSettings::URL, PrometheusSettings::SHA256)?;
        let promtool = program.replace("/prometheus", "/promtool");
        cx.add(directory("/etc/prometheus").after(installation.clone()));
        cx.add(directory("/etc/prometheus/rules"));
        let address = cx.get(PrometheusSettings::ADDRESS)?;
        if !cx.has_role::<Firewall>() && address.is_none_or(|address| address.is_unspecified()) {
            let finding = MISSING_FIREWALL.finding("Prometheus answers all addresses, without a login");
            cx.report(finding.hint("add the role `Firewall`, or set `servers.prometheus.address`"));
        }
        let alertmanager = |host: &HostView<'_>| {
            let address = socket_address(cx, host, host.get(AlertSettings::PORT)?)?;
            Ok(serde_json::json!(address).to_string())
        };
        let config = PrometheusYml {
            scrape_interval: check_duration(cx, PrometheusSettings::SCRAPE_INTERVAL)?,
            alertmanagers: cx
                .hosts_with::<Alertmanager>()
                .iter()
                .map(alertmanager)
                .collect::<Result<_>>()?,
            jobs: jobs(cx)?,
            rest: cx.get(PrometheusSettings::CONFIG)?.trim_end().to_owned(),
        };
        let config = file(CONFIG)
            .content(config)
            .verify([&promtool, "check", "config", "{}"]);
        let config = cx.add(config.after(installation.clone()));
        let mut files = vec![config];
        if has_alertmanager(cx) {
            let rules = file(RULES).content(alerts::render_rules(cx)?);
            files.push(
                cx.add(
                    rules
                        .verify([&promtool, "check", "rules", "{}"])
                        .after(installation.clone()),
                ),
            );
        }
        let retention = check_duration(cx, PrometheusSettings::RETENTION)?;
        let daemon = Daemon {
            name: "prometheus",
            command: vec![
                program,
                format!("--config.file={CONFIG}"),
                format!("--storage.tsdb.path={}", cx.get(PrometheusSettings::DIRECTORY)?),
                format!("--storage.tsdb.retention.time={retention}"),
                listen_flag(address, port),
            ],
            flags: cx.get(PrometheusSettings::FLAGS)?,
            decided: vec![
                ("--storage.tsdb.path", cx.is_set(PrometheusSettings::DIRECTORY)),
                (
                    "--storage.tsdb.retention.time",
                    cx.is_set(PrometheusSettings::RETENTION),
                ),
                ("--web.listen-address", cx.is_set(PrometheusSettings::ADDRESS)),
            ],
            advice: "set `retention`, `address`, `port`, `directory` or `flags` in `PrometheusSettings`",
        };
        let unit = daemon.unit(cx).service("StateDirectory", "prometheus");
        let unit = cx.add(unit.service("ExecReload", "/bin/sh -c 'kill -HUP $MAINPID'"));
        let running = service("prometheus").enabled().running().listens_on(port);
        let running = cx.add(running.restart_on((installation, unit)).reload_on(files));

        daemon.declare_safeguards(cx, (config, unit), running);
        let advice = "move its jobs and other sections to `servers.prometheus.config`";
        let own = safeguard("prometheus-config")
            .script(include_str!("safeguards/unedited.sh"))
            .arguments([CONFIG, advice]);
        cx.add(own.only_on_takeover().before((config, unit)));
        let address = address.filter(|address| !address.is_unspecified());
        let address = address.unwrap_or(Ipv4Addr::LOCALHOST.into()).to_string();
        let in_force = safeguard("prometheus-reload").script(include_str!("safeguards/prometheus-reload.sh"));
        cx.add(
            in_force
                .arguments([&address, &port.to_string(), CONFIG, RULES])
                .after(running),
        );
        Ok(())
    }
}

fn jobs(cx: &Cx<'_>) -> Result<Vec<Job>> {
    let (mut jobs, mut seen) = (BTreeMap::<String, Vec<Target>>::new(), BTreeSet::new());
    for (
        host,
        Exporter {
            job,
            port,
            path,
            address,
        },
    ) in cx.endpoints()
    {
        check_word("name of a job", &job, "-_.")?;
        if !path.starts_with('/') || path.contains('?') {
            return Err(Error::message(format!(
                "invalid path {path:?} of job {job} on {}: expected `/` at the start, and no query",
                host.name()
            )));
        }
        let address = match address {
            // Another host cannot scrape a loopback address.
            Some(address) if address.is_loopback() && host != cx.host() => continue,
            Some(address) => SocketAddr::new(address, check_port(port)?).to_string(),
            None => socket_address(cx, &host, check_port(port)?)?,
        };
        if !seen.insert((job.clone(), address.clone(), path.clone())) {
            continue;
        }
        let mut labels = BTreeMap::from([("host", host.name().as_str())]);
        labels.extend(host.environment().map(|name| ("environment", name)));
        labels.extend((path != "/metrics").then_some(("__metrics_path__", path.as_str())));
        let (address, labels) = (
            serde_json::json!(address).to_string(),
            serde_json::json!(labels).to_string(),
        );
        jobs.entry(job).or_default().push(Target { address, labels });
    }
    Ok(jobs.into_iter().map(|(name, targets)| Job { name, targets }).collect())
}
