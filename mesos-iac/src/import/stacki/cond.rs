//! Evaluates Stacki's conditions: the Python expressions in the `cond` attributes of its XML files. Such an expression
//! can also serve as a [`Condition`] in a cluster definition.

use super::python::Interpreter;
use super::syntax::{self, ParsedExpr};
use super::xml::{TextPiece, split_entities};
use crate::__private::JsonForm;
use crate::model::{AttributeValue, Condition, Error, HostView, Key, attribute_json};
use mesos_iac_core::__private::CollectTree as _;
use serde_json::Value as Json;
use std::collections::{BTreeMap, BTreeSet};

/// Placeholder for a dot. Stacki substitutes it for each dot in a condition, so that `os.version` becomes a valid
/// Python identifier.
pub(super) const DOT_PLACEHOLDER: &str = "_DOT_";

/// Releases of Stacki that evaluate conditions differently.
#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
#[non_exhaustive]
pub enum Release {
    /// Rocks: like Stacki 1 to 4, but dots and operators are passed to Python unchanged.
    Rocks,
    /// Stacki 1 to 4: numeric values are numbers, and an error stops the installation.
    #[value(name = "4", aliases = ["1", "2", "3"])]
    Stacki4,
    /// Stacki 5: numeric values are texts, and an error makes the condition false.
    #[value(name = "5")]
    Stacki5,
}

/// Value of an attribute in Stacki's database.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum CondValue {
    /// Text. Booleans and numbers are stored as text too.
    Text(String),
    /// A list, such as `pallets`.
    List(Vec<String>),
}

impl From<&str> for CondValue {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

/// Error from parsing or evaluating a Stacki condition.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum CondError {
    /// The condition is not valid Python. For Stacki 5, this error is never returned: the condition is false instead.
    #[error("invalid syntax: expected a Python expression")]
    Syntax,
    /// Evaluating the condition raises a Python exception. For Stacki 5, this error is never returned: the condition is
    /// false instead.
    #[error("invalid operands: Python raises an exception")]
    Exception,
    /// The condition uses a part of Python that this crate does not implement.
    #[error("{0} is not supported")]
    Unsupported(String),
}

impl CondError {
    pub(super) fn unsupported(part: impl Into<String>) -> Self {
        Self::Unsupported(part.into())
    }
}

/// A parsed Stacki condition. Evaluation either gives the same result as Stacki or returns an error.
///
/// ```
/// use mesos_iac::import::stacki::{Cond, Release};
///
/// let rack = |name: &str| (name == "rack").then(|| "0".into());
/// assert!(Cond::parse("rack == 0 and not undefined", Release::Stacki4)?.evaluate(rack)?);
/// assert!(!Cond::parse("rack == 0", Release::Stacki5)?.evaluate(rack)?);
/// # Ok::<(), mesos_iac::import::stacki::CondError>(())
/// ```
#[derive(Debug, Clone)]
pub struct Cond {
    pub(super) text: String,
    pub(super) release: Release,
    /// The parsed expression. Attribute values are not known at parse time, so each attribute reference (`&NAME;`) is
    /// replaced by a dummy value. `None` if the condition has a syntax error.
    pub(super) parsed: Option<ParsedExpr>,
}

impl Cond {
    /// Parses a condition. The text can refer to attributes as XML entities, as in `'&release;' == '7.x'`. The caller
    /// must already have decoded XML's predefined entities, such as `&lt;`.
    ///
    /// # Errors
    /// The condition is not supported or has a syntax error. For Stacki 5, a syntax error makes the condition false
    /// instead.
    pub fn parse(text: &str, release: Release) -> Result<Self, CondError> {
        let parsed = match syntax::parse(&expand_entities(text, &|_| Some("1".into()))?, release) {
            Err(CondError::Syntax) if release == Release::Stacki5 => None,
            result => Some(result?),
        };
        Ok(Self {
            text: text.to_owned(),
            release,
            parsed,
        })
    }

    /// Returns whether the condition holds. The callback `attribute` returns the value of the named attribute, or
    /// `None` if the attribute is undefined.
    ///
    /// # Errors
    /// This crate does not support an operation on the given attribute values, or Python would raise an exception. For
    /// Stacki 5, an exception makes the condition false instead.
    pub fn evaluate(&self, attribute: impl Fn(&str) -> Option<CondValue>) -> Result<bool, CondError> {
        let interpreter = Interpreter {
            release: self.release,
            attribute: &attribute,
        };
        // `Self::parse` used a dummy value for each XML entity (`&NAME;`). The real attribute values are inserted as
        // plain text and can change the syntax of the condition, so parse it again with those values.
        let parsed = syntax::parse(&expand_entities(&self.text, &attribute)?, self.release);
        match parsed.and_then(|parsed| interpreter.holds(&parsed.expr)) {
            Err(CondError::Syntax | CondError::Exception) if self.release == Release::Stacki5 => Ok(false),
            result => result,
        }
    }

