//! Changes one key of a JSON or YAML document, and keeps all other text, including comments.
//!
//! The YAML parser locates the keys of both formats. The changed text is parsed again and compared with the intended
//! data, so a construct that this module misjudges causes an error instead of a wrong file.

use crate::model::SecretForm;
use libyaml_safer::{EventData, MappingStyle, SequenceStyle};
use mesos_iac_jinja::yaml::Events;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::ops::Range;

type Result<T> = std::result::Result<T, String>;

/// The deepest nesting that the JSON parser accepts.
pub(super) const MAX_DEPTH: usize = 128;

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Format {
    Json,
    Yaml,
}

struct Node {
    range: Range<usize>,
    /// The text of a scalar.
    text: String,
    /// The keys and values of a map.
    entries: Option<Vec<(Self, Self)>>,
    /// The items of a list.
    items: Vec<Self>,
    is_flow: bool,
}

/// The place of a new key in a map of YAML's block style.
#[derive(Clone, Copy)]
enum Place {
    Last,
    /// A key after a block scalar can change the line breaks at the end of that scalar.
    BeforeLast,
}

/// Returns the next value, or `None` at the end of a collection or of the text.
fn read_node(parser: &mut Events<'_>, text: &str) -> Result<Option<Node>> {
    let position = |index: u64| usize::try_from(index).unwrap_or(usize::MAX).min(text.len());
    loop {
        let event = parser.read().map_err(|error| error.to_string())?;
        let (start, end) = (position(event.start_mark.index), position(event.end_mark.index));
        let (is_map, is_flow) = match event.data {
            EventData::MappingStart { style, .. } => (true, style == MappingStyle::Flow),
            EventData::SequenceStart { style, .. } => (false, style == SequenceStyle::Flow),
            EventData::MappingEnd | EventData::SequenceEnd | EventData::StreamEnd => return Ok(None),
            EventData::StreamStart { .. } | EventData::DocumentStart { .. } | EventData::DocumentEnd { .. } => continue,
            data => {
                // A block scalar includes its final line breaks.
                let range = start..start + text.get(start..end).unwrap_or_default().trim_end().len();
                let text = if let EventData::Scalar { value, .. } = data {
                    value
                } else {
                    String::new()
                };
                return Ok(Some(Node {
                    range,
                    text,
                    entries: None,
                    items: Vec::new(),
                    is_flow: false,
                }));
            }
        };
        let children = std::iter::from_fn(|| read_node(parser, text).transpose()).collect::<Result<Vec<_>>>()?;
        let last = children.last().map_or(end, |last| last.range.end);
        let end = if is_flow {
            find_closing_bracket(text, last)
        } else {
            last
        };
        let mut children = children.into_iter();
        let entries = is_map.then(|| std::iter::from_fn(|| children.next().zip(children.next())).collect());
        return Ok(Some(Node {
            range: start..end,
            text: String::new(),
            entries,
            items: children.collect(),
            is_flow,
        }));
    }
}

/// Returns the position after the first closing bracket that is in no comment.
fn find_closing_bracket(text: &str, start: usize) -> usize {
    let mut is_comment = false;
    let offset = text[start..].find(|c| {
        is_comment = c == '#' || is_comment && c != '\n';
        !is_comment && matches!(c, ']' | '}')
    });
    offset.map_or(text.len(), |offset| start + offset + 1)
}

fn line_start(text: &str, position: usize) -> usize {
    text[..position].rfind('\n').map_or(0, |index| index + 1)
}

fn line_end(text: &str, position: usize) -> usize {
    text[position..]
        .find('\n')
        .map_or(text.len(), |offset| position + offset)
}

fn indentation(text: &str, position: usize) -> &str {
    let line = &text[line_start(text, position)..position];
    &line[..line.len() - line.trim_start().len()]
}

/// Returns the indentation of a key in YAML's block style, where the dash of a list counts as a space.
fn block_indentation(text: &str, position: usize) -> String {
    let line = &text[line_start(text, position)..position];
    " ".repeat(line.len() - line.trim_start_matches([' ', '-']).len())
}

