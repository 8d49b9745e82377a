//! Drains the Mesos agent on this host before a rolling update changes the host, and reactivates the agent afterwards.
//!
//! Before a run starts a drain, it records the drain in a journal file on the host. If the run is interrupted, a later
//! run reads the journal and reactivates the agent. A run ends only drains that are in the journal, so it never ends a
//! drain or maintenance window that an operator started.

use super::daemon_api::{Client, DaemonApi, Metrics};
use crate::model::{Check, Converge, Diff, Error, FileWrite, ReadSystem, Result, Step, System, SystemError};
use crate::words::{AbsPath, HumanDuration};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::time::{Duration, Instant, SystemTime, UNIX_EPOCH};

const JOURNAL_PATH: &str = "/var/lib/mesos-iac-mesos-drain.json";
const JOURNAL_FORMAT: u32 = 1;
const OPERATOR_API_PATH: &str = "/master/api/v1";
const SCHEDULE_ENDPOINT: &str = "/master/maintenance/schedule";

/// Extra time to wait for a drain after the tasks' grace period has expired. Mesos frameworks need this time to
/// acknowledge that their tasks have ended.
const ACKNOWLEDGEMENT_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum time to wait for the Mesos agent to register with a newly elected master.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(60);

/// Time allowed for updating a drained host. A Mesos maintenance window covers the tasks' grace period plus this time.
const MAINTENANCE_DURATION: Duration = Duration::from_secs(3600);

/// Minimum delay between writing the maintenance schedule and reading it back to verify the change.
const SCHEDULE_READ_BACK_DELAY: Duration = Duration::from_millis(250);
const MAX_SCHEDULE_EDIT_ATTEMPTS: u32 = 20;

/// Resource that performs one phase of draining the local Mesos agent.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.mesos-drain", key = phase)]
pub(crate) struct MesosDrain {
    pub(crate) phase: DrainPhase,
    pub(crate) agent: DaemonApi,
    /// Connection settings of all Mesos masters in the definition.
    pub(crate) masters: Vec<DaemonApi>,
    /// Port on which to contact the leading master. The leader's host name is read from the agent's state.
    pub(crate) master_port: u16,
    /// `true` if the Mesos version in the definition supports the API call `DRAIN_AGENT`. During an upgrade, the
    /// running agent may be older and not support the call yet.
    pub(crate) has_drain_call: bool,
    pub(crate) grace_period: HumanDuration,
}

/// Phases of a drain, in execution order. The host is updated between `AwaitTasks` and `AwaitMaster`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum DrainPhase {
    /// Waits until the agent is registered with the leading master. The run updates the masters just before the drain,
    /// which often causes a leader election. The agent then needs time to register with the new leader.
    AwaitLeader,
    Start,
    AwaitTasks,
    /// Waits until the master reports the drain as complete. Until then, the master refuses to reactivate the agent.
    AwaitMaster,
    End,
}

impl fmt::Display for DrainPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::AwaitLeader => "wait for leader",
            Self::Start => "start",
            Self::AwaitTasks => "wait for tasks",
            Self::AwaitMaster => "wait for master",
            Self::End => "end",
        })
    }
}

/// Record of a drain that a run has started on this host and not yet ended.
#[derive(Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct Journal {
    format: u32,
    /// ID of the Mesos agent, if it was drained with the API call `DRAIN_AGENT`.
    agent_id: Option<String>,
    /// Machine that the drain added to the Mesos maintenance schedule, and the start of its window in Unix seconds.
    /// `None` if the drain does not use the schedule.
    window: Option<(MachineId, u64)>,
}

impl Journal {
    fn read(system: &dyn ReadSystem) -> Result<Option<Self>> {
        let Some(bytes) = system.read(&AbsPath::new(JOURNAL_PATH)?)? else {
            return Ok(None);
        };
        match serde_json::from_slice::<Self>(&bytes) {
            Ok(journal) if journal.format == JOURNAL_FORMAT => Ok(Some(journal)),
            _ => Err(Error::message(format!(
                "invalid journal {JOURNAL_PATH}: expected JSON of format {JOURNAL_FORMAT}; reactivate the Mesos agent \
                 manually, and delete the file"
            ))),
        }
    }

