use super::engine::{
    Engine, engine_methods, id_without_prefix, json_items, json_text, short_id, validate_object_name, with_default_tag,
};
use super::settings::{Settings, is_network_mode};
use super::sidecars::{compare_parents, has_outdated_namespace, restart_sidecars};
use super::watch::{Goal, has_exited_successfully, health_status, is_paused, is_running};
use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use crate::sort::OrderBy as _;
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

/// Name of the diff property that requests the restart of a running container.
const RESTARTED_PROPERTY: &str = "restarted";

/// Name of the diff property for a restart policy that is not declared.
const POLICY_PROPERTY: &str = "default restart policy";

/// A Docker or Podman container; see [`container()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.container", key = key)]
pub struct Container {
    key: String,
    name: String,
    engine: Engine,
    state: DesiredState,
    settings: Settings,
    variables: BTreeMap<String, Content>,
    #[serde(default)]
    waits_until_healthy: bool,
    #[serde(default)]
    timeout: Option<HumanDuration>,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum DesiredState {
    Running,
    Stopped,
    Absent,
}

/// Ensures that a Docker or Podman container is running.
///
/// The container is recreated only if its declaration or its image changes. If the new container does not start, the
/// old one is restored. A missing image is pulled; [`container_image`](crate::kinds::container_image()) has more
/// options.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let config = cx.add(file("/etc/shop.toml").content("workers = 4\n"));
/// let shop = container("shop")
///     .image("registry.example.org/shop:4")
///     .publish("8080:80")
///     .volume("/etc/shop.toml:/etc/shop.toml:ro")
///     .variable("DB_PASSWORD", Secret::from_env("DB_PASSWORD"));
/// cx.add(shop.restart_on(config));
/// # Ok(())
/// # }
/// ```
///
/// Recreating or pruning a container deletes the files that were written inside it. Keep data in named volumes or in
/// directories of the host.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(container, standalone)]
pub struct ContainerBuilder {
    #[param(argument)]
    name: String,
    #[param(skip)]
    engine: Engine,
    #[param(skip, default = DesiredState::Running)]
    state: DesiredState,
    #[param(skip)]
    settings: Settings,
    #[param(skip)]
    variables: VariableSources,
    /// Ensures that the container is healthy. After each start, mesos-iac waits until the health check passes. An
    /// unhealthy container is restarted.
    #[param(method = wait_until_healthy)]
    waits_until_healthy: bool,
    #[param(skip)]
    timeout: Option<HumanDuration>,
    deferred_error: DeferredError,
}

#[reference]
impl ContainerBuilder {
    /// Sets the image, such as `nginx:1.27`. Required unless the container is absent.
    pub fn image(self, image: impl Into<String>) -> Self {
        self.set_option("image", [with_default_tag(image.into())])
    }

    /// Overrides the image's default command. Pass the program and its arguments as separate words. No shell interprets
    /// them.
    pub fn command<W: Into<String>>(self, words: impl Words<W>) -> Self {
        self.set_option("command", words.into_words())
    }

    /// Replaces the entry point of the image.
    pub fn entrypoint<W: Into<String>>(self, words: impl Words<W>) -> Self {
        self.set_option("entrypoint", words.into_words())
    }

    /// Sets an environment variable. The value may contain secrets, but all users with access to Docker or Podman can
    /// read it.
    #[doc(alias = "env")]
    pub fn variable(mut self, name: impl Into<String>, value: impl IntoContent) -> Self {
        self.variables.insert(name.into(), value.into_content());
        self
    }

    /// Publishes a container port on the host. The format is `[ADDRESS:]HOST_PORT:PORT[/udp]`.
    #[doc(alias = "port")]
    pub fn publish(self, port: impl Into<String>) -> Self {
        self.add_option_value("ports", port)
    }

    /// Mounts a named volume or a host path, given as `SOURCE:PATH[:OPTIONS]`. If the host path is missing, Docker
    /// creates it as a directory.
    pub fn volume(self, volume: impl Into<String>) -> Self {
        self.add_option_value("volumes", volume)
    }

    /// Mounts all volumes of another container. The format is `NAME[:ro]`.
    pub fn volumes_from(self, container: impl Into<String>) -> Self {
        self.add_option_value("volumes from", container)
    }

    /// Mounts an in-memory file system. The format is `PATH[:OPTIONS]`, such as `/tmp:size=64m`.
    pub fn tmpfs(self, mount: impl Into<String>) -> Self {
        self.add_option_value("tmpfs", mount)
    }

    /// Connects the container to a network. The name `host` shares the host's network, and `container:NAME` shares the
    /// network of another container. The names `host`, `container:NAME` and `none` cannot be combined with other
    /// networks.
    pub fn network(self, name: impl Into<String>) -> Self {
        self.add_option_value("networks", name)
    }

