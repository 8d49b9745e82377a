//! Watches a service after anything that may have disturbed it. systemd reports most starts and reloads as successful
//! before the program has read its configuration.

use super::bus_message::Value;
use super::idle::{ContextSwitchSnapshot, Readiness};
use super::postgres_reload::PostgresReload;
use super::systemd::{
    AUTO_RESTART_STATE, JOURNAL_LINES, SERVICE_INTERFACE, Systemd, UNIT_INTERFACE, journal_entries, run_diagnostic,
    since_option,
};
use super::trace::{self, Activity};
use super::unit_details::into_texts;
use super::unit_failures::Attempts;
use crate::model::SystemError;
use crate::sort::OrderBy as _;
use std::collections::BTreeMap;
use std::time::{Duration, Instant, SystemTime};

type Result<T> = std::result::Result<T, SystemError>;

/// Time for which a service must stay active. It passes only while the service [rests](Watch::is_resting), so that a
/// busy machine does not shorten the watch.
const WATCH_TIME: Duration = Duration::from_millis(500);

/// Time for which a service must stay active if it has failed before, or may be in a loop of restarts.
const WATCH_TIME_AFTER_FAILURE: Duration = Duration::from_secs(3);

/// Limit on the time that a watch adds for a service that is busy or between two states.
const MAX_EXTRA_TIME: Duration = Duration::from_secs(5);

/// Processor time that a busy main process must get before the extra time can end.
const MIN_WORK_TIME: Duration = Duration::from_secs(1);

/// Limit on the further time in which a watch waits for a process that gets too little processor time.
const MAX_STARVED_TIME: Duration = Duration::from_secs(60);

/// Time for which a resting nginx may start no worker after a reload. It tries a port for 2.5 seconds, and may
/// wait much longer for the address of an upstream server.
const MAX_FORK_TIME: Duration = Duration::from_secs(30);

/// Time for which a watch waits until a restarted service is as ready as before.
const MAX_START_TIME: Duration = Duration::from_secs(30);

/// Unit of the times in `/proc`.
const TICK_MILLISECONDS: u64 = 10;

/// Time in which systemd must bring back a service that the run did not touch. Some daemons exit on purpose when a
/// server of theirs restarts, and their units wait up to a minute.
const MAX_RETURN_TIME: Duration = Duration::from_secs(90);

/// Interval between two looks at the processes of a service.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Interval at which a watch asks systemd, which counts the failures in between.
const QUERY_INTERVAL: Duration = Duration::from_millis(250);

/// The reason for a watch.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Disturbance {
    Start,
    StartAfterFailure,
    /// A start of a service that is between two states, as in a loop of restarts.
    StartInLoop,
    Reload,
    /// Other changes on the host, such as a command. Holds the time since the last of them.
    OtherChanges(Duration),
}

impl Disturbance {
    const fn is_start(self) -> bool {
        matches!(self, Self::Start | Self::StartAfterFailure | Self::StartInLoop)
    }
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Phase {
    /// The service runs, or has exited cleanly and will be started again.
    Active,
    /// The service is starting or reloading.
    Loading,
    Stopping,
    /// The service has failed or was killed, and systemd will start it again.
    AwaitsRestart,
    Ended,
    Failed,
}

/// The state of a service at one moment.
pub(super) struct Sample {
    pub(super) phase: Phase,
    /// Number of automatic restarts. systemd counts them since version 235.
    pub(super) restarts: Option<u32>,
    main_process: Option<u32>,
    cgroup: String,
}

pub(super) struct Watch<'w> {
    systemd: &'w Systemd,
    unit: String,
    disturbance: Disturbance,
    /// Start of the part of the journal that an error shows.
    since: SystemTime,
    time: Duration,
    ends_when_idle: bool,
    restarts_before: Option<u32>,
    /// The workers before a reload of nginx, which shows its success only by new ones.
    old_workers: Option<Vec<u32>>,
    postgres: Option<PostgresReload>,
    /// The signs of readiness from before the restart, until the service shows them again.
    awaited_readiness: Option<Readiness>,
    /// True if only a failure counts, because the unit need not keep running.
    may_end: bool,
    /// The watches of the units that do the work of a unit without a process.
    parts: Vec<Self>,
}

