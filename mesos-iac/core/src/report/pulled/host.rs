//! Derives the state of one host from its report and its row.

use super::{format_age, format_time};
use crate::fleet::verdict::{HostState, Reason, ResourceState, judge};
use crate::model::run::turns::Health;
use crate::model::{Diff, short_role_name};
use crate::plan::{Because, Certainty, Plan, Planned};
use crate::pull::format::{
    Head, Id, NO_DRIFT_CHECK, Pause, Progress, PublicKey, Push, REPORT_INTERVAL, Report, Row, Schedule,
};
use crate::pull::reader::reports::{CLOCK_TOLERANCE, Received};
use crate::report::detail::cut_text;
use crate::report::page::{Label, Tone};
use crate::report::results::{HostMessage, NOTES, PROBLEMS};
use crate::words::{HostName, join_list, visible};
use serde::Serialize;
use std::collections::{BTreeSet, HashMap};
use std::sync::atomic::{AtomicUsize, Ordering::Relaxed};

/// Total size of the reports, as JSON, that keep all details. Reports up to `SMALL_REPORT_BYTES` always do.
const MAX_DETAIL_BYTES: usize = 128 << 20;
const SMALL_REPORT_BYTES: usize = 1500;
const SHORT_TEXT_CHARACTERS: usize = 200;
/// Length to which an intact agent cuts its messages.
const MAX_MESSAGE_CHARACTERS: usize = 2000;

const ASK_HOST: &str = "run `mesos-iac-agent status` on the host; if many hosts are affected, check the store";

/// The state of a host that pulls. If several apply, the last one wins.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize)]
#[serde(rename_all = "lowercase")]
pub(super) enum PullState {
    Current,
    Unknown,
    Pending,
    Drifted,
    Behind,
    Pushed,
    Unhealthy,
    Failed,
    Paused,
    Silent,
}

impl PullState {
    pub(super) const ALL: [Self; 10] = [
        Self::Current,
        Self::Unknown,
        Self::Pending,
        Self::Drifted,
        Self::Behind,
        Self::Pushed,
        Self::Unhealthy,
        Self::Failed,
        Self::Paused,
        Self::Silent,
    ];

    /// Returns the name, and the state over SSH that decides the color and the exit code.
    pub(super) const fn describe(self) -> (&'static str, HostState) {
        match self {
            Self::Current => ("current", HostState::UpToDate),
            Self::Unknown => ("unknown", HostState::Unknown),
            Self::Pending => ("pending", HostState::Pending),
            Self::Unhealthy => ("unhealthy", HostState::Unhealthy),
            Self::Drifted => ("drifted", HostState::Drifted),
            Self::Behind => ("behind", HostState::Outdated),
            Self::Pushed => ("pushed", HostState::Outdated),
            Self::Failed => ("failed", HostState::Failed),
            Self::Paused => ("paused", HostState::Unknown),
            Self::Silent => ("silent", HostState::Unreachable),
        }
    }

    /// Returns the name that a verdict has for a host that has its bundle. Any difference from the bundle is drift.
    const fn of(state: HostState) -> Self {
        match state {
            HostState::UpToDate => Self::Current,
            HostState::Unknown => Self::Unknown,
            HostState::Pending => Self::Pending,
            HostState::Outdated | HostState::Drifted => Self::Drifted,
            HostState::Unhealthy => Self::Unhealthy,
            HostState::Failed => Self::Failed,
            HostState::Unreachable => Self::Silent,
        }
    }

    pub(super) fn label(self) -> Label {
        let (name, state) = self.describe();
        let tone = if self == Self::Pushed {
            Tone::Refresh
        } else {
            state.label().tone
        };
        tone.label(name)
    }
}

/// The fields of the line `pull_status`.
#[derive(Serialize)]
pub(super) struct PulledHost {
    pub(super) host: HostName,
    pool: Option<HostName>,
    pub(super) state: PullState,
    pub(super) reason: Option<String>,
    pub(super) age: Option<u64>,
    pub(super) reported: Option<u64>,
    seen_release: Option<u64>,
    /// The release of the bundle in the latest report, whatever its result.
    pub(super) release: Option<u64>,
    pub(super) is_applied: bool,
    pub(super) due_release: Option<u64>,
    previous_release: Option<u64>,
    pause: Option<Pause>,
    push: Option<Push>,
    pub(super) problem: Option<String>,
    pub(super) unhealthy_roles: Vec<String>,
    pub(super) has_invalid_report: bool,
    pub(super) unchanged: usize,
    pub(super) omitted: usize,
}

