use super::GrammarError;
use mesos_iac_core::__private::CollectTree as _;
use mesos_iac_core::__private::OrderBy as _;
use std::collections::BTreeSet;
use std::fmt;
use std::ops::RangeInclusive;

/// A non-negative number with up to three decimal places. Mesos uses the same precision.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Scalar(u64);

impl Scalar {
    /// Creates a scalar by rounding `number` to three decimals. Returns `None` if the number is negative, NaN or too
    /// large (at least 2⁵³ / 1000).
    #[must_use]
    pub fn new(number: f64) -> Option<Self> {
        let thousandths = (number * 1000.0).round();
        if number.is_sign_negative() || !(0.0..9_007_199_254_740_992.0).contains(&thousandths) {
            return None;
        }
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "it is whole, not negative, and below 2⁵³"
        )]
        Some(Self(thousandths as u64))
    }

    /// Creates a scalar from a whole number.
    #[must_use]
    pub const fn whole(number: u32) -> Self {
        Self(number as u64 * 1000)
    }

    /// Returns the number in thousandths.
    #[must_use]
    pub const fn thousandths(self) -> u64 {
        self.0
    }

    /// Returns whether the number has no decimals.
    #[must_use]
    pub const fn is_whole(self) -> bool {
        self.0.is_multiple_of(1000)
    }

    pub(super) const fn saturating_add(self, other: Self) -> Self {
        Self(self.0.saturating_add(other.0))
    }
}

impl fmt::Display for Scalar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (whole, decimals) = (self.0 / 1000, self.0 % 1000);
        match decimals {
            0 => write!(f, "{whole}"),
            _ => write!(f, "{whole}.{}", format!("{decimals:03}").trim_end_matches('0')),
        }
    }
}

/// Value of an agent's attribute or resource.
///
/// ```
/// use mesos_iac::kinds::mesos_agent::Value;
///
/// let read = |text| Value::read(text).map(|value| value.to_string());
/// assert_eq!(read("[31000-32000, 32001-32010]")?, "[31000-32010]");
/// assert_eq!(read("2.50")?, "2.5");
/// assert_eq!(Value::from("ssd").kind(), "text");
/// # Ok::<(), mesos_iac::kinds::mesos_agent::GrammarError>(())
/// ```
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Value {
    /// A number.
    Scalar(Scalar),
    /// Inclusive ranges of whole numbers, in ascending order. Adjacent ranges are merged.
    Ranges(Vec<(u64, u64)>),
    /// Set of words. Allowed for resources, but not for attributes.
    Set(BTreeSet<String>),
    /// Any other text. Allowed for attributes, but not for resources.
    Text(String),
}

impl Value {
    /// Creates a list of ranges and merges those that touch or overlap.
    ///
    /// # Errors
    /// There are no ranges, or the start of a range is greater than its end.
    pub fn ranges(ranges: impl IntoIterator<Item = RangeInclusive<u64>>) -> Result<Self, GrammarError> {
        let mut ranges: Vec<(u64, u64)> = ranges.into_iter().map(|range| (*range.start(), *range.end())).collect();
        if ranges.is_empty() {
            return Err(GrammarError::new(
                "expected at least one range, such as `[31000-32000]`",
            ));
        }
        if let Some((start, end)) = ranges.iter().find(|(start, end)| start > end) {
            return Err(GrammarError::new(format!(
                "reversed range `{start}-{end}`: write `{end}-{start}`"
            )));
        }
        ranges.order();
        Ok(Self::Ranges(merge_sorted_ranges(ranges)))
    }

