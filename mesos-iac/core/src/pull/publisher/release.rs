//! Compares the definition with the last release and the reports, and makes the next release if one is needed.

use super::drafts::Definition;
use super::driver::Stored;
use super::inquiries::Obstacles;
use super::launch::{Launch, build_rollout};
use super::manifest::{Manifest, Root, Rules, Target};
use super::pruning::{must_prune, reported_orphans};
use super::recipients::{Recipient, Sighting};
use super::standing::Phase;
use super::states::State;
use super::survey::Survey;
use super::{Event, Frontend, Publisher, Refusal, refuse, timed};
use crate::collect::CollectTree as _;
use crate::model::Cluster;
use crate::pull::format::{HEAD_LIFETIME, Index, Progress, Release, Report, Row, Schedule, Window};
use crate::pull::now;
use crate::pull::reader::{CurrentHead, amend_head};
use crate::pull::site::Removal;
use crate::pull::store::if_intact;
use crate::words::{HostName, visible};
use std::collections::{BTreeMap, BTreeSet};

/// The state of the store before a command.
pub(super) struct Past {
    pub(super) current: CurrentHead,
    /// The manifest of the release, which is empty if there is none or it is damaged.
    pub(super) last: Manifest,
    pub(super) parts: Option<(Root, Index)>,
    pub(super) removed: BTreeSet<Removal>,
}

impl Past {
    pub(super) const fn release(&self) -> Option<&Release> {
        self.current.head.release.as_ref()
    }

    pub(super) fn was_complete(&self) -> bool {
        self.release().is_some_and(|release| release.is_complete)
    }

    /// Returns the hosts and members that the latest rollout changes.
    pub(super) fn placed(&self) -> impl Iterator<Item = &Target> {
        self.last
            .targets
            .iter()
            .filter(|target| self.last.rows.get(&target.key.row_id()).is_some_and(Row::is_in_rollout))
    }

    /// Returns the hosts and pools of an unfinished rollout that has halted, or that needs its soak or gate.
    pub(super) fn find_unresumable_owners(&self) -> BTreeSet<&HostName> {
        let is_watched = self.parts.iter().any(|(root, _)| root.checkpoint.rules.watches_waves());
        let is_stopped = !self.was_complete() && (self.is_halted() || is_watched);
        self.placed().filter(|_| is_stopped).map(Target::owner).collect_tree()
    }

    pub(super) fn is_halted(&self) -> bool {
        self.release().is_some_and(|release| release.halted.is_some())
    }

    pub(super) fn has_waiting_release(&self) -> bool {
        !self.last.staged.is_empty() && self.release().is_some_and(|release| !release.course.is_rollback)
    }

    fn has_windows(&self, windows: &[Window]) -> bool {
        let published = self.release().into_iter().flat_map(|release| &release.course.windows);
        let identity = |window: &Window| (window.text.clone(), window.is_for_reboots);
        published.map(identity).eq(windows.iter().map(identity))
    }

    pub(super) const fn number(&self) -> u64 {
        self.current.head.version.release
    }
}

