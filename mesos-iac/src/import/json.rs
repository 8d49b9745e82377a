//! Parser for JSON with comments. Each parsed value records its line number and whether an importer has converted the
//! value.

use super::passwords::{self, PASSWORD_PLACEHOLDER, is_secret};
use super::program::Program;
use super::{ConvertError, Outcome, SourceFile};
use serde_json::Value as Json;
use std::cell::RefCell;
use std::collections::BTreeSet;
use std::str::FromStr;

const MAX_DEPTH: usize = 64;

/// A value of a JSON document.
#[derive(Debug)]
pub(super) struct Node {
    /// Name of the field, or index of the list item.
    pub(super) name: String,
    /// JSON pointer from the root of the document.
    pub(super) pointer: String,
    pub(super) line: usize,
    /// The value, if it is a scalar. For a list or an object, this is only an empty placeholder, and the items are in
    /// `children`.
    value: Json,
    pub(super) children: Vec<Self>,
    /// `true` if the value looked like a secret, so the parser replaced it with a placeholder.
    pub(super) is_secret: bool,
    outcome: RefCell<Option<Outcome>>,
}

impl Node {
    /// Parses a JSON file, and copies the file's comments to the generated `program`.
    pub(super) fn parse(file: &SourceFile, program: &mut Program) -> Result<Self, ConvertError> {
        let mut parser = Parser {
            file,
            program,
            rest: &file.text,
            line: 1,
        };
        let root = parser.parse_value(String::new(), String::new(), "")?;
        // Allow a trailing comma, which often remains when a user copies one entry out of a JSON list.
        parser.consume_if_next(',');
        parser.skip_whitespace_and_comments();
        match parser.rest.is_empty() {
            true => Ok(root),
            false => Err(parser.error("expected the end of the file")),
        }
    }

    /// Returns the field `name`, or `None` if the field is missing or `null`.
    pub(super) fn get(&self, name: &str) -> Option<&Self> {
        self.children
            .iter()
            .find(|child| child.name == name && !child.value.is_null())
    }

    /// Returns the items of the list in the field `name`, or an empty slice if the field is missing or not a list.
    pub(super) fn items_of_field(&self, name: &str) -> &[Self] {
        self.get(name).and_then(Self::items).unwrap_or_default()
    }

    pub(super) fn items(&self) -> Option<&[Self]> {
        self.value.is_array().then_some(&self.children)
    }

    pub(super) fn fields(&self) -> Option<&[Self]> {
        self.value.is_object().then_some(&self.children)
    }

    /// Returns whether the value is `null`, or an empty text, list or object.
    pub(super) fn is_empty(&self) -> bool {
        self.children.is_empty() && self.text().is_none_or(|text| text.is_empty())
    }

    /// Returns the value as text if it is a string, number or boolean.
    pub(super) fn text(&self) -> Option<String> {
        match &self.value {
            Json::String(text) => Some(text.clone()),
            Json::Number(_) | Json::Bool(_) => Some(self.value.to_string()),
            _ => None,
        }
    }

    /// Parses the value as a `T`. On success, marks the value as converted.
    pub(super) fn read<T: FromStr>(&self) -> Option<T> {
        let text = self.text()?;
        // Some tools write integers with a decimal point, such as `2.0`.
        let value = text.parse().ok().or_else(|| text.strip_suffix(".0")?.parse().ok())?;
        self.mark_converted();
        Some(value)
    }

    /// Parses the field `name` as a `T`. On success, marks the field as converted.
    pub(super) fn read_field<T: FromStr>(&self, name: &str) -> Option<T> {
        self.get(name)?.read()
    }

    pub(super) fn to_json(&self) -> Json {
        match &self.value {
            Json::Array(_) => self.children.iter().map(Self::to_json).collect(),
            Json::Object(_) => self
                .children
                .iter()
                .map(|child| (child.name.clone(), child.to_json()))
                .collect(),
            other => other.clone(),
        }
    }

    /// Returns all nested values that have no children, in document order.
    pub(super) fn leaves(&self) -> Vec<&Self> {
        match self.children.is_empty() {
            true => vec![self],
            false => self.children.iter().flat_map(Self::leaves).collect(),
        }
    }

