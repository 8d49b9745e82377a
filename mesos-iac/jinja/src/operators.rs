//! Python's operators.

use crate::error::{Result, check_item_count, check_text_size, invalid};
use crate::formatting::format_text;
use crate::values::{
    as_float, as_integer, as_text, check_defined, check_public, check_readable, entries, integer, is_list, is_map,
    is_missing, item, items, literal_list, tuple, type_name, wrong_type,
};
use crate::{large_integers, secrets, spelling};
use minijinja::Value;
use minijinja::formatting::FormatStyle;
use std::cmp::Ordering;

/// Returns whether two values are equal. Both have passed [`check_readable`].
pub(crate) fn are_equal(one: &Value, two: &Value) -> Result<bool> {
    check_defined(one).and_then(|()| check_defined(two))?;
    let pairs: Vec<_> = if is_list(one) && is_list(two) && one.is_tuple() == two.is_tuple() && one.len() == two.len() {
        items(one)?.into_iter().zip(items(two)?).collect()
    } else if is_map(one) && is_map(two) && one.len() == two.len() {
        entries(one)?
            .into_iter()
            .map(|(key, value)| Ok((value, item(two, &key)?)))
            .collect::<Result<_>>()?
    } else {
        let is_scalar = |value: &Value| !is_list(value) && !is_map(value);
        return Ok(is_scalar(one) && is_scalar(two) && one == two);
    };
    for (one, two) in pairs {
        if is_missing(&two) || !are_equal(&one, &two)? {
            return Ok(false);
        }
    }
    Ok(true)
}

pub(crate) fn position_of(wanted: &Value, items: &[Value]) -> Result<Option<usize>> {
    for (index, item) in items.iter().enumerate() {
        if are_equal(item, wanted)? {
            return Ok(Some(index));
        }
    }
    Ok(None)
}

pub(crate) fn order(one: &Value, two: &Value) -> Result<Ordering> {
    if let (Some(one), Some(two)) = (one.as_str(), two.as_str()) {
        return Ok(one.cmp(two));
    }
    if is_list(one) && is_list(two) {
        for (one, two) in items(one)?.iter().zip(&items(two)?) {
            if !are_equal(one, two)? {
                return order(one, two);
            }
        }
        return Ok(one.len().cmp(&two.len()));
    }
    if let (Ok(one), Ok(two)) = (as_integer(one), as_integer(two)) {
        return Ok(one.cmp(&two));
    }
    match (as_float(one), as_float(two)) {
        (Ok(one), Ok(two)) => Ok(one.partial_cmp(&two).unwrap_or_else(|| one.total_cmp(&two))),
        _ => Err(mismatch("<", one, two)),
    }
}

/// Sorts pairs by their first value. Pairs with equal keys keep their order.
pub(crate) fn sort_by_key<T>(mut pairs: Vec<(Value, T)>, is_reversed: bool) -> Result<Vec<(Value, T)>> {
    // The standard library may panic if a comparison fails in the middle of a sort, so this is a merge sort.
    if pairs.len() < 2 {
        return Ok(pairs);
    }
    let mut right = sort_by_key(pairs.split_off(pairs.len() / 2), is_reversed)?
        .into_iter()
        .peekable();
    let earlier = if is_reversed { Ordering::Greater } else { Ordering::Less };
    let mut sorted = Vec::new();
    for left in sort_by_key(pairs, is_reversed)? {
        while let Some((key, _)) = right.peek()
            && order(key, &left.0)? == earlier
        {
            sorted.extend(right.next());
        }
        sorted.push(left);
    }
    sorted.extend(right);
    Ok(sorted)
}

fn mismatch(operator: &str, one: &Value, two: &Value) -> minijinja::Error {
    check_defined(one)
        .and_then(|()| check_defined(two))
        .err()
        .unwrap_or_else(|| {
            invalid(format!(
                "cannot apply `{operator}` to `{}` and `{}`",
                type_name(one),
                type_name(two)
            ))
        })
}

pub(crate) fn compare(one: &Value, operator: &str, two: &Value) -> Result<bool> {
    if let Some(answer) = secrets::compare_with_nothing(one, operator, two) {
        return Ok(answer);
    }
    check_readable(one, &format_args!("`{operator}`"))?;
    check_defined(one)?;
    if operator.ends_with("in") && is_map(two) {
        return Ok(is_missing(&item(two, one)?) != (operator == "in"));
    }
    check_readable(two, &format_args!("`{operator}`"))?;
    Ok(match operator {
        "==" => are_equal(one, two)?,
        "!=" => !are_equal(one, two)?,
        "<" => order(one, two)?.is_lt(),
        "<=" => order(one, two)?.is_le(),
        ">" => order(one, two)?.is_gt(),
        ">=" => order(one, two)?.is_ge(),
        _ => match two.as_str() {
            Some(text) => text.contains(as_text(one)?) == (operator == "in"),
            None => position_of(one, &items(two)?)?.is_some() == (operator == "in"),
        },
    })
}

