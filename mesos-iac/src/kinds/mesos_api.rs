//! Reads the state of the local Mesos agent, and what the leading master knows about that agent.

use super::daemon_api::{Client, DaemonApi, Metrics};
use crate::model::{Error, ReadSystem, Result, SystemError};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

/// Connection settings for the masters of a cluster.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(crate) struct Masters {
    /// Masters that the definition declares.
    pub(crate) declared: Vec<DaemonApi>,
    /// Port of the master that the agent names as its leader.
    pub(crate) port: u16,
}

impl Masters {
    /// Connects directly to the leading master. Going through a standby master does not work: the standby redirects to
    /// the leader, and credentials are not forwarded in a redirect to another host.
    pub(super) fn connect_to_leader<'s>(
        &self,
        api: &DaemonApi,
        agent: Option<&AgentState>,
        system: &'s dyn ReadSystem,
    ) -> Result<Client<'s>> {
        let connect = |host: &str, port| DaemonApi::for_host(host, port, api.login.clone()).connect(system);
        let named = || {
            let missing = || Error::message("the Mesos agent knows no leading master");
            let known = agent.and_then(|agent| agent.master_hostname.as_ref());
            let master = connect(known.ok_or_else(missing)?, self.port)?;
            let (host, port) = master.ask_for_leader()?.leader.ok_or_else(missing)?;
            connect(&host, port)
        };
        // The name that the leader announces may not resolve on this host. The metrics endpoint is rate-limited, so
        // trying it first would slow down a large batch of hosts.
        named().or_else(|error| {
            let is_elected = |master: &Client<'_>| {
                let metrics = master.fetch_metrics();
                metrics.is_ok_and(|metrics| metrics.is_positive(Metrics::MASTER_ELECTED))
            };
            let mut masters = self.declared.iter().filter_map(|master| master.connect(system).ok());
            masters.find(is_elected).ok_or_else(|| {
                let hint = match self.declared.is_empty() {
                    true => "; set the port of the masters with `.master_port(…)`",
                    false => "",
                };
                Error::message(format!("cannot reach the leading master: {error}{hint}"))
            })
        })
    }
}

/// Fields of a Mesos agent's `/state` response.
#[derive(Deserialize)]
pub(super) struct AgentState {
    /// ID of the agent. Empty until a master has accepted the agent.
    #[serde(default)]
    pub(super) id: String,
    /// Process name and network address of the agent, such as `slave(1)@10.0.0.1:5051`.
    pub(super) pid: String,
    pub(super) hostname: String,
    master_hostname: Option<String>,
    /// Start of the agent in Unix seconds, by the clock of this host.
    start_time: f64,
    #[serde(default)]
    pub(super) capabilities: Vec<String>,
    frameworks: Vec<Json>,
}

impl AgentState {
    /// Reads the state of the agent. Returns `None` for an agent before Mesos 0.25, which lacks the endpoint.
    pub(super) fn read(agent: &Client<'_>) -> Result<Option<Self>> {
        let response = agent.get("/state")?;
        if response.status == 404 {
            return Ok(None);
        }
        serde_json::from_value(agent.parse_json_response("/state", &response)?)
            .map_err(|error| Error::message(format!("invalid `/state` of the Mesos agent: {error}")))
    }

    /// Reads the state of an agent that has found a leading master. Returns `None` if the agent is stopped, knows no
    /// leader, or is older than Mesos 0.25.
    pub(super) fn read_if_running(api: &DaemonApi, system: &dyn ReadSystem) -> Result<Option<Self>> {
        let agent = match api.connect(system) {
            Err(Error::System(SystemError::NotListening(_) | SystemError::Unknowable { .. })) => return Ok(None),
            agent => agent?,
        };
        match agent.fetch_metrics()?.is_positive(Metrics::AGENT_HAS_LEADER) {
            true => Self::read(&agent),
            false => Ok(None),
        }
    }

