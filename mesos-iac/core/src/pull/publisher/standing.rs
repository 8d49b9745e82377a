//! The releases of one host or pool: the one that is due, the one before, and those that it may still run.

use super::manifest::{Fingerprint, Manifest, Record, StoredBundle};
use super::records::compare;
use super::states::State;
use crate::collect::CollectTree as _;
use crate::pull::format::{Mark, Progress, Report, RowReleases, mark};
use crate::words::HostName;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, HashMap};

/// Limit on the earlier bundles of a host whose report does not name the one that it runs.
const MAX_EARLIER: usize = 8;
const MAX_TAKEN_BACK: usize = 4;
const MAX_RESTORED: usize = 32;

/// The progress of the bundle of a record.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum Phase {
    /// The bundle was never promoted, or its rollout was halted and replaced. It is not due.
    #[default]
    Withheld,
    /// A release for other hosts has interrupted its rollout, which `promote --continue` resumes.
    Suspended,
    Rolling,
    Complete,
}

#[derive(Clone, Default, Serialize, Deserialize)]
pub(super) struct Standing {
    /// The latest release that has given the host this bundle, or 0 if that is unknown.
    pub(super) release: u64,
    /// The latest release that has changed the bundle, other than by going back.
    pub(super) changed: u64,
    pub(super) phase: Phase,
    /// The newest comes first.
    pub(super) earlier: Vec<EarlierBundle>,
    /// The release that has asked to prune each resource which the bundle of an older commit declares.
    pub(super) postponed: BTreeMap<Mark, u64>,
    /// The rollbacks that no release has answered yet. The newest comes first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub(super) taken_back: Vec<TakenBack>,
    /// True if a halt has made the phase `Withheld`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) is_halted: bool,
}

/// The change that a rollback has undone on a host.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct TakenBack {
    pub(super) rollback: u64,
    /// The release with the change.
    pub(super) release: u64,
    /// The content of each changed part in that release, or `None` if the release lacks the part.
    pub(super) parts: BTreeMap<Mark, Option<Mark>>,
}

impl TakenBack {
    pub(super) fn new(rollback: u64, bad: &Record, restored: &Fingerprint) -> Self {
        let changed = compare(Some(&bad.fingerprint), restored).into_keys();
        Self {
            rollback,
            release: bad.standing.changed,
            parts: changed.map(|id| (id, bad.fingerprint.content_of(id))).collect_tree(),
        }
    }

    pub(super) fn is_part_of(&self, fingerprint: &Fingerprint) -> bool {
        self.parts
            .iter()
            .all(|(id, content)| fingerprint.content_of(*id) == *content)
    }
}

impl Fingerprint {
    pub(super) fn content_of(&self, id: Mark) -> Option<Mark> {
        self.parts
            .iter()
            .find_map(|(other, content)| (*other == id).then_some(*content))
    }
}

/// An earlier record, as its difference from the current one.
#[derive(Clone, Serialize, Deserialize)]
pub(super) struct EarlierBundle {
    pub(super) release: u64,
    pub(super) bundle: StoredBundle,
    /// True for the bundle to which `rollback` returns.
    pub(super) is_previous: bool,
    /// The release that has gone back from this bundle.
    pub(super) undone_by: Option<u64>,
    /// True once all hosts have reported a later bundle as applied.
    #[serde(default)]
    is_left: bool,
    /// Positions of the current parts that it lacks.
    omitted: Box<[usize]>,
    /// Its other parts, with their positions.
    pub(super) inserted: Box<[(usize, (Mark, Mark))]>,
    pub(super) secrets: Box<[(Mark, Mark)]>,
    controlled: BTreeMap<String, Mark>,
    /// Always true, and never read. Without it, an old checkout with mesos-iac 0.1.4 would take the manifest for
    /// damaged, and publish without a check of decisions.
    can_return: bool,
}

