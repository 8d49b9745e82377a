//! Shows what a rollout changes, prunes and leaves, and makes the last refusals.

use super::drafts::Definition;
use super::inquiries::Obstacles;
use super::manifest::{Manifest, Outline, Target};
use super::pruning::must_prune;
use super::recipients::Sighting;
use super::release::Past;
use super::rollout::{Opening, Rollout};
use super::standing::Phase;
use super::states::State;
use super::waves::forecast;
use super::windows::note_pauses_and_windows;
use super::{Event, Frontend, Publisher, group};
use crate::collect::CollectTree as _;
use crate::pull::format::{Course, Head, Mark, Progress, Release, Report, Schedule};
use crate::pull::now;
use crate::words::{HostName, join_list};
use std::collections::{BTreeMap, BTreeSet};

const MAX_FORECAST_WAVES: usize = 50;

/// Returns the hosts and pools that the rollout changes, and those that it would change with approvals.
fn changed_owners<'m>(
    manifest: &'m Manifest,
    rollout: &Rollout,
    unapproved: &'m BTreeSet<HostName>,
) -> Vec<&'m HostName> {
    let placed = rollout.select(|node| node.place > 0);
    let mut owners: Vec<&HostName> = placed.iter().map(|host| manifest.targets[*host].owner()).collect();
    let pools = manifest
        .outline
        .topology
        .iter()
        .flat_map(|topology| topology.pools.keys());
    owners.extend(pools.filter(|name| {
        let record = manifest
            .records
            .get(*name)
            .filter(|record| record.standing.phase == Phase::Rolling);
        record.is_some_and(|record| record.proven.is_none_or(|proven| proven.digest != record.bundle.digest))
    }));
    owners.extend(unapproved.iter().filter(|name| manifest.state(name).is_held()));
    let mut seen = BTreeSet::new();
    owners.retain(|name| seen.insert(*name));
    owners
}

