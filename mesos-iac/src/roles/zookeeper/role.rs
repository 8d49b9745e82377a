use super::{HeapIn, ZooKeeperLayout};
use crate::kinds::daemon_api::DaemonApi;
use crate::kinds::{command, directory, file, package, service};
use crate::model::{
    ByFamily, Code, Cx, Declare as _, Declares, Endpoint, Error, ExposeCx, Family, FormedSecret, HostView,
    MaxUnavailable, Problem, Problems, Result, RollingUpdate, SecretForm, by_family, safeguard,
};
use crate::roles::Source;
use crate::roles::common::moved_state_safeguard;
use crate::roles::java::{self, JavaPackages};
use crate::roles::updates::{DaemonChecks, LOOPBACK};
use crate::words::Secret;
use mesos_iac_macros::{Attributes, Role, Template};
use std::collections::BTreeMap;
use std::time::Duration;

/// Attributes of a host that runs ZooKeeper.
#[derive(Debug, Clone, PartialEq, Attributes)]
#[attributes(prefix = "zookeeper")]
pub struct ZooKeeperHost {
    /// ID of the server in the ensemble, from 1 to 255. IDs are not assigned automatically, because adding a host could
    /// then change the IDs of other hosts.
    pub id: u8,
    /// Makes the server an observer, which has no vote.
    #[attr(default = false)]
    pub observer: bool,
}

/// Description of a ZooKeeper server. The ZooKeeper role publishes this endpoint for other roles.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ZooKeeperServer {
    /// Name of the ensemble.
    pub ensemble: String,
    /// ID of the server.
    pub id: u8,
    /// Address of the host.
    pub address: String,
    /// Port for clients.
    pub client_port: u16,
    /// `true` if the server is an observer, which does not vote.
    pub observer: bool,
    /// Length of a tick, ZooKeeper's unit of time. Session timeouts range from 2 to 20 ticks.
    pub tick: Duration,
}

impl Endpoint for ZooKeeperServer {}

/// Setting for ZooKeeper's admin web server. That server listens on port 8080 by default, which conflicts with
/// Marathon.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum AdminServer {
    /// Disables the admin server.
    Off,
    /// Enables the admin server on this port. The admin server does not work with Debian's package, which lacks the
    /// servlet API.
    Port(u16),
}

/// Role that runs a ZooKeeper server. Servers with the same [`ensemble`](Self::ensemble) name form one ensemble.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
///
/// # fn cluster() -> Result<Cluster> {
/// Cluster::new("lab")
///     .role(ZooKeeper::new())
///     .hosts(
///         hosts("zk-[1-3]")
///             .addrs(["10.0.0.1", "10.0.0.2", "10.0.0.3"])
///             .set_each(ZooKeeperHost::ID, [1, 2, 3]),
///     )
///     .build()
/// # }
/// ```
///
/// The role writes `zoo.cfg`, `myid` and the size of the Java heap, and keeps the service running. If the ensemble has
/// only one host, `zoo.cfg` lists no servers, which enables ZooKeeper's standalone mode.
///
/// `apply` updates running servers one at a time, with the leader last. A server is updated only while the remaining
/// voting servers form a quorum.
#[derive(Debug, Clone, PartialEq, Role)]
#[role(name = "zookeeper")]
#[must_use = "a role has no effect until it is added to a cluster, an appliance or a host"]
pub struct ZooKeeper {
    layouts: ByFamily<ZooKeeperLayout>,
    source: Option<Source>,
    java: JavaPackages,
    ensemble: String,
    tick: Duration,
    init_limit: u16,
    sync_limit: u16,
    client_port: u16,
    peer_ports: (u16, u16),
    max_client_connections: u32,
    snapshots_kept: u8,
    purge_hours: u32,
    commands: Vec<String>,
    admin_server: AdminServer,
    heap_megabytes: u32,
    data: Option<String>,
    data_log: Option<String>,
    super_digest: Option<Secret<String>>,
    settings: BTreeMap<String, String>,
}

impl Default for ZooKeeper {
    fn default() -> Self {
        Self::new()
    }
}

