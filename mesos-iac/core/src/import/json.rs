//! Parses JSON into a tree that keeps the position and the spelling of each value.

use jsonc_parser::errors::{ParseError, ParseErrorKind};
use jsonc_parser::tokens::Token;
use jsonc_parser::{CollectOptions, CommentCollectionStrategy, ParseOptions, ParseResult, Scanner, ScannerOptions};
use std::ops::Range;

/// Parses JSON that may have comments and trailing commas. If `keeps_comments` is set, the result has all tokens.
///
/// # Errors
/// The text is invalid, or nested more than 512 levels deep.
pub fn parse_json(text: &str, keeps_comments: bool) -> Result<ParseResult<'_>, ParseError> {
    let collect = CollectOptions {
        comments: if keeps_comments {
            CommentCollectionStrategy::AsTokens
        } else {
            CommentCollectionStrategy::Off
        },
        tokens: keeps_comments,
    };
    let syntax = ParseOptions {
        allow_comments: true,
        allow_trailing_commas: true,
        allow_loose_object_property_names: false,
        allow_missing_commas: false,
        allow_single_quoted_strings: false,
        allow_hexadecimal_numbers: false,
        allow_unary_plus_numbers: false,
        allow_bare_decimal_point_numbers: false,
        allow_non_finite_numbers: false,
        allow_extended_string_escapes: false,
    };
    jsonc_parser::parse_to_ast(text, &collect, &syntax)
}

/// The positions of the line breaks of a text.
#[derive(Debug)]
pub struct Lines(Vec<usize>);

impl Lines {
    /// Finds the line breaks.
    #[must_use]
    pub fn of(text: &str) -> Self {
        Self(memchr::memchr_iter(b'\n', text.as_bytes()).collect())
    }

    /// Returns the number of the line that has a byte, counted from 1.
    #[must_use]
    pub fn number_at(&self, position: usize) -> usize {
        self.0.partition_point(|end| *end < position) + 1
    }
}

/// Returns the tokens before the first invalid one, each with its position. Unlike parsing, this needs no memory.
pub fn scan_json(text: &str) -> impl Iterator<Item = (Token<'_>, Range<usize>)> {
    let mut scanner = Scanner::new(text, &ScannerOptions::default());
    std::iter::from_fn(move || Some((scanner.scan().ok()??, scanner.token_start()..scanner.token_end())))
}

/// Describes a syntax error without quoting the text, which may be a secret.
#[must_use]
pub fn describe_json_error(error: &ParseError) -> String {
    match error.kind() {
        ParseErrorKind::String(_) => "invalid escape or missing closing quote in a string".to_owned(),
        kind => kind.to_string().to_lowercase(),
    }
}
