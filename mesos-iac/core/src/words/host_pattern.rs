use super::name::MAX_HOST_NAME_BYTES;
use super::{HostName, fold_names};
use std::collections::BTreeSet;
use std::fmt;
use std::str::FromStr;

/// Maximum number of hosts that one pattern may declare.
const MAX_HOSTS: usize = 65_536;

/// A pattern for host names.
///
/// | pattern | hosts |
/// |---|---|
/// | `backend-0-[0-4]` | numbers 0 to 4: `backend-0-0` … `backend-0-4` |
/// | `web[08-11]` | numbers padded to the width of the first: `web08` … `web11` |
/// | `zk[1,3,7-9]` | a list of numbers and ranges |
/// | `rack[1-2]-[01-40]` | all combinations; the last number changes fastest |
/// | `*`, `?` | any text, one character; only for selecting hosts, not for declaring them |
///
/// Brackets contain numbers, not character classes: `agent-[13]` means `agent-13`, and `agent-[1,3]` means agents 1
/// and 3. To parse the shell-style patterns of the provisioning tool Stacki, use [`HostPattern::fnmatch`].
#[derive(Clone, PartialEq, Eq)]
pub struct HostPattern {
    text: String,
    parts: Vec<PatternPart>,
    ignore_case: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum PatternPart {
    Literal(String),
    /// Numbers and ranges in brackets, such as `[1,3-5]`.
    Numbers(Vec<NumberRange>),
    /// A shell-style character class, such as `[a-z]`, which matches one character.
    Class {
        negated: bool,
        ranges: Vec<(char, char)>,
    },
    AnyText,
    AnyCharacter,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct NumberRange {
    first: u64,
    last: u64,
    /// Width to which numbers are padded with zeros, or 0 if they are not padded.
    width: usize,
}

/// An invalid host pattern.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PatternError {
    pattern: String,
    reason: String,
}

impl fmt::Display for PatternError {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "invalid host pattern {:?}: {}", self.pattern, self.reason)
    }
}

impl std::error::Error for PatternError {}

impl HostPattern {
    /// Parses a pattern whose brackets contain numbers and ranges, such as `zk[1,3-5]`.
    ///
    /// # Errors
    /// A bracket is unclosed or empty, or contains something other than numbers and ascending ranges. Parsing also
    /// fails if the bounds of a range are padded to different widths, or if a character is not allowed in host names.
    pub fn new(pattern: &str) -> Result<Self, PatternError> {
        let parts = parse_pattern(pattern, parse_numbers).map_err(|reason| PatternError {
            pattern: pattern.to_owned(),
            reason,
        })?;
        Ok(Self {
            text: pattern.to_owned(),
            parts,
            ignore_case: false,
        })
    }

    /// Parses a shell-style (`fnmatch`) pattern, as used by the provisioning tool Stacki. Brackets match a single
    /// character: `[1-12]` matches `1` or `2`, not the numbers 1 to 12. Matching ignores case. Such a pattern can
    /// select hosts, but not declare them.
    ///
    /// # Errors
    /// A bracket is not closed or is empty, or a character is not allowed in host names.
    pub fn fnmatch(pattern: &str) -> Result<Self, PatternError> {
        let parts = parse_pattern(pattern, parse_character_class).map_err(|reason| PatternError {
            pattern: pattern.to_owned(),
            reason,
        })?;
        Ok(Self {
            text: pattern.to_owned(),
            parts,
            ignore_case: true,
        })
    }

    /// Returns the names that the pattern declares, in the order of their numbers.
    ///
    /// # Errors
    /// The pattern contains `*`, `?` or a character class, or expands to more than 65,536 names. Expansion also fails
    /// if a resulting name is a duplicate or is not a valid host name.
    pub fn expand(&self) -> Result<Vec<HostName>, PatternError> {
        let invalid = |reason: String| PatternError {
            pattern: self.text.clone(),
            reason,
        };
        let mut names = vec![String::new()];
        for part in &self.parts {
            let choices: Vec<String> = match part {
                PatternPart::Literal(text) => vec![text.clone()],
                PatternPart::Numbers(ranges) => {
                    let count: u64 = ranges
                        .iter()
                        .map(|r| (r.last - r.first).saturating_add(1))
                        .fold(0, u64::saturating_add);
                    if count.saturating_mul(names.len() as u64) > MAX_HOSTS as u64 {
                        return Err(invalid(format!("expected at most {MAX_HOSTS} hosts")));
                    }
                    let padded = |r: &NumberRange| {
                        let width = r.width;
                        (r.first..=r.last).map(move |n| format!("{n:0width$}"))
                    };
                    ranges.iter().flat_map(padded).collect()
                }
                PatternPart::Class { .. } | PatternPart::AnyText | PatternPart::AnyCharacter => {
                    return Err(invalid(
                        "`*`, `?` and character classes can select hosts, but not declare them".into(),
                    ));
                }
            };
            // The first name is already invalid, and thousands of long names could fill the memory.
            if names[0].len() + choices[0].len() > MAX_HOST_NAME_BYTES {
                names[0] += &choices[0];
                names.truncate(1);
                continue;
            }
            names = names
                .iter()
                .flat_map(|name| choices.iter().map(move |choice| format!("{name}{choice}")))
                .collect();
        }
        let mut seen = BTreeSet::new();
        names
            .into_iter()
            .map(|name| {
                let name = HostName::new(&name).map_err(|e| invalid(e.to_string()))?;
                if !seen.insert(name.clone()) {
                    return Err(invalid(format!("it contains `{name}` twice")));
                }
                Ok(name)
            })
            .collect()
    }

