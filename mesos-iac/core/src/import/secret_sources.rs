//! Limits the sources of secrets that the output of an inventory command can choose.
//!
//! The authors of that output need no access to the definition. A source would let them run a command on the
//! operator's machine, or send one of its files to a host.

use super::Variable;
use super::source::error_at;
use crate::model::{Problem, Value};
use crate::words::{SECRET_FIELD, SecretSource};
use glob::{MatchOptions, Pattern};
use serde::Deserialize as _;
use serde_json::Value as Json;

/// Options with which no wildcard matches `..` after a slash.
const WITHIN_DIRECTORY: MatchOptions = MatchOptions {
    case_sensitive: true,
    require_literal_separator: true,
    require_literal_leading_dot: true,
};

/// Checks the value that an attribute takes from `variable`. After the conversion, all spellings of a secret have the
/// one form that a run searches for.
pub(super) fn check_sources(variable: &Variable, value: &Value, allowed: &[Pattern]) -> Result<(), Problem> {
    if !variable.is_from_command || value.to_json().is_ok_and(|json| has_only_allowed(&json, allowed)) {
        return Ok(());
    }
    // The message omits the source, because the arguments of a command may contain a token.
    let message = format!(
        "variable `{}` of an inventory command chooses a command or a local file as the source of a secret: \
         expected `env:NAME`, `vault:PATH#KEY`, or a source that the definition allows",
        variable.name
    );
    Err(error_at(&variable.at, message).hint(
        "review the source, and list it in the mapping, as in `.allow_secret_sources([\"age:secrets.yaml.age#*\"])`",
    ))
}

pub(super) fn has_only_allowed(json: &Json, allowed: &[Pattern]) -> bool {
    match json {
        Json::Object(map) => {
            let is_valid =
                |source: &Json| SecretSource::deserialize(source).is_ok_and(|source| is_allowed(&source, allowed));
            map.get(SECRET_FIELD).is_none_or(is_valid) && map.values().all(|item| has_only_allowed(item, allowed))
        }
        Json::Array(items) => items.iter().all(|item| has_only_allowed(item, allowed)),
        _ => true,
    }
}

fn is_allowed(source: &SecretSource, allowed: &[Pattern]) -> bool {
    match source.innermost() {
        SecretSource::Environment(_) | SecretSource::Vault(_) => true,
        SecretSource::Derived { .. } => false,
        other => {
            let text = other.to_string();
            // The first name of a path follows the scheme instead of a slash.
            let keeps_start = |pattern: &&Pattern| {
                [":..", ":/"]
                    .iter()
                    .all(|start| !text.contains(start) || pattern.as_str().contains(start))
            };
            allowed
                .iter()
                .filter(keeps_start)
                .any(|pattern| pattern.matches_with(&text, WITHIN_DIRECTORY))
        }
    }
}
