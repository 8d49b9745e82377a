//! Python's lists and dictionaries, and Ansible's undefined value.

use crate::error::{Result, Stop, check_item_count, check_text_size, invalid};
use crate::node::force;
use crate::scope::LazyMap;
use crate::{MARK, spelling};
use indexmap::IndexMap;
use minijinja::value::{Enumerator, Object, ObjectRepr, Tuple, ValueKind};
use minijinja::{Error, ErrorKind, Value};
use std::fmt;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// Maximum nesting of a value. A list that contains itself exceeds it.
pub(crate) const MAX_DEPTH: usize = 100;

#[derive(Debug)]
pub(crate) struct List {
    pub(crate) items: Mutex<Vec<Value>>,
    /// Set if the template has written the list itself; see [`pass`].
    is_literal: bool,
}

#[derive(Debug)]
pub(crate) struct Dict {
    pub(crate) entries: Mutex<IndexMap<Value, Value>>,
    /// Set if the template has written the map itself; see [`pass`].
    is_literal: bool,
}

/// An undefined value. Attributes, filters and methods pass it on, so that `default` can replace it at the end.
#[derive(Debug)]
pub(crate) enum Missing {
    /// A variable or key, with its description.
    Named(String),
    /// The result of an inline `if` without `else`, which prints as nothing.
    Blank,
}

/// The value of `omit`, which removes its entry from a list or map.
#[derive(Debug)]
pub(crate) struct Omit;

impl Object for List {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Seq
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        lock(&self.items).get(key.as_usize()?).cloned()
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Seq(lock(&self.items).len())
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&spelling::text(&Value::from_dyn_object(Arc::clone(self))).unwrap_or_default())
    }
}

impl Object for Dict {
    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        lock(&self.entries).get(key).cloned()
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Values(lock(&self.entries).keys().cloned().collect())
    }

    fn enumerator_len(self: &Arc<Self>) -> Option<usize> {
        Some(lock(&self.entries).len())
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&spelling::text(&Value::from_dyn_object(Arc::clone(self))).unwrap_or_default())
    }
}

impl Object for Missing {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }

    fn is_true(self: &Arc<Self>) -> bool {
        false
    }
}

impl Object for Omit {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }
}

pub(crate) fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

pub(crate) fn list(items: impl IntoIterator<Item: Into<Value>>) -> Value {
    Value::from_object(List {
        items: Mutex::new(items.into_iter().map(Into::into).collect()),
        is_literal: false,
    })
}

pub(crate) fn literal_list(items: Vec<Value>) -> Value {
    Value::from_object(List {
        items: Mutex::new(items),
        is_literal: true,
    })
}

pub(crate) fn literal_dict(entries: IndexMap<Value, Value>) -> Value {
    Value::from_object(Dict {
        entries: Mutex::new(entries),
        is_literal: true,
    })
}

pub(crate) fn is_literal(value: &Value) -> bool {
    value.downcast_object_ref::<List>().is_some_and(|list| list.is_literal)
        || value.downcast_object_ref::<Dict>().is_some_and(|dict| dict.is_literal)
}

/// Returns a value as it enters or leaves a call. Ansible then copies the lists and maps that the template has written
/// itself, but not those of variables or earlier calls.
pub(crate) fn pass(value: &Value) -> Result<Value> {
    pass_within(value, 0, &mut 0)
}

fn pass_within(value: &Value, depth: usize, count: &mut usize) -> Result<Value> {
    if !is_literal(value) && !value.is_tuple() {
        return Ok(value.clone());
    }
    *count += value.len().unwrap_or_default();
    check_item_count(*count)?;
    if depth > MAX_DEPTH {
        return Err(Stop::too_many_levels().into());
    }
    let mut below = |item: Value| pass_within(&item, depth + 1, count);
    if let Some(map) = value.downcast_object_ref::<Dict>() {
        let entries = lock(&map.entries).clone().into_iter();
        let entries = entries.map(|(key, item)| Ok((key, below(item)?)));
        return entries.collect::<Result<Vec<_>>>().map(dict);
    }
    let items = value.try_iter()?.map(below).collect::<Result<Vec<_>>>()?;
    Ok(if value.is_tuple() { tuple(items) } else { list(items) })
}

