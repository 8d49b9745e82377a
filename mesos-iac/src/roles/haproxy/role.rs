use super::marathons::MarathonInstances;
use super::packaging;
use crate::bridge::{BRIDGE_FORMAT, BridgeConfig, HaProxyVersion, Options, Routing, Timeout};
use crate::kinds::{TimerBuilder, UnitFileBuilder, directory, file, installed_agent, service, timer, unit_file};
use crate::model::{
    Cx, Declare as _, Declares, Error, FormedSecret, HostCheck, Result, RollingUpdate, SecretForm, safeguard,
};
use crate::roles::Source;
use crate::words::{AbsPath, CommandLine, HumanDuration, Secret};
use mesos_iac_macros::{Role, Template};
use std::collections::BTreeSet;
use std::net::{IpAddr, Ipv4Addr};
use std::time::Duration;

/// Path at which the role installs the mesos-iac agent. A systemd timer runs the agent to update HAProxy's
/// configuration.
const AGENT_PATH: &str = "/usr/local/lib/mesos-iac/agent";

/// Configuration file of the bridge. The bridge is the command that generates HAProxy's configuration from Marathon's
/// apps.
pub(in crate::roles) const BRIDGE_CONFIG: &str = "/etc/mesos-iac/haproxy-bridge.json";

/// Directory into which the bridge writes the HAProxy configuration for Marathon's apps.
pub(super) const GENERATED_CONFIG_DIRECTORY: &str = "/etc/haproxy/marathon";

/// Directory in which the Marathon-to-HAProxy bridge keeps its state between runs.
const STATE_DIRECTORY: &str = "/var/lib/mesos-iac-haproxy-bridge";

/// Global configuration file of HAProxy, which this role writes.
pub(super) const HAPROXY_CONFIG: &str = "/etc/haproxy/haproxy.cfg";

/// Name of the systemd service and timer that run the Marathon-to-HAProxy bridge.
const BRIDGE_UNIT_NAME: &str = "mesos-iac-haproxy-bridge";

/// Oldest supported HAProxy version. Older versions lack the master-worker mode that the systemd unit requires.
const OLDEST_SUPPORTED_VERSION: HaProxyVersion = HaProxyVersion::new(1, 8);

/// Port of HAProxy's health check. HAProxy binds this port only on the loopback address.
const HEALTH_PORT: u16 = 9089;
/// Port of HAProxy's statistics page. HAProxy binds this port only on the loopback address.
const STATS_PORT: u16 = 9090;

/// Shortest and longest allowed interval between two runs of the bridge.
const INTERVAL_RANGE: (Duration, Duration) = (Duration::from_secs(5), Duration::from_secs(3600));

/// Role that runs HAProxy as the load balancer for Marathon's apps. A systemd timer runs the bridge
/// ([`crate::bridge`]), which generates HAProxy's configuration from the current apps.
///
/// Give this role to the hosts that clients connect to, such as the masters or all hosts. By default, HAProxy listens
/// on each app's service ports, except for ports below 1024. The bridge tries the cluster's Marathon instances
/// ([`MarathonApi`](crate::roles::marathon::MarathonApi)) in the order of their hosts. The health check
/// `http://127.0.0.1:9089/` returns 200 while HAProxy is running.
///
/// The role does not configure a firewall or DNS. [`by_host_name`](Self::by_host_name) requires a wildcard DNS record
/// for the domain. The record must point to the hosts with this role.
#[derive(Role, Clone, Debug)]
#[role(name = "haproxy")]
pub struct HaProxy {
    domain: Option<String>,
    http_port: u16,
    lowest_port: u16,
    bind: IpAddr,
    marathons: Vec<String>,
    credentials: Option<Secret<String>>,
    every: HumanDuration,
    follows_events: bool,
    reserved_ports: BTreeSet<u16>,
    stats: Option<(String, Secret<String>)>,
    version: HaProxyVersion,
    options: Options,
    source: Option<Source>,
}

impl Default for HaProxy {
    fn default() -> Self {
        Self::new()
    }
}

impl HaProxy {
    /// Creates the role with its defaults: HAProxy serves each app on its service ports from 1024 upward, and the
    /// configuration is updated every ten seconds.
    #[must_use]
    pub fn new() -> Self {
        Self {
            domain: None,
            http_port: 80,
            lowest_port: 1024,
            bind: Ipv4Addr::UNSPECIFIED.into(),
            marathons: Vec::new(),
            credentials: None,
            every: HumanDuration(Duration::from_secs(10)),
            follows_events: false,
            reserved_ports: BTreeSet::from([22]),
            stats: None,
            version: HaProxyVersion::new(2, 6),
            options: Options::default(),
            source: None,
        }
    }

