use super::constraint::Constraint;
use super::container::Container;
use super::health::{HealthCheck, ReadinessCheck};
use super::patch::Patch;
use super::port::Port;
use crate::words::{Location, Secret};
use serde_json::Value as Json;
use std::collections::BTreeMap;
use std::time::Duration;

/// A Marathon app: a program of which Marathon keeps a given number of instances running.
///
/// When the app already exists in Marathon, deploying it replaces these settings: command, arguments, container,
/// network, environment, labels, constraints, checks, dependencies and files to fetch. For example, a label that is not
/// in the definition is removed. If [`port`](App::port) is used, the ports are also replaced, including their names and
/// labels. All other settings keep their current values unless the definition sets them. The preserved settings include
/// service ports, the timings and limits of checks, and the options of files to fetch. A setting that leaves the
/// definition gets its default again; `docs/guide/mesos.md` lists the exceptions.
///
/// Marathon replaces the running tasks of an app after every change, unless only the number of instances changes. The
/// plan shows when tasks will be replaced.
///
/// If a version of Marathon does not support a setting, [`App::problems`] reports an error.
#[derive(Debug, Clone)]
#[must_use = "an app has no effect until it is added to a cluster with `.workload(…)`"]
pub struct App {
    pub(super) id: String,
    pub(super) location: Location,
    pub(super) cmd: Option<String>,
    pub(super) args: Vec<String>,
    pub(super) cpus: Option<f64>,
    pub(super) mem: Option<f64>,
    pub(super) disk: Option<f64>,
    pub(super) gpus: Option<u32>,
    pub(super) instances: Option<u32>,
    pub(super) user: Option<String>,
    pub(super) env: BTreeMap<String, EnvValue>,
    pub(super) labels: BTreeMap<String, String>,
    pub(super) fetch: Vec<String>,
    pub(super) ports: Option<Vec<Port>>,
    pub(super) require_ports: bool,
    pub(super) container: Option<Container>,
    pub(super) constraints: Vec<Constraint>,
    pub(super) accepted_roles: Option<Vec<String>>,
    pub(super) health_checks: Vec<HealthCheck>,
    pub(super) readiness_checks: Vec<ReadinessCheck>,
    pub(super) min_health_capacity: Option<f64>,
    pub(super) max_over_capacity: Option<f64>,
    pub(super) backoff_seconds: Option<u32>,
    pub(super) backoff_factor: Option<f64>,
    pub(super) max_launch_delay: Option<u32>,
    pub(super) kill_grace: Option<u32>,
    pub(super) kill_selection: Option<KillSelection>,
    pub(super) dependencies: Vec<String>,
    pub(super) fields: BTreeMap<String, Json>,
    pub(super) patches: Vec<Patch>,
    pub(super) is_adopted: bool,
    pub(super) deploy_timeout: Option<Duration>,
}

/// Value of an environment variable.
#[derive(Debug, Clone)]
pub(super) enum EnvValue {
    Plain(String),
    Secret(Secret),
}

/// Policy that selects which instances Marathon kills first when an app is scaled down. Requires Marathon 1.4 or later.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum KillSelection {
    /// Kills the most recently started instances first.
    YoungestFirst,
    /// Kills the longest-running instances first.
    OldestFirst,
}

/// Creates an app. The ID is an absolute path such as `/shop/web`, or a name within a group.
#[track_caller]
pub fn app(id: impl Into<String>) -> App {
    App {
        id: id.into(),
        location: Location::caller(),
        cmd: None,
        args: Vec::new(),
        cpus: None,
        mem: None,
        disk: None,
        gpus: None,
        instances: None,
        user: None,
        env: BTreeMap::new(),
        labels: BTreeMap::new(),
        fetch: Vec::new(),
        ports: None,
        require_ports: false,
        container: None,
        constraints: Vec::new(),
        accepted_roles: None,
        health_checks: Vec::new(),
        readiness_checks: Vec::new(),
        min_health_capacity: None,
        max_over_capacity: None,
        backoff_seconds: None,
        backoff_factor: None,
        max_launch_delay: None,
        kill_grace: None,
        kill_selection: None,
        dependencies: Vec::new(),
        fields: BTreeMap::new(),
        patches: Vec::new(),
        is_adopted: false,
        deploy_timeout: None,
    }
}

impl App {
    /// Sets the command, which is run by a shell.
    pub fn cmd(mut self, command: impl Into<String>) -> Self {
        self.cmd = Some(command.into());
        self
    }

