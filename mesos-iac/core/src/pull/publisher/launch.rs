//! Gives the selected hosts the bundles of a release, holds the others, and starts the rollout.

use super::bundles::Attachments;
use super::decisions::{Decision, Undone};
use super::drafts::Definition;
use super::driver::Stored;
use super::inquiries::Obstacles;
use super::manifest::{Checkpoint, Manifest, Record, ReleaseOrigin, Rules, store_index};
use super::recipients::Sighting;
use super::records::describe_change;
use super::release::{Past, push_id, result_of};
use super::rollout::{Node, Rollout};
use super::standing::Phase;
use super::states::State;
use super::waves::assign_places;
use super::{Event, Frontend, Publisher, timed};
use crate::collect::CollectTree as _;
use crate::pull::format::{Course, Digest, Mark, Progress, Release, Report, Row};
use crate::pull::store::StoreError;
use crate::state::history::RunOrigin;
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet, HashMap, HashSet};

/// The effect of a launch on a host or pool.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Part {
    /// It gets the bundle of the release.
    Takes,
    /// It gets what was due to it before.
    Continues,
    /// It has no part in the rollout, and keeps what is due to it.
    Stays,
}

/// A release before its rollout.
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct Launch {
    pub(super) number: u64,
    /// True if the launch continues or widens the last release.
    pub(super) is_same_release: bool,
    /// True if the launch has the bundles of the last release, so its earlier stages must have succeeded.
    pub(super) is_promotion: bool,
    /// Its records are those that all hosts have after the last stage.
    pub(super) manifest: Manifest,
    pub(super) course: Course,
    pub(super) origin: RunOrigin,
    pub(super) attachments: Option<Attachments>,
    pub(super) obstacles: Obstacles,
    /// True if a selected host without approvals is an error. Otherwise it is held.
    pub(super) needs_approvals_first: bool,
    /// True if the launch takes the unfinished release away from the hosts that it does not select.
    pub(super) narrows: bool,
    pub(super) undone: Undone,
    /// Hosts and pools whose last bundle has no approvals any more.
    pub(super) revoked: BTreeSet<HostName>,
    /// Hosts and pools that go back or have gone back, in any stage.
    pub(super) returning: BTreeSet<HostName>,
    /// The effects that stay on each host or pool if it goes back.
    pub(super) not_undone: BTreeMap<HostName, Vec<String>>,
    /// Number of bytes that the command had written before the first bundle.
    pub(super) written: u64,
}

impl Launch {
    pub(super) fn new(past: &Past, mut manifest: Manifest, origin: RunOrigin, is_same_release: bool) -> Self {
        let mut course = past.release().map(|release| release.course.clone()).unwrap_or_default();
        course.equal = None;
        course.is_rollback &= is_same_release && origin.command != "publish";
        course.previous.take_if(|_| !course.is_rollback);

        let number = past.number().saturating_add(u64::from(!is_same_release));
        manifest.origins.extend(past.last.origins.clone());
        if origin.command != "promote" {
            manifest.origins.insert(number, ReleaseOrigin::of(&origin));
        }
        Self {
            number,
            is_same_release,
            is_promotion: false,
            manifest,
            course,
            origin,
            attachments: None,
            obstacles: Obstacles::default(),
            needs_approvals_first: false,
            narrows: false,
            undone: Undone::default(),
            revoked: BTreeSet::new(),
            returning: BTreeSet::new(),
            not_undone: BTreeMap::new(),
            written: 0,
        }
    }

    pub(super) fn part_of(&self, name: &HostName, phase: Phase) -> Part {
        let is_due = self.manifest.outline.continues && phase != Phase::Withheld && !self.revoked.contains(name);
        match self.manifest.state(name) {
            State::Reached | State::Behind | State::Unaffected | State::Undefined => Part::Takes,
            State::Unapproved | State::Staged | State::Ahead | State::Lagging if is_due => Part::Continues,
            _ => Part::Stays,
        }
    }

    /// Completes each record as if its host took the release now.
    fn follow(&mut self, last: &mut Manifest, sightings: &[Sighting]) -> serde_json::Result<()> {
        let mut reports = HashMap::<&HostName, Vec<_>>::new();
        for (target, report) in sightings {
            reports.entry(target.owner()).or_default().push(report.as_ref());
        }

        let Manifest {
            records,
            outline,
            tables,
            ..
        } = &mut self.manifest;
        for (name, record) in records {
            let reports = reports.remove(name).unwrap_or_default();
            if let Some(old) = last.records.get_mut(name) {
                old.note_reports(&reports);
            }

            let old = last.predecessor(name, record);
            record.follow(old, self.number, self.course.is_rollback, &reports);
            // A repeated `publish` has a new number, but `rollback` must undo the whole change.
            if let Some(same) = last
                .wanted(name)
                .filter(|same| self.is_promotion && !same.is_unfinished && !self.course.is_rollback)
            {
                record.standing.changed = same.standing.changed;
            }
            record.change = describe_change(record, old, &reports, tables)?;
            record.is_unfinished = false;
            if outline.topology.as_ref().is_some_and(|it| it.pools.contains_key(name)) {
                record.proven = record
                    .standing
                    .undone()
                    .map(|_| record.bundle)
                    .or_else(|| old?.proven_bundle());
            }
        }
        outline.outside.extend(outline.undefined.iter().cloned());
        let held = outline.outside.iter().chain(outline.stranded.keys());
        outline.held = held.cloned().collect_tree();
        Ok(())
    }

