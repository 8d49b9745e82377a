//! Reads and writes the JSON of an app: `Formats` before 1.5, then the RAML types and `AppConversion`.
//!
//! Between [`read`] and [`write`], an app has no nulls, and has `fetch`, `portDefinitions` and `container.portMappings`
//! in every release.

use super::{Release, Response, TIMESTAMP, invalid};
use serde_json::{Value as Json, json};

/// Fields of an app by the first release that reads them. Every release silently drops the fields that it lacks.
const FIELDS: &[(Release, &str)] = &[
    ((0, 7), "id cmd args user env instances cpus mem disk executor uris"),
    (
        (0, 7),
        "constraints storeUrls ports requirePorts container dependencies",
    ),
    ((0, 7), "backoffSeconds backoffFactor healthChecks upgradeStrategy"),
    ((0, 8), "labels maxLaunchDelaySeconds"),
    ((0, 9), "acceptedResourceRoles"),
    ((0, 14), "ipAddress"),
    ((0, 15), "fetch"),
    ((1, 0), "portDefinitions residency"),
    ((1, 1), "readinessChecks"),
    ((1, 2), "secrets taskKillGracePeriodSeconds"),
    ((1, 3), "gpus"),
    ((1, 4), "killSelection unreachableStrategy"),
    ((1, 5), "networks tty"),
    ((1, 7), "executorResources"),
    ((1, 8), "check"),
    ((1, 9), "role"),
    ((1, 10), "resourceLimits"),
];

/// Reads the body of a request, or rejects it.
pub(super) fn parse(body: &Json, is_partial: bool, release: Release) -> Result<Json, Response> {
    // `MarathonExceptionMapper`: the status of a value that cannot be read changes in 1.5.
    let status = if release >= (1, 5) { 422 } else { 400 };
    let reject_if = |is_invalid, error| {
        if is_invalid {
            Err(invalid(status, "/", error))
        } else {
            Ok(())
        }
    };
    reject_if(!body.is_object(), "expected an object")?;
    let body = known_fields(body.clone(), release);
    let has = |name: &str| !body[name].is_null();
    let has_items = |name: &str| !items(&body[name]).is_empty();
    let docker = &body["container"]["docker"];

    reject_if(release >= (0, 9) && body["cmd"] == "", "empty cmd")?;
    reject_if(body["acceptedResourceRoles"] == json!([]), "empty list of roles")?;
    // `AppUpdateReads`, before 1.5, also counts an empty list.
    let counts = |name| has_items(name) || is_partial && release < (1, 5) && has(name);
    reject_if(counts("uris") && counts("fetch"), "both uris and fetch")?;
    // `AppNormalization`, since 1.5: a partial update prefers `portDefinitions` instead.
    let is_ambiguous = has("ports") && has("portDefinitions") && !(is_partial && release >= (1, 5));
    let numbers = column(&body["portDefinitions"], "port");
    reject_if(is_ambiguous && numbers != items(&body["ports"]), "conflicting ports")?;
    let has_ports = has_items("ports") || has_items("portDefinitions");
    reject_if(!is_partial && has("ipAddress") && has_ports, "both ipAddress and ports")?;
    let has_old_network = has("ipAddress") || !docker["network"].is_null();
    reject_if(has_items("networks") && has_old_network, "both network APIs")?;

    // `UpgradeStrategy` in `app.raml`, since 1.5, has no defaults.
    let capacities = ["minimumHealthCapacity", "maximumOverCapacity"].map(|name| &body["upgradeStrategy"][name]);
    let is_incomplete = has("upgradeStrategy") && capacities.contains(&&Json::Null);
    reject_if(release >= (1, 5) && is_incomplete, "incomplete upgradeStrategy")?;
    // `Container.Docker`, 0.7: the parameters are a map.
    reject_if(release < (0, 8) && docker["parameters"].is_array(), "expected a map")?;
    let has_local_volume = column(&body["container"]["volumes"], "hostPath").contains(&Json::Null);
    reject_if(release < (1, 0) && has_local_volume, "missing hostPath")?;

    // `marathon.proto` and `Container`: an unknown value is an error, unlike an unknown field.
    let operators = items(&body["constraints"]).iter().map(|constraint| &constraint[1]);
    let with_protocol = items(&body["healthChecks"])
        .iter()
        .chain(items(&docker["portMappings"]));
    let protocols = with_protocol.map(|item| &item["protocol"]);
    for value in operators.chain(protocols).chain([&docker["network"]]) {
        let since = match value.as_str() {
            Some("HTTPS") => (0, 8),
            Some("udp,tcp") => (1, 0),
            Some("MAX_PER" | "USER") => (1, 2),
            Some("MESOS_HTTP" | "MESOS_HTTPS" | "MESOS_TCP") => (1, 4),
            Some("IS") => (1, 6),
            _ => continue,
        };
        reject_if(release < since, "unknown operator, protocol or network")?;
    }
    Ok(read(&body, release))
}

