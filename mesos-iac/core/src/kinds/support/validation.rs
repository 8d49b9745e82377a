//! Validates the options of resources.

use crate::kinds::prelude::*;
use crate::words::url::Url;
use std::time::Duration;

/// Returns the error for a missing object. If an earlier resource may create the object, a plan reports this error as
/// an unknown result instead of a failure.
pub(in crate::kinds) fn missing_error(what: &str, name: &str) -> Error {
    let (what, name) = (what.to_owned(), name.to_owned());
    SystemError::Missing { what, name }.into()
}

/// Returns the error for an invalid value.
pub(in crate::kinds) fn invalid_error(label: &str, value: &str, expected: &str) -> Error {
    Error::message(format!("invalid {label} {value:?}: expected {expected}"))
}

/// Validates that a word has only letters, digits and `punctuation`, and that tools cannot mistake it for an option.
pub(in crate::kinds) fn check_word(label: &str, word: &str, punctuation: &str) -> Result<()> {
    let sample = with_sample_values(word);
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || punctuation.contains(c);
    if !sample.is_empty() && !sample.starts_with(['-', '.']) && sample.chars().all(is_allowed) {
        return Ok(());
    }
    let expected = format!("letters, digits and `{punctuation}`, not starting with `-` or `.`");
    Err(invalid_error(label, word, &expected))
}

/// Fails if `is_valid` is false. Never fails if `text` contains a placeholder for an observed value, because that value
/// is not known yet. The host validates the text once the value is filled in.
pub(in crate::kinds) fn require_valid(is_valid: bool, noun: &str, text: &str, expected: &str) -> Result<()> {
    match is_valid || find_placeholders(text).next().is_some() {
        true => Ok(()),
        false => Err(Error::message(format!("invalid {noun} {text:?}: expected {expected}"))),
    }
}

/// Returns whether a text starts with a letter or digit, and contains only letters, digits and `punctuation`.
pub(in crate::kinds) fn is_word(text: &str, punctuation: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_alphanumeric())
        && text
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c))
}

/// Rejects a URL that contains a password or could be mistaken for an option.
pub(in crate::kinds) fn check_url_or_path(noun: &str, url: &str, alternative: &str) -> Result<()> {
    if Url::parse(url)
        .and_then(|url| url.login)
        .is_some_and(|login| login.contains(':'))
    {
        return Err(Error::message(format!(
            "invalid {noun}: the URL contains a password; pass it as a secret with {alternative}"
        )));
    }
    let is_valid = !url.is_empty() && !url.starts_with('-') && !url.contains(|c: char| c.is_control() || c == '{');
    require_valid(is_valid, noun, url, "a URL or an absolute path")
}

/// Validates a word that must be one of `choices`.
pub(in crate::kinds) fn validate_one_of(noun: &str, word: &str, choices: &[&str]) -> Result<String> {
    match choices.contains(&word) {
        true => Ok(word.to_owned()),
        false => Err(Error::message(format!(
            "invalid {noun} {word:?}: expected one of {}",
            choices.join(", ")
        ))),
    }
}

/// Validates a name that consists of letters, digits and `punctuation`.
pub(in crate::kinds) fn validate_plain_name(noun: &str, name: &str, punctuation: &str) -> Result<String> {
    let is_allowed = |c: char| c.is_ascii_alphanumeric() || punctuation.contains(c);
    match name.starts_with(|c: char| c.is_ascii_alphanumeric()) && name.chars().all(is_allowed) && name.len() <= 100 {
        true => Ok(name.to_owned()),
        false => Err(Error::message(format!(
            "invalid {noun} {name:?}: expected a letter or digit, followed by at most 99 letters, digits or any of \
             {punctuation:?}"
        ))),
    }
}

/// Validates and trims a value that has to fit on one line of the file. `label` names the value in the error.
pub(in crate::kinds) fn validate_single_line(label: &str, value: &str) -> Result<String> {
    if value.trim().is_empty() || value.chars().any(char::is_control) {
        return Err(Error::message(format!(
            "invalid {label} {value:?}: expected a single line without control characters"
        )));
    }
    Ok(value.trim().to_owned())
}

/// Validates the name of a file in a daemon's configuration directory. The name may contain letters, digits and the
/// characters in `punctuation`.
pub(in crate::kinds) fn validate_config_file_name(label: &str, name: &str, punctuation: &str) -> Result<()> {
    let is_valid = !name.is_empty()
        && name.len() <= 200
        && !name.starts_with(['.', '-'])
        && name
            .chars()
            .all(|c| c.is_ascii_alphanumeric() || punctuation.contains(c));
    if is_valid {
        return Ok(());
    }
    let allowed: Vec<String> = punctuation.chars().map(|c| format!("`{c}`")).collect();
    Err(Error::message(format!(
        "invalid {label} name {name:?}: expected letters, digits and {}; files with other names are ignored",
        allowed.join(", ")
    )))
}

/// Checks that a time limit or an interval is between 1 millisecond and 24 hours.
pub(in crate::kinds) fn validate_time_limit(noun: &str, duration: Duration) -> Result<HumanDuration> {
    match (Duration::from_millis(1)..=Duration::from_secs(24 * 3600)).contains(&duration) {
        true => Ok(HumanDuration(duration)),
        false => Err(Error::message(format!(
            "invalid {noun} {duration:?}: expected 1ms to 24h"
        ))),
    }
}

/// Returns a resource as the kind `R`, or `None` if it is of another kind.
pub(in crate::kinds) fn as_kind<R: Resource>(resource: &dyn Resource) -> Option<&R> {
    (resource as &dyn std::any::Any).downcast_ref()
}
