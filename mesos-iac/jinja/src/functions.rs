//! Global functions, including Ansible's lookups.

use crate::arguments::{Arguments, Call, Function, find, moving, reading};
use crate::error::{Result, check_item_count, invalid};
use crate::filters::short_name;
use crate::runtime::Runtime;
use crate::values::{as_integer, as_text, dict, entries, integer, is_list, items, list, missing, none, pairs, walk};
use minijinja::value::Kwargs;
use minijinja::{State, Value};
use std::sync::atomic::{AtomicBool, Ordering};

const LOOKUPS: [&str; 4] = ["dict", "flattened", "items", "list"];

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
    moving("lookup query q", "name * wantlist", lookup),
];

pub(crate) fn is_function(name: &str) -> bool {
    ["namespace", "now", "cycler", "lipsum"].contains(&name) || find(FUNCTIONS, name).is_some()
}

/// Rejects a call that cannot work. `first` is the first argument if it is a string literal.
pub(crate) fn check_call(name: &str, first: Option<&str>) -> std::result::Result<(), String> {
    match (name, first.map(short_name)) {
        ("now" | "lipsum", _) => Err(format!(
            "unsupported function `{name}`: each run must render the same text"
        )),
        ("cycler", _) => Err("unsupported function `cycler`: use `loop.cycle`".to_owned()),
        ("lookup" | "query" | "q", Some(plugin)) if !LOOKUPS.contains(&plugin) => {
            let hint = match plugin {
                "file" => "pass the text as a field, from `include_str!`",
                "template" => "use `{% include %}`",
                "env" | "password" | "pipe" => "pass a `Secret` or another value as a field",
                _ => "compute the value in Rust, and pass it as a field",
            };
            Err(format!("unsupported lookup `{plugin}`: {hint}"))
        }
        ("lookup" | "query" | "q", None) => Err(format!("`{name}` requires the name of the lookup in quotes")),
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

fn lookup(c: &Call<'_>) -> Result<Value> {
    let mut found = Vec::new();
    for term in &c.rest.positional {
        walk(term, &mut |_| Ok(()))?;
        match short_name(as_text(c.required("name")?)?) {
            "flattened" => flatten_into(term, &mut found)?,
            "items" if is_list(term) => found.extend(items(term)?),
            "dict" => found.extend(
                entries(term)?
                    .into_iter()
                    .map(|(key, value)| dict([("key", key), ("value", value)])),
            ),
            _ => found.push(term.clone()),
        }
    }
    let texts: Option<Vec<&str>> = found.iter().map(Value::as_str).collect();
    Ok(match (&found[..], texts) {
        _ if c.name != "lookup" || c.is_set("wantlist") || found.is_empty() => list(found),
        ([only], _) => only.clone(),
        (_, Some(texts)) => texts.join(",").into(),
        _ => list(found),
    })
}

fn flatten_into(value: &Value, flat: &mut Vec<Value>) -> Result<()> {
    if is_list(value) {
        return items(value)?.iter().try_for_each(|item| flatten_into(item, flat));
    }
    flat.push(value.clone());
    Ok(())
}
