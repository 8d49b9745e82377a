//! Types for the description that a Mesos agent sends to the masters when it registers: its attributes, resources, host
//! name and port. This module also determines whether the agent keeps its ID and its tasks when the description
//! changes.

mod attributes;
mod identity;
mod reconfiguration;
mod removal;
mod resources;
mod role_name;
mod stored;
mod tasks;
mod value;

pub(super) use removal::reject_stop_with_tasks;
pub(super) use stored::read_stored_id;
pub(super) use tasks::TaskProcesses;

pub use attributes::Attributes;
#[cfg(feature = "roles")]
pub(crate) use identity::MesosAgentPrecondition;
pub use identity::{MesosAgentIdentity, MesosAgentIdentityBuilder, mesos_agent_identity};
pub use reconfiguration::{AgentDescription, Change, Subject, Verdict, reconfiguration};
pub use resources::{AgentResource, DiskSource, Resources};
pub use role_name::RoleName;
pub use value::{Scalar, Value};

use crate::model::{Code, Error, Problem, Problems};

/// Error for an attribute, resource or role name that Mesos would reject or misread.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{0}")]
pub struct GrammarError(String);

impl GrammarError {
    pub(crate) fn new(message: impl Into<String>) -> Self {
        Self(message.into())
    }
}

impl From<GrammarError> for Error {
    /// Converts the error to a validation problem in the cluster definition.
    fn from(error: GrammarError) -> Self {
        Problems::from(Problem::new(Code::InvalidValue, error.to_string())).into()
    }
}
