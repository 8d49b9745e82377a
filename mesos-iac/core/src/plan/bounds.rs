//! Restricts a run to the changes in a saved plan.

use super::diff_text::change_text;
use super::types::{Because, Plan, Planned, PlannedOrphan, PlannedRefresh, PlannedResource};
use crate::collect::CollectTree as _;
use crate::model::{Catalog, Entry, PackageChange, RefreshAction, Shown, ValueReader};
use crate::words::{ResourceId, check_package_version, check_rpm_version};
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet, HashMap};

/// Difference between a saved plan and the current state of a host.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Difference {
    /// The resource that differs.
    pub id: ResourceId,
    /// Planned change, as lines of text.
    pub planned: Vec<String>,
    /// Change that would be needed now, as lines of text.
    pub now: Vec<String>,
}

impl Difference {
    /// Formats the difference as lines of text: the resource ID, the planned change, and the change needed now.
    #[must_use]
    pub fn lines(&self) -> Vec<String> {
        let mut lines = vec![self.id.to_string(), "planned:".to_owned()];
        lines.extend(self.planned.iter().map(|line| format!("  {line}")));
        lines.push("now:".to_owned());
        lines.extend(self.now.iter().map(|line| format!("  {line}")));
        lines
    }
}

/// The changes that a saved plan allows. A run reports any other change, but does not make it.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Bounds {
    /// Resources that may be changed.
    pub changes: BTreeSet<ResourceId>,
    /// Resources that may be refreshed, each with the strongest action allowed.
    pub refreshes: BTreeMap<ResourceId, RefreshAction>,
    /// Orphans that `--prune` may remove.
    pub removed: BTreeSet<ResourceId>,
    /// Orphans that `--prune` may stop managing but must not change.
    pub released: BTreeSet<ResourceId>,
}

impl Plan {
    /// Returns the changes that this plan allows a run to make. Leaves out the refreshes that the plan shows as
    /// postponed, because approving the plan did not approve them.
    #[must_use]
    pub fn bounds(&self, catalog: &Catalog) -> Bounds {
        let orphans = |is_selected: fn(&Planned) -> bool| {
            let selected = self.orphans.iter().filter(|orphan| is_selected(&orphan.removal));
            selected.map(|orphan| orphan.id.clone()).collect_tree()
        };
        Bounds {
            changes: self.changing_resources(),
            refreshes: self.planned_refreshes(catalog, |refresh| refresh.held.is_none()),
            removed: orphans(|removal| matches!(removal, Planned::WouldChange(_))),
            released: orphans(|removal| matches!(removal, Planned::NoChange)),
        }
    }

    /// Returns the strongest planned refresh of each target. A planned start of a service also allows a restart. If a
    /// run is interrupted after starting the service but before recording the start, the repeated run needs that
    /// restart.
    fn planned_refreshes(
        &self,
        catalog: &Catalog,
        is_selected: fn(&PlannedRefresh) -> bool,
    ) -> BTreeMap<ResourceId, RefreshAction> {
        let entries: HashMap<&ResourceId, &Entry> = catalog.entries.iter().map(|entry| (&entry.id, entry)).collect();
        let mut allowed = BTreeMap::new();
        for resource in &self.resources {
            let (Planned::WouldChange(diff)
            | Planned::Unknown {
                as_it_stands: Some(diff),
                ..
            }) = &resource.planned
            else {
                continue;
            };
            let Some(entry) = entries.get(&resource.id) else {
                continue;
            };
            let behavior = entry.resource.behavior();
            let actions = [RefreshAction::Rerun, RefreshAction::Reload, RefreshAction::Restart];
            let done = actions
                .into_iter()
                .filter(|action| behavior.satisfies(diff, *action))
                .max();
            allowed.extend(done.map(|action| (resource.id.clone(), action)));
        }
        for refresh in self.refreshes.iter().filter(|refresh| is_selected(refresh)) {
            let strongest = allowed.entry(refresh.target.clone()).or_insert(refresh.action);
            *strongest = (*strongest).max(refresh.action);
        }
        for (action, target) in self.orphans.iter().flat_map(PlannedOrphan::refreshes) {
            // The text of an ID has only the short name of its kind. An undeclared target is always a service.
            let declared = entries
                .keys()
                .find(|id| target.contains(&id.key) && id.to_string() == target);
            if let Some(id) = declared.map(|id| (*id).clone()).or_else(|| target.parse().ok()) {
                let strongest = allowed.entry(id).or_insert(action);
                *strongest = (*strongest).max(action);
            }
        }
        allowed
    }

