//! Saves and restores files, units and the account of a login, and refreshes the services that have read the files.

use super::login_account::restore_account;
use super::originals::ATTRIBUTES;
use super::releases::list_unfinished_marks;
use crate::collect::CollectTree as _;
use crate::model::{
    AfterFailure, Change, Check, Converge, Diff, Effect, Error, FileWrite, LedgerRecord, OwnedResource, PathAttributes,
    PathEntry, PathKind, RefreshAction, RefreshCause, Resource, Result, System, SystemError, Timing, UnitAction,
};
use crate::plan::call_kind_catching_panics;
use crate::sort::OrderBy as _;
use crate::state::{PathBefore, StateError, UndoAction, UndoLog, UndoStep};
use crate::words::{AbsPath, ResourceId};
use std::collections::{BTreeMap, BTreeSet};
use std::thread::sleep;
use std::time::Duration;

/// First word of the report line for a restored path.
pub(crate) const RESTORED: &str = "restored";

/// Limit for the content that is saved for one change, in base64.
const MAX_CHANGE_BYTES: usize = 128 << 20;

/// Returns the steps that undo a change. The steps record the current state of the resource's own paths and units, and
/// of any other path that the change affects. Returns no steps if the change cannot be reverted. That is also the
/// case if the state is unreadable or too large, which must not prevent the change.
pub(super) fn undo_steps(system: &dyn System, resource: &dyn Resource, change: Option<&Diff>) -> Vec<UndoStep> {
    try_undo_steps(system, resource, change).unwrap_or_default()
}

pub(super) fn try_undo_steps(
    system: &dyn System,
    resource: &dyn Resource,
    change: Option<&Diff>,
) -> Result<Vec<UndoStep>> {
    call_kind_catching_panics("check", || read_steps(system, resource, change))
}

