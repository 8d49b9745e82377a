use super::edit::{Edit, EditOptions, Rule, constant_bytes, create_method, position_methods, verify_method};
use super::text::{Lines, Pattern, Position, expand_replacement, find_line, is_line_break};
use crate::kinds::prelude::*;

/// Builder for a line of a file; see [`line()`].
#[derive(Debug, Clone)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
pub struct LineBuilder {
    options: EditOptions,
    rule: Line,
}

/// Ensures that a file contains a line. Keeps the rest of the file.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(line("/etc/login.defs").matching(r"^UMASK\s").content("UMASK 027"));
/// cx.add(line("/etc/securetty").matching("^pts/").absent());
/// # Ok(())
/// # }
/// ```
///
/// The content replaces the last line that matches the pattern or equals the content. If there is no such line, the
/// content is added as a new line. Pruning removes the line if it was added, but keeps it if it replaced another line.
/// Any run revokes a line of keys or of sudoers.
#[reference]
pub fn line(path: impl Into<String>) -> LineBuilder {
    LineBuilder {
        options: EditOptions::new(path.into()),
        rule: Line {
            pattern: None,
            position: Position::End,
            first_match: false,
            backrefs: false,
        },
    }
}

#[reference]
impl LineBuilder {
    /// Sets the line: text, a secret, an observed value or a template. A final line break is ignored.
    pub fn content(mut self, content: impl IntoContent) -> Self {
        self.options.content = Some(content.into_content());
        self
    }

    /// Sets the regular expression that finds the line to replace, or the lines to remove.
    pub fn matching<D>(mut self, pattern: impl Text<D>) -> Self {
        let pattern = pattern.as_text();
        self.rule.pattern = Some(self.options.parse_pattern(pattern));
        self
    }

    /// Replaces the first matching line instead of the last one.
    pub const fn first_match(mut self) -> Self {
        self.rule.first_match = true;
        self
    }

    /// Replaces `\1` to `\9` in the content with the groups that the pattern captures. If no line matches, nothing is
    /// added.
    pub const fn backrefs(mut self) -> Self {
        self.rule.backrefs = true;
        self
    }

    /// Ensures that no line matches the pattern or, without a pattern, that no line equals the content.
    pub const fn absent(mut self) -> Self {
        self.options.absent = true;
        self
    }

    fn edit_label(&self, content: Option<&Content>) -> String {
        match (&self.rule.pattern, content) {
            (Some(pattern), _) => format!("line matching {}", pattern.0),
            (None, Some(content)) => {
                let text = content.plain_bytes().unwrap_or_default();
                format!("line {}", String::from_utf8_lossy(strip_line_ending(&text)))
            }
            (None, None) => "line".to_owned(),
        }
    }

    /// Returns an error message if the options conflict or are incomplete.
    fn find_option_error(&self, content: Option<&Content>) -> Option<&'static str> {
        let (rule, is_absent) = (&self.rule, self.options.absent);
        let has_pattern = rule.pattern.is_some();
        Some(if is_absent && has_pattern == content.is_some() {
            "`.absent()` expects either `.matching(…)` or `.content(…)`"
        } else if is_absent && (rule.backrefs || rule.first_match || rule.position != Position::End) {
            "`.absent()` cannot be combined with a position, `.first_match()` or `.backrefs()`"
        } else if !is_absent && content.is_none() {
            "expected `.content(…)` or `.absent()`"
        } else if !has_pattern && (rule.backrefs || rule.first_match) {
            "`.backrefs()` and `.first_match()` need `.matching(…)`"
        } else if rule.backrefs && (self.options.create || rule.position != Position::End) {
            "`.backrefs()` never adds a line, so it cannot be combined with a position or `.create()`"
        } else if !has_pattern && content.and_then(constant_bytes).is_none() {
            "a line with a secret or an observed value needs `.matching(…)`, to find the line after the value changes"
        } else {
            return None;
        })
    }
}