    /// Parses a value as Mesos does. Spaces are ignored. `[` starts a list of ranges, and `{` starts a set. Any other
    /// value is parsed as a number if possible, and as text otherwise.
    ///
    /// # Errors
    /// The value is empty, a range is invalid, or a set has an empty or duplicate item. It is also an error if brackets
    /// are unbalanced or do not enclose the whole value.
    pub fn read(text: &str) -> Result<Self, GrammarError> {
        let compact: String = text.chars().filter(|c| *c != ' ').collect();
        let invalid = |reason: &str| GrammarError::new(format!("invalid value `{text}`: {reason}"));
        if compact.is_empty() {
            return Err(invalid("expected a number, text, a list of ranges or a set"));
        }
        let content = |open: char, close: char| {
            let content = compact.strip_prefix(open)?.strip_suffix(close)?;
            (!content.contains(['[', ']', '{', '}'])).then_some(content)
        };
        if compact.starts_with('[') {
            let content = content('[', ']').ok_or_else(|| invalid("the brackets are unbalanced"))?;
            let parse_range = |range: &str| {
                let (start, end) = range.split_once('-')?;
                let parse = |text: &str| {
                    text.bytes()
                        .all(|byte| byte.is_ascii_digit())
                        .then(|| text.parse::<u64>().ok())?
                };
                Some(parse(start)?..=parse(end)?)
            };
            let ranges: Option<Vec<_>> = content.split(',').map(parse_range).collect();
            return Self::ranges(
                ranges
                    .ok_or_else(|| invalid("expected ranges of whole numbers, such as `[31000-32000,33000-34000]`"))?,
            );
        }
        if compact.starts_with('{') {
            let content = content('{', '}').ok_or_else(|| invalid("the braces are unbalanced"))?;
            let items: Vec<&str> = content.split(',').collect();
            let set: BTreeSet<String> = items.iter().map(|item| (*item).to_owned()).collect_tree();
            return match set.contains("") {
                true => Err(invalid("the set has an empty item")),
                false if set.len() != items.len() => Err(invalid("the set has a duplicate item")),
                false => Ok(Self::Set(set)),
            };
        }
        if compact.contains(['[', ']', '{', '}']) {
            return Err(invalid("brackets and braces can only enclose the whole value"));
        }
        Ok(match parse_scalar(&compact) {
            Some(scalar) => Self::Scalar(scalar),
            None => Self::Text(compact),
        })
    }

    /// Returns the type of the value: `scalar`, `ranges`, `set` or `text`.
    #[must_use]
    pub const fn kind(&self) -> &'static str {
        match self {
            Self::Scalar(_) => "scalar",
            Self::Ranges(_) => "ranges",
            Self::Set(_) => "set",
            Self::Text(_) => "text",
        }
    }

    /// Checks that Mesos would parse the formatted value back to the same value.
    pub(super) fn check_round_trip(&self) -> Result<(), GrammarError> {
        let formatted = self.to_string();
        let parsed = Self::read(&formatted)?;
        if parsed == *self && !formatted.contains([';', '\n', '\r', '\t']) {
            return Ok(());
        }
        Err(GrammarError::new(match self {
            Self::Text(text) if parsed.kind() != "text" => {
                format!("invalid text `{text}`: Mesos reads it as `{}`", parsed.kind())
            }
            Self::Text(text) if text.contains(' ') => {
                format!(
                    "invalid text `{text}`: Mesos removes spaces; write `{}`",
                    text.replace(' ', "")
                )
            }
            Self::Ranges(_) => {
                format!("invalid ranges `{formatted}`: Mesos merges them; write `{parsed}`, or use `Value::ranges`")
            }
            _ => format!("invalid value `{formatted}`: it contains a character that separates values"),
        }))
    }
}

/// Parses a decimal or hexadecimal number as Mesos does. Returns `None` for negative numbers, infinity and NaN, which
/// Mesos reads as text.
fn parse_scalar(text: &str) -> Option<Scalar> {
    if let Some(digits) = text.strip_prefix("0x").or_else(|| text.strip_prefix("0X")) {
        return u32::from_str_radix(digits, 16).ok().map(Scalar::whole);
    }
    let number: f64 = text.parse().ok()?;
    (number == 0.0 || number.is_normal()).then(|| Scalar::new(number))?
}

/// Merges sorted ranges that touch or overlap.
fn merge_sorted_ranges(ranges: Vec<(u64, u64)>) -> Vec<(u64, u64)> {
    let mut merged: Vec<(u64, u64)> = Vec::with_capacity(ranges.len());
    for (start, end) in ranges {
        match merged.last_mut() {
            Some(last) if start <= last.1.saturating_add(1) => last.1 = last.1.max(end),
            _ => merged.push((start, end)),
        }
    }
    merged
}

