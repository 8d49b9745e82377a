//! Removes the fields of a built-in type that tell a reviewer nothing.
//!
//! An empty list can mean "nothing declared" or "remove all", and an entry of a map looks like a field. The type's own
//! deserializer decides: a field is removed only if its absence cannot stand for another value.

use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::{Map, Value};

/// Fields that only group properties.
const GROUPS: [&str; 4] = ["attributes", "invocation", "options", "private"];

/// Options that are off unless a call turns them on.
pub(crate) const FLAGS: [&str; 16] = [
    "additive",
    "create_home",
    "follows_server",
    "grant_option",
    "is_secret",
    "keeps_data",
    "latest",
    "new_hosts_go_last",
    "purge",
    "read_only",
    "refresh_only",
    "revoke_option",
    "revoke_others",
    "secret",
    "system",
    "unix_socket",
];

/// Returns the value without such fields, and without the names of groups.
pub(super) fn omit_defaults<T: Serialize + DeserializeOwned>(value: &Value) -> Value {
    let read_back = |value: &Value| T::deserialize(value).and_then(serde_json::to_value).ok();
    if read_back(value).as_ref() != Some(value) {
        return value.clone();
    }

    let is_implied = |pointer: &str, name: &str| {
        let mut without = value.clone();
        without
            .pointer_mut(pointer)
            .and_then(Value::as_object_mut)
            .map(|fields| fields.remove(name));
        read_back(&without).is_none_or(|other| other == *value)
    };
    simplify(value, "", &is_implied)
}

/// Returns whether a field has a value that usually means "not set". The field `value` can have any type.
fn is_blank(name: &str, value: &Value) -> bool {
    name != "value"
        && match value {
            Value::Null => true,
            Value::Bool(true) => name == "present",
            Value::Bool(false) => FLAGS.contains(&name),
            Value::Array(items) => items.is_empty(),
            Value::Object(fields) => fields.is_empty() || name == "server" && fields.values().all(Value::is_null),
            _ => false,
        }
}

fn simplify(value: &Value, pointer: &str, is_implied: &dyn Fn(&str, &str) -> bool) -> Value {
    let below = |name: &str, inner| {
        let step = name.replace('~', "~0").replace('/', "~1");
        simplify(inner, &format!("{pointer}/{step}"), is_implied)
    };
    let fields = match value {
        Value::Array(items) => {
            return items
                .iter()
                .enumerate()
                .map(|(index, item)| below(&index.to_string(), item))
                .collect();
        }
        Value::Object(fields) if !is_opaque(pointer, fields) => fields,
        _ => return value.clone(),
    };

    let mut kept = Map::new();
    for (name, field) in fields {
        // A single field may be the name of a variant.
        let can_go = || fields.len() > 1 && is_implied(pointer, name);
        if is_blank(name, field) && can_go() {
            continue;
        }

        let is_free = |inner: &String| !fields.contains_key(inner) && !kept.contains_key(inner);
        match below(name, field) {
            Value::Object(inner) if GROUPS.contains(&name.as_str()) && inner.keys().all(is_free) && can_go() => {
                kept.extend(inner);
            }
            other => drop(kept.insert(name.clone(), other)),
        }
    }
    kept.into()
}

/// Returns whether an object must stay whole: a secret, a template or an entry, which the printer reads again, or the
/// files of a tree, which are too many to ask about each.
fn is_opaque(pointer: &str, fields: &Map<String, Value>) -> bool {
    let markers = [crate::words::SECRET_FIELD, "mesos_iac.secret_forms", "refresh_on"];
    markers.iter().any(|name| fields.contains_key(*name))
        || pointer.ends_with("/template")
        || pointer.ends_with("/entries")
}