impl EarlierBundle {
    fn new(old: &Record, current: &Fingerprint) -> Self {
        let positions: HashMap<_, usize> = current.parts.iter().zip(0..).collect();
        let (mut omitted, mut inserted, mut next) = (Vec::new(), Vec::new(), 0);
        for (own, part) in old.fingerprint.parts.iter().enumerate() {
            match positions.get(part).filter(|position| **position >= next) {
                Some(&position) => {
                    omitted.extend(next..position);
                    next = position + 1;
                }
                None => inserted.push((own, *part)),
            }
        }
        omitted.extend(next..current.parts.len());

        Self {
            release: old.standing.release,
            bundle: old.bundle,
            is_previous: false,
            undone_by: None,
            is_left: false,
            omitted: omitted.into(),
            inserted: inserted.into(),
            secrets: old.secrets.as_slice().into(),
            controlled: old.fingerprint.controlled.clone(),
            can_return: true,
        }
    }

    pub(super) fn fingerprint(&self, current: &Record) -> Fingerprint {
        let shared = current.fingerprint.parts.iter().zip(0..);
        let shared = shared.filter(|(_, position)| self.omitted.binary_search(position).is_err());
        let mut parts: Vec<_> = shared.map(|(part, _)| *part).collect();
        for (position, part) in &self.inserted {
            parts.insert(parts.len().min(*position), *part);
        }

        let controlled = self.controlled.clone();
        Fingerprint { parts, controlled }
    }

    /// Returns whether a host may have parts of the bundle. After a failure, the report names only the latest one.
    pub(super) fn may_run(&self, reports: &Reports<'_>) -> bool {
        let is_certain = |report: &Report| report.finished_bundle().is_some() || report.progress == Progress::Waiting;
        let is_unknown = reports.iter().any(|report| !report.is_some_and(is_certain));
        self.is_reported(reports) || is_unknown && !self.is_left
    }

    fn is_reported(&self, reports: &Reports<'_>) -> bool {
        let is_named = |report: &&Report| [report.bundle, report.pushed_over].contains(&Some(self.bundle.digest));
        reports.iter().flatten().any(is_named)
    }

    pub(super) fn restore(&self, current: &Record) -> Record {
        let mut record = Record::new(current.id, self.bundle, self.fingerprint(current));
        record.secrets = self.secrets.to_vec();
        record.standing.release = self.release;
        record
    }
}

/// The reports of a host, or of the members of a pool.
pub(super) type Reports<'r> = [Option<&'r Report>];

impl Standing {
    pub(super) fn previous(&self) -> Option<&EarlierBundle> {
        self.earlier.iter().find(|earlier| earlier.is_previous)
    }

    /// Returns the bundle from which the host has gone back to the current one.
    pub(super) fn undone(&self) -> Option<&EarlierBundle> {
        self.earlier.first().filter(|earlier| earlier.undone_by.is_some())
    }

    pub(super) fn to_row(&self, manifest: &Manifest, name: &HostName) -> RowReleases {
        let restored = self.taken_back.iter().flat_map(|it| it.parts.keys().copied());
        let previous = self
            .previous()
            .filter(|_| self.phase != Phase::Complete && self.undone().is_none());
        let origin = manifest.origins.get(&previous.map_or(self.release, |it| it.release));
        RowReleases {
            number: self.release,
            is_due: self.phase != Phase::Withheld,
            is_ahead: manifest.state(name) == State::Ahead,
            is_halted: self.is_halted,
            commit: origin.and_then(|origin| Some(origin.commit.as_ref()?.short_id().to_owned())),
            needs_apply: manifest.staged.get(name).is_some_and(|staged| staged.needs_apply),
            restored: restored
                .filter(|id| manifest.tables.is_resource(*id))
                .take(MAX_RESTORED)
                .collect(),
            previous: self.previous().map(|previous| previous.release),
            earlier: self
                .earlier
                .iter()
                .map(|earlier| (mark(earlier.bundle.digest), earlier.release))
                .collect(),
        }
    }

