//! Command line of cluster programs. [`main`] is its entry point.

mod agent_cache;
mod agents;
mod args;
mod built_agents;
mod cargo_project;
mod checkout;
mod commands;
mod completions;
mod confirm_time;
mod connection;
mod continuation;
mod environment;
mod error;
pub mod exit_code;
mod first_run;
mod fresh_hosts;
mod help;
mod history_source;
mod hooks;
pub(crate) mod host_import;
mod host_run;
mod in_lab;
mod inputs_file;
#[cfg(feature = "testing")]
mod lab_test;
mod limited_compile;
mod linked_agent;
mod login_tests;
mod main_fn;
mod metrics_file;
mod old_tree;
mod only;
mod other_tools;
mod own_files;
mod password;
mod plan_file;
mod registered;
mod revision;
mod run_origin;
mod secret_access;
mod selection;
mod session;
mod signals;
mod store_access;
mod store_source;
mod surveys;
mod table;
mod unmerged;
mod windows;

pub use clap;
#[cfg(feature = "testing")]
pub(crate) use lab_test::{LabStep, test_in_lab};
pub use main_fn::{main, main_without_cluster};
pub use registered::{CommandCx, CommandError, CommandOutput, ProgramCommand};
