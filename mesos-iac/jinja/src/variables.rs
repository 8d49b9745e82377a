//! Converts between JSON and the values of a template.

use crate::error::{Result, invalid};
use crate::values::{self, dict, entries, is_list, is_map, items, list, none};
use crate::{ORDER_FIELD, spelling};
use minijinja::Value;
use minijinja::value::{Enumerator, Object, ValueKind};
use serde_json::Value as Json;
use std::fmt;
use std::sync::Arc;

/// Variables that are looked up only when a template reads them, such as `hostvars`.
pub trait LazyVariables: fmt::Debug + Send + Sync {
    /// Returns the value at a path of keys.
    ///
    /// # Errors
    /// The value exists, but cannot be determined.
    fn get(&self, path: &[String]) -> std::result::Result<Answer, String>;

    /// Returns the keys of the map at a path.
    ///
    /// # Errors
    /// The map cannot be listed.
    fn keys(&self, path: &[String]) -> std::result::Result<Vec<String>, String>;
}

/// A result of [`LazyVariables::get`].
#[derive(Debug)]
pub enum Answer {
    /// No value exists.
    Undefined,
    /// A complete value.
    Value(Json),
    /// A map whose entries are looked up in the same way.
    Map,
}

#[derive(Debug)]
pub(crate) struct LazyMap {
    pub(crate) source: Arc<dyn LazyVariables>,
    pub(crate) path: Vec<String>,
}

impl LazyMap {
    pub(crate) fn get(&self, key: &Value) -> Result<Option<Value>> {
        let Some(key) = key.as_str() else { return Ok(None) };
        let path = [&self.path[..], &[key.to_owned()]].concat();
        Ok(match self.source.get(&path).map_err(invalid)? {
            Answer::Undefined => None,
            Answer::Value(json) => Some(from_json(&json)),
            Answer::Map => Some(Value::from_object(Self {
                source: Arc::clone(&self.source),
                path,
            })),
        })
    }

    pub(crate) fn keys(&self) -> Result<Vec<Value>> {
        Ok(self
            .source
            .keys(&self.path)
            .map_err(invalid)?
            .into_iter()
            .map(Value::from)
            .collect())
    }
}

impl Object for LazyMap {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        self.get(key).unwrap_or_else(|error| Some(error.into()))
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(self.keys().unwrap_or_default())
    }

    fn is_true(self: &Arc<Self>) -> bool {
        true
    }
}

pub(crate) fn from_json(json: &Json) -> Value {
    match json {
        Json::Null => none(),
        Json::Bool(truth) => Value::from(*truth),
        Json::Number(number) => number
            .as_i128()
            .map_or_else(|| number.as_f64().unwrap_or(f64::NAN).into(), values::integer),
        Json::String(text) => Value::from(text.as_str()),
        Json::Array(items) => list(items.iter().map(from_json)),
        Json::Object(map) => match map.get(ORDER_FIELD).and_then(Json::as_array) {
            Some(keys) => dict(
                keys.iter()
                    .filter_map(|key| Some((from_json(key), from_json(map.get(&crate::ordered_json::key_text(key))?)))),
            ),
            None => dict(map.iter().map(|(key, item)| (key.as_str(), from_json(item)))),
        },
    }
}

/// Converts a value that has passed [`values::check_readable`].
pub(crate) fn to_json(value: &Value) -> Result<Json> {
    Ok(match value.kind() {
        ValueKind::None => Json::Null,
        ValueKind::Bool => value.is_true().into(),
        ValueKind::String => value.as_str().into(),
        _ if value.is_integer() => serde_json::Number::from_i128(values::as_integer(value)?).into(),
        _ if is_list(value) => items(value)?.iter().map(to_json).collect::<Result<_>>()?,
        _ if is_map(value) => {
            let convert = |(key, item): (Value, Value)| Ok((spelling::text(&key)?, to_json(&item)?));
            Json::Object(entries(value)?.into_iter().map(convert).collect::<Result<_>>()?)
        }
        _ => values::as_float(value)?.into(),
    })
}

/// A value that is deserialized with the order of its keys.
pub(crate) struct Ordered(pub(crate) Value);

impl<'de> serde::Deserialize<'de> for Ordered {
    fn deserialize<D: serde::Deserializer<'de>>(deserializer: D) -> std::result::Result<Self, D::Error> {
        deserializer.deserialize_any(OrderedVisitor).map(Self)
    }
}

struct OrderedVisitor;

macro_rules! visit_scalars {
    ($($method:ident($type:ty)),*) => {
        $(fn $method<E>(self, value: $type) -> std::result::Result<Value, E> { Ok(value.into()) })*
    };
}

impl<'de> serde::de::Visitor<'de> for OrderedVisitor {
    type Value = Value;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a value")
    }

    visit_scalars!(
        visit_bool(bool),
        visit_i64(i64),
        visit_u64(u64),
        visit_f64(f64),
        visit_str(&str)
    );

    fn visit_unit<E>(self) -> std::result::Result<Value, E> {
        Ok(none())
    }

    fn visit_seq<A: serde::de::SeqAccess<'de>>(self, mut access: A) -> std::result::Result<Value, A::Error> {
        let mut items = Vec::new();
        while let Some(Ordered(item)) = access.next_element()? {
            items.push(item);
        }
        Ok(list(items))
    }

    fn visit_map<A: serde::de::MapAccess<'de>>(self, mut access: A) -> std::result::Result<Value, A::Error> {
        let mut entries = Vec::new();
        while let Some((key, Ordered(item))) = access.next_entry::<String, _>()? {
            entries.push((key, item));
        }
        Ok(dict(entries))
    }
}

/// Parses JSON into a variable. With `keeps_order`, objects record the order of their keys.
pub fn parse_ordered_json(text: &str, keeps_order: bool) -> Option<Json> {
    fn convert(value: &Value) -> Result<Json> {
        if is_list(value) {
            return items(value)?.iter().map(convert).collect();
        }
        let Ok(entries) = entries(value) else {
            return to_json(value);
        };
        let order = (
            ORDER_FIELD.to_owned(),
            entries.iter().map(|(key, _)| key.to_string()).collect(),
        );
        entries
            .iter()
            .map(|(key, item)| Ok((key.to_string(), convert(item)?)))
            .chain([Ok(order)])
            .collect()
    }
    match keeps_order {
        true => convert(&serde_json::from_str::<Ordered>(text).ok()?.0).ok(),
        false => serde_json::from_str(text).ok(),
    }
}
