use super::document::Format;
use super::document_setting::{DocumentSettingBuilder, as_reference, serialize_setting};
use super::{IniSettingBuilder, ini_setting};
use crate::kinds::prelude::*;
use crate::model::{Add, Cx, Handle, PARSED_FIELD, Parts};
use crate::words::Location;
use serde_json::Value as Json;

/// Several settings of one file. Its handle stands for all of them.
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct SettingSet<A>(Result<Vec<A>>);

/// Ensures that a JSON file contains the values of a map or struct.
///
/// Declares one `json_setting` for each value that is no map, so other keys stay. A value of `None` removes its key.
///
/// ```
/// use mesos_iac::prelude::*;
/// use std::collections::BTreeMap;
///
/// let limits = BTreeMap::from([("log-opts", BTreeMap::from([("max-size", "10m"), ("max-file", "3")]))]);
/// let settings = json_settings("/etc/docker/daemon.json", limits).each(|setting| setting.create());
/// ```
#[reference]
pub fn json_settings(path: impl Into<String>, values: impl Serialize) -> SettingSet<DocumentSettingBuilder> {
    document_settings(Format::Json, &path.into(), &values)
}

/// Ensures that a YAML file contains the values of a map or struct.
///
/// Declares one `yaml_setting` for each value that is no map, so other keys stay. A value of `None` removes its key.
///
/// ```
/// use mesos_iac::prelude::*;
/// use std::collections::BTreeMap;
///
/// let settings = yaml_settings("/etc/shop.yml", BTreeMap::from([("http", BTreeMap::from([("port", 8080)]))]));
/// ```
#[reference]
pub fn yaml_settings(path: impl Into<String>, values: impl Serialize) -> SettingSet<DocumentSettingBuilder> {
    document_settings(Format::Yaml, &path.into(), &values)
}

/// Ensures that an INI file contains the values of a map or struct.
///
/// A nested map is a section, and other values come before the first section. A value of `None` removes its key.
///
/// ```
/// use mesos_iac::prelude::*;
/// use std::collections::BTreeMap;
///
/// let settings = ini_settings("/etc/shop.ini", BTreeMap::from([("http", BTreeMap::from([("port", 8080)]))]));
/// ```
#[reference]
pub fn ini_settings(path: impl Into<String>, values: impl Serialize) -> SettingSet<IniSettingBuilder> {
    let path = path.into();
    let setting = |(keys, value): (Vec<String>, Json)| {
        let setting = match &keys[..] {
            [key] if !value.is_array() => ini_setting(&path, "", key),
            [section, key] if !value.is_array() => ini_setting(&path, section, key),
            _ => {
                return Err(invalid_error(
                    "setting",
                    &keys.join("."),
                    "text, a number or a boolean, in at most one section",
                ));
            }
        };
        Ok(match (as_reference(value.get(PARSED_FIELD).unwrap_or(&value)), value) {
            (Some(reference), _) => setting.value(reference),
            (_, Json::Null) => setting.absent(),
            (_, Json::String(text)) => setting.value(text),
            (_, other) => setting.value(other.to_string()),
        })
    };
    SettingSet(leaves(&values).and_then(|leaves| leaves.into_iter().map(setting).collect()))
}

fn document_settings(format: Format, path: &str, values: &impl Serialize) -> SettingSet<DocumentSettingBuilder> {
    let setting = |(keys, value): (Vec<String>, Json)| {
        let setting = DocumentSettingBuilder::new(format, path.to_owned(), keys);
        if value.is_null() {
            setting.absent()
        } else {
            setting.value(value)
        }
    };
    SettingSet(leaves(values).map(|leaves| leaves.into_iter().map(setting).collect()))
}

/// Returns each value that is no map, with its keys.
fn leaves(values: &impl Serialize) -> Result<Vec<(Vec<String>, Json)>> {
    fn collect(keys: Vec<String>, value: Json, found: &mut Vec<(Vec<String>, Json)>) {
        let is_reference = as_reference(value.get(PARSED_FIELD).unwrap_or(&value)).is_some();
        match value {
            Json::Object(map) if !is_reference => map
                .into_iter()
                .for_each(|(key, item)| collect([&keys[..], &[key]].concat(), item, found)),
            leaf => found.push((keys, leaf)),
        }
    }
    let mut found = Vec::new();
    collect(Vec::new(), serialize_setting(values)?, &mut found);
    match found.iter().any(|(keys, _)| keys.is_empty()) {
        true => Err(Error::message("invalid settings: expected a map or a struct")),
        false => Ok(found),
    }
}

#[reference]
impl<A> SettingSet<A> {
    /// Changes each setting, for example to add `.create()` or a dependency.
    pub fn each<B: Add>(self, change: impl FnMut(A) -> B) -> SettingSet<B> {
        SettingSet(self.0.map(|settings| settings.into_iter().map(change).collect()))
    }
}

fn not_one_resource() -> Error {
    Error::message("invalid use of several settings: expected one resource")
}

#[diagnostic::do_not_recommend]
impl<A: Add> Add for SettingSet<A> {
    type Out = A::Out;

    fn identity(&self) -> Result<ResourceId> {
        Err(not_one_resource())
    }

    fn into_parts(self, _: &HostView<'_>) -> Result<Parts> {
        Err(self.0.err().unwrap_or_else(not_one_resource))
    }

    fn resolve_ids(&self, cx: &mut Cx<'_>) -> Vec<Option<ResourceId>> {
        self.0.iter().flatten().flat_map(|one| one.resolve_ids(cx)).collect()
    }

    fn declare_at(self, cx: &mut Cx<'_>, at: &Location) -> Handle<A::Out> {
        let Self(Ok(settings)) = self else {
            return cx.add_one(self, at.clone());
        };
        let first = cx.drafts.resources.len();
        settings.into_iter().for_each(|one| _ = one.declare_at(cx, at));
        Handle::of_drafts(cx.index(), first..cx.drafts.resources.len())
    }
}
