//! Reverts an unconfirmed run: restores its files and units, and refreshes the services that have read the changed
//! files.

use crate::collect::CollectTree as _;
use crate::model::{
    Converge, Diff, Effect, Error, FileWrite, Ledger, PathAttributes, PathEntry, PathKind, RefreshAction, Resource,
    Result, System, SystemError, UnitAction,
};
use crate::plan::call_kind_catching_panics;
use crate::sort::OrderBy as _;
use crate::state::{PathBefore, StateError, UndoLog, UndoStep};
use crate::words::{AbsPath, ResourceId};
use std::collections::{BTreeMap, BTreeSet};
use std::thread::sleep;
use std::time::Duration;

/// First word of the report line for a restored path.
pub(crate) const RESTORED: &str = "restored";

/// Returns the steps that undo a change. The steps record the current state of the resource's own paths and units, and
/// of any other path that the change affects. Returns no steps if the change cannot be reverted.
pub(super) fn undo_steps(system: &dyn System, resource: &dyn Resource, change: Option<&Diff>) -> Result<Vec<UndoStep>> {
    let behavior = resource.behavior();
    let mut steps = Vec::new();
    if behavior.lasts() {
        return Ok(steps);
    }
    let owned = behavior.effects().writes;
    let paths = owned.iter().filter(|effect| matches!(effect, Effect::Path(_))).count();
    for effect in owned {
        match effect {
            Effect::Path(path) => {
                // If `path` is a symbolic link and the resource follows links, the resource changes the link's target.
                // Save the target instead of the link.
                let location = if paths == 1 { behavior.location(system)? } else { None };
                let path = location.unwrap_or(path);
                let before = read_path_state(system, &path)?;
                steps.push(UndoStep::Path { path, before });
            }
            Effect::FilePart(path, _) => {
                let path = system.resolve(&path)?;
                let before = read_path_state(system, &path)?;
                steps.push(UndoStep::Path { path, before });
            }
            Effect::Unit(name) => {
                // `triggers` are the socket, timer and path units that start this service. Stopping the service also
                // stops these units, so save their state too.
                let triggers = system.unit_details(&name)?.map(|details| details.triggers);
                for name in std::iter::once(name).chain(triggers.into_iter().flatten()) {
                    let state = system.unit(&name)?;
                    steps.push(UndoStep::Unit {
                        name,
                        was_running: state.is_running(),
                        file_state: state.file_state,
                    });
                }
            }
            _ => {}
        }
    }
    for path in change.map(|diff| behavior.touches(diff)).unwrap_or_default() {
        let before = read_path_state(system, &path)?;
        steps.push(UndoStep::Path { path, before });
    }
    if let Some(revert) = behavior.revert() {
        for path in revert.paths(system)? {
            let before = read_path_state(system, &path)?;
            steps.push(UndoStep::Path { path, before });
        }
        let action = RefreshAction::Reload;
        steps.extend(
            revert
                .reload(system)?
                .map(|target| UndoStep::Refresh { target, action }),
        );
    }
    Ok(steps)
}

fn read_path_state(system: &dyn System, path: &AbsPath) -> Result<PathBefore> {
    let Some(entry) = system.entry(path)? else {
        return Ok(PathBefore::Absent);
    };
    let PathEntry {
        kind,
        mode,
        owner,
        group,
    } = entry;
    let attributes = PathAttributes { mode, owner, group };
    Ok(match kind {
        PathKind::File => PathBefore::file(&system.read(path)?.unwrap_or_default(), attributes),
        PathKind::Directory => PathBefore::Directory(attributes),
        PathKind::Symlink(target) => PathBefore::Symlink(target),
        PathKind::Other => {
            return Err(Error::message(format!(
                "cannot save the state of {path}: a device, socket or pipe cannot be restored"
            )));
        }
    })
}

/// Pause between two attempts to revert a run. An attempt can fail temporarily while a unit is starting.
const RETRY_DELAY: Duration = Duration::from_secs(2);

/// The result of reverting a run.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Undone {
    /// Lines of the report. Each line describes one completed action or one error.
    pub lines: Vec<String>,
    /// True if everything that can be restored was restored.
    pub is_whole: bool,
}

/// Options for reverting a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct UndoOptions {
    /// True if the host is booting. Services are then not refreshed, because they start later and read the restored
    /// files anyway.
    pub is_boot: bool,
    /// Maximum number of attempts.
    pub tries: u32,
}

impl Default for UndoOptions {
    /// Returns the options for a single attempt on a host that is not booting.
    fn default() -> Self {
        Self {
            is_boot: false,
            tries: 1,
        }
    }
}

