use crate::arguments::{Arguments, Call, Function, moving, reading};
use crate::error::{Result, check_item_count, invalid};
use crate::operators::{are_equal, operate, order, position_of, slice, sort_by_key};
use crate::runtime::is_true;
use crate::values::{
    as_text, check_key, check_readable, is_list, is_missing, item, items, list, missing, none, try_list, tuple, walk,
    wrong_type,
};
use crate::{jinja_tests, methods, spelling};
use minijinja::Value;
use std::collections::HashSet;

pub(super) const FILTERS: &[Function] = &[
    moving("list", "", |c| c.items().map(list)),
    moving("length count", "", |c| {
        c.value
            .len()
            .map(Value::from)
            .ok_or_else(|| wrong_type(c.value, "a list, map or text"))
    }),
    moving("first", "", |c| Ok(c.items()?.first().cloned().unwrap_or_else(no_item))),
    moving("last", "", |c| Ok(c.items()?.pop().unwrap_or_else(no_item))),
    moving("reverse", "", |c| match c.value.as_str() {
        Some(_) => slice(c.value, &[none(), none(), (-1).into()]),
        None => Ok(list(c.items()?.into_iter().rev())),
    }),
    moving("join", "d attribute", |c| {
        let texts = c
            .items()?
            .iter()
            .map(|item| spelling::text(&selected(c, item)?))
            .collect::<Result<Vec<_>>>()?;
        methods::join(&texts, &c.given("d").map_or(Ok(String::new()), spelling::text)?)
    }),
    moving("map", "* attribute default **", map),
    moving("select reject selectattr rejectattr", "* **", select),
    moving("sort", "reverse case_sensitive attribute", |c| {
        Ok(list(
            sort_by_key(with_keys(c)?, c.is_set("reverse"))?
                .into_iter()
                .map(|(_, item)| item),
        ))
    }),
    reading("version_sort", "reverse", |c| {
        let keyed = c
            .items()?
            .into_iter()
            .map(|item| Ok((jinja_tests::loose_version(as_text(&item)?), item)));
        Ok(list(
            sort_by_key(keyed.collect::<Result<_>>()?, c.is_set("reverse"))?
                .into_iter()
                .map(|(_, item)| item),
        ))
    }),
    moving("min max", "case_sensitive attribute", |c| {
        let mut best: Option<(Value, Value)> = None;
        for (key, item) in with_keys(c)? {
            let ordering = best.as_ref().map(|(best, _)| order(&key, best)).transpose()?;
            if ordering.is_none_or(|ordering| {
                if c.name == "min" {
                    ordering.is_lt()
                } else {
                    ordering.is_gt()
                }
            }) {
                best = Some((key, item));
            }
        }
        Ok(best.map_or_else(no_item, |(_, item)| item))
    }),
    moving("unique", "case_sensitive attribute", |c| unique(with_keys(c)?)),
    moving("groupby", "attribute default case_sensitive", group),
    moving("sum", "attribute start", |c| {
        let start = c.given("start").cloned().unwrap_or_else(|| 0.into());
        c.items()?.iter().try_fold(start, |sum, item| {
            check_item_count(sum.len().unwrap_or_default())?;
            operate(&sum, "+", &selected(c, item)?)
        })
    }),
    reading("union intersect difference symmetric_difference", "other", combine_sets),
    moving("flatten", "levels skip_nulls", |c| {
        walk(c.value, &mut |_| Ok(()))?;
        flatten(
            c.value,
            c.integer_or("levels", i128::MAX)?,
            c.flag_or("skip_nulls", true),
        )
        .map(list)
    }),
    moving("batch", "linecount fill_with", |c| {
        let size = positive(c, "linecount")?;
        try_list(c.items()?.chunks(size).map(|chunk| Ok(filled(c, chunk, size))))
    }),
    moving("slice", "slices fill_with", |c| {
        let (items, count) = (c.items()?, positive(c, "slices")?);
        let start = |index: usize| index * (items.len() / count) + index.min(items.len() % count);
        try_list((0..count).map(|index| {
            Ok(filled(
                c,
                &items[start(index)..start(index + 1)],
                items.len() / count + 1,
            ))
        }))
    }),
    moving("zip zip_longest", "* fillvalue", |c| {
        let lists = all_lists(c)?;
        let lengths = lists.iter().map(Vec::len);
        let length = if c.name == "zip" { lengths.min() } else { lengths.max() };
        let cell = |items: &Vec<Value>, index: usize| Value::from(items.get(index).or(c.given("fillvalue")).cloned());
        Ok(list(
            (0..length.unwrap_or_default()).map(|index| tuple(lists.iter().map(|items| cell(items, index)))),
        ))
    }),
    moving("product", "*", |c| {
        let mut rows = vec![Vec::new()];
        for items in all_lists(c)? {
            check_item_count(rows.len().saturating_mul(items.len()))?;
            rows = rows
                .iter()
                .flat_map(|row| items.iter().map(|item| [&row[..], std::slice::from_ref(item)].concat()))
                .collect();
        }
        Ok(list(rows.into_iter().map(tuple)))
    }),
];