    fn update(system: &dyn System, change: impl FnOnce(&mut Self)) -> Result<()> {
        let mut journal = Self::read(system)?.unwrap_or_default();
        journal.format = JOURNAL_FORMAT;
        change(&mut journal);
        let text = json!(journal).to_string();
        system.write_file(&AbsPath::new(JOURNAL_PATH)?, &FileWrite::new(text.as_bytes()))?;
        Ok(system.sync()?)
    }
}

/// Identity of a host in the Mesos maintenance schedule.
#[derive(Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct MachineId {
    hostname: String,
    ip: String,
}

impl MachineId {
    fn matches(&self, id: &Json) -> bool {
        let hostname = id["hostname"].as_str().unwrap_or_default();
        hostname.eq_ignore_ascii_case(&self.hostname) && id["ip"] == self.ip
    }

    fn is_in_window(&self, window: &Json) -> bool {
        array_items(&window["machine_ids"]).iter().any(|id| self.matches(id))
    }
}

/// Fields of a Mesos agent's `/state` response that a drain needs.
#[derive(Deserialize)]
struct AgentState {
    id: String,
    /// Process name and network address of the agent, such as `slave(1)@10.0.0.1:5051`.
    pid: String,
    hostname: String,
    master_hostname: Option<String>,
    #[serde(default)]
    capabilities: Vec<String>,
    frameworks: Vec<Json>,
}

impl AgentState {
    fn machine_id(&self) -> MachineId {
        let address = self.pid.rsplit('@').next().unwrap_or_default();
        MachineId {
            hostname: self.hostname.clone(),
            ip: address.rsplit_once(':').map_or(address, |(ip, _)| ip).to_owned(),
        }
    }

    fn task_count(&self) -> usize {
        let executors = self
            .frameworks
            .iter()
            .flat_map(|framework| array_items(&framework["executors"]));
        executors
            .map(|executor| array_items(&executor["tasks"]).len() + array_items(&executor["queued_tasks"]).len())
            .sum()
    }
}

/// Drain status of a Mesos agent, as reported by the leading master.
#[derive(Clone, Copy, PartialEq, Eq)]
enum DrainStatus {
    Active,
    Deactivated,
    Draining,
    Drained,
}

impl DrainStatus {
    fn read(leader: &Client<'_>, id: &str) -> Result<Self> {
        let list = leader.get_json(&format!("/master/slaves?slave_id={id}"))?;
        let Some(agent) = array_items(&list["slaves"]).iter().find(|agent| agent["id"] == id) else {
            return Err(Error::message(format!(
                "unknown Mesos agent {id}: the leading master does not list it; apply again when it has registered"
            )));
        };
        Ok(match agent["drain_info"]["state"].as_str() {
            Some("DRAINED") => Self::Drained,
            Some(_) => Self::Draining,
            None if agent["deactivated"] == true => Self::Deactivated,
            None => Self::Active,
        })
    }
}

impl MesosDrain {
    /// Reads the state of the local Mesos agent. Returns `None` if the agent cannot be drained because it is stopped,
    /// unregistered or older than Mesos 0.25. An error in these cases would prevent the run from repairing or upgrading
    /// the agent.
    fn read_drainable_agent(&self, system: &dyn ReadSystem) -> Result<Option<AgentState>> {
        let agent = match self.agent.connect(system) {
            Err(Error::System(SystemError::NotListening(_) | SystemError::Unknowable { .. })) => return Ok(None),
            agent => agent?,
        };
        if !agent.fetch_metrics()?.is_positive(Metrics::AGENT_REGISTERED) {
            return Ok(None);
        }
        let response = agent.get("/state")?;
        if response.status == 404 {
            return Ok(None);
        }
        serde_json::from_value(agent.parse_json_response("/state", &response)?)
            .map_err(|error| Error::message(format!("invalid `/state` of the Mesos agent: {error}")))
    }

