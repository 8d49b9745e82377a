use super::http_api::{
    HttpApi, MAX_ITEMS_IN_ERROR, describe_failure, expect_json, parse_json, redact_and_shorten, rejection_error,
    reveal_secrets,
};
use super::json_state::{compare, fill_in_current_values, format_for_diff, superseded_fields, to_pretty_json};
use super::marathon_mark::{AppMark, items, port_mappings, reset_ports};
use crate::model::{Check, Converge, Diff, Error, HttpAnswer, HttpChange, ReadSystem, Resource, Result, Shown, System};
use crate::words::HumanDuration;
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_macros::Resource;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value as Json};
use std::collections::BTreeSet;
use std::time::{Duration, Instant};

/// Fields that define an app's command, container and IP address. By default, a `PUT` request to Marathon is a partial
/// update, which can change these fields but cannot remove them.
const LAUNCH_FIELDS: [&str; 4] = ["cmd", "args", "container", "ipAddress"];

/// Status fields that Marathon computes itself. A complete update (`partialUpdate=false`) resets every field that the
/// request omits. The request therefore repeats the app's current fields, except for these status fields.
pub(crate) const STATUS_FIELDS: [&str; 11] = [
    "deployments",
    "lastTaskFailure",
    "readinessCheckResults",
    "taskStats",
    "tasks",
    "tasksHealthy",
    "tasksRunning",
    "tasksStaged",
    "tasksUnhealthy",
    "version",
    "versionInfo",
];

/// Fields that Marathon has renamed, as `(new name, old name)`. Marathon returns both names, but rejects requests that
/// contain both.
const RENAMED_FIELDS: [(&str, &str); 2] = [("fetch", "uris"), ("portDefinitions", "ports")];

/// First Marathon version in which an update can replace the whole app definition, and so remove fields.
const MIN_VERSION_FOR_COMPLETE_UPDATES: (u64, u64) = (1, 4);

/// First Marathon version with the field `networks`.
const MIN_VERSION_FOR_NETWORKS: (u64, u64) = (1, 5);

/// Text that the diff shows as the new value of the property `app` if the app must be deleted and recreated.
const RECREATED_DIFF_TEXT: &str = "deleted and recreated";

/// Name of the diff property that shows whether running tasks are replaced.
const TASKS_PROPERTY: &str = "tasks";

/// Diff properties that can change without Marathon replacing the app's running tasks.
const PROPERTIES_WITHOUT_RESTART: [&str; 2] = ["instances", "deployment"];

/// Ensures that a Marathon app matches a JSON definition, or that the app does not exist. Waits until the app's
/// deployments have finished.
///
/// Fields that the JSON omits keep their current values, with these exceptions:
///
/// - `env`, `labels`, `secrets`, `container`, `portDefinitions`, health checks and readiness checks are replaced as a
///   whole. A value that the JSON omits inside them is removed, unless Marathon fills it in by default, such as a
///   service port or a check's interval.
/// - If the JSON sets any of the four fields `cmd`, `args`, `container` and `ipAddress`, the omitted ones are removed
///   from the app.
///
/// Marathon before 1.4 cannot remove `cmd`, `args`, `container` or `ipAddress` from an app. To remove such a field, the
/// resource deletes and recreates the app, which stops its instances. The plan shows when an app will be recreated.
///
/// Marathon replaces the running tasks whenever a field other than `instances` changes. The plan also shows when tasks
/// will be replaced.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, Resource)]
#[serde(deny_unknown_fields)]
#[resource(kind = "core.marathon-app", key = id)]
pub struct MarathonApp {
    id: String,
    api: HttpApi,
    /// Desired app. Contains references to secrets instead of their values. `None` if the app must not exist.
    app: Option<Json>,
    /// Maximum time to wait for a deployment to finish.
    within: HumanDuration,
    /// Optional settings of a new app in the declared release. If they are known, changes write a [`AppMark`].
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) defaults: Option<Json>,
    /// Reason why the declared release of Marathon cannot store the app.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) refusal: Option<String>,
    /// Lets a change cancel the deployments that lock the app.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(crate) is_forced: bool,
}

/// The change of an existing app.
struct Update {
    /// The declared app, with the defaults of the removed settings.
    desired: Json,
    /// The app in Marathon, without its mark.
    current: Json,
    mark: AppMark,
    /// Fields that a partial update cannot remove.
    removed: Vec<String>,
    released_ports: Vec<u64>,
}

