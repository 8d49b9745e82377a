//! The rules by which Chronos saves, lists, runs and deletes jobs.

use super::fields::{copy, items, read_fetch, read_job, text, to_set};
use super::schedule::{DAY, Period, Schedule, Time, now};
use super::{Rejection, Release};
use serde_json::{Value as Json, json};
use std::collections::{BTreeMap, BTreeSet};

/// Default of the flag `schedule_horizon`: number of seconds by which 2.x queues runs in advance.
const HORIZON: i64 = 60;

/// Fields that a child keeps when its scheduled parent is deleted (`JobManagementResource`).
const KEPT_BY_CHILD: &str = "name command epsilon async executor executorFlags taskInfoData retries owner cpus mem \
    disk disabled softError highPriority uris fetch successCount errorCount lastSuccess lastError";

#[derive(Default)]
pub(super) struct Scheduler {
    pub(super) release: Release,
    pub(super) jobs: BTreeMap<String, Json>,
    pub(super) immediate_runs: Vec<String>,
    /// Stored jobs that are not yet in `JobGraph`, so no request finds them (3.0).
    unregistered: BTreeSet<String>,
    /// Schedules in memory, which can be ahead of the stored ones (`ScheduleStream`, 2.x).
    streams: BTreeMap<String, Schedule>,
    /// Jobs with a queued run, for which the stream has already advanced (2.x).
    queued: BTreeSet<String>,
}

impl Scheduler {
    pub(super) fn new(release: Release) -> Self {
        Self {
            release,
            ..Self::default()
        }
    }

    pub(super) fn find(&self, name: &str) -> Option<&Json> {
        self.jobs.get(name).filter(|_| !self.unregistered.contains(name))
    }

    pub(super) fn list(&mut self) -> Json {
        let mut jobs: Vec<Json> = self.jobs.keys().filter_map(|name| self.find(name)).cloned().collect();
        // JobManagementResource, since 2.5.0: `fetch` hides the stored `uris`. An empty `fetch` is filled from them.
        for job in &mut jobs {
            if job["fetch"] == json!([]) {
                job["fetch"] = items(&job["uris"])
                    .map(|uri| read_fetch(&json!({ "uri": uri }), self.release))
                    .collect();
            } else if job["fetch"].is_array() {
                job["uris"] = items(&job["fetch"]).map(|entry| entry["uri"].clone()).collect();
            }
        }

        self.register_new_jobs();
        jobs.into()
    }

    /// Follows the main loop of `JobScheduler` in 3.0. A job with a missing parent stays stored, but invisible.
    pub(super) fn register_new_jobs(&mut self) {
        while let Some(name) = self
            .unregistered
            .iter()
            .find(|name| self.has_all_parents(&self.jobs[*name]))
            .cloned()
        {
            self.unregistered.remove(&name);
        }
    }

    /// Follows `Iso8601JobResource` and `DependentJobResource`. Both replace a whole job of either type.
    pub(super) fn save(&mut self, sent: &Json, is_dependent: bool) -> Result<(), Rejection> {
        let job = read_job(sent, self.release)?;
        if job.get("parents").is_some() != is_dependent {
            return Err((500, "wrong type of job for this endpoint"));
        }
        let name = text(&job["name"]);
        let is_new = self.find(name).is_none();

        // JobUtils: 2.5.0 adds the dot to names, and 3.0.0 removes white space and `#`.
        let is_allowed = |c: char| match c {
            '.' => self.release >= (2, 5, 0),
            '#' | ' ' | '\t'..='\r' => self.release.0 < 3,
            _ => c.is_ascii_alphanumeric() || "_-".contains(c),
        };
        if name.is_empty() || !name.chars().all(is_allowed) {
            return Err((400, "invalid name"));
        }
        if is_dependent {
            self.check_parents(&job, is_new)?;
        } else {
            self.check_scheduled(&job, is_new)?;
        }

        // DependentJobResource, before 2.5.0: a job that becomes dependent keeps its stream until the next update.
        let was_dependent = self.find(name).is_some_and(|old| old.get("parents").is_some());
        if is_dependent && (was_dependent || self.release >= (2, 5, 0)) {
            self.streams.remove(name);
        }
        // JobScheduler, 3.0: another thread registers new jobs. Updates and deletions are visible at once.
        if is_new && self.release.0 >= 3 {
            self.unregistered.insert(name.to_owned());
        }
        self.store(job)
    }

