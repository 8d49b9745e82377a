//! Makes a new release from earlier bundles, and lists the effects that stay.

use super::decisions::changed_secrets;
use super::launch::Launch;
use super::manifest::{Manifest, Outline, Record, Tables, open_or_default};
use super::recipients::Recipient;
use super::records::compare;
use super::release::Past;
use super::standing::{Phase, TakenBack};
use super::states::State;
use super::{Event, Frontend, Publisher, Refusal, group, refuse};
use crate::collect::CollectTree as _;
use crate::model::{Cluster, short_role_name};
use crate::pull::format::{Digest, EarlierRelease, Mark, names};
use crate::pull::reader::approvals::Coverage;
use crate::pull::store::{if_intact, in_parallel};
use crate::words::{HostName, visible};
use std::collections::{BTreeMap, BTreeSet};

const NEW_KEY: &str = "the earlier release has no bundle for this key, so the bundle stays until `publish`";
const CHECKOUT_HINT: &str = "check out the commit of that release, and run `publish`";

/// The earlier record of each host or pool that a rollback concerns, if it has one.
type Goals<'p> = BTreeMap<&'p HostName, Option<Record>>;

fn lost(number: u64) -> Refusal {
    Refusal::new(
        format!("cannot go back to release {number}: the store has lost a part of it"),
        CHECKOUT_HINT,
    )
}

impl Manifest {
    /// Extends the rollback of a stage to the hosts that have waited for one of the `undone` releases.
    fn take_back_staged(&mut self, withdrawn: &[HostName], undone: &BTreeSet<u64>, rollback: u64) {
        for name in withdrawn {
            let staged = self.staged.get(name).filter(|it| undone.contains(&it.standing.changed));
            if let Some((staged, record)) = staged.zip(self.records.get_mut(name)) {
                (record.standing.taken_back).insert(0, TakenBack::new(rollback, staged, &record.fingerprint));
            }
        }
    }
}

