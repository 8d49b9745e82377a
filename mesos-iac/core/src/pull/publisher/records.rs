//! Gives each host and pool its bundle for a new release: the last one, an earlier one, or a newly sealed one.

use super::bundles::Attachments;
use super::drafts::Definition;
use super::manifest::{Fingerprint, FormerBundle, Manifest, Record, StoredBundle, Tables};
use super::recipients::Sighting;
use super::release::{Past, result_of};
use super::{Event, Frontend, Publisher, abridge_names};
use crate::collect::CollectTree as _;
use crate::pull::format::{Digest, Mark, Progress, mark};
use crate::pull::now;
use crate::pull::store::RETENTION;
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};

const HIDDEN_DIFFERENCES: &str = "? the new publish key hides which resources differ; `diff` shows that";

impl<F: Frontend> Publisher<'_, F> {
    /// Seals the bundles that have changed, and keeps the others. Moves the fingerprints out of the definition.
    pub(super) fn make_records(
        &mut self,
        definition: &mut Definition<'_>,
        past: &Past,
        sightings: &[Sighting],
        held: &BTreeSet<HostName>,
    ) -> Result<(Manifest, Attachments), F::Error> {
        let last = &past.last;
        let mut bundles = self.keep_bundles(definition, last, sightings, past.was_complete())?;
        let is_stale = |index: &usize| definition.drafts[*index].key.is_some() && !bundles.contains_key(index);
        let stale: Vec<usize> = (0..definition.drafts.len()).filter(is_stale).collect();
        let mut manifest = Manifest {
            tables: last.tables.clone(),
            ..Manifest::default()
        };
        manifest.tables.extend(std::mem::take(&mut definition.tables));
        (manifest.outline.topology, manifest.outline.survey) = (Some(definition.topology.clone()), definition.survey);
        let (sealed, attachments) = self.seal_bundles(definition, &stale, &mut manifest.tables)?;
        bundles.extend(sealed);
        for (index, draft) in definition.drafts.iter_mut().enumerate() {
            let Some((id, &bundle)) = draft.key.map(|key| key.row_id()).zip(bundles.get(&index)) else {
                continue;
            };
            let old = last.records.get(&draft.name).filter(|old| old.id == id);
            let fingerprint = std::mem::take(&mut draft.fingerprint);
            let change = match old {
                Some(old) if old.fingerprint == fingerprint => old.change,
                _ => describe_change(old.map(|old| &old.fingerprint), &fingerprint, &mut manifest.tables)?,
            };
            let record = Record {
                id,
                bundle,
                proven: None,
                former: None,
                needs_apply: held.contains(&draft.name) && !unpushed_roles(&fingerprint, old).is_empty(),
                fingerprint,
                change,
                secrets: std::mem::take(&mut draft.secret_marks),
                prunes: BTreeSet::new(),
                dropped: BTreeSet::new(),
                windows: draft.windows.clone(),
                is_unfinished: false,
                can_return: true,
            };
            manifest.records.insert(draft.name.clone(), record);
        }
        Ok((manifest, attachments))
    }

    /// Returns the stored bundles that fit the definition, by the index of their draft.
    fn keep_bundles(
        &mut self,
        definition: &Definition<'_>,
        last: &Manifest,
        sightings: &[Sighting],
        was_complete: bool,
    ) -> Result<BTreeMap<usize, StoredBundle>, F::Error> {
        // A host never runs a reverted bundle again, so another try needs another seal.
        let reverted = sightings
            .iter()
            .filter(|(target, report)| matches!(result_of(last, target, report.as_ref()), Some(Progress::Reverted(_))));
        let damaged = self.find_damaged_bundles(last, sightings)?;
        if !damaged.is_empty() {
            let hosts = abridge_names(&damaged.iter().cloned().collect::<Vec<_>>());
            self.frontend.notify(Event::Warning {
                message: format!("objects in the store are missing or damaged, so these get a new bundle: {hosts}"),
            });
        }
        let unusable: BTreeSet<&HostName> = reverted
            .map(|(target, _)| target.owner())
            .chain(&damaged)
            .collect_tree();
        // After a complete release, a late host may leave its former bundle at any moment.
        let reusable = match was_complete || !damaged.is_empty() {
            true => BTreeMap::new(),
            false => find_reusable_bundles(last, sightings),
        };
        let kept = definition.drafts.iter().enumerate().filter_map(|(index, draft)| {
            let old = last.records.get(&draft.name)?;
            if old.fingerprint == draft.fingerprint {
                return (!unusable.contains(&draft.name)).then_some((index, old.bundle));
            }
            if let Some(staged) = last
                .staged
                .get(&draft.name)
                .filter(|staged| staged.fingerprint == draft.fingerprint)
            {
                return damaged.is_empty().then_some((index, staged.bundle));
            }
            let former = reusable.get(&draft.name)?;
            (former.fingerprint == draft.fingerprint.mark()).then_some((index, former.bundle))
        });
        Ok(kept.collect_tree())
    }
}

