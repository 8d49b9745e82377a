use super::builder::{DeferredError, engine_methods, time_limit};
use super::container_engine::{Engine, check_image, check_name, id_digits, items, short_id, text, with_tag};
use super::tool::{VariableSources, is_word, render_variables, require};
use crate::model::{
    Check, Content, Converge, Declare, Diff, Effect, Effects, Error, HostView, IntoContent, ReadSystem, RefreshAction,
    Refreshed, Resource, Restart, Result, Shown, System,
};
use crate::words::{AbsPath, ResourceId};
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::collections::{BTreeMap, BTreeSet};
use std::net::IpAddr;
use std::time::Duration;

/// The container label that records the declared settings. `check` compares the definition with this label. The
/// settings that the engine reports are unsuitable, because they include defaults that would show up as differences.
const DECLARATION_LABEL: &str = "mesos-iac.declaration";

/// Time for which a container must keep running before its start counts as successful.
const WATCH_TIME: Duration = Duration::from_millis(500);

/// A map from option names to their declared values. The names appear in diffs. They must not change, because existing
/// containers store them in a label.
type Settings = BTreeMap<String, Vec<String>>;

/// A container of Docker or Podman; see [`container()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.container", key = key)]
pub struct Container {
    key: String,
    name: String,
    engine: Engine,
    state: State,
    settings: Settings,
    variables: BTreeMap<String, Content>,
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
enum State {
    Running,
    Stopped,
    Absent,
}

/// Builder for a [`Container`]; see [`container()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct ContainerBuilder {
    name: String,
    engine: Engine,
    state: State,
    settings: Settings,
    variables: VariableSources,
    deferred_error: DeferredError,
}

/// Ensures that a container of Docker or Podman is running.
///
/// The container is recreated only if its declaration or its image changes. If the new container does not start, the old one
/// is restored. A missing image is pulled; [`container_image`](super::container_image()) has more options.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// let config = cx.add(file("/etc/shop.toml").content("workers = 4\n"));
/// let shop = container("shop")
///     .image("registry.example.org/shop:4")
///     .publish("8080:80")
///     .volume("/etc/shop.toml:/etc/shop.toml:ro")
///     .variable("DB_PASSWORD", Secret::from_env("DB_PASSWORD"))
///     .restart_policy("unless-stopped");
/// cx.add(shop.restart_on(config));
/// # Ok(())
/// # }
/// ```
///
/// Recreating or pruning a container deletes the files that were written inside it. Keep data in named volumes or in
/// directories of the host.
pub fn container(name: impl Into<String>) -> ContainerBuilder {
    ContainerBuilder {
        name: name.into(),
        engine: Engine::default(),
        state: State::Running,
        settings: Settings::new(),
        variables: VariableSources::new(),
        deferred_error: DeferredError::default(),
    }
}

impl ContainerBuilder {
    engine_methods!();

    /// Sets the image, such as `nginx:1.27`. Required unless the container is absent.
    pub fn image(self, image: impl Into<String>) -> Self {
        self.set("image", [with_tag(image.into())])
    }

    /// Replaces the command of the image. No shell interprets the words.
    pub fn command<W: Into<String>>(self, words: impl IntoIterator<Item = W>) -> Self {
        self.set("command", words)
    }

    /// Replaces the entry point of the image.
    pub fn entrypoint<W: Into<String>>(self, words: impl IntoIterator<Item = W>) -> Self {
        self.set("entrypoint", words)
    }

    /// Sets an environment variable, whose value may contain secrets. All users with access to the engine can read the value.
    #[doc(alias = "env")]
    pub fn variable(mut self, name: impl Into<String>, value: impl IntoContent) -> Self {
        self.variables.insert(name.into(), value.into_content());
        self
    }

    /// Publishes a port on the host, as `[ADDRESS:]HOST_PORT:PORT[/udp]`.
    #[doc(alias = "port")]
    pub fn publish(self, port: impl Into<String>) -> Self {
        self.push("ports", port)
    }

    /// Mounts a named volume or a path of the host, as `SOURCE:PATH[:OPTIONS]`.
    pub fn volume(self, volume: impl Into<String>) -> Self {
        self.push("volumes", volume)
    }

    /// Connects the container to a network instead of the default one. `host` and `none` cannot be combined with other
    /// networks.
    pub fn network(self, name: impl Into<String>) -> Self {
        self.push("networks", name)
    }

