use super::lints::ApiObstacle;
use super::{Credential, Daemon, Init, MesosAgent, MesosControl, MesosLayout, MesosMaster, Tls, ZkUrl};
use crate::kinds::daemon_api::{DaemonAddress, DaemonApi};
use crate::model::{Code, Cx, Endpoint, Problem, Problems, Result};
use crate::roles::Version;
use crate::roles::flags::{EnvironmentLine, Flags, Program};
use crate::roles::zookeeper::{ZooKeeper, ZooKeeperServer};
use crate::words::Secret;

/// Settings that all masters and agents of a cluster share: version, layout and ZooKeeper. This type is not a role
/// itself. Its methods create the master and agent roles, which ensures that all hosts use the same settings.
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::roles::Version;
/// use mesos_iac::roles::mesos::{Mesos, MesosLayout};
/// use mesos_iac::roles::zookeeper::{ZooKeeper, ZooKeeperHost};
///
/// # fn cluster() -> Result<Cluster> {
/// let mesos = Mesos::new(Version::new(1, 11, 0), MesosLayout::mesosphere());
/// Cluster::new("lab")
///     .appliance(appliance("master").role(ZooKeeper::new()).role(mesos.master().cluster("lab")))
///     .appliance(appliance("agent").role(mesos.agent().attribute("rack", "r1")))
///     .hosts(hosts("master-[1-3]").appliance("master").addrs(["10.0.0.1", "10.0.0.2", "10.0.0.3"]).set_each(ZooKeeperHost::ID, [1, 2, 3]))
///     .hosts(hosts("agent-[1-2]").appliance("agent").addrs(["10.0.0.11", "10.0.0.12"]))
///     .build()
/// # }
/// # cluster().unwrap().compile().unwrap();
/// ```
#[derive(Debug, Clone, PartialEq)]
#[must_use = "it has no effect until it creates a role: call `.master()` or `.agent()`"]
pub struct Mesos {
    pub(super) version: Version,
    pub(super) layout: MesosLayout,
    pub(super) zookeeper: ZooKeeperLocation,
    pub(super) path: String,
    pub(super) digest: Option<(String, Secret)>,
    pub(super) work_dir: String,
    pub(super) log_dir: String,
    pub(super) ulimit: String,
    pub(super) tls: Option<Tls>,
    http_login: Option<Credential>,
}

/// Location of the ZooKeeper ensemble that a Mesos cluster uses.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum ZooKeeperLocation {
    /// Name of an ensemble in this definition.
    Ensemble(String),
    /// URL of a ZooKeeper that is not part of this definition.
    Url(ZkUrl),
}

/// Address and version of a Mesos master. The master role publishes this endpoint for other roles.
#[derive(Debug, Clone, PartialEq)]
pub struct MesosMasterAt {
    /// Address of the master.
    pub address: String,
    /// Port that the master listens on.
    pub port: u16,
    /// Version of Mesos.
    pub version: Version,
    /// The ZooKeeper ensemble and path for the leader election.
    pub(super) election: (ZooKeeperLocation, String),
    /// `true` if the master requires authentication for any part of its HTTP API.
    pub(super) requires_login: bool,
    pub(super) accepts_only_tls: bool,
    /// `true` if the master requires authentication for reading its list of agents.
    pub(super) requires_login_to_read: bool,
    /// Principal of [`Mesos::http_login`].
    pub(in crate::roles) http_principal: Option<String>,
    pub(super) credentials: Option<super::Credentials>,
}

impl Endpoint for MesosMasterAt {}

impl Mesos {
    /// Creates the settings for a version of Mesos. By default, Mesos connects to the hosts with the role
    /// [`ZooKeeper`](crate::roles::zookeeper::ZooKeeper) and uses the ZooKeeper path `/mesos`.
    pub fn new(version: Version, layout: MesosLayout) -> Self {
        Self {
            version,
            layout,
            zookeeper: ZooKeeperLocation::Ensemble("zookeeper".to_owned()),
            path: "/mesos".to_owned(),
            digest: None,
            work_dir: "/var/lib/mesos".to_owned(),
            log_dir: "/var/log/mesos".to_owned(),
            ulimit: "-n 16384".to_owned(),
            tls: None,
            http_login: None,
        }
    }

    /// Selects the ZooKeeper ensemble that Mesos uses. This is needed only if the definition has several ensembles.
    pub fn ensemble(mut self, name: impl Into<String>) -> Self {
        self.zookeeper = ZooKeeperLocation::Ensemble(name.into());
        self
    }

