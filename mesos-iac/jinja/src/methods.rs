//! Python's methods of strings, lists and dictionaries.

use crate::arguments::{Arguments, Call, Function, find, moving, reading, typing};
use crate::error::{Result, check_item_count, check_text_size, invalid};
use crate::formatting::format_text;
use crate::operators::{position_of, sort_by_key};
use crate::runtime::Runtime;
use crate::scope::LazyMap;
use crate::values::{
    Dict, List, as_text, check_key, check_readable, dict, entries, is_list, is_map, is_missing, item, items, list,
    lock, none, pairs, try_list, tuple,
};
use indexmap::IndexMap;
use minijinja::formatting::FormatStyle;
use minijinja::{State, Value};
use std::sync::MutexGuard;

/// The string methods that `minijinja-contrib` implements as Python does.
const CONTRIBUTED: [&str; 9] = [
    "capitalize",
    "endswith",
    "isascii",
    "lower",
    "lstrip",
    "rstrip",
    "startswith",
    "strip",
    "upper",
];

/// Methods of `loop`, which minijinja implements.
const LOOP_METHODS: [&str; 2] = ["changed", "cycle"];

const STRING_METHODS: &[Function] = &[
    moving("format", "* **", |c| {
        format_text(FormatStyle::StrFormat, c.value, &c.rest.for_minijinja())
    }),
    typing("join", "items", |c| {
        let items = items(c.required("items")?)?;
        join(&items.iter().map(as_text).collect::<Result<Vec<_>>>()?, c.input()?)
    }),
    reading("split rsplit", "sep maxsplit", split),
    reading("splitlines", "keepends", |c| {
        try_list(split_lines(c.input()?, c.is_set("keepends")).map(|line| Ok(line.into())))
    }),
    reading("replace", "old new count", |c| {
        replace(c.input()?, c.text("old")?, c.text("new")?, c.limit("count")?)
    }),
    reading("partition", "sep", |c| {
        let (text, separator) = (c.input()?, c.text("sep")?);
        Ok(list(
            text.split_once(separator)
                .map_or([text, "", ""], |(start, end)| [start, separator, end]),
        ))
    }),
    reading("rpartition", "sep", |c| {
        let (text, separator) = (c.input()?, c.text("sep")?);
        Ok(list(
            text.rsplit_once(separator)
                .map_or(["", "", text], |(start, end)| [start, separator, end]),
        ))
    }),
    reading("removeprefix", "prefix", |c| {
        Ok(c.input()?.strip_prefix(c.text("prefix")?).unwrap_or(c.input()?).into())
    }),
    reading("removesuffix", "suffix", |c| {
        Ok(c.input()?.strip_suffix(c.text("suffix")?).unwrap_or(c.input()?).into())
    }),
    reading("count", "sub", |c| {
        Ok(c.input()?.matches(c.text("sub")?).count().into())
    }),
    reading("find rfind index rindex", "sub", |c| {
        let (text, part) = (c.input()?, c.text("sub")?);
        match if c.name.starts_with('r') {
            text.rfind(part)
        } else {
            text.find(part)
        } {
            Some(offset) => Ok(text[..offset].chars().count().into()),
            None if c.name.ends_with("find") => Ok((-1).into()),
            None => Err(invalid("the text lacks the argument")),
        }
    }),
    reading("ljust rjust center", "width fillchar", |c| {
        pad(c.input()?, c.name, c.size_or("width", 0)?, c.text_or("fillchar", " ")?)
    }),
    reading("zfill", "width", |c| {
        let (sign, digits) = c.input()?.split_at(usize::from(c.input()?.starts_with(['+', '-'])));
        Ok(format!(
            "{sign}{}",
            pad(digits, "rjust", c.size_or("width", 0)?.saturating_sub(sign.len()), "0")?
        )
        .into())
    }),
    reading("title", "", |c| {
        Ok(capitalize_words(c.input()?, |previous| !previous.is_alphabetic()).into())
    }),
    reading("isdigit isdecimal isnumeric", "", |c| consists_of(c, char::is_numeric)),
    reading("isalpha", "", |c| consists_of(c, char::is_alphabetic)),
    reading("isalnum", "", |c| consists_of(c, char::is_alphanumeric)),
    reading("isspace", "", |c| consists_of(c, char::is_whitespace)),
    reading("islower isupper", "", |c| {
        Ok(has_case(c.input()?, c.name == "isupper").into())
    }),
];