    /// Returns whether the pattern selects this host.
    #[must_use]
    pub fn matches(&self, host: &HostName) -> bool {
        if self.ignore_case {
            matches_whole_text(&self.parts, &host.as_str().to_ascii_lowercase(), true)
        } else {
            matches_whole_text(&self.parts, host.as_str(), false)
        }
    }

    /// Returns a hint with a corrected pattern if the user probably mistook the brackets for a character class. For
    /// example, suggests `agent-[1,3]` for `agent-[13]`.
    #[must_use]
    pub fn meant_as_classes<'a>(&self, hosts: impl IntoIterator<Item = &'a HostName>) -> Option<String> {
        let classes = Self::fnmatch(&self.text).ok()?;
        let matches: Vec<&HostName> = hosts.into_iter().filter(|host| classes.matches(host)).collect();
        let has_numbers = self.parts.iter().any(|part| matches!(part, PatternPart::Numbers(_)));
        (has_numbers && !matches.is_empty()).then(|| {
            let suggestion = fold_names(matches);
            format!("brackets contain numbers and ranges, not character classes: did you mean `{suggestion}`?")
        })
    }

    /// Returns the original text of the pattern.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl fmt::Display for HostPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

impl fmt::Debug for HostPattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?}", self.text)
    }
}

impl FromStr for HostPattern {
    type Err = PatternError;

    fn from_str(text: &str) -> Result<Self, PatternError> {
        Self::new(text)
    }
}

type BracketParser = fn(&str) -> Result<PatternPart, String>;

fn parse_pattern(pattern: &str, bracket: BracketParser) -> Result<Vec<PatternPart>, String> {
    if pattern.is_empty() {
        return Err("expected a host name or pattern".into());
    }
    let mut parts = Vec::new();
    let mut literal = String::new();
    let mut rest = pattern;
    while let Some(c) = rest.chars().next() {
        rest = &rest[c.len_utf8()..];
        let part = match c {
            '[' => {
                let end = rest.find(']').ok_or("missing `]`")?;
                let part = bracket(&rest[..end])?;
                rest = &rest[end + 1..];
                part
            }
            ']' => return Err("unexpected `]`".into()),
            '*' => PatternPart::AnyText,
            '?' => PatternPart::AnyCharacter,
            c if c.is_ascii_alphanumeric() || matches!(c, '-' | '_' | '.') => {
                literal.push(c);
                continue;
            }
            c => return Err(format!("invalid character {c:?}")),
        };
        if !literal.is_empty() {
            parts.push(PatternPart::Literal(std::mem::take(&mut literal)));
        }
        parts.push(part);
    }
    if !literal.is_empty() {
        parts.push(PatternPart::Literal(literal));
    }
    Ok(parts)
}

fn parse_numbers(inside: &str) -> Result<PatternPart, String> {
    let number = |text: &str| -> Result<u64, String> {
        if text.is_empty() || text.len() > 18 || !text.bytes().all(|b| b.is_ascii_digit()) {
            return Err(format!(
                "expected numbers and ranges such as `[1,3-5]`, found `[{inside}]`"
            ));
        }
        text.parse().map_err(|e| format!("`{text}`: {e}"))
    };
    let is_padded = |text: &str| text.len() > 1 && text.starts_with('0');
    inside
        .split(',')
        .map(|item| {
            let (first, last) = item.split_once('-').unwrap_or((item, item));
            let width = if is_padded(first) || is_padded(last) {
                first.len()
            } else {
                0
            };
            if width > 0 && first.len() != last.len() {
                return Err(format!(
                    "the numbers in range `{item}` have leading zeros, but different lengths"
                ));
            }
            let range = NumberRange {
                first: number(first)?,
                last: number(last)?,
                width,
            };
            if range.first > range.last {
                return Err(format!("range `{item}` is reversed"));
            }
            Ok(range)
        })
        .collect::<Result<_, _>>()
        .map(PatternPart::Numbers)
}