    /// Sets when the engine starts the container again: `unless-stopped` (the default), `always`, `on-failure` or `no`.
    pub fn restart_policy(self, policy: impl Into<String>) -> Self {
        self.set_option("restart policy", [policy])
    }

    /// Limits the number of restarts under the restart policy `on-failure`.
    pub fn restart_retries(self, count: u32) -> Self {
        self.set_option("restart retries", [count.to_string()])
    }

    /// Sets the user that the container runs as. The format is `USER[:GROUP]`.
    pub fn user(self, user: impl Into<String>) -> Self {
        self.set_option("user", [user])
    }

    /// Sets the working directory in the container.
    pub fn directory(self, path: impl Into<String>) -> Self {
        self.set_option("directory", [path])
    }

    /// Sets the host name in the container.
    pub fn hostname(self, name: impl Into<String>) -> Self {
        self.set_option("hostname", [name])
    }

    /// Sets a label on the container.
    pub fn label<D, E>(self, name: impl Text<D>, value: impl Text<E>) -> Self {
        let name = name.as_text();
        let value = value.as_text();
        self.set_option_entry("labels", name, value)
    }

    /// Adds a capability, such as `NET_ADMIN`.
    pub fn cap_add(self, capability: impl Into<String>) -> Self {
        self.add_option_value("added capabilities", capability)
    }

    /// Drops a capability. `ALL` drops all capabilities.
    pub fn cap_drop(self, capability: impl Into<String>) -> Self {
        self.add_option_value("dropped capabilities", capability)
    }

    /// Gives the container all capabilities and access to the host's devices.
    pub fn privileged(self) -> Self {
        self.set_option("privileged", ["yes"])
    }

    /// Adds a security option, such as `no-new-privileges` or `apparmor=unconfined`.
    pub fn security_opt(self, option: impl Into<String>) -> Self {
        self.add_option_value("security options", option)
    }

    /// Uses the PID namespace of the host (`host`) or of another container (`container:NAME`).
    pub fn pid_mode(self, mode: impl Into<String>) -> Self {
        self.set_option("PID mode", [mode])
    }

    /// Selects the namespace for shared memory: `none`, `private`, `shareable`, `host` or `container:NAME`.
    pub fn ipc_mode(self, mode: impl Into<String>) -> Self {
        self.set_option("IPC mode", [mode])
    }

    /// Selects the cgroup namespace: `host` or `private`. Requires Docker.
    pub fn cgroupns_mode(self, mode: impl Into<String>) -> Self {
        self.set_option("cgroup namespace", [mode])
    }

    /// Runs an init process in the container to forward signals and reap child processes.
    pub fn init(self) -> Self {
        self.set_option("init", ["yes"])
    }

    /// Sets a kernel parameter in the namespaces of the container.
    pub fn sysctl<D, E>(self, name: impl Text<D>, value: impl Text<E>) -> Self {
        let name = name.as_text();
        let value = value.as_text();
        self.set_option_entry("sysctls", name, value)
    }

    /// Makes the root file system of the container read-only.
    pub fn read_only(self) -> Self {
        self.set_option("read-only", ["yes"])
    }

    /// Limits the memory, in bytes. The minimum is 6 MiB.
    pub fn memory(self, bytes: u64) -> Self {
        self.set_option("memory", [bytes.to_string()])
    }

    /// Limits the processor time, as a number of CPUs, such as `1.5`.
    pub fn cpus(self, count: f64) -> Self {
        self.set_option("CPUs", [count.to_string()])
    }

    /// Sets the size of `/dev/shm`, in bytes.
    pub fn shm_size(self, bytes: u64) -> Self {
        self.set_option("shared memory", [bytes.to_string()])
    }

    /// Sets a resource limit, such as `nofile`. The value -1 means unlimited.
    pub fn ulimit<D>(self, name: impl Text<D>, soft: i64, hard: i64) -> Self {
        let name = name.as_text();
        self.set_option_entry("ulimits", name, &format!("{soft}:{hard}"))
    }

    /// Overrides the image's health check with a command that runs in the container. No shell interprets the command.
    #[doc(alias = "healthcheck")]
    pub fn health_check<W: Into<String>>(self, words: impl Words<W>) -> Self {
        self.set_option("health check", words.into_words())
    }

    /// Sets the time before the first health check, and between two checks. Defaults to 30 seconds.
    pub fn health_interval(self, interval: Duration) -> Self {
        self.set_duration_option("health interval", interval)
    }

    /// Sets the time limit of each health check. Defaults to 30 seconds.
    pub fn health_timeout(self, timeout: Duration) -> Self {
        self.set_duration_option("health timeout", timeout)
    }