pub(super) struct Assessment {
    pub(super) host: PulledHost,
    pub(super) plan: Option<Plan>,
    pub(super) drained_hosts: BTreeSet<HostName>,
    /// The message about the state comes last, because JSON has the last one as the error of the host.
    pub(super) messages: Vec<HostMessage>,
}

impl Assessment {
    pub(super) fn add_reason(&mut self, mut reason: Reason) {
        reason.text = cut_text(&reason.text, MAX_MESSAGE_CHARACTERS);
        let state = PullState::of(reason.state);
        if state > self.host.state {
            let is_title = state.describe().0 == reason.subject;
            (self.host.state, self.host.reason) = (state, is_title.then(|| reason.text.clone()));
        }
        self.messages.insert(0, reason.into());
    }

    fn remark(&mut self, subject: &'static str, text: String, hint: Option<&str>) {
        self.host.state = self.host.state.max(PullState::Unknown);
        self.messages.insert(
            0,
            HostMessage {
                section: choose_section(subject),
                subject,
                state: Some(HostState::Unknown),
                text,
                hint: hint.map(str::to_owned),
            },
        );
    }

    fn enter(&mut self, state: PullState, text: String, hint: Option<&str>) {
        let (subject, severity) = state.describe();
        if state >= self.host.state {
            (self.host.state, self.host.reason) = (state, Some(text.clone()));
        }
        self.messages.push(HostMessage {
            section: choose_section(subject),
            subject,
            state: Some(severity),
            text,
            hint: hint.map(str::to_owned),
        });
    }

    fn add_findings(&mut self, report: &Report) {
        let unhealthy = report
            .roles
            .iter()
            .filter(|(_, role)| matches!(role.health, Health::Unhealthy | Health::Stopped));
        self.host.unhealthy_roles = unhealthy
            .map(|(name, _)| cut_text(short_role_name(name), SHORT_TEXT_CHARACTERS))
            .collect();
        self.host.problem.clone_from(&report.problem);
        (self.host.unchanged, self.host.omitted) = (report.unchanged, report.omitted);
        if report.omitted > 0 {
            self.remark(
                "shortened",
                format!("differences that are not listed: {}", report.omitted),
                Some("select fewer hosts, or omit `--from`"),
            );
        }
        if report.plan.is_none() && report.progress == Progress::Applied && report.describe_failure().is_none() {
            self.remark(
                "unchecked",
                "the report has no result of a drift check".to_owned(),
                None,
            );
        }
        let planned = judge(report.plan.as_ref().map(judge_differences), []);
        self.host.state = self.host.state.max(PullState::of(planned));
        for reason in report.reasons() {
            self.add_reason(reason);
        }
    }

    fn add_progress(&mut self, progress: Progress) {
        match progress {
            Progress::Failed(reason) => self.enter(PullState::Failed, reason, None),
            Progress::Reverted(reason) => self.enter(PullState::Failed, format!("reverted: {reason}"), None),
            Progress::Pushed(push) => {
                let text = format!(
                    "{} changed {} at {}",
                    visible(&push.author),
                    join_list(&push.resources),
                    format_time(push.time)
                );
                self.enter(
                    PullState::Pushed,
                    text,
                    Some("publish a definition that agrees, or use `publish --replace-pushed`"),
                );
                self.host.push = Some(push);
            }
            Progress::Waiting | Progress::Running | Progress::Applied => {}
        }
    }
}

pub(super) struct Assessor<'h> {
    head: &'h Head,
    rows: HashMap<Id, &'h Row>,
    detail_bytes: AtomicUsize,
}

impl<'h> Assessor<'h> {
    pub(super) fn new(head: &'h Head, rows: &'h [Row]) -> Self {
        Self {
            head,
            rows: rows.iter().map(|row| (row.id, row)).collect(),
            detail_bytes: AtomicUsize::new(0),
        }
    }

