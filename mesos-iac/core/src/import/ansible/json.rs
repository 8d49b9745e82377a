//! A JSON parser. Unlike `serde_json`, it keeps the line number and the original spelling of each value.

use super::scalars;
use super::yaml::deduplicate_with_warnings;
use crate::import::source::{MAX_VALUES, Source, check_depth, check_limit, error_at};
use crate::import::{Data, Item, Variable};
use crate::model::{Problem, Problems};
use serde::de::IgnoredAny;

pub(super) fn validate(source: &Source) -> Result<(), Problem> {
    match serde_json::from_str(&source.text) {
        Ok(IgnoredAny) => Ok(()),
        Err(error) => Err(error_at(&source.at(error.line()), format!("invalid JSON: {error}"))),
    }
}

pub(super) fn parse(source: &Source, warnings: &mut Problems) -> Result<Item, Problem> {
    validate(source)?;
    Parser {
        source,
        warnings,
        rest: &source.text,
        line: 1,
        values: 0,
    }
    .parse_item(0)
}

/// Parser for JSON that has already been validated. It does not check the syntax again.
struct Parser<'a> {
    source: &'a Source,
    warnings: &'a mut Problems,
    rest: &'a str,
    line: usize,
    values: usize,
}

impl Parser<'_> {
    fn skip_separators(&mut self) {
        let rest = self.rest.trim_start_matches([' ', '\t', '\n', ',', ':']);
        self.line += self.rest[..self.rest.len() - rest.len()].matches('\n').count();
        self.rest = rest;
    }

    fn consume_bracket(&mut self, bracket: char) -> bool {
        self.skip_separators();
        self.rest.strip_prefix(bracket).map(|rest| self.rest = rest).is_some()
    }

    fn parse_item(&mut self, depth: usize) -> Result<Item, Problem> {
        self.skip_separators();
        let at = self.source.at(self.line);
        self.values += 1;
        check_limit(self.values, MAX_VALUES, "values", &at)?;
        check_depth(depth, &at)?;
        let value = if self.consume_bracket('[') {
            let mut items = Vec::new();
            while !self.consume_bracket(']') {
                items.push(self.parse_item(depth + 1)?);
            }
            Data::List(items)
        } else if self.consume_bracket('{') {
            self.parse_object(depth)?
        } else if self.rest.starts_with('"') {
            scalars::text_or_template(&self.parse_string()?)
        } else {
            let end = self
                .rest
                .find([' ', '\t', '\n', ',', ']', '}'])
                .unwrap_or(self.rest.len());
            let (word, rest) = self.rest.split_at(end);
            self.rest = rest;
            scalars::parse_json(word)
        };
        Ok(Item { value, at })
    }

    fn parse_object(&mut self, depth: usize) -> Result<Data, Problem> {
        let mut entries = Vec::new();
        while !self.consume_bracket('}') {
            let at = self.source.at(self.line);
            entries.push(Variable::new(
                self.parse_string()?,
                self.parse_item(depth + 1)?.value,
                &at,
            ));
        }
        if let [entry] = &entries[..] {
            match (entry.name.as_str(), &entry.value) {
                ("__ansible_vault", _) => return Ok(Data::Encrypted),
                ("__ansible_unsafe", Data::Text(text) | Data::Template(text)) => return Ok(Data::Text(text.clone())),
                _ => {}
            }
        }
        Ok(Data::Map(deduplicate_with_warnings(entries, self.warnings)))
    }

    fn parse_string(&mut self) -> Result<String, Problem> {
        let mut strings = serde_json::Deserializer::from_str(self.rest).into_iter();
        let text = strings.next().and_then(Result::ok);
        self.rest = &self.rest[strings.byte_offset()..];
        text.ok_or_else(|| {
            error_at(
                &self.source.at(self.line),
                "invalid JSON: a string contains half of a surrogate pair",
            )
        })
    }
}
