//! Makes a new release from the bundles of an earlier one, and lists the effects that stay.

use super::launch::Launch;
use super::manifest::{Manifest, Record, Tables};
use super::records::{compare, describe_change};
use super::release::Past;
use super::{Event, Frontend, Publisher, Refusal};
use crate::collect::CollectTree as _;
use crate::model::{Cluster, short_role_name};
use crate::pull::format::{Digest, EarlierRelease, Mark, ObjectKind, names};
use crate::pull::store::{Store as _, StoreError, if_intact, in_parallel};
use crate::words::HostName;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

const NEW_KEY: &str = "the earlier release has no bundle for this key, so the bundle stays until `publish`";
const CHECKOUT_HINT: &str = "check out the commit of that release, and run `publish`";

impl<F: Frontend> Publisher<'_, F> {
    /// Goes back to the release with this number, or else to the last complete one before the current one.
    pub(crate) fn roll_back(&mut self, cluster: &Cluster, number: Option<u64>) -> Result<(), F::Error> {
        let past = self.read_past()?;
        let target = self.find_earlier_release(&past, number)?;
        let gone = || {
            Refusal::new(
                format!(
                    "cannot go back to release {}: the store has lost a part of it",
                    target.number
                ),
                CHECKOUT_HINT,
            )
        };
        let loaded = if_intact(Manifest::load(
            self.reader,
            &self.read_keys,
            target.manifest,
            target.index,
        ))?;
        let (earlier, _) = loaded.filter(|_| past.parts.is_some()).ok_or_else(gone)?;
        if earlier.outline.topology.is_none() || past.last.outline.topology.is_none() {
            let message = format!(
                "cannot go back to release {}: an earlier mesos-iac has written it",
                target.number
            );
            return Err(Refusal::new(message, CHECKOUT_HINT).into());
        }
        self.frontend.notify(Event::GoingBack { release: target.number });
        let recipients = self.stored_recipients(&past)?;
        let mut manifest = Manifest {
            tables: earlier.tables,
            ..Manifest::default()
        };
        manifest.tables.extend(past.last.tables.clone());
        manifest.outline.topology = earlier.outline.topology;
        if let Some((topology, current)) = manifest
            .outline
            .topology
            .as_mut()
            .zip(past.last.outline.topology.as_ref())
        {
            topology.pools.clone_from(&current.pools);
        }
        let coverage = self.reader.coverage()?;
        let (mut not_undone, mut objects) = (BTreeMap::new(), BTreeSet::<Digest>::new());
        for name in recipients.iter().map(|recipient| &recipient.name) {
            let Some(current) = past.last.records.get(name) else {
                continue;
            };
            let record = match check_return(current, earlier.records.get(name), coverage.rules_of(name)) {
                Ok(old) if old.bundle.digest != current.bundle.digest => {
                    not_undone.insert(name.clone(), self.list_lasting_effects(current, old, &manifest.tables));
                    objects.extend(
                        manifest
                            .tables
                            .objects
                            .get(&old.bundle.objects)
                            .into_iter()
                            .flatten()
                            .chain([&old.bundle.digest]),
                    );
                    Record {
                        change: describe_change(Some(&current.fingerprint), &old.fingerprint, &mut manifest.tables)?,
                        windows: current.windows.clone(),
                        ..old.clone()
                    }
                }
                Ok(_) => current.clone(),
                Err(reason) => {
                    manifest.outline.stranded.insert(name.clone(), reason);
                    current.clone()
                }
            };
            manifest.records.insert(name.clone(), record);
        }
        let objects: Vec<Digest> = objects.into_iter().collect();
        if in_parallel(&objects, |digest| self.reader.store.stat(&names::object(*digest)))?.contains(&None) {
            return Err(gone().into());
        }
        let reenrolled = self.find_reenrolled(&past, &recipients)?.into_iter();
        manifest
            .outline
            .stranded
            .extend(reenrolled.map(|name| (name, NEW_KEY.to_owned())));
        self.show_stranded(&manifest.outline);
        let sightings = self.find_targets(&recipients, &past)?;
        let definition = self.read_definition_for_peers(cluster, &manifest)?;
        let is_published = |(name, record): (&HostName, &Record)| {
            past.last
                .wanted(name)
                .is_some_and(|it| it.bundle.digest == record.bundle.digest)
        };
        let is_same = past
            .release()
            .is_some_and(|it| it.course.is_rollback && it.course.previous == Some(target))
            && manifest.records.len() == past.last.records.len()
            && manifest.records.iter().all(is_published);
        if is_same && self.can_resume(&past, &sightings) {
            return self.resume(definition.as_ref(), past, sightings);
        }
        self.refuse_freeze(&past)?;
        if is_same {
            self.keep_rules(&past)?;
        }
        let keeps_stages = is_same && self.find_unselected(&past).is_empty();
        manifest.outline.outside = self.select_outside(&recipients, keeps_stages.then_some(&past.last));
        let mut origin = self.frontend.origin();
        origin.commit = None;
        origin.note = Some(origin.note.map_or_else(
            || format!("back to release {}", target.number),
            |note| format!("back to release {}: {note}", target.number),
        ));
        let mut launch = Launch::new(&past, manifest, origin, is_same);
        (launch.course.previous, launch.course.is_rollback, launch.not_undone) = (Some(target), true, not_undone);
        self.launch(definition.as_ref(), past, launch, sightings)
    }

    fn find_earlier_release(&self, past: &Past, number: Option<u64>) -> Result<EarlierRelease, F::Error> {
        let previous = past.release().and_then(|release| release.course.previous);
        let Some(number) = number.filter(|number| previous.is_none_or(|previous| previous.number != *number)) else {
            return Ok(previous.ok_or_else(|| {
                Refusal::new(
                    "cannot go back: the store knows no earlier complete release",
                    "check out an earlier commit, and run `publish`",
                )
            })?);
        };
        self.read_from_log(number)?.ok_or_else(|| {
            Refusal::new(
                format!("cannot go back to release {number}: the store has no complete release with this number and the current publish key"),
                "`rollback --plan` names the last complete release",
            )
            .into()
        })
    }

    /// Reads the last complete state of a release. A replaced publish key may have been stolen, so its heads do not count.
    fn read_from_log(&self, number: u64) -> Result<Option<EarlierRelease>, StoreError> {
        let (reader, mut copies) = (self.reader, BTreeSet::new());
        reader.store.list(names::LOG, |entry| {
            if entry.name.split('-').nth(1).and_then(|digits| digits.parse().ok()) == Some(number) {
                copies.insert(entry.name);
            }
            ControlFlow::Continue(())
        })?;
        for name in copies.iter().rev() {
            let signed = if_intact(reader.store.get(name, ObjectKind::HEAD))?;
            let head = signed.and_then(|signed| reader.verify_with_any_list(&signed));
            let head =
                head.filter(|(keys, head)| keys.publish == reader.keys().publish && head.version.release == number);
            let Some(release) = head.and_then(|(_, head)| head.release) else {
                break;
            };
            if release.has_rolled_out() && (release.course.held == 0 || copies.last() == Some(name)) {
                return Ok(Some(EarlierRelease {
                    number,
                    index: release.index,
                    manifest: release.manifest,
                }));
            }
        }
        Ok(None)
    }

    /// Describes the effects of `current` that stay after a return to `earlier`.
    fn list_lasting_effects(&self, current: &Record, earlier: &Record, tables: &Tables) -> Vec<String> {
        let parts = compare(Some(&current.fingerprint), &earlier.fingerprint);
        let with_sign = |wanted: char| {
            parts
                .iter()
                .filter(move |(_, sign)| **sign == wanted)
                .map(|(id, _)| *id)
        };
        let resource = |id: &Mark| tables.names.get(id).is_some_and(|name| name.ends_with(']'));
        let declared: BTreeSet<Mark> = current.fingerprint.parts.iter().map(|(id, _)| *id).collect_tree();
        let lasting = parts
            .keys()
            .flat_map(|id| tables.lasting.range((*id, 0)..=(*id, Mark::MAX)));
        let is_replaced = |(source, value): &&(Mark, Mark)| !current.secrets.contains(&(*source, *value));
        let lists: [(&str, BTreeSet<Mark>); 4] = [
            (
                "added resources stay until `rollback --prune`",
                with_sign('-')
                    .filter(|id| resource(id) && !self.request.prunes)
                    .collect_tree(),
            ),
            (
                "the effects of these commands, packages, accounts and data stay",
                lasting
                    .map(|(_, id)| *id)
                    .filter(|id| declared.contains(id))
                    .collect_tree(),
            ),
            (
                "pruned resources return without their data",
                with_sign('+').filter(|id| current.prunes.contains(id)).collect_tree(),
            ),
            (
                "secrets get their earlier values",
                earlier
                    .secrets
                    .iter()
                    .filter(is_replaced)
                    .map(|(source, _)| *source)
                    .collect_tree(),
            ),
        ];
        let lines = lists.into_iter().filter(|(_, ids)| !ids.is_empty()).map(|(text, ids)| {
            let names: BTreeSet<&str> = ids
                .iter()
                .filter_map(|id| Some(tables.names.get(id)?.as_str()))
                .collect_tree();
            format!("{text}: {}", Vec::from_iter(names).join(", "))
        });
        lines.collect()
    }
}

