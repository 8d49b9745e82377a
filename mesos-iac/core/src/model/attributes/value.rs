use crate::model::template::JsonForm;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::any::{Any, type_name};
use std::collections::BTreeMap;
use std::fmt;
use std::net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, SocketAddrV4, SocketAddrV6};
use std::str::FromStr;
use std::sync::Arc;

use crate::words::{AbsPath, HumanDuration, Mode, Secret};

/// A type that an attribute can have.
///
/// To use a custom type, derive `Debug`, `Clone`, `PartialEq`, `Serialize` and `Deserialize`, and implement this trait
/// with an empty body. Text passed to `--set` is deserialized as a plain string if the type accepts that string, and as
/// JSON otherwise.
///
/// ```
/// use mesos_iac::prelude::*;
/// use serde::{Deserialize, Serialize};
///
/// #[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
/// enum Storage { Flash, Disk }
/// impl AttributeValue for Storage {}
/// ```
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not an attribute type",
    label = "not an attribute type",
    note = "use `AbsPath` for a path, `mesos_iac::HumanDuration` for a time, `f64` for a fraction, `Vec` for a set, and `BTreeMap<String, _>` for a map",
    note = "for a type of your own crate, derive Debug, Clone, PartialEq, Serialize and Deserialize, and add an empty `impl AttributeValue`"
)]
pub trait AttributeValue:
    fmt::Debug + Clone + PartialEq + Serialize + DeserializeOwned + Send + Sync + 'static
{
    /// Set if values of this type can contain secrets. Parse errors then never quote the invalid text.
    const HOLDS_SECRETS: bool = false;

    /// Returns whether code usually branches on such a value, as on a `bool`, an `Option`, an enum or an empty list.
    #[doc(hidden)]
    fn hides_branches(&self) -> bool {
        true
    }

    /// Removes the entries of a map, and leaves those that `default` has under the same names. Returns each entry with
    /// its name, and whether it equals that of `default`.
    #[doc(hidden)]
    fn take_entries(&mut self, _default: Option<Self>) -> Vec<(String, Value, bool)> {
        Vec::new()
    }
}

impl AttributeValue for bool {}

macro_rules! attribute_values {
    ($($type:ty),* $(,)?) => { $(impl AttributeValue for $type { fn hides_branches(&self) -> bool { false } })* };
}

attribute_values!(
    String,
    char,
    u8,
    u16,
    u32,
    u64,
    usize,
    i8,
    i16,
    i32,
    i64,
    isize,
    f64,
    IpAddr,
    Ipv4Addr,
    Ipv6Addr,
    SocketAddr,
    SocketAddrV4,
    SocketAddrV6,
    AbsPath,
    Mode,
    HumanDuration,
);
impl<T: AttributeValue> AttributeValue for Option<T> {
    const HOLDS_SECRETS: bool = T::HOLDS_SECRETS;
}

impl<T: AttributeValue> AttributeValue for Vec<T> {
    const HOLDS_SECRETS: bool = T::HOLDS_SECRETS;

    fn hides_branches(&self) -> bool {
        self.is_empty()
    }
}

impl<T: AttributeValue> AttributeValue for BTreeMap<String, T> {
    const HOLDS_SECRETS: bool = T::HOLDS_SECRETS;

    fn hides_branches(&self) -> bool {
        self.is_empty()
    }

    fn take_entries(&mut self, default: Option<Self>) -> Vec<(String, Value, bool)> {
        let default = default.unwrap_or_default();
        let entries = std::mem::take(self).into_iter();
        let describe = |(name, value): (String, T)| {
            let is_default = default.get(&name) == Some(&value);
            (name.clone(), Value::entry(name, value), is_default)
        };
        entries.map(describe).collect()
    }
}

impl<T: AttributeValue> AttributeValue for Secret<T> {
    const HOLDS_SECRETS: bool = true;

    fn hides_branches(&self) -> bool {
        false
    }
}

