//! YAML as Ansible reads it: scalars of version 1.1, anchors, merge keys, `!unsafe` and `!vault`.

use super::{json, scalars};
use crate::import::source::{MAX_BYTES, MAX_VALUES, Source, check_depth, check_limit, invalid, report};
use crate::import::{Data, Item, Variable};
use crate::model::{Problem, Problems};
use crate::words::Location;
use saphyr_parser::{Event, Parser, ScalarStyle, Tag};
use std::collections::HashMap;

/// Parses a document. Like Ansible, it tries JSON first, whose numbers differ from those of YAML 1.1.
pub(super) fn parse(source: &Source, warnings: &mut Problems) -> Result<Item, Problem> {
    if json::validate(source).is_ok() {
        return json::parse(source, warnings);
    }
    let document = Document::scan(source)?;
    Reader {
        source,
        document: &document,
        warnings,
        position: 0,
    }
    .item(0, false)
}

/// Keeps the last value of each key, at the position of the first. `replaced` gets each old entry with the new one.
pub(super) fn unique(entries: Vec<Variable>, mut replaced: impl FnMut(&Variable, &Variable)) -> Vec<Variable> {
    let mut positions = HashMap::new();
    let mut unique = Vec::with_capacity(entries.len());
    for entry in entries {
        let position = *positions.entry(entry.name.clone()).or_insert(unique.len());
        match unique.get_mut(position) {
            Some(old) => {
                replaced(old, &entry);
                *old = entry;
            }
            None => unique.push(entry),
        }
    }
    unique
}

pub(super) fn unique_or_warn(entries: Vec<Variable>, warnings: &mut Problems) -> Vec<Variable> {
    unique(entries, |old, new| {
        let problem = invalid(
            &old.at,
            format!("duplicate key `{}`: only the last value takes effect", old.name),
        );
        report(
            warnings,
            problem.at("overridden", new.at.clone()).hint("merge the two entries"),
        );
    })
}

/// The events of a document, with their lines.
#[derive(Default)]
struct Document<'a> {
    events: Vec<(Event<'a>, usize)>,
    anchors: HashMap<usize, Extent>,
}

/// The first event of a node, and the size of the node with all aliases expanded.
#[derive(Clone, Copy)]
struct Extent {
    position: usize,
    values: usize,
    bytes: usize,
}

impl<'a> Document<'a> {
    /// Collects the events. Computes the expanded size without expanding, so that a small file cannot exhaust the memory.
    fn scan(source: &'a Source) -> Result<Self, Problem> {
        let mut document = Self::default();
        let mut open = Vec::new();
        let (mut values, mut bytes) = (0, 0);
        for result in Parser::new_from_str(&source.text) {
            let (event, span) = result.map_err(|error| {
                invalid(
                    &source.at(error.marker().line()),
                    format!("invalid YAML: {}", error.info()),
                )
                .hint("check the indentation, and put values with special characters in quotes")
            })?;
            let at = source.at(span.start.line());
            let start = Extent {
                position: document.events.len(),
                values,
                bytes,
            };
            let finished = match &event {
                Event::Scalar(text, _, anchor, _) => {
                    values += 1;
                    bytes += text.len();
                    Some((*anchor, start))
                }
                Event::SequenceStart(anchor, _) | Event::MappingStart(anchor, _) => {
                    values += 1;
                    open.push((*anchor, start));
                    None
                }
                Event::SequenceEnd | Event::MappingEnd => open.pop(),
                Event::Alias(anchor) => {
                    let extent = document
                        .anchors
                        .get(anchor)
                        .ok_or_else(|| invalid(&at, "invalid alias: the value contains itself"))?;
                    values += extent.values;
                    bytes += extent.bytes;
                    None
                }
                Event::DocumentStart(_) if values > 0 => {
                    return Err(invalid(&at, "too many YAML documents: expected one").hint("remove this `---`"));
                }
                _ => continue,
            };
            // The parser uses the number 0 for nodes without an anchor.
            if let Some((anchor @ 1.., start)) = finished {
                document.anchors.insert(
                    anchor,
                    Extent {
                        values: values - start.values,
                        bytes: bytes - start.bytes,
                        ..start
                    },
                );
            }
            check_depth(open.len(), &at)?;
            check_limit(values, MAX_VALUES, "values after expanding aliases", &at)?;
            check_limit(bytes, MAX_BYTES, "bytes after expanding aliases", &at)?;
            document.events.push((event, span.start.line()));
        }
        Ok(document)
    }
}

struct Reader<'a> {
    source: &'a Source,
    document: &'a Document<'a>,
    warnings: &'a mut Problems,
    position: usize,
}

