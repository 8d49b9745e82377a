//! Helpers that the built-in kinds share, for use in custom kinds.

mod accounts;
mod builder;
mod commands;
mod files;
mod records;
mod simulated;
mod size;
mod tool;
mod validation;

pub(super) use accounts::*;
pub(super) use builder::*;
pub(super) use commands::*;
pub use commands::{query, run};
pub(super) use files::*;
pub use files::{exists, read_text, set_line};
pub(super) use records::*;
pub(super) use simulated::*;
pub(super) use size::*;
pub(super) use tool::*;
pub(super) use validation::*;