impl MarathonApp {
    /// Creates a resource for an app that must match `app`. `id` is the absolute ID, such as `/shop/web`. `within` is
    /// the maximum time to wait for a deployment.
    #[must_use]
    pub fn new(id: impl Into<String>, api: HttpApi, app: Json, within: Duration) -> Self {
        Self {
            app: Some(app),
            ..Self::absent(id, api, within)
        }
    }

    /// Creates a resource for an app that must not exist. `within` is the maximum time to wait for the app's removal.
    #[must_use]
    pub fn absent(id: impl Into<String>, api: HttpApi, within: Duration) -> Self {
        Self {
            id: id.into(),
            api,
            app: None,
            within: HumanDuration(within),
            defaults: None,
            refusal: None,
            is_forced: false,
        }
    }

    /// Returns the desired app. It contains references to secrets instead of their values. Returns `None` if the app
    /// must not exist.
    #[must_use]
    pub const fn app(&self) -> Option<&Json> {
        self.app.as_ref()
    }

    /// Reads the current app from Marathon. Returns `None` if it does not exist.
    fn read_current_app(&self, system: &dyn ReadSystem) -> Result<Option<Json>> {
        let action = format!("read app {}", self.id);
        let response = self.api.get(system, &format!("/v2/apps{}", self.id))?;
        if response.status == 404 {
            return Ok(None);
        }
        let mut body = expect_json(&response, "Marathon", &action, system)?;
        match body.get_mut("app").map(Json::take) {
            Some(app) if app.is_object() => Ok(Some(app)),
            _ => Err(Error::message(format!(
                "cannot {action}: missing `app` in the response of Marathon"
            ))),
        }
    }

    fn prepare_update(&self, desired: &Json, current: &Json) -> Update {
        let superseded = superseded_fields(&LAUNCH_FIELDS, desired, current).into_iter();
        let mut removed: Vec<String> = superseded.map(|(name, _)| name.to_owned()).collect();
        let (mut desired, mut current) = (desired.clone(), current.clone());

        // An app without defaults may still have the mark, as after `.adopted()`. Its removal would replace the tasks.
        let mark = AppMark::take(&mut current);
        AppMark::take(&mut desired);
        let mut released_ports = Vec::new();
        if let Some(defaults) = &self.defaults {
            let names = mark.reset(&mut desired, defaults).into_iter();
            removed.extend(names.filter(|name| !current[name].is_null()).map(str::to_owned));
            // Before 1.5, an app that moves to the host network keeps one port for each mapping.
            if !uses_host_network(&current) && desired.get("networks").is_none() {
                reset_ports(&mut desired, defaults);
            }
            released_ports = mark.release_service_ports(&mut desired, &current);
        }
        Update {
            desired,
            current,
            mark,
            removed,
            released_ports,
        }
    }

    fn diff(&self, system: &dyn ReadSystem, current: Option<&Json>) -> Result<Diff> {
        let mut diff = Diff::new();
        match (&self.app, current) {
            (None, None) => {}
            (None, Some(app)) => diff.push("app", summarize_app(app), Shown::Absent),
            (Some(desired), None) => {
                // Read the secrets only to check them, so that `plan` can report an unusable secret.
                reveal_secrets(desired, system)?;
                diff.push("app", Shown::Absent, Shown::Text(to_pretty_json(desired)));
            }
            (Some(desired), Some(current)) => {
                let Update {
                    desired,
                    current,
                    removed,
                    released_ports,
                    ..
                } = &self.prepare_update(desired, current);
                let revealed = fill_in_current_values(reveal_secrets(desired, system)?, current);
                compare(
                    &fill_in_current_values(desired.clone(), current),
                    &revealed,
                    current,
                    &mut diff,
                );
                compare_unset_ports(desired, current, &mut diff);
                for port in released_ports {
                    diff.push("service port", port.to_string(), "chosen by Marathon");
                }
                for name in removed {
                    diff.push(name, format_for_diff(&current[name]), Shown::Absent);
                }
                let residency = current.get(RESIDENCY_FIELD).filter(|residency| residency.is_object());
                if let Some(residency) = residency.filter(|_| !removed.is_empty() && !should_keep_residency(desired)) {
                    diff.push(RESIDENCY_FIELD, format_for_diff(residency), Shown::Absent);
                }
                if let Some(name) = removed.first()
                    && self.read_release(system)? < MIN_VERSION_FOR_COMPLETE_UPDATES
                {
                    self.check_recreatable(name, current)?;
                    diff.push("app", summarize_app(current), RECREATED_DIFF_TEXT);
                } else if replaces_tasks(&diff, current) {
                    diff.push(TASKS_PROPERTY, "running", "replaced");
                }
                if let Some(id) = current["deployments"][0]["id"].as_str() {
                    let deployment = format!("{} in progress", redact_and_shorten(id, system));
                    diff.push("deployment", deployment, "finished");
                }
            }
        }
        Ok(diff)
    }

