//! Lexer that splits a template into tags and tokens. minijinja has already checked the syntax, so this lexer only has
//! to find the includes, filters and names in each tag.

/// Content of `{{ … }}` or `{% … %}`.
#[derive(Debug)]
pub(crate) struct Tag<'t> {
    /// Byte offset of the first brace.
    pub(crate) start: usize,
    /// True for `{% … %}`, false for `{{ … }}`.
    pub(crate) is_block: bool,
    pub(crate) tokens: Vec<Token<'t>>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Token<'t> {
    /// Line number, starting at 1.
    pub(crate) line: usize,
    /// Byte offset of the first character.
    pub(crate) start: usize,
    /// Byte offset after the last character.
    pub(crate) end: usize,
    pub(crate) word: Word<'t>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Word<'t> {
    Name(&'t str),
    /// String literal without its quotes. Escapes are not decoded.
    Text(&'t str),
    Number(&'t str),
    Symbol(&'t str),
}

impl<'t> Tag<'t> {
    /// Returns the keyword of a block tag, such as `for`. Returns `None` for `{{ … }}`.
    pub(crate) fn keyword(&self) -> Option<&'t str> {
        match self.tokens.first()?.word {
            Word::Name(name) if self.is_block => Some(name),
            _ => None,
        }
    }
}

/// Returns the tags of a template. Skips comments and raw blocks.
pub(crate) fn scan_tags(text: &str) -> Vec<Tag<'_>> {
    let mut scanner = Scanner {
        length: text.len(),
        rest: text,
        line: 1,
    };
    let mut tags = Vec::new();
    while let Some((start, delimiter)) = scanner.next_delimiter() {
        match delimiter {
            Delimiter::Comment => scanner.skip_past("#}"),
            Delimiter::Block if scanner.skip_keyword_tag("raw") => scanner.skip_raw_block(),
            Delimiter::Block => tags.push(scanner.scan_tag(start, true)),
            Delimiter::Variable => tags.push(scanner.scan_tag(start, false)),
        }
    }
    tags
}

enum Delimiter {
    Variable,
    Block,
    Comment,
}

struct Scanner<'t> {
    /// Length of the whole text in bytes.
    length: usize,
    rest: &'t str,
    line: usize,
}

impl<'t> Scanner<'t> {
    /// Skips the given number of bytes and returns the skipped text. Skips all remaining text if the new position would
    /// not be on a character boundary.
    fn advance(&mut self, bytes: usize) -> &'t str {
        let (skipped, rest) = self.rest.split_at_checked(bytes).unwrap_or((self.rest, ""));
        self.line += skipped.matches('\n').count();
        self.rest = rest;
        skipped
    }

    const fn position(&self) -> usize {
        self.length - self.rest.len()
    }

    /// Advances past the next `{{`, `{%` or `{#`. Returns the byte offset and the kind of that delimiter.
    fn next_delimiter(&mut self) -> Option<(usize, Delimiter)> {
        loop {
            self.advance(self.rest.find('{')?);
            let delimiter = match self.rest.as_bytes().get(1) {
                Some(b'{') => Delimiter::Variable,
                Some(b'%') => Delimiter::Block,
                Some(b'#') => Delimiter::Comment,
                _ => {
                    self.advance(1);
                    continue;
                }
            };
            let start = self.position();
            self.advance(2);
            if self.rest.starts_with(['-', '+']) {
                self.advance(1);
            }
            return Some((start, delimiter));
        }
    }

    fn skip_past(&mut self, end: &str) {
        let bytes = self.rest.find(end).map_or(self.rest.len(), |index| index + end.len());
        self.advance(bytes);
    }

    /// Skips the rest of the current block tag if the tag contains only `keyword`. Returns whether the tag was skipped.
    fn skip_keyword_tag(&mut self, keyword: &str) -> bool {
        let is_space = |c: char| c.is_ascii_whitespace();
        let Some(after) = self.rest.trim_start_matches(is_space).strip_prefix(keyword) else {
            return false;
        };
        let after = after.trim_start_matches(is_space);
        let Some(after) = after.strip_prefix(['-', '+']).unwrap_or(after).strip_prefix("%}") else {
            return false;
        };
        self.advance(self.rest.len() - after.len());
        true
    }

    fn skip_raw_block(&mut self) {
        while let Some(index) = self.rest.find("{%") {
            self.advance(index + 2);
            let tag_content = (self.rest, self.line);
            if self.rest.starts_with(['-', '+']) {
                self.advance(1);
            }
            if self.skip_keyword_tag("endraw") {
                return;
            }
            (self.rest, self.line) = tag_content;
        }
        self.advance(self.rest.len());
    }

    fn scan_tag(&mut self, start: usize, is_block: bool) -> Tag<'t> {
        let end = if is_block { "%}" } else { "}}" };
        let mut tokens = Vec::new();
        let mut depth = 0_isize;
        loop {
            let spaces = self.rest.len() - self.rest.trim_ascii_start().len();
            self.advance(spaces);
            let without_trim = self.rest.strip_prefix(['-', '+']).unwrap_or(self.rest);
            // The tag cannot end while a bracket is open. For example, the first `}}` in `{{ {"a": {"b": 1}} }}` only
            // closes the two maps.
            if depth == 0 && (self.rest.starts_with(end) || without_trim.starts_with(end)) {
                self.skip_past(end);
                break;
            }
            let (line, start) = (self.line, self.position());
            let Some(word) = self.scan_word() else { break };
            let end = self.position();
            match word {
                Word::Symbol("(" | "[" | "{") => depth += 1,
                Word::Symbol(")" | "]" | "}") => depth -= 1,
                _ => {}
            }
            tokens.push(Token { line, start, end, word });
        }
        Tag {
            start,
            is_block,
            tokens,
        }
    }

    fn scan_word(&mut self) -> Option<Word<'t>> {
        let first = self.rest.chars().next()?;
        let name_length = || {
            let not_name = |c: char| !(c.is_ascii_alphanumeric() || c == '_');
            self.rest.find(not_name).unwrap_or(self.rest.len())
        };
        Some(match first {
            '"' | '\'' => self.scan_string_literal(first),
            c if c.is_ascii_digit() => Word::Number(self.advance(name_length())),
            c if c.is_ascii_alphabetic() || c == '_' => Word::Name(self.advance(name_length())),
            c => {
                let two = self
                    .rest
                    .get(..2)
                    .filter(|two| ["//", "**", "==", "!=", ">=", "<="].contains(two));
                Word::Symbol(self.advance(two.map_or(c.len_utf8(), str::len)))
            }
        })
    }

    fn scan_string_literal(&mut self, quote: char) -> Word<'t> {
        let mut escaped = false;
        let end = self.rest.char_indices().skip(1).find(|(_, c)| {
            let is_end = *c == quote && !escaped;
            escaped = *c == '\\' && !escaped;
            is_end
        });
        let literal = self.advance(end.map_or(self.rest.len(), |(index, _)| index + 1));
        Word::Text(
            literal
                .strip_prefix(quote)
                .and_then(|text| text.strip_suffix(quote))
                .unwrap_or_default(),
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn format_tags(text: &str) -> Vec<String> {
        let word = |token: &Token<'_>| match token.word {
            Word::Name(word) | Word::Number(word) | Word::Symbol(word) => word.to_owned(),
            Word::Text(text) => format!("{text:?}"),
        };
        let line = |tag: &Tag<'_>| tag.tokens.first().map_or(0, |token| token.line);
        scan_tags(text)
            .iter()
            .map(|tag| {
                format!(
                    "{}: {}",
                    line(tag),
                    tag.tokens.iter().map(word).collect::<Vec<_>>().join(" ")
                )
            })
            .collect()
    }

    #[test]
    fn finds_tags_with_their_line_numbers() {
        let text = "a {{ b }}\n{%- if c == 'd}}' -%}\n{{+ e.f|g(1.5) +}}{% endif %}{ not {% x %}";
        assert_eq!(
            format_tags(text),
            [
                "1: b",
                "2: if c == \"d}}\"",
                "3: e . f | g ( 1 . 5 )",
                "3: endif",
                "3: x"
            ]
        );
    }

    #[test]
    fn skips_comments_and_raw_blocks() {
        let text =
            "{# {{ a }} #}{% raw %}{{ b }}{% x %}{%- endraw -%}{{ c }}{%- raw -%}\n{% endra %}{%endraw%}\n{% raws %}";
        assert_eq!(format_tags(text), ["1: c", "3: raws"]);
    }

    #[test]
    fn braces_in_maps_and_strings_do_not_end_a_tag() {
        assert_eq!(
            format_tags("{{ {'a': {'b': 1}} }}{{ x }}"),
            ["1: { \"a\" : { \"b\" : 1 } }", "1: x"]
        );
        assert_eq!(
            format_tags("{{ 'it\\'s }}' ~ \"\\\\\" }}{{ é }}"),
            ["1: \"it\\\\'s }}\" ~ \"\\\\\\\\\"", "1: é"]
        );
    }

    #[test]
    fn incomplete_templates_do_not_panic() {
        for text in [
            "{{",
            "{{ a",
            "{% raw %}",
            "{#",
            "{{ 'a",
            "{{ (a }}",
            "{{ ) }}",
            "{%",
            "{% - %}",
            "{{ \\ }}",
            "{{-",
        ] {
            scan_tags(text);
        }
    }
}
