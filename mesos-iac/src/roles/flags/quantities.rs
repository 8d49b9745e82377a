//! Durations, sizes, rates and percentages in the notation of Mesos.

use super::{FlagValue, Form, FormError, Written};
use std::fmt;
use std::str::FromStr;
use std::time::Duration;

/// Duration in the notation of Mesos: a decimal number followed by `ns`, `us`, `ms`, `secs`, `mins`, `hrs`, `days` or
/// `weeks`.
///
/// `Display` uses the largest unit that gives a whole number.
///
/// ```
/// use mesos_iac::roles::flags::MesosDuration;
/// use std::time::Duration;
///
/// assert_eq!(MesosDuration::from(Duration::from_secs(120)).to_string(), "2mins");
/// assert_eq!("0.5mins".parse::<MesosDuration>()?.to_string(), "30secs");
/// let error = "5m".parse::<MesosDuration>().unwrap_err();
/// assert_eq!(error.right(), Some("5mins"));
/// # Ok::<(), mesos_iac::roles::flags::FormError>(())
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct MesosDuration(Duration);

/// Time units of Mesos, each with its length in nanoseconds, in ascending order.
const TIME_UNITS: [(&str, u128); 8] = [
    ("ns", 1),
    ("us", 1_000),
    ("ms", 1_000_000),
    ("secs", 1_000_000_000),
    ("mins", 60_000_000_000),
    ("hrs", 3_600_000_000_000),
    ("days", 86_400_000_000_000),
    ("weeks", 604_800_000_000_000),
];

/// Common misspellings of time units, each paired with the spelling that Mesos accepts. The first entry suggests `secs`
/// for a number without a unit.
const TIME_UNIT_CORRECTIONS: [(&str, &str); 23] = [
    ("", "secs"),
    ("s", "secs"),
    ("sec", "secs"),
    ("second", "secs"),
    ("seconds", "secs"),
    ("m", "mins"),
    ("min", "mins"),
    ("minute", "mins"),
    ("minutes", "mins"),
    ("h", "hrs"),
    ("hr", "hrs"),
    ("hour", "hrs"),
    ("hours", "hrs"),
    ("d", "days"),
    ("day", "days"),
    ("w", "weeks"),
    ("week", "weeks"),
    ("msec", "ms"),
    ("msecs", "ms"),
    ("millis", "ms"),
    ("usec", "us"),
    ("usecs", "us"),
    ("nsecs", "ns"),
];

impl MesosDuration {
    /// Converts to the duration type of the standard library.
    #[must_use]
    pub const fn get(self) -> Duration {
        self.0
    }
}

impl From<Duration> for MesosDuration {
    fn from(duration: Duration) -> Self {
        Self(duration)
    }
}

impl fmt::Display for MesosDuration {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let nanoseconds = self.0.as_nanos();
        let largest = TIME_UNITS
            .iter()
            .rev()
            .find(|(_, unit)| nanoseconds != 0 && nanoseconds.is_multiple_of(*unit));
        let (name, unit) = largest.copied().unwrap_or(TIME_UNITS[0]);
        write!(f, "{}{name}", nanoseconds / unit)
    }
}

impl FromStr for MesosDuration {
    type Err = FormError;

    /// Parses a decimal number that is directly followed by a unit.
    fn from_str(text: &str) -> Result<Self, FormError> {
        let invalid = || {
            FormError::new(format!(
                "invalid duration {text:?}: expected a number and one of ns, us, ms, secs, mins, hrs, days, weeks"
            ))
        };
        let (number, unit) = split_number_and_unit(text);
        let Some((_, size)) = TIME_UNITS.iter().find(|(name, _)| *name == unit) else {
            let (number, unit) = split_number_and_unit(text.trim());
            let unit = unit.trim().to_ascii_lowercase();
            let corrected = TIME_UNIT_CORRECTIONS.iter().find(|(spelling, _)| *spelling == unit);
            let corrected = corrected
                .map(|(_, name)| *name)
                .or_else(|| TIME_UNITS.iter().map(|(name, _)| *name).find(|name| *name == unit));
            return Err(match corrected {
                Some(name) if multiply_decimal(number, 1_000_000_000).is_some() => {
                    invalid().suggest(format!("{number}{name}"))
                }
                _ => invalid(),
            });
        };
        let nanoseconds = multiply_decimal(number, *size).ok_or_else(invalid)?;
        // Mesos stores a duration as nanoseconds in an `i64`, so reject values that do not fit.
        let nanoseconds = i64::try_from(nanoseconds)
            .map_err(|_| FormError::new(format!("invalid duration {text:?}: expected at most 15250weeks")))?;
        Ok(Self(Duration::from_nanos(nanoseconds.unsigned_abs())))
    }
}

