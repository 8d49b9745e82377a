//! The commands of the command line, one per file. Most of them need a [`Session`](super::session::Session), which
//! holds the compiled definition.

mod apply;
mod check;
mod deploy;
mod explain;
mod explain_value;
mod facts;
mod fetch;
mod forget;
mod graph;
mod lab;
mod lints;
mod list;
mod machines;
mod mirror;
mod plan;
mod render;
mod run;
mod show;
mod trust;

pub(super) use apply::apply;
pub(super) use check::{check, print_compile_errors};
pub(super) use deploy::deploy;
pub(super) use explain::{explain, explain_attribute};
pub(super) use facts::show_facts;
pub(super) use fetch::fetch;
pub(super) use forget::forget;
pub(super) use graph::print_graphs;
pub(super) use lab::{LabCommand, run_lab_command};
pub(super) use lints::show_lints;
pub(super) use list::{list, list_attributes};
pub(super) use machines::{LaunchArguments, TerminateArguments, launch, terminate};
pub(super) use mirror::{MirrorCommand, run_mirror_command};
pub(super) use plan::run_read_only_command;
pub(super) use render::render;
pub(super) use run::run;
pub(super) use show::show;
pub(super) use trust::trust;
