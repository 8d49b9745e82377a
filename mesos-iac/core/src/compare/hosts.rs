//! Builds the plans of hosts and schedulers from the changes of their resources.

use super::consequences::{
    Harm, Interruption, Removal, is_affected_by, is_reached_by, reaches_far, reads_result_of, runs,
};
use super::definition::{Declaration, StoredDefinition};
use super::differences::differences;
use super::resources::{ResourceChange, add_hidden_differences, compare_resource, judge_variants, uncertain};
use super::secret_files::ChangedSecrets;
use super::updates::{Quorum, forecast_updates, turn_status};
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost};
use crate::converge::Event;
use crate::kinds::Service;
use crate::model::registry::is_built_in;
use crate::model::run::turns::TurnStatus;
use crate::model::{
    AfterFailure, Catalog, Converge, DeclaredFacts, Diff, Effects, Entry, Kind as _, KindRegistration, Ownership,
    ReadSystem, Reason, RefreshAction, RemoteValue, Shown, Step, Subscription, Timing, ValueReader,
};
use crate::plan::revocations::{ACCESS_KIND, grant_names};
use crate::plan::{
    Because, Doubt, Plan, Planned, PlannedOrphan, PlannedResource, PredictedResult, Predictions, Properties,
};
use crate::system::FakeSystem;
use crate::words::{HostName, ResourceId, ValueRef};
use std::cell::LazyCell;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};
use std::path::{Path, PathBuf};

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
    /// The resources that become absent or orphaned, or may delete something.
    pub(crate) removals: BTreeSet<ResourceId>,
    /// True if the old definition has no connections, triggers and rules of rolling updates.
    pub(crate) lacks_details: bool,
}

