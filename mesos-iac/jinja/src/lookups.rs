//! Ansible's functions `lookup`, `query` and `q`.

use crate::arguments::Call;
use crate::error::{Result, invalid};
use crate::filters::short_name;
use crate::node::Node;
use crate::scope::FileLookup;
use crate::values::{as_text, check_public, dict, entries, is_list, is_map, is_missing, item, items, list, none};
use minijinja::Value;

/// The lookups, each with its options.
const LOOKUPS: [(&str, &str); 8] = [
    ("dict", ""),
    ("file", "lstrip rstrip"),
    ("first_found", "files paths skip"),
    ("flattened", ""),
    ("items", ""),
    ("list", ""),
    ("template", "convert_data jinja2_native template_vars"),
    ("vars", "default"),
];

/// Returns the error for a lookup that the dialect lacks.
pub fn unsupported_lookup(name: &str) -> Option<String> {
    let hint = match short_name(name) {
        name if LOOKUPS.iter().any(|(known, _)| *known == name) => return None,
        "env" | "password" | "pipe" => "pass a `Secret` or another value from Rust",
        _ => "compute the value in Rust, and pass it",
    };
    Some(format!("unsupported lookup `{name}`: {hint}"))
}

pub(crate) fn lookup(c: &Call<'_>) -> Result<Value> {
    check_public(c.required("name")?, &"a lookup")?;
    let name = short_name(c.text("name")?);
    let Some((_, options)) = LOOKUPS.iter().find(|(known, _)| *known == name) else {
        return Err(invalid(unsupported_lookup(c.text("name")?).unwrap_or_default()));
    };
    let mut given = c.rest.named.iter().map(|(option, _)| option);
    if let Some(option) = given.find(|option| !options.split(' ').any(|known| known == *option)) {
        return Err(invalid(format!("unsupported option `{option}` of the lookup `{name}`")));
    }
    let is_query = c.name != "lookup" || c.is_set("wantlist");
    let mut found = Vec::new();
    if let Err(file) = collect(c, name, &mut found)? {
        return match c.text_or("errors", "strict")? {
            "strict" => Err(invalid(format!("cannot find {file} among the files of the crate"))),
            _ if is_query => Ok(list(found)),
            _ => Ok(none()),
        };
    }
    let texts: Option<Vec<&str>> = found.iter().map(Value::as_str).collect();
    Ok(match (&found[..], texts) {
        _ if is_query || found.is_empty() => list(found),
        ([only], _) => only.clone(),
        (_, Some(texts)) => texts.join(",").into(),
        _ => list(found),
    })
}

fn option<'c>(c: &'c Call<'_>, name: &str) -> Option<&'c Value> {
    let found = c.rest.named.iter().find(|(known, _)| known == name);
    found.map(|(_, value)| value)
}

fn public_text(term: &Value) -> Result<&str> {
    check_public(term, &"a lookup").and_then(|()| as_text(term))
}

/// Adds the results of a lookup to `found`. The inner error names a missing file.
fn collect(c: &Call<'_>, name: &str, found: &mut Vec<Value>) -> Result<std::result::Result<(), String>> {
    let scope = &c.runtime.scope;
    if name == "first_found" {
        let (candidates, may_be_missing) = candidates(c)?;
        let path = candidates.iter().find_map(|name| scope.look_up(FileLookup::Path(name)));
        found.extend(path.map(|path| path.to_value(scope)).transpose()?);
        let is_missing = found.is_empty() && !may_be_missing;
        return Ok(if is_missing {
            Err(format!("any of {candidates:?}"))
        } else {
            Ok(())
        });
    }
    for term in &c.rest.positional {
        match name {
            "flattened" => flatten_into(term, 0, found)?,
            "items" if is_list(term) => found.extend(items(term)?),
            "dict" => {
                let entries = entries(term)?.into_iter();
                found.extend(entries.map(|(key, value)| dict([("key", key), ("value", value)])));
            }
            "vars" => {
                let value = c.runtime.variable(public_text(term)?)?;
                found.push(
                    option(c, "default")
                        .filter(|_| is_missing(&value))
                        .cloned()
                        .unwrap_or(value),
                );
            }
            "file" | "template" => {
                let file = public_text(term)?;
                let lookup = match name {
                    "file" => FileLookup::Text(file),
                    _ => FileLookup::Template(file, template_variables(c)?),
                };
                let Some(node) = scope.look_up(lookup) else {
                    return Ok(Err(format!("`{file}`")));
                };
                let value = node.to_value(scope)?;
                found.push(if name == "file" {
                    stripped(c, as_text(&value)?)
                } else {
                    value
                });
            }
            _ => found.push(term.clone()),
        }
    }
    Ok(Ok(()))
}

fn template_variables(c: &Call<'_>) -> Result<Vec<(String, Node)>> {
    let given = option(c, "template_vars").map_or(Ok(Vec::new()), entries)?;
    let convert = |(name, value): (Value, Value)| Ok((name.to_string(), Node::from_value(&value)?));
    given.into_iter().map(convert).collect()
}

fn stripped(c: &Call<'_>, mut text: &str) -> Value {
    if option(c, "lstrip").is_some_and(Value::is_true) {
        text = text.trim_start();
    }
    if option(c, "rstrip").is_none_or(Value::is_true) {
        text = text.trim_end();
    }
    text.into()
}

/// Returns the files that `first_found` tries, and whether all may be missing.
fn candidates(c: &Call<'_>) -> Result<(Vec<String>, bool)> {
    let texts = |value: &Value| {
        let mut flat = Vec::new();
        flatten_into(value, 0, &mut flat)?;
        let given = flat.iter().filter(|name| !is_missing(name));
        given
            .map(|name| public_text(name).map(ToOwned::to_owned))
            .collect::<Result<Vec<_>>>()
    };
    let options = dict(c.rest.named.iter().cloned());
    let (mut terms, mut candidates, mut may_be_missing) = (Vec::new(), Vec::new(), false);
    flatten_into(&list(c.rest.positional.clone()), 0, &mut terms)?;
    for term in if terms.is_empty() { vec![options.clone()] } else { terms } {
        let settings = if is_map(&term) { &term } else { &options };
        let files = if is_map(&term) {
            item(&term, &"files".into())?
        } else {
            term.clone()
        };
        let (files, paths) = (texts(&files)?, texts(&item(settings, &"paths".into())?)?);
        may_be_missing |= item(settings, &"skip".into())?.is_true();
        for path in &paths {
            candidates.extend(
                files
                    .iter()
                    .map(|file| std::path::Path::new(path).join(file).display().to_string()),
            );
        }
        candidates.extend(files.into_iter().filter(|_| paths.is_empty()));
    }
    Ok((candidates, may_be_missing))
}

fn flatten_into(value: &Value, depth: usize, flat: &mut Vec<Value>) -> Result<()> {
    if depth > crate::values::MAX_DEPTH {
        return Err(crate::Stop::too_many_levels().into());
    }
    if is_list(value) {
        return items(value)?
            .iter()
            .try_for_each(|item| flatten_into(item, depth + 1, flat));
    }
    flat.push(value.clone());
    crate::error::check_item_count(flat.len())
}
