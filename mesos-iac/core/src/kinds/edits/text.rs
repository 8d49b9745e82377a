//! Line-based editing of file content, and patterns that select lines.

use crate::kinds::prelude::*;
use crate::model::diff_lines;
use memchr::memmem::Finder;
use regex::bytes::{Regex, RegexBuilder};
use regex_syntax::ast::ErrorKind;
use regex_syntax::hir::{Hir, HirKind};
use similar::DiffTag;
use std::borrow::Cow;
use std::collections::HashMap;
use std::ops::Range;
use std::sync::{Arc, LazyLock, Mutex, OnceLock, PoisonError};

const BYTE_ORDER_MARK: &[u8] = b"\xef\xbb\xbf";

/// The lines of a file in any encoding that extends ASCII. Unchanged lines keep their bytes and their line endings.
#[derive(Clone, Default)]
pub(in crate::kinds) struct Lines<'t> {
    /// The text of each line without its line ending, paired with a flag that is true if the ending is CRLF.
    lines: Vec<(Cow<'t, [u8]>, bool)>,
    has_byte_order_mark: bool,
    /// True if the first line ends with CRLF. New lines get the same ending.
    is_crlf: bool,
    lacks_final_newline: bool,
    /// The number of modifications so far.
    pub(super) revision: usize,
}

impl<'t> Lines<'t> {
    pub(in crate::kinds) fn parse(bytes: &'t [u8]) -> Self {
        let body = bytes.strip_prefix(BYTE_ORDER_MARK).unwrap_or(bytes);
        let (mut lines, mut start) = (Vec::with_capacity(32), 0);
        for end in memchr::memchr_iter(b'\n', body) {
            let is_crlf = end > start && body[end - 1] == b'\r';
            lines.push((Cow::Borrowed(&body[start..end - usize::from(is_crlf)]), is_crlf));
            start = end + 1;
        }
        let is_crlf = lines.first().is_some_and(|(_, is_crlf)| *is_crlf);
        let lacks_final_newline = start < body.len();
        if lacks_final_newline {
            lines.push((Cow::Borrowed(&body[start..]), is_crlf));
        }
        Self {
            lines,
            has_byte_order_mark: body.len() < bytes.len(),
            is_crlf,
            lacks_final_newline,
            revision: 0,
        }
    }

    pub(in crate::kinds) const fn len(&self) -> usize {
        self.lines.len()
    }

    pub(in crate::kinds) fn get(&self, index: usize) -> &[u8] {
        &self.lines[index].0
    }

    pub(in crate::kinds) fn iter(&self) -> impl DoubleEndedIterator<Item = &[u8]> + ExactSizeIterator {
        self.lines.iter().map(|(text, _)| &**text)
    }

