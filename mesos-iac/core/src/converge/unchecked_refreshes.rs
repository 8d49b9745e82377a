//! Keeps a restart or reload pending until the checks that come after its target have passed. A person who repairs the
//! cause of a failed check changes no managed file, so nothing else would make the service read the repair.

use super::event::Event;
use super::executor::Run;
use crate::model::{Entry, LedgerRecord, OwedRefresh, RefreshAction, RefreshCause, Step};
use crate::words::{ResourceId, join_list};
use std::collections::BTreeSet;

/// A refresh that is done, but still pending in the journal.
pub(super) struct UncheckedRefresh<'c> {
    pub(super) target: ResourceId,
    refresh: OwedRefresh,
    /// The checks that have not passed yet.
    checks: BTreeSet<&'c ResourceId>,
}

impl UncheckedRefresh<'_> {
    /// Returns the records that make the refresh pending.
    fn records(&self) -> impl Iterator<Item = LedgerRecord> {
        self.refresh.because.keys().map(|id| LedgerRecord::Owed {
            target: self.target.clone(),
            action: self.refresh.action,
            timing: self.refresh.timing,
            after_failure: self.refresh.after_failure,
            cause: RefreshCause {
                id: id.clone(),
                before: None,
            },
            boot: self.refresh.boot.clone(),
        })
    }
}

impl<'c> Run<'c, '_> {
    /// Ends a pending refresh. If checks follow, it ends only in memory, so that it also survives a kill.
    pub(super) fn clear_refresh(&mut self, entry: &Entry, refresh: &OwedRefresh) {
        let (target, checks) = (entry.id.clone(), self.remaining_checks_after(entry));
        let cleared = LedgerRecord::Cleared { target: target.clone() };
        // A command may not be safe to repeat.
        if checks.is_empty() || refresh.action == RefreshAction::Rerun {
            return self.record_in_journal(vec![cleared]);
        }
        self.store.settle(&cleared);
        let refresh = refresh.clone();
        self.unchecked_refreshes.push(UncheckedRefresh {
            target,
            refresh,
            checks,
        });
    }

    /// Returns the unfinished checks that come directly after `target`, or after such a check.
    fn remaining_checks_after(&self, target: &Entry) -> BTreeSet<&'c ResourceId> {
        let mut checks = BTreeSet::new();
        for (index, entry) in self.values.catalog.entries.iter().enumerate() {
            if !self.schedule.is_finished(index)
                && self.part.contains(&entry.id)
                && matches!(entry.resource.behavior().step(), Some(Step::Wait { .. }))
                && entry
                    .after
                    .iter()
                    .any(|edge| edge.on == target.id || checks.contains(&edge.on))
            {
                checks.insert(&entry.id);
            }
        }
        checks
    }

    /// Ends the refreshes in the journal whose last check is `passed`.
    pub(super) fn clear_checked_refreshes(&mut self, passed: &ResourceId) {
        for mut unchecked in std::mem::take(&mut self.unchecked_refreshes) {
            unchecked.checks.remove(passed);
            if !unchecked.checks.is_empty() {
                self.unchecked_refreshes.push(unchecked);
            } else if !self.store.ledger().owed.contains_key(&unchecked.target) {
                // The store writes only records that change the ledger in memory.
                unchecked.records().for_each(|record| self.store.settle(&record));
                self.record_in_journal(vec![LedgerRecord::Cleared {
                    target: unchecked.target,
                }]);
            }
        }
    }

    /// Leaves the refreshes whose checks have not passed to the next run.
    pub(super) fn keep_unchecked_refreshes(&mut self) {
        for unchecked in std::mem::take(&mut self.unchecked_refreshes) {
            self.record_in_journal(unchecked.records().collect());
            self.emit(Event::Noted(format!(
                "the {} of {} stays pending, because {} did not pass",
                unchecked.refresh.action,
                unchecked.target,
                join_list(&unchecked.checks)
            )));
        }
    }
}