impl<F: Frontend> Publisher<'_, F> {
    /// Publishes the definition, or continues its rollout. The result is in `summary`.
    pub(crate) fn publish(&mut self, cluster: &Cluster) -> Result<(), F::Error> {
        let mut survey = self.survey(cluster)?;
        let past = self.read_past()?;
        let mut recipients = self.defined_recipients(&survey);
        let mut windows: Vec<_> = cluster
            .windows
            .iter()
            .map(|window| Window::new(window, now()))
            .collect();
        let undefined = self.add_newer_hosts(&mut recipients, &mut windows, &past);
        self.check_recipients(&recipients, &past)?;
        let (has_same_windows, mut sightings) = (past.has_windows(&windows), None);
        if let Some((definition, inputs)) = past
            .last
            .outline
            .survey
            .filter(|_| past.was_complete() && has_same_windows)
            && survey.digest == Some(definition)
            && self.read_inputs(&mut survey)?.digest == inputs
        {
            let found = self.find_targets(&recipients, &past)?;
            if self.can_resume(&past, &found) && self.find_damaged_bundles(&past.last, &found)?.is_empty() {
                return self.resume(None, past, found);
            }
            sightings = Some(found);
        }
        let mut definition = self.read_definition(survey)?;
        let sightings = sightings.map_or_else(|| self.find_targets(&recipients, &past), Ok)?;
        let is_same =
            has_same_windows && recipients.len() == past.last.records.len() && is_published(&definition, &past.last);
        if is_same
            && self.can_resume(&past, &sightings)
            && self.find_damaged_bundles(&past.last, &sightings)?.is_empty()
        {
            return self.resume(Some(&definition), past, sightings);
        }
        self.refuse_freeze(&past)?;
        let takes_over = is_same && past.placed().any(|target| self.request.selects(target.owner()));
        if takes_over {
            self.keep_rules(&past)?;
        }
        // A staged release keeps its number when it goes on to further hosts.
        let is_staged = is_same
            && !past.last.outline.held.is_empty()
            && !past.is_halted()
            && self.find_unselected(&past).is_empty();
        let outside = self.select_outside(&recipients, is_staged.then_some(&past.last));
        let obstacles = self.check_controlled_roles(&definition, &past.last, &outside)?;
        if !self.request.is_plan {
            obstacles.check()?;
        }
        let written = self.reader.store.traffic().bytes_written;
        let (mut manifest, attachments) = self.make_records(&mut definition, &past, &sightings, &outside)?;
        manifest.outline.outside = outside;
        manifest.outline.undefined = undefined.keys().cloned().collect_tree();
        manifest.records.extend(undefined);
        let mut launch = Launch::new(
            &past,
            manifest,
            self.frontend.origin(),
            is_staged && self.summary.bundles == 0,
        );
        (launch.course.windows, launch.obstacles, launch.written) = (windows, obstacles, written);
        (launch.attachments, launch.is_promotion) = (Some(attachments), is_same);
        launch.narrows = takes_over
            && past
                .release()
                .is_some_and(|release| release.origin.command != "promote");
        self.launch(Some(&definition), past, launch, sightings)
    }

    pub(super) fn read_past(&mut self) -> Result<Past, F::Error> {
        let (reader, current) = (self.reader, self.reader.head()?);
        self.summary.release = current.head.version.release;
        let load = |release: &Release| {
            if_intact(timed(&mut self.summary.cpu.compare, || {
                Manifest::load(reader, &self.read_keys, release.manifest, release.index)
            }))
        };
        let loaded = current.head.release.as_ref().map(load).transpose()?;
        if matches!(loaded, Some(None)) {
            self.warn("the last release is damaged or sealed to a replaced read key, so all hosts get a new bundle");
        }
        let (last, parts) = loaded.flatten().unzip();
        let mut last = last.unwrap_or_default();
        if let Some(((root, _), release)) = parts.as_ref().zip(current.head.release.as_ref()) {
            let number = current.head.version.release;
            let before = if last.origins.is_empty() {
                self.replay_log(number, release)?
            } else {
                None
            };
            last.settle(number, release, root, before.as_ref());
        }
        let removed = reader.merge_removals(last.outline.removed.clone(), !self.request.is_plan)?;
        Ok(Past {
            current,
            last,
            parts,
            removed,
        })
    }

    fn defined_recipients(&self, survey: &Survey<'_>) -> Vec<Recipient> {
        let hosts = survey.compiler.cluster().hosts_and_pools().iter();
        let recipients = hosts.filter_map(|host| {
            Some(Recipient {
                name: host.name().clone(),
                key: match host.pool_limit {
                    Some(_) => self.reader.settings.pools.get(host.name())?.key,
                    None => survey.enrolled.get(host.name())?.key,
                },
                pool_limit: host.pool_limit,
            })
        });
        recipients.collect()
    }

    pub(super) fn refuse_freeze(&mut self, past: &Past) -> Result<(), Refusal> {
        let Some(freeze) = past.current.head.freeze_at(now()) else {
            return Ok(());
        };
        let message = visible(&format!("{} has frozen all hosts: {}", freeze.author, freeze.reason));
        if !self.request.is_plan && !self.request.overrides {
            return refuse(message, "run `unfreeze`, or add `--override`");
        }
        self.warn(message);
        Ok(())
    }

    /// Returns whether the rollout of the last release, as it stands, does all that the request asks of its bundles.
    pub(super) fn can_resume(&self, past: &Past, sightings: &[Sighting]) -> bool {
        let last = &past.last;
        let Some(release) = past.release().filter(|it| it.halted.is_none() && past.parts.is_some()) else {
            return false;
        };
        let is_settled = |target: &Target| {
            release.is_complete
                && !self.request.replaces_pushes
                && target.pool.is_none()
                && last.state(target.owner()) == State::Reached
        };
        let continues = self.request.only_continues() && release.is_complete;
        let is_selected = |name: &HostName| match last.records.get(name).map(|record| record.standing.phase) {
            Some(phase) if continues => phase != Phase::Withheld && last.state(name) != State::Stranded,
            _ => self.request.selects(name) && !last.state(name).is_held(),
        };
        let mut selected = sightings.iter().filter(|(target, _)| is_selected(target.owner()));
        let resumes_others = continues && last.outline.suspended_rules.is_some();
        // The history must have the person who overrides.
        let adds_override = self.request.overrides && !release.course.overrides && !release.is_complete;
        let adds_orphan = |(target, report): &Sighting| {
            let record = last
                .wanted(target.owner())
                .filter(|_| last.state(target.owner()) != State::Stranded);
            // A host reports an orphan only once it has the bundle without it.
            let is_behind = last.staged.contains_key(target.owner()) || !has_finished(last, target, report.as_ref());
            record.is_some_and(|it| {
                is_behind && !it.dropped.is_subset(&it.prunes)
                    || reported_orphans(target, report.as_ref()).any(|(id, _)| !it.prunes.contains(&id))
            })
        };
        let adds_orphans = self.request.prunes && sightings.iter().any(adds_orphan);
        // A host that has applied a halted bundle does not wait, but only a launch makes that bundle due again.
        let adds_withheld = last.records.iter().any(|(name, record)| {
            record.standing.phase == Phase::Withheld
                && !self.request.only_continues()
                && is_selected(name)
                && last.state(name) != State::Undefined
        });

        !adds_override
            && !adds_withheld
            && !adds_orphans
            && !resumes_others
            && !last.waiting().any(|(name, _)| self.request.selects(name))
            && self.find_unselected(past).is_empty()
            && !selected.any(|sighting| {
                self.needs_another_run(sighting, last, release)
                    || !is_settled(&sighting.0) && self.needs_new_place(sighting, last, release)
            })
    }

    /// Returns whether a host must prune or reboot, and the release does not make it.
    fn needs_another_run(&self, (target, report): &Sighting, last: &Manifest, release: &Release) -> bool {
        let (Some(record), report) = (last.records.get(target.owner()), report.as_ref()) else {
            return false;
        };
        let is_applied = result_of(last, target, report) == Some(&Progress::Applied);
        // Pruning may have waited for a reboot that a person has made since.
        let may_prune = self.request.prunes || is_applied && report.is_some_and(|report| !report.awaits_reboot);
        let has_due_reboot = is_applied && self.may_reboot(&release.course.windows, &record.windows, report);
        release.is_complete && (has_due_reboot || may_prune && must_prune(record, target, report))
    }

    /// Returns whether a host has left a reboot for a window that is open now.
    pub(super) fn may_reboot(&self, all: &[Window], own: &[usize], report: Option<&Report>) -> bool {
        let reboots = Schedule::of_reboots(all, own);
        let changes = Schedule::of_start(all, own, report.is_some_and(Report::knows_own_release));
        let is_due = |report: &Report| report.has_deferred_reboot || report.awaits_reboot && !reboots.is_empty();
        report.is_some_and(|report| is_due(report) && !report.is_silent(now()))
            && (self.request.overrides || reboots.is_open(now()) && changes.is_open(now()))
    }

    /// Returns whether the release, which has the right bundles, will never be applied on a host as it stands.
    fn needs_new_place(&self, (target, report): &Sighting, last: &Manifest, release: &Release) -> bool {
        let row = last.rows.get(&target.key.row_id());
        if self.request.replaces_pushes
            && let Some(push) = push_id(report.as_ref())
        {
            return release.is_complete || row.is_none_or(|row| row.replaces_push.as_ref() != Some(push));
        }
        let needs_override = |row: &Row| {
            self.request.overrides && !Schedule::of_changes(&release.course.windows, &row.windows).is_open(now())
        };
        release.is_complete
            && match result_of(last, target, report.as_ref()) {
                Some(progress) => matches!(progress, Progress::Failed(_) | Progress::Reverted(_)),
                None => row.is_none_or(|row| !(1..=release.open).contains(&row.place) || needs_override(row)),
            }
    }

    /// Keeps a complete release, or continues an unfinished one.
    pub(super) fn resume(
        &mut self,
        definition: Option<&Definition<'_>>,
        past: Past,
        sightings: Vec<Sighting>,
    ) -> Result<(), F::Error> {
        self.summary.held = past.last.waiting().count();
        if past.was_complete() {
            return self.keep_release(&past, &sightings);
        }
        self.refuse_freeze(&past)?;
        let Some((mut release, (root, index))) = past.current.head.release.clone().zip(past.parts) else {
            return Ok(());
        };
        let mut manifest = past.last;
        if let Some(definition) = definition.filter(|_| manifest.outline.topology.is_none()) {
            manifest.outline.topology = Some(definition.topology.clone());
        }
        let mut checkpoint = root.checkpoint.clone();
        checkpoint.rules = self.continue_rules(checkpoint.rules)?;
        release.course.overrides = self.request.overrides;
        let mut reports: BTreeMap<_, _> = sightings
            .into_iter()
            .map(|(target, report)| (target.key, report))
            .collect_tree();
        let reports = manifest
            .targets
            .iter()
            .map(|target| reports.remove(&target.key).flatten());
        let rollout = build_rollout(definition, &manifest, &release, checkpoint, reports, false);
        let number = self.summary.release;
        self.show_start(&manifest, Event::ReleaseContinued { release: number });
        self.show_changes(&manifest, &rollout, &BTreeSet::new(), &release.course);
        let stored = Stored {
            current: past.current,
            release,
            root,
            index,
            manifest,
        };
        match self.review(
            definition,
            &stored.current.head,
            &stored.release,
            &stored.manifest,
            rollout,
            Obstacles::default(),
        )? {
            Some(rollout) => self.take_over(definition, stored, rollout),
            None => Ok(()),
        }
    }

    /// Returns the options of the request, and for the others those with which the rollout has started.
    pub(super) fn continue_rules(&self, stored: Rules) -> Result<Rules, Refusal> {
        if stored.has_gate && !self.request.rules.has_gate && !self.request.is_plan {
            return refuse(
                format!(
                    "missing `--gate`, with which the rollout of release {} has started",
                    self.summary.release
                ),
                "give the command again; `--gate true` continues without a check",
            );
        }
        Ok(self.request.rules.clone().or(stored))
    }

    /// Keeps the options of an unfinished rollout of the same bundles. After a halt, keeps only its soak and its gate.
    pub(super) fn keep_rules(&mut self, past: &Past) -> Result<(), Refusal> {
        if let Some((release, (root, _))) = past.release().filter(|it| !it.is_complete).zip(past.parts.as_ref()) {
            let mut stored = root.checkpoint.rules.clone();
            if release.halted.is_some() {
                stored = Rules {
                    soak: stored.soak,
                    has_gate: stored.has_gate,
                    ..Rules::default()
                };
            }
            self.request.rules = self.continue_rules(stored)?;
        }
        Ok(())
    }

    fn keep_release(&mut self, past: &Past, sightings: &[Sighting]) -> Result<(), F::Error> {
        let last = &past.last;
        let behind = sightings.iter().filter(|(target, report)| {
            let may_lack = match last.state(target.owner()) {
                State::Behind => true,
                State::Unaffected if last.rows.get(&target.key.row_id()).is_some_and(|row| row.catches_up) => true,
                state => !state.is_held() && (target.pool.is_some() || self.request.replaces_pushes),
            };
            may_lack && result_of(last, target, report.as_ref()) != Some(&Progress::Applied)
        });
        let hosts: Vec<HostName> = behind.map(|(target, _)| target.name.clone()).collect();
        let judged: Vec<_> = sightings
            .iter()
            .filter(|(target, _)| self.request.judges(target.owner()))
            .collect();
        let reports = || judged.iter().map(|(target, report)| (target, report.as_ref()));
        self.report_unrepaired(
            reports().map(|(target, report)| (&target.name, report)),
            &self.request.rules.clone(),
        );
        if let Some(release) = past.release() {
            self.report_due_reboots(reports(), last, release);
        }
        if !hosts.is_empty() {
            self.frontend.notify(Event::HostsBehind {
                hosts,
                reason: "see `status --from store`".to_owned(),
            });
        }
        if !self.request.is_plan && past.current.head.expires < now() + HEAD_LIFETIME / 2 {
            amend_head(self.reader, &self.publish_key, |_| {})?;
        }
        self.summary.complete = true;
        Ok(())
    }
}