    /// Sets how long failed health checks are ignored after the container starts.
    pub fn health_start_period(self, period: Duration) -> Self {
        self.set_duration_option("health start period", period)
    }

    /// Sets how many health checks in a row must fail before the container is unhealthy. Defaults to 3.
    pub fn health_retries(self, count: u32) -> Self {
        self.set_option("health retries", [count.to_string()])
    }

    /// Treats the container as a job that must exit with status 0, such as a database migration. The job runs again
    /// only after a failure, or when the container is recreated or restarted. By default, `.restart_on(…)` reruns the
    /// job at the end of the run. Add `.immediately()` to rerun it before the resources that depend on it are applied.
    #[doc(alias = "detach")]
    pub fn one_shot(self) -> Self {
        self.set_option("one-shot", ["yes"])
    }

    /// Sets the time limit of `.wait_until_healthy()` and `.one_shot()`. Defaults to ten minutes.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        self.timeout = self.deferred_error.catch(validate_time_limit("timeout", timeout));
        self
    }

    /// Sets the grace period between the request to stop the container and `SIGKILL`. Defaults to ten seconds.
    pub fn stop_timeout(mut self, timeout: Duration) -> Self {
        self.deferred_error.catch(validate_time_limit("stop timeout", timeout));
        self.set_option("stop timeout", [timeout.as_secs().max(1).to_string()])
    }

    /// Sets a field of `HostConfig` in the Docker API. Use this for fields that have no builder method. The value is
    /// JSON, as in `.host_config("PidsLimit", "100")`.
    pub fn host_config<D, E>(self, field: impl Text<D>, json: impl Text<E>) -> Self {
        let field = field.as_text();
        let json = json.as_text();
        self.set_option_entry("host config", field, json)
    }

    /// Ensures that the container exists and is stopped.
    pub const fn stopped(mut self) -> Self {
        self.state = DesiredState::Stopped;
        self
    }

    /// Ensures that the container does not exist. Its volumes are kept.
    pub const fn absent(mut self) -> Self {
        self.state = DesiredState::Absent;
        self
    }

    fn set_option<W: Into<String>>(mut self, option: &str, values: impl IntoIterator<Item = W>) -> Self {
        let values = values.into_iter().map(Into::into).collect();
        self.settings.0.insert(option.to_owned(), values);
        self
    }

    fn set_duration_option(mut self, option: &str, time: Duration) -> Self {
        self.deferred_error.catch(validate_time_limit(option, time));
        self.set_option(option, [time.as_secs_f64().to_string()])
    }

    /// Adds the entry `NAME=VALUE` to an option, replacing any earlier entry with the same name.
    fn set_option_entry(mut self, option: &str, name: &str, value: &str) -> Self {
        let prefix = format!("{name}=");
        let entries = self.settings.0.entry(option.to_owned()).or_default();
        entries.retain(|entry| !entry.starts_with(&prefix));
        self.add_option_value(option, prefix + value)
    }

    /// Adds a value to an option that can have several values. The values are sorted, so that reordering the builder
    /// calls does not recreate the container.
    fn add_option_value(mut self, option: &str, value: impl Into<String>) -> Self {
        let values = self.settings.0.entry(option.to_owned()).or_default();
        values.push(value.into());
        values.order();
        values.dedup();
        self
    }
}

engine_methods!(ContainerBuilder);

impl Declare for ContainerBuilder {
    type Out = Container;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.container", self.engine.resource_key(&self.name))?)
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Container> {
        self.deferred_error.check()?;
        if !self.variables.is_empty() {
            let names = self.variables.keys().cloned().collect();
            self.settings.0.insert("variables".to_owned(), names);
        }
        let container = Container {
            key: self.engine.resource_key(&self.name),
            name: self.name,
            engine: self.engine,
            state: self.state,
            settings: self.settings,
            variables: render_variables(self.variables, host)?,
            waits_until_healthy: self.waits_until_healthy,
            timeout: self.timeout,
        };
        container.validate()?;
        Ok(container)
    }
}

impl Restart for Container {}

impl Container {
    fn is_one_shot(&self) -> bool {
        self.settings.first_value("one-shot").is_some()
    }

    fn goal(&self) -> Goal {
        let limit = self.timeout.unwrap_or(HumanDuration(COMMAND_TIME_OUT));
        if self.is_one_shot() {
            Goal::Finish(limit)
        } else if self.waits_until_healthy {
            Goal::BecomeHealthy(limit)
        } else {
            Goal::KeepRunning
        }
    }

    /// Returns the temporary name that the old container has while it is being replaced.
    fn backup_name(&self) -> String {
        format!("{}-mesos-iac-old", self.name)
    }