    /// Returns the digests of the observed values that must not change between plan and run: the values that planned
    /// changes depend on, and all secrets that this host observes. Such a secret may be sent to a new host, which has
    /// no key for computing digests yet. So only this host can detect that the secret has changed.
    pub(crate) fn pinned_value_digests(&self, catalog: &Catalog) -> HashMap<&ResourceId, &str> {
        let relevant = affected_resources_with_dependencies(self, catalog);
        let is_secret = |id: &ResourceId| {
            catalog
                .get::<ValueReader>(&id.key)
                .is_some_and(|reader| reader.value_ref(&catalog.host).is_secret)
        };
        let values = self.resources.iter().filter(|resource| resource.id.is_observed_value());
        values
            .filter(|resource| relevant.contains(&resource.id) || is_secret(&resource.id))
            .filter_map(|resource| Some((&resource.id, resource.seal.as_deref()?)))
            .collect()
    }

    fn changing_resources(&self) -> BTreeSet<ResourceId> {
        let may_change = |planned: &Planned| matches!(planned, Planned::WouldChange(_) | Planned::Unknown { .. });
        let planned = self.resources.iter().filter(|resource| may_change(&resource.planned));
        planned.map(|resource| resource.id.clone()).collect_tree()
    }

    /// Returns the planned package versions. A run with this plan installs exactly these versions, even if the
    /// repositories offer newer ones.
    #[must_use]
    pub fn versions(&self) -> BTreeMap<ResourceId, String> {
        let version = |resource: &PlannedResource| {
            let Planned::WouldChange(diff) = &resource.planned else {
                return None;
            };
            match &diff.change("version")?.to {
                Shown::Value(version)
                    if check_package_version(version).is_ok() || check_rpm_version(version).is_ok() =>
                {
                    Some((resource.id.clone(), version.clone()))
                }
                _ => None,
            }
        };
        self.resources.iter().filter_map(version).collect_tree()
    }
}

