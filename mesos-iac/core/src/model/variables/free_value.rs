//! A value without a Rust type.

use super::reader::{Conversion, TextOrigin};
use crate::model::secrets::secret_form::FORMS_FIELD;
use crate::model::template::secret_json_of_text;
use crate::model::{AttributeValue, Error, Result};
use crate::words::SECRET_FIELD;
use crate::words::secret::OWN_FIELDS;
use mesos_iac_jinja::{MARK, Node, ORDERED_STRUCT, Scope};
use minijinja::value::ValueKind;
use serde::de::{self, DeserializeOwned};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::Value as Json;
use std::fmt;

/// A value of any form, such as the free-form maps of many roles. It keeps booleans, numbers, `null`, secrets and the
/// order of keys.
///
/// ```
/// use mesos_iac::prelude::*;
///
/// let settings: FreeValue = serde_json::from_str(r#"{"workers": 4, "tls": false}"#).unwrap();
/// assert_eq!(settings.entries().map(|(key, _)| key.as_str().unwrap()).collect::<Vec<_>>(), ["workers", "tls"]);
/// assert_eq!(settings.get("workers").unwrap().parse::<u16>()?, 4);
/// # Ok::<(), mesos_iac::Error>(())
/// ```
#[derive(Debug, Clone, Default, PartialEq)]
pub struct FreeValue(pub(crate) Tree);

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) enum Tree {
    #[default]
    Null,
    /// A boolean or number. `written` is its spelling, if an attribute may take that as text.
    Scalar {
        value: Json,
        written: Option<String>,
    },
    Text(String),
    /// A serialized secret.
    Secret(Json),
    List(Vec<FreeValue>),
    Map(Vec<(FreeValue, FreeValue)>),
    /// A part that cannot be evaluated. No conversion lets it through, so users never get one.
    Failed(String),
}

impl AttributeValue for FreeValue {}

impl FreeValue {
    /// Parses JSON. A secret has the form `{"mesos_iac.secret": {"environment": "NAME"}}`.
    ///
    /// # Errors
    /// The text is not valid JSON.
    pub fn from_json(text: &str) -> Result<Self> {
        serde_json::from_str(text).map_err(|error| Error::message(format!("invalid JSON: {error}")))
    }

    /// Returns the entry of a map.
    #[must_use]
    pub fn get(&self, key: &str) -> Option<&Self> {
        self.entries()
            .find(|(known, _)| known.spelled().as_deref() == Some(key))
            .map(|(_, value)| value)
    }

    /// Returns the keys and values of a map, in their order. Another value has none.
    pub fn entries(&self) -> impl Iterator<Item = (&Self, &Self)> {
        let entries = if let Tree::Map(entries) = &self.0 {
            &entries[..]
        } else {
            &[]
        };
        entries.iter().map(|(key, value)| (key, value))
    }

    /// Returns the items of a list. Another value has none.
    #[must_use]
    pub fn items(&self) -> &[Self] {
        if let Tree::List(items) = &self.0 { items } else { &[] }
    }

    /// Returns the value if it is text, and no secret.
    #[must_use]
    pub fn as_str(&self) -> Option<&str> {
        if let Tree::Text(text) = &self.0 {
            Some(text)
        } else {
            None
        }
    }

    /// Returns whether the value is `null`.
    #[must_use]
    pub fn is_null(&self) -> bool {
        self.0 == Tree::Null
    }

    /// Converts the value to a Rust type. `"8080"` fits a number, and `yes` a boolean.
    ///
    /// # Errors
    /// The value does not fit. The error names the key.
    pub fn parse<T: DeserializeOwned>(&self) -> Result<T> {
        let converted = Conversion::run(self, TextOrigin::Untrusted);
        converted
            .map(|(value, _)| value)
            .map_err(|error| Error::message(error.describe("value", false)))
    }

