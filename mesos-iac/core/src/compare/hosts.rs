//! Builds the plans of hosts and schedulers from the changes of their resources.

use super::definition::{Declaration, StoredDefinition};
use super::resources::{ResourceChange, compare_resource, simulated_kinds};
use super::updates::{Quorum, forecast_updates, turn_status};
use crate::compile::{Compiled, CompiledHost};
use crate::converge::Event;
use crate::kinds::{Package, Service};
use crate::model::run::turns::TurnStatus;
use crate::model::{Diff, Entry, Kind as _, Ownership, Reason, RefreshAction, RemoteValue, Shown, ValueReader};
use crate::plan::{
    Because, Doubt, Plan, Planned, PlannedOrphan, PlannedResource, PredictedResult, Predictions, Properties,
};
use crate::system::FakeSystem;
use crate::words::{HostName, ResourceId, ValueRef};
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// The consequences of a change of the definition.
#[derive(Debug, Default)]
pub(crate) struct Comparison {
    /// The plan of each selected host, without its unchanged resources.
    pub(crate) plans: Vec<(HostName, Plan)>,
    /// The plan of each scheduler whose workloads change.
    pub(crate) workloads: BTreeMap<String, Plan>,
    /// The planned turns of rolling updates, and notes on hosts.
    pub(crate) events: Vec<(HostName, Event)>,
    pub(crate) quorums: Vec<Quorum>,
    /// The old name of a renamed cluster.
    pub(crate) old_cluster: Option<String>,
    pub(crate) new_hosts: BTreeSet<HostName>,
    pub(crate) removed_hosts: BTreeSet<HostName>,
    /// The resources that may restart, stop or reboot.
    pub(crate) restarts: BTreeSet<ResourceId>,
    /// The resources that become absent or orphaned.
    pub(crate) removals: BTreeSet<ResourceId>,
}

/// Compares the `selected` hosts of `compiled`, whose stored form is `new`, with an `old` definition.
pub(crate) fn compare(
    old: &StoredDefinition,
    new: &StoredDefinition,
    compiled: &Compiled,
    selected: &[&CompiledHost],
) -> Comparison {
    let services = new
        .declarations
        .iter()
        .filter(|one| one.id.kind.as_str() == Service::KIND);
    let mut planner = HostPlanner {
        old,
        new,
        compiled,
        simulated_kinds: simulated_kinds(),
        unknown_host: services.fold(FakeSystem::new(), |system, service| {
            system.without_unit(&crate::model::full_unit_name(&service.id.key))
        }),
        changes: HashMap::new(),
        changing_values: HashSet::new(),
    };
    let names: BTreeSet<&HostName> = selected.iter().map(|host| host.name()).collect();
    // A value that may change on one host affects others. Each round finds more such values, or is the last.
    let hosts = loop {
        let known = planner.changing_values.len();
        let hosts: Vec<_> = compiled
            .hosts
            .iter()
            .map(|host| (host.name(), planner.plan(host)))
            .collect();
        if planner.changing_values.len() == known {
            break hosts;
        }
    };
    let (mut comparison, mut statuses) = (Comparison::default(), BTreeMap::new());
    for (name, host) in hosts.into_iter().filter(|(name, _)| names.contains(name)) {
        comparison.plans.push((name.clone(), host.plan));
        comparison.restarts.extend(host.restarts);
        comparison.removals.extend(host.removals);
        statuses.extend(host.status.map(|status| (name, status)));
        comparison.compare_facts(name, old, new);
    }
    comparison.old_cluster = (old.cluster != new.cluster).then(|| old.cluster.clone());
    forecast_updates(old, new, compiled, &statuses, &mut comparison);
    if selected.len() == compiled.hosts.len() {
        let removed = old.hosts.keys().filter(|name| !new.hosts.contains_key(*name));
        comparison.removed_hosts = removed.cloned().collect();
        for scheduler in old
            .workloads
            .keys()
            .chain(new.workloads.keys())
            .collect::<BTreeSet<_>>()
        {
            comparison.compare_workloads(scheduler, old, new);
        }
    }
    comparison
}

impl Comparison {
    /// Returns whether the definitions differ.
    pub(crate) fn has_changes(&self) -> bool {
        self.plans.iter().any(|(_, plan)| *plan != Plan::default())
            || !(self.workloads.is_empty() && self.events.is_empty() && self.old_cluster.is_none())
            || !(self.new_hosts.is_empty() && self.removed_hosts.is_empty())
    }

