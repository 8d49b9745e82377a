//! Makes the rows of a launch, which tell each host its bundle and whether it has a place in the rollout.

use super::launch::{Launch, Part};
use super::manifest::{Manifest, Record, Target};
use super::pruning::{list_digest, must_prune};
use super::recipients::Sighting;
use super::release::{Past, result_of};
use super::rollout::is_healthy;
use super::standing::Phase;
use super::states::State;
use super::{Frontend, Publisher};
use crate::collect::CollectTree as _;
use crate::pull::format::{Digest, Progress, Report, Row, mark};
use crate::state::history::RunOrigin;
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};

impl Past {
    /// Returns the row of a host if its place is open.
    fn open_row(&self, target: &Target) -> Option<&Row> {
        let (release, row) = self.release().zip(self.last.rows.get(&target.key.row_id()))?;
        (1..=release.open).contains(&row.place).then_some(row)
    }

    /// Returns whether a host has yet to use its open place.
    pub(super) fn may_catch_up(&self, (target, report): &Sighting) -> bool {
        let Some((row, release)) = self.open_row(target).zip(self.release()) else {
            return false;
        };
        let (report, record) = (report.as_ref(), self.last.records.get(target.owner()));
        let is_unused = match result_of(&self.last, target, report) {
            Some(Progress::Applied) => row.repeats && record.is_some_and(|record| must_prune(record, target, report)),
            result => !matches!(result, Some(Progress::Failed(_) | Progress::Reverted(_))),
        };
        is_unused && (row.catches_up || release.is_complete || release.halted.is_none())
    }

    /// Returns whether an unfinished rollout has left a host without a healthy report. `old` is its last target.
    fn is_suspect(&self, (target, report): &Sighting, old: Option<&Target>) -> bool {
        let (report, was_suspect) = (report.as_ref(), old.is_some_and(|old| old.is_suspect));
        let is_settled = match result_of(&self.last, target, report) {
            Some(Progress::Applied) => report.is_some_and(is_healthy),
            Some(progress) => matches!(progress, Progress::Pushed(_)),
            None => report.is_some_and(|report| report.pause.is_some()) && !was_suspect,
        };
        let was_started = was_suspect || self.open_row(target).is_some_and(Row::is_in_rollout);
        // The last report of a host that has halted the rollout may still look healthy.
        let has_failed = self.is_halted() && !self.was_complete() && self.last.behind.contains(&target.key.row_id());
        self.is_unfinished(target) && was_started && !is_settled || has_failed
    }

    fn is_unfinished(&self, target: &Target) -> bool {
        let record = self.last.records.get(target.owner());
        !self.was_complete() || record.is_some_and(|record| record.is_unfinished)
    }

    /// Returns whether a host has yet to end its soak or to pass its gate.
    fn is_unproven(&self, target: &Target) -> bool {
        let (record, row) = (
            self.last.records.get(target.owner()),
            self.last.rows.get(&target.key.row_id()),
        );
        if record.is_some_and(|record| record.standing.phase == Phase::Suspended) {
            return row.is_some_and(|row| row.place > 0);
        }
        let checkpoint = self.parts.as_ref().map(|(root, _)| &root.checkpoint);
        let watched = checkpoint.filter(|it| it.rules.watches_waves() && !self.was_complete());
        self.open_row(target)
            .zip(watched)
            .is_some_and(|(row, checkpoint)| row.place > checkpoint.soaked)
    }
}

impl Manifest {
    /// Returns the parts of a row that a pool and its members share.
    fn start_row(&self, name: &HostName, record: &Record) -> Row {
        Row {
            is_staged: self.staged.contains_key(name),
            windows: record.windows.clone(),
            releases: Some(Box::new(record.standing.to_row(self, name))),
            ..Row::new(record.id, record.bundle.digest)
        }
    }

    fn add_pool_rows(&mut self, lacking: &mut BTreeSet<HostName>) {
        let pools = self.outline.topology.iter().flat_map(|topology| topology.pools.keys());
        for (name, record) in pools.filter_map(|name| self.records.get_key_value(name)) {
            let mut row = self.start_row(name, record);
            row.proven = record.proven.map(|proven| proven.digest);

            // New members take the bundle of the row as soon as the stage is complete.
            if record.is_unfinished {
                lacking.insert(name.clone());
                let Some(proven) = row.proven else { continue };
                if let Some((number, releases)) = row.release_of(proven).zip(row.releases.as_mut()) {
                    releases.number = number;
                }
                row.bundle = proven;
            }
            self.rows.insert(row.id, row);
        }
    }
}