    fn reveal_variable(&self, system: &dyn ReadSystem, name: &str) -> Result<String> {
        let bytes = self.variables.get(name).map(|value| value.reveal(system)).transpose()?;
        let value = String::from_utf8(bytes.unwrap_or_default())
            .ok()
            .filter(|value| !value.contains('\0'));
        value.ok_or_else(|| {
            Error::message(format!(
                "invalid variable {name}: expected UTF-8 text without NUL bytes"
            ))
        })
    }

    /// Compares the container with its declaration. Any difference that this function finds requires a new container.
    fn compare_settings(&self, system: &dyn ReadSystem, current: &Value, diff: &mut Diff) -> Result<()> {
        let Some(recorded) = Settings::from_container_label(current) else {
            diff.push("created by", "another program", "mesos-iac");
            return Ok(());
        };
        let options: BTreeSet<&String> = recorded.0.keys().chain(self.settings.0.keys()).collect_tree();
        for option in options {
            let (old, new) = (recorded.0.get(option), self.settings.0.get(option));
            if old != new {
                let show = |values: &Vec<String>| values.join(" ");
                diff.push(option, old.map(show), new.map(show));
            }
        }
        for (name, content) in &self.variables {
            let mut environment = json_items(&current["Config"]["Env"]).iter();
            let old = environment.find_map(|entry| json_text(entry).strip_prefix(name.as_str())?.strip_prefix('='));
            let new = self.reveal_variable(system, name)?;
            if old != Some(&new) {
                // Hide the old value even if the variable is not a secret now. It may have been a secret when the
                // container was created.
                let new = if content.is_secret() { Shown::Secret } else { new.into() };
                diff.push(&format!("variable {name}"), old.map(|_| Shown::Secret), new);
            }
        }
        let id = self
            .engine
            .image_id(system, self.settings.first_value("image").unwrap_or_default())?;
        diff.compare(
            "image ID",
            Some(short_id(id_without_prefix(&current["Image"]))),
            id.as_deref().map(short_id),
        );
        if diff.is_empty() {
            self.compare_mutable_settings(current, diff);
            compare_parents(system, &self.engine, &self.settings, current, diff)?;
        }
        Ok(())
    }

    /// Compares the settings that `docker update` and `docker network disconnect` can change in an existing container.
    fn compare_mutable_settings(&self, current: &Value, diff: &mut Diff) {
        let policy = current["HostConfig"]["RestartPolicy"]["Name"]
            .as_str()
            .filter(|name| !name.is_empty());
        diff.compare(
            "restart policy",
            policy.or(Some("no")),
            self.settings.first_value("restart policy"),
        );
        let memory = current["HostConfig"]["Memory"].to_string();
        diff.compare("memory", Some(memory.as_str()), self.settings.first_value("memory"));
        let cpus = current["HostConfig"]["NanoCpus"]
            .as_f64()
            .map(|billionths| billionths / 1e9);
        if self.settings.nano_cpus() != current["HostConfig"]["NanoCpus"].as_u64() && !self.engine.is_podman {
            diff.compare(
                "CPUs",
                cpus.map(|cpus| cpus.to_string()).as_deref(),
                self.settings.first_value("CPUs"),
            );
        }
        let connected = &current["NetworkSettings"]["Networks"];
        // Skip the default network `bridge`, because Podman reports it under another name.
        let is_named = |name: &&String| !is_network_mode(name) && *name != "bridge";
        for network in self.settings.all_values("networks").iter().filter(is_named) {
            diff.compare(
                &format!("in network {network}"),
                Some(!connected[network].is_null()),
                Some(true),
            );
        }
    }

    /// Compares the state of the container (running, finished or healthy) with its goal.
    fn compare_status(&self, current: &Value, diff: &mut Diff) {
        let must_run = self.state == DesiredState::Running;
        let goal = if must_run { self.goal() } else { Goal::KeepRunning };
        match (json_text(&current["State"]["Status"]), goal) {
            (status @ ("paused" | "restarting"), _) => diff.push(status, true, false),
            ("running", Goal::Finish(_)) => diff.push("finished", false, true),
            ("created", Goal::Finish(_)) => diff.push("exit status", Shown::Absent, "0"),
            (_, Goal::Finish(_)) if has_exited_successfully(current) => {}
            (_, Goal::Finish(_)) => diff.push("exit status", current["State"]["ExitCode"].to_string(), "0"),
            ("running", Goal::BecomeHealthy(_)) => diff.compare("health", health_status(current), Some("healthy")),
            _ => diff.compare("running", Some(is_running(current)), Some(must_run)),
        }
        // Include paused containers: Docker reports them as unhealthy until the first health check after they resume.
        let is_unhealthy = (is_running(current) || is_paused(current)) && health_status(current) == Some("unhealthy");
        if matches!(goal, Goal::BecomeHealthy(_)) && is_unhealthy && !diff.has("container") {
            diff.push(RESTARTED_PROPERTY, false, true);
        }
    }