impl ZooKeeper {
    /// Creates the role with defaults that suit Mesos. The role installs the ZooKeeper package for the host's Linux
    /// family, purges old snapshots and allows the commands that health checks need. The admin server is disabled,
    /// because it would use Marathon's port.
    pub fn new() -> Self {
        Self {
            layouts: by_family(),
            source: None,
            java: by_family(),
            ensemble: "zookeeper".to_owned(),
            tick: Duration::from_secs(2),
            init_limit: 10,
            sync_limit: 5,
            client_port: 2181,
            peer_ports: (2888, 3888),
            max_client_connections: 0,
            snapshots_kept: 3,
            purge_hours: 24,
            commands: ["srvr", "ruok", "mntr", "stat", "isro", "conf"]
                .map(str::to_owned)
                .to_vec(),
            admin_server: AdminServer::Off,
            heap_megabytes: 512,
            data: None,
            data_log: None,
            super_digest: None,
            settings: BTreeMap::new(),
        }
    }

    /// Sets the layout of the package. Defaults to [`ZooKeeperLayout::zookeeper_server`] on the families of Red Hat and SUSE,
    /// to [`ZooKeeperLayout::photon`] on Photon, and to [`ZooKeeperLayout::debian`] on other hosts.
    pub fn layout(mut self, layout: ZooKeeperLayout) -> Self {
        self.layouts = self.layouts.otherwise(layout);
        self
    }

    /// Sets the installation layout (paths, packages, service and user) for hosts of the given Linux families.
    pub fn layout_on(mut self, families: impl AsRef<[Family]>, layout: ZooKeeperLayout) -> Self {
        self.layouts = self.layouts.on(families, layout);
        self
    }

    /// Sets the source of the ZooKeeper software, for example to pin its version or add a repository. The source
    /// replaces the packages that the layout lists.
    pub fn source(mut self, source: Source) -> Self {
        self.source = Some(source);
        self
    }

    /// Sets the Java package. Defaults to Java 8 if ZooKeeper is installed from packages on a host of the Red Hat or
    /// SUSE family. The ZooKeeper packages of Debian and Photon install Java themselves.
    pub fn java(mut self, package: impl Into<String>) -> Self {
        self.java = self.java.otherwise(Some(package.into()));
        self
    }

    /// Sets the Java package for hosts of the given Linux families.
    pub fn java_on(mut self, families: impl AsRef<[Family]>, package: impl Into<String>) -> Self {
        self.java = self.java.on(families, Some(package.into()));
        self
    }

    /// Skips the installation of Java. Use this if the host already has Java or another role installs it.
    pub fn java_is_present(mut self) -> Self {
        self.java = self.java.otherwise(None);
        self
    }

    /// Sets the name of the ensemble. This is needed only if the cluster has several ensembles.
    pub fn ensemble(mut self, name: impl Into<String>) -> Self {
        self.ensemble = name.into();
        self
    }

    /// Sets the length of a tick, ZooKeeper's unit of time. Defaults to 2 s. ZooKeeper limits session timeouts to
    /// between 2 and 20 ticks, even if a client requests another timeout.
    pub const fn tick(mut self, tick: Duration) -> Self {
        self.tick = tick;
        self
    }

    /// Sets `initLimit` and `syncLimit`, both in ticks. `init` is the time that a follower may take to connect to the
    /// leader and catch up. `sync` is the time by which a follower may lag behind afterwards. The defaults are 10 and
    /// 5.
    pub const fn limits(mut self, init: u16, sync: u16) -> Self {
        self.init_limit = init;
        self.sync_limit = sync;
        self
    }

    /// Sets the port for clients. Defaults to 2181.
    pub const fn client_port(mut self, port: u16) -> Self {
        self.client_port = port;
        self
    }

    /// Sets the ports for replication and for the election of the leader. Defaults to 2888 and 3888.
    pub const fn peer_ports(mut self, peers: u16, election: u16) -> Self {
        self.peer_ports = (peers, election);
        self
    }

    /// Sets the maximum number of connections per client address. Defaults to 0, which means no limit. All frameworks
    /// on a host share an address, so a limit could lock some of them out.
    pub const fn max_client_connections(mut self, connections: u32) -> Self {
        self.max_client_connections = connections;
        self
    }

    /// Sets how many snapshots ZooKeeper keeps, and how often it deletes older ones. `snapshots` must be at least 3.
    /// Defaults to 3 snapshots and 24 hours.
    pub const fn autopurge(mut self, snapshots: u8, hours: u32) -> Self {
        self.snapshots_kept = snapshots;
        self.purge_hours = hours;
        self
    }

