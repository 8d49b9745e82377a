//! Helpers that several families share.

pub(super) mod builder;
mod reasons_to_keep;
pub(super) mod settings;
pub(super) mod tool;

pub(crate) use reasons_to_keep::{is_package_maintenance, reason_to_keep, reason_to_keep_needed_orphan};
