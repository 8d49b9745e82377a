use crate::words::Mode;
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::fmt;

/// The maximum size in bytes of a text in a diff. Longer texts are represented by length and digest.
pub(crate) const MAX_SHOWN_BYTES: usize = 256 * 1024;

/// The result of comparing a host with the desired state.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[must_use]
pub enum Check {
    /// The host matches the desired state.
    NoChange,
    /// The host differs from the desired state. `apply` makes exactly the changes in this diff.
    Change(Diff),
}

impl From<Diff> for Check {
    /// Returns [`Check::NoChange`] for an empty diff, and [`Check::Change`] for any other diff.
    fn from(diff: Diff) -> Self {
        if diff.is_empty() {
            Self::NoChange
        } else {
            Self::Change(diff)
        }
    }
}

/// The properties in which a resource on the host differs from its desired state.
///
/// All resource kinds report their differences with this type. Plans, reports and saved files therefore need no
/// kind-specific code.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Diff {
    /// The properties that differ, in the order in which they were added.
    pub changes: Vec<Change>,
}

/// A property whose value on the host differs from its desired value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Change {
    /// The property, such as `content`, `mode` or `running`.
    pub property: String,
    /// The value on the host.
    pub from: Shown,
    /// The desired value.
    pub to: Shown,
}

/// A property value for display.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub enum Shown {
    /// No value, because the object doesn't exist.
    Absent,
    /// A value on one line.
    Value(String),
    /// A text with several lines, to be compared line by line.
    Text(String),
    /// Content that is binary or too long to show.
    Bytes {
        /// The length in bytes.
        length: u64,
        /// The hexadecimal SHA-256 digest.
        sha256: String,
    },
    /// A secret, or a value that may contain one.
    Secret,
}

impl Shown {
    /// Converts non-secret content for display. Binary or long content is shown as its length and digest.
    #[must_use]
    pub fn content(bytes: &[u8]) -> Self {
        match std::str::from_utf8(bytes) {
            Ok(text) if text.len() <= MAX_SHOWN_BYTES && !text.contains('\0') => Self::Text(text.to_owned()),
            _ => Self::Bytes {
                length: bytes.len() as u64,
                sha256: hex(&Sha256::digest(bytes)),
            },
        }
    }
}

/// Returns the bytes as lower-case hexadecimal digits.
pub fn hex(bytes: &[u8]) -> String {
    let digit = |value: u8| char::from_digit(u32::from(value), 16).unwrap_or_default();
    bytes
        .iter()
        .flat_map(|byte| [digit(byte >> 4), digit(byte & 0xf)])
        .collect()
}

impl fmt::Display for Shown {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Absent => f.write_str("absent"),
            Self::Value(value) => f.write_str(value),
            Self::Text(text) => write!(f, "{} bytes", text.len()),
            Self::Bytes { length, sha256 } => write!(f, "{length} bytes, sha256 {sha256}"),
            Self::Secret => f.write_str("(secret)"),
        }
    }
}

impl From<&str> for Shown {
    fn from(value: &str) -> Self {
        value.to_owned().into()
    }
}

impl From<String> for Shown {
    /// Converts a single line to [`Shown::Value`]. Passes text with line breaks to [`Shown::content`].
    fn from(value: String) -> Self {
        match value.contains('\n') {
            true => Self::content(value.as_bytes()),
            false => Self::Value(value),
        }
    }
}

impl From<bool> for Shown {
    fn from(value: bool) -> Self {
        Self::Value(if value { "yes" } else { "no" }.to_owned())
    }
}

impl From<Mode> for Shown {
    fn from(value: Mode) -> Self {
        Self::Value(value.to_string())
    }
}

impl<T: Into<Self>> From<Option<T>> for Shown {
    fn from(value: Option<T>) -> Self {
        value.map_or(Self::Absent, Into::into)
    }
}

impl Diff {
    /// Last property of a change that repeats one that failed or was cut off.
    pub const UNFINISHED: &'static str = "unfinished";

    /// Compares a single text property. The diff is empty if `current` is the desired text.
    #[must_use]
    pub fn of(property: &str, current: Option<&str>, desired: &str) -> Self {
        let mut diff = Self::new();
        diff.compare(property, current.map(str::to_owned), Some(desired.to_owned()));
        diff
    }

    /// Creates an empty diff.
    #[must_use]
    pub const fn new() -> Self {
        Self { changes: Vec::new() }
    }

    /// Adds a property that differs.
    pub fn push(&mut self, property: &str, from: impl Into<Shown>, to: impl Into<Shown>) {
        self.changes.push(Change {
            property: property.to_owned(),
            from: from.into(),
            to: to.into(),
        });
    }

    /// Adds a property if its current value differs from the desired one. Does nothing if `desired` is `None`, which
    /// means that the property is not managed.
    pub fn compare<T>(&mut self, property: &str, current: Option<T>, desired: Option<T>)
    where
        T: PartialEq + Into<Shown>,
    {
        if desired.is_some() && current != desired {
            self.push(property, current, desired);
        }
    }

    /// Returns whether the diff has no changes.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.changes.is_empty()
    }

    /// Returns the change to `property`, or `None` if that property does not differ.
    #[must_use]
    pub fn change(&self, property: &str) -> Option<&Change> {
        self.changes.iter().find(|change| change.property == property)
    }

    /// Returns whether a property differs.
    #[must_use]
    pub fn has(&self, property: &str) -> bool {
        self.change(property).is_some()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn ignores_unmanaged_and_equal_properties() {
        let mut diff = Diff::new();
        diff.compare("mode", Some(Mode::FILE), None);
        diff.compare("owner", Some("root"), Some("root"));
        assert_eq!(Check::from(diff.clone()), Check::NoChange);
        diff.compare("mode", None, Some(Mode::FILE));
        assert_eq!(diff.change("mode").unwrap().from, Shown::Absent);
        assert_eq!(Check::from(diff.clone()), Check::Change(diff));
    }

    #[test]
    fn multiline_values_are_shown_as_text() {
        let mut diff = Diff::new();
        diff.compare("content", Some("a\n".to_owned()), Some("a\nb\n".to_owned()));
        let change = diff.change("content").unwrap();
        assert_eq!(
            (&change.from, &change.to),
            (&Shown::Text("a\n".into()), &Shown::Text("a\nb\n".into()))
        );
    }

    #[test]
    fn shows_long_and_binary_content_as_digest() {
        assert!(matches!(Shown::content(b"a\nb\n"), Shown::Text(_)));
        assert!(matches!(Shown::content(&[0xff, 0]), Shown::Bytes { length: 2, .. }));
        assert!(matches!(
            Shown::content(&vec![b'x'; MAX_SHOWN_BYTES + 1]),
            Shown::Bytes { .. }
        ));
    }
}
