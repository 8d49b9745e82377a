//! Runs a rollout against the store: reads the reports that it asks for, and writes its decisions to the head.

use super::drafts::Definition;
use super::inquiries::Obstacles;
use super::manifest::{Manifest, Root, store_index};
use super::release::push_id;
use super::rollout::{Node, Rollout, Status, Step};
use super::windows::note_pauses_and_windows;
use super::{Event, Frontend, Publisher, Rules, abridge_names, group, timed};
use crate::model::Diff;
use crate::plan::{Plan, Planned, PlannedResource};
use crate::pull::format::{Head, Index, Progress, Release, Report};
use crate::pull::reader::reports::{Received, has_left};
use crate::pull::reader::{CurrentHead, MAX_CONFLICTS};
use crate::pull::site::SiteError;
use crate::pull::store::{StoreError, in_parallel};
use crate::words::{HostName, HumanDuration};
use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::time::Duration;

const NOTICE_INTERVAL: Duration = Duration::from_secs(30);
/// Number of different problems that follow one notice.
const MAX_WARNINGS: usize = 3;
const MAX_PUSHED_RESOURCES: usize = 20;
const MAX_MESSAGE_CHARACTERS: usize = 500;
/// Limit for the ID of a push, which a host chooses and which enters the index.
const MAX_ID_CHARACTERS: usize = 100;

/// A release in the store.
pub(super) struct Stored {
    pub(super) current: CurrentHead,
    pub(super) release: Release,
    pub(super) root: Root,
    pub(super) index: Index,
    pub(super) manifest: Manifest,
}

/// The messages about a long wait.
struct Notices {
    next: Duration,
    /// Hosts whose problem was shown.
    warned: BTreeSet<usize>,
}

/// Compares two releases, except for the offsets of their windows, which each write of the head renews.
fn is_same_rollout(one: Option<&Release>, other: Option<&Release>) -> bool {
    let without_windows = |release: &Release| {
        let mut release = release.clone();
        release.course.windows.clear();
        release
    };
    one.map(without_windows) == other.map(without_windows)
}

fn conflict() -> SiteError {
    StoreError::Conflict("the release".to_owned()).into()
}

/// Drops the parts of a report that a rollout does not need.
pub(super) fn condense(mut report: Report) -> Report {
    let cut = |text: &mut String, limit: usize| *text = text.chars().take(limit).collect();
    match &mut report.progress {
        Progress::Failed(reason) | Progress::Reverted(reason) => cut(reason, MAX_MESSAGE_CHARACTERS),
        Progress::Pushed(push) => {
            push.resources.truncate(MAX_PUSHED_RESOURCES);
            cut(&mut push.author, MAX_ID_CHARACTERS);
            cut(&mut push.id, MAX_ID_CHARACTERS);
        }
        Progress::Waiting | Progress::Running | Progress::Applied => {}
    }
    let pause = report
        .pause
        .iter_mut()
        .flat_map(|pause| [&mut pause.author, &mut pause.reason]);
    for text in pause
        .chain(&mut report.problem)
        .chain(&mut report.origin)
        .chain(report.failed_checks.values_mut())
        .chain([&mut report.arch, &mut report.system])
    {
        cut(text, MAX_MESSAGE_CHARACTERS);
    }
    let service = report.differing_service().map(|resource| PlannedResource {
        planned: Planned::WouldChange(Diff::new()),
        ..resource.clone()
    });
    let Plan {
        resources, mut orphans, ..
    } = report.plan.take().unwrap_or_default();
    let failed = resources
        .into_iter()
        .find(|resource| matches!(resource.planned, Planned::Failed(_)));
    let failed = failed.map(|resource| PlannedResource {
        planned: Planned::Failed(String::new()),
        ..resource
    });
    let resources: Vec<_> = failed.into_iter().chain(service).collect();
    orphans.iter_mut().for_each(|orphan| orphan.removal = Planned::NoChange);
    report.plan = (!resources.is_empty() || !orphans.is_empty()).then(|| Plan {
        resources,
        orphans,
        ..Plan::default()
    });
    report
}

pub(super) fn valid_report(received: Received<Report>) -> Option<Report> {
    match received {
        Received::Valid(_, report) => Some(condense(report)),
        Received::Missing | Received::Invalid(_) => None,
    }
}

impl Manifest {
    /// Copies the places of a rollout into the rows, and returns whether a row has changed.
    pub(super) fn update_rows(&mut self, rollout: &Rollout) -> bool {
        let mut has_changed = false;
        for (target, node) in self.targets.iter().zip(&rollout.nodes) {
            if let Some(row) = self.rows.get_mut(&target.key.row_id()) {
                let new = (
                    if row.is_in_rollout() { node.place } else { row.place },
                    node.is_watched(),
                );
                has_changed |= (row.place, row.is_watched) != new;
                (row.place, row.is_watched) = new;
            }
        }
        has_changed
    }
}

