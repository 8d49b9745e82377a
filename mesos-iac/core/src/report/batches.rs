//! Collects and prints the batches of the rolling updates in a plan.

use super::markdown::format_as_code;
use super::paint::Paint;
use crate::converge::{Event, PlannedTurn};
use crate::fleet::FleetEvent;
use crate::plan::PlannedBatch;
use crate::words::{HostName, fold_names, visible};
use std::io::{self, Write};

/// Adds the host of an [`Event::TurnPlanned`] to its batch. Ignores other events.
pub(crate) fn record_planned_turn(batches: &mut Vec<PlannedBatch>, event: &FleetEvent) {
    if let FleetEvent::Host {
        host,
        event: Event::TurnPlanned(turn),
    } = event
    {
        add_host_to_batch(batches, host, turn);
    }
}

fn add_host_to_batch(batches: &mut Vec<PlannedBatch>, host: &HostName, turn: &PlannedTurn) {
    // Keep the batches grouped by role and sorted by number within each role. Roles stay in the order in which they
    // first appear, which is the update order.
    let earlier_roles = batches.iter().take_while(|batch| batch.role != turn.role).count();
    let is_earlier = |batch: &&PlannedBatch| batch.role == turn.role && batch.batch < turn.batch;
    let index = earlier_roles + batches.iter().filter(is_earlier).count();
    let is_own = |batch: &PlannedBatch| batch.role == turn.role && batch.batch == turn.batch;
    if !batches.get(index).is_some_and(is_own) {
        let empty = PlannedBatch {
            role: turn.role.clone(),
            batch: turn.batch,
            ..PlannedBatch::default()
        };
        batches.insert(index, empty);
    }
    let batch = &mut batches[index];
    batch.hosts.insert(host.clone());
    batch.is_canary |= turn.is_canary;
    batch.leaders.extend(turn.is_leader.then(|| host.clone()));
    batch.drained_by.extend(turn.drained_by.iter().cloned());
    batch.effects.extend(turn.effect.clone());
}

/// Writes the batches of each role as text.
pub(crate) fn write_batches(out: &mut dyn Write, paint: Paint, batches: &[PlannedBatch]) -> io::Result<()> {
    for update in batches.chunk_by(|a, b| a.role == b.role) {
        let heading = format!("» rolling update of {}", visible(&update[0].role));
        writeln!(out, "{}", paint.yellow(&heading))?;
        for batch in update {
            let remarks = match format_remarks(batch, visible) {
                remarks if remarks.is_empty() => remarks,
                remarks => paint.dim(&format!("  ({remarks})")),
            };
            writeln!(out, "    batch {}: {}{remarks}", batch.batch, fold_names(&batch.hosts))?;
        }
    }
    Ok(())
}

/// Writes the batches of each role as a Markdown table.
pub(crate) fn write_batch_tables(out: &mut dyn Write, batches: &[PlannedBatch]) -> io::Result<()> {
    for update in batches.chunk_by(|a, b| a.role == b.role) {
        writeln!(out, "\n### Rolling update of {}\n", format_as_code(&update[0].role))?;
        writeln!(out, "| batch | hosts | remarks |\n|---|---|---|")?;
        for batch in update {
            let hosts = format_as_code(&fold_names(&batch.hosts));
            writeln!(
                out,
                "| {} | {hosts} | {} |",
                batch.batch,
                format_remarks(batch, format_as_code)
            )?;
        }
    }
    Ok(())
}

pub(super) fn format_remarks(batch: &PlannedBatch, format_names: fn(&str) -> String) -> String {
    let mut remarks = Vec::new();
    if batch.is_canary {
        remarks.push("canary".to_owned());
    }
    if batch.leaders == batch.hosts {
        remarks.push("leader".to_owned());
    } else if !batch.leaders.is_empty() {
        remarks.push(format!("leader {}", format_names(&fold_names(&batch.leaders))));
    }
    if !batch.drained_by.is_empty() {
        remarks.push(format!("drained by {}", format_names(&fold_names(&batch.drained_by))));
    }
    remarks.extend(batch.effects.iter().map(|effect| format_names(effect)));
    remarks.join(", ")
}
