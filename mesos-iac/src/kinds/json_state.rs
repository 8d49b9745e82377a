//! Compares a desired JSON object with the current object from an API. The comparison ignores fields that the desired
//! object omits, and values that the server adds by itself.
//!
//! An update request replaces each top-level field as a whole, so nested values that the desired object omits would be
//! lost. [`fill_in_current_values`] therefore copies them from the current object into the request. In
//! [`REPLACED_MAPS`] and [`REPLACED_FIELDS`], omitted values are removed on purpose.

use crate::model::{Diff, Shown};
use crate::words::SECRET_FIELD;
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_core::__private::OrderBy as _;
use serde_json::Value as Json;

/// Maps that the definition replaces completely: entries that are missing in the desired map are removed.
const REPLACED_MAPS: [&str; 3] = ["env", "labels", "secrets"];

/// Fields that an update replaces completely with the desired value. A nested value that the desired value omits is
/// thus removed, and the diff must show this removal.
const REPLACED_FIELDS: [&str; 4] = ["container", "healthChecks", "portDefinitions", "readinessChecks"];

/// Nested fields that the server fills with default values. The fields are grouped by the name of their parent field.
/// An update keeps the current values of these fields, even inside [`REPLACED_FIELDS`].
const SERVER_DEFAULT_FIELDS: [(&str, &[&str]); 5] = [
    ("container", &["type"]),
    ("portMappings", &["protocol", "servicePort"]),
    ("persistent", &["type"]),
    (
        "healthChecks",
        &[
            "gracePeriodSeconds",
            "intervalSeconds",
            "timeoutSeconds",
            "maxConsecutiveFailures",
            "delaySeconds",
            "ipProtocol",
        ],
    ),
    (
        "readinessChecks",
        &["name", "intervalSeconds", "timeoutSeconds", "httpStatusCodesForReady"],
    ),
];

/// Lists whose order does not matter. The server removes duplicates from them.
const UNORDERED_LISTS: [&str; 6] = [
    "constraints",
    "healthChecks",
    "dependencies",
    "acceptedResourceRoles",
    "parents",
    "environmentVariables",
];

/// Names of port fields. In these fields, the value 0 asks the server to choose a port. The server's response then
/// contains the chosen port instead of 0.
const PORT_FIELDS: [&str; 3] = ["port", "ports", "servicePort"];

/// Adds the differences between the desired and the current object to `diff`. The argument `revealed` is a copy of the
/// desired object in which each secret reference is replaced by its value.
pub(super) fn compare(desired: &Json, revealed: &Json, current: &Json, diff: &mut Diff) {
    compare_objects("", desired, revealed, Some(current), diff);
}

/// Returns the fields of `group` that an update must remove. The fields of a group are managed together: if `desired`
/// sets any of them, those that only `current` sets are removed. If `desired` sets none of them, the list is empty.
pub(super) fn superseded_fields<'a>(
    group: &'static [&'static str],
    desired: &Json,
    current: &'a Json,
) -> Vec<(&'static str, &'a Json)> {
    if group.iter().all(|name| desired.get(name).is_none()) {
        return Vec::new();
    }
    group
        .iter()
        .filter(|name| desired.get(name).is_none())
        .filter_map(|name| Some((*name, current.get(name)?)))
        .filter(|(_, value)| !is_equivalent_to_missing(value))
        .collect()
}

fn compare_objects(path: &str, desired: &Json, revealed: &Json, current: Option<&Json>, diff: &mut Diff) {
    let (Json::Object(desired), Json::Object(revealed)) = (desired, revealed) else {
        return;
    };
    for (name, desired) in desired {
        let path = if path.is_empty() {
            name.clone()
        } else {
            format!("{path}.{name}")
        };
        let revealed = revealed.get(name).unwrap_or(&Json::Null);
        let current = current
            .and_then(|current| current.get(name))
            .filter(|current| !current.is_null());
        compare_field(&path, name, desired, revealed, current, diff);
    }
}

