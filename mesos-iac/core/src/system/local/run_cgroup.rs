use crate::model::SystemError;
use std::sync::{Mutex, MutexGuard, PoisonError};

type Result<T> = std::result::Result<T, SystemError>;

/// The cgroup of a run. The cgroup is created just before the run starts its first program, so a run that starts no
/// programs has no cgroup.
#[derive(Debug, Default)]
pub(super) struct RunCgroup(Mutex<State>);

#[derive(Debug, Default)]
struct State {
    /// ID of the run that still needs a cgroup. `None` after the first attempt to create the cgroup.
    pending_run: Option<String>,
    /// ID of the run whose cgroup was created and entered.
    entered: Option<String>,
    /// Messages for the user.
    notes: Vec<String>,
}

impl RunCgroup {
    /// Sets the current run. Programs that are started from now on belong to this run.
    pub(super) fn set_run(&self, run: &str) {
        let mut state = self.lock();
        if state.entered.as_deref() != Some(run) {
            state.pending_run = Some(run.to_owned());
        }
    }

    /// Calls `create` to create and enter the cgroup, at most once per run. If `create` fails, the method records a
    /// note for the user instead of returning an error.
    pub(super) fn enter(&self, create: impl FnOnce(&str) -> Result<bool>) {
        // Hold the lock until the cgroup exists, so that other threads cannot start programs before then.
        let mut state = self.lock();
        let Some(run) = state.pending_run.take() else { return };
        match create(&run) {
            Ok(true) => state.entered = Some(run),
            Ok(false) => {}
            Err(error) => state.notes.push(format!(
                "cannot create a cgroup for this run: {error}; if this run is killed, the next run cannot end \
                 its processes"
            )),
        }
    }

    /// Returns the ID of the run whose cgroup this process has entered, if any.
    pub(super) fn entered_run(&self) -> Option<String> {
        self.lock().entered.clone()
    }

    /// Returns the messages for the user, and clears the list.
    pub(super) fn take_notes(&self) -> Vec<String> {
        std::mem::take(&mut self.lock().notes)
    }

    fn lock(&self) -> MutexGuard<'_, State> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::cell::RefCell;

    #[test]
    fn cgroup_is_created_at_most_once_per_run() {
        let tried = RefCell::new(Vec::new());
        let enter = |cgroup: &RunCgroup, result: Result<bool>| {
            cgroup.enter(|run| {
                tried.borrow_mut().push(run.to_owned());
                result
            });
        };
        let cgroup = RunCgroup::default();
        enter(&cgroup, Ok(true));
        assert_eq!((cgroup.entered_run(), tried.borrow().len()), (None, 0));
        cgroup.set_run("7-1");
        enter(&cgroup, Ok(true));
        cgroup.set_run("7-1");
        enter(&cgroup, Ok(true));
        assert_eq!(
            (cgroup.entered_run().as_deref(), tried.borrow().len()),
            (Some("7-1"), 1)
        );
        let refused = RunCgroup::default();
        refused.set_run("7-2");
        for _ in 0..2 {
            enter(
                &refused,
                Err(SystemError::Other("cannot ask systemd: no answer".into())),
            );
        }
        assert_eq!(*tried.borrow(), ["7-1", "7-2"]);
        let notes = [refused.take_notes(), refused.take_notes()].concat();
        assert_eq!(notes.len(), 1);
        assert!(
            notes[0].contains("cannot create a cgroup for this run: cannot ask systemd: no answer;"),
            "{notes:?}"
        );
    }
}