fn nest(keys: &[String], value: &Json) -> Json {
    keys.iter()
        .rev()
        .fold(value.clone(), |inner, key| json!({ key: inner }))
}

/// Returns JSON in a form that the YAML parser accepts, with every value at its position.
fn mask_json(text: &str) -> String {
    let mask = |byte: u8| match byte {
        b'\t' | b'\r' | b'\n' => ' ',
        0x7f.. => '_',
        _ => char::from(byte),
    };
    // The parser rejects the escapes of surrogates.
    text.replace("\\u", "__").bytes().map(mask).collect()
}

/// Writes a value in YAML's flow style. Text has quotes unless YAML 1.1 and 1.2 both read it as text.
pub(super) fn yaml_inline(value: &Json) -> String {
    let is_plain = |text: &str| {
        text.starts_with(|c: char| c.is_ascii_alphabetic() || c == '/')
            && text.chars().all(|c| c.is_ascii_alphanumeric() || "_-./".contains(c))
            && mesos_iac_jinja::yaml::resolve_scalar(text).is_none()
            && !["y", "n"].contains(&text.to_lowercase().as_str())
    };
    match value {
        Json::String(text) if is_plain(text) => text.clone(),
        Json::String(text) => format!("\"{}\"", SecretForm::Yaml.escaped(text)),
        // YAML 1.1 reads an exponent only after a dot, and with a sign.
        Json::Number(number) => match number.to_string().split_once('e') {
            Some((digits, exponent)) => {
                let fraction = if digits.contains('.') { "" } else { ".0" };
                let sign = if exponent.starts_with(['+', '-']) { "" } else { "+" };
                format!("{digits}{fraction}e{sign}{exponent}")
            }
            None => number.to_string(),
        },
        Json::Array(items) => format!("[{}]", items.iter().map(yaml_inline).collect::<Vec<_>>().join(", ")),
        Json::Object(map) => {
            let entries = map
                .iter()
                .map(|(key, item)| format!("{}: {}", yaml_inline(&json!(key)), yaml_inline(item)));
            format!("{{{}}}", entries.collect::<Vec<_>>().join(", "))
        }
        _ => value.to_string(),
    }
}

/// Writes the text that follows a key in YAML's block style, starting with the colon.
fn yaml_after_key(value: &Json, indent: &str) -> String {
    match value.as_object().filter(|map| !map.is_empty()) {
        Some(map) => map.iter().fold(":".to_owned(), |text, (key, item)| {
            format!(
                "{text}\n{indent}  {}{}",
                yaml_inline(&json!(key)),
                yaml_after_key(item, &format!("{indent}  "))
            )
        }),
        None => format!(": {}", yaml_inline(value)),
    }
}

impl Format {
    /// Parses a document. An empty one is an empty map.
    fn parse(self, text: &str) -> Result<Json> {
        let data = match self {
            Self::Json if text.trim().is_empty() => Json::Null,
            Self::Json => serde_json::from_str(text).map_err(|error| format!("invalid JSON: {error}"))?,
            Self::Yaml => super::yaml_data::parse(text)?,
        };
        Ok(if data.is_null() { json!({}) } else { data })
    }

    /// Writes a value inside of brackets, with JSON on several lines if `indent` is given.
    fn inline(self, value: &Json, indent: Option<&str>) -> String {
        match (self, indent) {
            (Self::Yaml, _) => yaml_inline(value),
            (Self::Json, Some(indent)) => format!("{value:#}").replace('\n', &format!("\n{indent}")),
            (Self::Json, None) => value.to_string(),
        }
    }

