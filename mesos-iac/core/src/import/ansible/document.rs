//! Finds secrets by key in a YAML or JSON document. Errors never quote the document.

use super::yaml;
use crate::import::source::{Origin, Source};
use crate::import::{Data, Variable};
use crate::kinds::split_key;
use crate::model::{BASE64_ANY_PADDING, Problem, Problems};
use base64::Engine as _;
use std::collections::BTreeMap;

/// The kind of [`Data::Special`] that holds the text of a `!vault` value.
pub(super) const CIPHERTEXT: &str = "an encrypted value";
/// The kind of [`Data::Special`] that holds the text of a `!!binary` value.
pub(super) const BINARY: &str = "binary data";
/// The kind of [`Data::Special`] for a value whose tag is unknown or does not fit.
pub(super) const UNKNOWN_TAG: &str = "a value with a tag";

pub(crate) struct Document {
    root: Data,
    duplicate_line: Option<u32>,
}

pub(crate) enum Leaf<'d> {
    /// Text, a number or a boolean, as it is written.
    Text(&'d str),
    /// The text of a `!vault` value.
    Encrypted(&'d str),
    /// Text that Ansible would evaluate.
    Template(&'d str),
    Binary(Vec<u8>),
}

impl<'d> Leaf<'d> {
    fn of(data: &'d Data) -> Result<Self, &'static str> {
        let encloses =
            |text: &str, start: &str, end: &str| text.split_once(start).is_some_and(|(_, rest)| rest.contains(end));
        match data {
            Data::Special { text, kind: CIPHERTEXT } => Ok(Self::Encrypted(text)),
            Data::Special { text, kind: BINARY } => BASE64_ANY_PADDING
                .decode(text.split_whitespace().collect::<String>())
                .map(Self::Binary)
                .map_err(|_| "invalid `!!binary` value: expected base64"),
            Data::Special { kind: UNKNOWN_TAG, .. } => {
                Err("unsupported YAML tag; remove it, or put text that starts with `!` in quotes")
            }
            Data::Template(text) if encloses(text, "{{", "}}") || encloses(text, "{%", "%}") => {
                Ok(Self::Template(text))
            }
            Data::Template(text) => Ok(Self::Text(text)),
            other => Ok(Self::Text(other.text().unwrap_or_default())),
        }
    }

    pub(crate) fn into_bytes(self) -> Vec<u8> {
        match self {
            Self::Text(text) | Self::Encrypted(text) | Self::Template(text) => text.into(),
            Self::Binary(bytes) => bytes,
        }
    }
}

/// The line and the content of each value, by the keys and list positions that lead to it.
pub(crate) type Values = BTreeMap<Vec<String>, (u32, Result<Vec<u8>, &'static str>)>;

/// A value, with the keys and list positions that lead to it.
type Found<'d> = (Vec<String>, &'d Data);

impl Document {
    pub(crate) fn parse(text: &[u8]) -> Result<Self, String> {
        let line = |problem: &Problem| problem.places.first().map_or(1, |place| place.at.line);
        let describe = |problem: Problem| format!("line {} of the plain text: {}", line(&problem), problem.message);
        let text = str::from_utf8(text).map_err(|_| "invalid encoding: expected YAML or JSON in UTF-8")?;
        let mut source = Source::new("", text).map_err(describe)?;
        source.origin = Origin::SecretStore;
        let mut warnings = Problems::new();
        let root = yaml::parse(&source, &mut warnings).map_err(describe)?.value;
        let duplicate = warnings
            .into_iter()
            .find(|warning| warning.message.starts_with("duplicate key"));
        Ok(Self {
            root,
            duplicate_line: duplicate.as_ref().map(line),
        })
    }

    pub(crate) fn reject_duplicate_keys(&self) -> Result<(), String> {
        self.duplicate_line.map_or(Ok(()), |line| {
            Err(format!("line {line} of the plain text: duplicate key"))
        })
    }

    pub(crate) const fn is_map(&self) -> bool {
        matches!(self.root, Data::Map(_))
    }

    /// Finds a key such as `users.0.password`. Names may contain dots themselves, as host names do. The JSON
    /// pointer `/users/0/password` finds the same value, unless a name is spelled like the pointer.
    pub(crate) fn find(&self, key: &str) -> Result<Option<Found<'_>>, String> {
        self.find_by(key, |entry| &entry.name)
    }

    /// Finds a key by the names that Ansible reads, such as `83` for `0123`. Inventories make their addresses from these.
    pub(crate) fn find_as_ansible(&self, key: &str) -> Result<Option<Found<'_>>, String> {
        self.find_by(key, |entry| entry.ansible_name.as_deref().unwrap_or(&entry.name))
    }

    fn find_by(&self, key: &str, name_of: fn(&Variable) -> &str) -> Result<Option<Found<'_>>, String> {
        let mut found = find_all(&self.root, key, name_of);
        match found.len() {
            0 if key.starts_with('/') => Ok(follow(&self.root, split_key(key), name_of)),
            0 | 1 => Ok(found.pop()),
            _ => Err(format!(
                "ambiguous key `{key}`; write it as a JSON pointer, as in `#/sites/example.org/password`"
            )),
        }
    }

    pub(crate) fn part(&self, key: &str) -> Result<Self, String> {
        let (_, part) = self.find(key)?.ok_or_else(|| format!("missing key `{key}`"))?;
        Ok(Self {
            root: part.clone(),
            duplicate_line: None,
        })
    }

    /// Returns the value of a key. `writer` names the commands that can add a missing key.
    pub(crate) fn leaf(&self, key: &str, writer: &str) -> Result<Leaf<'_>, String> {
        self.require_keys()?;
        let found = match self.find(key)? {
            None => self.find_as_ansible(key)?,
            found => found,
        };
        match found {
            None => Err(format!("missing key `{key}`; correct it, or add it with {writer}")),
            Some((_, Data::Map(_) | Data::List(_))) => Err(format!(
                "the key has a map or a list: expected one value, as in `#{key}.NAME`"
            )),
            Some((_, data)) => Ok(Leaf::of(data)?),
        }
    }

    /// Rejects a file of another format, which YAML reads as one long text.
    pub(crate) fn require_keys(&self) -> Result<(), String> {
        match self.root {
            Data::Map(_) | Data::List(_) | Data::Null => Ok(()),
            _ => Err("the file has no keys: `#KEY` needs YAML or JSON; convert the file, or use it as a whole".into()),
        }
    }

    pub(crate) fn values(&self) -> Values {
        let (mut values, mut open) = (Values::new(), vec![(Vec::new(), 1, &self.root)]);
        while let Some((keys, line, data)) = open.pop() {
            let below = |name: String| [&keys[..], &[name]].concat();
            match data {
                Data::Map(entries) => {
                    open.extend(
                        entries
                            .iter()
                            .map(|entry| (below(entry.name.clone()), entry.at.line, &entry.value)),
                    );
                }
                Data::List(items) => {
                    let items = items.iter().enumerate();
                    open.extend(items.map(|(index, item)| (below(index.to_string()), item.at.line, &item.value)));
                }
                Data::Null => {}
                leaf => drop(values.insert(keys, (line, Leaf::of(leaf).map(Leaf::into_bytes)))),
            }
        }
        values
    }

    /// Returns the first line of `values` whose value this document lacks.
    pub(crate) fn find_lost_line(&self, values: &Values) -> Option<u32> {
        let own = self.values();
        let lost = values
            .iter()
            .filter(|(keys, (_, value))| own.get(*keys).is_none_or(|(_, own)| own != value));
        lost.map(|(_, (line, _))| *line).min()
    }
}