    fn check_scheduled(&self, job: &Json, is_new: bool) -> Result<(), Rejection> {
        let start = Schedule::of(job).ok_or((400, "invalid schedule"))?.start.timestamp;
        // Iso8601JobResource checks the rest only for new jobs.
        let earliest_start = match self.release {
            (..3, _, _) => i64::MIN,
            (3, 0, 0) => now() - 365 * DAY,
            _ => 1,
        };
        if is_new && start < earliest_start {
            return Err((400, "start too far in the past"));
        }
        if is_new && job["uris"].get(0).is_some() && job["fetch"].get(0).is_some() {
            return Err((400, "both uris and fetch"));
        }
        Ok(())
    }

    fn check_parents(&self, job: &Json, is_new: bool) -> Result<(), Rejection> {
        if job["parents"] == json!([]) {
            Err((if is_new { 500 } else { 400 }, "no parents"))
        } else if is_new && self.release.0 >= 3 {
            // DependentJobResource, 3.0: the parents of a new job are not looked up.
            Ok(())
        } else if !self.has_all_parents(job) {
            Err((400, "unknown parent"))
        } else if self.depends_on(job, &job["name"]) {
            // JobGraph refuses the edge.
            Err((500, "cycle of jobs"))
        } else {
            Ok(())
        }
    }

    fn has_all_parents(&self, job: &Json) -> bool {
        items(&job["parents"]).all(|parent| self.find(text(parent)).is_some())
    }

    fn depends_on(&self, job: &Json, name: &Json) -> bool {
        items(&job["parents"]).any(|parent| parent == name || self.depends_on(&self.jobs[text(parent)], name))
    }

    fn store(&mut self, mut job: Json) -> Result<(), Rejection> {
        let name = text(&job["name"]).to_owned();
        if self.release.0 < 3 {
            self.start_stream(&name, &mut job)?;
        } else if is_due(&job) && !self.jobs.get(&name).is_some_and(is_due) {
            // TaskManager, 3.0: a job that was already due is not queued twice.
            self.immediate_runs.push(name.clone());
        }
        self.jobs.insert(name, job);
        Ok(())
    }

    /// Follows `JobScheduler` in 2.x: a write queues the runs between `epsilon` ago and the horizon, even if they
    /// have already happened.
    fn start_stream(&mut self, name: &str, job: &mut Json) -> Result<(), Rejection> {
        let Some(mut stream) = Schedule::of(job) else {
            return Ok(());
        };
        if job["disabled"] == true {
            self.streams.remove(name);
            return Ok(());
        }
        let now = now();
        let window_start = |job: &Json| {
            Time::utc(now)
                .plus(Period::parse(text(&job["epsilon"])).unwrap(), -1)
                .timestamp
        };

        // JobUtils: missed runs use up repetitions. If there are too few, the previous stream stays in effect.
        if stream.start.timestamp < window_start(job) {
            let skips = stream
                .count_skips(now, self.release)
                .ok_or((500, "period without a length in seconds"))?;
            if stream.repetitions.is_some_and(|left| left < skips) {
                return Ok(());
            }
            stream.advance(skips, skips);
        }

        // An update still uses the old `epsilon`, and then overwrites the advanced schedule with the one it was sent.
        let old = self.jobs.get(name);
        let earliest = window_start(old.unwrap_or(job));
        while stream.repetitions != Some(0) && stream.start.timestamp < now + HORIZON {
            let due = stream.start.timestamp;
            stream.advance(1, 1);
            assert!(stream.start.timestamp > due, "the fake has no empty periods");
            if due <= earliest {
                continue;
            }
            self.queued.insert(name.to_owned());
            if due <= now {
                self.immediate_runs.push(name.to_owned());
            }
            if old.is_none() {
                job["schedule"] = stream.to_string().into();
            }
        }
        self.streams.insert(name.to_owned(), stream);
        Ok(())
    }

