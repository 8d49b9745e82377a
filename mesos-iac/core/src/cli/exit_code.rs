//! Exit codes of a cluster program, listed from best to worst. If several codes apply, the program returns the worst.

use crate::fleet::verdict::HostState;
use std::process::ExitCode;

/// Success. With `--detailed-exitcode`, this code also means that there was nothing to change.
pub const SUCCESS: u8 = 0;

/// Success, with changes: the command changed something, or its plan contains certain or possible changes. Returned
/// only with `--detailed-exitcode`.
pub const CHANGED: u8 = 2;

/// The command is incomplete. Either a rolling update was paused, or manual work remains (for example after a partial
/// import).
pub const INCOMPLETE: u8 = 3;

/// The definition or the command line is invalid. No host was changed.
pub const USAGE: u8 = 1;

/// A host was locked by another run and was not changed.
pub const LOCKED: u8 = 6;

/// A resource, restart, reload or command failed, or a host refused the run.
pub const FAILED: u8 = 4;

/// A host was unreachable, or its connection was lost.
pub const UNREACHABLE: u8 = 5;

/// The run was stopped by a signal. Each host finishes its current resource and then stops.
pub const STOPPED: u8 = 130;

/// Category of the result of a run. The variants are ordered from best to worst.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Grade {
    /// Success without changes.
    #[default]
    Unchanged,
    /// Success, and something changed, will change or may change.
    Changed,
    /// A host was locked by another run.
    Locked,
    /// A resource or command failed.
    Failed,
    /// A host was unreachable.
    Unreachable,
    /// The run was stopped.
    Stopped,
}

impl Grade {
    /// Returns the grade that `status` gives a host.
    pub(super) const fn of_status(state: HostState) -> Self {
        match state {
            HostState::UpToDate => Self::Unchanged,
            HostState::Unknown | HostState::Outdated | HostState::Pending | HostState::Drifted => Self::Changed,
            HostState::Unhealthy | HostState::Failed => Self::Failed,
            HostState::Unreachable => Self::Unreachable,
        }
    }
}

/// Collects the results of a run and keeps the worst.
#[derive(Debug, Clone, Copy, Default)]
pub struct Verdict {
    worst: Grade,
    is_paused: bool,
}

impl Verdict {
    /// Creates a verdict without any results.
    #[must_use]
    pub const fn new() -> Self {
        Self {
            worst: Grade::Unchanged,
            is_paused: false,
        }
    }

    /// Adds a result.
    pub fn add(&mut self, grade: Grade) {
        self.worst = self.worst.max(grade);
    }

    /// Records that a rolling update was paused on request.
    pub(super) const fn mark_paused(&mut self) {
        self.is_paused = true;
    }

    /// Adds the results of another verdict.
    pub fn merge(&mut self, other: Self) {
        self.add(other.worst);
        self.is_paused |= other.is_paused;
    }

    /// Returns the exit code as a number. Returns [`CHANGED`] only if `detailed` is set.
    #[must_use]
    pub const fn status(self, detailed: bool) -> u8 {
        match self.worst {
            Grade::Stopped => STOPPED,
            Grade::Unreachable => UNREACHABLE,
            Grade::Failed => FAILED,
            Grade::Locked => LOCKED,
            _ if self.is_paused => INCOMPLETE,
            Grade::Changed if detailed => CHANGED,
            Grade::Changed | Grade::Unchanged => SUCCESS,
        }
    }

    /// Returns the exit code for the operating system.
    #[must_use]
    pub fn exit(self, detailed: bool) -> ExitCode {
        ExitCode::from(self.status(detailed))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn worst_result_determines_exit_code() {
        let mut verdict = Verdict::new();
        assert_eq!(verdict.status(true), SUCCESS);
        verdict.add(Grade::Changed);
        assert_eq!((verdict.status(true), verdict.status(false)), (CHANGED, SUCCESS));
        verdict.add(Grade::Failed);
        verdict.add(Grade::Locked);
        assert_eq!(verdict.status(true), FAILED);
        verdict.add(Grade::Unreachable);
        assert_eq!(verdict.status(false), UNREACHABLE);
        verdict.add(Grade::Stopped);
        assert_eq!(verdict.status(false), STOPPED);
    }
}
