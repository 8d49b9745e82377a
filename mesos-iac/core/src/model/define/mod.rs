//! The parts of a definition: clusters, hosts, roles, declarations, rolling updates and workloads.

mod cluster;
pub(super) mod connection_settings;
mod context;
pub(super) mod declare;
mod environments;
mod groups;
pub(super) mod host;
mod host_roles;
mod host_view;
pub(crate) mod ignore;
pub(super) mod initial_options;
mod leader_work;
pub(super) mod member_data;
mod peers;
pub(crate) mod pool;
mod provenance;
pub(super) mod role;
pub(crate) mod rolling_update;
mod selection;
pub(crate) mod survey_rules;
pub(crate) mod windows;
pub(crate) mod workload;

#[cfg(feature = "controller")]
pub(crate) use cluster::ImportTarget;
pub use cluster::{Cluster, ClusterBuilder};
#[cfg(feature = "controller")]
pub(crate) use connection_settings::check_address;
pub use context::{Block, Cx, ExposeCx, IncludeCx, RoleInstance};
pub(crate) use declare::RenamedIds;
pub use declare::{
    Add, Declare, Declared, Dependencies, Dependency, Draft, Drafts, Handle, Parts, Reference, Trigger, resource,
};
pub use groups::{RoleReference, Stage, StageDraft, Wait, role};
#[cfg(feature = "lint")]
pub(crate) use host::UnappliedImport;
pub use host::{Host, Hosts, IntoHostPattern, fnmatch, host, hosts};
pub(crate) use host_roles::HostRoles;
pub use host_view::HostView;
pub(crate) use ignore::IgnoreRule;
pub use peers::{AllEnvironments, World};
pub use provenance::{Declaration, DroppedEdge, LeftOut, Provenance, RoleOrigin};
pub use role::{Declares, Endpoint, EndpointInstance, Role, short_role_name};
pub(crate) use role::{instance_of, is_role_named, with_instance};
pub use rolling_update::{HostCheck, MaxUnavailable, RollingUpdate};
#[doc(hidden)]
pub use selection::HostSelection;
#[cfg(feature = "controller")]
pub(crate) use selection::SelectionError;
pub use workload::{
    DeployedWorkload, Deployment, DeploymentCatalog, Scheduled, ScheduledHost, Scheduler, Workload, WorkloadCx,
};