    /// Sets when the engine starts the container again: `no` (the default), `always`, `unless-stopped` or `on-failure`.
    pub fn restart_policy(self, policy: impl Into<String>) -> Self {
        self.set("restart policy", [policy])
    }

    /// Sets the user in the container, as `USER[:GROUP]`.
    pub fn user(self, user: impl Into<String>) -> Self {
        self.set("user", [user])
    }

    /// Sets the working directory in the container.
    pub fn directory(self, path: impl Into<String>) -> Self {
        self.set("directory", [path])
    }

    /// Sets the host name in the container.
    pub fn hostname(self, name: impl Into<String>) -> Self {
        self.set("hostname", [name])
    }

    /// Sets a label.
    pub fn label(self, name: &str, value: &str) -> Self {
        self.push("labels", format!("{name}={value}"))
    }

    /// Adds a capability, such as `NET_ADMIN`.
    pub fn cap_add(self, capability: impl Into<String>) -> Self {
        self.push("added capabilities", capability)
    }

    /// Drops a capability, or `ALL`.
    pub fn cap_drop(self, capability: impl Into<String>) -> Self {
        self.push("dropped capabilities", capability)
    }

    /// Gives the container all capabilities and the devices of the host.
    pub fn privileged(self) -> Self {
        self.set("privileged", ["yes"])
    }

    /// Makes the root file system of the container read-only.
    pub fn read_only(self) -> Self {
        self.set("read-only", ["yes"])
    }

    /// Limits the memory, in bytes.
    pub fn memory(self, bytes: u64) -> Self {
        self.set("memory", [bytes.to_string()])
    }

    /// Sets the grace period between the request to stop the container and `SIGKILL`. Defaults to ten seconds.
    pub fn stop_timeout(mut self, timeout: Duration) -> Self {
        self.deferred_error.catch(time_limit("stop timeout", timeout));
        self.set("stop timeout", [timeout.as_secs().max(1).to_string()])
    }

    /// Sets another field of `HostConfig` in the Docker API to a JSON value, as in `.host_config("ShmSize", "268435456")`.
    pub fn host_config(self, field: &str, json: &str) -> Self {
        self.push("host config", format!("{field}={json}"))
    }

    /// Ensures that the container exists and is stopped.
    pub const fn stopped(mut self) -> Self {
        self.state = State::Stopped;
        self
    }

    /// Ensures that the container does not exist. Its volumes stay.
    pub const fn absent(mut self) -> Self {
        self.state = State::Absent;
        self
    }

    fn set<W: Into<String>>(mut self, option: &str, values: impl IntoIterator<Item = W>) -> Self {
        self.settings
            .insert(option.to_owned(), values.into_iter().map(Into::into).collect());
        self
    }

    /// Adds a value to an option that can have several values. The values are sorted, so that reordering the builder
    /// calls does not recreate the container.
    fn push(mut self, option: &str, value: impl Into<String>) -> Self {
        let values = self.settings.entry(option.to_owned()).or_default();
        values.push(value.into());
        values.sort();
        values.dedup();
        self
    }
}

impl Declare for ContainerBuilder {
    type Out = Container;

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("core.container", self.engine.key(&self.name))?)
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Container> {
        self.deferred_error.check()?;
        if !self.variables.is_empty() {
            self.settings
                .insert("variables".to_owned(), self.variables.keys().cloned().collect());
        }
        let container = Container {
            key: self.engine.key(&self.name),
            name: self.name,
            engine: self.engine,
            state: self.state,
            settings: self.settings,
            variables: render_variables(self.variables, host)?,
        };
        container.validate()?;
        Ok(container)
    }
}

/// A published port.
#[derive(Debug, PartialEq)]
struct Port<'a> {
    /// Address on the host, or empty for all addresses.
    address: &'a str,
    outer: u16,
    inner: u16,
    protocol: &'a str,
}

fn parse_port(port: &str) -> Option<Port<'_>> {
    let (port, protocol) = port.split_once('/').unwrap_or((port, "tcp"));
    let mut parts = port.rsplitn(3, ':');
    let mut number = || parts.next()?.parse().ok().filter(|port| *port != 0);
    let (inner, outer) = (number()?, number()?);
    let address = parts.next().unwrap_or_default().trim_matches(['[', ']']);
    let is_valid =
        matches!(protocol, "tcp" | "udp" | "sctp") && (address.is_empty() || address.parse::<IpAddr>().is_ok());
    is_valid.then_some(Port {
        address,
        outer,
        inner,
        protocol,
    })
}

