//! Tests how a definition becomes catalogs.

mod automatic_dependencies;
pub(crate) mod catalogs;
mod conflicts;
mod followers;
mod links;
mod ordering;
