//! Turns the bundles of a release into its rows, holds the hosts outside of the stage, and starts the rollout.

use super::bundles::Attachments;
use super::drafts::Definition;
use super::driver::Stored;
use super::inquiries::Obstacles;
use super::manifest::{Checkpoint, Manifest, Record, store_index};
use super::pruning::{list_digest, must_prune};
use super::recipients::Sighting;
use super::records::follow;
use super::release::{Past, push_id, result_of};
use super::rollout::{Node, Rollout, is_healthy};
use super::waves::assign_places;
use super::{Event, Frontend, Publisher, timed};
use crate::collect::CollectTree as _;
use crate::pull::format::{Course, Digest, EarlierRelease, Progress, Release, Report, Row, mark};
use crate::pull::store::StoreError;
use crate::state::history::RunOrigin;
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};

/// A release before its rollout.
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
    /// The effects that stay on each host or pool if it goes back.
    pub(super) not_undone: BTreeMap<HostName, Vec<String>>,
    /// Number of bytes that the command had written before the first bundle.
    pub(super) written: u64,
}

impl Launch {
    pub(super) fn new(past: &Past, manifest: Manifest, origin: RunOrigin, is_same_release: bool) -> Self {
        let mut course = past.release().map(|release| release.course.clone()).unwrap_or_default();
        // A stage whose promotion has begun is no state to go back to.
        let complete = past
            .as_earlier_release()
            .filter(|_| !is_same_release || course.held == 0)
            .or(course.equal.take());
        if is_same_release {
            course.equal = complete;
        } else {
            let has_same_bundle = |(name, record): (&HostName, &Record)| {
                past.last
                    .records
                    .get(name)
                    .is_some_and(|old| old.bundle.digest == record.bundle.digest)
            };
            // Going back to equal bundles would change nothing.
            match manifest.records.iter().all(has_same_bundle) {
                true => course.equal = complete,
                false => course.previous = complete.or(course.previous),
            }
            course.is_rollback = false;
        }
        Self {
            number: if is_same_release {
                past.current.head.version.release
            } else {
                past.next_number()
            },
            is_same_release,
            is_promotion: false,
            manifest,
            course,
            origin,
            attachments: None,
            obstacles: Obstacles::default(),
            needs_approvals_first: false,
            not_undone: BTreeMap::new(),
            written: 0,
        }
    }
}

