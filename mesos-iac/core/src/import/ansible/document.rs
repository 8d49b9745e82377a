//! Finds secrets by key in a YAML or JSON document. Errors never quote the document.

use super::yaml;
use crate::import::Data;
use crate::import::source::{Origin, Source};
use crate::model::{Problem, Problems};

/// The kind of [`Data::Special`] that holds the text of a `!vault` value.
pub(super) const CIPHERTEXT: &str = "an encrypted value";

pub(crate) struct Document {
    root: Data,
    duplicate_line: Option<u32>,
}

pub(crate) enum Leaf<'d> {
    /// Text, a number or a boolean, as it is written.
    Text(&'d str),
    /// The text of a `!vault` value.
    Encrypted(&'d str),
}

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

    /// Finds a key such as `users.0.password`. Names may contain dots themselves, as host names do.
    pub(crate) fn find(&self, key: &str) -> Result<Option<Found<'_>>, String> {
        let mut found = find_all(&self.root, key);
        match found.len() {
            0 | 1 => Ok(found.pop()),
            _ => Err(format!(
                "ambiguous key `{key}`; rename the entry whose name contains a dot"
            )),
        }
    }

    fn require(&self, key: &str) -> Result<&Data, String> {
        let missing =
            || format!("missing key `{key}`; correct it, or add it with `secrets edit` or `secrets generate`");
        Ok(self.find(key)?.ok_or_else(missing)?.1)
    }

    pub(crate) fn part(&self, key: &str) -> Result<Self, String> {
        Ok(Self {
            root: self.require(key)?.clone(),
            duplicate_line: None,
        })
    }

    pub(crate) fn leaf(&self, key: &str) -> Result<Leaf<'_>, String> {
        match self.require(key)? {
            Data::Special { text, kind: CIPHERTEXT } => Ok(Leaf::Encrypted(text)),
            Data::Template(text) => Ok(Leaf::Text(text)),
            Data::Map(_) | Data::List(_) => Err(format!(
                "the key has a map or a list: expected one value, as in `#{key}.NAME`"
            )),
            other => Ok(Leaf::Text(other.text().unwrap_or_default())),
        }
    }
}

fn find_all<'d>(data: &'d Data, key: &str) -> Vec<Found<'d>> {
    let search = |name: &str, value: &'d Data| {
        let mut found = match key.strip_prefix(name) {
            Some("") => vec![(Vec::new(), value)],
            Some(rest) if rest.starts_with('.') => find_all(value, &rest[1..]),
            _ => Vec::new(),
        };
        found.iter_mut().for_each(|(keys, _)| keys.insert(0, name.to_owned()));
        found
    };
    match data {
        Data::Map(entries) => entries
            .iter()
            .flat_map(|entry| search(&entry.name, &entry.value))
            .collect(),
        Data::List(items) => items
            .iter()
            .enumerate()
            .flat_map(|(index, item)| search(&index.to_string(), &item.value))
            .collect(),
        _ => Vec::new(),
    }
}