    /// Returns the names of the attributes that the condition reads.
    #[must_use]
    pub fn attributes(&self) -> BTreeSet<String> {
        let names = self.parsed.iter().flat_map(|parsed| &parsed.names);
        split_entities(&self.text)
            .iter()
            .filter_map(TextPiece::entity_name)
            .chain(names)
            .cloned()
            .collect_tree()
    }
}

fn expand_entities(text: &str, attribute: &dyn Fn(&str) -> Option<CondValue>) -> Result<String, CondError> {
    let expand = |piece| match piece {
        TextPiece::Text(text) => Ok(text),
        TextPiece::Entity(name) => match attribute(&name) {
            None => Ok(String::new()),
            Some(CondValue::Text(text)) => Ok(text.replace(['\t', '\n'], " ")),
            Some(CondValue::List(items)) if items.iter().any(|item| item.contains(['\'', '\\'])) => {
                Err(CondError::unsupported("a quote or backslash in a list entity"))
            }
            Some(CondValue::List(items)) => {
                let quoted: Vec<String> = items.iter().map(|item| format!("'{item}'")).collect();
                Ok(format!("[{}]", quoted.join(", ")))
            }
        },
    };
    split_entities(text).into_iter().map(expand).collect()
}

type AttributeReader = Box<dyn Fn(&HostView<'_>) -> Result<Json, Error> + Send + Sync>;

/// Builds a [`Condition`] from the text of a Stacki condition; see [`cond`].
#[must_use = "call `.build()` to get the condition"]
pub struct CondBuilder {
    text: String,
    release: Release,
    readers: BTreeMap<&'static str, AttributeReader>,
}

/// Starts building a [`Condition`] from the text of a Stacki condition, for use in a cluster definition.
///
/// The condition can always use the attributes `hostname`, `hostaddr` and `appliance`. Make any other attribute
/// available with [`CondBuilder::with`]. As in Stacki, an attribute whose value is an empty string counts as undefined.
pub fn cond(text: &str, release: Release) -> CondBuilder {
    CondBuilder {
        text: text.to_owned(),
        release,
        readers: BTreeMap::new(),
    }
}

impl CondBuilder {
    /// Makes an attribute available to the condition, under the name of `key`.
    pub fn with<T: AttributeValue>(mut self, key: Key<T>) -> Self {
        self.readers.insert(
            key.name(),
            Box::new(move |host| attribute_json(host, key, JsonForm::Plain)),
        );
        self
    }

    /// Returns the condition. The command `check` reports invalid expressions and missing attributes.
    #[must_use]
    pub fn build(self) -> Condition {
        let names = self.readers.keys().copied().collect();
        Condition::custom(format!("({})", self.text), names, move |host| self.holds(host))
    }

    fn holds(&self, host: &HostView<'_>) -> Result<bool, Error> {
        let cond = Cond::parse(&self.text, self.release).map_err(|error| self.evaluation_error(error))?;
        let mut values = BTreeMap::new();
        for name in cond.attributes() {
            values.extend(self.read_attribute(&name, host)?.map(|value| (name, value)));
        }
        cond.evaluate(|name| values.get(name).cloned())
            .map_err(|error| self.evaluation_error(error))
    }

    fn read_attribute(&self, name: &str, host: &HostView<'_>) -> Result<Option<CondValue>, Error> {
        let text = |json: &Json| json.as_str().map_or_else(|| json.to_string(), ToOwned::to_owned);
        Ok(match (self.readers.get(name), name) {
            (Some(read), _) => match read(host)? {
                Json::Array(items) => Some(CondValue::List(items.iter().map(text).collect())),
                Json::Object(_) => return Err(self.evaluation_error(format!("`{name}` is a secret or a struct"))),
                json if json.is_null() || json == "" => None,
                json => Some(CondValue::Text(text(&json))),
            },
            (None, "hostname") => Some(host.name().as_str().into()),
            (None, "hostaddr") => Some(host.addr()?.into()),
            (None, "appliance") => host.appliance().map(Into::into),
            (None, _) => {
                return Err(self.evaluation_error(format!("unknown attribute `{name}`; pass its key to `.with(…)`")));
            }
        })
    }

    fn evaluation_error(&self, reason: impl std::fmt::Display) -> Error {
        Error::message(format!("cannot evaluate `{}`: {reason}", self.text))
    }
}