    fn read_release(&self, system: &dyn ReadSystem) -> Result<(u64, u64)> {
        let action = "read the version of Marathon";
        let response = self.api.get(system, "/v2/info")?;
        let info = expect_json(&response, "Marathon", action, system)?;
        let version = info["version"].as_str().unwrap_or_default();
        let mut numbers = version.split(['.', '-']).map_while(|number| number.parse::<u64>().ok());
        match (numbers.next(), numbers.next()) {
            (Some(major), Some(minor)) => Ok((major, minor)),
            _ => {
                let version = redact_and_shorten(version, system);
                Err(Error::message(format!("cannot {action}: invalid version `{version}`")))
            }
        }
    }

    /// Rejects a network in the format of another release. Marathon 1.5 changed that format: earlier releases drop the
    /// new fields, and later ones rewrite the old fields.
    fn check_network_format(&self, app: &Json, system: &dyn ReadSystem) -> Result<()> {
        let fields = ["/networks", "/container/docker/network", "/ipAddress"];
        if fields.iter().any(|field| app.pointer(field).is_some())
            && let Ok((major, minor)) = self.read_release(system)
            && ((major, minor) >= MIN_VERSION_FOR_NETWORKS) != app.get("networks").is_some()
        {
            return Err(Error::message(format!(
                "cannot deploy app {}: the server is Marathon {major}.{minor}, which has another format for networks; \
                 set that version in its role",
                self.id
            )));
        }
        Ok(())
    }

    /// Checks that the app can safely be recreated to remove `field`. Returns an error if the app has persistent
    /// volumes, because recreating the app would delete them, or if another value would do.
    fn check_recreatable(&self, field: &str, current: &Json) -> Result<()> {
        if !LAUNCH_FIELDS.contains(&field) {
            return Err(Error::message(format!(
                "cannot remove `{field}` from app {}: Marathon before 1.4 can only change it; set a value, or remove the \
                 app from Marathon and deploy it again",
                self.id
            )));
        }
        let mut volumes = current["container"]["volumes"].as_array().into_iter().flatten();
        if !volumes.any(|volume| volume["persistent"].is_object()) {
            return Ok(());
        }
        Err(Error::message(format!(
            "cannot remove `{field}` from app {}: Marathon before 1.4 has to recreate the app, which deletes its persistent \
             volumes; back up the volumes and remove the app from Marathon, or keep `{field}` in the definition",
            self.id
        )))
    }

    /// Asks Marathon to create, update or delete the app. Returns the ID of the resulting deployment, if there is one.
    fn request_change(&self, system: &dyn System, diff: &Diff) -> Result<Option<String>> {
        let target = format!("/v2/apps{}", self.id);
        let Some(desired) = &self.app else {
            return self.delete(system, &target);
        };
        let app_change = diff.change("app");
        let is_new = app_change.is_some_and(|change| change.from == Shown::Absent);
        let is_recreated = app_change.is_some_and(|change| change.to == Shown::Value(RECREATED_DIFF_TEXT.to_owned()));

        let current = match is_new {
            true => None,
            false => self.read_current_app(system)?,
        };
        let update = current.map(|current| self.prepare_update(desired, &current));
        let is_complete = update.as_ref().is_some_and(|update| !update.removed.is_empty());
        let mut app = match &update {
            Some(update) => update.build_request(system)?,
            None => reveal_secrets(desired, system)?,
        };
        match (&update, &self.defaults) {
            // A new mark would turn scaling into a restart.
            (Some(update), _) if !changes_settings(diff) => update.mark.add_to(&mut app),
            (_, Some(defaults)) => AppMark::new(desired, defaults).add_to(&mut app),
            _ => {}
        }
        let body = app.to_string();

        if is_recreated {
            let deployment = self.delete(system, &target)?;
            self.wait_for_deployment(system, deployment.as_deref())?;
        }
        let (action, response) = if is_new || is_recreated {
            let target = if self.is_forced {
                "/v2/apps?force=true"
            } else {
                "/v2/apps"
            };
            let response = self.api.send(system, HttpChange::Post, target, body.as_bytes())?;
            ("create", response)
        } else {
            let target = match (is_complete, self.is_forced) {
                (true, true) => format!("{target}?partialUpdate=false&force=true"),
                (true, false) => format!("{target}?partialUpdate=false"),
                (false, true) => format!("{target}?force=true"),
                (false, false) => target,
            };
            let response = self.api.send(system, HttpChange::Put, &target, body.as_bytes())?;
            ("update", response)
        };
        self.read_deployment_id(action, &response, system)
    }

