//! Integers beyond 128 bits. Templates get them from hashes, and take a remainder: `name | hash | int(0, 16) % 60`.

use minijinja::Value;
use minijinja::value::{Object, ObjectRepr};
use std::sync::Arc;

#[derive(Debug)]
struct LargeInteger {
    is_negative: bool,
    digits: Vec<u32>,
    radix: u32,
}

impl Object for LargeInteger {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Plain
    }
}

/// Parses digits with an optional sign.
pub(crate) fn parse(text: &str, radix: u32) -> Option<Value> {
    if let Ok(number) = i128::from_str_radix(text, radix) {
        return Some(crate::values::integer(number));
    }
    let digits = text.strip_prefix(['+', '-']).unwrap_or(text);
    let digits: Vec<u32> = digits
        .chars()
        .map(|digit| digit.to_digit(radix))
        .collect::<Option<_>>()?;
    (!digits.is_empty()).then(|| {
        Value::from_object(LargeInteger {
            is_negative: text.starts_with('-'),
            digits,
            radix,
        })
    })
}

pub(crate) fn is_large(value: &Value) -> bool {
    value.downcast_object_ref::<LargeInteger>().is_some()
}

/// Returns `value % divisor` if `value` is large, and the divisor is positive and has at most 120 bits.
pub(crate) fn remainder(value: &Value, divisor: i128) -> Option<i128> {
    let large = value.downcast_object_ref::<LargeInteger>()?;
    let step = |rest: i128, digit: &u32| (rest * i128::from(large.radix) + i128::from(*digit)) % divisor;
    let rest = (1..1 << 120)
        .contains(&divisor)
        .then(|| large.digits.iter().fold(0, step))?;
    Some(if large.is_negative {
        (-rest).rem_euclid(divisor)
    } else {
        rest
    })
}
