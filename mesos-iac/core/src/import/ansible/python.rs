//! Parses Python literals. Ansible tries to parse each INI value as a Python literal, and falls back to plain text.

use super::scalars;
use super::yaml::deduplicate;
use crate::import::source::{MAX_DEPTH, MAX_VALUES, check_depth, check_limit};
use crate::import::{Data, Item, Variable};
use crate::model::Problem;
use crate::words::Location;

/// Parses `text` as a Python literal. Returns `None` if the text is not a literal.
pub(super) fn parse_literal(text: &str, at: &Location) -> Result<Option<Data>, Problem> {
    let mut parser = Parser {
        rest: text,
        at,
        depth: 0,
        values: 0,
        has_named_character: false,
    };
    let value = parser.parse_value().and_then(|first| parser.parse_tuple(first, ""));
    check_depth(parser.depth, at)?;
    check_limit(parser.values, MAX_VALUES, "values", at)?;
    Ok(match parser.has_named_character {
        true => Some(Data::Special {
            text: text.to_owned(),
            kind: "text with named characters",
        }),
        false => value,
    })
}

struct Parser<'a> {
    rest: &'a str,
    at: &'a Location,
    depth: usize,
    values: usize,
    /// True if the text contains an escape such as `\N{BULLET}`. This parser cannot decode it, because it has no table
    /// of Unicode character names.
    has_named_character: bool,
}

impl Parser<'_> {
    fn skip_spaces(&mut self) {
        self.rest = self.rest.trim_start_matches([' ', '\t']);
    }

    /// Consumes `token` if the remaining text starts with it. Returns whether the token was found. An empty `token`
    /// matches the end of the text or the start of a comment.
    fn consume_token(&mut self, token: &str) -> bool {
        self.skip_spaces();
        if token.is_empty() {
            return self.rest.is_empty() || self.rest.starts_with('#');
        }
        self.rest.strip_prefix(token).map(|rest| self.rest = rest).is_some()
    }

    fn parse_value(&mut self) -> Option<Data> {
        self.depth += 1;
        self.values += 1;
        if self.depth > MAX_DEPTH || self.values > MAX_VALUES {
            return None;
        }
        let brackets = [("[", "]"), ("(", ")"), ("{", "}")];
        let value = match brackets.into_iter().find(|(open, _)| self.consume_token(open)) {
            Some((_, close)) => self.parse_collection(close),
            None if self.string_prefix().is_some() => self.parse_adjacent_strings(),
            None => self.parse_word(),
        }?;
        self.depth -= 1;
        Some(value)
    }

    fn parse_collection(&mut self, close: &str) -> Option<Data> {
        if self.consume_token(close) {
            return Some(if close == "}" {
                Data::Map(Vec::new())
            } else {
                Data::List(Vec::new())
            });
        }
        let first = self.parse_value()?;
        match close {
            ")" => self.parse_tuple(first, close),
            "}" if self.consume_token(":") => self.parse_dictionary(first),
            _ => self.parse_list(first, close),
        }
    }

    /// Parses the rest of a tuple. `first` is the element that has already been parsed. If no comma follows, as in
    /// `(1)`, returns that element instead of a tuple.
    fn parse_tuple(&mut self, first: Data, close: &str) -> Option<Data> {
        if self.consume_token(close) {
            Some(first)
        } else {
            self.parse_list(first, close)
        }
    }

    fn parse_list(&mut self, first: Data, close: &str) -> Option<Data> {
        let mut values = vec![first];
        while self.consume_separator(close)? {
            values.push(self.parse_value()?);
        }
        Some(Data::List(
            values
                .into_iter()
                .map(|value| Item::new(value, self.at.clone()))
                .collect(),
        ))
    }

    fn parse_dictionary(&mut self, mut key: Data) -> Option<Data> {
        let mut entries = Vec::new();
        loop {
            entries.push(Variable::new(
                scalars::key_to_string(&key)?,
                self.parse_value()?,
                self.at,
            ));
            if !self.consume_separator("}")? {
                return Some(Data::Map(deduplicate(entries, |_, _| {})));
            }
            key = self.parse_value().filter(|_| self.consume_token(":"))?;
        }
    }

    /// Consumes the comma or the closing token after an element, and returns whether another element follows.
    fn consume_separator(&mut self, close: &str) -> Option<bool> {
        let has_comma = self.consume_token(",");
        if self.consume_token(close) {
            Some(false)
        } else {
            has_comma.then_some(true)
        }
    }

    fn parse_word(&mut self) -> Option<Data> {
        let end = self
            .rest
            .find([',', ':', ']', ')', '}', '#'])
            .unwrap_or(self.rest.len());
        let (word, rest) = self.rest.split_at(end);
        self.rest = rest;
        scalars::parse_python(word.trim_end_matches([' ', '\t']))
    }

    /// Returns the prefix of the next string literal, such as `r`. Returns `None` if the next token is not a string.
    fn string_prefix(&self) -> Option<&'static str> {
        ["", "u", "r", "b", "br", "rb"].into_iter().find(|prefix| {
            let parts = self.rest.split_at_checked(prefix.len());
            parts.is_some_and(|(start, rest)| start.eq_ignore_ascii_case(prefix) && rest.starts_with(['\'', '"']))
        })
    }

    /// Parses one or more adjacent string literals and concatenates them, as Python does.
    fn parse_adjacent_strings(&mut self) -> Option<Data> {
        let mut text = String::new();
        while let Some(prefix) = self.string_prefix() {
            self.rest = &self.rest[prefix.len()..];
            let quote = ["'''", "\"\"\"", "'", "\""]
                .into_iter()
                .find(|quote| self.consume_token(quote))?;
            while !self.rest.starts_with(quote) {
                match self.next_character()? {
                    '\\' if prefix.contains('r') => text.extend(['\\', self.next_character()?]),
                    '\\' => text.push(self.parse_escape()?),
                    character => text.push(character),
                }
            }
            self.consume_token(quote);
            self.skip_spaces();
        }
        Some(scalars::text_or_template(&text))
    }

    fn next_character(&mut self) -> Option<char> {
        let character = self.rest.chars().next()?;
        self.rest = &self.rest[character.len_utf8()..];
        Some(character)
    }

    fn parse_escape(&mut self) -> Option<char> {
        let start = self.rest;
        let octal_digits = start.chars().take(3).take_while(|digit| digit.is_digit(8)).count();
        if octal_digits > 0 {
            return self.parse_code_point(octal_digits, 8);
        }
        Some(match self.next_character()? {
            'x' => self.parse_code_point(2, 16)?,
            'u' => self.parse_code_point(4, 16)?,
            'U' => self.parse_code_point(8, 16)?,
            'N' => {
                self.has_named_character = self.rest.starts_with('{');
                return None;
            }
            'a' => '\x07',
            'b' => '\x08',
            'f' => '\x0c',
            'n' => '\n',
            'r' => '\r',
            't' => '\t',
            'v' => '\x0b',
            character @ ('\\' | '\'' | '"') => character,
            _ => {
                self.rest = start;
                '\\'
            }
        })
    }

    fn parse_code_point(&mut self, length: usize, radix: u32) -> Option<char> {
        let (digits, rest) = self.rest.split_at_checked(length)?;
        self.rest = rest;
        char::from_u32(
            digits
                .chars()
                .try_fold(0, |sum, digit| Some(sum * radix + digit.to_digit(radix)?))?,
        )
    }
}
