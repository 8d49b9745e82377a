//! Keeps the archives, downloads and checkouts that a running service or an open turn may need back.

use super::event::Event;
use super::executor::Run;
use crate::model::{Diff, Resource, Result};
use crate::plan::call_kind_catching_panics;
use crate::state::{UndoLog, UndoStep};
use crate::words::AbsPath;
use std::collections::HashSet;

/// Returns the paths whose previous releases the log needs.
pub(super) fn list_releases(log: &UndoLog) -> HashSet<AbsPath> {
    let steps = log.records().iter().flat_map(|record| &record.steps);
    let paths = steps.filter_map(|step| match step {
        UndoStep::Release(path) => Some(path.clone()),
        _ => None,
    });
    paths.collect()
}

impl Run<'_, '_> {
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

        let (mut steps, needed) = (Vec::new(), list_releases(&self.store.undo));
        for path in revert.release_paths(system, diff)? {
            // A release that the log needs is the last one that has worked. Any other is a leftover.
            if !needed.contains(&path) {
                system.discard_release(&path)?;
            }
            if system.keep_release(&path)? {
                self.releases.insert(path.clone());
                steps.push(UndoStep::Release(path));
            }
        }

        // The last step is undone first, and may use the kept paths.
        steps.extend(previous.map(UndoStep::Apply));
        Ok(steps)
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
