//! Human-readable output of the commands `status`, `pending` and `orphans`.

use super::paint::Paint;
use crate::model::{ChangeCause, Ownership};
use crate::plan::{Certainty, Plan, Planned, PlannedOrphan, PlannedRefresh, PlannedResource};
use crate::words::{HostName, join_list};
use std::io::{self, Write};

/// The part of the plans to print.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum View {
    /// All changes.
    Changes,
    /// A one-line summary for each host, with counts of its differences from the definition.
    Status,
    /// Pending restarts and reloads.
    Pending,
    /// Managed resources that were removed from the definition.
    Orphans,
}

/// Writes a one-line summary for each host, with counts of its differences from the definition.
pub(super) fn write_status(out: &mut dyn Write, paint: Paint, plans: &[(HostName, Plan)]) -> io::Result<()> {
    let width = plans.iter().map(|(host, _)| host.as_str().len()).max().unwrap_or(0);
    for (host, plan) in plans {
        let count =
            |predicate: fn(&Planned) -> bool| plan.resources.iter().filter(|one| predicate(&one.planned)).count();
        let pending = pending_refreshes(plan).count();
        let has_drifted = |resource: &&PlannedResource| resource.cause == Some(ChangeCause::Drift);
        let drifted = plan.resources.iter().filter(has_drifted).count();
        let findings = [
            (
                count(|planned| matches!(planned, Planned::WouldChange(_))),
                "would change",
            ),
            // The counts overlap: a drifted resource is also included in the number of resources that would change.
            (drifted, "drifted"),
            (count(|planned| matches!(planned, Planned::Unknown { .. })), "unknown"),
            (
                count(|planned| matches!(planned, Planned::Failed(_))),
                "cannot be planned",
            ),
            (
                count(|planned| matches!(planned, Planned::Skipped { .. })),
                "would be skipped",
            ),
            (pending, "awaiting refresh"),
            (plan.orphans.len(), "orphaned"),
        ];
        let differences: Vec<String> = findings
            .iter()
            .filter(|(count, _)| *count > 0)
            .map(|(count, label)| format!("{count} {label}"))
            .collect();
        let state = match (differences.is_empty(), plan.generation) {
            (true, _) => paint.green("up to date"),
            (false, 0) => format!("{}; never applied", paint.yellow(&differences.join(", "))),
            (false, _) => paint.yellow(&differences.join(", ")),
        };
        writeln!(out, "{host:width$}  {state}")?;
    }
    Ok(())
}

fn pending_refreshes(plan: &Plan) -> impl Iterator<Item = &PlannedRefresh> {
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
pub(super) fn describe_prune_effect(orphan: &PlannedOrphan) -> &'static str {
    match (orphan.ownership, &orphan.removal) {
        (Ownership::Adopted, _) => {
            "existed before mesos-iac managed it: `apply --prune` stops managing it, but keeps it"
        }
        (_, Planned::WouldChange(_)) => "created by an earlier run: `apply --prune` removes it",
        (_, Planned::NoChange) => "already gone or not removable: `apply --prune` stops managing it",
        _ => "created by an earlier run, but cannot be removed",
    }
}
