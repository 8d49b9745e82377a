//! The bridge from Marathon to HAProxy: generates an HAProxy configuration from the tasks that Marathon reports.
//!
//! A timer on each host runs `mesos-iac-agent haproxy-bridge --config FILE`. A run queries the Marathon servers in
//! order ([`BridgeConfig::marathons`]), and generates a configuration from the first valid response ([`render`]). The
//! run then validates the new configuration with HAProxy, replaces the file atomically and reloads HAProxy. If a step
//! before the replacement fails, the previous configuration stays in place.
//!
//! With `--follow`, the command keeps running, and repeats these steps after each event of Marathon. Only tasks that
//! pass their health and readiness checks get requests; `docs/guide/mesos.md` has the rules.
//!
//! Clients select an app by the port they connect to ([`Routing::Ports`]) or by host name on a single port
//! ([`Routing::HostNames`]).
//!
//! # Host names of apps
//!
//! With [`Routing::HostNames`], the first service port of an app gets a default host name: `www.<domain>` for the app
//! `/www`, and `web.shop.<domain>` for `/shop/web`. The app's label `HAPROXY_0_VHOST` overrides this name. Other
//! service ports have no default name and need a label, such as `HAPROXY_1_VHOST` for the second port. A label can list
//! several names, separated by commas. Names must match exactly: the app `www` never receives requests for `www2`.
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
//! The bridge skips apps with invalid names. It also skips service ports that use UDP, are below the configured
//! minimum, are reserved on the host or are used by another program. The bridge reports what it skips, and reports a
//! conflict if several apps request the same service port or host name. None of these problems affects the remaining
//! apps.
//!
//! # Passwords
//!
//! The bridge reads the user name and password for each Marathon server from the file listed in
//! [`BridgeConfig::credentials`]. The credentials are sent only to the server that they belong to. They never appear in
//! the configuration, in arguments, in messages or in files that the bridge writes.
//!
//! # Empty responses
//!
//! A Marathon server that knows no leader responds with status 503, and the bridge tries the next server. If a server
//! lists no apps, the bridge accepts that response only if the server also reports a leader. Without a leader, Marathon
//! may not have loaded its apps yet. The bridge also rejects a response in which every listed app is invalid.

mod apps;
mod command;
mod config;
mod error;
mod events;
mod fitness;
mod haproxy;
mod holders;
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
pub use labels::{HostNames, parse_labels};
pub use not_served::{NotServed, Skipped};
#[cfg(feature = "roles")]
pub(crate) use options::Options;
pub use options::Timeout;
pub use run::{Done, run};
pub use tasks::{Server, ServerHost, ServicePort, Tasks, parse_tasks};
pub use version::HaProxyVersion;