    /// Uses a ZooKeeper that is not part of this definition. The masters use the path in `url` for their leader
    /// election.
    pub fn zookeeper(mut self, url: ZkUrl) -> Self {
        url.path().clone_into(&mut self.path);
        self.zookeeper = ZooKeeperLocation::Url(url);
        self
    }

    /// Sets the path in ZooKeeper under which the masters elect their leader. Defaults to `/mesos`.
    pub fn path(mut self, path: impl Into<String>) -> Self {
        self.path = path.into();
        self
    }

    /// Sets the user and password with which masters and agents log in to ZooKeeper, using ZooKeeper's authentication
    /// scheme `digest`.
    pub fn digest(mut self, user: impl Into<String>, password: Secret) -> Self {
        self.digest = Some((user.into(), password));
        self
    }

    /// Sets the working directory. Masters store the replicated log there, and agents store the files of their tasks.
    /// Defaults to `/var/lib/mesos`.
    pub fn work_dir(mut self, path: impl Into<String>) -> Self {
        self.work_dir = path.into();
        self
    }

    /// Sets the log directory. Defaults to `/var/log/mesos`.
    pub fn log_dir(mut self, path: impl Into<String>) -> Self {
        self.log_dir = path.into();
        self
    }

    /// Sets how many files a daemon may have open. Defaults to 16384.
    pub fn open_files(mut self, number: u32) -> Self {
        self.ulimit = format!("-n {number}");
        self
    }

    /// Enables TLS for the connections between masters, agents, and any Marathon or Chronos on this Mesos cluster. All
    /// of these programs get the same TLS environment variables, and restart when the variables change.
    ///
    /// The certificates and the key must exist on the hosts. Declare them as files
    /// (`file(…).content(Secret::from_file(…))`) or include them in the host's image. If you declare the files, declare
    /// their directory too, or the lint `missing-directory` reports them. The files must be readable by the user that
    /// runs each daemon: `marathon` for the packages of Marathon 1.5 and later, and root otherwise.
    ///
    /// Rolling updates call the daemons' APIs over plain HTTP, which requires [`Tls::support_downgrade`]. Without that
    /// setting, an update only waits until each daemon's port is open, and cannot find the leader or drain agents. The
    /// lint `undrained-agent` reports this case.
    pub fn tls(mut self, tls: Tls) -> Self {
        self.tls = Some(tls);
        self
    }

    /// Sets the login that rolling updates use for health checks and drain requests. A login is needed if masters or
    /// agents require HTTP authentication. The hosts receive the secret during a run, but do not store it.
    pub fn http_login(mut self, credential: Credential) -> Self {
        self.http_login = Some(credential);
        self
    }

    /// Creates the role of a master.
    pub fn master(&self) -> MesosMaster {
        MesosMaster::new(self.clone())
    }

    /// Creates the role of an agent. Before Mesos 1.0, agents were called slaves.
    pub fn agent(&self) -> MesosAgent {
        MesosAgent::new(self.clone())
    }

    /// Creates the role of a host from which administrators start and stop the whole cluster.
    pub fn control(&self) -> MesosControl {
        MesosControl::new(self.clone())
    }

    /// Returns the Mesos version.
    #[must_use]
    pub const fn version(&self) -> Version {
        self.version
    }

    /// Returns the ZooKeeper URL that the masters use for their leader election.
    pub(in crate::roles) fn zk_url(&self, cx: &Cx<'_>) -> Result<ZkUrl> {
        let url = match &self.zookeeper {
            ZooKeeperLocation::Url(url) => url.with_path(&self.path),
            ZooKeeperLocation::Ensemble(name) => {
                let servers: Vec<(String, u16)> = Self::zookeeper_servers(cx)
                    .iter()
                    .filter(|server| server.ensemble == *name)
                    .map(|server| (server.address.clone(), server.client_port))
                    .collect();
                if servers.is_empty() {
                    let message = format!("unknown ZooKeeper ensemble `{name}`: no host has the role ZooKeeper for it");
                    let problem = Problem::new(Code::UnknownName, message).hint(
                        "give hosts the role `ZooKeeper`, or set the URL: `Mesos::zookeeper(\"zk://…\".parse()?)`",
                    );
                    return Err(cx.no_endpoint_of(
                        |role: &ZooKeeper| role.belongs_to_ensemble(name),
                        Problems::from(problem),
                    ));
                }
                ZkUrl::new(servers, &self.path)
            }
        };
        let url = url.map_err(invalid_value)?;
        match &self.digest {
            Some((user, password)) => url
                .credentials(user, password.clone())
                .map_err(|error| invalid_value(error).into()),
            None => Ok(url),
        }
    }

