//! Errors and findings, with the places that they refer to.

mod error;
mod lint;
mod panicked;
mod problem;
mod suggestion;
pub(crate) mod warnings;

pub use error::{Consequence, Error, Result};
pub use lint::{Allowance, Finding, Level, Lint};
pub(crate) use panicked::catch_panic;
pub use problem::{Code, Place, Problem, Problems};
pub(crate) use suggestion::closest_name;
pub use suggestion::nearest;
