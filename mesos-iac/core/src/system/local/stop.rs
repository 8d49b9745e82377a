//! Lets a stop of the run end waits and programs. An agent serves one run, so the handle is global.

use crate::model::{Control, SystemError};
use std::sync::OnceLock;
use std::time::{Duration, Instant};

/// Interval at which a wait looks for a stop.
pub(super) const POLL_INTERVAL: Duration = Duration::from_millis(200);

static CONTROL: OnceLock<Control> = OnceLock::new();

pub(crate) fn obey_stops(control: &Control) {
    CONTROL.get_or_init(|| control.clone());
}

/// Returns whether a program that started at `started` must be terminated.
pub(super) fn ends_program(started: Instant, is_package_manager: bool) -> bool {
    CONTROL
        .get()
        .is_some_and(|control| control.ends_program(started, is_package_manager))
}

/// A wait for a lock that another program holds.
#[derive(Default)]
pub(super) struct LockWait {
    is_announced: bool,
}

impl LockWait {
    /// Sleeps before the next attempt, and fails if the run is stopped. Tells the user once for whom the run waits.
    pub(super) fn pause(&mut self, holder: &str, time: Duration) -> Result<(), SystemError> {
        let (control, end) = (CONTROL.get().cloned().unwrap_or_default(), Instant::now() + time);
        if !std::mem::replace(&mut self.is_announced, true) {
            control.leave_note(format!("waiting for {holder}, which has locked the packages"));
        }

        while !control.is_stopped() {
            match end.checked_duration_since(Instant::now()) {
                Some(remaining) => std::thread::sleep(remaining.min(POLL_INTERVAL)),
                None => return Ok(()),
            }
        }
        Err(SystemError::Other(format!(
            "the run was stopped while it waited for {holder}"
        )))
    }
}
