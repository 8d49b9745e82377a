//! Roles for ZooKeeper, Mesos, Marathon, Chronos, HAProxy and Docker.
//!
//! A [`mesos::Mesos`] value holds the settings that masters and agents share, and creates their roles. To set up a
//! role, choose a layout such as [`mesos::MesosLayout`], which describes the paths that a package uses. A [`Source`]
//! selects the packages or the archive to install; by default, no package repository is added. The [`flags`] of each
//! program are typed, and are validated against its version. `apply` updates running daemons in a
//! [`RollingUpdate`](crate::RollingUpdate). The module [`lints`] finds common mistakes in Mesos clusters.

pub mod chronos;
mod common;
pub mod docker;
pub mod flags;
pub(crate) mod framework;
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