/// The `value` argument of `.set(KEY, value)`. It is either a value of the key's type, or text that parses as that
/// type.
#[diagnostic::on_unimplemented(
    message = "`{Self}` is not a valid value for an attribute of type `{T}`",
    label = "expected `{T}`",
    note = "text also serves for a type that implements `FromStr`, and an array for a `Vec` or a map",
    note = "for an `Option`, write `None`, `80`, `Some(\"…\".into())` or `Some(\"…\".parse()?)`"
)]
pub trait IntoValue<T> {
    /// Converts this value to a `T`.
    ///
    /// # Errors
    /// Returns an error message if the text can't be parsed as `T`.
    fn into_value(self) -> Result<T, String>;
}

impl<T: AttributeValue> IntoValue<T> for T {
    fn into_value(self) -> Result<T, String> {
        Ok(self)
    }
}

#[diagnostic::do_not_recommend]
impl<T: AttributeValue> IntoValue<Option<T>> for T {
    fn into_value(self) -> Result<Option<T>, String> {
        Ok(Some(self))
    }
}

#[diagnostic::do_not_recommend]
impl<T: AttributeValue + FromStr> IntoValue<T> for &str
where
    T::Err: fmt::Display,
{
    fn into_value(self) -> Result<T, String> {
        self.parse().map_err(|error: T::Err| error.to_string())
    }
}

#[diagnostic::do_not_recommend]
impl<T: AttributeValue, const N: usize, I: IntoValue<T>> IntoValue<Vec<T>> for [I; N] {
    fn into_value(self) -> Result<Vec<T>, String> {
        self.into_iter().map(I::into_value).collect()
    }
}

#[diagnostic::do_not_recommend]
impl<T: AttributeValue, const N: usize, K: Into<String>, I: IntoValue<T>> IntoValue<BTreeMap<String, T>>
    for [(K, I); N]
{
    fn into_value(self) -> Result<BTreeMap<String, T>, String> {
        let mut map = BTreeMap::new();
        for (key, value) in self {
            let key = key.into();
            if map.insert(key.clone(), value.into_value()?).is_some() {
                return Err(format!("duplicate key {key:?}"));
            }
        }
        Ok(map)
    }
}

/// An attribute value of any type.
#[derive(Clone)]
pub struct Value {
    inner: Arc<dyn AnyValue>,
    /// Set for a map or list that `set_entry` or `add_item` created. Inserts the entries of the first into the second.
    insert: Option<fn(&dyn Any, &mut dyn Any)>,
}

trait AnyValue: Send + Sync {
    fn as_any(&self) -> &dyn Any;
    fn type_name(&self) -> &'static str;
    fn to_json(&self, form: JsonForm) -> Result<serde_json::Value, serde_json::Error>;
    fn equals(&self, other: &dyn AnyValue) -> bool;
    fn with_entries(&self, entries: &[&Value]) -> Option<Value>;
}

impl<T: AttributeValue> AnyValue for T {
    fn as_any(&self) -> &dyn Any {
        self
    }

    fn type_name(&self) -> &'static str {
        type_name::<T>()
    }

    fn to_json(&self, form: JsonForm) -> Result<serde_json::Value, serde_json::Error> {
        form.convert(self)
    }

    fn equals(&self, other: &dyn AnyValue) -> bool {
        other.as_any().downcast_ref::<T>() == Some(self)
    }

    fn with_entries(&self, entries: &[&Value]) -> Option<Value> {
        let insert = |whole, entry: &&Value| entry.insert_into(Some(whole));
        entries.iter().try_fold(self.clone(), insert).map(Value::new)
    }
}

impl Value {
    /// Wraps a value.
    #[must_use]
    pub fn new<T: AttributeValue>(value: T) -> Self {
        Self {
            inner: Arc::new(value),
            insert: None,
        }
    }

