//! Converts between JSON and the values of a template.

use crate::error::Result;
use crate::node::Node;
use crate::values::{self, dict, entries, is_list, is_map, items, list, none};
use crate::{ORDER_FIELD, spelling};
use minijinja::Value;
use minijinja::value::ValueKind;
use serde_json::Value as Json;
use std::fmt;

pub(crate) fn from_json(json: &Json) -> Value {
    fn complete(node: &Node) -> Value {
        match node {
            Node::List(items) => list(items.iter().map(complete)),
            Node::Map(entries) => dict(entries.iter().map(|(key, item)| (key.clone(), complete(item)))),
            Node::Scalar(value) => value.clone(),
            _ => none(),
        }
    }
    complete(&Node::from_json(json))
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
