//! Secrets in the values of a template.
//!
//! The value of a secret is unknown while a template renders. A text holds a [`Mark`] instead, which has the expression
//! that computes the value later. A filter on such a text gives a new mark with a longer expression.

use crate::arguments::Arguments;
use crate::error::{Result, check_text_size};
use crate::values::{check_public, entries, is_list, is_map, is_omitted, items, walk};
use crate::{MARK, spelling};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD_NO_PAD;
use minijinja::Value;
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::LazyLock;

/// The start of each mark. Templates cannot read it, so they cannot forge a mark.
static NONCE: LazyLock<String> = LazyLock::new(|| format!("{:016x}", RandomState::new().hash_one(0)));

/// The filters that accept a secret, and what is known about their results if the secret is not empty.
const DERIVING_FILTERS: [(Knowledge, &str); 3] = [
    (
        Knowledge::FilledText,
        "b64encode checksum e escape forceescape hash lower md5 quote regex_escape sha1 to_nice_yaml to_uuid to_yaml \
         tojson trim upper urlencode",
    ),
    (Knowledge::Text, "b64decode regex_replace replace"),
    (Knowledge::Scalar, "bool float int"),
];

/// The known properties of the value of a mark.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub enum Knowledge {
    /// Text that is not empty. A run refuses an empty secret.
    FilledText,
    /// Any text.
    Text,
    /// A number or a boolean.
    Scalar,
    /// The length of a text that is not empty.
    Length,
    /// Nothing, and no expression can compute with the value.
    Nothing,
}

/// A part of the expression of a [`Mark`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Part {
    /// Text of the expression.
    Code(String),
    /// A serialized secret.
    Source(Json),
}

/// A secret, or a value that is derived from secrets.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Mark {
    /// The known properties of the value.
    pub knowledge: Knowledge,
    /// The expression, to which a further `| filter` can be appended.
    pub parts: Vec<Part>,
}

/// A part of a text.
#[derive(Debug)]
pub enum Piece<'t> {
    /// Text that is no secret. It is never empty.
    Text(&'t str),
    /// A secret.
    Mark(Mark),
}

/// Splits a text at its marks. Returns `None` if a mark is damaged.
pub fn split_at_marks(text: &str) -> Option<Vec<Piece<'_>>> {
    let (mut pieces, mut is_inside) = (Vec::new(), true);
    for part in text.split(MARK) {
        is_inside = !is_inside;
        if is_inside {
            let json = STANDARD_NO_PAD.decode(part.strip_prefix(NONCE.as_str())?).ok()?;
            pieces.push(Piece::Mark(serde_json::from_slice(&json).ok()?));
        } else if !part.is_empty() {
            pieces.push(Piece::Text(part));
        }
    }
    (!is_inside).then_some(pieces)
}

impl Mark {
    /// Returns the text that stands for the value.
    pub fn to_text(&self) -> String {
        let json = serde_json::to_vec(self).unwrap_or_default();
        format!("{MARK}{}{}{MARK}", *NONCE, STANDARD_NO_PAD.encode(json))
    }

    /// Returns one mark for a text that contains secrets. Returns `None` for other texts, and if it cannot be derived.
    pub fn of_text(text: &str) -> Option<Self> {
        let pieces = split_at_marks(Some(text).filter(|text| text.contains(MARK))?)?;
        if let [Piece::Mark(only)] = &pieces[..] {
            return Some(only.clone());
        }
        let (mut parts, mut knowledge) = (Vec::new(), Knowledge::Text);
        for piece in pieces {
            parts.push(code(if parts.is_empty() { "(" } else { " ~ " }));
            match piece {
                Piece::Text(text) => parts.push(Part::Code(Json::from(text).to_string())),
                Piece::Mark(mark) if mark.knowledge == Knowledge::Nothing => return None,
                Piece::Mark(mark) if mark.knowledge == Knowledge::Text => {
                    parts.extend(mark.parts);
                    continue;
                }
                Piece::Mark(mark) => parts.extend(mark.parts),
            }
            knowledge = Knowledge::FilledText;
        }
        parts.push(code(")"));
        Some(Self { knowledge, parts })
    }

    fn of(value: &Value) -> Option<Self> {
        Self::of_text(value.as_str().filter(|text| text.contains(MARK))?)
    }
}

fn code(text: &str) -> Part {
    Part::Code(text.to_owned())
}

/// Returns the value of a joined text. A secret number that is its only part becomes text too.
pub(crate) fn joined(text: String) -> Value {
    match Mark::of_text(&text) {
        Some(Mark {
            knowledge: Knowledge::Scalar | Knowledge::Length,
            mut parts,
        }) => {
            parts.push(code(" | string"));
            let knowledge = Knowledge::FilledText;
            Mark { knowledge, parts }.to_text().into()
        }
        _ => text.into(),
    }
}

/// Returns whether only line breaks follow a secret YAML document, which ends with a line break of its own.
pub(crate) fn ends_with_yaml(text: &str) -> bool {
    let text = Some(text.trim_end_matches('\n')).filter(|text| text.ends_with(MARK));
    let Some(Piece::Mark(mark)) = text.and_then(|text| split_at_marks(text)?.pop()) else {
        return false;
    };

    let filter = mark
        .parts
        .iter()
        .rfind(|part| matches!(part, Part::Code(code) if code.starts_with(" | ")));
    [" | to_yaml", " | to_nice_yaml"]
        .iter()
        .any(|name| filter == Some(&code(name)))
}

