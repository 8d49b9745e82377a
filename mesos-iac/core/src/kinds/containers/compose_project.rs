use super::engine::{Engine, engine_methods, id_without_prefix, json_text, short_id};
use crate::collect::CollectTree as _;
use crate::kinds::prelude::*;
use serde_json::Value;
use sha2::{Digest as _, Sha256};
use std::collections::BTreeMap;
use std::time::Duration;

/// Directory that holds one [`ProjectRecord`] per project. Only root can read it, because each record contains a digest
/// of data that may include secrets.
const RECORD_DIRECTORY: &str = "/var/lib/mesos-iac-compose";

/// A Docker Compose project; see [`compose_project()`].
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.compose-project", key = key)]
pub struct ComposeProject {
    key: String,
    name: String,
    engine: Engine,
    present: bool,
    inputs: ProjectInputs,
    tool: ToolEnvironment,
}

/// The Compose files of a project, its enabled profiles, and the services that are allowed to exit.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct ProjectInputs {
    files: Vec<AbsPath>,
    profiles: Vec<String>,
    one_shots: Vec<String>,
}

/// The state of a project after the last `compose up`, as stored on the host.
#[derive(Default, Serialize, Deserialize)]
struct ProjectRecord {
    /// Digest of the resolved configuration.
    digest: String,
    /// The service name of each container, by container ID.
    containers: BTreeMap<String, String>,
}

/// Ensures that the services of a Compose project are running.
///
/// Runs `compose up` if the resolved configuration or an image has changed, or if a container has been stopped, removed
/// or added. Compose then recreates only the affected containers. Uses `docker compose` if it is installed, and
/// otherwise `docker-compose`.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(compose_project("shop").file("/srv/shop/compose.yml").variable("TOKEN", Secret::from_env("TOKEN")));
/// # Ok(())
/// # }
/// ```
///
/// `--prune` removes the containers and networks of the project, and keeps its volumes and images.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(compose_project, standalone)]
pub struct ComposeProjectBuilder {
    #[param(argument)]
    name: String,
    #[param(skip)]
    engine: Engine,
    /// Removes the containers and networks of the project, but keeps its volumes and images. No Compose file is
    /// required.
    #[param(absent)]
    present: bool,
    #[param(skip)]
    inputs: ProjectInputs,
    #[param(skip)]
    tool: ToolEnvironment,
    #[param(skip)]
    variables: VariableSources,
    deferred_error: DeferredError,
}

#[reference]
impl ComposeProjectBuilder {
    /// Adds a Compose file, given by its path on the host. Later files override earlier ones. The directory of the
    /// first file is the project directory.
    pub fn file<D>(mut self, path: impl Text<D>) -> Self {
        let path = path.as_text();
        self.inputs.files.extend(self.deferred_error.catch(AbsPath::new(path)));
        self
    }

    /// Sets a variable that the Compose files can use as `${NAME}`. The value may contain secrets.
    pub fn variable(mut self, name: impl Into<String>, value: impl IntoContent) -> Self {
        self.variables.insert(name.into(), value.into_content());
        self
    }

    /// Enables the services of a profile.
    pub fn profile(mut self, name: impl Into<String>) -> Self {
        self.inputs.profiles.push(name.into());
        self
    }

    /// Allows a service to exit with status 0, as a database migration does. All other services must keep running.
    pub fn one_shot(mut self, service: impl Into<String>) -> Self {
        self.inputs.one_shots.push(service.into());
        self
    }

    /// Sets the time limit for each Compose command. Defaults to ten minutes.
    pub fn timeout(mut self, timeout: Duration) -> Self {
        let timeout = self.deferred_error.catch(validate_time_limit("timeout", timeout));
        self.tool.timeout = timeout.unwrap_or(self.tool.timeout);
        self
    }
}

engine_methods!(ComposeProjectBuilder);

