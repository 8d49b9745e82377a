//! Prometheus and its node exporter.
//!
//! Hosts of the Debian family install the packages of their distribution. The Red Hat family has no such packages, so
//! its hosts download the releases of the Prometheus project.

use super::app::service_unit;
use super::checks::{check_port, check_word, is_debian};
use super::endpoints::{Client, Exporter, Port, socket_address};
use crate::prelude::*;
use crate::{Dependencies as _, Dependency};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};

const USER: &str = "prometheus";

/// A program of the Prometheus project.
struct Program {
    debian_package: &'static str,
    /// Name of the release, and of the program in it.
    name: &'static str,
    /// The files that are extracted from the release.
    files: &'static [&'static str],
    version: &'static str,
    /// SHA-256 digests of the releases for `x86_64` and for `aarch64`.
    digests: [&'static str; 2],
}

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

impl Program {
    /// Returns the URL and the digest of the release for a host.
    fn release(&self, host: &HostView<'_>) -> Result<(String, String)> {
        let Self { name, version, .. } = self;
        let (architecture, digest) = match host.arch().cloned().unwrap_or_else(Arch::x86_64) {
            arch if arch == Arch::x86_64() => ("amd64", self.digests[0]),
            arch if arch == Arch::aarch64() => ("arm64", self.digests[1]),
            arch => {
                return Err(Error::message(format!(
                    "unknown release of {name} for {arch}: set its attributes `url` and `sha256`"
                )));
            }
        };
        let releases = format!("https://github.com/prometheus/{name}/releases/download");
        let url = format!("{releases}/v{version}/{name}-{version}.linux-{architecture}.tar.gz");
        Ok((url, digest.to_owned()))
    }

    /// Declares the program and its user. Returns the path of the program, and the resource that installs it.
    fn install(&self, cx: &mut Cx<'_>, url: Key<String>, digest: Key<String>) -> Result<(String, Vec<Dependency>)> {
        let mut installation = Vec::new();
        if is_debian(cx)? {
            let program = package(self.debian_package).install_recommends(false);
            cx.add(program.provides_user(USER)).add_to(&mut installation);
            return Ok((format!("/usr/bin/{}", self.debian_package), installation));
        }
        cx.add(group(USER).system());
        let account = user(USER).system().group(USER).home("/var/lib/prometheus");
        let account = cx.add(account.shell("/usr/sbin/nologin"));
        let (path, digest) = (format!("/var/cache/{}.tar.gz", self.name), cx.get(digest)?);
        let tar = cx.add(package("tar"));
        cx.add(download(&path).url(cx.get(url)?).sha256(&digest));
        let files = archive_files(self.name).from(&path).sha256(&digest).strip(1);
        let files = files.only(self.files.iter().copied()).to("/usr/local/bin");
        cx.add(files.after((tar, account))).add_to(&mut installation);
        Ok((format!("/usr/local/bin/{}", self.name), installation))
    }
}

/// Settings of [`NodeExporter`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.node_exporter")]
pub struct NodeExporterSettings {
    /// TCP port.
    #[attr(default = 9100)]
    port: u16,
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

/// Ensures that the node exporter runs, and exposes it as an [`Exporter`] of the job `node`; see
/// [`NodeExporterSettings`].
///
/// Other programs can publish metrics as `*.prom` files in `/var/lib/node-exporter`.
#[derive(Debug, Role, Clone, Copy, Default)]
#[role(name = "node-exporter")]
pub struct NodeExporter;

impl Declares for NodeExporter {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        cx.expose(Exporter::new("node", check_port(cx.get(NodeExporterSettings::PORT)?)?));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let port = cx.get(NodeExporterSettings::PORT)?;
        let (program, installation) =
            NODE_EXPORTER.install(cx, NodeExporterSettings::URL, NodeExporterSettings::SHA256)?;
        let metrics = cx.add(directory("/var/lib/node-exporter").mode(0o755));
        let mut command = vec![
            program,
            format!("--web.listen-address=:{port}"),
            "--collector.textfile.directory=/var/lib/node-exporter".to_owned(),
        ];
        command.extend(cx.get(NodeExporterSettings::FLAGS)?);
        let name = NODE_EXPORTER.debian_package;
        let unit = cx.add(service_unit(name, USER, &command));
        let running = service(name).enabled().running().listens_on(port);
        cx.add(running.after(metrics).restart_on((installation, unit)));
        Ok(())
    }
}

