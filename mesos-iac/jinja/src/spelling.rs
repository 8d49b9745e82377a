//! Python's spelling of values: `str`, `repr` and `json.dumps`.

use crate::arguments::Arguments;
use crate::error::{Result, check_text_size, invalid};
use crate::operators::sort_by_key;
use crate::secrets::{Knowledge, derive_as};
use crate::values::{as_float, check_public, entries, is_blank, is_list, is_map, is_omitted, items, walk, wrong_type};
use minijinja::Value;
use minijinja::value::ValueKind;
use std::fmt::Write as _;

/// Returns `str(value)`.
pub(crate) fn text(value: &Value) -> Result<String> {
    match value.as_str() {
        Some(text) => Ok(text.to_owned()),
        None if is_blank(value) => Ok(String::new()),
        None => repr(value),
    }
}

/// Returns `repr(value)`.
pub(crate) fn repr(value: &Value) -> Result<String> {
    crate::values::check_readable(value, &"the spelling of a list or map")?;
    write_repr(value, true)
}

/// Returns the text that `{{ value }}` prints. Ansible prints nothing for `None`, and prints tuples as lists.
pub(crate) fn printed(value: &Value) -> Result<String> {
    match value.kind() {
        ValueKind::None => Ok(String::new()),
        ValueKind::Seq | ValueKind::Map => {
            crate::values::check_readable(value, &"the spelling of a list or map")?;
            write_repr(value, false)
        }
        _ => text(value),
    }
}

fn write_repr(value: &Value, keeps_tuples: bool) -> Result<String> {
    let join = |parts: Result<Vec<String>>| parts.map(|parts| parts.join(", "));
    Ok(match value.kind() {
        ValueKind::None => "None".to_owned(),
        ValueKind::Bool => if value.is_true() { "True" } else { "False" }.to_owned(),
        ValueKind::Number if value.is_integer() => value.to_string(),
        ValueKind::Number => float(as_float(value)?),
        ValueKind::String => string_repr(value.as_str().unwrap_or_default()),
        ValueKind::Seq | ValueKind::Iterable => {
            let items = items(value)?;
            let kept = items.iter().filter(|item| !is_omitted(item));
            let inside = join(kept.map(|item| write_repr(item, keeps_tuples)).collect())?;
            match value.is_tuple() && keeps_tuples {
                true => format!("({inside}{})", if items.len() == 1 { "," } else { "" }),
                false => format!("[{inside}]"),
            }
        }
        ValueKind::Map => {
            let kept = entries(value)?.into_iter().filter(|(_, item)| !is_omitted(item));
            let write = |(key, item)| {
                Ok(format!(
                    "{}: {}",
                    write_repr(&key, true)?,
                    write_repr(&item, keeps_tuples)?
                ))
            };
            format!("{{{}}}", join(kept.map(write).collect())?)
        }
        _ => return Err(wrong_type(value, "a value that can be printed")),
    })
}

pub(crate) fn float(number: f64) -> String {
    let shortest = format!("{number:e}");
    match shortest
        .split_once('e')
        .and_then(|(digits, exponent)| Some((digits, exponent.parse::<i32>().ok()?)))
    {
        Some((_, -4..16)) if number.fract() == 0.0 => format!("{number}.0"),
        Some((_, -4..16)) => number.to_string(),
        Some((digits, exponent)) => format!("{digits}e{exponent:+03}"),
        None => shortest.to_lowercase(),
    }
}

fn string_repr(text: &str) -> String {
    let quote = if text.contains('\'') && !text.contains('"') {
        '"'
    } else {
        '\''
    };
    let mut spelled = String::from(quote);
    for c in text.chars() {
        let is_hidden = c.is_control() || c.is_whitespace() && c != ' ' || "\u{ad}\u{200b}\u{feff}".contains(c);
        match c {
            '\\' | '\n' | '\r' | '\t' => spelled.extend(c.escape_default()),
            _ if c == quote => spelled.extend(['\\', c]),
            ..='\u{ff}' if is_hidden => _ = write!(spelled, "\\x{:02x}", u32::from(c)),
            _ if is_hidden => _ = write!(spelled, "\\u{:04x}", u32::from(c)),
            _ => spelled.push(c),
        }
    }
    spelled.push(quote);
    spelled
}