    /// Returns the line ending for new lines.
    pub(super) const fn newline(&self) -> &'static [u8] {
        line_ending(self.is_crlf)
    }

    /// Replaces one line, and keeps its ending.
    pub(in crate::kinds) fn set(&mut self, index: usize, text: &[u8]) {
        if self.get(index) != text {
            self.lines[index].0 = Cow::Owned(text.to_vec());
            self.revision += 1;
        }
    }

    /// Replaces a range of lines.
    pub(super) fn splice(&mut self, range: Range<usize>, new: &[&[u8]]) {
        if !range.clone().map(|index| self.get(index)).eq(new.iter().copied()) {
            let is_crlf = self.is_crlf;
            let new = new.iter().map(|text| (Cow::Owned(text.to_vec()), is_crlf));
            self.lines.splice(range, new);
            self.revision += 1;
        }
    }

    pub(in crate::kinds) fn insert(&mut self, index: usize, text: &[u8]) {
        self.splice(index..index, &[text]);
    }

    /// Removes the lines at `indices`, which must be in ascending order.
    pub(in crate::kinds) fn remove(&mut self, indices: &[usize]) {
        if !indices.is_empty() {
            let mut numbers = 0..;
            self.lines.retain(|_| {
                numbers
                    .next()
                    .is_some_and(|index| indices.binary_search(&index).is_err())
            });
            self.revision += 1;
        }
    }

    /// Returns the file content without the byte order mark.
    pub(super) fn body(&self) -> Vec<u8> {
        let mut bytes = Vec::new();
        for (index, (text, is_crlf)) in self.lines.iter().enumerate() {
            bytes.extend_from_slice(text);
            // If the file had no final newline, omit the ending of the last line. An empty last line is the exception,
            // because it would disappear without its ending.
            if !self.lacks_final_newline || index + 1 < self.len() || text.is_empty() {
                bytes.extend_from_slice(line_ending(*is_crlf));
            }
        }
        bytes
    }

    /// Replaces the whole file content except for the byte order mark.
    pub(super) fn set_body(&mut self, body: &[u8]) {
        let new = Lines::parse(body);
        let own = |(text, is_crlf): (Cow<'_, [u8]>, bool)| (Cow::Owned(text.into_owned()), is_crlf);
        self.lines = new.lines.into_iter().map(own).collect();
        self.lacks_final_newline = new.lacks_final_newline;
        self.revision += 1;
    }

    pub(in crate::kinds) fn to_bytes(&self) -> Vec<u8> {
        match self.has_byte_order_mark {
            true => [BYTE_ORDER_MARK, &self.body()].concat(),
            false => self.body(),
        }
    }

    /// Lists the lines that differ between `self` and `new`. Unchanged context lines are omitted, because they may
    /// contain passwords that are not declared as secrets.
    pub(in crate::kinds) fn diff(&self, new: &Lines<'_>, is_secret: bool) -> Diff {
        let show = |lines: &[&[u8]], is_multiline: bool| match lines {
            [] => Shown::Absent,
            _ if is_secret => Shown::Secret,
            [line] if !is_multiline => Shown::Value(String::from_utf8_lossy(line).into_owned()),
            _ => Shown::content(&[&lines.join(&b'\n')[..], b"\n"].concat()),
        };
        let (old, new): (Vec<_>, Vec<_>) = (self.iter().collect(), new.iter().collect());
        let mut diff = Diff::new();
        for operation in diff_lines(&old, &new) {
            let (tag, from, to) = operation.as_tag_tuple();
            if tag != DiffTag::Equal {
                // If either side of the change has several lines, `show` ends both sides with a newline. Otherwise, the
                // diff would report a missing final newline.
                let is_multiline = from.len().max(to.len()) > 1;
                let property = format!("line {}", to.start + 1);
                diff.push(&property, show(&old[from], is_multiline), show(&new[to], is_multiline));
            }
        }
        if diff.is_empty() {
            diff.push("line endings", "current", "replaced");
        }
        diff
    }
}

const fn line_ending(is_crlf: bool) -> &'static [u8] {
    if is_crlf { b"\r\n" } else { b"\n" }
}

/// The text of a regular expression.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(in crate::kinds) struct Pattern(pub(super) String);

impl Pattern {
    /// Returns the parsed pattern. The result is cached for the whole process.
    pub(super) fn matcher(&self) -> Result<Arc<Matcher>> {
        static MATCHERS: LazyLock<Mutex<HashMap<String, Arc<Matcher>>>> = LazyLock::new(Mutex::default);
        let matchers = || MATCHERS.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(matcher) = matchers().get(&self.0) {
            return Ok(Arc::clone(matcher));
        }
        let matcher = Arc::new(Matcher::new(&self.0)?);
        matchers().insert(self.0.clone(), Arc::clone(&matcher));
        Ok(matcher)
    }
}

/// A parsed pattern. The regular expression is compiled only when a line may match, because compiling takes longer than
/// reading a file.
pub(super) struct Matcher {
    text: String,
    /// Searcher for a literal that every match contains. A line without the literal cannot match.
    required: Finder<'static>,
    groups: usize,
    regex: OnceLock<Result<Regex, regex::Error>>,
    /// The pattern, if it has look-around or backreferences. It then matches only UTF-8 text.
    backtracking: Option<Arc<fancy_regex::Regex>>,
}

impl Matcher {
    fn new(text: &str) -> Result<Self> {
        let mut parser = regex_syntax::ParserBuilder::new();
        parser.unicode(false).utf8(false).multi_line(true).crlf(true);
        let parsed = parser.build().parse(text);
        if let Err(regex_syntax::Error::Parse(error)) = &parsed
            && matches!(
                error.kind(),
                ErrorKind::UnsupportedLookAround | ErrorKind::UnsupportedBackreference
            )
        {
            let regex = mesos_iac_jinja::compile_pattern(&format!("(?mR){text}"))
                .map_err(|reason| Error::message(reason.replacen("(?mR)", "", 1)))?;
            return Ok(Self {
                text: text.to_owned(),
                required: Finder::new(b"").into_owned(),
                groups: regex.captures_len() - 1,
                regex: OnceLock::new(),
                backtracking: Some(regex),
            });
        }
        let syntax = parsed.map_err(|error| match &error {
            regex_syntax::Error::Parse(error) => invalid_pattern_error(text, error.kind()),
            regex_syntax::Error::Translate(error) => invalid_pattern_error(text, error.kind()),
            error => invalid_pattern_error(text, error),
        })?;
        if text.is_empty() {
            return Err(invalid_pattern_error(text, &"expected at least one character"));
        }
        let matcher = Self {
            text: text.to_owned(),
            required: Finder::new(longest_required_literal(&syntax)).into_owned(),
            groups: syntax.properties().explicit_captures_len(),
            regex: OnceLock::new(),
            backtracking: None,
        };
        // The regex is normally compiled on first use. A pattern with a counted repetition (`a{9}`) or a flag (`(?i)`)
        // can fail to compile even though it parses, so compile it now to report the error early.
        if text.contains('{') || text.contains("(?") {
            matcher.regex()?;
        }
        Ok(matcher)
    }

