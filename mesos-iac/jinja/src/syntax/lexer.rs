//! Splits a template into text and tags, with Jinja's rules for white space.

use super::{Options, Result};
use crate::SyntaxError;

#[derive(Debug, Clone, PartialEq)]
pub(super) enum Token {
    Name(String),
    /// A string literal, with its escapes decoded.
    Text(String),
    Number(String),
    Symbol(&'static str),
}

pub(super) enum Piece<'t> {
    Text(&'t str),
    Expression(Vec<Token>),
    Statement(Vec<Token>),
}

#[derive(Clone, Copy, PartialEq)]
enum TagKind {
    Block,
    Variable,
    Comment,
}

/// Longer symbols come first.
const SYMBOLS: [&str; 25] = [
    "//", "**", "==", "!=", ">=", "<=", "+", "-", "*", "/", "%", "~", "<", ">", "=", ".", ":", "|", ",", "(", ")", "[",
    "]", "{", "}",
];

pub(super) struct Lexer<'t> {
    text: &'t str,
    position: usize,
    line: usize,
    options: &'t Options,
    pieces: Vec<(usize, Piece<'t>)>,
}

impl<'t> Lexer<'t> {
    pub(super) const fn new(text: &'t str, options: &'t Options, line: usize) -> Self {
        Self {
            text,
            position: 0,
            line,
            options,
            pieces: Vec::new(),
        }
    }

    /// Returns the pieces with their line numbers.
    pub(super) fn split(mut self) -> Result<Vec<(usize, Piece<'t>)>> {
        while let Some((offset, kind)) = self.find_tag() {
            self.open_tag(offset, kind);
            let line = self.line;
            match kind {
                TagKind::Comment => self.skip_comment()?,
                TagKind::Block if self.is_keyword_tag(self.rest(), "raw") => self.read_raw_block()?,
                TagKind::Block => {
                    let tokens = self.read_tokens(kind)?;
                    self.pieces.push((line, Piece::Statement(tokens)));
                }
                TagKind::Variable => {
                    let tokens = self.read_tokens(kind)?;
                    self.pieces.push((line, Piece::Expression(tokens)));
                }
            }
        }
        self.push_text(self.rest());
        Ok(self.pieces)
    }

    fn rest(&self) -> &'t str {
        &self.text[self.position..]
    }