/// Translates old fields, and fills in the defaults inside the fields that are present.
pub(super) fn read(json: &Json, release: Release) -> Json {
    let mut app = known_fields(json.clone(), release);
    if let Json::Array(uris) = take(&mut app, "uris")
        && items(&app["fetch"]).is_empty()
    {
        // `FetchUri.isExtract`, since 0.15.
        let suffixes = [".tgz", ".tar.gz", ".tbz2", ".tar.bz2", ".txz", ".tar.xz", ".zip"];
        let is_archive = |uri: &str| suffixes.iter().any(|suffix| uri.ends_with(suffix));
        let artifact = |uri| json!({ "uri": uri, "extract": is_archive(uri) });
        app["fetch"] = uris.iter().filter_map(Json::as_str).map(artifact).collect();
    }
    if let Json::Array(ports) = take(&mut app, "ports")
        && app["portDefinitions"].is_null()
    {
        app["portDefinitions"] = ports.iter().map(|port| json!({ "port": port })).collect();
    }
    if let Some(container) = app.get_mut("container") {
        read_container(container, release);
    }
    if release >= (1, 5) {
        translate_network(&mut app);
    }

    for artifact in items_mut(&mut app, "/fetch") {
        fill(
            artifact,
            json!({ "extract": true, "executable": false, "cache": false }),
        );
    }
    for port in items_mut(&mut app, "/portDefinitions") {
        fill(port, json!({ "port": 0, "protocol": "tcp", "labels": {} }));
    }
    for check in items_mut(&mut app, "/healthChecks") {
        read_health_check(check, release);
    }
    for check in items_mut(&mut app, "/readinessChecks") {
        let defaults = json!({
            "name": "readinessCheck", "protocol": "HTTP", "path": "/", "portName": "http-api", "intervalSeconds": 30,
            "timeoutSeconds": 10, "httpStatusCodesForReady": [200], "preserveLastResponse": false,
        });
        fill(check, defaults);
    }
    if let Some(strategy) = app.get_mut("upgradeStrategy") {
        // `UpgradeStrategyReads`, 0.8 to 1.4, uses these defaults even for an app with a persistent volume.
        fill(
            strategy,
            json!({ "minimumHealthCapacity": 1, "maximumOverCapacity": 1 }),
        );
        remove_if(release < (0, 8), strategy, "maximumOverCapacity");
    }
    if let Some(address) = app.get_mut("ipAddress") {
        fill(
            address,
            json!({ "groups": [], "labels": {}, "discovery": { "ports": [] } }),
        );
        remove_if(release < (1, 2), address, "networkName");
    }
    app
}

/// Follows `ContainerFormats` before 1.5, and then `ContainerConversion`.
fn read_container(container: &mut Json, release: Release) {
    fill(container, json!({ "type": "DOCKER", "volumes": [] }));
    remove_if(release < (1, 5), container, "portMappings");
    let is_mesos = container["type"] == "MESOS";
    if let Some(docker) = container.get_mut("docker") {
        let parameters = if release < (0, 8) { json!({}) } else { json!([]) };
        remove_if(is_mesos, docker, "privileged parameters");
        fill(
            docker,
            json!({ "privileged": false, "parameters": parameters, "forcePullImage": false }),
        );
        remove_if(release < (0, 8), docker, "forcePullImage");
        remove_if(is_mesos && release < (1, 5), docker, "privileged parameters network");
        let mappings = take(docker, "portMappings");
        fill(container, json!({ "portMappings": mappings }));
    }

    for mapping in items_mut(container, "/portMappings") {
        fill(mapping, default_mapping());
        remove_if(release < (1, 0), mapping, "name labels");
    }
    for volume in items_mut(container, "/volumes") {
        if let Some(persistent) = volume.get_mut("persistent")
            && release >= (1, 4)
        {
            fill(persistent, json!({ "type": "root", "constraints": [] }));
        }
    }
}

