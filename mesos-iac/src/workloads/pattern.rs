//! Evaluates Java regular expressions with the Rust crate `regex`. Supports only syntax that has the same meaning in
//! both engines.

use regex::bytes::{Regex, RegexBuilder};
use std::fmt;

/// Regular expression of a `LIKE` or `UNLIKE` constraint. Schedulers interpret it as a Java regular expression that
/// must match the whole value.
///
/// This type evaluates only the syntax that Java and the Rust crate `regex` have in common: literals, `.`, classes
/// without set operations, groups, `|`, `*`, `+`, `?`, `{n,m}`, `^`, `$`, `\d`, `\w`, `\s`, `\D`, `\W`, `\S` and
/// escaped punctuation. If a pattern uses a Java-only feature, such as lookaround, back references or possessive
/// quantifiers, every match returns [`Match::NotChecked`].
#[derive(Clone)]
pub struct Pattern {
    text: String,
    compiled: Option<Regex>,
}

/// Result of matching a value against a pattern.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Match {
    /// The value matches.
    Yes,
    /// The value does not match.
    No,
    /// The result is unknown, because Java and the crate `regex` may treat this pattern or value differently.
    NotChecked,
}

/// Error for a text that is not a valid regular expression in Java.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("invalid regular expression {pattern:?}: {why}")]
pub struct PatternError {
    /// Text of the pattern.
    pub pattern: String,
    /// Reason why the pattern is invalid.
    pub why: String,
}

/// Maximum length of a pattern in bytes. Longer patterns are not checked.
const MAX_LENGTH: usize = 4096;

impl Pattern {
    /// Parses a pattern.
    ///
    /// # Errors
    /// The pattern is malformed, for example because a group is not closed. A pattern with Java-only syntax is not
    /// validated, so it never causes an error.
    pub fn new(text: impl Into<String>) -> Result<Self, PatternError> {
        let text = text.into();
        if text.len() > MAX_LENGTH || !is_portable_regex(&text) {
            return Ok(Self { text, compiled: None });
        }
        // Disable Unicode, so that `\d`, `\w` and `\s` match only ASCII characters, as in Java.
        let regex = RegexBuilder::new(&format!("\\A(?:{text})\\z"))
            .unicode(false)
            .size_limit(1 << 20)
            .build();
        match regex {
            Ok(regex) => Ok(Self {
                text,
                compiled: Some(regex),
            }),
            Err(regex::Error::CompiledTooBig(_)) => Ok(Self { text, compiled: None }),
            Err(error) => {
                // Keep only the last line of the error from the crate `regex`. That line gives the reason, and the
                // earlier lines repeat the pattern.
                let message = error.to_string();
                let reason = message.lines().last().unwrap_or_default().trim_start_matches("error: ");
                Err(PatternError {
                    pattern: text,
                    why: reason.to_owned(),
                })
            }
        }
    }

    /// Matches the pattern against the whole value.
    #[must_use]
    pub fn matches(&self, value: &str) -> Match {
        // Evaluate the pattern only if the value is printable ASCII. For other characters, `.` and character classes
        // behave differently in Java and in the crate `regex`.
        let is_printable = value.bytes().all(|byte| (0x20..0x7f).contains(&byte));
        match &self.compiled {
            Some(regex) if is_printable => match regex.is_match(value.as_bytes()) {
                true => Match::Yes,
                false => Match::No,
            },
            _ => Match::NotChecked,
        }
    }

    /// Returns whether the pattern uses only syntax that Java and the crate `regex` share. For any other pattern,
    /// [`matches`](Self::matches) returns [`Match::NotChecked`].
    #[must_use]
    pub const fn is_checked(&self) -> bool {
        self.compiled.is_some()
    }

    /// Returns the text of the pattern.
    #[must_use]
    pub fn as_str(&self) -> &str {
        &self.text
    }
}

impl PartialEq for Pattern {
    fn eq(&self, other: &Self) -> bool {
        self.text == other.text
    }
}

impl Eq for Pattern {}

impl fmt::Debug for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "Pattern({:?})", self.text)
    }
}

impl fmt::Display for Pattern {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.text)
    }
}