impl FlagValue for MesosDuration {
    const FORM: Form = Form::Duration;

    fn written(&self) -> Written {
        Written::Text(self.to_string())
    }
}

/// Splits `12.5mins` into `12.5` and `mins`.
fn split_number_and_unit(text: &str) -> (&str, &str) {
    let digits = text
        .bytes()
        .take_while(|byte| byte.is_ascii_digit() || *byte == b'.')
        .count();
    text.split_at(digits)
}

/// Multiplies an unsigned decimal number by `unit`. Returns `None` if the number is malformed, or if the product is too
/// large or not a whole number.
fn multiply_decimal(number: &str, unit: u128) -> Option<u128> {
    let (whole, fraction) = number.split_once('.').unwrap_or((number, "0"));
    let is_digits = |part: &str| !part.is_empty() && part.bytes().all(|byte| byte.is_ascii_digit());
    if !is_digits(whole) || !is_digits(fraction) || fraction.len() > 18 {
        return None;
    }
    let numerator = fraction.parse::<u128>().ok()?.checked_mul(unit)?;
    let denominator = 10_u128.checked_pow(u32::try_from(fraction.len()).ok()?)?;
    let whole = whole.parse::<u128>().ok()?.checked_mul(unit)?;
    numerator
        .is_multiple_of(denominator)
        .then(|| whole.checked_add(numerator / denominator))?
}

/// Size in the notation of Mesos: a whole number followed by `B`, `KB`, `MB`, `GB` or `TB`. 1 KB is 1024 B.
///
/// `Display` uses the largest unit that gives a whole number.
///
/// ```
/// use mesos_iac::roles::flags::Bytes;
///
/// assert_eq!(Bytes::megabytes(2048).to_string(), "2GB");
/// assert_eq!("1.5GB".parse::<Bytes>().unwrap_err().right(), Some("1536MB"));
/// ```
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Bytes(u64);

/// Size units of Mesos, each with its size in bytes, in ascending order.
const SIZE_UNITS: [(&str, u64); 5] = [
    ("B", 1),
    ("KB", 1 << 10),
    ("MB", 1 << 20),
    ("GB", 1 << 30),
    ("TB", 1 << 40),
];

impl Bytes {
    /// Creates a size from a number of bytes.
    #[must_use]
    pub const fn new(bytes: u64) -> Self {
        Self(bytes)
    }

    /// Creates a size from a number of mebibytes. The result saturates at `u64::MAX` bytes.
    #[must_use]
    pub const fn megabytes(megabytes: u64) -> Self {
        Self(megabytes.saturating_mul(1 << 20))
    }

    /// Creates a size from a number of gibibytes. The result saturates at `u64::MAX` bytes.
    #[must_use]
    pub const fn gigabytes(gigabytes: u64) -> Self {
        Self(gigabytes.saturating_mul(1 << 30))
    }

    /// Returns the number of bytes.
    #[must_use]
    pub const fn get(self) -> u64 {
        self.0
    }
}

impl fmt::Display for Bytes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let largest = SIZE_UNITS
            .iter()
            .rev()
            .find(|(_, unit)| self.0 != 0 && self.0.is_multiple_of(*unit));
        let (name, unit) = largest.copied().unwrap_or(SIZE_UNITS[0]);
        write!(f, "{}{name}", self.0 / unit)
    }
}

impl FromStr for Bytes {
    type Err = FormError;

