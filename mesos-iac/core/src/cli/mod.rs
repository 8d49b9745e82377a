//! Command line of cluster programs. [`main`] is its entry point.

mod agent_cache;
mod agents;
mod args;
mod built_agents;
mod cargo_project;
mod commands;
mod completions;
mod connection;
mod continuation;
mod environment;
mod error;
pub mod exit_code;
mod help;
mod history_source;
mod host_run;
mod in_lab;
mod inputs_file;
mod limited_compile;
mod main_fn;
mod metrics_file;
mod only;
mod other_tools;
mod password;
mod plan_file;
mod registered;
mod revision;
mod run_origin;
mod secret_access;
mod selection;
mod session;
mod signals;
mod table;

pub use clap;
pub use main_fn::{main, main_without_cluster};
pub use registered::{CommandCx, CommandError, CommandOutput, ProgramCommand};