/// Returns whether the pattern uses only syntax that has the same meaning in Java and in the crate `regex`. Does not
/// check whether the pattern is well-formed.
fn is_portable_regex(pattern: &str) -> bool {
    let bytes = pattern.as_bytes();
    if !bytes.iter().all(|byte| (0x20..0x7f).contains(byte)) {
        return false;
    }
    let mut index = 0;
    let mut in_class = false;
    while let Some(&byte) = bytes.get(index) {
        let next = bytes.get(index + 1).copied();
        match byte {
            b'\\' => {
                let is_portable = match next {
                    Some(b'd' | b'D' | b'w' | b'W' | b's' | b'S') => true,
                    // An escaped punctuation character is a literal in both Java and the crate `regex`. The exceptions
                    // are `\<` and `\>`, which `regex` reads as word boundaries.
                    Some(b'<' | b'>') => false,
                    Some(other) => !other.is_ascii_alphanumeric(),
                    None => return true,
                };
                if !is_portable {
                    return false;
                }
                index += 1;
            }
            // Reject a class that starts with a literal `]`, such as `[]a]`. This loop would mistake that `]` for the
            // end of the class.
            b'[' if !in_class => {
                in_class = true;
                if next == Some(b'^') {
                    index += 1;
                }
                if bytes.get(index + 1) == Some(&b']') {
                    return false;
                }
            }
            // A `[` inside a character class starts a nested class. Java and the crate `regex` disagree on nested
            // classes, and also on the set operators `&&`, `--` and `~~`.
            b'[' => return false,
            b'&' | b'-' | b'~' if in_class && next == Some(byte) => return false,
            b']' => in_class = false,
            b'(' if !in_class && next == Some(b'?') && bytes.get(index + 2) != Some(&b':') => return false,
            // Reject possessive quantifiers such as `*+`, which only Java has. Lazy ones such as `*?` work the same in
            // both engines.
            b'*' | b'+' | b'?' | b'}' if !in_class && next == Some(b'+') => return false,
            b'*' | b'+' | b'}' if !in_class && matches!(next, Some(b'*' | b'{')) => return false,
            b'?' if !in_class && matches!(next, Some(b'*' | b'{' | b'?')) => return false,
            // Accept `{` only before a digit, as in `{2,3}`. Java rejects forms such as `{,3}`.
            b'{' if !in_class && !next.is_some_and(|next| next.is_ascii_digit()) => return false,
            _ => {}
        }
        index += 1;
    }
    true
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn pattern_must_match_the_whole_value() {
        for (pattern, value, matches) in [
            ("r[12]", "r1", Match::Yes),
            ("r[12]", "r12", Match::No),
            ("r[12]", "xr1", Match::No),
            ("a|b", "b", Match::Yes),
            ("a|b", "ab", Match::No),
            ("node-\\d{1,3}\\.lab", "node-12.lab", Match::Yes),
            ("node-\\d{1,3}\\.lab", "node-1234.lab", Match::No),
            ("^(?:ssd|nvme)$", "nvme", Match::Yes),
            (".*", "", Match::Yes),
            ("[^a-c]+?", "xyz", Match::Yes),
            ("\\d", "٣", Match::NotChecked),
        ] {
            assert_eq!(
                Pattern::new(pattern).unwrap().matches(value),
                matches,
                "{pattern} {value}"
            );
        }
    }

    #[test]
    fn patterns_with_java_only_syntax_are_unchecked() {
        for pattern in [
            "(?=a)a",
            "(?<!a)b",
            "(a)\\1",
            "a++",
            "a*+",
            "a{2}+",
            "\\p{Lower}",
            "\\Qa.b\\E",
            "[a[b]]",
            "[a&&b]",
            "(?i)a",
            "\\bx",
            "é",
            "(?<name>a)",
            "[]a]",
            "a{,3}",
            "\\<a",
            "\\h",
        ] {
            let pattern = Pattern::new(pattern).unwrap();
            assert!(!pattern.is_checked(), "{pattern}");
            assert_eq!(pattern.matches("a"), Match::NotChecked, "{pattern}");
        }
    }

    #[test]
    fn rejects_malformed_patterns() {
        for pattern in ["(a", "a)", "[a", "*a", "a\\", "x{3,1}"] {
            assert!(Pattern::new(pattern).is_err(), "{pattern}");
        }
    }
}
