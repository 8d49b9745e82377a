//! Handles observed values: reads them on this host, receives them from other hosts, and inserts them into resources.

use super::coordination::{MissingValue, Wait, WaitReason};
use super::event::{Event, Outcome, RefreshOutcome};
use super::executor::Run;
use super::refreshes::refresh_finished_event;
use crate::collect::CollectTree as _;
use crate::model::run::exchange::{Exchange, WaitError};
use crate::model::{
    Catalog, Entry, OwedRefresh, Readings, RemoteValue, Resolution, Resource, Timing, Unavailable, ValueReader,
};
use crate::plan::{Plan, observed_value_digest};
use crate::words::{ResourceId, SecretText, ValueRef};
use std::cell::OnceCell;
use std::collections::{BTreeSet, HashMap, HashSet};
use std::time::{Duration, Instant};

/// The observed values of a run.
pub(super) struct RunValues<'c> {
    pub(super) catalog: &'c Catalog,
    pub(super) readings: Readings<'c>,
    /// Copies of catalog entries with their observed values filled in, by catalog index.
    storage: &'c [OnceCell<Box<Entry>>],
    pub(super) resolved: HashMap<&'c ResourceId, &'c Entry>,
    /// Entries whose condition is false.
    inactive: HashSet<&'c ResourceId>,
    /// Values that this host still expects from other hosts.
    awaited: Vec<(usize, &'c Entry, &'c ValueRef)>,
    /// Digests of the values that the saved plan relies on.
    approved: HashMap<&'c ResourceId, &'c str>,
    /// Entries whose refresh was already attempted, although that refresh normally waits for the end of the run.
    pub(super) refreshed_early: HashSet<&'c ResourceId>,
}

impl<'c> RunValues<'c> {
    pub(super) fn new(
        catalog: &'c Catalog,
        storage: &'c [OnceCell<Box<Entry>>],
        exchange: &Exchange,
        saved: Option<&'c Plan>,
    ) -> Self {
        Self {
            catalog,
            readings: Readings::new(catalog, exchange),
            storage,
            resolved: HashMap::new(),
            inactive: HashSet::new(),
            awaited: Vec::new(),
            approved: saved.map(|plan| plan.pinned_value_digests(catalog)).unwrap_or_default(),
            refreshed_early: HashSet::new(),
        }
    }

