//! Compares the secret that a Mesos agent sends with the one that its masters expect.

use crate::model::{Check, Content, Converge, Diff, Error, ReadSystem, Result, System};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};

/// Read-only check that two sources have the same secret. A lint cannot compare them, because it sees no values.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.mesos-secret", key = principal)]
pub(crate) struct MesosSecret {
    pub(crate) principal: String,
    pub(crate) of_agent: Content,
    pub(crate) of_master: Content,
}

impl Converge for MesosSecret {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        match system.is_simulated() || self.of_agent.reveal(system)? == self.of_master.reveal(system)? {
            true => Ok(Check::NoChange),
            false => Err(Error::message(format!(
                "the masters would refuse the Mesos agents: the principal `{}` has the secret {} on the masters, but \
                 the different secret {} on the agents; give both the same secret",
                self.principal, self.of_master, self.of_agent
            ))),
        }
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}