impl Declare for ComposeProjectBuilder {
    type Out = ComposeProject;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new(
            "core.compose-project",
            self.engine.resource_key(&self.name),
        )?)
    }

    fn build(mut self, host: &HostView<'_>) -> Result<ComposeProject> {
        self.deferred_error.check()?;
        self.tool.variables = render_variables(self.variables, host)?;
        let project = ComposeProject {
            key: self.engine.resource_key(&self.name),
            name: self.name,
            engine: self.engine,
            present: self.present,
            inputs: self.inputs,
            tool: self.tool,
        };
        project.validate()?;
        Ok(project)
    }
}

fn service_name(container: &Value) -> &str {
    json_text(&container["Labels"]["com.docker.compose.service"])
}

impl Restart for ComposeProject {}

impl ComposeProject {
    /// Returns the services whose profiles are all disabled. Compose 1 lists them like the others.
    fn services_of_other_profiles(&self, system: &dyn ReadSystem) -> Result<Vec<String>> {
        let call = self.prepare_compose_call(system, &["config"])?;
        let file = call
            .invocation
            .directory
            .as_ref()
            .map(|directory| read_text(system, format!("{directory}/.env")));
        let has_more_profiles = call.data.variables.contains_key("COMPOSE_PROFILES")
            || file
                .transpose()?
                .flatten()
                .is_some_and(|text| text.contains("COMPOSE_PROFILES"));
        if call.invocation.command.program() != "docker-compose" || has_more_profiles {
            return Ok(Vec::new());
        }
        let text = call.stdout_or_error(&system.capture_with(&call.invocation, &call.data, 16 << 20)?, system)?;
        let config = mesos_iac_jinja::yaml::parse(&text).map_err(Error::message)?;
        let is_enabled = |profile: &Value| self.inputs.profiles.iter().any(|name| profile == name);
        let is_disabled = |service: &Value| {
            service["profiles"]
                .as_array()
                .is_some_and(|profiles| !profiles.is_empty() && !profiles.iter().any(is_enabled))
        };
        let services = config["services"].as_object().into_iter().flatten();
        Ok(services
            .filter(|(_, service)| is_disabled(service))
            .map(|(name, _)| name.clone())
            .collect())
    }

    fn list_project_objects(&self, system: &dyn ReadSystem, path: &str) -> Result<Vec<Value>> {
        let label = format!("com.docker.compose.project={}", self.name);
        self.engine.list(system, path, "label", &label)
    }

    /// Returns the containers of the project's services, except for the one-off containers of `compose run`.
    fn list_service_containers(&self, system: &dyn ReadSystem) -> Result<Vec<Value>> {
        let mut containers = self.list_project_objects(system, "/containers/json")?;
        containers.retain(|container| container["Labels"]["com.docker.compose.oneoff"] != "True");
        Ok(containers)
    }

    fn prepare_compose_call(&self, system: &dyn ReadSystem, arguments: &[&str]) -> Result<ToolCall> {
        let has_plugin = || {
            let version = self
                .tool
                .prepare_call(system, "compose version", &["docker", "compose", "version"])?;
            Ok::<_, Error>(version.probe(system)?.ended == Ended::Exit(0))
        };
        let mut words = match system.has_program("docker")? && has_plugin()? {
            true => vec!["docker", "compose"],
            false => vec!["docker-compose"],
        };
        words.extend(["--project-name", &self.name]);
        words.extend(self.inputs.files.iter().flat_map(|file| ["--file", file.as_str()]));
        words.extend(self.inputs.profiles.iter().flat_map(|name| ["--profile", name]));
        words.extend(arguments);
        let name = format!("compose {}", arguments.first().unwrap_or(&""));
        let mut call = self.tool.prepare_call(system, &name, &words)?;
        call.invocation = call
            .invocation
            .variable("DOCKER_HOST", format!("unix://{}", self.engine.socket()));
        call.invocation.directory = self.inputs.files.first().and_then(AbsPath::parent);
        Ok(call)
    }