/// Returns the union of two lists of ranges.
pub(super) fn union(a: &[(u64, u64)], b: &[(u64, u64)]) -> Vec<(u64, u64)> {
    let mut ranges = [a, b].concat();
    ranges.order();
    merge_sorted_ranges(ranges)
}

/// Returns whether the ranges in `outer` contain every number of the ranges in `inner`.
pub(super) fn covers(outer: &[(u64, u64)], inner: &[(u64, u64)]) -> bool {
    let is_covered = |(start, end): &(u64, u64)| outer.iter().any(|outer| outer.0 <= *start && *end <= outer.1);
    inner.iter().all(is_covered)
}

impl fmt::Display for Value {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Scalar(number) => number.fmt(f),
            Self::Text(text) => f.write_str(text),
            Self::Ranges(ranges) => {
                let ranges: Vec<String> = ranges.iter().map(|(start, end)| format!("{start}-{end}")).collect();
                write!(f, "[{}]", ranges.join(","))
            }
            Self::Set(items) => {
                let items: Vec<&str> = items.iter().map(String::as_str).collect();
                write!(f, "{{{}}}", items.join(","))
            }
        }
    }
}

impl From<&str> for Value {
    fn from(text: &str) -> Self {
        Self::Text(text.to_owned())
    }
}

impl From<String> for Value {
    fn from(text: String) -> Self {
        Self::Text(text)
    }
}

impl From<bool> for Value {
    /// Converts to the text `true` or `false`.
    fn from(on: bool) -> Self {
        Self::Text(on.to_string())
    }
}

impl From<u32> for Value {
    fn from(number: u32) -> Self {
        Self::Scalar(Scalar::whole(number))
    }
}

impl From<Scalar> for Value {
    fn from(number: Scalar) -> Self {
        Self::Scalar(number)
    }
}

impl From<RangeInclusive<u64>> for Value {
    /// Creates a list that contains only `range`. If the range starts after its end, `Attributes::check` or
    /// `Resources::check` reports the error later.
    fn from(range: RangeInclusive<u64>) -> Self {
        Self::Ranges(vec![(*range.start(), *range.end())])
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_values_like_mesos() {
        let cases = [
            ("4", "scalar", "4"),
            ("0.0005", "scalar", "0.001"),
            ("1e3", "scalar", "1000"),
            ("0x10", "scalar", "16"),
            ("-1", "text", "-1"),
            ("inf", "text", "inf"),
            ("nan", "text", "nan"),
            ("r1", "text", "r1"),
            ("a:b", "text", "a:b"),
            ("[1-2, 3-4]", "ranges", "[1-4]"),
            ("[5-6,1-2]", "ranges", "[1-2,5-6]"),
            ("{b, a}", "set", "{a,b}"),
        ];
        for (text, kind, formatted) in cases {
            let value = Value::read(text).unwrap();
            assert_eq!((value.kind(), value.to_string().as_str()), (kind, formatted), "{text}");
        }
    }

    #[test]
    fn rejects_the_same_values_as_mesos() {
        for text in [
            "", " ", "[", "[]", "[1]", "[1-]", "[2-1]", "[a-b]", "[-1-2]", "[1-2", "{a", "{}", "{a,}", "{a,a}",
            "x[1-2]", "[[1-2]]", "a]",
        ] {
            assert!(Value::read(text).is_err(), "{text:?}");
        }
    }

    #[test]
    fn check_rejects_values_that_mesos_would_misread() {
        for text in ["12", "1.5", "a b", "a;b", "a\nb", "[1-2]", ""] {
            assert!(Value::from(text).check_round_trip().is_err(), "{text:?}");
        }
        assert!(Value::Ranges(vec![(3, 1)]).check_round_trip().is_err());
        for ranges in [vec![(1, 2), (3, 4)], vec![(3, 4), (1, 2)], vec![(1, 3), (2, 4)]] {
            let error = Value::Ranges(ranges).check_round_trip().unwrap_err().to_string();
            assert!(error.contains("Mesos merges them; write `[1-4]`"), "{error}");
        }
        assert!(Value::from("r1").check_round_trip().is_ok());
        assert!(Value::from(31_000..=32_000).check_round_trip().is_ok());
    }
}
