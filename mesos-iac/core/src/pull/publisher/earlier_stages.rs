//! Judges whether a release has succeeded in its earlier stages, before it goes to further hosts.

use super::driver::valid_report;
use super::manifest::store_index;
use super::recipients::Sighting;
use super::release::{Past, result_of};
use super::rollout::{is_healthy, longest_tick};
use super::states::State;
use super::{Event, Frontend, Publisher, Refusal, abridge_names, refuse};
use crate::collect::CollectTree as _;
use crate::pull::format::{Progress, Row};
use crate::pull::now;
use crate::pull::site::SiteError;
use crate::words::{HostName, HumanDuration, visible};
use std::collections::BTreeSet;
use std::time::Duration;

impl<F: Frontend> Publisher<'_, F> {
    /// Refuses to give a release to further hosts unless it has succeeded in the earlier stages. Except in a plan,
    /// writes a roll call to the head, and waits for the answers.
    pub(super) fn check_promotion(
        &mut self,
        past: &mut Past,
        sightings: &mut [Sighting],
        unapproved: &BTreeSet<HostName>,
    ) -> Result<(), F::Error> {
        let (last, max_failures) = (&past.last, self.request.rules.max_failures.unwrap_or(0));
        let lost = find_lost_stage(past, sightings);
        if lost.len() > max_failures {
            return refuse(
                format!(
                    "cannot continue release {}: its stage has lost all its changed hosts: {}",
                    self.summary.release,
                    abridge_names(&lost)
                ),
                "run `publish --to` with a stage, or go back with `rollback`; `--max-failures N` tolerates such hosts",
            );
        }
        let is_added = |(name, state): &(&HostName, State)| {
            self.request.selects(name) && (*state != State::Unapproved || !unapproved.contains(*name))
        };
        let added: Vec<HostName> = last.waiting().filter(is_added).map(|(name, _)| name.clone()).collect();
        let Some(release) = past.release().filter(|_| !added.is_empty()) else {
            return Ok(());
        };
        let start = format!(
            "cannot promote release {} to {}",
            self.summary.release,
            abridge_names(&added)
        );
        if !release.is_complete
            && (!last.outline.continues || past.placed().any(|it| last.state(it.owner()).is_reached()))
        {
            let state = if past.is_halted() { "halted" } else { "unfinished" };
            return refuse(
                format!("{start}: its rollout is {state}"),
                "finish it with `promote --continue`, after a halt with `--undo halt`; or go back with `rollback`",
            );
        }
        let skipped = last.waiting().filter(|(_, state)| *state == State::Unapproved);
        let skipped: Vec<HostName> = skipped.map(|(name, _)| name.clone()).collect();
        if skipped.len() > max_failures && added.iter().any(|name| last.state(name) != State::Unapproved) {
            return refuse(
                format!("{start}: its earlier stage has not reached {}", abridge_names(&skipped)),
                "get the approvals, and promote the release to that stage first; `--max-failures N` tolerates such hosts",
            );
        }
        let mut missing = BTreeSet::new();
        if !self.request.is_plan {
            let before = past.current.head.version;
            missing = self.call_earlier_stages(past, sightings)?;
            if past.current.head.version != before && self.reader.head()?.head.version != past.current.head.version {
                return refuse(
                    format!("{start}: another command, such as `halt`, has written to the store during the roll call"),
                    "see `status --from store`, and run the command again",
                );
            }
        }
        let mut details = list_stage_failures(past, sightings, &missing);
        if details.len() <= self.request.rules.tolerated_hosts() {
            return Ok(());
        }
        details.truncate(20);
        Err(Refusal {
            message: format!("{start}: it has not succeeded in the earlier stage"),
            details,
            hint: "see `status --from store`; `rollback` goes back, and `--max-failures N` tolerates such hosts"
                .to_owned(),
        }
        .into())
    }

    /// Asks the hosts with the release for fresh reports, because the last report of a dead host looks healthy.
    /// Returns the indices of those that do not answer.
    fn call_earlier_stages(
        &mut self,
        past: &mut Past,
        sightings: &mut [Sighting],
    ) -> Result<BTreeSet<usize>, SiteError> {
        let is_expected = |(target, report): &Sighting| {
            let report = report.as_ref().filter(|report| !report.is_silent(now()));
            past.last.state(target.owner()).is_reached()
                && result_of(&past.last, target, report) == Some(&Progress::Applied)
        };
        let mut missing: BTreeSet<usize> = (0..sightings.len())
            .filter(|host| is_expected(&sightings[*host]))
            .collect_tree();
        // A member that has joined since the stage has no row, and so hears no roll call.
        missing.retain(|host| past.last.rows.contains_key(&sightings[*host].0.key.row_id()));
        let release = past.release().filter(|_| !missing.is_empty()).cloned();
        let Some((mut release, (_, index))) = release.zip(past.parts.as_mut()) else {
            return Ok(missing);
        };
        for host in &missing {
            let row = past.last.rows.entry(sightings[*host].0.key.row_id());
            row.and_modify(|row| row.is_watched = true);
        }
        release.index = store_index(self.reader, index, &past.last.rows)?;
        self.write_release(&mut past.current, release, true, |_| {})?;

        let every = longest_tick(missing.iter().filter_map(|host| sightings[*host].1.as_ref()));
        let rules = &self.request.rules;
        let (timeout, interval) = (rules.roll_call_timeout(every), rules.poll_interval(every));
        self.frontend.notify(Event::StageRollCall {
            hosts: missing.len(),
            timeout: HumanDuration(timeout),
        });
        let mut waited = Duration::ZERO;
        while !missing.is_empty() && waited < timeout {
            self.frontend.sleep(interval);
            waited += interval;
            let reporters: Vec<_> = missing.iter().map(|host| sightings[*host].0.reporter()).collect();
            let reports = self.reader.reports(&self.read_keys, &reporters, valid_report)?;
            for (host, report) in std::mem::take(&mut missing).into_iter().zip(reports) {
                match report.filter(|report| report.seen >= past.current.head.version) {
                    Some(answer) => sightings[host].1 = Some(answer),
                    None => missing.extend([host]),
                }
            }
        }
        Ok(missing)
    }
}

