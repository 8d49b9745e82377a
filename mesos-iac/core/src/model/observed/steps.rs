//! Computations with an observed value. The host performs them directly after it has read the value.

use super::types::ValueType;
use super::{JsonDocument, Observation, ObservedNumber, find_placeholders};
use crate::model::{Error, Result};
use mesos_iac_jinja::compile_pattern;
use serde::de::IgnoredAny;
use serde::{Deserialize, Serialize};
use serde_json::{Value as Json, json};
use std::fmt;

#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Step {
    Field(String),
    Capture(String),
    Lines,
    Split(String),
    Words,
    Item(i64),
    Matching(String),
    Count,
    Join(String),
    /// An operation with a number, which may be the placeholder of another value.
    Calculate(Operation, String, ValueType),
}

#[derive(Debug, Clone, Copy, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Operation {
    Plus,
    Minus,
    Times,
    DividedBy,
    AtLeast,
    AtMost,
}

impl fmt::Display for Step {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Field(path) => write!(f, "field {path}"),
            Self::Capture(pattern) => write!(f, "capture {pattern}"),
            Self::Lines => f.write_str("lines"),
            Self::Split(separator) => write!(f, "split {separator:?}"),
            Self::Words => f.write_str("words"),
            Self::Item(index) => write!(f, "item {index}"),
            Self::Matching(pattern) => write!(f, "matching {pattern}"),
            Self::Count => f.write_str("count"),
            Self::Join(separator) => write!(f, "join {separator:?}"),
            Self::Calculate(operation, operand, _) => {
                let names = ["plus", "minus", "times", "divided by", "at least", "at most"];
                write!(f, "{} {operand}", names[*operation as usize])
            }
        }
    }
}

impl Step {
    /// Checks the argument of the step.
    pub(super) fn check(&self) -> Result<()> {
        let checked = match self {
            Self::Capture(pattern) | Self::Matching(pattern) => compile_pattern(pattern).map(drop),
            Self::Field(path) if path.is_empty() => Err("expected a path such as `items.0.name`".to_owned()),
            Self::Split(separator) if separator.is_empty() => Err("expected a separator".to_owned()),
            Self::Calculate(operation, operand, of_type) if find_placeholders(operand).next().is_none() => {
                calculate("0", *operation, operand, *of_type).map(drop)
            }
            _ => Ok(()),
        };
        checked.map_err(|reason| Error::message(format!("invalid step `{self}` of an observation: {reason}")))
    }

    /// Returns the result of the step, or `None` if the value lacks the field, match or item. An error never quotes the
    /// value, which may be secret.
    pub(super) fn apply(&self, text: &str) -> std::result::Result<Option<String>, String> {
        let items =
            || serde_json::from_str::<Vec<String>>(text).map_err(|_| "expected a JSON list of texts".to_owned());
        let list = |items: &mut dyn Iterator<Item = &str>| Some(items.collect::<Json>().to_string());
        Ok(match self {
            Self::Field(path) => select_field(text, path)?,
            Self::Capture(pattern) => {
                let groups = compile_pattern(&format!("(?m){pattern}"))?
                    .captures(text)
                    .map_err(|error| error.to_string())?;
                groups.and_then(|groups| Some(groups.get(usize::from(groups.len() > 1))?.as_str().to_owned()))
            }
            Self::Lines => list(&mut text.lines()),
            Self::Split(separator) => list(&mut text.split(separator.as_str()).filter(|_| !text.is_empty())),
            Self::Words => list(&mut text.split_whitespace()),
            Self::Item(index @ 0..) => items()?.into_iter().nth(usize::try_from(*index).unwrap_or(usize::MAX)),
            Self::Item(index) => items()?
                .into_iter()
                .nth_back(usize::try_from(-1 - index).unwrap_or(usize::MAX)),
            Self::Matching(pattern) => {
                let (regex, mut kept) = (compile_pattern(pattern)?, Vec::new());
                for item in items()? {
                    kept.extend(
                        regex
                            .is_match(&item)
                            .map_err(|error| error.to_string())?
                            .then_some(item),
                    );
                }
                Some(json!(kept).to_string())
            }
            Self::Count => Some(items()?.len().to_string()),
            Self::Join(separator) => Some(items()?.join(separator)),
            Self::Calculate(operation, operand, of_type) => {
                Some(calculate(text.trim(), *operation, operand, *of_type)?)
            }
        })
    }
}

fn select_field(text: &str, path: &str) -> std::result::Result<Option<String>, String> {
    serde_json::from_str::<IgnoredAny>(text).map_err(|error| {
        format!(
            "expected JSON, found an error in line {}, column {}",
            error.line(),
            error.column()
        )
    })?;
    let pointer = match path.starts_with('/') {
        true => path.to_owned(),
        false => format!(
            "/{}",
            path.replace('~', "~0")
                .replace('/', "~1")
                .replace(['.', '['], "/")
                .replace(']', "")
        )
        .replace("//", "/"),
    };
    let mut keys = pointer
        .split('/')
        .skip(1)
        .map(|key| key.replace("~1", "/").replace("~0", "~"));
    match keys.try_fold(text.trim(), |parent, key| find_member(parent, &key)) {
        None | Some("null") => Ok(None),
        Some(field) if field.starts_with('"') => {
            serde_json::from_str(field).map_err(|_| "expected valid Unicode".to_owned())
        }
        Some(field) => Ok(Some(field.to_owned())),
    }
}

