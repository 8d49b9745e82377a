//! Values that hosts observe during a run.
//!
//! A definition contains only references. The catalog has one entry per observation, per value of another host and per
//! condition. Once these entries are finished, the host inserts the values into the resources that depend on them.

mod builder;
mod condition;
mod entries;
mod handle;
mod placeholder;
mod reader;
mod readings;
mod types;

pub use builder::{Observation, completed, content_of, existence_of, output_of, success_of};
pub use condition::ObservedCondition;
pub use handle::Observed;
pub use types::{ObservedNumber, ObservedType};

pub(crate) use condition::Expression;
pub(crate) use entries::{Branch, Branches, RemoteValue};
pub(crate) use placeholder::{placeholders, placeholders_in_json, with_sample_values};
pub(crate) use reader::ValueReader;
pub(crate) use readings::{Readings, Resolution, Unavailable};