/// Restores the files and units to the state recorded in `steps`. Calling this function again is safe: a second call
/// changes nothing, but may restart the same services again.
pub fn undo(steps: &[UndoStep], system: &dyn System, options: UndoOptions) -> Undone {
    let rollback = roll_back(steps, system, options, RefreshOrder::ById);
    Undone {
        is_whole: !rollback.is_incomplete,
        lines: rollback.done.into_iter().chain(rollback.failed).collect(),
    }
}

/// Like [`undo`], but performs the refreshes in the order of `steps`.
pub(super) fn undo_in_order<'s>(steps: &[UndoStep], system: &'s dyn System, options: UndoOptions) -> Rollback<'s> {
    roll_back(steps, system, options, RefreshOrder::AsListed)
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum RefreshOrder {
    ById,
    AsListed,
}

fn roll_back<'s>(
    steps: &[UndoStep],
    system: &'s dyn System,
    options: UndoOptions,
    order: RefreshOrder,
) -> Rollback<'s> {
    let mut rollback = Rollback {
        system,
        order,
        is_boot: options.is_boot,
        done: Vec::new(),
        failed: Vec::new(),
        is_incomplete: false,
        needs_unit_reload: false,
        refreshed: Vec::new(),
    };
    rollback.restore_all(steps);
    for _ in 1..options.tries {
        if !rollback.is_incomplete {
            break;
        }
        sleep(RETRY_DELAY);
        rollback.failed.clear();
        rollback.is_incomplete = false;
        rollback.restore_all(steps);
    }
    rollback
}

/// Reverts the run that `log` records, restores the ledger by calling `restore_ledger`, and closes the log. Returns a
/// report with one line per action. The first line states why the run was reverted and whether the revert succeeded.
pub fn undo_log(
    log: &UndoLog,
    system: &dyn System,
    options: UndoOptions,
    restore_ledger: &mut dyn FnMut(Ledger) -> std::result::Result<(), StateError>,
) -> Vec<String> {
    let read = || Ok::<_, StateError>((log.steps()?, log.ledger()?));
    let ((steps, unreadable), ledger) = match read() {
        Ok(content) => content,
        Err(error) => {
            return vec![format!(
                "an earlier run was not confirmed, and it cannot be reverted: {error}"
            )];
        }
    };
    let undone = undo(&steps, system, options);
    let is_whole = undone.is_whole && unreadable.is_empty();
    // Flush the restored files to disk before deleting their saved copies. Otherwise a power failure could lose both
    // the files and the copies.
    let synced = system.sync_commands().and_then(|()| system.sync());
    let closed = match (is_whole, &synced) {
        (true, Ok(())) => restore_ledger(ledger).and_then(|()| log.disarm()).map(|()| None),
        // Everything was restored, but the flush failed, and another revert would not fix that. `give_up` closes the
        // log, but keeps the saved copies for the administrator.
        (true, Err(_)) => restore_ledger(ledger).and_then(|()| log.give_up()).map(Some),
        (false, _) => log.give_up().map(Some),
    };
    let first = match &closed {
        Ok(saved_state) => {
            let result = match is_whole {
                true => "so it was reverted",
                false => "and it could be reverted only in part",
            };
            let location = saved_state
                .as_ref()
                .map(|path| format!("; the previous state is stored in {}", path.display()));
            format!(
                "an earlier run was not confirmed over a new connection, {result}{}",
                location.unwrap_or_default()
            )
        }
        Err(error) => format!(
            "an earlier run was not confirmed over a new connection, and it cannot be \
             reverted: {error}"
        ),
    };
    let unsynced = synced
        .err()
        .map(|error| format!("the restored files may be lost in a power failure: {error}"));
    let unreadable = unreadable
        .into_iter()
        .map(|reason| format!("cannot revert a change: {reason}"));
    let lines = std::iter::once(first).chain(undone.lines);
    lines.chain(unreadable).chain(unsynced).collect()
}

/// Saved states of systemd units, as `(name, was running, state of the unit file)`.
type SavedUnitStates<'s> = Vec<(&'s str, bool, &'s str)>;

/// Returns the state of each path and unit before its first change, in the order of the changes.
fn initial_states(steps: &[UndoStep]) -> (Vec<(&AbsPath, &PathBefore)>, SavedUnitStates<'_>) {
    let (mut paths, mut units) = (Vec::new(), Vec::new());
    let (mut seen_paths, mut seen_units) = (BTreeSet::new(), BTreeSet::new());
    for step in steps {
        match step {
            UndoStep::Path { path, before } if seen_paths.insert(path) => paths.push((path, before)),
            UndoStep::Unit {
                name,
                was_running,
                file_state,
            } if seen_units.insert(name) => units.push((name.as_str(), *was_running, file_state.as_str())),
            _ => {}
        }
    }
    (paths, units)
}

/// Two forms of a verb for the report: the past tense for successes, and the infinitive for errors.
type VerbForms = (&'static str, &'static str);

