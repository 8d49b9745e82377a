//! Handles the resources that `--only` does not select.

use super::executor::Run;
use crate::model::{Entry, OwedRefresh, Timing};

impl<'c> Run<'c, '_> {
    /// Marks an entry that `--only` excludes as finished, without checking it. The entry may still be refreshed if an
    /// included resource changes.
    pub(super) fn skip_unselected(&mut self, index: usize, entry: &'c Entry) {
        self.propagate_failure(entry);
        if self.part.may_refresh(&entry.id) {
            let is_active = !entry.depends_on_observed_values() || self.resolve_for_refresh(index, entry);
            if is_active && !self.failed.contains_key(&entry.id) && self.defer_if_turn_needed(index, entry, false) {
                return;
            }
        }
        self.refresh_if_pending(entry, Timing::Immediate);
        self.schedule.finish(index);
    }

    /// Returns whether the pending refresh belongs to the part of the catalog that this run covers (see `--only`).
    pub(super) fn is_refresh_selected(&self, entry: &Entry, pending: &OwedRefresh) -> bool {
        self.part.will_refresh(&entry.id, pending.because.keys())
    }
}