    pub(super) fn row(&self, key: PublicKey) -> Option<&'h Row> {
        self.rows.get(&key.row_id()).copied()
    }

    /// Bounds the memory of all reports, and the numbers that are added up.
    pub(super) fn condense(&self, mut report: Report) -> Report {
        [report.unchanged, report.omitted] = [report.unchanged, report.omitted].map(|count| count.min(1 << 30));
        cut_texts(&mut report, MAX_MESSAGE_CHARACTERS);
        let bytes = serde_json::to_vec(&report).map_or(0, |json| json.len());
        if bytes > SMALL_REPORT_BYTES && self.detail_bytes.fetch_add(bytes, Relaxed) > MAX_DETAIL_BYTES {
            shorten(&mut report);
        }
        report
    }

    pub(super) fn assess(
        &self,
        name: HostName,
        key: PublicKey,
        pool: Option<(&HostName, PublicKey)>,
        received: Received<Report>,
    ) -> Assessment {
        let (now, keys) = (crate::pull::now(), [key, pool.map_or(key, |(_, key)| key)]);
        let row = keys.into_iter().find_map(|key| self.row(key));
        let releases = row.and_then(|row| row.releases.as_deref());
        let host = PulledHost {
            host: name,
            pool: pool.map(|(name, _)| name.clone()),
            state: PullState::Current,
            reason: None,
            age: None,
            reported: None,
            seen_release: None,
            release: None,
            is_applied: false,
            due_release: releases.filter(|it| it.is_due && it.number > 0).map(|it| it.number),
            previous_release: releases.and_then(|it| it.previous).filter(|number| *number > 0),
            pause: None,
            push: None,
            problem: None,
            unhealthy_roles: Vec::new(),
            has_invalid_report: matches!(received, Received::Invalid(_)),
            unchanged: 0,
            omitted: 0,
        };
        let mut result = Assessment {
            host,
            plan: None,
            drained_hosts: BTreeSet::new(),
            messages: Vec::new(),
        };
        match received {
            Received::Missing => result.enter(PullState::Silent, "the store has no report".to_owned(), Some(ASK_HOST)),
            Received::Invalid(error) => result.enter(
                PullState::Silent,
                cut_text(&error.to_string(), MAX_MESSAGE_CHARACTERS),
                Some(ASK_HOST),
            ),
            Received::Valid(_, report) => {
                self.add_report(&mut result, report, row, now);
            }
        }
        // The store can withhold a pause, so only the report proves it.
        let mut pauses = keys
            .iter()
            .filter_map(|key| self.head.pauses.get(&key.row_id()))
            .chain(&self.head.freeze);
        if result.host.pause.is_none()
            && let Some(pause) = pauses.find(|pause| pause.until > now)
        {
            // The request of an operator casts no doubt on the report.
            let state = result.host.state;
            result.remark("pause not confirmed", describe_pause(pause), None);
            result.host.state = state;
        }
        result
    }

    fn add_report(&self, result: &mut Assessment, mut report: Report, row: Option<&Row>, now: u64) {
        let (age, lead) = (now.saturating_sub(report.time), report.time.saturating_sub(now));
        (result.host.age, result.host.reported, result.host.seen_release) =
            (Some(age), Some(report.time), Some(report.seen.release));
        result.host.release = row.and_then(|row| row.release_of(report.bundle?));
        result.host.is_applied = report.progress == Progress::Applied;
        let age_text = match lead {
            0 => format!("the latest report is {} old", format_age(age)),
            _ => format!(
                "the latest report is dated {} ahead of this machine's clock",
                format_age(lead)
            ),
        };
        // A drain outlasts the silence of its holder.
        result.drained_hosts.clone_from(&report.drained_hosts);
        if report.is_silent(now) {
            let text = if report.is_farewell {
                "the host has stopped pulling".to_owned()
            } else {
                age_text
            };
            result.enter(PullState::Silent, text, Some(ASK_HOST));
            return;
        }
        if lead > CLOCK_TOLERANCE {
            result.remark("wrong clock", age_text, None);
        } else if age > report.every.saturating_add(REPORT_INTERVAL + CLOCK_TOLERANCE) {
            result.remark("overdue", age_text, Some(ASK_HOST));
        }
        if report.clock_offset.unsigned_abs() > CLOCK_TOLERANCE {
            let side = if report.clock_offset > 0 { "behind" } else { "ahead of" };
            let text = format!(
                "the clock of the host is {} {side} the store",
                format_age(report.clock_offset.unsigned_abs())
            );
            result.remark("wrong clock", text, None);
        }
        // The plan is that of the last check that has worked.
        if report
            .problem
            .as_ref()
            .is_some_and(|problem| problem.starts_with(NO_DRIFT_CHECK))
        {
            (report.plan, report.unchanged, report.omitted) = (None, 0, 0);
        }
        result.add_findings(&report);
        let has_windows = row.is_some_and(|row| !row.windows.is_empty());
        if report.generation == 0 && (has_windows || self.head.freeze_at(now).is_some()) {
            let text = "the agent ignores a freeze and windows".to_owned();
            result.remark(
                "old agent",
                text,
                Some("`publish` upgrades it; until then, use `pause`"),
            );
        }
        let windows = self
            .head
            .release
            .as_ref()
            .zip(row)
            .map(|(release, row)| (&release.course.windows, &row.windows));
        if let Some(reboots) = windows
            .map(|(all, own)| Schedule::of_reboots(all, own))
            .filter(|it| report.awaits_reboot && !it.is_empty())
        {
            let closed = (!reboots.is_open(now)).then(|| format!("; {}", reboots.describe_closed(now)));
            let hint = "run `promote --continue` within the reboot window";
            result.enter(
                PullState::Behind,
                format!("a reboot is due{}", closed.unwrap_or_default()),
                Some(hint),
            );
        }
        if let Some(reason) = self.explain_delay(&report, row, now) {
            result.enter(PullState::Behind, reason, None);
        }
        if let Some(row) = row.filter(|row| report.bundle == Some(row.bundle))
            && let Some(releases) = row.releases.as_ref().filter(|releases| releases.is_halted)
        {
            let text = format!("the host has release {}, whose rollout was halted", releases.number);
            let hint = "run `rollback --to` for the host, or promote a corrected release";
            result.enter(PullState::Failed, text, Some(hint));
        }
        result.add_progress(report.progress);
        if let Some(pause) = report.pause.filter(|pause| pause.until > now) {
            result.enter(PullState::Paused, describe_pause(&pause), None);
            result.host.pause = Some(pause);
        }
        result.plan = report.plan;
    }

    /// Returns why the host has no result for the bundle of its row.
    fn explain_delay(&self, report: &Report, row: Option<&Row>, now: u64) -> Option<String> {
        let Some((release, row)) = self.head.release.as_ref().zip(row) else {
            return Some(match self.head.release {
                Some(_) => "no release includes the host; run `publish`".to_owned(),
                None => "the host waits for the first release".to_owned(),
            });
        };
        if row.is_stranded {
            return Some("the host cannot go back; `rollback --plan` shows why".to_owned());
        }
        let origin = row.origin.as_deref().unwrap_or(&release.origin);
        let must_repeat = row.repeats && report.origin.as_ref() != Some(&origin.id);
        if report.bundle == Some(row.bundle) && report.progress != Progress::Waiting && !must_repeat {
            let must_prune = row.prunes.is_some()
                && report.pruned != row.prunes
                && !report.awaits_reboot
                && report.plan.as_ref().is_some_and(|plan| !plan.orphans.is_empty());
            let reason = match report.progress {
                Progress::Running => "the host is applying the release",
                Progress::Applied if row.releases.as_ref().is_some_and(|it| it.is_ahead) => {
                    "the newest release lacks the commit of the host; publish one that contains it"
                }
                Progress::Applied if row.is_staged => "the host waits for `promote`",
                Progress::Applied if must_prune => {
                    "the host has yet to prune; run `promote --continue` or `publish --prune`"
                }
                _ => return None,
            };
            return Some(reason.to_owned());
        }
        let changes = Schedule::of_start(&release.course.windows, &row.windows, row.reboots);
        let reason = if row.place == Row::HELD && row.releases.as_ref().is_none_or(|it| !it.is_due) {
            "the host waits for `promote`"
        } else if release.halted.is_some() {
            "the rollout is halted"
        } else if !changes.is_open(now) && !release.course.overrides {
            return Some(changes.describe_closed(now));
        } else if row.place == Row::HELD {
            "the host waits for `promote --continue`"
        } else if !row.is_due(release) {
            "the host waits for its wave"
        } else if row.place == 0 {
            "the host has no place in the rollout; if that lasts, run `publish`"
        } else {
            "the release is due, but the host has not reported it"
        };
        Some(reason.to_owned())
    }
}

