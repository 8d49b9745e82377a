//! Roles for ZooKeeper, Mesos, Marathon, Chronos, HAProxy and Docker.
//!
//! A [`mesos::Mesos`] value holds the settings that masters and agents share, and creates their roles. A layout type,
//! such as [`mesos::MesosLayout`], describes the paths that a package uses. A [`Source`] installs the software from
//! packages or an archive. Roles add no package repository by default. The typed [`flags`] are validated against the
//! version of the program. `apply` updates running daemons in a [`RollingUpdate`](crate::RollingUpdate). The module
//! [`lints`] finds common mistakes in Mesos clusters.

pub mod chronos;
mod common;
pub mod docker;
pub mod flags;
mod framework;
pub mod haproxy;
mod java;
pub mod lints;
pub mod marathon;
pub mod mesos;
mod pins;
mod source;
mod updates;
mod version;
pub mod zookeeper;

pub use source::{Installed, Repository, Source};
pub use version::{Version, VersionError};
