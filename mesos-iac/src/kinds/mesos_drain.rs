//! Drains the Mesos agent on this host before a rolling update changes the host, and reactivates the agent afterwards.
//!
//! Before a run starts a drain, it records the drain in a journal file on the host. If the run is interrupted, a later
//! run reads the journal and reactivates the agent. A run ends only drains that are in the journal, so it never ends a
//! drain or maintenance window that an operator started.

use super::daemon_api::{Client, DaemonApi};
use super::http_api::redact_and_shorten;
use super::mesos_agent::{MesosAgentIdentity, TaskProcesses, read_stored_id};
use super::mesos_api::{AgentState, DrainStatus, Masters, NOT_ACCEPTED, Registration, array_items, unix_time};
use crate::model::{Check, Converge, Diff, Error, FileWrite, ReadSystem, Result, Step, System};
use crate::words::{AbsPath, HumanDuration};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::time::{Duration, Instant};

const JOURNAL_PATH: &str = "/var/lib/mesos-iac-mesos-drain.json";
const JOURNAL_FORMAT: u32 = 1;
const OPERATOR_API_PATH: &str = "/master/api/v1";
const SCHEDULE_ENDPOINT: &str = "/master/maintenance/schedule";

/// Extra time to wait for a drain after the tasks' grace period has expired. Mesos frameworks need this time to
/// acknowledge that their tasks have ended.
const ACKNOWLEDGEMENT_TIMEOUT: Duration = Duration::from_secs(60);

/// Maximum time to wait for the Mesos agent to register with a newly elected master.
const REGISTRATION_TIMEOUT: Duration = Duration::from_secs(45);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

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
    pub(crate) masters: Masters,
    /// `true` if the Mesos version in the definition supports the API call `DRAIN_AGENT`. During an upgrade, the
    /// running agent may be older and not support the call yet.
    pub(crate) has_drain_call: bool,
    pub(crate) grace_period: HumanDuration,
    pub(crate) work_dir: AbsPath,
}

/// Phases of a drain, in execution order. The host is updated between `AwaitTasks` and `EndLostTasks`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum DrainPhase {
    /// Waits until the agent is registered with the leading master. The run updates the masters just before the drain,
    /// which often causes a leader election. The agent then needs time to register with the new leader.
    AwaitLeader,
    Start,
    AwaitTasks,
    /// Ends the tasks that the agent accepted between the removal of its old ID and its restart.
    EndLostTasks,
    /// Waits until the frameworks have acknowledged the end of their tasks. Until then, the master refuses to reactivate the agent.
    AwaitMaster,
    End,
    /// Waits until the master can use the agent again.
    AwaitActive,
    /// Removes a drained agent from the cluster for good. This phase replaces the update and the later phases.
    MarkGone,
    /// Ends the tasks of a retired agent that cannot be marked as gone, after the agent has stopped.
    EndAllTasks,
}

impl fmt::Display for DrainPhase {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::AwaitLeader => "wait for leader",
            Self::Start => "start",
            Self::AwaitTasks => "wait for tasks",
            Self::AwaitMaster => "wait for master",
            Self::End => "end",
            Self::AwaitActive => "wait for activation",
            Self::MarkGone => "mark gone",
            Self::EndLostTasks => "end lost tasks",
            Self::EndAllTasks => "end all tasks",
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
        if journal.agent_id.is_none() && journal.window.is_none() {
            system.remove(&AbsPath::new(JOURNAL_PATH)?)?;
            return Ok(system.sync()?);
        }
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
    fn of(agent: &AgentState) -> Self {
        let address = agent.pid.rsplit('@').next().unwrap_or_default();
        Self {
            hostname: agent.hostname.clone(),
            ip: address.rsplit_once(':').map_or(address, |(ip, _)| ip).to_owned(),
        }
    }

    fn matches(&self, id: &Json) -> bool {
        let hostname = id["hostname"].as_str().unwrap_or_default();
        hostname.eq_ignore_ascii_case(&self.hostname) && id["ip"] == self.ip
    }