    /// Creates a map with one entry. This value adds to the map of a broader scope instead of replacing it.
    pub(in crate::model) fn entry<T: AttributeValue>(key: String, value: T) -> Self {
        let insert = |entries: &dyn Any, map: &mut dyn Any| {
            if let Some((entries, map)) = entries
                .downcast_ref::<BTreeMap<String, T>>()
                .zip(map.downcast_mut::<BTreeMap<String, T>>())
            {
                map.extend(entries.clone());
            }
        };
        Self {
            insert: Some(insert),
            ..Self::new(BTreeMap::from([(key, value)]))
        }
    }

    /// Creates a list with one item. This value is appended to the list of a broader scope, unless that has it.
    pub(in crate::model) fn item<T: AttributeValue>(value: T) -> Self {
        let insert = |items: &dyn Any, list: &mut dyn Any| {
            if let Some((items, list)) = items.downcast_ref::<Vec<T>>().zip(list.downcast_mut::<Vec<T>>())
                && !items.iter().all(|item| list.contains(item))
            {
                list.extend_from_slice(items);
            }
        };
        Self {
            insert: Some(insert),
            ..Self::new(vec![value])
        }
    }

    /// Returns the last whole value, with the entries that follow it. Returns `None` without values of one type.
    pub(crate) fn merge(values: &[&Self]) -> Option<Self> {
        let start = values.iter().rposition(|value| !value.is_entry()).unwrap_or(0);
        match values[start..].split_first()? {
            (whole, []) => Some((*whole).clone()),
            (whole, entries) => whole.inner.with_entries(entries),
        }
    }

    pub(crate) const fn is_entry(&self) -> bool {
        self.insert.is_some()
    }

    /// Adds this entry to `map`. Returns `None` if `T` is not the type of the entry's map.
    pub(in crate::model) fn insert_into<T: AttributeValue>(&self, map: Option<T>) -> Option<T> {
        let own = self.get::<T>()?;
        let mut map = map.unwrap_or_else(|| own.clone());
        (self.insert?)(own, &mut map);
        Some(map)
    }

    /// Parses a value from the command line. First tries to deserialize `T` from the text as a plain string, then from
    /// the text as JSON.
    ///
    /// # Errors
    /// Returns an error message if both attempts fail. The message doesn't quote the text if `T` can contain secrets.
    pub fn parse<T: AttributeValue>(text: &str) -> Result<Self, String> {
        let string_error = match serde_json::from_value::<T>(serde_json::Value::String(text.to_owned())) {
            Ok(value) => return Ok(Self::new(value)),
            Err(error) => error,
        };
        match serde_json::from_str::<serde_json::Value>(text) {
            Ok(json) => serde_json::from_value::<T>(json)
                .map(Self::new)
                .map_err(|error| message_without_position(&error)),
            Err(_) => Err(message_without_position(&string_error)),
        }
        // serde's message can quote the input, so replace the message for types that can contain secrets, such as
        // `Vec<Secret>`.
        .map_err(|reason| {
            if T::HOLDS_SECRETS {
                INVALID_SECRET_MESSAGE.to_owned()
            } else {
                reason
            }
        })
    }

    /// Converts a value from an `--inputs` file to the type `T`.
    ///
    /// # Errors
    /// Returns an error message if the JSON is not a valid value of `T`.
    pub fn from_json<T: AttributeValue>(json: serde_json::Value) -> Result<Self, String> {
        serde_json::from_value::<T>(json).map(Self::new).map_err(|error| {
            if T::HOLDS_SECRETS {
                INVALID_SECRET_MESSAGE.to_owned()
            } else {
                message_without_position(&error)
            }
        })
    }

    /// Returns the value if its type is `T`.
    #[must_use]
    pub fn get<T: AttributeValue>(&self) -> Option<&T> {
        self.inner.as_any().downcast_ref()
    }