    /// Returns a key that identifies the Mesos cluster. The key consists of the ZooKeeper ensemble or URL, and the path
    /// under which the masters elect their leader.
    pub(super) fn election_key(&self) -> (ZooKeeperLocation, String) {
        (self.zookeeper.clone(), self.path.clone())
    }

    /// Returns the name of this Mesos cluster's rolling-update group. A rolling update counts the unavailable hosts of
    /// each group separately.
    pub(in crate::roles) fn update_group_name(&self) -> String {
        match &self.zookeeper {
            ZooKeeperLocation::Ensemble(name) => format!("{}{}", name.escape_debug(), self.path),
            ZooKeeperLocation::Url(url) => format!("{url} {}", self.path),
        }
    }

    /// Returns the masters that the definition declares for this Mesos cluster.
    pub(super) fn masters(&self, cx: &Cx<'_>) -> Vec<MesosMasterAt> {
        let election = self.election_key();
        let masters = cx.endpoints::<MesosMasterAt>().into_iter().map(|(_, master)| master);
        masters.filter(|master| master.election == election).collect()
    }

    pub(super) fn api_at(&self, host: &str, port: u16) -> DaemonApi {
        DaemonApi::for_host(host, port, self.http_login.as_ref().map(Credential::http_login))
    }

    /// Returns the address and login for the HTTP API of the Mesos daemon on the current host.
    pub(super) fn local_api<P: Program>(
        &self,
        daemon: Daemon,
        address: &str,
        flags: &Flags<P>,
        port: u16,
    ) -> DaemonApi {
        let mut api = self.api_at(flags.value_as_text("ip").unwrap_or(address), port);
        if self.layout.init == Init::Systemd {
            api.mesos_unit = Some(self.layout.service_name(daemon, self.version).to_owned());
        }
        if let Some(script) = flags.value_as_text("ip_discovery_command") {
            api.addresses = vec![DaemonAddress::PrintedBy(script.to_owned())];
        }
        api
    }

    pub(super) fn accepts_only_tls(&self) -> bool {
        self.tls.as_ref().is_some_and(|tls| !tls.support_downgrade)
    }

    /// Returns the reason why rolling updates cannot read the HTTP API of a daemon with these flags. Returns `None` if
    /// the API is readable.
    pub(super) fn local_api_obstacle<P: Program>(&self, flags: &Flags<P>) -> Option<ApiObstacle> {
        self.find_api_obstacle(self.accepts_only_tls(), flags.is_on("authenticate_http_readonly"))
    }

    /// Returns the reason why a master of this cluster would reject drain requests, or `None` if all masters accept
    /// them.
    pub(super) fn master_api_obstacle(&self, cx: &Cx<'_>) -> Option<ApiObstacle> {
        let mut masters = self.masters(cx).into_iter();
        masters.find_map(|master| self.find_api_obstacle(master.accepts_only_tls, master.requires_login))
    }

    /// Returns whether rolling updates can ask each master of this cluster for its agents.
    pub(super) fn can_read_masters(&self, cx: &Cx<'_>) -> bool {
        let mut masters = self.masters(cx).into_iter();
        masters.all(|master| {
            self.find_api_obstacle(master.accepts_only_tls, master.requires_login_to_read)
                .is_none()
        })
    }

    pub(super) fn http_principal(&self) -> Option<String> {
        self.http_login.as_ref().map(|login| login.principal().to_owned())
    }

    fn find_api_obstacle(&self, accepts_only_tls: bool, requires_login: bool) -> Option<ApiObstacle> {
        if accepts_only_tls {
            return Some(ApiObstacle::OnlyTls);
        }
        (requires_login && self.http_login.is_none()).then_some(ApiObstacle::MissingLogin)
    }

    /// Returns the TLS environment variables for programs that use the Mesos library. The list is empty if TLS is
    /// disabled.
    pub(in crate::roles) fn tls_environment(&self) -> Result<Vec<EnvironmentLine>> {
        match &self.tls {
            Some(tls) => Ok(tls.environment(self.version).map_err(invalid_value)?),
            None => Ok(Vec::new()),
        }
    }

    /// Returns the ZooKeeper servers of all ensembles in the definition, sorted by ID.
    fn zookeeper_servers(cx: &Cx<'_>) -> Vec<ZooKeeperServer> {
        let mut servers: Vec<_> = cx
            .endpoints::<ZooKeeperServer>()
            .into_iter()
            .map(|(_, server)| server)
            .collect();
        servers.sort_by_key(|server| server.id);
        servers
    }
}

/// Converts an error to a list with one [`Problem`], whose code is `InvalidValue`.
pub(in crate::roles) fn invalid_value(error: impl std::fmt::Display) -> Problems {
    Problems::from(Problem::new(Code::InvalidValue, error.to_string()))
}