pub(crate) fn try_list(items: impl IntoIterator<Item = Result<Value>>) -> Result<Value> {
    let (mut values, mut bytes) = (Vec::new(), 0);
    for item in items {
        let item = item?;
        bytes += item.as_str().map_or(0, str::len);
        check_text_size(bytes)?;
        values.push(item);
        check_item_count(values.len())?;
    }
    Ok(list(values))
}

pub(crate) fn tuple(items: impl IntoIterator<Item: Into<Value>>) -> Value {
    Tuple::new(items.into_iter().map(Into::into).collect()).into()
}

pub(crate) fn dict<K: Into<Value>, V: Into<Value>>(entries: impl IntoIterator<Item = (K, V)>) -> Value {
    let entries = entries.into_iter().map(|(key, value)| (key.into(), value.into()));
    Value::from_object(Dict {
        entries: Mutex::new(entries.collect()),
        is_literal: false,
    })
}

pub(crate) fn missing(description: String) -> Value {
    Value::from_object(Missing::Named(description))
}

pub(crate) fn none() -> Value {
    Value::from(())
}

pub(crate) fn is_missing(value: &Value) -> bool {
    value.is_undefined() || value.downcast_object_ref::<Missing>().is_some()
}

pub(crate) fn is_blank(value: &Value) -> bool {
    matches!(value.downcast_object_ref(), Some(Missing::Blank))
}

pub(crate) fn is_omitted(value: &Value) -> bool {
    value.downcast_object_ref::<Omit>().is_some()
}

pub(crate) fn is_list(value: &Value) -> bool {
    matches!(value.kind(), ValueKind::Seq | ValueKind::Iterable)
}

pub(crate) fn is_map(value: &Value) -> bool {
    value.kind() == ValueKind::Map
}

/// Returns the name of the value's type in Python.
pub(crate) fn type_name(value: &Value) -> &'static str {
    match value.kind() {
        ValueKind::None => "NoneType",
        ValueKind::Bool => "bool",
        ValueKind::Number if value.is_integer() => "int",
        ValueKind::Number => "float",
        ValueKind::String => "str",
        ValueKind::Seq if value.is_tuple() => "tuple",
        ValueKind::Seq | ValueKind::Iterable => "list",
        ValueKind::Map => "dict",
        _ if is_missing(value) => "UndefinedMarker",
        _ if crate::large_integers::is_large(value) => "int of more than 128 bits",
        _ => "object",
    }
}

pub(crate) fn wrong_type(value: &Value, expected: &str) -> Error {
    check_defined(value)
        .err()
        .unwrap_or_else(|| invalid(format!("expected {expected}, found `{}`", type_name(value))))
}

pub(crate) fn check_defined(value: &Value) -> Result<()> {
    match value.downcast_object_ref() {
        Some(Missing::Named(description)) => Err(Error::new(ErrorKind::UndefinedError, description.clone())),
        _ if value.is_undefined() => Err(ErrorKind::UndefinedError.into()),
        _ => Ok(()),
    }
}

/// Rejects a text that contains a secret.
pub(crate) fn check_public(value: &Value, operation: &dyn fmt::Display) -> Result<()> {
    match value.as_str().filter(|text| text.contains(MARK)) {
        Some(text) => Err(Stop::Secret {
            operation: operation.to_string(),
            text: text.to_owned(),
        }
        .into()),
        None => Ok(()),
    }
}

/// Checks that `operation` may read all of `value`: it has no secret, and its size and depth are limited.
pub(crate) fn check_readable(value: &Value, operation: &dyn fmt::Display) -> Result<()> {
    walk(value, &mut |part| check_public(part, operation))
}

/// Calls `visit` for a value and for all keys and items in it.
pub(crate) fn walk(value: &Value, visit: &mut dyn FnMut(&Value) -> Result<()>) -> Result<()> {
    let (mut open, mut count, mut bytes) = (vec![(value.clone(), 0)], 0, 0);
    while let Some((value, depth)) = open.pop() {
        visit(&value)?;
        if depth > MAX_DEPTH {
            return Err(Stop::too_many_levels().into());
        }
        bytes += value.as_str().map_or(0, str::len);
        check_text_size(bytes)?;
        let parts = match value.kind() {
            ValueKind::Map => entries(&value)?.into_iter().flat_map(<[Value; 2]>::from).collect(),
            ValueKind::Seq | ValueKind::Iterable => items(&value)?,
            _ => continue,
        };
        count += parts.len();
        check_item_count(count)?;
        open.extend(parts.into_iter().map(|part| (part, depth + 1)));
    }
    Ok(())
}