fn compare_field(path: &str, name: &str, desired: &Json, revealed: &Json, current: Option<&Json>, diff: &mut Diff) {
    // Someone may have put a secret into an environment variable by hand, so the diff hides the current value of every
    // variable.
    let is_env = path.starts_with("env.") || path == "environmentVariables";
    let is_secret = desired.get(SECRET_FIELD).is_some();
    // Marathon 1.5 omits an empty map.
    let empty = Json::Object(serde_json::Map::new());
    let current = current.or(REPLACED_MAPS.contains(&path).then_some(&empty));
    match (desired, current) {
        (Json::Object(desired_fields), Some(Json::Object(current_fields))) if !is_secret => {
            compare_objects(path, desired, revealed, current, diff);
            let is_replaced = is_in_replaced_field(path);
            if is_replaced || REPLACED_MAPS.contains(&path) {
                let parent = path.rsplit('.').next().unwrap_or(path);
                for (name, value) in current_fields {
                    if desired_fields.contains_key(name) || is_replaced && may_be_set_by_server(parent, name, value) {
                        continue;
                    }
                    let from = if path == "env" {
                        Shown::Secret
                    } else {
                        format_for_diff(value)
                    };
                    diff.push(&format!("{path}.{name}"), from, Shown::Absent);
                }
            }
        }
        _ if field_matches(name, revealed, current, is_in_replaced_field(path)) => {}
        _ => {
            let from = match current {
                None => Shown::Absent,
                Some(_) if is_env || is_secret => Shown::Secret,
                Some(current) => format_for_diff(current),
            };
            let to = if is_secret {
                Shown::Secret
            } else {
                format_for_diff(desired)
            };
            diff.push(path, from, to);
        }
    }
}

/// Copies from `current` the nested values that `desired` omits, so that an update request does not reset them. Inside
/// [`REPLACED_FIELDS`], copies only the `SERVER_DEFAULT_FIELDS`. Inside `REPLACED_MAPS`, copies nothing.
pub(super) fn fill_in_current_values(mut desired: Json, current: &Json) -> Json {
    if let Json::Object(fields) = &mut desired {
        for (name, desired) in fields.iter_mut() {
            if let Some(current) = current.get(name).filter(|_| !REPLACED_MAPS.contains(&name.as_str())) {
                copy_current_values(name, desired, current, is_in_replaced_field(name));
            }
        }
    }
    desired
}

fn copy_current_values(name: &str, desired: &mut Json, current: &Json, is_replaced: bool) {
    match (desired, current) {
        (Json::Object(desired), Json::Object(current)) if !desired.contains_key(SECRET_FIELD) => {
            for (name, desired) in desired.iter_mut() {
                if let Some(current) = current.get(name) {
                    copy_current_values(name, desired, current, is_replaced);
                }
            }
            let is_server_field = |field: &str| {
                let mut server_fields = SERVER_DEFAULT_FIELDS.iter().filter(|(parent, _)| *parent == name);
                server_fields.any(|(_, names)| names.contains(&field))
            };
            for (field, value) in current {
                if !value.is_null() && (!is_replaced || is_server_field(field)) {
                    desired.entry(field.clone()).or_insert_with(|| value.clone());
                }
            }
        }
        (Json::Array(desired), Json::Array(current)) => {
            let is_set = UNORDERED_LISTS.contains(&name);
            let items = match is_set {
                true => remove_duplicates(desired),
                false => desired.iter().collect(),
            };
            // For each desired item, find the matching current item to copy values from. An item without a match stays
            // unchanged.
            let counterparts = pair_items(name, &items, &current.iter().collect::<Vec<_>>(), is_replaced);
            // For an unordered list, `items` omits the duplicates in `desired`. Expand `counterparts` to one entry per
            // item of `desired`, so that duplicates get the same counterpart and copy the same values.
            let counterparts: Vec<_> = desired
                .iter()
                .enumerate()
                .map(|(index, desired)| {
                    let index = match is_set {
                        true => items.iter().position(|item| *item == desired)?,
                        false => index,
                    };
                    counterparts.get(index).copied().flatten()
                })
                .collect();
            for (desired, counterpart) in desired.iter_mut().zip(counterparts) {
                if let Some(current) = counterpart {
                    copy_current_values(name, desired, current, is_replaced);
                }
            }
        }
        _ => {}
    }
}

