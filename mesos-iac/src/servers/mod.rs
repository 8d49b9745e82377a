//! Roles for ordinary servers of the Debian and Red Hat families.
//!
//! | role | purpose | settings |
//! |---|---|---|
//! | [`Account`] | a user with SSH keys and `sudo` | one instance per user |
//! | [`SshHardening`] | logins only with keys | [`SshSettings`] |
//! | [`TimeSync`], [`TimeServer`] | chrony | [`TimeSettings`] |
//! | [`SecurityUpdates`] | daily installation of security updates | [`UpdateSettings`] |
//! | [`Site`], [`Nginx`] | static files, redirects and proxies | one instance per site; [`NginxSettings`] |
//! | [`Database`], [`Postgres`] | PostgreSQL with backups | one instance per database; [`PostgresSettings`] |
//! | [`App`] | a program as a systemd service | one instance per app |
//! | [`NodeExporter`], [`Prometheus`] | monitoring | [`NodeExporterSettings`], [`PrometheusSettings`] |
//! | [`Firewall`] | blocks all ports that no role exposes | [`FirewallSettings`] |
//!
//! The roles find each other through the endpoints [`Port`], [`Client`] and [`Exporter`]. Other roles can expose these
//! endpoints too. Hosts must declare their operating system.
//!
//! ```standalone_crate
//! use mesos_iac::prelude::*;
//! use mesos_iac::servers::{App, Firewall, Site};
//!
//! let cluster = Cluster::new("blog")
//!     .role(Firewall)
//!     .hosts(host("web").addr("10.0.0.1").role(Site::new("blog.example").proxy_to("blog")))
//!     .hosts(host("app").addr("10.0.0.2").role(App::new("blog", ["/usr/bin/blog"]).port(8080)))
//!     .hosts_matching("*", |host| host.os(Os::debian("12")))
//!     .build()?;
//! cluster.compile()?;
//! # Ok::<(), Error>(())
//! ```

mod account;
mod app;
mod checks;
mod endpoints;
mod firewall;
mod monitoring;
mod nginx;
mod postgres;
mod security_updates;
mod ssh;
mod time;

pub use account::Account;
pub use app::App;
pub use endpoints::{Client, Exporter, Port, UNKNOWN_SERVICE, addresses_of};
pub use firewall::{Firewall, FirewallSettings, UNEXPOSED_PORT};
pub use monitoring::{NodeExporter, NodeExporterSettings, Prometheus, PrometheusSettings};
pub use nginx::{Nginx, NginxSettings, Site};
pub use postgres::{Database, DatabaseLogin, Postgres, PostgresSettings};
pub use security_updates::{SecurityUpdates, UpdateSettings};
pub use ssh::{SSH_LOCKOUT, SshHardening, SshSettings};
pub use time::{TimeServer, TimeSettings, TimeSync};
