//! Restores the files of the services that fail after the agent has died in the middle of their restart or reload.

use super::guard::keep_report;
use super::recorder::record_revert;
use super::serve::Machinery;
use crate::converge::{MAX_REVERT_ATTEMPTS, UndoOptions, pending_refresh, revert_unconfirmed};
use crate::kinds::Service;
use crate::model::{Entry, Ledger, LedgerRecord, RefreshAction, System, UnitAction};
use crate::state::history::HistoryDirectory;
use crate::state::{Hold, UndoAction, UndoLog, UndoRecord, UndoStep, read_current_ledger, take_back};
use std::collections::BTreeMap;
use std::error::Error;
use std::io::Read;

/// Reads services as JSON until the agent dies, and restores the files of those that then fail.
///
/// # Errors
/// The state cannot be read or written. The next run then restores the files.
pub(crate) fn restore_failed_services(services: impl Read, machine: &dyn Machinery) -> Result<(), String> {
    restore(services, machine).map_err(|error| error.to_string())
}

fn restore(services: impl Read, machine: &dyn Machinery) -> Result<(), Box<dyn Error>> {
    let services = std::io::read_to_string(services)?;
    let system = machine.system(BTreeMap::new())?;
    // A start joins a restart that systemd is still making, and waits for its result.
    let has_failed = |service: &Service| {
        service
            .control_unit(&*system, &service.unit(), UnitAction::Start)
            .is_err()
    };
    let services = services.lines().filter_map(|line| serde_json::from_str(line).ok());
    let failed: Vec<Service> = services.filter(has_failed).collect();
    let Some(state) = machine.state_directory().filter(|_| !failed.is_empty()) else {
        return Ok(());
    };

    let (hold, mut log) = (Hold::wait(state)?, UndoLog::of(state));
    // The guard of an armed run reverts all of that run.
    let Some(run) = hold.interrupted_run().filter(|_| matches!(log.armed(), Ok(None))) else {
        return Ok(());
    };
    let ledger = read_current_ledger(state)?;
    log.load(&ledger)?;
    let mut readers = Vec::new();
    for service in failed {
        readers.extend(mark_for_revert(service, &mut log, &ledger, &*system)?);
    }
    if log.unconfirmed().next().is_none() {
        return Ok(());
    }

    let options = UndoOptions {
        tries: MAX_REVERT_ATTEMPTS,
        ..UndoOptions::default()
    };
    let restore_ledger = &mut |entries, pending| take_back(state, entries, &[pending, readers.clone()].concat());
    let mut lines = revert_unconfirmed(&mut log, None, &*system, options, restore_ledger).lines;
    lines.insert(
        0,
        "an earlier run was killed, and a service rejected its new files".to_owned(),
    );
    record_revert(&HistoryDirectory::new(state, true), &lines);
    keep_report(state, &*system, run.who, run.since, lines);
    Ok(())
}

/// Marks the saved files of a service as unconfirmed, and adds its restart. Returns the pending restarts of the other
/// services that have read those files.
fn mark_for_revert(
    service: Service,
    log: &mut UndoLog,
    ledger: &Ledger,
    system: &dyn System,
) -> Result<Vec<LedgerRecord>, Box<dyn Error>> {
    let (name, action) = (service.unit(), RefreshAction::Restart);
    let Entry { id, resource, .. } = Entry::unmanaged(Box::new(service))?;
    let (mut because, mut readers) = (Vec::new(), Vec::new());
    log.update(|record| {
        let Some(cause) = record.changed().filter(|_| record.services.contains(&id)) else {
            return false;
        };
        let others = record.services.iter().filter(|other| !ledger.owes(other, cause));
        readers.extend(others.map(|other| pending_refresh(other, action, cause)));
        because.push(cause.clone());
        record.is_unconfirmed = true;
        true
    })?;
    if because.is_empty() {
        return Ok(readers);
    }

    let unit = UndoStep::Unit {
        file_state: system.unit(&name)?.file_state,
        was_running: true,
        name,
    };
    let steps = vec![
        unit,
        UndoStep::Refresh {
            target: resource,
            action,
        },
    ];
    log.push(vec![UndoRecord {
        is_unconfirmed: true,
        ..UndoRecord::new(
            UndoAction::Refresh {
                target: id,
                action,
                because,
            },
            steps,
        )
    }])?;
    Ok(readers)
}