const LIST_METHODS: &[Function] = &[
    moving("append", "item", |c| {
        change_list(c, |items| {
            items.push(c.required("item")?.clone());
            Ok(())
        })
    }),
    moving("extend", "items", |c| {
        let more = items(c.required("items")?)?;
        change_list(c, |items| {
            items.extend(more);
            Ok(())
        })
    }),
    moving("insert", "index item", |c| {
        change_list(c, |items| {
            let index = resolve_index(c.integer_or("index", 0)?, items.len()).unwrap_or_default();
            items.insert(index.min(items.len()), c.required("item")?.clone());
            Ok(())
        })
    }),
    moving("pop", "index", |c| {
        let index = resolve_index(c.integer_or("index", -1)?, c.value.len().unwrap_or_default());
        let mut items = lock_list(c)?;
        Ok(match index.filter(|index| *index < items.len()) {
            Some(index) => items.remove(index),
            None => return Err(invalid("the list has no such index")),
        })
    }),
    reading("remove", "item", |c| {
        let index = index_of(c)?;
        change_list(c, |items| {
            drop(items.remove(index));
            Ok(())
        })
    }),
    moving("clear", "", |c| {
        change_list(c, |items| {
            items.clear();
            Ok(())
        })
    }),
    moving("reverse", "", |c| {
        change_list(c, |items| {
            items.reverse();
            Ok(())
        })
    }),
    reading("sort", "reverse", |c| {
        let sorted = sort_by_key(
            c.items()?.into_iter().map(|item| (item, ())).collect(),
            c.is_set("reverse"),
        )?;
        change_list(c, |items| {
            *items = sorted.into_iter().map(|(item, ())| item).collect();
            Ok(())
        })
    }),
    moving("copy", "", |c| c.items().map(list)),
    reading("index", "item", |c| index_of(c).map(Value::from)),
    reading("count", "item", |c| {
        let equal = c
            .items()?
            .into_iter()
            .map(|item| crate::operators::are_equal(&item, c.required("item")?));
        Ok(equal
            .map(|is_equal| is_equal.map(usize::from))
            .sum::<Result<usize>>()?
            .into())
    }),
];

const MAP_METHODS: &[Function] = &[
    moving("keys", "", |c| c.items().map(list)),
    moving("values", "", |c| {
        Ok(list(entries(c.value)?.into_iter().map(|(_, value)| value)))
    }),
    moving("items", "", |c| {
        Ok(list(
            entries(c.value)?
                .into_iter()
                .map(|entry| tuple(<[Value; 2]>::from(entry))),
        ))
    }),
    moving("copy", "", |c| entries(c.value).map(dict)),
    moving("get", "key default", |c| {
        let found = item(c.value, c.required("key")?)?;
        Ok(if is_missing(&found) {
            c.given("default").cloned().into()
        } else {
            found
        })
    }),
    moving("update", "entries **", |c| {
        let more = c.given("entries").map_or(Ok(Vec::new()), pairs)?;
        let named = c.rest.named.iter().map(|(name, value)| (name.into(), value.clone()));
        lock_dict(c)?.extend(more.into_iter().chain(named));
        Ok(none())
    }),
    moving("setdefault", "key default", |c| {
        check_key(c.required("key")?)?;
        Ok(lock_dict(c)?
            .entry(c.required("key")?.clone())
            .or_insert(c.given("default").cloned().into())
            .clone())
    }),
    moving("pop", "key default", |c| {
        check_key(c.required("key")?)?;
        let removed = lock_dict(c)?.shift_remove(c.required("key")?);
        removed
            .or_else(|| c.given("default").cloned())
            .ok_or_else(|| invalid("the map has no such key"))
    }),
    moving("clear", "", |c| {
        lock_dict(c).map(|mut map| {
            map.clear();
            Value::from(())
        })
    }),
];