    /// Returns the volumes of the `old` container that no declaration names, such as those of its image.
    fn list_anonymous_volumes(&self, system: &dyn ReadSystem, old: &Value) -> Result<Vec<Value>> {
        let recorded = Settings::from_container_label(old).unwrap_or_default();
        let mut known: Vec<String> = recorded.volume_sources().map(str::to_owned).collect();
        let mut targets: Vec<String> = self.settings.mount_targets().map(str::to_owned).collect();
        // `.host_config(…)` may declare mounts too.
        for mount in json_items(&self.settings.creation_request(&[])["HostConfig"]["Mounts"]) {
            let is_anonymous = mount["Type"] == "volume" && json_text(&mount["Source"]).is_empty();
            targets.extend((!is_anonymous).then(|| json_text(&mount["Target"]).to_owned()));
        }
        known.extend(
            json_items(&old["HostConfig"]["Mounts"])
                .iter()
                .map(|mount| json_text(&mount["Source"]).to_owned()),
        );
        for (settings, field, found) in [
            (&recorded, "Name", &mut known),
            (&self.settings, "Destination", &mut targets),
        ] {
            for lender in settings.volume_lenders() {
                let lender = self.engine.inspect_container(system, lender)?.unwrap_or_default();
                found.extend(
                    json_items(&lender["Mounts"])
                        .iter()
                        .map(|mount| json_text(&mount[field]).to_owned()),
                );
            }
        }

        let to_bind = |mount: &Value| {
            let (name, target) = (json_text(&mount["Name"]), json_text(&mount["Destination"]));
            let mode = if mount["RW"] == false { ":ro" } else { "" };
            let is_declared = known.iter().any(|known| known == name)
                || targets.iter().any(|own| own.trim_end_matches('/') == target);
            (mount["Type"] == "volume" && !is_declared).then(|| format!("{name}:{target}{mode}").into())
        };
        Ok(json_items(&old["Mounts"]).iter().filter_map(to_bind).collect())
    }

    /// Creates the container, with the `inherited` volumes beside the declared ones.
    fn create(&self, system: &dyn System, inherited: &[Value]) -> Result<()> {
        let variable = |name: &String| Ok(format!("{name}={}", self.reveal_variable(system, name)?));
        let environment = self.variables.keys().map(variable).collect::<Result<Vec<_>>>()?;
        let target = format!("/containers/create?name={}", self.name);
        let mut body = self.settings.creation_request(&environment);
        let binds = &mut body["HostConfig"]["Binds"];
        *binds = [json_items(binds), inherited].concat().into();
        // Docker rejects two mounts at one path.
        if let Some(mounts) = body["HostConfig"].get_mut("Mounts").and_then(Value::as_array_mut) {
            mounts.retain(|mount| {
                !inherited
                    .iter()
                    .any(|bind| json_text(bind).split(':').nth(1) == mount["Target"].as_str())
            });
        }
        self.engine.post(system, &target, Some(&body))?;
        self.require_memory_limit_or_remove(system)?;
        // The creation request names only the first network, because Docker before version 25 accepts only one in that
        // request. Connect the other networks now.
        for network in self.settings.all_values("networks").iter().skip(1) {
            let body = json!({ "Container": self.name, "EndpointConfig": {} });
            self.engine
                .post(system, &format!("/networks/{network}/connect"), Some(&body))?;
        }
        Ok(())
    }

    /// Checks that the engine has applied the memory limit of the new container. If not, removes the container and
    /// fails. Without this check, every run would see the missing limit and recreate the container.
    fn require_memory_limit_or_remove(&self, system: &dyn System) -> Result<()> {
        if self.settings.first_value("memory").is_none() {
            return Ok(());
        }
        if self.engine.inspect_container(system, &self.name)?.unwrap_or_default()["HostConfig"]["Memory"] != 0 {
            return Ok(());
        }
        self.remove_if_exists(system, &self.name)?;
        Err(Error::message(format!(
            "cannot limit the memory of the container {}: the host has no memory cgroup; enable it in the kernel, or \
             remove `.memory(…)`",
            self.key
        )))
    }

    /// Starts or restarts the container, as `action` specifies. Then waits for the container to reach its `Goal`, such
    /// as passing its health check, and fails if it does not.
    fn start_and_wait(&self, system: &dyn System, action: &str) -> Result<()> {
        self.start_with_sidecars(system, action)?;
        self.wait_for_goal(system)
    }

