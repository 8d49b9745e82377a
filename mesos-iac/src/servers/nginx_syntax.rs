//! Reads and quotes text in the syntax of nginx.

use super::checks::check_line;
use crate::prelude::*;

/// A directive, or a block with its content.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Statement<'t>(pub(super) &'t str);

impl<'t> Statement<'t> {
    /// Returns the first words, without their quotes.
    pub(super) fn words(self) -> impl Iterator<Item = &'t str> {
        let words = self.0.split(|c: char| c.is_whitespace() || c == ';' || c == '{');
        words
            .filter(|word| !word.is_empty())
            .map(|word| word.trim_matches(['"', '\'']))
    }

    /// Returns whether the statement starts with these words, in any letter case.
    pub(super) fn starts_with(self, start: &[&str]) -> bool {
        let mut words = self.words();
        start
            .iter()
            .all(|word| words.next().is_some_and(|own| own.eq_ignore_ascii_case(word)))
    }

    /// Returns whether both statements set the same thing: one directive, or one header.
    pub(super) fn is_same_setting(self, other: Self) -> bool {
        let count = 1 + usize::from(self.starts_with(&["proxy_set_header"]) || self.starts_with(&["add_header"]));
        other.starts_with(&self.words().take(count).collect::<Vec<_>>())
    }

    /// Returns the statements in the block, if this is the location for all paths.
    pub(super) fn body_of_root_location(self) -> Option<Vec<Self>> {
        let (head, body) = self.block()?;
        head.words().eq(["location", "/"]).then_some(body)
    }

    /// Returns the text before the block, and the statements in it.
    pub(super) fn block(self) -> Option<(Self, Vec<Self>)> {
        let text = self.0.strip_suffix('}')?;
        let (start, _) = list_marks(text).into_iter().find(|(_, c)| *c == '{')?;
        Some((Self(text[..start].trim_end()), statements(&text[start + 1..])))
    }

    /// Returns the text between the name of a directive and its semicolon.
    pub(super) fn arguments(self) -> &'t str {
        let (_, rest) = self.0.split_once(char::is_whitespace).unwrap_or_default();
        rest.trim_end_matches(';').trim()
    }

    /// Returns whether `is_wanted` holds for this statement, or for one in its `if`.
    pub(super) fn may_run(self, is_wanted: impl Fn(Self) -> bool) -> bool {
        let body = self.block().filter(|_| self.starts_with(&["if"]));
        is_wanted(self) || body.is_some_and(|(_, body)| body.into_iter().any(is_wanted))
    }
}

/// Returns the characters outside of quotes, comments and the braces of variables, with their positions.
fn list_marks(text: &str) -> Vec<(usize, char)> {
    let mut marks = Vec::new();
    // The character that ends the current quote, comment or variable.
    let (mut closer, mut previous) = (None, ' ');
    for (index, c) in text.char_indices() {
        let starts_word = previous.is_whitespace() || ";{}".contains(previous);
        match (closer, c) {
            _ if previous == '\\' && closer != Some('\n') => {
                previous = '_';
                continue;
            }
            (Some(end), c) => closer = (c != end).then_some(end),
            (None, '#') if starts_word => closer = Some('\n'),
            (None, '"' | '\'') if starts_word => closer = Some(c),
            (None, '{') if previous == '$' => closer = Some('}'),
            (None, c) => marks.push((index, c)),
        }
        previous = c;
    }
    marks
}

/// Splits text into its outermost statements. Drops the comments between them.
pub(super) fn statements(text: &str) -> Vec<Statement<'_>> {
    let (mut found, mut start, mut depth) = (Vec::new(), None, 0_usize);
    for (index, c) in list_marks(text) {
        match c {
            '{' => depth += 1,
            '}' | ';' => {
                depth = depth.saturating_sub(usize::from(c == '}'));
                if depth == 0 {
                    found.extend(start.take().map(|start| Statement(&text[start..=index])));
                }
            }
            c if !c.is_whitespace() => drop(start.get_or_insert(index)),
            _ => {}
        }
    }
    found.extend(start.map(|start| Statement(&text[start..])));
    found
}

/// Returns the arguments of each directive with this name, also in blocks.
pub(super) fn find_arguments<'t>(name: &str, text: &'t str) -> Vec<&'t str> {
    let (mut open, mut found) = (statements(text), Vec::new());
    while let Some(statement) = open.pop() {
        open.extend(statement.block().into_iter().flat_map(|(_, body)| body));
        found.extend(statement.starts_with(&[name]).then(|| statement.arguments()));
    }
    found
}

/// Escapes text for use between double quotes. nginx has no escape for `$`, which starts a variable.
pub(super) fn quote(noun: &str, text: &str) -> Result<String> {
    if check_line(noun, text)?.contains('$') {
        return Err(Error::message(format!(
            "invalid {noun} {text:?}: expected text without `$`; to use a variable, write a `.directive(…)`"
        )));
    }
    Ok(text.replace('\\', "\\\\").replace('"', "\\\""))
}

pub(super) fn quote_path(path: &str) -> Result<String> {
    quote("path", AbsPath::new(path)?.as_str())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quotes_and_comments_hide_separators() {
        let text = "a \"b;\\\"}\" ${c}d#e; # f; {\nlocation / { g 'h}'; if ($i) { j; } } k";
        let found = statements(text);
        let texts: Vec<_> = found.iter().map(|statement| statement.0).collect();
        assert_eq!(
            texts,
            ["a \"b;\\\"}\" ${c}d#e;", "location / { g 'h}'; if ($i) { j; } }", "k"]
        );
        assert_eq!(found[1].body_of_root_location().unwrap().len(), 2);
        assert_eq!(Statement("location /a { }").body_of_root_location(), None);

        let (head, body) = Statement("location ~ \"a{2}\" { b; }").block().unwrap();
        assert_eq!((head.0, body), ("location ~ \"a{2}\"", vec![Statement("b;")]));
    }
}
