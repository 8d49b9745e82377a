//! Predicts which restarts, reloads and reruns a run will perform.

use super::call_kind::call_kind_catching_panics;
use super::types::{Certainty, Planned, PlannedRefresh};
use crate::model::{AfterFailure, Diff, Entry, OwedRefresh, ReadSystem, RefreshAction, Timing};
use crate::sort::OrderBy as _;
use crate::words::ResourceId;
use std::collections::{BTreeMap, HashMap, HashSet};

/// Predicted result of applying a catalog entry.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PredictedResult {
    /// No change.
    Same,
    /// The entry will change.
    Changes,
    /// The entry may change.
    Open,
    /// The entry fails, or is skipped because of an earlier failure.
    Fails,
}

/// Predicted results of all planned entries.
pub(crate) struct Predictions<'c> {
    /// Predicted result of each entry, and the ID of the entry that causes this result. That is normally the entry's
    /// own ID. An anchor does nothing itself, so it takes both values from a failing or changing dependency.
    results: HashMap<&'c ResourceId, (PredictedResult, &'c ResourceId)>,
    /// Map from each failed or skipped entry to the entry whose failure is the root cause.
    pub(super) failed: HashMap<&'c ResourceId, ResourceId>,
    /// Entries that fail unless a package creates what they lack, and the entries that depend on them.
    possible_failures: HashSet<&'c ResourceId>,
    /// Entries that a run would try to change. The attempt triggers the refreshes of their subscribers, even if the
    /// change fails.
    tried: HashSet<&'c ResourceId>,
    /// Diff of each entry that would change or might change.
    pub(super) changes: BTreeMap<&'c ResourceId, Diff>,
}

impl<'c> Predictions<'c> {
    pub(crate) fn new(entries: usize) -> Self {
        Self {
            results: HashMap::with_capacity(entries),
            failed: HashMap::new(),
            possible_failures: HashSet::new(),
            tried: HashSet::new(),
            changes: BTreeMap::new(),
        }
    }

    pub(super) fn result_of(&self, id: &ResourceId) -> PredictedResult {
        self.results
            .get(id)
            .map_or(PredictedResult::Same, |(result, _)| *result)
    }

    /// Overrides the effect of a recorded entry on its dependents.
    #[cfg(feature = "controller")]
    pub(crate) fn set_result(&mut self, id: &'c ResourceId, result: PredictedResult) {
        self.results.insert(id, (result, id));
    }

    pub(super) fn record_possible_failure(&mut self, id: &'c ResourceId) {
        self.possible_failures.insert(id);
    }

    /// Returns whether an entry may fail or be skipped, depending on the contents of packages.
    pub(super) fn may_fail(&self, id: &ResourceId) -> bool {
        self.possible_failures.contains(id)
    }

    /// Returns whether an entry would change or might change.
    pub(crate) fn is_changing(&self, id: &ResourceId) -> bool {
        matches!(self.result_of(id), PredictedResult::Changes | PredictedResult::Open)
    }

    /// Returns whether an entry was planned already and would not change.
    pub(super) fn is_unchanged(&self, id: &ResourceId) -> bool {
        self.results
            .get(id)
            .is_some_and(|(result, _)| *result == PredictedResult::Same)
    }

