//! Reads the labels, service ports and tasks of apps from Marathon's JSON response.

use super::config::Routing;
use super::fitness::{Fitness, ReadinessResult, Verdicts};
use super::haproxy::MAX_HOST_NAMES;
use super::labels::{HostNames, is_host_name};
use super::not_served::NotServed;
use super::options::Options;
use super::tasks::{Tasks, add_service_port};
use mesos_iac_core::__private::CollectTree as _;
use serde::Deserialize;
use serde::de::IgnoredAny;
use std::collections::{BTreeMap, BTreeSet};

/// Response of Marathon to `GET /v2/apps?embed=apps.tasks`. Contains only the fields that the bridge reads.
#[derive(Deserialize)]
pub(super) struct AppsResponse {
    apps: Vec<App>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct App {
    id: String,
    instances: Option<u64>,
    /// Labels of the app. Marathon versions before 0.8 omit this field.
    labels: Option<BTreeMap<String, String>>,
    container: Option<Container>,
    port_definitions: Option<Vec<Port>>,
    /// Service ports, as Marathon versions before 1.5 report them.
    ports: Option<Vec<i64>>,
    /// Tasks of the app. Missing if the server's version of Marathon does not support the query parameter `embed`.
    tasks: Option<Vec<Task>>,
    health_checks: Option<Vec<IgnoredAny>>,
    readiness_checks: Option<Vec<IgnoredAny>>,
    readiness_check_results: Option<Vec<ReadinessResult>>,
    deployments: Option<Vec<IgnoredAny>>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Container {
    port_mappings: Option<Vec<Port>>,
    /// Docker settings. Marathon versions before 1.5 report the port mappings here.
    docker: Option<DockerSettings>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct DockerSettings {
    port_mappings: Option<Vec<Port>>,
}

/// A port of an app. Marathon calls the port a "port mapping" if the app has a container network, and a "port
/// definition" otherwise.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Port {
    /// Number of the service port. Only port definitions have this field.
    port: Option<i64>,
    /// Number of the service port. Only port mappings have this field.
    service_port: Option<i64>,
    /// Port on the Mesos agent. Missing if a port mapping does not publish the container's port on the agent.
    host_port: Option<i64>,
    protocol: Option<String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Task {
    #[serde(default)]
    id: String,
    health_check_results: Option<Vec<serde_json::Value>>,
    host: Option<String>,
    ports: Option<Vec<i64>>,
    /// State of the task. Early versions of Marathon omit this field; `started_at` then shows whether the task is
    /// running.
    state: Option<String>,
    started_at: Option<String>,
}

/// A service port of an app.
struct AppServicePort<'a> {
    number: i64,
    protocol: &'a str,
    is_on_host: bool,
}

impl AppsResponse {
    pub(super) fn parse(json: &str) -> Result<Self, String> {
        serde_json::from_str(json).map_err(|error| error.to_string())
    }

    pub(super) const fn is_empty(&self) -> bool {
        self.apps.is_empty()
    }

    /// Returns the names of the apps that are scaled to no instances.
    pub(super) fn suspended(&self) -> Vec<String> {
        self.apps
            .iter()
            .filter(|app| app.instances == Some(0))
            .map(App::name)
            .collect()
    }

    /// Returns whether a deployment checks the readiness of tasks.
    pub(super) fn checks_readiness(&self) -> bool {
        self.apps.iter().any(App::checks_readiness)
    }

    /// Removes the tasks that must not get requests. `fit_before` has the fit tasks of the last run.
    pub(super) fn remove_unfit_tasks(&mut self, fit_before: &BTreeSet<String>) -> Verdicts {
        let mut verdicts = Verdicts::default();
        for app in &mut self.apps {
            let Some(mut tasks) = app.tasks.take() else { continue };
            let judged: Vec<_> = tasks.iter().map(|task| (&*task.id, app.judge(task))).collect();
            verdicts.is_waiting |= app.is_deploying() && judged.iter().any(|(_, fitness)| *fitness != Fitness::Fit);

            let mut is_served = verdicts.select(&judged, fit_before).into_iter();
            tasks.retain(|_| is_served.next() == Some(true));
            app.tasks = Some(tasks);
        }
        verdicts
    }

    /// Returns the running tasks, or `None` if Marathon's response does not include the tasks of the apps.
    pub(super) fn running_tasks(&self) -> Option<Tasks> {
        let mut tasks = Tasks::default();
        for app in &self.apps {
            let running: Vec<&Task> = app.tasks.as_ref()?.iter().filter(|task| task.is_running()).collect();
            let services = app.service_ports();
            if services.is_empty() {
                tasks.lines += 1;
            }
            // `task.ports` has entries only for the service ports that are mapped to a host port (`is_on_host`). So
            // `task.ports` needs its own index, `next_port`, which skips the other service ports.
            let mut next_port = 0;
            for (index, service) in services.iter().enumerate() {
                let mut servers = Vec::new();
                if service.is_on_host {
                    let address = |task: &&Task| {
                        let port = task.ports.as_ref()?.get(next_port)?;
                        Some(format!("{}:{port}", task.host.as_ref()?))
                    };
                    servers.extend(running.iter().filter_map(address));
                    next_port += 1;
                }
                let port = service.number.to_string();
                add_service_port(
                    &mut tasks,
                    &app.name(),
                    index,
                    &port,
                    servers.iter().map(String::as_str),
                );
            }
        }
        tasks.sort_service_ports();
        Some(tasks)
    }

    /// Removes from `tasks` the service ports that the app's labels exclude. Also removes the ports that HAProxy cannot
    /// serve: UDP ports, and ports that are not published on the Mesos agent.
    pub(super) fn remove_unserved_ports(&self, tasks: &mut Tasks, options: &Options) {
        let apps: BTreeMap<String, &App> = self.apps.iter().map(|app| (app.name(), app)).collect_tree();
        let skipped = &mut tasks.skipped;
        tasks.services.retain(|service| {
            let Some(app) = apps.get(&service.app) else {
                return true;
            };
            if !options.selects_port(service.index, |name| app.label(name)) {
                return false;
            }
            let reason = match app.service_ports().get(service.index) {
                Some(port) if !port.protocol.split(',').any(|protocol| protocol == "tcp") => {
                    "UDP port, which HAProxy cannot serve"
                }
                Some(port) if !port.is_on_host => "no port on the Mesos agent",
                _ => return true,
            };
            skipped.add(format_args!("{}, port {}", service.app, service.port), reason);
            false
        });
    }

    /// Returns the host names from the apps' `HAPROXY_<n>_VHOST` labels. The result is empty for [`Routing::Ports`],
    /// which does not use host names.
    pub(super) fn host_names_for_routing(&self, routing: &Routing) -> (HostNames, NotServed) {
        match routing {
            Routing::HostNames { .. } => self.parse_vhost_labels(),
            Routing::Ports { .. } => (HostNames::new(), NotServed::default()),
        }
    }

    pub(super) fn parse_vhost_labels(&self) -> (HostNames, NotServed) {
        let (mut names, mut skipped) = (HostNames::new(), NotServed::default());
        for app in &self.apps {
            for (label, value) in app.labels.iter().flatten() {
                let index = label
                    .strip_prefix("HAPROXY_")
                    .and_then(|rest| rest.strip_suffix("_VHOST"))
                    .and_then(|index| index.parse::<usize>().ok());
                let Some(index) = index else {
                    continue;
                };
                for name in value.split(',').map(str::trim).filter(|name| !name.is_empty()) {
                    if !is_host_name(name) {
                        skipped.add(format_args!("{}, label {label}={name}", app.id), "invalid host name");
                        continue;
                    }
                    let port_names = names.entry(app.name()).or_default().entry(index).or_default();
                    let name = name.to_ascii_lowercase();
                    // Stop once `port_names` exceeds the limit by one name. The extra name lets `render` detect and
                    // report that the label has too many names.
                    if port_names.len() > MAX_HOST_NAMES {
                        break;
                    }
                    if !port_names.contains(&name) {
                        port_names.push(name);
                    }
                }
            }
        }
        (names, skipped)
    }
}

impl App {
    /// Returns the ID of the app with `_` instead of `/`, such as `shop_web` for `/shop/web`. Marathon's plain-text
    /// task list uses the same form.
    fn name(&self) -> String {
        self.id.trim_start_matches('/').replace('/', "_")
    }

    fn is_deploying(&self) -> bool {
        self.deployments.as_ref().is_some_and(|all| !all.is_empty())
    }

    fn checks_readiness(&self) -> bool {
        self.is_deploying() && self.readiness_checks.as_ref().is_some_and(|all| !all.is_empty())
    }

    fn judge(&self, task: &Task) -> Fitness {
        if !task.is_running() {
            return Fitness::Unfit;
        }
        let health_results = task.health_check_results.as_deref().unwrap_or_default();
        let health = Fitness::of_health(health_results, self.health_checks.as_ref().map_or(0, Vec::len));

        let readiness_results = self.readiness_check_results.as_deref().unwrap_or_default();
        health.min(Fitness::of_readiness(
            readiness_results,
            &task.id,
            self.checks_readiness(),
        ))
    }

    fn label(&self, name: &str) -> Option<&str> {
        self.labels.as_ref()?.get(name).map(String::as_str)
    }

    /// Returns the app's service ports. Labels such as `HAPROXY_<n>_VHOST` refer to a port by its index `<n>` in this
    /// list.
    fn service_ports(&self) -> Vec<AppServicePort<'_>> {
        let container = self.container.as_ref();
        let mappings = container
            .and_then(|container| container.port_mappings.as_ref())
            .filter(|mappings| !mappings.is_empty())
            .or_else(|| container?.docker.as_ref()?.port_mappings.as_ref())
            .filter(|mappings| !mappings.is_empty());
        if let Some(mappings) = mappings {
            return mappings
                .iter()
                .map(|mapping| mapping.to_service_port(mapping.service_port, mapping.host_port.is_some()))
                .collect();
        }
        if let Some(ports) = self.port_definitions.as_ref().filter(|ports| !ports.is_empty()) {
            return ports.iter().map(|port| port.to_service_port(port.port, true)).collect();
        }
        let service = |number: &i64| AppServicePort {
            number: *number,
            protocol: "tcp",
            is_on_host: true,
        };
        self.ports.iter().flatten().map(service).collect()
    }
}

impl Port {
    fn to_service_port(&self, number: Option<i64>, is_on_host: bool) -> AppServicePort<'_> {
        AppServicePort {
            number: number.unwrap_or_default(),
            protocol: self.protocol.as_deref().unwrap_or("tcp"),
            is_on_host,
        }
    }
}