    fn start_with_sidecars(&self, system: &dyn System, action: &str) -> Result<()> {
        self.engine.send_container_action(system, &self.name, action)?;
        restart_sidecars(system, &self.engine, &self.name)
    }

    /// Waits until the started container has reached its `Goal`. Fails if it misses that goal.
    fn wait_for_goal(&self, system: &dyn ReadSystem) -> Result<()> {
        let verdict = self.goal().wait_for_verdict(system, &self.engine, &self.name)?;
        verdict.map_err(|problem| Error::message(format!("the container {} {problem}", self.key)))
    }

    /// Starts an existing container if necessary, and waits for it to reach its `Goal`, such as passing its health
    /// check. The container must already have the declared settings.
    fn bring_to_goal(&self, system: &dyn System, current: &Value) -> Result<()> {
        if !is_running(current) && !is_paused(current) {
            // A one-shot container may have finished successfully since `check` saw it. Do not run it a second time.
            let is_done = self.is_one_shot() && has_exited_successfully(current);
            return if is_done {
                Ok(())
            } else {
                self.start_and_wait(system, "start")
            };
        }
        match self.goal() {
            Goal::KeepRunning => Ok(()),
            _ => self.wait_for_goal(system),
        }
    }

    /// Cleans up after a run that was interrupted while it replaced the container. That run left the old container
    /// under a backup name. If the new container works, removes the old one. Otherwise, removes the new one, renames
    /// the old one back, and returns `true`.
    fn recover_interrupted_replacement(&self, system: &dyn System) -> Result<bool> {
        let is_replaced = match self.engine.inspect_container(system, &self.name)? {
            _ if self.state == DesiredState::Absent => true,
            Some(new) => {
                is_paused(&new)
                    || is_running(&new) && self.goal().wait_for_verdict(system, &self.engine, &self.name)?.is_ok()
            }
            None => false,
        };
        match is_replaced {
            true => self.remove_if_exists(system, &self.backup_name())?,
            false => self.restore_old_container(system)?,
        }
        Ok(!is_replaced)
    }

    /// Removes the new container, and gives the old container its original name back.
    fn restore_old_container(&self, system: &dyn System) -> Result<()> {
        self.remove_if_exists(system, &self.name)?;
        let rename = format!("rename?name={}", self.name);
        self.engine.send_container_action(system, &self.backup_name(), &rename)
    }

    /// Creates the container, replacing `old` if there is one. The old container is stopped only after the new one has
    /// been created. If the replacement fails, restores the old container, and starts it again if `was_running` is
    /// true.
    fn create_or_replace(&self, system: &dyn System, old: Option<&Value>, was_running: bool) -> Result<()> {
        let (image, old_name) = (
            self.settings.first_value("image").unwrap_or_default(),
            self.backup_name(),
        );
        if self.engine.image_id(system, image)?.is_none() {
            self.engine.pull(system, image, None)?;
        }
        let inherited = old.map_or(Ok(Vec::new()), |old| self.list_anonymous_volumes(system, old))?;
        // Normally, the old container is kept under another name, so that it can be restored if the new one fails. A
        // one-shot container runs no service that is worth restoring, so remove the old one right away.
        if self.is_one_shot() {
            old.map_or(Ok(()), |old| self.wait_for_old_one_shot_to_exit(system, old))?;
            self.remove_if_exists(system, &self.name)?;
        }
        let old = old.filter(|_| !self.is_one_shot());
        if old.is_some() {
            self.engine
                .send_container_action(system, &self.name, &format!("rename?name={old_name}"))?;
        }
        let change = || {
            self.create(system, &inherited)?;
            if old.is_some() {
                self.engine.send_container_action(system, &old_name, "stop")?;
            }
            match self.state {
                DesiredState::Running => self.start_and_wait(system, "start"),
                _ => Ok(()),
            }
        };
        let restore = || {
            self.restore_old_container(system)?;
            match was_running {
                true => self.start_with_sidecars(system, "start"),
                false => Ok(()),
            }
        };
        match change() {
            Ok(()) => self.remove_if_exists(system, &old_name),
            // There is no old container to restore. Keep the failed container, so that its log can be read.
            Err(error) if old.is_none() => Err(error),
            Err(error) => Err(Error::message(match restore() {
                Ok(()) => format!("{error}; the old container is restored"),
                Err(second) => format!("{error}; cannot restore the old container: {second}"),
            })),
        }
    }

