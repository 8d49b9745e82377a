//! Compares two plain bundles field by field. It reads them as JSON, so that it also shows fields that it does not know.

use crate::agent::blobs;
use crate::collect::CollectTree as _;
use crate::model::{Diff, Shown};
use crate::plan::change_text;
use crate::pull::format::{Digest, ObjectKind, StoredText};
use crate::pull::store::{Login, StoreError};
use crate::words::{ResourceId, SecretSource};
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// The values of a part by their paths.
type Fields = BTreeMap<String, Field>;

#[derive(Clone, PartialEq, Eq)]
enum Field {
    /// JSON of a value without parts.
    Value(String),
    Lines(String),
    Secret(Digest),
}

/// The parts of a bundle by name, with the resources in their order.
#[derive(Default)]
pub(super) struct BundleFields(Vec<(String, Fields)>);

fn take(json: &mut Json, field: &str) -> Json {
    json.as_object_mut()
        .and_then(|fields| fields.remove(field))
        .unwrap_or_default()
}

fn into_items(json: Json) -> Vec<Json> {
    match json {
        Json::Array(items) => items,
        Json::Null => Vec::new(),
        other => vec![other],
    }
}

fn hide(json: &Json) -> Fields {
    [(
        "value".to_owned(),
        Field::Secret(Digest::of(json.to_string().as_bytes())),
    )]
    .into()
}

fn flatten(json: &Json, path: &str, fields: &mut Fields) {
    match json {
        Json::Object(map) if !map.is_empty() => {
            for (key, value) in map {
                // Two paths must never be equal, or one value would hide the other.
                let is_word = !key.is_empty() && key.bytes().all(|byte| byte.is_ascii_alphanumeric() || byte == b'_');
                let key = if is_word {
                    key.clone()
                } else {
                    Json::from(key.as_str()).to_string()
                };
                flatten(value, format!("{path}.{key}").trim_start_matches('.'), fields);
            }
        }
        Json::Array(items) if items.iter().any(|item| item.is_object() || item.is_array()) => {
            for (index, item) in items.iter().enumerate() {
                flatten(item, &format!("{path}[{index}]"), fields);
            }
        }
        Json::String(text) if text.contains('\n') => drop(fields.insert(path.to_owned(), Field::Lines(text.clone()))),
        _ => drop(fields.insert(path.to_owned(), Field::Value(json.to_string()))),
    }
}

fn fields_of(json: &Json) -> Fields {
    let mut fields = Fields::new();
    flatten(json, "", &mut fields);
    fields
}

