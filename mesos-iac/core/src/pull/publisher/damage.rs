//! Finds the bundles that hosts cannot run because the store has lost or changed an object.

use super::manifest::Manifest;
use super::recipients::Sighting;
use super::{Frontend, Publisher};
use crate::collect::CollectTree as _;
use crate::pull::format::{Digest, ObjectKind, Progress, Report, names};
use crate::pull::store::{Store as _, StoreError, if_intact, in_parallel};
use crate::words::HostName;
use std::collections::BTreeSet;

impl<F: Frontend> Publisher<'_, F> {
    /// Returns the hosts and pools that need a new seal, which stores all objects of a bundle again.
    ///
    /// Reading every object would cost too much. The messages of hosts select the objects, and the store decides.
    pub(super) fn find_damaged_bundles(
        &self,
        last: &Manifest,
        sightings: &[Sighting],
    ) -> Result<BTreeSet<HostName>, StoreError> {
        let mut suspects = BTreeSet::new();
        for (target, report) in sightings {
            if let Some((record, report)) = last.records.get(target.owner()).zip(report.as_ref()) {
                let shared = last.tables.objects.get(&record.bundle.objects);
                let is_needed = |digest: &Digest| {
                    *digest == record.bundle.digest || shared.is_some_and(|shared| shared.contains(digest))
                };
                suspects.extend(
                    digests_in_messages(report)
                        .filter(is_needed)
                        .map(|digest| (digest, target.owner())),
                );
            }
        }
        let (store, mut damaged) = (&self.reader.store, BTreeSet::new());
        let objects: BTreeSet<Digest> = suspects.iter().map(|(digest, _)| *digest).collect_tree();
        // Packages are the largest objects, and several of them may not fit into memory at once.
        for digest in objects {
            match store.get_object(digest, ObjectKind::PACKAGE) {
                Ok(_) => continue,
                // An upload would take a damaged copy of the right size for intact.
                Err(StoreError::Invalid(_)) if !self.request.is_plan => store.delete(&names::object(digest))?,
                Err(StoreError::Invalid(_) | StoreError::Missing(_)) => {}
                Err(error) => return Err(error),
            }
            damaged.insert(digest);
        }
        suspects.retain(|(digest, _)| damaged.contains(digest));
        let mut owners: BTreeSet<HostName> = suspects.into_iter().map(|(_, owner)| owner.clone()).collect_tree();
        if !owners.is_empty() {
            // Hosts of later waves have not asked for their bundles yet. Each lost one would cause another halt.
            let records: Vec<_> = last.records.iter().collect();
            let lost = in_parallel(&records, |(name, record)| {
                if_intact(store.get_object(record.bundle.digest, ObjectKind::BUNDLE))
                    .map(|found| found.is_none().then(|| HostName::clone(name)))
            })?;
            owners.extend(lost.into_iter().flatten());
        }
        Ok(owners)
    }
}

fn digests_in_messages(report: &Report) -> impl Iterator<Item = Digest> {
    let failure = match &report.progress {
        Progress::Failed(reason) => Some(reason),
        _ => None,
    };
    let messages = report.problem.iter().chain(failure);
    messages
        .flat_map(|message| message.split(|character: char| !character.is_ascii_hexdigit()))
        .filter_map(|word| word.parse::<Digest>().ok())
}
