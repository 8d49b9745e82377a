//! Deletes old objects, reports and history. This needs no private key.
//!
//! A running publisher names only objects that the current head reaches, or that were written in the last days. The
//! time of an object is therefore read again just before it is deleted.

use crate::pull::format::{Digest, Index, ObjectKind, Proposal, Release, names};
use crate::pull::reader::{CONTENTS, Reader, runs::HISTORY_RETENTION};
use crate::pull::site::SiteError;
use crate::pull::store::{
    Entry, OperatorStore, RETENTION, Store as _, StoreError, if_intact, in_parallel, is_plain_name, is_temporary,
};
use serde::Serialize;
use std::collections::HashSet;
use std::ops::ControlFlow;

/// Number of names that are collected before they are deleted.
const BATCH: usize = 10_000;

/// Numbers of deleted objects by type, and their size.
#[derive(Debug, Default, PartialEq, Eq, Serialize)]
pub(crate) struct Cleaned {
    pub(crate) objects: u64,
    pub(crate) reports: u64,
    /// Runs, approvals, and copies of heads.
    pub(crate) history: u64,
    pub(crate) bytes: u64,
}

pub(crate) fn clean(reader: &Reader, is_plan: bool) -> Result<Cleaned, SiteError> {
    let [recent, history] = [RETENTION, HISTORY_RETENTION].map(|age| crate::pull::now().saturating_sub(age));
    let enrolled: HashSet<String> = reader
        .site
        .hosts()?
        .values()
        .map(|host| names::report(None, host.key.report_id()))
        .collect();
    let mut reached = Reached::default();
    reached
        .objects
        .extend(reader.settings.pools.values().flat_map(|pool| &pool.join_objects));
    reached
        .objects
        .extend(reader.keys().approvals.as_ref().and_then(|rules| rules.exempt));
    if let Some(release) = &reader.head()?.head.release {
        reached.add(reader, release)?;
        for previous in release.course.previous.iter().chain(&release.course.equal) {
            if_intact(reached.add_index(reader, previous.index, previous.manifest))?;
        }
    }
    let copies = recent_heads(&reader.store, recent)?;
    let releases = in_parallel(&copies, |name| {
        if_intact(reader.store.get(name, ObjectKind::HEAD))
            .map(|signed| reader.verify_with_any_list(&signed?)?.1.release)
    })?;
    for release in releases.iter().flatten() {
        // An earlier release that is already damaged must not prevent cleaning.
        if_intact(reached.add(reader, release))?;
    }

    let is_garbage = |Entry { name, time, .. }: &Entry| {
        if is_temporary(name) {
            true
        } else if let Some(digest) = name.strip_prefix(names::OBJECTS) {
            digest
                .parse::<Digest>()
                .is_ok_and(|digest| !reached.objects.contains(&digest))
        } else if is_history(name) {
            *time < history && copies.binary_search(name).is_err()
        } else {
            name.starts_with("reports/") && !enrolled.contains(name)
        }
    };
    let mut cleaned = Cleaned::default();
    let mut delete = |batch: Vec<Entry>| -> Result<(), StoreError> {
        let deleted = in_parallel(&batch, |entry| match is_plan {
            true => Ok(Some(entry)),
            false => reader
                .store
                .delete_if_older(&entry.name, recent)
                .map(|is_gone| is_gone.then_some(entry)),
        })?;
        deleted.into_iter().flatten().for_each(|entry| cleaned.count(entry));
        Ok(())
    };
    let (mut batch, mut result, mut odd_names) = (Vec::new(), Ok(()), 0_u64);
    reader.store.list("", |entry| {
        if !is_plain_name(&entry.name) {
            odd_names += 1;
        } else if entry.time < recent && is_garbage(&entry) {
            batch.push(entry);
        }
        if batch.len() == BATCH {
            result = delete(std::mem::take(&mut batch));
        }
        if result.is_ok() {
            ControlFlow::Continue(())
        } else {
            ControlFlow::Break(())
        }
    })?;
    result.and_then(|()| delete(batch))?;
    if odd_names > 0 {
        reader
            .store
            .warn(&format!("objects with invalid names stay in the store: {odd_names}"));
    }
    Ok(cleaned)
}

impl Cleaned {
    fn count(&mut self, entry: &Entry) {
        self.bytes = self.bytes.saturating_add(entry.bytes);
        match &entry.name {
            name if is_history(name) => self.history += 1,
            name if name.starts_with("reports/") => self.reports += 1,
            _ => self.objects += 1,
        }
    }
}

fn is_history(name: &str) -> bool {
    name.starts_with(names::RUNS) || name.starts_with(names::LOG) || name.starts_with(names::APPROVALS)
}

/// Returns the sorted names of the copies of all heads that were in force from `since` on.
fn recent_heads(store: &OperatorStore, since: u64) -> Result<Vec<String>, StoreError> {
    let (mut copies, mut last_before) = (Vec::new(), None);
    store.list(names::LOG, |Entry { name, time, .. }| {
        if is_plain_name(&name) && !is_temporary(&name) {
            match time >= since {
                true => copies.push(name),
                false => last_before = last_before.take().max(Some((time, name))),
            }
        }
        ControlFlow::Continue(())
    })?;
    copies.extend(last_before.map(|(_, name)| name));
    copies.sort();
    Ok(copies)
}

#[derive(Default)]
struct Reached {
    objects: HashSet<Digest>,
    /// Indexes that have been read. All heads of a rollout name the same one.
    indexes: HashSet<Digest>,
}

impl Reached {
    fn add(&mut self, reader: &Reader, release: &Release) -> Result<(), StoreError> {
        for proposal in release.course.approved.iter().chain(&release.course.proposal) {
            if_intact(self.add_grants(reader, proposal))?;
        }
        self.add_index(reader, release.index, release.manifest)
    }

    fn add_grants(&mut self, reader: &Reader, proposal: &Proposal) -> Result<(), StoreError> {
        if self.indexes.insert(proposal.grants) {
            self.objects.insert(proposal.grants);
            self.objects
                .extend(reader.decode::<Index>(proposal.grants, ObjectKind::INDEX)?.shards);
            for grant in reader.grants(proposal)?.into_values() {
                self.objects.extend(
                    grant
                        .prunes
                        .into_iter()
                        .chain([grant.review.copy, grant.review.envelope]),
                );
            }
        }
        Ok(())
    }

    fn add_index(&mut self, reader: &Reader, index: Digest, manifest: Digest) -> Result<(), StoreError> {
        self.objects.extend([index, manifest]);
        if self.indexes.insert(index) {
            let index: Index = reader.decode(index, ObjectKind::INDEX)?;
            self.objects.extend(index.shards.iter().chain(&index.contents));
            for row in reader.rows(&index)? {
                self.objects.extend(row.proven.into_iter().chain([row.bundle]));
            }
            let lists = in_parallel(&index.contents, |list| reader.decode::<Vec<Digest>>(*list, CONTENTS))?;
            self.objects.extend(lists.into_iter().flatten());
        }
        Ok(())
    }
}
