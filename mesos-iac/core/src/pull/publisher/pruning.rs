//! Lists the orphans that a release removes. A host prunes only if it has no others.

use super::launch::Launch;
use super::manifest::{Manifest, Record, Target};
use super::recipients::Sighting;
use super::release::result_of;
use super::{Frontend, Publisher};
use crate::collect::CollectTree as _;
use crate::pull::format::{Digest, FormatError, Mark, ObjectKind, Progress, Report, mark, mask_name};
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
}

impl<F: Frontend> Publisher<'_, F> {
    /// Adds the orphans that `--prune` asks for, and those that the last release has not removed everywhere.
    pub(super) fn list_orphans(&self, launch: &mut Launch, last: &Manifest, sightings: &[Sighting]) {
        let Manifest { records, tables, .. } = &mut launch.manifest;
        let mut leftovers = BTreeMap::<&HostName, Leftovers>::new();
        for (target, report) in sightings {
            let (found, report) = (leftovers.entry(target.owner()).or_default(), report.as_ref());
            let is_behind = result_of(last, target, report) != Some(&Progress::Applied);
            let old = last.records.get(target.owner());
            found.is_behind |= is_behind;
            found.has_unpruned |= is_behind || old.is_some_and(|old| must_prune(old, target, report));
            for (orphan, name) in reported_orphans(target, report) {
                found.reported.insert(orphan);
                tables.names.insert(orphan, name);
            }
        }
        let is_resource = |id: &Mark| tables.names.get(id).is_some_and(|name| name.ends_with(']'));
        for (name, record) in records {
            let found = leftovers.remove(name).unwrap_or_default();
            let old = last.records.get(name).filter(|old| old.id == record.id);
            let declared: HashSet<Mark> = record.fingerprint.parts.iter().map(|(id, _)| *id).collect();
            let undeclared = |marks: &mut dyn Iterator<Item = Mark>| -> BTreeSet<Mark> {
                marks
                    .filter(|id| !declared.contains(id) && is_resource(id))
                    .collect_tree()
            };
            record.dropped = undeclared(&mut old.into_iter().flat_map(|old| {
                let earlier = old.dropped.iter().filter(|_| found.is_behind);
                old.fingerprint.parts.iter().map(|(id, _)| id).chain(earlier).copied()
            }));
            let orphans = undeclared(&mut found.reported.iter().chain(&record.dropped).copied());
            let unpruned = old
                .filter(|_| found.has_unpruned)
                .into_iter()
                .flat_map(|old| &old.prunes);
            record.prunes = undeclared(&mut unpruned.copied());
            if launch.is_same_release {
                // The record that a held host has kept may have the list of an earlier release.
                if let Some(staged) = last.staged.get(name) {
                    record.prunes.clone_from(&staged.prunes);
                }
            } else if launch.course.is_rollback || !self.request.prunes && !orphans.is_subset(&record.prunes) {
                // A host removes either all its orphans or none.
                record.prunes.clear();
            }
            if self.request.prunes {
                record.prunes.extend(orphans);
            }
        }
    }
}
