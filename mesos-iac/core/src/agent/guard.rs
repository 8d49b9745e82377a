//! The guard: a process on the host that reverts a `--confirm` run if no confirmation arrives.

use super::recorder::record_revert;
use super::secret_record::SecretRecord;
use super::serve::Machinery;
use crate::converge::{Event, RESTORED, UndoOptions, undo_log};
use crate::kinds::File;
use crate::model::{AfterFailure, Kind as _, LedgerRecord, RefreshAction, RefreshCause, System, Timing, invoke};
use crate::state::history::HistoryDirectory;
use crate::state::{Armed, Hold, KeptReport, Reports, UndoLog, UndoStep, take_back_and_record};
use crate::words::ResourceId;
use std::collections::BTreeMap;
use std::path::Path;
use std::thread::sleep;
use std::time::{Duration, Instant};

/// Interval at which the guard process checks whether the run has been confirmed.
const CHECK_INTERVAL: Duration = Duration::from_millis(200);

/// Maximum number of attempts to revert the changes of a run.
const MAX_REVERT_ATTEMPTS: u32 = 5;

/// Waits for a `--confirm` run to end, and then for the controller to confirm that run. Reverts the run if the
/// confirmation does not arrive in time.
///
/// # Errors
/// The state cannot be read or written. The caller then retries.
pub(crate) fn revert_unless_confirmed(machine: &dyn Machinery) -> Result<(), String> {
    let Some(state) = machine.state_directory() else {
        return Ok(());
    };
    let log = UndoLog::of(state);
    let armed = || log.armed().map_err(|error| error.to_string());
    let Some(own) = armed()? else { return Ok(()) };
    // Only one guard process may wait for a confirmation at a time. If the guard of an earlier run is still running,
    // block until it exits.
    let _waiting = log.wait_for_confirmation().map_err(|error| error.to_string())?;
    // Wait for the run to end. The run holds the host's lock until it exits or is killed, so it is enough to take that
    // lock and release it again.
    drop(Hold::wait(state).map_err(|error| error.to_string())?);
    let ended = Instant::now();
    while armed()?.is_some_and(|armed| armed.token == own.token) {
        if ended.elapsed() >= own.within.0 {
            return revert_run(machine, state, Some(&own), false);
        }
        sleep(CHECK_INTERVAL);
    }
    let _hold = Hold::wait(state).map_err(|error| error.to_string())?;
    // This run no longer awaits confirmation, so remove the systemd unit that would revert it at boot. But keep the
    // unit if a newer run now awaits confirmation.
    match armed()? {
        Some(_) => Ok(()),
        None => open_system(machine)?.end_guard().map_err(|error| error.to_string()),
    }
}

/// Reverts a run at boot, if the host rebooted while the run was still unconfirmed.
///
/// # Errors
/// The state cannot be read or written.
pub(crate) fn revert_at_boot(machine: &dyn Machinery) -> Result<(), String> {
    match machine.state_directory() {
        Some(state) => revert_run(machine, state, None, true),
        None => Ok(()),
    }
}

fn open_system(machine: &dyn Machinery) -> Result<Box<dyn System>, String> {
    machine.system(BTreeMap::new()).map_err(|error| error.to_string())
}

/// Reverts the run that awaits confirmation. A guard process sets `own` to the run that it watches, so that no other
/// run is reverted. At boot, `own` is `None`.
fn revert_run(machine: &dyn Machinery, state: &Path, own: Option<&Armed>, is_boot: bool) -> Result<(), String> {
    let system = open_system(machine)?;
    let hold = Hold::wait(state).map_err(|error| error.to_string())?;
    let log = UndoLog::of(state);
    let armed = log.armed().map_err(|error| error.to_string())?;
    // While this process waited for the host's lock, its own run may have been confirmed and a new run may have
    // started. The undo log then has the token of the new run, which must not be reverted.
    if armed.is_some() && own.is_some_and(|own| armed.as_ref().is_some_and(|armed| armed.token != own.token)) {
        return Ok(());
    }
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
        let reruns = if is_boot {
            pending_reruns(&log.steps().unwrap_or_default().0)
        } else {
            Vec::new()
        };
        let messages = undo_log(&log, &*system, options, &mut |ledger| {
            take_back_and_record(state, ledger, &reruns)
        });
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
        SecretRecord::load(state, &*system);
        let events = lines
            .into_iter()
            .map(|line| Event::Noted(system.redacted(line)))
            .collect();
        // Ignore an error in storing the report, because the revert itself is already complete.
        Reports::of(state).keep(&KeptReport::new(who, began, events)).ok();
    }
    system.end_guard().map_err(|error| error.to_string())?;
    if needs_reboot {
        let reboot = invoke(["systemctl", "--no-block", "reboot"]).map_err(|error| error.to_string())?;
        system.run_checked(&reboot).map_err(|error| error.to_string())?;
    }
    Ok(())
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
fn pending_reruns(steps: &[UndoStep]) -> Vec<LedgerRecord> {
    let (mut file, mut records) = (None, Vec::new());
    for step in steps {
        match step {
            UndoStep::Path { path, .. } => file = ResourceId::new(File::KIND, path.as_str()).ok(),
            UndoStep::Refresh {
                target,
                action: RefreshAction::Rerun,
            } if !target.behavior().is_refreshed_by_boot(RefreshAction::Rerun) => {
                records.extend(target.id().map(|target| LedgerRecord::Owed {
                    cause: RefreshCause {
                        id: file.clone().unwrap_or_else(|| target.clone()),
                        before: None,
                    },
                    target,
                    action: RefreshAction::Rerun,
                    timing: Timing::Delayed,
                    after_failure: AfterFailure::default(),
                    boot: None,
                }));
            }
            _ => {}
        }
    }
    records
}
