//! Placeholders, which represent observed values in ordinary strings.

use crate::collect::CollectTree as _;
use crate::model::hex;
use crate::words::ValueRef;
use serde_json::Value as Json;
use sha2::{Digest as _, Sha256};

const PLACEHOLDER_PREFIX: &str = "«value.";

/// The punctuation allowed in an observed value that replaces a placeholder. Letters and digits are always allowed.
const ALLOWED_PUNCTUATION: &str = "._-+:/=,@~";

impl ValueRef {
    /// Returns the text that represents this value until it is known, such as `«value.web-1.nproc.5d41402a»`. The text
    /// has no characters that a resource builder would escape.
    pub(crate) fn placeholder(&self) -> String {
        let words = self.name.split(|c: char| !c.is_ascii_alphanumeric());
        let name = words.filter(|word| !word.is_empty()).collect::<Vec<_>>().join("-");
        let digest = hex(&Sha256::digest(&self.name));
        format!("{PLACEHOLDER_PREFIX}{}.{name:.40}.{digest:.8}»", self.host)
    }
}

/// Returns the placeholders in a text, including those that were truncated or converted to upper case.
pub(crate) fn find_placeholders(text: &str) -> impl Iterator<Item = &str> {
    let candidates = text.match_indices('«').map(|(start, _)| &text[start..]);
    candidates
        .filter(|rest| {
            rest.get(..PLACEHOLDER_PREFIX.len())
                .is_some_and(|start| start.eq_ignore_ascii_case(PLACEHOLDER_PREFIX))
        })
        .filter_map(|rest| rest.split_inclusive(['»', '\n']).next())
}

/// Returns the placeholders in all strings and object keys of `json`.
pub(crate) fn placeholders_in_json(json: &Json) -> Vec<&str> {
    match json {
        Json::String(text) => find_placeholders(text).collect(),
        Json::Array(items) => items.iter().flat_map(placeholders_in_json).collect(),
        Json::Object(map) => map
            .iter()
            .flat_map(|(key, item)| find_placeholders(key).chain(placeholders_in_json(item)))
            .collect(),
        _ => Vec::new(),
    }
}

/// Replaces each placeholder with the sample value `1`, so that a resource builder can validate the rest of the text.
pub(crate) fn with_sample_values(text: &str) -> String {
    find_placeholders(text).fold(text.to_owned(), |text, placeholder| text.replace(placeholder, "1"))
}

/// Replaces `placeholder` with `word` in all strings and object keys of `json`.
pub(super) fn replace_in_json(json: Json, placeholder: &str, word: &str) -> Json {
    let replace = |item| replace_in_json(item, placeholder, word);
    match json {
        Json::String(text) => text.replace(placeholder, word).into(),
        Json::Array(items) => items.into_iter().map(replace).collect(),
        Json::Object(map) => Json::Object(
            map.into_iter()
                .map(|(key, item)| (key.replace(placeholder, word), replace(item)))
                .collect_tree(),
        ),
        other => other,
    }
}

/// Checks that an observed value is safe to insert into a string. A resource builder escapes its options before the
/// value is known, so the value itself is never escaped. Special characters in it could inject an argument, a command
/// or a line. The error describes the valid values.
pub(super) fn check_safe_to_insert(text: &str) -> Result<(), String> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || ALLOWED_PUNCTUATION.contains(c);
    let is_number = |digits: &str| digits.starts_with(|c: char| c.is_ascii_digit()) && digits.parse::<f64>().is_ok();
    if text.is_empty() || !text.chars().all(is_plain) {
        Err(format!("one word of letters, digits and `{ALLOWED_PUNCTUATION}`"))
    } else if !text.strip_prefix('-').is_none_or(is_number) {
        Err("a word that does not start with `-`".to_owned())
    } else if text.split('/').any(|part| part == "..") {
        Err("a path without `..`".to_owned())
    } else {
        Ok(())
    }
}
