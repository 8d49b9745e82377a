//! Lints for ZooKeeper, Mesos, Marathon, HAProxy and Docker.
//!
//! The lints check the files and resources of each host, no matter which role declares them. They ignore values that
//! are only known on the host, such as variables and command output. They collect a daemon's flags from its flag files,
//! `/etc/default`, its unit and its package defaults. If a lint needs a daemon's release, it uses the pinned package
//! version (`package("mesos").version("1.11.0-…")`). Without a pin, it uses the version that was passed to the role.
//!
//! If a finding is acceptable, suppress its lint with `allow` and give a reason:
//!
//! ```
//! use mesos_iac::prelude::*;
//! use mesos_iac::roles::lints;
//!
//! let lab = Cluster::new("lab").allow(&lints::TWO_MASTERS, "downtime is acceptable in this lab");
//! ```
//!
//! All lints are described in `docs/reference/lints.md` and by the `lints` command.

/// Defines a `static` for each lint from its level, name and summary. The lint's help page is read from
/// `pages/NAME.md`.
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
mod admission;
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
mod frameworks;
mod haproxy;
mod java;
mod jobs;
mod marathon;
mod masters;
mod placement;
mod ports;
mod read;
mod repositories;
mod schedulers;
mod shell_variables;
mod units;
mod zk_addresses;
mod zookeeper;
mod zookeeper_values;

pub use addresses::*;
pub use admission::*;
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
pub use frameworks::*;
pub use haproxy::*;
pub use java::*;
pub use jobs::*;
pub use marathon::*;
pub use masters::*;
pub use placement::*;
pub use ports::*;
pub use repositories::*;
pub use schedulers::*;
pub use shell_variables::*;
pub use units::*;
pub use zk_addresses::*;
pub use zookeeper::*;
pub use zookeeper_values::*;

// These lints are defined next to the roles that report them.
pub use crate::roles::chronos::layout::MISSING_START_SCRIPT;
pub use crate::roles::mesos::lints::{IGNORED_UNIT_SETTING, UNCOUNTED_MASTERS, UNDRAINED_AGENT};
pub use crate::roles::pins::{PIN_WITHOUT_PACKAGES, UNPINNED_VERSION, VERSION_DIFFERS};

use crate::lint::{Finding, Lint, LintCx, LintHost};
use crate::words::{Location, ResourceId};
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_core::internal::PackageDirectories;
use std::collections::BTreeSet;

mesos_iac_core::__private::inventory::submit! {
    PackageDirectories {
        packages: &["mesos"],
        directories: &["/etc/mesos-agent", "/etc/mesos-master", "/etc/mesos-slave"],
    }
}

mesos_iac_core::__private::inventory::submit! {
    PackageDirectories {
        packages: &["mesosphere-zookeeper", "zookeeper", "zookeeper-server", "zookeeperd"],
        directories: &["/etc/zookeeper", "/etc/zookeeper/conf", "/var/lib/zookeeper", "/var/log/zookeeper"],
    }
}

mesos_iac_core::__private::inventory::submit! {
    PackageDirectories { packages: &DOCKER_PACKAGES, directories: &["/etc/docker"] }
}

/// Creates a lint finding for a host. If `id` is given, the finding also names that resource.
fn finding(lint: &'static Lint, host: &LintHost<'_>, id: Option<&ResourceId>, message: impl Into<String>) -> Finding {
    let finding = lint.finding(message).on(host.name());
    match id {
        Some(id) => finding.of(id),
        None => finding,
    }
}

/// Adds to a finding the source location at which each host is declared. Use this for findings that concern several
/// hosts.
fn add_host_locations<'a, 'c: 'a>(finding: Finding, hosts: impl IntoIterator<Item = &'a LintHost<'c>>) -> Finding {
    let locations: BTreeSet<&Location> = hosts.into_iter().map(|host| host.view().declared_at()).collect_tree();
    locations.into_iter().fold(finding, |finding, location| {
        finding.at("hosts declared", location.clone())
    })
}

/// Returns whether daemons may have to reach each other over the network.
fn has_several_machines(cx: &LintCx<'_>) -> bool {
    cx.hosts().len() > 1 || cx.hosts().iter().any(|host| host.view().pool_limit() > Some(1))
}