pub(super) fn default_mapping() -> Json {
    json!({ "containerPort": 0, "servicePort": 0, "protocol": "tcp", "labels": {} })
}

/// Follows `AppNormalization.NetworkTranslation`, since 1.5.
fn translate_network(app: &mut Json) {
    let address = take(app, "ipAddress");
    let docker = app.pointer_mut("/container/docker");
    let mode = docker.map(|docker| take(docker, "network")).unwrap_or_default();
    app["networks"] = match mode.as_str() {
        Some("HOST") => json!([{ "mode": "host" }]),
        Some("BRIDGE") => json!([{ "mode": "container/bridge" }]),
        None if address.is_null() => return,
        _ => json!([{ "mode": "container", "name": address["networkName"] }]),
    };
}

/// Follows `HealthCheckFormats` before 1.5, and then `HealthCheckConversion`.
fn read_health_check(check: &mut Json, release: Release) {
    let protocol = check["protocol"].as_str().unwrap_or("HTTP").to_owned();
    let is_run_by_mesos = protocol == "COMMAND" || protocol.starts_with("MESOS");
    // Only a check that Mesos runs stores a delay. Since 1.5, the other checks show the default.
    remove_if(release < (1, 4) || !is_run_by_mesos, check, "delaySeconds");
    remove_if(release < (0, 14), check, "port");
    remove_if(release >= (1, 4) && protocol.ends_with("TCP"), check, "path");
    remove_if(release >= (1, 4) && protocol == "COMMAND", check, "portIndex");

    let defaults = json!({
        "protocol": protocol, "gracePeriodSeconds": 300, "intervalSeconds": 60, "timeoutSeconds": 20,
        "maxConsecutiveFailures": 3,
        "path": (release < (0, 13)).then_some("/"),
        "portIndex": (release < (0, 14)).then_some(0),
        "ignoreHttp1xx": (release >= (0, 8) && (release < (1, 4) || protocol.starts_with("HTTP"))).then_some(false),
        "delaySeconds": (release >= (1, 5) || release == (1, 4) && is_run_by_mesos).then_some(15),
        "ipProtocol": (release >= (1, 6)).then_some("IPv4"),
    });
    fill(check, defaults);
}

/// Returns the app as `GET` shows it.
pub(super) fn write(mut app: Json, release: Release) -> Json {
    // `AppDefinition` holds these fields in Scala sets, whose order is unspecified. The fake picks an unusual order.
    for name in ["constraints", "healthChecks", "dependencies", "acceptedResourceRoles"] {
        if let Some(Json::Array(set)) = app.get_mut(name) {
            set.sort_by_key(|item| std::cmp::Reverse(item.to_string()));
            set.dedup();
        }
    }
    remove_if(release >= (1, 4) && items(&app["args"]).is_empty(), &mut app, "args");

    if release >= (1, 5) {
        // `app.raml` and `network.raml` mark these fields with `omitEmpty`.
        for name in "constraints dependencies env fetch healthChecks readinessChecks secrets".split(' ') {
            remove_if(app[name] == json!([]) || app[name] == json!({}), &mut app, name);
        }
        for port in items_mut(&mut app, "/portDefinitions") {
            remove_if(port["labels"] == json!({}), port, "labels");
        }
    } else {
        write_old_fields(&mut app, release);
    }
    retain_known(&mut app, release);
    app["version"] = TIMESTAMP.into();
    app
}