    fn regex(&self) -> Result<&Regex> {
        let compile = || {
            let mut builder = RegexBuilder::new(&self.text);
            builder.unicode(false).multi_line(true).crlf(true).build()
        };
        let regex = self.regex.get_or_init(compile).as_ref();
        regex.map_err(|error| invalid_pattern_error(&self.text, error))
    }

    /// Returns whether a line contains the literal that every match requires.
    pub(super) fn may_match(&self, line: &[u8]) -> bool {
        self.required.find(line).is_some()
    }

    pub(super) fn is_match(&self, line: &[u8]) -> Result<bool> {
        match self.backtracking {
            Some(_) => Ok(!self.find_matches(line, 1)?.is_empty()),
            None => Ok(self.may_match(line) && self.regex()?.is_match(line)),
        }
    }

    /// Returns the groups of the first `limit` matches. Group 0 is the whole match.
    pub(super) fn find_matches(&self, text: &[u8], limit: usize) -> Result<Vec<Groups>> {
        let Some(regex) = &self.backtracking else {
            let matches = self.regex()?.captures_iter(text).take(limit);
            return Ok(matches
                .map(|groups| groups.iter().map(|group| Some(group?.range())).collect())
                .collect());
        };
        let failed = |reason: &dyn std::fmt::Display| {
            Error::message(format!("cannot apply the pattern `{}`: {reason}", self.text))
        };
        let text = str::from_utf8(text).map_err(|_| failed(&"look-around and backreferences require UTF-8 text"))?;
        let matches = regex.captures_iter(text).take(limit);
        matches
            .map(|groups| {
                Ok(groups
                    .map_err(|error| failed(&error))?
                    .iter()
                    .map(|group| Some(group?.range()))
                    .collect())
            })
            .collect()
    }

    /// Returns whether `text` has back references. Fails if one of them refers to a group that is not in the pattern.
    pub(super) fn has_back_references(&self, text: &[u8]) -> Result<bool> {
        let groups = parse_replacement(text).filter_map(|piece| match piece {
            ReplacementPiece::Group(group) => Some(group),
            ReplacementPiece::Byte(_) => None,
        });
        match groups.max() {
            Some(group) if group > self.groups => Err(Error::message(format!(
                "invalid back reference \\{group}: expected at most \\{}, the number of groups in `{}`",
                self.groups, self.text
            ))),
            last => Ok(last.is_some()),
        }
    }
}

fn invalid_pattern_error(text: &str, reason: &dyn std::fmt::Display) -> Error {
    Error::message(format!("invalid pattern `{text}`: {reason}"))
}

/// Returns the longest literal that occurs in every match of the pattern. Literals are split at line breaks, so the
/// result never spans two lines. The result may be empty.
fn longest_required_literal(syntax: &Hir) -> &[u8] {
    let longest = match syntax.kind() {
        HirKind::Literal(literal) => literal.0.split(is_line_break).max_by_key(|bytes| bytes.len()),
        HirKind::Concat(parts) => parts
            .iter()
            .map(longest_required_literal)
            .max_by_key(|bytes| bytes.len()),
        HirKind::Capture(group) => Some(longest_required_literal(&group.sub)),
        _ => None,
    };
    longest.unwrap_or_default()
}

#[expect(clippy::trivially_copy_pass_by_ref, reason = "slices pass references to predicates")]
pub(super) const fn is_line_break(byte: &u8) -> bool {
    matches!(*byte, b'\n' | b'\r')
}

/// An element of a replacement text: a literal byte, or a back reference to a group.
enum ReplacementPiece {
    Byte(u8),
    Group(usize),
}