/// Compares the `selected` hosts of `compiled`, whose stored form is `new`, with an `old` definition. `old_file`
/// returns the old version of a local file, if that is at hand.
pub(crate) fn compare(
    old: &StoredDefinition,
    new: &StoredDefinition,
    compiled: &Compiled,
    selected: &[&CompiledHost],
    old_file: &dyn Fn(&Path) -> Option<PathBuf>,
) -> Comparison {
    let services = new
        .declarations
        .iter()
        .filter(|one| one.id.kind.as_str() == Service::KIND);
    let mut planner = HostPlanner {
        old,
        new,
        compiled,
        secrets: ChangedSecrets::new(old, new, old_file),
        unknown_host: services.fold(FakeSystem::new(), |system, service| {
            system.without_unit(&crate::model::full_unit_name(&service.id.key))
        }),
        changes: HashMap::new(),
        changing_values: HashSet::new(),
    };
    let names: BTreeSet<&HostName> = selected.iter().map(|host| host.name()).collect_tree();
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
    let mut interruptions = BTreeMap::new();
    for (name, host) in hosts.into_iter().filter(|(name, _)| names.contains(name)) {
        // A new host has nothing to interrupt or to lose.
        if old.hosts.contains_key(name) {
            comparison.restarts.extend(host.interruptions.keys().cloned());
            comparison.removals.extend(host.removals);
            interruptions.insert(name, host.interruptions);
            comparison.lacks_details |= old.details(name).is_none();
            let notes = compare_settings(name, old, new, &host.plan)
                .into_iter()
                .chain(host.notes);
            comparison
                .events
                .extend(notes.map(|note| (name.clone(), Event::Noted(note))));
        } else {
            comparison.new_hosts.insert(name.clone());
        }
        comparison.plans.push((name.clone(), host.plan));
        statuses.extend(host.status.map(|status| (name, status)));
    }
    comparison.old_cluster = (old.cluster != new.cluster).then(|| old.cluster.clone());
    forecast_updates(old, new, compiled, &statuses, &interruptions, &mut comparison);
    if selected.len() == compiled.hosts.len() {
        let removed = old.hosts.keys().filter(|name| !new.hosts.contains_key(*name));
        comparison.removed_hosts = removed.cloned().collect_tree();
        for scheduler in old
            .workloads
            .keys()
            .chain(new.workloads.keys())
            .collect_tree::<BTreeSet<_>>()
        {
            comparison.compare_workloads(scheduler, &planner);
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

    fn compare_workloads(&mut self, scheduler: &str, planner: &HostPlanner<'_>) {
        let [mut old, new] = [planner.old, planner.new].map(|definition| {
            let workloads = definition.workloads.get(scheduler).into_iter().flatten();
            workloads.map(|(id, body)| (id, body)).collect_tree::<BTreeMap<_, _>>()
        });
        let properties = |body| {
            let mut properties = Properties::default();
            properties.insert("", body);
            properties
        };
        let deployment = planner
            .compiled
            .deployments
            .iter()
            .find(|one| one.scheduler == scheduler);
        let catalog = deployment.and_then(|one| Some(&one.catalogs.first()?.catalog));
        let mut plan = Plan::default();
        for (id, body) in new {
            let (before, mut diff) = (old.remove(id), Diff::new());
            let found = before.map(|before| differences(before, body)).unwrap_or_default();
            properties(body).add_changes(before.map(properties).as_ref(), &mut diff);
            add_hidden_differences(&found, &mut diff);
            let rotation = before
                .and(catalog)
                .and_then(|catalog| planner.secrets.find_in(catalog, catalog.entry(id)?));
            let only_grows = found.iter().all(|one| {
                one.path == ["instances"] && one.from.as_u64().is_some_and(|from| Some(from) < one.to.as_u64())
            });
            self.restarts
                .extend((!only_grows || rotation.is_some()).then(|| id.clone()));
            let change = match diff.is_empty() {
                true => rotation.map(|reason| uncertain(&reason, diff)),
                false => Some(Planned::WouldChange(diff)),
            };
            plan.resources.extend(change.map(|change| planned_resource(id, change)));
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

/// Returns a note for each difference of a host that its plan does not show.
fn compare_settings(name: &HostName, old: &StoredDefinition, new: &StoredDefinition, plan: &Plan) -> Vec<String> {
    let details = old.details(name).zip(new.details(name));
    let [from, to] = [old, new].map(|definition| {
        let facts = definition.hosts.get(name).map(|host| host.facts.clone());
        let DeclaredFacts { os, arch, address } = facts.unwrap_or_default();
        let facts = [
            address.map(|address| ("address".to_owned(), address.to_string())),
            os.map(|os| ("os".to_owned(), os.to_string())),
            arch.map(|arch| ("arch".to_owned(), arch.to_string())),
        ];
        let settings = details
            .and(definition.details(name))
            .map(|details| details.settings.clone());
        facts
            .into_iter()
            .flatten()
            .chain(settings.unwrap_or_default())
            .collect_tree()
    });
    let mut notes = Vec::new();
    for (setting, values) in differing_values(&from, &to) {
        let [from, to] = values.map(|value| value.map_or("not declared", String::as_str));
        notes.push(format!("{setting}: {from} → {to}"));
    }
    let Some((old, new)) = details else { return notes };
    notes.extend(
        differing_values(&old.updates, &new.updates).map(|(update, values)| match values {
            [None, _] => format!("{update}: new"),
            [_, None] => format!("{update}: no longer declared"),
            _ => format!("{update}: the rules differ"),
        }),
    );
    if old.graph != new.graph && notes.is_empty() && *plan == Plan::default() {
        notes.push("the order, roles, triggers, retries or saved facts of resources differ".to_owned());
    }
    notes
}

fn differing_values<'m>(
    old: &'m BTreeMap<String, String>,
    new: &'m BTreeMap<String, String>,
) -> impl Iterator<Item = (&'m String, [Option<&'m String>; 2])> {
    let names: BTreeSet<_> = old.keys().chain(new.keys()).collect_tree();
    names
        .into_iter()
        .map(|name| (name, [old.get(name), new.get(name)]))
        .filter(|(_, [from, to])| from != to)
}

struct HostPlanner<'c> {
    old: &'c StoredDefinition,
    new: &'c StoredDefinition,
    compiled: &'c Compiled,
    secrets: ChangedSecrets<'c>,
    /// A host that knows no unit, so that a service cannot rule out its refresh.
    unknown_host: FakeSystem,
    /// The change between two declarations, by their indices. Many hosts share it.
    changes: HashMap<(Option<usize>, usize), Option<ResourceChange>>,
    changing_values: HashSet<ValueRef>,
}

#[derive(Default)]
struct HostChanges {
    plan: Plan,
    interruptions: BTreeMap<ResourceId, Interruption>,
    removals: Vec<ResourceId>,
    notes: Vec<String>,
    status: Option<TurnStatus>,
}

impl HostChanges {
    /// Records the harm of a change, with a note if the diff does not reveal it.
    fn record(&mut self, id: &ResourceId, harm: Harm) {
        if harm.interruption != Interruption::None {
            self.interruptions.insert(id.clone(), harm.interruption);
        }
        self.removals
            .extend((harm.removal != Removal::None).then(|| id.clone()));
        self.notes.push(match (harm.interruption, harm.removal) {
            (Interruption::Possible, Removal::Possible) => format!("{id} may restart or delete something"),
            (Interruption::Possible, _) => format!("{id} may restart something"),
            (_, Removal::Possible) => format!("{id} may delete something"),
            _ => return,
        });
    }

    fn record_restart(&mut self, id: &ResourceId) {
        self.interruptions.entry(id.clone()).or_insert(Interruption::Possible);
    }
}

/// The changes of a host that come before the resource at hand.
struct Upstream<'c> {
    catalog: &'c Catalog,
    predictions: Predictions<'c>,
    /// Entries that may change or rerun, by their own ID and by the IDs of the anchors that follow them.
    changing: HashMap<&'c ResourceId, &'c Entry>,
    /// The changing resources that can affect others without an edge.
    far_reaching: Vec<(&'c ResourceId, Effects)>,
    /// Orphans that `--prune` may remove, by the index of their declaration.
    orphans: BTreeMap<usize, Effects>,
}

impl<'c> HostPlanner<'c> {
    fn plan(&mut self, host: &'c CompiledHost) -> HostChanges {
        let (old, catalog) = (self.old, &host.catalog);
        let [old_indices, new_indices] = [old, self.new].map(|definition| {
            definition
                .hosts
                .get(host.name())
                .map_or(&[][..], |host| &host.resources)
        });
        let earlier: HashMap<&ResourceId, usize> = old_indices
            .iter()
            .map(|index| (&old.declarations[*index].id, *index))
            .collect();
        let (mut new_indices, mut added, mut changes) = (new_indices.iter(), HashSet::new(), HostChanges::default());
        let mut upstream = Upstream {
            catalog,
            predictions: Predictions::new(0),
            changing: HashMap::new(),
            far_reaching: Vec::new(),
            orphans: BTreeMap::new(),
        };
        self.plan_orphans(old_indices, &mut upstream, &mut changes);
        for entry in &catalog.entries {
            let Some(&index) = (!entry.is_anchor()).then(|| new_indices.next()).flatten() else {
                upstream.predictions.record_anchor(entry);
                let first = entry
                    .after
                    .iter()
                    .find_map(|edge| upstream.changing.get(&edge.on).copied());
                upstream.changing.extend(first.map(|first| (&entry.id, first)));
                continue;
            };
            let before = earlier.get(&entry.id).copied();
            added.extend(before.is_none().then_some(&entry.id));
            let reruns =
                |one: &Subscription| one.action == RefreshAction::Rerun && upstream.changing.contains_key(&one.on);
            if entry.refresh_on.iter().any(reruns) {
                upstream.changing.insert(&entry.id, entry);
            }
            let Some(mut change) = self.change(entry, before, index, &upstream) else {
                continue;
            };
            if may_restart_instead_of_start(entry, &upstream, &added)
                && let Planned::WouldChange(diff)
                | Planned::Unknown {
                    as_it_stands: Some(diff),
                    ..
                } = &mut change.planned
                && diff.has("running")
                && old.hosts.contains_key(host.name())
            {
                diff.push("restarts", Shown::Absent, "if it already runs");
                changes.record_restart(&entry.id);
            }
            upstream.predictions.record(entry, &change.planned, false);
            upstream.predictions.set_result(&entry.id, change.result);
            if change.result != PredictedResult::Same {
                upstream.changing.insert(&entry.id, entry);
                let effects = Some(entry.resource.behavior().effects()).filter(reaches_far);
                upstream
                    .far_reaching
                    .extend(effects.map(|effects| (&entry.id, effects)));
            }
            self.changing_values.extend(
                entry
                    .as_kind::<ValueReader>()
                    .map(|reader| reader.value_ref(host.name())),
            );
            changes.record(&entry.id, change.harm);
            changes.plan.resources.push(planned_resource(&entry.id, change.planned));
        }
        self.plan_revocations(&earlier, catalog, &mut changes);
        self.plan_refreshes(&earlier, &mut upstream, &mut changes);
        let updates = self.compiled.updates.get(host.name());
        changes.status = updates.map(|updates| turn_status(updates, &changes.plan, &upstream.predictions, &added));
        changes
    }

    fn plan_orphans(&self, old_indices: &[usize], upstream: &mut Upstream<'c>, changes: &mut HostChanges) {
        let declared: HashSet<_> = upstream.catalog.resources().map(|entry| &entry.id).collect();
        for &index in old_indices.iter().rev() {
            let orphan = &self.old.declarations[index];
            if declared.contains(&orphan.id) || orphan.id.is_observed_value() {
                continue;
            }
            changes.plan.orphans.push(planned_orphan(orphan));
            let resource = orphan.resource();
            let behavior = resource.as_ref().map(|resource| resource.behavior());
            // A kind with rules for pruning may have found its inverse on the host.
            if orphan.is_removable || behavior.is_none_or(|behavior| behavior.pruning().is_some()) {
                changes.record(&orphan.id, Harm::of_pruning(&orphan.id, behavior));
            } else {
                changes.removals.push(orphan.id.clone());
                // Otherwise, the host may still have the inverse of an earlier declaration.
                let stays = |behavior: &dyn Converge| {
                    behavior.effects().writes.is_empty()
                        || KindRegistration::asks_to_keep(orphan.id.kind.as_str(), behavior)
                };
                if behavior.is_some_and(stays) {
                    continue;
                }
            }
            upstream.predictions.set_result(&orphan.id, PredictedResult::Open);
            upstream
                .orphans
                .insert(index, behavior.map(Converge::effects).unwrap_or_default());
        }
    }

    /// Adds the access that only the old definition gives.
    fn plan_revocations(&self, earlier: &HashMap<&ResourceId, usize>, catalog: &Catalog, changes: &mut HostChanges) {
        let (edited, orphans) = (changes.plan.resources.iter(), changes.plan.orphans.iter());
        let ids = edited.map(|one| &one.id).chain(orphans.map(|one| &one.id));
        let old = ids.filter_map(|id| Some((id, self.old.declarations[*earlier.get(id)?].resource()?)));
        let given = LazyCell::new(|| {
            catalog
                .resources()
                .flat_map(|entry| grant_names(&*entry.resource))
                .collect::<HashSet<_>>()
        });

        let (mut revoked, mut only_access) = (BTreeMap::new(), HashSet::new());
        for (id, resource) in old {
            let Some(access) = resource.behavior().access() else {
                continue;
            };
            let (grants, new) = (
                access.grants(),
                catalog.entry(id).and_then(|entry| entry.resource.behavior().access()),
            );
            only_access.extend((access.is_only_access() && !grants.is_empty()).then(|| id.clone()));
            for grant in grants.into_iter().filter(|grant| !given.contains(&grant.name)) {
                if new.is_none_or(|new| new.narrow_revocation(grant.revocation).is_some()) {
                    revoked.insert(grant.name, grant.is_login);
                }
            }
        }

        changes.plan.orphans.retain(|orphan| !only_access.contains(&orphan.id));
        for (name, is_login) in revoked {
            let Ok(id) = ResourceId::new(ACCESS_KIND, name) else {
                continue;
            };
            let mut diff = Diff::new();
            diff.push(
                "granted",
                if is_login {
                    "if a run has created the account"
                } else {
                    "yes"
                },
                Shown::Absent,
            );
            changes.removals.push(id.clone());
            changes
                .plan
                .resources
                .push(planned_resource(&id, Planned::WouldChange(diff)));
        }
    }

    fn plan_refreshes(
        &self,
        earlier: &HashMap<&ResourceId, usize>,
        upstream: &mut Upstream<'c>,
        changes: &mut HostChanges,
    ) {
        let catalog = upstream.catalog;
        for source in self.newly_watched_steps(catalog) {
            if !upstream.predictions.is_changing(source) {
                upstream.predictions.set_result(source, PredictedResult::Open);
            }
        }
        let mut changing = Vec::new();
        for entry in &catalog.entries {
            let on_orphans = self.triggers_on_orphans(entry, earlier.get(&entry.id).copied(), upstream);
            if entry.refresh_on.is_empty() && on_orphans.is_empty() {
                continue;
            }
            let mut entry = entry.clone();
            entry.refresh_on.extend(on_orphans);
            // A custom kind would take the empty host for the real one, and rule out its refresh.
            let host = is_built_in(&entry.id).then_some(&self.unknown_host as &dyn ReadSystem);
            if let Some(refresh) = upstream.predictions.predict_refresh(&entry, None, &changing, host) {
                if refresh.action == RefreshAction::Restart || entry.is_reboot() {
                    changes.record_restart(&entry.id);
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
    }

    /// Returns the resources that change in every run, and that have a new watcher.
    fn newly_watched_steps(&self, catalog: &'c Catalog) -> Vec<&'c ResourceId> {
        if self.old.details(&catalog.host).is_none() {
            return Vec::new();
        }
        let watchers = |definition: &'c StoredDefinition, id: &ResourceId| -> BTreeSet<_> {
            let triggers = definition
                .details(&catalog.host)
                .into_iter()
                .flat_map(|details| &details.triggers);
            let own = triggers.filter(|(_, watched, _)| definition.declarations[*watched].id == *id);
            own.map(|(watcher, _, action)| (&definition.declarations[*watcher].id, *action))
                .collect_tree()
        };
        let steps = catalog
            .resources()
            .filter(|entry| entry.resource.behavior().step() == Some(Step::EveryApply { is_change: true }));
        steps
            .map(|entry| &entry.id)
            .filter(|id| !watchers(self.new, id).is_subset(&watchers(self.old, id)))
            .collect()
    }

    /// Returns the triggers that the old declaration of `entry` had on orphans. `--prune` still obeys them.
    fn triggers_on_orphans(&self, entry: &Entry, before: Option<usize>, upstream: &Upstream<'_>) -> Vec<Subscription> {
        let trigger = |orphan: usize, action| Subscription {
            is_implied: false,
            on: self.old.declarations[orphan].id.clone(),
            action,
            timing: Timing::default(),
            after_failure: AfterFailure::default(),
        };
        let Some(before) = before.filter(|_| !upstream.orphans.is_empty()) else {
            return Vec::new();
        };
        match self.old.details(&upstream.catalog.host) {
            Some(details) => {
                let own = details
                    .triggers
                    .iter()
                    .filter(|(watcher, watched, _)| *watcher == before && upstream.orphans.contains_key(watched));
                own.map(|(_, watched, action)| trigger(*watched, *action)).collect()
            }
            None if runs(entry.resource.behavior()) && !entry.is_reboot() || !is_built_in(&entry.id) => upstream
                .orphans
                .keys()
                .map(|orphan| trigger(*orphan, RefreshAction::Restart))
                .collect(),
            None => Vec::new(),
        }
    }

    /// Returns the change that follows from the declaration of a resource and from its inputs.
    fn change(
        &mut self,
        entry: &Entry,
        before: Option<usize>,
        now: usize,
        upstream: &Upstream<'_>,
    ) -> Option<ResourceChange> {
        let (old, new) = (
            before.map(|index| &self.old.declarations[index]),
            &self.new.declarations[now],
        );
        let own = old
            .is_none_or(|old| old.variants != new.variants)
            .then(|| {
                let change = self.changes.entry((before, now));
                change
                    .or_insert_with(|| compare_resource(upstream.catalog, entry, old, new))
                    .clone()
            })
            .flatten();
        let Some(because) = old.and_then(|_| self.changing_input(entry, upstream)) else {
            return own;
        };
        let mut harm = Harm::of_new_input(entry);
        if entry
            .after
            .iter()
            .any(|edge| edge.because == Reason::Condition && upstream.changing.contains_key(&edge.on))
        {
            let variants = new.parse();
            for earlier in [None, Some(&variants)] {
                harm = harm.worst(judge_variants(upstream.catalog, entry, earlier, &variants).1);
            }
        }
        let as_it_stands = match own {
            Some(own) if own.result != PredictedResult::Same => {
                return Some(ResourceChange {
                    harm: harm.worst(own.harm),
                    ..own
                });
            }
            Some(ResourceChange {
                planned:
                    Planned::WouldChange(diff)
                    | Planned::Unknown {
                        as_it_stands: Some(diff),
                        ..
                    },
                ..
            }) => Some(diff),
            _ => None,
        };
        Some(ResourceChange {
            planned: Planned::Unknown {
                doubt: Doubt::Whether,
                because,
                as_it_stands,
            },
            result: PredictedResult::Open,
            harm,
        })
    }

    /// Returns why a resource may change even if its declaration stays the same.
    fn changing_input(&self, entry: &Entry, upstream: &Upstream<'_>) -> Option<Because> {
        if let Some(RemoteValue { value }) = entry.as_kind() {
            return Some(Because::ChangesOn(self.changing_values.get(value)?.host.clone()));
        }
        let behavior = entry.resource.behavior();
        let dependency = entry.after.iter().find_map(|edge| {
            let first = upstream.changing.get(&edge.on)?;
            let is_input = matches!(edge.because, Reason::Value | Reason::Condition)
                || is_affected_by(entry, first.resource.behavior(), &self.unknown_host);
            is_input.then_some(&first.id)
        });
        let orphan = || {
            let reads_host = entry.id.is_observed_value() || behavior.inspects().is_some() || !is_built_in(&entry.id);
            let (index, _) = upstream
                .orphans
                .iter()
                .find(|(_, effects)| reads_host && reads_result_of(&behavior.effects(), effects))?;
            Some(&self.old.declarations[*index].id)
        };
        let without_edge = || {
            let mut earlier = upstream.far_reaching.iter();
            earlier.find_map(|(id, effects)| is_reached_by(entry, effects).then_some(*id))
        };
        match dependency.or_else(without_edge).or_else(orphan) {
            Some(id) => Some(Because::Upstream(id.clone())),
            None => self.secrets.find_in(upstream.catalog, entry).map(Because::Unknowable),
        }
    }
}

/// Returns whether a service watches a change, and may have run before the definition required that, as `ssh` does. A
/// new service with a new unit file is taken not to run.
fn may_restart_instead_of_start(entry: &Entry, upstream: &Upstream<'_>, added: &HashSet<&ResourceId>) -> bool {
    let Some(service) = entry.as_kind::<Service>() else {
        return false;
    };
    let unit_file = format!("/{}", service.unit());
    let installs = |id: &ResourceId| added.contains(&entry.id) && id.key.ends_with(&unit_file);
    service.is_running() == Some(true)
        && entry
            .refresh_on
            .iter()
            .any(|one| one.action == RefreshAction::Restart && upstream.changing.contains_key(&one.on))
        && !entry
            .after
            .iter()
            .any(|edge| added.contains(&edge.on) && installs(&edge.on))
}

pub(super) fn planned_resource(id: &ResourceId, planned: Planned) -> PlannedResource {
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
