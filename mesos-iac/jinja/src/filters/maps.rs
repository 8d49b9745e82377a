use super::lists::{flatten, follow};
use crate::arguments::{Call, Function, moving};
use crate::error::{Result, invalid};
use crate::operators::{compare, sort_by_key};
use crate::values::{
    check_defined, check_key, check_readable, dict, entries, is_list, is_map, is_missing, item, items, list, pairs,
    try_list, tuple, walk, wrong_type,
};
use indexmap::IndexMap;
use minijinja::Value;

pub(super) const FILTERS: &[Function] = &[
    moving("items", "", |c| {
        Ok(list(
            entries(c.value)?
                .into_iter()
                .map(|entry| tuple(<[Value; 2]>::from(entry))),
        ))
    }),
    moving("dict", "", |c| pairs(c.value).map(dict)),
    moving("dictsort", "case_sensitive by reverse", |c| {
        let mut keyed = Vec::new();
        for entry in entries(c.value)? {
            let key = if c.text_or("by", "key")? == "value" {
                &entry.1
            } else {
                &entry.0
            };
            check_readable(key, &"filter `dictsort`")?;
            let folded = key
                .as_str()
                .filter(|_| !c.is_set("case_sensitive"))
                .map(str::to_lowercase);
            keyed.push((
                folded.map_or_else(|| key.clone(), Value::from),
                tuple(<[Value; 2]>::from(entry)),
            ));
        }
        Ok(list(
            sort_by_key(keyed, c.is_set("reverse"))?
                .into_iter()
                .map(|(_, entry)| entry),
        ))
    }),
    moving("dict2items", "key_name value_name", |c| {
        let names = [c.text_or("key_name", "key")?, c.text_or("value_name", "value")?];
        Ok(list(
            entries(c.value)?
                .into_iter()
                .map(|(key, value)| dict(names.into_iter().zip([key, value]))),
        ))
    }),
    moving("items2dict", "key_name value_name", |c| {
        let entry = |map: &Value| {
            let key = item(map, &c.text_or("key_name", "key")?.into())?;
            let value = item(map, &c.text_or("value_name", "value")?.into())?;
            check_key(&key)
                .and_then(|()| check_defined(&value))
                .map(|()| (key, value))
        };
        Ok(dict(c.items()?.iter().map(entry).collect::<Result<Vec<_>>>()?))
    }),
    moving("combine", "* recursive list_merge", |c| {
        let maps = list([c.value].into_iter().chain(&c.rest.positional).cloned());
        walk(&maps, &mut |_| Ok(()))?;
        flatten(&maps, 1, true)?
            .iter()
            .try_fold(dict::<Value, Value>([]), |merged, map| merge(c, &merged, map))
    }),
    moving("extract", "container morekeys", |c| {
        let more = match c.optional("morekeys") {
            Some(keys) if is_list(keys) => items(keys)?,
            key => key.into_iter().cloned().collect(),
        };
        more.iter()
            .try_fold(item(c.required("container")?, c.value)?, |value, key| item(&value, key))
    }),
    moving("subelements", "subelements skip_missing", |c| {
        let owners = if is_map(c.value) {
            entries(c.value)?.into_iter().map(|(_, owner)| owner).collect()
        } else {
            c.items()?
        };
        let (path, mut pairs) = (c.required("subelements")?, Vec::new());
        for owner in owners {
            let members = match is_list(path) {
                true => items(path)?
                    .iter()
                    .try_fold(owner.clone(), |value, key| item(&value, key))?,
                false => follow(&owner, path)?,
            };
            if is_list(&members) {
                pairs.extend(
                    items(&members)?
                        .into_iter()
                        .map(|member| Ok(tuple([owner.clone(), member]))),
                );
            } else if !(is_missing(&members) && c.is_set("skip_missing")) {
                return Err(wrong_type(&members, "a list"));
            }
        }
        try_list(pairs)
    }),
];

fn merge(c: &Call<'_>, old: &Value, new: &Value) -> Result<Value> {
    // Ansible does not append the lists of equal maps to each other.
    if ["append", "prepend"].contains(&c.text_or("list_merge", "")?) && compare(old, "==", new).unwrap_or(false) {
        return entries(new).map(dict);
    }
    let mut merged: IndexMap<Value, Value> = entries(old)?.into_iter().collect();
    for (key, value) in entries(new)? {
        let value = match merged.get(&key) {
            Some(old) if is_map(old) && is_map(&value) && c.is_set("recursive") => merge(c, old, &value)?,
            Some(old) if is_list(old) && is_list(&value) => {
                merge_lists(c.text_or("list_merge", "replace")?, old, &value)?
            }
            _ => value,
        };
        merged.insert(key, value);
    }
    Ok(dict(merged))
}

fn merge_lists(rule: &str, old: &Value, new: &Value) -> Result<Value> {
    let mut kept = Vec::new();
    for item in items(old)? {
        kept.extend((!rule.ends_with("_rp") || compare(&item, "not in", new)?).then_some(item));
    }
    Ok(list(match rule {
        "replace" => items(new)?,
        "keep" => kept,
        "append" | "append_rp" => [kept, items(new)?].concat(),
        "prepend" | "prepend_rp" => [items(new)?, kept].concat(),
        _ => {
            return Err(invalid(format!(
                "unknown `list_merge` {rule:?}: expected one such as `replace` or `append`"
            )));
        }
    }))
}