    /// Sets the allowed four-letter commands. Health checks of the ensemble require `srvr`.
    pub fn four_letter_words<W: Into<String>>(mut self, words: impl IntoIterator<Item = W>) -> Self {
        self.commands = words.into_iter().map(Into::into).collect();
        self
    }

    /// Configures the admin web server. It is disabled by default.
    pub const fn admin_server(mut self, server: AdminServer) -> Self {
        self.admin_server = server;
        self
    }

    /// Sets the size of the Java heap in MB. Defaults to 512. The heap must fit into memory, because swapping makes the
    /// server lose client sessions.
    pub const fn heap_megabytes(mut self, megabytes: u32) -> Self {
        self.heap_megabytes = megabytes;
        self
    }

    /// Sets the directory in which ZooKeeper stores snapshots (`dataDir`). Defaults to the data directory of the layout.
    pub fn data(mut self, path: impl Into<String>) -> Self {
        self.data = Some(path.into());
        self
    }

    /// Sets the directory of the transaction logs. A separate disk makes writes faster.
    pub fn data_log(mut self, path: impl Into<String>) -> Self {
        self.data_log = Some(path.into());
        self
    }

    /// Sets the login of ZooKeeper's superuser, who bypasses all ACLs. The format is `super:` followed by the digest of
    /// the password, as created by `DigestAuthenticationProvider.generateDigest`. The role writes the login to
    /// `zoo.cfg` and restricts read access to that file. Passing the login as a Java option would expose it to every
    /// user of the host.
    pub fn super_digest(mut self, digest: Secret<String>) -> Self {
        self.super_digest = Some(digest);
        self
    }

    /// Adds a `zoo.cfg` setting for which the role has no dedicated method. Dynamic reconfiguration (`reconfigEnabled`)
    /// is not supported, because ZooKeeper would rewrite the file.
    pub fn setting(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.settings.insert(name.into(), value.into());
        self
    }

    /// Returns whether the server belongs to the ensemble with this name.
    pub(in crate::roles) fn belongs_to_ensemble(&self, ensemble: &str) -> bool {
        self.ensemble == ensemble
    }

    /// Returns the Java package that the role installs on a host, or `None` if the role installs no Java there.
    fn java_package(&self, host: &HostView<'_>, is_rpm: bool) -> Result<Option<String>> {
        match self.java.get(host)? {
            None if is_rpm && host.family() != Some(Family::Photon) => java::default_package(host).map(Some),
            java => Ok(java.flatten()),
        }
    }

    fn data_directory<'a>(&'a self, layout: &'a ZooKeeperLayout) -> &'a str {
        self.data.as_deref().unwrap_or(&layout.data)
    }

    fn server_on_host(&self, host: &HostView<'_>) -> Result<ZooKeeperServer> {
        Ok(ZooKeeperServer {
            ensemble: self.ensemble.clone(),
            id: host.get(ZooKeeperHost::ID)?,
            address: host.addr()?.to_owned(),
            client_port: self.client_port,
            observer: host.get(ZooKeeperHost::OBSERVER)?,
            tick: self.tick,
        })
    }

