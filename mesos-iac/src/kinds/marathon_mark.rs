//! The label in which `deploy` records the optional settings that the definition of an app has. A setting that leaves
//! the definition then gets its default again, while a setting from elsewhere stays.

use mesos_iac_core::__private::OrderBy as _;
use serde_json::Value as Json;

/// The value has words such as `mem`, `healthChecks.intervalSeconds`, and `8080` for a service port.
pub(crate) const DECLARED_LABEL: &str = "mesos-iac.declared";

/// Fields that each definition sets or removes anyway, and `instances`, which a removal must not scale down.
const UNRECORDED_FIELDS: &str = "args cmd constraints container dependencies env fetch healthChecks id instances ipAddress \
    labels networks readinessChecks requirePorts uris";

const CHECK_LISTS: [&str; 2] = ["healthChecks", "readinessChecks"];

/// Places of the port mappings, since and before Marathon 1.5.
const MAPPINGS: [&str; 2] = ["/container/portMappings", "/container/docker/portMappings"];

pub(super) fn items(list: &Json) -> &[Json] {
    list.as_array().map_or(&[], Vec::as_slice)
}

pub(super) fn port_mappings(app: &Json) -> &[Json] {
    let mut lists = MAPPINGS
        .into_iter()
        .filter_map(|pointer| app.pointer(pointer))
        .map(items);
    lists.find(|list| !list.is_empty()).unwrap_or_default()
}

/// Returns the service ports, with 0 for those that Marathon chooses.
fn service_ports(app: &Json) -> Vec<u64> {
    let ports = match port_mappings(app) {
        [] => items(app.get("portDefinitions").unwrap_or(&app["ports"])),
        mappings => mappings,
    };
    let number = |port: &Json| port.get("servicePort").or(port.get("port")).unwrap_or(port).as_u64();
    ports.iter().map(|port| number(port).unwrap_or(0)).collect()
}

fn field_names(object: &Json) -> impl Iterator<Item = &String> {
    object.as_object().into_iter().flat_map(serde_json::Map::keys)
}

/// The value of [`DECLARED_LABEL`].
#[derive(Default)]
pub(super) struct AppMark(String);

impl AppMark {
    /// Describes a definition. `defaults` has the values of a new app, and one such object for each list of checks.
    pub(super) fn new(app: &Json, defaults: &Json) -> Self {
        let is_recorded = |name: &&String| UNRECORDED_FIELDS.split(' ').all(|other| other != *name);
        let mut words: Vec<String> = field_names(app).filter(is_recorded).cloned().collect();
        for list in CHECK_LISTS {
            let is_set = |name: &&String| items(&app[list]).iter().any(|check| check.get(name).is_some());
            words.extend(
                field_names(&defaults[list])
                    .filter(is_set)
                    .map(|name| format!("{list}.{name}")),
            );
        }
        words.extend(service_ports(app).iter().filter(|port| **port != 0).map(u64::to_string));

        words.order();
        Self(words.join(" "))
    }

    /// Removes the mark from an app of Marathon.
    pub(super) fn take(app: &mut Json) -> Self {
        match app
            .get_mut("labels")
            .and_then(|labels| labels.as_object_mut()?.remove(DECLARED_LABEL))
        {
            Some(Json::String(text)) => Self(text),
            _ => Self::default(),
        }
    }

    pub(super) fn add_to(&self, app: &mut Json) {
        if let Some(Json::Object(labels)) = app.get_mut("labels").filter(|_| !self.0.is_empty()) {
            labels.insert(DECLARED_LABEL.to_owned(), self.0.clone().into());
        }
    }

    /// Gives the defaults to the recorded settings that `app` lacks. Returns the fields that have no default, and must
    /// be removed.
    pub(super) fn reset(&self, app: &mut Json, defaults: &Json) -> Vec<&str> {
        let mut removed = Vec::new();
        for word in self.0.split(' ').filter(|word| word.starts_with(char::is_alphabetic)) {
            if let Some((list, name)) = word.split_once('.') {
                let checks = app.get_mut(list).and_then(Json::as_array_mut).into_iter().flatten();
                // Only the checks that Mesos runs have a delay.
                let has_field = |check: &&mut Json| {
                    name != "delaySeconds" || !matches!(check["protocol"].as_str(), Some("HTTP" | "HTTPS" | "TCP"))
                };
                checks
                    .filter(has_field)
                    .for_each(|check| set_default(check, name, &defaults[list]));
            } else if matches!(word, "ports" | "portDefinitions") {
                reset_ports(app, defaults);
            } else if defaults.get(word).is_some() {
                set_default(app, word, defaults);
            } else if app.get(word).is_none() {
                removed.push(word);
            }
        }
        removed
    }

    /// Returns the declared service ports of `current` that Marathon must now choose, and asks for that in `app`.
    pub(super) fn release_service_ports(&self, app: &mut Json, current: &Json) -> Vec<u64> {
        let mut released = Vec::new();
        for (index, (desired, port)) in service_ports(app).into_iter().zip(service_ports(current)).enumerate() {
            // Marathon would choose a port of its default range again.
            if desired != 0
                || (10_000..20_000).contains(&port)
                || self.0.split(' ').all(|word| word != port.to_string())
            {
                continue;
            }
            released.push(port);
            for pointer in MAPPINGS {
                if let Some(Json::Object(mapping)) = app.pointer_mut(&format!("{pointer}/{index}")) {
                    mapping.insert("servicePort".to_owned(), 0.into());
                }
            }
        }
        released
    }
}

/// Gives the default port to an app that declares no ports.
pub(super) fn reset_ports(app: &mut Json, defaults: &Json) {
    for name in ["ports", "portDefinitions"] {
        set_default(app, name, defaults);
    }
}

fn set_default(object: &mut Json, name: &str, defaults: &Json) {
    if let (Json::Object(fields), Some(value)) = (object, defaults.get(name)) {
        fields.entry(name).or_insert_with(|| value.clone());
    }
}
