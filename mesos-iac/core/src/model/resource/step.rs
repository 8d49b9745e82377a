use super::catalog::Entry;
use std::time::Duration;

/// Special handling for a resource that describes an action instead of a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// The run repeats `check` until it finds no difference, and never calls `apply`. On a timeout, the error quotes
    /// the first change of the last diff: `from` as the actual result, and `to` as the expected one.
    Wait {
        /// The longest time to wait before the resource fails.
        timeout: Duration,
        /// The pause between two checks.
        interval: Duration,
    },
    /// The resource is applied in every run by design, so its check always reports a difference.
    EveryApply {
        /// True if applying the resource counts as a change.
        is_change: bool,
    },
    /// The controller reboots the host. Only the resource that `reboot()` creates supports this step.
    Reboot,
}

impl Entry {
    pub(crate) fn is_reboot(&self) -> bool {
        self.resource.behavior().step() == Some(Step::Reboot)
    }
}
