//! Starts and refreshes independent services at the same time, so that one period of watching serves all of them.

use super::event::{Event, Outcome};
use super::executor::{Change, Run};
use super::refreshes::StartedRefresh;
use crate::kinds::Service;
use crate::model::{AfterFailure, Diff, Entry, System, Timing, UnitAction};
use crate::plan::{call_kind_catching_panics, describe_idle_timers, is_idle_timer, list_enabled_timers};
use crate::words::{AbsPath, ResourceId};
use std::collections::{BTreeMap, HashMap, HashSet};
use std::time::Instant;

/// Limit on the services that start at the same time. Each has a thread.
const MAX_TOGETHER: usize = 64;

/// Assigns items to rounds. The rounds run one after the other, and the items of a round run at the same time.
struct Rounds<T> {
    items: BTreeMap<usize, Vec<T>>,
    /// The first round after the latest item that runs alone.
    first_open: usize,
}

impl<T> Rounds<T> {
    const fn new() -> Self {
        Self {
            items: BTreeMap::new(),
            first_open: 0,
        }
    }

    /// Adds an item to the first possible round from `earliest` on, and returns that round. An item that `is_alone`
    /// keeps its position among all items.
    fn add(&mut self, item: T, earliest: usize, is_alone: bool) -> usize {
        let round = match self.items.last_key_value() {
            Some((last, _)) if is_alone => last + 1,
            _ => earliest.max(self.first_open),
        };
        if is_alone {
            self.first_open = round + 1;
        }
        self.items.entry(round).or_default().push(item);
        round
    }
}

/// Returns, for each service, the earlier services that systemd connects with it. Returns `None` if
/// the services must run one at a time.
fn find_predecessors<'c>(
    entries: &[&'c Entry],
    system: &dyn System,
) -> Option<HashMap<&'c ResourceId, Vec<&'c ResourceId>>> {
    let units = entries.iter().map(|entry| entry.as_kind().map(Service::unit));
    let units = units.collect::<Option<Vec<_>>>().filter(|units| units.len() > 1)?;
    let mut predecessors: HashMap<_, _> = entries.iter().map(|entry| (&entry.id, Vec::new())).collect();
    for (earlier, later) in system.related_units(&units)? {
        predecessors
            .get_mut(&entries.get(later)?.id)?
            .push(&entries.get(earlier)?.id);
    }
    Some(predecessors)
}

/// Calls `work` for all items at the same time, and returns each item with its result.
pub(super) fn run_together<T: Send, R: Send>(
    system: &dyn System,
    mut items: Vec<T>,
    work: impl Fn(&mut T) -> R + Sync,
) -> Vec<(T, R)> {
    let mut results: Vec<Option<R>> = items.iter().map(|_| None).collect();
    for (items, results) in items.chunks_mut(MAX_TOGETHER).zip(results.chunks_mut(MAX_TOGETHER)) {
        let work = &work;
        let tasks = items
            .iter_mut()
            .zip(results)
            .map(|(item, result)| Box::new(move || *result = Some(work(item))) as Box<dyn FnOnce() + Send>);
        match tasks.len() {
            1 => tasks.for_each(|task| task()),
            _ => system.control_units_together(tasks.collect()),
        }
    }
    items.into_iter().zip(results.into_iter().flatten()).collect()
}