pub(crate) fn as_text(value: &Value) -> Result<&str> {
    value.as_str().ok_or_else(|| wrong_type(value, "text"))
}

/// Returns an integer. As in Python, `True` counts as 1.
pub(crate) fn as_integer(value: &Value) -> Result<i128> {
    match value.kind() {
        ValueKind::Bool => Ok(value.is_true().into()),
        _ if value.is_integer() => value.clone().try_into(),
        _ => Err(wrong_type(value, "an integer")),
    }
}

#[expect(clippy::cast_precision_loss, reason = "Python converts integers in the same way")]
pub(crate) fn as_float(value: &Value) -> Result<f64> {
    match as_integer(value) {
        Ok(integer) => Ok(integer as f64),
        Err(_) if value.is_number() => value.clone().try_into(),
        Err(_) => Err(wrong_type(value, "a number")),
    }
}

pub(crate) fn integer(number: i128) -> Value {
    i64::try_from(number).map_or_else(|_| number.into(), Value::from)
}

/// Returns the items of a loop over `value`: the items of a list, the keys of a map, or the characters of a text.
pub(crate) fn items(value: &Value) -> Result<Vec<Value>> {
    check_public(value, &"a loop")?;
    if let Some(map) = value.downcast_object_ref::<LazyMap>() {
        return map.keys();
    }
    match value.kind() {
        ValueKind::String | ValueKind::Seq | ValueKind::Iterable | ValueKind::Map => {
            check_item_count(value.len().unwrap_or_default())?;
            value.try_iter()?.map(force).collect()
        }
        _ if is_blank(value) => Ok(Vec::new()),
        _ => Err(wrong_type(value, "a list")),
    }
}

pub(crate) fn entries(value: &Value) -> Result<Vec<(Value, Value)>> {
    if !is_map(value) {
        return Err(wrong_type(value, "a map"));
    }
    items(value)?
        .into_iter()
        .map(|key| item(value, &key).map(|item| (key, item)))
        .collect()
}

/// Returns the entries of a map, or of a list of pairs.
pub(crate) fn pairs(value: &Value) -> Result<Vec<(Value, Value)>> {
    if is_map(value) {
        return entries(value);
    }
    let pair = |pair: &Value| match <[Value; 2]>::try_from(items(pair)?) {
        Ok([key, value]) => check_key(&key).map(|()| (key, value)),
        Err(_) => Err(invalid("expected pairs of a key and a value")),
    };
    items(value)?.iter().map(pair).collect()
}

/// Checks that a value can be a key. Like Python, this rejects the values that can change.
pub(crate) fn check_key(key: &Value) -> Result<()> {
    walk(key, &mut |part| {
        check_public(part, &"a lookup by key")?;
        match part.as_object().is_none() || part.is_tuple() {
            true => check_defined(part),
            false => Err(wrong_type(part, "text or a number as key")),
        }
    })
}

/// Returns `value[key]`, which is undefined if there is no such item.
pub(crate) fn item(value: &Value, key: &Value) -> Result<Value> {
    if let Some(undefined) = [value, key].into_iter().find(|value| is_missing(value)) {
        return Ok(undefined.clone());
    }
    check_public(key, &"a lookup by key")?;
    // A missing attribute reveals nothing about a text.
    if key.is_integer() {
        check_public(value, &"an index")?;
    }
    let found = match value.downcast_object_ref::<LazyMap>() {
        Some(map) => map.get(key)?,
        None if check_key(key).is_ok() => value.get_item(key).ok().filter(|item| !item.is_undefined()),
        None => None,
    };
    Ok(match found {
        Some(item) => force(item)?,
        None => missing(format!(
            "the `{}` has no item {}",
            type_name(value),
            spelling::repr(key)?
        )),
    })
}
