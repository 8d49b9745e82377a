use super::constraint::JobConstraint;
use crate::model::Problems;
use crate::words::{Location, Secret};
use crate::workloads::json::{ObjectBuilder, json_number};
use serde_json::{Value as Json, json};
use std::collections::BTreeMap;

/// A Chronos job: a command that runs on a schedule or after other jobs.
///
/// When the job already exists in Chronos, deploying it completely replaces these settings: schedule, time zone,
/// dependencies, command, container, environment, constraints and files to fetch. For example, an environment variable
/// that is not in the definition is removed. All other settings keep their current values unless the definition sets
/// them. A setting that leaves the definition gets its default again; `docs/guide/mesos.md` lists the exceptions.
#[derive(Debug, Clone)]
#[must_use = "a job has no effect until it is added to a cluster with `.workload(…)`"]
pub struct Job {
    pub(super) name: String,
    pub(super) location: Location,
    pub(super) schedule: Option<String>,
    pub(super) time_zone: Option<String>,
    pub(super) parents: Vec<String>,
    pub(super) command: Option<String>,
    pub(super) arguments: Vec<String>,
    pub(super) description: Option<String>,
    pub(super) owner: Option<String>,
    pub(super) user: Option<String>,
    pub(super) cpus: Option<f64>,
    pub(super) mem: Option<f64>,
    pub(super) disk: Option<f64>,
    pub(super) retries: Option<u32>,
    pub(super) epsilon: Option<String>,
    pub(super) disabled: Option<bool>,
    pub(super) concurrent: Option<bool>,
    pub(super) env: BTreeMap<String, Result<String, Secret>>,
    pub(super) fetch: Vec<String>,
    pub(super) container: Option<JobContainer>,
    pub(super) constraints: Vec<JobConstraint>,
}

/// Docker container in which a job's command runs.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct JobContainer {
    pub(super) image: String,
    pub(super) network: &'static str,
    pub(super) force_pull: bool,
    pub(super) volumes: Vec<(String, String, bool)>,
}

impl JobContainer {
    /// Creates a container from an image.
    #[must_use]
    pub fn new(image: impl Into<String>) -> Self {
        Self {
            image: image.into(),
            network: "HOST",
            force_pull: false,
            volumes: Vec::new(),
        }
    }

    /// Connects the container to the network of the agent. This is the default.
    #[must_use]
    pub const fn on_host(mut self) -> Self {
        self.network = "HOST";
        self
    }

    /// Connects the container to a bridge network on the agent.
    #[must_use]
    pub const fn bridge(mut self) -> Self {
        self.network = "BRIDGE";
        self
    }

    /// Pulls the image before each start.
    #[must_use]
    pub const fn force_pull(mut self) -> Self {
        self.force_pull = true;
        self
    }

    /// Mounts a path of the agent with write access.
    #[must_use]
    pub fn volume(mut self, host_path: impl Into<String>, container_path: impl Into<String>) -> Self {
        self.volumes.push((host_path.into(), container_path.into(), false));
        self
    }

    /// Mounts a path of the agent read-only.
    #[must_use]
    pub fn read_only_volume(mut self, host_path: impl Into<String>, container_path: impl Into<String>) -> Self {
        self.volumes.push((host_path.into(), container_path.into(), true));
        self
    }

    fn to_json(&self) -> Json {
        let mut object = ObjectBuilder::new();
        object.set("type", "DOCKER").set("image", self.image.as_str());
        // Send the following settings even if they have their default values. Otherwise, a setting that was removed
        // from the definition would keep its old value in Chronos.
        object.set("network", self.network);
        object.set("forcePullImage", self.force_pull);
        let volumes = self.volumes.iter().map(|(host, container, read_only)| {
            let mode = if *read_only { "RO" } else { "RW" };
            json!({ "hostPath": host, "containerPath": container, "mode": mode })
        });
        object.set("volumes", volumes.collect::<Vec<_>>());
        object.build()
    }
}

/// Creates a job. The name may contain letters, digits, `_`, `.` and `-`.
#[track_caller]
pub fn job(name: impl Into<String>) -> Job {
    Job {
        name: name.into(),
        location: Location::caller(),
        schedule: None,
        time_zone: None,
        parents: Vec::new(),
        command: None,
        arguments: Vec::new(),
        description: None,
        owner: None,
        user: None,
        cpus: None,
        mem: None,
        disk: None,
        retries: None,
        epsilon: None,
        disabled: None,
        concurrent: None,
        env: BTreeMap::new(),
        fetch: Vec::new(),
        container: None,
        constraints: Vec::new(),
    }
}

impl Job {
    /// Sets the schedule in the format `R[n]/start/period`. See [`Schedule`](super::Schedule).
    pub fn schedule(mut self, schedule: impl Into<String>) -> Self {
        self.schedule = Some(schedule.into());
        self
    }

    /// Sets the time zone of the schedule, such as `Europe/Berlin`.
    pub fn time_zone(mut self, name: impl Into<String>) -> Self {
        self.time_zone = Some(name.into());
        self
    }

    /// Runs the job after another job of the cluster instead of on a schedule. If this method is called several times,
    /// the job waits for all of the named jobs.
    pub fn after(mut self, job: impl Into<String>) -> Self {
        self.parents.push(job.into());
        self
    }

    /// Sets the command. A shell runs it, unless [`arguments`](Self::arguments) are set.
    pub fn command(mut self, command: impl Into<String>) -> Self {
        self.command = Some(command.into());
        self
    }

