use super::attribute::HostAttribute;
use super::cluster::{Mesos, ZooKeeperLocation, invalid_value};
use super::daemon::{self, DaemonSetup};
use super::layout::FlagStorage;
use super::master::DEFAULT_PORT as DEFAULT_MASTER_PORT;
use super::{Attributes, Credential, Daemon, IntoAttribute, MesosMaster, Resources};
use crate::kinds::daemon_api::{DaemonAddress, DaemonApi};
use crate::kinds::file;
use crate::kinds::mesos_agent::mesos_agent_identity;
use crate::kinds::mesos_drain::{DrainPhase, MesosDrain};
use crate::model::{
    Cx, Declares, Dependencies as _, Endpoint, ExposeCx, Finding, Gate, HostView, MaxDown, MaxUnavailable, Result,
    RollingUpdate, Rollout, RolloutOrder,
};
use crate::roles::Version;
use crate::roles::common::check_flags;
use crate::roles::docker::{DOCKER_VERSION, DockerAt, clash};
use crate::roles::flags::{Agent, CheckedFlag, Flag, FlagText, FlagValue, Flags, ReconfigurationPolicy, agent};
use crate::roles::updates::DaemonChecks;
use crate::roles::zookeeper::ZooKeeper;
use crate::words::HumanDuration;
use mesos_iac_macros::Role;
use std::time::Duration;

const FIRST_VERSION_WITH_MAINTENANCE: Version = Version::new(0, 25, 0);
const FIRST_VERSION_WITH_DRAIN_CALL: Version = Version::new(1, 9, 0);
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
/// only after its saved state (`meta/slaves/latest`) is removed, which kills its tasks. The role therefore records
/// these values on the host, and compares them with the definition on each run. If the agent would reject a change, the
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
pub struct MesosAgent {
    mesos: Mesos,
    flags: Flags<Agent>,
    attributes: Vec<HostAttribute>,
    resources: Resources,
    port: u16,
    credential: Option<Credential>,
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
    /// determines the address each time the agent starts. This is useful for hosts with DHCP.
    OfInterface(String),
}

/// Description of a Mesos agent. The agent role publishes this endpoint for other roles.
#[derive(Debug, Clone, PartialEq)]
pub struct MesosAgentAt {
    /// Attributes that the agent offers to frameworks.
    pub attributes: Attributes,
    /// Resources that the definition sets explicitly. The agent detects the remaining resources itself.
    pub resources: Resources,
    /// Host name that the agent registers with.
    pub hostname: String,
    /// Port that the agent listens on.
    pub port: u16,
    /// Version of Mesos.
    pub version: Version,
    /// The ZooKeeper ensemble and path where the agent finds its masters.
    pub(super) election: (ZooKeeperLocation, String),
}

impl Endpoint for MesosAgentAt {}

