use super::MesosAgentAt;
use super::cluster::Mesos;
use super::cluster::ZooKeeperLocation;
use super::daemon::{self, DaemonSetup};
use super::lints::UNCOUNTED_MASTERS;
use super::membership::{self, quorum};
use super::{Acls, Credentials, Daemon, MesosAgent, MesosMasterAt};
use crate::kinds::daemon_check::{DaemonCheck, PassCondition};
use crate::kinds::file;
use crate::model::Endpoint;
use crate::model::{Cx, Declares, Dependencies as _, ExposeCx, MaxUnavailable, Result, RollingUpdate};
use crate::roles::common::{check_flags, moved_state_safeguard};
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
    acls: Option<(Acls, Location)>,
    change: Option<membership::MasterCountChange>,
    retired_at: Option<Location>,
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
            retired_at: None,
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
    #[track_caller]
    pub fn acls(mut self, acls: Acls) -> Self {
        self.acls = Some((acls, Location::caller()));
        self
    }

    /// Declares that the number of masters is changing. The argument is the number before the change. Remove this call
    /// once the change is applied.
    ///
    /// Some changes in the number of masters are unsafe in one step, because the masters could form two separate
    /// majorities or no majority at all. The role rejects an unsafe change with an error that describes the necessary
    /// steps. New masters start after the others have restarted with the new quorum.
    #[track_caller]
    pub fn changing_from(mut self, masters: usize) -> Self {
        self.change = Some(membership::MasterCountChange {
            from: masters,
            location: Location::caller(),
        });
        self
    }

    /// Removes this master from the cluster. The master no longer counts for the quorum. `apply` stops and disables it
    /// before the other masters restart. Afterwards, remove the role or the host from the definition.
    #[track_caller]
    pub fn retired(mut self) -> Self {
        self.retired_at = Some(Location::caller());
        self
    }

    fn retired_masters(&self, cx: &Cx<'_>) -> Vec<RetiredMaster> {
        let election = self.mesos.election_key();
        let retired = cx.endpoints::<RetiredMaster>().into_iter().map(|(_, master)| master);
        retired.filter(|master| master.election == election).collect()
    }

    /// Reports a number in [`Self::changing_from`] that holds only if retired masters have already stopped.
    fn report_uncounted_masters(&self, cx: &mut Cx<'_>, masters: usize) {
        let Some(change) = &self.change else { return };
        let (from, retired) = (change.from, self.retired_masters(cx).len());
        let all = masters + retired;
        if retired > 0 && from < all {
            let message = format!(
                "`.changing_from({from})` counts fewer than the {all} masters of the definition, {retired} of them retired: \
                 each retired master that it omits must already be stopped"
            );
            let hint = "count every running master, and remove the role from the stopped ones; add and retire masters in separate runs";
            cx.report(
                UNCOUNTED_MASTERS
                    .finding(message)
                    .at("set here", change.location.clone())
                    .hint(hint),
            );
        }
    }

    /// Returns the change that the retired masters imply, except the one from two masters to one, which has no safe way.
    fn implied_change(&self, cx: &Cx<'_>, masters: usize) -> Option<membership::MasterCountChange> {
        let retired = self.retired_masters(cx);
        let (from, location) = (masters + retired.len(), retired.first()?.location.clone());
        (from > 2).then_some(membership::MasterCountChange { from, location })
    }
}

/// Endpoint of a master with [`MesosMaster::retired`].
#[derive(Debug, Clone, PartialEq)]
struct RetiredMaster {
    election: (ZooKeeperLocation, String),
    location: Location,
}

impl Endpoint for RetiredMaster {}