/// Returns the source text of a member of a valid JSON list or object. Parsing would turn `1.10` into `1.1`.
fn find_member<'t>(parent: &'t str, key: &str) -> Option<&'t str> {
    let mut rest = parent;
    // The items of a list, or the alternating keys and values of an object.
    let mut parts = std::iter::from_fn(|| {
        let start = rest.trim_start().strip_prefix(['[', '{', ',', ':'])?.trim_start();
        let mut values = serde_json::Deserializer::from_str(start).into_iter::<IgnoredAny>();
        values.next()?.ok()?;
        rest = start.get(values.byte_offset()..)?;
        start.get(..values.byte_offset())
    });
    if parent.starts_with('[') {
        return parts.nth(key.parse().ok()?);
    }
    let entries = std::iter::from_fn(|| parts.next().zip(parts.next()));
    let matching = entries.filter(|(name, _)| serde_json::from_str::<String>(name).is_ok_and(|name| name == key));
    matching.last().map(|(_, value)| value)
}

fn calculate(
    text: &str,
    operation: Operation,
    operand: &str,
    of_type: ValueType,
) -> std::result::Result<String, String> {
    if operation == Operation::DividedBy && operand.parse() == Ok(0.0_f64) {
        return Err("division by zero".to_owned());
    }
    if of_type == ValueType::F64 {
        let (x, y) = text
            .parse::<f64>()
            .ok()
            .zip(operand.parse::<f64>().ok())
            .filter(|(x, y)| x.is_finite() && y.is_finite())
            .ok_or("expected finite numbers")?;
        return Ok([x + y, x - y, x * y, x / y, x.max(y), x.min(y)][operation as usize].to_string());
    }
    let (x, y) = text
        .parse::<i128>()
        .ok()
        .zip(operand.parse::<i128>().ok())
        .ok_or("expected integers")?;
    let results = [
        x.checked_add(y),
        x.checked_sub(y),
        x.checked_mul(y),
        x.checked_div(y),
        Some(x.max(y)),
        Some(x.min(y)),
    ];
    Ok(results[operation as usize]
        .ok_or("the result is too large")?
        .to_string())
}

impl Observation {
    /// Parses the value as JSON, for a template that reads its fields.
    pub fn json(self) -> Observation<JsonDocument> {
        self.parse()
    }

    /// Selects a field of JSON by a path such as `auth.token` or `items.0.name`. For keys with dots, use a JSON pointer
    /// such as `/labels/app.name`. A number, list or object keeps its spelling, and `null` counts as missing.
    pub fn field(self, path: impl Into<String>) -> Self {
        self.then(Step::Field(path.into()))
    }

    /// Selects the first match of a regular expression, or its first group if it has one. `^` and `$` match at each line.
    pub fn capture(self, pattern: impl Into<String>) -> Self {
        self.then(Step::Capture(pattern.into()))
    }

    /// Splits the value into lines.
    pub fn lines(self) -> Observation<Vec<String>> {
        self.then(Step::Lines)
    }

    /// Splits the value at each `separator`. An empty value gives an empty list.
    pub fn split(self, separator: impl Into<String>) -> Observation<Vec<String>> {
        self.then(Step::Split(separator.into()))
    }

    /// Splits the value at white space.
    pub fn words(self) -> Observation<Vec<String>> {
        self.then(Step::Words)
    }
}

impl Observation<JsonDocument> {
    /// Selects a field, as [`Observation::field`] does for text.
    pub fn field(self, path: impl Into<String>) -> Observation {
        self.then(Step::Field(path.into()))
    }
}

impl Observation<Vec<String>> {
    /// Selects an item. The first has the index 0, and the last -1.
    pub fn item(self, index: i64) -> Observation {
        self.then(Step::Item(index))
    }

    /// Keeps the items in which a regular expression matches.
    pub fn matching(self, pattern: impl Into<String>) -> Self {
        self.then(Step::Matching(pattern.into()))
    }

    /// Counts the items.
    pub fn count(self) -> Observation<usize> {
        self.then(Step::Count)
    }

    /// Joins the items with a separator.
    pub fn join(self, separator: impl Into<String>) -> Observation {
        self.then(Step::Join(separator.into()))
    }
}

/// An operand is a constant or another observed number. Only the final result must fit the type.
impl<T: ObservedNumber> Observation<T> {
    fn calculate(self, operation: Operation, operand: &dyn ToString) -> Self {
        self.then(Step::Calculate(operation, operand.to_string(), T::TYPE))
    }

    /// Adds a number.
    pub fn plus(self, operand: impl ToString) -> Self {
        self.calculate(Operation::Plus, &operand)
    }

    /// Subtracts a number.
    pub fn minus(self, operand: impl ToString) -> Self {
        self.calculate(Operation::Minus, &operand)
    }

    /// Multiplies by a number.
    pub fn times(self, operand: impl ToString) -> Self {
        self.calculate(Operation::Times, &operand)
    }

    /// Divides by a number. An integer loses the remainder.
    pub fn divided_by(self, operand: impl ToString) -> Self {
        self.calculate(Operation::DividedBy, &operand)
    }

    /// Raises the value to a minimum.
    pub fn at_least(self, minimum: impl ToString) -> Self {
        self.calculate(Operation::AtLeast, &minimum)
    }

    /// Lowers the value to a maximum.
    pub fn at_most(self, maximum: impl ToString) -> Self {
        self.calculate(Operation::AtMost, &maximum)
    }
}
