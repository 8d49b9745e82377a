//! Chooses the actions of a tick.

use super::job::{Job, Task};
use super::state::{Attempt, State};
use crate::pull::format::{Progress, Release, Row, Schedule};

/// Number of runs or reboots that may end without a result before a bundle counts as failed.
pub(super) const MAX_STARTS: u32 = 10;

/// The result of reading the head.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Contact {
    Unreachable,
    /// The store answers, but the head or the index is unusable.
    Refused,
    Current,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Selection {
    Keep,
    Adopt(Box<Attempt>),
    /// The newest bundle has not started, and is no longer due.
    Withdraw,
}

/// The next step towards the newest bundle.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Advance {
    Run,
    Reboot,
    GiveUp,
}

/// Returns whether `interval` has passed. A clock that was set back delays this by at most one interval.
pub(super) const fn has_passed(interval: u64, since: u64, now: u64) -> bool {
    now.abs_diff(since) >= interval
}

impl State {
    /// Returns the bundle that the host may start now. Without a current head, the rollout may have halted.
    fn due_attempt(&self, contact: Contact) -> Option<Attempt> {
        let release = self
            .trust
            .release()
            .filter(|_| contact == Contact::Current && self.pause.is_none())?;
        let rows = self.rows.as_ref()?;
        // In a freeze, an interrupted run may end, but no other may begin.
        let is_frozen = self.freeze.is_some() && self.bundles.is_interrupted() && !self.is_overridden();
        let own = rows
            .own
            .as_ref()
            .filter(|row| row.is_due(release) && !self.is_closed && !is_frozen);
        let bundle = match own {
            Some(row) => row.bundle,
            None if self.bundles.installed().is_some() => return None,
            None => rows.pool.as_ref()?.bundle_for_new_member(release)?,
        };
        Some(Attempt {
            bundle,
            origin: release.origin_for(own, self.trust.version().release),
            confirm_within: release.confirm_within,
            replaces_push: own.and_then(|row| row.replaces_push.clone()),
            is_join: own.is_none(),
            has_turn: own.is_none_or(|row| row.place > 0),
            progress: Progress::Running,
            starts: 0,
            reboots: 0,
            rebooting_from: None,
            prunes: own.filter(|row| row.place > 0).and_then(|row| row.prunes),
            defers_reboots: false,
        })
    }

    pub(super) fn select_bundle(&self, contact: Contact) -> Selection {
        match (self.due_attempt(contact), &self.bundles.newest) {
            (Some(due), Some(newest)) if due.bundle == newest.bundle && !self.is_called_again(&due, newest) => {
                Selection::Keep
            }
            (Some(due), _) => Selection::Adopt(Box::new(due)),
            (
                None,
                Some(Attempt {
                    progress: Progress::Running,
                    starts: 0,
                    ..
                }),
            ) => Selection::Withdraw,
            (None, _) => Selection::Keep,
        }
    }

    /// Returns whether the publisher has counted the host anew for a bundle that it has already adopted.
    fn is_called_again(&self, due: &Attempt, newest: &Attempt) -> bool {
        let replaces_more = due.replaces_push.is_some() && due.replaces_push != newest.replaces_push;
        let has_new_turn = due.has_turn && due.origin.id != newest.origin.id;
        !due.is_join
            && match self.progress() {
                Progress::Failed(_) | Progress::Pushed(_) => replaces_more || has_new_turn,
                Progress::Applied => has_new_turn && self.own_row().is_some_and(|row| row.repeats),
                // An earlier agent has adopted the bundle, and has then installed this one.
                Progress::Running => newest.starts == 0 && due.prunes != newest.prunes,
                Progress::Waiting | Progress::Reverted(_) => false,
            }
    }

    pub(super) fn choose_advance(&self, contact: Contact, is_check_due: bool, boot: &str) -> Option<Advance> {
        let newest = self.bundles.newest.as_ref().filter(|_| self.pause.is_none())?;
        let may_start = newest.starts > 0 || self.due_attempt(contact).is_some_and(|due| due.bundle == newest.bundle);
        match newest.progress {
            Progress::Running if newest.starts >= MAX_STARTS => Some(Advance::GiveUp),
            Progress::Running if newest.rebooting_from.as_deref() == Some(boot) => Some(Advance::Reboot),
            Progress::Running => may_start.then_some(Advance::Run),
            // Another try may make changes that no run has confirmed yet, so it needs the store.
            Progress::Failed(_) | Progress::Pushed(_) => {
                // `--override` lifts the freeze only for the hosts that its rollout changes.
                let is_frozen = self.freeze.is_some() && self.own_rollout().is_none();
                (may_start && is_check_due && !self.is_closed && !is_frozen && contact != Contact::Unreachable)
                    .then_some(Advance::Run)
            }
            Progress::Waiting | Progress::Applied | Progress::Reverted(_) => None,
        }
    }

