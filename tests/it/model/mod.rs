//! Tests the parts of a definition: attributes, hosts, roles and observed values.

mod attributes;
pub(crate) mod composition;
mod custom_kinds;
mod definition;
mod endpoints;
mod pools;
pub(crate) mod reuse;
mod selection;
mod templates;
mod values;
