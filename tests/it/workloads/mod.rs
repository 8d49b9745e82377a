//! Tests apps of Marathon and jobs of Chronos, and their deployment.

mod adopted_apps;
mod app_edits;
mod apps;
mod chronos;
pub(crate) mod deploy;
mod deploy_removals;
mod fake_chronos;
pub(crate) mod fake_marathon;
mod job_edits;
pub(crate) mod rules;
