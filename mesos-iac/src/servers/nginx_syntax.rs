//! Reads and quotes text in the syntax of nginx.

use super::checks::check_line;
use crate::prelude::*;

/// A directive, or a block with its content.
#[derive(Debug, Clone, Copy, PartialEq)]
pub(super) struct Statement<'t>(pub(super) &'t str);

impl<'t> Statement<'t> {
    /// Returns the first words, without their quotes.
    fn words(self) -> impl Iterator<Item = &'t str> {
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
        let (head, body) = self.0.strip_suffix('}')?.split_once('{')?;
        Self(head).words().eq(["location", "/"]).then(|| statements(body))
    }

    /// Returns the statements in the block, if this is a location that one with a regular expression overrides.
    pub(super) fn body_of_prefix_location(self) -> Option<Vec<Self>> {
        let (head, body) = self.0.strip_suffix('}')?.split_once('{')?;
        let words: Vec<&str> = Self(head).words().collect();
        matches!(words[..], ["location", path] if path.starts_with('/')).then(|| statements(body))
    }

    pub(super) fn limits_access(self) -> bool {
        let names = ["auth_basic", "auth_request", "deny", "internal"];
        names.iter().any(|name| self.starts_with(&[name]))
    }
}

/// Splits text into its outermost statements. Drops the comments between them.
pub(super) fn statements(text: &str) -> Vec<Statement<'_>> {
    let (mut found, mut start, mut depth) = (Vec::new(), None, 0_usize);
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
            (None, '{') => depth += 1,
            (None, '}' | ';') => {
                depth = depth.saturating_sub(usize::from(c == '}'));
                if depth == 0 {
                    found.extend(start.take().map(|start| Statement(&text[start..=index])));
                }
            }
            (None, c) if !c.is_whitespace() => drop(start.get_or_insert(index)),
            (None, _) => {}
        }
        previous = c;
    }
    found.extend(start.map(|start| Statement(&text[start..])));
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
    }
}