    /// Validates the servers of the ensemble and returns them with their hosts, sorted by ID.
    fn ensemble_servers<'w>(&self, cx: &Cx<'w>) -> Result<Vec<(HostView<'w>, ZooKeeperServer)>> {
        let mut servers: Vec<_> = cx
            .endpoints::<ZooKeeperServer>()
            .into_iter()
            .filter(|(_, server)| server.ensemble == self.ensemble)
            .collect();
        servers.sort_by_key(|(_, server)| server.id);
        let mut problems = Problems::new();
        for (host, server) in &servers {
            if server.id == 0 {
                let message = format!("invalid ZooKeeper ID 0 of {}: expected 1-255", host.name());
                problems.push(Problem::new(Code::InvalidValue, message).hint("set `zookeeper.id`"));
            }
        }
        for pair in servers.windows(2) {
            let [(one, server), (other, other_server)] = pair else {
                continue;
            };
            if server.id == other_server.id {
                let message = format!(
                    "duplicate ZooKeeper ID {} of {} and {}",
                    server.id,
                    one.name(),
                    other.name()
                );
                let hint = "give each host its own `zookeeper.id`, and do not reuse the ID of a removed server";
                problems.push(Problem::new(Code::DuplicateName, message).hint(hint));
            }
        }
        if !servers.is_empty() && servers.iter().all(|(_, server)| server.observer) {
            let message = format!(
                "invalid ZooKeeper ensemble {}: all servers are observers, and at least one needs a vote",
                self.ensemble
            );
            problems.push(Problem::new(Code::InvalidValue, message));
        }
        Ok(problems.into_result(servers)?)
    }

    fn build_zoo_cfg<'a>(
        &'a self,
        layout: &'a ZooKeeperLayout,
        servers: &[ZooKeeperServer],
        is_observer: bool,
    ) -> ZooCfg<'a> {
        let (peers, election) = self.peer_ports;
        let server_line = |server: &ZooKeeperServer| {
            // Put an IPv6 address in brackets, because the `server.` line uses colons as separators.
            let address = match server.address.contains(':') {
                true => format!("[{}]", server.address),
                false => server.address.clone(),
            };
            let observer = if server.observer { ":observer" } else { "" };
            format!("server.{}={address}:{peers}:{election}{observer}", server.id)
        };
        let mut settings: Vec<String> = Vec::new();
        if is_observer {
            settings.push("peerType=observer".to_owned());
        }
        match self.admin_server {
            AdminServer::Off => settings.push("admin.enableServer=false".to_owned()),
            AdminServer::Port(port) => settings.push(format!("admin.serverPort={port}")),
        }
        settings.extend(self.settings.iter().map(|(name, value)| format!("{name}={value}")));
        ZooCfg {
            tick_ms: self.tick.as_millis(),
            init_limit: self.init_limit,
            sync_limit: self.sync_limit,
            data: self.data_directory(layout),
            data_log: self.data_log.as_deref(),
            client_port: self.client_port,
            max_client_connections: self.max_client_connections,
            snapshots_kept: self.snapshots_kept,
            purge_hours: self.purge_hours,
            commands: (!self.commands.is_empty()).then(|| self.commands.join(",")),
            super_digest: self
                .super_digest
                .as_ref()
                .map(|digest| SecretForm::JavaProperty.of(digest)),
            settings,
            // A single server should run in standalone mode, which a `server.` line in `zoo.cfg` would disable.
            servers: if servers.len() > 1 {
                servers.iter().map(server_line).collect()
            } else {
                Vec::new()
            },
        }
    }

    /// Validates the role's settings, and returns an error for the first invalid one.
    fn check_settings(&self, layout: &ZooKeeperLayout) -> Result<()> {
        let reject = |message: String| Err(Error::message(message));
        if self.snapshots_kept < 3 {
            return reject(format!(
                "invalid number of snapshots {}: expected at least 3",
                self.snapshots_kept
            ));
        }
        if self.purge_hours == 0 {
            return reject(
                "invalid purge interval of 0 hours: expected at least 1, because 0 disables purging".to_owned(),
            );
        }
        for name in self.settings.keys() {
            let managed = MANAGED_SETTINGS.iter().find(|(managed, _)| managed == name);
            let servers = name.starts_with("server.").then_some("give the role to each server");
            if let Some(advice) = managed.map(|(_, advice)| *advice).or(servers) {
                return reject(format!(
                    "invalid setting `{name}`: the role writes this setting itself; {advice}"
                ));
            }
        }
        let is_dynamic = |name: &str, value: &str| match name {
            "reconfigEnabled" => value.trim() == "true",
            name => name == "dynamicConfigFile",
        };
        if let Some((name, _)) = self.settings.iter().find(|(name, value)| is_dynamic(name, value)) {
            return reject(format!(
                "invalid setting `{name}`: ZooKeeper would rewrite zoo.cfg, and each apply would revert that; remove the setting, \
                 and change the ensemble in the definition"
            ));
        }
        // Reject backslashes in values. In `zoo.cfg`, a backslash starts an escape sequence or joins two lines.
        let is_value = |text: &str| !text.contains(|c: char| c.is_control() || c == '\\');
        let is_name =
            |name: &str| !name.is_empty() && name.chars().all(|c| c.is_ascii_alphanumeric() || "._-".contains(c));
        if let Some((name, value)) = self
            .settings
            .iter()
            .find(|(name, value)| !is_name(name) || !is_value(value))
        {
            return reject(format!(
                "invalid setting {name:?} = {value:?}: expected a name of letters, digits, `.`, `_` and `-`, and a \
                 value without control characters or backslashes"
            ));
        }
        let values = self.commands.iter().chain(&self.data).chain(&self.data_log);
        let mut values = values.chain([&layout.data]);
        if let Some(text) = values.find(|text| !is_value(text) || text.contains(',')) {
            return reject(format!(
                "invalid value {text:?} in zoo.cfg: expected no commas, backslashes or control characters"
            ));
        }
        if self.tick < Duration::from_millis(1) || self.tick > Duration::from_secs(3600) {
            return reject(format!("invalid tick length {:?}: expected 1 ms to 1 h", self.tick));
        }
        let (peers, election) = self.peer_ports;
        if [self.client_port, peers, election].contains(&0) || self.admin_server == AdminServer::Port(0) {
            return reject("invalid port 0: expected 1-65535, because other hosts need a fixed port".to_owned());
        }
        if self.heap_megabytes == 0 || self.init_limit == 0 || self.sync_limit == 0 {
            return reject(
                "invalid value 0 for the heap size, `initLimit` or `syncLimit`: expected at least 1".to_owned(),
            );
        }
        Ok(())
    }
}