#[derive(PartialEq)]
pub(crate) enum KeyOrder {
    Given,
    ByValue,
    /// Ansible's filters convert the keys to text first, so `10` precedes `9`.
    BySpelling,
}

/// The options of `json.dumps`.
pub(crate) struct JsonStyle {
    pub(crate) indent: Option<String>,
    /// The texts after an item and after a key.
    pub(crate) separators: [String; 2],
    pub(crate) order: KeyOrder,
    pub(crate) is_ascii: bool,
}

impl JsonStyle {
    pub(crate) fn dump(&self, value: &Value) -> Result<String> {
        walk(value, &mut |_| Ok(()))?;
        let mut json = String::new();
        self.write(value, 0, &mut json).map(|()| json)
    }

    fn write(&self, value: &Value, depth: usize, json: &mut String) -> Result<()> {
        let (brackets, mut parts): (_, Vec<_>) = match value.kind() {
            _ if is_map(value) => (['{', '}'], entries(value)?),
            _ if is_list(value) => (
                ['[', ']'],
                items(value)?.into_iter().map(|item| (Value::UNDEFINED, item)).collect(),
            ),
            ValueKind::String if value.as_str().is_some_and(|text| text.contains(crate::MARK)) => {
                return self.quote_secret(value).map(|secret| json.push_str(&secret));
            }
            ValueKind::String => {
                json.push_str(&self.quote(value.as_str().unwrap_or_default()));
                return Ok(());
            }
            _ => return json_scalar(value).map(|scalar| json.push_str(&scalar)),
        };
        parts.retain(|(_, item)| !is_omitted(item));
        if self.order != KeyOrder::Given && is_map(value) {
            for (key, _) in &mut parts {
                if self.order == KeyOrder::BySpelling && key.as_str().is_none() {
                    *key = json_scalar(key)?.into();
                }
            }
            parts = sort_by_key(parts, false)?;
        }
        let break_line = |json: &mut String, depth| {
            if let Some(indent) = &self.indent {
                json.push('\n');
                json.extend(std::iter::repeat_n(indent.as_str(), depth));
            }
            check_text_size(json.len())
        };
        json.push(brackets[0]);
        for (index, (key, item)) in parts.iter().enumerate() {
            json.push_str(if index == 0 { "" } else { &self.separators[0] });
            break_line(json, depth + 1)?;
            if is_map(value) {
                let key = key
                    .as_str()
                    .map_or_else(|| json_scalar(key), |key| Ok(key.to_owned()))?;
                json.extend([&*self.quote(&key), &self.separators[1]]);
            }
            self.write(item, depth + 1, json)?;
        }
        if !parts.is_empty() {
            break_line(json, depth)?;
        }
        json.push(brackets[1]);
        Ok(())
    }

    /// Encodes only the secret later, so that plans show the rest of the document.
    fn quote_secret(&self, secret: &Value) -> Result<String> {
        let arguments = Arguments {
            named: Vec::from_iter((!self.is_ascii).then(|| ("ensure_ascii".to_owned(), false.into()))),
            ..Arguments::default()
        };
        match derive_as(Knowledge::FilledText, "to_json", secret, &arguments)? {
            Some(derived) => Ok(derived.to_string()),
            None => check_public(secret, &"filter `to_json`").map(|()| String::new()),
        }
    }

    fn quote(&self, text: &str) -> String {
        let mut quoted = String::new();
        for c in serde_json::Value::from(text).to_string().chars() {
            match self.is_ascii && c > '~' {
                true => c
                    .encode_utf16(&mut [0; 2])
                    .iter()
                    .for_each(|unit| _ = write!(quoted, "\\u{unit:04x}")),
                false => quoted.push(c),
            }
        }
        quoted
    }
}

fn json_scalar(value: &Value) -> Result<String> {
    match value.kind() {
        ValueKind::None => Ok("null".to_owned()),
        ValueKind::Bool => Ok(value.is_true().to_string()),
        ValueKind::Number => Ok(write_repr(value, true)?
            .replace("inf", "Infinity")
            .replace("nan", "NaN")),
        ValueKind::Seq => Err(invalid("a key in JSON cannot be a list")),
        _ => Err(wrong_type(value, "a value that JSON can hold")),
    }
}