/// Parses `SOURCE:PATH[:OPTIONS]` and returns the source: the name of a volume, or a path on the host. Returns `None`
/// if the text is invalid.
fn parse_source(volume: &str) -> Option<&str> {
    let parts: Vec<&str> = volume.split(':').collect();
    let ([source, target] | [source, target, _]) = parts[..] else {
        return None;
    };
    let is_source = AbsPath::new(source).is_ok() || is_word(source, "_.-");
    (is_source && AbsPath::new(target).is_ok()).then_some(source)
}

fn parse_host_config_field(setting: &str) -> Option<(&str, Value)> {
    let (field, json) = setting.split_once('=')?;
    Some((field, serde_json::from_str(json).ok().filter(|_| is_word(field, ""))?))
}

fn is_network_mode(network: &str) -> bool {
    matches!(network, "host" | "none") || network.starts_with("container:")
}

fn is_running(container: &Value) -> bool {
    container["State"]["Status"] == "running"
}

fn is_paused(container: &Value) -> bool {
    container["State"]["Paused"] == true
}

impl Restart for Container {}

impl Container {
    fn option_values(&self, option: &str) -> &[String] {
        self.settings.get(option).map_or(&[], Vec::as_slice)
    }

    fn option_value(&self, option: &str) -> Option<&str> {
        self.option_values(option).first().map(String::as_str)
    }

    /// Returns the temporary name that the old container has while it is being replaced.
    fn old_name(&self) -> String {
        format!("{}-mesos-iac-old", self.name)
    }

