//! Tests apps of Marathon and jobs of Chronos, and their deployment.

mod adopted_apps;
mod apps;
mod chronos;
pub(crate) mod deploy;
mod deploy_removals;
pub(crate) mod fake_marathon;
pub(crate) mod rules;