impl Reader<'_> {
    /// Reads the next node. Below the tag `!unsafe`, text is literal even if it contains Jinja syntax.
    fn item(&mut self, depth: usize, is_literal: bool) -> Result<Item, Problem> {
        let (event, line) = self.document.events.get(self.position).unwrap_or(&(Event::Nothing, 1));
        let at = self.source.at(*line);
        check_depth(depth, &at)?;
        self.position += 1;
        let tag = match event {
            Event::Scalar(.., Some(tag)) | Event::SequenceStart(_, Some(tag)) | Event::MappingStart(_, Some(tag)) => {
                tag_name(tag)
            }
            _ => String::new(),
        };
        let is_literal = is_literal || tag == "!unsafe";
        let value = match (event, tag.as_str()) {
            (Event::Scalar(text, style, ..), tag) => {
                match scalar(text, *style, tag).ok_or_else(|| invalid_tag(tag, &at))? {
                    Data::Template(text) if is_literal => Data::Text(text),
                    value => value,
                }
            }
            (Event::SequenceStart(..), "" | "!unsafe" | "!!seq") => {
                let mut items = Vec::new();
                while !self.accept_end() {
                    items.push(self.item(depth + 1, is_literal)?);
                }
                Data::List(items)
            }
            (Event::MappingStart(..), "" | "!unsafe" | "!!map") => self.map(depth + 1, is_literal)?,
            (Event::Alias(anchor), _) => {
                let next = std::mem::replace(&mut self.position, self.document.anchors[anchor].position);
                let item = self.item(depth, is_literal)?;
                self.position = next;
                item.value
            }
            (Event::Nothing, _) => Data::Null,
            (_, tag) => return Err(invalid_tag(tag, &at)),
        };
        Ok(Item { value, at })
    }

    fn accept_end(&mut self) -> bool {
        let is_end = matches!(
            self.document.events.get(self.position),
            Some((Event::SequenceEnd | Event::MappingEnd, _)) | None
        );
        self.position += usize::from(is_end);
        is_end
    }

    fn map(&mut self, depth: usize, is_literal: bool) -> Result<Data, Problem> {
        let (mut merged, mut own) = (Vec::new(), Vec::new());
        while !self.accept_end() {
            let is_merge = matches!(&self.document.events[self.position].0, Event::Scalar(key, ScalarStyle::Plain, ..) if key == "<<");
            let key = self.item(depth, is_literal)?;
            let item = self.item(depth, is_literal)?;
            if is_merge {
                merged.extend(merged_entries(item)?);
                continue;
            }
            let name = scalars::key(&key.value).ok_or_else(|| {
                invalid(&key.at, "invalid key: expected text, found a list or a map")
                    .hint("put text that starts with `{{` or `[` in quotes")
            })?;
            if let Some(difference) = key.value.difference() {
                report(
                    self.warnings,
                    invalid(&key.at, format!("key is not text: {difference}")).hint("put the key in quotes"),
                );
            }
            own.push(Variable {
                name,
                value: item.value,
                at: key.at,
            });
        }
        merged.extend(unique_or_warn(own, self.warnings));
        Ok(Data::Map(unique(merged, |_, _| {})))
    }
}

/// Returns the entries that `<<` adds, from lowest to highest precedence. The first map of a list overrides the others.
fn merged_entries(item: Item) -> Result<Vec<Variable>, Problem> {
    let maps = match item.value {
        Data::List(items) => items,
        _ => vec![item],
    };
    let mut merged = Vec::new();
    for map in maps.into_iter().rev() {
        match map.value {
            Data::Map(entries) => merged.extend(entries),
            _ => {
                return Err(invalid(
                    &map.at,
                    "invalid value of `<<`: expected a map or a list of maps",
                ));
            }
        }
    }
    Ok(merged)
}

/// Resolves a scalar. Returns `None` if the tag is unknown or does not fit the text.
fn scalar(text: &str, style: ScalarStyle, tag: &str) -> Option<Data> {
    match (tag, style) {
        ("", ScalarStyle::Plain) | ("!unsafe" | "!", _) => {
            Some(scalars::yaml(text).unwrap_or_else(|| scalars::text(text)))
        }
        ("" | "!!str" | "!!python/unicode", _) => Some(scalars::text(text)),
        ("!vault" | "!vault-encrypted", _) => Some(Data::Encrypted),
        ("!!null", _) => Some(Data::Null),
        ("!!bool", _) => scalars::yaml(text).filter(|value| value.to_json().is_boolean()),
        ("!!int", _) => scalars::yaml(text).filter(|value| value.to_json().is_i64()),
        ("!!float", _) => Some(scalars::float(text, text.parse::<f64>().ok()?.abs())),
        ("!!timestamp", _) => Some(scalars::special(text, "a timestamp")),
        _ => None,
    }
}

fn tag_name(tag: &Tag) -> String {
    let handle = if tag.is_yaml_core_schema() { "!!" } else { &tag.handle };
    format!("{handle}{}", tag.suffix)
}

fn invalid_tag(tag: &str, at: &Location) -> Problem {
    // A password that starts with `!` and lacks quotes is parsed as a tag, so only standard tags are named.
    let name = if tag.starts_with("!!") {
        format!(" `{tag}`")
    } else {
        String::new()
    };
    invalid(at, format!("unsupported YAML tag{name} for this value"))
        .hint("remove the tag, or put text that starts with `!` in quotes")
}
