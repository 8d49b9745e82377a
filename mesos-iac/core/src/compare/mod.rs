//! Compares two versions of a definition without hosts or secrets. The result is the plan for hosts that match the old
//! version.
//!
//! The result may overstate, but must not understate. `differences` finds every difference in the serialized
//! declarations, and `consequences` assumes the worst of each one unless a listed rule explains it.

mod consequences;
mod definition;
mod differences;
mod hosts;
mod resources;
mod secret_files;
mod similar;
mod updates;

pub(crate) use definition::StoredDefinition;
pub(crate) use hosts::{Comparison, compare};
pub(crate) use similar::shorten_new_hosts;