position_methods!(LineBuilder);
create_method!(LineBuilder);
verify_method!(LineBuilder);

impl Declare for LineBuilder {
    type Out = Edit;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        self.options.identity(&self.edit_label(match &self.options.content {
            Some(ContentSource::Ready(content)) => Some(content),
            _ => None,
        }))
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Edit> {
        let content = self.options.take_content(host)?;
        if let Some(problem) = self.find_option_error(content.as_ref()) {
            return Err(Error::message(format!("invalid line: {problem}")));
        }
        let part = self.edit_label(content.as_ref());
        self.options.build(&part, Rule::Line(self.rule), content)
    }
}

/// The rule that an [`Edit`] uses to add, replace or remove a single line.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct Line {
    pattern: Option<Pattern>,
    position: Position,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    first_match: bool,
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub(super) backrefs: bool,
}

impl Line {
    pub(super) fn set(&self, lines: &mut Lines<'_>, text: &[u8]) -> Result<()> {
        let text = require_single_line(text)?;
        let matcher = self.pattern.as_ref().map(Pattern::matcher).transpose()?;
        if let Some(matcher) = matcher.as_ref().filter(|_| self.backrefs) {
            matcher.has_back_references(text)?;
            if let Some(index) = find_line(lines, self.first_match, |line| matcher.is_match(line))?
                && let Some(groups) = matcher.find_matches(lines.get(index), 1)?.first()
            {
                let expanded = expand_replacement(text, lines.get(index), groups, b"\n");
                lines.set(index, &expanded);
            }
            return Ok(());
        }
        // A line that equals the desired text counts as a match, even if the pattern does not match it. Otherwise, the
        // next run would not recognize the line, and would add or replace another one.
        let is_own = |line: &[u8]| match &matcher {
            Some(matcher) if line != text => matcher.is_match(line),
            _ => Ok(line == text),
        };
        match find_line(lines, self.first_match, is_own)? {
            Some(index) => lines.set(index, text),
            None => lines.insert(self.position.insertion_index(lines)?, text),
        }
        Ok(())
    }

    /// Removes the lines that equal `text`. If `text` is `None`, removes the lines that match the pattern.
    pub(super) fn remove(&self, lines: &mut Lines<'_>, text: Option<&[u8]>) -> Result<()> {
        let text = text.map(require_single_line).transpose()?;
        let matcher = self.pattern.as_ref().map(Pattern::matcher).transpose()?;
        let mut indices = Vec::new();
        for (index, line) in lines.iter().enumerate() {
            let is_own = match &matcher {
                Some(matcher) if text.is_none() => matcher.is_match(line)?,
                _ => text == Some(line),
            };
            indices.extend(is_own.then_some(index));
        }
        lines.remove(&indices);
        Ok(())
    }

    /// Fails if the pattern does not match `text`, a line that contains a secret. When the secret changes later, the
    /// line in the file no longer equals the declared content, so only the pattern can find it.
    pub(super) fn require_pattern_matches_secret_line(&self, text: &[u8]) -> Result<()> {
        match &self.pattern {
            Some(pattern) if !self.backrefs && !pattern.matcher()?.is_match(strip_line_ending(text))? => {
                Err(Error::message(
                    "the pattern does not match the new line, so a later secret would not replace this one; expected \
                     a pattern that matches the line with any secret",
                ))
            }
            _ => Ok(()),
        }
    }
}

fn strip_line_ending(text: &[u8]) -> &[u8] {
    let line = text.strip_suffix(b"\r\n").or_else(|| text.strip_suffix(b"\n"));
    line.unwrap_or(text)
}

fn require_single_line(text: &[u8]) -> Result<&[u8]> {
    let line = strip_line_ending(text);
    match line.iter().any(is_line_break) {
        true => Err(Error::message(
            "invalid line: it contains a line break; expected one line, or `block(…)` for several",
        )),
        false => Ok(line),
    }
}
