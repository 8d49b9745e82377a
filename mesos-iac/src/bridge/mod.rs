//! The bridge from Marathon to HAProxy: generates an HAProxy configuration from the tasks that Marathon reports.
//!
//! A timer on each host runs `mesos-iac-agent haproxy-bridge --config FILE`. A run queries the Marathon servers in
//! order ([`BridgeConfig::marathons`]), renders the first valid response ([`render`]), validates the result with
//! HAProxy, replaces the configuration atomically and reloads HAProxy. If a step before the replacement fails, the
//! previous configuration stays in place.
//!
//! Clients select an app by the port they connect to ([`Routing::Ports`]) or by host name on a single port
//! ([`Routing::HostNames`]).
//!
//! # Host names of apps
//!
//! With [`Routing::HostNames`], the first service port of an app gets a default host name: `www.<domain>` for the app
//! `/www`, and `web.shop.<domain>` for `/shop/web`. The label `HAPROXY_0_VHOST` of the app overrides this name. The
//! other service ports have no default name. `HAPROXY_1_VHOST` sets the host name of the second service port. Separate
//! several names with commas. Names must match exactly: the app `www` never receives requests for `www2`.
//!
//! # Labels of marathon-lb
//!
//! The following labels have the same meaning for the bridge as for marathon-lb. The bridge ignores all other labels.
//!
//! | label | effect |
//! |---|---|
//! | `HAPROXY_<n>_VHOST` | host names of the service port `<n>`, with [`Routing::HostNames`] |
//! | `HAPROXY_<n>_ENABLED` | any value other than `true`, `t`, `yes`, `y` or `1` excludes the service port `<n>` |
//! | `HAPROXY_GROUP`, `HAPROXY_<n>_GROUP` | groups of the app or service port; used only if the role selects groups |
//!
//! # Apps that are not served
//!
//! The bridge skips and reports apps with invalid names, UDP ports, service ports below the minimum, and ports that are
//! reserved on the host or used by another program. If several apps request the same service port or host name, it
//! reports the conflict. All other apps are served.
//!
//! # Passwords
//!
//! The bridge reads the name and password for a Marathon from a file, whose path is in [`BridgeConfig::credentials`].
//! The credentials are sent only to that server. They never appear in the configuration, in arguments, in messages or
//! in files that the bridge writes.
//!
//! # Empty responses
//!
//! A Marathon server that does not know of a leader responds with status 503, and the bridge tries the next server. An
//! empty list of apps is valid only if Marathon also reports a leader. A non-empty list is rejected if all of its apps
//! are invalid.

mod apps;
mod command;
mod config;
mod error;
mod haproxy;
mod labels;
mod marathon;
mod not_served;
mod options;
mod run;
mod state;
mod tasks;
mod version;

pub use config::{BRIDGE_FORMAT, BridgeConfig, Routing};
pub use error::BridgeError;
pub use haproxy::{Rendered, own_host_name, render};
#[cfg(feature = "roles")]
pub(crate) use labels::enables_port;
pub use labels::{HostNames, parse_labels};
pub use not_served::{NotServed, Skipped};
#[cfg(feature = "roles")]
pub(crate) use options::Options;
pub use options::Timeout;
pub use run::{Done, run};
pub use tasks::{Server, ServerHost, ServicePort, Tasks, parse_tasks};
pub use version::HaProxyVersion;