fn no_item() -> Value {
    missing("the list is empty".to_owned())
}

fn positive(c: &Call<'_>, name: &str) -> Result<usize> {
    let size = c.size_or(name, 0)?;
    check_item_count(size)?;
    Some(size)
        .filter(|size| *size > 0)
        .ok_or_else(|| invalid(format!("`{name}` must be positive")))
}

fn filled(c: &Call<'_>, items: &[Value], size: usize) -> Value {
    list(
        items
            .iter()
            .chain(c.optional("fill_with").into_iter().cycle())
            .take(size)
            .cloned(),
    )
}

fn all_lists(c: &Call<'_>) -> Result<Vec<Vec<Value>>> {
    [c.value].into_iter().chain(&c.rest.positional).map(items).collect()
}

/// Follows a path such as `a.0.b`.
pub(super) fn follow(value: &Value, path: &Value) -> Result<Value> {
    let Some(path) = path.as_str() else {
        return item(value, path);
    };
    let key = |part: &str| part.parse::<u32>().map_or_else(|_| part.into(), Value::from);
    path.split('.')
        .try_fold(value.clone(), |value, part| item(&value, &key(part)))
}

/// Returns the part of an item that the argument `attribute` selects, or the whole item.
fn selected(c: &Call<'_>, item: &Value) -> Result<Value> {
    let part = c
        .optional("attribute")
        .map_or_else(|| Ok(item.clone()), |path| follow(item, path))?;
    Ok(c.optional("default")
        .filter(|_| is_missing(&part))
        .cloned()
        .unwrap_or(part))
}

/// Pairs each item with the key by which it is compared.
fn with_keys(c: &Call<'_>) -> Result<Vec<(Value, Value)>> {
    let fold = |key: Value| {
        check_readable(&key, &format_args!("filter `{}`", c.name))?;
        Ok(key
            .as_str()
            .filter(|_| !c.is_set("case_sensitive"))
            .map_or_else(|| key.clone(), |text| text.to_lowercase().into()))
    };
    let key = |item: &Value| match c
        .optional("attribute")
        .and_then(Value::as_str)
        .filter(|paths| paths.contains(','))
    {
        Some(paths) => try_list(paths.split(',').map(|path| fold(follow(item, &path.into())?))),
        None => fold(selected(c, item)?),
    };
    c.items()?.into_iter().map(|item| Ok((key(&item)?, item))).collect()
}

/// A set that also holds lists and maps.
#[derive(Default)]
struct Set {
    hashed: HashSet<Value>,
    others: Vec<Value>,
}

impl Set {
    fn contains(&self, value: &Value) -> Result<bool> {
        match check_key(value) {
            Ok(()) => Ok(self.hashed.contains(value)),
            Err(_) => {
                crate::values::check_defined(value).and_then(|()| Ok(position_of(value, &self.others)?.is_some()))
            }
        }
    }

    /// Adds a value, and returns whether it is new.
    fn insert(&mut self, value: &Value) -> Result<bool> {
        let is_new = !self.contains(value)?;
        if check_key(value).is_ok() {
            self.hashed.insert(value.clone());
        } else if is_new {
            self.others.push(value.clone());
        }
        Ok(is_new)
    }
}

fn unique(keyed: Vec<(Value, Value)>) -> Result<Value> {
    let mut seen = Set::default();
    try_list(
        keyed
            .into_iter()
            .filter_map(|(key, item)| seen.insert(&key).map(|is_new| is_new.then_some(item)).transpose()),
    )
}