impl Task {
    fn is_running(&self) -> bool {
        match &self.state {
            Some(state) => state == "TASK_RUNNING",
            None => self.started_at.is_some(),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::{Value as Json, json};

    /// Returns two lists: the served ports with their servers, and a message for each skipped port.
    fn list_served_and_skipped_ports(apps: &Json, options: &Options) -> (Vec<String>, Vec<String>) {
        let apps = AppsResponse::parse(&json!({ "apps": apps }).to_string()).unwrap();
        let mut tasks = apps.running_tasks().unwrap();
        apps.remove_unserved_ports(&mut tasks, options);
        let services = tasks.services.iter().map(|service| {
            let servers: Vec<String> = service.servers.iter().map(ToString::to_string).collect();
            format!(
                "{}#{} {} {}",
                service.app,
                service.index,
                service.port,
                servers.join(" ")
            )
        });
        let skipped = tasks.skipped.told().iter().map(ToString::to_string);
        (services.collect(), skipped.collect())
    }

    fn task(host: &str, ports: &[u16]) -> Json {
        json!({ "id": "x", "host": host, "ports": ports, "state": "TASK_RUNNING", "ipAddresses": [] })
    }

    #[test]
    fn reads_tasks_of_all_marathon_versions() {
        let staging = json!({ "host": "10.0.0.9", "ports": [1, 2], "state": "TASK_STAGING" });
        let host = json!([
            // Apps in the format of Marathon 1.5 and later.
            { "id": "/shop/web", "container": null, "portDefinitions": [{ "port": 10000, "protocol": "tcp", "name": "default" }],
              "tasks": [task("10.0.0.1", &[31000]), task("10.0.0.2", &[31001]), staging] },
            { "id": "/www", "container": { "type": "DOCKER", "portMappings": [
                { "containerPort": 80, "hostPort": 0, "servicePort": 10001, "protocol": "tcp" },
                { "containerPort": 81, "servicePort": 10002, "protocol": "tcp" },
                { "containerPort": 82, "hostPort": 0, "servicePort": 10003, "protocol": "udp,tcp" } ] },
              "portDefinitions": null, "tasks": [task("2001:db8::7", &[31003, 31004])] },
            // Apps in the format of Marathon 1.4 and earlier.
            { "id": "/old", "ports": [10004], "container": { "docker": { "image": "x", "portMappings": [
                { "containerPort": 80, "hostPort": 0, "servicePort": 10004, "protocol": "tcp" } ] } },
              "tasks": [{ "host": "h1.lab", "ports": [31005], "startedAt": "2026-01-01T00:00:00Z" },
                        { "host": "h2.lab", "ports": [31005], "startedAt": null }] },
            { "id": "/older", "ports": [10005], "tasks": [] },
            { "id": "/batch", "ports": [], "tasks": [task("10.0.0.1", &[])] },
        ]);
        let (services, skipped) = list_served_and_skipped_ports(&host, &Options::default());
        assert_eq!(
            services,
            [
                "old#0 10004 h1.lab:31005",
                "older#0 10005 ",
                "shop_web#0 10000 10.0.0.1:31000 10.0.0.2:31001",
                "www#0 10001 2001:db8::7:31003",
                "www#2 10003 2001:db8::7:31004",
            ]
        );
        assert_eq!(skipped, ["www, port 10002: no port on the Mesos agent"]);
        let without_tasks = AppsResponse::parse(r#"{"apps":[{"id":"/x","ports":[1]}]}"#).unwrap();
        assert!(without_tasks.running_tasks().is_none());
    }

    #[test]
    fn omits_udp_ports_and_disabled_ports() {
        let app = |id: &str, protocol: &str, labels: Json| {
            let port = |port: u16| json!({ "port": port, "protocol": protocol });
            json!({ "id": id, "labels": labels, "portDefinitions": [port(10000), port(10001)], "tasks": [] })
        };
        let apps = json!([
            app("/dns", "udp", json!({})),
            app(
                "/off",
                "tcp",
                json!({ "HAPROXY_0_ENABLED": "false", "HAPROXY_1_ENABLED": "True" })
            ),
            app(
                "/in",
                "tcp",
                json!({ "HAPROXY_GROUP": "internal", "HAPROXY_1_GROUP": "external, other" })
            ),
        ]);
        let (services, skipped) = list_served_and_skipped_ports(&apps, &Options::default());
        assert_eq!(services, ["in#0 10000 ", "in#1 10001 ", "off#1 10001 "]);
        assert_eq!(
            skipped,
            [
                "dns, port 10000: UDP port, which HAProxy cannot serve",
                "dns, port 10001: UDP port, which HAProxy cannot serve",
            ]
        );
        let external = Options {
            groups: ["external".to_owned()].into(),
            ..Options::default()
        };
        assert_eq!(list_served_and_skipped_ports(&apps, &external).0, ["in#1 10001 "]);
    }

    #[test]
    fn task_data_cannot_inject_haproxy_settings() {
        let apps = json!([
            { "id": "/x y", "ports": [10000], "tasks": [] },
            { "id": "/good", "ports": [10001], "tasks": [task("h check\n server evil", &[1]), task("h", &[2])] },
        ]);
        let (services, skipped) = list_served_and_skipped_ports(&apps, &Options::default());
        assert_eq!(services, ["good#0 10001 h:2"]);
        assert_eq!(skipped.len(), 2);
    }
}
