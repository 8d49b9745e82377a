//! Tests the commands of a cluster program: their arguments, output and errors.

mod agents;
mod bad_input;
mod completions;
mod diff;
mod first_run;
mod guides;
mod history;
mod input_types;
mod inspect;
mod json_fields;
mod limited;
mod macos;
mod many_hosts;
mod mirrors;
mod options;
mod output;
pub(crate) mod progress;
mod pull_guides;
mod report_fleet;
mod reports;
mod sandbox;
mod secrets;
mod terminal;
mod transcript;
mod variables;
mod verdicts;
