//! The filters of Jinja and Ansible. To add one, add it to the table of its file, and a case to the recorded answers.

mod addresses;
mod formats;
mod lists;
mod maps;
mod numbers;
mod patterns;
mod text;

pub(crate) use numbers::MISSING_SEED;
pub(crate) use patterns::pattern_with_flags;

use crate::arguments::{Function, probing};
use crate::error::invalid;
use crate::runtime::is_true;
use crate::values::{check_defined, is_blank, is_missing, type_name};
use std::collections::HashMap;
use std::sync::LazyLock;

const COLLECTIONS: [&str; 5] = [
    "ansible.builtin.",
    "ansible.legacy.",
    "ansible.utils.",
    "ansible.netcommon.",
    "community.general.",
];

const GENERAL: &[Function] = &[
    probing("default d", "default_value boolean", |c| {
        let is_replaced = is_missing(c.value) && !is_blank(c.value) || c.is_set("boolean") && !is_true(c.value)?;
        Ok(if is_replaced {
            c.given("default_value").cloned().unwrap_or_else(|| "".into())
        } else {
            c.value.clone()
        })
    }),
    probing("mandatory", "msg", |c| match c.optional("msg") {
        Some(message) if is_missing(c.value) => Err(invalid(message)),
        _ => check_defined(c.value).map(|()| c.value.clone()),
    }),
    probing("ternary", "true_val false_val none_val", |c| {
        match c.optional("none_val") {
            Some(result) if c.value.is_none() => Ok(result.clone()),
            _ if is_missing(c.value) => Ok(c.value.clone()),
            _ => c
                .required(if is_true(c.value)? { "true_val" } else { "false_val" })
                .cloned(),
        }
    }),
    probing("type_debug", "", |c| {
        crate::secrets::check_known_type(c.value, &"filter `type_debug`").map(|()| type_name(c.value).into())
    }),
];

const TABLES: [&[Function]; 8] = [
    GENERAL,
    addresses::FILTERS,
    formats::FILTERS,
    lists::FILTERS,
    maps::FILTERS,
    numbers::FILTERS,
    patterns::FILTERS,
    text::FILTERS,
];

static BY_NAME: LazyLock<HashMap<&str, &Function>> = LazyLock::new(|| {
    let filters = TABLES.into_iter().flatten();
    filters
        .flat_map(|filter| filter.names.split(' ').map(move |name| (name, filter)))
        .collect()
});

/// Removes the name of a well-known collection, as in `ansible.utils.ipaddr`.
pub fn short_name(name: &str) -> &str {
    COLLECTIONS
        .iter()
        .find_map(|collection| name.strip_prefix(collection))
        .unwrap_or(name)
}

pub(crate) fn find(name: &str) -> Option<&'static Function> {
    BY_NAME.get(short_name(name)).copied()
}

/// Returns the names of all filters, without the names of their collections.
pub fn filter_names() -> impl Iterator<Item = &'static str> {
    TABLES.into_iter().flatten().flat_map(|filter| filter.names.split(' '))
}