impl Past {
    /// Returns the last release if it is a state to go back to: all its bundles have been through a complete rollout.
    fn as_earlier_release(&self) -> Option<EarlierRelease> {
        let release = self
            .release()
            .filter(|release| release.has_rolled_out() && self.parts.is_some())?;
        self.last
            .records
            .values()
            .all(|record| !record.is_unfinished)
            .then_some(EarlierRelease {
                number: self.current.head.version.release,
                index: release.index,
                manifest: release.manifest,
            })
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
        for (name, record) in &mut launch.manifest.records {
            let is_pool = launch
                .manifest
                .outline
                .topology
                .as_ref()
                .is_some_and(|it| it.pools.contains_key(name));
            follow(record, past.last.records.get(name), past.was_complete(), is_pool);
            if is_pool && launch.course.is_rollback && !launch.manifest.outline.stranded.contains_key(name) {
                record.proven = Some(record.bundle);
            }
        }
        let outline = &mut launch.manifest.outline;
        outline.held = outline
            .outside
            .iter()
            .chain(outline.stranded.keys())
            .cloned()
            .collect_tree();
        self.list_orphans(&mut launch, &past.last, &sightings);
        let pushes = self.find_replaced_pushes(&past.last, &sightings);
        let unapproved =
            self.find_unapproved(&mut launch, past.current.head.version.step.saturating_add(1), &pushes)?;
        if launch.is_promotion {
            self.check_promotion(&mut past, &mut sightings, &unapproved)?;
        }
        let Launch {
            number,
            mut manifest,
            mut course,
            ..
        } = launch;
        manifest.outline.held.extend(unapproved.iter().cloned());
        hold(&mut manifest, &past);
        let reports = self.make_rows(&mut manifest, &past, &course, sightings, pushes, launch.is_promotion)?;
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
        self.summary.held = manifest.outline.waiting().count();
        self.summary.unapproved = unapproved.intersection(&manifest.outline.held).count();
        if self.summary.held == 0 {
            manifest.outline.outside.clear();
        }
        course.stage = self
            .request
            .stage
            .as_ref()
            .map(|stage| stage.text.clone())
            .filter(|text| !text.is_empty())
            .or(course.stage.filter(|_| launch.needs_approvals_first));
        (course.held, course.overrides, course.soaks) = (
            self.summary.held,
            self.request.overrides,
            self.request.rules.soak.is_some(),
        );
        let checkpoint = Checkpoint {
            rules: self.request.rules.clone(),
            ..Checkpoint::default()
        };
        // The objects follow once the plan has passed.
        let mut release = Release {
            origin: launch.origin,
            index: Digest::of(b""),
            manifest: Digest::of(b""),
            open: 0,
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
        let release = self.write_release(&mut current, number, release, true, &moved_pauses)?;
        rollout.note_roll_call(current.head.version);
        (self.summary.release, self.summary.complete, self.summary.has_started) = (number, release.is_complete, true);
        self.frontend.notify(Event::ReleaseStored { release: number });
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
            let reported = push_id(report.as_ref()).filter(|_| self.request.replaces_pushes);
            Some((
                target.name.clone(),
                reported.or(permitted.filter(|_| !is_applied))?.clone(),
            ))
        });
        pushes.collect_tree()
    }

    /// Adds the targets and their rows, in which an open place is 1 for now. Returns their reports.
    fn make_rows(
        &self,
        manifest: &mut Manifest,
        past: &Past,
        course: &Course,
        sightings: Vec<Sighting>,
        mut pushes: BTreeMap<HostName, String>,
        is_promotion: bool,
    ) -> Result<Vec<Option<Report>>, F::Error> {
        let (last, unfinished) = (&past.last, past.release().filter(|release| !release.is_complete));
        let checkpoint = unfinished.and(past.parts.as_ref()).map(|(root, _)| &root.checkpoint);
        let soaked = checkpoint.filter(|it| it.rules.watches_waves()).map(|it| it.soaked);
        let known: BTreeMap<_, _> = last.targets.iter().map(|target| (target.key, target)).collect_tree();
        let (mut reports, mut lacking) = (Vec::with_capacity(sightings.len()), BTreeSet::new());
        for (mut target, latest) in sightings {
            let Some(record) = manifest.records.get(target.owner()) else {
                continue;
            };
            let (id, bundle, report) = (target.key.row_id(), record.bundle.digest, latest.as_ref());
            let (old, old_row) = (known.get(&target.key), last.rows.get(&id));
            let result = result_of(last, &target, report);
            let is_settled = match result {
                Some(Progress::Applied) => report.is_some_and(is_healthy),
                Some(progress) => matches!(progress, Progress::Pushed(_)),
                None => report.is_some_and(|report| report.pause.is_some()) && old.is_none_or(|old| !old.is_suspect),
            };
            let was_open = past
                .release()
                .zip(old_row)
                .is_some_and(|(release, row)| (1..=release.open).contains(&row.place));
            let was_started =
                unfinished.is_some() && old_row.is_some() && (was_open || old.is_some_and(|old| old.is_suspect));
            target.is_suspect = was_started && !is_settled || last.failed.contains(&id);
            let has_bundle = result_of(manifest, &target, report) == Some(&Progress::Applied);
            let has_same_row = old_row.is_some_and(|row| row.bundle == bundle);
            target.reboots = has_bundle && self.may_reboot(&course.windows, &record.windows, report);
            let repeats = target.reboots || has_bundle && must_prune(record, &target, report);
            target.class = match old {
                Some(old) if has_same_row && !repeats => old.class,
                _ => {
                    // A host that lacks an unfinished release gets both changes.
                    let missed = old
                        .filter(|_| unfinished.is_some() && result != Some(&Progress::Applied))
                        .map(|old| old.class);
                    let system = report.map(|report| (&report.system, &report.arch));
                    mark(Digest::of(&serde_json::to_vec(&(
                        past.current.head.version,
                        (record.change, &record.prunes, repeats),
                        system,
                        missed,
                        // A host that keeps its former bundle has tried nothing, so it stands for no other.
                        has_bundle,
                    ))?))
                }
            };
            // A host with an open place may leave this bundle at any moment.
            let may_leave = was_open && !has_same_row;
            let is_unproven = was_open && old_row.is_some_and(|row| soaked.is_some_and(|soaked| row.place > soaked));
            let needs_place = !has_bundle || target.is_suspect || repeats || may_leave || is_unproven;
            let is_held = manifest.outline.held.contains(target.owner());
            target.is_changed = needs_place || is_promotion && old.is_some_and(|old| old.is_changed);
            lacking.extend((is_held && needs_place).then(|| target.owner().clone()));
            let row = Row {
                place: if is_held && needs_place {
                    Row::HELD
                } else {
                    u32::from(needs_place)
                },
                replaces_push: pushes.remove(&target.name),
                prunes: list_digest(&record.prunes)?,
                repeats,
                is_staged: manifest.staged.contains_key(target.owner()),
                is_stranded: manifest.outline.stranded.contains_key(target.owner()),
                windows: record.windows.clone(),
                ..Row::new(id, bundle)
            };
            manifest.rows.insert(id, row);
            manifest.targets.push(target);
            reports.push(latest);
        }
        let pools = manifest
            .outline
            .topology
            .iter()
            .flat_map(|topology| topology.pools.keys());
        for (name, record) in pools.filter_map(|name| manifest.records.get_key_value(name)) {
            let proven = record.proven.map(|proven| proven.digest);
            // New members take the bundle of the row as soon as the stage is complete.
            let bundle = if record.is_unfinished {
                proven
            } else {
                Some(record.bundle.digest)
            };
            let row = bundle.map(|bundle| Row {
                proven,
                is_staged: manifest.staged.contains_key(name),
                windows: record.windows.clone(),
                ..Row::new(record.id, bundle)
            });
            manifest.rows.extend(row.map(|row| (row.id, row)));
            lacking.extend(record.is_unfinished.then(|| name.clone()));
        }
        lacking.extend(manifest.staged.keys().chain(manifest.outline.stranded.keys()).cloned());
        manifest.outline.held.retain(|name| lacking.contains(name));
        Ok(reports)
    }
}

