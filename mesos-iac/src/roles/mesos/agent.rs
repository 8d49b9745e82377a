use super::attribute::HostAttribute;
use super::cluster::{Mesos, ZooKeeperLocation, invalid_value};
use super::clusterd::{CNI_CONFIG_DIRECTORY, CNI_PLUGINS_DIRECTORY};
use super::daemon::{self, DaemonSetup};
use super::layout::FlagStorage;
use super::master::DEFAULT_PORT as DEFAULT_MASTER_PORT;
use super::{Attributes, Credential, Credentials, Daemon, IntoAttribute, MesosMaster, MesosMasterAt, Resources};
use crate::kinds::daemon_api::{DaemonAddress, DaemonApi};
use crate::kinds::daemon_check::{DaemonCheck, PassCondition};
use crate::kinds::mesos_agent::{MesosAgentIdentityBuilder, MesosAgentPrecondition, mesos_agent_identity};
use crate::kinds::mesos_api::Masters;
use crate::kinds::mesos_drain::{DrainPhase, MesosDrain};
use crate::kinds::{directory, file};
use crate::model::{
    Code, Cx, Declare as _, Declares, Dependencies as _, Endpoint, ExposeCx, Finding, HostView, MaxUnavailable,
    Problem, Problems, Result, RollingUpdate,
};
use crate::roles::Version;
use crate::roles::common::check_flags;
use crate::roles::docker::{DockerAt, check_versions};
use crate::roles::flags::{
    Agent, CheckedFlag, Flag, FlagText, FlagValue, Flags, Launcher, ReconfigurationPolicy, agent,
};
use crate::roles::updates::DaemonChecks;
use crate::roles::zookeeper::ZooKeeper;
use crate::words::{AbsPath, HumanDuration, ResourceId};
use mesos_iac_macros::Role;
use std::str::FromStr;
use std::time::Duration;

const FIRST_VERSION_WITH_MAINTENANCE: Version = Version::new(0, 25, 0);
const FIRST_VERSION_WITH_GONE_CALL: Version = Version::new(1, 5, 0);
const FIRST_VERSION_WITH_DRAIN_CALL: Version = Version::new(1, 9, 0);
/// First version in which the agent itself runs the script that prints its address. For older versions, the systemd
/// unit or `mesos-init-wrapper` runs the script.
const FIRST_VERSION_WITH_IP_DISCOVERY: Version = Version::new(0, 24, 0);
const CREDENTIAL_FILE: &str = "/etc/mesos/credential";
const HTTP_CREDENTIALS_FILE: &str = "/etc/mesos/http-credentials";
const MAX_GRACE_PERIOD: HumanDuration = HumanDuration(Duration::from_secs(24 * 3600));

/// Role that runs a Mesos agent. Before Mesos 1.0, agents were called slaves. [`Mesos::agent`] creates the role.
///
/// Frameworks select agents by their Mesos attributes. A Mesos attribute can take its value from a host attribute in
/// the definition:
///
/// ```
/// use mesos_iac::prelude::*;
/// use mesos_iac::roles::Version;
/// use mesos_iac::roles::mesos::{Mesos, MesosLayout};
///
/// #[derive(Attributes)]
/// struct Site {
///     /// Storage class of the host.
///     storage: String,
/// }
///
/// # fn cluster() -> Result<Cluster> {
/// let mesos = Mesos::new(Version::new(0, 22, 0), MesosLayout::mesosphere()).zookeeper("zk://10.0.0.1:2181/mesos".parse()?);
/// Cluster::new("lab")
///     .role(mesos.agent().attribute("storage", Site::STORAGE))
///     .hosts(hosts("agent-[1-2]").addrs(["10.0.0.11", "10.0.0.12"]).set(Site::STORAGE, "local"))
///     .build()
/// # }
/// ```
///
/// # Changes of attributes and resources
///
/// An agent refuses to start after certain changes to its attributes, resources, host name or port. It starts again
/// only after its saved state (`meta/slaves/latest`) is removed, which kills its tasks. The role therefore compares
/// the values that the agent has stored with the definition on each run. If the agent would reject a change, the
/// run fails before any file is modified, unless [`tasks_may_be_lost`](Self::tasks_may_be_lost) allows the change.
///
/// # Rolling updates
///
/// `apply` updates running agents after the masters, in batches of [`max_unavailable`](Self::max_unavailable). Each
/// agent is drained before its update, and is reactivated once it has registered again. Since Mesos 1.9, a drain kills
/// the agent's tasks. From 0.25 to 1.8, a drain schedules a maintenance window, which asks frameworks to move their
/// tasks. Older agents are not drained.
#[derive(Debug, Clone, PartialEq, Role)]
#[role(name = "mesos-agent")]
#[must_use = "a role has no effect until it is added to a cluster, an appliance or a host"]
#[expect(clippy::struct_excessive_bools, reason = "the settings are independent")]
pub struct MesosAgent {
    mesos: Mesos,
    flags: Flags<Agent>,
    attributes: Vec<HostAttribute>,
    resources: Resources,
    port: u16,
    credential: Option<Credential>,
    http_credentials: Option<Credentials>,
    uses_cgroups: bool,
    is_retired: bool,
    tasks_may_be_lost: bool,
    told_before: bool,
    address: AgentAddress,
    unit: Vec<(String, String, String)>,
    max_unavailable: MaxUnavailable,
    grace_period: Duration,
    drains: bool,
    master_port: Option<u16>,
}