fn is_in_replaced_field(path: &str) -> bool {
    let first = path.split('.').next().unwrap_or(path);
    REPLACED_FIELDS.contains(&first)
}

/// Returns whether the server itself may have set the field `name` to `value`. `parent` is the name of the enclosing
/// object.
fn may_be_set_by_server(parent: &str, name: &str, value: &Json) -> bool {
    let is_server_field = SERVER_DEFAULT_FIELDS
        .iter()
        .any(|(field, names)| *field == parent && names.contains(&name));
    // Older versions of Marathon set `path` to `/` if a check has no path.
    is_server_field || is_equivalent_to_missing(value) || (name, value.as_str()) == ("path", Some("/"))
}

/// Returns whether the current value of a field matches the desired value. Nested fields that exist only in `current`
/// are normally ignored. If an update replaces the whole field (`is_replaced`), such extra fields are a mismatch,
/// unless the server may have added them.
fn field_matches(name: &str, desired: &Json, current: Option<&Json>, is_replaced: bool) -> bool {
    let Some(current) = current else {
        return is_equivalent_to_missing(desired);
    };
    match (desired, current) {
        (Json::Object(desired), Json::Object(current)) => {
            let has_desired_fields = desired.iter().all(|(name, desired)| {
                let current = current.get(name).filter(|current| !current.is_null());
                field_matches(name, desired, current, is_replaced)
            });
            let mut other_fields = current.iter().filter(|(name, _)| !desired.contains_key(*name));
            has_desired_fields
                && (!is_replaced || other_fields.all(|(other, value)| may_be_set_by_server(name, other, value)))
        }
        (Json::Array(desired), Json::Array(current)) if UNORDERED_LISTS.contains(&name) => {
            let (desired, current) = (remove_duplicates(desired), remove_duplicates(current));
            desired.len() == current.len()
                && pair_items(name, &desired, &current, is_replaced)
                    .iter()
                    .all(Option::is_some)
        }
        (Json::Array(desired), Json::Array(current)) => {
            desired.len() == current.len()
                && desired
                    .iter()
                    .zip(current)
                    .all(|(desired, current)| field_matches(name, desired, Some(current), is_replaced))
        }
        (Json::Number(desired), Json::Number(current)) => {
            let (desired, current) = (
                desired.as_f64().unwrap_or_default(),
                current.as_f64().unwrap_or_default(),
            );
            let is_chosen_by_server = desired == 0.0 && PORT_FIELDS.contains(&name);
            is_chosen_by_server || (desired - current).abs() <= 1e-9 * desired.abs().max(1.0)
        }
        (desired, current) => desired == current,
    }
}

fn remove_duplicates(items: &[Json]) -> Vec<&Json> {
    let mut distinct = Vec::new();
    for item in items {
        if !distinct.contains(&item) {
            distinct.push(item);
        }
    }
    distinct
}

/// Pairs as many desired items as possible with matching current items. Each current item is used at most once.
///
/// A desired item may omit fields, so it can match several current items. Its first match may be the only match of
/// another desired item. This function therefore computes a maximum bipartite matching instead of taking the first
/// match.
fn pair_items<'a>(name: &str, desired: &[&Json], current: &[&'a Json], is_replaced: bool) -> Vec<Option<&'a Json>> {
    let candidates: Vec<Vec<usize>> = desired
        .iter()
        .map(|desired| {
            // `field_matches` ignores the order of a list if `name` is in `UNORDERED_LISTS`. That is right for the list
            // `constraints`, but each constraint is itself a list whose order matters. So pass `name` only for items
            // that are objects.
            let name = if desired.is_object() { name } else { "" };
            let is_match = |index: &usize| field_matches(name, desired, current.get(*index).copied(), is_replaced);
            (0..current.len()).filter(is_match).collect()
        })
        .collect();
    let mut owners = vec![None; current.len()];
    for item in 0..desired.len() {
        try_pair_item(item, &candidates, &mut owners, &mut vec![false; current.len()]);
    }
    let counterpart = |item: usize| owners.iter().position(|owner| *owner == Some(item));
    (0..desired.len())
        .map(|item| counterpart(item).map(|index| current[index]))
        .collect()
}

