//! The state of a rollout: judges the reports, and decides when to wait, ask, open a wave or halt. It does no I/O.
//!
//! A host can start only once its place is open, and a host that has answered a roll call follows no older head. Every
//! other host counts as unavailable. The limits therefore hold whatever an earlier publisher has left.

use super::abridge_names;
use super::groups::{Group, Membership};
use super::manifest::Checkpoint;
use super::waves::Census;
use crate::collect::CollectTree as _;
use crate::model::run::turns::Health;
use crate::pull::format::{Digest, Mark, NO_DRIFT_CHECK, Progress, Report, Version};
use crate::words::{HostName, HumanDuration};
use std::collections::BTreeSet;
use std::time::Duration;

/// Time that the default timeout of a wave allows for the run itself.
const RUN_TIME: Duration = Duration::from_secs(30 * 60);

/// Time between two runs of the gate while a wave soaks.
const GATE_INTERVAL: Duration = Duration::from_secs(30);

/// A canary soaks for one tick and this margin, up to the maximum.
const SOAK_MARGIN: Duration = Duration::from_secs(10);
const MAX_DEFAULT_SOAK: Duration = Duration::from_secs(60);

/// The state of the windows of a host.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Opening {
    Open,
    /// A host that gets its place now may be too late.
    Closing,
    Closed,
}

/// A named host, a member, or a peer that is not enrolled.
#[derive(Debug, Clone)]
#[expect(clippy::struct_excessive_bools, reason = "the facts are independent")]
pub(super) struct Node {
    pub(super) name: HostName,
    pub(super) membership: Membership,
    /// `None` for a peer, whose report stands for a plan over SSH.
    pub(super) bundle: Option<Digest>,
    pub(super) place: u32,
    pub(super) class: Mark,
    pub(super) is_suspect: bool,
    pub(super) report: Option<Report>,
    /// Digest of the object from which the latest poll has taken a report.
    pub(super) report_digest: Option<Digest>,
    /// True if the head pauses the host.
    pub(super) has_pause: bool,
    pub(super) has_left: bool,
    pub(super) opening: Opening,
    /// True if the host lacks the release, and is outside of the stage.
    pub(super) is_held: bool,
    /// True if the host may start the bundle of an earlier rollout at any moment.
    pub(super) catches_up: bool,
    /// ID of the origin for which the host must run its bundle again.
    pub(super) call: Option<String>,
    /// True if the bundle may be older than the groups of the rollout.
    pub(super) may_lack_roles: bool,
    /// True if the host has services, and no option decides about soaks.
    pub(super) soaks_as_canary: bool,
    pub(super) soaks: bool,
    was_done: bool,
    /// The failure that the host has shown after it was done.
    relapse: Option<String>,
    /// True if the host counts against a limit of this rollout.
    is_counted: bool,
    /// True unless the host has missed the previous roll call.
    is_expected: bool,
    /// Head from which a failure belongs to this rollout.
    opened: Version,
    /// Time since which the host is working or unhealthy.
    timer: Option<(Status, Duration)>,
    polled: Option<Duration>,
}

impl Node {
    pub(super) fn new(name: HostName, membership: Membership, bundle: Option<Digest>) -> Self {
        Self {
            name,
            membership,
            bundle,
            place: 0,
            class: 0,
            is_suspect: false,
            report: None,
            report_digest: None,
            has_pause: false,
            has_left: false,
            opening: Opening::Open,
            is_held: false,
            catches_up: false,
            call: None,
            may_lack_roles: false,
            soaks_as_canary: false,
            soaks: false,
            was_done: false,
            relapse: None,
            is_counted: false,
            is_expected: true,
            opened: Version::default(),
            timer: None,
            polled: None,
        }
    }

    /// Keeps a report unless the store has replayed an older one.
    pub(super) fn receive(&mut self, report: Report) {
        if self
            .report
            .as_ref()
            .is_none_or(|known| (report.seen, report.number) >= (known.seen, known.number))
        {
            self.report = Some(report);
        }
    }

