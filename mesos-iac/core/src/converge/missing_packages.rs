//! Makes resources wait for packages that create what they need, and removes paths that packages create.
//!
//! Only a resource that is about to fail is postponed. A definition that works without this module keeps its order.

use super::event::Outcome;
use super::executor::{Change, Run, check};
use crate::collect::CollectTree as _;
use crate::model::{Catalog, Check, Entry, Error, Timing, find_unselected_subscribers};
use crate::plan::{
    change_lacks_prerequisite, check_lacks_prerequisite, find_package_to_await, is_missing_package,
    may_install_packages, removes_path,
};
use std::time::Duration;

pub(super) struct PackageWaits<'c> {
    catalog: &'c Catalog,
    /// Entries that install or upgrade packages, with their positions in the catalog.
    packages: Vec<(usize, &'c Entry)>,
    /// Resources that lack a prerequisite. They are checked again after each package transaction.
    pub(super) postponed: Vec<(usize, &'c Entry)>,
    /// False while the run gives the postponed resources their last attempt.
    pub(super) may_postpone: bool,
    /// Paths that are absent, as declared, but that a package may create. Their dependents do not wait.
    pub(super) watched: Vec<(usize, &'c Entry)>,
    /// True if packages have changed since the watched and postponed resources were last checked.
    pub(super) has_new_packages: bool,
}

impl<'c> PackageWaits<'c> {
    pub(super) fn new(catalog: &'c Catalog) -> Self {
        Self {
            catalog,
            packages: catalog
                .entries
                .iter()
                .enumerate()
                .filter(|(_, entry)| may_install_packages(entry))
                .collect(),
            postponed: Vec::new(),
            may_postpone: true,
            watched: Vec::new(),
            has_new_packages: false,
        }
    }
}

impl<'c> Run<'c, '_> {
    fn unfinished_packages(&self) -> impl Iterator<Item = &'c Entry> {
        let entries = self.waits.packages.iter().copied();
        let open = entries.filter(|(index, entry)| !self.schedule.is_finished(*index) && self.part.contains(&entry.id));
        open.map(|(_, entry)| entry)
    }

    fn missing_packages(&self) -> impl Iterator<Item = &'c Entry> {
        self.unfinished_packages()
            .filter(|entry| is_missing_package(entry, self.system))
    }

    fn postpone_if(&mut self, index: usize, entry: &'c Entry, is_lacking: impl FnOnce(&Self) -> bool) -> bool {
        let must_wait = self.waits.may_postpone
            && self.missing_packages().next().is_some()
            && is_lacking(self)
            && find_package_to_await(self.waits.catalog, entry, self.missing_packages()).is_some();
        if must_wait {
            self.waits.postponed.push((index, entry));
        }
        must_wait
    }

    pub(super) fn postpone_failed_check(&mut self, index: usize, entry: &'c Entry, error: &Error) -> bool {
        self.postpone_if(index, entry, |run| check_lacks_prerequisite(entry, error, run.system))
    }

    pub(super) fn postpone_change(&mut self, change: &Change<'c>) -> bool {
        let is_lacking = |run: &Self| change_lacks_prerequisite(change.entry, &change.diff, run.system);
        self.postpone_if(change.index, change.entry, is_lacking)
    }

    /// Releases the dependents of a path that is absent as declared, but holds back its result while a package may
    /// change.
    pub(super) fn watch_absent_path(&mut self, index: usize, entry: &'c Entry) -> bool {
        let must_watch = !self.schedule.is_finished(index)
            && self.unfinished_packages().next().is_some()
            && removes_path(entry)
            && !self.is_drained(entry)
            && !self.is_change_excluded_by_plan(entry);
        if must_watch {
            self.waits.watched.push((index, entry));
            self.schedule.finish(index);
        }
        must_watch
    }

    /// Removes the watched paths that a package transaction has created, before any service starts. Returns the
    /// postponed resources. Does nothing if no package has changed since the last call.
    pub(super) fn resume_after_packages(&mut self) -> Vec<(usize, &'c Entry)> {
        if !std::mem::take(&mut self.waits.has_new_packages) {
            return Vec::new();
        }
        let watched = std::mem::take(&mut self.waits.watched).into_iter();
        let (created, absent): (Vec<_>, Vec<_>) = watched.partition(|(_, entry)| {
            let result = check(entry, self.system, &self.context(entry), false).result;
            !matches!(result, Ok(Check::NoChange))
        });
        self.waits.watched = absent;
        if created.is_empty() {
            return std::mem::take(&mut self.waits.postponed);
        }
        // The subscribers of these paths may have finished already. Allow their refreshes to run anyway.
        let causes = created.iter().map(|(_, entry)| entry.id.clone()).collect_tree();
        let subscribers = find_unselected_subscribers(self.waits.catalog, &causes, |_| true);
        self.values.refreshed_early.retain(|id| !subscribers.contains(*id));
        self.check_and_apply_except_packages(created);
        for (index, entry) in self.waits.catalog.entries.iter().enumerate() {
            if self.schedule.is_finished(index) && subscribers.contains(&entry.id) {
                self.refresh_if_pending(entry, Timing::Immediate);
            }
        }
        std::mem::take(&mut self.waits.postponed)
    }

    /// Reports the watched paths as unchanged. Without `is_last`, does so only if no package can change any more.
    pub(super) fn report_watched_paths(&mut self, is_last: bool) {
        if !self.waits.watched.is_empty() && (is_last || self.unfinished_packages().next().is_none()) {
            for (index, entry) in std::mem::take(&mut self.waits.watched) {
                self.finish_resource(index, entry, Outcome::NoChange, Duration::ZERO);
            }
        }
    }
}