/// Method by which an agent determines its address.
#[derive(Debug, Clone, PartialEq, Eq)]
#[non_exhaustive]
pub enum AgentAddress {
    /// Uses the address that the cluster definition declares for the host.
    Declared,
    /// Uses the first global IPv4 address of the interfaces that match this pattern, such as `eno*`. The host
    /// determines the address each time the agent starts. This is useful for hosts with DHCP, and required in a pool.
    OfInterface(String),
}

/// Description of a Mesos agent. The agent role publishes this endpoint for other roles.
#[derive(Debug, Clone, PartialEq)]
pub struct MesosAgentAt {
    /// Attributes that the agent offers to frameworks.
    pub attributes: Attributes,
    /// Resources that the definition sets explicitly. The agent detects the remaining resources itself.
    pub resources: Resources,
    /// Host name that the agent registers with. For a pool, this is the name of the pool.
    pub hostname: String,
    /// Port that the agent listens on.
    pub port: u16,
    /// Version of Mesos.
    pub version: Version,
    /// The ZooKeeper ensemble and path where the agent finds its masters.
    pub(super) election: (ZooKeeperLocation, String),
    /// Region and zone of the agent's fault domain.
    pub(crate) domain: Option<(String, String)>,
    /// Principal of [`Mesos::http_login`].
    pub(in crate::roles) http_principal: Option<String>,
    /// `true` if rolling updates drain the agent.
    pub(in crate::roles) drains: bool,
    pub(super) credential: Option<Credential>,
    /// The attributes and resources of the role's methods, which flags can override.
    before_flags: (Attributes, Resources),
}

impl Endpoint for MesosAgentAt {}

impl MesosAgentAt {
    /// Returns the agent as it would be without the flags `attributes`, `resources` and `domain`.
    pub(crate) fn without_flags(mut self) -> Self {
        (self.attributes, self.resources) = self.before_flags.clone();
        self.domain = None;
        self
    }
}

/// Endpoint of an agent with [`MesosAgent::retired`].
#[derive(Debug, Clone, PartialEq)]
pub(in crate::roles) struct RetiredAgent {
    election: (ZooKeeperLocation, String),
    pub(in crate::roles) drains: bool,
}

impl Endpoint for RetiredAgent {}

impl RetiredAgent {
    pub(in crate::roles) fn belongs_to(&self, master: &MesosMasterAt) -> bool {
        self.election == master.election
    }
}

impl MesosAgent {
    pub(super) fn new(mesos: Mesos) -> Self {
        Self {
            mesos,
            flags: Flags::new(),
            attributes: Vec::new(),
            resources: Resources::default(),
            port: 5051,
            credential: None,
            http_credentials: None,
            uses_cgroups: true,
            is_retired: false,
            tasks_may_be_lost: false,
            told_before: false,
            address: AgentAddress::Declared,
            unit: Vec::new(),
            max_unavailable: MaxUnavailable::Percent(10),
            grace_period: Duration::from_secs(120),
            drains: true,
            master_port: None,
        }
    }