pub(super) struct Rollback<'a> {
    system: &'a dyn System,
    order: RefreshOrder,
    is_boot: bool,
    pub(super) done: Vec<String>,
    pub(super) failed: Vec<String>,
    /// True if a step failed in a way that another attempt may fix.
    is_incomplete: bool,
    needs_unit_reload: bool,
    /// Services that this revert has already refreshed, so that they use the restored files.
    pub(super) refreshed: Vec<(ResourceId, RefreshAction)>,
}

impl Rollback<'_> {
    fn restore_all(&mut self, steps: &[UndoStep]) {
        let (paths, units) = initial_states(steps);
        for (name, was_running, file_state) in units.iter().rev() {
            // Stop the units that were not running before the run. If the revert happens during boot, leave enabled
            // units alone, because they are meant to start at boot.
            let starts_at_boot = self.is_boot && *file_state == "enabled";
            if !was_running && !starts_at_boot {
                self.stop_unit_and_report(name);
            }
            if file_state.is_empty() {
                self.disable_new_unit(name);
            }
        }
        for (path, before) in paths.iter().rev() {
            self.restore_path_and_report(path, before);
        }
        if self.needs_unit_reload {
            let result = self.system.reload_units().map(|()| false);
            self.needs_unit_reload = result.is_err();
            self.record_result(("reloaded", "reload"), "the unit files", result.map_err(Error::from));
        }
        for (name, was_running, file_state) in &units {
            let is_due = self.restore_unit_file_state(name, file_state);
            if self.is_boot && is_due && *was_running {
                self.start_unit_and_report(name);
            }
        }
        if self.is_boot {
            return;
        }
        let stopped = units.iter().filter(|(_, was_running, _)| !was_running);
        let stopped: BTreeSet<&str> = stopped.map(|(name, ..)| *name).collect_tree();
        self.refresh_targets(steps, &stopped);
        for (name, was_running, _) in &units {
            if *was_running {
                self.start_unit_and_report(name);
            }
        }
    }

    /// Adds the result of an action to the report. `Ok(false)` means that nothing had to be done. Returns whether
    /// something was done.
    fn record_result(&mut self, (past, infinitive): VerbForms, object: &str, result: Result<bool>) -> bool {
        match result {
            Ok(false) => false,
            // A sandbox runs no commands, so the reverted run has not run this one either.
            Err(Error::System(SystemError::Unknowable { .. })) if self.system.is_simulated() => false,
            Ok(true) => {
                self.done.push(format!("{past} {object}"));
                true
            }
            Err(error) => {
                // Mark the revert as incomplete, so that it is retried. But do not retry for a missing secret, because
                // secrets are never available during a revert.
                self.is_incomplete |= !matches!(error, Error::System(SystemError::NoSecret(_)));
                self.failed.push(format!("cannot {infinitive} {object}: {error}"));
                false
            }
        }
    }

    fn restore_path_and_report(&mut self, path: &AbsPath, before: &PathBefore) {
        let result = restore_path(self.system, path, before);
        // During boot, systemd has already read configuration files to generate units such as `ssh.socket` on Ubuntu.
        // Any restored file may be one of those files, so the units must be reloaded.
        let affects_units = self.is_boot || path.as_str().starts_with("/etc/systemd/system/");
        self.needs_unit_reload |= self.record_result((RESTORED, "restore"), path.as_str(), result) && affects_units;
    }

    fn stop_unit_and_report(&mut self, name: &str) {
        let result = ensure_unit_stopped(self.system, name, self.is_boot);
        self.record_result(("stopped", "stop"), name, result);
    }

    fn start_unit_and_report(&mut self, name: &str) {
        let result = ensure_unit_started(self.system, name, self.is_boot);
        self.record_result(("started", "start"), name, result);
    }

    fn restore_unit_file_state(&mut self, name: &str, file_state: &str) -> bool {
        let result = set_unit_file_state(self.system, name, file_state);
        self.record_result(("set", "set"), &format!("{name} to {file_state}"), result)
    }

    /// Disables a unit that did not exist before the run. Removing the unit file alone could leave the unit enabled.
    fn disable_new_unit(&mut self, name: &str) {
        let result = set_unit_file_state(self.system, name, "disabled");
        self.record_result(("disabled", "disable"), name, result);
    }

    /// Restarts, reloads or reruns the target of each `UndoStep::Refresh`, at most once per target. Skips the units in
    /// `stopped`, which were not running before the reverted run.
    fn refresh_targets(&mut self, steps: &[UndoStep], stopped: &BTreeSet<&str>) {
        let mut targets = BTreeMap::<ResourceId, (&dyn Resource, RefreshAction, usize)>::new();
        for (position, step) in steps.iter().enumerate() {
            if let UndoStep::Refresh { target, action } = step
                && let Ok(id) = target.id()
            {
                let entry = targets.entry(id).or_insert((&**target, *action, position));
                entry.1 = entry.1.max(*action);
            }
        }
        let mut targets = Vec::from_iter(targets);
        if self.order == RefreshOrder::AsListed {
            targets.order_by_key(|(_, (.., position))| *position);
        }
        for (id, (target, action, _)) in targets {
            if self.refreshed.iter().any(|(done, _)| *done == id) {
                continue;
            }
            let behavior: &dyn Converge = target.behavior();
            let units = behavior.effects().writes;
            let is_stopped = |effect: &Effect| matches!(effect, Effect::Unit(name) if stopped.contains(name.as_str()));
            if !units.iter().any(is_stopped) {
                let result = call_kind_catching_panics("refresh", || behavior.refresh(self.system, action));
                let verb = match action {
                    RefreshAction::Reload => ("reloaded", "reload"),
                    RefreshAction::Rerun => ("reran", "rerun"),
                    RefreshAction::Restart => ("restarted", "restart"),
                };
                if self.record_result(verb, &id.to_string(), result.map(|_| true)) {
                    self.refreshed.push((id, action));
                }
            }
        }
    }
}