    fn require_registered_agent(&self, system: &dyn ReadSystem) -> Result<AgentState> {
        self.read_drainable_agent(system)?
            .ok_or_else(|| Error::message("the Mesos agent is no longer registered; see its log"))
    }

    fn uses_drain_call(&self, agent: &AgentState) -> bool {
        self.has_drain_call && agent.capabilities.iter().any(|name| name == "AGENT_DRAINING")
    }

    /// Connects directly to the leading master. Going through a standby master does not work: the standby redirects to
    /// the leader, and credentials are not forwarded in a redirect to another host.
    fn connect_to_leader<'s>(&self, agent: &AgentState, system: &'s dyn ReadSystem) -> Result<Client<'s>> {
        let named = || {
            let missing = || Error::message("the Mesos agent knows no leading master");
            let host = agent.master_hostname.as_ref().ok_or_else(missing)?;
            let master = DaemonApi::for_host(host, self.master_port, self.agent.login.clone()).connect(system)?;
            master.get_json(SCHEDULE_ENDPOINT).map(|_| master)
        };
        // First try the master that the agent reports as the leader. If that fails, query the metrics of each master to
        // find the leader. The metrics endpoint is rate-limited, so trying it first would slow down a large batch of
        // hosts.
        named().or_else(|error| {
            let mut masters = self.masters.iter().filter_map(|master| master.connect(system).ok());
            masters
                .find(|master| {
                    master
                        .fetch_metrics()
                        .is_ok_and(|metrics| metrics.is_positive(Metrics::MASTER_ELECTED))
                })
                .ok_or_else(|| Error::message(format!("cannot reach the leading master: {error}")))
        })
    }

    fn read_drain_status(&self, agent: &AgentState, system: &dyn ReadSystem) -> Result<DrainStatus> {
        DrainStatus::read(&self.connect_to_leader(agent, system)?, &agent.id)
    }

    fn check_drain_started(&self, system: &dyn ReadSystem) -> Result<Check> {
        let Some(agent) = self.read_drainable_agent(system)? else {
            return Ok(Check::NoChange);
        };
        let mut diff = Diff::new();
        if self.uses_drain_call(&agent) {
            match self.read_drain_status(&agent, system)? {
                DrainStatus::Active => diff.push("agent", "active", "draining"),
                DrainStatus::Deactivated => diff.push("agent", "deactivated", "draining"),
                DrainStatus::Draining | DrainStatus::Drained => {}
            }
        } else {
            let (windows, machine) = (
                read_maintenance_windows(&self.connect_to_leader(&agent, system)?)?,
                agent.machine_id(),
            );
            if !windows.iter().any(|window| machine.is_in_window(window)) {
                diff.push("agent", "active", "scheduled for maintenance");
            }
        }
        Ok(diff.into())
    }

    fn start_drain(&self, system: &dyn System) -> Result<()> {
        let agent = self.require_registered_agent(system)?;
        let leader = self.connect_to_leader(&agent, system)?;
        if !self.uses_drain_call(&agent) {
            return self.add_maintenance_window(&leader, &agent.machine_id(), system);
        }
        if DrainStatus::read(&leader, &agent.id)? == DrainStatus::Active {
            Journal::update(system, |journal| journal.agent_id = Some(agent.id.clone()))?;
        }
        // Send the grace period in the field `seconds`. Mesos rejects a duration string here, and treats a value in the
        // field `nanoseconds` as 0.
        let seconds = self.grace_period.0.as_millis().div_ceil(1000);
        let drain = json!({"agent_id": {"value": agent.id}, "max_grace_period": {"seconds": seconds}});
        leader.post(
            system,
            OPERATOR_API_PATH,
            &json!({"type": "DRAIN_AGENT", "drain_agent": drain}),
        )
    }

    fn add_maintenance_window(&self, leader: &Client<'_>, machine: &MachineId, system: &dyn System) -> Result<()> {
        let start = unix_time().as_secs();
        Journal::update(system, |journal| journal.window = Some((machine.clone(), start)))?;
        let duration = (self.grace_period.0 + MAINTENANCE_DURATION).as_secs();
        let unavailability = json!({"start": to_nanoseconds_json(start), "duration": to_nanoseconds_json(duration)});
        edit_schedule(leader, system, |windows| {
            if !windows.iter().any(|window| machine.is_in_window(window)) {
                windows.push(json!({"machine_ids": [machine], "unavailability": unavailability}));
            }
        })
    }

    fn check_remaining_tasks(&self, system: &dyn ReadSystem) -> Result<Check> {
        let journal = Journal::read(system)?.unwrap_or_default();
        let Some(agent) = self.read_drainable_agent(system)? else {
            return Ok(Check::NoChange);
        };
        let must_wait = match self.uses_drain_call(&agent) {
            // Stop waiting once the agent has no tasks, even if it is not yet DRAINED. The agent may never reach that
            // state: if a framework does not acknowledge the end of a task, the agent stays DRAINING until it is
            // restarted.
            true => agent.task_count() > 0 && self.read_drain_status(&agent, system)? != DrainStatus::Drained,
            // With a maintenance window, wait no longer than the grace period. The window only asks frameworks to move
            // their tasks, and many frameworks ignore the request.
            false => journal.window.is_some_and(|(_, start)| {
                agent.task_count() > 0 && unix_time().saturating_sub(Duration::from_secs(start)) < self.grace_period.0
            }),
        };
        let mut diff = Diff::new();
        if must_wait {
            diff.push("tasks", format!("running tasks: {}", agent.task_count()), "none");
        }
        Ok(diff.into())
    }

    fn check_drain_reported_complete(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if Journal::read(system)?.is_some_and(|journal| journal.agent_id.is_some())
            && self.read_drain_status(&self.require_registered_agent(system)?, system)? == DrainStatus::Draining
        {
            diff.push("agent", "DRAINING", "DRAINED");
        }
        Ok(diff.into())
    }

    fn check_drain_ended(system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if Journal::read(system)?.is_some() {
            diff.push("agent", "drained", "active");
        }
        Ok(diff.into())
    }

    fn end_drain(&self, system: &dyn System) -> Result<()> {
        let journal = Journal::read(system)?.unwrap_or_default();
        let agent = self.require_registered_agent(system)?;
        let leader = self.connect_to_leader(&agent, system)?;
        // Reactivate the agent only if it still has the ID that was drained. An agent that has registered with a new ID
        // is already active.
        if journal.agent_id.as_ref() == Some(&agent.id) && DrainStatus::read(&leader, &agent.id)? != DrainStatus::Active
        {
            let call = json!({"type": "REACTIVATE_AGENT", "reactivate_agent": {"agent_id": {"value": agent.id}}});
            leader.post(system, OPERATOR_API_PATH, &call)?;
        }
        if let Some((machine, start)) = journal.window {
            edit_schedule(&leader, system, |windows| {
                remove_machine_from_window(windows, &machine, start);
            })?;
        }
        Ok(system.remove(&AbsPath::new(JOURNAL_PATH)?)?)
    }
}

