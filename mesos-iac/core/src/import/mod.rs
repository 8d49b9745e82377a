//! Hosts and attributes from the files of other tools: [Ansible inventories](ansible) and [Stacki tables](stacki).
//!
//! The readers keep each value as it was written, with its file and line. A [`Mapping`] then converts the values to the
//! types of their attributes. `docs/inventories.md` is the manual.

pub mod ansible;
mod convert;
mod data;
mod mapping;
mod source;
pub mod stacki;

pub use data::{Data, Item, Variable};
pub use mapping::Mapping;