    /// Adds a Mesos attribute, which frameworks use to select agents. `value` is a fixed value or the key of a host
    /// attribute.
    pub fn attribute(mut self, name: impl Into<String>, value: impl IntoAttribute) -> Self {
        self.attributes.push(value.into_attribute(name.into()));
        self
    }

    /// Sets the resources that the agent offers. The agent detects `cpus`, `mem`, `disk` and `ports` itself unless they
    /// are set here.
    pub fn resources(mut self, resources: impl Into<Resources>) -> Self {
        self.resources = resources.into();
        self
    }

    /// Sets the port. Defaults to 5051.
    pub const fn port(mut self, port: u16) -> Self {
        self.port = port;
        self
    }

    /// Sets a flag of the agent. The value overrides any default that the role has for this flag.
    #[track_caller]
    pub fn flag<V: FlagValue>(mut self, flag: Flag<Agent, V>, value: impl Into<V>) -> Self {
        self.flags = self.flags.set(flag, value);
        self
    }

    /// Adds flags. Setting a flag twice is an error.
    pub fn flags(mut self, flags: Flags<Agent>) -> Self {
        self.flags = self.flags.merge(flags);
        self
    }

    /// Sets the credential with which the agent logs in to the masters.
    pub fn credential(mut self, credential: Credential) -> Self {
        self.credential = Some(credential);
        self
    }

    /// Sets the logins that the agent's own HTTP API accepts. The flags `authenticate_http_readonly` and
    /// `authenticate_http_readwrite` need them. Include the login of [`Mesos::http_login`].
    pub fn http_credentials(mut self, credentials: Credentials) -> Self {
        self.http_credentials = Some(credentials);
        self
    }

    /// Makes the agent start on a system that has only version 2 of control groups, such as Debian 11 and later. Sets
    /// the flags `launcher=posix` and `systemd_enable_support=false`. Tasks then run without limits and without Docker.
    pub const fn without_cgroups(mut self) -> Self {
        self.uses_cgroups = false;
        self
    }

    /// Removes this agent from the cluster. `apply` drains the agent, marks it as gone, and stops and disables it.
    /// Afterwards, remove the role or the host from the definition.
    ///
    /// Before Mesos 1.5, or without access to the masters' API, `apply` stops the agent and then kills its tasks.
    pub const fn retired(mut self) -> Self {
        self.is_retired = true;
        self
    }

    /// Sets the method by which the agent determines its address. Defaults to [`AgentAddress::Declared`].
    pub fn address(mut self, address: AgentAddress) -> Self {
        self.address = address;
        self
    }

    /// Adds a setting to the systemd unit, such as `.unit("Unit", "After", "docker.service")`. If the package provides
    /// the unit, the role writes the settings to the drop-in `settings.conf`.
    pub fn unit<D, E, F>(
        mut self,
        section: impl crate::Text<D>,
        key: impl crate::Text<E>,
        value: impl crate::Text<F>,
    ) -> Self {
        let (section, key, value) = (section.as_text(), key.as_text(), value.as_text());
        self.unit.push((section.to_owned(), key.to_owned(), value.to_owned()));
        self
    }

    /// Allows changes that require a new agent ID, such as certain changes to the attributes, resources, host name or
    /// port. These changes kill the agent's tasks, so remove this call once they have been applied.
    pub const fn tasks_may_be_lost(mut self) -> Self {
        self.tasks_may_be_lost = true;
        self
    }

    /// Confirms that an existing agent already uses the attributes, resources, host name and port in this definition.
    /// Call this method when mesos-iac takes over an agent that another tool set up. The call is needed only if the role
    /// can read the current values neither from the agent's stored state nor from flag files.
    pub const fn told_before(mut self) -> Self {
        self.told_before = true;
        self
    }

    /// Sets how many agents may be unavailable during a rolling update. This limit is also the batch size. Defaults to
    /// 10 %.
    pub const fn max_unavailable(mut self, limit: MaxUnavailable) -> Self {
        self.max_unavailable = limit;
        self
    }