    /// Returns the text with `value` at `keys`, or without that key if `value` is `None`. Returns `None` if the text
    /// needs no change.
    pub(crate) fn change(self, text: &str, keys: &[String], value: Option<&Json>) -> Result<Option<String>> {
        let old = self.parse(text)?;
        let mut intended = old.clone();
        change_data(&mut intended, keys, value)?;
        if intended == old {
            return Ok(None);
        }
        self.rewrite(text, &intended, keys, value).map(Some)
    }

    /// Returns the text with `value` at `keys`, which may contain the positions of existing items in lists.
    #[cfg(feature = "controller")]
    pub(crate) fn set_through_lists(self, text: &str, keys: &[String], value: &Json) -> Result<String> {
        let mut intended = self.parse(text)?;
        let (mut pointer, mut rest) = (String::new(), keys);
        while let [key, tail @ ..] = rest {
            let longer = format!("{pointer}/{}", key.replace('~', "~0").replace('/', "~1"));
            if intended.pointer(&longer).is_none() {
                break;
            }
            (pointer, rest) = (longer, tail);
        }
        change_data(
            intended.pointer_mut(&pointer).ok_or("missing parent")?,
            rest,
            Some(value),
        )?;
        self.rewrite(text, &intended, keys, Some(value))
    }

    /// Changes the text at `keys`, and checks that the result has the `intended` data.
    fn rewrite(self, text: &str, intended: &Json, keys: &[String], value: Option<&Json>) -> Result<String> {
        let readable = match self {
            Self::Json => mask_json(text),
            Self::Yaml => text.to_owned(),
        };
        let root = read_node(&mut Events::new(&readable, MAX_DEPTH), text)?;
        let edit = |place| match &root {
            Some(root) if root.entries.is_some() || !root.items.is_empty() => {
                self.find_edit(text, root, keys, value, place)
            }
            _ if self == Self::Json => (0..text.len(), format!("{intended:#}\n")),
            _ => {
                let lines = yaml_after_key(intended, "").replace("\n  ", "\n");
                (
                    text.len()..text.len(),
                    format!(
                        "{}\n",
                        &lines[if text.is_empty() || text.ends_with('\n') { 2 } else { 1 }..]
                    ),
                )
            }
        };
        [Place::Last, Place::BeforeLast]
            .into_iter()
            .map(edit)
            .map(|(range, new)| [&text[..range.start], &new, &text[range.end..]].concat())
            .find(|changed| self.parse(changed).is_ok_and(|data| data == *intended))
            .ok_or_else(|| {
                "the change would affect other data, for example through an alias or a duplicate key; use `file` or \
                 `replacement`"
                    .to_owned()
            })
    }

    /// Returns a range of the text and its replacement.
    fn find_edit(
        self,
        text: &str,
        map: &Node,
        keys: &[String],
        value: Option<&Json>,
        place: Place,
    ) -> (Range<usize>, String) {
        if let Some(item) = keys[0].parse().ok().and_then(|index: usize| map.items.get(index)) {
            return match keys.len() {
                1 => (item.range.clone(), self.inline(value.unwrap_or(&Json::Null), None)),
                _ => self.find_edit(text, item, &keys[1..], value, place),
            };
        }
        let entries = map.entries.as_deref().unwrap_or_default();
        let is_key = |key: &Node| match self {
            Self::Json => serde_json::from_str::<String>(&text[key.range.clone()]).is_ok_and(|name| name == keys[0]),
            Self::Yaml => key.text == keys[0],
        };
        let Some(index) = entries.iter().rposition(|(key, _)| is_key(key)) else {
            return value.map_or((0..0, String::new()), |value| {
                self.insertion(text, map, &keys[0], &nest(&keys[1..], value), place)
            });
        };
        let (key, old) = &entries[index];
        let is_emptied = value.is_none()
            && keys.len() == 2
            && !old.is_flow
            && old.entries.as_ref().is_some_and(|entries| entries.len() == 1);
        let new = match value {
            _ if is_emptied => json!({}),
            _ if keys.len() > 1 && (old.entries.is_some() || !old.items.is_empty()) => {
                return self.find_edit(text, old, &keys[1..], value, place);
            }
            Some(value) => nest(&keys[1..], value),
            None => return (removal(text, map, index), String::new()),
        };
        let indent = indentation(text, key.range.start);
        match map.is_flow {
            true => (
                old.range.clone(),
                self.inline(&new, text[map.range.clone()].contains('\n').then_some(indent)),
            ),
            false => (
                key.range.end..old.range.end,
                yaml_after_key(&new, &block_indentation(text, key.range.start)),
            ),
        }
    }

