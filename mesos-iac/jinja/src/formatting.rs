//! Python's `%` and `str.format`. minijinja formats each field, after its argument is converted as in Python.

use crate::error::{Result, check_text_size, invalid};
use crate::values::{
    as_float, as_integer, as_text, check_defined, check_public, check_readable, integer, is_list, is_map, item, none,
    type_name,
};
use crate::{compile_pattern, spelling};
use minijinja::Value;
use minijinja::formatting::{FormatStyle, format};

/// Formats a text. A secret is allowed only in a field that does not pad, cut or quote it.
pub(crate) fn format_text(style: FormatStyle, template: &Value, arguments: &[Value]) -> Result<Value> {
    check_public(template, &"`format`")?;
    let text = as_text(template)?;
    match style {
        FormatStyle::Printf => format_percent(text, arguments),
        FormatStyle::StrFormat => format_braces(text, arguments),
    }
}

fn format_percent(text: &str, arguments: &[Value]) -> Result<Value> {
    let mut unused = arguments.iter();
    let pattern = r"%(?:\(([^)]*)\))?([-+ #0]*[0-9]*)(\.[0-9]*)?(.?)";
    let result = replace_fields(text, pattern, &mut |[field, key, width, precision, kind]| {
        let value = match key {
            _ if field == "%%" => return Ok("%".to_owned()),
            "" => unused.next().ok_or_else(|| missing_argument(field))?.clone(),
            _ => item(arguments.first().unwrap_or(&none()), &key.into())?,
        };
        let (kind, value) = match kind {
            "s" if width.is_empty() && precision.is_empty() => return spelling::text(&value),
            "s" => ("s", spelling::text(&value)?.into()),
            "r" => ("s", spelling::repr(&value)?.into()),
            "d" | "i" | "o" | "x" | "X" if !precision.is_empty() => return Err(unsupported(field)),
            "d" | "i" if type_name(&value) == "float" => (
                "d",
                integer(as_float(&value)?.trunc().to_string().parse().map_err(invalid)?),
            ),
            _ => (kind, as_integer(&value).map_or(value, integer)),
        };
        let width = if kind == "s" {
            width.trim_start_matches('0')
        } else {
            width
        };
        format_field(FormatStyle::Printf, &format!("%{width}{precision}{kind}"), value)
    })?;
    match unused.next() {
        Some(value) if arguments.len() > 1 || !is_map(value) && !is_list(value) => {
            Err(invalid("the format has fewer fields than arguments"))
        }
        _ => Ok(result),
    }
}

fn format_braces(text: &str, arguments: &[Value]) -> Result<Value> {
    let named = arguments.last().filter(|last| last.is_kwargs());
    let positional = &arguments[..arguments.len() - usize::from(named.is_some())];
    let mut unused = positional.iter();
    let pattern = r"\{\{|\}\}|\{([^{}!:.\[]*)([^{}!:]*)(?:!([rs]))?(?::([^{}]*))?\}|[{}]";
    replace_fields(text, pattern, &mut |[field, name, path, conversion, spec]| {
        let argument = match (field, name.parse::<usize>()) {
            ("{{" | "}}", _) => return Ok(field[1..].to_owned()),
            ("{" | "}", _) => return Err(unsupported(text)),
            (_, Ok(index)) => positional.get(index).cloned(),
            _ if name.is_empty() => unused.next().cloned(),
            _ => named.map(|named| item(named, &name.into())).transpose()?,
        };
        let mut keys = path.split(['.', '[', ']']).filter(|key| !key.is_empty());
        let value = keys.try_fold(argument.ok_or_else(|| missing_argument(field))?, |value, key| {
            item(&value, &key.parse().map_or_else(|_| key.into(), integer))
        })?;
        let value = match conversion {
            "r" => spelling::repr(&value)?.into(),
            "s" => spelling::text(&value)?.into(),
            _ => value,
        };
        let mut spec = spec.to_owned();
        if spec.is_empty() {
            return spelling::text(&value);
        }
        // Without a type, minijinja would give a float only six digits.
        if type_name(&value) == "float" && !spec.ends_with(char::is_alphabetic) {
            let spelled = spelling::text(&value)?;
            let parts = spelled
                .split_once('.')
                .filter(|_| !spelled.contains('e') && !spec.contains(['.', '%']));
            spec = format!("{spec}.{}f", parts.ok_or_else(|| unsupported(field))?.1.len());
        }
        format_field(
            FormatStyle::StrFormat,
            &format!("{{:{spec}}}"),
            as_integer(&value).map_or(value, integer),
        )
    })
}

/// Replaces each match of a pattern. `replace` gets the match and its four groups.
fn replace_fields(text: &str, pattern: &str, replace: &mut dyn FnMut([&str; 5]) -> Result<String>) -> Result<Value> {
    let (regex, mut result, mut copied) = (compile_pattern(pattern).map_err(invalid)?, String::new(), 0);
    while let Some(groups) = regex.captures_from_pos(text, copied).map_err(invalid)? {
        let Some(field) = groups.get(0) else { break };
        result.push_str(&text[copied..field.start()]);
        result.push_str(&replace(std::array::from_fn(|index| {
            groups.get(index).map_or("", |group| group.as_str())
        }))?);
        check_text_size(result.len())?;
        copied = field.end();
    }
    Ok((result + &text[copied..]).into())
}

fn format_field(style: FormatStyle, field: &str, value: Value) -> Result<String> {
    check_defined(&value)?;
    check_readable(&value, &"`format`")?;
    let widths = field
        .split(|c: char| !c.is_ascii_digit())
        .filter_map(|word| word.parse().ok());
    check_text_size(widths.fold(0, usize::saturating_add))?;
    let Some(text) = value.as_str().filter(|text| !text.is_ascii()) else {
        return format(style, field, &[value]);
    };
    // minijinja pads by bytes, so it gets one byte for each character.
    let padded = format(style, field, &["\0".repeat(text.chars().count()).into()])?;
    let mut characters = text.chars();
    Ok(padded
        .chars()
        .filter_map(|c| if c == '\0' { characters.next() } else { Some(c) })
        .collect())
}

fn missing_argument(field: &str) -> minijinja::Error {
    invalid(format!("missing argument for `{field}`"))
}

fn unsupported(field: &str) -> minijinja::Error {
    invalid(format!(
        "unsupported format `{field}`: expected one such as `%03d` or `{{:.2f}}`"
    ))
}