    fn delete(&self, system: &dyn System, target: &str) -> Result<Option<String>> {
        let response = self.api.send(system, HttpChange::Delete, target, b"")?;
        self.read_deployment_id("remove", &response, system)
    }

    /// Reads the deployment ID from Marathon's response to a change request. Returns an error if Marathon rejected the
    /// change.
    fn read_deployment_id(
        &self,
        action: &str,
        response: &HttpAnswer,
        system: &dyn ReadSystem,
    ) -> Result<Option<String>> {
        let action = format!("{action} app {}", self.id);
        match response.status {
            200..300 => {
                let body = parse_json(response, "Marathon", &action, system)?;
                let id = body["deploymentId"]
                    .as_str()
                    .or_else(|| body["deployments"][0]["id"].as_str());
                Ok(id.map(ToOwned::to_owned))
            }
            404 if self.app.is_none() => Ok(None),
            409 => {
                let body: Json = serde_json::from_slice(&response.body).unwrap_or_default();
                let ids: BTreeSet<String> = body["deployments"]
                    .as_array()
                    .into_iter()
                    .flatten()
                    .filter_map(|deployment| deployment["id"].as_str().map(|id| redact_and_shorten(id, system)))
                    .take(MAX_ITEMS_IN_ERROR)
                    .collect_tree();
                let ids: Vec<String> = ids.into_iter().collect();
                let deployments = match ids.as_slice() {
                    [] => "another deployment".to_owned(),
                    [id] => format!("deployment {id}"),
                    ids => format!("deployments {}", ids.join(", ")),
                };
                let reason = describe_failure(response, system);
                Err(Error::message(format!(
                    "cannot {action}: locked by {deployments} ({reason}); wait until Marathon has finished, or replace \
                     a stuck deployment with `deploy --force`"
                )))
            }
            _ => Err(rejection_error(response, "Marathon", &action, system)),
        }
    }

    /// Waits until no deployment affects the app.
    fn wait_for_deployment(&self, system: &dyn System, deployment: Option<&str>) -> Result<()> {
        let deadline = Instant::now() + self.within.0;
        let mut pause = Duration::from_millis(100);
        loop {
            let progress = match self.describe_deployment_progress(system, deployment) {
                Ok(None) => return Ok(()),
                Ok(Some(progress)) => progress,
                // Keep polling, because requests fail temporarily while Marathon elects a new leader.
                Err(error) => error.to_string(),
            };
            if Instant::now() >= deadline {
                let instances = self.describe_instances(system).unwrap_or_default();
                return Err(Error::message(format!(
                    "deployment of app {} timed out after {}: {progress}{instances}; Marathon continues the deployment; \
                     to replace it, correct the app and run `deploy --force`",
                    self.id, self.within
                )));
            }
            std::thread::sleep(pause.min(deadline.saturating_duration_since(Instant::now())));
            pause = (pause * 2).min(Duration::from_secs(2));
        }
    }

    /// Finds the first running deployment that affects the app or has the ID `deployment`, and describes its progress.
    /// Returns `None` once all such deployments have finished.
    fn describe_deployment_progress(&self, system: &dyn System, deployment: Option<&str>) -> Result<Option<String>> {
        let action = "read the deployments";
        let response = self.api.get(system, "/v2/deployments")?;
        let body = expect_json(&response, "Marathon", action, system)?;
        let Some(deployments) = body.as_array() else {
            return Err(Error::message(format!(
                "cannot {action}: expected a list of deployments from Marathon"
            )));
        };
        let affects_app = |candidate: &&Json| {
            let id = candidate["id"].as_str();
            let mut apps = candidate["affectedApps"]
                .as_array()
                .into_iter()
                .flatten()
                .filter_map(Json::as_str);
            (id.is_some() && id == deployment) || apps.any(|app| app == self.id)
        };
        Ok(deployments.iter().find(affects_app).map(|deployment| {
            let number = |name: &str| deployment[name].as_u64().unwrap_or_default();
            let id = deployment["id"]
                .as_str()
                .map(|id| redact_and_shorten(id, system))
                .unwrap_or_default();
            format!(
                "deployment {id} is at step {} of {}",
                number("currentStep"),
                number("totalSteps")
            )
        }))
    }