    /// Serves all apps over HTTP on one port, and routes requests by their `Host` header. With the domain
    /// `example.com`, the app `/www` gets the host name `www.example.com`. An app can override its host name with a
    /// label ([`crate::bridge`]).
    #[must_use]
    pub fn by_host_name(mut self, domain: impl Into<String>) -> Self {
        self.domain = Some(domain.into());
        self
    }

    /// Sets the HTTP port on which [`by_host_name`](Self::by_host_name) serves all apps. Defaults to 80.
    #[must_use]
    pub const fn http_port(mut self, port: u16) -> Self {
        self.http_port = port;
        self
    }

    /// Sets the lowest service port that HAProxy serves. Defaults to 1024. An app chooses its own service ports, so
    /// anyone who may deploy apps can make HAProxy listen on ports from this number upward.
    #[must_use]
    pub const fn lowest_port(mut self, port: u16) -> Self {
        self.lowest_port = port;
        self
    }

    /// Reserves ports on the host, so that HAProxy does not use them for apps. Some ports are always reserved: port 22,
    /// HAProxy's own ports, and any port on which another program listens.
    #[must_use]
    pub fn keep_free(mut self, ports: impl IntoIterator<Item = u16>) -> Self {
        self.reserved_ports.extend(ports);
        self
    }

    /// Sets the address to listen on. Defaults to all IPv4 addresses of the host.
    #[must_use]
    pub fn bind(mut self, address: impl Into<IpAddr>) -> Self {
        self.bind = address.into();
        self
    }

    /// Sets the Marathon instances that the bridge queries, as `IP:PORT`. The bridge tries the instances in the given
    /// order. By default, the bridge queries the instances that the cluster defines.
    #[must_use]
    pub fn marathons<M: ToString>(mut self, marathons: impl IntoIterator<Item = M>) -> Self {
        self.marathons = marathons.into_iter().map(|marathon| marathon.to_string()).collect();
        self
    }

    /// Sets fallback credentials, as `name:password`. The bridge sends them to every Marathon instance for which no
    /// role provides credentials, such as an external instance listed in [`marathons`](Self::marathons).
    #[must_use]
    pub fn credentials(mut self, credentials: Secret<String>) -> Self {
        self.credentials = Some(credentials);
        self
    }

    /// Sets the pause between two runs of the bridge, from 5 seconds to an hour. Defaults to ten seconds.
    #[must_use]
    pub const fn every(mut self, pause: Duration) -> Self {
        self.every = HumanDuration(pause);
        self
    }

    /// Keeps the bridge running, and updates HAProxy after each event of Marathon 0.9 or later. The bridge still polls at
    /// the interval of [`every`](Self::every).
    #[must_use]
    pub const fn follow_events(mut self) -> Self {
        self.follows_events = true;
        self
    }

    /// Enables the statistics page `http://127.0.0.1:9090/haproxy`, and sets the user and password for it. The page is
    /// disabled by default.
    #[must_use]
    pub fn stats(mut self, user: impl Into<String>, password: Secret<String>) -> Self {
        self.stats = Some((user.into(), password));
        self
    }

    /// Declares which HAProxy version the hosts have, so that the bridge can generate a matching configuration. The
    /// version must be 1.8 or later, and defaults to 2.6.
    #[must_use]
    pub const fn version(mut self, version: HaProxyVersion) -> Self {
        self.version = version;
        self
    }

    /// Sets where HAProxy is installed from, for example to pin a version or add a repository. The source must provide
    /// `/usr/sbin/haproxy` and the unit `haproxy`. Defaults to the distribution's `haproxy` package.
    #[must_use]
    pub fn source(mut self, source: Source) -> Self {
        self.source = Some(source);
        self
    }

    /// Serves only apps whose label `HAPROXY_GROUP` contains one of these groups. By default, all apps are served.
    #[must_use]
    pub fn groups<G: Into<String>>(mut self, groups: impl IntoIterator<Item = G>) -> Self {
        self.options.groups.extend(groups.into_iter().map(Into::into));
        self
    }

    /// Sets a timeout for connections to apps. WebSocket connections need a long [`Timeout::Tunnel`].
    #[must_use]
    pub fn timeout(mut self, timeout: Timeout, time: Duration) -> Self {
        self.options.timeouts.insert(timeout, HumanDuration(time));
        self
    }

