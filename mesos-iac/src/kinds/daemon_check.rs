//! Health checks and leader checks that the built-in roles run during rolling updates.

use super::daemon_api::{Client, DaemonApi, Metrics};
use super::http_api::redact_and_shorten;
use super::mesos_agent::reject_stop_with_tasks;
use super::mesos_api::{AgentState, Masters, NOT_ACCEPTED, Registration};
use crate::model::{Check, Converge, Diff, Error, ReadSystem, Result, Step, System};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use std::time::{Duration, Instant};

/// Time that the masters get to replace their leader. ZooKeeper notices a stopped master only when its session expires,
/// by default after 10 s.
const ELECTION_TIMEOUT: Duration = Duration::from_secs(20);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// A read-only check of a daemon on this host. If the check fails, the returned diff gives the reason.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.daemon-check", key = name)]
pub(crate) struct DaemonCheck {
    pub(crate) name: String,
    pub(crate) api: DaemonApi,
    pub(crate) expected: PassCondition,
}

/// The condition under which a [`DaemonCheck`] passes.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields, rename_all = "snake_case")]
pub(crate) enum PassCondition {
    OpenPort,
    /// ZooKeeper's `srvr` command reports one of the listed modes. An ensemble member reports a mode only while it is
    /// part of a quorum.
    ZooKeeperMode(Vec<String>),
    /// The Mesos master has recovered its replicated log and can reach a quorum, and exactly one master is the leader.
    MasterInQuorum {
        quorum: u32,
        /// Connection settings of the other Mesos masters, or `None` if the other masters are unknown.
        peers: Option<Vec<DaemonApi>>,
    },
    LeadingMaster,
    /// The running masters are too few to form two separate groups of `quorum` masters. A rolling update waits for this
    /// condition before it restarts a master.
    NoSurplusMasters {
        quorum: u32,
    },
    /// The Mesos agent has found a leading master. This is all that the agent itself reports.
    AgentWithLeader,
    /// The leading master has accepted the running Mesos agent.
    AcceptedAgent {
        masters: Masters,
        /// True if [`Self::AgentWithLeader`] is enough when the leader cannot be asked.
        is_best_effort: bool,
    },
    /// The Mesos agent runs, and no leading master refuses it. A new cluster may have no leader yet.
    UnrefusedAgent(Masters),
    /// No Mesos agent with tasks runs on this host. This condition does not use the API.
    NoAgentWithTasks,
    /// `/ping` returns status 200.
    Ping,
    /// A request for `path` returns a JSON object whose `leader` field equals `address`.
    LeadingFramework {
        path: String,
        address: String,
    },
}