    fn insertion(self, text: &str, map: &Node, key: &str, value: &Json, place: Place) -> (Range<usize>, String) {
        let Some((last_key, last)) = map.entries.as_ref().and_then(|entries| entries.last()) else {
            // A tag or an anchor before the bracket stays.
            let start = map.range.start + text[map.range.clone()].find('{').unwrap_or(0);
            return (
                start..map.range.end,
                self.inline(&json!({ key: value }), Some(indentation(text, map.range.start))),
            );
        };
        let (key, indent) = (self.inline(&json!(key), None), indentation(text, last_key.range.start));
        let starts_line = line_start(text, last_key.range.start) + indent.len() == last_key.range.start;
        let (position, new) = match map.is_flow {
            true if starts_line => (
                last.range.end,
                format!(",\n{indent}{key}: {}", self.inline(value, Some(indent))),
            ),
            true => (last.range.end, format!(", {key}: {}", self.inline(value, None))),
            false => {
                let indent = block_indentation(text, last_key.range.start);
                let entry = format!("{key}{}", yaml_after_key(value, &indent));
                match place {
                    Place::Last => (line_end(text, last.range.end), format!("\n{indent}{entry}")),
                    Place::BeforeLast => (last_key.range.start, format!("{entry}\n{indent}")),
                }
            }
        };
        (position..position, new)
    }
}

fn removal(text: &str, map: &Node, index: usize) -> Range<usize> {
    let entries = map.entries.as_deref().unwrap_or_default();
    let (key, value) = &entries[index];
    match (index.checked_sub(1), entries.get(index + 1)) {
        _ if !map.is_flow => line_start(text, key.range.start)..(line_end(text, value.range.end) + 1).min(text.len()),
        (Some(previous), _) => entries[previous].1.range.end..value.range.end,
        (None, Some((next, _))) => key.range.start..next.range.start,
        (None, None) => map.range.start + 1..map.range.end - 1,
    }
}