    /// Limits how long tasks may take to shut down when their agent is drained. Defaults to two minutes. The limit never
    /// extends a task's own grace period, which is 3 s for a command unless its framework sets another one.
    pub const fn drain_grace_period(mut self, period: Duration) -> Self {
        self.grace_period = period;
        self
    }

    /// Makes rolling updates restart agents without draining them first. Tasks survive the restart of their agent if
    /// their framework enables checkpointing.
    pub const fn without_drain(mut self) -> Self {
        self.drains = false;
        self
    }

    /// Sets the port of the masters' API, for health checks and drains. Defaults to the port of the masters in the
    /// definition, or to 5050 if the definition has no masters.
    pub const fn master_port(mut self, port: u16) -> Self {
        self.master_port = Some(port);
        self
    }

    fn check_drain_settings(&self) -> Result<()> {
        let period = HumanDuration(self.grace_period);
        if period > MAX_GRACE_PERIOD {
            let message = format!("invalid drain grace period {period}: expected at most {MAX_GRACE_PERIOD}");
            return Err(invalid_value(message).into());
        }
        if self.master_port == Some(0) {
            return Err(invalid_value("invalid master port 0: expected 1-65535").into());
        }
        Ok(())
    }

    /// Returns an `undrained-agent` finding if rolling updates cannot access the HTTP API of this agent or of a master.
    /// Draining the agent requires both APIs.
    fn undrained_agent_finding(&self, cx: &Cx<'_>) -> Option<Finding> {
        match self.mesos.master_api_obstacle(cx) {
            Some(obstacle) => Some(obstacle.to_finding("a master")),
            None => Some(self.mesos.local_api_obstacle(&self.flags)?.to_finding("the agent")),
        }
    }

    fn masters(&self, cx: &Cx<'_>) -> Masters {
        let masters = self.mesos.masters(cx);
        let declared_port = masters.first().map_or(DEFAULT_MASTER_PORT, |master| master.port);
        let api = |master: &MesosMasterAt| self.mesos.api_at(&master.address, master.port);
        Masters {
            declared: masters.iter().map(api).collect(),
            port: self.master_port.unwrap_or(declared_port),
        }
    }

    /// Adds the steps before and after a turn, and describes their effect on the agent's tasks.
    fn add_drain_steps(&self, update: RollingUpdate, agent: &DaemonApi, cx: &Cx<'_>) -> Result<RollingUpdate> {
        use DrainPhase::{
            AwaitActive, AwaitLeader, AwaitMaster, AwaitTasks, End, EndAllTasks, EndLostTasks, MarkGone, Start,
        };
        let version = self.mesos.version;
        let has_drain_call = version >= FIRST_VERSION_WITH_DRAIN_CALL;
        let has_api = version >= FIRST_VERSION_WITH_MAINTENANCE && self.undrained_agent_finding(cx).is_none();
        let drains = self.drains && has_api;
        // Always add the steps that end a drain, even if draining is disabled. An earlier run may have left the agent
        // drained.
        let (before, after, effect): (&[_], &[_], _) = match (self.is_retired, drains) {
            (true, true) if has_drain_call => (
                &[AwaitLeader, Start, AwaitTasks, MarkGone],
                &[],
                "drains the agent, kills its tasks and marks it gone",
            ),
            (true, _) if has_api && version >= FIRST_VERSION_WITH_GONE_CALL => {
                (&[MarkGone], &[], "marks the agent gone and kills its tasks")
            }
            (true, _) => (&[], &[EndAllTasks], "stops the agent and kills its tasks"),
            (false, true) => (
                &[AwaitLeader, Start, AwaitTasks],
                &[EndLostTasks, AwaitMaster, End, AwaitActive],
                match has_drain_call {
                    true => "drains the agent and kills its tasks",
                    false => "schedules maintenance and kills the tasks of frameworks without checkpoints",
                },
            ),
            (false, false) => (
                &[],
                &[EndLostTasks, AwaitMaster, End],
                "kills the tasks of frameworks without checkpoints",
            ),
        };
        let kills_all_tasks = self.is_retired || drains && has_drain_call;
        let effect = match self.tasks_may_be_lost && !kills_all_tasks {
            true => format!("{effect}, or all tasks if the agent gets a new ID"),
            false => effect.to_owned(),
        };
        let masters = self.masters(cx);
        let work_dir = AbsPath::new(self.flags.value_as_text("work_dir").unwrap_or(&self.mesos.work_dir))?;
        let step = |phase: &DrainPhase| MesosDrain {
            phase: *phase,
            agent: agent.clone(),
            masters: masters.clone(),
            has_drain_call,
            grace_period: HumanDuration(self.grace_period),
            work_dir: work_dir.clone(),
        };
        let after = after
            .iter()
            .filter(|phase| version >= FIRST_VERSION_WITH_MAINTENANCE || matches!(phase, EndLostTasks | EndAllTasks));
        let update = before.iter().map(step).fold(update, RollingUpdate::before_turn);
        Ok(after.map(step).fold(update, RollingUpdate::after_turn).effect(effect))
    }