/// Returns the earlier record of a host, or the reason why the host keeps its bundle.
fn check_return<'r>(
    current: &Record,
    earlier: Option<&'r Record>,
    approvers: Option<Mark>,
) -> Result<&'r Record, String> {
    let Some(earlier) = earlier.filter(|earlier| earlier.id == current.id && !earlier.is_unfinished) else {
        return Err(NEW_KEY.to_owned());
    };
    if !earlier.can_return && earlier.bundle.digest != current.bundle.digest {
        return Err(format!(
            "the bundle stays, because the earlier one has the agent of mesos-iac 0.1.2; {CHECKOUT_HINT}"
        ));
    }
    let mut roles = earlier.fingerprint.controlled.iter();
    if let Some((role, _)) = roles.find(|(role, content)| current.fingerprint.controlled.get(*role) != Some(content)) {
        return Err(format!(
            "the bundle stays, because {} needs `apply`; {CHECKOUT_HINT}",
            short_role_name(role)
        ));
    }
    match approvers.is_none_or(|rules| earlier.bundle.review.is_some_and(|(_, sealed_for)| sealed_for == rules)) {
        true => Ok(earlier),
        false => Err(format!(
            "the bundle stays, because the approvers cannot read the earlier one; {CHECKOUT_HINT}"
        )),
    }
}
