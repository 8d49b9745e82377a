//! Prints serialized values as lines. Two different values of one type give different lines.
//!
//! Only built-in kinds lose fields; see `omissions`. Whatever cannot be shown as text gets a digest.

use super::join_texts;
use super::omissions::omit_defaults;
use crate::model::registry::is_built_in;
use crate::model::{Entry, Resource, Sha256Digest};
use crate::plan::as_content;
use crate::words::{ResourceId, SECRET_FIELD, Secret, SecretSource, visible};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::Deserialize as _;
use serde_json::Value;
use std::collections::BTreeMap;

/// A longer list has a line for each item.
const MAX_LIST_BYTES: usize = 100;

/// Describes bytes that are no text.
pub(crate) fn describe_bytes(bytes: &[u8]) -> String {
    format!(
        "{} bytes, sha256 {:.16}",
        bytes.len(),
        Sha256Digest::of(bytes).to_string()
    )
}

/// Returns the lines of the properties of a resource, and those of its content. `tagged` is `{kind: {fields}}`.
pub(super) fn format_resource(id: &ResourceId, mut tagged: Value) -> [Vec<String>; 2] {
    let mut printer = Printer {
        is_built_in: is_built_in(id),
        lines: Vec::new(),
    };
    if printer.is_built_in {
        tagged = omit_defaults::<Box<dyn Resource>>(&tagged);
    }

    let (mut fields, mut content) = (
        tagged.get_mut(id.kind.as_str()).map(Value::take).unwrap_or_default(),
        None,
    );
    if let Some(fields) = fields.as_object_mut().filter(|_| printer.is_built_in) {
        fields.retain(|name, value| !matches!(name.as_str(), "name" | "path") || value.as_str() != Some(&id.key));
        content = fields
            .get("content")
            .and_then(|it| text_of_content(it).or_else(|| it.as_array()?.is_empty().then(String::new)));
        fields.retain(|name, _| name != "content" || content.is_none());
    }
    printer.write("", &fields);
    [printer.lines, content.as_deref().map(format_text).unwrap_or_default()]
}

/// Like [`format_resource`], for a declaration. `diff` joins the texts of declarations too.
pub(super) fn format_declaration(id: &ResourceId, mut tagged: Value) -> [Vec<String>; 2] {
    if is_built_in(id) {
        join_texts(&mut tagged);
    }
    format_resource(id, tagged)
}

/// Returns the lines of any value. `is_built_in` is set if mesos-iac defines its type.
pub(super) fn format_value(value: &Value, is_built_in: bool) -> Vec<String> {
    let mut printer = Printer {
        is_built_in,
        lines: Vec::new(),
    };
    printer.write("", value);
    printer.lines
}

struct Printer {
    is_built_in: bool,
    lines: Vec<String>,
}

impl Printer {
    fn write(&mut self, path: &str, value: &Value) {
        let bytes = || BASE64.decode(value.as_str()?).ok().filter(|_| self.is_built_in);
        if let Some((parent, bytes)) = path
            .strip_suffix(".file.base64")
            .and_then(|parent| Some((parent, bytes()?)))
        {
            let text = str::from_utf8(&bytes).map_or_else(|_| format!("«{}»", describe_bytes(&bytes)), escape);
            return self.write_text(&format!("{parent}.file.content"), &text);
        }
        if let Some(text) = value.as_str().map(escape).or_else(|| self.text_of(value)) {
            return self.write_text(path, &text);
        }
        if let Some(words) = crate::kinds::without_launcher(value) {
            return self.write(path, &words);
        }
        if self.is_built_in
            && value.get("nanos").is_some()
            && let Ok(duration) = std::time::Duration::deserialize(value)
        {
            return self.lines.push(format!("{path} {duration:?}"));
        }
        if let Some(entry) = as_plain_entry(value).filter(|_| self.is_built_in) {
            let lines = format_resource(&entry.id, value["resource"].clone()).concat();
            self.lines.push(format!("{path} {}", entry.id));
            return self.lines.extend(lines.iter().map(|line| format!("{path}: {line}")));
        }

        match value {
            Value::Object(fields) if !fields.is_empty() || path.is_empty() => {
                let dot = if path.is_empty() { "" } else { "." };
                for (name, field) in BTreeMap::from_iter(fields) {
                    self.write(&format!("{path}{dot}{}", format_key(name)), field);
                }
            }
            Value::Array(items) if !fits_on_line(value) && !items.iter().all(Value::is_number) => {
                for (index, item) in items.iter().enumerate() {
                    // Without its index, an item stays the same if another is inserted before it.
                    match fits_on_line(item) || item.as_str().is_some_and(|text| !text.contains('\n')) {
                        true => self.lines.push(format!("{path}[] {}", format_inline(item))),
                        false => self.write(&format!("{path}[{index}]"), item),
                    }
                }
            }
            _ => self.lines.push(format!("{path} {}", format_inline(value))),
        }
    }

    fn text_of(&self, value: &Value) -> Option<String> {
        // In free data, `[{"text": "a"}]` must differ from `"a"`.
        let content = text_of_content(value).filter(|text| self.is_built_in || text.contains(['\n', '«']));
        content.or_else(|| format_secret(value))
    }

