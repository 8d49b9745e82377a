//! Reads earlier releases from the copies of heads. With them, it converts a manifest of mesos-iac 0.1.2 or 0.1.3, whose
//! hosts have no releases of their own. The next release stores the result.

use super::manifest::{Manifest, ReleaseOrigin, Root, read_origins};
use super::standing::Phase;
use super::{Frontend, Publisher};
use crate::pull::format::{Course, EarlierRelease, ObjectKind, Release, names};
use crate::pull::store::{Store as _, StoreError, if_intact};
use crate::state::history::RunOrigin;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

/// Number of earlier releases that an upgrade reads.
const MAX_REPLAYED: usize = 100;

impl Manifest {
    /// Completes the records of a loaded manifest with the state of its rollout. `before` is its predecessor.
    pub(super) fn settle(&mut self, number: u64, release: &Release, root: &Root, before: Option<&Self>) {
        if self.origins.is_empty() {
            self.derive_standings(number, release, before);
        }
        self.origins
            .entry(number)
            .or_insert_with(|| ReleaseOrigin::of(&release.origin))
            .outline = root.outline;

        if release.is_complete || release.course.equal.is_some_and(|equal| equal.number == number) {
            for record in self
                .records
                .values_mut()
                .filter(|record| record.standing.phase == Phase::Rolling)
            {
                record.standing.phase = Phase::Complete;
            }
        }
    }

    fn derive_standings(&mut self, number: u64, release: &Release, before: Option<&Self>) {
        let target = release
            .course
            .previous
            .filter(|_| release.course.is_rollback)
            .map(|it| it.number);
        for record in self.records.values_mut().chain(self.staged.values_mut()) {
            record.standing.release = target.unwrap_or(number);
            record.standing.changed = number;
        }

        let reached = self.records.keys().filter(|name| self.state(name).is_reached());
        let reached: Vec<_> = reached.cloned().collect();
        for (name, record) in &mut self.records {
            let old = before.and_then(|before| before.predecessor(name, record));
            if reached.binary_search(name).is_ok() {
                record.follow(old, number, target.is_some(), &[]);
            } else {
                let same = old.filter(|old| old.bundle.digest == record.bundle.digest);
                record.standing = same.map(|old| old.standing.clone()).unwrap_or_default();
                record.standing.phase = match record.standing.phase {
                    _ if !record.is_unfinished => Phase::Complete,
                    Phase::Suspended => Phase::Suspended,
                    _ => Phase::Withheld,
                };
            }
        }

        if let Some(before) = before {
            self.origins.clone_from(&before.origins);
            self.tables.extend(before.tables.clone());
            let has_suspended = self.records.values().any(|it| it.standing.phase == Phase::Suspended);
            self.outline.suspended_rules = before.outline.suspended_rules.clone().filter(|_| has_suspended);
        }
    }

    /// Turns the prunings of the release `number` into requests, which outlast the releases of mesos-iac 0.1.3.
    fn postpone_prunings(&mut self, number: u64) {
        for (name, record) in &mut self.records {
            let staged = self.staged.get(name).into_iter().flat_map(|staged| &staged.prunes);
            let requests = staged.chain(&record.prunes).map(|id| (*id, number));
            record.standing.postponed.extend(requests);
        }
    }

    /// Withdraws the interrupted rollouts, as the release after a person's halt does.
    fn withhold_suspended(&mut self) {
        for record in self.records.values_mut() {
            if record.standing.phase == Phase::Suspended {
                record.standing.phase = Phase::Withheld;
            }
        }
    }
}

/// Returns the stand-in for the lost head of a release that `later` names.
fn as_complete(later: &Release, earlier: EarlierRelease) -> Release {
    Release {
        origin: RunOrigin::new("publish", "an unknown person".to_owned()),
        index: earlier.index,
        manifest: earlier.manifest,
        halted: None,
        is_complete: true,
        course: Course::default(),
        ..later.clone()
    }
}