    fn compare_facts(&mut self, name: &HostName, old: &StoredDefinition, new: &StoredDefinition) {
        let Some((old, new)) = old.hosts.get(name).zip(new.hosts.get(name)) else {
            self.new_hosts.insert(name.clone());
            return;
        };
        let [old, new] = [&old.facts, &new.facts].map(|facts| {
            [
                ("address", facts.address.as_ref().map(ToString::to_string)),
                ("os", facts.os.as_ref().map(ToString::to_string)),
                ("arch", facts.arch.as_ref().map(ToString::to_string)),
            ]
        });
        for ((fact, from), (_, to)) in old.into_iter().zip(new).filter(|(old, new)| old != new) {
            let [from, to] = [from, to].map(|value| value.unwrap_or_else(|| "not declared".to_owned()));
            self.events
                .push((name.clone(), Event::Noted(format!("{fact}: {from} → {to}"))));
        }
    }

    fn compare_workloads(&mut self, scheduler: &str, old: &StoredDefinition, new: &StoredDefinition) {
        let [mut old, new] = [old, new].map(|definition| {
            let mut workloads = BTreeMap::<_, Properties>::new();
            for (id, body) in definition.workloads.get(scheduler).into_iter().flatten() {
                workloads.entry(id).or_default().insert("", body);
            }
            workloads
        });
        let mut plan = Plan::default();
        for (id, properties) in new {
            let (before, mut diff) = (old.remove(id), Diff::new());
            properties.add_changes(before.as_ref(), &mut diff);
            if before.is_some() && diff.changes.iter().any(|change| change.property != "instances") {
                self.restarts.insert(id.clone());
            }
            plan.resources
                .extend((!diff.is_empty()).then(|| planned_resource(id, Planned::WouldChange(diff))));
        }
        for id in old.into_keys() {
            let removal = Planned::WouldChange(Diff::of("declared", Some("yes"), "no"));
            plan.resources.push(planned_resource(id, removal));
            self.removals.insert(id.clone());
        }
        if !plan.resources.is_empty() {
            self.workloads.insert(scheduler.to_owned(), plan);
        }
    }
}

struct HostPlanner<'c> {
    old: &'c StoredDefinition,
    new: &'c StoredDefinition,
    compiled: &'c Compiled,
    simulated_kinds: BTreeSet<&'static str>,
    /// A host that knows no unit, so that a service cannot rule out its refresh.
    unknown_host: FakeSystem,
    /// The change between two declarations, by their indices. Many hosts share it.
    changes: HashMap<(Option<usize>, usize), Option<ResourceChange>>,
    changing_values: HashSet<ValueRef>,
}

#[derive(Default)]
struct HostChanges {
    plan: Plan,
    restarts: Vec<ResourceId>,
    removals: Vec<ResourceId>,
    status: Option<TurnStatus>,
}

