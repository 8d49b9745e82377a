//! Regular expressions with Python's syntax.

use crate::values::lock;
use fancy_regex::{Regex, RegexBuilder};
use std::collections::HashMap;
use std::sync::{Arc, LazyLock, Mutex};

const MAX_CACHED: usize = 500;

/// Limit for the steps of a pattern that needs backtracking. A search takes a step for each position of the text.
const MAX_BACKTRACKING: usize = 20_000_000;

/// Compiled patterns. Loops and hosts repeat the same few.
static CACHE: LazyLock<Mutex<HashMap<String, Arc<Regex>>>> = LazyLock::new(Mutex::default);

/// Compiles a pattern in the syntax of Python's module `re`, which includes look-around and backreferences.
///
/// # Errors
/// The pattern is invalid.
pub fn compile_pattern(pattern: &str) -> Result<Arc<Regex>, String> {
    if let Some(regex) = lock(&CACHE).get(pattern) {
        return Ok(Arc::clone(regex));
    }
    let regex = RegexBuilder::new(&convert_syntax(pattern))
        .backtrack_limit(MAX_BACKTRACKING)
        .build();
    let regex = Arc::new(regex.map_err(|error| format!("invalid pattern {pattern:?}: {error}"))?);
    let mut cache = lock(&CACHE);
    if cache.len() == MAX_CACHED {
        cache.clear();
    }
    cache.insert(pattern.to_owned(), Arc::clone(&regex));
    Ok(regex)
}

/// Rewrites the constructs that have another meaning in Rust's syntax.
fn convert_syntax(pattern: &str) -> String {
    let has_multiline_flag = |group: &str| {
        group
            .chars()
            .take_while(char::is_ascii_alphabetic)
            .any(|flag| flag == 'm')
    };
    let is_multiline = pattern.split("(?").skip(1).any(has_multiline_flag);
    let mut converted = String::new();
    // The position of the first member of the open character class.
    let mut class = None;
    let mut characters = pattern.char_indices();
    while let Some((offset, c)) = characters.next() {
        let rest = &pattern[offset + c.len_utf8()..];
        match (c, class) {
            ('\\', _) => match characters.next().map(|(_, escaped)| escaped) {
                Some('Z') => converted.push_str(r"\z"),
                Some(plain) if plain == '<' || plain == '>' || !plain.is_ascii() => converted.push(plain),
                escaped => converted.extend([Some('\\'), escaped].into_iter().flatten()),
            },
            ('[', None) => {
                class = Some(offset + 1 + usize::from(rest.starts_with('^')));
                converted.push(c);
            }
            (']', Some(first)) if offset > first => {
                class = None;
                converted.push(c);
            }
            // A range cannot start at a class such as `\w`.
            ('-', Some(_))
                if rest.starts_with('-') || [r"\w", r"\d", r"\s"].iter().any(|class| converted.ends_with(class)) =>
            {
                converted.push_str(r"\-");
            }
            ('[' | ']' | '&' | '~', Some(_)) => converted.extend(['\\', c]),
            ('$', None) if !is_multiline => converted.push_str(r"(?=\n?\z)"),
            ('{', None) => {
                let bounds = rest.split_once('}').map_or("", |(bounds, _)| bounds);
                let is_repetition =
                    !bounds.is_empty() && bounds.replacen(',', "", 1).chars().all(|c| c.is_ascii_digit());
                converted.push_str(match is_repetition {
                    true if bounds.starts_with(',') => "{0",
                    true => "{",
                    false => r"\{",
                });
            }
            _ => converted.push(c),
        }
    }
    converted
}