    fn routing(&self) -> Routing {
        match &self.domain {
            Some(domain) => Routing::HostNames {
                domain: domain.clone(),
                port: self.http_port,
            },
            None => Routing::Ports {
                lowest: self.lowest_port,
            },
        }
    }

    /// Checks the settings and creates the configuration of the bridge.
    fn build_bridge_config(&self, marathons: &MarathonInstances, has_old_systemd: bool) -> Result<BridgeConfig> {
        if self.version < OLDEST_SUPPORTED_VERSION {
            return Err(Error::message(format!(
                "unsupported HAProxy {}: expected {OLDEST_SUPPORTED_VERSION} or later, because older versions can't run under systemd",
                self.version
            )));
        }
        if self.every.0 < INTERVAL_RANGE.0 || self.every.0 > INTERVAL_RANGE.1 {
            return Err(Error::message(format!(
                "invalid interval {}: expected 5s to 1h",
                self.every
            )));
        }
        let mut reserved_ports = self.reserved_ports.clone();
        reserved_ports.insert(HEALTH_PORT);
        if self.stats.is_some() {
            reserved_ports.insert(STATS_PORT);
        }
        if self.domain.is_some() && reserved_ports.contains(&self.http_port) {
            return Err(Error::message(format!(
                "invalid HTTP port {}: another service on this host uses it; set a different port with `.http_port(…)`",
                self.http_port
            )));
        }
        let reload = if has_old_systemd {
            "reload-or-try-restart"
        } else {
            "try-reload-or-restart"
        };
        let config = BridgeConfig {
            format: BRIDGE_FORMAT,
            marathons: marathons.addresses.clone(),
            credentials: marathons.credentials.clone(),
            routing: self.routing(),
            bind: self.bind,
            haproxy: self.version,
            reserved_ports,
            output: AbsPath::new(format!("{GENERATED_CONFIG_DIRECTORY}/marathon.cfg"))?,
            validate: CommandLine::new(["/usr/sbin/haproxy", "-c", "-f", HAPROXY_CONFIG, "-f", "{}"])?,
            // The `systemctl` subcommand in `reload` contains `try`, so it does nothing if HAProxy is stopped. An
            // administrator may have stopped HAProxy on purpose, so the bridge must not start it.
            reload: CommandLine::new(["systemctl", reload, "haproxy.service"])?,
            state: AbsPath::new(STATE_DIRECTORY)?,
        };
        config.check().map_err(Error::message)?;
        Ok(config)
    }
}

/// Template variables for `haproxy.cfg`, the global configuration file that this role writes.
#[derive(Template)]
#[template("haproxy.cfg.j2")]
struct ConfigTemplate {
    generated: &'static str,
    socket: &'static str,
    health_port: u16,
    has_stats: bool,
    stats_port: u16,
    stats_user: String,
    stats_password: Option<FormedSecret>,
}

