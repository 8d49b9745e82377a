//! Finds all differences between two serialized values.

use crate::collect::CollectTree as _;
use serde_json::{Map, Value};
use std::collections::BTreeSet;

/// A field that differs. A missing field is `null`.
#[derive(Debug)]
pub(super) struct Difference<'v> {
    /// Names of the fields that lead to the value. The items of a list add no name.
    pub(super) path: Vec<&'v str>,
    pub(super) from: &'v Value,
    pub(super) to: &'v Value,
}

impl Difference<'_> {
    /// Returns whether the field gets its first value, or is a list that keeps all its items.
    pub(super) fn only_adds(&self) -> bool {
        match (self.from, self.to) {
            (Value::Array(from), Value::Array(to)) => from.iter().all(|item| to.contains(item)),
            (from, _) => from.is_null(),
        }
    }
}

/// Returns the innermost fields that differ. The result is empty only if the values are equal.
pub(super) fn differences<'v>(from: &'v Value, to: &'v Value) -> Vec<Difference<'v>> {
    let mut found = Vec::new();
    collect(&[], from, to, &mut found);
    found
}

fn collect<'v>(path: &[&'v str], from: &'v Value, to: &'v Value, found: &mut Vec<Difference<'v>>) {
    if from == to {
        return;
    }
    let known = found.len();
    match (from, to) {
        (Value::Object(_) | Value::Null, Value::Object(fields)) => {
            let names = from.as_object().into_iter().chain([fields]).flat_map(Map::keys);
            for name in names.map(String::as_str).collect_tree::<BTreeSet<_>>() {
                collect(&[path, &[name]].concat(), &from[name], &to[name], found);
            }
        }
        (Value::Array(_) | Value::Null, Value::Array(items)) if items.iter().any(Value::is_object) => {
            for index in 0..from.as_array().map_or(0, Vec::len).max(items.len()) {
                collect(path, &from[index], &to[index], found);
            }
        }
        _ => {}
    }
    if found.len() == known {
        let path = path.to_vec();
        found.push(Difference { path, from, to });
    }
}