/// Pairs the desired `item` with one of its candidates, which are the current items that match it. If another desired
/// item has already taken a candidate, tries to move that item to a different candidate. Returns whether `item` was
/// paired.
fn try_pair_item(item: usize, candidates: &[Vec<usize>], owners: &mut [Option<usize>], visited: &mut [bool]) -> bool {
    for &index in &candidates[item] {
        if std::mem::replace(&mut visited[index], true) {
            continue;
        }
        if owners[index].is_none_or(|owner| try_pair_item(owner, candidates, owners, visited)) {
            owners[index] = Some(item);
            return true;
        }
    }
    false
}

/// Returns whether the value is equivalent to a missing field.
fn is_equivalent_to_missing(json: &Json) -> bool {
    match json {
        Json::Null | Json::Bool(false) => true,
        Json::Bool(true) => false,
        Json::Number(number) => number.as_f64() == Some(0.0),
        Json::String(text) => text.is_empty(),
        Json::Array(items) => items.is_empty(),
        Json::Object(fields) => fields.is_empty(),
    }
}

/// Formats a value for a diff, on a single line if it is short.
pub(super) fn format_for_diff(json: &Json) -> Shown {
    const MAX_LINE_LENGTH: usize = 60;
    match json {
        Json::String(text) if !text.contains('\n') => Shown::Value(text.clone()),
        Json::Array(_) | Json::Object(_) if json.to_string().len() > MAX_LINE_LENGTH => {
            Shown::Text(to_pretty_json(json))
        }
        Json::String(text) => Shown::Text(text.clone()),
        other => Shown::Value(other.to_string()),
    }
}

/// Formats the JSON on several lines, with sorted fields.
pub(super) fn to_pretty_json(json: &Json) -> String {
    let mut text = serde_json::to_string_pretty(&sort_fields(json)).unwrap_or_default();
    text.push('\n');
    text
}

