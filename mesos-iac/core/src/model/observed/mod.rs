//! Values that hosts observe during a run.
//!
//! A definition contains only references to these values. A catalog has one entry for each observation, for each value
//! from another host, and for each condition. Once a run has obtained a value, the host inserts it into the resources
//! that depend on it.

mod builder;
mod condition;
mod entries;
mod handle;
mod placeholder;
mod queries;
mod reader;
mod readings;
mod steps;
mod types;

pub use builder::{Observation, completed, content_of, existence_of, output_of, success_of, value_of};
pub use condition::ObservedCondition;
pub use handle::Observed;
pub use queries::{
    gid_of, group_exists, home_of, package_is_installed, paths_in, primary_gid_of, uid_of, unit_exists, unit_is_active,
    user_exists, version_of,
};
pub use types::{JsonDocument, ObservedNumber, ObservedType};

pub(crate) use builder::{BuildsSource, leadership_of};
pub(crate) use condition::Expression;
pub(crate) use entries::{Branch, Branches, RemoteValue};
pub(crate) use placeholder::{find_placeholders, placeholders_in_json, with_sample_values};
#[cfg(feature = "controller")]
pub(crate) use reader::TRY_VALUE_HINT;
pub(crate) use reader::ValueReader;
pub(crate) use readings::{Readings, Resolution, Unavailable};