fn change_data(mut data: &mut Json, keys: &[String], value: Option<&Json>) -> Result<()> {
    for (index, key) in keys.iter().enumerate() {
        if value.is_none() && data.get(key).is_none() {
            return Ok(());
        }
        if data.is_null() {
            *data = json!({});
        }
        let map = data
            .as_object_mut()
            .ok_or_else(|| format!("cannot set the key {key:?}: its parent is no map"))?;
        if value.is_none() && index + 1 == keys.len() {
            map.remove(key);
            return Ok(());
        }
        data = map.entry(key).or_insert(Json::Null);
    }
    *data = value.cloned().unwrap_or_default();
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn change(format: Format, text: &str, key: &str, value: Option<Json>) -> Result<String> {
        let keys: Vec<String> = key.split('.').map(ToOwned::to_owned).collect();
        Ok(format
            .change(text, &keys, value.as_ref())?
            .unwrap_or_else(|| text.to_owned()))
    }

    #[test]
    fn yaml_keeps_comments_and_order() {
        let text = "# é\nz: 1 # one\na:\n  b: |\n    text\n\n  l:\n  - 1\nempty:\nflow: {x: 1}\n";
        for (key, value, old, new) in [
            ("z", Some(json!("no")), "z: 1 #", "z: \"no\" #"),
            ("a.b", Some(json!(2)), "b: |\n    text\n", "b: 2\n"),
            ("a.c.d", Some(json!(["x"])), "- 1\n", "- 1\n  c:\n    d: [x]\n"),
            ("empty.e", Some(json!(true)), "empty:\n", "empty:\n  e: true\n"),
            ("flow.w", Some(json!(2)), "{x: 1}", "{x: 1, w: 2}"),
            ("a.l", None, "  l:\n  - 1\n", ""),
            ("z.missing", None, "z", "z"),
        ] {
            assert_eq!(
                change(Format::Yaml, text, key, value),
                Ok(text.replace(old, new)),
                "{key}"
            );
        }
        assert_eq!(
            change(Format::Yaml, "---\n# only\n", "a.b", Some(json!(1))).unwrap(),
            "---\n# only\na:\n  b: 1\n"
        );
    }

    #[test]
    fn json_keeps_indentation_and_order() {
        let text = "{\n\t\"z\": \"\\ud83d\\ude00\",\n\t\"a\": {}\n}\n";
        let added = change(Format::Json, text, "b", Some(json!(1))).unwrap();
        assert_eq!(added, text.replace("{}", "{},\n\t\"b\": 1"));
        assert_eq!(change(Format::Json, &added, "b", None).unwrap(), text);
    }

    #[test]
    fn change_through_an_alias_is_rejected() {
        let error = change(Format::Yaml, "a: &x {k: 1}\nb: *x\n", "a.k", Some(json!(2))).unwrap_err();
        assert!(error.contains("alias"), "{error}");
    }

    #[test]
    fn unusual_yaml_gets_the_declared_value() {
        for (text, key, value, expected) in [
            ("a: !secret x\n", "a", json!("x"), "a: x\n"),
            ("a: !set [1]\n", "a", json!([1]), "a: [1]\n"),
            ("a: !!str 1\n", "a", json!("1"), "a: !!str 1\n"),
            ("a: !!float 1\n", "a", json!(1), "a: 1\n"),
            ("a: !t\n  b: !u 1\n", "a.c", json!(2), "a: !t\n  b: !u 1\n  c: 2\n"),
            ("a: !t {}\n", "a.c", json!(2), "a: !t {c: 2}\n"),
            ("a: .inf\n", "a", Json::Null, "a: null\n"),
            ("on:\n  a: 1\n", "on.a", json!(2), "on:\n  a: 2\n"),
            (
                "",
                "a",
                json!([1e-7, 1e21, 1.5e300]),
                "a: [1.0e-7, 1.0e+21, 1.5e+300]\n",
            ),
            (
                "a: &x {k: 1}\nb:\n  <<: *x\n",
                "b.k",
                json!(2),
                "a: &x {k: 1}\nb:\n  <<: *x\n  k: 2\n",
            ),
        ] {
            assert_eq!(change(Format::Yaml, text, key, Some(value)).as_deref(), Ok(expected));
        }
        assert_eq!(change(Format::Yaml, "no: 1\na: 1\n", "no", None).unwrap(), "a: 1\n");
        let error = change(Format::Yaml, "a: !include\n", "a.b", Some(json!(1))).unwrap_err();
        assert!(error.contains("no map"), "{error}");
    }

    #[test]
    fn json_may_break_the_line_after_a_key() {
        assert_eq!(
            change(Format::Json, "{\"a\"\n:1}", "a", Some(json!(2))).unwrap(),
            "{\"a\"\n:2}"
        );
    }

    proptest! {
        #[test]
        fn any_text_stays_text(steps in prop::collection::vec(("[ab]\\.[ab]|[a-c1-2 :#é]{3}", prop::option::of(r"(\PC|[\x00-\xa0\u{2028}\u{feff}\u{ffff}])*")), 1..6)) {
            for format in [Format::Json, Format::Yaml] {
                let mut text = String::new();
                for (key, value) in &steps {
                    text = change(format, &text, key, value.clone().map(Json::from)).unwrap();
                    let data = format.parse(&text).unwrap();
                    prop_assert_eq!(key.split('.').fold(&data, |data, key| &data[key]).as_str(), value.as_deref());
                }
            }
        }
    }
}