    /// Returns a digest of the project's configuration, including its variables and environment files.
    fn compute_configuration_digest(&self, system: &dyn ReadSystem) -> Result<String> {
        let call = self.prepare_compose_call(system, &["config"])?;
        let mut digest = Sha256::new_with_prefix(call.query(system)?);
        // Hash the Compose files and the variables too. If the output of `compose config` is long, only its end is
        // captured, so a change near its start would otherwise go unnoticed.
        for file in &self.inputs.files {
            digest.update(system.read(file)?.unwrap_or_default());
        }
        call.data.variables.values().for_each(|value| digest.update(value));
        digest.update(self.inputs.profiles.join(" "));
        Ok(hex(&digest.finalize()))
    }

    fn record_path(&self) -> Result<AbsPath> {
        Ok(AbsPath::new(RECORD_DIRECTORY)?.join(short_id(&hex(&Sha256::digest(&self.key))))?)
    }

    /// Returns the state of a container that should be running but is not. Returns `None` for all other containers.
    fn unexpected_state<'c>(&self, container: &'c Value) -> Option<&'c str> {
        let is_one_shot = self.inputs.one_shots.iter().any(|name| name == service_name(container));
        let is_finished = is_one_shot && json_text(&container["Status"]).starts_with("Exited (0)");
        Some(json_text(&container["State"])).filter(|state| *state != "running" && !is_finished)
    }

    fn compare_with_record(&self, system: &dyn ReadSystem, containers: &[Value], diff: &mut Diff) -> Result<()> {
        let record = read_text(system, &self.record_path()?)?.unwrap_or_default();
        let mut record: ProjectRecord = serde_json::from_str(&record).unwrap_or_default();
        if record.digest != self.compute_configuration_digest(system)? {
            diff.push("configuration", "outdated", "up to date");
        }
        for container in containers {
            let (property, id) = (
                format!("service {}", service_name(container)),
                json_text(&container["Id"]),
            );
            let details = self
                .engine
                .get(system, &format!("/containers/{id}/json"))?
                .unwrap_or_default();
            let image = self.engine.image_id(system, json_text(&details["Config"]["Image"]))?;
            let is_known = record.containers.remove(id).is_some();
            if let Some(state) = self.unexpected_state(container) {
                diff.push(&property, state, "running");
            } else if image.is_some_and(|image| image != id_without_prefix(&details["Image"])) {
                diff.push(&property, "outdated image", "up to date");
            } else if !is_known && !diff.has("configuration") {
                diff.push(&property, "created by another program", "up to date");
            }
        }
        for service in record.containers.values() {
            let property = format!("service {service}");
            if !diff.has(&property) {
                diff.push(&property, "missing", "running");
            }
        }
        Ok(())
    }

    fn compose_up(&self, system: &dyn System) -> Result<()> {
        let digest = self.compute_configuration_digest(system)?;
        for paused in self
            .list_service_containers(system)?
            .iter()
            .filter(|container| container["State"] == "paused")
        {
            self.engine.post(
                system,
                &format!("/containers/{}/unpause", json_text(&paused["Id"])),
                None,
            )?;
        }
        self.prepare_compose_call(system, &["up", "--detach", "--remove-orphans"])?
            .run(system)?;
        // `--remove-orphans` spares the services of a profile that is no longer enabled.
        let enabled = self
            .prepare_compose_call(system, &["config", "--services"])?
            .query(system)?;
        let inactive = self.services_of_other_profiles(system)?;
        let is_enabled = |container: &Value| {
            let name = service_name(container);
            enabled.lines().any(|service| service == name) && inactive.iter().all(|service| service != name)
        };
        let (containers, disabled): (Vec<_>, Vec<_>) =
            self.list_service_containers(system)?.into_iter().partition(is_enabled);
        for container in disabled {
            self.engine.remove_container(system, json_text(&container["Id"]))?;
        }
        let entry = |container: &Value| {
            (
                json_text(&container["Id"]).to_owned(),
                service_name(container).to_owned(),
            )
        };
        let record = ProjectRecord {
            digest,
            containers: containers.iter().map(entry).collect_tree(),
        };
        let private = PathAttributes {
            mode: Some(Mode::try_from(0o700)?),
            ..PathAttributes::default()
        };
        system.create_directory(&AbsPath::new(RECORD_DIRECTORY)?, &private)?;
        let record = serde_json::json!(record).to_string();
        system.write_file(&self.record_path()?, &FileWrite::new(record.as_bytes()))?;
        match containers
            .iter()
            .find_map(|container| Some((service_name(container), self.unexpected_state(container)?)))
        {
            Some((service, state)) => Err(Error::message(format!(
                "the service {service} of {} is {state} after `compose up`: expected it to keep running; if it only \
                 runs once, add `.one_shot({service:?})`",
                self.key
            ))),
            None => Ok(()),
        }
    }

    fn tear_down(&self, system: &dyn System) -> Result<()> {
        for container in self.list_project_objects(system, "/containers/json")? {
            self.engine.remove_container(system, json_text(&container["Id"]))?;
        }
        for network in self.list_project_objects(system, "/networks")? {
            self.engine
                .delete(system, &format!("/networks/{}", json_text(&network["Id"])))?;
        }
        Ok(system.remove(&self.record_path()?)?)
    }
}