    /// Waits until `old` has exited, if it is a one-shot container that is still running. Removing `old` earlier could
    /// interrupt its job, such as a database migration.
    fn wait_for_old_one_shot_to_exit(&self, system: &dyn ReadSystem, old: &Value) -> Result<()> {
        let is_one_shot =
            Settings::from_container_label(old).is_some_and(|settings| settings.first_value("one-shot").is_some());
        if !(is_one_shot && (is_running(old) || is_paused(old))) {
            return Ok(());
        }
        // `wait_for_goal` also fails if the old container exits with an error. That failure does not matter, because
        // the new container repeats the work. Report the error only if the old container is still running.
        let result = self.wait_for_goal(system);
        match self.engine.inspect_container(system, &self.name)? {
            Some(old) if is_running(&old) => result,
            _ => Ok(()),
        }
    }

    fn remove_if_exists(&self, system: &dyn System, name: &str) -> Result<()> {
        match self.engine.inspect_container(system, name)? {
            Some(_) => self.engine.remove_container(system, name),
            None => Ok(()),
        }
    }
}

impl Converge for Container {
    fn validate(&self) -> Result<()> {
        validate_object_name("container", &self.name)?;
        let has_image = self.settings.first_value("image").is_some() || self.state == DesiredState::Absent;
        require_valid(has_image, "container", &self.name, "an `.image(…)`")?;
        self.settings.validate()?;
        if self.engine.is_podman {
            self.settings.validate_for_podman()?;
        }
        let has_wait = self.is_one_shot() || self.waits_until_healthy;
        let expected = "`.timeout(…)` only with `.wait_until_healthy()` or `.one_shot()`";
        require_valid(has_wait || self.timeout.is_none(), "container", &self.name, expected)?;
        let is_service = self.waits_until_healthy
            || self
                .settings
                .first_value("restart policy")
                .is_some_and(|policy| policy != "no");
        let expected = "`.one_shot()` only without a restart policy and without `.wait_until_healthy()`";
        require_valid(!(self.is_one_shot() && is_service), "container", &self.name, expected)
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let has_leftover = self.engine.inspect_container(system, &self.backup_name())?.is_some();
        match (self.engine.inspect_container(system, &self.name)?, self.state) {
            (None, DesiredState::Absent) => {}
            (Some(_), DesiredState::Absent) => diff.push("exists", true, Shown::Absent),
            (None, state) => {
                diff.push("image", Shown::Absent, self.settings.first_value("image"));
                match state == DesiredState::Running && self.is_one_shot() {
                    true => diff.push("exit status", Shown::Absent, "0"),
                    false => diff.push("running", Shown::Absent, state == DesiredState::Running),
                }
            }
            (Some(current), _) => {
                self.compare_settings(system, &current, &mut diff)?;
                if !diff.is_empty() || has_leftover && !is_running(&current) && !is_paused(&current) {
                    diff.push("container", short_id(json_text(&current["Id"])), "recreated");
                }
                // Docker changes a default policy in place, but Podman before 5.1 cannot.
                if diff.is_empty() && !self.engine.is_podman {
                    let policy = json_text(&current["HostConfig"]["RestartPolicy"]["Name"]);
                    let is_declared = self
                        .settings
                        .all_values("host config")
                        .iter()
                        .any(|it| it.starts_with("RestartPolicy"));
                    diff.compare(
                        POLICY_PROPERTY,
                        Some(policy),
                        Some(self.settings.restart_policy()).filter(|_| !is_declared),
                    );
                }
                self.compare_status(&current, &mut diff);
                if self.state == DesiredState::Running
                    && !self.satisfies(&diff, RefreshAction::Restart)
                    && has_outdated_namespace(system, &self.engine, &self.settings, &current)?
                {
                    diff.push(RESTARTED_PROPERTY, false, true);
                }
            }
        }
        if has_leftover {
            diff.push("leftover", self.backup_name(), Shown::Absent);
        }
        Ok(diff.into())
    }

    fn check_in_run(&self, system: &dyn ReadSystem, run: &RunContext<'_>) -> Result<Check> {
        let mut check = self.check(system)?;
        // Normally, `apply` waits for a starting container to become healthy. But if a restart is pending, the
        // container still runs with its old configuration and may never become healthy. Restart it now instead of
        // waiting.
        if let Check::Change(diff) = &mut check
            && run.refresh().is_some()
            && diff
                .changes
                .iter()
                .any(|change| change.property == "health" && change.from != Shown::Absent)
            && !self.satisfies(diff, RefreshAction::Restart)
        {
            diff.push(RESTARTED_PROPERTY, false, true);
        }
        Ok(check)
    }

