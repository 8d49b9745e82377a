//! Tests of resource kinds on fake hosts and in sandboxes. They cover invalid input, plans, ordering and conflicts.

mod access;
mod accounts;
mod code;
mod containers;
mod databases;
mod edits;
mod firewalls;
mod http;
mod machine;
mod options;
mod packages;
mod shared_answers;
pub(crate) mod trees;
