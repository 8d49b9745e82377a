//! Stops a run from another thread.

use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Instant;

/// A handle to stop a run from another thread. The run stops before the next resource.
#[derive(Debug, Clone, Default)]
pub struct Control(Arc<Mutex<State>>);

#[derive(Debug, Default)]
struct State {
    is_stopped: bool,
    is_disconnected: bool,
    /// Time at which the programs that are still running are terminated.
    deadline: Option<Instant>,
    /// True if the deadline also applies to package managers.
    ends_packages: bool,
    note: Option<String>,
}

impl Control {
    /// Creates a handle with no stop requested.
    #[must_use]
    pub fn new() -> Self {
        Self::default()
    }

    /// Requests a stop.
    pub fn stop(&self) {
        self.lock().is_stopped = true;
    }

    /// Returns whether a stop was requested.
    #[must_use]
    pub fn is_stopped(&self) -> bool {
        self.lock().is_stopped
    }

    /// Requests a stop, and terminates the program that still runs at `deadline`. The earliest deadline counts.
    pub(crate) fn stop_by(&self, deadline: Instant) {
        let mut state = self.lock();
        state.is_stopped = true;
        state.deadline = Some(state.deadline.map_or(deadline, |earlier| earlier.min(deadline)));
    }

    /// Records the loss of the controller, and stops the run as [`Self::stop_by`] does.
    pub(crate) fn disconnect(&self, deadline: Instant) {
        self.stop_by(deadline);
        self.lock().is_disconnected = true;
    }

    pub(crate) fn is_disconnected(&self) -> bool {
        self.lock().is_disconnected
    }

    /// Sets whether the deadline ends a package manager after the loss of the controller.
    pub(crate) fn set_ends_packages(&self, ends_packages: bool) {
        self.lock().ends_packages = ends_packages;
    }

    /// Returns whether a program must end now. A program that starts after the deadline cleans up, so it may finish.
    pub(crate) fn ends_program(&self, started: Instant, is_package_manager: bool) -> bool {
        let state = self.lock();
        let is_due = state
            .deadline
            .is_some_and(|deadline| started <= deadline && deadline <= Instant::now());
        is_due && (state.ends_packages && state.is_disconnected || !is_package_manager)
    }

    /// Leaves a note for the user while the thread of the run is blocked.
    pub(crate) fn leave_note(&self, note: String) {
        self.lock().note = Some(note);
    }

    pub(crate) fn take_note(&self) -> Option<String> {
        self.lock().note.take()
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
