//! Conversion of imported values to the types of attributes.

use super::ansible::vault;
use super::source::error_at;
use super::{Data, Variable};
use crate::model::{AttributeSpec, Code, Problem, Value};
use crate::words::Mode;
use serde_json::Value as Json;

/// An imported value after conversion to the type of its attribute.
#[derive(Clone)]
pub(super) struct ConvertedValue {
    pub(super) value: Value,
    /// Warning for the user if Ansible reads the imported text as something other than `value`. For example, Ansible
    /// reads `1.10` as the number 1.1.
    pub(super) difference: Option<String>,
}

/// Converts a variable to the type of an attribute. Uses the first reading that fits the type: the text as written, the
/// value that Ansible reads, or that value with its strings parsed as numbers or booleans. As a last resort, reads the
/// numbers `1` and `0` as booleans, or `8080.0` as an integer.
pub(super) fn convert_to_attribute_type(variable: &Variable, spec: &AttributeSpec) -> Result<ConvertedValue, Problem> {
    let Variable {
        name, value: data, at, ..
    } = variable;
    if let Some(secrets) = vault::with_secrets(variable) {
        return convert_to_attribute_type(&secrets, spec).map_err(|problem| match problem.code {
            Code::WrongType => {
                let message = format!(
                    "variable `{name}` with encrypted values does not fit the attribute `{}` of type {}",
                    spec.name,
                    spec.type_name()
                );
                Problem { message, ..problem }
                    .hint("use the type `Secret` for each encrypted value, or store the value unencrypted")
            }
            _ => problem,
        });
    }
    if let Some(content) = data.unsupported() {
        return Err(error_at(
            at,
            format!("variable `{name}` contains {content}: expected a plain value"),
        )
        .hint(format!(
            "skip it with `.ignore([{name:?}])`, and set the attribute `{}` in the definition",
            spec.name
        )));
    }
    let is_mode = spec.type_name.contains(std::any::type_name::<Mode>());
    // Reject a numeric file mode without a leading zero, because it is ambiguous. For example, `420` may mean the octal
    // mode 0420. But Ansible also prints the octal mode 0644 as the decimal number `420`.
    let is_decimal = |leaf: &Data| matches!(leaf, Data::Scalar { text, .. } if !text.starts_with('0')).then_some(());
    if is_mode && data.find_leaf(&is_decimal).is_some() {
        return Err(error_at(
            at,
            format!("ambiguous file mode in variable `{name}`: Ansible reads the number as decimal"),
        )
        .hint("write the mode as octal text, such as \"0644\""));
    }
    if let Ok(value) = spec.from_json(data.to_json_with(&|leaf| leaf.text().into())) {
        return Ok(ConvertedValue {
            value,
            difference: data.difference().filter(|_| !is_mode),
        });
    }
    let value = spec
        .from_json(data.to_json())
        .or_else(|reason| {
            spec.from_json(data.to_json_with(&parse_text_as_json))
                .map_err(|_| reason)
        })
        .or_else(|reason| {
            spec.from_json(data.to_json_with(&coerce_to_boolean))
                .map_err(|_| reason)
        })
        .or_else(|reason| match is_mode {
            true => Err(reason),
            false => spec
                .from_json(data.to_json_with(&coerce_to_integer))
                .map_err(|_| reason),
        })
        .map_err(|reason| {
            let message = format!(
                "invalid value of variable `{name}` for attribute `{}` of type {}: {reason}",
                spec.name,
                spec.type_name()
            );
            Problem::new(Code::WrongType, message)
                .at("found", at.clone())
                .at("declared", spec.at.clone())
                .hint(format!(
                    "correct the value, or skip the variable with `.ignore([{name:?}])`"
                ))
        })?;
    Ok(ConvertedValue {
        value,
        difference: None,
    })
}

fn parse_text_as_json(leaf: &Data) -> Json {
    let Data::Text(text) = leaf else {
        return leaf.to_json();
    };
    // Try to parse the text as an integer first, because the JSON parser rejects integers with leading zeros, such as
    // `01`.
    let integer = text.parse::<i64>().map(Json::from);
    integer
        .or_else(|_| serde_json::from_str(text))
        .unwrap_or_else(|_| coerce_to_boolean(leaf))
}

fn coerce_to_integer(leaf: &Data) -> Json {
    let digits = leaf.text().filter(|text| text.contains('.')).map(without_zero_fraction);
    digits
        .and_then(|digits| digits.parse::<i64>().ok())
        .map_or_else(|| parse_text_as_json(leaf), Json::from)
}

/// Removes the decimal places that some tools add to integers, as in `8080.0`. Keeps those of `8.000`, which may mean
/// 8000.
#[doc(hidden)]
#[must_use]
pub fn without_zero_fraction(text: &str) -> &str {
    match text.split_once('.') {
        Some((whole, zeros)) if !matches!(zeros.len(), 0 | 3) && zeros.bytes().all(|digit| digit == b'0') => whole,
        _ => text,
    }
}

fn coerce_to_boolean(leaf: &Data) -> Json {
    leaf.text()
        .and_then(parse_boolean_word)
        .map_or_else(|| leaf.to_json(), Json::from)
}

/// Parses the boolean spellings that are common in inventories and tables.
pub(super) fn parse_boolean_word(text: &str) -> Option<bool> {
    match text.to_ascii_lowercase().as_str() {
        "true" | "yes" | "y" | "on" | "1" => Some(true),
        "false" | "no" | "n" | "off" | "0" => Some(false),
        _ => None,
    }
}