    fn inspect(&self, system: &dyn ReadSystem, name: &str) -> Result<Option<Value>> {
        // Verify that the returned container has the requested name, because the API also treats a name such as `db` as
        // the prefix of a container ID.
        let container = self.engine.get(system, &format!("/containers/{name}/json"))?;
        Ok(container.filter(|container| text(&container["Name"]).trim_start_matches('/') == name))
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
    fn compare(&self, system: &dyn ReadSystem, current: &Value, diff: &mut Diff) -> Result<()> {
        let Ok(recorded) = serde_json::from_str::<Settings>(text(&current["Config"]["Labels"][DECLARATION_LABEL]))
        else {
            diff.push("created by", "another program", "mesos-iac");
            return Ok(());
        };
        let options: BTreeSet<&String> = recorded.keys().chain(self.settings.keys()).collect();
        for option in options {
            let (old, new) = (recorded.get(option), self.settings.get(option));
            if old != new {
                let show = |values: &Vec<String>| values.join(" ");
                diff.push(option, old.map(show), new.map(show));
            }
        }
        for (name, content) in &self.variables {
            let mut environment = items(&current["Config"]["Env"]).iter();
            let old = environment.find_map(|entry| text(entry).strip_prefix(name.as_str())?.strip_prefix('='));
            let new = self.reveal_variable(system, name)?;
            if old != Some(&new) {
                // Always hide the old value, because it may be a secret from an earlier definition.
                let new = if content.is_secret() { Shown::Secret } else { new.into() };
                diff.push(&format!("variable {name}"), old.map(|_| Shown::Secret), new);
            }
        }
        let id = self
            .engine
            .image_id(system, self.option_value("image").unwrap_or_default())?;
        diff.compare(
            "image ID",
            Some(short_id(id_digits(&current["Image"]))),
            id.as_deref().map(short_id),
        );
        if diff.is_empty() {
            self.compare_mutable(current, diff);
        }
        Ok(())
    }

    /// Compares the settings that `docker update` and `docker network disconnect` can change in an existing container.
    fn compare_mutable(&self, current: &Value, diff: &mut Diff) {
        let policy = current["HostConfig"]["RestartPolicy"]["Name"]
            .as_str()
            .filter(|name| !name.is_empty());
        diff.compare(
            "restart policy",
            policy.or(Some("no")),
            self.option_value("restart policy"),
        );
        let memory = current["HostConfig"]["Memory"].to_string();
        diff.compare("memory", Some(memory.as_str()), self.option_value("memory"));
        let connected = &current["NetworkSettings"]["Networks"];
        // Skip the default network `bridge`, because Podman reports it under another name.
        let is_named = |name: &&String| !is_network_mode(name) && *name != "bridge";
        for network in self.option_values("networks").iter().filter(is_named) {
            diff.compare(
                &format!("in network {network}"),
                Some(!connected[network].is_null()),
                Some(true),
            );
        }
    }

    fn build_creation_request(&self, system: &dyn ReadSystem) -> Result<Value> {
        let number = |option| self.option_value(option).and_then(|number| number.parse::<u64>().ok());
        let variable = |name: &String| Ok(format!("{name}={}", self.reveal_variable(system, name)?));
        let mut body = json!({
            "Image": self.option_value("image"),
            "Cmd": self.settings.get("command"),
            "Entrypoint": self.settings.get("entrypoint"),
            "Env": self.variables.keys().map(variable).collect::<Result<Vec<_>>>()?,
            "User": self.option_value("user"),
            "WorkingDir": self.option_value("directory"),
            "Hostname": self.option_value("hostname"),
            "StopTimeout": number("stop timeout"),
            "HostConfig": {
                "Binds": self.option_values("volumes"),
                "NetworkMode": self.option_value("networks").unwrap_or("bridge"),
                "RestartPolicy": { "Name": self.option_value("restart policy").unwrap_or("no") },
                "CapAdd": self.option_values("added capabilities"),
                "CapDrop": self.option_values("dropped capabilities"),
                "Privileged": self.option_value("privileged").is_some(),
                "ReadonlyRootfs": self.option_value("read-only").is_some(),
                "Memory": number("memory"),
            },
        });
        for (name, value) in self
            .option_values("labels")
            .iter()
            .filter_map(|label| label.split_once('='))
        {
            body["Labels"][name] = value.into();
        }
        body["Labels"][DECLARATION_LABEL] = json!(self.settings).to_string().into();
        for port in self.option_values("ports").iter().filter_map(|port| parse_port(port)) {
            let inner = format!("{}/{}", port.inner, port.protocol);
            body["ExposedPorts"][&inner] = json!({});
            let bindings = &mut body["HostConfig"]["PortBindings"][&inner];
            let binding = json!({ "HostIp": port.address, "HostPort": port.outer.to_string() });
            *bindings = items(bindings).iter().cloned().chain([binding]).collect();
        }
        for (field, value) in self
            .option_values("host config")
            .iter()
            .filter_map(|setting| parse_host_config_field(setting))
        {
            body["HostConfig"][field] = value;
        }
        Ok(body)
    }

    fn create(&self, system: &dyn System) -> Result<()> {
        let target = format!("/containers/create?name={}", self.name);
        self.engine
            .post(system, &target, Some(&self.build_creation_request(system)?))?;
        self.remove_if_limit_is_lost(system)?;
        // Connect the remaining networks separately, because Docker before version 25 creates a container with only one
        // network.
        for network in self.option_values("networks").iter().skip(1) {
            let body = json!({ "Container": self.name, "EndpointConfig": {} });
            self.engine
                .post(system, &format!("/networks/{network}/connect"), Some(&body))?;
        }
        Ok(())
    }

    /// Checks that the engine has applied the memory limit of the new container. If not, removes the container and
    /// fails. Without this check, every run would see the missing limit and recreate the container.
    fn remove_if_limit_is_lost(&self, system: &dyn System) -> Result<()> {
        if self.option_value("memory").is_none_or(|limit| limit == "0") {
            return Ok(());
        }
        if self.inspect(system, &self.name)?.unwrap_or_default()["HostConfig"]["Memory"] != 0 {
            return Ok(());
        }
        self.remove(system, &self.name)?;
        Err(Error::message(format!(
            "cannot limit the memory of the container {}: the host has no memory cgroup; enable it in the kernel, or \
             remove `.memory(…)`",
            self.key
        )))
    }

    /// Starts or restarts the container, and fails if it exits immediately.
    fn start(&self, system: &dyn System, action: &str) -> Result<()> {
        self.engine.act(system, &self.name, action)?;
        self.watch_for_exit(system)?.map_or(Ok(()), |status| {
            Err(Error::message(format!(
                "the container {} exited with status {status} right after its start: expected it to keep running",
                self.key
            )))
        })
    }

    /// Watches the container for `WATCH_TIME`. Returns its exit status if it has stopped or restarted, and `None`
    /// otherwise.
    fn watch_for_exit(&self, system: &dyn ReadSystem) -> Result<Option<String>> {
        let inspect = || Ok::<_, Error>(self.inspect(system, &self.name)?.unwrap_or_default());
        let started = inspect()?;
        std::thread::sleep(WATCH_TIME);
        let current = inspect()?;
        let keeps_running = is_running(&current) && current["State"]["StartedAt"] == started["State"]["StartedAt"];
        Ok((!keeps_running).then(|| current["State"]["ExitCode"].to_string()))
    }

    /// Cleans up after an interrupted replacement. If the new container works, removes the old one. Otherwise, gives
    /// the old container its name back and returns `true`.
    fn recover(&self, system: &dyn System) -> Result<bool> {
        let is_replaced = match self.inspect(system, &self.name)? {
            _ if self.state == State::Absent => true,
            Some(new) => is_paused(&new) || is_running(&new) && self.watch_for_exit(system)?.is_none(),
            None => false,
        };
        match is_replaced {
            true => self.remove(system, &self.old_name())?,
            false => self.restore_name(system)?,
        }
        Ok(!is_replaced)
    }

    /// Removes the new container, and gives the old container its original name back.
    fn restore_name(&self, system: &dyn System) -> Result<()> {
        self.remove(system, &self.name)?;
        let rename = format!("rename?name={}", self.name);
        self.engine.act(system, &self.old_name(), &rename)
    }

    /// Creates the container, replacing `old` if there is one. The old container keeps running as long as possible. If
    /// the replacement fails, restores the old container, and starts it again if `was_running` is set.
    fn replace(&self, system: &dyn System, old: Option<&Value>, was_running: bool) -> Result<()> {
        let (image, old_name) = (self.option_value("image").unwrap_or_default(), self.old_name());
        if self.engine.image_id(system, image)?.is_none() {
            self.engine.pull(system, image, None)?;
        }
        if old.is_some() {
            self.engine
                .act(system, &self.name, &format!("rename?name={old_name}"))?;
        }
        let change = || {
            self.create(system)?;
            if old.is_some() {
                self.engine.act(system, &old_name, "stop")?;
            }
            match self.state {
                State::Running => self.start(system, "start"),
                _ => Ok(()),
            }
        };
        let restore = || {
            self.restore_name(system)?;
            match was_running {
                true => self.engine.act(system, &self.name, "start"),
                false => Ok(()),
            }
        };
        match change() {
            Ok(()) => self.remove(system, &old_name),
            // There is no old container to restore. Keep the failed container, so that its log can be read.
            Err(error) if old.is_none() => Err(error),
            Err(error) => Err(Error::message(match restore() {
                Ok(()) => format!("{error}; the old container is restored"),
                Err(second) => format!("{error}; cannot restore the old container: {second}"),
            })),
        }
    }

    fn remove(&self, system: &dyn System, name: &str) -> Result<()> {
        match self.inspect(system, name)? {
            Some(_) => self.engine.remove_container(system, name),
            None => Ok(()),
        }
    }
}

impl Converge for Container {
    fn validate(&self) -> Result<()> {
        check_name("container", &self.name)?;
        let has_image = self.option_value("image").is_some() || self.state == State::Absent;
        require(has_image, "container", &self.name, "an `.image(…)`")?;
        self.option_value("image").map_or(Ok(()), check_image)?;
        let each = |option, noun, is_valid: &dyn Fn(&str) -> bool, expected| {
            let mut values = self.option_values(option).iter();
            values.try_for_each(|value| require(is_valid(value), noun, value, expected))
        };
        let expected = "`[ADDRESS:]HOST_PORT:PORT[/udp]`, such as `8080:80`";
        each("ports", "port", &|port| parse_port(port).is_some(), expected)?;
        let expected = "`SOURCE:PATH[:OPTIONS]` with a name or an absolute path as the source";
        each("volumes", "volume", &|volume| parse_source(volume).is_some(), expected)?;
        let is_network =
            |name: &str| is_word(name, "_.-:") && (!is_network_mode(name) || self.option_values("networks").len() == 1);
        each(
            "networks",
            "network",
            &is_network,
            "names of networks, or only `host` or `none`",
        )?;
        let is_policy = |policy: &str| matches!(policy, "no" | "always" | "unless-stopped" | "on-failure");
        let expected = "`no`, `always`, `unless-stopped` or `on-failure`";
        each("restart policy", "restart policy", &is_policy, expected)?;
        each(
            "directory",
            "directory",
            &|path| AbsPath::new(path).is_ok(),
            "an absolute path",
        )?;
        let expected = "the name of a field and a JSON value";
        each(
            "host config",
            "host config",
            &|setting| parse_host_config_field(setting).is_some(),
            expected,
        )?;
        let can_publish = !self.option_value("networks").is_some_and(is_network_mode);
        each(
            "ports",
            "port",
            &|_| can_publish,
            "no published ports in the networks `host` and `none`",
        )
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let has_leftover = self.inspect(system, &self.old_name())?.is_some();
        match (self.inspect(system, &self.name)?, self.state) {
            (None, State::Absent) => {}
            (Some(_), State::Absent) => diff.push("exists", true, Shown::Absent),
            (None, state) => {
                diff.push("image", Shown::Absent, self.option_value("image"));
                diff.push("running", Shown::Absent, state == State::Running);
            }
            (Some(current), state) => {
                self.compare(system, &current, &mut diff)?;
                if !diff.is_empty() || has_leftover && !is_running(&current) && !is_paused(&current) {
                    diff.push("container", short_id(text(&current["Id"])), "recreated");
                }
                match text(&current["State"]["Status"]) {
                    status @ ("paused" | "restarting") => diff.push(status, true, false),
                    _ => diff.compare("running", Some(is_running(&current)), Some(state == State::Running)),
                }
            }
        }
        if has_leftover {
            diff.push("leftover", self.old_name(), Shown::Absent);
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        let is_interrupted = diff.has("leftover") && self.recover(system)?;
        let current = self.inspect(system, &self.name)?;
        if current.as_ref().is_some_and(is_paused) {
            self.engine.act(system, &self.name, "unpause")?;
        }
        match self.state {
            State::Absent => self.remove(system, &self.name),
            _ if current.is_none() || is_interrupted || diff.has("container") => {
                // An interrupted replacement may have stopped the old container, so in that case assume that the
                // container was running before.
                let was_running =
                    current.as_ref().is_some_and(is_running) || is_interrupted && self.state == State::Running;
                self.replace(system, current.as_ref(), was_running)
            }
            State::Running if diff.has("running") || diff.has("restarting") => self.start(system, "start"),
            State::Running => Ok(()),
            State::Stopped => self.engine.act(system, &self.name, "stop"),
        }
    }

    fn refresh(&self, system: &dyn System, action: RefreshAction) -> Result<Refreshed> {
        if action != RefreshAction::Restart {
            return Err(Error::message(format!(
                "cannot {action} a container: use `.restart_on(…)`"
            )));
        }
        if self.state != State::Running {
            return Ok(Refreshed::Needless);
        }
        self.start(system, "restart").map(|()| Refreshed::Done)
    }

    fn has_refresh(&self, _: &dyn ReadSystem, _: Option<&Diff>, _: RefreshAction) -> Option<bool> {
        Some(self.state == State::Running)
    }

    fn satisfies(&self, diff: &Diff, _: RefreshAction) -> bool {
        diff.has("container") || diff.has("running")
    }

    fn is_refreshed_by_boot(&self, _: RefreshAction) -> bool {
        true
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            state: State::Absent,
            variables: BTreeMap::new(),
            ..self.clone()
        };
        (self.state != State::Absent).then(|| Box::new(absent) as _)
    }

