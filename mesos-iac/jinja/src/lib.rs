//! The Ansible dialect of mesos-iac's templates. This crate is an internal part of `mesos-iac`, without a stable API.
//!
//! minijinja runs the statements of a template, such as loops, macros and includes. Its expressions differ from
//! Python's: lists cannot change, maps are sorted, and values are spelled and compared in other ways. [`translate`]
//! therefore rewrites each operation as a call of a helper filter, and [`render`] provides these filters.
//!
//! A secret is a text that contains [`MARK`]. The helpers see every operation, and reject those that would inspect it.
//! Some filters give a new secret instead; see [`Mark`].

mod arguments;
mod error;
mod filters;
mod formatting;
mod functions;
mod host_variables;
mod jinja_tests;
mod large_integers;
mod lookups;
mod methods;
mod node;
mod operators;
mod ordered_json;
mod pattern;
mod program;
mod runtime;
mod scope;
mod secrets;
mod spelling;
mod syntax;
mod values;
mod variables;
pub mod yaml;
mod yaml_events;
mod yaml_scalars;

pub use error::{Stop, SyntaxError};
pub use filters::{filter_names, short_name};
pub use host_variables::{FACT_NAMES, is_built_in_variable, is_host_variable};
pub use jinja_tests::jinja_test_names;
pub use lookups::unsupported_lookup;
pub use methods::is_method;
pub use node::{Expression, Node};
pub use ordered_json::{ORDER_FIELD, ORDERED_STRUCT, to_ordered_json, to_sorted_json};
pub use pattern::compile_pattern;
pub use program::Program;
pub use runtime::{Context, CustomFilter, apply_filter, call_method, evaluate, perform_test, render};
pub use scope::{FileLookup, Scope, SharedFilter};
pub use secrets::{Knowledge, Mark, Part, Piece, split_at_marks};
pub use syntax::{Include, Lookup, Options, Translation, Usage, translate};
pub use variables::parse_ordered_json;

/// The character that encloses the placeholder of a secret. It is a Unicode noncharacter, so normal text lacks it.
pub const MARK: char = '\u{10FFFF}';

/// The size limit in bytes for each text in a template, and for the template's total output.
pub const MAX_TEXT_BYTES: usize = 64 << 20;

/// The maximum number of items in a list.
pub const MAX_ITEMS: usize = 1_000_000;

/// Advice for the missing filter `password_hash`. A filter in Rust cannot replace it, because it takes no secret.
pub const PASSWORD_HASH_HINT: &str = "pass the password to `user(…).password(…)`, or store its hash as a secret";