    /// Describes the running instances and the last failure. The text starts with `; `, so that it can be appended to
    /// an error message.
    fn describe_instances(&self, system: &dyn System) -> Result<String> {
        let Some(app) = self.read_current_app(system)? else {
            return Ok(String::new());
        };
        let number = |name: &str| app[name].as_u64().unwrap_or_default();
        let mut parts = vec![format!(
            "; {} of {} instances are running",
            number("tasksRunning"),
            number("instances")
        )];
        if app["healthChecks"].as_array().is_some_and(|checks| !checks.is_empty()) {
            parts.push(format!("{} are healthy", number("tasksHealthy")));
        }
        if let Some(failure) = app["lastTaskFailure"]["message"].as_str() {
            parts.push(format!("last failure: {}", redact_and_shorten(failure, system)));
        }
        Ok(parts.join("; "))
    }
}

impl Update {
    fn build_request(&self, system: &dyn ReadSystem) -> Result<Json> {
        let mut app = fill_in_current_values(reveal_secrets(&self.desired, system)?, &self.current);
        let leaves_host_network = uses_host_network(&self.current) && !uses_host_network(&app);
        let Json::Object(fields) = &mut app else { return Ok(app) };

        if !self.removed.is_empty() {
            let mut kept = self.current.clone();
            self.removed.iter().for_each(|name| kept[name] = Json::Null);
            return Ok(build_complete_update(fields, &kept));
        }
        // A partial update erases these fields.
        for name in ["executorResources", "resourceLimits"] {
            if let Some(value) = self.current.get(name) {
                fields.entry(name).or_insert_with(|| value.clone());
            }
        }
        // Marathon would turn the ports of the host network into further mappings.
        if leaves_host_network && self.current.get("portDefinitions").is_some() && !fields.contains_key("ports") {
            fields.entry("portDefinitions").or_insert(Json::Array(Vec::new()));
        }
        Ok(app)
    }
}

fn network_mode(app: &Json) -> &str {
    let mode = app["networks"][0]["mode"].as_str();
    let default = if app["ipAddress"].is_object() { "USER" } else { "host" };
    mode.or(app["container"]["docker"]["network"].as_str())
        .unwrap_or(default)
}

fn uses_host_network(app: &Json) -> bool {
    network_mode(app).eq_ignore_ascii_case("host")
}

/// Compares the two port fields in which 0 differs from a missing value.
fn compare_unset_ports(desired: &Json, current: &Json, diff: &mut Diff) {
    let is_published = |mapping: &Json| !mapping["hostPort"].is_null();
    if matches!(network_mode(desired), "container" | "USER") {
        for (new, old) in port_mappings(desired).iter().zip(port_mappings(current)) {
            if is_published(new) != is_published(old) {
                let name = format!("port {} on the host", new["containerPort"]);
                diff.push(&name, is_published(old), is_published(new));
            }
        }
    }

    let lacks_port =
        |check: &Json| check["protocol"] != "COMMAND" && check["port"].is_null() && check["portIndex"].is_null();
    let [is_desired, is_current] = [desired, current].map(|app| items(&app["healthChecks"]).iter().any(lacks_port));
    if is_current && !is_desired && desired.get("healthChecks").is_some() && !diff.has("healthChecks") {
        diff.push("healthChecks.portIndex", Shown::Absent, "0");
    }
}

/// Name of the JSON field in which Marathon configures resident apps. A resident app is an app with persistent volumes.
const RESIDENCY_FIELD: &str = "residency";

/// Returns whether a complete update should keep the field [`RESIDENCY_FIELD`]. The field is kept if the desired app
/// sets it or has a persistent volume. Marathon rejects the field for apps without persistent volumes.
fn should_keep_residency(desired: &Json) -> bool {
    let mut volumes = desired["container"]["volumes"].as_array().into_iter().flatten();
    desired.get(RESIDENCY_FIELD).is_some() || volumes.any(|volume| volume["persistent"].is_object())
}

