//! Reads and writes YAML 1.1 as Ansible does, with the same library.

pub use crate::yaml_events::{EventError, Events};
pub use crate::yaml_scalars::{
    Scalar, has_only_digits_or_underscores, is_date, parse_magnitude, resolve_scalar, strip_sign,
};

use crate::error::{Result, check_text_size, invalid};
use crate::operators::sort_by_key;
use crate::spelling;
use crate::values::{
    MAX_DEPTH, check_key, dict, entries, integer, is_list, is_map, is_omitted, items, list, none, walk,
};
use libyaml_safer::{Emitter, Encoding, Event, EventData, MappingStyle, ScalarStyle, SequenceStyle};
use minijinja::Value;
use minijinja::value::ValueKind;
use std::collections::HashMap;

/// Parses a text with one YAML document into JSON.
///
/// # Errors
/// The text is invalid.
pub fn parse(text: &str) -> std::result::Result<serde_json::Value, String> {
    let json = load(text).and_then(|value| crate::variables::to_json(&value));
    json.map_err(|error| error.detail().map_or_else(|| error.to_string(), ToOwned::to_owned))
}

pub(crate) fn load(text: &str) -> Result<Value> {
    match &load_all(text)?[..] {
        [] => Ok(none()),
        [document] => Ok(document.clone()),
        _ => Err(invalid("too many YAML documents: expected one")),
    }
}

pub(crate) fn load_all(text: &str) -> Result<Vec<Value>> {
    let mut loader = Loader {
        events: Events::new(text, MAX_DEPTH),
        anchors: HashMap::new(),
    };
    let mut documents = Vec::new();
    while let Some(document) = loader.next_value()? {
        // Aliases can multiply a document.
        walk(&document, &mut |_| Ok(()))?;
        documents.push(document);
    }
    Ok(documents)
}

struct Loader<'t> {
    events: Events<'t>,
    anchors: HashMap<String, Value>,
}

impl Loader<'_> {
    /// Returns the next value, or `None` at the end of a list, a map or the text.
    fn next_value(&mut self) -> Result<Option<Value>> {
        loop {
            let (anchor, value) = match self.events.read().map_err(invalid)?.data {
                EventData::Scalar {
                    anchor,
                    tag,
                    value,
                    style,
                    ..
                } => {
                    let is_typed = tag.map_or(style == ScalarStyle::Plain, |tag| {
                        !tag.ends_with("str") && tag != "!unsafe"
                    });
                    (anchor, if is_typed { typed_scalar(value) } else { value.into() })
                }
                EventData::SequenceStart { anchor, .. } => (anchor, list(self.rest_of_collection()?)),
                EventData::MappingStart { anchor, .. } => (anchor, build_map(&self.rest_of_collection()?)?),
                EventData::Alias { anchor } => (
                    None,
                    self.anchors
                        .get(&anchor)
                        .cloned()
                        .ok_or_else(|| invalid("invalid YAML: unknown alias"))?,
                ),
                EventData::SequenceEnd | EventData::MappingEnd | EventData::StreamEnd => return Ok(None),
                _ => continue,
            };
            self.anchors.extend(anchor.map(|anchor| (anchor, value.clone())));
            return Ok(Some(value));
        }
    }

    fn rest_of_collection(&mut self) -> Result<Vec<Value>> {
        std::iter::from_fn(|| self.next_value().transpose()).collect()
    }
}

fn typed_scalar(text: String) -> Value {
    match resolve_scalar(&text) {
        Some(Scalar::Null) => none(),
        Some(Scalar::Bool(truth)) => truth.into(),
        Some(Scalar::Integer(Some(number))) => integer(number),
        Some(Scalar::Float(number)) => number.into(),
        Some(Scalar::Integer(None) | Scalar::Timestamp) => text.into(),
        None => to_date(text.into()),
    }
}

/// Marks a text that has the form of a date, so that it is written without quotes. Other operations take it for text.
pub fn to_date(text: Value) -> Value {
    // The dialect never escapes, so the flag of safe strings is free.
    let date = text.as_str().filter(|text| is_date(text)).map(ToOwned::to_owned);
    date.map_or(text, Value::from_safe_string)
}

pub(crate) fn is_marked_date(value: &Value) -> bool {
    value.is_safe() && value.as_str().is_some_and(is_date)
}

fn build_map(keys_and_values: &[Value]) -> Result<Value> {
    let (mut merged, mut own) = (Vec::new(), Vec::new());
    for pair in keys_and_values.chunks_exact(2) {
        check_key(&pair[0])?;
        match pair[0].as_str() {
            Some("<<") if is_list(&pair[1]) => {
                for map in items(&pair[1])?.iter().rev() {
                    merged.extend(entries(map)?);
                }
            }
            Some("<<") => merged.extend(entries(&pair[1])?),
            _ => own.push((pair[0].clone(), pair[1].clone())),
        }
    }
    Ok(dict([merged, own].concat()))
}

/// Two characters that the emitter escapes, in as many columns as the escape of a character beyond 16 bits takes.
const STAND_IN: &str = "\u{1}\u{fffe}";

