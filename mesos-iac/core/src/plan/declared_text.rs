//! The text that a declaration holds in the clear. Output that shows this text reveals nothing about a host.

use crate::model::Entry;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::Value as Json;
use std::cell::OnceCell;
use std::collections::HashSet;

#[derive(Default)]
pub(super) struct DeclaredText {
    lines: HashSet<String>,
    /// Names of fields, and values that are not strings.
    names: HashSet<String>,
    words: OnceCell<HashSet<String>>,
}

impl DeclaredText {
    pub(super) fn of(entry: Option<&Entry>) -> Self {
        let mut text = Self::default();
        text.add_lines("yes\nno\n");
        if let Some(json) = entry.and_then(|entry| serde_json::to_value(&entry.resource).ok()) {
            text.collect(&json);
        }
        text
    }

    pub(super) fn has_line(&self, line: &str) -> bool {
        self.lines.contains(line)
    }

    /// Returns whether `part` occurs in a line or name.
    pub(super) fn has_part(&self, part: &str) -> bool {
        self.lines.iter().chain(&self.names).any(|text| text.contains(part))
    }

    /// Returns whether `text` adds only punctuation to the declaration, as a kind does in `KEY = VALUE`.
    pub(super) fn has_words_of(&self, text: &str) -> bool {
        let known = self.words.get_or_init(|| {
            let texts = self.lines.iter().chain(&self.names);
            texts.flat_map(|text| words(text)).map(str::to_owned).collect()
        });
        words(text).all(|word| known.contains(word))
    }

    fn add_lines(&mut self, text: &str) {
        self.lines.extend(text.split('\n').map(str::to_owned));
    }

    fn collect(&mut self, json: &Json) {
        match json {
            Json::String(text) => self.add_lines(text),
            Json::Array(items) => items.iter().for_each(|item| self.collect(item)),
            Json::Object(fields) => {
                for (name, field) in fields {
                    self.names.insert(name.clone());
                    let encoded = field.as_str().filter(|_| name == "base64");
                    match encoded.and_then(|text| String::from_utf8(BASE64.decode(text).ok()?).ok()) {
                        Some(text) => self.add_lines(&text),
                        None => self.collect(field),
                    }
                }
            }
            _ => {
                self.names.insert(json.to_string());
            }
        }
    }
}

fn words(text: &str) -> impl Iterator<Item = &str> {
    text.split(|c: char| !c.is_alphanumeric())
        .filter(|word| !word.is_empty())
}