fn parse_character_class(inside: &str) -> Result<PatternPart, String> {
    let (negated, inside) = match inside.strip_prefix('!') {
        Some(rest) => (true, rest),
        None => (false, inside),
    };
    if inside.is_empty() {
        return Err("`[]` is empty: expected characters".into());
    }
    let lower: Vec<char> = inside.to_ascii_lowercase().chars().collect();
    let mut ranges = Vec::new();
    let mut index = 0;
    while index < lower.len() {
        if index + 2 < lower.len() && lower[index + 1] == '-' {
            ranges.push((lower[index], lower[index + 2]));
            index += 3;
        } else {
            ranges.push((lower[index], lower[index]));
            index += 1;
        }
    }
    Ok(PatternPart::Class { negated, ranges })
}

/// Returns whether the `parts` of a pattern match all of `text`.
///
/// The function does not backtrack. It goes through the parts once, and tracks all prefixes of the text that the parts
/// so far can match. The running time is therefore bounded by the pattern length times the text length, even with many
/// `*` wildcards.
fn matches_whole_text(parts: &[PatternPart], text: &str, ignore_case: bool) -> bool {
    // `ends[i]` is set if the parts so far can match `text[..i]`. Byte offsets are safe, because host names are ASCII.
    let mut ends = vec![false; text.len() + 1];
    ends[0] = true;
    for part in parts {
        let mut next = vec![false; text.len() + 1];
        for start in (0..=text.len()).filter(|start| ends[*start]) {
            let rest = &text[start..];
            match part {
                PatternPart::Literal(literal) => {
                    let is_match = rest.get(..literal.len()).is_some_and(|start| match ignore_case {
                        true => start.eq_ignore_ascii_case(literal),
                        false => start == literal,
                    });
                    if is_match {
                        next[start + literal.len()] = true;
                    }
                }
                PatternPart::AnyText => {
                    next[start..].fill(true);
                    break;
                }
                PatternPart::AnyCharacter => {
                    if !rest.is_empty() {
                        next[start + 1] = true;
                    }
                }
                PatternPart::Class { negated, ranges } => {
                    let is_inside = |c| ranges.iter().any(|(low, high)| (*low..=*high).contains(&c));
                    if rest.chars().next().is_some_and(|c| is_inside(c) != *negated) {
                        next[start + 1] = true;
                    }
                }
                // Try every length, because the next part of the pattern may match the remaining digits. For example,
                // `[1-2]0` matches `10` only if the range takes just the `1`.
                PatternPart::Numbers(ranges) => {
                    let digits = rest.bytes().take_while(u8::is_ascii_digit).count().min(18);
                    for length in 1..=digits {
                        next[start + length] |= ranges.iter().any(|range| is_in_range(range, &rest[..length]));
                    }
                }
            }
        }
        ends = next;
    }
    ends[text.len()]
}