    fn write_text(&mut self, path: &str, text: &str) {
        if text.contains('\n') {
            self.lines.push(path.to_owned());
            return self.lines.extend(format_text(text));
        }

        let is_other_type = text.starts_with(['"', '[', '{']) || serde_json::from_str::<Value>(text).is_ok();
        let quote = if is_other_type || text.is_empty() || text.trim() != text {
            "\""
        } else {
            ""
        };
        self.lines.push(format!("{path} {quote}{text}{quote}"));
    }
}

/// Returns the entry of a step or a check of a rolling update, if it has no links.
fn as_plain_entry(value: &Value) -> Option<Entry> {
    value.get("refresh_on")?;
    let entry = Entry::deserialize(value).ok()?;
    (entry.after.is_empty() && entry.refresh_on.is_empty() && entry.retry.is_none()).then_some(entry)
}

fn fits_on_line(value: &Value) -> bool {
    let text = format_inline(value);
    text.len() <= MAX_LIST_BYTES && !text.contains("\\n")
}

/// Formats a value on one line, much like JSON.
pub(crate) fn format_inline(value: &Value) -> String {
    format_secret(value).unwrap_or_else(|| match value {
        Value::Array(items) => format!("[{}]", items.iter().map(format_inline).collect::<Vec<_>>().join(", ")),
        Value::Object(fields) => {
            let sorted = BTreeMap::from_iter(fields).into_iter();
            let fields: Vec<_> = sorted
                .map(|(name, it)| format!("{}: {}", format_key(name), format_inline(it)))
                .collect();
            format!("{{{}}}", fields.join(", "))
        }
        _ => visible(&value.to_string()),
    })
}

fn format_key(name: &str) -> String {
    match !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte))
    {
        true => name.to_owned(),
        false => format_inline(&name.into()),
    }
}

/// Escapes control characters, and text that would look like an escape or a secret. Keeps line feeds and tabs.
fn escape(text: &str) -> String {
    let text = text.replace("\\u{", "\\u{5c}u{").replace('«', "\\u{ab}");
    text.split('\n').map(visible).collect::<Vec<_>>().join("\n")
}

fn format_text(text: &str) -> Vec<String> {
    let quote = |line: &str| {
        if line.is_empty() {
            "|".to_owned()
        } else {
            format!("| {line}")
        }
    };
    let mut lines: Vec<String> = text.split_terminator('\n').map(quote).collect();

    if text.is_empty() {
        lines.push("\\ empty".to_owned());
    } else if !text.ends_with('\n') {
        lines.push("\\ no newline at the end".to_owned());
    }
    lines
}

/// Returns the escaped text of content. Secrets and binary parts are between `«` and `»`.
pub(crate) fn text_of_content(value: &Value) -> Option<String> {
    let segments = value.as_array().filter(|_| as_content(value).is_some())?;

    let (mut text, mut follows_text) = (String::new(), false);
    for segment in segments {
        let (kind, inner) = segment.as_object()?.iter().next()?;
        let part = match kind.as_str() {
            "text" if follows_text => format!("«»{}", escape(inner.as_str()?)),
            "text" => escape(inner.as_str()?),
            "base64" => format!("«{}»", describe_bytes(&BASE64.decode(inner.as_str()?).ok()?)),
            "secret" => format_secret(inner)?,
            "formed" => {
                let forms = format_inline(inner.get("mesos_iac.secret_forms")?);
                format!("{} as {forms}»", format_secret(&inner["secret"])?.strip_suffix('»')?)
            }
            _ => {
                let shown = as_content(&[segment.clone()].into())?.to_string();
                let lines: Vec<_> = shown.split('\n').map(visible).collect();
                format!("«{kind} #{}»\n{}", short_digest(inner), lines.join("\n"))
            }
        };
        text += &part;
        follows_text = kind == "text";
    }
    Some(text)
}

fn format_secret(value: &Value) -> Option<String> {
    let serialized = value.get(SECRET_FIELD)?;
    let secret = Secret::<String>::deserialize(value).ok()?;
    let text = visible(&secret.source().to_string());

    Some(
        match text
            .parse::<SecretSource>()
            .is_ok_and(|parsed| parsed == *secret.source())
        {
            true => format!("«{text}»"),
            false => format!("«{text} #{}»", short_digest(serialized)),
        },
    )
}

fn short_digest(value: &Value) -> String {
    format!("{:.8}", Sha256Digest::of(format_inline(value).as_bytes()).to_string())
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn similar_values_give_different_lines() {
        let secret = Secret::<String>::from_env("A");
        let long = "x".repeat(MAX_LIST_BYTES);
        let values = json!([
            null, "null", "", "\"\"", " ", 1, "1", "\"1\"", true, "true", [], "[]", {}, "{}", [[]], [""], [1], ["1"],
            "a", "a\n", "a\r\n", "a\\u{d}\n", "a\nb", "a\nb\n", ["a", "b"], ["a, b"], ["a\", \"b"], [{ "text": "a" }],
            { "a": null }, { "a": { "b": 1 } }, { "a.b": 1 }, [long, "a"], ["a", long], [[long], "a"], secret, "«env:A»",
            [{ "base64": "/w==" }], [{ "base64": "/g==" }], [{ "text": "x\n" }, { "text": "y" }], [{ "text": "x\ny" }],
        ]);

        let mut seen = BTreeMap::new();
        for value in values.as_array().unwrap() {
            assert_eq!(
                seen.insert(format_value(&json!({ "field": value }), false), value),
                None,
                "{value}"
            );
        }
    }
}
