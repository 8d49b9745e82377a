use serde::{Deserialize, Deserializer, Serialize, Serializer, de};
use std::fmt;
use std::str::FromStr;

/// Permission bits of a file or directory: 0 to 0o7777.
///
/// Serialized as four octal digits (`0644`).
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Mode(u32);

/// An invalid file mode.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ModeError(String);

impl fmt::Display for ModeError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(
            f,
            "invalid file mode {}: expected octal permissions, such as `0o644`; for set-ID and sticky bits, \
             a string such as `\"2775\"`",
            self.0
        )
    }
}

impl std::error::Error for ModeError {}

impl Mode {
    /// `rw-r--r--`, the default for files.
    pub const FILE: Self = Self(0o644);
    /// `rwxr-xr-x`, the default for directories.
    pub const DIRECTORY: Self = Self(0o755);
    /// `rw-------`, the default for files with secrets.
    pub const SECRET: Self = Self(0o600);

    /// Creates a mode from its bits.
    ///
    /// # Errors
    /// `bits` is greater than `0o7777`.
    pub fn new(bits: u32) -> Result<Self, ModeError> {
        if bits > 0o7777 {
            return Err(ModeError(format!("0o{bits:o}")));
        }
        Ok(Self(bits))
    }

    /// Returns the bits for `chmod(2)`.
    #[must_use]
    pub const fn bits(self) -> u32 {
        self.0
    }
}

impl TryFrom<u32> for Mode {
    type Error = ModeError;

    /// Converts a number to a mode. Rejects values above `0o777`, to catch mistakes such as writing `644` for `0o644`.
    /// For set-ID and sticky bits, use a string: `"1777"`.
    fn try_from(bits: u32) -> Result<Self, ModeError> {
        // Read as numbers, these usual modes would let the group write: 0o620, 0o670 and 0o674.
        if bits > 0o777 || matches!(bits, 400 | 440 | 444) {
            // Show both octal and decimal, because the user may have written either.
            let advice = if bits > 0o777 {
                String::new()
            } else {
                format!("; write \"0{bits}\" or \"0{bits:o}\"")
            };
            Err(ModeError(format!("0o{bits:o} ({bits} in decimal{advice})")))
        } else {
            Self::new(bits)
        }
    }
}

impl TryFrom<&str> for Mode {
    type Error = ModeError;

    fn try_from(text: &str) -> Result<Self, ModeError> {
        text.parse()
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:04o}", self.0)
    }
}

impl fmt::Debug for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Display::fmt(self, f)
    }
}

impl FromStr for Mode {
    type Err = ModeError;

    fn from_str(text: &str) -> Result<Self, ModeError> {
        let invalid = || ModeError(format!("{text:?}"));
        if let Some(change) = super::ModeChange::parse(text) {
            let advice = "a symbolic mode must set all of `u`, `g` and `o`; for others, use `recursive_permissions(…).change_mode(…)`";
            return change
                .absolute()
                .ok_or_else(|| ModeError(format!("{text:?} ({advice})")));
        }
        if text.len() < 3 || text.len() > 4 || !text.bytes().all(|b| b.is_ascii_digit()) {
            return Err(invalid());
        }
        Self::new(u32::from_str_radix(text, 8).map_err(|_| invalid())?)
    }
}

impl Serialize for Mode {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        serializer.collect_str(self)
    }
}

impl<'de> Deserialize<'de> for Mode {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        let text = String::deserialize(deserializer)?;
        text.parse().map_err(de::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn octal_text_round_trips() {
        for text in ["0644", "0600", "4755", "0000", "7777"] {
            assert_eq!(text.parse::<Mode>().unwrap().to_string(), text);
        }
        assert_eq!("644".parse::<Mode>().unwrap(), Mode::FILE);
    }

    #[test]
    fn rejects_invalid_modes() {
        assert!(Mode::new(0o10000).is_err());
        for decimal in [600_u32, 640, 644, 700, 755, 777, 6440] {
            assert!(Mode::try_from(decimal).is_err(), "{decimal}");
        }
        let error = Mode::try_from(0o2775).unwrap_err().to_string();
        assert!(
            error.starts_with("invalid file mode 0o2775 (1533 in decimal): "),
            "{error}"
        );
        for text in ["", "9", "0o644", "rw-r--r--", "07777777", "888"] {
            assert!(text.parse::<Mode>().is_err(), "{text}");
        }
    }
}
