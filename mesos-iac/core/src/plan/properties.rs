//! Lists the declared properties of any resource, from its serialized form.

use crate::kinds::{Directory, Edit};
use crate::model::{Catalog, Content, Diff, Entry, Kind as _, Shown};
use crate::words::{ResourceId, SECRET_FIELD, Secret};
use serde::Deserialize as _;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// Fields that only group properties. Their names would add nothing.
const GROUPS: [&str; 6] = ["attributes", "file", "invocation", "options", "private", "tool"];

/// Fields that may repeat the key of their resource.
const KEYS: [&str; 7] = ["name", "path", "key", "device", "package", "table", "pattern"];

/// Fields whose value `false` is a requirement, and not an unused option.
const STATES: [&str; 5] = ["enabled", "loaded", "login", "running", "value"];

/// The properties of a declaration that have a value, by name. A secret is shown as its source.
#[derive(Debug, Default)]
pub(crate) struct Properties(BTreeMap<String, Shown>);

impl Properties {
    /// Reads a serialized resource, which has the form `{kind: {fields}}`.
    pub(crate) fn of(id: &ResourceId, resource: &Value) -> Self {
        let mut properties = Self::default();
        for fields in resource.as_object().into_iter().flat_map(serde_json::Map::values) {
            properties.insert("", fields);
        }
        let is_key = |name: &str, value: &Shown| {
            KEYS.contains(&name) && matches!(value, Shown::Value(text) if id.key.contains(text.as_str()))
        };
        // `provides` affects only the order.
        (properties.0).retain(|name, value| !is_key(name, value) && !name.starts_with("provides"));
        if id.kind.as_str() == Edit::KIND {
            // The target repeats the key.
            properties.0.remove("target");
        } else if id.kind.as_str() == Directory::KIND && resource[Directory::KIND]["exclusive"].is_object() {
            properties.0.insert("exclusive".to_owned(), true.into());
        }
        properties
    }

    /// Returns whether a property has this value.
    pub(crate) fn has(&self, name: &str, value: impl Into<Shown>) -> bool {
        self.0.get(name) == Some(&value.into())
    }

    /// Adds a value. Each field of an object becomes a property of its own.
    pub(crate) fn insert(&mut self, name: &str, value: &Value) {
        let inner = |field: &str| [name, field].join(if name.is_empty() { "" } else { "." });
        let shown = match (single_value(value), value) {
            (Some(shown), _) => shown,
            (None, Value::Object(fields)) => {
                for (field, value) in fields {
                    let is_group =
                        GROUPS.contains(&field.as_str()) && value.is_object() && single_value(value).is_none();
                    self.insert(&if is_group { name.to_owned() } else { inner(field) }, value);
                }
                return;
            }
            (None, Value::Array(items)) => match items.iter().map(list_item).collect::<Option<Vec<_>>>() {
                Some(words) => Shown::Value(format!("[{}]", words.join(", "))),
                None => {
                    for (index, item) in items.iter().enumerate() {
                        self.insert(&inner(&(index + 1).to_string()), item);
                    }
                    return;
                }
            },
            (None, _) => return,
        };
        self.0.insert(name.to_owned(), shown);
    }

    /// Adds the properties that differ from `old` to a diff, unless the diff already shows them. Without `old`, the
    /// resource is new, and options that are switched off are omitted.
    pub(crate) fn add_changes(&self, old: Option<&Self>, diff: &mut Diff) {
        let known = diff.changes.len();
        let names: BTreeSet<&String> = old.iter().flat_map(|old| old.0.keys()).chain(self.0.keys()).collect();
        for name in names {
            let (from, to) = (old.and_then(|old| old.0.get(name)), self.0.get(name));
            let is_default = |to: &Shown| {
                let unused = Shown::from(name.rsplit('.').next() == Some("present"));
                // The managed entries of a directory are resources of their own.
                name == "exclusive.owned"
                    || !STATES.contains(&name.as_str()) && (*to == unused || *to == Shown::from("[]"))
            };
            if to.is_none() && self.has("present", false) {
                continue;
            }
            let is_shown = diff.changes[..known].iter().any(|change| {
                // A kind that generates a file shows its properties in the text of that file.
                change.property == name.replace('_', " ")
                    || change.property == *name
                    || change.property == "exists" && name == "present"
                    || matches!((&change.to, to), (Shown::Text(text), Some(Shown::Text(part))) if text.contains(part))
            });
            if from != to && !is_shown && (old.is_some() || !to.is_some_and(is_default)) {
                let from = match (from, to) {
                    // A diff of lines would claim that the text is replaced.
                    (Some(text @ Shown::Text(_)), None) => Some(Shown::Value(text.to_string())),
                    _ => from.cloned(),
                };
                diff.push(name, from, to.cloned().unwrap_or_else(|| "not declared".into()));
            }
        }
    }
}

/// Completes the diff of a resource that does not exist yet with all its declared properties.
pub(crate) fn add_properties_of_new(catalog: &Catalog, entry: &Entry, diff: &mut Diff) {
    let is_new = diff.changes.iter().all(|change| change.from == Shown::Absent);
    // The diff of an edit has the new lines. A resource with several conditional declarations has no single list.
    if is_new
        && entry.id.kind.as_str() != Edit::KIND
        && let [(_, resource)] = catalog.variants(entry)[..]
        && let Ok(resource) = serde_json::to_value(resource)
    {
        Properties::of(&entry.id, &resource).add_changes(None, diff);
    }
}

/// Returns the content that a serialized secret or [`Content`] stands for.
pub(crate) fn as_content(value: &Value) -> Option<Content> {
    match value {
        Value::Object(fields) if fields.contains_key(SECRET_FIELD) => Some(Content::secret(
            Secret::<String>::deserialize(value).ok()?.source().clone(),
        )),
        Value::Array(items) if items.first().is_some_and(Value::is_object) => Content::deserialize(value).ok(),
        _ => None,
    }
}

fn single_value(value: &Value) -> Option<Shown> {
    let text = |text: &str| match Shown::content(text.as_bytes()) {
        Shown::Text(text) => Shown::from(text),
        digest => digest,
    };
    Some(match value {
        Value::Bool(flag) => (*flag).into(),
        Value::Number(number) => number.to_string().into(),
        Value::String(word) => text(word),
        Value::Object(fields) if fields.len() == 2 && fields.contains_key("nanos") => {
            format!("{:?}", std::time::Duration::deserialize(value).ok()?).into()
        }
        _ => {
            let content = as_content(value)?;
            match content.redacted() {
                Some(masked) => text(&masked),
                None => content
                    .plain_bytes()
                    .map_or(Shown::Secret, |bytes| Shown::content(&bytes)),
            }
        }
    })
}

/// Formats an item of a list that fits on one line.
fn list_item(value: &Value) -> Option<String> {
    match single_value(value)? {
        Shown::Value(word) if word.is_empty() || word.contains([',', '"', ' ']) => Some(format!("{word:?}")),
        Shown::Value(word) => Some(word),
        _ => None,
    }
}