impl Converge for DaemonCheck {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if self.expected == PassCondition::NoAgentWithTasks {
            return reject_stop_with_tasks(system).map(|()| Check::NoChange);
        }
        let daemon = match self.api.connect(system) {
            // A stopped master cannot count the others, and must remain repairable.
            Err(_) if matches!(self.expected, PassCondition::NoSurplusMasters { .. }) => return Ok(Check::NoChange),
            daemon => daemon?,
        };
        let mut diff = Diff::new();
        match &self.expected {
            PassCondition::OpenPort | PassCondition::NoAgentWithTasks => {}
            PassCondition::ZooKeeperMode(modes) => {
                let reply = daemon.send_tcp_message("srvr")?;
                let mode = reply.lines().find_map(|line| line.strip_prefix("Mode: "));
                if !modes.iter().any(|expected| mode == Some(expected)) {
                    let found = redact_and_shorten(mode.unwrap_or(&reply), system);
                    diff.push("the reply to `srvr`", format!("{found:?}"), modes.join(" or "));
                }
            }
            PassCondition::MasterInQuorum { quorum, peers } => {
                let metrics = daemon.fetch_metrics()?;
                // Require only a quorum, so that one stopped master does not make the others look unhealthy. Skip
                // missing metrics: a master does not report these metrics if it runs an old Mesos release or has no
                // replicated log.
                for (name, minimum) in [("registrar/log/recovered", 1), (Metrics::MASTER_COUNT, *quorum)] {
                    if let Some(value) = metrics.get(name).filter(|value| *value < minimum.into()) {
                        diff.push(name, value.to_string(), format!("at least {minimum}"));
                    }
                }
                // An election is no reason to restart a master, so wait for its result.
                let started = Instant::now();
                let mut leaders = count_leaders(&self.api, &daemon, &metrics, peers.as_deref(), system);
                while diff.is_empty() && !matches!(leaders, Ok(1)) && started.elapsed() < ELECTION_TIMEOUT {
                    std::thread::sleep(POLL_INTERVAL);
                    leaders = count_leaders(&self.api, &daemon, &daemon.fetch_metrics()?, peers.as_deref(), system);
                }
                match leaders? {
                    1 => {}
                    leaders => diff.push("the number of leading masters", leaders.to_string(), "1"),
                }
            }
            PassCondition::LeadingMaster => {
                if !is_elected(&daemon)? {
                    diff.push(Metrics::MASTER_ELECTED, "0", "1");
                }
            }
            PassCondition::NoSurplusMasters { quorum } => {
                let count = daemon
                    .fetch_metrics()
                    .ok()
                    .and_then(|all| all.get(Metrics::MASTER_COUNT));
                if let Some(count) = count.filter(|count| *count >= 2.0 * f64::from(*quorum)) {
                    let expected = format!(
                        "at most {} for a quorum of {quorum}; keep each surplus master in the definition with \
                         `.retired()` until it is stopped",
                        (2 * u64::from(*quorum)).saturating_sub(1)
                    );
                    diff.push("the number of running masters", count.to_string(), expected);
                }
            }
            PassCondition::AgentWithLeader => require_leader(&daemon, &mut diff)?,
            PassCondition::AcceptedAgent {
                masters,
                is_best_effort,
            } => {
                require_leader(&daemon, &mut diff)?;
                if diff.is_empty() {
                    match is_agent_accepted(&self.api, &daemon, masters, system) {
                        Ok(false) => diff.push("the agent", NOT_ACCEPTED, "registered"),
                        Err(error) if !is_best_effort => return Err(error),
                        _ => {}
                    }
                }
            }
            PassCondition::UnrefusedAgent(masters) => {
                if is_agent_refused(&self.api, &daemon, masters, system)? {
                    diff.push("the agent", NOT_ACCEPTED, "registered");
                }
            }
            PassCondition::Ping => daemon.require_success("/ping", &daemon.get("/ping")?)?,
            PassCondition::LeadingFramework { path, address } => {
                let leader = &daemon.get_json(path)?["leader"];
                if leader != address {
                    diff.push(
                        "leader",
                        redact_and_shorten(&leader.to_string(), system),
                        address.as_str(),
                    );
                }
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Err(Error::message(format!(
            "cannot apply the check of {}: it is read-only",
            self.name
        )))
    }

    fn step(&self) -> Option<Step> {
        matches!(self.expected, PassCondition::NoSurplusMasters { .. }).then_some(Step::Wait {
            timeout: 2 * ELECTION_TIMEOUT,
            interval: POLL_INTERVAL,
        })
    }
}

fn require_leader(agent: &Client<'_>, diff: &mut Diff) -> Result<()> {
    let (metrics, name) = (agent.fetch_metrics()?, Metrics::AGENT_HAS_LEADER);
    if !metrics.is_positive(name) {
        diff.push(name, metrics.get(name).map_or("missing", |_| "0"), "1");
    }
    Ok(())
}

/// Returns whether the leading master has accepted the agent. Returns `true` for an agent before Mesos 0.25.
fn is_agent_accepted(api: &DaemonApi, agent: &Client<'_>, masters: &Masters, system: &dyn ReadSystem) -> Result<bool> {
    let Some(state) = AgentState::read(agent)? else {
        return Ok(true);
    };
    let leader = masters.connect_to_leader(api, Some(&state), system)?;
    Ok(Registration::read(&leader, &state)?.is_some_and(|registration| registration.is_connected()))
}

/// Waits for an answer of a leading master about the agent. Returns `false` if there is none.
fn is_agent_refused(api: &DaemonApi, agent: &Client<'_>, masters: &Masters, system: &dyn ReadSystem) -> Result<bool> {
    let started = Instant::now();
    while started.elapsed() < ELECTION_TIMEOUT {
        if agent.fetch_metrics()?.is_positive(Metrics::AGENT_HAS_LEADER)
            && let Ok(is_accepted) = is_agent_accepted(api, agent, masters, system)
        {
            return Ok(!is_accepted);
        }
        std::thread::sleep(POLL_INTERVAL);
    }
    Ok(false)
}

/// Counts the masters that report their own election.
fn count_leaders(
    api: &DaemonApi,
    master: &Client<'_>,
    metrics: &Metrics,
    peers: Option<&[DaemonApi]>,
    system: &dyn ReadSystem,
) -> Result<usize> {
    let peers = peers.unwrap_or_default().iter();
    let of_peers = peers.filter_map(|peer| peer.connect(system).and_then(|peer| peer.fetch_metrics()).ok());
    let leaders = of_peers
        .filter(|peer| peer.is_positive(Metrics::MASTER_ELECTED))
        .count()
        + usize::from(metrics.is_positive(Metrics::MASTER_ELECTED));
    // The local master redirects this request to its leader. The status is 503 if there is no leader, or if the leader
    // cannot read its registry yet.
    match master.get("/master/maintenance/status") {
        Ok(answer) if answer.status == 503 => Ok(0),
        _ if leaders > 0 => Ok(leaders),
        _ => is_named_leader_elected(api, master, system).map(usize::from),
    }
}

/// Asks the leader that `master` names. That leader may still use its old port or password, or have been removed from
/// the definition. The name alone proves nothing: masters name a stopped leader until its ZooKeeper session expires.
fn is_named_leader_elected(api: &DaemonApi, master: &Client<'_>, system: &dyn ReadSystem) -> Result<bool> {
    let Some((host, port)) = master.ask_for_leader()?.leader else {
        return Ok(false);
    };
    let leader = (DaemonApi::for_host(&host, port, api.login.clone()).connect(system))
        .map_err(|error| Error::message(format!("cannot reach the leading master: {error}")))?;
    is_elected(&leader)
}

fn is_elected(master: &Client<'_>) -> Result<bool> {
    match master.fetch_metrics_if_allowed()? {
        Some(metrics) => Ok(metrics.is_positive(Metrics::MASTER_ELECTED)),
        // A master that rejects a new login has not restarted yet, so it cannot be naming its own previous process.
        None => Ok((master.ask_for_leader()?.leader).is_some_and(|(host, port)| master.is_at(&host, port))),
    }
}