    /// Sets the arguments for the entry point of the image. No shell interprets the arguments. Without an image, the
    /// first argument is the program.
    pub fn args<T: Into<String>>(mut self, arguments: impl IntoIterator<Item = T>) -> Self {
        self.args = arguments.into_iter().map(Into::into).collect();
        self
    }

    /// Sets the number of CPUs of each instance, such as 0.5. The minimum is 0.001.
    pub const fn cpus(mut self, cpus: f64) -> Self {
        self.cpus = Some(cpus);
        self
    }

    /// Sets the memory of each instance in megabytes.
    pub fn mem(mut self, megabytes: impl Into<f64>) -> Self {
        self.mem = Some(megabytes.into());
        self
    }

    /// Sets the disk space of each instance in megabytes.
    pub fn disk(mut self, megabytes: impl Into<f64>) -> Self {
        self.disk = Some(megabytes.into());
        self
    }

    /// Sets the number of GPUs of each instance. Requires Marathon 1.3 or later, with the feature `gpu_resources`
    /// enabled.
    pub const fn gpus(mut self, gpus: u32) -> Self {
        self.gpus = Some(gpus);
        self
    }

    /// Returns the ports that must be free on an agent for an instance to run there.
    pub(super) fn fixed_host_ports(&self) -> Vec<u16> {
        let required = self
            .ports
            .iter()
            .flatten()
            .filter(|_| self.require_ports)
            .map(|port| port.number);
        let mapped = self.container.iter().flat_map(|container| &container.mappings);
        let mapped = mapped.filter_map(|mapping| mapping.host);
        required.chain(mapped).filter(|port| *port != 0).collect()
    }

    /// Sets the number of instances. Defaults to the current number, or 1 for a new app.
    pub const fn instances(mut self, instances: u32) -> Self {
        self.instances = Some(instances);
        self
    }

    /// Sets the user who runs the app.
    pub fn user(mut self, name: impl Into<String>) -> Self {
        self.user = Some(name.into());
        self
    }

    /// Sets an environment variable.
    pub fn env(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.env.insert(name.into(), EnvValue::Plain(value.into()));
        self
    }

    /// Sets an environment variable to a secret. mesos-iac hides the secret in all output, but users with access to the
    /// Marathon API can read it.
    pub fn env_secret(mut self, name: impl Into<String>, secret: Secret) -> Self {
        self.env.insert(name.into(), EnvValue::Secret(secret));
        self
    }

    /// Adds a label.
    pub fn label(mut self, name: impl Into<String>, value: impl Into<String>) -> Self {
        self.labels.insert(name.into(), value.into());
        self
    }

    /// Fetches a file into the sandbox of each instance. Archives are unpacked.
    pub fn fetch(mut self, uri: impl Into<String>) -> Self {
        self.fetch.push(uri.into());
        self
    }

    /// Requests a port of the agent. The instance finds its first port in the variable `$PORT0`, the second one in
    /// `$PORT1`, and so on. Only for apps on the host network.
    pub fn port(mut self, port: impl Into<Port>) -> Self {
        self.ports.get_or_insert_default().push(port.into());
        self
    }

    /// Requests no ports. By default, an app on the host network gets one port.
    pub fn no_ports(mut self) -> Self {
        self.ports = Some(Vec::new());
        self
    }

    /// Runs instances only on agents where the requested port numbers are free. Only for apps on the host network. On
    /// other networks, a port set with [`PortMapping::host_port`](super::PortMapping::host_port) must be free even
    /// without this setting.
    pub const fn require_ports(mut self) -> Self {
        self.require_ports = true;
        self
    }

    /// Sets the container in which the app runs.
    pub fn container(mut self, container: Container) -> Self {
        self.container = Some(container);
        self
    }

    /// Adds a constraint that restricts which agents may run the app. All constraints must be satisfied.
    pub fn constraint(mut self, constraint: Constraint) -> Self {
        self.constraints.push(constraint);
        self
    }

    /// Uses only resources that are reserved for these Mesos roles. `*` selects unreserved resources. Requires Marathon
    /// 0.9 or later.
    pub fn accepted_resource_roles<T: Into<String>>(mut self, roles: impl IntoIterator<Item = T>) -> Self {
        self.accepted_roles = Some(roles.into_iter().map(Into::into).collect());
        self
    }

    /// Adds a health check.
    pub fn health_check(mut self, check: HealthCheck) -> Self {
        self.health_checks.push(check);
        self
    }

    /// Sets the readiness check. Requires Marathon 1.0 or later.
    pub fn readiness_check(mut self, check: ReadinessCheck) -> Self {
        self.readiness_checks.push(check);
        self
    }