impl<'w> Watch<'w> {
    /// Prepares a watch. Call this before the action, during which the service may already fail and return.
    pub(super) fn prepare(
        systemd: &'w Systemd,
        unit: &str,
        disturbance: Disturbance,
        since: SystemTime,
        declared_time: Option<Duration>,
    ) -> Result<Self> {
        let prepare = |unit: &str, disturbance| Self::prepare_alone(systemd, unit, disturbance, since, declared_time);
        let (mut watch, has_process) = prepare(unit, disturbance)?;
        if !has_process {
            for (name, is_wanted) in systemd.parts_of(unit)? {
                let phase = systemd.sample(&name)?.phase;
                let may_loop = matches!(phase, Phase::Loading | Phase::Stopping | Phase::AwaitsRestart);
                let disturbance = match disturbance {
                    _ if may_loop && disturbance.is_start() => Disturbance::StartInLoop,
                    Disturbance::StartInLoop => Disturbance::StartAfterFailure,
                    other => other,
                };
                if is_wanted || phase == Phase::Active {
                    if disturbance.is_start() {
                        // A start resets the count of restarts, so new failures could hide below the old count.
                        systemd.call_manager("ResetFailedUnit", &name)?;
                    }
                    let (part, _) = prepare(&name, disturbance)?;
                    watch.parts.push(Self { may_end: true, ..part });
                }
            }
        }
        Ok(watch)
    }

    /// Returns the watch of a unit without its parts, and whether the unit has a lasting process.
    fn prepare_alone(
        systemd: &'w Systemd,
        unit: &str,
        disturbance: Disturbance,
        since: SystemTime,
        declared_time: Option<Duration>,
    ) -> Result<(Self, bool)> {
        let names = ["Type", "NRestarts", "MainPID", "ControlGroup"].map(|name| (SERVICE_INTERFACE, name));
        let [service_type, restarts, main, cgroup] = systemd.optional_properties(unit, names)?;
        let main = into_number(main).filter(|id| *id != 0);
        let has_process = matches!(&service_type, Value::Text(name) if name != "oneshot");
        let reports_readiness = into_text(service_type).starts_with("notify");
        let restarts_before = into_number(restarts);
        let time = match disturbance {
            Disturbance::OtherChanges(ago) if has_process => {
                declared_time.unwrap_or(WATCH_TIME).min(WATCH_TIME).saturating_sub(ago)
            }
            Disturbance::OtherChanges(_) => Duration::ZERO,
            _ if !has_process => declared_time.unwrap_or_default(),
            Disturbance::StartAfterFailure | Disturbance::StartInLoop => {
                declared_time.unwrap_or_else(|| Attempts::of(unit).watch_time().max(WATCH_TIME_AFTER_FAILURE))
            }
            Disturbance::Start | Disturbance::Reload => declared_time.unwrap_or(WATCH_TIME),
        };
        let reloads_nginx = |main: &u32| disturbance == Disturbance::Reload && !time.is_zero() && is_nginx(*main);
        let watch = Self {
            systemd,
            unit: unit.to_owned(),
            disturbance,
            since,
            time,
            // Only a new listener shows that a program has read its configuration.
            ends_when_idle: declared_time.is_none() && disturbance == Disturbance::Start,
            restarts_before,
            old_workers: main
                .filter(reloads_nginx)
                .map(children_of)
                .filter(|old| !old.is_empty()),
            postgres: main
                .filter(|_| disturbance == Disturbance::Reload)
                .and_then(|main| PostgresReload::prepare(main, systemd.began)),
            awaited_readiness: main
                .filter(|_| disturbance == Disturbance::Start && !time.is_zero() && !reports_readiness)
                .map(|main| Readiness::of(main, &into_text(cgroup))),
            may_end: false,
            parts: Vec::new(),
        };
        Ok((watch, has_process))
    }

    pub(super) fn may_loop(&self) -> bool {
        self.disturbance == Disturbance::StartInLoop || self.parts.iter().any(Self::may_loop)
    }

    /// Excuses the one restart that systemd can make in a loop before the run's start takes effect. Call this as soon
    /// as that start has ended. If the service is not up at that moment, it has failed again.
    pub(super) fn excuse_earlier_restart(&mut self) -> Result<()> {
        if self.disturbance == Disturbance::StartInLoop {
            // Read the count first, so that it cannot include a failure after the look at the phase.
            let restarts = self.sample()?.restarts;
            if matches!(self.sample()?.phase, Phase::Active | Phase::Ended) {
                self.restarts_before = restarts.min(self.restarts_before.map(|count| count + 1));
            }
        }
        self.parts.iter_mut().try_for_each(Self::excuse_earlier_restart)
    }

