//! Mesos masters and agents, with their ZooKeeper URLs, resources, attributes, credentials, ACLs and TLS settings.

mod acls;
mod agent;
mod attribute;
mod cluster;
pub(super) mod clusterd;
mod control;
mod credentials;
mod daemon;
mod flag_values;
mod layout;
pub(super) mod lints;
mod master;
mod membership;
mod tls;
mod tls_variables;
mod urls;

pub use crate::kinds::mesos_agent::{
    AgentDescription, AgentResource, Attributes, Change, DiskSource, GrammarError, Resources, RoleName, Scalar,
    Subject, Value, Verdict, reconfiguration,
};
pub use acls::{AclAction, Acls, Entities};
pub use agent::{AgentAddress, MesosAgent, MesosAgentAt};
pub use attribute::{HostAttribute, IntoAttribute};
pub use cluster::{Mesos, MesosMasterAt};
pub use control::MesosControl;
pub use credentials::{Credential, Credentials};
pub use layout::{Init, MesosLayout};
pub use master::MesosMaster;
pub use tls::{HostnameValidation, Tls, TlsVersion};
pub use urls::{MasterUrl, ZkAuth, ZkUrl};

pub(in crate::roles) use agent::RetiredAgent;
pub(super) use cluster::invalid_value;
pub(in crate::roles) use daemon::Daemon;
pub(in crate::roles) use tls_variables::{TlsVariableSupport, tls_variable_support};