/// Settings in `zoo.cfg` that the role writes itself, each with what to do instead of [`ZooKeeper::setting`].
const MANAGED_SETTINGS: [(&str, &str); 14] = [
    ("DigestAuthenticationProvider.superDigest", "use `.super_digest(…)`"),
    ("tickTime", "use `.tick(…)`"),
    ("initLimit", "use `.limits(…)`"),
    ("syncLimit", "use `.limits(…)`"),
    ("dataDir", "use `.data(…)`"),
    ("dataLogDir", "use `.data_log(…)`"),
    ("clientPort", "use `.client_port(…)`"),
    ("maxClientCnxns", "use `.max_client_connections(…)`"),
    ("autopurge.snapRetainCount", "use `.autopurge(…)`"),
    ("autopurge.purgeInterval", "use `.autopurge(…)`"),
    ("4lw.commands.whitelist", "use `.four_letter_words(…)`"),
    ("admin.enableServer", "use `.admin_server(…)`"),
    ("admin.serverPort", "use `.admin_server(…)`"),
    ("peerType", "set the attribute `ZooKeeperHost::OBSERVER`"),
];

#[derive(Template)]
#[template("zoo.cfg.j2")]
struct ZooCfg<'a> {
    tick_ms: u128,
    init_limit: u16,
    sync_limit: u16,
    data: &'a str,
    data_log: Option<&'a str>,
    client_port: u16,
    max_client_connections: u32,
    snapshots_kept: u8,
    purge_hours: u32,
    commands: Option<String>,
    super_digest: Option<FormedSecret>,
    settings: Vec<String>,
    servers: Vec<String>,
}

/// Template for the Java VM options, in the format that the package's start script reads.
#[derive(Template)]
#[template("zookeeper_java.j2")]
struct JavaOptions {
    variable: &'static str,
    heap_megabytes: u32,
}