/// Returns whether `digits` is a number in the range and has the same zero padding as the range.
fn is_in_range(range: &NumberRange, digits: &str) -> bool {
    let width = range.width;
    digits
        .parse()
        .is_ok_and(|n: u64| (range.first..=range.last).contains(&n) && format!("{n:0width$}") == digits)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::damaged_input::check_text;

    fn expand(pattern: &str) -> Vec<String> {
        let names = HostPattern::new(pattern).unwrap().expand().unwrap();
        names.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn expands_padded_numbers() {
        assert_eq!(expand("backend-0-[0-2]"), ["backend-0-0", "backend-0-1", "backend-0-2"]);
        assert_eq!(expand("web[08-11]"), ["web08", "web09", "web10", "web11"]);
        assert_eq!(expand("zk[9-11]"), ["zk9", "zk10", "zk11"]);
        assert_eq!(expand("a[1,3]b[0-1]"), ["a1b0", "a1b1", "a3b0", "a3b1"]);
        assert_eq!(expand("solo"), ["solo"]);
    }

    #[test]
    fn pattern_matches_its_expansion() {
        for pattern in ["backend-0-[0-4]", "web[08-11]", "a[1,30-32]b[0-1].x", "n[1-12][0-1]"] {
            let pattern = HostPattern::new(pattern).unwrap();
            for name in pattern.expand().unwrap() {
                assert!(pattern.matches(&name), "{pattern} {name}");
            }
        }
        let web = HostPattern::new("web[08-11]").unwrap();
        for other in ["web8", "web008", "web12", "web", "xweb08"] {
            assert!(!web.matches(&HostName::new(other).unwrap()), "{other}");
        }
    }

    #[test]
    fn wildcards_match_hosts_but_cannot_expand() {
        let all = HostPattern::new("backend-*").unwrap();
        assert!(all.matches(&HostName::new("backend-0-1").unwrap()));
        assert!(!all.matches(&HostName::new("frontend").unwrap()));
        assert!(all.expand().unwrap_err().to_string().contains("declare"));
        assert!(HostPattern::new("zk?").unwrap().matches(&HostName::new("zk1").unwrap()));
    }

    #[test]
    fn fnmatch_brackets_are_character_classes() {
        let pattern = HostPattern::fnmatch("Backend-0-[1-12]").unwrap();
        let matched: Vec<bool> = ["backend-0-1", "backend-0-2", "backend-0-3", "backend-0-12"]
            .iter()
            .map(|name| pattern.matches(&HostName::new(name).unwrap()))
            .collect();
        assert_eq!(matched, [true, true, false, false]);
        assert!(pattern.expand().is_err());
        let negated = HostPattern::fnmatch("a[!1]").unwrap();
        assert!(negated.matches(&HostName::new("a2").unwrap()));
        assert!(!negated.matches(&HostName::new("a1").unwrap()));
    }

    #[test]
    fn suggests_numbers_instead_of_character_classes() {
        let hosts: Vec<HostName> = expand("agent-[1-3]")
            .iter()
            .map(|name| HostName::new(name).unwrap())
            .collect();
        let suggestion = |pattern: &str| HostPattern::new(pattern).unwrap().meant_as_classes(&hosts);
        assert!(
            suggestion("agent-[13]")
                .unwrap()
                .ends_with("did you mean `agent-[1,3]`?")
        );
        assert!(suggestion("a*-[123]").unwrap().ends_with("did you mean `agent-[1-3]`?"));
        for other in ["agent-[45]", "agent-4", "a*"] {
            assert_eq!(suggestion(other), None, "{other}");
        }
    }

    /// A search that tries each length for each `*` would never end.
    #[test]
    fn complex_patterns_do_not_hang() {
        let (sender, ended) = std::sync::mpsc::channel();
        std::thread::spawn(move || {
            match_complex_patterns();
            sender.send(())
        });
        ended.recv_timeout(std::time::Duration::from_secs(300)).unwrap();
    }

    fn match_complex_patterns() {
        for (unit, end) in [("*a", "*b"), ("*a?", "*b"), ("[0-9]*", "b")] {
            let pattern = HostPattern::new(&(unit.repeat(500) + end)).unwrap();
            for letter in ["a", "1"] {
                assert!(!pattern.matches(&HostName::new(&letter.repeat(253)).unwrap()), "{unit}");
            }
        }
        let pattern = HostPattern::fnmatch(&("*[a-z]".repeat(500) + "*1")).unwrap();
        assert!(!pattern.matches(&HostName::new(&"a".repeat(253)).unwrap()));
        let pattern = HostPattern::new(&("*a".repeat(40) + "*b")).unwrap();
        assert!(pattern.matches(&HostName::new(&("a".repeat(252) + "b")).unwrap()));
    }

    #[test]
    fn invalid_pattern_error_includes_the_reason() {
        for (pattern, reason) in [
            ("", "expected a host name"),
            ("a[1-", "missing `]`"),
            ("a]", "unexpected `]`"),
            ("a[]", "expected numbers"),
            ("a[x-z]", "expected numbers"),
            ("a[5-1]", "reversed"),
            ("a[01-3]", "different lengths"),
            ("a b", "invalid character"),
            ("a[1-2-3]", "expected numbers"),
        ] {
            let error = HostPattern::new(pattern).unwrap_err().to_string();
            assert!(error.contains(reason), "{pattern}: {error}");
        }
        for pattern in ["a[0-99999999]", "a[1,1]", "a[0-999999999999999999]"] {
            assert!(HostPattern::new(pattern).unwrap().expand().is_err(), "{pattern}");
        }
        assert!(HostPattern::new("-[1-2]").unwrap().expand().is_err());
    }

    #[test]
    fn damaged_pattern_causes_no_panic() {
        let host = HostName::new("web08.a-1").unwrap();
        check_text(&["web[08-11].a-[1,3-5]", "zk[9-10]"], |text| {
            HostPattern::new(text)?.expand()
        });
        for parse in [HostPattern::new, HostPattern::fnmatch] {
            check_text(&["web[08-11].?-[1,3-5]", "W*[0-9]*"], |text| {
                parse(text).map(|pattern| (pattern.matches(&host), pattern.meant_as_classes([&host])))
            });
        }
    }

    #[test]
    fn overlong_names_are_rejected_before_they_multiply() {
        let pattern = HostPattern::new(&format!("a[1-300]{}[1-300]", "a".repeat(300))).unwrap();
        assert!(pattern.expand().unwrap_err().reason.contains("longer than 253 bytes"));
    }
}
