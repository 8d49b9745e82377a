//! The description of a definition that `diff` compares and a snapshot prints.
//!
//! A snapshot must differ whenever `diff` finds a difference. So both read only a [`HostDescription`], and take it apart
//! without `..`. `values` prints two different values as different lines, and `weave` and `host_sets` keep which host
//! has which line. Users store the text, so any change to it needs a new [`FORMAT_LINE`].

mod blocks;
mod host;
mod host_sets;
pub(crate) mod omissions;
mod snapshot;
pub(crate) mod values;
mod weave;

#[cfg(feature = "testing")]
pub(crate) use blocks::{format_retry, format_trigger};
pub(crate) use host::{HostDescription, Link, UpdateDescription, join_texts};
pub use snapshot::format_cluster;
#[cfg(feature = "testing")]
pub(crate) use snapshot::{SnapshotHost, format_hosts};

/// The first line of a snapshot.
pub(crate) const FORMAT_LINE: &str = "snapshot format 2";
