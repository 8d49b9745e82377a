//! Installs the Prometheus node exporter from its release archive and runs it as a low-privilege service.

use mesos_iac::ArchiveFiles;
use mesos_iac::prelude::*;

const EXPORTER_NAME: &str = "node_exporter";
const WEB_CONFIG_FILE: &str = "/etc/node_exporter/web.yml";

/// Settings of the role [`NodeExporter`].
#[derive(Attributes)]
#[attributes(prefix = "node_exporter")]
pub struct Settings {
    /// Base URL of the release downloads, on GitHub or on a mirror.
    #[attr(default = "https://github.com/prometheus/node_exporter/releases/download")]
    mirror: String,
    /// Exporter version, which must be 1.5.0 or later.
    #[attr(default = "1.8.2")]
    version: String,
    /// Architecture in the name of the archive, such as `arm64`.
    #[attr(default = "amd64")]
    architecture: String,
    /// SHA-256 digest of the archive. Change it together with the version or the architecture.
    #[attr(default = "6809dd0b3ec45fd6e992c19071d6b5253aed3ead7bf0686885a51d85c6643c66")]
    sha256: String,
    /// Address to listen on. Defaults to all addresses.
    #[attr(default = "")]
    address: String,
    /// TCP port.
    #[attr(default = 9100)]
    port: u16,
    /// Collectors to turn on, in addition to the exporter's defaults.
    #[attr(default = ["systemd"])]
    enabled_collectors: Vec<String>,
    /// Collectors to turn off.
    #[attr(default = Vec::new())]
    disabled_collectors: Vec<String>,
    /// Directory in which other programs publish metrics as `*.prom` files.
    #[attr(default = "/var/lib/node_exporter")]
    textfile_directory: String,
    /// Further flags, such as the options of collectors.
    #[attr(default = Vec::new())]
    flags: Vec<String>,
    /// Web configuration of the exporter in YAML, for TLS and basic authentication.
    #[attr(default = None)]
    web_config: Option<Secret>,
}

/// Ensures that the node exporter runs.
#[derive(Role, Clone)]
#[role(name = "node-exporter")]
pub struct NodeExporter;

impl Declares for NodeExporter {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let settings: Settings = cx.attributes()?;
        let program = declare_exporter_binary(cx, &settings);
        cx.add(group(EXPORTER_NAME).system());
        let account = user(EXPORTER_NAME).system().group(EXPORTER_NAME).home("/nonexistent");
        let account = cx.add(account.shell("/usr/sbin/nologin"));
        cx.add(directory(&settings.textfile_directory).group(EXPORTER_NAME).mode(0o775));

        let mut words = vec![
            format!("/usr/local/bin/{EXPORTER_NAME}"),
            format!("--web.listen-address={}:{}", settings.address, settings.port),
            format!("--collector.textfile.directory={}", settings.textfile_directory),
        ];
        for name in &settings.enabled_collectors {
            words.push(format!("--collector.{name}"));
        }
        for name in &settings.disabled_collectors {
            words.push(format!("--no-collector.{name}"));
        }
        words.extend(settings.flags);
        let web_config = settings.web_config.map(|content| {
            words.push(format!("--web.config.file={WEB_CONFIG_FILE}"));
            cx.add(directory("/etc/node_exporter"));
            cx.add(file(WEB_CONFIG_FILE).content(content).group(EXPORTER_NAME).mode(0o640))
        });

        let unit = cx.add(
            unit_file("node_exporter.service")
                .unit("Description", "Prometheus node exporter")
                .unit("Wants", "network-online.target")
                .unit("After", "network-online.target")
                .exec_start(words)
                .service("User", EXPORTER_NAME)
                .service("Restart", "always")
                .service("NoNewPrivileges", "yes")
                .service("ProtectHome", "read-only")
                .service("ProtectSystem", "full")
                .wanted_by("multi-user.target"),
        );
        let exporter = service(EXPORTER_NAME).enabled().running().listens_on(settings.port);
        cx.add(exporter.after(account).restart_on((program, unit, web_config)));
        Ok(())
    }
}

fn declare_exporter_binary(cx: &mut Cx<'_>, settings: &Settings) -> Handle<ArchiveFiles> {
    let Settings { mirror, version, .. } = settings;
    let url = format!(
        "{mirror}/v{version}/{EXPORTER_NAME}-{version}.linux-{}.tar.gz",
        settings.architecture
    );
    let path = "/var/cache/node_exporter.tar.gz";
    let tools = ["curl", "ca-certificates"].map(|name| cx.add(package(name)));
    cx.add(download(path).url(&url).sha256(&settings.sha256).after(tools));
    let files = archive_files(EXPORTER_NAME).from(path).sha256(&settings.sha256);
    cx.add(files.strip(1).only([EXPORTER_NAME]).to("/usr/local/bin"))
}
