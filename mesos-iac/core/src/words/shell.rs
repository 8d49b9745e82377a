//! Quotes words for a POSIX shell.

use std::borrow::Cow;

/// Quotes `text` so that a POSIX shell reads it as one literal word.
#[doc(hidden)]
#[must_use]
pub fn quote(text: &str) -> String {
    format!("'{}'", text.replace('\'', r"'\''"))
}

/// Quotes `text` only if a shell would otherwise change or split it.
pub(crate) fn quote_if_needed(text: &str) -> Cow<'_, str> {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "-_./:=@%+,".contains(c);
    match !text.is_empty() && text.chars().all(is_plain) {
        true => text.into(),
        false => quote(text).into(),
    }
}
