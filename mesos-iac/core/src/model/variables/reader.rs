//! Converts a [`FreeValue`] to a Rust type. Each field reads its own value, so `"80"` fits a number and `80` a text.

use super::free_value::{FreeValue, Tree};
use crate::words::Mode;
use crate::words::mode::MODE_STRUCT;
use crate::words::secret::refusing_sources_in_text;
use mesos_iac_jinja::ORDERED_STRUCT;
use serde::de::{self, DeserializeOwned, DeserializeSeed, Deserializer, IntoDeserializer as _, Visitor};
use serde_json::Value as Json;
use std::cell::RefCell;
use std::fmt;

/// The keys and list positions that lead to a nested value.
pub(crate) type KeyPath = Vec<String>;

/// The origin of a text, which decides how it may be read.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum TextOrigin {
    /// Text may also hold JSON, as in the cell of a table. The caller checks the sources of secrets.
    Cell,
    /// Text such as `env:NAME` may name the source of a secret.
    Trusted,
    /// Text is only text, because a host or an inventory command may have chosen it.
    Untrusted,
}

/// The value that a type gets if it accepts several, such as an untagged enum.
#[derive(Clone, Copy, PartialEq)]
enum Reading {
    /// The value as Ansible reads it.
    Typed,
    /// Booleans and numbers as text.
    Spelled,
    /// Text as a boolean or number, and `8080.0` as an integer.
    Parsed,
    /// `1` and `0` as booleans.
    Boolean,
}

/// The record of a conversion.
#[derive(Debug, Default)]
pub(crate) struct Conversion {
    /// The value that is being read.
    path: KeyPath,
    /// The keys that no field takes.
    pub(crate) skipped: Vec<KeyPath>,
    /// The values that were taken as they are written, not as Ansible reads them.
    pub(crate) written: Vec<KeyPath>,
}

#[derive(Debug)]
pub(crate) struct ConversionError {
    pub(crate) path: KeyPath,
    reason: Reason,
}

#[derive(Debug, thiserror::Error)]
enum Reason {
    /// A message that may quote the value.
    #[error("{0}")]
    Quoting(String),
    #[error("{0}")]
    Plain(String),
    #[error("{0}")]
    Unevaluated(String),
}

impl de::Error for Reason {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::Quoting(message.to_string())
    }

    fn missing_field(field: &'static str) -> Self {
        Self::Plain(format!("missing field `{field}`"))
    }
}

impl ConversionError {
    pub(crate) fn key(&self, variable: &str) -> String {
        [variable]
            .into_iter()
            .chain(self.path.iter().map(String::as_str))
            .collect::<Vec<_>>()
            .join(".")
    }

    /// Returns the reason. It quotes no value if the type `holds_secrets`.
    pub(crate) fn reason(&self, holds_secrets: bool) -> String {
        match &self.reason {
            Reason::Quoting(_) if holds_secrets => crate::model::attributes::INVALID_SECRET_MESSAGE.to_owned(),
            reason => reason.to_string(),
        }
    }

    pub(crate) fn describe(&self, variable: &str, holds_secrets: bool) -> String {
        let problem = if matches!(self.reason, Reason::Unevaluated(_)) {
            "cannot evaluate"
        } else {
            "invalid value of"
        };
        format!("{problem} `{}`: {}", self.key(variable), self.reason(holds_secrets))
    }
}

impl Conversion {
    pub(crate) fn run<T: DeserializeOwned>(
        value: &FreeValue,
        origin: TextOrigin,
    ) -> Result<(T, Self), ConversionError> {
        let attempt = |reading| {
            let record = RefCell::default();
            let reader = Reader {
                value,
                record: &record,
                reading,
                origin,
            };
            let result = refusing_sources_in_text(origin == TextOrigin::Untrusted, || T::deserialize(reader));
            let record: Self = record.into_inner();
            match result {
                Ok(value) => Ok((value, record)),
                Err(reason) => Err(ConversionError {
                    path: record.path,
                    reason,
                }),
            }
        };
        let [first, second] = match origin {
            TextOrigin::Cell => [Reading::Spelled, Reading::Typed],
            _ => [Reading::Typed, Reading::Spelled],
        };
        let others = [second, Reading::Parsed, Reading::Boolean];
        attempt(first).or_else(|error| {
            others
                .into_iter()
                .find_map(|reading| attempt(reading).ok())
                .ok_or(error)
        })
    }
}

/// Parses the boolean spellings that are common in inventories and tables.
pub(crate) fn parse_boolean_word(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "y" | "on" | "1" => Some(true),
        "false" | "no" | "n" | "off" | "0" => Some(false),
        _ => None,
    }
}

/// Removes the decimal places that some tools add to integers, as in `8080.0`. Keeps those of `8.000`, which may mean
/// 8000.
pub(crate) fn without_zero_fraction(text: &str) -> &str {
    match text.split_once('.') {
        Some((whole, zeros)) if !matches!(zeros.len(), 0 | 3) && zeros.bytes().all(|digit| digit == b'0') => whole,
        _ => text,
    }
}