/// Returns whether a string, list, map or loop has a method of this name.
pub fn is_method(name: &str) -> bool {
    let own = STRING_METHODS.iter().chain(LIST_METHODS).chain(MAP_METHODS);
    CONTRIBUTED.contains(&name) || LOOP_METHODS.contains(&name) || find(own, name).is_some()
}

pub(crate) fn is_dict(value: &Value) -> bool {
    value.downcast_object_ref::<Dict>().is_some() || value.downcast_object_ref::<LazyMap>().is_some()
}

/// Calls a method. Returns `None` if the type of `value` lacks it.
pub(crate) fn call(
    runtime: &Runtime,
    state: &mut State<'_, '_>,
    value: &Value,
    name: &str,
    arguments: &Arguments,
) -> Option<Result<Value>> {
    let methods = match value.as_str() {
        Some(_) if CONTRIBUTED.contains(&name) => return Some(call_contributed(state, value, name, arguments)),
        Some(_) => STRING_METHODS,
        None if is_list(value) => LIST_METHODS,
        // An imported template may have a macro with the name of a method.
        None if is_dict(value)
            || is_map(value) && value.get_attr(name).is_ok_and(|member| member.as_object().is_none()) =>
        {
            MAP_METHODS
        }
        None => return None,
    };
    Some(find(methods, name)?.call(runtime, "method", name, value, arguments.clone()))
}

fn call_contributed(state: &mut State<'_, '_>, value: &Value, name: &str, arguments: &Arguments) -> Result<Value> {
    for argument in [value].into_iter().chain(arguments.values()) {
        if is_missing(argument) {
            return Ok(argument.clone());
        }
        check_readable(argument, &format_args!("method `{name}`"))?;
    }
    minijinja_contrib::pycompat::unknown_method_callback(state, value, name, &arguments.for_minijinja())
}

const FIXED: &str = "only a list or map of the Ansible dialect can change";

fn lock_list<'c>(c: &'c Call<'_>) -> Result<MutexGuard<'c, Vec<Value>>> {
    c.value
        .downcast_object_ref::<List>()
        .map(|list| lock(&list.items))
        .ok_or_else(|| invalid(FIXED))
}

fn lock_dict<'c>(c: &'c Call<'_>) -> Result<MutexGuard<'c, IndexMap<Value, Value>>> {
    c.value
        .downcast_object_ref::<Dict>()
        .map(|dict| lock(&dict.entries))
        .ok_or_else(|| invalid(FIXED))
}

fn change_list(c: &Call<'_>, change: impl FnOnce(&mut Vec<Value>) -> Result<()>) -> Result<Value> {
    let mut items = lock_list(c)?;
    change(&mut items)?;
    check_item_count(items.len()).map(|()| none())
}

fn resolve_index(index: i128, length: usize) -> Option<usize> {
    usize::try_from(if index < 0 { index + length as i128 } else { index }).ok()
}

fn index_of(c: &Call<'_>) -> Result<usize> {
    position_of(c.required("item")?, &c.items()?)?.ok_or_else(|| invalid("the list lacks the item"))
}

fn consists_of(c: &Call<'_>, is_allowed: fn(char) -> bool) -> Result<Value> {
    Ok((!c.input()?.is_empty() && c.input()?.chars().all(is_allowed)).into())
}

pub(crate) fn has_case(text: &str, is_upper: bool) -> bool {
    text.contains(char::is_uppercase) == is_upper && text.contains(char::is_lowercase) != is_upper
}

