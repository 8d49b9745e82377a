use super::escape::is_unsafe_to_display;
use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::borrow::Borrow;
use std::fmt;
use std::str::FromStr;

pub(super) const MAX_HOST_NAME_BYTES: usize = 253;

/// An invalid name.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NameError {
    label: &'static str,
    name: String,
    reason: String,
}

impl NameError {
    /// Creates an error. `label` describes the type of name, such as `host name`.
    pub(super) fn new(label: &'static str, name: &str, reason: impl Into<String>) -> Self {
        Self {
            label,
            name: name.to_owned(),
            reason: reason.into(),
        }
    }
}

impl fmt::Display for NameError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid {} {:?}: {}", self.label, self.name, self.reason)
    }
}

impl std::error::Error for NameError {}

macro_rules! text_newtype {
    ($name:ident) => {
        impl $name {
            /// Returns the name as text.
            #[must_use]
            pub fn as_str(&self) -> &str {
                &self.0
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(&self.0)
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.write_str(&self.0)
            }
        }

        impl FromStr for $name {
            type Err = NameError;

            fn from_str(text: &str) -> Result<Self, NameError> {
                Self::new(text)
            }
        }

        impl Borrow<str> for $name {
            fn borrow(&self) -> &str {
                &self.0
            }
        }

        impl Serialize for $name {
            fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
                serializer.serialize_str(&self.0)
            }
        }

        impl<'de> Deserialize<'de> for $name {
            fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
                Self::new(&String::deserialize(deserializer)?).map_err(de::Error::custom)
            }
        }
    };
}

/// The name of a host in the definition, such as `backend-0-0` or `zk1.example.org`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HostName(String);

impl HostName {
    /// Creates a host name.
    ///
    /// # Errors
    /// The name is empty, is longer than 253 bytes, or starts with `-` or `.`. A name is also rejected if it contains
    /// anything except ASCII letters, digits, `-`, `_` and `.`. Other characters could be dangerous, because host names
    /// are used as directory names and command-line arguments.
    pub fn new(name: &str) -> Result<Self, NameError> {
        let refuse = |reason: &str| Err(NameError::new("host name", name, reason));
        if name.is_empty() {
            return refuse("it is empty");
        }
        if name.len() > MAX_HOST_NAME_BYTES {
            return refuse("it is longer than 253 bytes");
        }
        if name.starts_with(['-', '.']) {
            return refuse("it starts with `-` or `.`");
        }
        if let Some(c) = name
            .chars()
            .find(|c| !(c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.')))
        {
            return refuse(&format!("it contains {c:?}"));
        }
        Ok(Self(name.to_owned()))
    }
}

text_newtype!(HostName);

/// The name of a resource kind, in the form `namespace.kind`: `core.file`, `hdfs.dir`. The namespace can be the crate
/// name, for example.
///
/// Each kind declares its name explicitly. The name must stay stable, because it is sent to hosts and stored on disk.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct KindName(String);

impl KindName {
    /// Creates a kind name.
    ///
    /// # Errors
    /// The name is invalid. A valid name has at least two words joined by dots. Each word starts with a lower-case
    /// letter, and contains only lower-case letters, digits, `-` and `_`.
    pub fn new(name: &str) -> Result<Self, NameError> {
        // Each lookup of a resource comes here, and `split` is slow in a debug build.
        let (mut is_valid, mut has_dot, mut starts_word) = (true, false, true);
        for byte in name.as_bytes() {
            is_valid &= matches!(
                (byte, starts_word),
                (b'a'..=b'z', _) | (b'0'..=b'9' | b'-' | b'_' | b'.', false)
            );
            starts_word = *byte == b'.';
            has_dot |= starts_word;
        }
        if !is_valid || !has_dot || starts_word {
            let reason = "expected `owner.kind` in lower case, such as `hdfs.dir`";
            return Err(NameError::new("kind", name, reason));
        }
        Ok(Self(name.to_owned()))
    }

    /// Returns the name without the `core.` prefix that built-in kinds have.
    #[must_use]
    pub fn short(&self) -> &str {
        self.0.strip_prefix("core.").unwrap_or(&self.0)
    }
}

text_newtype!(KindName);

/// The identity of a resource on its host: its kind and its key, such as a path. Written as `file[/etc/mesos/zk]`.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(deny_unknown_fields, try_from = "UncheckedId")]
pub struct ResourceId {
    /// Kind, such as `core.file`.
    pub kind: KindName,
    /// Key that identifies the resource within its kind, such as a path, a package name or a unit name.
    pub key: String,
}

/// A deserialized [`ResourceId`] that is not validated yet. Validation is needed because the data may come from a
/// compromised host.
#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct UncheckedId {
    kind: KindName,
    key: String,
}

impl TryFrom<UncheckedId> for ResourceId {
    type Error = NameError;