// The next four functions return `true` if they changed anything.

fn ensure_unit_stopped(system: &dyn System, name: &str, is_boot: bool) -> Result<bool> {
    let state = system.unit(name)?;
    // During boot, stop even an inactive unit, because its start may already be queued.
    let is_due = state.exists && (is_boot || !state.is_stopped());
    if is_due {
        let action = if is_boot {
            UnitAction::QueueStop
        } else {
            UnitAction::Stop
        };
        system.control_unit(name, action)?;
    }
    Ok(is_due)
}

fn ensure_unit_started(system: &dyn System, name: &str, is_boot: bool) -> Result<bool> {
    let is_due = !system.unit(name)?.is_running();
    if is_due {
        let action = if is_boot {
            UnitAction::QueueStart
        } else {
            UnitAction::Start
        };
        system.control_unit(name, action)?;
    }
    Ok(is_due)
}

fn set_unit_file_state(system: &dyn System, name: &str, file_state: &str) -> Result<bool> {
    let state = system.unit(name)?;
    let current = state.file_state;
    if !state.exists || current == file_state {
        let details = system.unit_details(name)?.filter(|_| current == "enabled");
        let has_moved = details.is_some_and(|details| !details.missing_links.is_empty());
        if has_moved {
            system.control_unit(name, UnitAction::Reenable)?;
        }
        return Ok(has_moved);
    }
    if current == "masked" {
        system.control_unit(name, UnitAction::Unmask)?;
    }
    let action = match file_state {
        "enabled" => UnitAction::Enable,
        // The unit is neither enabled nor masked (it may be `static`, for example), so there is nothing to disable.
        "disabled" if current != "enabled" && current != "masked" => return Ok(false),
        "disabled" => UnitAction::Disable,
        "masked" => UnitAction::Mask,
        // `systemctl` has no command to set the other states, such as `static`. For those states, the only possible
        // change is the `Unmask` above.
        _ => return Ok(current == "masked"),
    };
    system.control_unit(name, action)?;
    Ok(true)
}

fn restore_path(system: &dyn System, path: &AbsPath, before: &PathBefore) -> Result<bool> {
    if read_path_state(system, path)? == *before {
        return Ok(false);
    }
    // If the file type at the path differs from the saved type, remove the current entry first.
    let must_be_removed = match (system.entry(path)?.map(|entry| entry.kind), before) {
        (None, _) => false,
        (Some(kind), PathBefore::File { .. }) => kind != PathKind::File,
        (Some(kind), PathBefore::Directory(_)) => kind != PathKind::Directory,
        (Some(kind), PathBefore::Symlink(_)) => !matches!(kind, PathKind::Symlink(_)),
        (Some(_), PathBefore::Absent) => true,
    };
    if must_be_removed {
        match system.remove(path) {
            // The directory did not exist before the run, but another program has put files in it. Keep the directory.
            Err(SystemError::NotEmpty { .. }) if *before == PathBefore::Absent => return Ok(false),
            removed => removed?,
        }
    }
    match before {
        PathBefore::Absent => {}
        PathBefore::File { attributes, .. } => {
            let content = before
                .content()
                .ok_or_else(|| Error::message(format!("cannot read the saved content of {path}")))?;
            let write = FileWrite {
                content: &content,
                attributes,
                verify: None,
            };
            system.write_file(path, &write)?;
        }
        PathBefore::Directory(attributes) => system.create_directory(path, attributes)?,
        PathBefore::Symlink(target) => system.write_symlink(path, target)?,
    }
    Ok(true)
}
