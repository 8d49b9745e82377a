//! Human-readable output of the commands `pending` and `orphans`.

use super::paint::Paint;
use crate::model::Ownership;
use crate::plan::{Certainty, Plan, Planned, PlannedOrphan, PlannedRefresh};
use crate::words::{HostName, join_list, visible};
use std::io::{self, Write};

/// The part of the plans to print.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum View {
    /// All changes.
    Changes,
    /// Groups of equal hosts, with their differences from the definition.
    Status,
    /// Pending restarts and reloads.
    Pending,
    /// Managed resources that were removed from the definition.
    Orphans,
}

pub(super) fn pending_refreshes(plan: &Plan) -> impl Iterator<Item = &PlannedRefresh> {
    let is_pending = |refresh: &&PlannedRefresh| refresh.certainty == Certainty::Pending;
    plan.refreshes.iter().filter(is_pending)
}

/// Writes the pending restarts and reloads.
pub(super) fn write_pending_refreshes(out: &mut dyn Write, paint: Paint, plans: &[(HostName, Plan)]) -> io::Result<()> {
    if !plans.is_empty() && plans.iter().all(|(_, plan)| pending_refreshes(plan).next().is_none()) {
        return writeln!(out, "no pending restarts or reloads");
    }
    for (host, plan) in plans {
        for refresh in pending_refreshes(plan) {
            let refresh_text = paint.yellow(&format!("{} {}", refresh.action, refresh.target));
            writeln!(
                out,
                "{host}  {refresh_text}  because of {}",
                join_list(&refresh.because)
            )?;
        }
    }
    Ok(())
}

/// Writes the managed resources that were removed from the definition.
pub(super) fn write_orphans(out: &mut dyn Write, paint: Paint, plans: &[(HostName, Plan)]) -> io::Result<()> {
    if !plans.is_empty() && plans.iter().all(|(_, plan)| plan.orphans.is_empty()) {
        return writeln!(out, "no orphaned resources");
    }
    for (host, plan) in plans {
        for orphan in &plan.orphans {
            writeln!(
                out,
                "{host}  {}  {}",
                paint.yellow(&orphan.id.to_string()),
                describe_prune_effect(orphan)
            )?;
        }
    }
    Ok(())
}

/// Describes what `apply --prune` does with an orphan.
pub(super) fn describe_prune_effect(orphan: &PlannedOrphan) -> String {
    if let Some(entry) = orphan.foreign_entry() {
        return format!(
            "`apply --prune` removes it only if it is empty, but it contains {}; `forget` keeps it",
            visible(entry)
        );
    }
    let effect = match (orphan.ownership, &orphan.removal) {
        (_, Planned::Skipped { because }) => return format!("`apply --prune` keeps it: {because} stays, and needs it"),
        (_, Planned::Failed(why)) => return format!("cannot be removed: {}", visible(why)),
        (Ownership::Adopted, _) => {
            "existed before mesos-iac managed it: `apply --prune` stops managing it, but keeps it"
        }
        (_, Planned::WouldChange(_)) => "created by an earlier run: `apply --prune` removes it",
        (_, Planned::NoChange) => "already gone, or must stay: `apply --prune` only stops managing it",
        _ => "created by an earlier run, but cannot be removed",
    };
    let refreshes = orphan.refreshes().into_iter();
    refreshes.fold(effect.to_owned(), |text, (action, target)| {
        format!("{text}, then {action}s {}", visible(target))
    })
}
