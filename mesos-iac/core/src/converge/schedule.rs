use crate::model::Catalog;
use std::collections::{BTreeSet, HashMap};

/// Tracks which entries are ready to run, which means that all of their dependencies have finished. Entries are
/// identified by their index in the catalog.
pub(super) struct Schedule {
    /// Number of unfinished dependencies of each entry.
    unfinished: Vec<usize>,
    dependents: Vec<Vec<usize>>,
    ready: BTreeSet<usize>,
    finished: Vec<bool>,
}

impl Schedule {
    pub(super) fn new(catalog: &Catalog) -> Self {
        let indices: HashMap<_, _> = catalog
            .entries
            .iter()
            .enumerate()
            .map(|(index, entry)| (&entry.id, index))
            .collect();
        let mut schedule = Self {
            unfinished: vec![0; catalog.entries.len()],
            dependents: vec![Vec::new(); catalog.entries.len()],
            ready: BTreeSet::new(),
            finished: vec![false; catalog.entries.len()],
        };
        for (index, entry) in catalog.entries.iter().enumerate() {
            // Ignore a dependency that is not in the catalog, because the entry would wait for it forever. Such a
            // dependency can occur if the catalog was tampered with.
            for dependency in entry.after.iter().filter_map(|edge| indices.get(&edge.on)) {
                schedule.unfinished[index] += 1;
                schedule.dependents[*dependency].push(index);
            }
            if schedule.unfinished[index] == 0 {
                schedule.ready.insert(index);
            }
        }
        schedule
    }

    /// Returns the entries that became ready since the last call, in catalog order.
    pub(super) fn take_ready(&mut self) -> Vec<usize> {
        std::mem::take(&mut self.ready).into_iter().collect()
    }

    /// Marks an unfinished entry as ready again, so that the run processes it again.
    pub(super) fn requeue(&mut self, index: usize) {
        self.ready.insert(index);
    }

    /// Lets an entry go ahead without those of its unfinished dependencies that `is_ignored` selects.
    pub(super) fn release(&mut self, index: usize, is_ignored: impl Fn(usize) -> bool) {
        for dependency in (0..self.dependents.len()).filter(|dependency| is_ignored(*dependency)) {
            let dependents = &mut self.dependents[dependency];
            let count = dependents.extract_if(.., |dependent| *dependent == index).count();
            self.unfinished[index] -= count;
            if count > 0 && self.unfinished[index] == 0 {
                self.ready.insert(index);
            }
        }
    }

    /// Removes the entry at `index` from the set of ready entries.
    pub(super) fn remove_from_ready(&mut self, index: usize) {
        self.ready.remove(&index);
    }

    pub(super) fn is_finished(&self, index: usize) -> bool {
        self.finished[index]
    }

    pub(super) fn is_complete(&self) -> bool {
        !self.finished.contains(&false)
    }

    /// Marks an entry as finished, whether it succeeded or failed.
    pub(super) fn finish(&mut self, index: usize) {
        self.finished[index] = true;
        for dependent in std::mem::take(&mut self.dependents[index]) {
            self.unfinished[dependent] -= 1;
            if self.unfinished[dependent] == 0 {
                self.ready.insert(dependent);
            }
        }
    }
}
