//! Creates, updates and validates an app. The error texts are the fake's own.

use super::format::{self, column, fill, items, items_mut, remove_if, service_ports, take, uses_mappings};
use super::{Release, Response, invalid};
use serde_json::{Value as Json, json};
use std::collections::BTreeSet;
use std::ops::Range;

/// Defaults of the flags `local_port_min` and `local_port_max`.
const DYNAMIC_PORTS: Range<u64> = 10_000..20_000;

/// Returns the app that a `POST` defines.
pub(super) fn create(id: &str, body: &Json, release: Release) -> Result<Json, Response> {
    let mut app = format::parse(body, false, release)?;
    // `withCanonizedIds`: before 1.5, a dependency is relative to the app itself, not to its group.
    resolve_ids(&mut app, id, if release < (1, 5) { id } else { "/" });
    add_defaults(&mut app, release);
    normalize(&mut app, release);

    // `Formats`, 0.14 to 1.4, counts the default port. `AppNormalization`, since 1.5, does not.
    let has_ports = match release >= (1, 5) {
        true => !items(&body["portDefinitions"]).is_empty() || !is_on_host(&app),
        false => !service_ports(&app, release).is_empty(),
    };
    if has_ports {
        add_port_indexes(&mut app);
    }
    validate(&app, release)?;
    Ok(app)
}

/// Returns the app that a `PUT` with `partialUpdate=false` defines. `AppsResource`, since 1.4, reads the body like that
/// of a `POST`, so even `instances` is reset. A second normalization follows, which sees the default port.
pub(super) fn replace(id: &str, body: &Json, release: Release) -> Result<Json, Response> {
    let mut app = create(id, body, release)?;
    add_port_indexes(&mut app);
    // `appToUpdate`, since 1.7, does not copy this field.
    take(&mut app, "executorResources");
    Ok(app)
}

/// Returns the app after a partial `PUT`. In `AppUpdate` and `AppConversion`, a missing or null field keeps its value.
/// Any other value replaces the whole field.
pub(super) fn update(id: &str, current: &Json, body: &Json, release: Release) -> Result<Json, Response> {
    let mut app = format::parse(body, true, release)?;
    // `AppUpdate`, since 0.8: `version` asks for a rollback, which excludes other fields. The fake has no rollbacks.
    reject_if(release >= (0, 8) && !body["version"].is_null(), "version in an update")?;
    resolve_ids(&mut app, id, if release < (0, 10) { id } else { "/" });
    // `Formats` and `AppNormalization`: the checks of an update get an index even if the app has no port.
    add_port_indexes(&mut app);
    // `AppUpdate`, before 1.3, ignores an empty container.
    let is_empty = app["container"] == json!({ "type": "DOCKER", "volumes": [] });
    remove_if(release < (1, 3) && is_empty, &mut app, "container");
    // `AppNormalization.forUpdates`, since 1.5: this default overrides the current container.
    add_default_container(&mut app);

    // `AppConversion`, since 1.7, does not keep these two fields.
    let mut kept = current.clone();
    remove_if(release >= (1, 7), &mut kept, "executorResources resourceLimits");
    fill(&mut app, kept);
    if release >= (1, 5) && !service_ports(&app, release).is_empty() {
        add_port_indexes(&mut app);
    }
    normalize(&mut app, release);
    validate(&app, release)?;
    Ok(app)
}

/// Reads a stored app, which a test may have left incomplete.
pub(super) fn load(stored: &Json, release: Release) -> Json {
    let mut app = format::read(stored, release);
    let has_no_roles = items(&app["acceptedResourceRoles"]).is_empty();
    remove_if(has_no_roles, &mut app, "acceptedResourceRoles");
    add_defaults(&mut app, release);
    app
}

fn resolve_ids(app: &mut Json, id: &str, base: &str) {
    app["id"] = id.into();
    for dependency in items_mut(app, "/dependencies") {
        *dependency = format::resolve_id(base, dependency.as_str().unwrap_or_default()).into();
    }
}

