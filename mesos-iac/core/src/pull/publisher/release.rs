//! Compares the definition with the last release and the reports, and makes the next release if one is needed.

use super::drafts::Definition;
use super::driver::{Stored, amend_head, condense, note_pauses, valid_report};
use super::inquiries::Obstacles;
use super::manifest::{Checkpoint, Loaded, Manifest, Mark, Target, mark, store_index};
use super::rollout::{Node, Rollout, is_healthy};
use super::waves::{assign_places, forecast};
use super::{Event, Frontend, Publisher, timed};
use crate::collect::CollectTree as _;
use crate::model::Cluster;
use crate::pull::format::{Digest, HEAD_LIFETIME, Progress, Release, Report, Row};
use crate::pull::reader::{CurrentHead, reports::Reporter, scope::member_name};
use crate::pull::store::{StoreError, if_intact};
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};

const MAX_FORECAST_WAVES: usize = 50;

/// A host or member, and its latest report.
pub(super) type Sighting = (Target, Option<Report>);

impl<F: Frontend> Publisher<'_, F> {
    /// Publishes the definition, or continues its rollout. The result is in `summary`.
    pub(crate) fn publish(&mut self, cluster: &Cluster) -> Result<(), F::Error> {
        let mut definition = self.read_definition(cluster)?;
        let current = self.reader.head()?;
        self.summary.release = current.head.version.release;
        let (last, parts) = self.load_manifest(&current)?.unzip();
        let last = last.unwrap_or_default();
        let mut enrolled = definition.drafts.iter().filter(|draft| draft.key.is_some());
        let is_same = enrolled.clone().count() == last.records.len()
            && enrolled.all(|draft| {
                last.records
                    .get(&draft.name)
                    .is_some_and(|record| record.fingerprint == draft.fingerprint)
            });
        if is_same
            && let Some((root, index)) = parts
            && let Some(release) = current.head.release.clone().filter(|release| release.halted.is_none())
        {
            let only = (release.is_complete && !self.request.replaces_pushes).then_some(&root.behind);
            let (sightings, settled): (Vec<_>, Vec<_>) =
                self.find_targets(&definition, &last)?
                    .into_iter()
                    .partition(|(target, _)| {
                        target.pool.is_some() || only.is_none_or(|only| only.contains(&target.key.row_id()))
                    });
            if !sightings
                .iter()
                .any(|sighting| self.needs_new_place(sighting, &last, &release))
                && self.find_damaged_bundles(&last, &sightings)?.is_empty()
            {
                return match release.is_complete {
                    true => {
                        let hosts = sightings
                            .iter()
                            .chain(&settled)
                            .map(|(target, report)| (&target.name, report.as_ref()));
                        self.report_unrepaired(hosts, &self.request.rules.clone());
                        self.keep_release(&current, &last, &sightings)
                    }
                    false => self.continue_release(
                        &definition,
                        Stored {
                            current,
                            release,
                            root,
                            index,
                            manifest: last,
                        },
                        sightings,
                    ),
                };
            }
        }
        self.make_release(&mut definition, current, last)
    }

    fn load_manifest(&mut self, current: &CurrentHead) -> Result<Option<Loaded>, StoreError> {
        let Some(release) = &current.head.release else {
            return Ok(None);
        };
        let loaded = if_intact(timed(&mut self.summary.cpu.compare, || {
            Manifest::load(self.reader, &self.read_keys, release)
        }))?;
        if loaded.is_none() {
            self.frontend.notify(Event::Warning {
                message: "the last release is damaged or sealed to a replaced read key, so all hosts get a new bundle"
                    .to_owned(),
            });
        }
        Ok(loaded)
    }

    /// Reads the reports of the named hosts, and finds the members of all pools.
    fn find_targets(&mut self, definition: &Definition<'_>, last: &Manifest) -> Result<Vec<Sighting>, StoreError> {
        let (reader, keys, seconds) = (self.reader, &self.read_keys, &mut self.summary.cpu.reports);
        let (mut named, mut members) = (Vec::<Target>::new(), Vec::new());
        for draft in &definition.drafts {
            let Some(key) = draft.key else { continue };
            let target = Target {
                name: draft.name.clone(),
                pool: None,
                key,
                class: 0,
                is_suspect: false,
            };
            let Some(limit) = draft.pool_limit else {
                named.push(target);
                continue;
            };
            let pool = &draft.name;
            let known: Vec<_> = last
                .targets
                .iter()
                .filter(|target| target.pool.as_ref() == Some(pool))
                .map(|target| target.key)
                .collect();
            let found = timed(seconds, || reader.members(keys, pool, limit as usize, &known, condense))?;
            if found.is_overfull {
                self.frontend.notify(Event::Warning { message: format!("the pool {pool} has more than {limit} members, and the others get no change; raise `at_most`, or run `store rotate {pool}`") });
            }
            if !found.invalid.is_empty() {
                self.frontend.notify(Event::Warning {
                    message: format!(
                        "members of {pool} with an invalid report get no change: {}",
                        found.invalid.len()
                    ),
                });
            }
            for (key, report) in found.present {
                let name = member_name(pool, report.machine_name.as_ref(), key);
                members.push((
                    Target {
                        name,
                        pool: Some(pool.clone()),
                        key,
                        ..target
                    },
                    Some(report),
                ));
            }
        }
        if !members.is_empty() {
            // A member chooses its own key, and must not take the row of its pool or of another host.
            let mut taken: BTreeSet<_> = definition.drafts.iter().filter_map(|draft| draft.key).collect_tree();
            members.retain(|(member, _)| taken.insert(member.key));
        }
        let reporters: Vec<_> = named
            .iter()
            .map(|target| Reporter {
                key: target.key,
                pool: None,
            })
            .collect();
        let reports = timed(seconds, || reader.reports(keys, &reporters, valid_report))?;
        Ok(named.into_iter().zip(reports).chain(members).collect())
    }

    /// Returns whether the release, which has the right bundles, will never be applied on a host as it stands.
    fn needs_new_place(&self, (target, report): &Sighting, last: &Manifest, release: &Release) -> bool {
        let row = last.rows.get(&target.key.row_id());
        if self.request.replaces_pushes
            && let Some(push) = push_id(report.as_ref())
        {
            return release.is_complete || row.is_none_or(|row| row.replaces_push.as_ref() != Some(push));
        }
        release.is_complete
            && match result_of(last, target, report.as_ref()) {
                Some(progress) => matches!(progress, Progress::Failed(_) | Progress::Reverted(_)),
                None => row.is_none_or(|row| !(1..=release.open).contains(&row.place)),
            }
    }

    fn keep_release(&mut self, current: &CurrentHead, last: &Manifest, sightings: &[Sighting]) -> Result<(), F::Error> {
        let behind = sightings
            .iter()
            .filter(|(target, report)| result_of(last, target, report.as_ref()) != Some(&Progress::Applied));
        let hosts: Vec<HostName> = behind.map(|(target, _)| target.name.clone()).collect();
        if !hosts.is_empty() {
            self.frontend.notify(Event::HostsBehind {
                hosts,
                reason: "see `status --from store`".to_owned(),
            });
        }
        if !self.request.is_plan && current.head.expires < crate::pull::now() + HEAD_LIFETIME / 2 {
            amend_head(self.reader, &self.publish_key, |_| {})?;
        }
        self.summary.complete = true;
        Ok(())
    }

    fn continue_release(
        &mut self,
        definition: &Definition<'_>,
        stored: Stored,
        sightings: Vec<Sighting>,
    ) -> Result<(), F::Error> {
        let mut reports: BTreeMap<_, _> = sightings
            .into_iter()
            .map(|(target, report)| (target.key, report))
            .collect_tree();
        let nodes = build_nodes(
            definition,
            &stored.manifest,
            stored
                .manifest
                .targets
                .iter()
                .map(|target| reports.remove(&target.key).flatten()),
        );
        let mut checkpoint = stored.root.checkpoint.clone();
        checkpoint.rules = self.request.rules.clone().or(checkpoint.rules);
        let rollout = Rollout::new(nodes, definition.groups.clone(), checkpoint, stored.release.open);
        self.frontend.notify(Event::ReleaseContinued {
            release: self.summary.release,
        });
        match self.review(
            definition,
            &stored.current,
            &stored.manifest,
            rollout,
            Obstacles::default(),
        )? {
            Some(rollout) => self.take_over(definition, stored, rollout),
            None => Ok(()),
        }
    }

    fn make_release(
        &mut self,
        definition: &mut Definition<'_>,
        mut current: CurrentHead,
        last: Manifest,
    ) -> Result<(), F::Error> {
        let obstacles = self.check_controlled_roles(definition, &last)?;
        if !self.request.is_plan {
            obstacles.check()?;
        }
        let (reader, number) = (self.reader, current.head.version.release.saturating_add(1));
        let written = reader.store.traffic().bytes_written;
        let sightings = self.find_targets(definition, &last)?;
        let (mut manifest, attachments) = self.make_records(definition, &current, &last, &sightings)?;
        let reports = self.make_rows(&mut manifest, &current, last, sightings)?;
        let mut nodes = build_nodes(definition, &manifest, reports.into_iter());
        assign_places(&mut nodes, &definition.groups);
        let checkpoint = Checkpoint {
            rules: self.request.rules.clone(),
            ..Checkpoint::default()
        };
        let rollout = Rollout::new(nodes, definition.groups.clone(), checkpoint.clone(), 0);
        let Some(mut rollout) = self.review(definition, &current, &manifest, rollout, obstacles)? else {
            return Ok(());
        };

        let origin = self.frontend.origin();
        let (release, root, index) = timed(&mut self.summary.cpu.store, || -> Result<_, StoreError> {
            manifest.update_rows(&rollout);
            let (mut root, mut index) = manifest.store_parts(reader)?;
            root.checkpoint = checkpoint;
            let release = Release {
                origin,
                index: store_index(reader, &mut index, &manifest.rows)?,
                manifest: root.store(reader)?,
                open: 0,
                waves: 0,
                roll_call: 0,
                halted: None,
                is_complete: self.summary.changed == 0,
                confirm_within: root.checkpoint.rules.confirm_within(),
            };
            self.summary.stored_bytes = reader.store.traffic().bytes_written - written;
            attachments.store(&reader.store, definition)?;
            Ok((release, root, index))
        })?;
        let release = self.write_release(&mut current, number, release, true)?;
        rollout.note_roll_call(current.head.version);
        (self.summary.release, self.summary.complete) = (number, release.is_complete);
        self.frontend.notify(Event::ReleaseStored { release: number });
        if release.is_complete {
            self.report_unrepaired_nodes(&rollout);
            return Ok(());
        }
        self.roll_out(
            definition,
            Stored {
                current,
                release,
                root,
                index,
                manifest,
            },
            rollout,
        )
    }

    /// Adds the targets and their rows, in which a place is 0 or 1 for now. Returns their reports.
    fn make_rows(
        &self,
        manifest: &mut Manifest,
        current: &CurrentHead,
        last: Manifest,
        sightings: Vec<Sighting>,
    ) -> serde_json::Result<Vec<Option<Report>>> {
        let unfinished = current.head.release.as_ref().filter(|release| !release.is_complete);
        let known: BTreeMap<_, _> = last.targets.iter().map(|target| (target.key, target)).collect_tree();
        let mut reports = Vec::with_capacity(sightings.len());
        for (mut target, latest) in sightings {
            let Some(record) = manifest.records.get(target.owner()) else {
                continue;
            };
            let (id, bundle, report) = (target.key.row_id(), record.bundle.digest, latest.as_ref());
            let (old, old_row) = (known.get(&target.key), last.rows.get(&id));
            let result = result_of(&last, &target, report);
            let is_settled = match result {
                Some(Progress::Applied) => report.is_some_and(is_healthy),
                Some(progress) => matches!(progress, Progress::Pushed(_)),
                None => report.is_some_and(|report| report.pause.is_some()) && old.is_none_or(|old| !old.is_suspect),
            };
            let was_started = unfinished.zip(old_row).is_some_and(|(release, row)| {
                (1..=release.open).contains(&row.place) || old.is_some_and(|old| old.is_suspect)
            });
            target.is_suspect = was_started && !is_settled || last.failed.contains(&id);
            let has_bundle = result_of(manifest, &target, report) == Some(&Progress::Applied);
            target.class = match old {
                Some(old) if old_row.is_some_and(|row| row.bundle == bundle) => old.class,
                _ => {
                    // A host that lacks an unfinished release gets both changes.
                    let missed = old
                        .filter(|_| unfinished.is_some() && result != Some(&Progress::Applied))
                        .map(|old| old.class);
                    let system = report.map(|report| (&report.system, &report.arch));
                    mark(Digest::of(&serde_json::to_vec(&(
                        current.head.version,
                        record.change,
                        system,
                        missed,
                        // A host that keeps its former bundle has tried nothing, so it stands for no other.
                        has_bundle,
                    ))?))
                }
            };
            let permitted = old_row.and_then(|row| row.replaces_push.as_ref());
            let replaces_push = push_id(report)
                .filter(|_| self.request.replaces_pushes)
                .or(permitted.filter(|_| result != Some(&Progress::Applied)))
                .cloned();
            manifest.rows.insert(
                id,
                Row {
                    id,
                    bundle,
                    place: u32::from(!has_bundle || target.is_suspect),
                    is_watched: false,
                    proven: None,
                    replaces_push,
                },
            );
            manifest.targets.push(target);
            reports.push(latest);
        }
        Ok(reports)
    }

    /// Shows the changes, and makes the last refusals. A plan also shows the waves, and leaves no rollout.
    fn review(
        &mut self,
        definition: &Definition<'_>,
        current: &CurrentHead,
        manifest: &Manifest,
        mut rollout: Rollout,
        mut obstacles: Obstacles,
    ) -> Result<Option<Rollout>, F::Error> {
        let placed = rollout.select(|node| node.place > 0);
        self.summary.changed = placed.len();
        let owners: BTreeSet<&HostName> = placed.iter().map(|host| manifest.targets[*host].owner()).collect_tree();
        let mut changes = BTreeMap::<Mark, Vec<HostName>>::new();
        for draft in &definition.drafts {
            let Some(record) = manifest.records.get(&draft.name) else {
                continue;
            };
            let is_changed_pool =
                draft.pool_limit.is_some() && record.proven.is_none_or(|proven| proven.digest != record.bundle.digest);
            if is_changed_pool || owners.contains(&draft.name) {
                changes.entry(record.change).or_default().push(draft.name.clone());
            }
        }
        for (change, hosts) in changes {
            let mut resources = manifest.tables.changes.get(&change).cloned().unwrap_or_default();
            resources.sort();
            self.frontend.notify(Event::Change { hosts, resources });
        }
        self.plan_peers(definition, &mut rollout, &mut obstacles)?;
        if !self.request.is_plan {
            obstacles.check()?;
            return Ok(Some(rollout));
        }
        note_pauses(&current.head, manifest, &mut rollout);
        let (waves, remark) = forecast(rollout, MAX_FORECAST_WAVES);
        for (hosts, wave) in waves.into_iter().zip(1..) {
            self.frontend.notify(Event::WavePlanned { wave, hosts });
        }
        if let Some(message) = remark {
            self.frontend.notify(Event::Warning { message });
        }
        obstacles.check()?;
        Ok(None)
    }
}