    /// Watches the service, and returns an error with the end of its journal if it does not keep running. Except after
    /// a start, the service may end once if systemd brings it back: some programs reload in that way.
    pub(super) fn run(mut self) -> Result<()> {
        let began = Instant::now();
        self.run_alone()?;
        self.parts.into_iter().try_for_each(|mut part| {
            part.time = part.time.saturating_sub(began.elapsed());
            part.run_alone()
        })
    }

    fn run_alone(&mut self) -> Result<()> {
        self.await_steady_state()?;
        if self.systemd.keeps_failing(&self.unit)? {
            return Err(self.error("failed"));
        }
        if !self.await_new_workers()? {
            let hint = "nginx keeps its old settings; its error log has the reason, such as a port in use";
            return Err(SystemError::Other(format!(
                "{}\n{hint}",
                self.error("started no worker")
            )));
        }
        if let Some(lines) = self.postgres.as_ref().and_then(PostgresReload::find_ignored_settings) {
            return Err(SystemError::Other(format!(
                "{} ignores these settings:\n{lines}",
                self.unit
            )));
        }
        match self.disturbance == Disturbance::Reload && self.reports_failed_reload()? {
            true => Err(self.error("reported a failure")),
            false => Ok(()),
        }
    }

    /// Returns `false` if the old workers remain the only ones.
    fn await_new_workers(&self) -> Result<bool> {
        let Some(old) = &self.old_workers else {
            return Ok(true);
        };
        let Some(main) = self.sample()?.main_process else {
            return Ok(true);
        };
        let (mut remaining, deadline) = (MAX_FORK_TIME, Instant::now() + MAX_STARVED_TIME);
        while children_of(main).iter().all(|worker| old.contains(worker)) {
            if remaining.is_zero() || Instant::now() >= deadline {
                return Ok(false);
            }
            std::thread::sleep(POLL_INTERVAL);
            if has_state(main, 'S') {
                remaining = remaining.saturating_sub(POLL_INTERVAL);
            }
        }
        Ok(true)
    }

    /// Reads the status and the log of the daemon. For systemd, a reload by a signal always succeeds.
    fn reports_failed_reload(&self) -> Result<bool> {
        let [status] = self
            .systemd
            .optional_properties(&self.unit, [(SERVICE_INTERFACE, "StatusText")])?;
        let status = into_text(status).to_lowercase();
        let (since, filter) = (since_option(self.since), format!("_SYSTEMD_UNIT={}", self.unit));
        let log = run_diagnostic(["journalctl", "-qo", "cat", &since, &filter]).unwrap_or_default();

        Ok(status.contains("reload") && status.contains("failed")
            || log.lines().any(|line| line.ends_with(") : Loading failure!")))
    }

