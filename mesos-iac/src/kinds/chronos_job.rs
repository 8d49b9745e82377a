use super::chronos_mark::JobMark;
use super::chronos_schedule::{describe_immediate_run, is_ahead_without_runs, is_same_period, is_same_schedule};
use super::http_api::{HttpApi, expect_json, rejection_error, reveal_secrets};
use super::json_state::{compare, fill_in_current_values, format_for_diff, superseded_fields, to_pretty_json};
use crate::model::hooks::Verification;
use crate::model::{Check, Converge, Diff, Error, HttpAnswer, HttpChange, ReadSystem, Resource, Result, Shown, System};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use std::time::{Duration, Instant};

/// Time within which Chronos 3 must list a new job. Another thread registers it.
const LISTING_TIMEOUT: Duration = Duration::from_secs(30);

/// Groups of job fields that are managed together. If the definition sets only some fields of a group, the group's
/// other fields are removed from the job.
const FIELD_GROUPS: [&[&str]; 2] = [&["schedule", "scheduleTimeZone", "parents"], &["command", "container"]];

/// URL path prefix of the scheduler API in Chronos 3 and later.
const SCHEDULER_PATH: &str = "/v1/scheduler";

/// URL path prefix of the scheduler API in Chronos 2.x.
const CHRONOS_2_SCHEDULER_PATH: &str = "/scheduler";

/// Ensures that a Chronos job matches a JSON definition, or that it does not exist.
///
/// Fields that the JSON omits keep their current values, except in two groups. The first group is `schedule`,
/// `scheduleTimeZone` and `parents`. The second is `command` and `container`. If the JSON sets only some fields of a
/// group, the group's other fields are removed from the job.
///
/// With every run of the job, Chronos moves the start of the schedule forward and decrements the number of repetitions.
/// The resource does not treat these changes as drift.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.chronos-job", key = name)]
pub struct ChronosJob {
    name: String,
    api: HttpApi,
    /// Desired job. Contains references to secrets instead of their values. `None` if the job must not exist.
    job: Option<Json>,
    /// Cluster whose [`JobMark`] each change writes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) cluster: Option<String>,
    /// Reason why the declared release of Chronos cannot store the job.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) refusal: Option<String>,
}

/// A job as Chronos lists it, apart from its mark.
struct ListedJob {
    json: Json,
    mark: Option<JobMark>,
}

impl ChronosJob {
    /// Creates a resource for a job that must match `job`.
    #[must_use]
    pub fn new(name: impl Into<String>, api: HttpApi, job: Json) -> Self {
        Self {
            job: Some(job),
            ..Self::absent(name, api)
        }
    }

    /// Creates a resource for a job that must not exist.
    #[must_use]
    pub fn absent(name: impl Into<String>, api: HttpApi) -> Self {
        Self {
            name: name.into(),
            api,
            job: None,
            cluster: None,
            refusal: None,
        }
    }

    /// Reads the current job from Chronos. Also returns the URL path prefix of the scheduler API, which depends on the
    /// version of Chronos.
    fn read_current_job(&self, system: &dyn ReadSystem) -> Result<(&'static str, Option<ListedJob>)> {
        let (path, jobs) = list_jobs(&self.api, system, &format!("read job {}", self.name))?;
        let job = jobs
            .into_iter()
            .find(|job| job["name"] == self.name)
            .map(|mut json| ListedJob {
                mark: self.cluster.as_ref().and_then(|_| JobMark::take(&mut json)),
                json,
            });
        Ok((path, job))
    }

    fn diff(&self, system: &dyn ReadSystem, current: Option<&ListedJob>) -> Result<Diff> {
        let mut diff = Diff::new();
        match (&self.job, current) {
            (None, None) => {}
            (None, Some(_)) => diff.push("job", "present", Shown::Absent),
            (Some(desired), None) => {
                // Read the secrets only to check them, so that `plan` can report an unusable secret.
                reveal_secrets(desired, system)?;
                diff.push("job", Shown::Absent, Shown::Text(to_pretty_json(desired)));
            }
            (Some(desired), Some(current)) => {
                current.compare(desired, reveal_secrets(desired, system)?, &mut diff);
                if let Some((old, cluster)) = current.mark.as_ref().zip(self.cluster.as_ref()) {
                    let new = JobMark::new(cluster, desired);
                    if old.cluster != new.cluster {
                        diff.push("cluster", &*old.cluster, new.cluster);
                    } else if diff.is_empty() && old.fields != new.fields {
                        diff.push("declared fields", old.fields.join(" "), new.fields.join(" "));
                    }
                }
            }
        }
        Ok(diff)
    }

