use crate::arguments::{Call, Function, reading};
use crate::error::{Result, check_text_size, invalid};
use crate::values::{as_text, none, try_list, tuple};
use fancy_regex::{Captures, Regex};
use minijinja::Value;
use std::sync::Arc;

pub(super) const FILTERS: &[Function] = &[
    reading(
        "regex_replace",
        "pattern replacement ignorecase multiline count mandatory_count",
        replace,
    ),
    reading("regex_search", "regex * ignorecase multiline", |c| {
        let (regex, text) = (compile(c)?, c.spelled()?);
        let Some(groups) = regex.captures(text.as_str()).map_err(invalid)? else {
            return Ok(none());
        };
        if c.rest.positional.is_empty() {
            return Ok(groups.get(0).map(|whole| whole.as_str()).into());
        }
        try_list(c.rest.positional.iter().map(|reference| {
            let name = as_text(reference)?
                .strip_prefix('\\')
                .ok_or_else(|| invalid(r"expected a group such as `\\1`"))?;
            let name = name.strip_prefix("g<").map_or(name, |name| name.trim_end_matches('>'));
            find_group(&regex, &groups, name).map(Value::from)
        }))
    }),
    reading("regex_findall", "regex multiline ignorecase", |c| {
        let (regex, text) = (compile(c)?, c.spelled()?);
        try_list(find_all(&regex, &text).map(|groups| {
            let texts: Vec<_> = groups?
                .iter()
                .map(|group| group.map_or("", |group| group.as_str()))
                .collect();
            Ok(match texts[..] {
                [only] | [_, only] => only.into(),
                _ => tuple(texts[1..].iter().copied()),
            })
        }))
    }),
    reading("regex_escape", "re_type", |c| {
        let special = match c.text_or("re_type", "python")? {
            "python" => "()[]{}?*+-|^$\\.&~# \t\n\r\x0b\x0c",
            "posix_basic" => "[].^$*\\",
            other => {
                return Err(invalid(format!(
                    "unknown `re_type` {other:?}: expected `python` or `posix_basic`"
                )));
            }
        };
        let escape = |c| special.contains(c).then_some('\\').into_iter().chain([c]);
        Ok(c.spelled()?.chars().flat_map(escape).collect::<String>().into())
    }),
];

/// Returns the pattern of a call, with the flags that its other arguments set.
pub(crate) fn pattern_with_flags(c: &Call<'_>) -> Result<String> {
    let flag = |name, flag| if c.is_set(name) { flag } else { "" };
    Ok([
        flag("ignorecase", "(?i)"),
        flag("multiline", "(?m)"),
        c.text_or("pattern", c.text_or("regex", "")?)?,
    ]
    .concat())
}

fn compile(c: &Call<'_>) -> Result<Arc<Regex>> {
    crate::compile_pattern(&pattern_with_flags(c)?).map_err(invalid)
}

/// Returns all matches. Unlike Rust's iterator, Python also finds an empty match directly after another match.
fn find_all<'t>(regex: &'t Regex, text: &'t str) -> impl Iterator<Item = Result<Captures<'t, str>>> {
    let mut position = Some(0);
    std::iter::from_fn(move || {
        let groups = regex
            .captures_from_pos(text, position.take()?)
            .map_err(invalid)
            .transpose()?;
        if let Some(whole) = groups.as_ref().ok().and_then(|groups| groups.get(0)) {
            position = match whole.as_str() {
                "" => text[whole.end()..]
                    .chars()
                    .next()
                    .map(|next| whole.end() + next.len_utf8()),
                _ => Some(whole.end()),
            };
        }
        Some(groups)
    })
}

fn find_group<'t>(regex: &Regex, groups: &Captures<'t, str>, name: &str) -> Result<Option<&'t str>> {
    let index = name
        .parse()
        .ok()
        .or_else(|| regex.capture_names().position(|known| known == Some(name)));
    let index = index
        .filter(|index| *index < groups.len())
        .ok_or_else(|| invalid(format!("the pattern has no group {name}")))?;
    Ok(groups.get(index).map(|group| group.as_str()))
}

fn replace(c: &Call<'_>) -> Result<Value> {
    let (regex, text) = (compile(c)?, c.spelled()?);
    let limit = Some(c.size_or("count", 0)?)
        .filter(|count| *count > 0)
        .unwrap_or(usize::MAX);
    let (mut result, mut copied, mut count) = (String::new(), 0, 0);
    for groups in find_all(&regex, &text).take(limit) {
        let groups = groups?;
        let Some(whole) = groups.get(0) else { continue };
        result.push_str(&text[copied..whole.start()]);
        expand(c.text_or("replacement", "")?, &regex, &groups, &mut result)?;
        (copied, count) = (whole.end(), count + 1);
    }
    match c.size_or("mandatory_count", 0)? {
        required if required > 0 && required != count => {
            Err(invalid(format!("expected {required} matches, found {count}")))
        }
        _ => Ok((result + &text[copied..]).into()),
    }
}

/// Appends a replacement, in which `\1` and `\g<name>` stand for groups.
fn expand(mut rest: &str, regex: &Regex, groups: &Captures<'_, str>, result: &mut String) -> Result<()> {
    while let Some((before, escape)) = rest.split_once('\\') {
        result.push_str(before);
        let digits = escape.chars().take(2).take_while(char::is_ascii_digit).count();
        let named = escape.strip_prefix("g<").and_then(|rest| rest.split_once('>'));
        let octal = escape.chars().take(3).take_while(|c| c.is_digit(8)).count();
        if octal == 3 || escape.starts_with('0') {
            result.push(u8::from_str_radix(&escape[..octal], 8).map_err(invalid)?.into());
            rest = &escape[octal..];
        } else if let Some((name, after)) = named.or_else(|| (digits > 0).then(|| escape.split_at(digits))) {
            result.push_str(find_group(regex, groups, name)?.unwrap_or_default());
            rest = after;
        } else {
            let first = escape
                .chars()
                .next()
                .ok_or_else(|| invalid("the replacement ends with a backslash"))?;
            match "abfnrtv\\".find(first) {
                Some(index) => result.push(char::from(b"\x07\x08\x0c\n\r\t\x0b\\"[index])),
                None if first.is_ascii_alphabetic() => {
                    return Err(invalid(format!("unknown escape `\\{first}` in the replacement")));
                }
                None => result.extend(['\\', first]),
            }
            rest = &escape[first.len_utf8()..];
        }
        check_text_size(result.len())?;
    }
    result.push_str(rest);
    check_text_size(result.len())
}
