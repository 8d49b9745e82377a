//! Sets up a store, replaces its keys, and deletes old objects.

mod approvals;
mod clean;
mod init;
mod probe;
mod rotate;
#[cfg(test)]
mod tests;

pub(crate) use approvals::{ApprovalRequest, prepare_approval_rules};
pub(crate) use clean::clean;
pub(crate) use init::{InitRequest, init};
pub(crate) use probe::{host_policy, probe_host_login, refuse_operator_login};
pub(crate) use rotate::{Rotation, rotate_key, rotate_pool, set_approval_rules};