impl HostPlanner<'_> {
    fn plan(&mut self, host: &CompiledHost) -> HostChanges {
        let (old, catalog) = (self.old, &host.catalog);
        let [old_indices, new_indices] = [old, self.new].map(|definition| {
            definition
                .hosts
                .get(host.name())
                .map_or(&[][..], |host| &host.resources)
        });
        let mut remaining: HashMap<&ResourceId, usize> = old_indices
            .iter()
            .map(|index| (&old.declarations[*index].id, *index))
            .collect();
        let (mut new_indices, mut added) = (new_indices.iter(), HashSet::new());
        let (mut predictions, mut changes) = (Predictions::new(0), HostChanges::default());
        for entry in &catalog.entries {
            let Some(index) = (!entry.is_anchor()).then(|| new_indices.next()).flatten() else {
                predictions.record_anchor(entry);
                continue;
            };
            let before = remaining.remove(&entry.id);
            added.extend(before.is_none().then_some(&entry.id));
            let own = self.own_change(entry, before, *index);
            let Some(mut change) = own.or_else(|| self.indirect_change(entry, &predictions)) else {
                continue;
            };
            if may_restart_instead_of_start(entry, &predictions, &added)
                && let Planned::WouldChange(diff) = &mut change.planned
                && diff.has("running")
                && !old_indices.is_empty()
            {
                diff.push("restarts", Shown::Absent, "if it already runs");
                change.interrupts = true;
            }
            predictions.record(entry, &change.planned, false);
            predictions.set_result(&entry.id, change.result);
            self.changing_values.extend(
                entry
                    .as_kind::<ValueReader>()
                    .map(|reader| reader.value_ref(host.name())),
            );
            // A new host has nothing to interrupt or to lose.
            if !old_indices.is_empty() {
                changes.restarts.extend(change.interrupts.then(|| entry.id.clone()));
                changes.removals.extend(change.removes.then(|| entry.id.clone()));
            }
            changes.plan.resources.push(planned_resource(&entry.id, change.planned));
        }
        let mut changing = Vec::new();
        for entry in catalog.entries.iter().filter(|entry| !entry.refresh_on.is_empty()) {
            if let Some(refresh) = predictions.predict_refresh(entry, None, &changing, Some(&self.unknown_host)) {
                if (refresh.action == RefreshAction::Restart || entry.is_reboot()) && !old_indices.is_empty() {
                    changes.restarts.push(entry.id.clone());
                }
                changing.extend(
                    entry
                        .resource
                        .behavior()
                        .is_changed_by(refresh.action)
                        .then(|| refresh.clone()),
                );
                changes.plan.refreshes.push(refresh);
            }
        }
        let orphans = old_indices.iter().rev().map(|index| &old.declarations[*index]);
        for orphan in orphans.filter(|one| remaining.contains_key(&one.id) && !one.id.is_observed_value()) {
            changes.removals.push(orphan.id.clone());
            changes.plan.orphans.push(planned_orphan(orphan));
        }
        let updates = self.compiled.updates.get(host.name());
        changes.status = updates.map(|updates| turn_status(updates, &changes.plan, &predictions, &added));
        changes
    }

    fn own_change(&mut self, entry: &Entry, before: Option<usize>, now: usize) -> Option<ResourceChange> {
        let (old, new) = (
            before.map(|index| &self.old.declarations[index]),
            &self.new.declarations[now],
        );
        if old.is_some_and(|old| old.variants == new.variants) {
            return None;
        }
        let may_simulate = self.simulated_kinds.contains(entry.id.kind.as_str());
        let change = self.changes.entry((before, now));
        change
            .or_insert_with(|| compare_resource(entry, old, new, may_simulate))
            .clone()
    }

    /// Returns the possible change of an unchanged declaration that reads a changing path or value.
    fn indirect_change(&self, entry: &Entry, predictions: &Predictions<'_>) -> Option<ResourceChange> {
        let because = if let Some(RemoteValue { value }) = entry.as_kind() {
            Because::ChangesOn(self.changing_values.get(value)?.host.clone())
        } else {
            let reads_host = entry.id.is_observed_value() || entry.resource.behavior().inspects().is_some();
            let mut inputs = entry
                .after
                .iter()
                .filter(|edge| reads_host || matches!(edge.because, Reason::Value | Reason::Condition));
            Because::Upstream(inputs.find(|edge| predictions.is_changing(&edge.on))?.on.clone())
        };
        Some(ResourceChange {
            planned: Planned::Unknown {
                doubt: Doubt::Whether,
                because,
                as_it_stands: None,
            },
            result: PredictedResult::Open,
            interrupts: false,
            removes: false,
        })
    }
}

/// Returns whether a service watches a change, and may have run before the definition required that, as `ssh` does. A
/// service with a new package or unit file is taken to be new.
fn may_restart_instead_of_start(entry: &Entry, predictions: &Predictions<'_>, added: &HashSet<&ResourceId>) -> bool {
    let Some(service) = entry.as_kind::<Service>() else {
        return false;
    };
    let unit_file = format!("/{}", service.unit());
    let installs = |id: &ResourceId| id.kind.as_str() == Package::KIND || id.key.ends_with(&unit_file);
    service.is_running() == Some(true)
        && entry
            .refresh_on
            .iter()
            .any(|one| one.action == RefreshAction::Restart && predictions.is_changing(&one.on))
        && !entry
            .after
            .iter()
            .any(|edge| added.contains(&edge.on) && installs(&edge.on))
}

fn planned_resource(id: &ResourceId, planned: Planned) -> PlannedResource {
    PlannedResource {
        id: id.clone(),
        planned,
        cause: None,
        seal: None,
    }
}

fn planned_orphan(declaration: &Declaration) -> PlannedOrphan {
    PlannedOrphan {
        id: declaration.id.clone(),
        ownership: Ownership::Created,
        removal: match declaration.is_removable {
            true => Planned::WouldChange(Diff::of("exists", Some("yes"), "no")),
            false => Planned::NoChange,
        },
    }
}
