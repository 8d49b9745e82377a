use crate::arguments::{Arguments, Call, Function, moving, reading, typing};
use crate::error::{Result, check_text_size, invalid};
use crate::formatting::format_text;
use crate::methods::{self, capitalize_words, split_lines};
use crate::secrets::{Knowledge, Piece, derive_as, split_at_marks};
use crate::spelling;
use crate::values::{as_text, check_public, dict, is_list, list, tuple};
use minijinja::Value;
use minijinja::formatting::FormatStyle;

pub(super) const FILTERS: &[Function] = &[
    typing("string safe", "", |c| {
        match crate::secrets::check_known_type(c.value, &c.name) {
            Ok(()) => c.spelled().map(Value::from),
            Err(error) => derive_as(Knowledge::FilledText, "string", c.value, &Arguments::default())?.ok_or(error),
        }
    }),
    reading("lower", "", |c| Ok(c.spelled()?.to_lowercase().into())),
    reading("upper", "", |c| Ok(c.spelled()?.to_uppercase().into())),
    reading("capitalize", "", |c| {
        Ok(capitalize_words(&c.spelled()?, |_| false).into())
    }),
    reading("title", "", |c| {
        Ok(capitalize_words(&c.spelled()?, |c| c.is_whitespace() || "-({[<".contains(c)).into())
    }),
    reading("trim", "chars", |c| {
        let removed = c.optional("chars").map(as_text).transpose()?;
        Ok(c.spelled()?
            .trim_matches(|c: char| removed.map_or(c.is_whitespace(), |removed| removed.contains(c)))
            .into())
    }),
    reading("center", "width", |c| {
        methods::pad(&c.spelled()?, "center", c.size_or("width", 80)?, " ")
    }),
    reading("replace", "old new count", |c| {
        let (old, new) = (spelling::text(c.required("old")?)?, spelling::text(c.required("new")?)?);
        methods::replace(&c.spelled()?, &old, &new, c.limit("count")?)
    }),
    reading("split", "sep maxsplit", methods::split),
    moving("format", "* **", |c| match c.rest.named.is_empty() {
        true => format_text(FormatStyle::Printf, &c.spelled()?.into(), &c.rest.positional),
        false => format_text(
            FormatStyle::Printf,
            &c.spelled()?.into(),
            &[dict(c.rest.named.iter().cloned())],
        ),
    }),
    typing("indent", "width first blank", indent),
    reading("truncate", "length killwords end leeway", truncate),
    reading("wordwrap", "width break_long_words wrapstring break_on_hyphens", wrap),
    reading("wordcount", "", |c| {
        Ok(c.spelled()?
            .split(|c: char| !c.is_alphanumeric() && c != '_')
            .filter(|word| !word.is_empty())
            .count()
            .into())
    }),
    reading(
        "comment",
        "style * newline beginning prefix prefix_count decoration postfix postfix_count end",
        comment,
    ),
    reading("quote", "", |c| {
        let text = if c.value.is_none() { String::new() } else { c.spelled()? };
        let is_plain = !text.is_empty()
            && text
                .chars()
                .all(|c| c.is_ascii_alphanumeric() || "_@%+=:,./-".contains(c));
        Ok(if is_plain {
            text
        } else {
            format!("'{}'", text.replace('\'', r#"'"'"'"#))
        }
        .into())
    }),
    reading("escape e forceescape", "", |c| {
        let entities = [
            ("&", "&amp;"),
            ("<", "&lt;"),
            (">", "&gt;"),
            ("\"", "&#34;"),
            ("'", "&#39;"),
        ];
        Ok(entities
            .iter()
            .fold(c.spelled()?, |text, (plain, entity)| text.replace(plain, entity))
            .into())
    }),
    reading("basename", "", |c| Ok(c.input()?.rsplit('/').next().into())),
    reading("dirname", "", |c| {
        let head = c.input()?.trim_end_matches(|c| c != '/');
        Ok(Some(head.trim_end_matches('/'))
            .filter(|parent| !parent.is_empty())
            .unwrap_or(head)
            .into())
    }),
    reading("splitext", "", |c| {
        let path = c.input()?;
        let name = path.rsplit('/').next().unwrap_or_default().trim_start_matches('.');
        let extension = name.rfind('.').map_or(0, |dot| name.len() - dot);
        Ok(tuple(<[&str; 2]>::from(path.split_at(path.len() - extension))))
    }),
    reading("path_join", "", |c| {
        let parts = if is_list(c.value) {
            c.value.clone()
        } else {
            list([c.value.clone()])
        };
        let path: Result<std::path::PathBuf> = crate::values::items(&parts)?.iter().map(as_text).collect();
        Ok(path?.to_string_lossy().into_owned().into())
    }),
    reading("normpath", "", |c| Ok(normalize_path(c.input()?).into())),
];

fn indent(c: &Call<'_>) -> Result<Value> {
    let prefix = match c.optional("width").and_then(Value::as_str) {
        Some(prefix) => prefix.to_owned(),
        None => " ".repeat(c.size_or("width", 4)?),
    };
    let (text, mut indented) = (with_indented_secrets(c, &prefix)? + "\n", String::new());
    for (index, line) in split_lines(&text, false).enumerate() {
        let is_indented = if index == 0 {
            c.is_set("first")
        } else {
            c.is_set("blank") || !line.is_empty()
        };
        indented.extend([
            if index == 0 { "" } else { "\n" },
            if is_indented { &prefix } else { "" },
            line,
        ]);
        check_text_size(indented.len())?;
    }
    Ok(indented.into())
}

/// Replaces the secrets in the value by secrets whose own lines are indented.
fn with_indented_secrets(c: &Call<'_>, prefix: &str) -> Result<String> {
    let is_only_a_secret = matches!(c.input()?.split(crate::MARK).collect::<Vec<_>>()[..], ["", _, ""]);
    let pieces = split_at_marks(c.input()?).filter(|_| is_only_a_secret || c.runtime.indents_secrets);
    let Some(pieces) = pieces else {
        return Ok(c.input()?.to_owned());
    };
    let arguments = Arguments {
        positional: vec![prefix.into()],
        named: Vec::from_iter(c.is_set("blank").then(|| ("blank".to_owned(), true.into()))),
    };
    let indent = |piece| match piece {
        Piece::Text(text) => Ok(text.to_owned()),
        Piece::Mark(mark) if matches!(mark.knowledge, Knowledge::Scalar | Knowledge::Length) => Ok(mark.to_text()),
        Piece::Mark(mark) => {
            let secret = Value::from(mark.to_text());
            match derive_as(mark.knowledge, "indent", &secret, &arguments)? {
                Some(indented) => Ok(indented.to_string()),
                None => check_public(&secret, &"filter `indent`").map(|()| String::new()),
            }
        }
    };
    pieces.into_iter().map(indent).collect()
}

fn truncate(c: &Call<'_>) -> Result<Value> {
    let (text, length, end) = (c.input()?, c.size_or("length", 255)?, c.text_or("end", "...")?);
    let room = length
        .checked_sub(end.chars().count())
        .ok_or_else(|| invalid("`length` is shorter than `end`"))?;
    if text.chars().count() <= length + c.size_or("leeway", 5)? {
        return Ok(text.into());
    }
    let kept: String = text.chars().take(room).collect();
    let words = kept
        .rsplit_once(' ')
        .filter(|_| !c.is_set("killwords"))
        .map_or(&*kept, |(words, _)| words);
    Ok([words, end].concat().into())
}

fn wrap(c: &Call<'_>) -> Result<Value> {
    let width = c.size_or("width", 79)?;
    if width == 0 {
        return Err(invalid("`width` must be positive"));
    }
    let mut lines = Vec::new();
    for paragraph in split_lines(c.input()?, false) {
        let characters: Vec<char> = paragraph.chars().collect();
        let (first, mut rest) = (lines.len(), &characters[..]);
        while !rest.is_empty() {
            let (line, others) = rest.split_at(find_line_end(rest, width, c));
            lines.extend(Some(String::from_iter(line).trim_end().to_owned()).filter(|line| !line.is_empty()));
            rest = &others[others.iter().take_while(|c| c.is_ascii_whitespace()).count()..];
        }
        lines.resize(lines.len().max(first + 1), String::new());
    }
    methods::join(&lines, c.text_or("wrapstring", "\n")?)
}

/// Returns the length of the first line of `text`, which is at least 1.
fn find_line_end(text: &[char], width: usize, c: &Call<'_>) -> usize {
    let is_letter = |index: Option<usize>| {
        index
            .and_then(|index| text.get(index))
            .is_some_and(|c| c.is_alphabetic())
    };
    let can_break = |&index: &usize| {
        let letters = [index.checked_sub(3), index.checked_sub(2), Some(index), Some(index + 1)];
        index == text.len()
            || text[index].is_ascii_whitespace() != text[index - 1].is_ascii_whitespace()
            || c.flag_or("break_on_hyphens", true) && text[index - 1] == '-' && letters.into_iter().all(is_letter)
    };
    let fitting = (1..=width.min(text.len())).rev().find(can_break).unwrap_or(0);
    let next = (fitting + 1..=text.len().min(fitting + width + 1)).find(can_break);
    match next {
        _ if fitting == text.len() => fitting,
        Some(next) if next - fitting <= width => fitting,
        _ if c.flag_or("break_long_words", true) => width,
        _ if fitting > 0 => fitting,
        _ => (1..=text.len()).find(can_break).unwrap_or(text.len()),
    }
}

fn comment(c: &Call<'_>) -> Result<Value> {
    let [beginning, decoration, end] = match c.text_or("style", "plain")? {
        "plain" => ["", "# ", ""],
        "erlang" => ["", "% ", ""],
        "c" => ["", "// ", ""],
        "cblock" => ["/*", " * ", " */"],
        "xml" => ["<!--", " - ", "-->"],
        other => {
            return Err(invalid(format!(
                "unknown style {other:?}: expected `plain`, `c`, `cblock`, `erlang` or `xml`"
            )));
        }
    };
    let (newline, decoration) = (c.text_or("newline", "\n")?, c.text_or("decoration", decoration)?);
    let (prefix, postfix) = (
        c.text_or("prefix", decoration.trim_end())?,
        c.text_or("postfix", decoration.trim_end())?,
    );
    let (before, after) = (c.size_or("prefix_count", 1)?, c.size_or("postfix_count", 1)?);
    crate::error::check_item_count(before + after)?;
    check_text_size(c.input()?.matches(newline).count().saturating_mul(decoration.len()))?;
    let body = [
        decoration,
        &c.input()?.replace(newline, &[newline, decoration].concat()),
    ]
    .concat();
    let body = body.replace(
        &[decoration, newline].concat(),
        &[decoration.trim_end(), newline].concat(),
    );
    let is_given = |line: &&str| !line.is_empty();
    let mut lines = Vec::from_iter(Some(c.text_or("beginning", beginning)?).filter(is_given));
    lines.extend(std::iter::repeat_n(
        if prefix == newline { "" } else { prefix },
        if is_given(&prefix) { before } else { 0 },
    ));
    lines.push(&body);
    lines.extend(std::iter::repeat_n(postfix, after));
    lines.extend(Some(c.text_or("end", end)?).filter(is_given));
    methods::join(&lines, newline)
}

fn normalize_path(path: &str) -> String {
    let root = match path.len() - path.trim_start_matches('/').len() {
        0 => "",
        2 => "//",
        _ => "/",
    };
    let mut parts = Vec::new();
    for part in path.split('/').filter(|part| !["", "."].contains(part)) {
        if part != ".." || parts.pop_if(|last| *last != "..").is_none() && root.is_empty() {
            parts.push(part);
        }
    }
    if root.is_empty() && parts.is_empty() {
        ".".to_owned()
    } else {
        [root, &parts.join("/")].concat()
    }
}