impl Declares for MesosMaster {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        if let Some(location) = &self.retired_at {
            cx.expose(RetiredMaster {
                election: self.mesos.election_key(),
                location: location.clone(),
            });
            return Ok(());
        }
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
            requires_login_to_read: self.flags.is_on("authenticate_http_readonly"),
            http_principal: self.mesos.http_principal(),
            credentials: self.credentials.clone(),
        };
        cx.expose(master);
        if let Some(clusterd) = self.mesos.layout.clusterd {
            cx.expose(clusterd);
        }
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        if !cx.has_role::<MesosAgent>() && self.retired_at.is_some() {
            daemon::disable_daemon(cx, &self.mesos, Daemon::Agent);
        }
        if self.retired_at.is_some() {
            daemon::stop_daemon(cx, &self.mesos, Daemon::Master);
            return Ok(());
        }
        let peers = self.mesos.masters(cx).len();
        if let Some(change) = self.change.clone().or_else(|| self.implied_change(cx, peers)) {
            membership::reject_unsafe_change(&change, peers)?;
        }
        self.report_uncounted_masters(cx, peers);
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
        let mut credentials_file = Vec::new();
        if let Some(credentials) = &self.credentials {
            let path = "/etc/mesos/credentials";
            cx.add(file(path).content(credentials.content(self.mesos.version)))
                .add_to(&mut credentials_file);
            defaults = defaults.set(master::CREDENTIALS, path);
        }
        if let Some((acls, location)) = &self.acls {
            defaults = defaults.set_at(master::ACLS, acls.json(self.mesos.version), location.clone());
        }
        let flags = check_flags(&self.flags.clone().with_defaults(defaults), self.mesos.version)?;
        let work_dir = self.flags.value_as_text("work_dir").unwrap_or(&self.mesos.work_dir);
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
            gate: credentials_file.clone(),
            credential_files: credentials_file,
            safeguard: Some(moved_state_safeguard("mesos-master", &[work_dir])),
        }
        .declare(cx)?;
        if !cx.has_role::<MesosAgent>() {
            daemon::disable_daemon(cx, &self.mesos, Daemon::Agent);
        }
        Ok(())
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        if self.retired_at.is_some() {
            return Ok(None);
        }
        let (mesos, address) = (&self.mesos, cx.addr()?);
        let masters = mesos.masters(cx);
        let peers = masters.iter().filter(|master| master.address != address);
        let peers = peers.map(|peer| mesos.api_at(&peer.address, peer.port)).collect();
        // If the user sets `--quorum`, the cluster may have masters that this definition does not declare. `peers` could
        // then be incomplete, so do not pass it to the health check.
        let own_quorum = self.flags.value_as_text("quorum").and_then(|text| text.parse().ok());
        let quorum = own_quorum.unwrap_or_else(|| u32::try_from(quorum(masters.len())).unwrap_or(u32::MAX));
        let api = mesos.local_api(Daemon::Master, address, &self.flags, self.port);
        let check = |expected| DaemonCheck {
            name: "mesos-master".to_owned(),
            api: api.clone(),
            expected,
        };
        let mut update = DaemonChecks::mesos_master(quorum, own_quorum.is_none().then_some(peers))
            .keep_api_checks_if(mesos.local_api_obstacle(&self.flags).is_none())
            .into_update(&api, MaxUnavailable::OneWithQuorum)
            .install_check(check(PassCondition::OpenPort))
            .before_turn(check(PassCondition::NoSurplusMasters { quorum }));
        let election = mesos.election_key();
        let agents = cx.endpoints::<MesosAgentAt>().into_iter().map(|(_, agent)| agent);
        let logins = agents
            .filter(|agent| agent.election == election)
            .filter_map(|agent| agent.credential);
        let mut checks = Vec::new();
        for check in logins.filter_map(|login| self.credentials.as_ref()?.secret_check(&login)) {
            if !checks.contains(&check) {
                checks.push(check);
            }
        }
        update = checks.into_iter().fold(update, RollingUpdate::precondition);
        if !cx.has_role::<MesosAgent>() && mesos.layout.package_provides_units() {
            update = update.precondition(check(PassCondition::NoAgentWithTasks));
        }
        if self.change.as_ref().is_some_and(|change| change.from < masters.len()) {
            update = update.new_hosts_last();
        }
        Ok(Some(update.group(mesos.update_group_name()).after::<ZooKeeper>()))
    }
}