    /// Sets the arguments of the command. A command with arguments runs without a shell, and Chronos passes them wrongly:
    /// see the lint `job-command`. Put them into [`command`](Self::command) instead.
    pub fn arguments<T: Into<String>>(mut self, arguments: impl IntoIterator<Item = T>) -> Self {
        self.arguments = arguments.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the description.
    pub fn description(mut self, text: impl Into<String>) -> Self {
        self.description = Some(text.into());
        self
    }

    /// Sets the comma-separated email addresses to notify when the job fails.
    pub fn owner(mut self, addresses: impl Into<String>) -> Self {
        self.owner = Some(addresses.into());
        self
    }

    /// Sets the user who runs the job.
    pub fn user(mut self, name: impl Into<String>) -> Self {
        self.user = Some(name.into());
        self
    }

    /// Sets the number of CPUs, such as 0.5.
    pub const fn cpus(mut self, cpus: f64) -> Self {
        self.cpus = Some(cpus);
        self
    }

    /// Sets the memory in megabytes.
    pub fn mem(mut self, megabytes: impl Into<f64>) -> Self {
        self.mem = Some(megabytes.into());
        self
    }

    /// Sets the disk space in megabytes.
    pub fn disk(mut self, megabytes: impl Into<f64>) -> Self {
        self.disk = Some(megabytes.into());
        self
    }

    /// Sets the number of retries after a failure.
    pub const fn retries(mut self, times: u32) -> Self {
        self.retries = Some(times);
        self
    }

    /// Sets the maximum delay of a run, such as `PT15M`. If Chronos cannot start a run within this time, it skips the
    /// run. Chronos 3 lacks this setting.
    pub fn epsilon(mut self, period: impl Into<String>) -> Self {
        self.epsilon = Some(period.into());
        self
    }

    /// Disables the job.
    pub const fn disabled(mut self) -> Self {
        self.disabled = Some(true);
        self
    }

    /// Enables the job.
    pub const fn enabled(mut self) -> Self {
        self.disabled = Some(false);
        self
    }

    /// Allows a run to start before the previous one has finished. Needs Chronos 3.
    pub const fn concurrent(mut self) -> Self {
        self.concurrent = Some(true);
        self
    }

    /// Sets an environment variable.
    pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.env.insert(name.into(), Ok(value.into()));
        self
    }

    /// Sets an environment variable to a secret. mesos-iac hides the secret in all output, but users with access to the
    /// Chronos API can read it.
    pub fn env_secret(mut self, name: impl Into<String>, secret: Secret) -> Self {
        self.env.insert(name.into(), Err(secret));
        self
    }

    /// Fetches a file into the sandbox. Archives are unpacked.
    pub fn fetch(mut self, uri: impl Into<String>) -> Self {
        self.fetch.push(uri.into());
        self
    }

    /// Sets the Docker container in which the command runs.
    pub fn container(mut self, container: JobContainer) -> Self {
        self.container = Some(container);
        self
    }

    /// Adds a constraint that restricts which agents may run the job. An agent must satisfy all constraints.
    pub fn constraint(mut self, constraint: JobConstraint) -> Self {
        self.constraints.push(constraint);
        self
    }

    /// Returns the name.
    #[must_use]
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the source location where the job is declared.
    #[must_use]
    pub const fn declared_at(&self) -> &Location {
        &self.location
    }

    /// Returns the JSON of the job for the Chronos API. Secrets appear as references, not as their values.
    ///
    /// # Errors
    /// Chronos would reject the job. See [`Job::problems`].
    pub fn render(&self) -> Result<Json, Problems> {
        self.problems().into_result(())?;
        Ok(self.to_json())
    }

    pub(super) fn to_json(&self) -> Json {
        let mut object = ObjectBuilder::new();
        object
            .set("name", self.name.as_str())
            .set_if_some("schedule", self.schedule.as_deref());
        object.set_if_some("scheduleTimeZone", self.time_zone.as_deref());
        object.set_list("parents", self.parents.iter().map(|parent| parent.as_str().into()));
        object.set_if_some("command", self.command.as_deref());
        object
            .set("shell", self.arguments.is_empty())
            .set("arguments", self.arguments.clone());
        object
            .set_if_some("description", self.description.as_deref())
            .set_if_some("owner", self.owner.as_deref());
        object.set_if_some("runAsUser", self.user.as_deref());
        object
            .set_if_some("cpus", self.cpus.map(json_number))
            .set_if_some("mem", self.mem.map(json_number));
        object
            .set_if_some("disk", self.disk.map(json_number))
            .set_if_some("retries", self.retries);
        object
            .set_if_some("epsilon", self.epsilon.as_deref())
            .set_if_some("disabled", self.disabled);
        object.set_if_some("concurrent", self.concurrent);
        let variables = self.env.iter().map(|(name, value)| {
            let value = match value {
                Ok(text) => text.as_str().into(),
                Err(secret) => serde_json::to_value(secret).unwrap_or_default(),
            };
            json!({ "name": name, "value": value })
        });
        object.set("environmentVariables", variables.collect::<Vec<_>>());
        object.set(
            "fetch",
            self.fetch.iter().map(|uri| json!({ "uri": uri })).collect::<Vec<_>>(),
        );
        object.set_if_some("container", self.container.as_ref().map(JobContainer::to_json));
        object.set(
            "constraints",
            self.constraints.iter().map(JobConstraint::to_json).collect::<Vec<_>>(),
        );
        object.build()
    }
}
