//! Roles for ordinary servers of the Debian and Red Hat families.
//!
//! | role | purpose | settings |
//! |---|---|---|
//! | [`Account`] | a user with SSH keys and `sudo` | one instance per user |
//! | [`SshHardening`] | logins only with keys | [`SshSettings`] |
//! | [`TimeSync`], [`TimeServer`] | chrony | [`TimeSettings`] |
//! | [`SecurityUpdates`] | daily installation of security updates | [`UpdateSettings`] |
//! | [`Site`], [`Nginx`] | static files, redirects, proxies and PHP, with certificates | one instance per site; [`NginxSettings`], [`AcmeSettings`] |
//! | [`PhpPool`] | PHP-FPM | one instance per pool; [`PhpSettings`] |
//! | [`Database`], [`Postgres`] | PostgreSQL | one instance per database; [`PostgresSettings`] |
//! | [`MariaDatabase`], [`MariaDb`] | MariaDB | one instance per database; [`MariaDbSettings`] |
//! | [`Redis`] | Redis with a password | [`RedisSettings`] |
//! | [`DockerHost`] | Docker behind the firewall | [`DockerHostSettings`] |
//! | [`App`] | a program as a systemd service | one instance per app |
//! | [`NodeExporter`], [`Prometheus`] | monitoring | [`NodeExporterSettings`], [`PrometheusSettings`] |
//! | [`Alertmanager`] | alerts by mail or webhook | [`AlertSettings`] |
//! | [`Backups`] | encrypted backups that leave the host | [`BackupSettings`] |
//! | [`Firewall`] | blocks all ports that no role exposes | [`FirewallSettings`] |
//! | [`Fail2ban`] | bans addresses whose logins fail | [`Fail2banSettings`] |
//! | [`StrictHardening`] | the strict level of hardening | [`StrictSettings`] |
//!
//! The roles find each other through the endpoints [`Port`], [`Client`], [`Exporter`], [`Saved`], [`Alert`] and
//! [`Metrics`]. Other roles can expose these endpoints too. Hosts must declare their operating system.
//!
//! ```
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
mod acme;
mod alertmanager;
mod alerts;
mod app;
mod backups;
mod checks;
mod database;
mod docker;
mod endpoints;
mod environment;
mod fail2ban;
mod firewall;
mod hardening;
mod host;
mod logins;
mod mariadb;
mod metrics;
mod nginx;
mod nginx_syntax;
mod node_exporter;
mod php;
mod postgres;
mod prometheus;
mod prometheus_daemon;
mod redis;
mod security_updates;
mod served_files;
mod server_block;
mod site;
mod ssh;
mod time;
mod units;
mod uploads;

pub use account::{Account, LEAVER_KEEPS_ACCESS};
pub use acme::AcmeSettings;
pub use alertmanager::{AlertSettings, Alertmanager};
pub use alerts::{Alert, UNHEARD_ALERT};
pub use app::App;
pub use backups::{BackupSettings, Backups, Saved};
pub use checks::REPLACED_DEFAULTS;
pub use database::Database;
pub use docker::{DockerHost, DockerHostSettings};
pub use endpoints::{Client, Exporter, Port, UNKNOWN_SERVICE, addresses_of};
pub use fail2ban::{Fail2ban, Fail2banSettings};
pub use firewall::{Firewall, FirewallSettings, MISSING_FIREWALL, UNEXPOSED_PORT};
pub use hardening::{StrictHardening, StrictSettings};
pub use logins::DatabaseLogin;
pub use mariadb::{MariaDatabase, MariaDb, MariaDbSettings};
pub use metrics::Metrics;
pub use nginx::{Nginx, NginxSettings};
pub use node_exporter::{NodeExporter, NodeExporterSettings};
pub use php::{PhpPool, PhpSettings};
pub use postgres::{Postgres, PostgresSettings};
pub use prometheus::{Prometheus, PrometheusSettings};
pub use redis::{Redis, RedisLogin, RedisSettings};
pub use security_updates::{SecurityUpdates, UpdateSettings};
pub use site::{SITE_MISREAD, Site};
pub use ssh::{SSH_LOCKOUT, SshHardening, SshSettings};
pub use time::{TimeServer, TimeSettings, TimeSync};