    /// Returns the whole job, because Chronos resets each field that a request lacks.
    fn build_request(&self, desired: Json, current: Option<&ListedJob>) -> Result<Json> {
        let mark = self.cluster.as_ref().map(|cluster| JobMark::new(cluster, &desired));
        let mut job = match (current, desired) {
            (Some(current), desired @ Json::Object(_)) => current.updated_with(desired),
            (None, Json::Object(fields)) => fields,
            _ => {
                return Err(Error::message(format!(
                    "invalid job {}: expected a JSON object",
                    self.name
                )));
            }
        };
        // Chronos before 3.0.1 requires a command, and unpacks nothing by default.
        job.entry("command").or_insert_with(|| "".into());
        let files = job
            .get_mut("fetch")
            .and_then(Json::as_array_mut)
            .filter(|_| mark.is_some());
        for file in files.into_iter().flatten().filter_map(Json::as_object_mut) {
            file.insert("extract".to_owned(), Json::Bool(true));
        }

        let mut job = Json::Object(job);
        if let Some(mark) = mark {
            mark.add_to(&mut job);
        }
        Ok(job)
    }

    fn expect_success(&self, action: &str, response: &HttpAnswer, system: &dyn ReadSystem) -> Result<()> {
        match response.status {
            200..300 => Ok(()),
            _ => Err(rejection_error(
                response,
                "Chronos",
                &format!("{action} job {}", self.name),
                system,
            )),
        }
    }

    /// Reads the job back, because Chronos drops what it does not know, and still reports success.
    fn read_back(&self, system: &dyn ReadSystem) -> Result<()> {
        let (started, mut pause) = (Instant::now(), Duration::from_millis(1));
        loop {
            let diff = self.diff(system, self.read_current_job(system)?.1.as_ref())?;
            if diff.is_empty() {
                return Ok(());
            }
            if !diff.has("job") || started.elapsed() > LISTING_TIMEOUT {
                let properties: Vec<&str> = diff.changes.iter().map(|change| &*change.property).collect();
                return Err(Error::message(format!(
                    "job {} still differs after Chronos accepted the change ({}); check that the definition has the \
                     running release of Chronos",
                    self.name,
                    properties.join(", ")
                )));
            }

            std::thread::sleep(pause);
            pause = (pause * 4).min(Duration::from_secs(1));
        }
    }
}

/// Returns the path of the scheduler's API, which depends on the release, and all jobs.
pub(super) fn list_jobs(api: &HttpApi, system: &dyn ReadSystem, action: &str) -> Result<(&'static str, Vec<Json>)> {
    let (mut path, mut response) = (SCHEDULER_PATH, api.get(system, &format!("{SCHEDULER_PATH}/jobs"))?);
    if response.status == 404 {
        let other = api.get(system, &format!("{CHRONOS_2_SCHEDULER_PATH}/jobs"))?;
        if other.status != 404 {
            (path, response) = (CHRONOS_2_SCHEDULER_PATH, other);
        }
    }

    match expect_json(&response, "Chronos", action, system)? {
        Json::Array(jobs) => Ok((path, jobs)),
        _ => Err(Error::message(format!(
            "cannot {action}: expected a list of jobs from Chronos"
        ))),
    }
}

impl ListedJob {
    /// Returns whether Chronos has the desired schedule, perhaps advanced by runs.
    fn has_schedule_of(&self, desired: &Json) -> bool {
        let Some((wanted, listed)) = desired["schedule"].as_str().zip(self.json["schedule"].as_str()) else {
            return false;
        };
        let [zone, listed_zone] = [desired, &self.json].map(|job| job["scheduleTimeZone"].as_str().unwrap_or_default());
        let is_edited = match &self.mark {
            Some(mark) => mark.schedule != wanted,
            None => {
                self.json["successCount"] == 0 && !listed.starts_with("R0/") && is_ahead_without_runs(wanted, listed)
            }
        };

        !is_edited && zone == listed_zone && is_same_schedule(wanted, listed, !zone.is_empty())
    }

    /// Returns whether Chronos has disabled the job after its last repetition.
    fn is_finished(&self) -> bool {
        self.json["disabled"] == true
            && self.json["schedule"]
                .as_str()
                .is_some_and(|text| text.starts_with("R0/"))
    }

    /// Returns the fields that get their defaults again.
    fn fields_to_reset(&self, desired: &Json) -> Vec<&str> {
        let mut names: Vec<&str> = self
            .mark
            .iter()
            .flat_map(|mark| &mark.fields)
            .map(String::as_str)
            .collect();
        let has_trigger = desired.get("schedule").or(desired.get("parents")).is_some();
        if self.is_finished() && has_trigger && !self.has_schedule_of(desired) && !names.contains(&"disabled") {
            names.push("disabled");
        }

        names.retain(|name| desired.get(name).is_none());
        names
    }