impl<F: Frontend> Publisher<'_, F> {
    /// Adds the targets and their rows, in which each place is 1 for now. Returns their reports.
    pub(super) fn make_rows(
        &self,
        launch: &mut Launch,
        past: &Past,
        sightings: Vec<Sighting>,
        mut pushes: BTreeMap<HostName, String>,
    ) -> Result<Vec<Option<Report>>, F::Error> {
        let known = past.last.targets.iter().map(|target| (target.key, target));
        let known: BTreeMap<_, _> = known.collect_tree();
        let (mut reports, mut lacking) = (Vec::with_capacity(sightings.len()), BTreeSet::new());
        for mut sighting in sightings {
            let Some(record) = launch.manifest.records.get(sighting.0.owner()) else {
                continue;
            };
            let old = known.get(&sighting.0.key).copied();
            let mut row = self.make_row(launch, past, record, &mut sighting, old)?;

            let (target, report) = sighting;
            row.replaces_push = pushes.remove(&target.name);
            lacking.extend(
                (row.place == Row::HELD || record.standing.phase == Phase::Suspended).then(|| target.owner().clone()),
            );
            launch.manifest.rows.insert(row.id, row);
            launch.manifest.targets.push(target);
            reports.push(report);
        }

        let manifest = &mut launch.manifest;
        manifest.add_pool_rows(&mut lacking);
        lacking.extend(manifest.staged.keys().chain(manifest.outline.stranded.keys()).cloned());
        manifest.outline.held.retain(|name| lacking.contains(name));
        Ok(reports)
    }

    /// Completes the target of a sighting, and returns its row. `old` is its last target.
    fn make_row(
        &self,
        launch: &Launch,
        past: &Past,
        record: &Record,
        sighting: &mut Sighting,
        old: Option<&Target>,
    ) -> Result<Row, F::Error> {
        let (is_suspect, may_catch_up) = (past.is_suspect(sighting, old), past.may_catch_up(sighting));
        let (target, report, manifest) = (&mut sighting.0, sighting.1.as_ref(), &launch.manifest);
        let old_row = past.last.rows.get(&target.key.row_id());
        let has_same_row = old_row.is_some_and(|row| row.bundle == record.bundle.digest);
        let has_bundle = result_of(manifest, target, report) == Some(&Progress::Applied);

        target.is_suspect = is_suspect;
        target.reboots = has_bundle && self.may_reboot(&launch.course.windows, &record.windows, report);
        let repeats = target.reboots || has_bundle && must_prune(record, target, report);
        target.class = match old {
            Some(old) if has_same_row && !repeats => old.class,
            _ => {
                let system = report.map(|report| (&report.system, &report.arch));
                // The members of a pool share their change, also if they come from different bundles.
                let source = report.filter(|_| target.pool.is_some()).map(|report| report.bundle);
                // A host that keeps its previous bundle has tried nothing, so it is no canary for another.
                let change = (record.change, &record.prunes, repeats, has_bundle);
                mark(Digest::of(&serde_json::to_vec(&(
                    past.current.head.version,
                    change,
                    system,
                    source,
                ))?))
            }
        };

        // A host with an open place may leave this bundle at any moment.
        let may_leave = past.open_row(target).is_some() && !has_same_row;
        let needs_place = !has_bundle || is_suspect || repeats || may_leave || past.is_unproven(target);
        target.is_changed = needs_place || launch.is_promotion && old.is_some_and(|old| old.is_changed);

        let (name, standing) = (target.owner(), &record.standing);
        let mut row = Row {
            id: target.key.row_id(),
            place: u32::from(needs_place),
            prunes: list_digest(&record.prunes)?,
            repeats,
            reboots: target.reboots && report.is_some_and(Report::knows_own_release),
            is_stranded: manifest.state(name) == State::Stranded,
            ..manifest.start_row(name, record)
        };
        // An earlier agent would apply the `--override` of this stage to its own windows.
        let is_safe = !self.request.overrides || report.is_some_and(Report::knows_own_release);
        let may_catch_up = may_catch_up && is_safe;
        match launch.part_of(name, standing.phase) {
            Part::Continues if needs_place => {
                row.origin = Some(Box::new(RunOrigin {
                    release: Some(standing.release).filter(|number| *number > 0),
                    commit: manifest
                        .origins
                        .get(&standing.release)
                        .and_then(|origin| origin.commit.clone()),
                    note: None,
                    ..launch.origin.clone()
                }));
            }
            Part::Stays if may_catch_up && standing.phase != Phase::Withheld && !launch.revoked.contains(name) => {
                row.catches_up = true;
                row.origin = past
                    .release()
                    .map(|release| Box::new(release.origin_for(old_row, past.number())));
            }
            Part::Stays if needs_place => row.place = Row::HELD,
            Part::Takes | Part::Continues | Part::Stays => {}
        }
        Ok(row)
    }
}