/// Returns whether the last release has all bundles of the definition.
fn is_published(definition: &Definition<'_>, last: &Manifest) -> bool {
    let mut enrolled = definition.drafts.iter().filter(|draft| draft.key.is_some());
    last.outline.stranded.is_empty()
        && enrolled.all(|draft| {
            let record = last.wanted(&draft.name);
            record.is_some_and(|record| record.fingerprint == draft.fingerprint && record.windows == draft.windows)
        })
}

/// Returns what has become of the bundle that `manifest` has for a host.
pub(super) fn result_of<'r>(manifest: &Manifest, target: &Target, report: Option<&'r Report>) -> Option<&'r Progress> {
    let bundle = manifest.records.get(target.owner())?.bundle.digest;
    report
        .filter(|report| report.bundle == Some(bundle))
        .map(|report| &report.progress)
}

/// Returns whether a host has applied its bundle, even if a push has changed the host since.
pub(super) fn has_finished(manifest: &Manifest, target: &Target, report: Option<&Report>) -> bool {
    let bundles = manifest
        .records
        .get(target.owner())
        .zip(report.and_then(Report::finished_bundle));
    bundles.is_some_and(|(record, finished)| record.bundle.digest == finished)
}

pub(super) fn push_id(report: Option<&Report>) -> Option<&String> {
    match &report?.progress {
        Progress::Pushed(push) => Some(&push.id),
        _ => None,
    }
}
