//! The commands of the command line, one per file. Most of them need a [`Session`](super::session::Session), which
//! holds the compiled definition.

mod apply;
mod check;
mod deploy;
mod explain;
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
pub(super) use facts::facts;
pub(super) use fetch::fetch;
pub(super) use forget::forget;
pub(super) use graph::graph;
pub(super) use lab::{LabCommand, lab};
pub(super) use lints::lints;
pub(super) use list::{list, list_attributes};
pub(super) use machines::{LaunchArguments, TerminateArguments, launch, terminate};
pub(super) use mirror::{MirrorCommand, mirror};
pub(super) use plan::plan;
pub(super) use render::render;
pub(super) use run::run;
pub(super) use show::show;
pub(super) use trust::trust;