impl MesosAgent {
    pub(super) fn new(mesos: Mesos) -> Self {
        Self {
            mesos,
            flags: Flags::new(),
            attributes: Vec::new(),
            resources: Resources::default(),
            port: 5051,
            credential: None,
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
    /// Call this method when mesos-iac takes over an agent that another tool set up. Without the call, the run fails
    /// because the agent's current values are unknown. Layouts with flag files don't need the call, because the role
    /// reads the values from those files.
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

    /// Sets how long tasks may take to shut down when their agent is drained. Defaults to two minutes.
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

    /// Sets the port of the masters' API, to which drain requests are sent. Defaults to the port of the masters in the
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

    fn add_drain_steps(&self, mut update: RollingUpdate, agent: &DaemonApi, cx: &Cx<'_>) -> RollingUpdate {
        let masters = self.mesos.masters(cx);
        let declared_port = masters.first().map_or(DEFAULT_MASTER_PORT, |master| master.port);
        let drain = |phase| MesosDrain {
            phase,
            agent: agent.clone(),
            masters: masters
                .iter()
                .map(|master| self.mesos.api_at(&master.address, master.port))
                .collect(),
            master_port: self.master_port.unwrap_or(declared_port),
            has_drain_call: self.mesos.version >= FIRST_VERSION_WITH_DRAIN_CALL,
            grace_period: HumanDuration(self.grace_period),
        };
        if self.drains && self.undrained_agent_finding(cx).is_none() {
            update = update
                .before_turn(drain(DrainPhase::AwaitLeader))
                .before_turn(drain(DrainPhase::Start))
                .before_turn(drain(DrainPhase::AwaitTasks));
        }
        // Always add the steps that end a drain, even if draining is disabled. An earlier run may have left the agent
        // drained.
        update
            .after_turn(drain(DrainPhase::AwaitMaster))
            .after_turn(drain(DrainPhase::End))
    }

    fn resolve_attributes(&self, host: &HostView<'_>) -> Result<Attributes> {
        let mut attributes = Attributes::new();
        for attribute in &self.attributes {
            attributes = attributes.with(attribute.name(), attribute.value(host)?);
        }
        attributes.check().map_err(invalid_value)?;
        Ok(attributes)
    }

    /// Reports the lint `docker-version` if the agent uses Docker but the host's Docker version is incompatible with
    /// Mesos.
    fn check_docker_version(&self, cx: &mut Cx<'_>, flags: &[CheckedFlag]) {
        let uses_docker = |flag: &CheckedFlag| {
            let names = |text: &str| text.split(',').any(|name| name.trim() == "docker");
            flag.name() == "containerizers" && matches!(flag.value(), FlagText::Text(text) if names(text))
        };
        let Some(docker) = cx.endpoint_here::<DockerAt>() else {
            return;
        };
        if let Some(reason) = clash(self.mesos.version, docker.version).filter(|_| flags.iter().any(uses_docker)) {
            // `lints/agents.rs` reports this problem too. Keep both messages identical, so that the user sees only one
            // finding.
            let message = format!(
                "Mesos {} does not work with Docker {}: {reason}",
                self.mesos.version, docker.version
            );
            let hint = "use Mesos 0.23 or later with Docker 1.0 or later, or Mesos 0.20 to 0.22 with Docker 1.0 to 1.7";
            cx.report(DOCKER_VERSION.finding(message).hint(hint));
        }
    }
}

impl Declares for MesosAgent {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let agent = MesosAgentAt {
            attributes: self.resolve_attributes(cx)?,
            resources: self.resources.clone(),
            hostname: cx.addr()?.to_owned(),
            port: self.port,
            version: self.mesos.version,
            election: self.mesos.election_key(),
        };
        cx.expose(agent);
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let mesos = &self.mesos;
        let attributes = self.resolve_attributes(cx)?;
        self.resources.check().map_err(invalid_value)?;
        let hostname = cx.addr()?.to_owned();
        let zk = mesos.zk_url(cx)?;
        let mut defaults = Flags::<Agent>::new()
            .set(agent::MASTER, zk)
            .set(agent::WORK_DIR, mesos.work_dir.as_str())
            .set(agent::LOG_DIR, mesos.log_dir.as_str())
            .set(agent::PORT, self.port);
        if mesos.version >= Version::new(1, 5, 0) {
            defaults = defaults.set(agent::RECONFIGURATION_POLICY, ReconfigurationPolicy::Additive);
        }
        let mut gate = Vec::new();
        let mut address_program = None;
        match &self.address {
            AgentAddress::Declared => {
                defaults = defaults.set(agent::HOSTNAME, hostname.as_str());
                if let Ok(ip) = hostname.parse::<std::net::IpAddr>() {
                    defaults = defaults.set(agent::IP, ip);
                }
            }
            AgentAddress::OfInterface(pattern) => {
                cx.add(
                    file(ADDRESS_SCRIPT)
                        .content(render_address_script(pattern)?)
                        .mode(0o755),
                )
                .add_to(&mut gate);
                // Since Mesos 0.24, the agent itself runs the script that prints its address. For older versions, the
                // systemd unit or `mesos-init-wrapper` runs the script.
                if mesos.version >= Version::new(0, 24, 0) {
                    defaults = defaults.set(agent::IP_DISCOVERY_COMMAND, ADDRESS_SCRIPT);
                } else {
                    address_program = Some(ADDRESS_SCRIPT);
                }
            }
        }
        if let Some(credential) = &self.credential {
            let path = "/etc/mesos/credential";
            cx.add(file(path).content(credential.content(mesos.version)))
                .add_to(&mut gate);
            defaults = defaults.set(agent::CREDENTIAL, path);
        }
        // If the layout has a flag directory, write one file into it for each attribute and each resource. Otherwise,
        // use the flags `--attributes` and `--resources`. Resources in JSON format (starting with `[`) cannot be split
        // into files, so they always go in `--resources`.
        let has_flag_directory = matches!(mesos.layout.flags, FlagStorage::Wrapper | FlagStorage::ApacheWrapper);
        let resources_in_directory = has_flag_directory && !self.resources.to_string().starts_with('[');
        if !has_flag_directory && !attributes.is_empty() {
            defaults = defaults.set(agent::ATTRIBUTES, attributes.clone());
        }
        if !resources_in_directory && !self.resources.is_empty() {
            defaults = defaults.set(agent::RESOURCES, self.resources.clone());
        }
        let flags = check_flags(&self.flags.clone().with_defaults(defaults), mesos.version)?;
        self.check_docker_version(cx, &flags);
        if self.drains
            && mesos.version >= FIRST_VERSION_WITH_MAINTENANCE
            && let Some(finding) = self.undrained_agent_finding(cx)
        {
            cx.report(finding);
        }
        // Build the agent's identity from the merged `flags`, because the user's flags override the role's own
        // settings.
        let flag_text = |name: &str| {
            flags.iter().find_map(|flag| match flag.value() {
                FlagText::Text(text) if flag.name() == name => Some(text.as_str()),
                _ => None,
            })
        };
        let mut identity = mesos_agent_identity(flag_text("work_dir").unwrap_or(&mesos.work_dir))
            .hostname(flag_text("hostname"))
            .port(
                flag_text("port")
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
        if has_flag_directory {
            identity = identity.flags(format!(
                "/etc/{}",
                mesos.layout.config_name(Daemon::Agent, mesos.version)
            ));
        }
        cx.add(identity).add_to(&mut gate);
        DaemonSetup {
            mesos,
            daemon: Daemon::Agent,
            flags,
            attributes: has_flag_directory.then_some(&attributes),
            resources: resources_in_directory.then_some(&self.resources),
            port: self.port,
            environment: mesos.tls_environment()?,
            unit: self.unit.clone(),
            address_program,
            gate,
        }
        .declare(cx)?;
        if !cx.has_role::<MesosMaster>() {
            daemon::disable_daemon(cx, mesos, Daemon::Master);
        }
        Ok(())
    }

    fn rolling_update(&self, cx: &Cx<'_>) -> Result<Option<RollingUpdate>> {
        self.check_drain_settings()?;
        let mut api = self.mesos.local_api(cx, &self.flags, self.port)?;
        if let AgentAddress::OfInterface(pattern) = &self.address {
            // The health check finds the agent's address by running a script. Pass the script's text instead of its
            // path, because the check may run before the script has been installed on the host.
            api.addresses = vec![DaemonAddress::PrintedBy(render_address_script(pattern)?)];
        }
        let mut update = DaemonChecks::mesos_agent()
            .keep_api_checks_if(self.mesos.local_api_obstacle(&self.flags).is_none())
            .into_update(&api, self.max_unavailable)
            .group(self.mesos.update_group_name())
            .after::<ZooKeeper>()
            .after::<MesosMaster>();
        if self.mesos.version >= FIRST_VERSION_WITH_MAINTENANCE {
            update = self.add_drain_steps(update, &api, cx);
        }
        Ok(Some(update))
    }

    fn rollout(&self) -> Option<Rollout> {
        Some(Rollout {
            order: RolloutOrder::Declared,
            max_down: match self.max_unavailable {
                MaxUnavailable::Count(count) => MaxDown::Count(count),
                MaxUnavailable::Percent(percent) => MaxDown::Percent(percent),
                _ => MaxDown::OneWithQuorum,
            },
            gate: Gate::MesosAgent { port: self.port },
        })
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
