//! Prometheus and its node exporter.
//!
//! Hosts of the Debian family install the packages of their distribution. The Red Hat family has no such packages, so
//! its hosts download the releases of the Prometheus project.

use super::alertmanager::{self, AlertSettings, Alertmanager};
use super::alerts::{self, has_alertmanager};
use super::app::{drop_in_safeguard, service_unit};
use super::checks::{check_duration, check_port, check_word, is_debian};
use super::endpoints::{Client, Exporter, Port, socket_address};
use super::firewall::{Firewall, MISSING_FIREWALL};
use super::hardening::{SANDBOX, StrictHardening};
use crate::prelude::*;
use crate::{Dependencies as _, Dependency};
use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{IpAddr, SocketAddr};

const USER: &str = "prometheus";
const CONFIG: &str = "/etc/prometheus/prometheus.yml";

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

/// The service of a program of the Prometheus project.
pub(super) struct Daemon {
    pub(super) name: &'static str,
    /// The program and the flags of the role.
    pub(super) command: Vec<String>,
    /// The flags of the user.
    pub(super) flags: Vec<String>,
    /// Flags that attributes set, each with whether the definition sets the attribute.
    pub(super) decided: Vec<(&'static str, bool)>,
    /// The hint for a host whose daemon has other flags.
    pub(super) advice: &'static str,
}

impl Daemon {
    pub(super) fn unit(&self, cx: &Cx<'_>) -> crate::UnitFileBuilder {
        let unit = service_unit(self.name, USER, &[&self.command[..], &self.flags].concat());
        let sandbox = SANDBOX.into_iter().filter(|_| cx.has_role::<StrictHardening>());
        sandbox.fold(unit, |unit, (key, value)| unit.service(key, value))
    }

    /// Protects the flags of an existing daemon before the first change of `files`, and keeps the daemon running.
    pub(super) fn declare_safeguards(
        &self,
        cx: &mut Cx<'_>,
        files: impl crate::Dependencies,
        running: Handle<Service>,
    ) {
        let name = self.name;
        let decided = self.decided.iter().filter_map(|(flag, is_set)| is_set.then_some(*flag));
        let decided: Vec<&str> = decided
            .chain(self.flags.iter().filter_map(|flag| flag.split('=').next()))
            .collect();
        let arguments = [name, self.advice, &decided.join(" ")].map(str::to_owned).into_iter();
        let arguments = arguments.chain(self.command.iter().skip(1).cloned());
        let flags = safeguard(format!("flags/{name}")).script(include_str!("safeguards/flags.sh"), arguments);
        cx.add(flags.only_on_takeover().before(files));
        // The unit of the package could have a shorter retention, or a wider address.
        cx.add(
            safeguard(format!("restart/{name}"))
                .restores_files()
                .keeps_dependencies()
                .before(running),
        );
        cx.add(drop_in_safeguard(name).after(running));
    }
}

fn listen_flag(address: Option<IpAddr>, port: u16) -> String {
    let address = address.map_or_else(
        || format!(":{port}"),
        |address| SocketAddr::new(address, port).to_string(),
    );
    format!("--web.listen-address={address}")
}

fn exporter(job: &str, address: Option<IpAddr>, port: u16) -> Exporter {
    let address = address.filter(|address| !address.is_unspecified());
    address.into_iter().fold(Exporter::new(job, port), Exporter::address)
}

/// Settings of [`NodeExporter`].
#[derive(Debug, Attributes)]
#[attributes(prefix = "servers.node_exporter")]
pub struct NodeExporterSettings {
    /// TCP port.
    #[attr(default = 9100)]
    port: u16,
    /// The only address on which the daemon listens. Defaults to all addresses.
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

/// Ensures that the node exporter runs, and exposes it as an [`Exporter`] of the job `node`; see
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
            let lacks_units = !flags.iter().any(|flag| flag == "--collector.systemd");
            command.extend(lacks_units.then(|| "--collector.systemd".to_owned()));
            alerts::declare_metrics(cx, metrics);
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
        cx.add(directory("/etc/prometheus"));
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
            let rules = file("/etc/prometheus/rules/mesos-iac.yml").content(alerts::render_rules(cx)?);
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
        let own = safeguard("prometheus-config").script(include_str!("safeguards/unedited.sh"), [CONFIG, advice]);
        cx.add(own.only_on_takeover().before((config, unit)));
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
