//! Reads a YAML document as data that an edit can compare.
//!
//! A key is its text, so `on` is no boolean. A value with a tag of the application, such as `!secret name`, differs from
//! every declared value.

use super::document::MAX_DEPTH;
use libyaml_safer::{EventData, ScalarStyle};
use mesos_iac_jinja::yaml::{Events, Scalar, resolve_scalar};
use serde_json::{Map, Number, Value as Json, json};
use std::collections::HashMap;

/// Marks data that JSON cannot express.
const OPAQUE: &str = "\0opaque";

pub(super) fn parse(text: &str) -> Result<Json, String> {
    // This rejects invalid text, and bounds the depth and the size of expanded aliases.
    mesos_iac_jinja::yaml::parse(text)?;
    let mut reader = Reader {
        events: Events::new(text, MAX_DEPTH),
        anchors: HashMap::new(),
    };
    Ok(reader.next_value(false).unwrap_or_default())
}

struct Reader<'t> {
    events: Events<'t>,
    anchors: HashMap<String, Json>,
}

impl Reader<'_> {
    /// Returns the next value, or `None` at the end of a collection or of the text.
    fn next_value(&mut self, is_key: bool) -> Option<Json> {
        let event = self.events.read().ok()?;
        let (anchor, tag, mut data) = match event.data {
            EventData::Scalar {
                anchor,
                tag,
                value,
                style,
                ..
            } => {
                let is_typed = tag.as_deref().map_or(style == ScalarStyle::Plain, |tag| {
                    matches!(standard_name(tag), Some("null" | "bool" | "int"))
                });
                (
                    anchor,
                    tag,
                    if is_typed && !is_key {
                        typed_scalar(value)
                    } else {
                        Json::String(value)
                    },
                )
            }
            EventData::SequenceStart { anchor, tag, .. } => (
                anchor,
                tag,
                Json::Array(std::iter::from_fn(|| self.next_value(false)).collect()),
            ),
            EventData::MappingStart { anchor, tag, .. } => (anchor, tag, self.rest_of_map()),
            EventData::Alias { anchor } => return self.anchors.get(&anchor).cloned(),
            EventData::SequenceEnd | EventData::MappingEnd | EventData::StreamEnd => return None,
            _ => return self.next_value(is_key),
        };
        if let Some(tag) = tag.filter(|tag| {
            !matches!(
                standard_name(tag),
                Some("null" | "bool" | "int" | "str" | "seq" | "map" | "merge")
            )
        }) {
            if data.is_object() {
                data[OPAQUE] = tag.into();
            } else {
                data = json!([OPAQUE, tag, data]);
            }
        }
        self.anchors.extend(anchor.map(|anchor| (anchor, data.clone())));
        Some(data)
    }

    fn rest_of_map(&mut self) -> Json {
        let (mut own, mut inherited) = (Map::new(), Vec::new());
        while let Some(key) = self.next_value(true) {
            match (key.as_str(), self.next_value(false).unwrap_or_default()) {
                (Some("<<"), Json::Array(maps)) => inherited.extend(maps),
                (Some("<<"), map) => inherited.push(map),
                (text, value) => drop(own.insert(text.map_or_else(|| key.to_string(), str::to_owned), value)),
            }
        }
        for (key, value) in inherited.iter().filter_map(Json::as_object).flatten() {
            own.entry(key).or_insert_with(|| value.clone());
        }
        Json::Object(own)
    }
}

fn standard_name(tag: &str) -> Option<&str> {
    tag.strip_prefix("tag:yaml.org,2002:")
}

fn typed_scalar(text: String) -> Json {
    let number = match resolve_scalar(&text) {
        None => return text.into(),
        Some(Scalar::Null) => return Json::Null,
        Some(Scalar::Bool(truth)) => return truth.into(),
        Some(Scalar::Integer(number)) => number.and_then(Number::from_i128),
        Some(Scalar::Float(number)) => Number::from_f64(number),
        Some(Scalar::Timestamp) => None,
    };
    number.map_or_else(|| json!([OPAQUE, text]), Json::Number)
}
