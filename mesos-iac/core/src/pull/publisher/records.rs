//! Gives each host and pool its bundle for a new release: the last one, an earlier one, or a newly sealed one.

use super::bundles::Attachments;
use super::drafts::Definition;
use super::manifest::{Fingerprint, Manifest, Record, StoredBundle, Tables};
use super::recipients::Sighting;
use super::release::{Past, result_of};
use super::standing::{Phase, Reports};
use super::{Frontend, Publisher, abridge_names};
use crate::collect::CollectTree as _;
use crate::pull::format::{Digest, Mark, Progress, mark};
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
        let mut bundles = self.keep_bundles(definition, last, sightings)?;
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
        let still_waiting = find_waiting_clients(last, sightings);
        for (index, draft) in definition.drafts.iter_mut().enumerate() {
            let Some((id, &bundle)) = draft.key.map(|key| key.row_id()).zip(bundles.get(&index)) else {
                continue;
            };
            let old = last.records.get(&draft.name).filter(|old| old.id == id);
            if (old.is_some_and(|old| old.secrets != draft.secret_marks) || still_waiting.contains(&draft.name))
                && !draft.servers.is_empty()
                && let Some(topology) = &mut manifest.outline.topology
            {
                let own = topology.memberships.entry(draft.name.clone()).or_default();
                own.needs.clone_from(&draft.servers);
            }
            let fingerprint = std::mem::take(&mut draft.fingerprint);
            let record = Record {
                needs_apply: held.contains(&draft.name) && !unpushed_roles(&fingerprint, old).is_empty(),
                secrets: std::mem::take(&mut draft.secret_marks),
                windows: draft.windows.clone(),
                ..Record::new(id, bundle, fingerprint)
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
    ) -> Result<BTreeMap<usize, StoredBundle>, F::Error> {
        // A host never runs a reverted bundle again, so another try needs another seal.
        let reverted = sightings
            .iter()
            .filter(|(target, report)| matches!(result_of(last, target, report.as_ref()), Some(Progress::Reverted(_))));
        let damaged = self.find_damaged_bundles(last, sightings)?;
        if !damaged.is_empty() {
            let hosts = abridge_names(&damaged.iter().cloned().collect::<Vec<_>>());
            self.warn(format!(
                "objects in the store are missing or damaged, so these get a new bundle: {hosts}"
            ));
        }
        let unusable: BTreeSet<&HostName> = reverted
            .map(|(target, _)| target.owner())
            .chain(&damaged)
            .collect_tree();
        let reusable = find_reusable_bundles(last, sightings);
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
            let previous = old
                .standing
                .previous()
                .filter(|_| damaged.is_empty() && reusable.contains(&draft.name))?;
            (previous.fingerprint(old) == draft.fingerprint).then_some((index, previous.bundle))
        });
        Ok(kept.collect_tree())
    }
}

/// Returns the hosts and pools that still run their previous bundle. Taking it again leaves them out of the rollout.
fn find_reusable_bundles<'s>(last: &Manifest, sightings: &'s [Sighting]) -> BTreeSet<&'s HostName> {
    let (mut found, mut reverted) = (BTreeSet::new(), BTreeSet::new());
    for (target, report) in sightings {
        // After a complete release, a late host may leave its previous bundle at any moment.
        let record = last
            .records
            .get(target.owner())
            .filter(|record| record.standing.phase != Phase::Complete);
        if let Some((previous, report)) = record
            .and_then(|record| record.standing.previous())
            .zip(report.as_ref())
            && report.bundle == Some(previous.bundle.digest)
        {
            match report.progress {
                Progress::Applied => found.extend([target.owner()]),
                Progress::Reverted(_) => reverted.extend([target.owner()]),
                _ => {}
            }
        }
    }
    &found - &reverted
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

/// Adds the differences between a record and all that its hosts may run to `tables`, and returns their key.
pub(super) fn describe_change(
    record: &Record,
    last: Option<&Record>,
    reports: &Reports<'_>,
    tables: &mut Tables,
) -> serde_json::Result<Mark> {
    let (new, earlier) = (&record.fingerprint, &record.standing.earlier);
    let mut bases: Vec<_> = earlier.iter().filter(|it| it.may_run(reports)).collect();
    let is_first = matches!(reports, [Some(report)] if report.bundle.is_none());
    if bases.is_empty() && !is_first {
        match last.filter(|last| last.fingerprint == *new) {
            Some(last) => return Ok(last.change),
            None => bases.extend(earlier),
        }
    }

    let old = bases.first();
    let parts = match old {
        Some(_) => bases
            .iter()
            .flat_map(|base| compare(Some(&base.fingerprint(record)), new))
            .collect_tree(),
        None => compare(None, new),
    };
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

/// Returns the hosts that have not applied the new secret of the last release, so that they still need their servers.
fn find_waiting_clients<'s>(last: &Manifest, sightings: &'s [Sighting]) -> BTreeSet<&'s HostName> {
    let memberships = last.outline.topology.as_ref().map(|topology| &topology.memberships);
    let waiting = sightings.iter().filter(|(target, report)| {
        let own = memberships.and_then(|all| all.get(target.owner()));
        own.is_some_and(|own| !own.needs.is_empty())
            && !matches!(result_of(last, target, report.as_ref()), Some(Progress::Applied))
    });
    waiting.map(|(target, _)| target.owner()).collect_tree()
}
