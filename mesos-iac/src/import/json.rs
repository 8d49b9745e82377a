//! Reads JSON with comments. Each value records its line number and whether an importer has converted the
//! value.

use super::passwords::{self, PASSWORD_PLACEHOLDER, is_secret};
use super::program::Program;
use super::{ConvertError, Outcome, SourceFile};
use mesos_iac_core::internal::json::ast::{Array, Object, Value};
use mesos_iac_core::internal::json::errors::ParseErrorKind;
use mesos_iac_core::internal::json::{Lines, Ranged as _, Token, describe_json_error, parse_json, scan_json};
use serde_json::Value as Json;
use std::borrow::Cow;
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
        let reader = Reader {
            file,
            lines: Lines::of(&file.text),
        };
        // The parser lets a string span lines, and would report a missing quote at a later place.
        let mut strings = scan_json(&file.text).filter(|(token, _)| matches!(token, Token::String(_)));
        if let Some((_, place)) = strings.find(|(_, place)| file.text[place.clone()].contains('\n')) {
            return Err(reader.error(place.start, "missing closing quote"));
        }
        let text = without_final_comma(&file.text);
        let tree = parse_json(&text, true).map_err(|error| match error.kind() {
            ParseErrorKind::NestingDepthExceeded => reader.depth_error(error.range().start),
            _ => reader.error(error.range().start, &describe_json_error(&error)),
        })?;
        for token in tree.tokens.iter().flatten() {
            if matches!(token.token, Token::CommentLine(_) | Token::CommentBlock(_)) {
                program.add_imported_comment(&file.name, reader.lines.number_at(token.start()), token.text(&text));
            }
        }
        let root = tree.value.ok_or_else(|| reader.error(text.len(), "expected a value"))?;
        reader.read_value(&root, String::new(), String::new(), "")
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
        let value = text
            .parse()
            .ok()
            .or_else(|| super::without_zero_fraction(&text).parse().ok())?;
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

/// Blanks a comma after the document. Such a comma often remains when a user copies one entry out of a JSON list.
fn without_final_comma(text: &str) -> Cow<'_, str> {
    let position = parse_json(text, false).err().map(|error| error.range().start);
    match position.map(|position| text.split_at(position)) {
        Some((document, rest)) if rest.starts_with(',') && parse_json(document, false).is_ok() => {
            format!("{document} {}", &rest[1..]).into()
        }
        _ => text.into(),
    }
}

struct Reader<'a> {
    file: &'a SourceFile,
    lines: Lines,
}

impl Reader<'_> {
    fn error(&self, position: usize, expectation: &str) -> ConvertError {
        let column = self.file.text[..position]
            .chars()
            .rev()
            .take_while(|c| *c != '\n')
            .count()
            + 1;
        let message = format!("invalid JSON in column {column}: {expectation}");
        self.file.error(
            self.lines.number_at(position),
            message,
            "correct the file; remove line numbers and other text around the JSON",
        )
    }

    fn depth_error(&self, position: usize) -> ConvertError {
        self.error(position, &format!("expected at most {MAX_DEPTH} nested values"))
    }

    /// Converts a value, and replaces it with a placeholder if its text or its `label` suggests a secret. `label` is
    /// usually the name of the field, such as `password`.
    fn read_value(&self, value: &Value<'_>, name: String, pointer: String, label: &str) -> Result<Node, ConvertError> {
        let start = value.start();
        if pointer.matches('/').count() > MAX_DEPTH {
            return Err(self.depth_error(start));
        }
        let line = self.lines.number_at(start);
        let (value, children) = match value {
            Value::Object(object) => (
                Json::Object(serde_json::Map::new()),
                self.read_fields(object, &pointer)?,
            ),
            Value::Array(array) => (Json::Array(Vec::new()), self.read_items(array, &pointer, label)?),
            scalar => {
                let scalar = serde_json::from_str(scalar.text(&self.file.text));
                (scalar.map_err(|_| self.error(start, "expected a value"))?, Vec::new())
            }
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

    fn read_fields(&self, object: &Object<'_>, pointer: &str) -> Result<Vec<Node>, ConvertError> {
        let (mut fields, mut names) = (Vec::<Node>::new(), BTreeSet::new());
        for field in &object.properties {
            let name = field.name.as_str().to_owned();
            if !names.insert(name.clone()) {
                return Err(self.error(field.start(), &format!("duplicate field {name:?}")));
            }
            let label = match name.as_str() {
                "value" => fields
                    .iter()
                    .find(|field| matches!(&*field.name, "key" | "name"))
                    .and_then(Node::text),
                // `read_value` hides a value whose label suggests a secret. In Marathon's `{"secret": NAME}`, NAME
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
            fields.push(self.read_value(
                &field.value,
                name.clone(),
                child_pointer(pointer, &name),
                &label.unwrap_or_default(),
            )?);
        }
        Ok(fields)
    }

    fn read_items(&self, array: &Array<'_>, pointer: &str, label: &str) -> Result<Vec<Node>, ConvertError> {
        let mut items = Vec::<Node>::new();
        for item in &array.elements {
            // If the previous item is a command-line option, its name determines whether this item is a secret. For
            // example, the item after `--password` is a secret.
            let option = items
                .last()
                .and_then(Node::text)
                .filter(|text| text.starts_with('-') && !text.contains('='));
            let index = items.len();
            items.push(self.read_value(
                item,
                index.to_string(),
                format!("{pointer}/{index}"),
                option.as_deref().unwrap_or(label),
            )?);
        }
        if label == "args" {
            hide_passwords_in_arguments(&mut items);
        }
        Ok(items)
    }
}