    /// Parses a whole number that is directly followed by a unit in upper or lower case.
    fn from_str(text: &str) -> Result<Self, FormError> {
        let invalid = || {
            FormError::new(format!(
                "invalid size {text:?}: expected a whole number and one of B, KB, MB, GB, TB"
            ))
        };
        let unit_size = |unit: &str| {
            SIZE_UNITS
                .iter()
                .find(|(name, _)| name.eq_ignore_ascii_case(unit))
                .map(|(_, size)| *size)
        };
        let (number, unit) = split_number_and_unit(text);
        if let (Some(size), true) = (unit_size(unit), number.bytes().all(|byte| byte.is_ascii_digit())) {
            let number: u64 = number.parse().map_err(|_| invalid())?;
            let bytes = number.checked_mul(size);
            return bytes
                .map(Self)
                .ok_or_else(|| FormError::new(format!("invalid size {text:?}: expected less than 2^64 bytes")));
        }
        // Suggest a correction for common mistakes: a fraction, a space before the unit, or a unit such as `GiB` or
        // `G`.
        let (number, unit) = split_number_and_unit(text.trim());
        let unit = unit.trim().to_ascii_uppercase().replace('I', "");
        let unit = if unit.ends_with('B') { unit } else { format!("{unit}B") };
        let corrected = unit_size(&unit).and_then(|size| multiply_decimal(number, size.into()));
        match corrected.and_then(|bytes| u64::try_from(bytes).ok()) {
            Some(bytes) => Err(invalid().suggest(Self(bytes).to_string())),
            None => Err(invalid()),
        }
    }
}

impl FlagValue for Bytes {
    const FORM: Form = Form::Bytes;

    fn written(&self) -> Written {
        Written::Text(self.to_string())
    }
}

/// Rate in the notation of Mesos: a count per duration, such as `1/10mins`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Rate {
    count: u32,
    per: MesosDuration,
}

impl Rate {
    /// Creates a rate of `count` events per duration `per`. A duration of zero is rejected later, when the flags are
    /// validated.
    #[must_use]
    pub fn new(count: u32, per: Duration) -> Self {
        Self { count, per: per.into() }
    }
}

impl fmt::Display for Rate {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}/{}", self.count, self.per)
    }
}

impl FromStr for Rate {
    type Err = FormError;

    fn from_str(text: &str) -> Result<Self, FormError> {
        let invalid = || {
            FormError::new(format!(
                "invalid rate {text:?}: expected a whole number above 0, `/` and a duration, such as `1/10mins`"
            ))
        };
        let (count, per) = text.split_once('/').ok_or_else(invalid)?;
        if count.is_empty() || !count.bytes().all(|byte| byte.is_ascii_digit()) {
            return Err(invalid());
        }
        let number = count.parse().ok().filter(|number| *number > 0).ok_or_else(invalid)?;
        match per.parse::<MesosDuration>() {
            Ok(per) if per.get().is_zero() => Err(invalid()),
            Ok(per) => Ok(Self { count: number, per }),
            Err(error) => Err(match error.right() {
                Some(per) => invalid().suggest(format!("{count}/{per}")),
                None => invalid(),
            }),
        }
    }
}

impl FlagValue for Rate {
    const FORM: Form = Form::Rate;

    fn written(&self) -> Written {
        match self.per.get().is_zero() {
            true => Written::Wrong(format!(
                "invalid rate \"{self}\": expected a duration greater than zero"
            )),
            false => Written::Text(self.to_string()),
        }
    }
}

/// Percentage from `0%` to `100%`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Percent(u8);

impl From<u8> for Percent {
    /// Creates a percentage. Values above 100 are rejected when the flags are checked.
    fn from(percent: u8) -> Self {
        Self(percent)
    }
}

impl fmt::Display for Percent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}%", self.0)
    }
}

impl FlagValue for Percent {
    const FORM: Form = Form::Percent;

    fn written(&self) -> Written {
        Written::Text(self.to_string())
    }
}