/// Returns the changed hosts of an unfinished stage if all have left or have a new key. Nothing would try the release.
fn find_lost_stage(past: &Past, sightings: &[Sighting]) -> Vec<HostName> {
    let last = &past.last;
    if past.was_complete() || last.waiting().next().is_none() {
        return Vec::new();
    }
    let present: BTreeSet<_> = sightings.iter().map(|(target, _)| target.key).collect_tree();
    let changed = (last.targets.iter()).filter(|it| it.is_changed && last.state(it.owner()).is_reached());
    let lost: Option<_> = changed
        .map(|it| (!present.contains(&it.key)).then(|| it.name.clone()))
        .collect();
    lost.unwrap_or_default()
}

/// Describes each host of the earlier stages that speaks against the release.
fn list_stage_failures(past: &Past, sightings: &[Sighting], missing: &BTreeSet<usize>) -> Vec<String> {
    let (last, number) = (&past.last, past.current.head.version.release);
    let changed = last.targets.iter().filter(|it| it.is_changed);
    let changed: BTreeSet<_> = changed.map(|it| it.key).collect_tree();
    let (mut failures, mut untried, mut has_succeeded) = (Vec::new(), Vec::new(), false);
    let is_reached = |(_, (target, _)): &(usize, &Sighting)| last.state(target.owner()).is_reached();
    for (host, (target, report)) in sightings.iter().enumerate().filter(is_reached) {
        let is_placed = last.rows.get(&target.key.row_id()).is_some_and(Row::is_in_rollout);
        let is_changed = is_placed || changed.contains(&target.key);
        let result = result_of(last, target, report.as_ref());
        let is_applied = result == Some(&Progress::Applied);
        let failure = report.as_ref().and_then(|report| match result {
            _ if missing.contains(&host) => Some("no answer to the roll call".to_owned()),
            _ if report.is_silent(now()) => {
                (is_applied && report.seen.release == number).then(|| "silent since the release".to_owned())
            }
            Some(Progress::Failed(reason) | Progress::Reverted(reason)) => Some(reason.clone()),
            _ if is_changed && report.awaits_reboot => Some("a reboot is due".to_owned()),
            _ if is_changed && is_applied && report.pause.is_some() && !is_healthy(report) => {
                Some("paused and unhealthy".to_owned())
            }
            _ if is_changed => report.describe_relapse(),
            _ => report.describe_failure(),
        });
        has_succeeded |= is_placed && is_applied;
        match failure {
            Some(reason) => failures.push(visible(&format!("{}: {reason}", target.name))),
            None if is_placed && !is_applied => untried.push(format!("{}: the release is not applied", target.name)),
            None => {}
        }
    }
    failures.extend(untried.into_iter().filter(|_| !has_succeeded));
    failures
}