    fn await_steady_state(&mut self) -> Result<()> {
        let is_start = self.disturbance.is_start();
        let (mut remaining, mut deadline) = (self.time, Instant::now() + self.time + MAX_EXTRA_TIME);
        let (mut has_ended, mut has_returned) = (false, false);
        let mut first_times = BTreeMap::new();
        let mut excused = u32::from(!is_start);
        let start_deadline = Instant::now() + MAX_START_TIME;
        loop {
            let sample = self.sample()?;
            if Instant::now() >= start_deadline {
                self.awaited_readiness = None;
            }
            let is_starting = self.is_starting(&sample);
            if is_starting {
                deadline = Instant::now() + remaining + MAX_EXTRA_TIME;
            }
            // A restart by hand resets the count.
            self.restarts_before = self.restarts_before.min(sample.restarts);
            let restarts = sample.restarts.unwrap_or(0) - self.restarts_before.unwrap_or(0);
            let awaits_restart = sample.phase == Phase::AwaitsRestart;
            if restarts > excused && Attempts::of(&self.unit).clean_restarts >= restarts {
                excused = restarts;
            }
            let is_looping = restarts > excused || awaits_restart && (is_start || has_returned);
            if is_looping || sample.phase == Phase::Failed {
                return Err(self.error("failed"));
            }
            if !has_ended && (awaits_restart || restarts > 0) {
                has_ended = true;
                remaining = self.time.max(WATCH_TIME_AFTER_FAILURE);
                if matches!(self.disturbance, Disturbance::OtherChanges(_)) {
                    deadline = Instant::now() + MAX_RETURN_TIME;
                }
            }
            if has_ended && !has_returned && !awaits_restart {
                has_returned = true;
                deadline = Instant::now() + remaining + MAX_EXTRA_TIME;
            }
            // A process that has neither slept nor worked may not have read its configuration yet.
            let is_starved = sample.main_process.is_some_and(|process| {
                let Some(used) = processor_time(process) else {
                    return false;
                };
                let of_workers: Duration = self.workers_of(process).into_iter().filter_map(processor_time).sum();
                let used = used + of_workers;
                let first = first_times.entry(process).or_insert(used);
                // The sum falls when a worker ends.
                *first = used.min(*first);
                let worked = used.saturating_sub(*first);
                let is_waiting = match sample.phase {
                    Phase::Active => true,
                    Phase::Loading => !self.is_resting(process),
                    _ => false,
                };
                is_waiting && worked < MIN_WORK_TIME
            });
            let is_late = Instant::now() >= deadline + if is_starved { MAX_STARVED_TIME } else { Duration::ZERO };
            match sample.phase {
                // Only the caller knows whether the started unit is meant to keep running.
                Phase::Ended if is_start || self.may_end => return Ok(()),
                Phase::Stopping if is_late && self.may_end => return Ok(()),
                Phase::Ended => return Err(self.error("ended")),
                Phase::Stopping | Phase::AwaitsRestart if is_late => return Err(self.error("ended")),
                Phase::Active if is_late || remaining.is_zero() && !is_starting => return Ok(()),
                Phase::Loading if is_late => return Ok(()),
                _ => remaining = trace::measure(Activity::Watch, || self.pause(&sample, remaining)),
            }
        }
    }

    /// Sleeps until systemd should be asked again. Returns the time that then remains.
    fn pause(&mut self, sample: &Sample, mut remaining: Duration) -> Duration {
        let is_active = sample.phase == Phase::Active;
        let ends_when_idle = self.ends_when_idle;
        // Without a count of restarts, a failure shows only for a moment.
        let interval = match is_active && sample.restarts.is_some() {
            true => QUERY_INTERVAL,
            false => POLL_INTERVAL,
        };
        let snapshot = || {
            (ends_when_idle && is_active && !sample.cgroup.is_empty())
                .then(|| ContextSwitchSnapshot::of_cgroup(&sample.cgroup))?
        };
        let (started, mut previous) = (Instant::now(), snapshot());
        loop {
            std::thread::sleep(POLL_INTERVAL);
            if is_active
                && !self.is_starting(sample)
                && sample.main_process.is_none_or(|process| self.is_resting(process))
            {
                remaining = remaining.saturating_sub(POLL_INTERVAL);
            }
            let current = snapshot();
            if current.is_some() && current == previous {
                return Duration::ZERO;
            }
            if remaining.is_zero() || started.elapsed() >= interval {
                return remaining;
            }
            previous = current;
        }
    }

    /// Returns whether a restarted service has not yet been as ready as before.
    fn is_starting(&mut self, sample: &Sample) -> bool {
        let Some(main) = sample.main_process.filter(|_| sample.phase == Phase::Active) else {
            return false;
        };
        self.awaited_readiness
            .take_if(|before| !Readiness::of(main, &sample.cgroup).lacks_a_sign_of(*before));
        self.awaited_readiness.is_some()
    }

    /// Returns whether the main process sleeps, and none of its workers needs a processor.
    fn is_resting(&self, main: u32) -> bool {
        has_state(main, 'S') && !self.workers_of(main).into_iter().any(|worker| has_state(worker, 'R'))
    }

    /// Returns the children of a main process that reloads. PHP reads its configuration only after they have ended.
    fn workers_of(&self, main: u32) -> Vec<u32> {
        match self.disturbance {
            Disturbance::Reload => children_of(main),
            _ => Vec::new(),
        }
    }

    fn sample(&self) -> Result<Sample> {
        self.systemd.sample(&self.unit)
    }

    fn error(&self, verb: &str) -> SystemError {
        let moment = match self.disturbance {
            Disturbance::Start | Disturbance::StartAfterFailure | Disturbance::StartInLoop => "right after its start",
            Disturbance::Reload => "right after its reload",
            Disturbance::OtherChanges(_) => "during the run",
        };
        let journal = journal_entries(&self.unit, Some(self.since), JOURNAL_LINES);
        let reason = journal.unwrap_or_else(|| "it wrote nothing to the journal".to_owned());
        SystemError::Other(format!("{} {verb} {moment}:\n{reason}", self.unit))
    }
}

