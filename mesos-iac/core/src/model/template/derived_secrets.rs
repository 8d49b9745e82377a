//! Finds the texts that a template computes from secret values. A short field or an encoded value has too little in
//! common with the whole value for the redactor to recognize it.

use mesos_iac_jinja::{MARK, ORDER_FIELD};
use serde_json::Value as Json;
use std::cell::RefCell;
use std::collections::BTreeSet;

/// Shorter texts, such as the index of a loop, would hide parts of unrelated messages.
const MIN_BYTES: usize = 4;

thread_local! {
    /// The lines that the expressions of a template have printed. `None` outside of [`recording_printed_lines`].
    static PRINTED: RefCell<Option<BTreeSet<String>>> = const { RefCell::new(None) };
}

pub(super) fn recording_printed_lines<T>(render: impl FnOnce() -> T) -> (T, BTreeSet<String>) {
    PRINTED.set(Some(BTreeSet::new()));
    (render(), PRINTED.take().unwrap_or_default())
}

pub(super) fn is_recording() -> bool {
    PRINTED.with_borrow(Option::is_some)
}

pub(super) fn record_printed(text: &str) {
    PRINTED.with_borrow_mut(|printed| {
        if let Some(printed) = printed {
            // Every second part is the placeholder of a secret.
            printed.extend(text.split(MARK).step_by(2).flat_map(significant_lines));
        }
    });
}

fn significant_lines(text: &str) -> impl Iterator<Item = String> {
    let is_significant = |line: &&str| line.len() >= MIN_BYTES && !["true", "false", "True", "False"].contains(line);
    text.lines()
        .map(str::trim)
        .filter(is_significant)
        .map(ToOwned::to_owned)
}

/// Returns the lines of all texts and numbers in a variable.
pub(super) fn lines_in(json: &Json) -> Vec<String> {
    match json {
        Json::Object(map) => map
            .iter()
            .filter(|(key, _)| *key != ORDER_FIELD)
            .flat_map(|(_, item)| lines_in(item))
            .collect(),
        Json::Array(items) => items.iter().flat_map(lines_in).collect(),
        Json::String(text) => significant_lines(text).collect(),
        Json::Number(number) => significant_lines(&number.to_string()).collect(),
        Json::Bool(_) | Json::Null => Vec::new(),
    }
}