/// Returns whether the changes make Marathon replace running tasks.
fn replaces_tasks(diff: &Diff, current: &Json) -> bool {
    current["instances"].as_u64() != Some(0) && changes_settings(diff)
}

fn changes_settings(diff: &Diff) -> bool {
    let mut changes = diff.changes.iter();
    changes.any(|change| !PROPERTIES_WITHOUT_RESTART.contains(&change.property.as_str()))
}

/// Returns the request body for a complete update, in which Marathon resets every omitted field. The body has the
/// desired fields, plus the current fields that must keep their values.
fn build_complete_update(desired: &Map<String, Json>, current: &Json) -> Json {
    let current_value = |name: &str| current.get(name).filter(|value| !value.is_null());
    let is_repeated = |name: &str, value: &Json| {
        let has_own_rule =
            LAUNCH_FIELDS.contains(&name) || RENAMED_FIELDS.iter().any(|(new, old)| name == *new || name == *old);
        // Omit an empty `acceptedResourceRoles`: Marathon returns the empty list in responses, but rejects it in
        // requests.
        let is_rejected = name == "acceptedResourceRoles" && *value == Json::Array(Vec::new());
        let is_kept = name != RESIDENCY_FIELD || should_keep_residency(&Json::Object(desired.clone()));
        !value.is_null() && !STATUS_FIELDS.contains(&name) && !has_own_rule && !is_rejected && is_kept
    };
    let fields = current.as_object().into_iter().flatten();
    let mut app: Map<String, Json> = fields
        .filter(|(name, value)| is_repeated(name, value))
        .map(|(name, value)| (name.clone(), value.clone()))
        .collect_tree();
    app.extend(desired.clone());
    let uses_host_network = uses_host_network(&Json::Object(app.clone()));
    for (name, old_name) in RENAMED_FIELDS {
        let is_desired = desired.contains_key(name) || desired.contains_key(old_name);
        // Port definitions are only valid for apps that use the host network.
        let is_valid = name != "portDefinitions" || uses_host_network;
        if !is_desired && is_valid {
            let kept = [name, old_name]
                .into_iter()
                .find_map(|name| Some((name, current_value(name)?)));
            app.extend(kept.map(|(name, value)| (name.to_owned(), value.clone())));
        }
    }
    Json::Object(app)
}

/// Returns the text that the diff shows for an app that will be deleted, such as `3 instances`. The diff must not show
/// the app's JSON, which may contain secrets.
fn summarize_app(app: &Json) -> Shown {
    Shown::Value(match app["instances"].as_u64() {
        Some(1) => "1 instance".to_owned(),
        Some(instances) => format!("{instances} instances"),
        None => "present".to_owned(),
    })
}

impl Converge for MarathonApp {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        if let Some(reason) = &self.refusal {
            return Err(Error::message(format!("cannot deploy app {}: {reason}", self.id)));
        }
        let current = self.read_current_app(system)?;
        let diff = self.diff(system, current.as_ref())?;

        if let Some(app) = self.app.as_ref().filter(|_| changes_settings(&diff)) {
            self.check_network_format(app, system)?;
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, diff: &Diff) -> Result<()> {
        // If the only difference is an unfinished deployment from an earlier run, send no request and just wait for
        // that deployment.
        let has_changes = diff.changes.iter().any(|change| change.property != "deployment");
        let deployment = match has_changes {
            true => self.request_change(system, diff)?,
            false => None,
        };
        self.wait_for_deployment(system, deployment.as_deref())?;
        let current = self.read_current_app(system)?;
        let remaining = self.diff(system, current.as_ref())?;
        if remaining.is_empty() {
            return Ok(());
        }
        let properties: Vec<&str> = remaining
            .changes
            .iter()
            .map(|change| change.property.as_str())
            .filter(|property| *property != TASKS_PROPERTY)
            .collect();
        Err(Error::message(format!(
            "app {} still differs after its deployment ({}); the deployment may have been rolled back, or Marathon is not \
             the declared release: compare its `/v2/info`, and run `deploy --plan` to show the difference",
            self.id,
            properties.join(", ")
        )))
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.app.as_ref()?;
        Some(Box::new(Self {
            app: None,
            ..self.clone()
        }))
    }
}