fn knowledge_of(value: &Value) -> Option<Knowledge> {
    Mark::of(value).map(|mark| mark.knowledge)
}

/// Returns whether a value is a secret that is neither empty nor zero.
pub(crate) fn is_filled(value: &Value) -> bool {
    matches!(knowledge_of(value), Some(Knowledge::FilledText | Knowledge::Length))
}

/// Rejects a secret that only looks like text.
pub(crate) fn check_known_type(value: &Value, operation: &dyn std::fmt::Display) -> Result<()> {
    match knowledge_of(value) {
        Some(Knowledge::Scalar | Knowledge::Length) => check_public(value, operation),
        _ => Ok(()),
    }
}

/// Answers a comparison that only asks whether a secret is empty.
pub(crate) fn compare_with_nothing(one: &Value, operator: &str, two: &Value) -> Option<bool> {
    let Some(knowledge) = knowledge_of(one) else {
        let mirrored = operator.chars().map(|c| match c {
            '<' => '>',
            '>' => '<',
            other => other,
        });
        let is_swapped = !operator.ends_with("in") && knowledge_of(two).is_some();
        return is_swapped.then(|| compare_with_nothing(two, &mirrored.collect::<String>(), one))?;
    };
    let is_nothing = |value: &Value| value.as_str() == Some("") || value.is_none() || *value == Value::from(false);
    match (knowledge, operator, two.as_i64().filter(|_| two.is_integer())) {
        (Knowledge::FilledText, "==" | "!=", _) if is_nothing(two) => Some(operator == "!="),
        (Knowledge::FilledText, "in" | "not in", _) if is_list(two) && items(two).ok()?.iter().all(is_nothing) => {
            Some(operator == "not in")
        }
        (Knowledge::Length, ">" | "!=", Some(0)) | (Knowledge::Length, ">=", Some(1)) => Some(true),
        (Knowledge::Length, "<=" | "==", Some(0)) | (Knowledge::Length, "<", Some(1)) => Some(false),
        _ => None,
    }
}

/// Returns the secret that results from a filter, or `None` if the filter cannot be applied later.
pub(crate) fn derive(filter: &str, value: &Value, arguments: &Arguments) -> Result<Option<Value>> {
    let mut known = DERIVING_FILTERS.iter();
    let known = known.find(|(_, names)| names.split_whitespace().any(|name| name == filter));
    let may_be_empty =
        knowledge_of(value) == Some(Knowledge::Text) || filter == "trim" && arguments.values().count() > 0;
    let knowledge = match known {
        Some((Knowledge::FilledText, _)) if may_be_empty => Knowledge::Text,
        Some((knowledge, _)) => *knowledge,
        None if ["length", "count"].contains(&filter) && knowledge_of(value) == Some(Knowledge::FilledText) => {
            Knowledge::Length
        }
        None => return Ok(None),
    };
    derive_as(knowledge, filter, value, arguments)
}

pub(crate) fn derive_as(
    knowledge: Knowledge,
    filter: &str,
    value: &Value,
    arguments: &Arguments,
) -> Result<Option<Value>> {
    let mut is_derivable = true;
    for operand in [value].into_iter().chain(arguments.values()) {
        walk(operand, &mut |part| {
            let is_secret = part.as_str().is_some_and(|text| text.contains(MARK));
            is_derivable &= !is_secret || knowledge_of(part).is_some_and(|known| known != Knowledge::Nothing);
            Ok(())
        })?;
    }
    if !is_derivable {
        return Ok(None);
    }
    let mut parts = Vec::new();
    write_operand(value, &mut parts)?;
    parts.push(Part::Code(format!(" | {filter}")));
    let named = arguments.named.iter().map(|(name, value)| (format!("{name}="), value));
    let all = arguments
        .positional
        .iter()
        .map(|value| (String::new(), value))
        .chain(named);
    for (index, (label, value)) in all.enumerate() {
        parts.push(Part::Code(format!("{}{label}", if index == 0 { "(" } else { ", " })));
        write_operand(value, &mut parts)?;
    }
    parts.extend(arguments.values().next().map(|_| code(")")));
    let text = Mark { knowledge, parts }.to_text();
    check_text_size(text.len()).map(|()| Some(text.into()))
}

fn write_operand(value: &Value, parts: &mut Vec<Part>) -> Result<()> {
    if let Some(text) = value.as_str() {
        let plain = || vec![Part::Code(Json::from(text).to_string())];
        parts.extend(Mark::of(value).map_or_else(plain, |mark| mark.parts));
        return Ok(());
    }
    let (brackets, members): (_, Vec<_>) = match (is_map(value), is_list(value)) {
        (true, _) => (
            ["{", "}"],
            entries(value)?
                .into_iter()
                .map(|(key, item)| (Some(key), item))
                .collect(),
        ),
        (_, true) => (["[", "]"], items(value)?.into_iter().map(|item| (None, item)).collect()),
        _ => return spelling::repr(value).map(|text| parts.push(Part::Code(text))),
    };
    parts.push(code(brackets[0]));
    for (index, (key, item)) in members.iter().filter(|(_, item)| !is_omitted(item)).enumerate() {
        parts.extend((index > 0).then(|| code(", ")));
        if let Some(key) = key {
            write_operand(key, parts)?;
            parts.push(code(": "));
        }
        write_operand(item, parts)?;
    }
    parts.push(code(brackets[1]));
    Ok(())
}