    /// Returns the check for drift. A repair is not confirmed, so only a bundle that has succeeded may repair.
    pub(super) fn choose_check(&self, repairs_drift: bool) -> Option<Job> {
        let installed = self.bundles.installed()?;
        let reverted = self.bundles.newest.as_ref().filter(|newest| newest.is_reverted());
        let must_end_turn = reverted.is_some() && self.bundles.findings.roles.values().any(|role| role.is_open);
        // A repair would hide that a new release has stopped a service.
        let may_repair = repairs_drift && !self.is_closed && self.freeze.is_none() && !self.is_soaking();
        let repairs = (may_repair || must_end_turn)
            && self.pause.is_none()
            && installed.progress == Progress::Applied
            && reverted.is_none_or(|reverted| reverted.bundle != installed.bundle);
        Some(Job {
            bundle: installed.bundle,
            task: if repairs { Task::Repair } else { Task::Plan },
        })
    }

    pub(super) fn progress(&self) -> Progress {
        match (&self.bundles.newest, &self.bundles.findings.push) {
            (Some(newest), Some(push)) if newest.progress == Progress::Applied => Progress::Pushed(push.clone()),
            (Some(newest), _) => newest.progress.clone(),
            (None, _) => Progress::Waiting,
        }
    }

    pub(super) fn own_row(&self) -> Option<&Row> {
        self.rows.as_ref()?.own.as_ref()
    }

    fn watched_release(&self) -> Option<&Release> {
        let row = self.own_row()?;
        self.trust.release().filter(|_| row.is_watched)
    }

    pub(super) fn is_in_rollout(&self) -> bool {
        self.watched_release().is_some_and(Release::is_running)
    }

    /// Returns the rollout that is running and has opened the place of this host.
    fn own_rollout(&self) -> Option<&Release> {
        let release = self.trust.release().filter(|release| release.is_running())?;
        let row = self.own_row()?;
        (row.is_in_rollout() && row.place <= release.open).then_some(release)
    }

    pub(super) fn is_soaking(&self) -> bool {
        self.own_rollout().is_some_and(|release| release.course.soaks) && self.progress() == Progress::Applied
    }

    /// Returns whether the freeze applies. A run that has begun must end, and a new member must be able to join.
    pub(super) fn obeys_freeze(&self) -> bool {
        let is_joining =
            self.rows.as_ref().is_some_and(|rows| rows.pool.is_some()) && self.bundles.installed().is_none();
        !(is_joining || self.is_overridden() || self.bundles.is_interrupted())
    }

    fn is_overridden(&self) -> bool {
        let catches_up = self.own_row().is_some_and(|row| row.catches_up);
        self.is_in_rollout() && !catches_up && self.trust.release().is_some_and(|release| release.course.overrides)
    }

    /// Returns whether the windows for changes and for reboots are open. Returns `None` while the row is unreadable.
    pub(super) fn open_windows(&self, now: u64) -> Option<(bool, bool)> {
        let release = self.trust.release()?;
        let rows = self.rows.as_ref()?;
        let is_exempt = self.own_rollout().is_some_and(|release| release.course.overrides)
            || self.bundles.installed().is_none() && rows.pool.is_some();
        let Some(row) = rows.own.as_ref().or(rows.pool.as_ref()).filter(|_| !is_exempt) else {
            return Some((true, true));
        };
        let (all, own) = (&release.course.windows, &row.windows);
        Some((
            Schedule::of_start(all, own, row.reboots && self.own_rollout().is_some()).is_open(now),
            Schedule::of_reboots(all, own).is_open(now),
        ))
    }

    pub(super) fn must_answer_roll_call(&self) -> bool {
        let (answered, current) = (self.outbox.seen, self.trust.version());
        self.watched_release().is_some_and(|release| {
            answered != current && (answered.release != current.release || answered.step < release.roll_call)
        })
    }
}