fn parse_number(text: &str) -> Option<Json> {
    // The JSON parser rejects leading zeros, as in `01`.
    let integer = text.parse::<i64>().map(Json::from).ok();
    integer.or_else(|| serde_json::from_str(text).ok().filter(Json::is_number))
}

#[derive(Clone, Copy)]
struct Reader<'r> {
    value: &'r FreeValue,
    record: &'r RefCell<Conversion>,
    reading: Reading,
    origin: TextOrigin,
}

fn visit_json<'de, V: Visitor<'de>>(json: Json, visitor: V) -> Result<V::Value, Reason> {
    json.deserialize_any(visitor).map_err(de::Error::custom)
}

impl<'r> Reader<'r> {
    /// Reads a nested value. After an error, the record has its path.
    fn below<'de, S: DeserializeSeed<'de>>(
        self,
        key: String,
        value: &'r FreeValue,
        seed: S,
    ) -> Result<S::Value, Reason> {
        self.record.borrow_mut().path.push(key);
        let result = seed.deserialize(Self { value, ..self })?;
        self.record.borrow_mut().path.pop();
        Ok(result)
    }

    fn take_as_text(self) -> Option<String> {
        if let Tree::Scalar { written: Some(_), .. } = self.value.0 {
            let record = &mut *self.record.borrow_mut();
            record.written.push(record.path.clone());
        }
        self.value.spelled()
    }

    /// Reads a value for a type that is no secret. `converted` replaces the value.
    fn read_plain<'de, V: Visitor<'de>>(self, converted: Option<Json>, visitor: V) -> Result<V::Value, Reason> {
        match (converted, &self.value.0) {
            (Some(json), _) => visit_json(json, visitor),
            (None, Tree::Secret(_)) => Err(Reason::Plain(format!(
                "expected {}, found a secret; give the field the type `Secret`, or do not encrypt the value",
                &visitor as &dyn de::Expected
            ))),
            (None, _) => Self {
                reading: Reading::Typed,
                ..self
            }
            .deserialize_any(visitor),
        }
    }

    fn number(self, is_integer: bool) -> Option<Json> {
        let text = match &self.value.0 {
            Tree::Scalar { value, .. } if !value.is_f64() || !is_integer => return None,
            _ => self.value.spelled()?,
        };
        parse_number(if is_integer {
            without_zero_fraction(&text)
        } else {
            &text
        })
    }

    /// Returns the list or map in a text, if text may hold JSON.
    fn embedded_json(self) -> Option<FreeValue> {
        let text = self.value.as_str().filter(|_| self.origin == TextOrigin::Cell)?;
        serde_json::from_str(text)
            .ok()
            .filter(|_| text.trim_start().starts_with(['[', '{']))
    }

    fn read_mode<'de, V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Reason> {
        let Tree::Scalar { value, written } = &self.value.0 else {
            return visitor.visit_newtype_struct(self);
        };
        let bits = value
            .as_u64()
            .and_then(|bits| Mode::try_from(u32::try_from(bits).ok()?).ok());
        let text = written
            .clone()
            .or_else(|| bits.filter(|mode| !mode.is_ambiguous()).map(|mode| mode.to_string()));
        let ambiguous = "ambiguous file mode: Ansible reads the number as decimal; write octal text, such as \"0644\"";
        visitor.visit_newtype_struct(
            text.ok_or_else(|| Reason::Plain(ambiguous.to_owned()))?
                .into_deserializer(),
        )
    }
}

macro_rules! forward {
    ($($($method:ident)+ => |$this:ident, $visitor:ident| $body:expr;)*) => {$($(
        fn $method<V: Visitor<'de>>(self, $visitor: V) -> Result<V::Value, Reason> {
            let $this = self;
            $body
        }
    )+)*};
}

