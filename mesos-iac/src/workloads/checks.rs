//! Checks that apply to the workloads of all schedulers.

use serde_json::Value as Json;

/// Returns whether the text is not empty and contains neither white space nor control characters.
pub(super) fn is_word(text: &str) -> bool {
    !text.is_empty() && !text.contains(|c: char| c.is_whitespace() || c.is_control())
}

pub(super) fn is_user_name(name: &str) -> bool {
    is_word(name) && !name.contains([':', '/'])
}

pub(super) fn is_variable_name(name: &str) -> bool {
    !name.is_empty() && !name.contains(|c: char| c == '=' || c.is_control())
}

/// Searches a workload's JSON for a NUL byte, and returns the path of the first affected field, such as `env.MODE`. A
/// Mesos agent could not start such a workload, because arguments, environment variables and paths cannot contain NUL
/// bytes.
pub(super) fn find_field_with_nul(json: &Json) -> Option<String> {
    let find_in = |name: &str, json: &Json| {
        find_field_with_nul(json).map(|rest| format!("{name}{}{rest}", if rest.is_empty() { "" } else { "." }))
    };
    match json {
        Json::String(text) => text.contains('\0').then(String::new),
        Json::Array(items) => items
            .iter()
            .enumerate()
            .find_map(|(index, item)| find_in(&index.to_string(), item)),
        Json::Object(fields) => fields.iter().find_map(|(name, value)| match name.contains('\0') {
            true => Some(format!("{name:?}")),
            false => find_in(name, value),
        }),
        _ => None,
    }
}