    /// Returns the full name of the value's type.
    #[must_use]
    pub fn type_name(&self) -> &'static str {
        self.inner.type_name()
    }

    /// Converts the value to JSON. A secret is represented by its source, such as an environment variable's name.
    ///
    /// # Errors
    /// The value can't be serialized to JSON.
    pub fn to_json(&self) -> Result<serde_json::Value, serde_json::Error> {
        self.to_json_as(JsonForm::Plain)
    }

    pub(in crate::model) fn to_json_as(&self, form: JsonForm) -> Result<serde_json::Value, serde_json::Error> {
        self.inner.to_json(form)
    }
}

pub(crate) const INVALID_SECRET_MESSAGE: &str =
    "expected the source of a secret, such as `env:NAME`; the value is not shown because it may contain the secret";

fn message_without_position(error: &serde_json::Error) -> String {
    let text = error.to_string();
    match text.rfind(" at line ") {
        Some(cut) => text[..cut].to_owned(),
        None => text,
    }
}

impl PartialEq for Value {
    fn eq(&self, other: &Self) -> bool {
        self.is_entry() == other.is_entry() && self.inner.equals(&*other.inner)
    }
}

impl fmt::Display for Value {
    /// Formats the value as on the command line. A secret is shown as its source, such as `env:TOKEN`.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self.to_json() {
            Ok(json) => format_json_for_display(&json, f),
            Err(_) => f.write_str("?"),
        }
    }
}

fn format_json_for_display(json: &serde_json::Value, f: &mut fmt::Formatter<'_>) -> fmt::Result {
    match json {
        serde_json::Value::String(text) => f.write_str(text),
        serde_json::Value::Object(map) if map.contains_key(crate::words::SECRET_FIELD) => {
            match serde_json::from_value::<Secret>(json.clone()) {
                Ok(secret) => write!(f, "{}", secret.source()),
                Err(_) => write!(f, "{json}"),
            }
        }
        other => write!(f, "{other}"),
    }
}

impl fmt::Debug for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{self} ({})", short_type_name(self.type_name()))
    }
}

/// Returns the name of a type without module paths, such as `Vec<IpAddr>`.
#[must_use]
pub fn short_type_name(full: &str) -> String {
    let mut short = String::new();
    let mut word = String::new();
    for c in full.chars() {
        if c.is_alphanumeric() || c == '_' {
            word.push(c);
        } else if c == ':' {
            word.clear();
        } else {
            short.push_str(&word);
            word.clear();
            short.push(c);
        }
    }
    short.push_str(&word);
    short
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_text_as_the_type_or_as_json() {
        assert_eq!(Value::parse::<bool>("true").unwrap().get(), Some(&true));
        assert_eq!(Value::parse::<u16>("5050").unwrap().get(), Some(&5050_u16));
        assert_eq!(Value::parse::<String>("5050").unwrap().get(), Some(&"5050".to_owned()));
        let address: IpAddr = "10.1.255.254".parse().unwrap();
        assert_eq!(Value::parse::<IpAddr>("10.1.255.254").unwrap().get(), Some(&address));
        assert_eq!(
            Value::parse::<Vec<IpAddr>>(r#"["10.1.255.254"]"#).unwrap().get(),
            Some(&vec![address])
        );
        let secret = Value::parse::<Secret>("env:TOKEN").unwrap();
        assert_eq!(secret.to_string(), "env:TOKEN");
    }

    #[test]
    fn errors_do_not_quote_secrets() {
        assert!(Value::parse::<u16>("70000").is_err());
        assert!(Value::parse::<bool>("yes").is_err());
        for text in ["hunter2", "12345", "[\"hunter2\"]", "{\"a\":12345}", "1.2345"] {
            for error in [
                Value::parse::<Secret>(text).unwrap_err(),
                Value::parse::<Vec<Secret>>(text).unwrap_err(),
            ] {
                assert!(!error.contains("hunter2") && !error.contains("2345"), "{error}");
            }
        }
    }

    #[test]
    fn short_type_names_have_no_paths() {
        assert_eq!(
            short_type_name("alloc::vec::Vec<core::net::ip_addr::IpAddr>"),
            "Vec<IpAddr>"
        );
        assert_eq!(short_type_name("bool"), "bool");
    }
}