impl Converge for ComposeProject {
    fn validate(&self) -> Result<()> {
        let is_valid = is_word(&self.name, "_-") && !self.name.contains(char::is_uppercase);
        require_valid(
            is_valid,
            "Compose project",
            &self.name,
            "lower-case letters, digits, `_` and `-`",
        )?;
        let has_file = !self.inputs.files.is_empty() || !self.present;
        require_valid(has_file, "Compose project", &self.name, "a `.file(…)`")?;
        let mut names = self.inputs.profiles.iter().chain(&self.inputs.one_shots);
        names.try_for_each(|name| require_valid(is_word(name, "_.-"), "profile or service", name, "a name"))
    }

    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let containers = self.list_service_containers(system)?;
        if !self.present {
            if !containers.is_empty() || !self.list_project_objects(system, "/networks")?.is_empty() {
                diff.push("exists", true, Shown::Absent);
            }
        } else if containers.is_empty() {
            // Compute the digest only to run `compose config`, which makes the plan fail if a Compose file is invalid.
            self.compute_configuration_digest(system)?;
            diff.push("exists", Shown::Absent, true);
        } else {
            self.compare_with_record(system, &containers, &mut diff)?;
        }
        Ok(diff.into())
    }

    fn repeats_unfinished(&self) -> bool {
        true
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        if self.present {
            self.compose_up(system)
        } else {
            self.tear_down(system)
        }
    }

    fn refresh(&self, system: &dyn System, action: RefreshAction) -> Result<Refreshed> {
        if action != RefreshAction::Restart {
            return Err(Error::message(format!(
                "cannot {action} a Compose project: use `.restart_on(…)`"
            )));
        }
        if !self.present {
            return Ok(Refreshed::Needless);
        }
        self.prepare_compose_call(system, &["restart"])?
            .run(system)
            .map(|()| Refreshed::Done)
    }

    fn has_refresh(&self, _: &dyn ReadSystem, _: Option<&Diff>, _: RefreshAction) -> Option<bool> {
        Some(self.present)
    }

    fn satisfies(&self, diff: &Diff, _: RefreshAction) -> bool {
        diff.has("exists")
    }

    fn is_refreshed_by_boot(&self, _: RefreshAction) -> bool {
        true
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        let absent = Self {
            present: false,
            tool: ToolEnvironment::default(),
            ..self.clone()
        };
        self.present.then(|| Box::new(absent) as _)
    }

    fn effects(&self) -> Effects {
        let mut effects = self.engine.effects("Compose project", &self.name, self.present);
        let packages = ["docker-compose", "docker-compose-plugin", "docker-compose-v2"];
        effects
            .reads
            .extend(packages.map(|name| Effect::Package(name.to_owned())));
        let environment = self
            .inputs
            .files
            .first()
            .and_then(|file| file.parent()?.join(".env").ok());
        effects
            .reads
            .extend(self.inputs.files.iter().cloned().chain(environment).map(Effect::Path));
        effects
    }
}
