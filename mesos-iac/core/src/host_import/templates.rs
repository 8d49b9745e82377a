//! Finds one template for the versions of a file on several hosts.

use super::SurveyedHost;
use std::collections::BTreeSet;
use std::ops::Range;

/// Limit on the attributes of one template, apart from secrets.
const MAX_ATTRIBUTES: usize = 5;

/// The text of a file on one host, with the sorted places of its secrets.
pub(super) struct Version<'v> {
    pub(super) host: &'v SurveyedHost,
    pub(super) text: &'v str,
    pub(super) secrets: Vec<Range<usize>>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) enum Piece {
    Text(String),
    /// A property of the host: `name` or `address`.
    Host(&'static str),
    /// A value for each version, with the word before it.
    Attribute {
        label: String,
        values: Vec<String>,
        is_secret: bool,
    },
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Token {
    Plain,
    Host(&'static str),
    Secret,
}

fn is_in_word(c: char) -> bool {
    c.is_alphanumeric() || "_./-".contains(c)
}

/// Splits a text into words and other characters. The name and the address of the host are words, if `properties` lists them.
fn split<'v>(version: &Version<'v>, properties: &[&'static str]) -> Vec<(Token, &'v str)> {
    let (text, host) = (version.text, version.host);
    let mut marks: Vec<(Range<usize>, Token)> = version
        .secrets
        .iter()
        .map(|range| (range.clone(), Token::Secret))
        .collect();
    for (property, value) in [("name", Some(host.name.as_str())), ("address", host.ip_address())] {
        let Some(value) = value.filter(|_| properties.contains(&property)) else {
            continue;
        };
        for (start, _) in text.match_indices(value) {
            let (before, after) = (&text[..start], &text[start + value.len()..]);
            let continues = |rest: &str| rest.starts_with(char::is_alphanumeric);
            let is_longer_address =
                property == "address" && (before.ends_with('.') || after.strip_prefix('.').is_some_and(continues));
            let is_in_secret = version
                .secrets
                .iter()
                .any(|range| range.start < start + value.len() && start < range.end);
            if !before.ends_with(char::is_alphanumeric) && !continues(after) && !is_longer_address && !is_in_secret {
                marks.push((start..start + value.len(), Token::Host(property)));
            }
        }
    }
    marks.sort_by_key(|(range, _)| range.start);
    marks.push((text.len()..text.len(), Token::Plain));
    let (mut tokens, mut position) = (Vec::new(), 0);
    for (range, token) in marks {
        let Some(mut rest) = text.get(position..range.start) else {
            continue;
        };
        while let Some(first) = rest.chars().next() {
            let length = rest
                .find(|c| !is_in_word(c))
                .unwrap_or(rest.len())
                .max(first.len_utf8());
            tokens.push((Token::Plain, &rest[..length]));
            rest = &rest[length..];
        }
        tokens.push((token, &text[range.clone()]));
        position = range.end;
    }
    tokens
}

/// Returns the pieces of a template that renders each version.
pub(super) fn generalize(versions: &[Version<'_>]) -> Option<Vec<Piece>> {
    // Editors and Git change line endings and marks of byte order, which a template would not survive.
    if versions
        .iter()
        .any(|version| version.text.contains(['\r', '\u{feff}', '\0']) || version.text.starts_with("#jinja2"))
    {
        return None;
    }
    let attempts: &[&[&str]] = match versions {
        [_] => &[&["address"]],
        _ => &[&["name", "address"], &["address"], &["name"], &[]],
    };
    attempts.iter().find_map(|properties| {
        align(
            &versions
                .iter()
                .map(|version| split(version, properties))
                .collect::<Vec<_>>(),
        )
    })
}

fn align(rows: &[Vec<(Token, &str)>]) -> Option<Vec<Piece>> {
    let first = rows
        .first()
        .filter(|first| rows.iter().all(|row| row.len() == first.len()))?;
    let (mut pieces, mut label, mut attributes) = (Vec::new(), "", BTreeSet::new());
    for (index, (token, text)) in first.iter().enumerate() {
        let column = || rows.iter().map(|row| row[index]);
        let is_secret = column().any(|(token, _)| token == Token::Secret);
        let piece = match token {
            Token::Host(property) if column().all(|(other, _)| other == *token) => Piece::Host(property),
            _ if !is_secret && column().all(|(_, other)| other == *text) => {
                if text.contains(char::is_alphabetic) {
                    label = text;
                }
                match pieces.last_mut() {
                    Some(Piece::Text(last)) => last.push_str(text),
                    _ => pieces.push(Piece::Text((*text).to_owned())),
                }
                continue;
            }
            _ if !is_secret && !column().all(|(_, other)| other.starts_with(is_in_word)) => return None,
            _ => {
                let values: Vec<String> = column().map(|(_, text)| text.to_owned()).collect();
                attributes.extend((!is_secret).then(|| values.clone()));
                let label = label.to_owned();
                Piece::Attribute {
                    label,
                    values,
                    is_secret,
                }
            }
        };
        pieces.push(piece);
    }
    (attributes.len() <= MAX_ATTRIBUTES).then_some(pieces)
}

/// Escapes text for a template.
pub(super) fn escape(text: &str) -> String {
    let mut escaped = String::new();
    for (index, c) in text.char_indices() {
        match (c, text.as_bytes().get(index + 1)) {
            ('{', None | Some(b'{' | b'%' | b'#')) => escaped.push_str("{{ '{' }}"),
            _ => escaped.push(c),
        }
    }
    escaped
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn escaped_text_renders_as_itself(text in r"[{}%#'a \n-]{0,12}") {
            let rendered = minijinja::Environment::new().render_str(&(escape(&text) + "{{ 1 }}"), ());
            assert_eq!(rendered.unwrap(), text + "1");
        }
    }
}