    /// Returns each dependency of `entry` that has one of the predicted results in `results`.
    pub(super) fn dependencies_with_result<'o>(
        &'o self,
        entry: &'o Entry,
        results: &'o [PredictedResult],
    ) -> impl Iterator<Item = &'c ResourceId> + 'o {
        let known = entry.after.iter().filter_map(|edge| self.results.get(&edge.on));
        known.filter(|(result, _)| results.contains(result)).map(|(_, id)| *id)
    }

    /// Records the result of an anchor, which it takes from its dependencies. The anchor fails if any dependency fails.
    /// Otherwise it counts as changing if any dependency may change.
    pub(crate) fn record_anchor(&mut self, anchor: &'c Entry) {
        let failed = self.dependencies_with_result(anchor, &[PredictedResult::Fails]).next();
        let changing = self
            .dependencies_with_result(anchor, &[PredictedResult::Changes, PredictedResult::Open])
            .next();
        let known = match (failed, changing) {
            (Some(id), _) => (PredictedResult::Fails, id),
            (None, Some(id)) => (self.result_of(id), id),
            (None, None) => (PredictedResult::Same, &anchor.id),
        };
        if let Some(root) = failed.and_then(|id| self.failed.get(id)).cloned() {
            self.failed.insert(&anchor.id, root);
        }
        self.results.insert(&anchor.id, known);
    }

    /// Records the planned result of an entry.
    pub(crate) fn record(&mut self, entry: &'c Entry, planned: &Planned, tried: bool) -> PredictedResult {
        let result = planned.predicted_result();
        if tried {
            self.tried.insert(&entry.id);
        }
        match planned {
            Planned::WouldChange(diff)
            | Planned::Unknown {
                as_it_stands: Some(diff),
                ..
            } => drop(self.changes.insert(&entry.id, diff.clone())),
            Planned::Failed(_) => drop(self.failed.insert(&entry.id, entry.id.clone())),
            Planned::Skipped { because } => {
                let root = self.failed.get(because).unwrap_or(because).clone();
                self.failed.insert(&entry.id, root);
            }
            _ => {}
        }
        let is_noticed = match planned {
            Planned::WouldChange(diff) => entry.resource.behavior().is_noticed(diff),
            _ => true,
        };
        let noticed = if is_noticed { result } else { PredictedResult::Same };
        self.results.insert(&entry.id, (noticed, &entry.id));
        result
    }

    pub(super) fn certain_change_of(&self, id: &ResourceId) -> Option<&Diff> {
        self.changes
            .get(id)
            .filter(|_| self.result_of(id) == PredictedResult::Changes)
    }

    /// Returns the strongest refresh that the entry is certain to get, either because a watched resource will change or
    /// because the refresh is already pending.
    pub(super) fn strongest_guaranteed_refresh(
        &self,
        entry: &Entry,
        pending: Option<&OwedRefresh>,
    ) -> Option<RefreshAction> {
        let requested = entry
            .refresh_on
            .iter()
            .filter(|subscription| self.result_of(&subscription.on) == PredictedResult::Changes)
            .map(|subscription| subscription.action);
        requested.chain(pending.map(|pending| pending.action_for(entry))).max()
    }

    /// Predicts the strongest refresh that is requested for an entry. `earlier` lists the refreshes of preceding
    /// entries, because one refresh can trigger another. `system` is `None` if the entry cannot be checked because an
    /// observed value is missing.
    pub(crate) fn predict_refresh(
        &self,
        entry: &Entry,
        pending: Option<&OwedRefresh>,
        earlier: &[PlannedRefresh],
        system: Option<&dyn ReadSystem>,
    ) -> Option<PlannedRefresh> {
        let mut asked: Option<(RefreshAction, Timing, AfterFailure)> = None;
        let mut ask = |action: RefreshAction, timing: Timing, policy: AfterFailure| {
            asked = Some(asked.map_or((action, timing, policy), |(a, t, p)| {
                (a.max(action), t.max(timing), p.max(policy))
            }));
        };
        let behavior = entry.resource.behavior();
        let own = self.changes.get(&entry.id);
        let result = self.result_of(&entry.id);
        // The resource's own change may make the refresh unnecessary. For example, a service that this run starts reads
        // its new files anyway, and needs no restart.
        let may_fail = self.may_fail(&entry.id);
        let is_satisfied = |action| {
            result != PredictedResult::Fails && !may_fail && own.is_some_and(|diff| behavior.satisfies(diff, action))
        };
        let (mut certainty, mut because) = (Certainty::IfChanged, Vec::new());
        if let Some(pending) = pending
            && let action = pending.action_for(entry)
            && !is_satisfied(action)
        {
            ask(action, pending.timing, pending.after_failure);
            certainty = Certainty::Pending;
            because.extend(pending.because.keys().cloned());
        }
        for subscription in &entry.refresh_on {
            let refreshed = earlier
                .iter()
                .find(|refresh| refresh.target == subscription.on && refresh.held.is_none());
            let cause_certainty = match self.result_of(&subscription.on) {
                PredictedResult::Same | PredictedResult::Open
                    if refreshed.is_some_and(|refresh| refresh.certainty <= Certainty::Certain) =>
                {
                    Certainty::Certain
                }
                PredictedResult::Same if refreshed.is_some() => Certainty::IfChanged,
                PredictedResult::Changes => Certainty::Certain,
                PredictedResult::Open => Certainty::IfChanged,
                PredictedResult::Fails if self.tried.contains(&subscription.on) => Certainty::Certain,
                PredictedResult::Same | PredictedResult::Fails => continue,
            };
            if is_satisfied(subscription.action) {
                continue;
            }
            ask(subscription.action, subscription.timing, subscription.after_failure);
            certainty = certainty.min(cause_certainty);
            because.push(subscription.on.clone());
        }
        let (action, timing, policy) = asked?;
        let held = self.blocking_failure(entry, timing, policy);
        if held.is_none() {
            let is_open = result == PredictedResult::Open || self.may_be_held(timing, policy);
            if is_open && certainty != Certainty::Pending {
                certainty = Certainty::IfNeeded;
            }
            match call_kind_catching_panics("check", || {
                Ok(system.and_then(|system| behavior.has_refresh(system, own, action)))
            }) {
                Ok(Some(true)) => {}
                // After a failure, the run would keep the refresh pending without asking the resource.
                Ok(Some(false)) if may_fail || policy == AfterFailure::Hold && !self.possible_failures.is_empty() => {}
                Ok(Some(false)) => return None,
                // The resource cannot tell whether the refresh would have an effect. Report the refresh as "if needed",
                // unless it is pending from an earlier run.
                Ok(None) | Err(_) if certainty != Certainty::Pending => certainty = Certainty::IfNeeded,
                Ok(None) | Err(_) => {}
            }
        }
        because.order();
        because.dedup();
        Some(PlannedRefresh {
            target: entry.id.clone(),
            action,
            certainty,
            because,
            held,
        })
    }

    /// Returns the ID of the failed resource that would postpone the refresh of `entry`, if any.
    fn blocking_failure(&self, entry: &Entry, timing: Timing, policy: AfterFailure) -> Option<ResourceId> {
        let needed = || {
            let needs = std::iter::once(&entry.id).chain(entry.after.iter().map(|edge| &edge.on));
            needs.into_iter().find_map(|id| self.failed.get(id)).cloned()
        };
        match policy {
            AfterFailure::Deliver => None,
            AfterFailure::HoldIfNeeded => needed(),
            AfterFailure::Hold => match timing {
                Timing::Immediate => needed(),
                Timing::Delayed => needed().or_else(|| self.failed.values().min().cloned()),
            },
        }
    }

    /// Returns whether the failure of an unrelated resource might postpone an immediate refresh. A run postpones the
    /// refresh only if the failure happens first, and the plan cannot predict that order. A failure that is only
    /// possible might postpone a delayed refresh too.
    fn may_be_held(&self, timing: Timing, policy: AfterFailure) -> bool {
        let may_fail_first = timing == Timing::Immediate && !self.failed.is_empty();
        policy == AfterFailure::Hold && (may_fail_first || !self.possible_failures.is_empty())
    }
}
