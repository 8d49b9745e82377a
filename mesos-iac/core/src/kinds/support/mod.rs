//! Helpers that several families share.

mod accounts;
mod builder;
mod commands;
mod files;
mod reasons_to_keep;
mod simulated;
mod size;
mod tool;
mod validation;

pub(super) use accounts::*;
pub(super) use builder::*;
pub(super) use commands::*;
pub(super) use files::*;
pub(crate) use reasons_to_keep::{is_package_maintenance, reason_to_keep, reason_to_keep_needed_orphan};
pub(super) use simulated::*;
pub(super) use size::*;
pub(super) use tool::*;
pub(super) use validation::*;
