//! Infers the types of unquoted values. Like Ansible, uses Python's rules for INI files and the rules of YAML 1.1 for
//! YAML files.

use crate::import::Data;
use mesos_iac_jinja::yaml::{Scalar, has_only_digits_or_underscores, parse_magnitude, resolve_scalar, strip_sign};
use serde_json::{Number, Value as Json};

/// Wraps a string as `Data::Template` if it contains Jinja syntax, and as `Data::Text` otherwise.
pub(super) fn text_or_template(text: &str) -> Data {
    match ["{{", "{%", "{#"].iter().any(|marker| text.contains(marker)) {
        true => Data::Template(text.to_owned()),
        false => Data::Text(text.to_owned()),
    }
}

/// Converts a map key to a string, because JSON allows only strings as keys. Returns `None` for lists and maps, which
/// cannot be keys.
pub(super) fn key_to_string(key: &Data) -> Option<String> {
    match key.to_json() {
        Json::String(text) => Some(text),
        Json::Array(_) | Json::Object(_) => None,
        other => Some(other.to_string()),
    }
}

/// Parses a Python constant or number.
pub(super) fn parse_python(word: &str) -> Option<Data> {
    match word {
        "None" => return Some(Data::Null),
        "True" | "False" => return Some(scalar(word, word == "True")),
        _ => {}
    }
    let body = strip_sign(word).trim_start_matches([' ', '\t']).to_ascii_lowercase();
    // Python allows single underscores between digits.
    let is_number = |text: &str, radix| {
        text.split('_')
            .all(|part| !part.is_empty() && has_only_digits_or_underscores(part, radix))
    };
    for (prefix, radix) in [("0x", 16), ("0o", 8), ("0b", 2)] {
        if let Some(digits) = body.strip_prefix(prefix) {
            return is_number(digits.strip_prefix('_').unwrap_or(digits), radix)
                .then(|| signed_integer(word, parse_magnitude(digits, radix)));
        }
    }
    if is_number(&body, 10) {
        let value = parse_magnitude(&body, 10);
        return (!body.starts_with('0') || value == Some(0)).then(|| signed_integer(word, value));
    }
    let is_float = strip_sign(&body) == body
        && body
            .split(['.', 'e', '+', '-'])
            .all(|part| part.is_empty() || is_number(part, 10));
    body.replace('_', "")
        .parse()
        .ok()
        .filter(|_| is_float)
        .map(|value| signed_float(word, value))
}

/// Infers the type of an unquoted YAML 1.1 scalar and parses it. Returns `None` if the scalar is plain text.
pub(super) fn parse_yaml(word: &str) -> Option<Data> {
    Some(match resolve_scalar(word)? {
        Scalar::Null => Data::Null,
        Scalar::Bool(truth) => scalar(word, truth),
        Scalar::Integer(number) => {
            signed_integer(word, number.and_then(|number| number.unsigned_abs().try_into().ok()))
        }
        Scalar::Float(number) => signed_float(word, number.abs()),
        Scalar::Timestamp => special_value(word, "a timestamp"),
    })
}

/// Parses `true`, `false`, `null` or a number from a JSON document that has already been validated.
pub(super) fn parse_json(word: &str) -> Data {
    match word {
        "true" | "false" => scalar(word, word == "true"),
        _ => parse_python(word).unwrap_or(Data::Null),
    }
}

/// Creates an integer value from `magnitude` and the sign of `word`. `magnitude` is `None` if the number does not fit
/// in 64 bits.
fn signed_integer(word: &str, magnitude: Option<u64>) -> Data {
    let sign = if word.starts_with('-') { -1 } else { 1 };
    match magnitude.and_then(|magnitude| Number::from_i128(sign * i128::from(magnitude))) {
        Some(number) => scalar(word, number),
        None => special_value(word, "an integer of more than 64 bits"),
    }
}

/// Creates a floating-point number with the sign of `word`.
pub(super) fn signed_float(word: &str, magnitude: f64) -> Data {
    match Number::from_f64(if word.starts_with('-') { -magnitude } else { magnitude }) {
        Some(number) => scalar(word, number),
        None => special_value(word, "a number that is not finite"),
    }
}

fn scalar(word: &str, value: impl Into<Json>) -> Data {
    Data::Scalar {
        text: word.to_owned(),
        value: value.into(),
    }
}

pub(super) fn special_value(word: &str, kind: &'static str) -> Data {
    Data::Special {
        text: word.to_owned(),
        kind,
    }
}
