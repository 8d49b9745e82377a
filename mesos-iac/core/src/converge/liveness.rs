//! Verifies that the declared services still run before a turn or a run counts as successful. Any change can stop a
//! service that was checked earlier: a command, a package, a custom kind, a removal, or the restart of another unit.

use super::event::{Event, OrphanOutcome, Outcome, RefreshOutcome};
use super::executor::Run;
use super::services::run_together;
use crate::kinds::{Directory, Edit, File, Service, Symlink};
use crate::model::run::checks::require_no_change;
use crate::model::run::relations::is_served;
use crate::model::{Entry, Error, Kind as _, RefreshAction, Result, Shown};
use crate::words::ResourceId;
use std::collections::{BTreeMap, BTreeSet};
use std::time::{Duration, Instant, SystemTime};

/// Kinds after whose changes the run looks at the services without waiting, because they run no program.
const QUIET_KINDS: [&str; 4] = [File::KIND, Directory::KIND, Symlink::KIND, Edit::KIND];

/// Time in which the objects of a restarted server must be as declared again.
const RETURN_TIME: Duration = Duration::from_secs(60);

/// The services that must run, and the changes that may have disturbed them.
pub(super) struct Liveness<'c> {
    /// Services that this run has started or found running.
    running: BTreeMap<&'c ResourceId, &'c Entry>,
    /// Services that were down when the open turn began, for example because `before_turn` stops them.
    paused: BTreeSet<&'c ResourceId>,
    /// Resources that were as declared when the run finished them.
    finished: Vec<&'c Entry>,
    /// Finished objects in a server, such as containers, each with the server that has restarted since.
    restarted: BTreeMap<&'c ResourceId, (&'c Entry, ResourceId)>,
    began: SystemTime,
    last_disturbance: Option<Instant>,
}

impl<'c> Liveness<'c> {
    pub(super) fn new() -> Self {
        Self {
            running: BTreeMap::new(),
            paused: BTreeSet::new(),
            finished: Vec::new(),
            restarted: BTreeMap::new(),
            began: SystemTime::now(),
            last_disturbance: None,
        }
    }

    pub(super) fn record_outcome(&mut self, entry: &'c Entry, outcome: &Outcome) {
        if !matches!(outcome, Outcome::NoChange | Outcome::Changed(_)) {
            return;
        }
        self.finished.push(entry);
        if entry.as_kind().and_then(Service::is_running) == Some(true) {
            self.running.insert(&entry.id, entry);
        }
    }

    pub(super) fn record_event(&mut self, event: &Event) {
        if let Event::RefreshFinished {
            target,
            action: RefreshAction::Restart,
            outcome: RefreshOutcome::Done,
            ..
        } = event
        {
            for &entry in &self.finished {
                if entry.after.iter().any(|edge| edge.on == *target) && is_served(&entry.resource.behavior().effects())
                {
                    self.restarted.insert(&entry.id, (entry, target.clone()));
                }
            }
        }
        let (id, was_watched) = match event {
            Event::ResourceFinished {
                id,
                outcome: Outcome::Changed(diff),
                ..
            } => {
                let stops = diff
                    .change("running")
                    .is_some_and(|change| change.to == Shown::from(false));
                (id, !stops)
            }
            Event::RefreshFinished {
                target,
                outcome: RefreshOutcome::Done,
                ..
            } => (target, true),
            Event::OrphanFinished {
                id,
                outcome: OrphanOutcome::Removed(_),
                ..
            } => (id, false),
            _ => return,
        };
        let kind = id.kind.as_str();
        if !(QUIET_KINDS.contains(&kind) || kind == Service::KIND && was_watched) {
            self.last_disturbance = Some(Instant::now());
        }
    }

    /// Stops expecting a service to run, because a revert restores its previous state.
    pub(super) fn remove(&mut self, id: &ResourceId) {
        self.running.remove(id);
        self.restarted.remove(id);
    }

    /// Expects the paused services to run again.
    pub(super) fn end_pause(&mut self) {
        self.paused.clear();
    }
}

