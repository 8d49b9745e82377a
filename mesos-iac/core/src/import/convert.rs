//! Conversion of imported values to the types of attributes.

use super::ansible::vault;
use super::source::error_at;
use super::{Data, Variable};
use crate::model::variables::{KeyPath, TextOrigin, Tree};
use crate::model::{AttributeSpec, Code, FreeValue, Problem, Value};
use crate::words::{Mode, SECRET_FIELD};

/// An imported value after conversion to the type of its attribute.
#[derive(Clone)]
pub(super) struct ConvertedValue {
    pub(super) value: Value,
    /// Warning for the user if Ansible reads the imported text as something other than `value`. For example, Ansible
    /// reads `1.10` as the number 1.1.
    pub(super) difference: Option<String>,
    /// The nested keys that the type has no field for.
    pub(super) skipped: Vec<KeyPath>,
}

/// Converts a variable to the type of an attribute. Text takes a value as it is written, and other types take it as
/// Ansible reads it.
pub(super) fn convert_to_attribute_type(variable: &Variable, spec: &AttributeSpec) -> Result<ConvertedValue, Problem> {
    let with_secrets = vault::with_secrets(variable);
    let Variable {
        name, value: data, at, ..
    } = with_secrets.as_ref().unwrap_or(variable);
    if let Some(content) = data.unsupported() {
        let other = match data.find_leaf(&|leaf| matches!(leaf, Data::Template(_)).then_some(())) {
            Some(()) => ", or use `.variable_files()` instead of `.attributes()`, which evaluates it",
            None => "",
        };
        let path = data.path_of_unsupported().unwrap_or_default();
        let key = [std::slice::from_ref(name), &path].concat().join(".");
        return Err(error_at(
            data.descend(at, &path).1,
            format!("variable `{key}` contains {content}: expected a plain value"),
        )
        .hint(format!(
            "skip it with `.ignore([{name:?}])`, and set the attribute `{}` in the definition{other}",
            spec.name
        )));
    }
    // `420` may mean the octal mode 0420. But Ansible also prints the octal mode 0644 as `420`.
    let is_decimal = |leaf: &Data| matches!(leaf, Data::Scalar { text, .. } if !text.starts_with('0')).then_some(());
    if spec.type_name.contains(std::any::type_name::<Mode>()) && data.find_leaf(&is_decimal).is_some() {
        return Err(error_at(
            at,
            format!("ambiguous file mode in variable `{name}`: Ansible reads the number as decimal"),
        )
        .hint("write the mode as octal text, such as \"0644\""));
    }
    let (value, conversion) = (spec.convert)(&to_free_value(data), TextOrigin::Cell).map_err(|error| {
        let message = format!(
            "invalid value of variable `{}` for attribute `{}` of type {}: {}",
            error.key(name),
            spec.name,
            spec.type_name(),
            error.reason(spec.holds_secrets)
        );
        Problem::new(Code::WrongType, message)
            .at("found", data.descend(at, &error.path).1.clone())
            .at("declared", spec.at.clone())
            .hint(format!(
                "correct the value, or skip the variable with `.ignore([{name:?}])`"
            ))
    })?;
    Ok(ConvertedValue {
        value,
        difference: conversion
            .written
            .iter()
            .find_map(|path| data.descend(at, path).0.difference()),
        skipped: conversion.skipped,
    })
}

fn to_free_value(data: &Data) -> FreeValue {
    let entry = |entry: &Variable| (FreeValue(Tree::Text(entry.name.clone())), to_free_value(&entry.value));
    FreeValue(match data {
        Data::Map(_) if data.get(SECRET_FIELD).is_some() => Tree::Secret(data.to_json_with(&|leaf| leaf.text().into())),
        Data::Map(entries) => Tree::Map(entries.iter().map(entry).collect()),
        Data::List(items) => Tree::List(items.iter().map(|item| to_free_value(&item.value)).collect()),
        Data::Text(text) | Data::Template(text) => Tree::Text(text.clone()),
        Data::Scalar { text, .. } | Data::Special { text, .. } => Tree::Scalar {
            value: data.to_json(),
            written: Some(text.clone()),
        },
        Data::Null | Data::Encrypted => Tree::Null,
    })
}

/// Removes the decimal places that some tools add to integers, as in `8080.0`.
#[doc(hidden)]
#[must_use]
pub fn without_zero_fraction(text: &str) -> &str {
    crate::model::variables::without_zero_fraction(text)
}