impl<F: Frontend> Publisher<'_, F> {
    pub(super) fn show_changes(
        &mut self,
        manifest: &Manifest,
        rollout: &Rollout,
        unapproved: &BTreeSet<HostName>,
        course: &Course,
    ) {
        self.summary.changed = rollout.select(|node| node.place > 0).len();
        if !course.is_rollback {
            self.show_releases(manifest, rollout);
        }
        let repeating = manifest
            .targets
            .iter()
            .filter(|target| manifest.rows.get(&target.key.row_id()).is_some_and(|row| row.repeats));
        let repeating: BTreeSet<_> = repeating
            .map(Target::owner)
            .filter(|name| {
                let staged = manifest.staged.get(*name).filter(|_| unapproved.contains(*name));
                staged.is_none_or(|it| it.bundle.digest == manifest.records[*name].bundle.digest)
            })
            .collect_tree();
        let (mut changes, mut prunes) = (
            BTreeMap::<Mark, Vec<HostName>>::new(),
            BTreeMap::<_, Vec<HostName>>::new(),
        );
        let mut keepers = Vec::new();
        for name in changed_owners(manifest, rollout, unapproved) {
            let staged = manifest.staged.get(name).filter(|_| unapproved.contains(name));
            let Some(record) = staged.or_else(|| manifest.records.get(name)) else {
                continue;
            };
            if !record.prunes.is_empty() {
                prunes.entry(&record.prunes).or_default().push(name.clone());
            }
            let only_prunes = staged.is_some_and(|it| it.bundle.digest == manifest.records[name].bundle.digest);
            if !repeating.contains(name) && !only_prunes {
                changes.entry(record.change).or_default().push(name.clone());
                keepers.extend((!record.dropped.is_subset(&record.prunes)).then(|| name.clone()));
            }
        }
        for (change, hosts) in changes {
            let mut resources = manifest.tables.changes.get(&change).cloned().unwrap_or_default();
            resources.sort();
            self.frontend.notify(Event::Change { hosts, resources });
        }
        for (orphans, hosts) in prunes {
            let mut resources: Vec<_> = orphans
                .iter()
                .filter_map(|orphan| manifest.tables.names.get(orphan).cloned())
                .collect();
            resources.sort();
            self.frontend.notify(Event::Pruning { hosts, resources });
        }
        let rebooting = rollout
            .select(|node| node.place > 0)
            .into_iter()
            .filter(|host| manifest.targets[*host].reboots);
        self.note(
            rollout.names(&rebooting.collect::<Vec<_>>()),
            "a due reboot takes place",
        );
        if !course.is_rollback {
            self.note(
                keepers,
                "removed resources lose their access, and stay on the hosts until `publish --prune`",
            );
        }
    }

    /// Names the old and the new release of the changed hosts. A plain step to the next release needs that only in a plan.
    fn show_releases(&mut self, manifest: &Manifest, rollout: &Rollout) {
        let placed = (manifest.targets.iter().zip(&rollout.nodes)).filter(|(_, node)| node.place > 0);
        let steps = group(placed.filter_map(|(target, node)| {
            let row = manifest.rows.get(&target.key.row_id())?;
            let (old, new) = (
                row.release_of(node.report.as_ref()?.bundle?)?,
                row.release_of(row.bundle)?,
            );
            (old != new).then_some(((old, new), &target.name))
        }));
        if !self.request.is_plan && !manifest.outline.continues && steps.keys().all(|(old, new)| old + 1 == *new) {
            return;
        }

        for ((old, new), hosts) in steps {
            let (old, new) = (manifest.describe(old), manifest.describe(new));
            self.frontend.notify(Event::Replacing { hosts, old, new });
        }
    }

    /// Names the hosts and pools outside of the stage that have an unfinished release.
    pub(super) fn show_interrupted(&mut self, last: &Manifest, manifest: &Manifest) {
        self.note_each(manifest.records.iter().filter_map(|(name, record)| {
            let old = last.predecessor(name, record);
            let was_due = old.is_some_and(|old| old.standing.phase != Phase::Withheld);
            let staged = manifest.staged.get(name).filter(|staged| !staged.prunes.is_empty());
            let postpones_pruning =
                record.prunes.is_empty() && staged.is_some() && old.is_some_and(|old| !old.prunes.is_empty());

            let text = match record.standing.phase {
                Phase::Suspended => "stays due; `promote --continue` continues it after this stage",
                Phase::Withheld if was_due => "is unfinished, and goes no further",
                Phase::Complete if postpones_pruning => "is unfinished; its pruning waits for `promote`",
                _ => return None,
            };
            Some((format!("release {} {text}", record.standing.release), name))
        }));
    }

    /// Names the pushed changes that the release undoes.
    pub(super) fn show_replaced_pushes(&mut self, sightings: &[Sighting], pushes: &BTreeMap<HostName, String>) {
        self.note_each(sightings.iter().filter_map(|(target, report)| {
            let Progress::Pushed(push) = &report.as_ref()?.progress else {
                return None;
            };
            let text = format!(
                "the release undoes the push of {}: {}",
                push.author,
                join_list(&push.resources)
            );
            (pushes.get(&target.name) == Some(&push.id)).then_some((text, &target.name))
        }));
    }

    /// Names the waiting release that a hotfix replaces, and the hosts with a commit that the release lacks.
    pub(super) fn show_lacking_commits(&mut self, past: &Past, manifest: &Manifest) {
        if past.has_waiting_release() && manifest.outline.lacks_commit_of(past.number()) {
            let waiting = (past.last.staged.keys()).filter(|name| past.last.state(name) != State::Ahead);
            let message = format!("release {} no longer waits for `promote`", past.number());
            self.note(waiting.cloned().collect(), &message);
        }

        self.note_each(
            manifest
                .waiting()
                .filter(|(_, state)| *state == State::Ahead)
                .map(|(name, _)| {
                    let kept = manifest.describe(manifest.records[name].standing.release);
                    (
                        format!("{kept} stays; before `promote`, publish a commit that contains it"),
                        name,
                    )
                }),
        );
    }

    /// Announces a rollout with `event`, after the earlier releases that it brings.
    pub(super) fn show_start(&mut self, manifest: &Manifest, event: Event) {
        let placed = manifest
            .rows
            .values()
            .filter(|row| manifest.outline.continues && row.is_in_rollout());
        let releases: BTreeSet<u64> = placed.filter_map(|row| row.release_of(row.bundle)).collect_tree();
        if releases.iter().any(|number| *number != self.summary.release) {
            self.summary.due_releases.clone_from(&releases);
            self.frontend.notify(Event::DueReleasesContinued { releases });
        }
        self.frontend.notify(event);
    }

    pub(super) fn show_not_undone(
        &mut self,
        manifest: &Manifest,
        rollout: &Rollout,
        unapproved: &BTreeSet<HostName>,
        effects: &BTreeMap<HostName, Vec<String>>,
    ) {
        let later = manifest.staged.keys().filter(|name| !unapproved.contains(*name));
        let hosts = changed_owners(manifest, rollout, unapproved).into_iter().chain(later);
        let pairs = hosts.flat_map(|name| {
            effects
                .get(name)
                .into_iter()
                .flatten()
                .map(move |it| (it.clone(), name))
        });
        for (reason, hosts) in group(pairs) {
            self.frontend.notify(Event::NotUndone { hosts, reason });
        }
    }

    /// Names the hosts and pools whose windows change. That does not wait for a stage or an approval.
    pub(super) fn show_new_windows(&mut self, past: &Past, manifest: &Manifest, course: &Course) {
        let Some(earlier) = past.release() else { return };
        let describe = |course: &Course, own: &[usize]| -> Vec<String> {
            let windows = own.iter().filter_map(|index| course.windows.get(*index));
            let kind = |is_for_reboots| if is_for_reboots { "reboots" } else { "changes" };
            windows
                .map(|it| format!("`{}` for {}", it.text, kind(it.is_for_reboots)))
                .collect()
        };
        self.note_each(manifest.records.iter().filter_map(|(name, record)| {
            let (old, new) = (past.last.records.get(name)?, describe(course, &record.windows));
            let text = || match new.is_empty() {
                true => "all windows end, so changes and reboots can take place at any time".to_owned(),
                false => format!("the windows are now {}", new.join(", ")),
            };
            (describe(&earlier.course, &old.windows) != new).then(|| (text(), name))
        }));
    }

    /// Names the selected hosts and pools that cannot go back.
    pub(super) fn show_stranded(&mut self, outline: &Outline) {
        let selected = outline.stranded.iter().filter(|(name, _)| self.request.selects(name));
        for (reason, hosts) in group(selected.map(|(name, reason)| (reason.clone(), name))) {
            self.summary.stranded += hosts.len();
            self.frontend.notify(Event::NotUndone { hosts, reason });
        }
    }

    pub(super) fn warn(&mut self, message: impl Into<String>) {
        let message = message.into();
        self.frontend.notify(Event::Warning { message });
    }

    /// Gives each text one note, with all its hosts.
    fn note_each<'h>(&mut self, texts: impl Iterator<Item = (String, &'h HostName)>) {
        for (message, hosts) in group(texts) {
            self.frontend.notify(Event::Note { hosts, message });
        }
    }

    pub(super) fn note(&mut self, hosts: Vec<HostName>, message: &str) {
        if !hosts.is_empty() {
            self.frontend.notify(Event::Note {
                hosts,
                message: message.to_owned(),
            });
        }
    }

    /// Names the hosts that have left a reboot for their window.
    pub(super) fn report_due_reboots<'t>(
        &mut self,
        hosts: impl Iterator<Item = (&'t Target, Option<&'t Report>)>,
        manifest: &Manifest,
        release: &Release,
    ) {
        let mut lists = BTreeMap::<&[usize], Vec<HostName>>::new();
        let mut unpruned = Vec::new();
        for (target, report) in hosts.filter(|(_, report)| report.is_some_and(|report| report.awaits_reboot)) {
            if let Some(record) = manifest.records.get(target.owner()) {
                lists.entry(&record.windows).or_default().push(target.name.clone());
                unpruned.extend(
                    (self.request.judges(target.owner()) && must_prune(record, target, report))
                        .then(|| target.name.clone()),
                );
            }
        }
        self.summary.unpruned = unpruned.len();
        self.note(
            unpruned,
            "the orphans stay until the reboot, because other resources wait for it",
        );
        for (own, hosts) in lists {
            let schedule = Schedule::of_reboots(&release.course.windows, own);
            if !schedule.is_empty() {
                let closed = (!schedule.is_open(now())).then(|| format!("{}; ", schedule.describe_closed(now())));
                self.note(
                    hosts,
                    &format!(
                        "a reboot is due; {}`promote --continue` makes it within the windows",
                        closed.unwrap_or_default()
                    ),
                );
            }
        }
    }

    /// Makes the last refusals. A plan also shows the waves, and leaves no rollout.
    pub(super) fn review(
        &mut self,
        definition: Option<&Definition<'_>>,
        head: &Head,
        release: &Release,
        manifest: &Manifest,
        mut rollout: Rollout,
        mut obstacles: Obstacles,
    ) -> Result<Option<Rollout>, F::Error> {
        self.plan_peers(definition, &mut rollout, &mut obstacles)?;
        note_pauses_and_windows(head, release, manifest, &mut rollout);
        if !self.request.is_plan {
            obstacles.check()?;
            return Ok(Some(rollout));
        }
        let closed = rollout.select(|node| node.place > rollout.open && node.opening != Opening::Open);
        let closed = closed.into_iter().map(|host| &manifest.targets[host]);
        self.note_each(closed.map(|target| (manifest.describe_window(target, release), &target.name)));
        let (waves, remark) = forecast(rollout, MAX_FORECAST_WAVES);
        for (hosts, wave) in waves.into_iter().zip(1..) {
            self.frontend.notify(Event::WavePlanned { wave, hosts });
        }
        if let Some(message) = remark {
            self.warn(message);
        }
        obstacles.check()?;
        Ok(None)
    }
}
