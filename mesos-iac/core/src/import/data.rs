//! Untyped values from imported files, before they are converted to the types of attributes.

use super::source::error_at;
use crate::model::Problem;
use crate::words::Location;
use serde_json::Value as Json;

/// A named value in a file: a variable, a cell of a table, or an entry of a map.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Variable {
    /// Name of the variable, column or key.
    pub name: String,
    /// Imported value, not yet converted to the type of an attribute.
    pub value: Data,
    /// File and line where the variable is set.
    pub at: Location,
    /// `FILE#KEY` of the variable, if it contains encrypted values that a run can read from a file.
    pub(super) secret_address: Option<Box<str>>,
    /// The name that Ansible reads, if a file of secrets spells the key differently: `83` for `0123`.
    pub(super) ansible_name: Option<Box<str>>,
    pub(super) is_from_command: bool,
    /// The key as Ansible reads it, if that is a number or a boolean.
    pub(super) typed_key: Option<Box<Json>>,
    /// Set if the value is text that YAML reads as a date.
    pub(super) is_date: bool,
}

impl Variable {
    pub(super) fn new(name: impl Into<String>, value: Data, at: &Location) -> Self {
        Self {
            name: name.into(),
            value,
            at: at.clone(),
            secret_address: None,
            ansible_name: None,
            is_from_command: false,
            typed_key: None,
            is_date: false,
        }
    }

    /// Creates the entry of a map. `name` is the text of `key`.
    pub(super) fn with_key(name: String, key: &Data, value: Data, at: &Location) -> Self {
        Self {
            typed_key: matches!(key, Data::Scalar { .. }).then(|| Box::new(key.to_json())),
            ..Self::new(name, value, at)
        }
    }

    /// Returns the value as it is written in the file. Returns an error unless the value is text, a number or a
    /// boolean.
    pub(super) fn require_text(&self) -> Result<&str, Problem> {
        self.value.text().ok_or_else(|| {
            let content = self.value.unsupported().unwrap_or("no single value");
            error_at(
                &self.at,
                format!("variable `{}` contains {content}: expected plain text", self.name),
            )
        })
    }
}

/// An element of a list.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub struct Item {
    /// Value of the list element.
    pub value: Data,
    /// File and line of the list element.
    pub at: Location,
    /// Set if the value is text that YAML reads as a date.
    pub(super) is_date: bool,
}

impl Item {
    pub(super) const fn new(value: Data, at: Location) -> Self {
        Self {
            value,
            at,
            is_date: false,
        }
    }
}

/// An imported value, as it is written in the file.
#[derive(Debug, Clone, PartialEq)]
#[non_exhaustive]
pub enum Data {
    /// No value: `null`, `~` or `None`.
    Null,
    /// Text, without its quotes. Table cells are always imported as text.
    Text(String),
    /// A number or a boolean.
    Scalar {
        /// The spelling in the file, such as `1.10` or `yes`.
        text: String,
        /// The value that Ansible reads, such as `1.1` or `true`.
        value: Json,
    },
    /// A value that JSON cannot represent, such as a timestamp or NaN. An attribute receives such a value as text.
    Special {
        /// The spelling in the file.
        text: String,
        /// Description of the type that Ansible infers for the value, such as `a timestamp`.
        kind: &'static str,
    },
    /// Text that contains Jinja syntax. A [`Mapping`](super::Mapping) rejects it, and
    /// [`VariableFiles`](super::ansible::VariableFiles) evaluates it.
    Template(String),
    /// A value encrypted with Ansible Vault. Only an attribute of the type `Secret` can take it.
    Encrypted,
    /// A list.
    List(Vec<Item>),
    /// A map with unique keys. The entries are in the same order as in the file.
    Map(Vec<Variable>),
}

impl Data {
    /// Returns the original spelling of a string, number or boolean.
    #[must_use]
    pub fn text(&self) -> Option<&str> {
        match self {
            Self::Text(text) | Self::Scalar { text, .. } | Self::Special { text, .. } => Some(text),
            _ => None,
        }
    }