    fn is_noticed(&self, diff: &Diff) -> bool {
        // If only `health` differs, `apply` just waits for the container to become healthy. That wait affects no other
        // resource.
        diff.changes
            .iter()
            .any(|change| !["health", POLICY_PROPERTY].contains(&&*change.property))
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let is_interrupted = diff.has("leftover") && self.recover_interrupted_replacement(system)?;
        let current = self.engine.inspect_container(system, &self.name)?;
        if current.as_ref().is_some_and(is_paused) {
            self.engine.send_container_action(system, &self.name, "unpause")?;
        }
        if diff.has(POLICY_PROPERTY) {
            let body = json!({ "RestartPolicy": { "Name": self.settings.restart_policy() } });
            self.engine
                .post(system, &format!("/containers/{}/update", self.name), Some(&body))?;
        }
        match self.state {
            DesiredState::Absent => self.remove_if_exists(system, &self.name),
            _ if current.is_none() || is_interrupted || diff.has("container") => {
                // An interrupted run may have stopped the old container while replacing it. If the declared state is
                // `Running`, treat the old container as running, so that it is restarted if this replacement also
                // fails.
                let was_running =
                    current.as_ref().is_some_and(is_running) || is_interrupted && self.state == DesiredState::Running;
                self.create_or_replace(system, current.as_ref(), was_running)
            }
            DesiredState::Running if diff.has(RESTARTED_PROPERTY) => self.start_and_wait(system, "restart"),
            DesiredState::Running => self.bring_to_goal(system, &current.unwrap_or_default()),
            DesiredState::Stopped => self.engine.send_container_action(system, &self.name, "stop"),
        }
    }

    fn refresh(&self, system: &dyn System, action: RefreshAction) -> Result<Refreshed> {
        if action != RefreshAction::Restart {
            return Err(Error::message(format!(
                "cannot {action} a container: use `.restart_on(…)`"
            )));
        }
        if self.state != DesiredState::Running {
            return Ok(Refreshed::Needless);
        }
        self.start_and_wait(system, "restart").map(|()| Refreshed::Done)
    }

    fn has_refresh(&self, _: &dyn ReadSystem, _: Option<&Diff>, _: RefreshAction) -> Option<bool> {
        Some(self.state == DesiredState::Running)
    }

    fn satisfies(&self, diff: &Diff, _: RefreshAction) -> bool {
        ["container", "running", "exit status", RESTARTED_PROPERTY]
            .iter()
            .any(|property| diff.has(property))
    }

    fn is_refreshed_by_boot(&self, _: RefreshAction) -> bool {
        !self.is_one_shot()
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            state: DesiredState::Absent,
            variables: BTreeMap::new(),
            ..self.clone()
        };
        (self.state != DesiredState::Absent).then(|| Box::new(absent) as _)
    }

    fn effects(&self) -> Effects {
        let engine = &self.engine;
        let mut effects = engine.effects("container", &self.name, self.state != DesiredState::Absent);
        if self.state != DesiredState::Absent {
            // List the container in `provides` as well as in `writes`. A plan then assumes that a change replaces this
            // container and so affects any container that shares its namespaces.
            effects.provides.push(engine.object_effect("container", &self.name));
        }
        effects.reads.extend(
            self.settings
                .first_value("image")
                .map(|image| engine.object_effect("image", image)),
        );
        let networks = self.settings.all_values("networks").iter();
        let networks = networks.filter(|name| !name.starts_with("container:"));
        effects
            .reads
            .extend(networks.map(|name| engine.object_effect("network", name)));
        let others = self.settings.referenced_containers();
        effects
            .reads
            .extend(others.map(|name| engine.object_effect("container", name)));
        for source in self.settings.volume_sources() {
            match AbsPath::new(source) {
                // Ignore a mount of `/`, which is common in monitoring containers. Otherwise the container would depend
                // on every managed file on the host.
                Ok(path) if path.parent().is_none() => {}
                Ok(path) => effects.reads.extend([Effect::Path(path.clone()), Effect::Tree(path)]),
                Err(_) => effects.reads.push(engine.object_effect("volume", source)),
            }
        }
        let listens = self.state == DesiredState::Running && !self.is_one_shot();
        for port in self.settings.ports().filter(|port| listens && port.protocol == "tcp") {
            // Claim a port exclusively (`writes`) only if it is published on all addresses. Several containers can
            // publish the same port on different addresses.
            let list = if port.address.is_empty() {
                &mut effects.writes
            } else {
                &mut effects.provides
            };
            list.push(Effect::Port(port.outer));
        }
        effects
    }

    fn pruning(&self) -> Option<&dyn Pruning> {
        Some(self)
    }
}

impl Pruning for Container {
    fn keeps_objects_in_use(&self) -> bool {
        true
    }

    fn reason_to_keep(&self, own: &ResourceId, _: &ResourceId) -> Option<String> {
        Some(format!("{own} still uses it"))
    }
}
