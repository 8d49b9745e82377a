//! The commands of the command line, one per file. Most of them need a [`Session`](super::session::Session), which
//! holds the compiled definition.

mod apply;
mod build_agent;
mod check;
mod deploy;
mod explain;
mod explain_value;
mod facts;
mod fetch;
mod forget;
mod graph;
mod held_secrets;
mod history;
mod lab;
mod lints;
mod list;
mod machines;
mod mirror;
mod plan;
mod reference;
mod render;
mod run;
mod show;
mod trust;

pub(super) use apply::{ApplyArguments, apply};
pub(super) use build_agent::{BuildAgentArguments, build_agent};
pub(super) use check::{CheckArguments, check, print_compile_errors};
pub(super) use deploy::{DeployArguments, deploy};
pub(super) use explain::{ExplainArguments, explain, explain_attribute};
pub(super) use facts::{FactsArguments, show_facts};
pub(super) use fetch::{FetchArguments, fetch};
pub(super) use forget::{ForgetArguments, forget};
pub(super) use graph::{GraphArguments, print_graphs};
pub(super) use held_secrets::{HeldSecretsArguments, list_held_secrets};
pub(super) use history::{HistoryArguments, show_history};
pub(super) use lab::{LabCommand, run_lab_command};
pub(super) use lints::{LintsArguments, show_lints};
pub(super) use list::{ListArguments, ListSubject, list, list_attributes};
pub(super) use machines::{LaunchArguments, TerminateArguments, launch, terminate};
pub(super) use mirror::{MirrorCommand, run_mirror_command};
pub(super) use plan::{PlanArguments, run_read_only_command};
pub(super) use reference::list_kinds;
pub(super) use render::{RenderArguments, render};
pub(super) use run::{RunArguments, run};
pub(super) use show::{ShowArguments, show};
pub(super) use trust::{TrustArguments, trust};