/// Follows `AppDefinition` before 1.5, and then `app.raml`. [`format::read`] drops the fields that a release lacks.
fn add_defaults(app: &mut Json, release: Release) {
    // `UpgradeStrategy.forResidentTasks` and `Residency`, since 1.0; `UnreachableStrategy.default`, since 1.4.
    if is_resident(app) {
        let defaults = json!({
            "upgradeStrategy": { "minimumHealthCapacity": 0.5, "maximumOverCapacity": 0 },
            "residency": { "relaunchEscalationTimeoutSeconds": 3600, "taskLostBehavior": "WAIT_FOREVER" },
            "unreachableStrategy": "disabled",
        });
        fill(app, format::read(&defaults, release));
    }
    let defaults = json!({
        "instances": 1, "cpus": 1, "mem": 128, "disk": 0, "gpus": 0, "executor": "", "requirePorts": false,
        "env": {}, "labels": {}, "secrets": {}, "constraints": [], "dependencies": [], "uris": [], "storeUrls": [],
        "healthChecks": [], "readinessChecks": [], "killSelection": "YOUNGEST_FIRST", "role": "*",
        "backoffSeconds": 1, "backoffFactor": 1.15,
        "maxLaunchDelaySeconds": if release >= (1, 8) { 300 } else { 3600 },
        "upgradeStrategy": {}, "unreachableStrategy": { "inactiveAfterSeconds": 0, "expungeAfterSeconds": 0 },
    });
    fill(app, format::read(&defaults, release));
}

fn normalize(app: &mut Json, release: Release) {
    if release >= (1, 5) && !is_on_host(app) {
        move_ports_to_container(app);
    } else {
        // `Formats`: no default port in 0.7, or with `ipAddress`. `AppDefinition` names the port since 1.4.
        let mut port = default_port();
        fill(&mut port, json!({ "name": (release >= (1, 4)).then_some("default") }));
        let has_default = release >= (0, 8) && app["ipAddress"].is_null();
        fill(
            app,
            json!({ "portDefinitions": has_default.then_some(port).as_slice() }),
        );
    }

    // `Container.Docker` and `AppNormalization`, since 1.2: the host network silently drops the mappings.
    if is_on_host(app)
        && let Some(container) = app.get_mut("container")
    {
        remove_if(release >= (1, 2), container, "portMappings");
    }
    if release >= (1, 5) && items(&app["networks"]).is_empty() {
        app["networks"] = json!([{ "mode": "host" }]);
    }
    // On a bridge, a missing host port becomes 0. It stays 0, because only a task gets a real port.
    if matches!(network_mode(app), "BRIDGE" | "container/bridge") {
        for mapping in items_mut(app, "/container/portMappings") {
            fill(mapping, json!({ "hostPort": 0 }));
        }
    }

    // `AppNormalization.sanitizeAcceptedResourceRoles`, on by default only in 1.9.
    let allowed = [json!("*"), app["role"].clone()];
    if release == (1, 9)
        && let Some(Json::Array(roles)) = app.get_mut("acceptedResourceRoles")
    {
        roles.retain(|role| allowed.contains(role));
        if roles.is_empty() {
            roles.push(json!("*"));
        }
    }
    // `AppConversion`, since 1.6, derives the residency from the volumes.
    remove_if(release >= (1, 6) && !is_resident(app), app, "residency");
}

/// Follows `AppNormalization`, since 1.5. The mappings are padded to the number of port definitions, including those
/// that a partial update keeps from the host network.
fn move_ports_to_container(app: &mut Json) {
    let count = items(&take(app, "portDefinitions")).len();
    app["requirePorts"] = false.into();
    add_default_container(app);

    let mut mapping = format::default_mapping();
    mapping["name"] = "default".into();
    fill(&mut app["container"], json!({ "portMappings": [mapping] }));
    if let Some(Json::Array(mappings)) = app.pointer_mut("/container/portMappings") {
        mappings.resize(mappings.len().max(count), format::default_mapping());
    }
}

fn add_default_container(app: &mut Json) {
    if !is_on_host(app) {
        fill(app, json!({ "container": { "type": "MESOS", "volumes": [] } }));
    }
}

fn default_port() -> Json {
    json!({ "port": 0, "protocol": "tcp", "labels": {} })
}

fn add_port_indexes(app: &mut Json) {
    for check in items_mut(app, "/healthChecks") {
        if lacks_port(check) {
            fill(check, json!({ "portIndex": 0 }));
        }
    }
}

