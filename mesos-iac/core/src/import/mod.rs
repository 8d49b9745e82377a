//! Imports hosts and attributes from the files of other tools: [Ansible inventories](ansible) and [Stacki
//! tables](stacki).
//!
//! Each value is first read as it was written, along with its file and line. A [`Mapping`] then converts the values to
//! the types of their attributes. See `docs/reference/inventories.md` for the manual.

pub mod ansible;
mod convert;
mod data;
pub(crate) mod json;
mod mapping;
mod secret_sources;
mod source;
pub mod stacki;

#[doc(hidden)]
pub use crate::text::decode_text;
#[doc(hidden)]
pub use convert::without_zero_fraction;
pub use data::{Data, Item, Variable};
pub use mapping::Mapping;
#[doc(hidden)]
pub use source::imported_host_name;