    /// Returns text, or a boolean or number as Ansible prints it.
    pub(super) fn spelled(&self) -> Option<String> {
        match &self.0 {
            Tree::Text(text)
            | Tree::Scalar {
                written: Some(text), ..
            } => Some(text.clone()),
            Tree::Scalar {
                value: Json::Bool(truth),
                ..
            } => Some(if *truth { "True" } else { "False" }.to_owned()),
            Tree::Scalar { value, .. } => Some(value.to_string()),
            _ => None,
        }
    }

    /// Returns the value in one line. A secret appears as its source.
    #[cfg(feature = "controller")]
    pub(super) fn show(&self) -> std::result::Result<String, String> {
        let nested = |value: &Self| {
            value
                .as_str()
                .map_or_else(|| value.show(), |text| Ok(Json::from(text).to_string()))
        };
        let join = |parts: std::result::Result<Vec<String>, String>| parts.map(|parts| parts.join(", "));
        Ok(match &self.0 {
            Tree::Null => "null".to_owned(),
            Tree::Scalar { value, .. } => value.to_string(),
            Tree::Text(text) => text.clone(),
            Tree::Secret(json) => crate::words::Secret::<String>::deserialize(json)
                .map_or_else(|_| "«secret»".to_owned(), |secret| format!("«{}»", secret.source())),
            Tree::List(items) => format!("[{}]", join(items.iter().map(nested).collect())?),
            Tree::Map(entries) => {
                let entry = |(key, value): &(Self, Self)| Ok(format!("{}: {}", key.show()?, nested(value)?));
                format!("{{{}}}", join(entries.iter().map(entry).collect())?)
            }
            Tree::Failed(reason) => return Err(reason.clone()),
        })
    }

    fn scalar(value: impl Into<Json>) -> Self {
        Self(Tree::Scalar {
            value: value.into(),
            written: None,
        })
    }

    /// Converts a value whose expressions are evaluated.
    pub(super) fn from_node(node: &Node, scope: &dyn Scope) -> Self {
        let is_kept = |node: &Node| !matches!(node, Node::Omitted);
        let entry = |key: &minijinja::Value, item: &Node| {
            let is_reserved = key.as_str().is_some_and(|key| key.starts_with(OWN_FIELDS));
            let reserved = || Self(Tree::Failed(format!("a key cannot start with `{OWN_FIELDS}`")));
            (
                Self::from_scalar(key),
                if is_reserved {
                    reserved()
                } else {
                    Self::from_node(item, scope)
                },
            )
        };
        Self(match node {
            Node::Scalar(value) => return Self::from_scalar(value),
            Node::List(items) => {
                let kept = items.iter().filter(|item| is_kept(item));
                Tree::List(kept.map(|item| Self::from_node(item, scope)).collect())
            }
            Node::Map(entries) => {
                let kept = entries.iter().filter(|(_, item)| is_kept(item));
                Tree::Map(kept.map(|(key, item)| entry(key, item)).collect())
            }
            Node::Lazy(path) => scope.keys(path).map_or_else(Tree::Failed, |keys| {
                let below = |key: String| {
                    let item = scope.get(&[&path[..], std::slice::from_ref(&key)].concat())?;
                    Some(entry(&key.into(), &item.resolve(scope)))
                };
                Tree::Map(keys.into_iter().filter_map(below).collect())
            }),
            Node::Expression(expression) => Tree::Text(expression.text.clone()),
            Node::Undefined(description) => Tree::Failed(description.to_string()),
            Node::Failed(stop) => Tree::Failed(stop.to_string()),
            Node::Omitted => Tree::Null,
        })
    }

    /// Returns an evaluated value as text, or else the reason why it is none.
    pub(super) fn text_of(node: &Node) -> std::result::Result<String, String> {
        let text = match node {
            Node::Undefined(description) => return Err(description.to_string()),
            Node::Failed(stop) => return Err(stop.to_string()),
            Node::Scalar(value) => Self::from_scalar(value).spelled(),
            _ => None,
        };
        text.ok_or_else(|| "expected a text or number that is no secret".to_owned())
    }

