//! Reads JSON, and keeps the line number and the original spelling of each value.

use super::yaml::deduplicate_with_warnings;
use super::{scalars, vault};
use crate::import::json::{Lines, describe_json_error, parse_json, scan_json};
use crate::import::source::{MAX_VALUES, Origin, Source, check_depth, check_limit, depth_error, error_at};
use crate::import::{Data, Item, Variable};
use crate::model::{Problem, Problems};
use jsonc_parser::ast::{Object, Value};
use jsonc_parser::common::Ranged as _;
use jsonc_parser::errors::ParseErrorKind;
use jsonc_parser::tokens::Token;
use serde::de::IgnoredAny;

pub(super) fn validate(source: &Source) -> Result<(), Problem> {
    match serde_json::from_str(&source.text) {
        Ok(IgnoredAny) => Ok(()),
        Err(error) => Err(error_at(&source.at(error.line()), format!("invalid JSON: {error}"))),
    }
}

pub(super) fn parse(source: &Source, warnings: &mut Problems) -> Result<Item, Problem> {
    validate(source)?;
    let lines = Lines::of(&source.text);
    // Each comma starts a value. Count them first, because the tree is much larger than the text.
    let mut commas = scan_json(&source.text).filter(|(token, _)| *token == Token::Comma);
    if let Some((_, place)) = commas.nth(MAX_VALUES) {
        check_limit(
            MAX_VALUES + 1,
            MAX_VALUES,
            "values",
            &source.at(lines.number_at(place.start)),
        )?;
    }
    let tree = parse_json(&source.text, false).map_err(|error| {
        let at = source.at(error.line_display());
        match error.kind() {
            ParseErrorKind::NestingDepthExceeded => depth_error(&at),
            _ => error_at(&at, format!("invalid JSON: {}", describe_json_error(&error))),
        }
    })?;
    let root = tree
        .value
        .ok_or_else(|| error_at(&source.at(1), "invalid JSON: expected a value"))?;
    Converter {
        source,
        warnings,
        lines,
        values: 0,
    }
    .convert(&root, 0)
}

struct Converter<'a> {
    source: &'a Source,
    warnings: &'a mut Problems,
    lines: Lines,
    values: usize,
}

impl Converter<'_> {
    fn convert(&mut self, value: &Value<'_>, depth: usize) -> Result<Item, Problem> {
        let at = self.source.at(self.lines.number_at(value.start()));
        self.values += 1;
        check_limit(self.values, MAX_VALUES, "values", &at)?;
        check_depth(depth, &at)?;
        let value = match value {
            Value::Array(array) => {
                let items = array.elements.iter().map(|item| self.convert(item, depth + 1));
                Data::List(items.collect::<Result<_, _>>()?)
            }
            Value::Object(object) => self.convert_object(object, depth)?,
            Value::StringLit(text) => scalars::text_or_template(&text.value),
            word => scalars::parse_json(word.text(&self.source.text)),
        };
        Ok(Item::new(value, at))
    }

    fn convert_object(&mut self, object: &Object<'_>, depth: usize) -> Result<Data, Problem> {
        let mut entries = Vec::new();
        for field in &object.properties {
            let at = self.source.at(self.lines.number_at(field.start()));
            let value = self.convert(&field.value, depth + 1)?.value;
            entries.push(Variable {
                is_from_command: self.source.origin == Origin::Command,
                ..Variable::new(field.name.as_str(), value, &at)
            });
        }
        if let [entry] = &entries[..] {
            match (entry.name.as_str(), &entry.value) {
                ("__ansible_vault", value) => {
                    return Ok(vault::encrypted_value(self.source, value.text().unwrap_or_default()));
                }
                ("__ansible_unsafe", Data::Text(text) | Data::Template(text)) => return Ok(Data::Text(text.clone())),
                _ => {}
            }
        }
        Ok(Data::Map(deduplicate_with_warnings(entries, self.warnings)))
    }
}
