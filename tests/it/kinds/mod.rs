//! Tests of resource kinds on fake hosts and in sandboxes. They cover invalid input, plans, ordering and conflicts.

mod access;
mod accounts;
mod code;
mod containers;
mod databases;
mod edits;
mod exclusive;
mod existing_paths;
mod firewalls;
mod general;
mod http;
mod machine;
mod missing_programs;
mod options;
mod package_marks;
mod packages;
mod shared_answers;
pub(crate) mod steps;
pub(crate) mod trees;
mod units;
mod users;
mod wrong_options;
mod yum_repositories;