    fn from_scalar(value: &minijinja::Value) -> Self {
        Self(match (value.as_str(), value.kind()) {
            (Some(text), _) if text.contains(MARK) => secret_json_of_text(text).map_or_else(Tree::Failed, Tree::Secret),
            (Some(text), _) => Tree::Text(text.to_owned()),
            (None, ValueKind::None) => Tree::Null,
            (None, ValueKind::Bool) => return Self::scalar(value.is_true()),
            (None, kind) => {
                let number = match value.is_integer() {
                    true => i128::try_from(value.clone())
                        .ok()
                        .and_then(serde_json::Number::from_i128),
                    false if kind == ValueKind::Number => {
                        f64::try_from(value.clone()).ok().and_then(serde_json::Number::from_f64)
                    }
                    false => None,
                };
                let unsupported = || {
                    Self(Tree::Failed(
                        "expected text, a boolean, or a finite number of at most 64 bits".to_owned(),
                    ))
                };
                return number.map_or_else(unsupported, Self::scalar);
            }
        })
    }
}

impl Serialize for FreeValue {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        serializer.serialize_newtype_struct(ORDERED_STRUCT, &self.0)
    }
}

impl Serialize for Tree {
    fn serialize<S: Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        match self {
            Self::Null => serializer.serialize_unit(),
            Self::Scalar { value, .. } | Self::Secret(value) => value.serialize(serializer),
            Self::Text(text) => serializer.serialize_str(text),
            Self::List(items) => serializer.collect_seq(items),
            Self::Map(entries) => serializer.collect_map(entries.iter().map(|(key, value)| (&key.0, value))),
            Self::Failed(reason) => Err(serde::ser::Error::custom(reason)),
        }
    }
}

impl<'de> Deserialize<'de> for FreeValue {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> std::result::Result<Self, D::Error> {
        deserializer.deserialize_newtype_struct(ORDERED_STRUCT, Visitor)
    }
}

struct Visitor;

macro_rules! visit_scalars {
    ($($method:ident($type:ty)),*) => {
        $(fn $method<E>(self, value: $type) -> std::result::Result<FreeValue, E> { Ok(FreeValue::scalar(value)) })*
    };
}

impl<'de> de::Visitor<'de> for Visitor {
    type Value = FreeValue;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("any value")
    }

    visit_scalars!(visit_bool(bool), visit_i64(i64), visit_u64(u64), visit_f64(f64));

    fn visit_str<E>(self, text: &str) -> std::result::Result<FreeValue, E> {
        Ok(FreeValue(Tree::Text(text.to_owned())))
    }

    fn visit_unit<E>(self) -> std::result::Result<FreeValue, E> {
        Ok(FreeValue::default())
    }

    fn visit_newtype_struct<D: Deserializer<'de>>(self, deserializer: D) -> std::result::Result<FreeValue, D::Error> {
        deserializer.deserialize_any(self)
    }

    fn visit_seq<A: de::SeqAccess<'de>>(self, mut access: A) -> std::result::Result<FreeValue, A::Error> {
        let items = std::iter::from_fn(|| access.next_element().transpose());
        items
            .collect::<std::result::Result<_, _>>()
            .map(|items| FreeValue(Tree::List(items)))
    }

    fn visit_map<A: de::MapAccess<'de>>(self, mut access: A) -> std::result::Result<FreeValue, A::Error> {
        let entries = std::iter::from_fn(|| access.next_entry().transpose());
        let map = FreeValue(Tree::Map(entries.collect::<std::result::Result<_, _>>()?));
        match map.get(SECRET_FIELD).or_else(|| map.get(FORMS_FIELD)) {
            Some(_) => serde_json::to_value(&map)
                .map(|json| FreeValue(Tree::Secret(json)))
                .map_err(de::Error::custom),
            None => Ok(map),
        }
    }
}