    /// Sets the fraction of instances that must stay healthy during a deployment, from 0 to 1. Defaults to 1 if only
    /// [`maximum_over_capacity`](Self::maximum_over_capacity) is set.
    pub const fn minimum_health_capacity(mut self, part: f64) -> Self {
        self.min_health_capacity = Some(part);
        self
    }

    /// Sets the fraction of additional instances that may run during a deployment, from 0 to 1. Defaults to 1 if only
    /// [`minimum_health_capacity`](Self::minimum_health_capacity) is set. Requires Marathon 0.9 or later.
    pub const fn maximum_over_capacity(mut self, part: f64) -> Self {
        self.max_over_capacity = Some(part);
        self
    }

    /// Sets the delay before a failed instance is started again, and the factor by which the delay grows with each
    /// further failure. The factor must be at least 1.
    pub const fn backoff(mut self, seconds: u32, factor: f64) -> Self {
        self.backoff_seconds = Some(seconds);
        self.backoff_factor = Some(factor);
        self
    }

    /// Sets the upper limit for the restart delay, which grows with [`backoff`](Self::backoff). Requires Marathon 0.9
    /// or later.
    pub const fn max_launch_delay_seconds(mut self, seconds: u32) -> Self {
        self.max_launch_delay = Some(seconds);
        self
    }

    /// Sets how long an instance may take to stop before it is killed. Requires Marathon 1.2 or later.
    pub const fn kill_grace_seconds(mut self, seconds: u32) -> Self {
        self.kill_grace = Some(seconds);
        self
    }

    /// Sets which instances are killed first when the number of instances is reduced. Requires Marathon 1.4 or later.
    pub const fn kill_selection(mut self, selection: KillSelection) -> Self {
        self.kill_selection = Some(selection);
        self
    }

    /// Deploys this app after the app or group with the absolute ID `id`. Both must belong to the same cluster.
    pub fn depends_on(mut self, id: impl Into<String>) -> Self {
        self.dependencies.push(id.into());
        self
    }

    /// Sets how long `deploy` waits for the deployment to finish. The default is 10 minutes, and the maximum is one
    /// week.
    pub const fn deploy_within(mut self, time: Duration) -> Self {
        self.deploy_timeout = Some(time);
        self
    }

    /// Sets a JSON field for which `App` has no dedicated method. The value is not validated.
    pub fn unchecked_field(mut self, name: impl Into<String>, value: Json) -> Self {
        self.fields.insert(name.into(), value);
        self
    }

    /// Sets the value at a JSON pointer in the app's JSON, for example `.unchecked_json("/fetch/0/cache", "true")`. The
    /// value overrides anything that other methods set, and `null` removes a field. The parent object or list must
    /// exist. Only the JSON syntax is validated.
    pub fn unchecked_json<D>(mut self, pointer: impl Into<String>, json: impl crate::Text<D>) -> Self {
        let json = json.as_text();
        self.patches
            .push(Patch::new(pointer.into(), serde_json::from_str(json)));
        self
    }

    /// Replaces the string at a JSON pointer in the app's JSON with a secret. For example, use
    /// `.secret_at("/cmd", secret)` for a command that contains a password. Users with access to Marathon's API can
    /// read the secret.
    pub fn secret_at(mut self, pointer: impl Into<String>, secret: Secret) -> Self {
        self.patches
            .push(Patch::new(pointer.into(), serde_json::to_value(secret)));
        self
    }

    /// Takes over a running app without adding the [cluster label](super::CLUSTER_LABEL), because a new label would
    /// make Marathon replace the app's tasks. `deploy --prune` removes only apps that have this label, so it never
    /// removes this app.
    pub const fn adopted(mut self) -> Self {
        self.is_adopted = true;
        self
    }

    /// Returns the ID.
    #[must_use]
    pub fn id(&self) -> &str {
        &self.id
    }

    /// Returns the source location where the app is declared.
    #[must_use]
    pub const fn declared_at(&self) -> &Location {
        &self.location
    }

    /// Returns the constraints.
    #[must_use]
    pub fn constraints(&self) -> &[Constraint] {
        &self.constraints
    }

    /// Returns the number of the app's ports. The port index of a health check must be lower than this number.
    pub(super) fn port_count(&self) -> usize {
        match &self.container {
            Some(container) if container.network != super::Network::Host => container.mappings.len(),
            // By default, an app on the host network gets one port.
            _ => self.ports.as_ref().map_or(1, Vec::len),
        }
    }
}
