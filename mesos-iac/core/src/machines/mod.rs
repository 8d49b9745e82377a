//! Creates and destroys the machines of a cluster, for the commands `launch` and `terminate`.
//!
//! [`Machine`] has the attributes that describe a machine. A [`Provider`] converts the attributes to input files for an
//! external tool, such as Terraform, and runs that tool. The tool keeps its own state and credentials.
//!
//! ```
//! use mesos_iac::machines::{Heat, Machine};
//! use mesos_iac::prelude::*;
//!
//! let cluster = Cluster::new("shop")
//!     .provider(Heat::new())
//!     .set(Machine::IMAGE, "debian-12")
//!     .hosts(hosts("web-[1-3]").set(Machine::CPUS, 2))
//!     .build()?;
//! # Ok::<(), mesos_iac::Error>(())
//! ```

mod attributes;
mod aws;
mod change;
mod error;
mod first_contact;
mod heat;
mod kickstart;
mod lab;
mod network;
mod nocloud;
mod provider;
mod seed;
mod spec;
mod store;
mod terraform;
mod tool;

pub use attributes::Machine;
pub use aws::Aws;
pub use error::MachineError;
pub use heat::Heat;
pub use kickstart::Kickstart;
pub use lab::LabHosts;
pub use network::Network;
pub use nocloud::NoCloud;
pub use provider::{Addresses, Files, Provider, Request};
pub use seed::Seed;
#[doc(no_inline)]
pub use serde_json::json;
pub use spec::MachineSpec;
pub use terraform::{Blocks, Terraform};

pub(crate) use change::{Action, Change};
pub(crate) use first_contact::HostKeyReplacement;
pub(crate) use provider::providers;
pub(crate) use spec::hosts_to_launch;
pub(crate) use store::{ProgramInvocation, Store, with_launched_machines};
