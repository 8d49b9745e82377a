//! Compares two versions of a definition without hosts or secrets. The result is the plan for hosts that match the old
//! version.

mod definition;
mod hosts;
mod resources;
mod updates;

pub(crate) use definition::StoredDefinition;
pub(crate) use hosts::{Comparison, compare};