    /// Follows `JobManagementResource`. Children inherit the parents or the schedule of the deleted job.
    pub(super) fn delete(&mut self, name: &str) -> Result<(), Rejection> {
        let job = self.find(name).ok_or((400, "unknown job"))?.clone();
        let registered = self.jobs.keys().filter_map(|name| self.find(name));
        let children: Vec<Json> = registered
            .filter(|child| items(&child["parents"]).any(|parent| parent == name))
            .cloned()
            .collect();

        for mut child in children {
            if let Some(inherited) = job.get("parents") {
                let others = items(&child["parents"]).filter(|parent| *parent != name);
                child["parents"] = to_set(others.chain(items(inherited)));
            } else {
                // The child loses its other parents, user, container, environment, arguments and constraints.
                let mut rebuilt = json!({ "runAsUser": "" });
                copy(&job, &mut rebuilt, "schedule");
                copy(&job, &mut rebuilt, "scheduleTimeZone");
                for field in KEPT_BY_CHILD.split(' ') {
                    copy(&child, &mut rebuilt, field);
                }
                child = read_job(&rebuilt, self.release)?;
            }
            self.store(child)?;
        }

        self.jobs.remove(name);
        self.streams.remove(name);
        self.queued.remove(name);
        Ok(())
    }

    pub(super) fn run(&mut self, name: &str) {
        self.register_new_jobs();
        let mut job = self.find(name).expect("unknown job").clone();
        assert!(job["disabled"] == false, "Chronos runs no disabled job");

        if self.release.0 >= 3 {
            record_launch(&mut job, self.release);
        } else if !self.queued.remove(name) && job.get("schedule").is_some() {
            // ScheduleStream, 2.x: each run takes one period and one repetition.
            let stream = self
                .streams
                .get_mut(name)
                .filter(|stream| stream.repetitions != Some(0));
            let stream = stream.expect("no run is left");
            stream.advance(1, 1);
            job["schedule"] = stream.to_string().into();
        }

        // JobScheduler counts the success, and disables a job without further repetitions.
        job["successCount"] = (job["successCount"].as_i64().unwrap() + 1).into();
        job["errorsSinceLastSuccess"] = 0.into();
        job["lastSuccess"] = Time::utc(now()).to_string().into();
        job["disabled"] = text(&job["schedule"]).starts_with("R0/").into();
        self.jobs.insert(name.to_owned(), job);
    }
}

/// Follows `JobScheduler` in 3.0: any start in the past is due, however old.
fn is_due(job: &Json) -> bool {
    job["disabled"] == false
        && Schedule::of(job)
            .is_some_and(|schedule| schedule.repetitions != Some(0) && schedule.start.timestamp <= now())
}

/// Follows `JobScheduler` in 3.0, which stores the job when it launches a task.
fn record_launch(job: &mut Json, release: Release) {
    // TaskManager, 3.0.0: the launched copy has the arguments in its command, so the command grows with each run.
    let arguments = items(&job["arguments"]).map(text).collect::<Vec<_>>().join(" ");
    if release == (3, 0, 0) && !arguments.is_empty() {
        job["command"] = format!("{} {}", text(&job["command"]), arguments.replace(';', "")).into();
    }

    // JobUtils: the start moves past the launch. Missed runs use up repetitions only in 3.0.0.
    if let Some(mut schedule) = Schedule::of(job) {
        let launch = now().max(schedule.start.timestamp + 1);
        let skips = schedule
            .count_skips(launch, release)
            .expect("this release cannot advance by years");
        let used = if release == (3, 0, 0) { skips } else { 1 };
        assert!(schedule.repetitions.is_none_or(|left| left >= used), "no run is left");
        schedule.advance(skips, used);
        job["schedule"] = schedule.to_string().into();
    }
}
