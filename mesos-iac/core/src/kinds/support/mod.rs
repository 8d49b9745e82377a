//! Helpers that several families share.

mod accounts;
mod builder;
mod commands;
mod files;
mod simulated;
mod size;
mod tool;
mod validation;

pub(super) use accounts::*;
pub(super) use builder::*;
pub(super) use commands::*;
pub(super) use files::*;
pub(super) use simulated::*;
pub(super) use size::*;
pub(super) use tool::*;
pub(super) use validation::*;