impl Converge for MesosDrain {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        match self.phase {
            DrainPhase::AwaitLeader => self
                .check_drain_started(system)
                .map(|_| Check::NoChange)
                .map_err(|error| add_skip_drain_hint(&error)),
            DrainPhase::Start => self
                .check_drain_started(system)
                .map_err(|error| add_skip_drain_hint(&error)),
            DrainPhase::AwaitTasks => self.check_remaining_tasks(system),
            DrainPhase::AwaitMaster => self
                .check_drain_reported_complete(system)
                .map_err(|error| add_manual_end_hint(&error)),
            DrainPhase::End => Self::check_drain_ended(system),
        }
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        match self.phase {
            DrainPhase::Start => self.start_drain(system).map_err(|error| add_skip_drain_hint(&error)),
            DrainPhase::AwaitLeader | DrainPhase::AwaitTasks | DrainPhase::AwaitMaster => Ok(()),
            DrainPhase::End => self.end_drain(system).map_err(|error| add_manual_end_hint(&error)),
        }
    }

    fn step(&self) -> Option<Step> {
        Some(Step::Wait {
            timeout: match self.phase {
                DrainPhase::AwaitLeader => REGISTRATION_TIMEOUT,
                DrainPhase::AwaitTasks | DrainPhase::AwaitMaster => self.grace_period.0 + ACKNOWLEDGEMENT_TIMEOUT,
                DrainPhase::Start | DrainPhase::End => return None,
            },
            interval: Duration::from_millis(500),
        })
    }
}

