//! Apps and groups for Marathon 0.7 to 1.11.
//!
//! [`app`] creates an app, and [`app_group`] creates a group. An app is declared in the same way for every version of
//! Marathon. [`App::render`] returns the app's JSON for a given version, or all reasons why that version would reject
//! the app.

mod app;
mod checks;
mod constraint;
mod container;
mod group;
mod health;
mod needs;
mod patch;
mod placement;
mod port;
mod render;
mod scheduler;
mod stored;
mod upgrade;
mod version;

pub use app::{App, KillSelection, app};
pub use constraint::{Constraint, ConstraintError, Field, Operator};
pub use container::{Container, Network, Volume, docker, mesos_container};
#[cfg(feature = "controller")]
pub(crate) use group::is_within;
pub use group::{AppGroup, app_group};
pub use health::{HealthCheck, HealthProtocol, ReadinessCheck};
pub(crate) use needs::declared_apps;
pub use placement::{Near, Placement, placement};
pub use port::{Port, PortMapping, Protocol};
pub use scheduler::CLUSTER_LABEL;
pub(crate) use scheduler::find_placement_problems;
pub(crate) use upgrade::find_stuck_apps;