    /// Returns the framework and the task of each entry in one of the executors' lists, such as `tasks`.
    fn tasks_in(&self, list: &'static str) -> impl Iterator<Item = (&Json, &Json)> {
        self.frameworks.iter().flat_map(move |framework| {
            let executors = array_items(&framework["executors"]).iter();
            executors.flat_map(move |executor| array_items(&executor[list]).iter().map(move |task| (framework, task)))
        })
    }

    pub(super) const fn has_frameworks(&self) -> bool {
        !self.frameworks.is_empty()
    }

    pub(super) fn task_count(&self) -> usize {
        self.tasks_in("tasks").chain(self.tasks_in("queued_tasks")).count()
    }

    /// Describes the tasks that have ended, but whose executor the agent still keeps. The agent keeps an executor until
    /// the framework has acknowledged the end of its tasks.
    pub(super) fn describe_unacknowledged_tasks(&self) -> Vec<String> {
        let describe = |(framework, task): (&Json, &Json)| {
            format!(
                "task {} of the framework {} ({})",
                task["id"], framework["name"], framework["id"]
            )
        };
        self.tasks_in("completed_tasks").map(describe).collect()
    }
}

/// Uncertainty of the time that a master reports, which has whole seconds.
const CLOCK_RESOLUTION_SECONDS: f64 = 1.2;

/// Entry of an agent in the list of the leading master.
pub(super) struct Registration {
    entry: Json,
    /// True if the master accepted the agent after the last start of the agent.
    is_current: bool,
    /// True if the registration is so new that it would also count for an agent that restarted now.
    pub(super) is_recent: bool,
}

/// Drain status of a Mesos agent, as reported by the leading master.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum DrainStatus {
    Active,
    Deactivated,
    Draining,
    Drained,
}

impl Registration {
    /// Asks the leader for the agent. Returns `None` if the agent has not registered with this leader.
    pub(super) fn read(leader: &Client<'_>, agent: &AgentState) -> Result<Option<Self>> {
        if agent.id.is_empty() {
            return Ok(None);
        }
        // The clocks of the hosts may differ, so convert the start of the agent to the clock of the master. That clock
        // is read first and rounded down, so the result is never too late.
        let master_time = leader.ask_for_leader()?.time;
        let now = unix_time().as_secs_f64();
        let start = master_time.map_or(agent.start_time, |time| time - (now - agent.start_time));
        let list = leader.get_json(&format!("/master/slaves?slave_id={}", agent.id))?;
        let entry = array_items(&list["slaves"])
            .iter()
            .find(|entry| entry["id"] == agent.id);
        Ok(entry.map(|entry| {
            let is_after_start = |field| entry[field].as_f64().is_some_and(|time| time >= start);
            Self {
                is_current: is_after_start("registered_time") || is_after_start("reregistered_time"),
                is_recent: ["registered_time", "reregistered_time"].into_iter().any(|field| {
                    let times = master_time.zip(entry[field].as_f64());
                    times.is_some_and(|(now, registered)| now - registered < CLOCK_RESOLUTION_SECONDS)
                }),
                entry: entry.clone(),
            }
        }))
    }

    /// Returns whether the master has accepted the running agent and is connected to it. The master also reports a
    /// deactivated agent as inactive, so the connection of such an agent is unknown.
    pub(super) fn is_connected(&self) -> bool {
        self.is_current && (self.entry["active"] != false || self.drain_status() != DrainStatus::Active)
    }

    pub(super) fn drain_status(&self) -> DrainStatus {
        match self.entry["drain_info"]["state"].as_str() {
            Some("DRAINED") => DrainStatus::Drained,
            Some(_) => DrainStatus::Draining,
            None if self.entry["deactivated"] == true => DrainStatus::Deactivated,
            None => DrainStatus::Active,
        }
    }
}

/// Text for an agent that the leading master has not accepted.
pub(super) const NOT_ACCEPTED: &str = "not accepted (the log of the leading master gives the reason)";

pub(super) fn array_items(list: &Json) -> &[Json] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(crate) fn unix_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}