    /// Returns the value as Ansible reads it. Templates are not evaluated, and encrypted values become `null`.
    #[must_use]
    pub fn to_json(&self) -> Json {
        self.to_json_with(&|leaf| match leaf {
            Self::Scalar { value, .. } => value.clone(),
            Self::Template(text) => text.as_str().into(),
            other => other.text().into(),
        })
    }

    /// Returns `a Jinja template` or `an encrypted value` if the value contains one. Neither is a plain value.
    #[must_use]
    pub fn unsupported(&self) -> Option<&'static str> {
        self.find_leaf(&|leaf| match leaf {
            Self::Template(_) => Some("a Jinja template"),
            Self::Encrypted => Some("an encrypted value"),
            _ => None,
        })
    }

    /// Returns the keys and list positions that lead to the first value that is not plain.
    pub(super) fn path_of_unsupported(&self) -> Option<Vec<String>> {
        let below = |key: String, value: &Self| Some([vec![key], value.path_of_unsupported()?].concat());
        match self {
            Self::List(items) => items
                .iter()
                .enumerate()
                .find_map(|(index, item)| below(index.to_string(), &item.value)),
            Self::Map(entries) => entries.iter().find_map(|entry| below(entry.name.clone(), &entry.value)),
            leaf => leaf.unsupported().map(|_| Vec::new()),
        }
    }

    /// Describes the first place in the value where Ansible reads something other than the written text, for example
    /// ``Ansible reads `1.10` as 1.1``. Returns `None` if there is no such place.
    #[must_use]
    pub fn difference(&self) -> Option<String> {
        self.find_leaf(&|leaf| match leaf {
            Self::Scalar { text, value } if !text.eq_ignore_ascii_case(&value.to_string()) => {
                Some(format!("Ansible reads `{text}` as {value}"))
            }
            Self::Special { text, kind } => Some(format!("Ansible reads `{text}` as {kind}")),
            _ => None,
        })
    }

    /// Converts the value to JSON. Recurses into lists and maps, and calls `convert` for each leaf.
    pub(super) fn to_json_with(&self, convert: &dyn Fn(&Self) -> Json) -> Json {
        match self {
            Self::List(items) => items.iter().map(|item| item.value.to_json_with(convert)).collect(),
            Self::Map(entries) => entries
                .iter()
                .map(|entry| (entry.name.clone(), entry.value.to_json_with(convert)))
                .collect(),
            leaf => convert(leaf),
        }
    }

    /// Calls `find` for each leaf in nested lists and maps, and returns the first result that is not `None`.
    pub(super) fn find_leaf<T>(&self, find: &dyn Fn(&Self) -> Option<T>) -> Option<T> {
        match self {
            Self::List(items) => items.iter().find_map(|item| item.value.find_leaf(find)),
            Self::Map(entries) => entries.iter().find_map(|entry| entry.value.find_leaf(find)),
            leaf => find(leaf),
        }
    }

    /// Returns the nested value at a path of keys and list positions, with its place. `at` is the place of this value.
    pub(super) fn descend<'d>(&'d self, at: &'d Location, path: &[String]) -> (&'d Self, &'d Location) {
        let next = path.split_first().and_then(|(key, rest)| match self {
            Self::List(items) => items
                .get(key.parse::<usize>().ok()?)
                .map(|item| item.value.descend(&item.at, rest)),
            _ => self.get(key).map(|entry| entry.value.descend(&entry.at, rest)),
        });
        next.unwrap_or((self, at))
    }

    /// Returns the map entry named `key`. Returns `None` if there is no such entry, or if the value is not a map.
    pub(super) fn get(&self, key: &str) -> Option<&Variable> {
        match self {
            Self::Map(entries) => entries.iter().find(|entry| entry.name == key),
            _ => None,
        }
    }
}