impl<F: Frontend> Publisher<'_, F> {
    /// Gives the hosts what they had after the release with this number, or else undoes their latest release.
    pub(crate) fn roll_back(&mut self, cluster: &Cluster, number: Option<u64>) -> Result<(), F::Error> {
        let mut past = self.read_past()?;
        let recipients = self.stored_recipients(&past)?;
        let mut manifest = Manifest {
            tables: past.last.tables.clone(),
            origins: past.last.origins.clone(),
            ..Manifest::default()
        };
        let mut goals = match number {
            Some(number) => self.find_state_after(&past, number, &mut manifest)?,
            None => self.find_previous_records(&past),
        };
        // The next `promote` is meant for the release that waits, so it must take no further host back.
        if past.has_waiting_release() {
            goals.retain(|name, _| {
                self.request.selects(name) || past.last.records[*name].standing.phase == Phase::Withheld
            });
        }
        let returning = self.add_records(&past, &recipients, goals, &mut manifest)?;
        self.show_stranded(&manifest.outline);

        let has_other_bundle =
            |name: &&HostName| manifest.records[*name].bundle.digest != past.last.records[*name].bundle.digest;
        let is_published = |name: &HostName| {
            past.last
                .wanted(name)
                .is_some_and(|it| it.bundle.digest == manifest.records[name].bundle.digest)
        };
        let changed: Vec<&HostName> = returning.iter().filter(has_other_bundle).collect();
        let withdrawn: Vec<HostName> = manifest
            .records
            .keys()
            .filter(|name| past.last.staged.contains_key(*name) && !is_published(name))
            .cloned()
            .collect();
        let is_same = past.release().is_some_and(|it| it.course.is_rollback)
            && manifest.records.len() == past.last.records.len()
            && manifest.records.keys().all(is_published);

        let is_unfinished = |name| {
            past.last.records[name].standing.phase != Phase::Complete
                || is_same && (!past.was_complete() || past.last.state(name).is_held())
        };
        let has_work = |name: &&HostName| has_other_bundle(name) || self.request.replaces_pushes;
        let selected: Vec<&HostName> = returning
            .iter()
            .filter(|name| self.request.selects(name) && (has_work(name) || is_unfinished(*name)))
            .collect();
        // The release that waits must go even if no host of its stage can go back.
        let has_stranded = manifest.outline.stranded.keys().any(|name| self.request.selects(name));
        let withdraws = (number.is_some() || has_stranded) && !withdrawn.is_empty() && self.request.stage.is_none();
        if selected.is_empty() && !withdraws {
            return Err(self.refuse_without_change(&past, number, has_stranded).into());
        }

        self.require_objects(&manifest, &changed)?;
        let kept = withdrawn
            .iter()
            .map(|name| manifest.records[name].standing.release)
            .max();
        let numbers = self.show_goals(&manifest, &selected, number.or(kept.filter(|_| selected.is_empty())));
        self.note(
            withdrawn.clone(),
            &format!("release {} no longer waits for `promote`", past.number()),
        );

        manifest.outline.topology = self.read_outline(&past, &manifest, numbers.last())?.topology;
        let sightings = self.find_targets(&recipients, &past)?;
        let definition = self.read_definition_for_peers(cluster, &manifest)?;
        if is_same && self.can_resume(&past, &sightings) {
            return self.resume(definition.as_ref(), past, sightings);
        }
        self.refuse_freeze(&past)?;
        if is_same {
            self.keep_rules(&past)?;
        }

        let keeps_stages = is_same && self.find_unselected(&past).is_empty();
        manifest.outline.outside = self.select_outside(&recipients, keeps_stages.then_some(&past.last));
        manifest.outline.outside.extend(
            manifest
                .records
                .keys()
                .filter(|name| !returning.contains(*name))
                .cloned(),
        );
        let effects = |name: &HostName| {
            Self::list_lasting_effects(&past.last.records[name], &manifest.records[name], &manifest.tables)
        };
        let undone: BTreeSet<u64> = (changed.iter())
            .map(|it| past.last.records[*it].standing.changed)
            .collect_tree();
        let not_undone = changed
            .into_iter()
            .map(|name| (name.clone(), effects(name)))
            .collect_tree();

        let mut launch = self.prepare_launch(&past, manifest, &numbers, is_same);
        past.last.take_back_staged(&withdrawn, &undone, launch.number);
        launch.not_undone = not_undone;
        launch.returning = returning;
        self.launch(definition.as_ref(), past, launch, sightings)
    }

    /// Returns the release that `rollback` without a number undoes.
    fn find_latest_change(&self, past: &Past) -> u64 {
        if past.has_waiting_release() && self.request.stage.is_none() {
            let changes = |(name, new): &(&HostName, &Record)| {
                past.last
                    .predecessor(name, new)
                    .is_some_and(|old| old.fingerprint != new.fingerprint)
            };
            let numbers = past
                .last
                .staged
                .iter()
                .filter(changes)
                .map(|(_, staged)| staged.standing.changed);
            return numbers.max().unwrap_or_else(|| past.number());
        }

        let selected = past
            .last
            .records
            .iter()
            .filter(|(name, _)| self.request.selects(name))
            .map(|(_, record)| &record.standing);
        let reached = selected.filter(|it| it.phase != Phase::Withheld || it.previous().or(it.undone()).is_some());
        reached.map(|it| it.changed).max().unwrap_or(0)
    }

    fn find_previous_records<'p>(&self, past: &'p Past) -> Goals<'p> {
        let latest = self.find_latest_change(past);
        let is_open = |(name, record): (&HostName, &Record)| {
            let is_rolling = record.standing.phase == Phase::Rolling && record.standing.undone().is_some();
            self.request.selects(name) && (is_rolling || past.last.staged.contains_key(name))
        };
        let continues = past.release().is_some_and(|it| it.course.is_rollback) && past.last.records.iter().any(is_open);

        let goals = past.last.records.iter().filter_map(|(name, record)| {
            let standing = &record.standing;
            let is_concerned = standing.changed == latest || standing.phase == Phase::Withheld;
            let goal = match past.last.staged.get(name) {
                Some(staged) if continues => Some(staged.clone()),
                _ if standing.undone().is_some() && (is_concerned || continues) => Some(record.clone()),
                _ if continues && past.last.state(name) != State::Stranded || !is_concerned => return None,
                _ => standing.previous().map(|previous| previous.restore(record)),
            };
            Some((name, goal))
        });
        goals.collect_tree()
    }

    fn find_state_after<'p>(
        &self,
        past: &'p Past,
        number: u64,
        manifest: &mut Manifest,
    ) -> Result<Goals<'p>, F::Error> {
        let release = self.find_in_log(number)?.filter(|_| number < past.number());
        let loaded = release.as_ref().map(|release| self.load_earlier(number, release, None));
        let mut earlier = loaded.transpose()?.flatten();

        let mut goals = Goals::new();
        for (name, record) in &past.last.records {
            let standing = &record.standing;
            let is_unchanged = standing
                .undone()
                .and_then(|it| it.undone_by)
                .unwrap_or(standing.changed)
                <= number;
            let previous = standing.previous().filter(|it| {
                it.release == number
                    || earlier.is_none() && release.is_some() && (it.release..standing.changed).contains(&number)
            });
            let goal = match (previous, &mut earlier) {
                _ if is_unchanged && standing.changed > 0 && standing.phase != Phase::Withheld => continue,
                (Some(previous), _) => Some(previous.restore(record)),
                (_, Some(earlier)) => earlier.records.remove(name).and_then(|old| match old.standing.phase {
                    Phase::Withheld => Some(old.standing.previous()?.restore(&old)),
                    _ => Some(old),
                }),
                _ if standing.release == number && standing.undone().is_some() => Some(record.clone()),
                _ if !self.request.selects(name) => continue,
                _ if release.is_some() => return Err(lost(number).into()),
                _ => {
                    let message = format!(
                        "cannot go back to release {number}: the store has no complete release with this number and the current publish key"
                    );
                    return refuse(message, "`history --from store` shows the numbers");
                }
            };
            goals.insert(name, goal);
        }

        if let Some(earlier) = earlier {
            manifest.tables.extend(earlier.tables);
            manifest.origins.extend(earlier.origins);
        }
        Ok(goals)
    }

    /// Gives each recipient its goal, or else its current record. Returns those that have their goal.
    fn add_records(
        &self,
        past: &Past,
        recipients: &[Recipient],
        mut goals: Goals<'_>,
        manifest: &mut Manifest,
    ) -> Result<BTreeSet<HostName>, F::Error> {
        let (coverage, mut returning) = (self.reader.coverage()?, BTreeSet::new());
        for (name, current) in recipients
            .iter()
            .filter_map(|it| past.last.records.get_key_value(&it.name))
        {
            let record = match goals
                .remove(name)
                .map(|goal| check_return(name, current, goal, &coverage))
            {
                Some(Ok(goal)) => {
                    returning.insert(name.clone());
                    Record {
                        windows: current.windows.clone(),
                        ..goal
                    }
                }
                result => {
                    manifest
                        .outline
                        .stranded
                        .extend(result.and_then(Result::err).map(|reason| (name.clone(), reason)));
                    current.clone()
                }
            };
            manifest.records.insert(name.clone(), record);
        }

        let reenrolled = self.find_reenrolled(past, recipients)?.into_iter();
        manifest
            .outline
            .stranded
            .extend(reenrolled.map(|name| (name, NEW_KEY.to_owned())));
        Ok(returning)
    }

    fn refuse_without_change(&self, past: &Past, number: Option<u64>, has_stranded: bool) -> Refusal {
        let latest = self.find_latest_change(past);
        let changed = || {
            past.last
                .records
                .values()
                .map(|record| &record.standing)
                .filter(|it| it.changed == latest)
        };
        let message = match number {
            Some(number) => format!("cannot go back to release {number}: that changes none of the selected hosts"),
            None if changed().any(|it| it.undone().is_some()) => format!(
                "cannot go further back: {} is undone already",
                past.last.describe(latest)
            ),
            None if has_stranded => {
                return Refusal::new(
                    "cannot go back: the selected hosts must keep their bundles",
                    CHECKOUT_HINT,
                );
            }
            None if latest > 0 && changed().next().is_none() => {
                format!("cannot go back: {} has changed no host yet", past.last.describe(latest))
            }
            None => "cannot go back: the store knows no earlier complete release for the selected hosts".to_owned(),
        };
        Refusal::new(
            visible(&message),
            "select hosts with `--to`, or name a release from `history --from store`",
        )
    }

    fn require_objects(&self, manifest: &Manifest, changed: &[&HostName]) -> Result<(), F::Error> {
        let mut objects = BTreeMap::<Digest, u64>::new();
        for Record { bundle, standing, .. } in changed.iter().map(|name| &manifest.records[*name]) {
            let shared = manifest.tables.objects.get(&bundle.objects).into_iter().flatten();
            objects.extend(shared.chain([&bundle.digest]).map(|digest| (*digest, standing.release)));
        }

        let missing = in_parallel(&Vec::from_iter(objects), |(digest, number)| {
            self.reader
                .store
                .stat(&names::object(*digest))
                .map(|entry| entry.is_none().then_some(*number))
        })?;
        missing
            .into_iter()
            .flatten()
            .next()
            .map_or(Ok(()), |number| Err(lost(number).into()))
    }

    /// Names the release to which each host goes back, and returns these numbers in their order.
    fn show_goals(&mut self, manifest: &Manifest, selected: &[&HostName], number: Option<u64>) -> Vec<u64> {
        let goal = |name| Some(manifest.records[name].standing.release).filter(|own| *own > 0);
        let lists = group(selected.iter().map(|&name| (goal(name).or(number).unwrap_or(0), name)));
        let numbers = lists
            .keys()
            .copied()
            .chain(number.filter(|_| lists.is_empty()))
            .collect();
        for (release, hosts) in lists {
            let commit = manifest.origins.get(&release).and_then(|origin| origin.commit.clone());
            self.frontend.notify(Event::GoingBack { release, commit, hosts });
        }
        numbers
    }

    /// Returns the rules of rolling updates of an earlier release, because the undone one may have loosened them.
    pub(super) fn read_outline(
        &self,
        past: &Past,
        manifest: &Manifest,
        number: Option<&u64>,
    ) -> Result<Outline, F::Error> {
        let digest = number.and_then(|number| manifest.origins.get(number)?.outline);
        let mut outline: Outline =
            if_intact(open_or_default(self.reader, &self.read_keys, digest))?.unwrap_or_default();
        let Some(current) = &past.last.outline.topology else {
            return refuse(
                "cannot go back: an earlier mesos-iac has written the release",
                CHECKOUT_HINT,
            );
        };

        outline.topology.take_if(|topology| !topology.is_valid());
        outline
            .topology
            .get_or_insert_with(|| current.clone())
            .pools
            .clone_from(&current.pools);
        Ok(outline)
    }

    fn prepare_launch(&self, past: &Past, manifest: Manifest, numbers: &[u64], is_same: bool) -> Launch {
        let mut origin = self.frontend.origin();
        let list: Vec<_> = numbers.iter().map(u64::to_string).collect();
        let reason = origin.note.map(|note| format!(": {note}")).unwrap_or_default();
        origin.note = Some(format!("back to release {:.200}{reason}", list.join(" or ")));
        origin.commit = None;

        let mut launch = Launch::new(past, manifest, origin, is_same);
        launch.course.is_rollback = true;
        // Agents read only the number, which dates the logins in the bundles.
        let (index, manifest) = (Digest::of(b""), Digest::of(b""));
        launch.course.previous = numbers.first().map(|&number| EarlierRelease {
            number,
            index,
            manifest,
        });
        launch
    }

    /// Describes the effects of `current` that stay after a return to `earlier`.
    fn list_lasting_effects(current: &Record, earlier: &Record, tables: &Tables) -> Vec<String> {
        let parts = compare(Some(&current.fingerprint), &earlier.fingerprint);
        let with_sign = |wanted: char| {
            parts
                .iter()
                .filter(move |(_, sign)| **sign == wanted)
                .map(|(id, _)| *id)
        };
        let declared: BTreeSet<Mark> = current.fingerprint.parts.iter().map(|(id, _)| *id).collect_tree();
        let lasting = parts
            .keys()
            .flat_map(|id| tables.lasting.range((*id, 0)..=(*id, Mark::MAX)));
        let lists: [(&str, BTreeSet<Mark>); 3] = [
            (
                "the effects of these commands, packages, accounts and data stay",
                lasting
                    .map(|(_, id)| *id)
                    .filter(|id| declared.contains(id) && !(tables.is_access(*id) && parts.get(id) == Some(&'~')))
                    .collect_tree(),
            ),
            (
                "pruned resources return without their data",
                with_sign('+').filter(|id| current.prunes.contains(id)).collect_tree(),
            ),
            ("secrets get their earlier values", changed_secrets(current, earlier)),
        ];
        let filled = lists.into_iter().filter(|(_, ids)| !ids.is_empty());
        filled
            .map(|(text, ids)| format!("{text}: {}", tables.list(ids)))
            .collect()
    }
}

/// Returns the earlier record of a host, or the reason why the host keeps its bundle.
fn check_return(
    name: &HostName,
    current: &Record,
    earlier: Option<Record>,
    coverage: &Coverage,
) -> Result<Record, String> {
    let Some(earlier) = earlier.filter(|earlier| earlier.id == current.id) else {
        return Err(NEW_KEY.to_owned());
    };
    let mut roles = earlier.fingerprint.controlled.iter();
    if let Some((role, _)) = roles.find(|(role, content)| current.fingerprint.controlled.get(*role) != Some(content)) {
        return Err(format!(
            "the bundle stays, because {} needs `apply`; {CHECKOUT_HINT}",
            short_role_name(role)
        ));
    }
    match coverage.rules_of(name).is_none()
        || earlier
            .bundle
            .review
            .is_some_and(|(_, sealed_for)| coverage.can_read(sealed_for))
    {
        true => Ok(earlier),
        false => Err(format!(
            "the bundle stays, because the approvers cannot read the earlier one; {CHECKOUT_HINT}"
        )),
    }
}
