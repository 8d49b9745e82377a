//! The guard: a process on the host that reverts an armed run whose agent has died.

use super::recorder::record_revert;
use super::secret_record::SecretRecord;
use super::serve::Machinery;
use crate::converge::{Event, MAX_REVERT_ATTEMPTS, RESTORED, UndoOptions, pending_refresh, revert_unconfirmed};
use crate::model::{LedgerRecord, RefreshAction, System, invoke};
use crate::state::history::HistoryDirectory;
use crate::state::{
    Armed, Hold, KeptReport, Reports, StateError, UndoAction, UndoLog, UndoStep, read_current_ledger, take_back,
};
use std::collections::BTreeMap;
use std::path::Path;
use std::thread::sleep;
use std::time::Duration;

/// Interval at which the guard process checks whether the run has been confirmed.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Waits until the armed run is confirmed, or has ended. Reverts a run that has ended without a confirmation.
///
/// # Errors
/// The state cannot be read or written. The caller then retries.
pub(crate) fn revert_unless_confirmed(machine: &dyn Machinery) -> Result<(), String> {
    let Some(state) = machine.state_directory() else {
        return Ok(());
    };
    let log = UndoLog::of(state);
    // Only one guard process may wait for a confirmation at a time. If the guard of an earlier run is still running,
    // block until it exits.
    let _waiting = log.wait_for_confirmation().map_err(|error| error.to_string())?;
    while log.armed().map_err(|error| error.to_string())?.is_some() {
        // The run holds the host's lock until it exits or is killed.
        match Hold::take(state) {
            Ok(hold) => return revert_run(machine, state, &hold, false),
            Err(StateError::Locked(_)) => sleep(CHECK_INTERVAL),
            Err(error) => return Err(error.to_string()),
        }
    }
    Ok(())
}

/// Reverts a run at boot, if the host rebooted while the run was still unconfirmed.
///
/// # Errors
/// The state cannot be read or written.
pub(crate) fn revert_at_boot(machine: &dyn Machinery) -> Result<(), String> {
    match machine.state_directory() {
        Some(state) => revert_run(
            machine,
            state,
            &Hold::wait(state).map_err(|error| error.to_string())?,
            true,
        ),
        None => Ok(()),
    }
}

fn revert_run(machine: &dyn Machinery, state: &Path, hold: &Hold, is_boot: bool) -> Result<(), String> {
    let system = machine.system(BTreeMap::new()).map_err(|error| error.to_string())?;
    let mut log = UndoLog::of(state);
    let armed = log.armed().map_err(|error| error.to_string())?;
    let mut needs_reboot = false;
    if let Some(Armed { who, began, .. }) = armed {
        let mut lines = Vec::new();
        for run in hold.runs() {
            // Before restoring the files, kill the run's leftover processes. Otherwise, they could change the files
            // again.
            if let Err(error) = system.end_run(&run) {
                lines.push(format!("{error}"));
            }
        }
        let options = UndoOptions {
            is_boot,
            tries: MAX_REVERT_ATTEMPTS,
        };
        let damage = log.load(&read_current_ledger(state).unwrap_or_default()).err();
        let reruns = if is_boot { pending_reruns(&log) } else { Vec::new() };
        let restore = &mut |entries, pending| take_back(state, entries, &[pending, reruns.clone()].concat());
        let messages = revert_unconfirmed(&mut log, damage, &*system, options, restore).into_report();
        record_revert(&HistoryDirectory::new(state, !system.is_simulated()), &messages);
        // A log that is still armed would revert and reboot again at each boot.
        needs_reboot =
            is_boot && messages.iter().any(|line| restores_early_file(line)) && matches!(log.armed(), Ok(None));
        if !reruns.is_empty() {
            lines.push("the commands that the run reran are pending; the next `apply` runs them again".to_owned());
        }
        if needs_reboot {
            lines.push("rebooted, because the system had already read a restored file".to_owned());
        }
        lines.splice(0..0, messages);
        keep_report(state, &*system, who, began, lines);
    }
    system.end_guard().map_err(|error| error.to_string())?;
    if needs_reboot {
        let reboot = invoke(["systemctl", "--no-block", "reboot"]).map_err(|error| error.to_string())?;
        system.run_checked(&reboot).map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// Stores the report of a revert for the next run. Ignores an error, because the revert itself is complete.
pub(super) fn keep_report(state: &Path, system: &dyn System, who: String, began: u64, lines: Vec<String>) {
    SecretRecord::load(state, system);
    let events = lines.into_iter().map(|line| Event::Noted(system.redacted(line)));
    Reports::of(state)
        .keep(&KeptReport::new(who, began, events.collect()))
        .ok();
}

/// Returns whether a line of the report names a file that the system reads before the revert starts.
fn restores_early_file(line: &str) -> bool {
    const EARLY_FILES: [&str; 9] = [
        "crypttab",
        "fstab",
        "hostname",
        "modprobe.d/",
        "modules",
        "selinux/config",
        "sysctl.",
        "systemd/system.conf",
        "udev/",
    ];
    line.strip_prefix(RESTORED)
        .and_then(|path| path.strip_prefix(" /etc/"))
        .is_some_and(|name| EARLY_FILES.iter().any(|start| name.starts_with(start)))
}

/// Returns records that make the reruns of a reverted run pending. A boot replaces restarts and reloads, but no rerun.
/// A command cannot run this early, because it may need the network or a service.
fn pending_reruns(log: &UndoLog) -> Vec<LedgerRecord> {
    let mut records = Vec::new();
    for record in log.unconfirmed() {
        let because = match &record.action {
            UndoAction::Refresh { because, .. } => because.first(),
            _ => record.changed(),
        };
        for step in &record.steps {
            if let UndoStep::Refresh {
                target,
                action: RefreshAction::Rerun,
            } = step
                && !target.behavior().is_refreshed_by_boot(RefreshAction::Rerun)
            {
                records.extend(
                    target
                        .id()
                        .map(|id| pending_refresh(&id, RefreshAction::Rerun, because.unwrap_or(&id))),
                );
            }
        }
    }
    records
}
