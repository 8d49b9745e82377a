//! Finds the hosts that a pause or a closed window keeps from starting.

use super::manifest::{Manifest, Target};
use super::rollout::{Opening, Rollout};
use crate::pull::format::{Head, Id, Release, Schedule};

/// Notes the pauses and the windows of all hosts.
pub(super) fn note_pauses_and_windows(head: &Head, release: &Release, manifest: &Manifest, rollout: &mut Rollout) {
    let now = crate::pull::now();
    let is_paused = |id: Id| head.pauses.get(&id).is_some_and(|pause| pause.until > now);
    let has_windows = !release.course.windows.is_empty() && !release.course.overrides;
    // A host needs up to two ticks to start.
    let start = now + 2 * rollout.every.as_secs() + 30;
    for (node, target) in rollout.nodes.iter_mut().zip(&manifest.targets) {
        node.has_pause = !head.pauses.is_empty()
            && manifest
                .records
                .get(target.owner())
                .is_some_and(|record| is_paused(record.id));
        node.opening = match has_windows {
            true if manifest.closed_schedule(target, release, now).is_some() => Opening::Closed,
            true if manifest.closed_schedule(target, release, start).is_some() => Opening::Closing,
            _ => Opening::Open,
        };
    }
}

impl Manifest {
    /// Returns the windows that keep a host from starting at this time.
    fn closed_schedule<'r>(&self, target: &Target, release: &'r Release, time: u64) -> Option<Schedule<'r>> {
        let (all, own) = (&release.course.windows, &self.records.get(target.owner())?.windows);
        let reboots = target.reboots.then(|| Schedule::of_reboots(all, own));
        [Schedule::of_start(
            all,
            own,
            self.rows.get(&target.key.row_id())?.reboots,
        )]
        .into_iter()
        .chain(reboots)
        .find(|schedule| !schedule.is_open(time))
    }

    pub(super) fn describe_window(&self, target: &Target, release: &Release) -> String {
        let now = crate::pull::now();
        let closed = self
            .closed_schedule(target, release, now)
            .map(|schedule| schedule.describe_closed(now));
        closed.unwrap_or_else(|| "the window closes before a wave could start".to_owned())
    }
}