    /// Returns the releases whose authors and commits the manifest must keep.
    pub(super) fn releases(&self) -> impl Iterator<Item = u64> {
        let earlier = self
            .earlier
            .iter()
            .flat_map(|earlier| earlier.undone_by.into_iter().chain([earlier.release]));
        earlier
            .chain([self.release, self.changed])
            .chain(self.postponed.values().copied())
            .chain(self.taken_back.iter().flat_map(|it| [it.rollback, it.release]))
    }
}

impl Record {
    /// Remembers that the earlier bundles are gone, which the report after a later push or failure does not tell.
    pub(super) fn note_reports(&mut self, reports: &Reports<'_>) {
        let is_applied = |report: &Report| report.finished_bundle() == Some(self.bundle.digest);
        if !reports.is_empty() && reports.iter().all(|report| report.is_some_and(is_applied)) {
            self.standing
                .earlier
                .iter_mut()
                .for_each(|earlier| earlier.is_left = true);
        }
    }

    /// Makes this record the successor of `old` in the release `number`. Going back keeps the number of the record.
    pub(super) fn follow(&mut self, old: Option<&Self>, number: u64, is_rollback: bool, reports: &Reports<'_>) {
        let mut standing = Standing {
            release: if is_rollback { self.standing.release } else { number },
            changed: number,
            phase: Phase::Rolling,
            ..Standing::default()
        };
        if let Some(old) = old {
            let is_complete = old.standing.phase == Phase::Complete;
            let is_proven = is_complete || old.standing.undone().is_some();
            let has_same_content = old.fingerprint == self.fingerprint;
            if is_rollback || is_proven && has_same_content {
                standing.changed = old.standing.changed;
            }
            standing.postponed.clone_from(&old.standing.postponed);
            standing.taken_back.clone_from(&old.standing.taken_back);
            if is_rollback && !has_same_content {
                standing.taken_back.retain(|it| !it.is_part_of(&self.fingerprint));
                // `rollback RELEASE` can also end an earlier rollback.
                if self.standing.release < old.standing.release {
                    standing
                        .taken_back
                        .insert(0, TakenBack::new(number, old, &self.fingerprint));
                    standing.taken_back.truncate(MAX_TAKEN_BACK);
                }
            }

            if old.bundle.digest == self.bundle.digest {
                standing.earlier.clone_from(&old.standing.earlier);
                standing.phase = if is_complete { Phase::Complete } else { Phase::Rolling };
            } else {
                let replaced = EarlierBundle {
                    is_previous: is_proven && !has_same_content && !is_rollback,
                    undone_by: is_rollback.then_some(number),
                    ..EarlierBundle::new(old, &self.fingerprint)
                };
                standing.earlier = self.list_earlier(replaced, old, reports);
            }
        }
        self.standing = standing;
    }

    fn list_earlier(&self, replaced: EarlierBundle, old: &Self, reports: &Reports<'_>) -> Vec<EarlierBundle> {
        let keeps_previous = !replaced.is_previous && replaced.undone_by.is_none();
        let mut list = vec![replaced];
        for (index, earlier) in old.standing.earlier.iter().enumerate() {
            let (digest, is_previous) = (earlier.bundle.digest, earlier.is_previous && keeps_previous);
            // The oldest one is the last that the host has applied completely.
            let has_room = list.len() < MAX_EARLIER || index + 1 == old.standing.earlier.len();

            if is_previous
                || digest != self.bundle.digest
                    && (earlier.is_reported(reports) || has_room && earlier.may_run(reports))
            {
                list.push(EarlierBundle {
                    is_previous,
                    is_left: earlier.is_left,
                    ..EarlierBundle::new(&earlier.restore(old), &self.fingerprint)
                });
            }
        }
        list
    }

    /// Returns the bundle with which new members of a pool start during the next rollout.
    pub(super) fn proven_bundle(&self) -> Option<StoredBundle> {
        if self.standing.phase == Phase::Complete {
            Some(self.bundle)
        } else {
            self.proven
        }
    }
}