/// Returns the state by the differences that a pull can end. Orphans and resources that no plan can check stay forever,
/// so they leave a host `current`. They still count for the metrics and the exit code.
fn judge_differences(plan: &Plan) -> HostState {
    let mut plan = plan.clone();
    plan.orphans.clear();
    plan.resources.retain(|resource| {
        // The condition of a `wait_for` was checked, and does not hold.
        ResourceState::of(resource) != ResourceState::Unknown
            || matches!(&resource.planned, Planned::Unknown { because, .. } if matches!(because, Because::Waits { .. }))
    });
    plan.refreshes.retain(|refresh| refresh.certainty == Certainty::Pending);
    HostState::of(&plan)
}

/// Separates the normal course of operations from problems.
fn choose_section(subject: &str) -> &'static str {
    match subject {
        "paused" | "pause not confirmed" => "Pauses",
        "pushed" => "Pushes",
        "behind" => "Rollout",
        "shortened" => NOTES,
        _ => PROBLEMS,
    }
}

pub(super) fn describe_pause(pause: &Pause) -> String {
    let kind = if pause.is_freeze { "in a freeze " } else { "" };
    let end = (pause.until != Pause::ENDLESS).then(|| format!(" until {}", format_time(pause.until)));
    format!(
        "{kind}by {}{}: {}",
        visible(&pause.author),
        end.unwrap_or_default(),
        pause.reason
    )
}