    pub(super) const fn is_watched(&self) -> bool {
        self.bundle.is_some() && (self.place > 0 || self.is_counted)
    }

    pub(super) fn is_paused(&self) -> bool {
        self.has_pause || self.report.as_ref().is_some_and(|report| report.pause.is_some())
    }

    pub(super) fn progress(&self) -> Option<&Progress> {
        self.report.as_ref().map(|report| &report.progress)
    }

    pub(super) fn problem(&self) -> Option<&String> {
        self.report.as_ref()?.problem.as_ref()
    }

    /// Returns why a report ends a soak.
    fn find_relapse(&self) -> Option<String> {
        self.report.as_ref().filter(|_| self.soaks)?.describe_relapse()
    }

    pub(super) fn is_running(&self) -> bool {
        matches!(self.progress(), Some(Progress::Running))
    }
}

/// Returns the longest time between two ticks of the hosts with these reports.
pub(super) fn longest_tick<'r>(reports: impl Iterator<Item = &'r Report>) -> Duration {
    Duration::from_secs(reports.map(|report| report.every).max().unwrap_or(60).clamp(1, 3600))
}

pub(super) fn is_healthy(report: &Report) -> bool {
    report
        .roles
        .values()
        .all(|role| role.health == Health::Healthy && !role.is_open)
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Status {
    /// The host has no place.
    Unchanged,
    /// The place is closed, and the host answers.
    Waiting,
    /// The place is closed, and the host is silent or paused.
    Absent,
    /// The place is closed, and so is the window of the host.
    OutOfWindow,
    Working,
    /// The host was paused or its window has closed after its place had opened, so it can start at any time.
    Deferred,
    /// The bundle is applied, but a role is not known to be healthy.
    Unhealthy,
    Done,
    Failed,
    Pushed,
    Left,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Phase {
    /// The roll call of a publisher that continues, whose predecessor may have left a wave open.
    Takeover,
    Wave,
    Soak,
    Pause,
    RollCall,
    Choice,
}

#[derive(Debug, PartialEq, Eq)]
pub(super) enum Step {
    /// Sleep, for this reason and these hosts.
    Wait(&'static str, Vec<usize>),
    /// Read the reports and plan the peers, because a choice follows.
    Refresh,
    RollCall,
    /// The places of these hosts are now open. The caller must store that.
    Open(Vec<usize>),
    /// The latest wave must now stay healthy for this time.
    Soak(HumanDuration),
    /// Run the gate for the latest wave.
    Gate,
    /// End the command, because only these hosts could go on, and their windows are closed.
    Suspend(Vec<usize>),
    Halt(String),
    Complete,
}

pub(super) struct Rollout {
    pub(super) nodes: Vec<Node>,
    pub(super) groups: Vec<Group>,
    pub(super) checkpoint: Checkpoint,
    pub(super) open: u32,
    /// Time for which this publisher has waited while the store was available.
    pub(super) clock: Duration,
    /// Longest time between two ticks of a watched host.
    pub(super) every: Duration,
    longest_check: Duration,
    first_call: Version,
    latest_call: Version,
    phase: Phase,
    phase_start: Duration,
    /// Time of the latest run of the gate in this phase.
    gated: Option<Duration>,
}

impl Rollout {
    pub(super) fn new(mut nodes: Vec<Node>, groups: Vec<Group>, checkpoint: Checkpoint, open: u32) -> Self {
        let limited: BTreeSet<usize> = nodes
            .iter()
            .filter(|node| node.place > 0)
            .flat_map(|node| &node.membership.turns)
            .copied()
            .collect_tree();
        for node in &mut nodes {
            node.is_counted = node.membership.groups.iter().any(|group| limited.contains(group));
        }
        let watched = nodes.iter().filter(|node| node.is_watched());
        let every = longest_tick(watched.filter_map(|node| node.report.as_ref()));
        let longest_check = limited
            .iter()
            .map(|group| groups[*group].timeout)
            .max()
            .unwrap_or_default();
        let phase = if open > 0 { Phase::Takeover } else { Phase::RollCall };
        let mut rollout = Self {
            nodes,
            groups,
            checkpoint,
            open,
            clock: Duration::ZERO,
            every,
            longest_check,
            first_call: Version::default(),
            latest_call: Version::default(),
            phase,
            phase_start: Duration::ZERO,
            gated: None,
        };
        rollout.find_soaking_hosts();
        rollout
    }

    /// Marks all changed hosts for `--soak`, and otherwise the canaries of the latest wave.
    fn find_soaking_hosts(&mut self) {
        let earlier =
            (self.nodes.iter()).filter(|it| it.place <= self.checkpoint.closed && self.status(it) == Status::Done);
        let tried: BTreeSet<Mark> = earlier.map(|node| node.class).collect_tree();
        let is_new_wave = self.checkpoint.soaked < self.open;
        let is_canary = |node: &Node| {
            is_new_wave && node.soaks_as_canary && self.is_in_latest_wave(node) && !tried.contains(&node.class)
        };

        for host in self.select(|node| node.place > 0 && self.checkpoint.rules.soaks_each_wave() || is_canary(node)) {
            // A host that has lost power while it soaks reports nothing, so it must answer each roll call too.
            (self.nodes[host].soaks, self.nodes[host].is_counted) = (true, true);
        }
    }

    fn soak_time(&self) -> Option<HumanDuration> {
        let default = HumanDuration((self.every + SOAK_MARGIN).min(MAX_DEFAULT_SOAK));
        (self.latest_wave().any(|node| node.soaks)).then(|| self.checkpoint.rules.soak.unwrap_or(default))
    }

    /// Notes the head that asks for a roll call.
    pub(super) fn note_roll_call(&mut self, version: Version) {
        if self.first_call == Version::default() {
            self.first_call = version;
        }
        self.latest_call = version;
    }

    /// Notes the head that opens a wave.
    pub(super) fn note_wave(&mut self, wave: &[usize], version: Version) {
        wave.iter().for_each(|host| self.nodes[*host].opened = version);
    }

    pub(super) fn roll_call_timeout(&self) -> Duration {
        self.checkpoint.rules.roll_call_timeout(self.every)
    }

    fn wave_timeout(&self) -> Duration {
        let rules = &self.checkpoint.rules;
        rules.wave_timeout.map_or(
            (5 * self.every + RUN_TIME + rules.confirm_within().0).saturating_add(self.longest_check),
            |time| time.0,
        )
    }

    pub(super) fn answers(&self, node: &Node) -> bool {
        let call = if node.is_counted {
            self.latest_call
        } else {
            self.first_call
        };
        node.report
            .as_ref()
            .is_some_and(|report| node.bundle.is_none() || report.seen >= call && !report.is_farewell)
    }

    pub(super) fn status(&self, node: &Node) -> Status {
        let (is_open, start) = (
            node.place <= self.open,
            Version {
                step: 0,
                ..self.first_call
            },
        );
        let report = node
            .report
            .as_ref()
            .filter(|report| report.bundle == node.bundle && report.seen >= start)
            .filter(|report| node.call.is_none() || report.origin == node.call);
        let has_tried = is_open && report.is_some_and(|report| report.seen >= node.opened.max(self.first_call));
        // A host whose checks cannot run reports no roles.
        let has_roles = |report: &Report| match node.may_lack_roles {
            true => report
                .problem
                .as_ref()
                .is_none_or(|problem| !problem.starts_with(NO_DRIFT_CHECK)),
            false => node
                .membership
                .turns
                .iter()
                .all(|group| report.roles.contains_key(&self.groups[*group].role)),
        };
        let is_well = report
            .is_some_and(|report| is_healthy(report) && has_roles(report) && node.find_relapse().is_none())
            && (!node.is_counted || self.answers(node));
        match report.map(|report| &report.progress) {
            _ if node.place == 0 && !node.has_left => Status::Unchanged,
            Some(Progress::Reverted(_)) => Status::Failed,
            Some(Progress::Failed(_)) if has_tried => Status::Failed,
            _ if node.has_left => Status::Left,
            Some(Progress::Applied) if is_well => Status::Done,
            Some(Progress::Applied) if !node.is_paused() => Status::Unhealthy,
            Some(Progress::Pushed(_)) if has_tried => Status::Pushed,
            // A run that began before the pause still has a result.
            Some(Progress::Running) if is_open && report.is_some_and(|report| report.pause.is_none()) => {
                Status::Working
            }
            _ if is_open && (node.is_paused() || node.opening == Opening::Closed) => Status::Deferred,
            _ if is_open => Status::Working,
            _ if !self.answers(node) || node.is_paused() => Status::Absent,
            _ if node.opening == Opening::Open => Status::Waiting,
            _ => Status::OutOfWindow,
        }
    }

    /// Returns why a host counts against `--max-failures`.
    pub(super) fn failure(&self, node: &Node) -> Option<String> {
        if let Some(relapse) = &node.relapse {
            return Some(format!("unhealthy while the release soaked: {relapse}"));
        }
        let has_waited = |limit: Duration| {
            node.timer
                .is_some_and(|(_, since)| self.clock.saturating_sub(since) >= limit)
        };
        let reason = match (self.status(node), node.progress()) {
            (Status::Failed, Some(Progress::Failed(reason))) => reason.clone(),
            (Status::Failed, Some(Progress::Reverted(reason))) => format!("reverted: {reason}"),
            (Status::Working, _) if has_waited(self.wave_timeout()) => {
                format!("no result within {}", HumanDuration(self.wave_timeout()))
            }
            (Status::Unhealthy, _) if has_waited(self.roll_call_timeout()) => {
                let failure = node.report.as_ref().and_then(Report::describe_failure);
                match failure.or_else(|| node.find_relapse()) {
                    _ if !self.answers(node) => "silent after the change".to_owned(),
                    Some(failure) => format!("unhealthy after the change: {failure}"),
                    None => "unhealthy after the change".to_owned(),
                }
            }
            (Status::Absent, _) if node.is_suspect && self.phase == Phase::Choice => {
                "silent or paused after an unfinished release".to_owned()
            }
            _ => return None,
        };
        let problem = node.problem().map(|problem| format!(" ({problem})"));
        Some(reason + &problem.unwrap_or_default())
    }

    pub(super) fn select(&self, is_selected: impl Fn(&Node) -> bool) -> Vec<usize> {
        (0..self.nodes.len())
            .filter(|host| is_selected(&self.nodes[*host]))
            .collect()
    }

    pub(super) fn names(&self, hosts: &[usize]) -> Vec<HostName> {
        hosts.iter().map(|host| self.nodes[*host].name.clone()).collect()
    }

    /// Returns the hosts whose reports the next step needs, each at most once between two sleeps.
    pub(super) fn take_polls(&mut self) -> Vec<usize> {
        let is_needed = |node: &Node| match (self.phase, self.status(node)) {
            (_, Status::Working | Status::Unhealthy) => true,
            (Phase::Takeover | Phase::RollCall, _) => node.is_expected && !self.answers(node),
            (Phase::Soak, Status::Done) => self.is_in_latest_wave(node),
            (Phase::Choice, Status::Waiting | Status::Done) => !node.membership.groups.is_empty(),
            (phase, _) => phase == Phase::Choice,
        };
        let hosts = self.select(|node| node.is_watched() && node.polled != Some(self.clock) && is_needed(node));
        hosts
            .iter()
            .for_each(|host| self.nodes[*host].polled = Some(self.clock));
        hosts
    }

    pub(super) fn step(&mut self) -> Step {
        let judge = |node: &Node| (self.status(node), node.find_relapse().filter(|_| node.was_done));
        let statuses: Vec<_> = self.nodes.iter().map(judge).collect();
        for (node, (status, relapse)) in self.nodes.iter_mut().zip(statuses) {
            node.relapse = node.relapse.take().or(relapse);
            node.was_done |= status == Status::Done;
            let since = node
                .timer
                .filter(|(earlier, _)| *earlier == status)
                .map_or(self.clock, |(_, since)| since);
            node.timer = matches!(status, Status::Working | Status::Unhealthy).then_some((status, since));
        }
        let failed = self.select(|node| self.failure(node).is_some());
        let max_failures = self.checkpoint.rules.max_failures.unwrap_or(0);
        let Some(tolerance) = max_failures.checked_sub(failed.len()) else {
            return Step::Halt(format!("the release failed on {}", abridge_names(&self.names(&failed))));
        };
        let busy = self.select(|node| node.timer.is_some() && self.failure(node).is_none());
        loop {
            let elapsed = self.clock.saturating_sub(self.phase_start);
            match self.phase {
                Phase::Takeover | Phase::RollCall => {
                    let missing = self
                        .select(|node| node.is_watched() && node.is_expected && !node.has_left && !self.answers(node));
                    if !missing.is_empty() && elapsed < self.roll_call_timeout() {
                        return Step::Wait("the roll call", missing);
                    }
                    missing.iter().for_each(|host| self.nodes[*host].is_expected = false);
                    if self.phase == Phase::RollCall {
                        self.enter(Phase::Choice);
                        return Step::Refresh;
                    }
                    self.enter(Phase::Wave);
                }
                _ if !busy.is_empty() => {
                    self.enter(Phase::Wave);
                    return Step::Wait("a healthy report", busy);
                }
                Phase::Wave if self.checkpoint.soaked < self.open => {
                    self.enter(Phase::Soak);
                    if let Some(time) = self.soak_time() {
                        return Step::Soak(time);
                    }
                }
                Phase::Wave => self.enter(Phase::Pause),
                Phase::Soak => {
                    if let Some(step) = self.soak(elapsed) {
                        return step;
                    }
                    self.checkpoint.soaked = self.open;
                    self.enter(Phase::Pause);
                }
                Phase::Pause => return self.end_wave(elapsed),
                Phase::Choice => return self.choose(tolerance, elapsed),
            }
        }
    }

    fn enter(&mut self, phase: Phase) {
        (self.phase, self.phase_start, self.gated) = (phase, self.clock, None);
    }

    pub(super) const fn is_in_latest_wave(&self, node: &Node) -> bool {
        self.checkpoint.closed < node.place && node.place <= self.open
    }

    pub(super) fn latest_wave(&self) -> impl Iterator<Item = &Node> {
        self.nodes.iter().filter(|node| self.is_in_latest_wave(node))
    }

    /// Returns the next step of a soak, or `None` at its end.
    fn soak(&mut self, elapsed: Duration) -> Option<Step> {
        let rules = &self.checkpoint.rules;
        let is_over = self.soak_time().is_none_or(|time| elapsed >= time.0);
        let is_due = is_over || self.clock >= self.gated.unwrap_or(self.phase_start) + GATE_INTERVAL;
        if rules.has_gate && is_due && self.gated != Some(self.clock) {
            self.gated = Some(self.clock);
            return Some(Step::Gate);
        }
        (!is_over).then(|| Step::Wait("the end of the soak", Vec::new()))
    }

    fn end_wave(&mut self, elapsed: Duration) -> Step {
        let unfinished: BTreeSet<usize> = self
            .nodes
            .iter()
            .filter(|node| node.place > self.open)
            .flat_map(|node| &node.membership.turns)
            .copied()
            .collect_tree();
        if self
            .latest_wave()
            .flat_map(|node| &node.membership.turns)
            .any(|group| unfinished.contains(group) && elapsed < self.groups[*group].pause)
        {
            return Step::Wait("the pause between two batches", Vec::new());
        }
        if unfinished.is_empty() && self.soak_time().is_none() {
            self.enter(Phase::Choice);
            return Step::Refresh;
        }
        // A peer that has lost power reports nothing, so each batch needs a roll call of its own.
        for host in self.select(|node| self.answers(node)) {
            self.nodes[host].is_expected = true;
        }
        self.enter(Phase::RollCall);
        Step::RollCall
    }

    fn choose(&mut self, tolerance: usize, elapsed: Duration) -> Step {
        // The canaries have passed their last roll call.
        self.nodes
            .iter_mut()
            .for_each(|node| node.soaks &= !node.soaks_as_canary);

        // These hosts have the release from a rollout that has ended before their soak or their gate did.
        let needs_proof =
            |node: &Node| self.checkpoint.rules.watches_waves() || node.soaks_as_canary && node.is_suspect;
        let unproven = self.select(|it| it.place > self.open && self.status(it) == Status::Done && needs_proof(it));
        if !unproven.is_empty() {
            self.open_places(&unproven, &[]);
            self.enter(Phase::Wave);
            return Step::Open(unproven);
        }
        let census = Census::new(self);
        let closed = self.select(|node| match self.status(node) {
            Status::Deferred => node.opening == Opening::Closed && !node.is_paused(),
            status => status == Status::OutOfWindow,
        });
        if census.waiting.is_empty() {
            if !closed.is_empty() {
                return Step::Suspend(closed);
            }
            return match census.latecomers() {
                Ok(hosts) => {
                    self.open_places(&hosts, &[]);
                    Step::Complete
                }
                Err(reason) => Step::Halt(reason),
            };
        }
        let (wave, next) = census.next_wave(tolerance);
        if wave.is_empty() {
            let (reason, obstacles) = census.describe_obstacle();
            if obstacles.iter().any(|host| closed.contains(host)) {
                return Step::Suspend(closed);
            }
            let is_running = obstacles.iter().any(|host| self.nodes[*host].is_running());
            let patience = if is_running {
                self.wave_timeout()
            } else {
                self.roll_call_timeout()
            };
            return if elapsed < patience {
                Step::Wait("hosts that block the next wave", obstacles)
            } else {
                Step::Halt(reason)
            };
        }
        // The answers have aged while the wave was blocked.
        if !elapsed.is_zero() {
            return self.end_wave(Duration::MAX);
        }
        self.checkpoint.batches = census.batches;
        self.open_places(&wave, &next);
        self.enter(Phase::Wave);
        Step::Open(wave)
    }

    /// Opens the places of `wave`. Unless these are the next ones, it renumbers all closed places, `next` first.
    pub(super) fn open_places(&mut self, wave: &[usize], next: &[usize]) {
        let end = self.open.saturating_add(u32::try_from(wave.len()).unwrap_or(u32::MAX));
        if wave.iter().any(|host| self.nodes[*host].place > end) {
            let first: BTreeSet<usize> = wave.iter().chain(next).copied().collect_tree();
            let mut rest = self.select(|node| node.place > self.open);
            rest.retain(|host| !first.contains(host));
            rest.sort_by_cached_key(|host| {
                (
                    self.status(&self.nodes[*host]) != Status::Waiting,
                    self.nodes[*host].place,
                )
            });
            for (host, place) in wave.iter().chain(next).chain(&rest).zip(self.open + 1..) {
                self.nodes[*host].place = place;
            }
        }
        (self.checkpoint.closed, self.open) = (self.open, end);
        self.find_soaking_hosts();
    }
}
