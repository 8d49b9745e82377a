//! Types for declaring Marathon apps, Marathon groups and Chronos jobs.
//!
//! Each app, group or job is declared once, and rendered as JSON for the version of Marathon or Chronos that the
//! cluster declares. The `check` command works offline, and finds workloads that the scheduler would reject or that no
//! declared Mesos agent could run.
//!
//! ```
//! use mesos_iac::roles::Version;
//! use mesos_iac::workloads::marathon::{Constraint, HealthCheck, PortMapping, app, docker};
//!
//! let shop = app("/shop/web")
//!     .cpus(0.5)
//!     .mem(256)
//!     .instances(3)
//!     .container(docker("registry.lab/shop:4").bridge().map(PortMapping::new(8080).service_port(10000)))
//!     .constraint(Constraint::unique("hostname"))
//!     .constraint(Constraint::like("rack", "r[12]"))
//!     .health_check(HealthCheck::http("/health").grace_seconds(30))
//!     .env("MODE", "production")
//!     .label("HAPROXY_GROUP", "external");
//!
//! let old = shop.render(Version::new(1, 4, 13)).unwrap();
//! assert_eq!(old["container"]["docker"]["network"], "BRIDGE");
//! let new = shop.render(Version::new(1, 5, 15)).unwrap();
//! assert_eq!(new["networks"][0]["mode"], "container/bridge");
//! ```

mod agent;
mod checks;
pub mod chronos;
mod compile;
mod json;
pub mod marathon;
pub(crate) mod offers;
mod pattern;

pub use agent::AgentView;
pub use pattern::{Match, Pattern, PatternError};
