//! Lints for ZooKeeper, Mesos, Marathon, HAProxy and Docker.
//!
//! Lints check the files and resources that are declared for each host, regardless of the declaring role. Lints ignore
//! values that are only known on the host, such as variables and the output of commands. Lints collect the flags of a
//! daemon from its flag files, `/etc/default`, its unit and the defaults of its package. Lints that depend on a release
//! use the version that the package is pinned to (`package("mesos").version("1.11.0-…")`), or else the version of the
//! role.
//!
//! To suppress a lint whose finding is acceptable, allow the lint and give a reason:
//!
//! ```
//! use mesos_iac::prelude::*;
//! use mesos_iac::roles::lints;
//!
//! let lab = Cluster::new("lab").allow(&lints::TWO_MASTERS, "downtime is acceptable in this lab");
//! ```
//!
//! `docs/lints.md` and the command `lints` describe all lints.

/// Defines a `static` for each lint from its level, name and summary. The lint's help page is read from `pages/NAME.md`.
macro_rules! lints {
    ($($ident:ident = $level:ident $name:literal: $summary:literal;)+) => {
        $(
            #[doc = concat!("`", $name, "`: ", $summary, ".")]
            pub static $ident: crate::model::Lint = crate::model::Lint {
                name: $name,
                level: crate::model::Level::$level,
                summary: $summary,
                page: include_str!(concat!("pages/", $name, ".md")),
            };
        )+
    };
}

mod addresses;
mod agents;
mod apps;
mod attributes;
mod bridge;
mod credentials;
mod docker;
mod ensembles;
mod firewall;
mod flag_files;
mod flags;
mod haproxy;
mod java;
mod marathon;
mod masters;
mod ports;
mod read;
mod repositories;
mod schedulers;
mod shell_variables;
mod units;
mod zk_addresses;
mod zookeeper;

pub use addresses::*;
pub use agents::*;
pub use apps::*;
pub use attributes::*;
pub use bridge::*;
pub use credentials::*;
pub use docker::*;
pub use ensembles::*;
pub use firewall::*;
pub use flag_files::*;
pub use flags::*;
pub use haproxy::*;
pub use java::*;
pub use marathon::*;
pub use masters::*;
pub use ports::*;
pub use repositories::*;
pub use schedulers::*;
pub use shell_variables::*;
pub use units::*;
pub use zk_addresses::*;
pub use zookeeper::*;

// These lints are defined next to the roles that report them.
pub use crate::roles::mesos::lints::{IGNORED_UNIT_SETTING, UNDRAINED_AGENT};
pub use crate::roles::pins::{PIN_WITHOUT_PACKAGES, UNPINNED_VERSION, VERSION_DIFFERS};

use crate::lint::{Finding, Lint, LintHost};
use crate::words::{Location, ResourceId};
use std::collections::BTreeSet;

/// Creates a lint finding for a host. If `id` is given, the finding also names that resource.
fn finding(lint: &'static Lint, host: &LintHost<'_>, id: Option<&ResourceId>, message: impl Into<String>) -> Finding {
    let finding = lint.finding(message).on(host.name());
    match id {
        Some(id) => finding.of(id),
        None => finding,
    }
}

/// Adds the source locations of the hosts' declarations to a finding that concerns several hosts.
fn add_host_locations<'a, 'c: 'a>(finding: Finding, hosts: impl IntoIterator<Item = &'a LintHost<'c>>) -> Finding {
    let locations: BTreeSet<&Location> = hosts.into_iter().map(|host| host.view().declared_at()).collect();
    locations.into_iter().fold(finding, |finding, location| {
        finding.at("hosts declared", location.clone())
    })
}