impl<'de> Deserializer<'de> for Reader<'_> {
    type Error = Reason;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Reason> {
        let is_free_form = std::any::type_name::<V::Value>() == std::any::type_name::<Json>();
        match (&self.value.0, if is_free_form { Reading::Typed } else { self.reading }) {
            (Tree::Null, _) => visitor.visit_unit(),
            (Tree::Scalar { .. } | Tree::Text(_), Reading::Boolean) => self.deserialize_bool(visitor),
            (Tree::Scalar { .. }, Reading::Parsed) => self.deserialize_i64(visitor),
            (Tree::Scalar { .. }, Reading::Spelled) => visitor.visit_string(self.take_as_text().unwrap_or_default()),
            (Tree::Scalar { value, .. } | Tree::Secret(value), _) => visit_json(value.clone(), visitor),
            (Tree::Text(text), Reading::Parsed) => {
                let parsed = self.number(true).or_else(|| parse_boolean_word(text).map(Json::from));
                match (parsed, self.embedded_json()) {
                    (Some(json), _) => visit_json(json, visitor),
                    (None, Some(value)) => Reader {
                        value: &value,
                        reading: Reading::Typed,
                        ..self
                    }
                    .deserialize_any(visitor),
                    (None, None) => visitor.visit_str(text),
                }
            }
            (Tree::Text(text), _) => visitor.visit_str(text),
            (Tree::List(items), _) => {
                let mut rest = Items(self, items.iter().enumerate());
                let value = visitor.visit_seq(&mut rest)?;
                match rest.1.len() {
                    0 => Ok(value),
                    _ => Err(de::Error::invalid_length(items.len(), &"fewer items")),
                }
            }
            (Tree::Map(entries), _) => visitor.visit_map(Entries(self, entries)),
            (Tree::Failed(reason), _) => Err(Reason::Unevaluated(reason.clone())),
        }
    }

    forward! {
        deserialize_bool => |this, visitor| {
            this.read_plain(this.value.spelled().and_then(|text| parse_boolean_word(&text)).map(Json::from), visitor)
        };
        deserialize_i8 deserialize_i16 deserialize_i32 deserialize_i64 deserialize_i128
        deserialize_u8 deserialize_u16 deserialize_u32 deserialize_u64 deserialize_u128
            => |this, visitor| this.read_plain(this.number(true), visitor);
        deserialize_f32 deserialize_f64 => |this, visitor| this.read_plain(this.number(false), visitor);
        deserialize_char deserialize_str deserialize_string
            => |this, visitor| this.read_plain(this.take_as_text().map(Json::from), visitor);
        deserialize_identifier => |this, visitor| this.read_plain(this.value.spelled().map(Json::from), visitor);
        deserialize_bytes deserialize_byte_buf deserialize_unit => |this, visitor| this.read_plain(None, visitor);
        deserialize_seq deserialize_map => |this, visitor| match (this.embedded_json(), &this.value.0) {
            (Some(value), _) => Reader { value: &value, reading: Reading::Typed, ..this }.deserialize_any(visitor),
            (None, Tree::List(_) | Tree::Map(_)) => this.deserialize_any(visitor),
            (None, _) => Reader { reading: Reading::Typed, ..this }.deserialize_any(visitor),
        };
        deserialize_option => |this, visitor| {
            let is_null_in_cell = this.reading == Reading::Parsed && this.value.as_str() == Some("null");
            if this.value.is_null() || is_null_in_cell { visitor.visit_none() } else { visitor.visit_some(this) }
        };
        deserialize_ignored_any => |this, visitor| {
            let record = &mut *this.record.borrow_mut();
            record.skipped.push(record.path.clone());
            visitor.visit_unit()
        };
    }

    fn deserialize_unit_struct<V: Visitor<'de>>(self, _: &'static str, visitor: V) -> Result<V::Value, Reason> {
        self.deserialize_unit(visitor)
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(self, name: &'static str, visitor: V) -> Result<V::Value, Reason> {
        match name {
            ORDERED_STRUCT => visitor.visit_newtype_struct(Self {
                reading: Reading::Typed,
                ..self
            }),
            MODE_STRUCT => self.read_mode(visitor),
            _ => visitor.visit_newtype_struct(self),
        }
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Reason> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_tuple_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: usize,
        visitor: V,
    ) -> Result<V::Value, Reason> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Reason> {
        self.deserialize_map(visitor)
    }

    fn deserialize_enum<V: Visitor<'de>>(
        self,
        name: &'static str,
        variants: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, Reason> {
        if let Some(value) = self.embedded_json() {
            return Reader { value: &value, ..self }.deserialize_enum(name, variants, visitor);
        }
        match (&self.value.0, self.take_as_text()) {
            (Tree::Map(entries), _) if entries.len() == 1 => {
                visitor.visit_enum(de::value::MapAccessDeserializer::new(Entries(self, entries)))
            }
            (_, Some(text)) => visitor.visit_enum(text.into_deserializer()),
            _ => self.read_plain(None, visitor),
        }
    }
}

struct Items<'r>(Reader<'r>, std::iter::Enumerate<std::slice::Iter<'r, FreeValue>>);

impl<'de> de::SeqAccess<'de> for Items<'_> {
    type Error = Reason;

    fn next_element_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Reason> {
        let next = self.1.next();
        next.map(|(index, item)| self.0.below(index.to_string(), item, seed))
            .transpose()
    }
}

/// The entries of a map that are not read yet.
struct Entries<'r>(Reader<'r>, &'r [(FreeValue, FreeValue)]);

impl<'de> de::MapAccess<'de> for Entries<'_> {
    type Error = Reason;

    fn next_key_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<Option<S::Value>, Reason> {
        let read = |(key, _): &(FreeValue, _)| {
            Reader {
                reading: Reading::Typed,
                ..self.0
            }
            .below(key.spelled().unwrap_or_default(), key, seed)
        };
        self.1.first().map(read).transpose()
    }

    fn next_value_seed<S: DeserializeSeed<'de>>(&mut self, seed: S) -> Result<S::Value, Reason> {
        let (key, value) = self
            .1
            .split_off_first()
            .ok_or_else(|| Reason::Plain("missing value".to_owned()))?;
        self.0.below(key.spelled().unwrap_or_default(), value, seed)
    }
}