fn read_steps(system: &dyn System, resource: &dyn Resource, change: Option<&Diff>) -> Result<Vec<UndoStep>> {
    let behavior = resource.behavior();
    let mut steps = Vec::new();
    if behavior.lasts() {
        return Ok(steps);
    }
    let is_attribute = |change: &Change| ATTRIBUTES.contains(&change.property.as_str());
    let keeps_content = change.is_some_and(|diff| diff.changes.iter().all(is_attribute));
    let mut size = 0;
    let mut save = |path: AbsPath| {
        let before = read_path_state(system, &path, keeps_content)?;
        let step = UndoStep::Path { path, before };
        size += step.size();
        match size <= MAX_CHANGE_BYTES {
            true => Ok(step),
            false => Err(Error::message("the files are too large")),
        }
    };

    let owned = behavior.effects().writes;
    let paths = owned.iter().filter(|effect| matches!(effect, Effect::Path(_))).count();
    for effect in owned {
        match effect {
            Effect::Path(path) => {
                // If `path` is a symbolic link and the resource follows links, the resource changes the link's target.
                // Save the target instead of the link.
                let location = if paths == 1 { behavior.location(system)? } else { None };
                let path = location.unwrap_or(path);
                steps.push(save(path)?);
            }
            Effect::FilePart(path, _) => {
                let path = system.resolve(&path)?;
                steps.push(save(path)?);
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
        steps.push(save(path)?);
    }
    if let Some(revert) = behavior.revert() {
        for path in revert.paths(system)? {
            steps.push(save(path)?);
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

pub(super) fn read_path_state(system: &dyn System, path: &AbsPath, omits_content: bool) -> Result<PathBefore> {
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
        PathKind::File if omits_content => PathBefore::Attributes(attributes),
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

/// Options for reverting a run.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct UndoOptions {
    /// True if the host is booting. Services are then not refreshed, because they start later and read the restored
    /// files anyway.
    pub(crate) is_boot: bool,
    /// Maximum number of attempts.
    pub(crate) tries: u32,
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

/// Restores the state recorded in `steps`, and performs their refreshes in order. Calling this function again is safe: a
/// second call changes nothing, but may restart the same services again.
pub(super) fn undo<'s>(steps: &[UndoStep], system: &'s dyn System, options: UndoOptions) -> Rollback<'s> {
    let mut rollback = Rollback {
        system,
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

/// The result of reverting the unconfirmed changes of a run.
pub(crate) struct Reverted {
    /// One line for each action and each error.
    pub(crate) lines: Vec<String>,
    pub(crate) is_whole: bool,
}

impl Reverted {
    /// Returns the lines behind a first one that tells a later run what has happened.
    pub(crate) fn into_report(self) -> Vec<String> {
        let result = match self.is_whole {
            true => "so it was reverted",
            false => "and it could be reverted only in part",
        };
        let first = format!("an earlier run was not confirmed over a new connection, {result}");
        std::iter::once(first).chain(self.lines).collect()
    }
}

/// Entries of the ledger, each with its previous value.
pub(super) type Entries = BTreeMap<ResourceId, Option<OwnedResource>>;

/// Reverts the unconfirmed records of `log`, and disarms it. `damage` is the error of loading the log.
pub(crate) fn revert_unconfirmed(
    log: &mut UndoLog,
    damage: Option<StateError>,
    system: &dyn System,
    options: UndoOptions,
    restore_ledger: &mut dyn FnMut(Entries, Vec<LedgerRecord>) -> std::result::Result<(), StateError>,
) -> Reverted {
    let (mut steps, mut entries, mut refreshed, mut staying) =
        (Vec::new(), Entries::new(), BTreeSet::new(), Vec::new());
    let mut pending = Vec::new();
    for record in log.unconfirmed() {
        let mut repeats_refresh = true;
        match &record.action {
            UndoAction::Start => {}
            UndoAction::Change { id, .. } if record.steps.is_empty() => staying.push(id.to_string()),
            UndoAction::Change { id, managed } => drop(entries.entry(id.clone()).or_insert_with(|| managed.clone())),
            UndoAction::Refresh {
                target,
                action,
                because,
            } if record.steps.is_empty() => {
                let restored = because.iter().filter(|cause| entries.contains_key(cause));
                pending.extend(restored.map(|cause| pending_refresh(target, *action, cause)));
            }
            UndoAction::Refresh { target, because, .. } => {
                let is_restored = |cause| entries.contains_key(cause) || refreshed.contains(cause);
                repeats_refresh = because.is_empty() || because.iter().any(is_restored);
                refreshed.extend(repeats_refresh.then_some(target));
            }
        }
        let is_due = |step: &&UndoStep| repeats_refresh || !matches!(step, UndoStep::Refresh { .. });
        steps.extend(record.steps.iter().filter(is_due).cloned());
    }

    let rollback = undo(&steps, system, options);
    let is_whole = !rollback.is_incomplete && damage.is_none();
    let unfinished = list_unfinished_marks(&steps)
        .into_iter()
        .filter(|_| rollback.is_incomplete);
    pending.extend(unfinished.map(LedgerRecord::Unfinished));
    let mut lines = [rollback.done, rollback.failed].concat();
    lines.extend(damage.map(|error| format!("cannot revert all changes: {error}")));
    lines.extend((!staying.is_empty()).then(|| format!("these changes stay: {}", staying.join(", "))));

    // Flush the restored files before deleting their saved copies. Otherwise a power failure could lose both.
    let synced = system.sync_commands().and_then(|()| system.sync());
    let is_safe = is_whole && synced.is_ok();
    lines.extend(
        synced
            .err()
            .map(|error| format!("the restored files may be lost in a power failure: {error}")),
    );
    if !is_safe {
        lines.push(match log.set_aside() {
            Ok(file) => format!("the previous state is stored in {}", file.display()),
            Err(error) => error.to_string(),
        });
    }
    // After a partial revert, new resources may still exist, so they stay managed.
    entries.retain(|_, entry| is_whole || entry.is_some());
    let closed = [
        restore_ledger(entries, pending),
        log.disarm(),
        log.update(|record| {
            let is_reverted = std::mem::take(&mut record.is_unconfirmed);
            if is_reverted {
                record.services.clear();
            }
            is_reverted
        }),
    ];
    lines.extend(closed.into_iter().filter_map(|result| Some(result.err()?.to_string())));
    Reverted { lines, is_whole }
}

/// Returns the record that leaves a refresh to the next run.
pub(crate) fn pending_refresh(target: &ResourceId, action: RefreshAction, cause: &ResourceId) -> LedgerRecord {
    LedgerRecord::Owed {
        cause: RefreshCause {
            id: cause.clone(),
            before: None,
        },
        target: target.clone(),
        action,
        timing: Timing::Delayed,
        after_failure: AfterFailure::default(),
        boot: None,
    }
}

/// Saved states of systemd units, as `(name, was running, state of the unit file)`.
type SavedUnitStates<'s> = Vec<(&'s str, bool, &'s str)>;

/// Returns the state of each path and unit before its first change, in the order of the changes.
fn initial_states(steps: &[UndoStep]) -> (Vec<(&AbsPath, &PathBefore)>, SavedUnitStates<'_>) {
    let (mut paths, mut units) = (Vec::new(), Vec::new());
    let (mut seen_paths, mut seen_units) = (BTreeSet::new(), BTreeSet::new());
    for step in steps {
        match step {
            // A later change may be the first that touches the content.
            UndoStep::Path { path, before }
                if seen_paths.insert((path, matches!(before, PathBefore::Attributes(_)))) =>
            {
                paths.push((path, before));
            }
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
        // The paths may need the account as their owner.
        for step in steps.iter().rev() {
            if let UndoStep::Account { path, name, lines } = step {
                let result = restore_account(self.system, path, name, lines);
                self.record_result((RESTORED, "restore"), &format!("{name} in {path}"), result);
            }
        }
        for (path, before) in paths.iter().rev() {
            self.restore_path_and_report(path, before);
        }
        for step in steps.iter().rev() {
            self.restore_release_and_report(step);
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

    fn restore_release_and_report(&mut self, step: &UndoStep) {
        let (name, result) = match step {
            UndoStep::Release(paths) => (
                paths.first().map(|(path, _)| path.to_string()).unwrap_or_default(),
                restore_release(paths, self.system),
            ),
            UndoStep::Apply(previous) => {
                let behavior = previous.behavior();
                let result = call_kind_catching_panics("apply", || apply_previous(behavior, self.system));
                (previous.id().map(|id| id.to_string()).unwrap_or_default(), result)
            }
            _ => return,
        };
        // A release may contain units.
        self.needs_unit_reload |= self.record_result((RESTORED, "restore"), &name, result);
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
        targets.order_by_key(|(_, (.., position))| *position);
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

// The next six functions return `true` if they changed anything.

fn restore_release(paths: &[(AbsPath, String)], system: &dyn System) -> Result<bool> {
    let mut has_changed = false;
    for (path, identity) in paths {
        has_changed |= system.restore_release(path)?;
        if system.identify_release(path).as_ref() != Some(identity) {
            return Err(Error::message("the previous release is gone; declare it again"));
        }
    }
    Ok(has_changed)
}

fn apply_previous(previous: &dyn Converge, system: &dyn System) -> Result<bool> {
    // A check cannot see that the change to the new release, or an earlier return, was cut off.
    let mut unfinished = Diff::new();
    unfinished.push(Diff::UNFINISHED, true, false);
    let check = match previous.repeats_unfinished() {
        true => Check::Change(unfinished),
        false => previous.check(system)?,
    };
    match check {
        Check::NoChange => Ok(false),
        Check::Change(diff) => previous.apply(system, &diff).map(|()| true),
    }
}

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
    // A file that is too large to read differs from every saved one.
    let current = read_path_state(system, path, !matches!(before, PathBefore::File { .. }));
    if current.is_ok_and(|current| current == *before) {
        return Ok(false);
    }
    // If the file type at the path differs from the saved type, remove the current entry first.
    let must_be_removed = match (system.entry(path)?.map(|entry| entry.kind), before) {
        (None, _) | (_, PathBefore::Attributes(_)) => false,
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
        PathBefore::Attributes(attributes) => system.set_attributes(path, attributes)?,
        PathBefore::Directory(attributes) => system.create_directory(path, attributes)?,
        PathBefore::Symlink(target) => system.write_symlink(path, target)?,
    }
    Ok(true)
}
