//! Ansible's variables: their precedence, the evaluation of their expressions, and their conversion to Rust's types.
//!
//! An import stores the [definitions](Definition), and evaluates nothing. A [`VariableScope`] evaluates an expression
//! when a template or a role reads it, and shares the result between the hosts for which it must be equal.

mod access;
mod definitions;
mod evaluation;
mod files;
mod free_value;
mod inputs;
pub(crate) mod plays;
mod reader;
pub(crate) mod role_uses;
mod scope;

pub use access::Variables;
#[cfg(feature = "controller")]
pub(crate) use definitions::{AnsibleRole, HostClass, Uses, VariableSet};
#[cfg(any(feature = "controller", feature = "lint"))]
pub(crate) use definitions::{Definition, Rank, UNUSED_KEY_NAME, unused_key_problem};
pub(crate) use definitions::{GroupOrder, HostDefinitions};
pub(in crate::model) use evaluation::forget_results;
pub use free_value::FreeValue;
#[cfg(feature = "controller")]
pub(crate) use free_value::Tree;
pub(crate) use reader::Conversion;
#[cfg(feature = "controller")]
pub(crate) use reader::{ConversionError, KeyPath, TextOrigin, parse_boolean_word, without_zero_fraction};
pub(in crate::model) use scope::VariableScope;
