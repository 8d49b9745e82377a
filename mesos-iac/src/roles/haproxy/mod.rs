//! The role for HAProxy, which acts as the load balancer for Marathon's apps.
//!
//! ```
//! use mesos_iac::prelude::*;
//! use mesos_iac::roles::haproxy::HaProxy;
//! use std::time::Duration;
//!
//! # fn main() -> Result<()> {
//! let cluster = Cluster::new("lab")
//!     // Each app has a host name on port 80 of the masters: `www.example.com`.
//!     .hosts(hosts("master-[1-3]").role(HaProxy::new().by_host_name("example.com").marathons(["10.0.0.1:8080"])))
//!     // Each service port of an app, from 80 on, is a port of the agents.
//!     .hosts(hosts("agent-[1-5]").role(
//!         HaProxy::new().lowest_port(80).every(Duration::from_secs(30)).marathons(["10.0.0.1:8080"]),
//!     ))
//!     .build()?;
//! let compiled = cluster.compile()?;
//! assert!(compiled.host("agent-5").is_some_and(|host| host.catalog.has::<Package>("haproxy")));
//! # Ok(())
//! # }
//! ```
//!
//! # Ownership of files
//!
//! The role manages HAProxy itself: its package, `/etc/haproxy/haproxy.cfg` and its service. The bridge
//! ([`crate::bridge`]) writes the configuration for the apps to `/etc/haproxy/marathon/marathon.cfg`. HAProxy loads
//! both files. The role and the bridge never change each other's files, so a second `apply` changes nothing, even if
//! the apps in Marathon have changed.
//!
//! # The bridge
//!
//! The bridge logs in to each Marathon with the credentials of that Marathon's role ([`Marathon::credentials`]), or
//! else with [`HaProxy::credentials`]. The credentials are stored in `/etc/mesos-iac/haproxy-bridge.credentials`, which
//! only root can read. Each further set of credentials gets its own file, with a number appended to the name. The
//! bridge sends credentials only to the Marathon to which they belong.
//!
//! [`Marathon::credentials`]: crate::roles::marathon::Marathon::credentials
//!
//! A systemd timer runs the bridge, by default every ten seconds. The bridge is a command of the mesos-iac agent, which
//! the role installs on the host. The journal (`journalctl -u mesos-iac-haproxy-bridge`) shows changes, errors, and
//! apps that cannot be served. For exit statuses see
//! [`BridgeError::exit_status`](crate::bridge::BridgeError::exit_status).

mod marathons;
mod packaging;
mod role;

pub(in crate::roles) use role::BRIDGE_CONFIG;
pub use role::HaProxy;