fn add_skip_drain_hint(error: &Error) -> Error {
    Error::message(format!(
        "{error}; to skip the drain, add `.without_drain()` to the role"
    ))
}

fn add_manual_end_hint(error: &Error) -> Error {
    Error::message(format!(
        "{error}; to end the drain yourself, reactivate the agent in Mesos, and delete {JOURNAL_PATH}"
    ))
}

fn read_maintenance_windows(leader: &Client<'_>) -> Result<Vec<Json>> {
    Ok(array_items(&leader.get_json(SCHEDULE_ENDPOINT)?["windows"]).to_vec())
}

/// Removes the machine from the maintenance window that the drain scheduled, which is identified by its `start` time.
/// Other windows stay unchanged, because an operator may have created them.
fn remove_machine_from_window(windows: &mut Vec<Json>, machine: &MachineId, start: u64) {
    windows.retain_mut(|window| {
        let is_own = window["unavailability"]["start"] == to_nanoseconds_json(start);
        let machines = window.get_mut("machine_ids").and_then(Json::as_array_mut);
        machines.filter(|_| is_own).is_none_or(|machines| {
            machines.retain(|id| !machine.matches(id));
            !machines.is_empty()
        })
    });
}

/// Applies an idempotent `edit` to the maintenance schedule. Reads the schedule back afterwards, and retries if the
/// edit was lost.
///
/// The Mesos API only allows replacing the whole schedule, so hosts that drain at the same time may overwrite each
/// other's edits. After writing, each host therefore sleeps until concurrent writes should have finished, plus a random
/// delay. It then checks that its edit is still there.
fn edit_schedule(leader: &Client<'_>, system: &dyn System, edit: impl Fn(&mut Vec<Json>)) -> Result<()> {
    for attempt in 1..=MAX_SCHEDULE_EDIT_ATTEMPTS {
        let started = Instant::now();
        let current = read_maintenance_windows(leader)?;
        let mut edited = current.clone();
        edit(&mut edited);
        if edited == current {
            return Ok(());
        }
        leader.post(system, SCHEDULE_ENDPOINT, &json!({"windows": edited}))?;
        let jitter = Duration::from_millis(RandomState::new().hash_one(attempt) % 250) * attempt;
        std::thread::sleep(SCHEDULE_READ_BACK_DELAY + started.elapsed() * 2 + jitter);
    }
    Err(Error::message(format!(
        "cannot change the maintenance schedule: other clients replaced it {MAX_SCHEDULE_EDIT_ATTEMPTS} times; use smaller batches"
    )))
}

fn array_items(list: &Json) -> &[Json] {
    list.as_array().map_or(&[], Vec::as_slice)
}

fn to_nanoseconds_json(seconds: u64) -> Json {
    json!({"nanoseconds": seconds.saturating_mul(1_000_000_000)})
}

fn unix_time() -> Duration {
    SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default()
}