impl Declares for HaProxy {
    fn rolling_update(&self, _: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let update = RollingUpdate::one_at_a_time();
        Ok(Some(update.health_check(HostCheck::unit("haproxy.service"))))
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let marathons = MarathonInstances::select(cx, &self.marathons, self.credentials.as_ref())?;
        let has_old_systemd = packaging::is_enterprise_linux_7_based(cx);
        let bridge_config = self.build_bridge_config(&marathons, has_old_systemd)?;
        if let Some((user, _)) = &self.stats
            && !is_valid_stats_user(user)
        {
            return Err(Error::message(format!(
                "invalid statistics user {user:?}: expected up to 64 letters, digits, `-`, `_` and `.`"
            )));
        }

        let haproxy = packaging::declare_packages(cx, self.source.as_ref())?;
        let prerequisites = packaging::declare_prerequisites(cx, &haproxy)?;
        let (stats_user, stats_password) = self.stats.clone().unzip();
        let config = ConfigTemplate {
            generated: GENERATED_CONFIG_DIRECTORY,
            socket: packaging::admin_socket_path(cx),
            health_port: HEALTH_PORT,
            has_stats: self.stats.is_some(),
            stats_port: STATS_PORT,
            stats_user: stats_user.unwrap_or_default(),
            stats_password: stats_password.map(|password| SecretForm::HaProxyWord.of(&password)),
        };
        let config = cx.add(
            file(HAPROXY_CONFIG)
                .content(config)
                .verify(["/usr/sbin/haproxy", "-c", "-f", "{}"])
                .after((haproxy.clone(), prerequisites)),
        );
        let generated = cx.add(directory(GENERATED_CONFIG_DIRECTORY).after(haproxy.clone()));
        let options = packaging::declare_start_options(cx, &haproxy);
        let mut running = service("haproxy").enabled().running().listens_on(HEALTH_PORT);
        if self.stats.is_some() {
            running = running.listens_on(STATS_PORT);
        }
        if self.domain.is_some() {
            running = running.listens_on(self.http_port);
        }
        let running = cx.add(
            running
                .after(generated)
                .restart_on((options, haproxy))
                .reload_on(config),
        );

        cx.add(directory("/usr/local/lib/mesos-iac"));
        cx.add(directory("/etc/mesos-iac"));
        self.options.check().map_err(Error::message)?;
        let options = Options {
            follow: self.follows_events.then_some(self.every),
            ..self.options.clone()
        };
        let json = bridge_config
            .to_text(&options)
            .map_err(|error| Error::message(error.to_string()))?;
        let bridge_config = cx.add(file(BRIDGE_CONFIG).content(json));
        let mut credentials = Vec::new();
        for (path, secret) in marathons.files {
            let file = file(path.as_str())
                .content(SecretForm::NameAndPassword.of(&secret))
                .owner("root")
                .group("root")
                .mode(0o400);
            credentials.push(cx.add(file));
        }
        let agent = cx.add(installed_agent(AGENT_PATH));
        let bridge_service = cx.add(bridge_service(has_old_systemd, self.follows_events));
        if self.follows_events {
            // The timer starts this service at boot, and again if it ends.
            let bridge = service(BRIDGE_UNIT_NAME)
                .running()
                .after((credentials.clone(), running));
            cx.add(bridge.restart_on((bridge_service, bridge_config, agent)));
        }
        let bridge_timer = cx.add(bridge_timer(self.every.0));
        let timer = cx.add(
            service(format!("{BRIDGE_UNIT_NAME}.timer"))
                .enabled()
                .running()
                .after((bridge_config, credentials, agent, running))
                .restart_on((bridge_service, bridge_timer)),
        );
        let question = safeguard("haproxy-marathon").script(REACHES_MARATHON).only_warns();
        let addresses = marathons
            .addresses
            .iter()
            .map(|own| format!("{}:{}", own.ip(), own.port()));
        cx.add(question.arguments(addresses).after(timer));
        Ok(())
    }
}

/// Script that fails unless one of its arguments, each `ADDRESS:PORT`, accepts connections.
const REACHES_MARATHON: &str = r#"for one; do timeout 2 bash -c ': <"/dev/tcp/${0%:*}/${0##*:}"' "$one" 2>/dev/null && exit; done
    echo "no Marathon accepts connections at $*, so HAProxy keeps its last configuration"
    exit 1"#;

fn is_valid_stats_user(name: &str) -> bool {
    (1..=64).contains(&name.len())
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"-._".contains(&byte))
}

/// Returns the systemd unit that runs the bridge.
fn bridge_service(has_old_systemd: bool, follows_events: bool) -> UnitFileBuilder {
    let command = [AGENT_PATH, "haproxy-bridge", "--config", BRIDGE_CONFIG];
    let (memory, writable) = match has_old_systemd {
        true => ("MemoryLimit", "ReadWriteDirectories"),
        false => ("MemoryMax", "ReadWritePaths"),
    };
    unit_file(BRIDGE_UNIT_NAME)
        .unit("Description", "Update of HAProxy's configuration from Marathon")
        .unit("After", "network-online.target haproxy.service")
        .service("Type", if follows_events { "simple" } else { "oneshot" })
        .exec_start(command.into_iter().chain(follows_events.then_some("--follow")))
        .service("TimeoutStartSec", "120")
        // Limit the bridge's memory, so that a faulty response from Marathon cannot exhaust the memory of the host. A
        // response with ten thousand tasks needs far less than this limit.
        .service(memory, "512M")
        .service(
            "StateDirectory",
            STATE_DIRECTORY.rsplit('/').next().unwrap_or(STATE_DIRECTORY),
        )
        .service("StateDirectoryMode", "0700")
        .service("NoNewPrivileges", "true")
        .service("ProtectHome", "true")
        .service("ProtectSystem", "full")
        .service(writable, GENERATED_CONFIG_DIRECTORY)
}

/// Returns the timer that runs the bridge repeatedly. The pause starts at the end of each run, so that runs never
/// overlap.
fn bridge_timer(pause: Duration) -> TimerBuilder {
    timer(BRIDGE_UNIT_NAME)
        .on_active(Duration::ZERO)
        .on_unit_inactive(pause)
        .accuracy(Duration::from_millis(500))
}