impl Declares for ZooKeeper {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let server = self.server_on_host(cx)?;
        cx.expose(server);
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let layout = &self
            .layouts
            .get(cx)?
            .unwrap_or_else(|| ZooKeeperLayout::default_for_family(cx.family()));
        self.check_settings(layout)?;
        let servers: Vec<_> = self
            .ensemble_servers(cx)?
            .into_iter()
            .map(|(_, server)| server)
            .collect();
        let server = self.server_on_host(cx)?;
        let is_standalone_disabled = self
            .settings
            .get("standaloneEnabled")
            .is_some_and(|value| value.trim() == "false");
        if servers.len() == 1 && is_standalone_disabled {
            return Err(Error::message(
                "invalid setting `standaloneEnabled=false`: a single ZooKeeper server cannot start with it; remove \
                 the setting, \
                 or add servers",
            ));
        }
        let (java_options, variable) = match layout.heap {
            HeapIn::DefaultFile => ("/etc/default/zookeeper".to_owned(), "JAVA_OPTS"),
            HeapIn::JavaEnv => (format!("{}/java.env", layout.config), "JVMFLAGS"),
        };
        let source = self
            .source
            .clone()
            .unwrap_or_else(|| Source::packages(&layout.packages));
        let is_rpm = source.installs_rpms(cx);
        let (user, group) = match is_rpm {
            true => layout.rpm_service_account(),
            false => (&*layout.user, &*layout.user),
        };
        let runtime = self.java_package(cx, is_rpm)?.map(|name| cx.add(package(name)));
        let installed = source.declare(cx, |package| {
            let package = package
                .provides_unit(&layout.service)
                .provides_path(&layout.config)
                .provides_path(&layout.data)
                .provides_path(&java_options);
            match user {
                "root" if is_rpm => package,
                _ if user == group => package.provides_user(user),
                _ => package.provides_user(user).provides_group(group),
            }
        });
        // Some rpm packages lack the default data directory. Create it here, unless an init command does so.
        let default_data = (is_rpm && layout.init.is_none()).then_some(&*layout.data);
        let directories: Vec<_> = [self.data.as_deref().or(default_data), self.data_log.as_deref()]
            .into_iter()
            .flatten()
            .map(|path| cx.add(directory(path).owner(user).group(group).mode(0o750)))
            .collect();
        let mut config =
            file(format!("{}/zoo.cfg", layout.config)).content(self.build_zoo_cfg(layout, &servers, server.observer));
        if self.super_digest.is_some() {
            // Allow only root and the service's group to read `zoo.cfg`, because the file contains a password digest.
            config = config.owner("root").group(group).mode(0o640);
        }
        let config = cx.add(config);
        let id_file = match &self.data {
            Some(data) => format!("{data}/myid"),
            None => layout.id_file.clone(),
        };
        let id = cx.add(file(id_file).content(format!("{}\n", server.id)));
        let (zoo_cfg, data) = (format!("{}/zoo.cfg", layout.config), self.data_directory(layout));
        let logs = self.data_log.as_deref().unwrap_or(data);
        let voters = servers.iter().filter(|server| !server.observer);
        cx.add(moved_state_safeguard("zookeeper", &[&zoo_cfg, data, logs]).before(config));
        let growth = safeguard("zookeeper-voters").script(include_str!("new-majority.sh"));
        let growth = growth.arguments([&*zoo_cfg, logs, &self.client_port.to_string()]);
        cx.add(growth.arguments(voters.map(|server| &server.address)).before(config));
        let java = cx.add(file(java_options).content(JavaOptions {
            variable,
            heap_megabytes: self.heap_megabytes,
        }));
        let init = layout
            .init
            .as_ref()
            // The init command (`words`) runs only if the path `created` is missing. The layout builds this path from
            // the default data directory, so substitute the configured directory.
            .map(|(words, created)| {
                let created = created.replacen(&layout.data, self.data_directory(layout), 1);
                cx.add(
                    command(words.iter().map(String::as_str))
                        .creates(&created)
                        .after((config, runtime))
                        .before(id),
                )
            });
        let (peers, election) = self.peer_ports;
        let mut running = service(&layout.service)
            .enabled()
            .running()
            .listens_on(self.client_port);
        if servers.len() > 1 {
            running = running.listens_on(peers).listens_on(election);
        }
        if let AdminServer::Port(port) = self.admin_server {
            running = running.listens_on(port);
        }
        cx.add(
            running
                .restart_on((installed, config, id, java))
                .after((directories, init, runtime)),
        );
        Ok(())
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let address = self
            .settings
            .get("clientPortAddress")
            .map_or(LOOPBACK, |address| address.trim());
        let api = DaemonApi::for_host(address, self.client_port, None);
        // Observers do not vote, so update them in a separate group that does not count toward the quorum.
        let (members, limit) = match cx.get(ZooKeeperHost::OBSERVER)? {
            true => ("observers", MaxUnavailable::Count(1)),
            false => ("voters", MaxUnavailable::OneWithQuorum),
        };
        let update = DaemonChecks::zookeeper(self.ensemble_servers(cx)?.len() == 1).into_update(&api, limit);
        Ok(Some(
            update.group(format!("{members} of {}", self.ensemble.escape_debug())),
        ))
    }
}
