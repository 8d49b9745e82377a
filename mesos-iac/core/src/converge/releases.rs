//! Keeps the archives, downloads and checkouts that a running service or an open turn may need back.

use super::event::Event;
use super::executor::Run;
use super::undo::{Rollback, UndoOptions, undo};
use crate::model::{Diff, Entry, LedgerRecord, Resource, Result};
use crate::plan::call_kind_catching_panics;
use crate::state::{UndoLog, UndoStep};
use crate::words::AbsPath;
use std::collections::HashSet;

/// Returns the paths whose previous releases the log needs.
pub(super) fn list_releases(log: &UndoLog) -> HashSet<AbsPath> {
    let steps = log.records().iter().flat_map(|record| &record.steps);
    let releases = steps.flat_map(|step| match step {
        UndoStep::Release(paths) => paths.as_slice(),
        _ => &[],
    });
    let paths = releases.map(|(path, _)| path.clone());
    paths.collect()
}

/// Returns the marks of the resources that `steps` apply.
pub(super) fn list_unfinished_marks(steps: &[UndoStep]) -> Vec<String> {
    let mark = |step: &UndoStep| match step {
        UndoStep::Apply(previous) => Entry::unmanaged(previous.clone()).ok()?.unfinished_mark(),
        _ => None,
    };
    steps.iter().filter_map(mark).collect()
}

impl<'r> Run<'_, 'r> {
    /// Returns the steps that bring back the release which a change replaces. An error does not prevent the change.
    pub(super) fn keep_release(&mut self, resource: &dyn Resource, diff: &Diff) -> Vec<UndoStep> {
        self.try_keep_release(resource, diff).unwrap_or_else(|error| {
            self.emit(Event::Noted(format!("the previous release cannot return: {error}")));
            Vec::new()
        })
    }

    fn try_keep_release(&mut self, resource: &dyn Resource, diff: &Diff) -> Result<Vec<UndoStep>> {
        let (system, Some(revert)) = (self.system, resource.behavior().revert()) else {
            return Ok(Vec::new());
        };
        let previous = call_kind_catching_panics("check", || revert.previous(system, diff))?;

        let (mut kept, needed) = (Vec::new(), list_releases(&self.store.undo));
        for path in revert.release_paths(system, diff)? {
            // A release that the log needs is the last one that has worked. Any other is a leftover.
            if !needed.contains(&path) {
                system.discard_release(&path)?;
            }
            if let Some(identity) = system.keep_release(&path)? {
                self.releases.insert(path.clone());
                kept.push((path, identity));
            }
        }

        // The last step is undone first, and may use the kept paths.
        let kept = (!kept.is_empty()).then_some(UndoStep::Release(kept));
        Ok(kept.into_iter().chain(previous.map(UndoStep::Apply)).collect())
    }

    /// Undoes `steps`. A release whose return fails or is cut off is unfinished, because its check cannot see that.
    pub(super) fn undo_with_releases(&mut self, steps: &[UndoStep], options: UndoOptions) -> Rollback<'r> {
        let marks = list_unfinished_marks(steps);
        // A full disk must not prevent the return.
        self.store
            .promise(marks.iter().cloned().map(LedgerRecord::Unfinished).collect())
            .ok();
        let rollback = undo(steps, self.system, options);
        if rollback.failed.is_empty() {
            self.record_in_journal(marks.into_iter().map(LedgerRecord::Finished).collect());
        }
        rollback
    }

    /// Deletes the previous releases that the log no longer needs.
    pub(super) fn discard_releases(&mut self) {
        let needed = list_releases(&self.store.undo);
        for path in std::mem::take(&mut self.releases).difference(&needed) {
            if let Err(error) = self.system.discard_release(path) {
                self.emit(Event::Noted(error.to_string()));
            }
        }
    }
}