/// Returns whether `HealthCheck.effectivePort` (1.5) finds no port, so that the check never passes.
pub(super) fn lacks_port(check: &Json) -> bool {
    check["protocol"] != "COMMAND" && check["port"].is_null() && check["portIndex"].is_null()
}

/// Follows `GroupManager`, and `AssignDynamicServiceLogic` since 1.5. Each 0 takes the next dynamic port that the app
/// had, in order and regardless of names, and otherwise the lowest free port.
pub(super) fn assign_service_ports(
    app: &mut Json,
    current: Option<&Json>,
    others: &[Json],
    release: Release,
) -> Result<(), Response> {
    let ports_of = |app: &Json| -> Vec<u64> { service_ports(app, release).iter().filter_map(Json::as_u64).collect() };
    let wanted = ports_of(app);
    let previous = current.map(ports_of).unwrap_or_default();
    let taken: Vec<u64> = others.iter().flat_map(ports_of).collect();
    // `ModelValidation` and `Group.validPorts`, 0.8 to 1.1, compare only mappings.
    let is_exclusive = ((0, 8)..=(1, 1)).contains(&release) && uses_mappings(app, release);
    let with_mappings = others.iter().filter(|other| uses_mappings(other, release));
    let is_taken = with_mappings
        .flat_map(ports_of)
        .any(|port| port != 0 && wanted.contains(&port));
    reject_if(is_exclusive && is_taken, "service port of another app")?;

    let reused = previous.iter().copied().filter(|port| DYNAMIC_PORTS.contains(port));
    let unused = DYNAMIC_PORTS.filter(|port| !taken.contains(port) && !previous.contains(port));
    let mut free = reused.chain(unused).filter(|port| !wanted.contains(port));
    let assign = |&port: &u64| if port == 0 { free.next().unwrap() } else { port };
    let ports: Vec<u64> = wanted.iter().map(assign).collect();

    for (mapping, port) in items_mut(app, "/container/portMappings").iter_mut().zip(&ports) {
        mapping["servicePort"] = json!(port);
    }
    // Before 1.5, the port definitions mirror the mappings, and outlive a move to the host network.
    if let Some(Json::Array(definitions)) = app.get_mut("portDefinitions") {
        definitions.resize(definitions.len().max(ports.len()), default_port());
        for (index, definition) in definitions.iter_mut().enumerate() {
            definition["port"] = ports.get(index).copied().unwrap_or_default().into();
        }
    }
    Ok(())
}

/// Follows the validators of `AppDefinition`, and `AppValidation` since 1.5.
fn validate(app: &Json, release: Release) -> Result<(), Response> {
    let has_cmd = app["cmd"].is_string();
    // Before 1.4, an empty `args` counts as set. Release 0.7 accepts any combination that has a container.
    let has_args = app["args"].is_array() && (release < (1, 4) || !items(&app["args"]).is_empty());
    let has_image = app["container"]["docker"].is_object() || app["container"]["appc"].is_object();
    let can_start = has_cmd != has_args || has_image && (!has_cmd || release < (0, 8));
    reject_if(!can_start, "expected either cmd or args, or an image")?;
    let is_short = app["cmd"].as_str().is_some_and(|cmd| cmd.chars().count() < 2);
    reject_if(release >= (1, 5) && is_short, "cmd is shorter than two characters")?;

    // `Container`: Mesos runs images since 1.3.
    let is_docker = app["container"]["type"] == "DOCKER";
    reject_if(release >= (1, 0) && is_docker && !has_image, "missing image")?;
    let needs_docker = ((1, 0)..(1, 3)).contains(&release) && has_image;
    reject_if(needs_docker && !is_docker, "image in a Mesos container")?;
    reject_if(is_docker && app["gpus"].as_u64() > Some(0), "GPUs with Docker")?;

    // `ResourceRole.validForRole`, since 1.9.
    let roles = items(&app["acceptedResourceRoles"]);
    let has_foreign_role = roles.iter().any(|role| role != "*" && *role != app["role"]);
    reject_if(release >= (1, 9) && has_foreign_role, "resources of another role")?;

    let has_residency = app["residency"].is_object();
    reject_if(has_residency != is_resident(app), "residency and volumes disagree")?;
    if has_residency {
        let over_capacity = &app["upgradeStrategy"]["maximumOverCapacity"];
        reject_if(over_capacity != 0, "resident app needs maximumOverCapacity 0")?;
        let is_replaceable = app["unreachableStrategy"].is_object();
        reject_if(is_replaceable, "resident app with an unreachableStrategy")?;
        reject_if(roles.iter().any(|role| role != "*"), "resident app with a role")?;
    }
    validate_checks(app, release)
}