pub(crate) fn operate(one: &Value, operator: &str, two: &Value) -> Result<Value> {
    let is_sequence = |value: &Value| value.as_str().is_some() || is_list(value);
    if operator != "~" {
        for operand in [one, two] {
            secrets::check_known_type(operand, &format_args!("`{operator}`"))?;
        }
    }
    match operator {
        "~" => Ok(secrets::joined(spelling::text(one)? + &spelling::text(two)?)),
        "+" if is_sequence(one) && type_name(one) == type_name(two) => match (one.as_str(), two.as_str()) {
            (Some(one), Some(two)) => Ok([one, two].concat().into()),
            _ => Ok(sequence_like(one, [items(one)?, items(two)?].concat())),
        },
        "*" if is_sequence(one) => repeat(one, as_integer(two)?),
        "*" if is_sequence(two) => repeat(two, as_integer(one)?),
        "%" if one.as_str().is_some() => {
            let arguments = if two.is_tuple() { items(two)? } else { vec![two.clone()] };
            format_text(FormatStyle::Printf, one, &arguments)
        }
        _ => {
            [one, two]
                .into_iter()
                .try_for_each(|value| check_public(value, &format_args!("`{operator}`")))?;
            calculate(one, operator, two)
        }
    }
}

fn sequence_like(model: &Value, items: Vec<Value>) -> Value {
    if model.is_tuple() {
        tuple(items)
    } else {
        literal_list(items)
    }
}

fn repeat(sequence: &Value, times: i128) -> Result<Value> {
    let times = usize::try_from(times.max(0)).unwrap_or(usize::MAX);
    if let Some(text) = sequence.as_str() {
        return check_text_size(text.len().saturating_mul(times)).map(|()| text.repeat(times).into());
    }
    let items = items(sequence)?;
    let count = items.len().saturating_mul(times);
    check_item_count(count)?;
    Ok(sequence_like(sequence, items.into_iter().cycle().take(count).collect()))
}

fn calculate(one: &Value, operator: &str, two: &Value) -> Result<Value> {
    if operator == "%"
        && let Some(rest) = as_integer(two)
            .ok()
            .and_then(|divisor| large_integers::remainder(one, divisor))
    {
        return Ok(integer(rest));
    }
    let (Ok(x), Ok(y)) = (as_float(one), as_float(two)) else {
        return Err(mismatch(operator, one, two));
    };
    if y == 0.0 && ["/", "//", "%"].contains(&operator) {
        return Err(invalid("division by zero"));
    }
    if let (Ok(x), Ok(y)) = (as_integer(one), as_integer(two))
        && operator != "/"
        && (operator != "**" || y >= 0)
    {
        // Python rounds a quotient down, so a remainder has the sign of the divisor.
        let remainder = || x.checked_rem(y)?.checked_add(y)?.checked_rem(y);
        let result = match operator {
            "+" => x.checked_add(y),
            "-" => x.checked_sub(y),
            "*" => x.checked_mul(y),
            "%" => remainder(),
            "//" => remainder().and_then(|remainder| x.checked_sub(remainder)?.checked_div(y)),
            _ => u32::try_from(y).ok().and_then(|y| x.checked_pow(y)),
        };
        return result
            .map(integer)
            .ok_or_else(|| invalid(format!("the result of `{operator}` exceeds 128 bits")));
    }
    Ok(Value::from(match operator {
        "+" => x + y,
        "-" => x - y,
        "*" => x * y,
        "/" => x / y,
        "%" if x % y != 0.0 && (x < 0.0) != (y < 0.0) => x % y + y,
        "%" => x % y,
        "//" => ((x - as_float(&calculate(one, "%", two)?)?) / y).round(),
        _ => x.powf(y),
    }))
}

/// Returns `value[start:stop:step]`.
pub(crate) fn slice(value: &Value, bounds: &[Value]) -> Result<Value> {
    if is_missing(value) {
        return Ok(value.clone());
    }
    check_public(value, &"a slice")?;
    if is_map(value) {
        return Err(wrong_type(value, "a list or text"));
    }
    let mut items = items(value)?;
    let bound = |index: usize| {
        bounds
            .get(index)
            .filter(|bound| !bound.is_none())
            .map(as_integer)
            .transpose()
    };
    let step = bound(2)?.unwrap_or(1);
    if step == 0 {
        return Err(invalid("the step of a slice cannot be 0"));
    }
    let length = items.len() as i128;
    // With a negative step, the positions count in the reversed list.
    let position = |bound: i128| {
        let index = if bound < 0 { bound + length } else { bound };
        usize::try_from((if step < 0 { length - 1 - index } else { index }).clamp(0, length)).unwrap_or_default()
    };
    if step < 0 {
        items.reverse();
    }
    let (start, stop) = (bound(0)?.map_or(0, position), bound(1)?.map_or(items.len(), position));
    let selected = items
        .into_iter()
        .take(stop)
        .skip(start)
        .step_by(step.unsigned_abs().try_into().unwrap_or(usize::MAX));
    Ok(match value.as_str() {
        Some(_) => selected.map(|c| c.to_string()).collect::<String>().into(),
        None => sequence_like(value, selected.collect()),
    })
}