    /// Returns whether the launch rolls out a bundle whose rollout another release has interrupted.
    fn resumes_suspended(&self, last: &Manifest) -> bool {
        let mut suspended = last
            .records
            .iter()
            .filter(|(_, old)| old.standing.phase == Phase::Suspended);
        suspended.any(|(name, old)| match self.part_of(name, Phase::Suspended) {
            Part::Takes => self
                .manifest
                .records
                .get(name)
                .is_some_and(|new| new.bundle.digest == old.bundle.digest),
            part => part == Part::Continues,
        })
    }

    /// Finds the hosts outside of the stage that lose a release which is due, or which waits only for approvals.
    fn find_lost_promotions(&mut self, past: &Past, sightings: &[Sighting]) {
        let (last, manifest) = (&past.last, &self.manifest);
        let is_older = manifest.outline.lacks_commit_of(past.number());
        for (name, _) in last.waiting().filter(|(_, state)| *state == State::Unapproved) {
            let bundles = manifest.records.get(name).zip(last.staged.get(name));
            let is_replaced = bundles.is_some_and(|(new, staged)| new.bundle.digest != staged.bundle.digest);
            if is_replaced && !self.course.is_rollback && (is_older || !manifest.state(name).is_selected()) {
                let text = format!(
                    "{} waits for approvals, and would be dropped",
                    last.describe(past.number())
                );
                self.undone.add(Decision::Stage, text, Some(name));
            }
        }

        for sighting @ (target, _) in sightings.iter().filter(|_| !past.is_halted()) {
            let name = target.owner();
            if self.revoked.contains(name)
                && !manifest.state(name).is_selected()
                && let Some(Record { standing, .. }) = last.records.get(name)
                && (matches!(standing.phase, Phase::Rolling | Phase::Suspended) || past.may_catch_up(sighting))
            {
                let text = format!("{} is due, and loses its approvals", last.describe(standing.release));
                self.undone.add(Decision::Stage, text, Some(&target.name));
            }
        }
    }

    /// Gives each held host or pool its last record back, and stages the new one.
    fn hold(&mut self, past: &Past, only_continues: bool) {
        let withholds_all = !only_continues && past.release().is_some_and(|it| it.halt_by_person(false).is_some());
        let (mut interrupts, mut has_suspended) = (false, false);
        let stopped = past.find_unresumable_owners();

        for name in self.manifest.outline.held.clone() {
            let Some(mut new) = self.manifest.records.remove(&name) else {
                continue;
            };
            let Some(mut kept) = past.last.predecessor(&name, &new).cloned() else {
                new.standing.phase = Phase::Withheld;
                new.is_unfinished = true;
                self.manifest.records.insert(name, new);
                continue;
            };

            let (before, state) = (kept.standing.phase, self.manifest.state(&name));
            let phase = match (before, self.part_of(&name, before)) {
                (Phase::Complete | Phase::Withheld, _) => before,
                // The host waits for the approvals of its way back.
                _ if self.returning.contains(&name) && state == State::Unapproved => Phase::Withheld,
                (_, Part::Continues) => Phase::Rolling,
                (Phase::Rolling, _) if past.is_halted() || self.narrows => Phase::Withheld,
                _ if withholds_all || self.revoked.contains(&name) || state == State::Stranded => Phase::Withheld,
                _ => Phase::Suspended,
            };
            interrupts |= (before, phase) == (Phase::Rolling, Phase::Suspended);
            has_suspended |= phase == Phase::Suspended;

            // A rollout that only prunes leaves the bundle complete. Its request waits for the next promotion.
            if before == Phase::Complete && self.part_of(&name, before) == Part::Stays && stopped.contains(&name) {
                kept.prunes.clear();
            }

            kept.proven = new.proven.and_then(|_| kept.proven_bundle());
            kept.standing.phase = phase;
            kept.standing.is_halted |= before != phase && phase == Phase::Withheld && past.is_halted();
            kept.standing.postponed = std::mem::take(&mut new.standing.postponed);
            kept.is_unfinished = matches!(phase, Phase::Withheld | Phase::Suspended);
            kept.windows.clone_from(&new.windows);
            if kept.bundle.digest != new.bundle.digest || !new.prunes.is_subset(&kept.prunes) {
                // A promotion computes them again.
                new.standing.earlier = Vec::new();
                self.manifest.staged.insert(name.clone(), new);
            }
            self.manifest.records.insert(name, kept);
        }

        let latest = past
            .parts
            .iter()
            .filter(|_| interrupts)
            .map(|(root, _)| &root.checkpoint.rules);
        let rules = latest.chain(&past.last.outline.suspended_rules).cloned();
        let rules = rules.reduce(|one, other| Rules {
            has_gate: one.has_gate || other.has_gate,
            ..one.or(other)
        });
        self.manifest.outline.suspended_rules = rules.filter(|_| has_suspended);
    }
}