impl<'c> Run<'c, '_> {
    /// Applies the changes of services that do not depend on each other in the catalog.
    pub(super) fn change_services(&mut self, changes: Vec<Change<'c>>) {
        let system = self.system;
        let entries: Vec<&Entry> = changes.iter().map(|change| change.entry).collect();
        // With `--fail-fast`, no change may begin after one has failed.
        let may_combine = !self.options.fail_fast && !self.options.control.is_stopped();
        let Some(predecessors) = may_combine.then(|| find_predecessors(&entries, system)).flatten() else {
            return changes.into_iter().for_each(|change| self.apply_one_change(change));
        };
        let changes = self.journal_changes(changes);
        let remaining = change_links(&changes, system);
        let (mut rounds, mut next_round) = (Rounds::new(), HashMap::new());
        for (change, diff) in changes.into_iter().zip(remaining) {
            let entry = change.entry;

            let earliest = predecessors
                .get(&entry.id)
                .into_iter()
                .flatten()
                .filter_map(|earlier| next_round.get(earlier))
                .copied()
                .max();
            let is_alone = !entry
                .as_kind::<Service>()
                .is_some_and(|service| service.only_starts(&diff));
            next_round.insert(
                &entry.id,
                rounds.add((change, diff), earliest.unwrap_or(0), is_alone) + 1,
            );
        }
        for round in rounds.items.into_values() {
            if self.options.control.is_stopped() {
                // The journal keeps these changes, because their units may be enabled already.
                for (change, _) in round {
                    self.finish_resource(change.index, change.entry, Outcome::NotReached, change.elapsed);
                }
                continue;
            }
            for (change, _) in &round {
                self.set_phase(&change.entry.id.to_string());
            }
            let results = run_together(system, round, |(change, diff)| {
                let started = Instant::now();
                let result =
                    call_kind_catching_panics("apply", || change.entry.resource.behavior().apply(system, diff));
                change.elapsed += started.elapsed();
                result
            });
            for ((change, _), result) in results {
                self.retry_and_finish(change, result);
            }
        }
    }

    /// Starts the timers that packages have enabled during the run, now that their settings are in place.
    pub(super) fn start_new_timers(&mut self) {
        let (catalog, system) = (self.values.catalog, self.system);
        let has_own_policy =
            || AbsPath::new("/usr/sbin/policy-rc.d").is_ok_and(|path| matches!(system.entry(&path), Ok(Some(_))));

        if let Some(earlier) = self.new_units.earlier_timers.take().filter(|_| !has_own_policy()) {
            for timer in list_enabled_timers(system) {
                if !earlier.contains(&timer)
                    && is_idle_timer(&timer, catalog, system)
                    && let Err(error) = system.control_unit(&timer, UnitAction::Start)
                {
                    self.emit(Event::Noted(format!("cannot start {timer}: {error}")));
                }
            }
        }
        for note in describe_idle_timers(catalog, system) {
            self.emit(Event::Noted(note));
        }
    }

    /// Performs the delayed refreshes of `entries`, which are in catalog order. Asks `is_due` just before each entry.
    /// Returns the entries that were due.
    pub(super) fn refresh_delayed(
        &mut self,
        entries: &[&'c Entry],
        is_due: impl Fn(&Self, &'c Entry) -> bool,
    ) -> Vec<&'c ResourceId> {
        let mut due = Vec::new();
        for round in self.rounds_of_refreshes(entries) {
            let mut started = Vec::new();
            for entry in round {
                if !is_due(self, entry) {
                    continue;
                }
                due.push(&entry.id);
                match entry.is_anchor() {
                    // A refresh of an earlier round may have failed. Block the refreshes that depend on this anchor.
                    true => self.propagate_failure(entry),
                    false => started.extend(self.begin_refresh(entry, Timing::Delayed)),
                }
            }
            let system = self.system;
            let count = started.len();
            let ends_run =
                self.is_complete.is_some() && !self.turns.is_active && self.store.ledger().owed.len() == count;
            let overlaps =
                count > 0 && ends_run && started.iter().all(StartedRefresh::is_of_service) && self.may_test_early();
            let refresh_all = || run_together(system, started, |refresh| refresh.execute(system));
            let results = match overlaps {
                true => self.overlap_login_with(count, refresh_all),
                false => refresh_all(),
            };
            for (refresh, result) in results {
                self.end_refresh(refresh, result);
            }
            self.fallbacks.end_guard();
        }
        due
    }

    /// Groups entries so that each refresh comes after those of its direct and indirect dependencies.
    fn rounds_of_refreshes(&self, entries: &[&'c Entry]) -> Vec<Vec<&'c Entry>> {
        let pending = &self.store.ledger().owed;
        let mut targets: HashSet<&ResourceId> = pending.keys().collect();
        // A refresh can trigger further refreshes.
        for entry in entries {
            if entry
                .refresh_on
                .iter()
                .any(|subscription| targets.contains(&subscription.on))
            {
                targets.insert(&entry.id);
            }
        }
        let can_combine = |entry: &&Entry| {
            let policies = entry.refresh_on.iter().map(|subscription| subscription.after_failure);
            let mut policies = policies.chain(pending.get(&entry.id).map(|refresh| refresh.after_failure));
            !self.options.fail_fast
                && targets.contains(&entry.id)
                && entry.as_kind::<Service>().is_some()
                && !entry.depends_on_observed_values()
                && !policies.any(|policy| policy == AfterFailure::Hold)
        };
        let services: Vec<&Entry> = entries.iter().copied().filter(can_combine).collect();
        let Some(predecessors) = find_predecessors(&services, self.system) else {
            return entries.iter().map(|entry| vec![*entry]).collect();
        };

        let (mut rounds, mut next_round) = (Rounds::new(), HashMap::new());
        for &entry in entries {
            let related = predecessors.get(&entry.id);
            let earlier = entry
                .after
                .iter()
                .map(|edge| &edge.on)
                .chain(entry.refresh_on.iter().map(|subscription| &subscription.on))
                .chain(related.into_iter().flatten().copied());
            let earliest = earlier.filter_map(|id| next_round.get(id)).copied().max();
            let is_target = targets.contains(&entry.id);
            let round = rounds.add(entry, earliest.unwrap_or(0), is_target && related.is_none());
            next_round.insert(&entry.id, round + usize::from(is_target));
        }
        rounds.items.into_values().collect()
    }
}

/// Enables and disables all units with one reload. Returns the rest of each change.
fn change_links(changes: &[Change<'_>], system: &dyn System) -> Vec<Diff> {
    let mut links = Vec::new();
    let mut split = |change: &Change<'_>| {
        let service = change.entry.as_kind::<Service>()?;
        let (action, rest) = service.split_link_change(&change.diff)?;
        let name = service.real_name(system).ok()?;
        // Disabling removes an alias, so the rest of the change could not find the unit.
        (action == UnitAction::Enable || name == service.unit()).then(|| links.push((name, action)))?;
        Some(rest)
    };
    let remaining = changes
        .iter()
        .map(|change| split(change).unwrap_or_else(|| change.diff.clone()))
        .collect();
    match links.is_empty() || system.change_unit_links(&links) {
        true => remaining,
        // Each service repeats its own change, and so reports its own error.
        false => changes.iter().map(|change| change.diff.clone()).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn item_that_runs_alone_keeps_its_position() {
        let mut rounds = Rounds::new();
        for (item, earliest, is_alone) in [
            ('a', 0, false),
            ('b', 1, false),
            ('c', 0, false),
            ('d', 0, true),
            ('e', 0, false),
        ] {
            rounds.add(item, earliest, is_alone);
        }
        let rounds: Vec<String> = rounds.items.into_values().map(String::from_iter).collect();
        assert_eq!(rounds, ["ac", "b", "d", "e"]);
    }
}