/// Returns the result in the order of the operands. Ansible's order changes from run to run.
fn combine_sets(c: &Call<'_>) -> Result<Value> {
    let operands = [c.items()?, items(c.required("other")?)?];
    let mut sets = [Set::default(), Set::default()];
    for (set, items) in sets.iter_mut().zip(&operands) {
        items.iter().try_for_each(|item| set.insert(item).map(drop))?;
    }
    let mut kept = Vec::new();
    for item in operands.concat() {
        let is_kept = match (c.name, sets[0].contains(&item)?, sets[1].contains(&item)?) {
            ("intersect", one, two) => one && two,
            ("difference", _, two) => !two,
            ("symmetric_difference", one, two) => one != two,
            _ => true,
        };
        kept.extend(is_kept.then(|| (item.clone(), item)));
    }
    unique(kept)
}

fn group(c: &Call<'_>) -> Result<Value> {
    let mut groups: Vec<(Value, Vec<Value>)> = Vec::new();
    for (key, item) in sort_by_key(with_keys(c)?, false)? {
        match groups.last_mut() {
            Some((last, members)) if are_equal(last, &key)? => members.push(item),
            _ => groups.push((key, vec![item])),
        }
    }
    try_list(
        groups
            .into_iter()
            .map(|(_, members)| Ok(Value::from_object(Group([selected(c, &members[0])?, list(members)])))),
    )
}

/// A result of `groupby`: a pair whose items also have the names `grouper` and `list`.
#[derive(Debug)]
struct Group([Value; 2]);

impl minijinja::value::Object for Group {
    fn repr(self: &std::sync::Arc<Self>) -> minijinja::value::ObjectRepr {
        minijinja::value::ObjectRepr::Seq
    }

    fn get_value(self: &std::sync::Arc<Self>, key: &Value) -> Option<Value> {
        let index = key
            .as_usize()
            .or_else(|| ["grouper", "list"].iter().position(|name| key.as_str() == Some(name)));
        self.0.get(index?).cloned()
    }

    fn enumerate(self: &std::sync::Arc<Self>) -> minijinja::value::Enumerator {
        minijinja::value::Enumerator::Seq(2)
    }
}

/// Returns the items of the value. Jinja treats `None` as an empty list in `map` and `select`.
fn items_or_nothing(c: &Call<'_>) -> Result<Vec<Value>> {
    if c.value.is_true() { c.items() } else { Ok(Vec::new()) }
}

fn map(c: &Call<'_>) -> Result<Value> {
    let Some((name, rest)) = c.rest.positional.split_first() else {
        c.required("attribute")?;
        return try_list(items_or_nothing(c)?.iter().map(|item| selected(c, item)));
    };
    let mut arguments = Arguments {
        positional: rest.to_vec(),
        named: c.rest.named.clone(),
    };
    for name in ["attribute", "default"] {
        arguments
            .named
            .extend(c.given(name).map(|value| (name.to_owned(), value.clone())));
    }
    try_list(
        items_or_nothing(c)?
            .iter()
            .map(|item| c.runtime.filter(as_text(name)?, item, arguments.clone())),
    )
}

fn select(c: &Call<'_>) -> Result<Value> {
    let split = c
        .rest
        .positional
        .split_at_checked(usize::from(c.name.ends_with("attr")));
    let (path, test) = split.ok_or_else(|| invalid("missing name of the attribute"))?;
    let mut kept = Vec::new();
    for item in items_or_nothing(c)? {
        let mut result = path
            .first()
            .map_or_else(|| Ok(item.clone()), |path| follow(&item, path))?;
        if let Some((name, rest)) = test.split_first() {
            let arguments = Arguments {
                positional: rest.to_vec(),
                named: c.rest.named.clone(),
            };
            result = c.runtime.test(as_text(name)?, &result, arguments)?;
        }
        if is_missing(&result) {
            return Ok(result);
        }
        kept.extend((is_true(&result)? == c.name.starts_with("select")).then_some(item));
    }
    Ok(list(kept))
}

pub(super) fn flatten(value: &Value, levels: i128, skips_nulls: bool) -> Result<Vec<Value>> {
    let mut flat = Vec::new();
    for item in items(value)? {
        if is_list(&item) && levels > 0 {
            flat.extend(flatten(&item, levels - 1, skips_nulls)?);
        } else if !(skips_nulls && (item.is_none() || matches!(item.as_str(), Some("None" | "null")))) {
            flat.push(item);
        }
    }
    Ok(flat)
}