/// Splits a replacement text into pieces. `\0` to `\9` refer to groups, and `\\` is a backslash.
fn parse_replacement(mut text: &[u8]) -> impl Iterator<Item = ReplacementPiece> {
    std::iter::from_fn(move || {
        let (piece, rest) = match text {
            [b'\\', digit @ b'0'..=b'9', rest @ ..] => (ReplacementPiece::Group(usize::from(digit - b'0')), rest),
            [b'\\', b'\\', rest @ ..] => (ReplacementPiece::Byte(b'\\'), rest),
            [byte, rest @ ..] => (ReplacementPiece::Byte(*byte), rest),
            [] => return None,
        };
        text = rest;
        Some(piece)
    })
}

/// Returns `text` with its back references replaced by the captured groups and its line endings replaced by `newline`.
pub(super) fn expand_replacement(text: &[u8], source: &[u8], groups: &Groups, newline: &[u8]) -> Vec<u8> {
    let mut bytes = Vec::new();
    for piece in parse_replacement(text) {
        match piece {
            ReplacementPiece::Byte(b'\n') if !bytes.ends_with(b"\r") => bytes.extend_from_slice(newline),
            ReplacementPiece::Byte(byte) => bytes.push(byte),
            ReplacementPiece::Group(group) => {
                bytes.extend(
                    groups
                        .get(group)
                        .cloned()
                        .flatten()
                        .map_or(&[][..], |range| &source[range]),
                );
            }
        }
    }
    bytes
}

/// The position in a file at which a new line or block is inserted.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(in crate::kinds) enum Position {
    Start,
    End,
    After(Pattern),
    Before(Pattern),
}

impl Position {
    /// Returns the index at which to insert new lines. If the pattern of `After` or `Before` matches no line, returns
    /// the end of the file.
    pub(super) fn insertion_index(&self, lines: &Lines<'_>) -> Result<usize> {
        let found = match self {
            Self::Start => Some(0),
            Self::End => None,
            Self::After(pattern) => {
                let matcher = pattern.matcher()?;
                find_line(lines, false, |line| matcher.is_match(line))?.map(|index| index + 1)
            }
            Self::Before(pattern) => {
                let matcher = pattern.matcher()?;
                find_line(lines, true, |line| matcher.is_match(line))?
            }
        };
        Ok(found.unwrap_or(lines.len()))
    }
}

/// Returns the index of the first line that passes `test`, or of the last such line if `is_first` is false.
pub(super) fn find_line(
    lines: &Lines<'_>,
    is_first: bool,
    test: impl Fn(&[u8]) -> Result<bool>,
) -> Result<Option<usize>> {
    for step in 0..lines.len() {
        let index = if is_first { step } else { lines.len() - 1 - step };
        if test(lines.get(index))? {
            return Ok(Some(index));
        }
    }
    Ok(None)
}

/// The positions of the groups of one match.
pub(super) type Groups = Vec<Option<Range<usize>>>;

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns all concatenations of up to `length` items from `parts`.
    fn all_concatenations(parts: &[&str], length: usize) -> Vec<String> {
        (0..length).fold(vec![String::new()], |shorter, _| {
            let longer = shorter
                .iter()
                .flat_map(|text| parts.iter().map(move |part| format!("{text}{part}")));
            longer.chain([String::new()]).collect()
        })
    }

    #[test]
    fn parsed_lines_convert_back_to_the_same_bytes() {
        for text in all_concatenations(&["a", "\n", "\r", "\u{feff}"], 5) {
            assert_eq!(Lines::parse(text.as_bytes()).to_bytes(), text.as_bytes(), "{text:?}");
        }
    }

    #[test]
    fn prefilter_accepts_every_matching_line() {
        let lines = all_concatenations(&["a", "b", "A"], 3);
        let mut valid = 0;
        for pattern in all_concatenations(&["a", "b", "?", "*", "|", "(a|b)", "(ab)", "(?i)", "^"], 3) {
            let Ok(matcher) = Matcher::new(&pattern) else { continue };
            for line in lines.iter().map(String::as_bytes) {
                let expected = matcher.regex().unwrap().is_match(line);
                assert_eq!(matcher.is_match(line).unwrap(), expected, "{pattern} in {line:?}");
            }
            valid += 1;
        }
        assert!(valid > 100, "{valid} valid patterns");
    }

    #[test]
    fn pattern_is_compiled_only_if_a_line_may_match() {
        let matcher = Matcher::new(r"^#?\s*Port\s").unwrap();
        assert!(!matcher.is_match(b"UseDNS no").unwrap() && matcher.regex.get().is_none());
        assert!(matcher.is_match(b"# Port 22").unwrap());
    }
}