    /// Returns the name under which other roles know the agent. A host that detects its address needs no declared one.
    fn hostname<'h>(&self, host: &HostView<'h>) -> Result<&'h str> {
        match (&self.address, host.pool_name()) {
            (AgentAddress::Declared, None) => host.addr(),
            (AgentAddress::Declared, Some(_)) => {
                let problem = Problem::new(Code::InvalidInPool, "the members of a pool have no declared address");
                let hint = "let each member detect it: `.address(AgentAddress::OfInterface(\"eth*\".into()))`";
                Err(Problems::from(problem.hint(hint)).into())
            }
            (AgentAddress::OfInterface(_), None) => Ok(host.addr().unwrap_or(host.name().as_str())),
            (AgentAddress::OfInterface(_), Some(pool)) => Ok(pool.as_str()),
        }
    }

    /// Returns whether the layout has a directory with one file per flag.
    const fn has_flag_directory(&self) -> bool {
        matches!(
            self.mesos.layout.flags,
            FlagStorage::Wrapper | FlagStorage::ApacheWrapper
        )
    }

    /// Returns whether each resource gets its own file. Resources in JSON format cannot be split into files.
    fn has_resource_files(&self) -> bool {
        self.has_flag_directory() && !self.resources.to_string().starts_with('[')
    }

    /// Returns the user's flags together with those of the role.
    fn checked_flags(&self, cx: &Cx<'_>, attributes: &Attributes) -> Result<Vec<CheckedFlag>> {
        let mesos = &self.mesos;
        let hostname = self.hostname(cx)?;
        let mut defaults = Flags::<Agent>::new()
            .set(agent::MASTER, mesos.zk_url(cx)?)
            .set(agent::WORK_DIR, mesos.work_dir.as_str())
            .set(agent::LOG_DIR, mesos.log_dir.as_str())
            .set(agent::PORT, self.port);
        if mesos.version >= Version::new(1, 5, 0) {
            defaults = defaults.set(agent::RECONFIGURATION_POLICY, ReconfigurationPolicy::Additive);
        }
        if self.address == AgentAddress::Declared {
            defaults = defaults.set(agent::HOSTNAME, hostname);
            if let Ok(ip) = hostname.parse::<std::net::IpAddr>() {
                defaults = defaults.set(agent::IP, ip);
            }
        } else if mesos.version >= FIRST_VERSION_WITH_IP_DISCOVERY {
            defaults = defaults.set(agent::IP_DISCOVERY_COMMAND, ADDRESS_SCRIPT);
        }
        if self.credential.is_some() {
            defaults = defaults.set(agent::CREDENTIAL, CREDENTIAL_FILE);
        }
        if self.http_credentials.is_some() {
            defaults = defaults.set(agent::HTTP_CREDENTIALS, HTTP_CREDENTIALS_FILE);
        }
        if !self.uses_cgroups && mesos.version >= Version::new(0, 25, 0) {
            defaults = defaults.set(agent::LAUNCHER, Launcher::Posix);
        }
        // In ClusterD, the support for systemd still needs version 1 of control groups.
        if mesos.layout.clusterd.is_some() || !self.uses_cgroups && mesos.version >= Version::new(0, 27, 1) {
            defaults = defaults.set(agent::SYSTEMD_ENABLE_SUPPORT, false);
        }
        if mesos.layout.clusterd.is_some() && self.uses_docker() {
            defaults = defaults
                .set(agent::NETWORK_CNI_CONFIG_DIR, CNI_CONFIG_DIRECTORY)
                .set(agent::NETWORK_CNI_PLUGINS_DIR, CNI_PLUGINS_DIRECTORY);
        }
        if !self.has_flag_directory() && !attributes.is_empty() {
            defaults = defaults.set(agent::ATTRIBUTES, attributes.clone());
        }
        if !self.has_resource_files() && !self.resources.is_empty() {
            defaults = defaults.set(agent::RESOURCES, self.resources.clone());
        }
        check_flags(&self.flags.clone().with_defaults(defaults), mesos.version)
    }

    /// Builds the agent's identity from the merged `flags`, because the user's flags override the role's own settings.
    fn identity(&self, flags: &[CheckedFlag], attributes: &Attributes) -> MesosAgentIdentityBuilder {
        let mesos = &self.mesos;
        let flag_text = |name| flag_text(flags, name);
        let identity = mesos_agent_identity(flag_text("work_dir").unwrap_or(&mesos.work_dir))
            .hostname(flag_text("hostname"))
            .port(
                flag_text("advertise_port")
                    .or_else(|| flag_text("port"))
                    .and_then(|port| port.parse().ok())
                    .unwrap_or(self.port),
            )
            .domain(flag_text("domain"))
            .default_role(flag_text("default_role"))
            .told_before(self.told_before)
            .attributes(flag_text("attributes").map_or_else(|| attributes.to_string(), ToOwned::to_owned))
            .resources(flag_text("resources").map_or_else(|| self.resources.to_string(), ToOwned::to_owned))
            .additive(flag_text("reconfiguration_policy") == Some("additive"))
            .tasks_may_be_lost(self.tasks_may_be_lost);
        match self.has_flag_directory() {
            true => identity.flags(format!(
                "/etc/{}",
                mesos.layout.config_name(Daemon::Agent, mesos.version)
            )),
            false => identity,
        }
    }

    fn resolve_attributes(&self, host: &HostView<'_>) -> Result<Attributes> {
        let mut attributes = Attributes::new();
        for attribute in &self.attributes {
            attributes = attributes.with(attribute.name(), attribute.value(host)?);
        }
        attributes.check().map_err(invalid_value)?;
        Ok(attributes)
    }

    fn uses_docker(&self) -> bool {
        let names = self.flags.value_as_text("containerizers").unwrap_or_default();
        names.split(',').any(|name| name.trim() == "docker")
    }

    /// Reports the lint `docker-version` if the agent uses Docker but the host's Docker version is incompatible with
    /// Mesos.
    fn check_docker_version(&self, cx: &mut Cx<'_>) {
        let Some(docker) = cx.endpoint_here::<DockerAt>() else {
            return;
        };
        let clusterd = self.mesos.layout.clusterd.map(|clusterd| clusterd.release);
        if let Some(finding) = check_versions(self.mesos.version, clusterd, docker.version)
            && self.uses_docker()
        {
            cx.report(finding);
        }
    }
}

