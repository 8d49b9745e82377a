//! Compares the plan of a bundle with the changes that `apply` has made.

use super::Result;
use super::job::cut_list;
use crate::collect::CollectTree as _;
use crate::model::Ledger;
use crate::plan::revocations::ACCESS_KIND;
use crate::plan::{Because, Doubt, Plan, Planned};
use crate::pull::format::Push;
use crate::state::history::{HistoryDirectory, RunResult};
use crate::state::pushes::{PushLog, PushRecord};
use crate::words::ResourceId;
use std::collections::{BTreeSet, HashMap};
use std::path::Path;

const MAX_RESOURCE_BYTES: usize = 16 << 10;

/// Returns the plan with each revocation under the ID of the resource that gave the access, as a push records it.
pub(super) fn name_grantors(plan: &Plan, ledger: &Ledger) -> Plan {
    let mut plan = plan.clone();
    for resource in plan
        .resources
        .iter_mut()
        .filter(|resource| resource.id.kind.as_str() == ACCESS_KIND)
    {
        if let Some((grantor, _)) = ledger
            .granted
            .iter()
            .find(|(_, granted)| granted.grants.contains_key(&resource.id.key))
        {
            resource.id = grantor.clone();
        }
        // A held revocation would undo the push later.
        if let Planned::Unknown {
            as_it_stands: Some(diff),
            ..
        } = &resource.planned
        {
            resource.planned = Planned::WouldChange(diff.clone());
        }
    }
    plan
}

/// Returns the pushed changes, except those that were reverted or that `plan` agrees with. If the host has the planned
/// bundle, the log loses these too. Until then, the earlier bundle may still repair, and must not undo them.
pub(super) fn drop_resolved_pushes(
    state: &Path,
    plan: &Plan,
    exempt: &BTreeSet<&ResourceId>,
    is_installed: bool,
) -> Result<Vec<PushRecord>> {
    let log = PushLog::of(state);
    let stored = log.read()?;
    let runs = HistoryDirectory::new(state, true).eventful_runs().unwrap_or_default();
    let is_reverted = |id: &&str| {
        let file = runs.iter().find(|(name, _)| name.contains(*id));
        file.and_then(|(_, path)| HistoryDirectory::read_record(path))
            .is_some_and(|run| run.result == RunResult::Reverted)
    };
    let mut reverted: BTreeSet<&str> = stored.iter().map(|record| record.origin.id.as_str()).collect_tree();
    reverted.retain(is_reverted);
    let planned: HashMap<_, _> = plan
        .resources
        .iter()
        .map(|resource| (&resource.id, &resource.planned))
        .collect();
    let mut records = stored.clone();
    for PushRecord { origin, resources } in &mut records {
        let is_in_force = !reverted.contains(origin.id.as_str());
        resources.retain(|id| is_in_force && !exempt.contains(id) && planned.get(id) != Some(&&Planned::NoChange));
    }
    if is_installed && records != stored {
        log.replace(&records)?;
    }
    Ok(records)
}

/// Returns the pushed changes that `plan` would undo, without those up to the push `replaced`.
pub(super) fn find_conflict(
    records: &[PushRecord],
    plan: &Plan,
    replaced: Option<&str>,
    is_pruned: &dyn Fn(&ResourceId) -> bool,
) -> Option<Push> {
    let touched = plan.resources.iter().filter(|resource| may_undo(&resource.planned));
    let removed = plan.orphans.iter().map(|orphan| orphan.id.clone()).filter(is_pruned);
    let touched: BTreeSet<ResourceId> = touched
        .map(|resource| resource.id.clone())
        .chain(removed)
        .collect_tree();
    let later = records
        .iter()
        .rev()
        .take_while(|record| Some(record.origin.id.as_str()) != replaced);
    let later: Vec<&PushRecord> = later.filter(|record| !record.resources.is_empty()).collect();
    let is_pushed = |id: &ResourceId| later.iter().any(|record| record.resources.contains(id));
    let mut resources: Vec<ResourceId> = touched.into_iter().filter(is_pushed).collect();
    let origin = &later.first().filter(|_| !resources.is_empty())?.origin;
    cut_list(&mut resources, MAX_RESOURCE_BYTES);
    Some(Push {
        id: origin.id.clone(),
        author: origin.person.clone(),
        time: origin.time / 1000,
        resources,
    })
}

/// Returns whether a push has failed or was interrupted, and no later `apply` has finished its work.
pub(super) fn has_failed(state: &Path, push: &Push) -> bool {
    let runs = HistoryDirectory::new(state, true).eventful_runs().unwrap_or_default();
    let file = runs.iter().find(|(name, _)| name.contains(&push.id));
    file.and_then(|(_, path)| HistoryDirectory::read_record(path))
        .is_some_and(|pushed| {
            let mut all = runs.values().filter_map(|path| HistoryDirectory::read_record(path));
            matches!(
                pushed.result,
                RunResult::Failed | RunResult::Interrupted | RunResult::PartlyReverted
            ) && !all.any(|run| {
                run.started > pushed.started && run.origin.command == "apply" && run.result == RunResult::Succeeded
            })
        })
}

fn may_undo(planned: &Planned) -> bool {
    match planned {
        // No plan ever agrees with such a guard, so the conflict would never end.
        Planned::NoChange
        | Planned::Unknown {
            because: Because::GuardNotRun | Because::Unknowable(_),
            ..
        } => false,
        Planned::Unknown {
            doubt: Doubt::Whether,
            because: Because::Upstream(_),
            as_it_stands,
        } => as_it_stands.is_some(),
        _ => true,
    }
}