/// Validates a percentage in text form, such as `12.5%`.
pub(super) fn check_percent(text: &str) -> Result<(), FormError> {
    let invalid = || FormError::new(format!("invalid percentage {text:?}: expected `0%` to `100%`"));
    let number = text.trim().trim_end_matches('%').trim();
    let hundred = 100 * 1_000_000;
    match multiply_decimal(number, 1_000_000) {
        Some(millionths) if millionths <= hundred && text == format!("{number}%") => Ok(()),
        Some(millionths) if millionths <= hundred => Err(invalid().suggest(format!("{number}%"))),
        _ => Err(invalid()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn durations_use_the_largest_possible_unit() {
        let cases = [
            (0, "0ns"),
            (1, "1ns"),
            (250_000_000, "250ms"),
            (90_000_000_000, "90secs"),
            (60_000_000_000, "1mins"),
            (21_600_000_000_000, "6hrs"),
            (86_400_000_000_000, "1days"),
            (1_209_600_000_000_000, "2weeks"),
        ];
        for (nanoseconds, text) in cases {
            let duration = MesosDuration(Duration::from_nanos(nanoseconds));
            assert_eq!(duration.to_string(), text);
            assert_eq!(text.parse::<MesosDuration>().unwrap(), duration);
        }
    }

    #[test]
    fn parses_fractional_durations() {
        assert_eq!("0.5mins".parse::<MesosDuration>().unwrap().to_string(), "30secs");
        assert_eq!("1.25hrs".parse::<MesosDuration>().unwrap().to_string(), "75mins");
    }

    #[test]
    fn suggests_corrections_for_invalid_durations() {
        for (invalid, corrected) in [
            ("5m", "5mins"),
            ("20s", "20secs"),
            ("1hour", "1hrs"),
            ("1 mins", "1mins"),
            ("10", "10secs"),
            ("2MINS", "2mins"),
            ("1week", "1weeks"),
        ] {
            let error = invalid.parse::<MesosDuration>().unwrap_err();
            assert_eq!(error.right(), Some(corrected), "{invalid}");
        }
        for text in [
            "",
            "secs",
            "-5secs",
            "1.secs",
            ".5secs",
            "five",
            "1.5.5secs",
            "100000000weeks",
            "1e3secs",
        ] {
            assert!(text.parse::<MesosDuration>().is_err(), "{text:?}");
        }
    }

    #[test]
    fn overflow_error_includes_the_maximum_duration() {
        assert!("15250weeks".parse::<MesosDuration>().is_ok());
        let error = "15251weeks".parse::<MesosDuration>().unwrap_err();
        assert_eq!(
            error.to_string(),
            "invalid duration \"15251weeks\": expected at most 15250weeks"
        );
    }

    #[test]
    fn sizes_round_trip_through_text() {
        for text in ["0B", "1B", "4KB", "10MB", "2GB", "3TB", "1025KB"] {
            assert_eq!(text.parse::<Bytes>().unwrap().to_string(), text);
        }
        assert_eq!("4kb".parse::<Bytes>().unwrap().get(), 4096);
        assert_eq!("1024MB".parse::<Bytes>().unwrap().to_string(), "1GB");
    }

    #[test]
    fn suggests_corrections_for_invalid_sizes() {
        for (invalid, corrected) in [
            ("2G", "2GB"),
            ("2GiB", "2GB"),
            ("512", "512B"),
            ("10 MB", "10MB"),
            ("0.5GB", "512MB"),
        ] {
            let error = invalid.parse::<Bytes>().unwrap_err();
            assert_eq!(error.right(), Some(corrected), "{invalid}");
        }
        for text in ["", "MB", "-1MB", "1PB", "1.0000001B", "99999999999TB", "many"] {
            let error = text.parse::<Bytes>().unwrap_err();
            assert_eq!(error.right(), None, "{text:?}");
        }
    }

    #[test]
    fn rates_round_trip_through_text() {
        let rate = Rate::new(1, Duration::from_secs(600));
        assert_eq!(rate.to_string(), "1/10mins");
        assert_eq!("1/10mins".parse::<Rate>().unwrap(), rate);
        assert_eq!("1/10m".parse::<Rate>().unwrap_err().right(), Some("1/10mins"));
        for text in ["", "1", "1/", "/1mins", "1.5/1mins", "-1/1mins", "1/0secs"] {
            assert!(text.parse::<Rate>().is_err(), "{text:?}");
        }
        assert!(matches!(Rate::new(1, Duration::ZERO).written(), Written::Wrong(_)));
    }

    #[test]
    fn accepts_only_percentages_from_0_to_100() {
        for text in ["0%", "50%", "100%", "12.5%"] {
            assert!(check_percent(text).is_ok(), "{text}");
        }
        assert_eq!(check_percent("50").unwrap_err().right(), Some("50%"));
        assert_eq!(check_percent("50 %").unwrap_err().right(), Some("50%"));
        for text in ["", "%", "101%", "-1%", "half"] {
            assert!(check_percent(text).is_err(), "{text:?}");
        }
    }
}