    /// Returns whether the importer has already handled any part of the value: either converted that part, or marked it
    /// as status information, such as Marathon's `tasksRunning`.
    pub(super) fn is_partly_handled(&self) -> bool {
        self.leaves()
            .iter()
            .any(|leaf| matches!(*leaf.outcome.borrow(), Some(Outcome::Carried | Outcome::Status)))
    }

    pub(super) fn mark_with_outcome(&self, outcome: &Outcome) {
        for leaf in self.leaves() {
            leaf.outcome.replace(Some(outcome.clone()));
        }
    }

    pub(super) fn mark_converted(&self) {
        self.mark_with_outcome(&Outcome::Carried);
    }

    pub(super) fn mark_unconverted(&self, reason: impl Into<String>) {
        self.mark_with_outcome(&Outcome::LeftOver(reason.into()));
    }

    /// Records in `program` whether each nested value was converted. A value for which the importer has set no outcome
    /// is reported as not converted, so that no value is dropped silently.
    pub(super) fn record_outcomes(&self, file: &SourceFile, program: &mut Program) {
        for leaf in self.leaves() {
            let outcome = leaf
                .outcome
                .take()
                .unwrap_or_else(|| Outcome::LeftOver("unsupported field or invalid value".into()));
            let value = if leaf.is_secret {
                PASSWORD_PLACEHOLDER.to_owned()
            } else {
                leaf.value.to_string()
            };
            program.record_item(&file.name, leaf.line, format!("{} = {value}", leaf.pointer), outcome);
        }
    }
}

/// Appends the name of a field to a JSON pointer.
pub(super) fn child_pointer(parent: &str, name: &str) -> String {
    format!("{parent}/{}", name.replace('~', "~0").replace('/', "~1"))
}

/// Replaces the passwords in a command's argument list with placeholders. Joins the arguments into one line before
/// searching, because some passwords are only recognizable in context, as in `["mysql", "-pSECRET"]`.
fn hide_passwords_in_arguments(arguments: &mut [Node]) {
    let words: Vec<String> = arguments.iter().map(|node| node.text().unwrap_or_default()).collect();
    let found = passwords::find_passwords(&words.join(" "));
    let mut start = 0;
    for (node, word) in arguments.iter_mut().zip(words) {
        let end = start + word.len();
        if found.iter().any(|range| (start..end).contains(&range.start)) {
            (node.value, node.is_secret) = (PASSWORD_PLACEHOLDER.into(), true);
        }
        start = end + 1;
    }
}

struct Parser<'a> {
    file: &'a SourceFile,
    program: &'a mut Program,
    rest: &'a str,
    line: usize,
}

