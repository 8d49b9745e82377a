//! Infers the types of unquoted values. Like Ansible, uses Python's rules for INI files and the rules of YAML 1.1 for
//! YAML files.

use crate::import::Data;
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
    match word {
        "" | "~" | "null" | "Null" | "NULL" => Some(Data::Null),
        "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => Some(scalar(word, true)),
        "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => Some(scalar(word, false)),
        ".nan" | ".NaN" | ".NAN" => Some(signed_float(word, f64::NAN)),
        _ if matches!(strip_sign(word), ".inf" | ".Inf" | ".INF") => Some(signed_float(word, f64::INFINITY)),
        _ if is_timestamp(word) => Some(special_value(word, "a timestamp")),
        _ if word.contains('.') => parse_yaml_float(word),
        _ => parse_yaml_integer(word),
    }
}

/// Parses `true`, `false`, `null` or a number from a JSON document that has already been validated.
pub(super) fn parse_json(word: &str) -> Data {
    match word {
        "true" | "false" => scalar(word, word == "true"),
        _ => parse_python(word).unwrap_or(Data::Null),
    }
}

fn parse_yaml_integer(word: &str) -> Option<Data> {
    let body = strip_sign(word);
    let (digits, radix) = match body.as_bytes() {
        [b'0', b'x', _, ..] => (&body[2..], 16),
        [b'0', b'b', _, ..] => (&body[2..], 2),
        [b'0', ..] => (body, 8),
        _ => return is_decimal_or_base_60(body).then(|| signed_integer(word, parse_base_60(body))),
    };
    has_only_digits_or_underscores(digits, radix).then(|| signed_integer(word, parse_magnitude(digits, radix)))
}

fn parse_yaml_float(word: &str) -> Option<Data> {
    let (whole, rest) = strip_sign(word).split_once('.')?;
    let (fraction, exponent) = rest.split_once(['e', 'E']).unwrap_or((rest, "+0"));
    let has_valid_start = is_decimal_or_base_60(whole) || word.starts_with('.') && starts_with_digit(fraction);
    if !has_valid_start
        || !has_only_digits_or_underscores(fraction, 10)
        || !exponent.starts_with(['+', '-'])
        || exponent.contains('_')
    {
        return None;
    }
    let decimal = match whole.contains(':') && fraction == rest {
        true => format!("{}.{fraction}", parse_base_60(whole)?),
        false => strip_sign(word).to_owned(),
    };
    Some(signed_float(word, decimal.replace('_', "").parse().ok()?))
}

/// Returns whether the text is a decimal or base-60 number, such as `12` or `12:30`.
fn is_decimal_or_base_60(text: &str) -> bool {
    let mut parts = text.split(':');
    starts_with_digit(text)
        && parts
            .next()
            .is_some_and(|first| has_only_digits_or_underscores(first, 10))
        && parts.all(|part| matches!(part.as_bytes(), [b'0'..=b'9'] | [b'0'..=b'5', b'0'..=b'9']))
}

fn parse_base_60(text: &str) -> Option<u64> {
    text.split(':').try_fold(0_u64, |sum, part| {
        sum.checked_mul(60)?.checked_add(parse_magnitude(part, 10)?)
    })
}

/// Returns whether `word` is a YAML timestamp with both date and time. A date alone, such as `2024-01-31`, does not
/// count: Ansible prints it exactly as written, so it can stay text.
fn is_timestamp(word: &str) -> bool {
    let has_three_numbers =
        |text: &str, separator| text.splitn(3, separator).filter(|part| starts_with_digit(part)).count() == 3;
    word.split_once(['T', 't', ' ', '\t']).is_some_and(|(date, time)| {
        date.find('-') == Some(4)
            && has_three_numbers(date, '-')
            && has_three_numbers(time.trim_start(), ':')
            && word.chars().all(|c| c.is_ascii_digit() || "-+:.TtZ \t".contains(c))
    })
}

fn strip_sign(word: &str) -> &str {
    word.strip_prefix(['+', '-']).unwrap_or(word)
}

fn starts_with_digit(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_digit())
}

fn has_only_digits_or_underscores(text: &str, radix: u32) -> bool {
    text.chars().all(|c| c == '_' || c.is_digit(radix))
}

fn parse_magnitude(digits: &str, radix: u32) -> Option<u64> {
    u64::from_str_radix(&digits.replace('_', ""), radix).ok()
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