impl<F: Frontend> Publisher<'_, F> {
    pub(super) fn launch(
        &mut self,
        definition: Option<&Definition<'_>>,
        mut past: Past,
        mut launch: Launch,
        mut sightings: Vec<Sighting>,
    ) -> Result<(), F::Error> {
        launch.follow(&mut past.last, &sightings)?;
        let unknown_commits = self.compare_commits(&past, &mut launch);
        self.list_orphans(&mut launch, &past, &sightings, &unknown_commits);
        let pushes = self.find_replaced_pushes(&past.last, &sightings);
        let step = past.current.head.version.step.saturating_add(1);
        let unapproved = self.find_unapproved(&mut launch, &past.last, step, &pushes)?;
        launch.find_lost_promotions(&past, &sightings);

        let suspended_rules = past.last.outline.suspended_rules.clone();
        if let Some(rules) = suspended_rules.filter(|_| launch.resumes_suspended(&past.last)) {
            self.request.rules = self.continue_rules(rules)?;
        }
        let decided = self.check_decisions(&past, &mut launch, &unknown_commits)?;
        if launch.is_promotion {
            self.check_promotion(&mut past, &mut sightings, &unapproved)?;
        }

        launch.manifest.outline.held.extend(unapproved.iter().cloned());
        launch.hold(&past, self.request.only_continues());
        if self.request.only_continues() {
            // A host that waits only for approvals stays in its stage.
            (launch.manifest.outline.outside).retain(|name| past.last.state(name) != State::Unapproved);
        }
        launch.note_replaced_secrets(&past.last);
        self.show_replaced_pushes(&sightings, &pushes);
        let reports = self.make_rows(&mut launch, &past, sightings, pushes)?;
        self.show_interrupted(&past.last, &launch.manifest);
        self.show_lacking_commits(&past, &launch.manifest);
        let Launch {
            number,
            mut manifest,
            mut course,
            ..
        } = launch;
        let moved_pauses = past.moved_pauses(&manifest);
        self.show_new_windows(&past, &manifest, &course);
        let Past {
            mut current,
            last,
            removed,
            ..
        } = past;
        drop(last);
        manifest.outline.removed = removed;
        self.summary.held = manifest.waiting().count();
        self.summary.unapproved = unapproved.iter().filter(|name| manifest.state(name).is_held()).count();
        if self.summary.held == 0 {
            manifest.outline.outside.clear();
        }
        let stage = self.request.stage.as_ref().filter(|stage| !stage.text.is_empty());
        let earlier_stage = course.stage.filter(|_| launch.needs_approvals_first);
        course.stage = stage.map(|stage| stage.text.clone()).or(earlier_stage);
        (course.held, course.overrides) = (self.summary.held, self.request.overrides);
        course.soaks = self.request.rules.soaks_each_wave();
        // The hosts that catch up share the first place, which is open from the start.
        let open = u32::from(manifest.rows.values().any(|row| row.catches_up));
        let checkpoint = Checkpoint {
            rules: self.request.rules.clone(),
            closed: open,
            soaked: open,
            ..Checkpoint::default()
        };
        // The objects follow once the plan has passed.
        let mut release = Release {
            origin: launch.origin,
            index: Digest::of(b""),
            manifest: Digest::of(b""),
            open,
            waves: 0,
            roll_call: 0,
            halted: None,
            is_complete: false,
            confirm_within: checkpoint.rules.confirm_within(),
            course,
        };
        let rollout = build_rollout(
            definition,
            &manifest,
            &release,
            checkpoint.clone(),
            reports.into_iter(),
            true,
        );
        self.show_changes(&manifest, &rollout, &unapproved, &release.course);
        self.show_not_undone(&manifest, &rollout, &unapproved, &launch.not_undone);
        let mut head = current.head.clone();
        head.move_pauses(&moved_pauses);
        let Some(mut rollout) = self.review(definition, &head, &release, &manifest, rollout, launch.obstacles)? else {
            return Ok(());
        };

        let reader = self.reader;
        let (root, index) = timed(&mut self.summary.cpu.store, || -> Result<_, StoreError> {
            manifest.update_rows(&rollout);
            let (mut root, mut index) = manifest.store_parts(reader)?;
            root.checkpoint = checkpoint;
            (release.index, release.manifest) = (store_index(reader, &mut index, &manifest.rows)?, root.store(reader)?);
            self.summary.stored_bytes = reader.store.traffic().bytes_written - launch.written;
            if let Some((attachments, definition)) = launch.attachments.zip(definition) {
                attachments.store(&reader.store, definition)?;
            }
            Ok((root, index))
        })?;
        release.is_complete = self.summary.changed == 0;
        let release = self.write_release(&mut current, release, true, |head| {
            head.move_pauses(&moved_pauses);
            (head.version.release, head.decided) = (number, decided.clone());
        })?;
        rollout.note_roll_call(current.head.version);
        (self.summary.release, self.summary.complete, self.summary.has_started) = (number, release.is_complete, true);
        self.show_start(&manifest, Event::ReleaseStored { release: number });
        let stored = Stored {
            current,
            release,
            root,
            index,
            manifest,
        };
        if stored.release.is_complete {
            self.report_end(&stored, &rollout);
            return Ok(());
        }
        self.roll_out(definition, stored, rollout)
    }

    /// Returns the push that each host may undo.
    fn find_replaced_pushes(&self, last: &Manifest, sightings: &[Sighting]) -> BTreeMap<HostName, String> {
        let pushes = sightings.iter().filter_map(|(target, report)| {
            let permitted = last
                .rows
                .get(&target.key.row_id())
                .and_then(|row| row.replaces_push.as_ref());
            let is_applied = result_of(last, target, report.as_ref()) == Some(&Progress::Applied);
            let reported = push_id(report.as_ref())
                .filter(|_| self.request.replaces_pushes && self.request.selects(target.owner()));
            Some((
                target.name.clone(),
                reported.or(permitted.filter(|_| !is_applied))?.clone(),
            ))
        });
        pushes.collect_tree()
    }
}

