//! Global functions.

use crate::arguments::{Arguments, Call, Function, find, moving, reading};
use crate::error::{Result, check_item_count, invalid};
use crate::lookups::lookup;
use crate::runtime::Runtime;
use crate::values::{as_integer, dict, entries, integer, list, missing, none, pairs};
use minijinja::value::Kwargs;
use minijinja::{State, Value};
use std::sync::atomic::{AtomicBool, Ordering};

const FUNCTIONS: &[Function] = &[
    reading("range", "*", range),
    moving("dict", "entries **", |c| {
        let entries = c.given("entries").map_or(Ok(Vec::new()), pairs)?;
        Ok(dict(entries.into_iter().chain(
            c.rest.named.iter().map(|(name, value)| (name.into(), value.clone())),
        )))
    }),
    reading("joiner", "sep", |c| {
        let (separator, is_used) = (c.text_or("sep", ", ")?.to_owned(), AtomicBool::new(false));
        Ok(Value::from_function(move || {
            if is_used.swap(true, Ordering::Relaxed) {
                separator.clone()
            } else {
                String::new()
            }
        }))
    }),
    reading("undef", "hint", |c| {
        Ok(missing(
            c.text_or("hint", "a mandatory variable is not set")?.to_owned(),
        ))
    }),
    moving("lookup query q", "name * wantlist errors **", lookup),
];

pub(crate) fn is_function(name: &str) -> bool {
    ["namespace", "now", "cycler", "lipsum"].contains(&name) || find(FUNCTIONS, name).is_some()
}

/// Rejects a call that cannot work.
pub(crate) fn check_call(name: &str) -> std::result::Result<(), String> {
    match name {
        "now" | "lipsum" => Err(format!(
            "unsupported function `{name}`: each run must render the same text"
        )),
        "cycler" => Err("unsupported function `cycler`: use `loop.cycle`".to_owned()),
        _ => Ok(()),
    }
}

pub(crate) fn call(runtime: &Runtime, state: &mut State<'_, '_>, name: &str, arguments: Arguments) -> Result<Value> {
    if let Some(function) = find(FUNCTIONS, name) {
        return function.call(runtime, "function", name, &none(), arguments);
    }
    // Only a namespace of minijinja can be the target of `set`.
    let fields = entries(&call(runtime, state, "dict", arguments)?)?;
    let fields: Kwargs = fields
        .into_iter()
        .map(|(name, value)| (name.to_string(), value))
        .collect();
    Value::from_function(minijinja::functions::namespace).call(state, &[fields.into()])
}

fn range(c: &Call<'_>) -> Result<Value> {
    let numbers = c
        .rest
        .positional
        .iter()
        .map(|value| i64::try_from(as_integer(value)?).map_err(invalid));
    let (start, stop, step) = match numbers
        .map(|number| number.map(i128::from))
        .collect::<Result<Vec<_>>>()?[..]
    {
        [stop] => (0, stop, 1),
        [start, stop] => (start, stop, 1),
        [start, stop, step] if step != 0 => (start, stop, step),
        _ => return Err(invalid("expected one to three integers, and a step other than 0")),
    };
    let count = ((stop - start + step - step.signum()) / step).max(0);
    check_item_count(count.try_into().unwrap_or(usize::MAX))?;
    Ok(list((0..count).map(|index| integer(start + index * step))))
}