    fn compare(&self, desired: &Json, revealed: Json, diff: &mut Diff) {
        let current = &self.json;
        let [shown, revealed] = [desired.clone(), revealed].map(|job| fill_in_current_values(job, current));
        compare(&shown, &revealed, current, diff);

        let has_schedule = self.has_schedule_of(desired);
        let texts = |pointer| {
            desired
                .pointer(pointer)?
                .as_str()
                .zip(current.pointer(pointer)?.as_str())
        };
        let is_same = |name: &str| match name {
            "schedule" => has_schedule,
            "disabled" => has_schedule && self.is_finished(),
            "epsilon" => texts("/epsilon").is_some_and(|(one, other)| is_same_period(one, other)),
            "container.type" => texts("/container/type").is_some_and(|(one, other)| one.eq_ignore_ascii_case(other)),
            _ => false,
        };
        diff.changes.retain(|change| !is_same(&change.property));

        // The new text can be the one to which Chronos has advanced the old schedule.
        if let Some((mark, schedule)) = self.mark.as_ref().zip(desired["schedule"].as_str())
            && mark.schedule != schedule
            && !diff.has("schedule")
        {
            diff.push("schedule", &*mark.schedule, schedule);
        }
        for (name, value) in fields_to_remove(desired, current) {
            diff.push(name, format_for_diff(value), Shown::Absent);
        }
        for name in self.fields_to_reset(desired) {
            diff.push(name, format_for_diff(&current[name]), "(default)");
        }
    }

    /// Returns the listed fields, including the statistics, with the changes of `desired`.
    fn updated_with(&self, desired: Json) -> Map<String, Json> {
        let mut job = self.json.as_object().cloned().unwrap_or_default();
        let removed = fields_to_remove(&desired, &self.json).into_iter().map(|(name, _)| name);
        for name in removed.chain(self.fields_to_reset(&desired)) {
            job.remove(name);
        }
        // The listing shows the same files in both fields. Chronos would store both, and fetch both.
        if job.contains_key("fetch") {
            job.remove(if desired.get("uris").is_some() { "fetch" } else { "uris" });
        }
        job.retain(|name, value| !value.is_null() && (name != "parents" || value.get(0).is_some()));

        let has_schedule = self.has_schedule_of(&desired);
        if let Json::Object(fields) = fill_in_current_values(desired, &self.json) {
            // The declared start may be in the past, so sending it again would run the job at once.
            job.extend(
                fields
                    .into_iter()
                    .filter(|(name, _)| name != "schedule" || !has_schedule),
            );
        }
        job
    }
}

fn fields_to_remove<'a>(desired: &Json, current: &'a Json) -> Vec<(&'static str, &'a Json)> {
    FIELD_GROUPS
        .into_iter()
        .flat_map(|group| superseded_fields(group, desired, current))
        .collect()
}

impl Verification for ChronosJob {
    fn warnings(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        let is_off = |job: ListedJob| job.json["disabled"] == true && !job.is_finished();
        let warning = "the job is disabled in Chronos; add `.enabled()` to turn it on, or `.disabled()` to accept that";
        Ok(Vec::from_iter(
            self.read_current_job(system)?
                .1
                .is_some_and(is_off)
                .then(|| warning.to_owned()),
        ))
    }
}

impl Converge for ChronosJob {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if let Some(reason) = &self.refusal {
            return Err(Error::message(format!("cannot deploy job {}: {reason}", self.name)));
        }
        let (path, current) = self.read_current_job(system)?;
        let mut diff = self.diff(system, current.as_ref())?;

        let is_rescheduled = ["job", "schedule", "scheduleTimeZone", "disabled"]
            .iter()
            .any(|name| diff.has(name));
        if let Some(desired) = self.job.as_ref().filter(|_| is_rescheduled) {
            let job = self.build_request(desired.clone(), current.as_ref())?;
            let [schedule, zone] = ["schedule", "scheduleTimeZone"].map(|name| job[name].as_str().unwrap_or_default());
            let run = describe_immediate_run(schedule, !zone.is_empty(), path == SCHEDULER_PATH);
            if let Some(run) = run.filter(|_| job["disabled"] != true) {
                diff.push("run", Shown::Absent, run);
            }
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let (path, current) = self.read_current_job(system)?;
        if let Some(desired) = &self.job {
            let job = self.build_request(reveal_secrets(desired, system)?, current.as_ref())?;
            let is_dependent = job.get("parents").is_some();
            let target = format!("{path}/{}", if is_dependent { "dependency" } else { "iso8601" });

            // Before 2.5, a job that becomes dependent also runs on its old schedule until its next update.
            let was_scheduled = current.is_some_and(|job| job.json.get("schedule").is_some());
            let is_repeated = is_dependent && was_scheduled && path == CHRONOS_2_SCHEDULER_PATH;
            for _ in 0..=u8::from(is_repeated) {
                let response = self
                    .api
                    .send(system, HttpChange::Post, &target, job.to_string().as_bytes())?;
                self.expect_success("save", &response, system)?;
            }
        } else if current.is_some() {
            let response = self
                .api
                .send(system, HttpChange::Delete, &format!("{path}/job/{}", self.name), b"")?;
            self.expect_success("remove", &response, system)?;
        }
        self.read_back(system)
    }

    fn verification(&self) -> Option<&dyn Verification> {
        (self.cluster.is_some() && self.job.as_ref()?.get("disabled").is_none()).then_some(self)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.job.as_ref()?;
        Some(Box::new(Self {
            job: None,
            ..self.clone()
        }))
    }
}