/// Returns the former bundles that a host still runs. Going back to one of them leaves that host out of the rollout.
fn find_reusable_bundles<'s>(last: &Manifest, sightings: &'s [Sighting]) -> BTreeMap<&'s HostName, FormerBundle> {
    let (mut found, mut reverted) = (BTreeMap::new(), BTreeSet::new());
    // `store clean` keeps the objects of a replaced head only for some days.
    let oldest = now().saturating_sub(RETENTION / 2);
    for (target, report) in sightings {
        let former = last.records.get(target.owner()).and_then(|record| record.former);
        if let Some((former, report)) = former.zip(report.as_ref())
            && report.bundle == Some(former.bundle.digest)
        {
            match report.progress {
                Progress::Applied if former.replaced > oldest => found.extend([(target.owner(), former)]),
                Progress::Reverted(_) => reverted.extend([target.owner()]),
                _ => {}
            }
        }
    }
    found.retain(|owner, _| !reverted.contains(owner));
    found
}

/// Returns the roles that need a controller, and that no plan has compared with the host in this form.
pub(super) fn unpushed_roles<'f>(new: &'f Fingerprint, old: Option<&Record>) -> Vec<&'f String> {
    let pushed = old
        .filter(|old| !old.needs_apply)
        .map(|old| &old.fingerprint.controlled);
    let roles = new
        .controlled
        .iter()
        .filter(|(role, content)| pushed.and_then(|pushed| pushed.get(*role)) != Some(content));
    roles.map(|(role, _)| role).collect()
}

/// Sets the parts of a record that depend on its predecessor.
pub(super) fn follow(record: &mut Record, old: Option<&Record>, was_complete: bool, is_pool: bool) {
    let old = old.filter(|old| old.id == record.id);
    let was_complete = was_complete && old.is_some_and(|old| !old.is_unfinished);
    record.proven = old
        .filter(|_| is_pool)
        .and_then(|old| if was_complete { Some(old.bundle) } else { old.proven });
    record.former = old.and_then(|old| former_bundle(old, record.bundle, was_complete));
    record.is_unfinished = false;
}

/// Adds the lines of a change to `tables`, and returns their key.
pub(super) fn describe_change(
    old: Option<&Fingerprint>,
    new: &Fingerprint,
    tables: &mut Tables,
) -> serde_json::Result<Mark> {
    let parts = compare(old, new);
    let change = mark(Digest::of(&serde_json::to_vec(&parts)?));
    let describe = |(id, sign): (&Mark, &char)| {
        let name = tables.names.get(id)?;
        // Every bundle has the parts that are not resources, so only their changes matter.
        (old.is_some() || name.ends_with(']')).then(|| format!("{sign} {name}"))
    };
    // Only another key of the digests changes all parts, including those that are no resources.
    let is_hidden = old.is_some() && new.parts.iter().all(|(id, _)| parts.contains_key(id));
    tables.changes.entry(change).or_insert_with(|| {
        let lines = parts
            .iter()
            .filter(|(_, sign)| !is_hidden || **sign != '~')
            .filter_map(describe);
        lines.chain(is_hidden.then(|| HIDDEN_DIFFERENCES.to_owned())).collect()
    });
    Ok(change)
}

/// Returns the former bundle of the record that follows `old` with the bundle `new`.
fn former_bundle(old: &Record, new: StoredBundle, was_complete: bool) -> Option<FormerBundle> {
    let former = old.former.filter(|_| !was_complete).unwrap_or_else(|| FormerBundle {
        bundle: old.bundle,
        fingerprint: old.fingerprint.mark(),
        replaced: now(),
    });
    (former.bundle.digest != new.digest).then_some(former)
}

/// Returns the added, changed and removed parts.
pub(super) fn compare(old: Option<&Fingerprint>, new: &Fingerprint) -> BTreeMap<Mark, char> {
    let mut old: BTreeMap<Mark, Mark> = old.into_iter().flat_map(|old| &old.parts).copied().collect_tree();
    let changed = new.parts.iter().filter_map(|(id, content)| match old.remove(id) {
        Some(earlier) => (earlier != *content).then_some((*id, '~')),
        None => Some((*id, '+')),
    });
    let mut parts: BTreeMap<Mark, char> = changed.collect_tree();
    parts.extend(old.into_keys().map(|id| (id, '-')));
    parts
}