impl<F: Frontend> Publisher<'_, F> {
    /// Replaces the release of `current`, and returns it as written. A pause or a renewal in between is no conflict.
    pub(super) fn write_release(
        &self,
        current: &mut CurrentHead,
        mut release: Release,
        calls_roll: bool,
        amend: impl Fn(&mut Head),
    ) -> Result<Release, SiteError> {
        for _ in 0..MAX_CONFLICTS {
            let written = self.reader.write_head(current, &self.publish_key, |head| {
                if calls_roll {
                    release.roll_call = head.version.step;
                }
                head.release = Some(release.clone());
                amend(head);
            });
            let latest = match written {
                Err(SiteError::Store(StoreError::Conflict(_))) => self.reader.head()?,
                written => {
                    *current = written?;
                    return Ok(release);
                }
            };
            // The write may have succeeded although its answer was lost.
            let is_own = |own: Option<&Release>| is_same_rollout(latest.head.release.as_ref(), own);
            if !is_own(current.head.release.as_ref()) && !is_own(Some(&release))
                || latest.head.freeze.is_some() && latest.head.freeze != current.head.freeze
            {
                break;
            }
            *current = latest;
        }
        Err(conflict())
    }

    /// Stores the state of the rollout, with the head last.
    fn save(&self, stored: &mut Stored, rollout: &Rollout, calls_roll: bool) -> Result<(), SiteError> {
        if stored.manifest.update_rows(rollout) {
            stored.release.index = store_index(self.reader, &mut stored.index, &stored.manifest.rows)?;
        }
        stored.root.checkpoint = rollout.checkpoint.clone();
        stored.release.course.soaks = rollout.nodes.iter().any(|node| node.soaks);
        let release = Release {
            manifest: stored.root.store(self.reader)?,
            open: rollout.open,
            confirm_within: rollout.checkpoint.rules.confirm_within(),
            ..stored.release.clone()
        };
        stored.release = self.write_release(&mut stored.current, release, calls_roll, |_| {})?;
        Ok(())
    }

    /// Continues a rollout. Its earlier publisher, if it still runs, sees the new head and ends.
    pub(super) fn take_over(
        &mut self,
        definition: Option<&Definition<'_>>,
        mut stored: Stored,
        mut rollout: Rollout,
    ) -> Result<(), F::Error> {
        self.save(&mut stored, &rollout, true)?;
        self.summary.has_started = true;
        rollout.note_roll_call(stored.current.head.version);
        self.roll_out(definition, stored, rollout)
    }

    pub(super) fn roll_out(
        &mut self,
        definition: Option<&Definition<'_>>,
        mut stored: Stored,
        mut rollout: Rollout,
    ) -> Result<(), F::Error> {
        self.frontend.notify(Event::RollCall {
            hosts: rollout.select(Node::is_watched).len(),
            timeout: HumanDuration(rollout.roll_call_timeout()),
        });
        let mut notices = Notices {
            next: NOTICE_INTERVAL,
            warned: BTreeSet::new(),
        };
        loop {
            let step = rollout.step();
            if step == Step::Refresh {
                self.plan_peers(definition, &mut rollout, &mut Obstacles::default())?;
            }
            match self.take_step(step, &mut stored, &mut rollout, &mut notices) {
                Ok(ControlFlow::Continue(())) => {}
                Ok(ControlFlow::Break(())) => return Ok(()),
                Err(SiteError::Store(StoreError::Conflict(_))) => return Ok(self.accept_halt(&stored, &rollout)?),
                Err(error) => return Err(error.into()),
            }
        }
    }

    fn take_step(
        &mut self,
        step: Step,
        stored: &mut Stored,
        rollout: &mut Rollout,
        notices: &mut Notices,
    ) -> Result<ControlFlow<()>, SiteError> {
        match step {
            Step::Wait(reason, hosts) => {
                if rollout.clock >= notices.next {
                    notices.next = rollout.clock
                        + if hosts.is_empty() {
                            10 * NOTICE_INTERVAL
                        } else {
                            NOTICE_INTERVAL
                        };
                    self.frontend.notify(Event::Waiting {
                        reason,
                        hosts: rollout.names(&hosts),
                    });
                    self.warn_of_problems(rollout, &hosts, &mut notices.warned);
                }
                let interval = rollout.checkpoint.rules.poll_interval(rollout.every);
                self.frontend.sleep(interval);
                // Requests do not advance the clock, so an outage of the store is no silence of a host.
                rollout.clock += interval;
                self.poll(stored, rollout)?;
            }
            Step::Refresh => self.poll(stored, rollout)?,
            Step::RollCall => {
                stored.release = self.write_release(&mut stored.current, stored.release.clone(), true, |_| {})?;
                rollout.note_roll_call(stored.current.head.version);
            }
            Step::Open(wave) => {
                stored.release.waves += 1;
                self.save(stored, rollout, false)?;
                rollout.note_wave(&wave, stored.current.head.version);
                self.frontend.notify(Event::WaveOpened {
                    wave: stored.release.waves,
                    hosts: rollout.names(&wave),
                });
                if self.request.opens_one_wave {
                    return Ok(ControlFlow::Break(()));
                }
                notices.next = rollout.clock + NOTICE_INTERVAL;
            }
            Step::Soak(time) => self.frontend.notify(Event::Soaking {
                wave: stored.release.waves,
                time,
            }),
            Step::Gate => {
                let hosts: Vec<_> = rollout.latest_wave().map(|node| node.name.clone()).collect();
                let rows = stored.manifest.rows.values().filter(|row| {
                    stored.manifest.outline.continues
                        && (rollout.checkpoint.closed + 1..=rollout.open).contains(&row.place)
                });
                let due = rows.filter_map(|row| row.release_of(row.bundle)).max();
                let release = due.unwrap_or(self.summary.release);

                if let Err(reason) = self.frontend.check_gate(release, stored.release.waves, &hosts) {
                    // The next rollout starts with these hosts.
                    let wave = rollout.select(|node| rollout.is_in_latest_wave(node));
                    stored
                        .root
                        .behind
                        .extend(wave.iter().map(|host| stored.manifest.targets[*host].key.row_id()));
                    return self.conclude(stored, rollout, Some(reason)).map(ControlFlow::Break);
                }
            }
            Step::Suspend(hosts) => {
                self.save(stored, rollout, false)?;
                let reason = stored
                    .manifest
                    .describe_window(&stored.manifest.targets[hosts[0]], &stored.release);
                self.summary.applied = rollout.select(|node| rollout.status(node) == Status::Done).len();
                self.summary.closed_window = Some(format!("{}: {reason}", abridge_names(&rollout.names(&hosts))));
                return Ok(ControlFlow::Break(()));
            }
            Step::Halt(reason) => return self.conclude(stored, rollout, Some(reason)).map(ControlFlow::Break),
            Step::Complete => return self.conclude(stored, rollout, None).map(ControlFlow::Break),
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Ends after another command has changed the release. That is a conflict unless it has only halted the rollout.
    fn accept_halt(&mut self, stored: &Stored, rollout: &Rollout) -> Result<(), SiteError> {
        let latest = self.reader.head()?.head.release;
        let own = latest
            .filter(|latest| latest.origin == stored.release.origin && latest.roll_call == stored.release.roll_call);
        self.summary.halted = Some(own.and_then(|own| own.halted).ok_or_else(conflict)?);
        self.summary.applied = rollout.select(|node| rollout.status(node) == Status::Done).len();
        self.summary.is_halted_by_operator = true;
        Ok(())
    }

    /// Shows the problem of each awaited host once. A problem may pass, so only the timeout makes it a failure.
    fn warn_of_problems(&mut self, rollout: &Rollout, hosts: &[usize], warned: &mut BTreeSet<usize>) {
        let mut problems = BTreeMap::<&String, Vec<usize>>::new();
        for &host in hosts.iter().filter(|host| !warned.contains(host)) {
            let node = &rollout.nodes[host];
            if let Some(problem) = node.problem().filter(|_| rollout.answers(node)) {
                problems.entry(problem).or_default().push(host);
            }
        }
        for (problem, hosts) in problems.into_iter().take(MAX_WARNINGS) {
            self.warn(format!("{}: {problem}", abridge_names(&rollout.names(&hosts))));
            warned.extend(hosts);
        }
    }

    fn poll(&mut self, stored: &mut Stored, rollout: &mut Rollout) -> Result<(), SiteError> {
        let latest = self.reader.head()?;
        if !is_same_rollout(latest.head.release.as_ref(), stored.current.head.release.as_ref()) {
            return Err(conflict());
        }
        note_pauses_and_windows(&latest.head, &stored.release, &stored.manifest, rollout);
        stored.current = latest;
        let (hosts, targets) = (rollout.take_polls(), &stored.manifest.targets);
        let (reader, keys, nodes) = (self.reader, &self.read_keys, &rollout.nodes);
        let read = |host: &usize| -> Result<_, StoreError> {
            let changed = reader.changed_report(keys, targets[*host].reporter(), nodes[*host].report_digest)?;
            Ok(changed.map(|(digest, report)| (digest, Box::new(condense(report)))))
        };
        let reports = timed(&mut self.summary.cpu.reports, || in_parallel(&hosts, read))?;
        for (host, changed) in hosts.into_iter().zip(reports) {
            let node = &mut rollout.nodes[host];
            if let Some((digest, report)) = changed {
                node.report_digest = Some(digest);
                node.receive(*report);
            }
            node.has_left = targets[host].pool.is_some() && node.report.as_ref().is_some_and(has_left);
        }
        Ok(())
    }

    /// Lists the hosts that are unhealthy or have failed, although no bundle of this release has failed on them.
    pub(super) fn report_unrepaired<'r>(
        &mut self,
        hosts: impl Iterator<Item = (&'r HostName, Option<&'r Report>)>,
        rules: &Rules,
    ) {
        let now = crate::pull::now();
        let current = hosts.filter_map(|(host, report)| Some((host, report.filter(|it| !it.is_silent(now))?)));
        let current: Vec<_> = current.collect();
        self.summary.pushed = current.iter().filter(|(_, it)| push_id(Some(it)).is_some()).count();

        let lists = group(
            current
                .iter()
                .filter_map(|(host, it)| Some((it.describe_failure()?, *host))),
        );
        let count: usize = lists.values().map(Vec::len).sum();
        self.summary.unrepaired = count.saturating_sub(rules.tolerated_hosts());
        for (reason, hosts) in lists {
            self.frontend.notify(Event::HostsFailed { hosts, reason });
        }
    }

    /// Like [`Self::report_unrepaired`], at the end of a rollout. After a halt, this names the checks that block it.
    pub(super) fn report_end(&mut self, stored: &Stored, rollout: &Rollout) {
        let reports = rollout.nodes.iter().map(|node| node.report.as_ref());
        self.report_due_reboots(
            stored.manifest.targets.iter().zip(reports),
            &stored.manifest,
            &stored.release,
        );
        let is_judged = |index: usize| {
            let target = stored
                .manifest
                .targets
                .get(index)
                .filter(|_| stored.release.halted.is_none());
            target.is_none_or(|target| self.request.judges(target.owner()))
        };
        let mut hosts = rollout.select(|node| rollout.failure(node).is_none());
        hosts.retain(|host| is_judged(*host));
        self.report_unrepaired(
            hosts
                .iter()
                .map(|host| &rollout.nodes[*host])
                .map(|node| (&node.name, node.report.as_ref())),
            &rollout.checkpoint.rules,
        );
    }

    fn conclude(&mut self, stored: &mut Stored, rollout: &Rollout, halted: Option<String>) -> Result<(), SiteError> {
        let mut lists = BTreeMap::<(bool, String), Vec<HostName>>::new();
        let needs_promote = stored.release.course.held > 0 || stored.release.origin.command != "publish";
        for (node, target) in rollout.nodes.iter().zip(&stored.manifest.targets) {
            let (status, failure) = (rollout.status(node), rollout.failure(node));
            self.summary.applied += usize::from(status == Status::Done);
            let reason = match (&failure, status) {
                (Some(reason), _) => reason.as_str(),
                (_, Status::Unchanged | Status::Done | Status::Left) => continue,
                _ if halted.is_some() => continue,
                (_, Status::Pushed) => {
                    "the release would undo a push; add the pushed change to the definition, or use `--replace-pushed`"
                }
                _ if node.problem().is_some() => "the host reports a problem; see `status --from store`",
                _ if node.place > rollout.open && needs_promote => {
                    "silent or paused; run `promote --continue` when the host is back"
                }
                _ if node.place > rollout.open => "silent or paused; run `publish` again when the host is back",
                _ => "silent or paused; the host catches up by itself",
            };
            lists
                .entry((failure.is_some(), reason.to_owned()))
                .or_default()
                .push(node.name.clone());
            stored.root.behind.insert(target.key.row_id());
        }
        for ((has_failed, reason), hosts) in lists {
            self.frontend.notify(if has_failed {
                Event::HostsFailed { hosts, reason }
            } else {
                Event::HostsBehind { hosts, reason }
            });
        }
        (stored.release.is_complete, stored.release.halted) = (halted.is_none(), halted);
        self.report_end(stored, rollout);
        self.save(stored, rollout, false)?;
        (self.summary.complete, self.summary.halted) = (stored.release.is_complete, stored.release.halted.clone());
        Ok(())
    }
}
