//! Lists the orphans that a release removes. A host keeps all others.

use super::launch::Launch;
use super::manifest::{Manifest, Record, Target};
use super::recipients::Sighting;
use super::release::{Past, has_finished};
use super::{Frontend, Publisher};
use crate::collect::CollectTree as _;
use crate::pull::format::{Digest, FormatError, Mark, ObjectKind, Report, mark, mask_name};
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet, HashSet};

/// Returns the digest of the object with a list, unless that is empty.
pub(super) fn list_digest(orphans: &BTreeSet<Mark>) -> Result<Option<Digest>, FormatError> {
    let json = (!orphans.is_empty()).then(|| ObjectKind::ORPHANS.encode(orphans));
    Ok(json.transpose()?.map(|json| Digest::of(&json)))
}

/// Returns the marks and the masked names of the orphans in a report.
pub(super) fn reported_orphans<'r>(
    target: &'r Target,
    report: Option<&'r Report>,
) -> impl Iterator<Item = (Mark, String)> + 'r {
    let orphans = report
        .and_then(|report| report.plan.as_ref())
        .into_iter()
        .flat_map(|plan| &plan.orphans);
    orphans.map(|orphan| with_mark(mask_name(&orphan.id.to_string(), target.owner().as_str())))
}

fn with_mark(name: String) -> (Mark, String) {
    (mark(Digest::of(name.as_bytes())), name)
}

/// Returns whether a host that has its bundle has yet to remove the orphans of `record`.
pub(super) fn must_prune(record: &Record, target: &Target, report: Option<&Report>) -> bool {
    reported_orphans(target, report).any(|(orphan, _)| record.prunes.contains(&orphan))
        && list_digest(&record.prunes).is_ok_and(|list| report.is_some_and(|report| report.pruned != list))
}

/// The resources that the hosts of one bundle may have beside it.
#[derive(Default)]
struct Leftovers {
    /// Orphans that reports name.
    reported: BTreeSet<Mark>,
    /// True if a host may lack the last bundle.
    is_behind: bool,
    /// True if a host has yet to remove the orphans of the last release.
    has_unpruned: bool,
    /// True if a host lacks the new bundle.
    is_changed: bool,
}

impl<F: Frontend> Publisher<'_, F> {
    /// Adds the orphans that `--prune` asks for, and those that earlier releases have yet to remove.
    pub(super) fn list_orphans(
        &self,
        launch: &mut Launch,
        past: &Past,
        sightings: &[Sighting],
        unknown_commits: &BTreeMap<u64, String>,
    ) {
        let Manifest {
            records,
            tables,
            outline,
            ..
        } = &mut launch.manifest;
        let last = &past.last;
        let mut leftovers = BTreeMap::<&HostName, Leftovers>::new();
        for (target, report) in sightings {
            let (found, report) = (leftovers.entry(target.owner()).or_default(), report.as_ref());
            let is_behind = !has_finished(last, target, report);
            let old = last.records.get(target.owner());
            found.is_behind |= is_behind;
            found.is_changed |=
                report.and_then(Report::finished_bundle) != records.get(target.owner()).map(|it| it.bundle.digest);
            found.has_unpruned |= is_behind || old.is_some_and(|old| must_prune(old, target, report));
            for (orphan, name) in reported_orphans(target, report) {
                found.reported.insert(orphan);
                tables.names.insert(orphan, name);
            }
        }

        for (name, record) in records {
            let (found, old) = (
                leftovers.remove(name).unwrap_or_default(),
                last.predecessor(name, record),
            );
            let declared: HashSet<Mark> = record.fingerprint.parts.iter().map(|(id, _)| *id).collect();
            let undeclared = |marks: &mut dyn Iterator<Item = Mark>| -> BTreeSet<Mark> {
                marks
                    .filter(|id| !declared.contains(id) && tables.is_resource(*id))
                    .collect_tree()
            };
            let earlier = record.standing.earlier.iter().flat_map(|earlier| &earlier.inserted);
            let of_earlier_bundles = undeclared(&mut earlier.map(|(_, (id, _))| *id));
            record.dropped = undeclared(&mut old.into_iter().flat_map(|old| {
                let earlier = old.dropped.iter().filter(|_| found.is_behind);
                old.fingerprint.parts.iter().map(|(id, _)| id).chain(earlier).copied()
            }));
            let orphans = undeclared(&mut found.reported.iter().chain(&record.dropped).copied());

            let (unpruned, staged) = (old.filter(|_| found.has_unpruned), last.staged.get(name));
            let mut requested = std::mem::take(&mut record.standing.postponed);
            for (source, number) in old
                .map(|old| (old, old.standing.release))
                .into_iter()
                .chain(staged.zip(Some(past.number())))
            {
                requested.extend(source.prunes.iter().map(|id| (*id, number)));
            }

            if launch.is_same_release || launch.course.is_rollback {
                let same = unpruned.filter(|old| old.bundle.digest == record.bundle.digest);
                let source = staged.filter(|_| launch.is_same_release).or(same);
                record.prunes = source.map(|source| source.prunes.clone()).unwrap_or_default();
            } else {
                let is_open =
                    |id: &Mark| orphans.contains(id) || unpruned.iter().chain(&staged).any(|it| it.prunes.contains(id));
                record.prunes = undeclared(&mut requested.keys().copied().filter(is_open));
                // A later commit that declares a resource again has withdrawn the request.
                let may_lack = |number: &u64| {
                    outline.lacks_commit_of(*number)
                        || staged.is_some() && *number == past.number() && unknown_commits.contains_key(number)
                };
                requested.retain(|id, number| !declared.contains(id) || may_lack(number));
            }
            // A fulfilled request stays as long as `rollback` can bring its resource back.
            let before = || {
                old.iter()
                    .flat_map(|old| &old.standing.earlier)
                    .flat_map(|earlier| &earlier.inserted)
            };
            requested.retain(|id, _| {
                declared.contains(id) || orphans.contains(id) || before().any(|(_, (other, _))| other == id)
            });
            record.standing.postponed = requested;

            let present = if found.is_changed { &orphans } else { &found.reported };
            if self.request.prunes {
                record.prunes.extend(orphans);
            } else if launch.course.is_rollback && launch.returning.contains(name) {
                record.prunes.extend(of_earlier_bundles.intersection(present));
            }
        }
    }
}