    fn is_in_window(&self, window: &Json) -> bool {
        array_items(&window["machine_ids"]).iter().any(|id| self.matches(id))
    }
}

/// The local agent, which the leading master has accepted.
struct AcceptedAgent<'s> {
    state: AgentState,
    leader: Client<'s>,
    status: DrainStatus,
    is_recent: bool,
}

impl MesosDrain {
    fn uses_drain_call(&self, agent: &AgentState) -> bool {
        self.has_drain_call && agent.capabilities.iter().any(|name| name == "AGENT_DRAINING")
    }

    fn connect_to_leader<'s>(&self, agent: &AgentState, system: &'s dyn ReadSystem) -> Result<Client<'s>> {
        self.masters.connect_to_leader(&self.agent, Some(agent), system)
    }

    /// Returns the local agent with the leader and the drain status. Returns `None` if the agent cannot be drained
    /// because it is stopped, not accepted by the leader, or older than Mesos 0.25. An error in these cases would prevent
    /// the run from repairing or upgrading the agent.
    fn find_accepted_agent<'s>(&self, system: &'s dyn ReadSystem) -> Result<Option<AcceptedAgent<'s>>> {
        let Some(state) = AgentState::read_if_running(&self.agent, system)? else {
            return Ok(None);
        };
        let leader = self.connect_to_leader(&state, system)?;
        let registration = Registration::read(&leader, &state)?.filter(Registration::is_connected);
        Ok(registration.map(|registration| AcceptedAgent {
            status: registration.drain_status(),
            is_recent: registration.is_recent,
            state,
            leader,
        }))
    }

    fn require_accepted_agent<'s>(&self, system: &'s dyn ReadSystem) -> Result<AcceptedAgent<'s>> {
        self.find_accepted_agent(system)?
            .ok_or_else(|| Error::message(format!("the Mesos agent is {NOT_ACCEPTED}")))
    }

    /// Gives a running agent time to register with a new leader. An agent that the leader refuses passes after that
    /// time. Also lets a new registration age, so that it cannot pass for the one after the restart.
    fn await_registration(&self, system: &dyn ReadSystem) -> Result<Check> {
        let started = Instant::now();
        while started.elapsed() < REGISTRATION_TIMEOUT
            && self.find_accepted_agent(system)?.is_none_or(|agent| agent.is_recent)
            && AgentState::read_if_running(&self.agent, system)?.is_some()
        {
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(Check::NoChange)
    }

    fn check_drain_started(&self, system: &dyn ReadSystem) -> Result<Check> {
        let Some(agent) = self.find_accepted_agent(system)? else {
            return Ok(Check::NoChange);
        };
        let machine = MachineId::of(&agent.state);
        let windows = read_maintenance_windows(&agent.leader);
        let is_scheduled = windows.map(|windows| windows.iter().any(|window| machine.is_in_window(window)));
        let mut diff = Diff::new();
        match agent.status {
            _ if !self.uses_drain_call(&agent.state) => {
                if !is_scheduled? {
                    diff.push("agent", "active", "scheduled for maintenance");
                }
            }
            // Mesos refuses to drain an agent that is in the maintenance schedule. The call needs no permission to read
            // the schedule, so ignore an error.
            _ if is_scheduled.unwrap_or(false) => {}
            DrainStatus::Active => diff.push("agent", "active", "draining"),
            DrainStatus::Deactivated => diff.push("agent", "deactivated", "draining"),
            DrainStatus::Draining | DrainStatus::Drained => {}
        }
        Ok(diff.into())
    }

    fn drain_call(&self, agent: &AgentState) -> Json {
        // Send the grace period in the field `seconds`. Mesos rejects a duration string here, and treats a value in the
        // field `nanoseconds` as 0.
        let seconds = self.grace_period.0.as_millis().div_ceil(1000);
        let drain = json!({"agent_id": {"value": agent.id}, "max_grace_period": {"seconds": seconds}});
        json!({"type": "DRAIN_AGENT", "drain_agent": drain})
    }

    fn start_drain(&self, system: &dyn System) -> Result<()> {
        let AcceptedAgent {
            state, leader, status, ..
        } = self.require_accepted_agent(system)?;
        if !self.uses_drain_call(&state) {
            return self.add_maintenance_window(&leader, &MachineId::of(&state), system);
        }
        if status == DrainStatus::Active {
            Journal::update(system, |journal| journal.agent_id = Some(state.id.clone()))?;
        }
        // Without an answer, the drain may have started, so the journal stays. After a refusal, the journal would make a
        // later run end a drain that an operator starts.
        let answer = leader.post_unchecked(system, OPERATOR_API_PATH, &self.drain_call(&state))?;
        if answer.status != 200 && status == DrainStatus::Active {
            Journal::update(system, |journal| journal.agent_id = None)?;
        }
        // ACLs can hide the maintenance schedule, so that only this answer reveals the agent's window.
        match answer.status == 400 && String::from_utf8_lossy(&answer.body).contains("maintenance schedule") {
            true => Ok(()),
            false => leader.require_success(OPERATOR_API_PATH, &answer),
        }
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
        let agent = AgentState::read_if_running(&self.agent, system)?;
        let Some(agent) = agent.filter(|agent| agent.task_count() > 0) else {
            return Ok(Check::NoChange);
        };
        let must_wait = match self.uses_drain_call(&agent) {
            true => (self.find_accepted_agent(system)?).is_some_and(|agent| agent.status == DrainStatus::Draining),
            // With a maintenance window, wait no longer than the grace period. The window only asks frameworks to move
            // their tasks, and many frameworks ignore the request.
            false => (journal.window)
                .is_some_and(|(_, start)| unix_time().saturating_sub(Duration::from_secs(start)) < self.grace_period.0),
        };
        let mut diff = Diff::new();
        if must_wait {
            diff.push("tasks", format!("running tasks: {}", agent.task_count()), "none");
        }
        Ok(diff.into())
    }

    /// Checks that no framework holds up the drain. The agent stays DRAINING, even after a restart, until each framework
    /// has acknowledged the end of its tasks.
    fn check_drain_reported_complete(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if Journal::read(system)?.is_some_and(|journal| journal.agent_id.is_some())
            && let agent = self.require_accepted_agent(system)?
            && agent.status == DrainStatus::Draining
            && agent.state.has_frameworks()
        {
            let tasks = agent.state.describe_unacknowledged_tasks();
            let state = match tasks.as_slice() {
                [] => "DRAINING".to_owned(),
                tasks => format!(
                    "DRAINING, because the end of {} is not acknowledged; apply again when the framework runs",
                    redact_and_shorten(&tasks.join(" and "), system)
                ),
            };
            diff.push("agent", state, "DRAINED");
        }
        Ok(diff.into())
    }

    fn check_gone(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if read_stored_id(system, &self.work_dir)?.is_some() || Journal::read(system)?.is_some() {
            diff.push("agent", "registered", "gone");
        }
        Ok(diff.into())
    }

    /// Uses the stored ID, because an agent is often retired when it no longer runs.
    fn mark_gone(&self, system: &dyn System) -> Result<()> {
        if let Some(id) = read_stored_id(system, &self.work_dir)? {
            let agent = AgentState::read_if_running(&self.agent, system)?;
            let leader = self.masters.connect_to_leader(&self.agent, agent.as_ref(), system)?;
            let call = json!({"type": "MARK_AGENT_GONE", "mark_agent_gone": {"agent_id": {"value": id}}});
            let answer = leader.post_unchecked(system, OPERATOR_API_PATH, &call)?;
            // With 404, the masters have already forgotten the agent.
            if answer.status != 404 {
                leader.require_success(OPERATOR_API_PATH, &answer)?;
            }
            // A running agent now ends its tasks itself, and must not be stopped before that.
            let mut tasks = TaskProcesses::find([id], system)?;
            if agent.is_some() {
                tasks.wait(self.grace_period.0, system)?;
            }
            tasks.end(system)?;
            // With its old ID, the agent could never join again.
            system.remove(&self.work_dir.join("meta/slaves/latest")?)?;
        }
        Ok(system.remove(&AbsPath::new(JOURNAL_PATH)?)?)
    }

    fn find_tasks_to_end(&self, system: &dyn ReadSystem) -> Result<TaskProcesses> {
        match self.phase {
            DrainPhase::EndAllTasks => TaskProcesses::find(read_stored_id(system, &self.work_dir)?, system),
            _ => MesosAgentIdentity::find_lost_tasks(system),
        }
    }

    fn check_tasks_ended(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        if !self.find_tasks_to_end(system)?.is_empty() {
            diff.push("tasks", "running", "killed");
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

    /// Repeats the call, which makes the master count the tasks again. Mesos does not do so when a framework leaves
    /// without acknowledging the end of its tasks.
    fn complete_drain(&self, agent: &AgentState, leader: &Client<'_>, system: &dyn System) -> Result<()> {
        leader.post(system, OPERATOR_API_PATH, &self.drain_call(agent))?;
        let started = Instant::now();
        while started.elapsed() < self.grace_period.0 + ACKNOWLEDGEMENT_TIMEOUT
            && self.require_accepted_agent(system)?.status == DrainStatus::Draining
        {
            std::thread::sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    fn end_drain(&self, system: &dyn System) -> Result<()> {
        let journal = Journal::read(system)?.unwrap_or_default();
        let AcceptedAgent {
            state: agent,
            leader,
            status,
            ..
        } = self.require_accepted_agent(system)?;
        // Reactivate the agent only if it still has the ID that was drained. An agent that has registered with a new ID
        // is already active.
        if journal.agent_id.as_ref() == Some(&agent.id) && status != DrainStatus::Active {
            if status == DrainStatus::Draining {
                self.complete_drain(&agent, &leader, system)?;
            }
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
                .await_registration(system)
                .map_err(|error| add_skip_drain_hint(&error)),
            DrainPhase::Start => self
                .check_drain_started(system)
                .map_err(|error| add_skip_drain_hint(&error)),
            DrainPhase::AwaitTasks => self.check_remaining_tasks(system),
            DrainPhase::AwaitMaster => self
                .check_drain_reported_complete(system)
                .map_err(|error| add_manual_end_hint(&error)),
            DrainPhase::End => Self::check_drain_ended(system),
            DrainPhase::AwaitActive if system.is_simulated() => Ok(Check::NoChange),
            DrainPhase::AwaitActive => self.require_accepted_agent(system).map(|_| Check::NoChange),
            DrainPhase::MarkGone => self.check_gone(system),
            DrainPhase::EndLostTasks | DrainPhase::EndAllTasks => self.check_tasks_ended(system),
        }
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        match self.phase {
            DrainPhase::Start => self.start_drain(system).map_err(|error| add_skip_drain_hint(&error)),
            DrainPhase::AwaitLeader | DrainPhase::AwaitTasks | DrainPhase::AwaitMaster | DrainPhase::AwaitActive => {
                Ok(())
            }
            DrainPhase::MarkGone => self.mark_gone(system),
            DrainPhase::EndLostTasks | DrainPhase::EndAllTasks => self.find_tasks_to_end(system)?.end(system),
            DrainPhase::End => self.end_drain(system).map_err(|error| add_manual_end_hint(&error)),
        }
    }

    fn step(&self) -> Option<Step> {
        Some(Step::Wait {
            timeout: match self.phase {
                DrainPhase::AwaitLeader | DrainPhase::AwaitActive => REGISTRATION_TIMEOUT,
                DrainPhase::AwaitTasks | DrainPhase::AwaitMaster => self.grace_period.0 + ACKNOWLEDGEMENT_TIMEOUT,
                DrainPhase::Start
                | DrainPhase::End
                | DrainPhase::MarkGone
                | DrainPhase::EndLostTasks
                | DrainPhase::EndAllTasks => return None,
            },
            interval: POLL_INTERVAL,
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

fn to_nanoseconds_json(seconds: u64) -> Json {
    json!({"nanoseconds": seconds.saturating_mul(1_000_000_000)})
}