impl<'c> Run<'c, '_> {
    /// Records the active services that this run will not check for running: those that `--only` omits, and those
    /// without a declared state. Call this before the first change.
    pub(super) fn record_unchecked_services(&mut self) {
        for entry in &self.values.catalog.entries {
            if let Some(service) = entry.as_kind::<Service>()
                && service
                    .is_running()
                    .is_none_or(|runs| runs && !self.part.contains(&entry.id))
                && !entry.depends_on_observed_values()
                && self
                    .system
                    .unit(&service.unit())
                    .is_ok_and(|state| state.active == "active")
            {
                self.liveness.running.insert(&entry.id, entry);
            }
        }
    }

    /// Expects a service that was finished before a reboot to run again, if it starts at boot.
    pub(super) fn record_service_after_reboot(&mut self, entry: &'c Entry) {
        let starts_at_boot =
            |service: &Service| service.is_running() == Some(true) && service.is_enabled() == Some(true);
        if entry.as_kind().is_some_and(starts_at_boot)
            && self.part.contains(&entry.id)
            && !entry.depends_on_observed_values()
            && !self.failed.contains_key(&entry.id)
        {
            self.liveness.running.insert(&entry.id, entry);
        }
    }

    /// Records a program that reports no change. After a change, it may have made a service read that change.
    pub(super) fn record_silent_program(&mut self) {
        if self.summary.changed_anything() {
            self.liveness.last_disturbance = Some(Instant::now());
        }
    }

    /// Exempts the services that are down now from the checks of the turn that begins.
    pub(super) fn pause_stopped_services(&mut self) {
        let is_down = |service: &Service| self.system.unit(&service.unit()).is_ok_and(|state| !state.is_running());
        for (id, entry) in &self.liveness.running {
            if entry.as_kind().is_some_and(is_down) {
                self.liveness.paused.insert(*id);
            }
        }
    }

    /// Returns an error for the first service that has stopped during the turn.
    pub(super) fn require_running_services(&self) -> Result<()> {
        let first = self.find_stopped_services(|_| true).into_iter().next();
        first.map_or(Ok(()), |(_, reason)| Err(Error::message(reason)))
    }

    /// Reports each service that has stopped during the run as failed, unless the run has left the host alone.
    pub(super) fn report_stopped_services(&mut self) {
        if !self.has_changes && !self.summary.changed_anything() {
            return;
        }
        for (id, reason) in self.find_stopped_services(|id| !self.failed.contains_key(id)) {
            let reason = match self.liveness.running.get(id).copied() {
                Some(entry) => self.fall_back(entry, Some(RefreshAction::Restart), reason),
                None => reason,
            };
            self.fail_finished_resource(id, reason);
        }
    }

    pub(super) fn fail_finished_resource(&mut self, id: &'c ResourceId, reason: String) {
        self.failed.insert(id, id);
        self.is_complete = Some(false);
        self.emit(Event::ResourceFinished {
            id: id.clone(),
            outcome: Outcome::Failed(reason),
            cause: None,
            milliseconds: 0,
        });
    }

    fn find_stopped_services(&self, is_selected: impl Fn(&ResourceId) -> bool) -> Vec<(&'c ResourceId, String)> {
        let (system, liveness) = (self.system, &self.liveness);
        let ago = liveness.last_disturbance.map_or(Duration::MAX, |time| time.elapsed());
        let services = liveness
            .running
            .iter()
            .filter(|&(&id, entry)| is_selected(id) && !liveness.paused.contains(id) && !self.is_drained(entry))
            .filter_map(|(id, entry)| Some((*id, entry.as_kind::<Service>()?)));
        let results = run_together(system, services.collect(), |(_, service)| {
            let unit = service.unit();
            let watched = system.watch_unit(&unit, liveness.began, ago, service.watch_time());
            // A service without a declared state may be stopped, but must not fail.
            let is_stopped = || {
                system
                    .unit(&unit)
                    .is_ok_and(|state| matches!(&*state.active, "inactive" | "deactivating" | ""))
            };
            match watched.is_err() && service.is_running().is_none() && is_stopped() {
                true => Ok(()),
                false => watched,
            }
        });
        let stopped = results
            .into_iter()
            .filter_map(|((id, _), result)| Some((id, result.err()?.to_string())));
        stopped.chain(self.find_lost_objects(&is_selected)).collect()
    }

    /// Returns the objects that the restart of their server has stopped or reset.
    fn find_lost_objects(&self, is_selected: impl Fn(&ResourceId) -> bool) -> Vec<(&'c ResourceId, String)> {
        let (began, mut lost) = (Instant::now(), Vec::new());
        for (&id, (entry, server)) in &self.liveness.restarted {
            if is_selected(id)
                && !self.is_drained(entry)
                && let Err(error) = self.poll(RETURN_TIME.saturating_sub(began.elapsed()), || {
                    require_no_change(entry, self.system)
                })
            {
                let hint = "run `apply` again, and add `.immediately()` to that restart";
                lost.push((id, format!("after the restart of {server}: {error}; {hint}")));
            }
        }
        lost
    }
}