    fn advance(&mut self, bytes: usize) -> &'t str {
        let skipped = &self.rest()[..bytes];
        self.position += bytes;
        self.line += skipped.matches('\n').count();
        skipped
    }

    fn skip_white_space(&mut self) {
        self.advance(self.rest().len() - self.rest().trim_start().len());
    }

    fn error(&self, reason: String) -> SyntaxError {
        SyntaxError {
            line: self.line,
            reason,
        }
    }

    fn push_text(&mut self, text: &'t str) {
        if !text.is_empty() {
            self.pieces.push((self.line, Piece::Text(text)));
        }
    }

    const fn delimiters(&self, kind: TagKind) -> &'t [String; 2] {
        match kind {
            TagKind::Block => &self.options.block,
            TagKind::Variable => &self.options.variable,
            TagKind::Comment => &self.options.comment,
        }
    }

    fn find_tag(&self) -> Option<(usize, TagKind)> {
        self.rest().char_indices().find_map(|(offset, _)| {
            let kinds = [TagKind::Block, TagKind::Variable, TagKind::Comment].into_iter();
            let matching = kinds.filter(|kind| self.rest()[offset..].starts_with(&self.delimiters(*kind)[0]));
            Some((offset, matching.max_by_key(|kind| self.delimiters(*kind)[0].len())?))
        })
    }

    /// Stores the text before the tag at `offset`, and skips the tag's opening delimiter.
    fn open_tag(&mut self, offset: usize, kind: TagKind) {
        let end = offset + self.delimiters(kind)[0].len();
        let sign = self.rest()[end..].chars().next().filter(|c| matches!(c, '-' | '+'));
        let text = &self.rest()[..offset];
        let unindented = text.trim_end_matches(|c: char| c.is_whitespace() && c != '\n');
        let before = &self.text[..self.position + unindented.len()];
        let starts_line = before.is_empty() || before.ends_with('\n');
        self.push_text(match sign {
            Some('-') => text.trim_end(),
            None if self.options.lstrip_blocks && kind != TagKind::Variable && starts_line => unindented,
            _ => text,
        });
        self.advance(end + usize::from(sign.is_some()));
    }

    /// Skips the closing delimiter and the white space that it removes. Returns `false` if the tag does not end here.
    fn close_tag(&mut self, kind: TagKind, trims_line: bool) -> bool {
        let end = &self.delimiters(kind)[1];
        let has_sign = |sign| self.rest().strip_prefix(sign).is_some_and(|rest| rest.starts_with(end));
        if has_sign('-') {
            self.advance(1 + end.len());
            self.skip_white_space();
        } else if has_sign('+') && kind != TagKind::Variable {
            self.advance(1 + end.len());
        } else if self.rest().starts_with(end) {
            self.advance(end.len());
            self.advance(usize::from(
                trims_line && self.options.trim_blocks && self.rest().starts_with('\n'),
            ));
        } else {
            return false;
        }
        true
    }

    fn skip_comment(&mut self) -> Result<()> {
        let end = &self.options.comment[1];
        let length = self
            .rest()
            .find(end)
            .ok_or_else(|| self.error(format!("unclosed comment: expected `{end}`")))?;
        self.advance(length - usize::from(self.rest()[..length].ends_with(['-', '+'])));
        self.close_tag(TagKind::Comment, true);
        Ok(())
    }

    /// Returns whether the tag that starts with `content` has only `keyword`.
    fn is_keyword_tag(&self, content: &str, keyword: &str) -> bool {
        let rest = content.trim_start().strip_prefix(keyword).map(str::trim_start);
        rest.is_some_and(|rest| rest.trim_start_matches(['-', '+']).starts_with(&self.options.block[1]))
    }

    fn read_raw_block(&mut self) -> Result<()> {
        let skip_keyword = |lexer: &mut Self, keyword: &str| {
            lexer.skip_white_space();
            lexer.advance(keyword.len());
            lexer.skip_white_space();
            lexer.close_tag(TagKind::Block, keyword == "endraw");
        };
        skip_keyword(self, "raw");
        let start = self.options.block[0].as_str();
        let end = self.rest().match_indices(start).find(|(offset, _)| {
            let content = &self.rest()[offset + start.len()..];
            self.is_keyword_tag(content.strip_prefix(['-', '+']).unwrap_or(content), "endraw")
        });
        let (offset, _) = end.ok_or_else(|| self.error("unclosed `raw`: expected `endraw`".into()))?;
        self.open_tag(offset, TagKind::Block);
        skip_keyword(self, "endraw");
        Ok(())
    }

    fn read_tokens(&mut self, kind: TagKind) -> Result<Vec<Token>> {
        let (mut tokens, mut depth) = (Vec::new(), 0_usize);
        let unclosed = self.error(format!("unclosed tag: expected `{}`", self.delimiters(kind)[1]));
        loop {
            self.skip_white_space();
            // The first `}}` in `{{ {"a": {}} }}` only closes the two maps.
            if depth == 0 && self.close_tag(kind, kind == TagKind::Block) {
                return Ok(tokens);
            }
            let Some(first) = self.rest().chars().next() else {
                return Err(unclosed);
            };
            let token = self.read_token(first, kind, tokens.last() == Some(&Token::Symbol(".")))?;
            match token {
                Token::Symbol("(" | "[" | "{") => depth += 1,
                Token::Symbol(")" | "]" | "}") => depth = depth.saturating_sub(1),
                _ => {}
            }
            tokens.push(token);
        }
    }

    fn read_token(&mut self, first: char, kind: TagKind, follows_dot: bool) -> Result<Token> {
        let rest = self.rest();
        let word_length = |text: &str| {
            text.find(|c: char| !c.is_ascii_alphanumeric() && c != '_')
                .unwrap_or(text.len())
        };
        if first.is_ascii_digit() {
            let mut length = word_length(rest);
            // `a.0.1` has two indices, not a fraction.
            while !follows_dot
                && rest[length..]
                    .get(1..)
                    .is_some_and(|next| next.starts_with(|c: char| c.is_ascii_digit()))
                && match rest.as_bytes()[length] {
                    b'.' => !rest[..length].contains('.'),
                    b'-' | b'+' => rest[..length].ends_with(['e', 'E']) && !rest.starts_with("0x"),
                    _ => false,
                }
            {
                length += 1 + word_length(&rest[length + 1..]);
            }
            Ok(Token::Number(self.advance(length).to_owned()))
        } else if word_length(rest) > 0 {
            Ok(Token::Name(self.advance(word_length(rest)).to_owned()))
        } else if matches!(first, '"' | '\'') {
            self.read_string(first, kind == TagKind::Variable && self.options.keeps_backslashes)
        } else {
            let symbol = SYMBOLS.into_iter().find(|symbol| rest.starts_with(symbol));
            let symbol = symbol.ok_or_else(|| self.error(format!("unexpected character {first:?}")))?;
            self.advance(symbol.len());
            Ok(Token::Symbol(symbol))
        }
    }

    fn read_string(&mut self, quote: char, keeps_backslashes: bool) -> Result<Token> {
        let mut is_escaped = false;
        let length = self.rest()[1..].find(|c| {
            let is_end = c == quote && !is_escaped;
            is_escaped = c == '\\' && !is_escaped;
            is_end
        });
        let length = length.ok_or_else(|| self.error(format!("unclosed string: expected `{quote}`")))?;
        let text = self.advance(length + 2)[1..=length].replace('\n', &self.options.newline_sequence);
        let text = if keeps_backslashes {
            Some(text)
        } else {
            decode_escapes(&text)
        };
        let text = text.ok_or_else(|| self.error("invalid escape in a string: expected `\\\\` for a backslash".into()));
        text.map(Token::Text)
    }
}

/// Decodes the escapes of a Python string. An unknown escape, such as `\d`, keeps its backslash.
pub(super) fn decode_escapes(mut rest: &str) -> Option<String> {
    let mut text = String::new();
    while let Some((before, escape)) = rest.split_once('\\') {
        text.push_str(before);
        let first = escape.chars().next()?;
        let octal_digits = escape.chars().take(3).take_while(|c| c.is_digit(8)).count();
        let (digits, radix) = match first {
            'x' => (1..3, 16),
            'u' => (1..5, 16),
            'U' => (1..9, 16),
            '0'..='7' => (0..octal_digits, 8),
            _ => {
                match "abfnrtv\\'\"".find(first) {
                    Some(index) => text.push(char::from(b"\x07\x08\x0c\n\r\t\x0b\\'\""[index])),
                    None if first == '\n' => {}
                    None => text.extend(['\\', first]),
                }
                rest = &escape[first.len_utf8()..];
                continue;
            }
        };
        text.push(char::from_u32(
            u32::from_str_radix(escape.get(digits.clone())?, radix).ok()?,
        )?);
        rest = &escape[digits.end..];
    }
    Some(text + rest)
}