/// Converts a character to upper case if the previous one ends a word, and to lower case otherwise.
pub(crate) fn capitalize_words(text: &str, ends_word: fn(char) -> bool) -> String {
    let starts = [true].into_iter().chain(text.chars().map(ends_word));
    let convert = |(c, is_start): (char, bool)| {
        if is_start {
            c.to_uppercase().to_string()
        } else {
            c.to_lowercase().to_string()
        }
    };
    text.chars().zip(starts).map(convert).collect()
}

pub(crate) fn join(texts: &[impl AsRef<str>], separator: &str) -> Result<Value> {
    check_text_size(texts.iter().map(|text| text.as_ref().len() + separator.len()).sum())?;
    let texts: Vec<_> = texts.iter().map(AsRef::as_ref).collect();
    Ok(crate::secrets::joined(texts.join(separator)))
}

pub(crate) fn replace(text: &str, old: &str, new: &str, limit: usize) -> Result<Value> {
    check_text_size(text.matches(old).take(limit).count().saturating_mul(new.len()))?;
    Ok(text.replacen(old, new, limit).into())
}

pub(crate) fn pad(text: &str, method: &str, width: usize, fill: &str) -> Result<Value> {
    if fill.chars().count() != 1 {
        return Err(invalid("expected one character to fill with"));
    }
    let space = width.saturating_sub(text.chars().count());
    let left = match method {
        "ljust" => 0,
        "rjust" => space,
        _ => space / 2 + (space & width & 1),
    };
    Ok([&fill.repeat(left), text, &fill.repeat(space - left)].concat().into())
}

pub(crate) fn split_lines(text: &str, keeps_ends: bool) -> impl Iterator<Item = &str> {
    const ENDS: [char; 10] = [
        '\n', '\r', '\x0b', '\x0c', '\x1c', '\x1d', '\x1e', '\u{85}', '\u{2028}', '\u{2029}',
    ];
    let mut rest = text;
    std::iter::from_fn(move || {
        let mut end = rest.split_inclusive(ENDS).next()?.len();
        end += usize::from(rest[..end].ends_with('\r') && rest[end..].starts_with('\n'));
        let line;
        (line, rest) = rest.split_at(end);
        Some(if keeps_ends { line } else { line.trim_end_matches(ENDS) })
    })
}

pub(crate) fn split(c: &Call<'_>) -> Result<Value> {
    let (text, limit, is_reversed) = (c.input()?, c.limit("maxsplit")?, c.name == "rsplit");
    check_item_count(c.optional("sep").map_or(Ok(0), |separator| {
        Ok::<_, minijinja::Error>(text.matches(as_text(separator)?).count())
    })?)?;
    let mut parts: Vec<&str> = match c.optional("sep").map(as_text).transpose()? {
        Some("") => return Err(invalid("the separator is empty")),
        Some(separator) if is_reversed => text.rsplitn(limit + 1, separator).collect(),
        Some(separator) => text.splitn(limit + 1, separator).collect(),
        None => split_at_white_space(text, limit, is_reversed),
    };
    if is_reversed {
        parts.reverse();
    }
    Ok(list(parts))
}

fn split_at_white_space(mut rest: &str, limit: usize, is_reversed: bool) -> Vec<&str> {
    let mut parts = Vec::new();
    loop {
        rest = if is_reversed {
            rest.trim_end()
        } else {
            rest.trim_start()
        };
        let next = match is_reversed {
            true => rest.rsplit_once(char::is_whitespace).map(|(rest, word)| (word, rest)),
            false => rest.split_once(char::is_whitespace),
        };
        let Some((word, others)) = next.filter(|_| parts.len() < limit) else {
            parts.extend(Some(rest).filter(|rest| !rest.is_empty()));
            return parts;
        };
        parts.push(word);
        rest = others;
    }
}