fn children_of(main: u32) -> Vec<u32> {
    let children = std::fs::read_to_string(format!("/proc/{main}/task/{main}/children")).unwrap_or_default();
    children.split(' ').filter_map(|id| id.parse().ok()).collect()
}

fn is_nginx(main: u32) -> bool {
    std::fs::read(format!("/proc/{main}/cmdline")).is_ok_and(|title| title.starts_with(b"nginx: master process"))
}

impl Systemd {
    pub(super) fn sample(&self, unit: &str) -> Result<Sample> {
        let names = [
            (UNIT_INTERFACE, "ActiveState"),
            (UNIT_INTERFACE, "SubState"),
            (SERVICE_INTERFACE, "NRestarts"),
            (SERVICE_INTERFACE, "MainPID"),
            (SERVICE_INTERFACE, "ControlGroup"),
        ];
        let [active, sub_state, restarts, process, cgroup] = self.optional_properties(unit, names)?;
        let awaits_restart = into_text(sub_state).contains(AUTO_RESTART_STATE);
        let phase = match into_text(active).as_str() {
            _ if awaits_restart && self.has_exited_cleanly(unit)? => Phase::Active,
            _ if awaits_restart => Phase::AwaitsRestart,
            "active" => Phase::Active,
            "activating" | "reloading" | "refreshing" => Phase::Loading,
            "deactivating" => Phase::Stopping,
            "inactive" => Phase::Ended,
            _ => Phase::Failed,
        };
        Ok(Sample {
            phase,
            restarts: into_number(restarts),
            main_process: into_number(process).filter(|id| *id != 0),
            cgroup: into_text(cgroup),
        })
    }

    fn has_exited_cleanly(&self, unit: &str) -> Result<bool> {
        const EXITED: Value = Value::Number(1);
        let names = ["Result", "ExecMainCode"].map(|name| (SERVICE_INTERFACE, name));
        let [result, code] = self.optional_properties(unit, names)?;
        // The next start resets both, and the count of restarts then shows it.
        Ok(into_text(result) == "success" && (code == EXITED || code == Value::Number(0)))
    }

    /// Returns the services that restart or reload with a unit, as `postgresql@15-main` does with `postgresql`. Each
    /// comes with whether a start of the unit starts it.
    pub(super) fn parts_of(&self, unit: &str) -> Result<Vec<(String, bool)>> {
        let names = ["ConsistsOf", "PropagatesReloadTo", "Wants", "Requires"].map(|name| (UNIT_INTERFACE, name));
        let [mut parts, reloaded, wanted, required] = self.optional_properties(unit, names)?.map(into_texts);
        parts.extend(reloaded);
        parts.order();
        parts.dedup();
        parts.retain(|part| part.rsplit('.').next() == Some("service"));
        let with_start = |part: String| {
            let is_wanted = wanted.contains(&part) || required.contains(&part);
            (part, is_wanted)
        };
        Ok(parts.into_iter().map(with_start).collect())
    }
}

/// Returns the processor time that a process has used.
fn processor_time(process: u32) -> Option<Duration> {
    let stat = std::fs::read(format!("/proc/{process}/stat")).ok()?;
    let stat = String::from_utf8_lossy(&stat);
    let times = stat.rsplit_once(") ")?.1.split(' ').skip(11).take(2);
    let ticks: u64 = times.map(|ticks| ticks.parse::<u64>().ok()).sum::<Option<_>>()?;
    Some(Duration::from_millis(ticks * TICK_MILLISECONDS))
}

/// Returns whether a process has a state: `S` if it sleeps, `R` if it works or waits for a processor.
fn has_state(process: u32, state: char) -> bool {
    let status = std::fs::read(format!("/proc/{process}/status")).unwrap_or_default();
    String::from_utf8_lossy(&status).contains(&format!("\nState:\t{state}"))
}

fn into_number(value: Value) -> Option<u32> {
    match value {
        Value::Number(number) => Some(number),
        _ => None,
    }
}

pub(super) fn into_text(value: Value) -> String {
    match value {
        Value::Text(text) => text,
        _ => String::new(),
    }
}
