//! Lists the declared properties of any resource, from its serialized form.

use crate::collect::CollectTree as _;
use crate::kinds::presentation::{option_name, reshape, shows_new_object};
use crate::kinds::{Command, Directory, Edit};
use crate::model::{Catalog, Content, Diff, Entry, Kind as _, Shown};
use crate::words::{ResourceId, SECRET_FIELD, Secret};
use serde::Deserialize as _;
use serde_json::{Map, Value};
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
        for fields in resource.as_object().into_iter().flat_map(Map::values) {
            match fields {
                Value::Object(fields) if id.kind.as_str() == Command::KIND => properties.insert_command(fields),
                Value::Object(fields) => {
                    properties.insert_resource(reshape(id.kind.as_str(), fields).as_ref().unwrap_or(fields));
                }
                other => properties.insert("", other),
            }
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
        let named = properties.0.into_iter();
        Self(
            named
                .filter_map(|(field, value)| Some((option_name(id.kind.as_str(), &field)?, value)))
                .collect_tree(),
        )
    }

    /// Returns whether a property has this value.
    pub(crate) fn has(&self, name: &str, value: impl Into<Shown>) -> bool {
        self.0.get(name) == Some(&value.into())
    }

    /// Adds a value. Each field of an object becomes a property of its own.
    pub(crate) fn insert(&mut self, name: &str, value: &Value) {
        if let Some(words) = crate::kinds::without_launcher(value) {
            return self.insert(name, &words);
        }
        let shown = match (single_value(value), value) {
            (Some(shown), _) => shown,
            (None, Value::Object(fields)) => {
                let is_invocation = fields.get("command").is_some_and(Value::is_array);
                for (field, value) in fields {
                    let is_timeout = is_invocation && field == "time_out";
                    self.insert_field(name, if is_timeout { "timeout" } else { field }, value);
                }
                return;
            }
            (None, Value::Array(items)) => match items.iter().map(list_item).collect::<Option<Vec<_>>>() {
                Some(words) => Shown::Value(format!("[{}]", words.join(", "))),
                None => {
                    for (index, item) in items.iter().enumerate() {
                        self.insert_field(name, &(index + 1).to_string(), item);
                    }
                    return;
                }
            },
            (None, _) => return,
        };
        self.0.insert(name.to_owned(), shown);
    }

    fn insert_field(&mut self, parent: &str, field: &str, value: &Value) {
        if GROUPS.contains(&field) && value.is_object() && single_value(value).is_none() {
            self.insert(parent, value);
        } else {
            self.insert(&[parent, field].join(if parent.is_empty() { "" } else { "." }), value);
        }
    }

    /// Adds the fields of a resource. The properties of its files are named `PATH PROPERTY`, as in its own diff.
    fn insert_resource(&mut self, fields: &Map<String, Value>) {
        let is_file =
            |item: &Value| item["path"].is_string() && item["present"].is_boolean() && item["attributes"].is_object();
        for (field, value) in fields {
            let items = value.as_array().map_or(std::slice::from_ref(value), Vec::as_slice);
            if GROUPS.contains(&field.as_str()) || items.is_empty() || !items.iter().all(is_file) {
                self.insert_field("", field, value);
                continue;
            }
            for item in items {
                let (path, mut file) = (item["path"].as_str().unwrap_or_default(), Self::default());
                file.insert("", item);
                file.0.remove("path");
                for (name, shown) in file.0 {
                    self.0.insert(format!("{path} {name}"), shown);
                }
            }
        }
    }

    /// Adds the fields of a command under the names of the options that set them.
    fn insert_command(&mut self, fields: &Map<String, Value>) {
        for (field, value) in fields {
            match field.as_str() {
                "every_apply" => {
                    self.insert("on_every_apply", &true.into());
                    self.insert("not_a_change", &(value == "unchanged").then_some(true).into());
                }
                "verdicts" => {
                    let changes = |if_found: bool| -> Value {
                        let pairs = value["changes"].as_array().into_iter().flatten();
                        pairs
                            .filter(|pair| pair[1] == if_found)
                            .map(|pair| pair[0].clone())
                            .collect()
                    };
                    for (option, list) in [
                        ("accept_statuses", &value["statuses"]),
                        ("fail_if_output", &value["failures"]),
                        ("fail_unless_output", &value["requirements"]),
                        ("changed_if_output", &changes(true)),
                        ("changed_unless_output", &changes(false)),
                    ] {
                        if list.get(0).is_some() {
                            self.insert(option, list);
                        }
                    }
                }
                other => self.insert_field("", other.trim_end_matches("_private"), value),
            }
        }
    }

    /// Adds the properties that differ from `old` to a diff, unless the diff already shows them. Without `old`, the
    /// resource is new, and options that are switched off are omitted.
    pub(crate) fn add_changes(&self, old: Option<&Self>, diff: &mut Diff) {
        let known = diff.changes.len();
        let names: BTreeSet<&String> = old
            .iter()
            .flat_map(|old| old.0.keys())
            .chain(self.0.keys())
            .collect_tree();
        for name in names {
            let (from, to) = (old.and_then(|old| old.0.get(name)), self.0.get(name));
            let is_default = |to: &Shown| {
                let unused = Shown::from(name.rsplit(['.', ' ']).next() == Some("present"));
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
                    || name
                        .strip_suffix("present")
                        .is_some_and(|file| change.property.strip_suffix("exists") == Some(file))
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
    // A resource with several conditional declarations has no single list.
    if shows_new_object(entry.id.kind.as_str(), diff)
        && let [(_, resource)] = catalog.variants(entry)[..]
        && let Ok(resource) = serde_json::to_value(resource)
    {
        let mut properties = Properties::of(&entry.id, &resource);
        if entry
            .resource
            .behavior()
            .pruning()
            .is_some_and(crate::model::hooks::Pruning::is_tree)
        {
            // The diff of a tree names its entries.
            properties.0.retain(|name, _| !name.starts_with("entries."));
        }
        properties.add_changes(None, diff);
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
