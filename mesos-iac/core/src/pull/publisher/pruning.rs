//! Lists the orphans that a release removes. A host prunes only if it has no others.

use super::manifest::{Manifest, Record, Target};
use super::recipients::Sighting;
use super::release::result_of;
use super::{Frontend, Publisher};
use crate::pull::format::{Digest, FormatError, Mark, ObjectKind, Progress, Report, mark, mask_name};
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};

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

impl<F: Frontend> Publisher<'_, F> {
    /// Adds the orphans that `--prune` asks for, and those that the last release has not removed everywhere.
    pub(super) fn list_orphans(
        &self,
        manifest: &mut Manifest,
        last: &Manifest,
        sightings: &[Sighting],
        carries_over: bool,
    ) {
        let mut lists = BTreeMap::<&HostName, BTreeSet<Mark>>::new();
        for (target, report) in sightings {
            let (owner, report) = (target.owner(), report.as_ref());
            let Some(record) = manifest.records.get(owner) else {
                continue;
            };
            let list = lists.entry(owner).or_default();
            if let Some(old) = last
                .records
                .get(owner)
                .filter(|old| carries_over && !old.prunes.is_empty())
                && (result_of(last, target, report) != Some(&Progress::Applied) || must_prune(old, target, report))
            {
                list.extend(&old.prunes);
            }
            if self.request.prunes {
                let mut orphans: Vec<_> = reported_orphans(target, report).collect();
                if result_of(manifest, target, report) != Some(&Progress::Applied) {
                    let lines = manifest.tables.changes.get(&record.change).into_iter().flatten();
                    let removed = lines.filter_map(|line| line.strip_prefix("- ").filter(|name| name.ends_with(']')));
                    orphans.extend(removed.map(|name| with_mark(name.to_owned())));
                }
                orphans.retain(|(orphan, _)| record.fingerprint.parts.iter().all(|(declared, _)| declared != orphan));
                list.extend(orphans.iter().map(|(orphan, _)| orphan));
                manifest.tables.names.extend(orphans);
            }
        }
        for (name, record) in &mut manifest.records {
            let staged = last
                .staged
                .get(name)
                .filter(|staged| staged.bundle.digest == record.bundle.digest);
            record.prunes = staged.map(|staged| staged.prunes.clone()).unwrap_or_default();
            record.prunes.extend(lists.remove(name).unwrap_or_default());
        }
    }
}
