//! Finds and ends the processes of Mesos tasks.
//!
//! Tasks outlive their agent, so that a restarted agent can recover them. If the agent never returns with its ID, the
//! frameworks start replacements while the old processes still run.

use crate::model::{Error, Invocation, ReadSystem, Result, System};
use crate::words::{AbsPath, CommandLine};
use std::collections::BTreeMap;
use std::fmt;
use std::time::{Duration, Instant};

/// Start of the variable in which an agent passes its ID to each executor.
const AGENT_ID_VARIABLE: &[u8] = b"MESOS_SLAVE_ID=";

/// Time between SIGTERM and SIGKILL: the default of the agent's flag `executor_shutdown_grace_period`.
const TERM_TIMEOUT: Duration = Duration::from_secs(5);
const KILL_TIMEOUT: Duration = Duration::from_secs(30);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
const MAX_SHOWN_PROCESSES: usize = 10;

struct Process {
    id: u64,
    parent: u64,
    session: u64,
    /// Start time, which distinguishes the process from a later one with the same ID.
    start: u64,
}

impl Process {
    /// Returns `None` if the process has ended.
    fn read(id: u64, system: &dyn ReadSystem) -> Option<Self> {
        let stat = read_process_file(id, "stat", system)?;
        let stat = String::from_utf8_lossy(&stat);
        // The fields follow the name of the program, which may contain any character.
        let fields: Vec<&str> = stat.rsplit_once(')')?.1.split_whitespace().collect();
        let number = |index: usize| fields.get(index)?.parse().ok();
        let process = Self {
            id,
            parent: number(1)?,
            session: number(3)?,
            start: number(19)?,
        };
        (fields.first() != Some(&"Z")).then_some(process)
    }

    fn has_agent_id(&self, agent_ids: &[String], system: &dyn ReadSystem) -> bool {
        let environment = read_process_file(self.id, "environ", system).unwrap_or_default();
        let variables = environment.split(|byte| *byte == 0);
        let mut values = variables.filter_map(|variable| variable.strip_prefix(AGENT_ID_VARIABLE));
        values.any(|value| agent_ids.iter().any(|id| id.as_bytes() == value))
    }
}

fn read_process_file(id: u64, name: &str, system: &dyn ReadSystem) -> Option<Vec<u8>> {
    system.read(&AbsPath::new(format!("/proc/{id}/{name}")).ok()?).ok()?
}

/// The executors that some agent IDs have on this host, with their descendants and the members of their sessions.
pub(in crate::kinds) struct TaskProcesses {
    agent_ids: Vec<String>,
    /// Start time of each process, by its ID.
    running: BTreeMap<u64, u64>,
}

impl TaskProcesses {
    pub(in crate::kinds) fn find(agent_ids: impl IntoIterator<Item = String>, system: &dyn ReadSystem) -> Result<Self> {
        let mut tasks = Self {
            agent_ids: agent_ids.into_iter().filter(|id| !id.is_empty()).collect(),
            running: BTreeMap::new(),
        };
        if !tasks.agent_ids.is_empty() && !system.is_simulated() {
            tasks.update(system)?;
        }
        Ok(tasks)
    }

    pub(in crate::kinds) fn is_empty(&self) -> bool {
        self.running.is_empty()
    }

    /// Reads the processes again. A process that was found earlier still counts after its executor has ended.
    fn update(&mut self, system: &dyn ReadSystem) -> Result<()> {
        let names = system.list(&AbsPath::new("/proc")?)?.unwrap_or_default();
        let ids = names.iter().filter_map(|name| name.parse().ok()).filter(|id| *id > 1);
        let (mut found, mut others): (Vec<_>, Vec<_>) =
            ids.filter_map(|id| Process::read(id, system)).partition(|process| {
                self.running.get(&process.id) == Some(&process.start) || process.has_agent_id(&self.agent_ids, system)
            });
        self.running.clear();
        while !found.is_empty() {
            self.running
                .extend(found.iter().map(|process| (process.id, process.start)));
            (found, others) = others.into_iter().partition(|process| {
                self.running.contains_key(&process.parent) || self.running.contains_key(&process.session)
            });
        }
        Ok(())
    }

    /// Waits until all processes have ended, or `timeout` has passed.
    pub(in crate::kinds) fn wait(&mut self, timeout: Duration, system: &dyn ReadSystem) -> Result<()> {
        let started = Instant::now();
        while !self.is_empty() && started.elapsed() < timeout {
            std::thread::sleep(POLL_INTERVAL);
            self.update(system)?;
        }
        Ok(())
    }

    /// Ends the processes with SIGTERM, and then with SIGKILL.
    pub(in crate::kinds) fn end(mut self, system: &dyn System) -> Result<()> {
        if self.is_empty() {
            return Ok(());
        }
        // A running agent may keep starting replacements. Following those would never end.
        self.agent_ids.clear();
        self.signal("TERM", system)?;
        self.wait(TERM_TIMEOUT, system)?;
        let started = Instant::now();
        while !self.is_empty() {
            if started.elapsed() > KILL_TIMEOUT {
                return Err(Error::message(format!(
                    "cannot end the tasks of the Mesos agent ({self}), even with SIGKILL; reboot the host, and apply again"
                )));
            }
            self.signal("KILL", system)?;
            self.wait(POLL_INTERVAL, system)?;
        }
        Ok(())
    }

    /// Ignores the exit status of `kill`, which fails if a process has just ended.
    fn signal(&self, signal: &str, system: &dyn System) -> Result<()> {
        let words = ["sh", "-c", r#"kill -s "$0" "$@""#, signal].map(str::to_owned);
        let words = words.into_iter().chain(self.running.keys().map(u64::to_string));
        system.run(&Invocation::new(CommandLine::new(words)?))?;
        Ok(())
    }
}

impl fmt::Display for TaskProcesses {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("process IDs:")?;
        for id in self.running.keys().take(MAX_SHOWN_PROCESSES) {
            write!(f, " {id}")?;
        }
        match self.running.len().saturating_sub(MAX_SHOWN_PROCESSES) {
            0 => Ok(()),
            more => write!(f, " and {more} more"),
        }
    }
}
