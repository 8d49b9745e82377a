//! Refuses to stop or prune a Mesos agent whose role was removed without `.retired()`. Only the role can drain the agent.

use super::{MesosAgentIdentity, TaskProcesses};
use crate::kinds::Service;
use crate::model::hooks::OrphanGuard;
use crate::model::{Catalog, Error, ReadSystem, Result};

const SERVICE_NAMES: [&str; 2] = ["mesos-slave", "mesos-agent"];

mesos_iac_core::__private::inventory::submit! {
    OrphanGuard { kind: "core.mesos-agent-identity", check: reject_pruning }
}

fn is_agent_running(system: &dyn ReadSystem) -> bool {
    let mut units = SERVICE_NAMES
        .iter()
        .filter_map(|name| system.unit(&format!("{name}.service")).ok());
    units.any(|unit| unit.is_running() || unit.active == "auto-restart")
}

fn removal_error(reason: &str) -> Error {
    Error::message(format!(
        "cannot remove the Mesos agent: {reason}; first apply the agent role with `.retired()`, which ends its tasks"
    ))
}

fn reject_running_tasks(id: String, system: &dyn ReadSystem) -> Result<()> {
    let tasks = TaskProcesses::find([id], system)?;
    match tasks.is_empty() {
        true => Ok(()),
        false => Err(removal_error(&format!("its tasks would keep running ({tasks})"))),
    }
}

/// Returns an error if a running agent has tasks. The master role stops the agent of a host without the agent role.
pub(in crate::kinds) fn reject_stop_with_tasks(system: &dyn ReadSystem) -> Result<()> {
    match MesosAgentIdentity::read_current_id(system)? {
        Some(id) if is_agent_running(system) => reject_running_tasks(id, system),
        _ => Ok(()),
    }
}

fn reject_pruning(catalog: &Catalog, system: &dyn ReadSystem) -> Result<()> {
    let Some(id) = MesosAgentIdentity::read_current_id(system)? else {
        return Ok(());
    };
    let is_declared = SERVICE_NAMES.iter().any(|name| catalog.get::<Service>(name).is_some());
    match is_agent_running(system) {
        // Either the agent stays, or this is the plan of a run that retires it first.
        true if is_declared => Ok(()),
        true => Err(removal_error("it is still part of the cluster")),
        false => reject_running_tasks(id, system),
    }
}