fn flag_text<'f>(flags: &'f [CheckedFlag], name: &str) -> Option<&'f str> {
    flags.iter().find_map(|flag| match flag.value() {
        FlagText::Text(text) if flag.name() == name => Some(text.as_str()),
        _ => None,
    })
}

/// Removes the flag `name`, and returns its items. They replace the items of `method` in their directory, because a file
/// for the flag would have the path of that directory.
fn take_overriding_items<T: FromStr>(flags: &mut Vec<CheckedFlag>, name: &str, method: &str) -> Result<Option<T>> {
    let Some(text) = flag_text(flags, name) else {
        return Ok(None);
    };
    let is_list = !text.trim_start().starts_with('[') && !text.starts_with("file://");
    let Some(items) = text.parse().ok().filter(|_| is_list) else {
        return Err(invalid_value(format!(
            "the flag `{name}` cannot override `.{method}(…)` in this layout: expected `NAME:VALUE;…`; remove one of them"
        ))
        .into());
    };
    flags.retain(|flag| flag.name() != name);
    Ok(Some(items))
}

impl Declares for MesosAgent {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        if self.is_retired {
            cx.expose(RetiredAgent {
                election: self.mesos.election_key(),
                drains: self.drains,
            });
            return Ok(());
        }
        // The user's flags override the role's own settings. `declare` reports invalid values.
        let flag = |name| self.flags.value_as_text(name);
        let domain = flag("domain").and_then(|text| serde_json::from_str::<serde_json::Value>(text).ok());
        let domain_name = |part: &str| Some(domain.as_ref()?["fault_domain"][part]["name"].as_str()?.to_owned());
        let attributes = self.resolve_attributes(cx)?;
        let agent = MesosAgentAt {
            before_flags: (attributes.clone(), self.resources.clone()),
            attributes: flag("attributes")
                .and_then(|text| text.parse().ok())
                .unwrap_or(attributes),
            resources: (flag("resources").and_then(|text| text.parse().ok())).unwrap_or_else(|| self.resources.clone()),
            domain: domain_name("region").zip(domain_name("zone")),
            hostname: self.hostname(cx)?.to_owned(),
            port: self.port,
            version: self.mesos.version,
            election: self.mesos.election_key(),
            http_principal: self.mesos.http_principal(),
            drains: self.drains,
            credential: self.credential.clone(),
        };
        cx.expose(agent);
        if let Some(clusterd) = self.mesos.layout.clusterd {
            cx.expose(clusterd);
        }
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let mesos = &self.mesos;
        if self.is_retired {
            daemon::stop_daemon(cx, mesos, Daemon::Agent);
            if !cx.has_role::<MesosMaster>() {
                daemon::disable_daemon(cx, mesos, Daemon::Master);
            }
            return Ok(());
        }
        let attributes = self.resolve_attributes(cx)?;
        self.resources.check().map_err(invalid_value)?;
        self.resources.check_disk_sources().map_err(invalid_value)?;
        let mut gate = Vec::new();
        let mut address_program = None;
        if let AgentAddress::OfInterface(pattern) = &self.address {
            let script = file(ADDRESS_SCRIPT).content(render_address_script(pattern)?);
            cx.add(script.mode(0o755)).add_to(&mut gate);
            address_program = (mesos.version < FIRST_VERSION_WITH_IP_DISCOVERY).then_some(ADDRESS_SCRIPT);
        }
        let mut credential_files = Vec::new();
        let credential = self.credential.as_ref().map(|own| own.content(mesos.version));
        let http_credentials = self.http_credentials.as_ref().map(|all| all.content(mesos.version));
        for (path, content) in [(CREDENTIAL_FILE, credential), (HTTP_CREDENTIALS_FILE, http_credentials)] {
            let handle = content.map(|content| cx.add(file(path).content(content)));
            handle.add_to(&mut credential_files);
        }
        gate.extend(credential_files.iter().cloned());
        let mut flags = self.checked_flags(cx, &attributes)?;
        self.check_docker_version(cx);
        if mesos.layout.clusterd.is_some() && flag_text(&flags, "network_cni_config_dir") == Some(CNI_CONFIG_DIRECTORY)
        {
            cx.add(directory(CNI_CONFIG_DIRECTORY)).add_to(&mut gate);
        }
        if self.drains
            && mesos.version >= FIRST_VERSION_WITH_MAINTENANCE
            && let Some(finding) = self.undrained_agent_finding(cx)
        {
            cx.report(finding);
        }
        cx.add(self.identity(&flags, &attributes)).add_to(&mut gate);
        let attributes = match self.has_flag_directory() && !attributes.is_empty() {
            true => take_overriding_items(&mut flags, "attributes", "attribute")?.unwrap_or(attributes),
            false => attributes,
        };
        let resources = match self.has_resource_files() && !self.resources.is_empty() {
            true => take_overriding_items(&mut flags, "resources", "resources")?,
            false => None,
        };
        DaemonSetup {
            mesos,
            daemon: Daemon::Agent,
            flags,
            attributes: self.has_flag_directory().then_some(&attributes),
            resources: self
                .has_resource_files()
                .then_some(resources.as_ref().unwrap_or(&self.resources)),
            port: self.port,
            environment: mesos.tls_environment()?,
            unit: self.unit.clone(),
            address_program,
            gate,
            credential_files,
            safeguard: None,
        }
        .declare(cx)?;
        if !cx.has_role::<MesosMaster>() {
            daemon::disable_daemon(cx, mesos, Daemon::Master);
        }
        Ok(())
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        self.check_drain_settings()?;
        let mesos = &self.mesos;
        let mut api = mesos.local_api(Daemon::Agent, self.hostname(cx)?, &self.flags, self.port);
        if let AgentAddress::OfInterface(pattern) = &self.address {
            // The health check finds the agent's address by running a script. Pass the script's text instead of its
            // path, because the check may run before the script has been installed on the host.
            api.addresses = vec![DaemonAddress::PrintedBy(render_address_script(pattern)?)];
        }
        let health = match mesos.can_read_masters(cx) {
            true => PassCondition::AcceptedAgent {
                masters: self.masters(cx),
                is_best_effort: false,
            },
            false => PassCondition::AgentWithLeader,
        };
        let has_api = mesos.local_api_obstacle(&self.flags).is_none();
        let installed = DaemonCheck {
            name: "mesos-agent".to_owned(),
            api: api.clone(),
            expected: match has_api && mesos.can_read_masters(cx) {
                true => PassCondition::UnrefusedAgent(self.masters(cx)),
                false => PassCondition::OpenPort,
            },
        };
        let mut update = match self.is_retired {
            true => RollingUpdate::new(self.max_unavailable),
            false => DaemonChecks::mesos_agent(health)
                .keep_api_checks_if(has_api)
                .into_update(&api, self.max_unavailable)
                .install_check(installed),
        };
        // `declare` reports invalid settings.
        let identity = self.resolve_attributes(cx).and_then(|attributes| {
            let flags = self.checked_flags(cx, &attributes)?;
            let ip = ["advertise_ip", "ip"]
                .into_iter()
                .find_map(|name| flag_text(&flags, name));
            let identity = self.identity(&flags, &attributes).build(cx)?;
            Ok(MesosAgentPrecondition::new(identity, api.clone(), ip))
        });
        if let (Ok(identity), false) = (identity, self.is_retired) {
            update = update.precondition(identity);
        }
        let mut masters = mesos.masters(cx).into_iter().filter(|_| !self.is_retired);
        if let Some(check) = masters.find_map(|master| master.credentials?.secret_check(self.credential.as_ref()?)) {
            update = update.precondition(check);
        }
        // A master that this host no longer has must stop before the other masters get their new quorum.
        let master = ResourceId::new("core.service", mesos.layout.service_name(Daemon::Master, mesos.version))?;
        let update = update.except(master).group(mesos.update_group_name());
        let update = update.after::<ZooKeeper>().after::<MesosMaster>();
        self.add_drain_steps(update, &api, cx).map(Some)
    }
}

/// Path of the script that prints the agent's address for [`AgentAddress::OfInterface`].
const ADDRESS_SCRIPT: &str = "/usr/local/lib/mesos-address";

/// Renders the script that prints the first global IPv4 address of the interfaces that match `pattern`.
fn render_address_script(pattern: &str) -> Result<String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || matches!(c, '*' | '?' | '[' | ']' | '-' | '_' | '.');
    if pattern.is_empty() || !pattern.chars().all(is_allowed) {
        return Err(invalid_value(format!(
            "invalid interface pattern `{pattern}`: expected a shell pattern, such as `eno*`"
        ))
        .into());
    }
    Ok(format!(
        "#!/bin/sh\n\
         # Prints the first global IPv4 address of the interfaces in the definition.\n\
         ip -o -4 addr list scope global | while read -r _ interface _ address _; do\n\
         \x20   case $interface in ({pattern}) echo \"${{address%%/*}}\"; exit ;; esac\n\
         done | grep .\n"
    ))
}