/// Follows `Formats`, before 1.5, which writes both names of a renamed field, and null for a missing value.
fn write_old_fields(app: &mut Json, release: Release) {
    app["uris"] = column(&app["fetch"], "uri").into();
    app["ports"] = service_ports(app, release).into();
    let mappings = take(&mut app["container"], "portMappings");
    if let Some(docker) = app.pointer_mut("/container/docker") {
        fill(docker, json!({ "portMappings": mappings }));
    }
    for name in "cmd args user ipAddress residency taskKillGracePeriodSeconds acceptedResourceRoles".split(' ') {
        app[name] = take(app, name);
    }

    let hides_roles = release == (1, 4) && app["acceptedResourceRoles"].is_null();
    remove_if(hides_roles, app, "acceptedResourceRoles");
    let hides_ports = release >= (1, 2) && app["ipAddress"].is_object();
    remove_if(hides_ports, app, "ports portDefinitions requirePorts");
}

/// Returns whether the mappings override the port definitions. `AppDefinition`, before 1.3, counts an empty list.
pub(super) fn uses_mappings(app: &Json, release: Release) -> bool {
    let mappings = app["container"]["portMappings"].as_array();
    mappings.is_some_and(|mappings| release < (1, 3) || !mappings.is_empty())
}

pub(super) fn service_ports(app: &Json, release: Release) -> Vec<Json> {
    match uses_mappings(app, release) {
        true => column(&app["container"]["portMappings"], "servicePort"),
        false => column(&app["portDefinitions"], "port"),
    }
}

/// Follows `PathId.canonicalPath`.
pub(super) fn resolve_id(base: &str, id: &str) -> String {
    let base = if id.starts_with('/') { "" } else { base };
    let mut segments = Vec::new();
    for segment in base.split('/').chain(id.split('/')) {
        match segment {
            "" | "." => {}
            ".." => segments.truncate(segments.len().saturating_sub(1)),
            name => segments.push(name),
        }
    }
    format!("/{}", segments.join("/"))
}

fn known_fields(mut app: Json, release: Release) -> Json {
    retain_known(&mut app, release);
    simplify(&mut app);
    app
}

fn retain_known(app: &mut Json, release: Release) {
    let known = FIELDS.iter().filter(|(since, _)| release >= *since);
    let known: Vec<&str> = known.flat_map(|(_, names)| names.split(' ')).collect();
    if let Json::Object(fields) = app {
        fields.retain(|name, _| known.contains(&name.as_str()));
    }
    remove_if(release >= (1, 5), app, "storeUrls");
}

/// Removes the differences that Marathon's readers cannot see: null is a missing field, and 1.0 is 1.
fn simplify(json: &mut Json) {
    match json {
        Json::Object(fields) => {
            fields.retain(|_, value| !value.is_null());
            fields.values_mut().for_each(simplify);
        }
        Json::Array(items) => items.iter_mut().for_each(simplify),
        Json::Number(number) => *number = number.to_string().trim_end_matches(".0").parse().unwrap(),
        _ => {}
    }
}

/// Adds the fields that the object lacks. Skips the defaults that are null.
pub(super) fn fill(object: &mut Json, defaults: Json) {
    if let (Json::Object(fields), Json::Object(defaults)) = (object, defaults) {
        for (name, value) in defaults.into_iter().filter(|(_, value)| !value.is_null()) {
            fields.entry(name).or_insert(value);
        }
    }
}

pub(super) fn take(object: &mut Json, name: &str) -> Json {
    let value = object.as_object_mut().and_then(|fields| fields.remove(name));
    value.unwrap_or_default()
}

/// Removes fields if the condition holds. Spaces separate the names.
pub(super) fn remove_if(condition: bool, object: &mut Json, names: &str) {
    for name in names.split(' ').filter(|_| condition) {
        take(object, name);
    }
}

pub(super) fn items(list: &Json) -> &[Json] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn items_mut<'a>(json: &'a mut Json, pointer: &str) -> &'a mut [Json] {
    let list = json.pointer_mut(pointer).and_then(Json::as_array_mut);
    list.map_or(&mut [], Vec::as_mut_slice)
}

/// Returns one field of each item.
pub(super) fn column(list: &Json, name: &str) -> Vec<Json> {
    items(list).iter().map(|item| item[name].clone()).collect()
}
