use super::catalog::Entry;
use std::time::Duration;

/// The way in which a run handles a resource that describes an action instead of a state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[non_exhaustive]
pub enum Step {
    /// The run repeats the check until it finds no difference, and never calls `apply`. The first property of a
    /// difference holds the last answer and the expected one.
    Wait {
        /// The time after which the resource fails.
        timeout: Duration,
        /// The pause between two checks.
        interval: Duration,
    },
    /// The resource differs in every run on purpose.
    EveryApply {
        /// Applying the resource counts as a change.
        is_change: bool,
    },
    /// The controller reboots the host. Only the kind of `reboot()` supports this step.
    Reboot,
}

impl Entry {
    pub(crate) fn is_reboot(&self) -> bool {
        self.resource.behavior().step() == Some(Step::Reboot)
    }
}
