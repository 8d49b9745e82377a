//! The record that `deploy` leaves in a job. Chronos has no labels, so the record is an environment variable.

use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};

pub(crate) const MARK_VARIABLE: &str = "MESOS_IAC_JOB";

const VARIABLES: &str = "environmentVariables";

/// Fields that keep a value from elsewhere unless a definition sets them, or has set them.
const OPTIONAL_FIELDS: [&str; 11] = [
    "concurrent",
    "cpus",
    "description",
    "disabled",
    "disk",
    "epsilon",
    "mem",
    "owner",
    "retries",
    "runAsUser",
    "uris",
];

/// The origin of a job, and the parts of its definition that Chronos cannot tell. Later releases may add fields.
#[derive(Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct JobMark {
    pub(super) cluster: String,
    /// Name of the job, so that a copy has no valid mark.
    job: String,
    /// The declared schedule. Chronos advances its own with each run.
    pub(super) schedule: String,
    /// The declared ones among the optional fields.
    pub(super) fields: Vec<String>,
}

impl JobMark {
    pub(super) fn new(cluster: &str, job: &Json) -> Self {
        let text = |name| job[name].as_str().unwrap_or_default().to_owned();
        let fields = OPTIONAL_FIELDS.into_iter().filter(|name| job.get(name).is_some());
        Self {
            cluster: cluster.to_owned(),
            job: text("name"),
            schedule: text("schedule"),
            fields: fields.map(str::to_owned).collect(),
        }
    }

    /// Removes the mark from a listed job.
    pub(super) fn take(job: &mut Json) -> Option<Self> {
        let variables = job.get_mut(VARIABLES)?.as_array_mut()?;
        let index = variables.iter().position(|one| one["name"] == MARK_VARIABLE)?;

        let mark: Self = serde_json::from_str(variables.remove(index)["value"].as_str()?).ok()?;
        (job["name"] == mark.job).then_some(mark)
    }

    pub(super) fn add_to(&self, job: &mut Json) {
        if let Some(Json::Array(variables)) = job.get_mut(VARIABLES) {
            variables.push(json!({ "name": MARK_VARIABLE, "value": json!(self).to_string() }));
        }
    }
}