fn follow(root: &Data, keys: Vec<String>, name_of: fn(&Variable) -> &str) -> Option<Found<'_>> {
    let value = keys.iter().try_fold(root, |data, key| match data {
        Data::Map(entries) => entries
            .iter()
            .find(|entry| name_of(entry) == key)
            .map(|entry| &entry.value),
        Data::List(items) => {
            let index = key.parse().ok().filter(|index: &usize| index.to_string() == *key)?;
            items.get(index).map(|item| &item.value)
        }
        _ => None,
    })?;
    Some((keys, value))
}

fn find_all<'d>(data: &'d Data, key: &str, name_of: fn(&Variable) -> &str) -> Vec<Found<'d>> {
    let search = |name: &str, value: &'d Data| {
        let mut found = match key.strip_prefix(name) {
            Some("") => vec![(Vec::new(), value)],
            Some(rest) if rest.starts_with('.') => find_all(value, &rest[1..], name_of),
            _ => Vec::new(),
        };
        found.iter_mut().for_each(|(keys, _)| keys.insert(0, name.to_owned()));
        found
    };
    match data {
        Data::Map(entries) => entries
            .iter()
            .flat_map(|entry| search(name_of(entry), &entry.value))
            .collect(),
        Data::List(items) => items
            .iter()
            .enumerate()
            .flat_map(|(index, item)| search(&index.to_string(), &item.value))
            .collect(),
        _ => Vec::new(),
    }
}