fn validate_checks(app: &Json, release: Release) -> Result<(), Response> {
    // `portIndexIsValid`: a check without a port is valid if the app has exactly one. In 0.7, a command needs a port.
    let count = service_ports(app, release).len() as u64;
    let checks = items(&app["healthChecks"]);
    for check in checks {
        let is_valid = match check["portIndex"].as_u64() {
            _ if check["protocol"] == "COMMAND" && release >= (0, 8) => true,
            Some(index) => index < count,
            None => !lacks_port(check) || count == 1,
        };
        reject_if(!is_valid, "health check of a missing port")?;
    }
    // `haveAtMostOneMesosHealthCheck`, since 1.4.
    let is_of_mesos = |check: &&Json| check["protocol"].as_str().is_some_and(|name| name.starts_with("MESOS"));
    let of_mesos: BTreeSet<String> = checks.iter().filter(is_of_mesos).map(Json::to_string).collect();
    reject_if(of_mesos.len() > 1, "several Mesos health checks")?;

    // `ReadinessCheck`, since 1.1.
    let names = match uses_mappings(app, release) {
        true => column(&app["container"]["portMappings"], "name"),
        false => column(&app["portDefinitions"], "name"),
    };
    match items(&app["readinessChecks"]) {
        [check] => reject_if(!names.contains(&check["portName"]), "unknown portName"),
        checks => reject_if(checks.len() > 1, "several readiness checks"),
    }
}

/// Follows `AppDefinition.residentUpdateIsValid`, since 1.0. Neither `force` nor `partialUpdate=false` lifts the rules.
pub(super) fn validate_change(from: &Json, to: &Json, release: Release) -> Result<(), Response> {
    let changes_volumes = persistent_volumes(from) != persistent_volumes(to);
    reject_if(changes_volumes, "persistent volumes cannot change")?;

    let host_ports = |app: &Json| -> BTreeSet<u64> {
        let ports = match uses_mappings(app, release) {
            true => column(&app["container"]["portMappings"], "hostPort"),
            false => column(&app["portDefinitions"], "port"),
        };
        ports.iter().filter_map(Json::as_u64).collect()
    };
    let changes = |name: &str| from[name] != to[name];
    let changes_ports = match release >= (1, 4) {
        true => changes("requirePorts") || host_ports(from) != host_ports(to),
        false => changes("portDefinitions") && from["ipAddress"].is_null(),
    };
    let changes_resources = changes_ports || ["cpus", "mem", "disk", "gpus"].into_iter().any(changes);
    reject_if(is_resident(to) && changes_resources, "reserved resources cannot change")
}

fn reject_if(is_invalid: bool, error: &str) -> Result<(), Response> {
    match is_invalid {
        true => Err(invalid(422, "/", error)),
        false => Ok(()),
    }
}

fn persistent_volumes(app: &Json) -> Vec<&Json> {
    let volumes = items(&app["container"]["volumes"]).iter();
    let mut volumes: Vec<&Json> = volumes.filter(|volume| volume["persistent"].is_object()).collect();
    volumes.sort_by_key(|volume| volume["containerPath"].as_str());
    volumes
}

fn is_resident(app: &Json) -> bool {
    !persistent_volumes(app).is_empty()
}

fn network_mode(app: &Json) -> &str {
    match app["networks"].get(0) {
        Some(network) => network["mode"].as_str().unwrap_or("container"),
        None => app["container"]["docker"]["network"].as_str().unwrap_or("host"),
    }
}

fn is_on_host(app: &Json) -> bool {
    network_mode(app).eq_ignore_ascii_case("host")
}