/// Sorts the fields of all nested objects by name. This is needed if another crate enables the `preserve_order` feature
/// of `serde_json`. Without that feature, fields are always sorted.
fn sort_fields(json: &Json) -> Json {
    match json {
        Json::Object(map) => {
            let mut fields: Vec<_> = map
                .iter()
                .map(|(name, value)| (name.clone(), sort_fields(value)))
                .collect();
            fields.order_by(|(a, _), (b, _)| a.cmp(b));
            Json::Object(fields.into_iter().collect_tree())
        }
        Json::Array(items) => Json::Array(items.iter().map(sort_fields).collect()),
        other => other.clone(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn differences(desired: &Json, current: &Json) -> Vec<String> {
        let mut diff = Diff::new();
        compare(desired, desired, current, &mut diff);
        diff.changes
            .into_iter()
            .map(|change| format!("{}: {} → {}", change.property, change.from, change.to))
            .collect()
    }

    #[test]
    fn ignores_values_that_the_server_adds() {
        let desired = json!({
            "cpus": 0.5, "mem": 128, "disk": 0, "labels": { "a": "1" }, "constraints": [["rack", "LIKE", "r."], ["hostname", "UNIQUE"]],
            "ports": [0], "container": { "portMappings": [{ "containerPort": 80, "hostPort": 0 }] }, "fetch": [], "env": {},
        });
        let current = json!({
            "cpus": 0.5, "mem": 128.0, "instances": 3, "labels": { "a": "1" }, "env": {}, "backoffFactor": 1.15,
            "constraints": [["hostname", "UNIQUE"], ["rack", "LIKE", "r."]], "ports": [10003], "gpus": 0, "cmd": null,
            "container": { "type": "DOCKER", "portMappings": [{ "containerPort": 80, "hostPort": 0, "servicePort": 10000, "protocol": "tcp" }] },
        });
        assert_eq!(differences(&desired, &current), [""; 0]);
    }

    #[test]
    fn unordered_lists_ignore_order_and_duplicates() {
        let current = json!({
            "healthChecks": [{ "path": "/b", "intervalSeconds": 60 }, { "path": "/a", "intervalSeconds": 5 }],
            "constraints": [["rack", "LIKE", "r."], ["hostname", "UNIQUE"]],
        });
        let desired = |checks: Json| json!({ "healthChecks": checks });
        for same in [
            desired(json!([{ "path": "/a", "intervalSeconds": 5 }, { "path": "/b" }])),
            desired(json!([{ "path": "/b" }, { "path": "/a" }, { "path": "/b" }])),
            json!({ "constraints": [["hostname", "UNIQUE"], ["rack", "LIKE", "r."], ["hostname", "UNIQUE"]] }),
        ] {
            assert_eq!(differences(&same, &current), [""; 0], "{same}");
        }
        // In each case below, the desired item without an interval matches both items of the list `twice`, but the
        // other desired item matches only one. Both desired items must find a partner, in either order.
        let twice = json!([{ "path": "/a", "intervalSeconds": 5 }, { "path": "/a", "intervalSeconds": 60 }]);
        for same in [
            json!([{ "path": "/a" }, { "path": "/a", "intervalSeconds": 5 }]),
            json!([{ "path": "/a", "intervalSeconds": 60 }, { "path": "/a" }]),
        ] {
            assert_eq!(
                differences(&desired(same.clone()), &desired(twice.clone())),
                [""; 0],
                "{same}"
            );
        }
        for (fewer, more) in [
            (json!([{ "path": "/a" }]), twice),
            (
                json!([{ "path": "/a" }, { "path": "/a", "intervalSeconds": 5 }]),
                json!([{ "path": "/a", "intervalSeconds": 5 }]),
            ),
        ] {
            let reported = differences(&desired(fewer.clone()), &desired(more));
            assert_eq!(reported.len(), 1, "{fewer}");
        }
        for other in [
            desired(json!([{ "path": "/a" }, { "path": "/c" }])),
            desired(json!([{ "path": "/a" }, { "path": "/a" }])),
            desired(json!([{ "path": "/a", "protocol": "HTTP" }, { "path": "/b" }])),
            desired(json!([])),
            json!({ "constraints": [["UNIQUE", "hostname"], ["rack", "LIKE", "r."]] }),
        ] {
            assert_eq!(differences(&other, &current).len(), 1, "{other}");
        }
    }

    #[test]
    fn reports_extra_values_in_replaced_fields() {
        let desired = json!({
            "cmd": "x",
            "container": { "docker": { "image": "a" }, "volumes": [], "portMappings": [{ "containerPort": 80 }] },
            "healthChecks": [{ "protocol": "HTTP" }],
        });
        let with_server_fields = json!({
            "cmd": "x", "networks": [{ "mode": "host" }],
            "container": {
                "type": "", "docker": { "image": "a", "privileged": false, "parameters": [] }, "volumes": [],
                "portMappings": [{ "containerPort": 80, "servicePort": 10000, "labels": {} }],
            },
            "healthChecks": [{ "protocol": "HTTP", "path": "/", "portIndex": 0, "intervalSeconds": 60 }],
        });
        assert_eq!(differences(&desired, &with_server_fields), [""; 0]);
        let current = json!({
            "cmd": "x",
            "container": {
                "docker": { "image": "a", "privileged": true }, "volumes": [{ "containerPath": "/data" }],
                "portMappings": [{ "containerPort": 80, "name": "web" }],
            },
            "healthChecks": [{ "protocol": "HTTP", "path": "/health" }],
        });
        assert_eq!(
            differences(&desired, &current),
            [
                "container.docker.privileged: true → absent",
                r#"container.portMappings: [{"containerPort":80,"name":"web"}] → [{"containerPort":80}]"#,
                r#"container.volumes: [{"containerPath":"/data"}] → []"#,
                r#"healthChecks: [{"path":"/health","protocol":"HTTP"}] → [{"protocol":"HTTP"}]"#,
            ]
        );
    }

    #[test]
    fn keeps_server_fields_of_unchanged_items() {
        let desired = json!({
            "mem": 1, "healthChecks": [{ "path": "/b" }, { "path": "/c", "intervalSeconds": 1 }],
            "container": { "portMappings": [{ "containerPort": 80 }] },
        });
        let current = json!({
            "mem": 2, "cpus": 1, "healthChecks": [{ "path": "/a", "delaySeconds": 5 }, { "path": "/b", "delaySeconds": 6 }],
            "container": { "portMappings": [{ "containerPort": 80, "servicePort": 10001 }], "volumes": [] },
        });
        assert_eq!(
            fill_in_current_values(desired, &current),
            json!({
                "mem": 1, "healthChecks": [{ "path": "/b", "delaySeconds": 6 }, { "path": "/c", "intervalSeconds": 1 }],
                "container": { "portMappings": [{ "containerPort": 80, "servicePort": 10001 }] },
            })
        );
        // Identical desired items share one current item. Of the three desired checks, the middle one matches the
        // current check with a delay of 5 s. The other two are identical, so both take their delay from the remaining
        // current check (6 s).
        let checks = |checks: Json| json!({ "healthChecks": checks });
        assert_eq!(
            fill_in_current_values(
                checks(json!([{ "path": "/a" }, { "path": "/a", "delaySeconds": 5 }, { "path": "/a" }])),
                &checks(json!([{ "path": "/a", "delaySeconds": 5 }, { "path": "/a", "delaySeconds": 6 }])),
            ),
            checks(json!([
                { "path": "/a", "delaySeconds": 6 }, { "path": "/a", "delaySeconds": 5 }, { "path": "/a", "delaySeconds": 6 },
            ]))
        );
    }

    #[test]
    fn keeps_values_that_definitions_do_not_mention() {
        let current = json!({
            "fetch": [{ "uri": "a", "executable": true, "extract": true }, { "uri": "b", "cache": true }],
            "upgradeStrategy": { "minimumHealthCapacity": 1, "maximumOverCapacity": 0.2 }, "env": { "A": "1" },
            "secrets": { "a": { "source": "x" }, "b": { "source": "y" } }, "residency": { "taskLostBehavior": "WAIT_FOREVER" },
        });
        let desired = json!({
            "fetch": [{ "uri": "c" }, { "uri": "a" }], "upgradeStrategy": { "minimumHealthCapacity": 0.5 }, "env": {},
            "secrets": { "a": { "source": "x" } },
        });
        assert_eq!(
            fill_in_current_values(desired.clone(), &current),
            json!({
                "fetch": [{ "uri": "c" }, { "uri": "a", "executable": true, "extract": true }],
                "upgradeStrategy": { "minimumHealthCapacity": 0.5, "maximumOverCapacity": 0.2 }, "env": {},
                "secrets": { "a": { "source": "x" } },
            })
        );
        let lines = differences(&desired, &current);
        assert!(lines.iter().any(|line| line.starts_with("secrets.b: ")), "{lines:?}");
    }

    #[test]
    fn setting_one_field_supersedes_rest_of_group() {
        let current = json!({ "cmd": "x", "args": [], "container": { "type": "DOCKER" }, "cpus": 1 });
        let superseded = |desired| {
            let fields = superseded_fields(&["cmd", "args", "container"], &desired, &current);
            fields.into_iter().map(|(name, _)| name).collect::<Vec<_>>()
        };
        assert_eq!(superseded(json!({ "args": ["x"] })), ["cmd", "container"]);
        assert_eq!(superseded(json!({ "cmd": "y", "container": {} })), [""; 0]);
        assert_eq!(superseded(json!({ "cpus": 2 })), [""; 0]);
    }

    #[test]
    fn reports_each_field_that_differs() {
        let desired = json!({
            "cpus": 1, "labels": { "a": "1" }, "env": { "MODE": "new" }, "cmd": "x", "constraints": [], "ports": [80],
            "container": { "docker": { "image": "b" } },
        });
        let current = json!({
            "cpus": 0.5, "labels": { "a": "2", "b": "3" }, "env": { "MODE": "old", "TOKEN": "hunter2" }, "constraints": [["hostname", "UNIQUE"]],
            "ports": [80, 81], "container": { "docker": { "image": "a" } },
        });
        assert_eq!(
            differences(&desired, &current),
            [
                "cmd: absent → x",
                r#"constraints: [["hostname","UNIQUE"]] → []"#,
                "container.docker.image: a → b",
                "cpus: 0.5 → 1",
                "env.MODE: (secret) → new",
                "env.TOKEN: (secret) → absent",
                "labels.a: 2 → 1",
                "labels.b: 3 → absent",
                "ports: [80,81] → [80]",
            ]
        );
    }
}