/// Returns a node for each target in their order, followed by the peers that are not enrolled.
pub(super) fn build_rollout(
    definition: Option<&Definition<'_>>,
    manifest: &Manifest,
    release: &Release,
    checkpoint: Checkpoint,
    reports: impl Iterator<Item = Option<Report>>,
    assigns_places: bool,
) -> Rollout {
    let topology = manifest.outline.topology_in_force().cloned().unwrap_or_default();
    let is_default = checkpoint.rules.soak.is_none() && !release.course.is_rollback;
    let services = (manifest.tables.names.iter()).filter(|(_, name)| is_default && name.starts_with("service["));
    let services: HashSet<Mark> = services.map(|(id, _)| *id).collect();

    let mut nodes = Vec::with_capacity(manifest.targets.len());
    for (target, report) in manifest.targets.iter().zip(reports) {
        let membership = topology.memberships.get(target.owner()).cloned();
        let row = manifest.rows.get(&target.key.row_id());
        let mut node = Node::new(
            target.name.clone(),
            membership.unwrap_or_default(),
            row.map(|row| row.bundle),
        );
        node.place = row.filter(|row| row.is_in_rollout()).map_or(0, |row| row.place);
        node.catches_up = row.is_some_and(|row| row.catches_up);
        node.is_held = node.catches_up
            || match manifest.outline.continues {
                true => row.is_some_and(|row| row.place == Row::HELD),
                false => manifest.state(target.owner()).is_held(),
            };
        node.call = row.filter(|row| row.repeats).map(|_| release.origin.id.clone());
        node.may_lack_roles = release.course.is_rollback || manifest.outline.continues;
        let record = manifest.records.get(target.owner()).filter(|_| !services.is_empty());
        node.soaks_as_canary =
            record.is_some_and(|it| it.fingerprint.parts.iter().any(|(id, _)| services.contains(id)));
        (node.class, node.is_suspect, node.report) = (target.class, target.is_suspect, report);
        nodes.push(node);
    }
    let is_defined = |name: &HostName| definition.is_some_and(|definition| definition.indices.contains_key(name));
    let peers = manifest.peers().filter(|name| is_defined(name));
    nodes.extend(peers.map(|name| Node::new(name.clone(), topology.memberships[name].clone(), None)));
    if assigns_places {
        assign_places(&mut nodes, &topology.groups);
        for node in nodes.iter_mut().filter(|node| node.place > 0) {
            node.place += release.open;
        }
    }
    Rollout::new(nodes, topology.groups, checkpoint, release.open)
}