/// Returns what has become of the bundle that `manifest` has for a host.
pub(super) fn result_of<'r>(manifest: &Manifest, target: &Target, report: Option<&'r Report>) -> Option<&'r Progress> {
    let bundle = manifest.records.get(target.owner())?.bundle.digest;
    report
        .filter(|report| report.bundle == Some(bundle))
        .map(|report| &report.progress)
}

fn push_id(report: Option<&Report>) -> Option<&String> {
    match &report?.progress {
        Progress::Pushed(push) => Some(&push.id),
        _ => None,
    }
}

/// Returns a node for each target in their order, followed by the peers that are not enrolled.
fn build_nodes(
    definition: &Definition<'_>,
    manifest: &Manifest,
    reports: impl Iterator<Item = Option<Report>>,
) -> Vec<Node> {
    let mut nodes = Vec::with_capacity(manifest.targets.len());
    for (target, report) in manifest.targets.iter().zip(reports) {
        let membership = definition
            .indices
            .get(target.owner())
            .map(|index| definition.drafts[*index].membership.clone());
        let row = manifest.rows.get(&target.key.row_id());
        let mut node = Node::new(
            target.name.clone(),
            membership.unwrap_or_default(),
            row.map(|row| row.bundle),
        );
        node.place = row.map_or(0, |row| row.place);
        (node.class, node.is_suspect, node.report) = (target.class, target.is_suspect, report);
        nodes.push(node);
    }
    let peers = definition
        .drafts
        .iter()
        .filter(|draft| draft.key.is_none() && draft.pool_limit.is_none() && !draft.membership.groups.is_empty());
    nodes.extend(peers.map(|draft| Node::new(draft.name.clone(), draft.membership.clone(), None)));
    nodes
}
