use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fmt;
use std::str::FromStr;

/// Major and minor version of HAProxy, such as `2.6`. The syntax of the generated configuration depends on it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct HaProxyVersion {
    /// Major version.
    pub major: u16,
    /// Minor version.
    pub minor: u16,
}

impl HaProxyVersion {
    /// Oldest supported version.
    pub const OLDEST: Self = Self::new(1, 4);

    /// Creates a version from its numbers.
    #[must_use]
    pub const fn new(major: u16, minor: u16) -> Self {
        Self { major, minor }
    }

    /// Returns whether ACLs support converters such as `field(1,:)`, which were added in 1.6.
    pub(super) fn supports_converters(self) -> bool {
        self >= Self::new(1, 6)
    }

    /// Returns whether HAProxy supports `init-addr`, which was added in 1.7. With this setting, HAProxy starts even if
    /// the names of some servers cannot be resolved.
    pub(super) fn supports_init_addr(self) -> bool {
        self >= Self::new(1, 7)
    }
}

impl fmt::Display for HaProxyVersion {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}", self.major, self.minor)
    }
}

impl FromStr for HaProxyVersion {
    type Err = String;

    /// Parses a version such as `2.6`. Ignores the patch level and any suffix after it, so `2.6.12-1` is also read as
    /// 2.6.
    fn from_str(text: &str) -> Result<Self, String> {
        let parse_number = |part: &str| -> Option<u16> {
            // Check the digits first, because `parse` accepts a leading `+`.
            part.bytes()
                .all(|byte| byte.is_ascii_digit())
                .then(|| part.parse().ok())?
        };
        let (major, rest) = text.split_once('.').unwrap_or((text, ""));
        let minor = rest.split('.').next().unwrap_or(rest);
        match (parse_number(major), parse_number(minor)) {
            (Some(major), Some(minor)) => Ok(Self { major, minor }),
            _ => Err(format!(
                "invalid HAProxy version {text:?}: expected two numbers, such as `2.6`"
            )),
        }
    }
}

impl Serialize for HaProxyVersion {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for HaProxyVersion {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        String::deserialize(deserializer)?.parse().map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compares_versions_by_number() {
        let version = |text: &str| text.parse::<HaProxyVersion>().unwrap();
        assert!(version("1.10") > version("1.9"));
        assert_eq!(version("2.6.12"), HaProxyVersion::new(2, 6));
        assert_eq!(version("2.6").to_string(), "2.6");
        for invalid in ["", "2", "2.", ".6", "two.six", "+2.6", "2.x"] {
            assert!(invalid.parse::<HaProxyVersion>().is_err(), "{invalid:?}");
        }
    }
}