/// Gives each held host or pool its last record back, and stages the new one.
fn hold(manifest: &mut Manifest, past: &Past) {
    for name in &manifest.outline.held {
        let Some(record) = manifest.records.get_mut(name) else {
            continue;
        };
        let Some(old) = past.last.records.get(name).filter(|old| old.id == record.id) else {
            record.is_unfinished = true;
            continue;
        };
        let is_unfinished = old.is_unfinished || !past.was_complete() && !past.last.outline.held.contains(name);
        if manifest.outline.stranded.contains_key(name) {
            record.prunes.clear();
        } else if old.bundle.digest != record.bundle.digest || !record.prunes.is_subset(&old.prunes) {
            let mut kept = old.clone();
            kept.windows.clone_from(&record.windows);
            // A rollback has declared its own bundle proven, which must not reach a held pool.
            kept.proven = if is_unfinished {
                old.proven
            } else {
                record.proven.map(|_| old.bundle)
            };
            manifest.staged.insert(name.clone(), std::mem::replace(record, kept));
        }
        record.is_unfinished = is_unfinished;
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
    let topology = manifest.outline.topology.clone().unwrap_or_default();
    let mut nodes = Vec::with_capacity(manifest.targets.len());
    for (target, report) in manifest.targets.iter().zip(reports) {
        let membership = topology.memberships.get(target.owner()).cloned();
        let row = manifest.rows.get(&target.key.row_id());
        let mut node = Node::new(
            target.name.clone(),
            membership.unwrap_or_default(),
            row.map(|row| row.bundle),
        );
        node.place = row
            .map(|row| row.place)
            .filter(|place| *place != Row::HELD)
            .unwrap_or(0);
        node.is_held = manifest.outline.held.contains(target.owner());
        node.call = row.filter(|row| row.repeats).map(|_| release.origin.id.clone());
        node.may_lack_roles = release.course.is_rollback;
        (node.class, node.is_suspect, node.report) = (target.class, target.is_suspect, report);
        nodes.push(node);
    }
    let is_defined = |name: &HostName| definition.is_some_and(|definition| definition.indices.contains_key(name));
    let peers = manifest.peers().filter(|name| is_defined(name));
    nodes.extend(peers.map(|name| Node::new(name.clone(), topology.memberships[name].clone(), None)));
    if assigns_places {
        assign_places(&mut nodes, &topology.groups);
    }
    Rollout::new(nodes, topology.groups, checkpoint, release.open)
}
