use std::fmt;
use std::str::FromStr;

/// A version of Mesos, Marathon or Chronos: three numbers, compared numerically.
///
/// ```
/// use mesos_iac::roles::Version;
///
/// let old: Version = "0.22.1".parse()?;
/// assert!(old < Version::new(0, 23, 0));
/// assert_eq!(old.to_string(), "0.22.1");
/// # Ok::<(), mesos_iac::roles::VersionError>(())
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Version {
    major: u16,
    minor: u16,
    patch: u16,
}

/// Error for a string that is not a valid version.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid version {0:?}: expected two or three numbers, such as `0.22.1`")]
pub struct VersionError(String);

impl Version {
    /// Creates the version `major.minor.patch`.
    #[must_use]
    pub const fn new(major: u16, minor: u16, patch: u16) -> Self {
        Self { major, minor, patch }
    }

    /// Returns the major version.
    #[must_use]
    pub const fn major(self) -> u16 {
        self.major
    }

    /// Returns the minor version.
    #[must_use]
    pub const fn minor(self) -> u16 {
        self.minor
    }

    /// Returns the patch version.
    #[must_use]
    pub const fn patch(self) -> u16 {
        self.patch
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}.{}.{}", self.major, self.minor, self.patch)
    }
}

impl FromStr for Version {
    type Err = VersionError;

    /// Parses a version with two or three numbers. A missing patch number is 0, so `0.22` means `0.22.0`.
    fn from_str(text: &str) -> Result<Self, VersionError> {
        let invalid = || VersionError(text.to_owned());
        let number = |part: &str| match part.bytes().all(|byte| byte.is_ascii_digit()) {
            true => part.parse::<u16>().map_err(|_| invalid()),
            false => Err(invalid()),
        };
        let parts: Vec<u16> = text.split('.').map(number).collect::<Result<_, _>>()?;
        match parts[..] {
            [major, minor] => Ok(Self::new(major, minor, 0)),
            [major, minor, patch] => Ok(Self::new(major, minor, patch)),
            _ => Err(invalid()),
        }
    }
}

/// Returns up to three leading numbers of a package version, without the epoch. For example, `1:3.8.0-11` gives
/// `[3, 8, 0]`, and `1.4.*` gives `[1, 4]`.
pub(super) fn leading_numbers(version: &str) -> Vec<u32> {
    let upstream = version.split_once(':').map_or(version, |(_, rest)| rest);
    let mut numbers = Vec::new();
    for part in upstream.split('.').take(3) {
        let digits = part.bytes().take_while(u8::is_ascii_digit).count();
        let Ok(number) = part[..digits].parse() else { break };
        numbers.push(number);
        if digits < part.len() {
            break;
        }
    }
    numbers
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn compares_versions_by_number() {
        let parse = |text: &str| text.parse::<Version>().unwrap();
        assert!(parse("0.9.1") < parse("0.10.0"));
        assert!(parse("0.28.3") < parse("1.0"));
        assert_eq!(parse("1.8.244"), Version::new(1, 8, 244));
        assert_eq!(parse("1.4").to_string(), "1.4.0");
    }

    #[test]
    fn rejects_invalid_versions() {
        for text in [
            "",
            "1",
            "1.2.3.4",
            "1.x.0",
            "+1.2",
            "1..2",
            "v1.2.3",
            "1.2.3-rc1",
            "99999.1",
        ] {
            assert!(text.parse::<Version>().is_err(), "{text:?}");
        }
    }
}