    /// Returns `entry` with its observed values inserted, for a run that resumes after a reboot. Returns the entry
    /// unchanged if it uses no values.
    pub(super) fn resolve_entry_after_reboot(&mut self, index: usize, entry: &'c Entry) -> &'c Entry {
        match entry.depends_on_observed_values().then(|| self.readings.resolve(entry)) {
            Some(Resolution::Resolved(resource)) => self.store_resolved(index, entry, resource),
            Some(Resolution::ConditionFalse(_)) => {
                self.inactive.insert(&entry.id);
                entry
            }
            _ => entry,
        }
    }

    /// Stores and returns a copy of `entry` that holds `resource`. The observed values are already inserted into
    /// `resource`.
    fn store_resolved(&mut self, index: usize, entry: &'c Entry, resource: Box<dyn Resource>) -> &'c Entry {
        let resolved = self.storage[index].get_or_init(|| {
            Box::new(Entry {
                resource,
                ..entry.clone()
            })
        });
        self.resolved.insert(&entry.id, resolved);
        resolved
    }

    /// Returns a description of the values that this host still expects from other hosts, or `None` if all have
    /// arrived.
    pub(super) fn current_wait(&self) -> Option<Wait> {
        let values = || self.awaited.iter().map(|(.., value)| *value);
        let names: BTreeSet<&String> = values().map(|value| &value.name).collect_tree();
        let subject = match names.len() {
            0 | 1 => (*names.first()?).clone(),
            count => format!("{count} values"),
        };
        let hosts: BTreeSet<_> = values().map(|value| value.host.clone()).collect_tree();
        Some(Wait::new(WaitReason::Value(subject)).for_hosts(hosts))
    }
}

impl<'c> Run<'c, '_> {
    /// Returns `entry` with its observed values inserted. Call this only after the entry's dependencies have finished.
    /// Returns `None` if the entry must wait for another host. Also returns `None` if the entry cannot be applied, for
    /// example because its condition is false, and reports that outcome.
    pub(super) fn resolve_values(&mut self, index: usize, entry: &'c Entry) -> Option<&'c Entry> {
        if let Some(RemoteValue { value }) = entry.as_kind() {
            self.values.awaited.push((index, entry, value));
            return None;
        }
        if self.values.readings.has_nothing_to_resolve() || !entry.depends_on_observed_values() {
            return Some(entry);
        }
        let outcome = match (self.values.readings.resolve(entry), self.root_failure(entry)) {
            (Resolution::Resolved(resource), _) => return Some(self.values.store_resolved(index, entry, resource)),
            (Resolution::ConditionFalse(condition), _) => {
                self.values.inactive.insert(&entry.id);
                self.note_skipped_members(entry);
                Outcome::ConditionFalse(condition)
            }
            _ if self.options.control.is_stopped() => Outcome::NotReached,
            (Resolution::Missing(value, Unavailable::Failed(_)), Some(_)) => {
                Outcome::MissingValue(MissingValue::new(value.name, value.host))
            }
            (_, Some(root)) => Outcome::Skipped { because: root.clone() },
            (Resolution::Missing(_, reason), None) => unavailable_outcome(reason),
            (Resolution::Invalid(reason), None) => Outcome::Failed(reason),
        };
        self.finish_resource(index, entry, outcome, Duration::ZERO);
        None
    }

    /// Inserts the observed values into an entry that `--only` excludes, because the run may still have to refresh that
    /// entry. Returns whether the values could be inserted.
    pub(super) fn resolve_for_refresh(&mut self, index: usize, entry: &'c Entry) -> bool {
        match self.values.readings.resolve(entry) {
            Resolution::Resolved(resource) => {
                self.values.store_resolved(index, entry, resource);
            }
            Resolution::ConditionFalse(_) => {
                self.values.inactive.insert(&entry.id);
            }
            Resolution::Invalid(reason) => {
                self.emit(Event::Noted(format!("{}: {reason}", entry.id)));
                self.failed.insert(&entry.id, &entry.id);
            }
            Resolution::Missing(..) => {}
        }
        self.values.resolved.contains_key(&entry.id)
    }

    /// Finishes each entry whose value has arrived from another host.
    pub(super) fn receive_values(&mut self) {
        for (index, entry, value) in std::mem::take(&mut self.values.awaited) {
            match self.values.readings.poll_remote_value(value) {
                Some(result) => {
                    let outcome = self.verify_and_record_value(entry, result);
                    self.finish_resource(index, entry, outcome, Duration::ZERO);
                }
                None => self.values.awaited.push((index, entry, value)),
            }
        }
    }

    /// Finishes each entry that still waits for a value from another host. The entry fails, or counts as not reached if
    /// the run was stopped. Call this when no more values can arrive.
    pub(super) fn abandon_awaited_values(&mut self, error: &WaitError) {
        for (index, entry, _) in std::mem::take(&mut self.values.awaited) {
            let outcome = match error {
                WaitError::Stopped => Outcome::NotReached,
                _ => Outcome::Failed(error.to_string()),
            };
            self.finish_resource(index, entry, outcome, Duration::ZERO);
        }
    }

    /// Runs the value readers among `resources`, and records the values that they observe. Returns the remaining
    /// resources.
    pub(super) fn run_value_readers(&mut self, mut resources: Vec<(usize, &'c Entry)>) -> Vec<(usize, &'c Entry)> {
        resources.retain(|&(index, entry)| {
            let Some(reader) = entry.as_kind::<ValueReader>() else {
                return true;
            };
            let obstacle = self.refresh_dependencies(entry);
            let (system, started) = (self.system, Instant::now());
            let outcome = obstacle.unwrap_or_else(|| {
                let result = self.call_with_retries(entry, || reader.read(system));
                self.verify_and_record_value(entry, result.map_err(Unavailable::from))
            });
            self.finish_resource(index, entry, outcome, started.elapsed());
            false
        });
        resources
    }

    /// Performs the pending refreshes of all direct and indirect dependencies of the entry. Returns `None` if the entry
    /// can proceed. Otherwise, returns the outcome to report for the entry.
    pub(super) fn refresh_dependencies(&mut self, entry: &'c Entry) -> Option<Outcome> {
        let inactive = &self.values.inactive;
        let ancestors = self
            .values
            .catalog
            .transitive_dependencies(entry, |earlier| !inactive.contains(&earlier.id));
        for &earlier in &ancestors {
            self.refresh_if_pending(earlier, Timing::Delayed);
            self.values.refreshed_early.insert(&earlier.id);
            self.propagate_failure(earlier);
        }
        if self.options.control.is_stopped() {
            return Some(Outcome::NotReached);
        }
        if let Some(root) = self.root_failure(entry) {
            return Some(Outcome::Skipped { because: root.clone() });
        }
        let pending = &self.store.ledger().owed;
        let (target, refresh) = ancestors
            .iter()
            .find_map(|earlier| pending.get_key_value(&earlier.id))?;
        Some(Outcome::Failed(format!(
            "the {} of {target} is still pending",
            refresh.action
        )))
    }

    pub(super) fn verify_and_record_value(
        &mut self,
        entry: &Entry,
        result: Result<SecretText, Unavailable>,
    ) -> Outcome {
        let bytes = match result {
            Ok(bytes) => bytes,
            Err(reason) => return unavailable_outcome(reason),
        };
        if let Some(approved) = self.values.approved.get(&entry.id)
            && let Some(value) = self.values.readings.value_of(&entry.id)
            && observed_value_digest(value, &bytes, self.store.key()).as_deref() != Some(approved)
        {
            return Outcome::Failed("the value differs from the saved plan; create a new plan".to_owned());
        }
        self.values.readings.record(&entry.id, Ok(bytes), self.system);
        Outcome::NoChange
    }

    /// Records why an observed value could not be read, so that no host keeps waiting for the value. Does nothing if
    /// the entry is not an observed value.
    pub(super) fn record_missing_value(&mut self, entry: &Entry, outcome: &Outcome) {
        if !entry.id.is_observed_value() {
            return;
        }
        let reason = match outcome {
            Outcome::NoChange | Outcome::Changed(_) | Outcome::OutOfBounds(_) => return,
            Outcome::Unknown(reason) => Unavailable::Unknowable(reason.clone()),
            Outcome::Failed(reason) => Unavailable::Failed(reason.clone()),
            Outcome::Skipped { because } => Unavailable::Failed(format!("{because} failed")),
            Outcome::MissingValue(missing) => Unavailable::Failed(format!("value[{}] is missing", missing.value)),
            Outcome::ConditionFalse(condition) => Unavailable::condition_false(condition),
            Outcome::NotReached => Unavailable::Failed(WaitError::Stopped.to_string()),
        };
        self.values.readings.record(&entry.id, Err(reason), self.system);
    }

    /// Returns the entry to refresh, with its observed values inserted. Returns `None` if this run has already
    /// attempted the refresh. Also returns `None` if the values are not available, and then reports why the refresh
    /// does not run.
    pub(super) fn resolve_refresh_target(&mut self, entry: &'c Entry, pending: &OwedRefresh) -> Option<&'c Entry> {
        if self.values.refreshed_early.contains(&entry.id) {
            return None;
        }
        if !entry.depends_on_observed_values() {
            return Some(entry);
        }
        if let Some(resolved) = self.values.resolved.get(&entry.id) {
            return Some(resolved);
        }
        if self.values.inactive.contains(&entry.id) {
            self.finish_refresh(entry, pending, RefreshOutcome::Satisfied);
        } else if let Some(&root) = self.failed.get(&entry.id) {
            let outcome = RefreshOutcome::Held { because: root.clone() };
            let is_recovered = self.recovered.contains(&entry.id);
            self.emit(refresh_finished_event(&entry.id, pending, is_recovered, outcome));
        } else {
            let outcome = RefreshOutcome::Unknown("an observed value is unknown".to_owned());
            self.finish_refresh(entry, pending, outcome);
        }
        None
    }

    /// Returns whether the `blocked` entries, which need programs that are not installed, should keep waiting. They
    /// wait while this host expects a value from another host, because the resource that installs a program may need
    /// that value. They do not wait if that would delay a value that another host needs from this one.
    pub(super) fn should_wait_for_programs(&self, blocked: &[(usize, &'c Entry)]) -> bool {
        let catalog = self.values.catalog;
        let is_exported =
            |entry: &&Entry| entry.id.is_observed_value() && self.exchange.extras().exports.contains(&entry.id.key);
        let is_blocked = |entry: &Entry| blocked.iter().any(|(_, other)| other.id == entry.id);
        let is_delayed = |entry: &Entry| {
            is_blocked(entry)
                || catalog
                    .transitive_dependencies(entry, |_| true)
                    .into_iter()
                    .any(is_blocked)
        };
        !self.values.awaited.is_empty() && !catalog.entries.iter().filter(is_exported).any(is_delayed)
    }
}

fn unavailable_outcome(reason: Unavailable) -> Outcome {
    match reason {
        Unavailable::Failed(reason) => Outcome::Failed(reason),
        Unavailable::Unknowable(reason) => Outcome::Unknown(reason),
        Unavailable::AfterApply => Outcome::Failed("the observing host has not applied its changes".to_owned()),
    }
}