    fn try_from(id: UncheckedId) -> Result<Self, NameError> {
        Self::new(id.kind.as_str(), id.key)
    }
}

impl ResourceId {
    /// Creates a resource ID from a kind name and a key.
    ///
    /// # Errors
    /// The kind name is invalid, or the key is empty or contains a control character.
    pub fn new(kind: &str, key: impl Into<String>) -> Result<Self, NameError> {
        let kind = KindName::new(kind)?;
        let key = key.into();
        if key.is_empty() {
            return Err(NameError::new("resource key", &key, "it is empty"));
        }
        if key.chars().any(is_unsafe_to_display) {
            let reason = "it contains a control character";
            return Err(NameError::new("resource key", &key, reason));
        }
        Ok(Self { kind, key })
    }
}

impl fmt::Display for ResourceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(&format!("{}[{}]", self.kind.short(), self.key))
    }
}

impl fmt::Debug for ResourceId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}[{}]", self.kind, self.key)
    }
}

impl FromStr for ResourceId {
    type Err = NameError;

    /// Parses an ID such as `file[/etc/mesos/zk]` or `hdfs.dir[/data]`. If the kind name has no dot, it refers to a
    /// built-in kind and gets the prefix `core.`.
    fn from_str(text: &str) -> Result<Self, NameError> {
        let invalid = || {
            let reason = "expected `kind[key]`, such as `file[/etc/mesos/zk]`";
            NameError::new("resource", text, reason)
        };
        let (kind, rest) = text.split_once('[').ok_or_else(invalid)?;
        let key = rest.strip_suffix(']').ok_or_else(invalid)?;
        if kind.contains('.') {
            Self::new(kind, key)
        } else {
            Self::new(&format!("core.{kind}"), key)
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn host_names_reject_special_characters() {
        for name in ["backend-0-0", "zk1.example.org", "10.1.2.3", "a_b"] {
            assert_eq!(HostName::new(name).unwrap().as_str(), name);
        }
        for name in ["", "-oProxyCommand", "..", "a/b", "a b", "a\n", "ä"] {
            assert!(HostName::new(name).is_err(), "{name:?}");
        }
    }

    #[test]
    fn kind_names_require_a_namespace() {
        assert_eq!(KindName::new("core.file").unwrap().short(), "file");
        assert_eq!(KindName::new("hdfs.dir").unwrap().short(), "hdfs.dir");
        for name in ["file", "Core.file", "core.", ".file", "core.fi le"] {
            assert!(KindName::new(name).is_err(), "{name:?}");
        }
    }

    #[test]
    fn resource_ids_round_trip() {
        for text in ["file[/etc/a[0]]", "package[mesos]", "hdfs.dir[/x]"] {
            assert_eq!(text.parse::<ResourceId>().unwrap().to_string(), text);
        }
        assert!("file".parse::<ResourceId>().is_err());
        assert!("file[]".parse::<ResourceId>().is_err());
    }

    #[test]
    fn deserialized_ids_are_validated() {
        for key in [r"\u001b[2J", r"\u202e", ""] {
            let json = format!(r#"{{"kind":"core.file","key":"{key}"}}"#);
            assert!(serde_json::from_str::<ResourceId>(&json).is_err(), "{key}");
        }
        let id: ResourceId = "file[/x]".parse().unwrap();
        assert_eq!(
            serde_json::from_str::<ResourceId>(&serde_json::to_string(&id).unwrap()).unwrap(),
            id
        );
    }
}
