//! Imports Stacki's CSV tables, which are the input files of `stack load hostfile` and `stack load attrfile`.

mod attributes;
mod csv;
mod hosts;

pub use attributes::{AttributeRow, AttributeTable};
pub use hosts::{HostTable, TableHost};

use super::source::Source;
use crate::model::Problems;
use std::path::Path;

/// Parses a host table from `text`. Errors and warnings show `name` as the file name.
///
/// # Errors
/// The table is invalid or has no hosts.
pub fn hosts(name: &str, text: &str) -> Result<HostTable, Problems> {
    Ok(HostTable::parse(&Source::new(name, text)?)?)
}

/// Reads a host table from a file.
///
/// # Errors
/// The file is unreadable, or the table is invalid or has no hosts.
pub fn read_hosts(path: impl AsRef<Path>) -> Result<HostTable, Problems> {
    Ok(HostTable::parse(&Source::read(path.as_ref())?)?)
}

/// Parses an attribute table from `text`. Errors and warnings show `name` as the file name.
///
/// # Errors
/// The table is invalid or has no rows.
pub fn attributes(name: &str, text: &str) -> Result<AttributeTable, Problems> {
    Ok(AttributeTable::parse(&Source::new(name, text)?)?)
}

/// Reads an attribute table from a file.
///
/// # Errors
/// The file is unreadable, or the table is invalid or has no rows.
pub fn read_attributes(path: impl AsRef<Path>) -> Result<AttributeTable, Problems> {
    Ok(AttributeTable::parse(&Source::read(path.as_ref())?)?)
}