/// Replaces the characters beyond 16 bits, such as emoji, and returns them. The C library escapes them, but its port
/// does not.
fn hide_wide_characters(events: &mut [Event]) -> Vec<char> {
    let mut hidden = Vec::new();
    for event in events {
        if let EventData::Scalar { value, .. } = &mut event.data {
            let is_wide = |c: char| c > '\u{ffff}' || c == '\u{1}';
            hidden.extend(value.chars().filter(|c| is_wide(*c)));
            *value = value.replace(is_wide, STAND_IN);
        }
    }
    hidden
}

fn with_escapes(text: &str, hidden: Vec<char>) -> String {
    let mut escapes = hidden.into_iter().map(|c| match c {
        '\u{1}' => r"\x01".to_owned(),
        _ => format!(r"\U{:08X}", u32::from(c)),
    });
    let mut parts = text.split(r"\x01\uFFFE");
    let first = parts.next().unwrap_or_default().to_owned();
    parts.fold(first, |text, part| {
        text + escapes.next().as_deref().unwrap_or(r"\x01\uFFFE") + part
    })
}

/// The options of `yaml.dump`.
pub(crate) struct YamlStyle {
    /// `None` selects the flow style for collections that contain no other collection.
    pub(crate) is_flow: Option<bool>,
    pub(crate) scalars: ScalarStyle,
    pub(crate) indent: i32,
    pub(crate) width: i32,
    pub(crate) sorts_keys: bool,
    /// Set to write `---` and `...`.
    pub(crate) markers: [bool; 2],
}

impl YamlStyle {
    pub(crate) fn dump(&self, value: &Value) -> Result<String> {
        let mut events = vec![
            Event::stream_start(Encoding::Utf8),
            Event::document_start(None, &[], !self.markers[0]),
        ];
        self.add_events(value, &mut events)?;
        events.extend([Event::document_end(!self.markers[1]), Event::stream_end()]);
        let escaped = hide_wide_characters(&mut events);
        let mut output = Vec::new();
        let mut emitter = Emitter::new();
        emitter.set_output_string(&mut output);
        emitter.set_unicode(true);
        emitter.set_indent(self.indent);
        emitter.set_width(self.width);
        events
            .into_iter()
            .try_for_each(|event| emitter.emit(event))
            .map_err(invalid)?;
        drop(emitter);
        check_text_size(output.len())?;
        let text = String::from_utf8(output).map_err(invalid)?;
        Ok(with_escapes(&text, escaped))
    }

    fn add_events(&self, value: &Value, events: &mut Vec<Event>) -> Result<()> {
        let parts: Vec<Value> = if is_map(value) {
            let mut entries = entries(value)?;
            entries.retain(|(_, item)| !is_omitted(item));
            // Keys of different types stay in their order.
            let sorted = self
                .sorts_keys
                .then(|| sort_by_key(entries.clone(), false).ok())
                .flatten();
            sorted
                .unwrap_or(entries)
                .into_iter()
                .flat_map(<[Value; 2]>::from)
                .collect()
        } else if is_list(value) {
            items(value)?.into_iter().filter(|item| !is_omitted(item)).collect()
        } else {
            return self.scalar_event(value).map(|event| events.push(event));
        };
        let is_flow = self
            .is_flow
            .unwrap_or_else(|| !parts.iter().any(|part| is_map(part) || is_list(part)));
        events.push(match is_map(value) {
            true => Event::mapping_start(
                None,
                None,
                true,
                if is_flow {
                    MappingStyle::Flow
                } else {
                    MappingStyle::Block
                },
            ),
            false => Event::sequence_start(
                None,
                None,
                true,
                if is_flow {
                    SequenceStyle::Flow
                } else {
                    SequenceStyle::Block
                },
            ),
        });
        parts.iter().try_for_each(|part| self.add_events(part, events))?;
        events.push(if is_map(value) {
            Event::mapping_end()
        } else {
            Event::sequence_end()
        });
        Ok(())
    }

    fn scalar_event(&self, value: &Value) -> Result<Event> {
        let text = spelling::text(value)?;
        let (tag, text) = match value.kind() {
            ValueKind::None => ("null", "null".to_owned()),
            ValueKind::Bool => ("bool", text.to_lowercase()),
            ValueKind::Number if value.is_integer() => ("int", text),
            ValueKind::Number if text.contains('.') => ("float", text),
            ValueKind::Number => (
                "float",
                text.replace('e', ".0e").replace("inf", ".inf").replace("nan", ".nan"),
            ),
            _ if is_marked_date(value) => ("timestamp", text),
            _ => ("str", text),
        };
        let looks_typed = resolve_scalar(&text).is_some() || is_date(&text) || ["<<", "="].contains(&text.as_str());
        let (is_text, tag) = (tag == "str", format!("tag:yaml.org,2002:{tag}"));
        Ok(Event::scalar(
            None,
            Some(&tag),
            &text,
            !is_text || !looks_typed,
            is_text,
            self.scalars,
        ))
    }
}