    fn effects(&self) -> Effects {
        let engine = &self.engine;
        let mut effects = engine.effects("container", &self.name, self.state != State::Absent);
        effects
            .reads
            .extend(self.option_value("image").map(|image| engine.object("image", image)));
        for network in self.option_values("networks") {
            effects.reads.push(match network.strip_prefix("container:") {
                Some(other) => engine.object("container", other),
                None => engine.object("network", network),
            });
        }
        for source in self
            .option_values("volumes")
            .iter()
            .filter_map(|volume| parse_source(volume))
        {
            match AbsPath::new(source) {
                // Derive no dependencies from a mount of `/`, which monitoring containers use. Otherwise the container
                // would wait for every file of the host.
                Ok(path) if path.parent().is_none() => {}
                Ok(path) => effects.reads.extend([Effect::Path(path.clone()), Effect::Tree(path)]),
                Err(_) => effects.reads.push(engine.object("volume", source)),
            }
        }
        let ports = self.option_values("ports").iter().filter_map(|port| parse_port(port));
        for port in ports.filter(|port| port.protocol == "tcp" && self.state == State::Running) {
            // Claim a port exclusively only if it is published on all addresses. Several containers can publish the
            // same port on different addresses.
            let list = if port.address.is_empty() {
                &mut effects.writes
            } else {
                &mut effects.provides
            };
            list.push(Effect::Port(port.outer));
        }
        effects
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_published_ports() {
        let expected = Port {
            address: "::1",
            outer: 5353,
            inner: 53,
            protocol: "udp",
        };
        assert_eq!(parse_port("[::1]:5353:53/udp"), Some(expected));
        for port in ["80", "0:80", "80:65536", "web:80:80", "80:80/icmp", ""] {
            assert_eq!(parse_port(port), None, "{port}");
        }
    }
}