/// Settings of [`Prometheus`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.prometheus")]
pub struct PrometheusSettings {
    /// TCP port.
    #[attr(default = 9090)]
    port: u16,
    /// Networks from which the firewall accepts queries, besides the clients of the service `prometheus`.
    #[attr(default = [])]
    networks: Vec<String>,
    /// Time between two scrapes, in the syntax of Prometheus.
    #[attr(default = "15s")]
    scrape_interval: String,
    /// Time for which samples are kept, in the syntax of Prometheus.
    #[attr(default = "15d")]
    retention: String,
    /// Further flags.
    #[attr(default = [])]
    flags: Vec<String>,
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
/// `/etc/prometheus/rules/*.yml`.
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
    jobs: Vec<Job>,
}

impl Declares for Prometheus {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let port = cx.get(PrometheusSettings::PORT)?;
        cx.expose(
            Port::tcp("prometheus", port)
                .open_to(cx.get(PrometheusSettings::NETWORKS)?)
                .checked()?,
        );
        cx.expose(Exporter::new("prometheus", port));
        cx.expose(Client::of(Exporter::SERVICE));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let port = cx.get(PrometheusSettings::PORT)?;
        let (program, installation) = PROMETHEUS.install(cx, PrometheusSettings::URL, PrometheusSettings::SHA256)?;
        let promtool = program.replace("/prometheus", "/promtool");
        cx.add(directory("/etc/prometheus"));
        cx.add(directory("/etc/prometheus/rules"));
        let config = PrometheusYml {
            scrape_interval: check_duration(cx, PrometheusSettings::SCRAPE_INTERVAL)?,
            jobs: jobs(cx)?,
        };
        let config = file("/etc/prometheus/prometheus.yml").content(config);
        let config = cx.add(
            config
                .verify([&promtool, "check", "config", "{}"])
                .after(installation.clone()),
        );
        let mut command = vec![
            program,
            "--config.file=/etc/prometheus/prometheus.yml".to_owned(),
            // Use the directory of Debian's package, so that a host keeps the samples that it already has.
            "--storage.tsdb.path=/var/lib/prometheus/metrics2".to_owned(),
            format!(
                "--storage.tsdb.retention.time={}",
                check_duration(cx, PrometheusSettings::RETENTION)?
            ),
            format!("--web.listen-address=:{port}"),
        ];
        command.extend(cx.get(PrometheusSettings::FLAGS)?);
        let unit = service_unit("prometheus", USER, &command).service("StateDirectory", "prometheus");
        let unit = cx.add(unit.service("ExecReload", "/bin/sh -c 'kill -HUP $MAINPID'"));
        let running = service("prometheus").enabled().running().listens_on(port);
        cx.add(running.restart_on((installation, unit)).reload_on(config));
        Ok(())
    }
}

/// Reads an attribute that holds a duration such as `1h30m`.
fn check_duration(cx: &Cx<'_>, key: Key<String>) -> Result<String> {
    let text = cx.get(key)?;
    let mut units = text.split(|c: char| c.is_ascii_digit()).filter(|unit| !unit.is_empty());
    let has_valid_ends = text.starts_with(|c: char| c.is_ascii_digit()) && text.ends_with(char::is_alphabetic);
    match has_valid_ends && units.all(|unit| ["y", "w", "d", "h", "m", "s", "ms"].contains(&unit)) {
        true => Ok(text),
        false => Err(Error::message(format!(
            "invalid `{}` {text:?}: expected a duration such as 15s, 2h or 30d",
            key.name()
        ))),
    }
}

fn jobs(cx: &Cx<'_>) -> Result<Vec<Job>> {
    let (mut jobs, mut seen) = (BTreeMap::<String, Vec<Target>>::new(), BTreeSet::new());
    for (host, Exporter { job, port, path }) in cx.endpoints() {
        check_word("name of a job", &job, "-_.")?;
        if !path.starts_with('/') || path.contains('?') {
            return Err(Error::message(format!(
                "invalid path {path:?} of job {job} on {}: expected `/` at the start, and no query",
                host.name()
            )));
        }
        let address = socket_address(cx, &host, check_port(port)?)?;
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
