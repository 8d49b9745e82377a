use super::catalog::Entry;
use std::time::Duration;

/// The way in which a run handles a resource that describes an action instead of a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// The run repeats `check` until it finds no difference, and never calls `apply`. A check that finds a difference
    /// reports the actual and the expected result as the first change of its diff.
    Wait {
        /// The time after which the resource fails.
        timeout: Duration,
        /// The pause between two checks.
        interval: Duration,
    },
    /// The resource is applied in every run by design, so its check always reports a difference.
    EveryApply {
        /// Set if applying the resource counts as a change.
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
