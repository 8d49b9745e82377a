//! Asks the safeguards of a host during a run.

use super::event::{Event, Outcome};
use super::executor::Run;
use super::lockout::{find_sshd_error, is_sshd};
use crate::kinds::Service;
use crate::model::{Entry, Objection, Upcoming};
use std::time::{Duration, Instant};

/// Time that a daemon gets to put new settings in force.
const IN_FORCE_TIMEOUT: Duration = Duration::from_secs(5);

const RETRY_PAUSE: Duration = Duration::from_millis(250);

impl Run<'_, '_> {
    /// Returns the outcome of a resource whose change a safeguard forbids.
    pub(super) fn guard_change(&mut self, entry: &Entry) -> Option<Outcome> {
        let (id, system) = (&entry.id, self.system);
        let change = Upcoming {
            is_takeover: !self.store.ledger().is_managed(id),
            is_next: true,
        };
        if let Some(summary) = Objection::summarize(self.safeguards.ask_before_change(id, change, false, system)) {
            return Some(summary.map_or_else(|because| Outcome::Skipped { because }, Outcome::Failed));
        }
        if let Some(Ok(note)) = Objection::summarize(self.safeguards.ask_before_change(id, change, true, system)) {
            self.emit(Event::Noted(format!("{id}: {note}")));
        }
        None
    }

    /// Tests the files of a service before its restart or reload, and restores them if a safeguard or sshd rejects them.
    pub(super) fn guard_refresh(&mut self, entry: &Entry) -> Result<(), String> {
        let safeguards = self.safeguards.of_refresh(&entry.id);
        let is_sshd = entry
            .as_kind::<Service>()
            .is_some_and(|service| is_sshd(&service.unit()));
        let objection = is_sshd.then(|| find_sshd_error(self.system)).flatten();
        let objection = objection.or_else(|| safeguards.iter().find_map(|one| one.find_objection(self.system)));
        objection.map_or(Ok(()), |message| Err(self.fall_back(entry, None, message)))
    }

    /// Turns the outcome of a resource into a failure if the resource is not in force. A resource with a pending refresh
    /// is verified after that refresh.
    pub(super) fn guard_outcome(&mut self, entry: &Entry, outcome: &mut Outcome) {
        if self.safeguards.is_empty() && !matches!(outcome, Outcome::Changed(_)) {
            return;
        }
        let is_pending = self.store.ledger().owed.contains_key(&entry.id);
        let result = match &*outcome {
            Outcome::NoChange if !is_pending => self.require_in_force(entry, false),
            Outcome::Changed(diff) if !is_pending || self.satisfied_refresh(entry, diff).is_some() => {
                self.fallbacks.record_refresh(&entry.id);
                self.require_in_force(entry, true)
            }
            _ => Ok(()),
        };
        if let Err(message) = result {
            *outcome = Outcome::Failed(message);
        }
    }

    /// Asks the safeguards that come after a resource. Prints the objections of those that only warn.
    pub(super) fn require_in_force(&mut self, entry: &Entry, has_changed: bool) -> Result<(), String> {
        let began = Instant::now();
        loop {
            let objections = self.safeguards.ask_after(&entry.id, false, self.system);
            if objections.is_empty() {
                break;
            }
            if !has_changed || began.elapsed() > IN_FORCE_TIMEOUT {
                return Err(objections.join("\n"));
            }
            std::thread::sleep(RETRY_PAUSE);
        }
        for note in self.safeguards.ask_after(&entry.id, true, self.system) {
            self.emit(Event::Noted(format!("{}: {note}", entry.id)));
        }
        Ok(())
    }
}