impl BundleFields {
    pub(super) fn of(
        plain: &[u8],
        read: &dyn Fn(&StoredText) -> Result<Vec<u8>, StoreError>,
    ) -> Result<Self, StoreError> {
        let kind = ObjectKind::BUNDLE;
        let (header, body) = plain.split_at(memchr::memchr(b'\n', plain).unwrap_or_default());
        let (mut header, mut body): (Json, Json) = (kind.decode(header)?, kind.decode(body)?);
        let (mut catalog, mut texts) = (take(&mut body, "catalog"), BTreeMap::new());
        for text in into_items(take(&mut body, "texts")) {
            blobs::store_by_digest(
                read(&serde_json::from_value(text).map_err(|_| kind.error("invalid text"))?)?,
                &mut texts,
            );
        }
        blobs::restore_large_texts(&mut catalog, &texts).map_err(|_| kind.error("it lacks a large text"))?;
        let mut parts = Self::default();
        for mut entry in into_items(take(&mut catalog, "entries")) {
            let id: ResourceId =
                serde_json::from_value(take(&mut entry, "id")).map_err(|_| kind.error("invalid ID"))?;
            // The resource has the name of its kind as its only field. Any other shape is shown as it is.
            let resource = entry
                .get_mut("resource")
                .filter(|it| it.as_object().is_some_and(|it| it.len() == 1));
            if let Some(resource) = resource.filter(|it| it.get(id.kind.as_str()).is_some()) {
                *resource = take(resource, id.kind.as_str());
            }
            parts.0.push((id.to_string(), fields_of(&entry)));
        }
        for secret in into_items(take(&mut body, "secrets")) {
            let source = serde_json::from_value::<SecretSource>(secret["source"].clone());
            parts.0.push((
                format!("secret {}", source.map_err(|_| kind.error("invalid secret"))?),
                hide(&secret),
            ));
        }
        for value in into_items(take(&mut body, "values")) {
            parts
                .0
                .push((format!("value of another host {}", value[0]), hide(&value)));
        }
        let login = take(&mut header, "login");
        let command = serde_json::from_value::<Login>(login.clone())
            .ok()
            .filter(|login| login.command().is_some());
        parts.0.extend((!login.is_null()).then(|| {
            (
                "login of the store".to_owned(),
                if command.is_some() {
                    fields_of(&login)
                } else {
                    hide(&login)
                },
            )
        }));
        parts.0.push((
            "mesos-iac agent, which runs as root".to_owned(),
            fields_of(&take(&mut header, "agents")),
        ));
        take(&mut header, "salt");
        let rest = serde_json::json!({ "header": header, "catalog": catalog, "run": body });
        parts.0.push(("rules of the run".to_owned(), fields_of(&rest)));
        let names: BTreeSet<&String> = parts.0.iter().map(|(name, _)| name).collect_tree();
        match names.len() == parts.0.len() {
            true => Ok(parts),
            false => Err(kind.error("it has a resource or a secret twice").into()),
        }
    }

    /// Returns the lines of all differences from `old`.
    pub(super) fn compare(&self, old: &Self) -> Vec<String> {
        let (mut earlier, mut lines): (BTreeMap<_, _>, _) = (
            old.0.iter().map(|(name, fields)| (name, fields)).collect_tree(),
            Vec::new(),
        );
        let names: BTreeSet<&String> = self.0.iter().map(|(name, _)| name).collect_tree();
        let kept = |parts: &Self| -> Vec<String> {
            let own = parts.0.iter().map(|(name, _)| name);
            own.filter(|name| names.contains(name) && earlier.contains_key(name))
                .cloned()
                .collect()
        };
        lines.extend((kept(self) != kept(old)).then(|| "~ order of the resources".to_owned()));
        for (name, fields) in &self.0 {
            let before = earlier.remove(name);
            if before != Some(fields) {
                lines.push(format!("{} {name}", if before.is_some() { '~' } else { '+' }));
                lines.extend(compare_fields(before, fields).iter().map(|line| format!("    {line}")));
            }
        }
        lines.extend(earlier.into_keys().map(|name| format!("- {name}")));
        lines
    }
}

fn compare_fields(old: Option<&Fields>, new: &Fields) -> Vec<String> {
    let show = |field: Option<&Field>| match field {
        None => Shown::Absent,
        Some(Field::Value(json)) => Shown::Value(json.clone()),
        Some(Field::Lines(text)) => Shown::Text(text.clone()),
        Some(Field::Secret(_)) => Shown::Secret,
    };
    let paths: BTreeSet<&String> = old.into_iter().flat_map(Fields::keys).chain(new.keys()).collect_tree();
    let mut lines = Vec::new();
    for path in paths {
        match (old.and_then(|old| old.get(path)), new.get(path)) {
            (before, after) if before == after => {}
            (None, Some(Field::Value(json))) if old.is_none() && ["null", "[]"].contains(&json.as_str()) => {}
            (None, Some(Field::Value(json))) if old.is_none() => lines.push(format!("{path}: {json}")),
            (before, after) => {
                let mut diff = Diff::new();
                diff.push(path, show(before), show(after));
                lines.extend(change_text(&diff).lines);
            }
        }
    }
    lines
}
