//! Resolves the types of plain scalars in YAML 1.1.

/// A plain scalar that is no text.
#[derive(Debug, Clone, Copy, PartialEq)]
pub enum Scalar {
    /// `null`, `~` or nothing.
    Null,
    /// A word such as `yes` or `off`.
    Bool(bool),
    /// An integer, which is `None` if it has more than 64 bits.
    Integer(Option<i128>),
    /// A number with a dot.
    Float(f64),
    /// A date with a time.
    Timestamp,
}

/// Returns the value of a scalar without quotes, or `None` if it is text.
pub fn resolve_scalar(word: &str) -> Option<Scalar> {
    match word {
        "" | "~" | "null" | "Null" | "NULL" => Some(Scalar::Null),
        "yes" | "Yes" | "YES" | "true" | "True" | "TRUE" | "on" | "On" | "ON" => Some(Scalar::Bool(true)),
        "no" | "No" | "NO" | "false" | "False" | "FALSE" | "off" | "Off" | "OFF" => Some(Scalar::Bool(false)),
        ".nan" | ".NaN" | ".NAN" => Some(Scalar::Float(f64::NAN)),
        _ if matches!(strip_sign(word), ".inf" | ".Inf" | ".INF") => Some(signed_float(word, f64::INFINITY)),
        _ if is_timestamp(word) => Some(Scalar::Timestamp),
        _ if word.contains('.') => parse_yaml_float(word),
        _ => parse_yaml_integer(word),
    }
}

fn parse_yaml_integer(word: &str) -> Option<Scalar> {
    let body = strip_sign(word);
    let (digits, radix) = match body.as_bytes() {
        [b'0', b'x', _, ..] => (&body[2..], 16),
        [b'0', b'b', _, ..] => (&body[2..], 2),
        [b'0', ..] => (body, 8),
        _ => return is_decimal_or_base_60(body).then(|| signed_integer(word, parse_base_60(body))),
    };
    has_only_digits_or_underscores(digits, radix).then(|| signed_integer(word, parse_magnitude(digits, radix)))
}

fn parse_yaml_float(word: &str) -> Option<Scalar> {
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

/// Returns whether a scalar without quotes is a date, such as `2024-01-31`.
pub fn is_date(word: &str) -> bool {
    let has_place = |(byte, form): (u8, u8)| {
        if form == b'-' {
            byte == form
        } else {
            byte.is_ascii_digit()
        }
    };
    word.len() == 10 && word.bytes().zip(*b"0000-00-00").all(has_place)
}

fn starts_with_digit(text: &str) -> bool {
    text.starts_with(|c: char| c.is_ascii_digit())
}

/// Removes a leading `+` or `-`.
pub fn strip_sign(word: &str) -> &str {
    word.strip_prefix(['+', '-']).unwrap_or(word)
}

/// Returns whether `text` consists of underscores and digits of the `radix`.
pub fn has_only_digits_or_underscores(text: &str, radix: u32) -> bool {
    text.chars().all(|c| c == '_' || c.is_digit(radix))
}

/// Parses digits with underscores. Returns `None` for more than 64 bits.
pub fn parse_magnitude(digits: &str, radix: u32) -> Option<u64> {
    u64::from_str_radix(&digits.replace('_', ""), radix).ok()
}

fn signed_integer(word: &str, magnitude: Option<u64>) -> Scalar {
    Scalar::Integer(magnitude.map(|magnitude| i128::from(magnitude) * if word.starts_with('-') { -1 } else { 1 }))
}

fn signed_float(word: &str, magnitude: f64) -> Scalar {
    Scalar::Float(if word.starts_with('-') { -magnitude } else { magnitude })
}