/// Returns the changes that a new plan (`now`) contains but a saved plan (`earlier`) does not. Ignores changes that
/// only `earlier` contains, because an interrupted run may have made them already. Compares only the resources that
/// `earlier` changes or refreshes, and their dependencies.
#[must_use]
pub fn beyond(earlier: &Plan, now: &Plan, catalog: &Catalog) -> Vec<Difference> {
    let earlier_by_id: BTreeMap<&ResourceId, &PlannedResource> = earlier
        .resources
        .iter()
        .map(|resource| (&resource.id, resource))
        .collect_tree();
    let read = affected_resources_with_dependencies(earlier, catalog);
    let values = earlier.pinned_value_digests(catalog);
    let mut differences = Vec::new();
    for resource in &now.resources {
        let Some(known) = earlier_by_id.get(&resource.id) else {
            continue;
        };
        let planned = &known.planned;
        let is_within = match (planned, &resource.planned) {
            (
                _,
                Planned::NoChange
                | Planned::Unknown {
                    because: Because::Waits { .. },
                    ..
                },
            )
            | (Planned::Unknown { .. }, _) => true,
            (planned, now) => planned == now,
        };
        // `is_broken` means that a secret has changed since the plan was saved. To detect this, compare the seals,
        // which are keyed digests of the secrets in a change. The saved plan has no seal to compare if the host had no
        // digest key yet.
        let is_broken = known.seal.is_some() && resource.seal != known.seal && resource.planned != Planned::NoChange;
        if read.contains(&resource.id) && !is_within {
            differences.push(Difference {
                id: resource.id.clone(),
                planned: describe_planned_result(planned),
                now: describe_planned_result(&resource.planned),
            });
        } else if values.contains_key(&resource.id) && resource.seal.is_some() && resource.seal != known.seal {
            differences.push(Difference {
                id: resource.id.clone(),
                planned: describe_planned_result(planned),
                now: vec!["the observed value differs from the plan".to_owned()],
            });
        } else if read.contains(&resource.id) && is_broken {
            let mut now = describe_planned_result(&resource.planned);
            now.push("the current or the new secret differs from the plan".to_owned());
            differences.push(Difference {
                id: resource.id.clone(),
                planned: describe_planned_result(planned),
                now,
            });
        }
    }
    differences.extend(undeclared_package_differences(earlier, now));
    // Report each refresh that goes beyond the saved plan. A reload is acceptable where the saved plan has a restart,
    // but not the other way around.
    let allowed = earlier.planned_refreshes(catalog, |_| true);
    let exceeds_plan = |refresh: &&PlannedRefresh| {
        let known = allowed.get(&refresh.target);
        refresh.held.is_none() && read.contains(&refresh.target) && known.is_none_or(|known| *known < refresh.action)
    };
    differences.extend(now.refreshes.iter().filter(exceeds_plan).map(|refresh| Difference {
        id: refresh.target.clone(),
        planned: vec![match allowed.get(&refresh.target) {
            Some(known) => known.to_string(),
            None => "no refresh".to_owned(),
        }],
        now: vec![refresh.action.to_string()],
    }));
    differences
}

/// Returns the changes to undeclared packages, such as dependencies, that are in the new plan (`now`) but not in the
/// saved plan (`earlier`).
fn undeclared_package_differences(earlier: &Plan, now: &Plan) -> Vec<Difference> {
    // If the saved plan could not predict a package transaction, accept any package changes.
    if earlier
        .transactions
        .iter()
        .any(|transaction| transaction.unknown.is_some())
    {
        return Vec::new();
    }
    let known: Vec<&PackageChange> = earlier.transactions.iter().flat_map(|one| &one.along).collect();
    let mut differences = Vec::new();
    for transaction in &now.transactions {
        let Some(id) = transaction.of.first() else { continue };
        for change in transaction.along.iter().filter(|change| !known.contains(change)) {
            let planned = known.iter().find(|planned| planned.name == change.name);
            let along = |change: &PackageChange| vec![format!("also changes {change}")];
            differences.push(Difference {
                id: id.clone(),
                planned: planned.map_or_else(
                    || vec![format!("no change of {}", change.name)],
                    |planned| along(planned),
                ),
                now: along(change),
            });
        }
    }
    differences
}

/// Returns all resources that the plan changes or refreshes, with their dependencies.
fn affected_resources_with_dependencies(plan: &Plan, catalog: &Catalog) -> BTreeSet<ResourceId> {
    let mut read = plan.changing_resources();
    read.extend(plan.refreshes.iter().map(|refresh| refresh.target.clone()));
    // Iterate backwards to find transitive dependencies in one pass: each entry comes after its dependencies.
    for entry in catalog.entries.iter().rev() {
        if read.contains(&entry.id) {
            read.extend(entry.after.iter().map(|edge| edge.on.clone()));
        }
    }
    read
}

fn describe_planned_result(planned: &Planned) -> Vec<String> {
    match planned {
        Planned::NoChange => vec!["no change".to_owned()],
        Planned::WouldChange(diff) => change_text(diff).lines,
        Planned::Unknown { because, .. } => vec![format!("unknown: {because}")],
        Planned::Failed(error) => vec![format!("cannot be planned: {error}")],
        Planned::Skipped { because } => vec![format!("would be skipped: {because} cannot be planned")],
    }
}
