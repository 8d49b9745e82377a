use crate::model::{Layer, Probe, ReadSystem, SystemError};

/// A read-only view of a machine, used for planning. It refuses to run guard commands that aren't marked as read-only.
pub struct PlanningSystem<'a>(pub &'a dyn ReadSystem);

impl Layer for PlanningSystem<'_> {
    fn underlying_system(&self) -> &dyn ReadSystem {
        self.0
    }

    fn check_probe_allowed(&self, probe: &Probe) -> Result<(), SystemError> {
        if probe.read_only {
            return Ok(());
        }
        Err(SystemError::GuardNotRun {
            command: probe.invocation.command.clone(),
        })
    }
}