impl Parser<'_> {
    fn error(&self, expectation: &str) -> ConvertError {
        let before = &self.file.text[..self.file.text.len() - self.rest.len()];
        let column = before.chars().rev().take_while(|c| *c != '\n').count() + 1;
        let message = format!("invalid JSON in column {column}: {expectation}");
        self.file.error(
            self.line,
            message,
            "correct the file; remove line numbers and other text around the JSON",
        )
    }

    fn advance(&mut self, length: usize) {
        self.line += self.rest[..length].matches('\n').count();
        self.rest = &self.rest[length..];
    }

    fn skip_whitespace_and_comments(&mut self) {
        loop {
            self.advance(self.rest.len() - self.rest.trim_start().len());
            let length = match self.rest.get(..2) {
                Some("//") => self.rest.find('\n').or(Some(self.rest.len())),
                Some("/*") => self.rest[2..].find("*/").map(|end| end + 4),
                _ => None,
            };
            let Some(length) = length else { return };
            self.program
                .add_imported_comment(&self.file.name, self.line, &self.rest[..length]);
            self.advance(length);
        }
    }

    fn consume_if_next(&mut self, symbol: char) -> bool {
        self.skip_whitespace_and_comments();
        self.rest.strip_prefix(symbol).map(|rest| self.rest = rest).is_some()
    }

    fn parse_scalar(&mut self) -> Option<Json> {
        let length = match self.rest.starts_with('"') {
            true => self.rest.len(),
            false => self
                .rest
                .bytes()
                .take_while(|byte| byte.is_ascii_alphanumeric() || b"+-.".contains(byte))
                .count(),
        };
        let mut values = serde_json::Deserializer::from_str(&self.rest[..length]).into_iter();
        let value = values.next()?.ok()?;
        self.advance(values.byte_offset());
        Some(value)
    }

    /// Parses the next JSON value, and replaces it with a placeholder if its text or its `label` suggests a secret.
    /// `label` is usually the name of the field, such as `password`.
    fn parse_value(&mut self, name: String, pointer: String, label: &str) -> Result<Node, ConvertError> {
        if pointer.matches('/').count() > MAX_DEPTH {
            return Err(self.error(&format!("expected at most {MAX_DEPTH} nested values")));
        }
        self.skip_whitespace_and_comments();
        let line = self.line;
        let (value, children) = if self.consume_if_next('{') {
            (Json::Object(serde_json::Map::new()), self.parse_fields(&pointer)?)
        } else if self.consume_if_next('[') {
            (Json::Array(Vec::new()), self.parse_items(&pointer, label)?)
        } else {
            (
                self.parse_scalar().ok_or_else(|| self.error("expected a value"))?,
                Vec::new(),
            )
        };
        let mut node = Node {
            name,
            pointer,
            line,
            value,
            children,
            is_secret: false,
            outcome: RefCell::default(),
        };
        if node.text().is_some_and(|text| is_secret(label, &text)) {
            (node.value, node.is_secret) = (PASSWORD_PLACEHOLDER.into(), true);
        }
        Ok(node)
    }

    fn parse_fields(&mut self, pointer: &str) -> Result<Vec<Node>, ConvertError> {
        let (mut fields, mut names) = (Vec::<Node>::new(), BTreeSet::new());
        while !self.consume_if_next('}') {
            let Some(Json::String(name)) = self.parse_scalar() else {
                return Err(self.error("expected a name in double quotes"));
            };
            if !names.insert(name.clone()) {
                return Err(self.error(&format!("duplicate field {name:?}")));
            }
            if !self.consume_if_next(':') {
                return Err(self.error("expected `:`"));
            }
            let label = match name.as_str() {
                "value" => fields
                    .iter()
                    .find(|field| matches!(&*field.name, "key" | "name"))
                    .and_then(Node::text),
                // `parse_value` hides a value whose label suggests a secret. In Marathon's `{"secret": NAME}`, NAME
                // only refers to an entry of the secret store and need not be hidden, so pass no label.
                "secret"
                    if ["/env/", "/volumes/", "/pullConfig"]
                        .iter()
                        .any(|parent| pointer.contains(parent)) =>
                {
                    None
                }
                _ => Some(name.clone()),
            };
            fields.push(self.parse_value(name.clone(), child_pointer(pointer, &name), &label.unwrap_or_default())?);
            self.expect_separator('}')?;
        }
        Ok(fields)
    }

    fn parse_items(&mut self, pointer: &str, label: &str) -> Result<Vec<Node>, ConvertError> {
        let mut items = Vec::<Node>::new();
        while !self.consume_if_next(']') {
            // If the previous item is a command-line option, its name determines whether this item is a secret. For
            // example, the item after `--password` is a secret.
            let option = items
                .last()
                .and_then(Node::text)
                .filter(|text| text.starts_with('-') && !text.contains('='));
            let index = items.len();
            items.push(self.parse_value(
                index.to_string(),
                format!("{pointer}/{index}"),
                option.as_deref().unwrap_or(label),
            )?);
            self.expect_separator(']')?;
        }
        if label == "args" {
            hide_passwords_in_arguments(&mut items);
        }
        Ok(items)
    }

    fn expect_separator(&mut self, end: char) -> Result<(), ConvertError> {
        match self.consume_if_next(',') || self.rest.starts_with(end) {
            true => Ok(()),
            false => Err(self.error(&format!("expected `,` or `{end}`"))),
        }
    }
}