impl<F: Frontend> Publisher<'_, F> {
    /// Returns the manifest before the release `current`, with all that the earlier ones tell about its hosts.
    pub(super) fn replay_log(&mut self, current: u64, release: &Release) -> Result<Option<Manifest>, StoreError> {
        let mut releases = Vec::new();
        for (&number, copies) in self.list_log()?.range(..current).rev().take(MAX_REPLAYED) {
            let Some(release) = copies
                .last()
                .map(|name| self.read_copy(name, number))
                .transpose()?
                .flatten()
            else {
                break;
            };
            let is_of_this_program = !read_origins(self.reader, &self.read_keys, &release)?.is_empty();
            releases.push((number, release, is_of_this_program));

            if is_of_this_program {
                let message = format!(
                    "an earlier mesos-iac has written release {current}, and may have ended a halt or a rollout, or undone a commit; see `history --from store`, and upgrade all checkouts"
                );
                self.warn(message);
                break;
            }
        }

        // The log may have lost the release to which mesos-iac 0.1.3 would go back.
        let oldest = releases.last().map_or(current, |(number, ..)| *number);
        let is_known = releases.iter().any(|(.., is_of_this_program)| *is_of_this_program);
        if let Some(previous) = release.course.previous.filter(|it| it.number < oldest && !is_known) {
            releases.push((previous.number, as_complete(release, previous), false));
        }

        let mut before = None;
        for (number, release, is_of_this_program) in releases.iter().rev() {
            let Some(mut manifest) = self.load_earlier(*number, release, before.as_ref())? else {
                continue;
            };
            if *is_of_this_program {
                manifest.postpone_prunings(*number);
            }
            if release.halt_by_person(false).is_some() {
                manifest.withhold_suspended();
            }
            before = Some(manifest);
        }
        Ok(before)
    }

    /// Returns the last state of a release whose rollout was not given up.
    pub(super) fn find_in_log(&self, number: u64) -> Result<Option<Release>, StoreError> {
        let copies = self.list_log()?.remove(&number).unwrap_or_default();
        for name in copies.iter().rev() {
            let Some(release) = self.read_copy(name, number)? else {
                break;
            };
            let is_last = copies.last() == Some(name);
            if is_last && release.halted.is_none() || release.is_complete && (is_last || release.course.held == 0) {
                return Ok(Some(release));
            }
        }
        Ok(None)
    }

    pub(super) fn load_earlier(
        &self,
        number: u64,
        release: &Release,
        before: Option<&Manifest>,
    ) -> Result<Option<Manifest>, StoreError> {
        let loaded = if_intact(Manifest::load(
            self.reader,
            &self.read_keys,
            release.manifest,
            release.index,
        ))?;
        Ok(loaded.map(|(mut manifest, (root, _))| {
            manifest.settle(number, release, &root, before);
            manifest
        }))
    }

    /// Returns the names of the copies of each release.
    fn list_log(&self) -> Result<BTreeMap<u64, BTreeSet<String>>, StoreError> {
        let mut copies = BTreeMap::<u64, BTreeSet<String>>::new();
        self.reader.store.list(names::LOG, |entry| {
            if let Some(number) = entry.name.split('-').nth(1).and_then(|digits| digits.parse().ok()) {
                copies.entry(number).or_default().insert(entry.name);
            }
            ControlFlow::Continue(())
        })?;
        Ok(copies)
    }

    /// Reads a copy of a head. A replaced publish key may have been stolen, so its heads do not count.
    fn read_copy(&self, name: &str, number: u64) -> Result<Option<Release>, StoreError> {
        let signed = if_intact(self.reader.store.get(name, ObjectKind::HEAD))?;
        let head = signed.and_then(|signed| self.reader.verify_with_any_list(&signed));
        let head =
            head.filter(|(keys, head)| keys.publish == self.reader.keys().publish && head.version.release == number);
        Ok(head.and_then(|(_, head)| head.release))
    }
}
