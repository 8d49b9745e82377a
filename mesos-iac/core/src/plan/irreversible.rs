use super::types::{Plan, Planned};
use crate::model::{Catalog, Diff, Effect, Entry, RefreshAction, Step};
use crate::words::ResourceId;
use std::collections::BTreeSet;

const CANNOT_REVERT: &str = "a revert would keep these changes";

/// Returns the resources whose planned changes cannot be reverted, such as packages, users and commands. They
/// remain if the run is reverted. Each resource is listed once, in the order of
/// the plan.
#[must_use]
pub fn lasting<'p>(catalog: &Catalog, plan: &'p Plan) -> Vec<&'p ResourceId> {
    let none = Diff::new();
    let changes = plan.resources.iter().filter_map(|resource| {
        let diff = match &resource.planned {
            Planned::WouldChange(diff) => diff,
            Planned::Unknown { as_it_stands, .. } => as_it_stands.as_ref().unwrap_or(&none),
            Planned::NoChange | Planned::Failed(_) | Planned::Skipped { .. } => return None,
        };
        has_lasting_effect(catalog.entry(&resource.id)?, diff).then_some(&resource.id)
    });
    let reruns = plan
        .refreshes
        .iter()
        .filter(|refresh| refresh.action == RefreshAction::Rerun);
    let mut seen = BTreeSet::new();
    changes
        .chain(reruns.map(|refresh| &refresh.target))
        .filter(|id| seen.insert(*id))
        .collect()
}

/// Returns whether a change of the resource has effects beyond files and units.
pub(crate) fn has_lasting_effect(entry: &Entry, diff: &Diff) -> bool {
    let behavior = entry.resource.behavior();
    if matches!(behavior.step(), Some(Step::Wait { .. })) {
        return false;
    }
    let is_undone = |effect: &Effect| matches!(effect, Effect::Path(_) | Effect::FilePart(..) | Effect::Unit(_));
    let can_be_undone = behavior.effects().writes.iter().any(is_undone) || !behavior.touches(diff).is_empty();
    behavior.lasts() || !can_be_undone && behavior.revert().is_none()
}

fn is_release(entry: &Entry) -> bool {
    let behavior = entry.resource.behavior();
    behavior.lasts() && behavior.revert().is_some()
}

/// Describes the changes that cannot be reverted. Returns `None` if all changes can be reverted.
#[must_use]
pub fn lasting_text(catalog: &Catalog, plan: &Plan) -> Option<String> {
    let describe = |id: &&ResourceId| {
        let mut reruns = plan
            .refreshes
            .iter()
            .filter(|refresh| refresh.action == RefreshAction::Rerun);
        match reruns.any(|refresh| refresh.target == **id && !catalog.entry(id).is_some_and(Entry::is_reboot)) {
            true => format!("{id} (a revert runs it again)"),
            false if catalog.entry(id).is_some_and(is_release) => format!("{id} (unless a service or turn needs it)"),
            false => id.to_string(),
        }
    };
    let ids: Vec<String> = lasting(catalog, plan).iter().map(describe).collect();
    (!ids.is_empty()).then(|| format!("{CANNOT_REVERT}: {}", ids.join(", ")))
}
