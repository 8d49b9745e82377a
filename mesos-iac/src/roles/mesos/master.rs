use super::cluster::Mesos;
use super::daemon::{self, DaemonSetup};
use super::membership::{self, quorum};
use super::{Acls, Credentials, Daemon, MesosAgent, MesosMasterAt};
use crate::kinds::file;
use crate::model::{
    Cx, Declares, Dependencies as _, ExposeCx, Gate, MaxDown, MaxUnavailable, Result, RollingUpdate, Rollout,
    RolloutOrder,
};
use crate::roles::common::check_flags;
use crate::roles::flags::{Flag, FlagValue, Flags, Master, master};
use crate::roles::updates::DaemonChecks;
use crate::roles::zookeeper::ZooKeeper;
use crate::words::Location;
use mesos_iac_macros::Role;

pub(super) const DEFAULT_PORT: u16 = 5050;

/// Role that runs a Mesos master. [`Mesos::master`] creates the role. The quorum is calculated from the number of hosts
/// with this role.
///
/// `apply` updates running masters after ZooKeeper, one at a time, with the leader last. A master is updated only while
/// the remaining masters form a quorum.
#[derive(Debug, Clone, PartialEq, Role)]
#[role(name = "mesos-master")]
#[must_use = "a role has no effect until it is added to a cluster, an appliance or a host"]
pub struct MesosMaster {
    mesos: Mesos,
    flags: Flags<Master>,
    port: u16,
    credentials: Option<Credentials>,
    acls: Option<Acls>,
    change: Option<membership::MasterCountChange>,
}

impl MesosMaster {
    pub(super) fn new(mesos: Mesos) -> Self {
        Self {
            mesos,
            flags: Flags::new(),
            port: DEFAULT_PORT,
            credentials: None,
            acls: None,
            change: None,
        }
    }

    /// Sets the name of the cluster, which the masters display.
    #[track_caller]
    pub fn cluster(self, name: impl Into<String>) -> Self {
        self.flag(master::CLUSTER, name.into())
    }

    /// Sets the port. Defaults to 5050.
    pub const fn port(mut self, port: u16) -> Self {
        self.port = port;
        self
    }

    /// Sets a flag of the master. The value overrides any default that the role has for this flag.
    #[track_caller]
    pub fn flag<V: FlagValue>(mut self, flag: Flag<Master, V>, value: impl Into<V>) -> Self {
        self.flags = self.flags.set(flag, value);
        self
    }

    /// Adds flags. Setting a flag twice is an error.
    pub fn flags(mut self, flags: Flags<Master>) -> Self {
        self.flags = self.flags.merge(flags);
        self
    }

    /// Sets the credentials that the master accepts from agents and frameworks.
    pub fn credentials(mut self, credentials: Credentials) -> Self {
        self.credentials = Some(credentials);
        self
    }

    /// Sets the access control lists.
    pub fn acls(mut self, acls: Acls) -> Self {
        self.acls = Some(acls);
        self
    }

    /// Declares that the number of masters is changing. The argument is the number before the change. Remove this call
    /// once the change is applied.
    ///
    /// Some changes in the number of masters are unsafe in one step, because the masters could form two separate
    /// majorities or no majority at all. The role rejects an unsafe change with an error that describes the necessary
    /// steps.
    #[track_caller]
    pub fn changing_from(mut self, masters: usize) -> Self {
        self.change = Some(membership::MasterCountChange {
            from: masters,
            location: Location::caller(),
        });
        self
    }
}

impl Declares for MesosMaster {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let master = MesosMasterAt {
            address: cx.addr()?.to_owned(),
            port: self.port,
            version: self.mesos.version,
            election: self.mesos.election_key(),
            requires_login: [
                "authenticate_http",
                "authenticate_http_readonly",
                "authenticate_http_readwrite",
            ]
            .into_iter()
            .any(|flag| self.flags.is_on(flag)),
            accepts_only_tls: self.mesos.accepts_only_tls(),
        };
        cx.expose(master);
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let peers = self.mesos.masters(cx).len();
        if let Some(change) = &self.change {
            membership::reject_unsafe_change(change, peers)?;
        }
        let zk = self.mesos.zk_url(cx)?;
        let address = cx.addr()?.to_owned();
        let mut defaults = Flags::<Master>::new()
            .set(master::ZK, zk)
            .set(master::QUORUM, u32::try_from(quorum(peers)).unwrap_or(u32::MAX))
            .set(master::WORK_DIR, self.mesos.work_dir.as_str())
            .set(master::LOG_DIR, self.mesos.log_dir.as_str())
            .set(master::HOSTNAME, address.as_str())
            .set(master::PORT, self.port);
        if let Ok(ip) = address.parse::<std::net::IpAddr>() {
            defaults = defaults.set(master::IP, ip);
        }
        let mut gate = Vec::new();
        if let Some(credentials) = &self.credentials {
            let path = "/etc/mesos/credentials";
            cx.add(file(path).content(credentials.content(self.mesos.version)))
                .add_to(&mut gate);
            defaults = defaults.set(master::CREDENTIALS, path);
        }
        if let Some(acls) = &self.acls {
            defaults = defaults.set(master::ACLS, acls.json(self.mesos.version));
        }
        let flags = check_flags(&self.flags.clone().with_defaults(defaults), self.mesos.version)?;
        DaemonSetup {
            mesos: &self.mesos,
            daemon: Daemon::Master,
            flags,
            attributes: None,
            resources: None,
            port: self.port,
            environment: self.mesos.tls_environment()?,
            unit: Vec::new(),
            address_program: None,
            gate,
        }
        .declare(cx)?;
        if !cx.has_role::<MesosAgent>() {
            daemon::disable_daemon(cx, &self.mesos, Daemon::Agent);
        }
        Ok(())
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        let (mesos, address) = (&self.mesos, cx.addr()?);
        let masters = mesos.masters(cx);
        let peers = masters.iter().filter(|master| master.address != address);
        let peers = peers.map(|peer| mesos.api_at(&peer.address, peer.port)).collect();
        let checks = match self
            .flags
            .value_as_text("quorum")
            .and_then(|quorum| quorum.parse().ok())
        {
            // If the user sets `--quorum`, the cluster may have masters that this definition does not declare. `peers`
            // could then be incomplete, so do not pass it to the health check.
            Some(quorum) => DaemonChecks::mesos_master(quorum, None),
            None => DaemonChecks::mesos_master(u32::try_from(quorum(masters.len())).unwrap_or(u32::MAX), Some(peers)),
        };
        let api = mesos.local_api(cx, &self.flags, self.port)?;
        let update = checks
            .keep_api_checks_if(mesos.local_api_obstacle(&self.flags).is_none())
            .into_update(&api, MaxUnavailable::OneWithQuorum);
        Ok(Some(update.group(mesos.update_group_name()).after::<ZooKeeper>()))
    }

    fn rollout(&self) -> Option<Rollout> {
        Some(Rollout {
            order: RolloutOrder::LeaderLast,
            max_down: MaxDown::OneWithQuorum,
            gate: Gate::MesosMaster { port: self.port },
        })
    }
}