/// Cuts the free texts outside of the plan.
fn cut_texts(report: &mut Report, max_characters: usize) {
    let mut texts: Vec<&mut String> = vec![&mut report.arch, &mut report.system];
    texts.extend(report.problem.as_mut());
    texts.extend(report.failed_checks.values_mut());
    if let Some(pause) = &mut report.pause {
        texts.extend([&mut pause.author, &mut pause.reason]);
    }
    match &mut report.progress {
        Progress::Failed(reason) | Progress::Reverted(reason) => texts.push(reason),
        Progress::Pushed(push) => texts.extend([&mut push.id, &mut push.author]),
        Progress::Waiting | Progress::Running | Progress::Applied => {}
    }
    for text in texts {
        *text = cut_text(text, max_characters);
    }
}

/// Keeps one difference of each type, without its values, so that the state of the host stays the same.
fn shorten(report: &mut Report) {
    fn keep_first<T>(list: &mut Vec<T>) -> usize {
        let omitted = list.len().saturating_sub(1);
        list.truncate(1);
        list.shrink_to_fit();
        omitted
    }
    cut_texts(report, SHORT_TEXT_CHARACTERS);
    if let Progress::Pushed(push) = &mut report.progress {
        keep_first(&mut push.resources);
    }
    let Some(plan) = &mut report.plan else { return };
    let all = std::mem::take(&mut plan.resources);
    let first = |state| {
        all.iter()
            .find(|resource| ResourceState::of(resource) == state)
            .cloned()
    };
    plan.resources = ResourceState::ALL.into_iter().filter_map(first).collect();
    plan.transactions = Vec::new();
    plan.refreshes.sort_by_key(|refresh| refresh.certainty);
    report.omitted +=
        all.len() - plan.resources.len() + keep_first(&mut plan.refreshes) + keep_first(&mut plan.orphans);
    let removals = plan.orphans.iter_mut().map(|orphan| &mut orphan.removal);
    for planned in plan
        .resources
        .iter_mut()
        .map(|resource| &mut resource.planned)
        .chain(removals)
    {
        match planned {
            Planned::WouldChange(diff) => *diff = Diff::default(),
            Planned::Unknown { as_it_stands, .. } => *as_it_stands = None,
            Planned::Failed(reason) => *reason = cut_text(reason, SHORT_TEXT_CHARACTERS),
            Planned::NoChange | Planned::Skipped { .. } => {}
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::plan::PlannedResource;

    #[test]
    fn shortened_report_keeps_each_type_of_difference() {
        let resource = |planned| PlannedResource {
            id: "file[/a]".parse().unwrap(),
            planned,
            cause: None,
            seal: None,
        };
        let mut resources = vec![resource(Planned::WouldChange(Diff::default())); 100];
        resources.push(resource(Planned::Failed("é".repeat(5000))));
        let mut report = Report {
            plan: Some(Plan {
                resources,
                ..Plan::default()
            }),
            ..Report::default()
        };
        shorten(&mut report);
        assert_eq!(report.omitted, 99);
        assert!(serde_json::to_vec(&report).unwrap().len() < SMALL_REPORT_BYTES);
        assert!(report.plan.is_some_and(|plan| plan.fails() && plan.changes_anything()));
    }
}
