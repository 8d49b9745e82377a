use super::chronos_schedule::{is_same_period, is_same_schedule};
use super::http_api::{HttpApi, expect_json, rejection_error, reveal_secrets};
use super::json_state::{compare, fill_in_current_values, format_for_diff, superseded_fields, to_pretty_json};
use crate::model::{Check, Converge, Diff, Error, HttpAnswer, HttpChange, ReadSystem, Resource, Result, Shown, System};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};

/// Statistics fields that Chronos adds to a job. They must be removed before the job is sent back to Chronos.
const STATISTICS_FIELDS: [&str; 5] = [
    "successCount",
    "errorCount",
    "errorsSinceLastSuccess",
    "lastSuccess",
    "lastError",
];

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
}

impl ChronosJob {
    /// Creates a resource for a job that must match `job`.
    #[must_use]
    pub fn new(name: impl Into<String>, api: HttpApi, job: Json) -> Self {
        Self {
            name: name.into(),
            api,
            job: Some(job),
        }
    }

    /// Creates a resource for a job that must not exist.
    #[must_use]
    pub fn absent(name: impl Into<String>, api: HttpApi) -> Self {
        Self {
            name: name.into(),
            api,
            job: None,
        }
    }

    /// Reads the current job from Chronos. Also returns the URL path prefix of the scheduler API, which depends on the
    /// version of Chronos.
    fn read_current_job(&self, system: &dyn ReadSystem) -> Result<(&'static str, Option<Json>)> {
        let action = format!("read job {}", self.name);
        let (mut path, mut response) = (SCHEDULER_PATH, self.api.get(system, &format!("{SCHEDULER_PATH}/jobs"))?);
        if response.status == 404 {
            let other = self.api.get(system, &format!("{CHRONOS_2_SCHEDULER_PATH}/jobs"))?;
            if other.status != 404 {
                (path, response) = (CHRONOS_2_SCHEDULER_PATH, other);
            }
        }
        match expect_json(&response, "Chronos", &action, system)? {
            Json::Array(jobs) => {
                let job = jobs.into_iter().find(|job| job["name"].as_str() == Some(&self.name));
                Ok((path, job))
            }
            _ => Err(Error::message(format!(
                "cannot {action}: expected a list of jobs from Chronos"
            ))),
        }
    }

    fn diff(&self, system: &dyn ReadSystem, current: Option<&Json>) -> Result<Diff> {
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
                let revealed = fill_in_current_values(reveal_secrets(desired, system)?, current);
                compare(
                    &fill_in_current_values(desired.clone(), current),
                    &revealed,
                    current,
                    &mut diff,
                );
                let has_time_zone = desired["scheduleTimeZone"]
                    .as_str()
                    .is_some_and(|zone| !zone.is_empty());
                let is_same = |name: &str| match (name, desired[name].as_str(), current[name].as_str()) {
                    ("schedule", Some(desired), Some(current)) => is_same_schedule(desired, current, has_time_zone),
                    ("epsilon", Some(desired), Some(current)) => is_same_period(desired, current),
                    _ => false,
                };
                diff.changes.retain(|change| !is_same(&change.property));
                for (name, value) in fields_to_remove(desired, current) {
                    diff.push(name, format_for_diff(value), Shown::Absent);
                }
            }
        }
        Ok(diff)
    }

    /// Returns an error if Chronos rejected a change. Status 404 counts as success when deleting a job.
    fn expect_success(&self, action: &str, response: &HttpAnswer, system: &dyn ReadSystem) -> Result<()> {
        match response.status {
            200..300 => Ok(()),
            404 if self.job.is_none() => Ok(()),
            _ => {
                let action = format!("{action} job {}", self.name);
                Err(rejection_error(response, "Chronos", &action, system))
            }
        }
    }
}

fn fields_to_remove<'a>(desired: &Json, current: &'a Json) -> Vec<(&'static str, &'a Json)> {
    FIELD_GROUPS
        .into_iter()
        .flat_map(|group| superseded_fields(group, desired, current))
        .collect()
}

impl Converge for ChronosJob {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let (_, current) = self.read_current_job(system)?;
        Ok(self.diff(system, current.as_ref())?.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let (path, current) = self.read_current_job(system)?;
        let Some(desired) = &self.job else {
            let target = format!("{path}/job/{}", self.name);
            let response = self.api.send(system, HttpChange::Delete, &target, b"")?;
            return self.expect_success("remove", &response, system);
        };
        let mut revealed = reveal_secrets(desired, system)?;
        if let Some(current) = &current {
            revealed = fill_in_current_values(revealed, current);
        }
        let Json::Object(desired_fields) = revealed else {
            return Err(Error::message(format!(
                "invalid job {}: expected a JSON object",
                self.name
            )));
        };
        // Start from the fields of the current job. Chronos replaces the whole job, so the request must also contain
        // the unchanged fields.
        let mut job = Map::new();
        if let Some(current) = current {
            let removed: Vec<&str> = fields_to_remove(desired, &current)
                .into_iter()
                .map(|(name, _)| name)
                .collect();
            if let Json::Object(fields) = current {
                job = fields;
            }
            for name in STATISTICS_FIELDS.into_iter().chain(["parents"]).chain(removed) {
                job.remove(name);
            }
        }
        let current_schedule = job.remove("schedule").filter(|_| !diff.has("schedule"));
        job.extend(desired_fields);
        if let Some(schedule) = current_schedule
            && job.contains_key("schedule")
        {
            // The schedule is unchanged, so send the one that Chronos has stored. The start time in the definition may
            // be in the past, and sending it would make Chronos run the job at once.
            job.insert("schedule".to_owned(), schedule);
        }
        let endpoint = if job.contains_key("parents") {
            "dependency"
        } else {
            "iso8601"
        };
        let target = format!("{path}/{endpoint}");
        let body = Json::Object(job).to_string();
        let response = self.api.send(system, HttpChange::Post, &target, body.as_bytes())?;
        self.expect_success("save", &response, system)
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.job.as_ref()?;
        Some(Box::new(Self {
            job: None,
            ..self.clone()
        }))
    }
}
