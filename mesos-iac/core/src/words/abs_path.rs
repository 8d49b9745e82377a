use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::borrow::Borrow;
use std::fmt;
use std::path::Path;
use std::str::FromStr;

/// Maximum length of a path on Linux, in bytes.
pub(crate) const MAX_PATH_BYTES: usize = 4095;

/// An absolute path on a host: UTF-8, without `.`, `..`, empty components, control characters or a trailing slash.
///
/// Paths are normalized when they are created, so equal paths have equal text.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct AbsPath(String);

/// An invalid path.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PathError {
    path: String,
    reason: &'static str,
}

impl fmt::Display for PathError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid path {:?}: {}", self.path, self.reason)
    }
}

impl std::error::Error for PathError {}

/// Returns whether a path is short, in ASCII, and certainly valid and normal. Each resource parses many paths, and
/// iterators are slow in a debug build.
const fn is_plain_path(path: &[u8]) -> bool {
    let [b'/', after_root @ ..] = path else { return false };

    let (mut rest, mut previous) = (after_root, b'/');
    while let [byte, others @ ..] = rest {
        if matches!((previous, *byte), (b'/', b'/' | b'.') | (_, ..b' ' | 0x7f..)) {
            return false;
        }
        (rest, previous) = (others, *byte);
    }
    previous != b'/' && path.len() <= 255
}

impl AbsPath {
    /// Returns the root directory.
    #[must_use]
    pub fn root() -> Self {
        Self("/".to_owned())
    }

    /// Creates a normalized path.
    ///
    /// # Errors
    /// The path is relative, too long, or contains `..` or a control character.
    pub fn new(path: impl AsRef<str>) -> Result<Self, PathError> {
        Self::parse(path.as_ref())
    }

    fn parse(path: &str) -> Result<Self, PathError> {
        if is_plain_path(path.as_bytes()) {
            return Ok(Self(path.to_owned()));
        }

        let invalid = |reason| PathError {
            path: path.to_owned(),
            reason,
        };
        if !path.starts_with('/') {
            return Err(invalid("expected an absolute path, which starts with `/`"));
        }
        if path.chars().any(char::is_control) {
            return Err(invalid("it contains a control character"));
        }
        if path.len() > MAX_PATH_BYTES {
            return Err(invalid("it is longer than 4095 bytes, the limit of Linux"));
        }
        let mut normal = String::with_capacity(path.len());
        for component in path.split('/') {
            match component {
                "" | "." => {}
                ".." => return Err(invalid("`..` is not allowed: write the path without it")),
                component if component.len() > 255 => {
                    return Err(invalid("a component is longer than 255 bytes"));
                }
                component => {
                    normal.push('/');
                    normal.push_str(component);
                }
            }
        }
        if normal.is_empty() {
            normal.push('/');
        }
        Ok(Self(normal))
    }

    /// Returns the path as text.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.0
    }

    /// Returns the path as a standard library [`Path`].
    #[must_use]
    pub fn as_path(&self) -> &Path {
        Path::new(&self.0)
    }

    /// Returns the parent directory, or `None` for the root.
    #[must_use]
    pub fn parent(&self) -> Option<Self> {
        let cut = self.0.rfind('/')?;
        match (cut, self.0.len()) {
            (0, 1) => None,
            (0, _) => Some(Self::root()),
            _ => Some(Self(self.0[..cut].to_owned())),
        }
    }

    /// Returns all parent directories, starting with the direct parent and ending with the root.
    pub fn ancestors(&self) -> impl Iterator<Item = Self> + use<> {
        std::iter::successors(self.parent(), Self::parent)
    }

    /// Returns the last component, which is empty for the root.
    #[must_use]
    pub fn file_name(&self) -> &str {
        self.0.rsplit('/').next().unwrap_or_default()
    }

    /// Returns the path of `name` in this directory.
    ///
    /// # Errors
    /// The joined path is invalid: see [`AbsPath::new`].
    pub fn join(&self, name: &str) -> Result<Self, PathError> {
        Self::new(format!("{}/{name}", self.0))
    }

    /// Returns whether this path equals `directory` or is inside `directory`.
    #[must_use]
    pub fn is_within(&self, directory: &Self) -> bool {
        self.as_path().starts_with(directory.as_path())
    }
}

impl AsRef<str> for AbsPath {
    fn as_ref(&self) -> &str {
        self.as_str()
    }
}

impl fmt::Display for AbsPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl fmt::Debug for AbsPath {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

impl FromStr for AbsPath {
    type Err = PathError;

    fn from_str(text: &str) -> Result<Self, PathError> {
        Self::new(text)
    }
}

impl TryFrom<&str> for AbsPath {
    type Error = PathError;

    fn try_from(text: &str) -> Result<Self, PathError> {
        Self::new(text)
    }
}

impl TryFrom<String> for AbsPath {
    type Error = PathError;

    fn try_from(text: String) -> Result<Self, PathError> {
        Self::new(text)
    }
}

impl TryFrom<&String> for AbsPath {
    type Error = PathError;

    fn try_from(text: &String) -> Result<Self, PathError> {
        Self::new(text)
    }
}

impl Borrow<str> for AbsPath {
    fn borrow(&self) -> &str {
        &self.0
    }
}

impl Serialize for AbsPath {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.serialize_str(&self.0)
    }
}

impl<'de> Deserialize<'de> for AbsPath {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        Self::new(String::deserialize(deserializer)?).map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn normalizes_paths() {
        for (given, normal) in [("/", "/"), ("//a//b/", "/a/b"), ("/a/./b", "/a/b")] {
            assert_eq!(AbsPath::new(given).unwrap().as_str(), normal);
        }
    }

    #[test]
    fn rejects_relative_paths_and_control_characters() {
        for path in ["", "a", "./a", "/a/../b", "/..", "/a\nb", "/a\0"] {
            assert!(AbsPath::new(path).is_err(), "{path:?}");
        }
    }

    #[test]
    fn ancestors_end_with_the_root() {
        let path = AbsPath::new("/a/b/c").unwrap();
        let all: Vec<String> = path.ancestors().map(|p| p.to_string()).collect();
        assert_eq!(all, ["/a/b", "/a", "/"]);
        assert_eq!(AbsPath::root().ancestors().count(), 0);
    }

    #[test]
    fn is_within_compares_components() {
        let etc = AbsPath::new("/etc").unwrap();
        assert!(AbsPath::new("/etc/mesos").unwrap().is_within(&etc));
        assert!(!AbsPath::new("/etcetera").unwrap().is_within(&etc));
    }
}
